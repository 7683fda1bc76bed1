//! Divides the steps of a query into slices.

use engine::{SlicedQuery, Steps};
use model::TimeRange;
use series::QueryError;

/// The most slices of a query, beyond which they get longer: more than the days of 13 months.
const MAX_SLICES: u64 = 512;
/// The most slices that ask all shards.
const MAX_RECENT_SLICES: u64 = 32;

/// Steps that are evaluated together.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Slice {
    pub(crate) steps: Steps,
    /// All steps that a longer query would have in the same period. Queries that start or end within a period share them.
    pub(crate) period: Steps,
    /// The length of the period; 0 for a [whole](Self::whole) query.
    pub(crate) period_ms: u64,
    /// Whether it reads only the history.
    pub(crate) is_history: bool,
}

impl Slice {
    /// The only slice of a short query. Its period is the same wherever the query starts, and no other querier gets it.
    pub(crate) fn whole(steps: Steps) -> Self {
        let period = Steps { first_ms: steps.first_ms.rem_euclid(steps.step_ms), count: 1, ..steps };
        Self { steps, period, period_ms: 0, is_history: false }
    }

    /// The start of its period, in ms.
    pub(crate) fn period_start_ms(&self) -> i64 {
        self.steps.first_ms - self.steps.first_ms.rem_euclid(self.period_ms as i64)
    }
}

/// The length in ms of the periods of a query's slices: `slice_ms`, doubled as often as necessary. `None` if the query reads nothing,
/// or is shorter than a period.
pub(crate) fn period_ms(query: &SlicedQuery, slice_ms: u64) -> Result<Option<u64>, QueryError> {
    let steps = query.steps();
    let Some(window_ms) = window_ms(query)? else { return Ok(None) };
    // With periods as long as the longest window, no sample is read more than twice.
    let span_ms = steps.last_ms().abs_diff(steps.first_ms);
    let period_ms = doubled(slice_ms, window_ms.max(span_ms / MAX_SLICES));
    Ok((period_ms <= span_ms).then_some(period_ms))
}

/// The length in ms of the longest range that one step of a query reads. `None` if it reads nothing.
pub(crate) fn window_ms(query: &SlicedQuery) -> Result<Option<u64>, QueryError> {
    let reads = query.reads(query.steps().part(0..1))?;
    Ok(reads.into_iter().map(|range| range.end().as_ms().abs_diff(range.start().as_ms())).max())
}

/// The slices of a query, the newest one first. `history_end_ms` is the end of the tenant's history.
pub(crate) fn split(
    query: &SlicedQuery,
    period_ms: u64,
    history_end_ms: Option<i64>,
) -> Result<Vec<Slice>, QueryError> {
    let steps = query.steps();
    let old = history_end_ms.map_or(Ok(0), |end_ms| count_in_history(query, steps, end_ms))?;
    let mut slices = Vec::new();
    if old > 0 {
        add_slices(&mut slices, steps.part(0..old), period_ms, true);
    }
    if old < steps.count {
        let recent = steps.part(old..steps.count);
        let period_ms = doubled(period_ms, recent.last_ms().abs_diff(recent.first_ms) / MAX_RECENT_SLICES);
        add_slices(&mut slices, recent, period_ms, false);
    }
    slices.reverse();
    Ok(slices)
}

/// Whether some ranges end by the end of the history.
fn are_history(reads: &[TimeRange], history_end_ms: i64) -> bool {
    reads.iter().all(|range| range.end().as_ms() <= history_end_ms)
}

/// The number of first steps that read only samples before a time.
pub(crate) fn count_in_history(query: &SlicedQuery, steps: Steps, end_ms: i64) -> Result<usize, QueryError> {
    let mut least = 0;
    let mut most = steps.count;
    while least < most {
        let count = (least + most).div_ceil(2);
        if are_history(&query.reads(steps.part(0..count))?, end_ms) {
            least = count;
        } else {
            most = count - 1;
        }
    }
    Ok(least)
}

fn add_slices(slices: &mut Vec<Slice>, steps: Steps, period_ms: u64, is_history: bool) {
    let mut at = 0;
    while at < steps.count {
        let slice = first_slice(steps.part(at..steps.count), period_ms, is_history);
        at += slice.steps.count;
        slices.push(slice);
    }
}

