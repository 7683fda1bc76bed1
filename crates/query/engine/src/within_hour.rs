//! Estimates the samples within an hour from its aggregate.
//!
//! An aggregate has the times of its first and last sample, so it shows exactly when a series began or ended in that hour. The samples
//! in between are taken to be evenly spaced.

use std::hash::BuildHasher;
use std::ops::Range;

use foldhash::quality::FixedState;
use series::{Edge, Hour, HourFields};

/// The samples of an aggregate that has at least one.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Estimate<'a> {
    hour: &'a Hour,
    shape: Shape,
}

/// How the values between the first and the last one are estimated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Shape {
    /// They lie on a straight line, so that each part of the hour has its share of a change.
    Straight,
    /// That line is shifted to have the hour's sum, and is cut off at its extremes. Whole numbers stay whole, and a state that
    /// changes and returns is a [`Pulse`].
    Fitted,
}

/// The consecutive samples at which a state, such as 0 or 1, differs from the one at both edges of its hour.
#[derive(Clone, Debug)]
struct Pulse {
    samples: Range<u32>,
    value: f64,
}

impl Shape {
    /// What it reads of an aggregate.
    pub(crate) fn fields(self) -> HourFields {
        match self {
            Self::Straight => HourFields::FIRST,
            Self::Fitted => HourFields::FIRST | HourFields::MIN | HourFields::MAX | HourFields::SUM,
        }
    }
}

impl<'a> Estimate<'a> {
    pub(crate) fn new(hour: &'a Hour, shape: Shape) -> Self {
        Self { hour, shape }
    }

    /// The newest sample up to a time in ms.
    pub(crate) fn newest(self, time_ms: i64) -> Option<Edge> {
        Some(self.sample(self.count_until(time_ms).checked_sub(1)?))
    }

    /// The aggregate of the samples after `start_ms` and up to `end_ms`, if there are any.
    pub(crate) fn part(self, start_ms: i64, end_ms: i64) -> Option<Hour> {
        let hour = self.hour;
        let samples = self.count_until(start_ms)..self.count_until(end_ms);
        let count = samples.end.checked_sub(samples.start).filter(|count| *count > 0)?;
        if count == hour.count {
            return Some(*hour);
        }
        let first = self.sample(samples.start);
        let last = self.sample(samples.end - 1);
        let share = self.share(count - 1);
        // A peak may be anywhere in the hour, so every part has it on top of its own trend.
        let peak = if count == 1 { 0.0 } else { hour.max - hour.first.value.max(hour.last.value) };
        let dip = if count == 1 { 0.0 } else { hour.first.value.min(hour.last.value) - hour.min };
        Some(Hour {
            count,
            first,
            last,
            sum: self.sum(samples),
            min: (first.value.min(last.value) - dip).max(hour.min),
            max: (first.value.max(last.value) + peak).min(hour.max),
            resets: hour.resets * share,
            restarts: hour.restarts * share,
            ..*hour
        })
    }

    /// The number of samples up to a time in ms.
    fn count_until(self, time_ms: i64) -> u32 {
        let Hour { first, last, count, .. } = *self.hour;
        if time_ms >= last.time_ms {
            return count;
        }
        if time_ms < first.time_ms {
            return 0;
        }
        let gaps =
            i128::from(time_ms - first.time_ms) * i128::from(count - 1) / i128::from(last.time_ms - first.time_ms);
        gaps as u32 + 1
    }

    /// The share of the time from the first to the last sample that some gaps between samples take.
    fn share(self, gaps: u32) -> f64 {
        f64::from(gaps) / f64::from(self.hour.count - 1)
    }

    fn sample(self, index: u32) -> Edge {
        let Hour { first, last, count, .. } = *self.hour;
        if index == 0 {
            return first;
        }
        if index + 1 == count {
            return last;
        }
        // Rounding up keeps the time of a sample consistent with `count_until`.
        let elapsed_ms = (last.time_ms.abs_diff(first.time_ms) * u64::from(index)).div_ceil(u64::from(count - 1));
        let value = match self.pulse() {
            Some(pulse) if pulse.samples.contains(&index) => pulse.value,
            Some(_) => first.value,
            None if self.is_whole() => self.level(self.share(index)).round(),
            None => self.level(self.share(index)),
        };
        Edge { value, time_ms: first.time_ms.saturating_add_unsigned(elapsed_ms), start_ms: first.start_ms }
    }

    fn is_whole(self) -> bool {
        let Hour { first, last, min, max, .. } = *self.hour;
        self.shape == Shape::Fitted && [first.value, last.value, min, max].iter().all(|value| value.fract() == 0.0)
    }

