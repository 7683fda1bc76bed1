//! A filter of label pairs for all stripes of a block: a Golomb-coded set, divided into pages by the hash of the pair.
//!
//! One page answers for all stripes, so the cost of a lookup does not grow with the block. A stripe of average size that lacks
//! a pair seems to have it with a probability of `2^-bits`.
//!
//! ```text
//! count    varint    how many labels it has
//! labels   column    their numbers in the footer, ascending
//! seed     varint
//! bits     u8
//! slots    varint    of each page
//! count    varint    how many pages it has
//! pages    pages     held: positions; not compressed
//! ```
//!
//! The hash of a pair chooses a page and a slot. A page is the ascending positions `slot * stripes + stripe`, each as the number
//! of positions skipped before it: the quotient by `2^bits` as so many zeros and a one, then the remainder, lowest bit first.
//!
//! The pages are the end of the last values page of the block, which has no values.

use bytes::Bytes;
use chunk::wire::{Reader, put_varint};
use simd::xxhash::{xxh3_64, xxh3_64_with_seed};

use super::{FRAME_HEADER_BYTES, label_numbers, skippable_frame};
use crate::column::{self, Column};
use crate::error::{Damage, WriteError, ensure};
use crate::footer::{LabelEntry, PageEntry, PageList, encode_pages};
use crate::page::{Page, PageName, compress};
use crate::texts;

/// The usual size of a page.
const PAGE_BYTES: u64 = 4 << 10;
/// Pages are larger if there would be more of them, because each takes room in the footer.
const MAX_PAGES: u64 = 512;
/// The most bytes that a page takes in the footer, with its padding.
const PAGE_ENTRY_BYTES: u64 = 17;
/// The most bits of a remainder that a reader accepts.
const MAX_BITS: u8 = 32;

/// The parameters of a filter, and the places of its pages.
#[derive(Debug)]
pub(crate) struct Filter {
    /// The numbers of its labels in the footer, ascending.
    labels: Vec<usize>,
    seed: u64,
    bits: u8,
    /// The slots of each page. Invariant: times `stripes`, and times the number of pages, they fit into 64 bits.
    slots: u64,
    stripes: u64,
    /// At least one.
    pub(crate) pages: Vec<PageEntry>,
}

/// The place of a label pair in a filter.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Slot {
    pub(crate) page: usize,
    /// The position of the first stripe.
    first: u64,
}

impl Slot {
    /// Whether a stripe may have the pair, given the positions of the slot's page.
    pub(crate) fn may_be_in(self, stripe: usize, positions: &[u64]) -> bool {
        positions.binary_search(&(self.first + stripe as u64)).is_ok()
    }
}

/// Collects the pairs of stripes for a filter.
pub(super) struct FilterBuilder {
    filter: Filter,
    /// Of each page.
    positions: Vec<Vec<u64>>,
}

/// The most bytes that a filter with this many pairs of stripes adds to a block.
pub(super) fn most_bytes(entries: u64, bits: u8) -> u64 {
    // Parameters, the empty values page, and its entry in the footer.
    const FIXED_BYTES: u64 = 96;
    code_bytes(entries, bits) + page_count(entries, bits) * PAGE_ENTRY_BYTES + FIXED_BYTES
}

/// There are `2^bits` positions for each entry, so the quotients have one zero per entry.
fn code_bytes(entries: u64, bits: u8) -> u64 {
    (entries * (u64::from(bits) + 2)).div_ceil(8)
}

fn page_count(entries: u64, bits: u8) -> u64 {
    code_bytes(entries, bits).div_ceil(PAGE_BYTES).clamp(1, MAX_PAGES)
}

impl FilterBuilder {
    /// A filter for `entries` pairs of stripes, which are of these labels.
    pub(super) fn new(labels: Vec<usize>, entries: u64, stripes: u32, bits: u8, seed: u64) -> Self {
        let count = page_count(entries, bits);
        let stripes = u64::from(stripes);
        let slots = ((entries << bits) / (stripes * count)).max(1);
        let pages = vec![PageEntry::default(); count as usize];
        Self { positions: vec![Vec::new(); pages.len()], filter: Filter { labels, seed, bits, slots, stripes, pages } }
    }

    pub(super) fn add(&mut self, name: &str, value: &str, stripes: impl Iterator<Item = u32>) {
        let slot = self.filter.slot(name, value);
        self.positions[slot.page].extend(stripes.map(|stripe| slot.first + u64::from(stripe)));
    }

    /// The filter, and the bytes and the entry of the values page that has its pages, for the offset `start` of the block.
    pub(super) fn finish(self, start: u64) -> Result<(Filter, Vec<u8>, PageEntry), WriteError> {
        let Self { mut filter, positions } = self;
        let mut no_values = Vec::new();
        texts::encode(std::iter::empty(), &mut no_values);
        let mut bytes = compress("page of label values", &no_values)?;
        let pages_start = start + (bytes.len() + FRAME_HEADER_BYTES) as u64;
        let mut pages = Vec::new();
        for (entry, mut positions) in filter.pages.iter_mut().zip(positions) {
            positions.sort_unstable();
            positions.dedup();
            let page = encode_positions(&positions, filter.bits);
            let start = pages_start + pages.len() as u64;
            let held = positions.len() as u64;
            *entry = PageEntry { start, bytes: page.len() as u64, raw: 0, held, checksum: xxh3_64(&page) };
            pages.extend(page);
        }
        bytes.extend(skippable_frame(&pages));
        let raw = no_values.len() as u64;
        let entry = PageEntry { start, bytes: bytes.len() as u64, raw, held: 0, checksum: xxh3_64(&bytes) };
        Ok((filter, bytes, entry))
    }
}

