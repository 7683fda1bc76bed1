//! Chooses between the replicas of one series, for each time.
//!
//! Replicas that scrape by themselves have different timestamps, so that all of them together would multiply `count_over_time`.
//! The replica with the most values is taken whole, and the others fill its gaps. What a cluster has of them comes first, so that
//! an import of a source that has grown does not add another replica to it.

use std::cmp::Reverse;
use std::sync::Arc;

use model::{CounterReset, Sample, Value};
use series::Samples;

/// The interval of a series that has too few samples to tell it, in ms: the lookback of a query.
const UNKNOWN_INTERVAL_MS: i64 = 5 * 60 * 1000;

/// A sample of a replica.
#[derive(Clone)]
struct Point {
    sample: Sample,
    start_ms: i64,
    replica: usize,
}

/// The samples of a replica, ascending.
struct Replica {
    values: Vec<Point>,
    markers: Vec<Point>,
}

/// The samples of a series that has these replicas. Of equally complete ones the first is preferred. The cluster has `stored`.
pub(super) fn merge(mut replicas: Vec<Samples>, stored: &Samples) -> Samples {
    if replicas.len() == 1 {
        return replicas.remove(0);
    }
    let mut replicas: Vec<Replica> = replicas.iter().enumerate().map(Replica::new).collect();
    replicas.sort_by_key(|replica| Reverse(replica.values.len()));
    let is_stored = |point: &&Point| {
        [&stored.float_times, &stored.histogram_times].iter().any(|times| times.binary_search(&point.time_ms()).is_ok())
    };
    let mut kept: Vec<Point> = replicas.iter().flat_map(|replica| &replica.values).filter(is_stored).cloned().collect();
    kept.sort_by_key(Point::time_ms);
    kept.dedup_by_key(|point| point.time_ms());
    // An aggregate tells only its first and its last sample. Those between them are of the same replica.
    let inner =
        replicas.iter().flat_map(|replica| replica.values.iter().filter(|point| replica.encloses(point, &kept)));
    let inner: Vec<Point> = inner.cloned().collect();
    kept.extend(inner);
    kept.sort_by_key(Point::time_ms);
    kept.dedup_by_key(|point| point.time_ms());
    // A value that is added beyond an end can leave a gap, which the second round fills.
    for replica in replicas.iter().chain(&replicas) {
        let places = 0..replica.values.len();
        let filling = places.filter(|at| !replica.is_covered(*at, &kept)).map(|at| replica.values[at].clone());
        kept.extend(filling.collect::<Vec<_>>());
        kept.sort_by_key(Point::time_ms);
    }
    for replica in &replicas {
        let ending = replica.markers.iter().filter(|marker| replica.ends_series(marker, &kept)).cloned();
        kept.extend(ending.collect::<Vec<_>>());
        kept.sort_by_key(Point::time_ms);
    }
    let mut samples = Samples::new();
    let mut previous = None;
    for Point { mut sample, start_ms, replica } in kept {
        // The hint of a histogram is about the previous one of its replica.
        if previous.replace(replica).is_some_and(|previous| previous != replica)
            && let Value::Histogram(histogram) = &mut sample.value
            && matches!(histogram.counter_reset, CounterReset::Reset | CounterReset::NotReset)
        {
            Arc::make_mut(histogram).counter_reset = CounterReset::Unknown;
        }
        samples.push(&sample, start_ms);
    }
    samples
}

impl Point {
    fn time_ms(&self) -> i64 {
        self.sample.timestamp.as_ms()
    }
}

impl Replica {
    fn new((replica, samples): (usize, &Samples)) -> Self {
        let points = samples.iter_with_starts().map(|(sample, start_ms)| Point { sample, start_ms, replica });
        let (markers, values) = points.partition(|point| point.sample.value.is_stale());
        Self { values, markers }
    }

    fn has_value_at(&self, time_ms: i64) -> bool {
        self.values.binary_search_by_key(&time_ms, Point::time_ms).is_ok()
    }

    /// Whether this replica has the kept values on both sides of a point that is not kept.
    fn encloses(&self, point: &Point, kept: &[Point]) -> bool {
        let Err(next @ 1..) = kept.binary_search_by_key(&point.time_ms(), Point::time_ms) else { return false };
        kept.get(next - 1..=next).is_some_and(|sides| sides.iter().all(|side| self.has_value_at(side.time_ms())))
    }

    /// Whether the kept values of other replicas stand for the value at a place of this one.
    fn is_covered(&self, at: usize, kept: &[Point]) -> bool {
        let time_ms = self.values[at].time_ms();
        let Err(next) = kept.binary_search_by_key(&time_ms, Point::time_ms) else { return true };
        let before = next.checked_sub(1).map(|previous| kept[previous].time_ms());
        let after = kept.get(next).map(Point::time_ms);
        // Receivers store copies of one stream. A value that this replica has too stands for itself, and for no other one.
        if before.into_iter().chain(after).all(|time_ms| self.has_value_at(time_ms)) {
            return false;
        }
        let own = [at, at + 1].into_iter().filter_map(|at| step_to(&self.values, at)).min();
        let around = next.checked_sub(1).into_iter().chain([next + 1]).filter_map(|at| step_to(kept, at)).max();
        let interval_ms = own.into_iter().chain(around).min().unwrap_or(UNKNOWN_INTERVAL_MS);
        match (before, after) {
            (Some(before), Some(after)) => {
                let is_gap = 2 * (after - before) > 3 * interval_ms;
                !is_gap || 2 * (time_ms - before) <= interval_ms || 2 * (after - time_ms) < interval_ms
            }
            // Beyond the ends only a whole interval is a missed scrape. A tenth of it is allowed for jitter.
            (Some(end), None) | (None, Some(end)) => 10 * (time_ms - end).abs() < 9 * interval_ms,
            (None, None) => false,
        }
    }

    /// Whether a staleness marker of this replica follows one of its values, and no other replica continues the series.
    fn ends_series(&self, marker: &Point, kept: &[Point]) -> bool {
        let time_ms = marker.time_ms();
        let Err(next) = kept.binary_search_by_key(&time_ms, Point::time_ms) else { return false };
        let before = next.checked_sub(1).map(|previous| kept[previous].time_ms());
        let interval_ms = before.map_or(UNKNOWN_INTERVAL_MS, |before| time_ms - before);
        let after = kept.get(next).filter(|after| !after.sample.value.is_stale()).map(Point::time_ms);
        let is_continued = after.is_some_and(|after| after - time_ms < interval_ms && !self.has_value_at(after));
        before.is_none_or(|before| self.has_value_at(before)) && !is_continued
    }
}

/// The time from the previous point to the one at a place.
fn step_to(points: &[Point], at: usize) -> Option<i64> {
    Some(points.get(at)?.time_ms() - points[at.checked_sub(1)?].time_ms())
}
