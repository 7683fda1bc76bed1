//! The index page of a stripe: the labels of its series, and the positions of their chunks.
//!
//! ```text
//! series   varint
//! chunks   varint
//! pages    varint             how many data pages there are
//! names    varint             how many label names there are
//! values   varint each        for each name, how many values it has
//! texts    texts              the names, ascending, then the values of each name, ascending
//! ids      columns            for each name, of each series: 0 if it lacks the label, else 1 + the place of its value
//! counts   column             of each series: how many chunks it has
//! times    column             of each chunk: its column of timestamps, numbered through the block
//! lengths  column             of each chunk: its bytes
//! late     column             of each chunk: ms from its first timestamp to its first sample
//! early    column             of each chunk: ms from its last sample to its last timestamp
//! held     column             of each data page: how many chunks it holds
//! sums     column             of each data page: its checksum
//! ```
//!
//! Chunks are listed series by series, and stored contiguously in this order in the data pages, which are contiguous
//! within the stripe. There are no postings: scanning the column of a label's ids is as fast as reading them.

mod builder;
mod divide;
mod encode;

use std::ops::Range;

use bytes::Bytes;
use chunk::wire::Reader;
use model::{Labels, METRIC_NAME, MatchOp, Matcher, TimeRange, Timestamp};

use crate::column::Column;
use crate::error::{Damage, ensure};
use crate::footer::PageEntry;
use crate::texts::Texts;

pub(crate) use builder::{FULL_BYTES, NewChunk, StripeBuilder};
pub(crate) use divide::Divider;

/// The maximum number of series in a stripe.
pub(crate) const MAX_SERIES: usize = 4096;
/// The maximum number of chunks and data pages of a stripe that a reader accepts: it bounds allocations for corrupt input.
const MAX_LISTED: usize = 1 << 22;

const WHAT: &str = "index page";

/// A decoded index page.
#[derive(Debug)]
pub(crate) struct Stripe {
    texts: Texts,
    labels: Vec<LabelColumn>,
    // The end of each series' chunks in the list of all chunks.
    chunk_ends: Box<[u32]>,
    // The end of each chunk in the data.
    data_ends: Box<[u32]>,
    times: Column,
    late: Column,
    early: Column,
    data_pages: Box<[DataPage]>,
    // The size of the bytes that the columns refer to.
    column_bytes: usize,
}

/// A data page of a stripe.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct DataPage {
    /// Its range in the data of the stripe.
    pub(crate) range: Range<u64>,
    pub(crate) checksum: u64,
}

/// The values of one label.
#[derive(Debug)]
struct LabelColumn {
    // The positions of its name and of its first value in the texts.
    name: usize,
    first_value: usize,
    values: usize,
    // Invariant: at most `values`.
    ids: Column,
}

/// A chunk of a stripe.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ChunkEntry {
    /// The number of its timestamp column. Not validated.
    pub(crate) times: u64,
    /// Its range in the data of the stripe.
    pub(crate) range: Range<u64>,
    /// The time from its first timestamp to its first sample, and from its last sample to its last timestamp, in ms.
    /// Not validated.
    pub(crate) late: u64,
    pub(crate) early: u64,
}

impl ChunkEntry {
    /// The time range of its samples, given the first and the last timestamp of its column.
    pub(crate) fn samples_range(&self, (first, last): (i64, i64)) -> TimeRange {
        let [first, last] = [first.wrapping_add_unsigned(self.late), last.wrapping_sub_unsigned(self.early)];
        TimeRange::inclusive(Timestamp(first), Timestamp(last))
    }
}

impl Stripe {
    /// The approximate memory that decoding an index page takes: the decompressed page, a copy of it, and the ends of its lists.
    pub(crate) fn decoding_bytes(page: &PageEntry) -> u64 {
        page.raw.saturating_mul(2).saturating_add(page.held.saturating_mul(16))
    }

