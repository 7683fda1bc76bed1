//! Collects the series of stripes.

use std::collections::{BTreeMap, HashMap};

use foldhash::fast::FixedState;
use model::Labels;

use super::MAX_SERIES;
use super::encode::{SortedLabel, Unencoded};
use crate::footer::{LabelEntry, StripeEntry};

/// The size in bytes of chunks, or of label texts, at which a stripe is full: readers hold several stripes at once.
pub(crate) const FULL_BYTES: usize = 1 << 20;
/// An index page has an id for each series and each label name, also where the series lacks the label. So series that have
/// label names of their own take the square of their number, which this limit bounds.
const MAX_IDS: usize = 1 << 20;

/// Collects series until they fill a stripe.
#[derive(Default)]
pub(crate) struct StripeBuilder {
    labels: BTreeMap<Box<str>, LabelBuilder>,
    text_bytes: usize,
    footer_bytes: usize,
    series: Vec<NewSeries>,
    chunks: Vec<NewChunk>,
    data: Vec<u8>,
}

#[derive(Default)]
struct LabelBuilder {
    ids: HashMap<Box<str>, u32, FixedState>,
    // The value of each series, by order of first use; trailing series that lack the label may be missing.
    of_series: Vec<u32>,
}

/// A series that is not written yet.
pub(super) struct NewSeries {
    /// The end of its chunks in the list of all chunks, and in the data.
    pub(super) chunk_end: usize,
    pub(super) data_end: usize,
    /// How many labels it has in common with the previous series before one differs.
    pub(super) common_labels: usize,
}

/// A chunk that is not written yet. It has at least one sample.
pub(crate) struct NewChunk {
    /// The number of its timestamp column.
    pub(crate) times: u64,
    pub(crate) length: usize,
    pub(crate) samples: u64,
    /// The timestamps of its first and last sample, and their distances from its first and last timestamp.
    pub(crate) bounds: (i64, i64),
    pub(crate) late: u64,
    pub(crate) early: u64,
}

impl StripeBuilder {
    pub(crate) fn is_empty(&self) -> bool {
        self.series.is_empty()
    }

    /// Whether a series with these labels may be added. An empty stripe takes any series.
    pub(crate) fn has_room_for(&self, labels: &Labels) -> bool {
        if self.series.len() == MAX_SERIES || self.data.len() >= FULL_BYTES || self.text_bytes >= FULL_BYTES {
            return false;
        }
        let ids_fit = |new_names: usize| (self.labels.len() + new_names) * (self.series.len() + 1) <= MAX_IDS;
        let new_names = labels.iter().filter(|(name, _)| !self.labels.contains_key(*name));
        // Few stripes get near the limit, so the names are rarely looked up.
        self.is_empty() || ids_fit(labels.len()) || ids_fit(new_names.count())
    }

    /// The most bytes that the series add to the footer, however they are divided into stripes.
    pub(crate) fn footer_bytes(&self) -> usize {
        self.footer_bytes
    }

    /// Adds a series with at least one chunk. `previous` is the series before it in the block.
    pub(crate) fn add_series(&mut self, labels: &Labels, previous: Option<&Labels>, chunks: Vec<(NewChunk, &[u8])>) {
        let series = self.series.len();
        self.footer_bytes += StripeEntry::encoded_bytes(labels.metric(), labels.metric());
        for (name, value) in labels {
            if !self.labels.contains_key(name) {
                self.labels.insert(name.into(), LabelBuilder::default());
                self.text_bytes += name.len();
                self.footer_bytes += LabelEntry::encoded_bytes(name);
            }
            let label = self.labels.get_mut(name).expect("the label exists");
            let next = label.ids.len() as u32 + 1;
            let id = match label.ids.get(value) {
                Some(id) => *id,
                None => {
                    self.text_bytes += value.len();
                    label.ids.insert(value.into(), next);
                    next
                }
            };
            label.of_series.resize(series, 0);
            label.of_series.push(id);
        }
        for (chunk, bytes) in chunks {
            self.data.extend_from_slice(bytes);
            self.chunks.push(chunk);
        }
        let common = |previous: &Labels| previous.iter().zip(labels).take_while(|(a, b)| a == b).count();
        let common_labels = previous.map_or(0, common);
        self.series.push(NewSeries { chunk_end: self.chunks.len(), data_end: self.data.len(), common_labels });
    }

    /// The series, ready to be encoded.
    pub(crate) fn sorted(&self) -> Unencoded<'_> {
        let labels = self.labels.iter().map(|(name, label)| label.sorted(name, self.series.len())).collect();
        Unencoded { labels, series: &self.series, chunks: &self.chunks, data: &self.data }
    }
}

impl LabelBuilder {
    fn sorted<'a>(&'a self, name: &'a str, series: usize) -> SortedLabel<'a> {
        let mut values: Vec<(&str, u32)> = self.ids.iter().map(|(value, id)| (&**value, *id)).collect();
        values.push(("", 0));
        values.sort_unstable();
        // Maps the order of first use to that of the texts.
        let mut places = vec![0; values.len()];
        values.iter().zip(0..).for_each(|((_, id), place)| places[*id as usize] = place);
        let mut of_series: Vec<u32> = self.of_series.iter().map(|id| places[*id as usize]).collect();
        of_series.resize(series, 0);
        SortedLabel { name, values: values.into_iter().map(|(value, _)| value).collect(), of_series }
    }
}
