//! Range functions of hourly aggregates.
//!
//! The floats of a window are then the last values of its hours, one for each aggregate. Histograms are raw samples.

use model::CompensatedSum;
use series::{HOUR_MS, Hour, HourFields};

use super::extrapolation::Sampled;
use super::rate::Rate;
use super::window::{Outcome, Points, Window};
use super::{RangeCall, RangeFunction, RateKind, SeriesAnnotations, last_two, over_time};
use crate::annotation::AnnotationKind;
use crate::read::Reference;
use crate::scalar::seconds;
use crate::within_hour::{Estimate, Shape};

impl RangeFunction {
    /// What it reads of an aggregate; `None` if it needs raw samples.
    pub(crate) fn hour_fields(self) -> Option<HourFields> {
        use RangeFunction as F;
        Some(match self {
            F::Rate(_) | F::Irate => HourFields::RESETS,
            F::FirstOverTime | F::TsOfFirstOverTime => HourFields::FIRST,
            F::MinOverTime => HourFields::MIN,
            F::MaxOverTime => HourFields::MAX,
            F::SumOverTime | F::AvgOverTime => HourFields::SUM,
            F::CountOverTime | F::LastOverTime | F::TsOfLastOverTime | F::PresentOverTime | F::AbsentOverTime => {
                HourFields::LAST
            }
            _ => return None,
        })
    }

    /// How it estimates a part of an hour.
    pub(crate) fn shape(self) -> Shape {
        use RangeFunction as F;
        match self {
            F::FirstOverTime | F::LastOverTime | F::MinOverTime | F::MaxOverTime | F::SumOverTime | F::AvgOverTime => {
                Shape::Fitted
            }
            _ => Shape::Straight,
        }
    }
}

/// The aggregates of a window, in order. Those at its edges may be estimated parts of hours.
#[derive(Clone, Copy, Debug)]
struct Hours<'a> {
    start: Option<Hour>,
    whole: &'a [Hour],
    end: Option<Hour>,
}

impl<'a> Hours<'a> {
    /// The parts of some aggregates that lie in a window. All of them end after its start.
    fn within(hours: &'a [Hour], window: &Window<'_>, shape: Shape) -> Self {
        let part = |hour: &Hour| Estimate::new(hour, shape).part(window.start, window.end);
        match &hours[..hours.partition_point(|hour| hour.first.time_ms <= window.end)] {
            [] => Self { start: None, whole: &[], end: None },
            [only] => Self { start: part(only), whole: &[], end: None },
            [first, whole @ .., last] => Self { start: part(first), whole, end: part(last) },
        }
    }

    fn iter(&self) -> impl DoubleEndedIterator<Item = &Hour> + Clone {
        self.start.iter().chain(self.whole).chain(&self.end)
    }

    fn count(&self) -> usize {
        self.iter().map(|hour| hour.count as usize).sum()
    }

    fn sum(&self) -> f64 {
        let mut sum = CompensatedSum::default();
        self.iter().for_each(|hour| sum.add(hour.sum));
        if sum.sum.is_infinite() { sum.sum } else { sum.total() }
    }
}

/// Evaluates a call for the windows of a series that is read as aggregates.
pub(super) struct HourlyCall<'a> {
    pub(super) call: &'a RangeCall,
    pub(super) hours: &'a [Hour],
    /// For the histograms of the series, if the function is a rate.
    pub(super) rate: Option<Rate<'a>>,
    /// Whether windows may begin or end within an hour.
    pub(super) is_approximate: bool,
}

impl<'a> HourlyCall<'a> {
    /// The call whose windows [`Self::of`] takes. The aggregate in which a window ends has its last value up to an hour later.
    pub(super) fn reading_call(&self) -> RangeCall {
        let ahead_ms = self.ahead_ms();
        let reference = match self.call.reference {
            Reference::Offset(offset) => Reference::Offset(offset.saturating_sub(ahead_ms)),
            Reference::At(time) => Reference::At(time.saturating_add(ahead_ms)),
        };
        RangeCall { reference, range: self.call.range.saturating_add(ahead_ms), ..self.call.clone() }
    }

    fn ahead_ms(&self) -> i64 {
        if self.is_approximate { HOUR_MS } else { 0 }
    }

    /// The result for a window of [`Self::reading_call`].
    pub(super) fn of(&mut self, read: &Window<'_>, annotations: &mut SeriesAnnotations<'_>) -> Outcome {
        let end = read.end.saturating_sub(self.ahead_ms());
        let floats = Points::without_starts(&[], &[]);
        let window = Window { floats, histograms: read.histograms.until(end), end, ..*read };
        let all: &'a [Hour] = self.hours;
        let whole = &all[read.floats.first..][..read.floats.len()];
        let hours = match self.is_approximate {
            true => Hours::within(whole, &window, self.call.function.shape()),
            false => Hours { start: None, whole, end: None },
        };
        match self.of_floats(&hours, &window, annotations) {
            Some(outcome) => outcome,
            None if window.histograms.is_empty() => Outcome::Nothing,
            None => self.of_histograms(&window, annotations),
        }
    }