    /// Decodes the decompressed index page of a stripe with `held` series and `data_bytes` bytes of data.
    pub(crate) fn decode(page: &Bytes, held: u64, data_bytes: u64) -> Result<Self, Damage> {
        let mut reader = Reader::new(WHAT, page);
        let series = reader.count("a stripe's number of series", MAX_SERIES)?;
        let chunks = reader.count("a stripe's number of chunks", MAX_LISTED)?;
        let pages = reader.count("a stripe's number of data pages", MAX_LISTED)?;
        // The length of each text takes at least a byte.
        let names = reader.count("a stripe's number of label names", page.len())?;
        let mut labels = Vec::new();
        let mut text_count = names;
        for name in 0..names {
            let values = reader.count("a label's number of values", MAX_SERIES)?;
            labels.push((name, text_count, values));
            text_count += values;
        }
        if text_count > page.len() {
            return Err(Damage::Structure("it lists more texts than it has bytes"));
        }
        let texts = Texts::take(page, &mut reader, text_count)?;
        // The texts are copied, so the columns should not keep the whole page in memory.
        let columns = Bytes::copy_from_slice(reader.rest());
        let mut reader = Reader::new(WHAT, &columns);
        let mut column = |count| Column::take(&columns, &mut reader, count);
        let ids = |(name, first_value, values)| Ok(LabelColumn { name, first_value, values, ids: column(series)? });
        let labels = labels.into_iter().map(ids).collect::<Result<_, Damage>>()?;
        let [counts, times, lengths] = [column(series)?, column(chunks)?, column(chunks)?];
        let [late, early] = [column(chunks)?, column(chunks)?];
        let [held_chunks, sums] = [column(pages)?, column(pages)?];
        reader.end()?;
        ensure(series as u64 == held, "its number of series differs from the footer")?;
        ensure(lengths.iter().all(|length| length > 0), "it lists a chunk without bytes")?;
        let data_ends = ends(&lengths, data_bytes, "its chunks are longer or shorter than its data")?;
        let chunk_ends = ends(&counts, chunks as u64, "its series have other chunks than it lists")?;
        let page_ends = ends(&held_chunks, chunks as u64, "its data pages have other chunks than it lists")?;
        let data_pages = data_pages(&page_ends, &data_ends, &sums);
        let column_bytes = columns.len();
        let stripe = Self { texts, labels, chunk_ends, data_ends, times, late, early, data_pages, column_bytes };
        stripe.check_labels()?;
        Ok(stripe)
    }

    /// Validates the labels.
    fn check_labels(&self) -> Result<(), Damage> {
        let names = self.labels.iter().map(|label| self.texts.get(label.name));
        ensure(names.is_sorted_by(|a, b| a < b), "its label names do not ascend")?;
        for label in &self.labels {
            ensure(label.ids.max() <= label.values as u64, "it refers to a label value that it does not list")?;
            let values = label.first_value..label.first_value + label.values;
            ensure(values.into_iter().all(|value| !self.texts.get(value).is_empty()), "it lists an empty label value")?;
        }
        Ok(())
    }

    /// The number of series.
    pub(crate) fn len(&self) -> usize {
        self.chunk_ends.len()
    }

    /// The number of chunks.
    pub(crate) fn chunk_count(&self) -> usize {
        self.data_ends.len()
    }

    /// The labels of a series.
    pub(crate) fn labels(&self, series: usize) -> Labels {
        Labels::from_sorted(self.labels.iter().filter_map(|label| {
            let id = label.ids.get(series) as usize;
            (id > 0).then(|| (self.texts.get(label.name), self.texts.get(label.first_value + id - 1)))
        }))
    }

    /// The metric name of a series; empty if it has none.
    pub(crate) fn metric(&self, series: usize) -> &str {
        let value = |label: &LabelColumn| Some(label.first_value + (label.ids.get(series) as usize).checked_sub(1)?);
        self.label(METRIC_NAME).and_then(value).map_or("", |at| self.texts.get(at))
    }

    /// The series that pass all matchers, ascending.
    pub(crate) fn select(&self, matchers: &[Matcher]) -> Vec<usize> {
        self.select_among((0..self.len()).collect(), matchers)
    }

    /// Those of some ascending series that pass all matchers.
    pub(crate) fn select_among(&self, mut found: Vec<usize>, matchers: &[Matcher]) -> Vec<usize> {
        // The metric name is the most selective label, so its matchers run first.
        let (first, rest): (Vec<_>, Vec<_>) = matchers.iter().partition(|matcher| matcher.name() == METRIC_NAME);
        for matcher in first.into_iter().chain(rest) {
            let Some(label) = self.label(matcher.name()) else {
                if !matcher.matches_empty() {
                    return Vec::new();
                }
                continue;
            };
            let value = |id: usize| if id == 0 { "" } else { self.texts.get(label.first_value + id - 1) };
            if matcher.name() == METRIC_NAME && matcher.op() == MatchOp::Equal {
                // The series are sorted by it.
                let metric = |series: &usize| value(label.ids.get(*series) as usize);
                found.truncate(found.partition_point(|series| metric(series) <= matcher.value()));
                found.drain(..found.partition_point(|series| metric(series) < matcher.value()));
                continue;
            }
            // Each value is matched once, and only if a remaining series has it.
            let mut verdicts: Vec<Option<bool>> = vec![None; label.values + 1];
            found.retain(|series| {
                let id = label.ids.get(*series) as usize;
                *verdicts[id].get_or_insert_with(|| matcher.matches(value(id)))
            });
        }
        found
    }

