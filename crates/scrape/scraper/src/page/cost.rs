//! Estimates the memory for parsing a page and encoding its series. `tests/memory.rs` compares the estimates with the allocator.

use exposition::Sample;
use model::{Labels, Value};

/// Each sample has its value twice, and the hash and the position of its line.
const SAMPLE_BYTES: usize = 40;
/// A timestamp or a start timestamp takes a place in the parser's list, in the row and in the record.
const TIMESTAMP_BYTES: usize = 48;
/// An exemplar exists in the parser's list, in the reader, in the row and in the record.
const EXEMPLAR_BYTES: usize = 400;
/// Beyond its labels, a series is in a list and in a hash table, which exists twice while it grows. Its slot comes later, and takes less.
const SERIES_BYTES: usize = 150;
/// A series with a synthetic start timestamp is in another hash table, and a series with several samples is sent separately.
pub(super) const TRACKED_SERIES_BYTES: usize = 300;
/// An input of a sum is in the plan of its page and in two hash tables, of which one outlasts the page.
pub(super) const SUM_INPUT_BYTES: usize = 250;
/// A sample that an entry drops is in a list, which exists twice while the page changes.
pub(super) const DROPPED_SAMPLE_BYTES: usize = 32;
/// Beyond its text, a line of metadata has an element in each list of families.
const METADATA_BYTES: usize = 200;
/// The text of metadata is in the parser's list and its index, in the target's list, and twice in the layout that is being encoded.
const METADATA_COPIES: usize = 5;
/// The layout of each part has all metadata, which compression shrinks to this fraction of [`Cost::metadata`].
const METADATA_PER_LAYOUT: usize = 64;

/// The memory for parsing a whole page and encoding its series, in bytes.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Cost {
    pub(super) samples: usize,
    /// The memory for metadata and comments.
    pub(super) metadata: usize,
}

impl Cost {
    pub(super) fn total(self) -> usize {
        self.samples + self.metadata
    }

    /// The total for a target with this many parts.
    pub(super) fn in_parts(self, parts: usize) -> usize {
        self.total() + parts * self.metadata / METADATA_PER_LAYOUT
    }

    pub(super) fn add_sample(&mut self, sample: &Sample<'_>) {
        let timestamps = usize::from(sample.timestamp.is_some()) + usize::from(sample.start_timestamp.is_some());
        self.samples += SAMPLE_BYTES + timestamps * TIMESTAMP_BYTES + sample.exemplars().count() * EXEMPLAR_BYTES;
        if let Value::Histogram(histogram) = &sample.value {
            // The record has the histogram again, in a smaller form.
            self.samples += histogram.size_bytes() * 3 / 2;
        }
    }

    pub(super) fn add_series(&mut self, labels: &Labels) {
        self.samples += SERIES_BYTES + labels.size_bytes();
    }

    pub(super) fn add_metadata(&mut self, text_bytes: usize) {
        self.metadata += METADATA_BYTES + METADATA_COPIES * text_bytes;
    }

    /// A comment is copied when the shape of its page is computed.
    pub(super) fn add_comment(&mut self, text_bytes: usize) {
        self.metadata += SAMPLE_BYTES + text_bytes;
    }
}
