//! Writes blocks.

use std::collections::{BTreeMap, HashSet};
use std::io::Write;

use chunk::Chunk;
use chunk::presence::State;
use foldhash::fast::FixedState;
use model::Labels;
use xxhash_rust::xxh3::{Xxh3, xxh3_64};

use crate::error::WriteError;
use crate::footer::{Footer, LabelEntry, MAGIC, PageEntry, StripeEntry};
use crate::page::compress;
use crate::stripe::StripeBuilder;
use crate::times::TimesBuilder;
use crate::{BlockSummary, TimesRef, texts};

/// The size in bytes of the label values that share a page.
const VALUES_PAGE_BYTES: usize = 256 << 10;
/// The memory of a label value in addition to its text.
const VALUE_OVERHEAD_BYTES: usize = 40;

/// An encoded chunk of a series.
#[derive(Clone, Copy, Debug)]
pub struct ChunkRef<'a> {
    /// The timestamps of its rows.
    pub times: TimesRef,
    /// See `docs/formats/chunk.md`.
    pub bytes: &'a [u8],
}

/// Writes a block.
///
/// Memory is needed for one stripe of series (a few MiB), all label texts, and the trailing parts of the block: index
/// pages and timestamp columns, together a few bytes per series. Everything else is written to `W` immediately. The
/// output is deterministic.
pub struct BlockWriter<W> {
    out: Output<W>,
    times: TimesBuilder,
    stripe: StripeBuilder,
    stats: StripeStats,
    stripes: Vec<StripeEntry>,
    // The index pages of the finished stripes.
    index: Vec<Vec<u8>>,
    values: BTreeMap<Box<str>, HashSet<Box<str>, FixedState>>,
    /// The approximate memory of `index` and `values`.
    index_bytes: usize,
    previous: Option<Labels>,
    in_label_order: bool,
    chunk_count: u64,
}

/// The footer entry of the current stripe.
#[derive(Default)]
struct StripeStats {
    first_metric: Box<str>,
    last_metric: Box<str>,
    samples: u64,
    // The timestamps of the first and the last sample.
    bounds: Option<(i64, i64)>,
}

/// The properties of a chunk with samples.
struct Checked<'a> {
    bytes: &'a [u8],
    times: TimesRef,
    samples: u64,
    // The timestamps of its first and last sample, and their distances from its first and last timestamp.
    bounds: (i64, i64),
    late: u64,
    early: u64,
}

impl<W: Write> BlockWriter<W> {
    /// Starts a block. `out` should be buffered: it receives the data of a stripe at a time.
    ///
    /// # Errors
    /// If writing to `out` fails.
    pub fn new(out: W) -> Result<Self, WriteError> {
        let mut out = Output { to: out, hash: Xxh3::new(), written: 0 };
        out.write(&MAGIC)?;
        Ok(Self {
            out,
            times: TimesBuilder::default(),
            stripe: StripeBuilder::default(),
            stats: StripeStats::default(),
            stripes: Vec::new(),
            index: Vec::new(),
            values: BTreeMap::new(),
            index_bytes: 0,
            previous: None,
            in_label_order: true,
            chunk_count: 0,
        })
    }

    /// Adds a timestamp column encoded by `chunk::times`. Equal columns are stored once.
    ///
    /// # Errors
    /// If the column is invalid, empty, or not ascending.
    pub fn add_times(&mut self, encoded: &[u8]) -> Result<TimesRef, WriteError> {
        self.times.add(encoded)
    }

