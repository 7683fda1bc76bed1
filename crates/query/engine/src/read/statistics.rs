//! Reads only counts and sums of histograms, where the buckets are not needed.

use std::sync::Arc;

use model::{CounterReset, Histogram};
use series::Samples;

use super::{Reader, Reference};
use crate::grid::Grid;
use crate::range::RangeCall;

/// Reduces histograms to their counts and sums. Without buckets, resets can't be detected afterwards, so they are
/// recorded in the reset hints; except for the first histogram after samples that no step reads, which Prometheus skips
/// together with the one before them.
pub(crate) fn statistics_of(samples: &Samples, reader: &Reader, grid: Grid) -> Samples {
    let gaps = Gaps::between(reader, grid);
    let are_apart = |before: i64, time: i64| gaps.is_some_and(|gaps| gaps.have_any_of(samples, before, time));
    let mut last: Option<(i64, &Histogram)> = None;
    let reduced = samples.histogram_times.iter().zip(&samples.histograms).map(|(time, histogram)| {
        let mut counter_reset = histogram.counter_reset;
        if !histogram.is_stale() {
            last = last.filter(|(before, _)| !are_apart(*before, *time));
            if let (CounterReset::Unknown, Some((_, last))) = (counter_reset, last) {
                let is_reset = histogram.is_reset_after(last);
                counter_reset = if is_reset { CounterReset::Reset } else { CounterReset::NotReset };
            }
            last = Some((*time, histogram));
        }
        let Histogram { schema, count, sum, .. } = **histogram;
        Arc::new(Histogram { schema, counter_reset, count, sum, ..Histogram::default() })
    });
    Samples { histograms: reduced.collect(), ..samples.clone() }
}

/// The times between the windows of consecutive steps. The end of a window belongs to the gap after it.
#[derive(Clone, Copy, Debug)]
struct Gaps {
    /// The start of the first gap, and the end of the last one.
    first: i64,
    last: i64,
    /// The interval from one gap to the next.
    step: i64,
    length: i64,
}

impl Gaps {
    /// `None` if the windows leave no gaps.
    fn between(reader: &Reader, grid: Grid) -> Option<Self> {
        let reference = match reader {
            Reader::Instant { reference, .. } | Reader::Range(RangeCall { reference, .. }) => *reference,
            // Prometheus reads all samples, whatever the steps are.
            Reader::Smoothed { .. } => return None,
        };
        let (before, after) = reader.reach();
        let length = grid.step().saturating_sub(before.saturating_add(after));
        let [first, last] = [grid.start(), grid.end()].map(|time| reference.time(time).saturating_add(after));
        let moves = matches!(reference, Reference::Offset(_));
        (moves && length > 0).then_some(Self { first, last, step: grid.step(), length })
    }

    fn has(&self, time: i64) -> bool {
        (self.first..self.last).contains(&time) && (time - self.first) % self.step < self.length
    }

    /// Whether a sample lies in a gap, from a time (inclusive) to another one (exclusive).
    fn have_any_of(&self, samples: &Samples, from: i64, to: i64) -> bool {
        [&samples.float_times, &samples.histogram_times].into_iter().any(|times| {
            let first = times.partition_point(|time| *time < from);
            times[first..].iter().take_while(|time| **time < to).any(|time| self.has(*time))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::read::Reading;

    /// The reset hints when the newest sample of the last 10 ms is read every 30 ms.
    fn resets(times: &[i64]) -> Vec<CounterReset> {
        let histogram = Arc::new(Histogram { count: 1.0, ..Histogram::default() });
        let mut samples = Samples::new();
        samples.histogram_times.extend(times);
        samples.histograms.resize(times.len(), histogram);
        let reader = Reader::Instant { reference: Reference::Offset(0), lookback: 10, what: Reading::Value };
        let reduced = statistics_of(&samples, &reader, Grid::range(0, 60, 30));
        reduced.histograms.iter().map(|histogram| histogram.counter_reset).collect()
    }

    #[test]
    fn reset_hints_are_set_unless_samples_are_skipped() {
        use CounterReset::{NotReset, Unknown};
        // Within a window, and from one window to the next.
        assert_eq!(resets(&[-5, -1, 25, 30]), [Unknown, NotReset, NotReset, NotReset]);
        // A sample at a step ends its window and begins the gap.
        assert_eq!(resets(&[0, 25]), [Unknown, Unknown]);
        // The hints of samples in gaps are not used.
        assert_eq!(resets(&[-5, 19, 25, 49, 55]), [Unknown, NotReset, Unknown, NotReset, Unknown]);
        // Prometheus reads the first ms of a window, but does not use it. There are no gaps after the last step.
        assert_eq!(resets(&[-5, 20, 60, 61]), [Unknown, NotReset, NotReset, NotReset]);
    }
}
