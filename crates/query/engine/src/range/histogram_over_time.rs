//! Sums and means of histograms in a range.

use model::{CounterReset, HistogramSum, IncompatibleSchemas, Merged};

use super::SeriesAnnotations;
use super::window::{Outcome, Window};
use crate::annotation::{AnnotationKind, HistogramOperation};

/// The sum of the histograms.
pub(super) fn sum(window: &Window<'_>, annotations: &mut SeriesAnnotations<'_>) -> Outcome {
    let sum = fold(window, annotations, |sum, histogram| sum.add(histogram));
    sum.map_or(Outcome::Nothing, |sum| Outcome::histogram(sum.total()))
}

/// The mean of the histograms.
pub(super) fn avg(window: &Window<'_>, annotations: &mut SeriesAnnotations<'_>) -> Outcome {
    let mean = fold(window, annotations, |mean, histogram| mean.add_to_mean(histogram));
    mean.map_or(Outcome::Nothing, |mean| Outcome::histogram(mean.mean()))
}

/// Sums the histograms; `None`, with an annotation, if they are incompatible or mixed with floats.
fn fold(
    window: &Window<'_>,
    annotations: &mut SeriesAnnotations<'_>,
    mut add: impl FnMut(&mut HistogramSum, &model::Histogram) -> Result<Merged, IncompatibleSchemas>,
) -> Option<HistogramSum> {
    if !window.floats.is_empty() {
        annotations.add(AnnotationKind::MixedFloatsHistograms);
        return None;
    }
    let (first, rest) = window.histograms.values.split_first()?;
    let mut sum = HistogramSum::new((**first).clone());
    let mut has_mismatched_bounds = false;
    for histogram in rest {
        match add(&mut sum, histogram) {
            Ok(merged) => has_mismatched_bounds |= merged.has_mismatched_bounds,
            Err(IncompatibleSchemas) => {
                annotations.add(AnnotationKind::MixedExponentialCustom);
                return None;
            }
        }
    }
    let has = |hint| window.histograms.values.iter().any(|histogram| histogram.counter_reset == hint);
    if has(CounterReset::Reset) && has(CounterReset::NotReset) {
        annotations.add_unnamed(AnnotationKind::ConflictingResets(HistogramOperation::Aggregation));
    }
    if has_mismatched_bounds {
        annotations.add_unnamed(AnnotationKind::MismatchedBounds(HistogramOperation::Aggregation));
    }
    Some(sum)
}
