//! What a former ruler has finished and left unfinished, as the stored progress shows it.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use model::Timestamp;
use rules::Group;

use crate::failure::Failure;
use crate::groups::division::Subgroup;
use crate::groups::order::Order;
use crate::groups::schedule::{Schedule, Tick};
use crate::services::Services;
use crate::state::progress::{Gap, find_gaps, last_tick_beside_sites, last_ticks};
use crate::time::{LATE_AFTER, just_after};

/// How long the first tick of a subgroup waits for the beginning of a long gap, which may be in the bucket.
const SEARCH_LIMIT: Duration = Duration::from_secs(10);

/// The ticks that a late site has missed, and that its former owner has not replayed.
#[derive(Clone, Copy)]
pub(crate) struct LeftBehind {
    /// The oldest of these ticks.
    pub(crate) missing_since: Timestamp,
    /// The first tick of the gap that reaches the present; `None` if the rules of the site have gone on after their gap.
    pub(crate) unfinished_from: Option<Timestamp>,
}

/// The subgroups of which it is known whether their replay was unfinished. Meta does not know of their outage if it has restarted, too.
#[derive(Default)]
pub(crate) struct Replays(BTreeSet<Subgroup>);

impl Replays {
    /// Finds the chosen subgroups that are new to this ruler and whose replay is unfinished.
    pub(crate) async fn unfinished(
        &mut self,
        order: &Order,
        chosen: &BTreeSet<Subgroup>,
        tick: Tick,
        services: &Services,
    ) -> BTreeMap<Subgroup, LeftBehind> {
        let group = &order.group;
        self.0.retain(|subgroup| order.subgroups.contains(subgroup));
        let new = able_to_wait(chosen.difference(&self.0), group, services);
        if new.is_empty() {
            return BTreeMap::new();
        }
        let finding = Box::pin(find_left_behind(group, &new, tick, services));
        let Some(Ok(found)) = services.clock.timeout(group.interval / 2 + SEARCH_LIMIT, finding).await else {
            tracing::debug!(group = group.name, "storage does not tell yet whether a replay is unfinished");
            return BTreeMap::new();
        };
        self.0.extend(new);
        found
    }

    /// What these subgroups lack before their complete tick is an ordinary gap.
    pub(crate) fn note_complete<'a>(&mut self, subgroups: impl Iterator<Item = &'a Subgroup>) {
        self.0.extend(subgroups.cloned());
    }
}

/// The tick with which a ruler begins to evaluate some subgroups of a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum FirstTick {
    /// The last tick that is due. A former owner has evaluated it, or has ended just before it.
    LastDue,
    /// The first tick that is not due yet. It may have been waiting in a former owner.
    NextDue,
    /// The first tick after the present. No ruler has run of late, so scrapers may not have run either, and an earlier tick would
    /// start the alerts about missing samples.
    NextNew,
}

/// Decides where a ruler that has just started begins. `last` is the last tick that is due. The catch-up fills in earlier ticks.
pub(crate) async fn first_tick(
    subgroups: &BTreeSet<Subgroup>,
    last: Timestamp,
    group: &Group,
    services: &Services,
) -> FirstTick {
    if services.max_catch_up.is_zero() {
        // No progress is stored.
        return FirstTick::NextDue;
    }
    let range = last.saturating_sub(Schedule::for_group(group).interval)..just_after(last);
    let ranges = subgroups.iter().map(|subgroup| (subgroup.clone(), range.clone())).collect();
    let finding = Box::pin(find_gaps(group, &ranges, services));
    let Some(Ok(gaps)) = services.clock.timeout(group.interval / 4, finding).await else { return FirstTick::NextDue };
    let with_ring = able_to_wait(subgroups.iter(), group, services);
    let sites = services.sites.now();
    let of_subgroup = |(subgroup, gaps): (&Subgroup, &Vec<Gap>)| match gaps.last() {
        // A former owner has finished the last due tick.
        None => FirstTick::LastDue,
        Some(gap) if gap.last < last => FirstTick::LastDue,
        // A ring has gone on scraping without the former owner.
        Some(gap) if gap.first == last && with_ring.contains(subgroup) => FirstTick::LastDue,
        // Only the last due tick is missing. The scrapers may have stopped together with the former owner.
        Some(gap) if gap.first == last => FirstTick::NextDue,
        // The ticks of a late site leave no trace until they are replayed.
        Some(_) if sites.is_late(group, subgroup) => FirstTick::NextDue,
        Some(_) => FirstTick::NextNew,
    };
    gaps.iter().map(of_subgroup).min().unwrap_or(FirstTick::NextNew)
}

