//! Extrapolates the change between samples to the whole range.

use super::RateKind;
use crate::scalar::seconds;

/// The positions in time of a range and its samples.
#[derive(Clone, Copy, Debug)]
pub(super) struct Sampled {
    /// The range.
    pub(super) start: i64,
    pub(super) end: i64,
    /// The times of the first and of the last sample.
    pub(super) first: i64,
    pub(super) last: i64,
    /// The number of samples after the first one.
    pub(super) gaps: usize,
}

impl Sampled {
    /// The start timestamp of the first sample, if it is in the range and before the sample.
    pub(super) fn beginning(&self, start_time: i64) -> Option<i64> {
        (start_time != 0 && start_time > self.start && start_time < self.first).then_some(start_time)
    }

    /// Extrapolates the change between the samples to the edges of the range.
    ///
    /// If the gap between an edge and the nearest sample is about as short as the average gap, the change is
    /// extrapolated up to the edge, otherwise by half an average gap. With a start timestamp nothing is extrapolated on
    /// the left.
    pub(super) fn extrapolation(&self, kind: RateKind, range_seconds: f64, beginning: Option<i64>) -> Extrapolation {
        let mut to_start = seconds(self.first - self.start);
        let mut to_end = seconds(self.end - self.last);
        let mut interval = seconds(self.last - self.first);
        let average = if self.gaps > 0 { interval / self.gaps as f64 } else { 0.0 };
        let threshold = average * 1.1;
        if let Some(beginning) = beginning {
            to_start = 0.0;
            interval = seconds(self.last - beginning);
        } else if to_start >= threshold {
            to_start = average / 2.0;
        }
        if to_end >= threshold {
            to_end = average / 2.0;
        }
        let divisor = if kind == RateKind::PerSecond { range_seconds } else { 1.0 };
        let mut extrapolation = Extrapolation { to_start, to_end, interval, divisor, factor: 0.0 };
        extrapolation.factor = extrapolation.factor_from(to_start);
        extrapolation
    }
}

/// The time-dependent part of an extrapolation. All values are in seconds.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Extrapolation {
    /// How far the change is extrapolated before the first sample, and after the last one.
    to_start: f64,
    to_end: f64,
    /// The time between the first and the last sample.
    interval: f64,
    /// The divisor of the change over the range: its length for a rate, otherwise 1.
    divisor: f64,
    /// The factor of a change that depends on timestamps only.
    factor: f64,
}

impl Extrapolation {
    /// The factor from the change between the samples to the result.
    pub(super) fn factor(&self) -> f64 {
        self.factor
    }

    /// The factor for a counter with this first value. The counter is not extrapolated below 0.
    #[inline]
    pub(super) fn factor_of_counter(&self, first_value: f64, change: f64) -> f64 {
        let is_rising = change > 0.0 && first_value >= 0.0;
        // Usually it stays above 0, which is checked without a division.
        let reach = self.interval * first_value;
        if !is_rising || reach >= self.to_start * change && reach.is_finite() {
            return self.factor;
        }
        let to_zero = self.interval * (first_value / change);
        if to_zero < self.to_start { self.factor_from(to_zero) } else { self.factor }
    }

    fn factor_from(&self, to_start: f64) -> f64 {
        let factor = if self.interval == 0.0 { 1.0 } else { (self.interval + to_start + self.to_end) / self.interval };
        factor / self.divisor
    }
}
