//! The footer of a block, which has the positions of everything else.
//!
//! ```text
//! footer page, compressed:
//!   flags     u8              bit 0: series are sorted in the order of their labels
//!   stripes    varint
//!   times     varint          how many times pages
//!   names     varint          how many label names
//!   values    varint each     for each label name, how many values pages
//!   base      signed          the time of the first sample
//!   metrics   texts           for each stripe, its first and its last metric name
//!   labels    texts           the label names, ascending
//!   samples   column          of each stripe
//!   data      column          of each stripe: bytes of its data pages
//!   starts    column          of each stripe: the time of its first sample, less base
//!   spans     column          of each stripe: ms from its first to its last sample
//!   index     pages           one for each stripe; held: series
//!   times     pages           held: columns of timestamps; not compressed
//!   directory pages           one; held: columns of timestamps
//!   values    pages           held: label values
//!
//!   hints                     optional, in a frame that decompression skips: see `label_hints.rs`
//!
//! pages       four columns: held, bytes, raw (bytes once decompressed, 0 if it is not compressed), checksums
//!
//! trailer:
//!   bytes     u32             of the footer page
//!   raw       u32             of the footer, decompressed
//!   version   u32
//!   checksum  u64             xxh3 of the footer page and the three numbers after it
//!   magic     8 bytes
//! ```
//!
//! The block starts with the same magic. It is followed, without gaps, by the data of the stripes, times pages, values
//! pages (label by label), index pages, the directory of the timestamp columns, the footer page and the trailer.

use std::sync::Arc;

use bytes::Bytes;
use chunk::wire::{Reader, put_signed, put_varint};
use model::{TimeRange, Timestamp};
use simd::xxhash::xxh3_64;

use crate::column::{self, Column};
use crate::error::{Damage, WriteError};
use crate::label_hints::LabelHints;
use crate::page::{self, MAX_PAGE, Page, PageName};
use crate::texts::{self, Texts};
use crate::times::MAX_COLUMNS;

/// The magic at the start and the end of a block.
pub(crate) const MAGIC: [u8; 8] = *b"RWBLOCK\n";
/// The length of the trailer.
pub(crate) const TRAILER_BYTES: usize = 28;
/// The maximum number of stripes and of times pages that a reader accepts: it bounds allocations for corrupt input. In
/// [`Version::First`], it also limits the label names and their values pages.
const MAX_LISTED: usize = 1 << 20;
/// The maximum size of a decompressed page in [`Version::First`].
const FIRST_MAX_PAGE: u64 = 64 << 20;
/// The most bytes that the numbers of a label and its values page take in the footer. Those of a stripe take twice as many.
const ENTRY_BYTES: usize = 32;
/// The size of the decompressed footer at which a block is full. Such a footer stays well within the limits of [`Version::First`].
pub(crate) const FULL_FOOTER_BYTES: usize = MAX_LISTED / 2 * ENTRY_BYTES;

const IN_LABEL_ORDER: u8 = 1;

/// A version of the format. The versions differ only in their limits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Version {
    /// A page has at most 64 MiB, and a block at most 2^20 label names.
    First = 1,
    /// A page has at most 1 GiB. Only a block with a single series that exceeds the first version has this one.
    LargePages = 2,
}

/// The contents of the footer.
#[derive(Debug, Default)]
pub(crate) struct Footer {
    /// Its offset in the block.
    pub(crate) start: u64,
    /// Whether series are sorted by labels, not only by metric names.
    pub(crate) in_label_order: bool,
    pub(crate) stripes: Vec<StripeEntry>,
    /// Held: columns of timestamps.
    pub(crate) times: Vec<PageEntry>,
    /// Held: all columns of timestamps, at most [`MAX_COLUMNS`].
    pub(crate) directory: PageEntry,
    /// Ascending by name.
    pub(crate) labels: Vec<LabelEntry>,
    pub(crate) hints: LabelHints,
}

/// A stripe as listed in the footer.
#[derive(Clone, Debug)]
pub(crate) struct StripeEntry {
    pub(crate) first_metric: Arc<str>,
    pub(crate) last_metric: Arc<str>,
    pub(crate) samples: u64,
    /// The timestamps of its first and its last sample, in ms.
    pub(crate) first: i64,
    pub(crate) last: i64,
    /// The offset and the total length of its data pages.
    pub(crate) data_start: u64,
    pub(crate) data_bytes: u64,
    pub(crate) index: PageEntry,
}

/// A label name with the pages of its values.
#[derive(Clone, Debug)]
pub(crate) struct LabelEntry {
    pub(crate) name: Box<str>,
    pub(crate) pages: Vec<PageEntry>,
}

