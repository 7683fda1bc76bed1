//! Which evaluations of a group are finished, and which are missing.
//!
//! An evaluation without results leaves no trace in the series of its rules. So each subgroup of a group has a series of its own, with a
//! sample for each finished evaluation: the number of seconds before it in which none is missing.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::Duration;

use futures::future::try_join_all;
use go_compat::quote;
use model::{Labels, METRIC_NAME, TargetId, Timestamp, Value};
use rules::Group;
use series::Consistency;

use super::switched_off;
use crate::failure::Failure;
use crate::groups::division::Subgroup;
use crate::groups::ids::derived_id;
use crate::groups::schedule::{Schedule, Tick, at};
use crate::metrics::group_label;
use crate::output::results::{ResultTarget, ResultWriter};
use crate::reading::storage::Storage;
use crate::services::Services;
use crate::sites::LONGEST_BACKLOG;
use crate::time::{between, just_before, milliseconds, wall_time};

/// The metric of finished evaluations, and its label for the site.
const EVALUATED: &str = "RULE_GROUP_EVALUATED";
const SITE: &str = "site";
/// A group without an evaluation for this long counts as new.
const KNOWN_FOR: Duration = Duration::from_secs(86_400);

/// The finished evaluations of a group.
#[derive(Debug)]
pub(crate) struct Progress {
    rest_row: ResultTarget,
    /// The sites of this ruler share one target; `None` until it has had one.
    sites_row: Option<ResultTarget>,
    id: TargetId,
    /// A subgroup is missing until storage was read for it.
    histories: BTreeMap<Subgroup, History>,
    /// How many ticks before the next one were skipped for good.
    skipped: u32,
}

/// What is known about the evaluations before the next one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum History {
    /// There are none: the group is new.
    None,
    /// Some may be missing.
    MayHaveGaps,
    /// None is missing.
    Complete,
}

/// Consecutive ticks whose evaluations are missing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Gap {
    pub(crate) first: Timestamp,
    pub(crate) last: Timestamp,
}

impl Progress {
    /// `id` identifies the series in storage.
    pub(crate) fn new(writer: &ResultWriter, id: TargetId) -> Self {
        let rest_row = writer.target(id);
        Self { rest_row, sites_row: None, id, histories: BTreeMap::new(), skipped: 0 }
    }

    /// Forgets the subgroups that other rulers evaluate.
    pub(crate) fn keep(&mut self, subgroups: &BTreeSet<Subgroup>) {
        self.histories.retain(|subgroup, _| subgroups.contains(subgroup));
    }

    /// Notes that a subgroup is not new, however long ago its last evaluation was.
    pub(crate) fn note_left_behind(&mut self, subgroup: &Subgroup) {
        self.histories.insert(subgroup.clone(), History::MayHaveGaps);
    }

    /// Notes that evaluations of some subgroups before the next one may be missing.
    pub(crate) fn note_gaps(&mut self, has_gap: impl Fn(&Subgroup) -> bool) {
        let complete = self.histories.iter_mut().filter(|(_, history)| **history == History::Complete);
        complete.filter(|(subgroup, _)| has_gap(subgroup)).for_each(|(_, history)| *history = History::MayHaveGaps);
    }

    /// Notes that ticks before the next one were skipped because evaluation is too slow. Making up for them would make it worse.
    pub(crate) fn skip(&mut self, count: u64) {
        self.skipped = u32::try_from(count).unwrap_or(u32::MAX);
    }