/// The slice with those of some steps that are in the period of the first one.
pub(crate) fn first_slice(steps: Steps, period_ms: u64, is_history: bool) -> Slice {
    let length_ms = period_ms as i64;
    let step_ms = steps.step_ms;
    let since_start = steps.first_ms.rem_euclid(length_ms);
    let earlier = since_start / step_ms;
    let rest = (length_ms - 1 - since_start) / step_ms + 1;
    let period = Steps { first_ms: steps.first_ms - earlier * step_ms, step_ms, count: (earlier + rest) as usize };
    Slice { steps: steps.part(0..steps.count.min(rest as usize)), period, period_ms, is_history }
}

/// The first of `length`, twice that, and so on, that is at least `least`.
fn doubled(length: u64, least: u64) -> u64 {
    length.saturating_mul(least.div_ceil(length).checked_next_power_of_two().unwrap_or(u64::MAX))
}

#[cfg(test)]
mod tests {
    use engine::{Engine, EngineOptions, QueryRequest};
    use stdx::{Clock, CpuPool};

    use super::*;

    const HOUR: i64 = 3_600_000;

    /// The first hour, the number of steps and the kind of each slice, ascending.
    fn slices(text: &str, [start, end, step]: [i64; 3], history_end: Option<i64>) -> Vec<(i64, usize, bool)> {
        let engine = Engine::new(EngineOptions::default(), Clock::system(), CpuPool::inline());
        let query = engine.prepare(QueryRequest::range(text, start * HOUR, end * HOUR, step * HOUR)).unwrap();
        let query = engine.slice(&query).unwrap();
        let Some(period_ms) = period_ms(&query, 24 * HOUR as u64).unwrap() else { return Vec::new() };
        let slices = split(&query, period_ms, history_end.map(|hour| hour * HOUR)).unwrap();
        assert!(slices.iter().all(|slice| slice.period.positions_of(slice.steps).is_some()));
        slices.iter().rev().map(|slice| (slice.steps.first_ms / HOUR, slice.steps.count, slice.is_history)).collect()
    }

    #[test]
    fn slices_end_at_midnight_and_at_the_end_of_the_history() {
        assert_eq!(slices("x", [-3, 30, 5], None), [(-3, 1, false), (2, 5, false), (27, 1, false)]);
        assert_eq!(slices("x", [20, 50, 1], Some(30)), [(20, 4, true), (24, 6, true), (30, 18, false), (48, 3, false)]);
        assert_eq!(slices("x offset 1d", [20, 50, 1], Some(30)), [(20, 4, true), (24, 24, true), (48, 3, true)]);
        assert_eq!(slices("x offset -1d", [20, 47, 1], Some(30)), [(20, 4, false), (24, 24, false)]);
        assert_eq!(slices("x + x @ end()", [20, 47, 1], Some(30)), [(20, 4, false), (24, 24, false)]);
        assert_eq!(slices("x", [0, 150, 60], Some(100)), [(0, 1, true), (60, 1, true), (120, 1, false)]);
    }

    #[test]
    fn slices_are_as_long_as_their_windows() {
        assert_eq!(slices("rate(x[1d])", [0, 47, 1], None).len(), 2);
        assert_eq!(slices("rate(x[3d])", [0, 191, 1], None), [(0, 96, false), (96, 96, false)]);
        assert_eq!(slices("max_over_time(rate(x[1d])[2d:1h])", [0, 191, 1], None).len(), 2);
        assert_eq!(slices("rate(x[30d])", [0, 720, 1], None), []);
    }

    #[test]
    fn the_number_of_slices_is_limited() {
        assert_eq!(slices("x", [20, 43, 1], None), []);
        assert_eq!(slices("vector(time())", [0, 720, 1], None), []);
        assert_eq!(slices("x", [0, 400 * 24 - 1, 1], Some(400 * 24)).len(), 400);
        assert_eq!(slices("x", [0, 400 * 24 - 1, 1], None).len(), 25);
        assert_eq!(slices("x", [0, 4000 * 24 - 1, 24], Some(4000 * 24)).len(), 500);
    }
}
