//! Writes blocks.

use std::collections::BTreeMap;
use std::io::Write;

use chunk::Chunk;
use chunk::presence::State;
use model::Labels;
use simd::xxhash::{Xxh3_128, xxh3_64};

use crate::error::WriteError;
use crate::footer::{FULL_FOOTER_BYTES, Footer, LabelEntry, MAGIC, PageEntry, StripeEntry, Version};
use crate::label_hints::{HintsBuilder, LabelHints, Occurrences};
use crate::page::compress;
use crate::stripe::{Divider, NewChunk, StripeBuilder};
use crate::times::{MAX_COLUMNS, TimesBuilder};
use crate::{BlockSummary, TimesRef, texts};

/// The size in bytes of the label values that share a page.
const VALUES_PAGE_BYTES: usize = 256 << 10;
/// What hints and the division of stripes may add to a block together, per thousand bytes.
const MOST_ADDED_PER_MILLE: u64 = 27;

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
    divider: Divider,
    stripes: Vec<StripeEntry>,
    // The index pages of the finished stripes.
    index: Vec<Vec<u8>>,
    values: BTreeMap<Box<str>, Occurrences>,
    /// The approximate memory of `index` and `values`.
    index_bytes: usize,
    /// The approximate size of `stripes` and of the label names in the decompressed footer.
    footer_bytes: usize,
    previous: Option<Labels>,
    in_label_order: bool,
    chunk_count: u64,
}