    fn of_histograms(&mut self, window: &Window<'_>, annotations: &mut SeriesAnnotations<'_>) -> Outcome {
        use RangeFunction as F;
        match (self.call.function, &mut self.rate) {
            (_, Some(rate)) => rate.of(window, annotations),
            (F::Irate, _) => last_two::change(self.call, true, window, annotations),
            (F::PresentOverTime | F::AbsentOverTime, _) => Outcome::Float(1.0),
            (F::CountOverTime, _) => Outcome::Float(window.histograms.len() as f64),
            (F::FirstOverTime, _) => over_time::first(window),
            (F::LastOverTime, _) => over_time::last(window),
            (F::TsOfFirstOverTime, _) => over_time::first_time(window),
            (F::TsOfLastOverTime, _) => over_time::last_time(window),
            (F::SumOverTime, _) => over_time::sum(window, annotations),
            (F::AvgOverTime, _) => over_time::avg(window, annotations),
            _ => Outcome::Nothing,
        }
    }

    /// The result for a window with the histograms of `window`; `None` if it has no floats.
    fn of_floats(
        &self,
        hours: &Hours<'_>,
        window: &Window<'_>,
        annotations: &mut SeriesAnnotations<'_>,
    ) -> Option<Outcome> {
        use RangeFunction as F;
        let first = hours.iter().next()?.first;
        let last = hours.iter().next_back()?.last;
        let histograms = window.histograms;
        let earlier_histogram_ms = histograms.times.first().copied().filter(|time| *time < first.time_ms);
        let later_histogram_ms = histograms.times.last().copied().filter(|time| *time > last.time_ms);
        let is_mixed = !histograms.is_empty();
        Some(Outcome::Float(match self.call.function {
            F::PresentOverTime | F::AbsentOverTime => 1.0,
            F::CountOverTime => (hours.count() + histograms.len()) as f64,
            F::FirstOverTime if earlier_histogram_ms.is_some() => return Some(over_time::first(window)),
            F::FirstOverTime => first.value,
            F::LastOverTime if later_histogram_ms.is_some() => return Some(over_time::last(window)),
            F::LastOverTime => last.value,
            F::TsOfFirstOverTime => seconds(earlier_histogram_ms.unwrap_or(first.time_ms)),
            F::TsOfLastOverTime => seconds(later_histogram_ms.unwrap_or(last.time_ms)),
            F::MinOverTime | F::MaxOverTime => {
                if is_mixed {
                    annotations.add(AnnotationKind::IgnoredInMixedRange);
                }
                match self.call.function {
                    F::MinOverTime => hours.iter().map(|hour| hour.min).fold(f64::NAN, f64::min),
                    _ => hours.iter().map(|hour| hour.max).fold(f64::NAN, f64::max),
                }
            }
            _ if is_mixed => {
                annotations.add(AnnotationKind::MixedFloatsHistograms);
                return Some(Outcome::Nothing);
            }
            F::Rate(kind) => return Some(self.rate(kind, hours, window).map_or(Outcome::Nothing, Outcome::Float)),
            F::Irate => return Some(self.newest_slope(hours).map_or(Outcome::Nothing, Outcome::Float)),
            F::AvgOverTime => hours.sum() / hours.count() as f64,
            _ => hours.sum(),
        }))
    }

    fn rate(&self, kind: RateKind, hours: &Hours<'_>, window: &Window<'_>) -> Option<f64> {
        let first = hours.iter().next()?.first;
        let last = hours.iter().next_back()?.last;
        let count = hours.count();
        let mut change = last.value - first.value;
        if kind.is_counter() {
            change = self.without_resets(change, hours.iter());
        }
        let Window { start, end, .. } = *window;
        let sampled = Sampled { start, end, first: first.time_ms, last: last.time_ms, gaps: count - 1 };
        let beginning = sampled.beginning(first.start_ms).filter(|_| kind.is_counter() && self.call.use_start_times);
        if beginning.is_some() {
            change += first.value;
        } else if count == 1 {
            return None;
        }
        let extrapolation = sampled.extrapolation(kind, self.call.range_seconds(), beginning);
        let factor = if kind.is_counter() {
            extrapolation.factor_of_counter(first.value, change)
        } else {
            extrapolation.factor()
        };
        Some(change * factor)
    }

    /// The increase of a counter per second in the newest aggregate, or since the one before if it has a single sample.
    fn newest_slope(&self, hours: &Hours<'_>) -> Option<f64> {
        let mut newest_first = hours.iter().rev();
        let newest = newest_first.next()?;
        let earlier = if newest.count == 1 { Some(newest_first.next()?) } else { None };
        let first = earlier.unwrap_or(newest).first;
        let change = self.without_resets(newest.last.value - first.value, earlier.into_iter().chain([newest]));
        Some(change / seconds(newest.last.time_ms - first.time_ms))
    }

    /// The change of a counter over consecutive aggregates, corrected for the resets in and between them.
    fn without_resets<'h>(&self, mut change: f64, hours: impl Iterator<Item = &'h Hour>) -> f64 {
        let uses_starts = self.call.use_start_times;
        let mut hours = hours.peekable();
        while let Some(hour) = hours.next() {
            change += hour.resets + if uses_starts { hour.restarts } else { 0.0 };
            let is_reset = |next: &&Hour| {
                next.first.value < hour.last.value || uses_starts && hour.last.restarts_before(next.first)
            };
            if hours.peek().is_some_and(is_reset) {
                change += hour.last.value;
            }
        }
        change
    }
}