    /// The sum gives the length of a pulse, but nothing gives its time.
    fn pulse(self) -> Option<Pulse> {
        let Hour { start_ms, first, last, min, max, sum, count, .. } = *self.hour;
        if first.value != last.value || max - min != 1.0 || !self.is_whole() {
            return None;
        }
        let inner_count = count.checked_sub(2)?;
        let length = ((sum - first.value * f64::from(count)).abs().round() as u32).min(inner_count);
        let gap_ms = (last.time_ms - first.time_ms) / i64::from(count - 1);
        // A new series, such as the phase of a pod, changes soon. Other pulses are scattered, so that sums of series even out.
        let is_new = first.time_ms - start_ms > 2 * gap_ms;
        let scattered = FixedState::default().hash_one((first.time_ms, length)) % u64::from(inner_count - length + 1);
        let start = if is_new { 1 } else { 1 + scattered as u32 };
        Some(Pulse { samples: start..start + length, value: if first.value == min { max } else { min } })
    }

    /// The value after a share of the time between the first and the last sample, in an hour with further samples.
    fn level(self, share: f64) -> f64 {
        let Hour { first, last, min, max, sum, count, .. } = *self.hour;
        let straight = first.value + (last.value - first.value) * share;
        let level = match self.shape {
            Shape::Straight => straight,
            Shape::Fitted => {
                let missing = sum - f64::from(count) * first.value.midpoint(last.value);
                straight + missing / f64::from(count - 2)
            }
        };
        match self.shape {
            _ if !level.is_finite() => {
                if share < 0.5 {
                    first.value
                } else {
                    last.value
                }
            }
            Shape::Straight => level,
            Shape::Fitted => level.max(min).min(max),
        }
    }

    fn sum(self, samples: Range<u32>) -> f64 {
        let Hour { first, last, count, .. } = *self.hour;
        if let Some(pulse) = self.pulse() {
            let shared = samples.end.min(pulse.samples.end).saturating_sub(samples.start.max(pulse.samples.start));
            return first.value * f64::from(samples.end - samples.start - shared) + pulse.value * f64::from(shared);
        }
        let inner = samples.start.max(1)..samples.end.min(count - 1);
        let mut sum = 0.0;
        if samples.start == 0 {
            sum += first.value;
        }
        if !inner.is_empty() {
            let middle = self.share(inner.start).midpoint(self.share(inner.end - 1));
            sum += self.level(middle) * f64::from(inner.end - inner.start);
        }
        if samples.end == count {
            sum += last.value;
        }
        sum
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The aggregate of values at 1 s, 2 s and so on.
    fn hour(values: &[f64]) -> Hour {
        let edge = |at: usize| Edge { value: values[at], time_ms: 1000 * (at as i64 + 1), start_ms: 0 };
        Hour {
            count: values.len() as u32,
            sum: values.iter().sum(),
            min: values.iter().copied().fold(f64::NAN, f64::min),
            max: values.iter().copied().fold(f64::NAN, f64::max),
            first: edge(0),
            last: edge(values.len() - 1),
            ..Hour::default()
        }
    }

    #[test]
    fn lines_and_changes_of_state_are_reproduced() {
        for values in [
            &[7.5][..],
            &[1.0, 9.0],
            &[0.5, 1.5, 2.5, 3.5, 4.5],
            &[0.0, 0.0, 1.0, 1.0, 1.0, 1.0, 1.0, 1.0],
            &[0.0, 1.0, 1.0, 1.0, 0.0],
            &[f64::INFINITY; 4],
        ] {
            let hour = hour(values);
            let estimate = Estimate::new(&hour, Shape::Fitted);
            let newest = |at: usize| estimate.newest(1000 * at as i64 + 999).map(|sample| sample.value);
            assert_eq!(newest(0), None);
            assert_eq!(Vec::from_iter((1..=values.len()).filter_map(newest)), values);
        }
    }

    #[test]
    fn a_state_that_changes_and_returns_keeps_its_duration() {
        for values in [[0.0, 0.0, 1.0, 1.0, 0.0, 0.0, 0.0, 0.0], [1.0, 1.0, 1.0, 1.0, 0.0, 1.0, 1.0, 1.0]] {
            let hour = hour(&values);
            let estimate = Estimate::new(&hour, Shape::Fitted);
            let estimated = (1..=8).filter_map(|at| estimate.newest(1000 * at)).map(|sample| sample.value);
            assert_eq!(estimated.sum::<f64>(), hour.sum);
            assert_eq!(
                [(0, 4000), (4000, 8000)].map(|(from, to)| estimate.part(from, to).unwrap().sum).iter().sum::<f64>(),
                hour.sum
            );
        }
    }

    #[test]
    fn parts_add_up_to_their_hour() {
        let hour = hour(&[2.5, 4.0, 3.0, 9.0, 1.0, 3.0, 5.5]);
        let estimate = Estimate::new(&hour, Shape::Fitted);
        for cut_ms in (0..8000).step_by(500) {
            let parts = [estimate.part(0, cut_ms), estimate.part(cut_ms, 8000)];
            assert_eq!(parts.iter().flatten().map(|part| part.count).sum::<u32>(), hour.count);
            assert!((parts.iter().flatten().map(|part| part.sum).sum::<f64>() - hour.sum).abs() < 1e-9, "{parts:?}");
        }
        assert!(estimate.part(1000, 1999).is_none() && estimate.part(7000, 8000).is_none());
    }
}