impl<W: Write> BlockWriter<W> {
    /// Starts a block. `out` should be buffered: it receives the data of a stripe at a time.
    ///
    /// # Errors
    /// If writing to `out` fails.
    pub fn new(out: W) -> Result<Self, WriteError> {
        let mut out = Output { to: out, hash: Xxh3_128::new(), written: 0 };
        out.write(&MAGIC)?;
        Ok(Self {
            out,
            times: TimesBuilder::default(),
            stripe: StripeBuilder::default(),
            divider: Divider::default(),
            stripes: Vec::new(),
            index: Vec::new(),
            values: BTreeMap::new(),
            index_bytes: 0,
            footer_bytes: 0,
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
        let previous = self.previous.replace(labels.clone());
        let mut checked = Vec::with_capacity(chunks.len());
        for chunk in chunks {
            checked.extend(self.check(labels, chunk)?.map(|new| (new, chunk.bytes)));
        }
        if checked.is_empty() {
            return Ok(());
        }
        if !self.stripe.has_room_for(labels) {
            self.finish_stripe()?;
        }
        self.chunk_count += checked.len() as u64;
        self.stripe.add_series(labels, previous.as_ref(), checked);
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

    /// Whether a series with these labels may be added, or belongs in another block. It takes about half a million label names,
    /// 16 MiB of label and metric names, or two million columns of timestamps to fill a block. An empty block takes any series.
    pub fn has_room_for(&self, labels: &Labels) -> bool {
        let name_bytes: usize = labels.iter().map(|(name, _)| LabelEntry::encoded_bytes(name)).sum();
        let series_bytes = name_bytes + StripeEntry::encoded_bytes(labels.metric(), labels.metric());
        let footer_bytes = self.footer_bytes + self.stripe.footer_bytes() + series_bytes;
        self.chunk_count == 0 || footer_bytes <= FULL_FOOTER_BYTES && self.times.len() < MAX_COLUMNS / 2
    }

    /// Finishes the block, and returns `W` with the summary.
    ///
    /// # Errors
    /// If writing fails, or the block exceeds a limit of the format: see [`Self::has_room_for`].
    pub fn finish(self) -> Result<(W, BlockSummary), WriteError> {
        self.finish_up_to(Version::LargePages)
    }

    /// Like [`Self::finish`], for readers that know no version after `latest`.
    ///
    /// # Errors
    /// Also if the block needs a later version.
    pub fn finish_up_to(mut self, latest: Version) -> Result<(W, BlockSummary), WriteError> {
        if !self.stripe.is_empty() {
            self.finish_stripe()?;
        }
        let times = self.write_times()?;
        let (labels, hints) = self.write_labels()?;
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
            hints,
        };
        self.out.write(&footer.encode(latest)?)?;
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
    fn check(&self, labels: &Labels, chunk: &ChunkRef<'_>) -> Result<Option<NewChunk>, WriteError> {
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
        Ok(Some(NewChunk { times: times.index(), length: bytes.len(), samples, bounds, late, early }))
    }

    /// Writes the data of the collected series, which become one stripe or several.
    fn finish_stripe(&mut self) -> Result<(), WriteError> {
        let series = std::mem::take(&mut self.stripe);
        for stripe in self.divider.stripes(&series.sorted())? {
            for (name, values) in &stripe.labels {
                let occurrences = self.values.entry((*name).into()).or_insert_with(|| {
                    self.footer_bytes += LabelEntry::encoded_bytes(name);
                    self.index_bytes += name.len() + size_of::<(Box<str>, Occurrences)>();
                    Occurrences::default()
                });
                self.index_bytes += occurrences.add(self.stripes.len() as u32, values);
            }
            self.footer_bytes += StripeEntry::encoded_bytes(&stripe.entry.first_metric, &stripe.entry.last_metric);
            self.stripes.push(StripeEntry { data_start: self.out.write(stripe.data)?, ..stripe.entry });
            self.index_bytes += stripe.index.len();
            self.index.push(stripe.index);
        }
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

    /// Writes the values pages and the filter.
    fn write_labels(&mut self) -> Result<(Vec<LabelEntry>, LabelHints), WriteError> {
        let mut labels = Vec::with_capacity(self.values.len());
        let mut hints = HintsBuilder::new(self.stripes.len() as u32);
        for (name, occurrences) in &mut self.values {
            labels.push(LabelEntry { name: name.clone(), pages: self.out.write_values(hints.add(name, occurrences))? });
        }
        let size_bytes = self.out.written + self.index.iter().map(|page| page.len() as u64).sum::<u64>();
        let room_bytes = (size_bytes * MOST_ADDED_PER_MILLE / 1000).saturating_sub(self.divider.added_bytes());
        let seed = self.stripes.first().map_or(0, |stripe| stripe.first.unsigned_abs());
        let built = hints.finish(room_bytes, self.out.written, seed)?;
        if let Some((bytes, entry)) = built.filter_page {
            self.out.write(&bytes)?;
            labels.last_mut().expect("a filter has a label").pages.push(entry);
        }
        Ok((labels, built.hints))
    }
}

/// The output of a block, with its position and hash.
struct Output<W> {
    to: W,
    hash: Xxh3_128,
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

    /// Writes the pages of a label's ascending values.
    fn write_values(&mut self, mut values: &[&str]) -> Result<Vec<PageEntry>, WriteError> {
        let mut pages = Vec::new();
        while !values.is_empty() {
            let mut bytes = 0;
            let fits = values.iter().take_while(|value| {
                let fits = bytes < VALUES_PAGE_BYTES;
                bytes += value.len();
                fits
            });
            let (page, others) = values.split_at(fits.count());
            let mut raw = Vec::new();
            texts::encode(page.iter().copied(), &mut raw);
            pages.push(self.write_compressed("page of label values", &raw, page.len())?);
            values = others;
        }
        Ok(pages)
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

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use bytes::Bytes;
    use futures::executor::block_on;
    use simd::xxhash::xxh3_128;

    use super::*;
    use crate::BlockReader;

    /// The size of a block of 20 sites, its numbers of stripes and of lists, and whether it has a filter.
    fn written(pod: fn(u64, u64) -> String, is_plain: bool) -> (usize, usize, usize, bool) {
        let mut series = Vec::new();
        for (site, number) in (0..20).flat_map(|site| (0..1500).map(move |number| (site, number))) {
            let pod = pod(site, number);
            let pairs = [("__name__", "m"), ("cluster", &site.to_string()), ("pod", &pod), ("uid", &pod.repeat(2))];
            series.push((Labels::from_pairs(pairs), number as f64));
        }
        series.sort_by(|a, b| a.0.cmp(&b.0));
        let mut writer = BlockWriter::new(Vec::new()).unwrap();
        let mut times = Vec::new();
        chunk::times::encode(&[0], &mut times);
        let times = writer.add_times(&times).unwrap();
        if is_plain {
            writer.divider = Divider::exhausted();
        }
        for (labels, value) in series {
            let mut bytes = Vec::new();
            chunk::encode_floats(&chunk::Presence::all(1), &[value], &mut bytes);
            writer.add_series(&labels, &[ChunkRef { times, bytes: &bytes }]).unwrap();
        }
        let bytes = Bytes::from(writer.finish().unwrap().0);
        let reader = block_on(BlockReader::open("test", Arc::new(bytes.clone()))).unwrap();
        let footer = &reader.index().footer;
        (bytes.len(), footer.stripes.len(), footer.hints.lists.len(), footer.hints.filter.is_some())
    }

    #[test]
    fn hints_and_smaller_stripes_add_at_most_three_percent() {
        let random: fn(u64, u64) -> String =
            |site, pod| format!("{:032x}", xxh3_128(&(site << 32 | pod).to_le_bytes()));
        let shared: fn(u64, u64) -> String = |_, pod| format!("{:032x}", xxh3_128(&pod.to_le_bytes()));
        let counted: fn(u64, u64) -> String = |site, pod| format!("pod-{site}-{pod}");
        for pod in [random, shared, counted] {
            let (plain_bytes, 8, 0, false) = written(pod, true) else { panic!("the plain block has hints") };
            let (bytes, _, lists, _) = written(pod, false);
            assert!(bytes * 100 <= plain_bytes * 103 && lists > 0, "{}: {plain_bytes} and {bytes}", pod(1, 1));
        }
        let (_, stripes, _, has_filter) = written(random, false);
        assert!(stripes > 4 * 8 && has_filter, "{stripes}");
    }
}