/// A page as listed in the footer.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct PageEntry {
    pub(crate) start: u64,
    pub(crate) bytes: u64,
    /// The decompressed size in bytes; 0 if it is not compressed.
    pub(crate) raw: u64,
    /// The number of items in it.
    pub(crate) held: u64,
    pub(crate) checksum: u64,
}

impl StripeEntry {
    /// The approximate size of an entry in the decompressed footer.
    pub(crate) fn encoded_bytes(first_metric: &str, last_metric: &str) -> usize {
        first_metric.len() + last_metric.len() + 2 * ENTRY_BYTES
    }
}

impl LabelEntry {
    /// The approximate size of an entry with one page in the decompressed footer.
    pub(crate) fn encoded_bytes(name: &str) -> usize {
        name.len() + ENTRY_BYTES
    }
}

impl PageEntry {
    pub(crate) fn page(&self, name: PageName) -> Page {
        Page { name, range: self.start..self.start + self.bytes, checksum: self.checksum }
    }

    /// The decompressed contents of a page.
    pub(crate) fn decompress(&self, bytes: &[u8]) -> Result<Bytes, Damage> {
        page::decompress(bytes, usize::try_from(self.raw).unwrap_or(usize::MAX))
    }
}

impl Footer {
    /// The footer page and the trailer, in the earliest version of the format that the block fits into.
    pub(crate) fn encode(&self, latest: Version) -> Result<Vec<u8>, WriteError> {
        for (what, size) in [("number of stripes", self.stripes.len()), ("number of times pages", self.times.len())] {
            if size > MAX_LISTED {
                return Err(WriteError::TooLarge { what, size, limit: MAX_LISTED });
            }
        }
        let raw = self.encode_raw();
        let version = if self.fits_first_version(raw.len()) { Version::First } else { Version::LargePages };
        if version > latest {
            return Err(WriteError::NeedsLargePages);
        }
        seal(&raw, &self.hints.encode(), version)
    }

    /// Whether the block is within the limits of [`Version::First`], if its decompressed footer has this size.
    fn fits_first_version(&self, footer_bytes: usize) -> bool {
        let values_pages = || self.labels.iter().flat_map(|label| &label.pages);
        let pages = values_pages().chain(self.stripes.iter().map(|stripe| &stripe.index));
        let largest_page = pages.map(|page| page.raw).fold(footer_bytes as u64, u64::max);
        // Each label name has a values page.
        largest_page <= FIRST_MAX_PAGE && values_pages().count() <= MAX_LISTED
    }

    pub(crate) fn encode_raw(&self) -> Vec<u8> {
        let mut raw = vec![if self.in_label_order { IN_LABEL_ORDER } else { 0 }];
        for count in [self.stripes.len(), self.times.len(), self.labels.len()] {
            put_varint(count as u64, &mut raw);
        }
        for label in &self.labels {
            put_varint(label.pages.len() as u64, &mut raw);
        }
        let base = self.stripes.iter().map(|stripe| stripe.first).min().unwrap_or_default();
        put_signed(base, &mut raw);
        let metrics: Vec<&str> =
            self.stripes.iter().flat_map(|stripe| [&*stripe.first_metric, &*stripe.last_metric]).collect();
        texts::encode(metrics.into_iter(), &mut raw);
        texts::encode(self.labels.iter().map(|label| &*label.name), &mut raw);
        column::encode(self.stripes.iter().map(|stripe| stripe.samples), &mut raw);
        column::encode(self.stripes.iter().map(|stripe| stripe.data_bytes), &mut raw);
        column::encode(self.stripes.iter().map(|stripe| stripe.first.abs_diff(base)), &mut raw);
        column::encode(self.stripes.iter().map(|stripe| stripe.last.abs_diff(stripe.first)), &mut raw);
        encode_pages(&self.stripes.iter().map(|stripe| stripe.index).collect::<Vec<_>>(), &mut raw);
        encode_pages(&self.times, &mut raw);
        encode_pages(&[self.directory], &mut raw);
        encode_pages(&self.labels.iter().flat_map(|label| label.pages.iter().copied()).collect::<Vec<_>>(), &mut raw);
        raw
    }

