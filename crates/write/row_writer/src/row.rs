//! One row: the values of a part, and the additional data of a record.

use std::sync::Arc;

use bytes::Bytes;
use model::{Exemplar, LayoutHash, Timestamp};
use proto::entry;
use simd::xxhash::Xxh3_64;

use crate::definition::{Definition, LayoutState};
use crate::handshake::Reference;
use crate::numbers::{NumberedExemplar, Numbers};

/// Buffers for encoding rows, which can be reused for other targets.
#[derive(Debug, Default)]
pub struct Scratch {
    pub(crate) values: Vec<f64>,
    pub(crate) row: Vec<u8>,
}

/// The row of a part, ready to be sent.
#[derive(Clone, Debug)]
pub struct PartRow {
    pub(crate) layout: LayoutHash,
    pub(crate) state: LayoutState,
    /// The definition of the layout, for shards that do not have it.
    pub(crate) definition: Arc<Definition>,
    /// The encoded values and the slots that have one: docs/formats/chunk.md, "row".
    pub(crate) row: Bytes,
    /// The reference that the values are encoded against.
    pub(crate) reference: Option<Arc<Reference>>,
    /// Set if this row becomes a reference for later ones.
    pub(crate) becomes: Option<Arc<Reference>>,
    /// The number of samples.
    pub samples: u32,
    pub(crate) starts: RowStarts,
    pub(crate) extras: Extras,
}

/// The start timestamps of a row.
#[derive(Clone, Debug)]
pub(crate) struct RowStarts {
    /// Slots, ascending, and timestamps in ms.
    pub(crate) all: Arc<[(u32, i64)]>,
    /// Whether they are sent with the row.
    pub(crate) are_sent: bool,
    /// How often the part has sent start timestamps, including this row.
    pub(crate) starts_sequence: u64,
}

impl RowStarts {
    /// Adds them to a record.
    pub(crate) fn put_into(&self, scrape: &mut entry::Scrape) {
        scrape.start_slots = self.all.iter().map(|(slot, _)| *slot).collect();
        scrape.start_ages = self.all.iter().map(|(_, start)| scrape.timestamp_ms.saturating_sub(*start)).collect();
    }
}

/// The additional data of a row, which most results do not have.
#[derive(Clone, Debug, Default)]
pub(crate) struct Extras {
    pub(crate) timed_slots: Vec<u32>,
    pub(crate) timed_offsets: Vec<i64>,
    pub(crate) histogram_slots: Vec<u32>,
    pub(crate) histograms: Vec<Arc<model::Histogram>>,
    pub(crate) exemplars: Vec<entry::Exemplar>,
    pub(crate) track_timestamps_staleness: bool,
    pub(crate) out_of_order_ms: i64,
    pub(crate) start_use: entry::StartUse,
    pub(crate) increases: record::Increases,
    /// Whether a part of the target is not known to have stored a row yet.
    pub(crate) awaits_other_parts: bool,
}

/// The bitmap of a row whose slots all have samples.
pub(crate) fn all_present(slots: usize) -> Vec<u64> {
    let mut bits = vec![u64::MAX; slots.div_ceil(64)];
    if let Some(last) = bits.last_mut()
        && !slots.is_multiple_of(64)
    {
        *last = (1 << (slots % 64)) - 1;
    }
    bits
}

pub(crate) fn set(bits: &mut [u64], slot: u32, value: bool) {
    let word = slot as usize / 64;
    let bit = 1u64 << (slot % 64);
    if value {
        bits[word] |= bit;
    } else {
        bits[word] &= !bit;
    }
}

pub(crate) fn is_set(bits: &[u64], slot: u32) -> bool {
    bits[slot as usize / 64] >> (slot % 64) & 1 == 1
}

/// The hash of the last sent exemplar by slot, because results repeat exemplars.
#[derive(Debug, Default)]
pub(crate) struct SentExemplars(std::collections::BTreeMap<u32, u64>);

impl SentExemplars {
    /// The memory of the hashes, in bytes. The nodes of the map are half full.
    pub(crate) fn size_bytes(&self) -> usize {
        2 * self.0.len() * (size_of::<u32>() + size_of::<u64>())
    }

    pub(crate) fn clear(&mut self) {
        self.0.clear();
    }

    /// The exemplars of a part that were not sent yet. `sources` has the sample number of each slot.
    pub(crate) fn news(&mut self, numbers: &Numbers<'_>, sources: &[u32], timestamp_ms: i64) -> Vec<entry::Exemplar> {
        let mut slots = vec![u32::MAX; numbers.values.len()];
        for (slot, source) in (0u32..).zip(sources) {
            if let Some(place) = slots.get_mut(*source as usize) {
                *place = slot;
            }
        }
        for (first, several) in numbers.several.into_iter().flatten() {
            several.further.iter().for_each(|sample| slots[*sample as usize] = slots[*first as usize]);
        }
        let mut news = Vec::new();
        for exemplar in numbers.exemplars {
            let slot = slots[exemplar.sample as usize];
            if slot == u32::MAX || Exemplar::labels_are_too_long(&exemplar.labels) || !self.is_new(slot, exemplar) {
                continue;
            }
            let own = |column: &[Option<Timestamp>]| column.get(exemplar.sample as usize).copied().flatten();
            let is_histogram = matches!(numbers.histograms.get(exemplar.sample as usize), Some(Some(_)));
            if exemplar.timestamp.is_none() && is_histogram {
                // Without timestamps, new exemplars can't be detected among several. Prometheus drops them, too.
                continue;
            }
            let time = exemplar.timestamp.or_else(|| own(numbers.timestamps));
            news.push(entry::Exemplar {
                series: slot,
                labels: Bytes::copy_from_slice(exemplar.labels.canonical_bytes()),
                value: exemplar.value,
                timestamp_ms: time.map_or(timestamp_ms, |time| time.as_ms()),
                untimed: exemplar.timestamp.is_none(),
            });
        }
        news
    }

    fn is_new(&mut self, slot: u32, exemplar: &NumberedExemplar) -> bool {
        let mut hash = Xxh3_64::new();
        hash.update(exemplar.labels.canonical_bytes());
        hash.update(&exemplar.value.to_bits().to_le_bytes());
        if let Some(time) = exemplar.timestamp {
            hash.update(&time.as_ms().to_le_bytes());
        }
        let hash = hash.digest();
        self.0.insert(slot, hash) != Some(hash)
    }
}