    /// The label names that occur in some of these series, ascending.
    pub(crate) fn names_of<'a>(&'a self, series: &'a [usize]) -> impl Iterator<Item = &'a str> {
        let has = |label: &&LabelColumn| series.iter().any(|series| label.ids.get(*series) > 0);
        self.labels.iter().filter(has).map(|label| self.texts.get(label.name))
    }

    /// The values of a label that occur in some of these series, in order.
    pub(crate) fn values_of<'a>(&'a self, name: &str, series: &[usize]) -> impl Iterator<Item = &'a str> {
        let label = self.label(name);
        let mut has = vec![false; label.map_or(0, |label| label.values)];
        for id in series.iter().filter_map(|series| (label?.ids.get(*series) as usize).checked_sub(1)) {
            has[id] = true;
        }
        let first_value = label.map_or(0, |label| label.first_value);
        let held = has.into_iter().enumerate().filter(|(_, has)| *has);
        held.map(move |(value, _)| self.texts.get(first_value + value))
    }

    /// Whether a series lacks a label.
    pub(crate) fn lacks(&self, name: &str) -> bool {
        self.label(name).is_none_or(|label| label.ids.iter().any(|id| id == 0))
    }

    /// The label names with all their values, both in stored order.
    pub(crate) fn texts(&self) -> impl Iterator<Item = (&str, impl Iterator<Item = &str>)> {
        self.labels.iter().map(|label| {
            let values = label.first_value..label.first_value + label.values;
            (self.texts.get(label.name), values.map(|value| self.texts.get(value)))
        })
    }

    /// The chunks of a series. If samples have the same timestamp, earlier chunks take precedence.
    pub(crate) fn chunks(&self, series: usize) -> impl Iterator<Item = ChunkEntry> {
        place(&self.chunk_ends, series).map(|chunk| {
            let data = place(&self.data_ends, chunk);
            ChunkEntry {
                times: self.times.get(chunk),
                range: data.start as u64..data.end as u64,
                late: self.late.get(chunk),
                early: self.early.get(chunk),
            }
        })
    }

    /// The data pages in order. No chunk spans two pages.
    pub(crate) fn data_pages(&self) -> &[DataPage] {
        &self.data_pages
    }

    /// The index of the data page that contains a chunk.
    pub(crate) fn page_of(&self, chunk: &ChunkEntry) -> usize {
        self.data_pages.partition_point(|page| page.range.end <= chunk.range.start)
    }

    fn label(&self, name: &str) -> Option<&LabelColumn> {
        let found = self.labels.binary_search_by(|label| self.texts.get(label.name).cmp(name));
        found.ok().map(|at| &self.labels[at])
    }

    /// The approximate size in memory.
    pub(crate) fn size_bytes(&self) -> usize {
        self.texts.size_bytes()
            + self.column_bytes
            + self.labels.len() * size_of::<LabelColumn>()
            + (self.chunk_ends.len() + self.data_ends.len()) * size_of::<u32>()
            + self.data_pages.len() * size_of::<DataPage>()
    }
}

/// The ends of consecutive items with these lengths, whose sum must be `total`.
fn ends(lengths: &Column, total: u64, otherwise: &'static str) -> Result<Box<[u32]>, Damage> {
    ensure(lengths.sum() == Some(total) && u32::try_from(total).is_ok(), otherwise)?;
    let mut end = 0;
    let ends = lengths.iter().map(|length| {
        end += length as u32;
        end
    });
    Ok(ends.collect())
}

/// The range of the item at `at`, given the ends of all items.
fn place(ends: &[u32], at: usize) -> Range<usize> {
    let start = at.checked_sub(1).map_or(0, |before| ends[before]);
    start as usize..ends[at] as usize
}

/// The data pages with these ends of chunks.
fn data_pages(page_ends: &[u32], data_ends: &[u32], sums: &Column) -> Box<[DataPage]> {
    let data_end = |chunk: u32| chunk.checked_sub(1).map_or(0, |last| u64::from(data_ends[last as usize]));
    let mut start = 0;
    let pages = page_ends.iter().zip(sums.iter()).map(|(end, checksum)| {
        let range = start..data_end(*end);
        start = range.end;
        DataPage { range, checksum }
    });
    pages.collect()
}
