//! What is rejected of a pushed series.

use std::borrow::Cow;
use std::time::Duration;

use model::{TimeRange, Timestamp, Value};
use record::{PushedRef, Rejected};
use series::Samples;

use crate::encoding::granule::Granule;
use crate::encoding::granules::Granules;
use crate::encoding::histogram::same_histogram;
use crate::encoding::sample::Timed;
use crate::store::standalone::StandaloneSeries;
use crate::store::time_rules::Appended;

/// The stored samples that are this near to the pushed ones show the interval of their series.
const SURROUNDINGS: Duration = Duration::from_secs(600);
/// The surroundings have at most this many granules on each side. They are read for each entry of a request, and a series with
/// a sample each millisecond would otherwise keep its shard busy for minutes.
const SURROUNDING_GRANULES: usize = 10;
/// With fewer stored samples, all intervals between them may be gaps that parallel queues have left.
const MIN_SAMPLES_FOR_INTERVAL: usize = 9;
/// This many samples on each side of a staleness marker show the interval of its series.
const MARKER_NEIGHBOURS: usize = 8;

/// Gathers the rejected samples of one pushed series.
pub(super) struct Rejections<'a> {
    pushed: &'a PushedRef<'a>,
    rejected: Vec<Rejected>,
    /// The stored samples in the range of the pushed ones and in its surroundings, once they are needed.
    stored: Option<Samples>,
    /// The times of `stored`, once they are needed.
    spacing: Option<Spacing>,
    /// The times of `stored` and of the pushed samples, ascending and distinct, once they are needed.
    all_times: Option<Vec<i64>>,
}

/// The times of the stored samples of a series.
struct Spacing {
    /// Ascending, in ms.
    times: Vec<i64>,
    /// The shortest distance between two times; `None` if there are too few to take it for the interval of the series.
    interval: Option<Duration>,
}

impl<'a> Rejections<'a> {
    pub(super) fn new(pushed: &'a PushedRef<'a>) -> Self {
        Self { pushed, rejected: Vec::new(), stored: None, spacing: None, all_times: None }
    }

    /// Adds a rejected sample.
    pub(super) fn add(&mut self, value: &Value, reason: Cow<'static, str>) {
        if self.rejected.last().is_none_or(|last| last.reason != reason) {
            let series = self.pushed.labels.series_hash();
            self.rejected.push(Rejected::new(series, reason));
        }
        self.rejected.last_mut().expect("one was added").count(value);
    }

    /// Rejects all samples of the series.
    pub(super) fn refuse_all(&mut self, reason: String) {
        for (_, value) in self.pushed.samples {
            self.add(value, reason.clone().into());
        }
    }

    /// Whether a sample that was rejected for its time is stored already: a sender repeats a request if it has lost the answer.
    ///
    /// The state of the head must not depend on this, because damaged data can't be compared.
    pub(super) fn is_stored(
        &mut self,
        appended: Appended,
        sample: &Timed,
        series: Option<StandaloneSeries<'_>>,
        granules: &Granules,
    ) -> bool {
        if !matches!(appended, Appended::OutOfOrder | Appended::TooOld | Appended::ForgottenDelta) {
            return false;
        }
        let stored = self.stored(series, granules);
        if appended == Appended::ForgottenDelta {
            // The stored sample has the total, so only its time can be compared.
            return [&stored.float_times, &stored.histogram_times].iter().any(|times| times.contains(&sample.time));
        }
        match &sample.value {
            Value::Float(value) => {
                let found = stored.float_times.binary_search(&sample.time);
                found.is_ok_and(|at| stored.floats[at].to_bits() == value.to_bits())
            }
            Value::Histogram(histogram) => {
                let found = stored.histogram_times.binary_search(&sample.time);
                found.is_ok_and(|at| same_histogram(&stored.histograms[at], histogram))
            }
        }
    }

    /// Whether the series has no gap for a sample that is out of order and not stored, so that it must have another sender.
    ///
    /// The state of the head must not depend on this, because damaged data can't be compared.
    pub(super) fn collides(&mut self, time: i64, series: Option<StandaloneSeries<'_>>, granules: &Granules) -> bool {
        let spacing = self.spacing.take().unwrap_or_else(|| Spacing::new(self.stored(series, granules)));
        self.spacing.insert(spacing).is_occupied(time)
    }