    /// Records that a tick was evaluated for some subgroups. Returns those for which earlier ones may be missing.
    pub(crate) async fn record(
        &mut self,
        group: &Group,
        subgroups: &BTreeSet<Subgroup>,
        tick: Tick,
        services: &Services,
    ) -> Result<Vec<Subgroup>, Failure> {
        self.read_histories(group, subgroups, tick, services).await?;
        let doubtful: Vec<Subgroup> =
            subgroups.iter().filter(|it| self.histories[*it] == History::MayHaveGaps).cloned().collect();
        let recorded = recorded_at(group, &doubtful, tick, &services.storage).await?;
        let skipped = std::mem::take(&mut self.skipped);
        let complete_for = |subgroup: &Subgroup| match self.histories[subgroup] {
            // A second ruler that evaluates this tick looks for gaps, up to and including the tick that long before it.
            History::None => services.max_catch_up + group.interval,
            // Each ruler has its own row of sites, and a query may return the sample of either. So they must agree.
            History::MayHaveGaps => recorded.get(subgroup).copied().unwrap_or(group.interval),
            History::Complete => group.interval.saturating_mul(skipped.saturating_add(1)),
        };
        let samples = subgroups.iter().map(|subgroup| (subgroup, complete_for(subgroup))).collect();
        let is_routine = subgroups.iter().all(|subgroup| self.histories[subgroup] == History::Complete);
        let tick = if is_routine { tick.with_scrapes() } else { tick };
        let stored = self.store(group, tick, samples, &services.writer).await;
        services.unrecorded.note(self.id, subgroups, tick.planned(), &stored);
        stored?;
        let mut had_gaps = |subgroup: &Subgroup| {
            self.histories.insert(subgroup.clone(), History::Complete) == Some(History::MayHaveGaps)
        };
        Ok(subgroups.iter().filter(|subgroup| had_gaps(subgroup)).cloned().collect())
    }

    /// Makes sure that the replay of some subgroups has a first tick, also if they have never been evaluated. Each comes with the time
    /// since which it is late.
    pub(crate) async fn prepare_replay(
        &mut self,
        group: &Group,
        late_since: &BTreeMap<Subgroup, Timestamp>,
        tick: Tick,
        services: &Services,
    ) -> Result<(), Failure> {
        self.read_histories(group, &late_since.keys().cloned().collect(), tick, services).await?;
        let new: Vec<_> =
            late_since.iter().filter(|(subgroup, _)| self.histories[*subgroup] == History::None).collect();
        let beginnings = new.iter().map(|(subgroup, since)| self.begin(group, subgroup, **since, tick, services));
        try_join_all(beginnings.collect::<Vec<_>>()).await?;
        self.histories.extend(new.into_iter().map(|(subgroup, _)| (subgroup.clone(), History::MayHaveGaps)));
        Ok(())
    }

    /// Records that a new subgroup, which is late since a time, lacks no evaluation before its first tick.
    async fn begin(
        &self,
        group: &Group,
        subgroup: &Subgroup,
        since: Timestamp,
        tick: Tick,
        services: &Services,
    ) -> Result<(), Failure> {
        let late_for = Duration::from_millis(tick.at.tick_ms.abs_diff(since.as_ms()));
        // A site that has become a subgroup during its outage, as at an upgrade, was evaluated with the rest before.
        let last = match was_rest_evaluated(group, since, &services.storage).await? {
            // No replay goes further back than that.
            true if late_for >= services.max_catch_up => return Ok(()),
            true => since.min(just_before(tick.planned())),
            false => just_before(tick.planned()),
        };
        // The row of all sites has that tick already.
        let mut series = services.writer.target(derived_id(self.id, &format!("beginning of {subgroup}")));
        let last = Tick { at: at(group, Schedule::for_group(group).at_or_before(last)), ..tick };
        let samples = vec![sample(group, subgroup, late_for.max(services.max_catch_up) + group.interval)];
        services.writer.store(&mut series, samples, last.without_offset()).await.map(drop)
    }

