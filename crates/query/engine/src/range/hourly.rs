//! Range functions of hourly aggregates.
//!
//! The floats of a window are then the last values of its hours, one for each aggregate. Functions that need no more than these, and
//! all functions of histograms, are those for raw samples.

use model::CompensatedSum;
use series::{Hour, HourFields};

use super::extrapolation::Sampled;
use super::window::{Outcome, Window};
use super::{RangeCall, RangeFunction, RateKind, SeriesAnnotations};
use crate::annotation::AnnotationKind;
use crate::scalar::seconds;

impl RangeFunction {
    /// Whether its result is proportional to the length of the window.
    pub(crate) fn grows_with_window(self) -> bool {
        matches!(self, Self::Rate(RateKind::Increase | RateKind::Delta) | Self::SumOverTime | Self::CountOverTime)
    }

    /// What it reads of an aggregate.
    pub(crate) fn hour_fields(self) -> HourFields {
        use RangeFunction as F;
        match self {
            F::Rate(_) => HourFields::RESETS,
            F::FirstOverTime | F::TsOfFirstOverTime => HourFields::FIRST,
            F::MinOverTime => HourFields::MIN,
            F::MaxOverTime => HourFields::MAX,
            F::SumOverTime | F::AvgOverTime => HourFields::SUM,
            _ => HourFields::LAST,
        }
    }

    /// Whether it needs more of an aggregate than its last value.
    pub(super) fn needs_hours(self) -> bool {
        use RangeFunction as F;
        self.grows_with_window()
            || matches!(
                self,
                F::Rate(_) | F::AvgOverTime | F::MinOverTime | F::MaxOverTime | F::FirstOverTime | F::TsOfFirstOverTime
            )
    }
}

impl RangeCall {
    /// Whether it can be computed from aggregates, or for `irate` be approximated.
    pub(crate) fn has_hourly_form(&self) -> bool {
        use RangeFunction as F;
        let needs_last = [F::LastOverTime, F::TsOfLastOverTime, F::PresentOverTime, F::AbsentOverTime, F::Irate];
        self.extension.is_none() && (self.function.needs_hours() || needs_last.contains(&self.function))
    }

    /// The result for a window that has floats, of a function that [needs hours](RangeFunction::needs_hours).
    pub(super) fn of_hours(
        &self,
        all: &[Hour],
        window: &Window<'_>,
        annotations: &mut SeriesAnnotations<'_>,
    ) -> Outcome {
        use RangeFunction as F;
        let hours = &all[window.floats.first..][..window.floats.len()];
        let first = hours[0].first;
        let count = hours.iter().map(|hour| hour.count as usize).sum::<usize>();
        let first_histogram_ms = window.histograms.times.first().copied().filter(|time| *time < first.time_ms);
        let is_mixed = !window.histograms.is_empty();
        Outcome::Float(match self.function {
            F::CountOverTime => (count + window.histograms.len()) as f64,
            F::FirstOverTime if first_histogram_ms.is_some() => {
                return Outcome::Histogram(window.histograms.values[0].clone());
            }
            F::FirstOverTime => first.value,
            F::TsOfFirstOverTime => seconds(first_histogram_ms.unwrap_or(first.time_ms)),
            F::MinOverTime | F::MaxOverTime => {
                if is_mixed {
                    annotations.add(AnnotationKind::IgnoredInMixedRange);
                }
                match self.function {
                    F::MinOverTime => hours.iter().map(|hour| hour.min).fold(f64::NAN, f64::min),
                    _ => hours.iter().map(|hour| hour.max).fold(f64::NAN, f64::max),
                }
            }
            _ if is_mixed => {
                annotations.add(AnnotationKind::MixedFloatsHistograms);
                return Outcome::Nothing;
            }
            F::Rate(kind) => {
                return self.rate_of_hours(kind, hours, window, count).map_or(Outcome::Nothing, Outcome::Float);
            }
            F::AvgOverTime => sum(hours) / count as f64,
            _ => sum(hours),
        })
    }

    fn rate_of_hours(&self, kind: RateKind, hours: &[Hour], window: &Window<'_>, count: usize) -> Option<f64> {
        let first = hours[0].first;
        let last = hours[hours.len() - 1].last;
        let mut change = last.value - first.value;
        let uses_starts = kind.is_counter() && self.use_start_times;
        for (at, hour) in hours.iter().enumerate().filter(|_| kind.is_counter()) {
            change += hour.resets + if uses_starts { hour.restarts } else { 0.0 };
            let is_reset = |next: &Hour| {
                next.first.value < hour.last.value || uses_starts && hour.last.restarts_before(next.first)
            };
            if hours.get(at + 1).is_some_and(is_reset) {
                change += hour.last.value;
            }
        }
        let Window { start, end, .. } = *window;
        let sampled = Sampled { start, end, first: first.time_ms, last: last.time_ms, gaps: count - 1 };
        let beginning = sampled.beginning(first.start_ms).filter(|_| uses_starts);
        if beginning.is_some() {
            change += first.value;
        } else if count == 1 {
            return None;
        }
        let extrapolation = sampled.extrapolation(kind, self.range_seconds(), beginning);
        let factor = if kind.is_counter() {
            extrapolation.factor_of_counter(first.value, change)
        } else {
            extrapolation.factor()
        };
        Some(change * factor)
    }
}

fn sum(hours: &[Hour]) -> f64 {
    let mut sum = CompensatedSum::default();
    hours.iter().for_each(|hour| sum.add(hour.sum));
    if sum.sum.is_infinite() { sum.sum } else { sum.total() }
}

impl Outcome {
    /// The result for a window that is `factor` times as long.
    pub(super) fn scaled(self, factor: f64) -> Self {
        match self {
            Self::Float(value) => Self::Float(value * factor),
            Self::Histogram(mut histogram) if factor != 1.0 => {
                std::sync::Arc::make_mut(&mut histogram).multiply(factor);
                Self::Histogram(histogram)
            }
            other => other,
        }
    }
}
