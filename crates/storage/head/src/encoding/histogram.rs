//! Which histograms can be stored and added, and how large they are.

use capacity::SampleShape;
use model::{Histogram, Span, is_stale};

/// The most buckets, spans and bounds of a histogram, in total: a granule of 128 histograms must fit into a chunk.
const MAX_CELLS: usize = 16_384;
/// No float is in a bucket with a higher index. The limit keeps the sum of two histograms from overflowing an index.
const MAX_INDEX: i64 = 1 << 20;

/// The approximate size of a histogram in memory.
pub(crate) fn histogram_bytes(histogram: &Histogram) -> usize {
    size_of::<Histogram>() + cells(histogram) * 8
}

/// What decides the charge of a series with this histogram.
pub(crate) fn histogram_shape(histogram: &Histogram) -> SampleShape {
    SampleShape::Histogram { cells: u32::try_from(cells(histogram)).unwrap_or(u32::MAX) }
}

/// The number of buckets, spans and bounds.
fn cells(histogram: &Histogram) -> usize {
    let spans = histogram.positive_spans.len() + histogram.negative_spans.len();
    spans + histogram.positive_buckets.len() + histogram.negative_buckets.len() + histogram.custom_values.len()
}

/// Why a histogram can't be stored; `None` if it can.
pub(crate) fn why_not_storable(histogram: &Histogram) -> Option<String> {
    let cells = cells(histogram);
    if cells > MAX_CELLS {
        return Some(format!("a histogram has {cells} buckets, spans and bounds; {MAX_CELLS} are allowed"));
    }
    chunk::histograms::encode(&[histogram], &mut Vec::new()).err().map(|error| error.to_string())
}

/// Whether two histograms have the same observations, or are both staleness markers.
pub(crate) fn same_histogram(a: &Histogram, b: &Histogram) -> bool {
    a.equals(b) || (is_stale(a.sum) && is_stale(b.sum))
}

/// Whether a histogram from a sender is safe to add to another one.
pub(crate) fn can_be_added(histogram: &Histogram) -> bool {
    histogram.validate().is_ok() && sides(histogram).into_iter().flat_map(edges).all(|at| at.abs() <= MAX_INDEX)
}

pub(crate) fn sides(histogram: &Histogram) -> [&[Span]; 2] {
    [&histogram.positive_spans, &histogram.negative_spans]
}

/// The index of the first bucket of each span, and that after its last one.
pub(crate) fn edges(spans: &[Span]) -> impl Iterator<Item = i64> {
    let steps = spans.iter().flat_map(|span| [i64::from(span.offset), i64::from(span.length)]);
    steps.scan(0, |index, step| {
        *index += step;
        Some(*index)
    })
}