    async fn read_histories(
        &mut self,
        group: &Group,
        subgroups: &BTreeSet<Subgroup>,
        tick: Tick,
        services: &Services,
    ) -> Result<(), Failure> {
        let unknown: Vec<Subgroup> =
            subgroups.iter().filter(|subgroup| !self.histories.contains_key(subgroup)).cloned().collect();
        if unknown.is_empty() {
            return Ok(());
        }
        let queries = services.storage.queries(Consistency::Strong);
        let last = async |subgroups: &[Subgroup], range: Duration| {
            let selector = selector(&group.file, &group.name, subgroups);
            let found = queries
                .evaluate(&format!("last_over_time({selector}[{}ms])", range.as_millis()), tick.at.tick_ms, None)
                .await?;
            Ok::<BTreeSet<Subgroup>, Failure>(found.iter().map(|sample| subgroup_of(&sample.labels)).collect())
        };
        // A day of samples is read only for the subgroups that have none of late.
        let mut evaluated = last(&unknown, 8 * group.interval).await?;
        let others: Vec<Subgroup> = unknown.iter().filter(|subgroup| !evaluated.contains(subgroup)).cloned().collect();
        if !others.is_empty() {
            evaluated.extend(last(&others, KNOWN_FOR).await?);
        }
        let new: Vec<Subgroup> = unknown.iter().filter(|subgroup| !evaluated.contains(subgroup)).cloned().collect();
        if !new.is_empty()
            && let Some(last_evaluated) = last_under_former_name(group, &new, tick, services).await?
        {
            // Rulers that load a new name at different times may each leave the group to the other.
            let last = Tick { at: at(group, Schedule::for_group(group).at_or_before(last_evaluated)), ..tick };
            let samples = new.iter().map(|subgroup| (subgroup, services.max_catch_up + group.interval)).collect();
            self.store(group, last, samples, &services.writer).await?;
            evaluated.extend(new);
        }
        for subgroup in unknown {
            let history = if evaluated.contains(&subgroup) { History::MayHaveGaps } else { History::None };
            self.histories.insert(subgroup, history);
        }
        Ok(())
    }

    /// Ends the series.
    pub(crate) async fn end(&mut self, tick: Tick, writer: &ResultWriter) -> Result<(), Failure> {
        for series in [Some(&mut self.rest_row), self.sites_row.as_mut()].into_iter().flatten() {
            writer.store(series, Vec::new(), tick).await?;
        }
        Ok(())
    }

    async fn store(
        &mut self,
        group: &Group,
        tick: Tick,
        complete: Vec<(&Subgroup, Duration)>,
        writer: &ResultWriter,
    ) -> Result<(), Failure> {
        let (rest_row, sites_row): (Vec<_>, Vec<_>) =
            complete.into_iter().partition(|(subgroup, _)| **subgroup == Subgroup::Rest);
        if !sites_row.is_empty() {
            let id = derived_id(self.id, &format!("sites of {}", writer.name));
            // If the label of sites is `site`, each site has a row in its own shards. A site that is missing may have no leader there.
            let is_complete = |site: &str| sites_row.iter().any(|(subgroup, _)| subgroup.site() == Some(site));
            self.sites_row.get_or_insert_with(|| writer.target(id)).keep_sites(is_complete);
        }
        let store_row = async |series: Option<&mut ResultTarget>, subgroups: Vec<(&Subgroup, Duration)>| {
            if subgroups.is_empty() {
                return Ok(());
            }
            let Some(series) = series else { return Ok(()) };
            let samples = subgroups.into_iter().map(|(subgroup, complete)| sample(group, subgroup, complete)).collect();
            // The time of an evaluation is that of its tick, whatever the query offset of the group is.
            writer.store(series, samples, tick.without_offset()).await.map(drop)
        };
        let both =
            tokio::join!(store_row(Some(&mut self.rest_row), rest_row), store_row(self.sites_row.as_mut(), sites_row));
        both.0.and(both.1)
    }
}

/// The sample that says that no evaluation of a subgroup is missing for some time.
pub(crate) fn sample(group: &Group, subgroup: &Subgroup, complete: Duration) -> (Labels, Value) {
    let [(name, value)] = group_label(&group.file, &group.name);
    let pairs =
        [(METRIC_NAME, EVALUATED), (name, value.as_str())].into_iter().chain(subgroup.site().map(|site| (SITE, site)));
    (Labels::from_pairs(pairs), Value::Float(complete.as_secs_f64()))
}

fn subgroup_of(labels: &Labels) -> Subgroup {
    labels.get(SITE).map_or(Subgroup::Rest, |site| Subgroup::Site(site.into()))
}

/// The samples that a former owner has recorded for some subgroups at a tick.
async fn recorded_at(
    group: &Group,
    subgroups: &[Subgroup],
    tick: Tick,
    storage: &Storage,
) -> Result<BTreeMap<Subgroup, Duration>, Failure> {
    if subgroups.is_empty() {
        return Ok(BTreeMap::new());
    }
    let selector = format!("{}[1ms]", selector(&group.file, &group.name, subgroups));
    let found = storage.queries(Consistency::Strong).matrix(&selector, tick.at.tick_ms).await?;
    let complete_for = |(_, seconds): &(i64, f64)| Duration::try_from_secs_f64(*seconds).ok();
    Ok(found.iter().filter_map(|it| Some((subgroup_of(&it.labels), complete_for(it.floats.first()?)?))).collect())
}