impl Filter {
    pub(super) fn encode(&self, out: &mut Vec<u8>) {
        put_varint(self.labels.len() as u64, out);
        column::encode(self.labels.iter().map(|label| *label as u64), out);
        put_varint(self.seed, out);
        out.push(self.bits);
        put_varint(self.slots, out);
        put_varint(self.pages.len() as u64, out);
        encode_pages(&self.pages, out);
    }

    /// Decodes the filter of a footer with these labels and this many stripes.
    pub(super) fn decode(bytes: &Bytes, listed: &[LabelEntry], stripes: usize) -> Result<Self, Damage> {
        let mut reader = Reader::new("filter", bytes);
        let count = reader.count("a number of filtered labels", listed.len())?;
        let labels = label_numbers(&Column::take(bytes, &mut reader, count)?, listed)?;
        let seed = reader.varint()?;
        let bits = reader.byte()?;
        let slots = reader.varint()?;
        let count = reader.count("a number of filter pages", MAX_PAGES as usize)?;
        let pages = PageList::take(bytes, &mut reader, count)?;
        reader.end()?;
        let stripes = stripes as u64;
        let fits = slots.checked_mul(stripes.max(count as u64)).is_some();
        ensure(bits <= MAX_BITS && slots > 0 && count > 0 && fits, "its filter has invalid parameters")?;
        let last = listed.last().and_then(|label| label.pages.last());
        let start =
            last.zip(pages.total_bytes()).and_then(|(last, bytes)| Some(last.start + last.bytes.checked_sub(bytes)?));
        let pages = pages.place(&mut start.ok_or(Damage::Structure("its filter is longer than its page"))?)?;
        ensure(pages.iter().all(|page| page.held / 8 <= page.bytes), "a page of its filter is too short")?;
        Ok(Self { labels, seed, bits, slots, stripes, pages })
    }

    /// Whether it has the pairs of a label, given by its number in the footer.
    pub(crate) fn has_label(&self, label: usize) -> bool {
        self.labels.binary_search(&label).is_ok()
    }

    /// The place of a pair, whose value must not be empty.
    pub(crate) fn slot(&self, name: &str, value: &str) -> Slot {
        let hash = xxh3_64_with_seed(value.as_bytes(), xxh3_64_with_seed(name.as_bytes(), self.seed));
        let slot = hash % (self.slots * self.pages.len() as u64);
        Slot { page: (slot / self.slots) as usize, first: slot % self.slots * self.stripes }
    }

    pub(crate) fn page(&self, at: usize) -> Page {
        self.pages[at].page(PageName::Filter(at))
    }

    /// The positions of a page, ascending.
    pub(crate) fn positions(&self, at: usize, page: &[u8]) -> Result<Vec<u64>, Damage> {
        decode_positions(page, self.pages[at].held, self.bits)
    }

    /// The approximate size in memory, without the bytes of its pages.
    pub(super) fn size_bytes(&self) -> usize {
        size_of_val(&*self.labels) + size_of_val(&*self.pages)
    }
}

fn encode_positions(positions: &[u64], bits: u8) -> Vec<u8> {
    let mut out = Vec::new();
    let mut at = 0;
    let mut next = 0;
    for position in positions {
        let skipped = position - next;
        next = position + 1;
        at += skipped >> bits;
        let code = ((skipped & ((1 << bits) - 1)) << 1 | 1) << (at % 8);
        let first_byte = (at / 8) as usize;
        at += 1 + u64::from(bits);
        out.resize(at.div_ceil(8) as usize, 0);
        out[first_byte..].iter_mut().zip(code.to_le_bytes()).for_each(|(byte, more)| *byte |= more);
    }
    out
}

fn decode_positions(page: &[u8], count: u64, bits: u8) -> Result<Vec<u64>, Damage> {
    /// A word that begins inside a byte has at least this many bits of the page.
    const WORD_BITS: u32 = 56;
    let end = 8 * page.len() as u64;
    let word = |at: u64| {
        let rest = page.get((at / 8) as usize..).unwrap_or_default();
        let padded = || std::array::from_fn(|byte| rest.get(byte).copied().unwrap_or_default());
        u64::from_le_bytes(rest.first_chunk().copied().unwrap_or_else(padded)) >> (at % 8)
    };
    let mut positions = Vec::with_capacity(count.min(end) as usize);
    let mut at = 0;
    let mut next = 0u64;
    for _ in 0..count {
        let start = at;
        let mut zeros = WORD_BITS;
        while zeros == WORD_BITS && at < end {
            zeros = word(at).trailing_zeros().min(WORD_BITS);
            at += u64::from(zeros);
        }
        let skipped = (at - start).saturating_mul(1 << bits) | word(at + 1) & ((1 << bits) - 1);
        at += 1 + u64::from(bits);
        ensure(at <= end, "it has fewer positions than the footer says")?;
        let position = next.saturating_add(skipped);
        positions.push(position);
        next = position.saturating_add(1);
    }
    Ok(positions)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn positions_round_trip(positions in prop::collection::btree_set(0u64..20_000, 0..60), bits in 0..=MAX_BITS) {
            let positions = Vec::from_iter(positions);
            let count = positions.len() as u64;
            let page = encode_positions(&positions, bits);
            prop_assert_eq!(decode_positions(&page, count, bits).unwrap(), positions);
            if let Some((_, cut)) = page.split_last() {
                prop_assert!(decode_positions(cut, count, bits).is_err());
            }
        }

        #[test]
        fn arbitrary_bytes_do_not_panic(
            page in prop::collection::vec(any::<u8>(), 0..40),
            count in 0u64..400,
            bits in 0..=MAX_BITS,
        ) {
            let _ = decode_positions(&page, count, bits);
        }
    }
}