    fn decode(raw: &Bytes, footer_start: u64) -> Result<Self, Damage> {
        let mut reader = Reader::new("footer", raw);
        let flags = reader.byte()?;
        let stripes = reader.count("a number of stripes", MAX_LISTED)?;
        let times = reader.count("a number of times pages", MAX_LISTED)?;
        // Each label name and each page takes at least a byte.
        let names = reader.count("a number of label names", raw.len())?;
        let mut values = Vec::new();
        let mut values_sum = 0;
        for _ in 0..names {
            let pages = reader.count("a number of values pages", raw.len() - values_sum)?;
            values_sum += pages;
            values.push(pages);
        }
        let base = reader.signed()?;
        let metrics = Texts::take(raw, &mut reader, 2 * stripes)?;
        let names = Texts::take(raw, &mut reader, names)?;
        let mut column = || Column::take(raw, &mut reader, stripes);
        let [samples, data, starts, spans] = [column()?, column()?, column()?, column()?];
        let mut lists = [stripes, times, 1, values_sum].into_iter();
        let mut pages = || PageList::take(raw, &mut reader, lists.next().unwrap_or_default());
        let [index, times, directory, values_pages] = [pages()?, pages()?, pages()?, pages()?];
        reader.end()?;

        // Pages are contiguous, so that their sizes determine the offsets.
        let mut at = MAGIC.len() as u64;
        let data_starts = data.iter().map(|bytes| advance(&mut at, bytes)).collect::<Result<Vec<_>, _>>()?;
        let times = times.place(&mut at)?;
        let mut values_pages = values_pages.place(&mut at)?.into_iter();
        let index = index.place(&mut at)?;
        let directory = directory.place(&mut at)?[0];
        if at != footer_start {
            return Err(Damage::Structure("its pages do not fill the block"));
        }
        let columns = times.iter().try_fold(0u64, |sum, page| sum.checked_add(page.held));
        if columns != Some(directory.held) || directory.held > MAX_COLUMNS as u64 {
            return Err(Damage::Structure("its times pages have other columns than its directory"));
        }
        let labels = names.iter().zip(values);
        let labels = labels
            .map(|(name, pages)| LabelEntry { name: name.into(), pages: values_pages.by_ref().take(pages).collect() });
        // Most stripes of a large block have the metric of the one before.
        let mut previous = Arc::<str>::from("");
        let mut metric = |at: usize| {
            if *previous != *metrics.get(at) {
                previous = metrics.get(at).into();
            }
            previous.clone()
        };
        let stripe = |at: usize| {
            let first = base.wrapping_add_unsigned(starts.get(at));
            StripeEntry {
                first_metric: metric(2 * at),
                last_metric: metric(2 * at + 1),
                samples: samples.get(at),
                first,
                last: first.wrapping_add_unsigned(spans.get(at)),
                data_start: data_starts[at],
                data_bytes: data.get(at),
                index: index[at],
            }
        };
        let stripes = (0..stripes).map(stripe).collect();
        let in_label_order = flags & IN_LABEL_ORDER != 0;
        let hints = LabelHints::default();
        Ok(Self { start: footer_start, in_label_order, stripes, times, directory, labels: labels.collect(), hints })
    }

    /// The entry of a label name.
    pub(crate) fn label(&self, name: &str) -> Option<&LabelEntry> {
        self.label_number(name).map(|at| &self.labels[at])
    }

    /// The place of a label name among the labels.
    pub(crate) fn label_number(&self, name: &str) -> Option<usize> {
        self.labels.binary_search_by(|label| (*label.name).cmp(name)).ok()
    }

    /// The number of series.
    pub(crate) fn series_count(&self) -> u64 {
        self.stripes.iter().fold(0, |sum, stripe| sum.wrapping_add(stripe.index.held))
    }

    /// The number of samples.
    pub(crate) fn sample_count(&self) -> u64 {
        self.stripes.iter().fold(0, |sum, stripe| sum.wrapping_add(stripe.samples))
    }

    /// The time range from the first sample (inclusive) to just after the last one.
    pub(crate) fn range(&self) -> TimeRange {
        let first = self.stripes.iter().map(|stripe| stripe.first).min();
        let last = self.stripes.iter().map(|stripe| stripe.last).max();
        match first.zip(last) {
            Some((first, last)) => TimeRange::inclusive(Timestamp(first), Timestamp(last)),
            None => TimeRange::new(Timestamp(0), Timestamp(0)),
        }
    }

    /// The approximate size in memory.
    pub(crate) fn size_bytes(&self) -> usize {
        let of_metrics = self.stripes.chunk_by(|a, b| Arc::ptr_eq(&a.first_metric, &b.last_metric));
        let stripes = of_metrics.map(|stripes| stripes[0].first_metric.len() + stripes[0].last_metric.len());
        let labels = self.labels.iter().map(|label| label.name.len() + label.pages.len() * size_of::<PageEntry>());
        stripes.sum::<usize>()
            + labels.sum::<usize>()
            + self.stripes.len() * size_of::<StripeEntry>()
            + self.labels.len() * size_of::<LabelEntry>()
            + self.times.len() * size_of::<PageEntry>()
            + self.hints.size_bytes()
    }
}