    /// Whether the series continues without a break around a late staleness marker. Such a marker ends a former target with the same
    /// labels.
    ///
    /// The state of the head must not depend on this, because damaged data can't be compared.
    pub(super) fn interrupts(&mut self, time: i64, series: Option<StandaloneSeries<'_>>, granules: &Granules) -> bool {
        let times = self.all_times.take().unwrap_or_else(|| {
            let mut times = Vec::from_iter(self.pushed.samples.iter().map(|(time, _)| *time));
            let stored = self.stored(series, granules);
            times.extend(stored.float_times.iter().chain(&stored.histogram_times));
            times.sort_unstable();
            times.dedup();
            times
        });
        is_unbroken_around(self.all_times.insert(times), time)
    }

    pub(super) fn into_rejected(self) -> Vec<Rejected> {
        self.rejected
    }

    fn stored(&mut self, series: Option<StandaloneSeries<'_>>, granules: &Granules) -> &Samples {
        self.stored.get_or_insert_with(|| {
            let times = || self.pushed.samples.iter().map(|(time, _)| Timestamp(*time));
            let bounds = times().min().zip(times().max());
            let read = series.zip(bounds).map(|(series, (first, last))| {
                series.read(with_surroundings(first, last, series.granules()), granules)
            });
            read.and_then(Result::ok).unwrap_or_default()
        })
    }
}

/// The range from the `first` to the `last` pushed sample, with its surroundings in a series that has these granules.
fn with_surroundings(first: Timestamp, last: Timestamp, granules: impl Iterator<Item = Granule>) -> TimeRange {
    let (earliest, latest) = (first.saturating_sub(SURROUNDINGS), last.saturating_add(SURROUNDINGS));
    let (mut starts_before, mut ends_after) = (Vec::new(), Vec::new());
    for granule in granules {
        let (start, end) = (Timestamp(granule.first), Timestamp(granule.last));
        if earliest <= start && end < first {
            starts_before.push(start);
        } else if last < start && end <= latest {
            ends_after.push(end);
        }
    }
    starts_before.sort_unstable();
    ends_after.sort_unstable();
    let start = starts_before.into_iter().nth_back(SURROUNDING_GRANULES - 1).unwrap_or(earliest);
    let end = ends_after.into_iter().nth(SURROUNDING_GRANULES - 1).unwrap_or(latest);
    TimeRange::inclusive(start, end)
}

/// Whether no scrape is missing between the last of the ascending `times` before `time` and the first one after it.
fn is_unbroken_around(times: &[i64], time: i64) -> bool {
    let before = &times[..times.partition_point(|other| *other < time)];
    let before = &before[before.len().saturating_sub(MARKER_NEIGHBOURS)..];
    let after = &times[times.partition_point(|other| *other <= time)..];
    let after = &after[..after.len().min(MARKER_NEIGHBOURS)];
    let distance = |from: i64, to: i64| Duration::from_millis(from.abs_diff(to));
    let mut distances = Vec::from_iter(before.windows(2).chain(after.windows(2)).map(|it| distance(it[0], it[1])));
    distances.sort_unstable();
    // The new target is scraped at other times than the former one, so the shortest distance is not the interval. The median is.
    let (Some(last), Some(next), Some(interval)) = (before.last(), after.first(), distances.get(distances.len() / 2))
    else {
        return false;
    };
    // A failed scrape leaves two intervals, and a change of the target leaves less. The margin is for jitter.
    distance(*last, *next) < *interval * 9 / 5
}

impl Spacing {
    fn new(stored: &Samples) -> Self {
        let mut times = [&stored.float_times[..], &stored.histogram_times].concat();
        times.sort_unstable();
        let distances = times.windows(2).map(|pair| Duration::from_millis(pair[0].abs_diff(pair[1])));
        let interval = if times.len() >= MIN_SAMPLES_FOR_INTERVAL { distances.min() } else { None };
        Self { times, interval }
    }

    /// Whether a sample is stored at this time, or no sample is missing between the samples before and after it.
    fn is_occupied(&self, time: i64) -> bool {
        let Err(next) = self.times.binary_search(&time) else { return true };
        let (Some(before), Some(after), Some(interval)) =
            (self.times[..next].last(), self.times.get(next), self.interval)
        else {
            return false;
        };
        // A missing sample leaves two intervals. The margin is for jitter.
        Duration::from_millis(before.abs_diff(*after)) < interval * 3 / 2
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_surroundings_of_a_dense_series_have_few_granules() {
        let around = |granule_ms: i64| {
            let granule = |at: i64| Granule { id: 0, first: at * granule_ms, last: (at + 1) * granule_ms - 1 };
            with_surroundings(Timestamp(50), Timestamp(150), (-10_000..10_000).rev().map(granule))
        };
        assert_eq!(around(100), TimeRange::inclusive(Timestamp(-1000), Timestamp(1199)));
        assert_eq!(around(128_000), TimeRange::inclusive(Timestamp(-599_950), Timestamp(600_150)));
    }
}
