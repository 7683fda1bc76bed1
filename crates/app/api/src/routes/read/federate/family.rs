//! What metric families have in common in all formats.

/// The sample types that a family can have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Untyped,
    Histogram,
    GaugeHistogram,
}

/// The names and values of a series' labels.
pub(super) type Pairs<'a> = Vec<(&'a str, &'a str)>;

/// The cumulative counts of a histogram with custom buckets.
pub(super) fn cumulative_counts(histogram: &model::Histogram) -> Vec<f64> {
    let mut counts = vec![0.0; histogram.custom_values.len()];
    let mut values = histogram.positive_buckets.iter();
    let mut at = 0i64;
    for span in &histogram.positive_spans {
        at += i64::from(span.offset);
        for value in values.by_ref().take(span.length as usize) {
            if let Some(count) = usize::try_from(at).ok().and_then(|at| counts.get_mut(at)) {
                *count = *value;
            }
            at += 1;
        }
    }
    let mut sum = 0.0;
    for count in &mut counts {
        sum += *count;
        *count = sum;
    }
    counts
}