/// Whether the rest of a group had an evaluation shortly before a time.
async fn was_rest_evaluated(group: &Group, time: Timestamp, storage: &Storage) -> Result<bool, Failure> {
    let selector = selector(&group.file, &group.name, &[Subgroup::Rest]);
    let query = format!("last_over_time({selector}[{}ms])", (8 * group.interval).as_millis());
    Ok(!storage.queries(Consistency::Strong).evaluate(&query, time.as_ms(), None).await?.is_empty())
}

/// The last finished tick of each of some subgroups before a time, as far back as shards take a backlog.
pub(crate) async fn last_ticks(
    group: &Group,
    subgroups: &[Subgroup],
    before: Timestamp,
    storage: &Storage,
) -> Result<BTreeMap<Subgroup, Timestamp>, Failure> {
    newest_samples(|wanted| selector(&group.file, &group.name, wanted), subgroups, before, group.interval, storage)
        .await
}

/// The last finished tick before a time that shows that rulers were running, even if the sites of a group were late: one of the
/// group's rest. The group of a ring has no such subgroup, so the rest of any group counts for it.
pub(crate) async fn last_tick_beside_sites(
    group: &Group,
    before: Timestamp,
    storage: &Storage,
) -> Result<Option<Timestamp>, Failure> {
    let of_rests = |wanted: &[Subgroup]| match group.scope.is_empty() {
        true => selector(&group.file, &group.name, wanted),
        false => format!("{EVALUATED}{{{SITE}=''}}"),
    };
    Ok(newest_samples(of_rests, &[Subgroup::Rest], before, group.interval, storage).await?.remove(&Subgroup::Rest))
}

/// Searches backward in growing ranges, so that older samples are read only for the subgroups without newer ones.
async fn newest_samples(
    selector_of: impl Fn(&[Subgroup]) -> String,
    subgroups: &[Subgroup],
    before: Timestamp,
    interval: Duration,
    storage: &Storage,
) -> Result<BTreeMap<Subgroup, Timestamp>, Failure> {
    let queries = storage.queries(Consistency::Strong);
    let (mut newest, mut wanted) = (BTreeMap::new(), subgroups.to_vec());
    let mut range = interval;
    while !wanted.is_empty() {
        range = range.saturating_mul(8).min(LONGEST_BACKLOG);
        let selector = format!("{}[{}ms]", selector_of(&wanted), range.as_millis());
        for series in queries.matrix(&selector, just_before(before).as_ms()).await?.iter() {
            let Some((time_ms, _)) = series.floats.last() else { continue };
            let known = newest.entry(subgroup_of(&series.labels)).or_insert(Timestamp::MIN);
            *known = Timestamp(*time_ms).max(*known);
        }
        wanted.retain(|subgroup| range < LONGEST_BACKLOG && !newest.contains_key(subgroup));
    }
    Ok(newest)
}

/// When a renamed group was last evaluated under its former name, if ticks were missed since.
async fn last_under_former_name(
    group: &Group,
    subgroups: &[Subgroup],
    tick: Tick,
    services: &Services,
) -> Result<Option<Timestamp>, Failure> {
    let Some((file, name)) = &group.renamed_from else { return Ok(None) };
    let selector = format!("{}[{}ms]", selector(file, name, subgroups), services.max_catch_up.as_millis());
    let evaluated = services.storage.queries(Consistency::Strong).matrix(&selector, tick.at.tick_ms).await?;
    let last = evaluated.iter().flat_map(|series| series.floats).map(|(time_ms, _)| Timestamp(time_ms)).max();
    Ok(last.filter(|last| between(*last, tick.planned()) >= 2 * tick.interval))
}

fn selector(file: &str, group: &str, subgroups: &[Subgroup]) -> String {
    let [(name, value)] = group_label(file, group);
    let sites: Vec<String> = subgroups.iter().map(|subgroup| regex_syntax::escape(&subgroup.to_string())).collect();
    format!("{EVALUATED}{{{name}={},{SITE}=~{}}}", quote(&value), quote(&sites.join("|")))
}

