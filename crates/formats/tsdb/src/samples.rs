//! Decodes chunks into samples, and removes and sorts samples.

use std::sync::Arc;

use model::{CounterReset, EXPONENTIAL_SCHEMAS, Histogram};
use promchunk::{Columns, Encoding};
use series::Samples;

use crate::ChunkError;

/// The highest schema that Prometheus reads. It reduces those above 8.
const FINEST_SCHEMA: i8 = 52;

/// Appends the samples of a chunk, as Prometheus returns them to a query. They need not be later than the present ones.
///
/// # Errors
/// What is wrong with the chunk. The samples are then unchanged.
pub fn append_chunk(encoding: i32, bytes: &[u8], samples: &mut Samples) -> Result<(), ChunkError> {
    let encoding = Encoding::from_number(encoding).ok_or(ChunkError::Encoding(encoding))?;
    let Samples { float_times, floats, float_starts, histogram_times, histograms, histogram_starts } = samples;
    let before = histograms.len();
    promchunk::decode_into(
        encoding,
        bytes,
        Columns { times: float_times, values: floats, starts: float_starts },
        Columns { times: histogram_times, values: histograms, starts: histogram_starts },
    )?;
    if let Err(reason) = histograms[before..].iter_mut().try_for_each(check_histogram) {
        histograms.truncate(before);
        histogram_times.truncate(before);
        histogram_starts.truncate(before);
        return Err(reason);
    }
    // The hint of the first histogram is about a chunk that may not be the previous one any more.
    if let Some(first) = histograms.get_mut(before) {
        forget_reset(first);
    }
    Ok(())
}

/// Validates a histogram, and reduces a resolution that queries do not support.
pub(crate) fn check_histogram(histogram: &mut Arc<Histogram>) -> Result<(), ChunkError> {
    let finest = *EXPONENTIAL_SCHEMAS.end();
    let schema = histogram.schema;
    let is_too_fine = (finest + 1..=FINEST_SCHEMA).contains(&schema);
    if is_too_fine {
        // The rules for spans and counts are the same for all schemas.
        Arc::make_mut(histogram).schema = finest;
    }
    if !histogram.is_stale() {
        histogram.validate()?;
    }
    if is_too_fine {
        Arc::make_mut(histogram).schema = schema;
        *histogram = Arc::new(histogram.to_schema(finest));
    }
    Ok(())
}

/// Drops what a histogram says about its predecessor, when another sample precedes it.
fn forget_reset(histogram: &mut Arc<Histogram>) {
    if matches!(histogram.counter_reset, CounterReset::Reset | CounterReset::NotReset) {
        Arc::make_mut(histogram).counter_reset = CounterReset::Unknown;
    }
}

/// Keeps the samples whose timestamps, in ms, are wanted.
pub fn retain(samples: &mut Samples, is_wanted: impl Fn(i64) -> bool) {
    let Samples { float_times, floats, float_starts, histogram_times, histograms, histogram_starts } = samples;
    for (time, next) in histogram_times.iter().zip(histograms.iter_mut().skip(1)) {
        if next.counter_reset == CounterReset::NotReset && !is_wanted(*time) {
            forget_reset(next);
        }
    }
    retain_columns(Columns { times: float_times, values: floats, starts: float_starts }, &is_wanted);
    retain_columns(Columns { times: histogram_times, values: histograms, starts: histogram_starts }, &is_wanted);
}

fn retain_columns<V>(Columns { times, values, starts }: Columns<'_, V>, is_wanted: &impl Fn(i64) -> bool) {
    if times.iter().all(|time| is_wanted(*time)) {
        return;
    }
    let mut wanted = times.iter().map(|time| is_wanted(*time));
    let mut wanted_starts = wanted.clone();
    values.retain(|_| wanted.next() == Some(true));
    starts.retain(|_| wanted_starts.next() == Some(true));
    times.retain(|time| is_wanted(*time));
}

/// Sorts samples by time. Of those with the same timestamp, the first float stays, or else the first histogram. Returns the
/// number of the others.
pub fn sort(samples: &mut Samples) -> usize {
    let ascends = |times: &[i64]| times.is_sorted_by(|earlier, later| earlier < later);
    let is_shared = |time| samples.float_times.binary_search(time).is_ok();
    let histograms_ascend = ascends(&samples.histogram_times);
    if ascends(&samples.float_times) && histograms_ascend && !samples.histogram_times.iter().any(is_shared) {
        return 0;
    }
    if !histograms_ascend {
        let continued =
            samples.histograms.iter_mut().filter(|histogram| histogram.counter_reset == CounterReset::NotReset);
        continued.for_each(forget_reset);
    }
    let mut all: Vec<_> = samples.iter_with_starts().collect();
    all.sort_by_key(|(sample, _)| (sample.timestamp, matches!(sample.value, model::Value::Histogram(_))));
    all.dedup_by_key(|(sample, _)| sample.timestamp);
    let dropped = samples.len() - all.len();
    samples.clear();
    all.iter().for_each(|(sample, start_ms)| samples.push(sample, *start_ms));
    dropped
}