/// The footer page and the trailer for an uncompressed footer and the frame of its hints.
pub(crate) fn seal(raw: &[u8], hints: &[u8], version: Version) -> Result<Vec<u8>, WriteError> {
    let mut out = page::compress("footer", raw)?;
    out.extend_from_slice(hints);
    for number in [out.len(), raw.len(), version as usize] {
        out.extend_from_slice(&(number as u32).to_le_bytes());
    }
    out.extend_from_slice(&xxh3_64(&out).to_le_bytes());
    out.extend_from_slice(&MAGIC);
    Ok(out)
}

/// Advances the offset by `bytes`, and returns the range.
fn advance(at: &mut u64, bytes: u64) -> Result<u64, Damage> {
    let start = *at;
    *at = start.checked_add(bytes).ok_or(Damage::Structure("its pages are longer than any block"))?;
    Ok(start)
}

pub(crate) fn encode_pages(pages: &[PageEntry], out: &mut Vec<u8>) {
    column::encode(pages.iter().map(|page| page.held), out);
    column::encode(pages.iter().map(|page| page.bytes), out);
    column::encode(pages.iter().map(|page| page.raw), out);
    column::encode(pages.iter().map(|page| page.checksum), out);
}

/// The encoded entries of adjacent pages.
pub(crate) struct PageList {
    held: Column,
    bytes: Column,
    raw: Column,
    checksums: Column,
}

impl PageList {
    pub(crate) fn take(raw: &Bytes, reader: &mut Reader<'_>, count: usize) -> Result<Self, Damage> {
        let mut column = || Column::take(raw, reader, count);
        Ok(Self { held: column()?, bytes: column()?, raw: column()?, checksums: column()? })
    }

    /// The size of all pages; `None` if it exceeds 64 bits.
    pub(crate) fn total_bytes(&self) -> Option<u64> {
        self.bytes.sum()
    }

    /// The pages, beginning at the offset `at`, which is advanced past them.
    pub(crate) fn place(&self, at: &mut u64) -> Result<Vec<PageEntry>, Damage> {
        let page = |page: usize| {
            Ok(PageEntry {
                start: advance(at, self.bytes.get(page))?,
                bytes: self.bytes.get(page),
                raw: self.raw.get(page),
                held: self.held.get(page),
                checksum: self.checksums.get(page),
            })
        };
        (0..self.bytes.len()).map(page).collect()
    }
}

/// The trailer of a block.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Trailer {
    /// The total length of the footer page and the trailer.
    pub(crate) length: u64,
    raw_length: usize,
}

impl Trailer {
    /// Decodes the trailer from the last bytes of a block of `block_length` bytes, at least [`TRAILER_BYTES`] unless
    /// the block is shorter.
    pub(crate) fn decode(tail: &[u8], block_length: u64) -> Result<Self, Damage> {
        let start = tail.len().checked_sub(TRAILER_BYTES).ok_or(Damage::Structure("it is too short to be a block"))?;
        let (numbers, magic) = tail[start..].split_at(TRAILER_BYTES - MAGIC.len());
        if magic != MAGIC {
            return Err(Damage::Structure("it does not end like a block"));
        }
        let number = |at: usize| numbers[4 * at..].first_chunk().map_or(0, |bytes| u32::from_le_bytes(*bytes));
        if ![Version::First as u32, Version::LargePages as u32].contains(&number(2)) {
            return Err(Damage::Version(number(2)));
        }
        let [bytes, raw_length] = [0, 1].map(|at| number(at) as usize);
        let length = (bytes + TRAILER_BYTES) as u64;
        if bytes > MAX_PAGE || length + MAGIC.len() as u64 > block_length {
            return Err(Damage::Structure("it is longer than the block"));
        }
        Ok(Self { length, raw_length })
    }

    /// Reads the footer from the last [`Trailer::length`] bytes of a block of `block_length` bytes.
    pub(crate) fn decode_footer(self, tail: &[u8], block_length: u64) -> Result<Footer, Damage> {
        let (checked, sum) = tail.split_at(tail.len() - MAGIC.len() - size_of::<u64>());
        let expected = sum.first_chunk().map_or(0, |bytes| u64::from_le_bytes(*bytes));
        let found = xxh3_64(checked);
        if found != expected && !cfg!(fuzzing) {
            return Err(Damage::Checksum { found, expected });
        }
        let page = &tail[..tail.len() - TRAILER_BYTES];
        let footer = Footer::decode(&page::decompress(page, self.raw_length)?, block_length - self.length)?;
        Ok(Footer { hints: LabelHints::decode(page, &footer.labels, footer.stripes.len())?, ..footer })
    }
}