/// The missing ticks of some subgroups of a group, each within its own period. A site lacks no ticks of the time in
/// which it was switched off.
pub(crate) async fn find_gaps(
    group: &Group,
    ranges: &BTreeMap<Subgroup, Range<Timestamp>>,
    services: &Services,
) -> Result<BTreeMap<Subgroup, Vec<Gap>>, Failure> {
    let Some(first) = ranges.values().map(|range| range.start).min() else { return Ok(BTreeMap::new()) };
    let subgroups: Vec<Subgroup> = ranges.keys().cloned().collect();
    // Samples after a range may cover its end. A selector does not include its start.
    let now = wall_time(&services.clock);
    let selector =
        format!("{}[{}ms]", selector(&group.file, &group.name, &subgroups), milliseconds(between(first, now)) + 1);
    let found = services.storage.queries(Consistency::Strong).matrix(&selector, now.as_ms()).await?;
    let mut evaluated: BTreeMap<Subgroup, Vec<_>> =
        found.iter().map(|it| (subgroup_of(&it.labels), it.floats.to_vec())).collect();
    let schedule = Schedule::for_group(group);
    let mut all = BTreeMap::new();
    for (subgroup, range) in ranges {
        let mut covered = evaluated.remove(subgroup).unwrap_or_default();
        let mut missing = gaps(schedule, &covered, range.start, range.end);
        if let Some((first, last)) = missing.first().zip(missing.last()) {
            let ends = switched_off::periods(group, subgroup, first.first..last.last, services).await?;
            covered.extend(ends.iter().map(|end| (end.as_ms(), switched_off::PERIOD.as_secs_f64())));
            missing = gaps(schedule, &covered, range.start, range.end);
        }
        all.insert(subgroup.clone(), missing);
    }
    Ok(all)
}

/// The ticks from `since` on and before `until` that are not covered by finished evaluations: the time of each, and the seconds
/// before it in which none is missing.
fn gaps(schedule: Schedule, evaluated: &[(i64, f64)], since: Timestamp, until: Timestamp) -> Vec<Gap> {
    let mut covered: Vec<(Timestamp, Timestamp)> = evaluated
        .iter()
        .map(|(time, seconds)| (Timestamp(time - (seconds * 1000.0).round() as i64), Timestamp(*time)))
        .collect();
    covered.sort_unstable();
    covered.push((until, until));
    let mut gaps = Vec::new();
    let mut reached = just_before(since);
    for (after, up_to) in covered {
        let first = schedule.after(reached);
        let last = schedule.at_or_before(after.min(just_before(until)));
        if first <= last {
            gaps.push(Gap { first, last });
        }
        reached = reached.max(up_to);
    }
    gaps
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(evaluated: &[(i64, f64)], expected: &[(i64, i64)]) {
        let schedule = Schedule { interval: Duration::from_secs(10), origin: Timestamp(2_500), wait: Duration::ZERO };
        let found = gaps(schedule, evaluated, Timestamp(20_000), Timestamp(82_500));
        let found: Vec<(i64, i64)> = found.iter().map(|gap| (gap.first.as_ms(), gap.last.as_ms())).collect();
        assert_eq!(found, expected);
    }

    #[test]
    fn gaps_are_between_finished_evaluations() {
        check(&[], &[(22_500, 72_500)]);
        check(&[(22_500, 10.0), (62_500, 10.0)], &[(32_500, 52_500), (72_500, 72_500)]);
        check(
            &[(62_500, 10.0), (42_500, 10.0), (82_500, 10.0)],
            &[(22_500, 32_500), (52_500, 52_500), (72_500, 72_500)],
        );
        check(&[(82_500, 3600.0)], &[]);
        check(&[(32_500, 3600.0), (82_500, 10.0)], &[(42_500, 72_500)]);
    }

    #[test]
    fn another_interval_or_phase_leaves_no_gap() {
        check(&[(20_000, 60.0), (80_000, 60.0), (82_500, 10.0)], &[]);
        check(&[(24_000, 5.0), (29_000, 5.0), (34_000, 5.0), (82_500, 50.0)], &[]);
    }
}