    /// Adds a series. Series must be in ascending order of (metric name, labels).
    ///
    /// Chunks without samples are omitted, and so are series without other chunks. Values are not decoded.
    ///
    /// # Errors
    /// If the series is out of order, a chunk does not match its timestamps, or writing fails.
    pub fn add_series(&mut self, labels: &Labels, chunks: &[ChunkRef<'_>]) -> Result<(), WriteError> {
        if let Some(previous) = &self.previous {
            if (previous.metric(), previous) >= (labels.metric(), labels) {
                return Err(WriteError::OutOfOrder { labels: labels.clone(), previous: previous.clone() });
            }
            self.in_label_order &= previous < labels;
        }
        self.previous = Some(labels.clone());
        let mut checked = Vec::with_capacity(chunks.len());
        for chunk in chunks {
            checked.extend(self.check(labels, chunk)?);
        }
        if checked.is_empty() {
            return Ok(());
        }
        if self.stripe.is_full() {
            self.finish_stripe()?;
        }
        if self.stripe.is_empty() {
            self.stats.first_metric = labels.metric().into();
        }
        if *self.stats.last_metric != *labels.metric() {
            self.stats.last_metric = labels.metric().into();
        }
        self.stripe.add_series(labels);
        for chunk in checked {
            self.stripe.add_chunk(chunk.bytes, chunk.times.index(), chunk.late, chunk.early);
            self.stats.samples += chunk.samples;
            let (first, last) = self.stats.bounds.unwrap_or(chunk.bounds);
            self.stats.bounds = Some((first.min(chunk.bounds.0), last.max(chunk.bounds.1)));
            self.chunk_count += 1;
        }
        Ok(())
    }

    /// The number of bytes that were written to `W`.
    pub fn written_bytes(&self) -> u64 {
        self.out.written
    }

    /// The approximate memory of what is written only at the end: timestamps, label values and index pages.
    pub fn held_bytes(&self) -> usize {
        self.index_bytes + self.times.size_bytes()
    }

    /// Finishes the block, and returns `W` with the summary.
    ///
    /// # Errors
    /// If writing fails, or a stripe has more labels than readers accept.
    pub fn finish(mut self) -> Result<(W, BlockSummary), WriteError> {
        if !self.stripe.is_empty() {
            self.finish_stripe()?;
        }
        let times = self.write_times()?;
        let labels = self.write_values()?;
        for (stripe, index) in self.stripes.iter_mut().zip(&self.index) {
            stripe.index.start = self.out.write(index)?;
        }
        let directory = self.times.directory();
        let directory = self.out.write_compressed("times directory", &directory, self.times.len())?;
        let footer = Footer {
            start: self.out.written,
            in_label_order: self.in_label_order,
            stripes: self.stripes,
            times,
            directory,
            labels,
        };
        self.out.write(&footer.encode()?)?;
        let summary = BlockSummary {
            range: footer.range(),
            series_count: footer.series_count(),
            sample_count: footer.sample_count(),
            chunk_count: self.chunk_count,
            size_bytes: self.out.written,
            hash: self.out.hash.digest128(),
        };
        Ok((self.out.to, summary))
    }

    /// Validates a chunk; `None` if it has no samples.
    fn check<'a>(&self, labels: &Labels, chunk: &ChunkRef<'a>) -> Result<Option<Checked<'a>>, WriteError> {
        let ChunkRef { times, bytes } = *chunk;
        let Some(column) = self.times.get(times) else {
            return Err(WriteError::UnknownTimes { labels: labels.clone(), times });
        };
        let parsed = Chunk::parse(bytes).map_err(|source| WriteError::Chunk { labels: labels.clone(), source })?;
        let presence = parsed.presence();
        if presence.rows() != column.count {
            return Err(WriteError::Rows { labels: labels.clone(), rows: presence.rows(), times: column.count });
        }
        let mut held = presence.runs().filter(|(state, _)| *state != State::Absent).map(|(_, rows)| rows);
        let Some(first) = held.next() else { return Ok(None) };
        let mut end = first.end;
        let mut samples = first.len() as u64;
        for rows in held {
            end = rows.end;
            samples += rows.len() as u64;
        }
        let bounds = if first.start == 0 && end == column.count {
            (column.first, column.last)
        } else {
            let times = self.times.decoded(times);
            (times[first.start], times[end - 1])
        };
        let [late, early] = [bounds.0.abs_diff(column.first), column.last.abs_diff(bounds.1)];
        Ok(Some(Checked { bytes, times, samples, bounds, late, early }))
    }

    fn finish_stripe(&mut self) -> Result<(), WriteError> {
        for (name, values) in self.stripe.texts() {
            let known = self.values.entry(name.into()).or_default();
            for value in values.filter(|value| !known.contains(*value)).collect::<Vec<_>>() {
                self.index_bytes += value.len() + VALUE_OVERHEAD_BYTES;
                known.insert(value.into());
            }
        }
        let series = self.stripe.len() as u64;
        let stats = std::mem::take(&mut self.stats);
        let (raw, data) = self.stripe.finish();
        let limit = u32::MAX as usize;
        if data.len() > limit {
            return Err(WriteError::TooLarge { what: "data of a stripe of series", size: data.len(), limit });
        }
        let index = compress("index page", &raw)?;
        let (first, last) = stats.bounds.expect("a stripe has a series, and a series a sample");
        self.stripes.push(StripeEntry {
            first_metric: stats.first_metric,
            last_metric: stats.last_metric,
            samples: stats.samples,
            first,
            last,
            data_start: self.out.write(&data)?,
            data_bytes: data.len() as u64,
            index: PageEntry {
                start: 0, // Set when the stripe is written.
                bytes: index.len() as u64,
                raw: raw.len() as u64,
                held: series,
                checksum: xxh3_64(&index),
            },
        });
        self.index_bytes += index.len();
        self.index.push(index);
        Ok(())
    }

    fn write_times(&mut self) -> Result<Vec<PageEntry>, WriteError> {
        let page = |(columns, bytes): (usize, &[u8])| {
            let held = columns as u64;
            let checksum = xxh3_64(bytes);
            Ok(PageEntry { start: self.out.write(bytes)?, bytes: bytes.len() as u64, raw: 0, held, checksum })
        };
        self.times.pages().into_iter().map(page).collect()
    }

    fn write_values(&mut self) -> Result<Vec<LabelEntry>, WriteError> {
        let mut labels = Vec::with_capacity(self.values.len());
        for (name, values) in std::mem::take(&mut self.values) {
            let mut values: Vec<&str> = values.iter().map(|value| &**value).collect();
            values.sort_unstable();
            let mut pages = Vec::new();
            let mut rest = &values[..];
            while !rest.is_empty() {
                let mut bytes = 0;
                let fits = rest.iter().take_while(|value| {
                    let fits = bytes < VALUES_PAGE_BYTES;
                    bytes += value.len();
                    fits
                });
                let (page, others) = rest.split_at(fits.count());
                let mut raw = Vec::new();
                texts::encode(page.iter().copied(), &mut raw);
                pages.push(self.out.write_compressed("page of label values", &raw, page.len())?);
                rest = others;
            }
            labels.push(LabelEntry { name, pages });
        }
        Ok(labels)
    }
}

/// The output of a block, with its position and hash.
struct Output<W> {
    to: W,
    hash: Xxh3,
    written: u64,
}

impl<W: Write> Output<W> {
    /// Writes bytes, and returns their offset in the block.
    fn write(&mut self, bytes: &[u8]) -> Result<u64, WriteError> {
        let start = self.written;
        self.to.write_all(bytes)?;
        self.hash.update(bytes);
        self.written += bytes.len() as u64;
        Ok(start)
    }

    fn write_compressed(&mut self, what: &'static str, raw: &[u8], held: usize) -> Result<PageEntry, WriteError> {
        let bytes = compress(what, raw)?;
        Ok(PageEntry {
            start: self.write(&bytes)?,
            bytes: bytes.len() as u64,
            raw: raw.len() as u64,
            held: held as u64,
            checksum: xxh3_64(&bytes),
        })
    }
}
