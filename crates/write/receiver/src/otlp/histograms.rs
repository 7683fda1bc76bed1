//! Native histograms from data points.

use model::{CUSTOM_BUCKETS_SCHEMA, CounterReset, Histogram, Span};
use prompb::InvalidHistogram;

use super::messages::{Buckets, ExplicitPoint, ExponentialPoint, Point};
use crate::received::UnusableHistogram;

/// The schemas that are stored.
const COARSEST_SCHEMA: i32 = -4;
const FINEST_SCHEMA: i32 = 8;
/// The sender's threshold is usually 0. Lowering the threshold of an existing series would be a counter reset.
const ZERO_THRESHOLD: f64 = 1e-128;
/// Longer gaps between populated buckets begin a new span.
const LONGEST_GAP: i64 = 2;

/// Converts an exponential histogram.
///
/// # Errors
/// If it is invalid, or too coarse to be stored.
pub(super) fn of_exponential(point: &ExponentialPoint, is_delta: bool) -> Result<Histogram, UnusableHistogram> {
    if point.is_end() {
        return Ok(Histogram::stale());
    }
    if point.scale < COARSEST_SCHEMA {
        return Err(UnusableHistogram::TooCoarse { scale: point.scale, coarsest: COARSEST_SCHEMA });
    }
    let schema = point.scale.min(FINEST_SCHEMA);
    let steps = point.scale - schema;
    let side = |buckets: &Option<Buckets>| {
        let Buckets { offset, bucket_counts } = buckets.clone().unwrap_or_default();
        // Prometheus' bucket 1 is OTLP's bucket 0.
        layout(&bucket_counts, |at| ((at as i64 + i64::from(offset)) >> steps.min(62)) + 1)
    };
    let (positive_spans, positive_buckets) = side(&point.positive)?;
    let (negative_spans, negative_buckets) = side(&point.negative)?;
    checked(Histogram {
        schema: schema as i8,
        counter_reset: reset(is_delta),
        zero_threshold: ZERO_THRESHOLD,
        zero_count: point.zero_count as f64,
        count: point.count as f64,
        sum: point.sum.unwrap_or_default(),
        positive_spans,
        positive_buckets,
        negative_spans,
        negative_buckets,
        custom_values: Vec::new(),
    })
}

/// Converts a histogram with explicit bounds to one with custom buckets.
///
/// # Errors
/// If it is invalid.
pub(super) fn of_explicit(point: &ExplicitPoint, is_delta: bool) -> Result<Histogram, UnusableHistogram> {
    if point.is_end() {
        return Ok(Histogram::stale());
    }
    let empty = point.bucket_counts.iter().take_while(|count| **count == 0).count();
    let (positive_spans, positive_buckets) = layout(&point.bucket_counts[empty..], |at| (at + empty) as i64)?;
    checked(Histogram {
        schema: CUSTOM_BUCKETS_SCHEMA,
        counter_reset: reset(is_delta),
        count: point.count as f64,
        sum: point.sum.unwrap_or_default(),
        positive_spans,
        positive_buckets,
        custom_values: point.explicit_bounds.clone(),
        ..Histogram::default()
    })
}

/// Start timestamps do not say whether the buckets were reset, so that is unknown; deltas are no counters.
fn reset(is_delta: bool) -> CounterReset {
    if is_delta { CounterReset::Gauge } else { CounterReset::Unknown }
}

fn checked(histogram: Histogram) -> Result<Histogram, UnusableHistogram> {
    histogram.validate_integers().map_err(InvalidHistogram::Inconsistent)?;
    Ok(histogram)
}

/// The spans and counts of buckets. `index` says which bucket has the count at a position: several may be merged into one.
fn layout(counts: &[u64], index: impl Fn(usize) -> i64) -> Result<(Vec<Span>, Vec<f64>), UnusableHistogram> {
    let mut merged: Vec<(i64, u64)> = Vec::new();
    for (at, count) in counts.iter().enumerate() {
        let index = index(at);
        match merged.last_mut() {
            Some((last, sum)) if *last == index => *sum = sum.wrapping_add(*count),
            // Empty buckets are left out, except for the last one.
            Some(last) if last.1 == 0 => *last = (index, *count),
            _ => merged.push((index, *count)),
        }
    }
    let mut spans = Vec::new();
    let mut buckets = Vec::new();
    let Some(first) = counts.first().map(|_| index(0)) else { return Ok((spans, buckets)) };
    let offset = |offset: i64| i32::try_from(offset).map_err(|_| UnusableHistogram::BucketOutOfRange(offset));
    spans.push(Span { offset: offset(first)?, length: 0 });
    let mut next = first;
    for (index, count) in merged {
        let gap = index - next;
        if gap > LONGEST_GAP {
            spans.push(Span { offset: offset(gap)?, length: 0 });
        } else {
            buckets.extend((0..gap).map(|_| 0.0));
            spans.last_mut().expect("the first span was added").length += gap as u32;
        }
        buckets.push(count as f64);
        spans.last_mut().expect("the first span was added").length += 1;
        next = index + 1;
    }
    Ok((spans, buckets))
}
