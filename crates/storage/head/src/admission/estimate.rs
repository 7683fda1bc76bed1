//! Estimates the memory that a record may ask for, without decoding its labels or reading the head.

use capacity::{SERIES_BYTES, SeriesShape, charge};
use proto::entry::Record;
use proto::entry::record::Record as Body;

use crate::encoding::histogram::histogram_shape;

/// The memory that a record may ask for. The default is none.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Estimate {
    /// The charges of the series whose labels are in the record, if all of them are new. This is too low for series with many labels
    /// whose values are new.
    pub new_bytes: u64,
    /// By how much the histograms of the record can at most raise the charges of stored series.
    pub rise_bytes: u64,
}

/// Estimates the memory that a record may ask for.
pub fn estimate(record: &Record) -> Estimate {
    let (definition, charges, histogram_series) = match &record.record {
        Some(Body::Scrape(scrape)) => {
            let definition = scrape.definition.as_ref().or_else(|| scrape.delta.as_ref()?.appended.as_ref());
            let count = scrape.histogram_slots.len();
            (definition, descending_charges(&scrape.histograms, count), count)
        }
        Some(Body::Samples(samples)) => {
            let counts = samples.histogram_counts.iter().map(|count| *count as usize).filter(|count| *count > 0);
            (samples.series.as_ref(), descending_charges(&samples.histograms, counts.clone().sum()), counts.count())
        }
        _ => return Estimate::default(),
    };
    let largest_bytes = |count: usize| charges.iter().take(count.min(histogram_series)).sum::<u64>();
    let new_bytes = definition.filter(|it| it.series_count > 0).map_or(0, |definition| {
        let least_bytes = u64::from(definition.series_count) * SERIES_BYTES;
        let label_bytes = record::defined_label_bytes(definition).max(least_bytes);
        label_bytes.saturating_add(largest_bytes(definition.series_count as usize))
    });
    Estimate { new_bytes, rise_bytes: largest_bytes(histogram_series) }
}

/// The bytes that are charged for each histogram of a column, the most first. A shard stores nothing of a malformed column.
fn descending_charges(column: &[u8], count: usize) -> Vec<u64> {
    let mut histograms = Vec::new();
    if count > chunk::MAX_ROWS || chunk::histograms::decode(column, count, &mut histograms).is_err() {
        return Vec::new();
    }
    let shapes = histograms.iter().map(|it| SeriesShape { samples: histogram_shape(it), ..SeriesShape::default() });
    let mut charges: Vec<u64> = shapes.map(|shape| charge(shape).bytes()).collect();
    charges.sort_unstable_by(|a, b| b.cmp(a));
    charges
}
