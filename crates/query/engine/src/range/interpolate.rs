//! Values between two samples.

use model::{Histogram, IncompatibleSchemas};
use promql::Span;

use crate::annotation::{AnnotationKind, Annotations, HistogramOperation};

/// A value, and its time in ms.
#[derive(Clone, Copy)]
pub(crate) struct Point<T> {
    pub(crate) time: i64,
    pub(crate) value: T,
}

/// Interpolates linearly between two samples. A counter that decreased was reset to 0 at the first one.
pub(crate) fn interpolate(before: Point<f64>, after: Point<f64>, time: i64, is_counter: bool) -> f64 {
    let from = if is_counter && after.value < before.value { 0.0 } else { before.value };
    from + (after.value - from) * (time - before.time) as f64 / (after.time - before.time) as f64
}

/// [`interpolate`] for histograms.
///
/// # Errors
/// If one histogram has exponential and the other one custom buckets.
pub(crate) fn interpolate_histograms(
    before: Point<&Histogram>,
    after: Point<&Histogram>,
    time: i64,
    is_counter: bool,
    span: Span,
    annotations: &mut Annotations,
) -> Result<Histogram, IncompatibleSchemas> {
    if time == before.time {
        return Ok(before.value.clone());
    }
    let mut result = after.value.clone();
    if time == after.time {
        return Ok(result);
    }
    let fraction = (time - before.time) as f64 / (after.time - before.time) as f64;
    if is_counter && after.value.is_reset_after(before.value) {
        result.multiply(fraction);
        return Ok(result);
    }
    let subtracted = result.subtract(before.value)?;
    if subtracted.has_mismatched_bounds {
        annotations.add(span, AnnotationKind::MismatchedBounds(HistogramOperation::Subtraction), "");
    }
    result.multiply(fraction);
    if result.add(before.value)?.has_mismatched_bounds {
        annotations.add(span, AnnotationKind::MismatchedBounds(HistogramOperation::Addition), "");
    }
    Ok(result)
}