/// The subgroups among `subgroups` for which a former ruler has finished a tick. If storage does not tell, there are none.
pub(crate) async fn finished(
    subgroups: &BTreeSet<Subgroup>,
    tick: Tick,
    group: &Group,
    services: &Services,
) -> BTreeSet<Subgroup> {
    // Only alerts skip such a tick. The read would delay other groups for nothing.
    let has_alerts = || group.rules.iter().any(|rule| rule.alerting().is_some());
    if !tick.may_be_repeated || services.max_catch_up.is_zero() || !has_alerts() {
        return BTreeSet::new();
    }
    let ranges =
        subgroups.iter().map(|subgroup| (subgroup.clone(), tick.planned()..just_after(tick.planned()))).collect();
    let finding = Box::pin(find_gaps(group, &ranges, services));
    let Some(Ok(gaps)) = services.clock.timeout(group.interval / 4, finding).await else { return BTreeSet::new() };
    gaps.into_iter().filter(|(_, gaps)| gaps.is_empty()).map(|(subgroup, _)| subgroup).collect()
}

/// The subgroups among `subgroups` that have a ring for which their rules would wait.
fn able_to_wait<'a>(
    subgroups: impl Iterator<Item = &'a Subgroup>,
    group: &Group,
    services: &Services,
) -> Vec<Subgroup> {
    let sites = services.sites.now();
    let is_on = !services.max_catch_up.is_zero() && !services.sites.late_limit.is_zero();
    subgroups.filter(|subgroup| is_on && sites.has_ring(group, subgroup)).cloned().collect()
}

/// The subgroups among `subgroups` that lack ticks although their group has gone on without them.
async fn find_left_behind(
    group: &Group,
    subgroups: &[Subgroup],
    tick: Tick,
    services: &Services,
) -> Result<BTreeMap<Subgroup, LeftBehind>, Failure> {
    let (planned, interval) = (tick.planned(), tick.interval);
    let since = planned.saturating_sub(services.max_catch_up).max(Timestamp(0));
    let ranges = subgroups.iter().map(|subgroup| (subgroup.clone(), since..planned)).collect();
    let mut gaps = find_gaps(group, &ranges, services).await?;
    extend_backward(&mut gaps, since, group, services).await?;
    // Later ticks of the group may be those of this ruler.
    let before_start = planned.saturating_sub(interval + LATE_AFTER);
    let is_open = |gap: &Gap| gap.last.saturating_add(interval) >= planned;
    let mut last_ticks_of_group = BTreeMap::new();
    let mut behind = BTreeMap::new();
    for (subgroup, gaps) in gaps {
        // The usual catch-up finds the other gaps.
        for gap in gaps.into_iter().filter(|gap| gap.first < since || is_open(gap)) {
            let (start, end) = (gap.first.saturating_add(interval), gap.last.min(before_start));
            if start.saturating_add(interval) >= end {
                continue;
            }
            if let Entry::Vacant(unknown) = last_ticks_of_group.entry(end) {
                unknown.insert(last_tick_beside_sites(group, end, &services.storage).await?);
            }
            if last_ticks_of_group[&end] > Some(start) {
                let oldest = LeftBehind { missing_since: gap.first, unfinished_from: None };
                behind.entry(subgroup.clone()).or_insert(oldest).unfinished_from = is_open(&gap).then_some(gap.first);
            }
        }
    }
    Ok(behind)
}

/// Finds the real beginning of the gaps that begin with the period in which they were searched. A subgroup without an earlier tick is
/// new, and loses that gap.
async fn extend_backward(
    gaps: &mut BTreeMap<Subgroup, Vec<Gap>>,
    since: Timestamp,
    group: &Group,
    services: &Services,
) -> Result<(), Failure> {
    let schedule = Schedule::for_group(group);
    let is_cut = |gaps: &[Gap]| gaps.first().is_some_and(|gap| gap.first < since.saturating_add(schedule.interval));
    let cut: Vec<Subgroup> = gaps.iter().filter(|(_, gaps)| is_cut(gaps)).map(|(it, _)| it.clone()).collect();
    let last = services.clock.timeout(SEARCH_LIMIT, last_ticks(group, &cut, since, &services.storage)).await;
    // Another attempt would delay the next tick too.
    let last = last.transpose()?.unwrap_or_else(|| {
        tracing::warn!(
            file = group.file,
            group = group.name,
            "storage has not told within {SEARCH_LIMIT:?} since when sites lack evaluations, so older ones may stay missing"
        );
        BTreeMap::new()
    });
    for (subgroup, gaps) in gaps.iter_mut().filter(|(_, gaps)| is_cut(gaps)) {
        match last.get(subgroup) {
            Some(last) => gaps[0].first = schedule.after(*last),
            None => _ = gaps.remove(0),
        }
    }
    Ok(())
}
