//! Which evaluations of a group are finished, and which are missing.
//!
//! An evaluation without results leaves no trace in the series of its rules. So a group has a series of its own, with a sample for
//! each finished evaluation: the number of seconds before it in which none is missing.

use std::time::Duration;

use go_compat::quote;
use model::{Labels, METRIC_NAME, TargetId, Value};
use row_writer::ComputedSeries;
use rules::Group;
use series::Consistency;

use crate::catch_up::at;
use crate::failure::Failure;
use crate::group_loop::Shared;
use crate::metrics::of_group;
use crate::rule_state::{Tick, store};
use crate::schedule::Schedule;

/// The metric of finished evaluations.
const EVALUATED: &str = "RULE_GROUP_EVALUATED";
/// A group without an evaluation for this long counts as new.
const KNOWN_FOR: Duration = Duration::from_secs(86_400);

/// The finished evaluations of a group.
#[derive(Debug)]
pub(crate) struct Progress {
    series: ComputedSeries,
    history: History,
    /// How many ticks before the next one were skipped for good.
    skipped: u32,
}

/// What is known about the evaluations before the next one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum History {
    /// Nothing: storage could not be read yet.
    Unknown,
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
    pub(crate) first_ms: i64,
    pub(crate) last_ms: i64,
}

impl Progress {
    /// `id` identifies the series in storage.
    pub(crate) fn new(shared: &Shared, id: TargetId) -> Self {
        let series = ComputedSeries::new(shared.ring.clone(), shared.tenant.clone(), id);
        Self { series, history: History::Unknown, skipped: 0 }
    }

    /// Notes that evaluations before the next one may be missing.
    pub(crate) fn note_gap(&mut self) {
        if self.history == History::Complete {
            self.history = History::MayHaveGaps;
        }
    }

    /// Notes that ticks before the next one were skipped because evaluation is too slow. Making up for them would make it worse.
    pub(crate) fn skip(&mut self, count: u64) {
        if self.history == History::Complete {
            self.skipped = u32::try_from(count).unwrap_or(u32::MAX);
        }
    }

    /// Records that a tick was evaluated. Returns whether earlier ones may be missing.
    pub(crate) async fn record(&mut self, group: &Group, tick: Tick, shared: &Shared) -> Result<bool, Failure> {
        if self.history == History::Unknown {
            let queries = shared.storage.queries(Consistency::Strong);
            let newest =
                queries.evaluate(&selector(&group.file, &group.name), tick.at.tick_ms, Some(KNOWN_FOR)).await?;
            self.history = if newest.is_empty() { History::None } else { History::MayHaveGaps };
        }
        if self.history == History::None
            && let Some(last_ms) = last_under_former_name(group, tick, shared).await?
        {
            // Rulers that load a new name at different times may each leave the group to the other.
            let last = Tick { at: at(group, Schedule::of(group).at_or_before(last_ms)), ..tick };
            self.store(group, last, shared.max_catch_up + group.interval, shared).await?;
            self.history = History::MayHaveGaps;
        }
        let complete = match self.history {
            // A second ruler that evaluates this tick looks for gaps, up to and including the tick that long before it.
            History::None => shared.max_catch_up + group.interval,
            _ => group.interval.saturating_mul(self.skipped.saturating_add(1)),
        };
        let tick = if self.history == History::Complete { tick.with_scrapes() } else { tick };
        self.store(group, tick, complete, shared).await?;
        self.skipped = 0;
        Ok(std::mem::replace(&mut self.history, History::Complete) == History::MayHaveGaps)
    }

    /// Records a tick that was evaluated late.
    pub(crate) async fn record_late(&mut self, group: &Group, tick: Tick, shared: &Shared) -> Result<(), Failure> {
        self.store(group, tick, group.interval, shared).await
    }

    /// Ends the series.
    pub(crate) async fn end(&mut self, tick: Tick, shared: &Shared) -> Result<(), Failure> {
        store(&mut self.series, Vec::new(), tick, shared).await.map(drop)
    }

    async fn store(&mut self, group: &Group, tick: Tick, complete: Duration, shared: &Shared) -> Result<(), Failure> {
        let sample = (labels(group), Value::Float(complete.as_secs_f64()));
        // The time of an evaluation is that of its tick, whatever the query offset of the group is.
        store(&mut self.series, vec![sample], tick.without_offset(), shared).await.map(drop)
    }
}

fn labels(group: &Group) -> Labels {
    let [(name, value)] = of_group(&group.file, &group.name);
    Labels::from_pairs([(METRIC_NAME, EVALUATED), (name, value.as_str())])
}

/// When a renamed group was last evaluated under its former name, if ticks were missed since.
async fn last_under_former_name(group: &Group, tick: Tick, shared: &Shared) -> Result<Option<i64>, Failure> {
    let Some((file, name)) = &group.renamed_from else { return Ok(None) };
    let selector = format!("{}[{}ms]", selector(file, name), shared.max_catch_up.as_millis());
    let evaluated = shared.storage.queries(Consistency::Strong).matrix(&selector, tick.at.tick_ms).await?;
    let last_ms = evaluated.iter().flat_map(|series| series.floats).map(|(time_ms, _)| time_ms).max();
    Ok(last_ms.filter(|last_ms| tick.at.tick_ms - last_ms >= 2 * tick.interval_ms))
}

fn selector(file: &str, group: &str) -> String {
    let [(name, value)] = of_group(file, group);
    format!("{EVALUATED}{{{name}={}}}", quote(&value))
}

/// The missing ticks of a group before `until_ms`, as far back as they are made up for.
pub(crate) async fn find_gaps(group: &Group, until_ms: i64, shared: &Shared) -> Result<Vec<Gap>, Failure> {
    let queries = shared.storage.queries(Consistency::Strong);
    let back_ms = shared.max_catch_up.as_millis();
    // A range does not include its start.
    let selector = format!("{}[{}ms]", selector(&group.file, &group.name), back_ms + 1);
    let evaluated: Vec<_> =
        queries.matrix(&selector, until_ms).await?.iter().flat_map(|series| series.floats).collect();
    let since_ms = until_ms - i64::try_from(back_ms).unwrap_or(i64::MAX);
    Ok(gaps(Schedule::of(group), &evaluated, since_ms, until_ms))
}

/// The ticks from `since_ms` on and before `until_ms` that are not covered by finished evaluations: the time of each, and the seconds
/// before it in which none is missing.
fn gaps(schedule: Schedule, evaluated: &[(i64, f64)], since_ms: i64, until_ms: i64) -> Vec<Gap> {
    let mut covered: Vec<(i64, i64)> =
        evaluated.iter().map(|(time, seconds)| (time - (seconds * 1000.0).round() as i64, *time)).collect();
    covered.sort_unstable();
    covered.push((until_ms, until_ms));
    let mut gaps = Vec::new();
    let mut reached = since_ms - 1;
    for (after, up_to) in covered {
        let first_ms = schedule.at_or_before(reached) + schedule.interval_ms;
        let last_ms = schedule.at_or_before(after.min(until_ms - 1));
        if first_ms <= last_ms {
            gaps.push(Gap { first_ms, last_ms });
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
        let schedule = Schedule { interval_ms: 10_000, phase_ms: 2_500 };
        let found = gaps(schedule, evaluated, 20_000, 82_500);
        let found: Vec<(i64, i64)> = found.iter().map(|gap| (gap.first_ms, gap.last_ms)).collect();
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
