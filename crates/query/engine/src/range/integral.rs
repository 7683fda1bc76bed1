//! `integral`

use model::{CompensatedSum, add_compensated};
use promql::Span;

use super::SeriesAnnotations;
use super::over_time::has_floats;
use super::window::{Outcome, Window};
use crate::annotation::AnnotationKind;
use crate::scalar::seconds;

/// How a metric is interpolated between two samples.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Rule {
    /// The value of the first sample.
    Left,
    /// The value of the second sample.
    Right,
    /// Linearly.
    Trapezoid,
}

impl Rule {
    fn of_number(number: f64) -> Option<Self> {
        let rules = [(0.0, Self::Left), (1.0, Self::Right), (2.0, Self::Trapezoid)];
        rules.into_iter().find(|(known, _)| *known == number).map(|(_, rule)| rule)
    }

    /// The mean between two samples, with its rounding error.
    fn mean(self, before: f64, value: f64) -> (f64, f64) {
        match self {
            Self::Left => (before, 0.0),
            Self::Right => (value, 0.0),
            Self::Trapezoid => {
                let (sum, lost) = add_compensated(value, before, 0.0);
                if sum.is_infinite() && value.is_finite() && before.is_finite() {
                    return add_compensated(value / 2.0, before / 2.0, 0.0);
                }
                (sum / 2.0, lost / 2.0)
            }
        }
    }
}

/// The integral of the floats over time, in seconds. NaN counts as 0.
///
/// `number` selects the rule, if it is given, and `span` is its position.
pub(super) fn integral(
    window: &Window<'_>,
    number: Option<f64>,
    span: Span,
    annotations: &mut SeriesAnnotations<'_>,
) -> Outcome {
    if !has_floats(window, annotations) {
        return Outcome::Nothing;
    }
    let rule = number.map_or(Some(Rule::Trapezoid), Rule::of_number).unwrap_or_else(|| {
        let number = number.unwrap_or_default();
        annotations.inner.add(span, AnnotationKind::InvalidIntegralStrategy(number.into()), "");
        Rule::Trapezoid
    });
    let mut area = CompensatedSum::default();
    let floats = window.floats;
    let value = |at: usize| if floats.values[at].is_nan() { 0.0 } else { floats.values[at] };
    for at in 1..floats.len() {
        let (mean, lost) = rule.mean(value(at - 1), value(at));
        if mean != 0.0 || lost != 0.0 {
            let width = seconds(floats.times[at] - floats.times[at - 1]);
            area.compensation += lost * width;
            area.add(mean * width);
        }
    }
    Outcome::Float(if area.sum.is_infinite() { area.sum } else { area.total() })
}
