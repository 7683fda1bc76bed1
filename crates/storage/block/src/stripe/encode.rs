//! Encodes consecutive series as a stripe.

use std::ops::Range;

use chunk::wire::put_varint;
use model::METRIC_NAME;
use simd::xxhash::xxh3_64;

use super::builder::{NewChunk, NewSeries};
use crate::error::WriteError;
use crate::footer::{PageEntry, StripeEntry};
use crate::page::compress;
use crate::{column, texts};

/// The chunks of a stripe are divided into this many data pages, ...
const DATA_PAGES: usize = 16;
/// ... of at least this size, ...
const LEAST_PAGE_BYTES: usize = 8 << 10;
/// ... and at most this: large enough for a network request, small enough to read for one series.
const MOST_PAGE_BYTES: usize = 64 << 10;

/// Series that fit into one stripe.
pub(crate) struct Unencoded<'a> {
    /// Ascending by name.
    pub(super) labels: Vec<SortedLabel<'a>>,
    pub(super) series: &'a [NewSeries],
    pub(super) chunks: &'a [NewChunk],
    pub(super) data: &'a [u8],
}

/// The values of one label.
pub(super) struct SortedLabel<'a> {
    pub(super) name: &'a str,
    /// Ascending, beginning with the empty one.
    pub(super) values: Vec<&'a str>,
    /// The place of each series' value.
    pub(super) of_series: Vec<u32>,
}

/// A stripe that is ready to be written.
pub(crate) struct Encoded<'a> {
    /// Its offsets are not set.
    pub(crate) entry: StripeEntry,
    /// The compressed index page.
    pub(crate) index: Vec<u8>,
    pub(crate) data: &'a [u8],
    /// Its label names with their values, both ascending. A label has the empty value if a series lacks it.
    pub(crate) labels: LabelValues<'a>,
}

type LabelValues<'a> = Vec<(&'a str, Vec<&'a str>)>;

impl<'a> Unencoded<'a> {
    /// Encodes some of the series, at least one.
    pub(super) fn encode(&self, series: Range<usize>) -> Result<Encoded<'a>, WriteError> {
        let (first_chunk, data_start) = self.start_of(series.start);
        let (chunk_end, data_end) = self.start_of(series.end);
        let chunks = &self.chunks[first_chunk..chunk_end];
        let data = &self.data[data_start..data_end];
        let limit = u32::MAX as usize;
        if data.len() > limit {
            return Err(WriteError::TooLarge { what: "data of a stripe of series", size: data.len(), limit });
        }
        let pages = data_pages(chunks, data);
        let mut raw = Vec::new();
        for count in [series.len(), chunks.len(), pages.len()] {
            put_varint(count as u64, &mut raw);
        }
        let (labels, texts_end) = self.encode_labels(series.clone(), &mut raw);
        column::encode(series.clone().map(|at| (self.series[at].chunk_end - self.start_of(at).0) as u64), &mut raw);
        column::encode(chunks.iter().map(|chunk| chunk.times), &mut raw);
        column::encode(chunks.iter().map(|chunk| chunk.length as u64), &mut raw);
        column::encode(chunks.iter().map(|chunk| chunk.late), &mut raw);
        column::encode(chunks.iter().map(|chunk| chunk.early), &mut raw);
        column::encode(pages.iter().map(|(chunks, _)| *chunks), &mut raw);
        column::encode(pages.iter().map(|(_, checksum)| *checksum), &mut raw);
        // Texts and numbers compress better with codes of their own. In a large page, zstd mostly separates them by itself.
        let index = match series.len() < self.series.len() {
            true => [compress("index page", &raw[..texts_end])?, compress("index page", &raw[texts_end..])?].concat(),
            false => compress("index page", &raw)?,
        };
        let entry = StripeEntry {
            first_metric: self.metric(series.start).into(),
            last_metric: self.metric(series.end - 1).into(),
            samples: chunks.iter().map(|chunk| chunk.samples).sum(),
            first: chunks.iter().map(|chunk| chunk.bounds.0).min().expect("a series has a chunk"),
            last: chunks.iter().map(|chunk| chunk.bounds.1).max().expect("a series has a chunk"),
            data_start: 0,
            data_bytes: data.len() as u64,
            index: PageEntry {
                start: 0,
                bytes: index.len() as u64,
                raw: raw.len() as u64,
                held: series.len() as u64,
                checksum: xxh3_64(&index),
            },
        };
        Ok(Encoded { entry, index, data, labels })
    }

    /// The place of a series' first chunk in the list of all chunks, and in the data.
    fn start_of(&self, series: usize) -> (usize, usize) {
        series.checked_sub(1).map_or((0, 0), |before| (self.series[before].chunk_end, self.series[before].data_end))
    }

    fn metric(&self, series: usize) -> &'a str {
        let label = self.labels.iter().find(|label| label.name == METRIC_NAME);
        label.map_or("", |label| label.values[label.of_series[series] as usize])
    }

    /// Appends the labels of some series, and returns them as in [`Encoded::labels`], with the end of their texts in `raw`.
    fn encode_labels(&self, series: Range<usize>, raw: &mut Vec<u8>) -> (LabelValues<'a>, usize) {
        let mut labels = Vec::new();
        let mut columns = Vec::new();
        for label in &self.labels {
            let places = &label.of_series[series.clone()];
            let mut is_used = vec![false; label.values.len()];
            places.iter().for_each(|place| is_used[*place as usize] = true);
            let used: Vec<usize> = (0..is_used.len()).filter(|place| is_used[*place]).collect();
            if used == [0] {
                continue;
            }
            let mut ids = vec![0; label.values.len()];
            used.iter().filter(|place| **place > 0).zip(1..).for_each(|(place, id)| ids[*place] = id);
            column::encode(places.iter().map(|place| ids[*place as usize]), &mut columns);
            labels.push((label.name, used.into_iter().map(|place| label.values[place]).collect::<Vec<_>>()));
        }
        put_varint(labels.len() as u64, raw);
        let mut texts: Vec<&str> = labels.iter().map(|(name, _)| *name).collect();
        for (_, values) in &labels {
            let values = values.strip_prefix(&[""]).unwrap_or(values);
            put_varint(values.len() as u64, raw);
            texts.extend(values);
        }
        texts::encode(texts.into_iter(), raw);
        let texts_end = raw.len();
        raw.extend(columns);
        (labels, texts_end)
    }
}

/// The number of chunks and the checksum of each data page.
fn data_pages(chunks: &[NewChunk], mut data: &[u8]) -> Vec<(u64, u64)> {
    let page_bytes = (data.len() / DATA_PAGES).clamp(LEAST_PAGE_BYTES, MOST_PAGE_BYTES);
    let mut pages = Vec::new();
    let mut count = 0;
    let mut bytes = 0;
    for chunk in chunks {
        if count > 0 && bytes + chunk.length > page_bytes {
            pages.push((count, xxh3_64(&data[..bytes])));
            data = &data[bytes..];
            (count, bytes) = (0, 0);
        }
        count += 1;
        bytes += chunk.length;
    }
    pages.push((count, xxh3_64(data)));
    pages
}
