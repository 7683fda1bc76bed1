//! Collects the label values of all stripes, and chooses the hints that fit into a given size.

use std::collections::HashMap;
use std::ops::Range;

use foldhash::fast::FixedState;
use model::METRIC_NAME;

use super::filter::{self, FilterBuilder};
use super::{LabelHints, ListEntry, list};
use crate::error::WriteError;
use crate::footer::PageEntry;
use crate::page::compress;

/// The memory of a label value in addition to its text.
const VALUE_OVERHEAD_BYTES: usize = 40;
/// The most bytes of all lists. They are read with the footer, which should fit into the first read.
const LISTS_BYTES: u64 = 16 << 10;
/// The most bytes of a decompressed list.
const RAW_LIST_BYTES: usize = 256 << 10;
/// The most bytes that the entry of a list takes.
const LIST_ENTRY_BYTES: u64 = 10;
/// The most bytes of the filter.
const FILTER_BYTES: u64 = 16 << 20;
/// With fewer bits the filter excludes too few stripes to be worth a request.
const LEAST_BITS: u8 = 4;
/// With this many bits, one of 1,024 stripes is read in vain.
const MOST_BITS: u8 = 10;

/// The values of one label, and the stripes that have them.
#[derive(Default)]
pub(crate) struct Occurrences {
    /// The values, numbered by first use.
    ids: HashMap<Box<str>, u32, FixedState>,
    /// The number of a value, and a stripe that has it.
    entries: Vec<(u32, u32)>,
    /// The number of stripes that have the label.
    stripes: u64,
    /// The stripes in which all series have the label, ascending.
    complete: Vec<u32>,
}

impl Occurrences {
    /// Adds the distinct values of the next stripe that has the label, the empty one if a series lacks it. Returns the bytes of
    /// memory that this takes.
    pub(crate) fn add(&mut self, stripe: u32, values: &[&str]) -> usize {
        let mut bytes = values.len() * size_of::<(u32, u32)>();
        for value in values.iter().filter(|value| !value.is_empty()) {
            let id = self.ids.get(*value).copied().unwrap_or_else(|| {
                let id = self.ids.len() as u32;
                self.ids.insert((*value).into(), id);
                bytes += value.len() + VALUE_OVERHEAD_BYTES;
                id
            });
            self.entries.push((id, stripe));
        }
        self.stripes += 1;
        if !values.contains(&"") {
            self.complete.push(stripe);
        }
        bytes
    }
}

/// The occurrences of a label in the order of its values.
struct Label<'a> {
    name: &'a str,
    values: Vec<&'a str>,
    /// The place of a value in `values`, and a stripe that has it; ascending.
    entries: &'a [(u32, u32)],
    stripes: u64,
    complete: &'a [u32],
}

/// Builds the hints of a block.
pub(crate) struct HintsBuilder<'a> {
    /// All labels, in the order of the footer.
    labels: Vec<Label<'a>>,
    stripes: u32,
}

/// The hints of a block, and the values page that must follow those of its last label.
pub(crate) struct Built {
    pub(crate) hints: LabelHints,
    pub(crate) filter_page: Option<(Vec<u8>, PageEntry)>,
}

impl<'a> HintsBuilder<'a> {
    pub(crate) fn new(stripes: u32) -> Self {
        Self { labels: Vec::new(), stripes }
    }

    /// Adds the next label of the footer, and returns its values, ascending.
    pub(crate) fn add(&mut self, name: &'a str, occurrences: &'a mut Occurrences) -> &[&'a str] {
        let Occurrences { ids, entries, stripes, complete } = occurrences;
        let mut values: Vec<(&str, u32)> = ids.iter().map(|(value, id)| (&**value, *id)).collect();
        values.sort_unstable();
        let mut places = vec![0; values.len()];
        values.iter().zip(0..).for_each(|((_, id), place)| places[*id as usize] = place);
        entries.iter_mut().for_each(|(id, _)| *id = places[*id as usize]);
        entries.sort_unstable();
        let values = values.into_iter().map(|(value, _)| value).collect();
        self.labels.push(Label { name, values, entries, stripes: *stripes, complete });
        &self.labels[self.labels.len() - 1].values
    }

    /// The hints that fit into `room_bytes`. `start` is the offset of the next values page.
    ///
    /// Blocks with the same series should have different seeds, so that a query does not read in vain in all of them.
    pub(crate) fn finish(self, room_bytes: u64, start: u64, seed: u64) -> Result<Built, WriteError> {
        // The only index page of a block is hardly more work than its hints.
        if self.stripes < 2 {
            return Ok(Built { hints: LabelHints::default(), filter_page: None });
        }
        let mut hints = LabelHints { lists: self.lists(LISTS_BYTES.min(room_bytes / 2))?, filter: None };
        let room_bytes = room_bytes.saturating_sub(hints.encode().len() as u64).min(FILTER_BYTES);
        let Some(filter) = self.filter(&hints, room_bytes, seed) else { return Ok(Built { hints, filter_page: None }) };
        let (filter, bytes, entry) = filter.finish(start)?;
        hints.filter = Some(filter);
        Ok(Built { hints, filter_page: Some((bytes, entry)) })
    }

    /// The labels that may get hints, with their numbers. The footer has the metric names of each stripe already.
    fn candidates(&self) -> impl Iterator<Item = (usize, &Label<'a>)> {
        self.labels.iter().enumerate().filter(|(_, label)| label.name != METRIC_NAME)
    }

    /// The lists that take the fewest bytes for each stripe with their label. That of a site is in nearly all stripes.
    fn lists(&self, mut room_bytes: u64) -> Result<Vec<ListEntry>, WriteError> {
        let mut lists = Vec::new();
        for (number, label) in self.candidates() {
            if let Some(raw) = label.list(self.stripes) {
                let bytes = compress("list of hints", &raw)?.into();
                lists.push(ListEntry { label: number, raw: raw.len() as u64, bytes });
            }
        }
        let cost = |list: &ListEntry| list.bytes.len() as u64 + LIST_ENTRY_BYTES;
        let cost_per_stripe = |list: &ListEntry| cost(list) as f64 / self.labels[list.label].stripes as f64;
        lists.sort_by(|a, b| cost_per_stripe(a).total_cmp(&cost_per_stripe(b)));
        lists.retain(|list| room_bytes.checked_sub(cost(list)).inspect(|left| room_bytes = *left).is_some());
        lists.sort_by_key(|list| list.label);
        Ok(lists)
    }

    /// A filter of the labels without a list, as precise as the room allows. If not all fit, those with little text go first:
    /// queries name sites and pods more often than long ids.
    fn filter(&self, hints: &LabelHints, room_bytes: u64, seed: u64) -> Option<FilterBuilder> {
        let mut chosen: Vec<_> = self.candidates().filter(|(number, _)| hints.list_of(*number).is_none()).collect();
        chosen.sort_by_cached_key(|(_, label)| label.values.iter().map(|value| value.len()).sum::<usize>());
        // With these bits, most lookups among all stripes of the block read none in vain.
        let enough_bits = (self.stripes.ilog2() as u8 + 2).clamp(LEAST_BITS, MOST_BITS);
        let mut entries = 0;
        chosen.retain(|(_, label)| {
            let more = entries + label.entries.len() as u64;
            // Only a label that is most of the filter may make it less precise than that.
            let bits = if more >= 4 * entries { LEAST_BITS } else { enough_bits };
            let fits = filter::most_bytes(more, bits) <= room_bytes;
            entries = if fits { more } else { entries };
            fits
        });
        let fits = |bits: &u8| entries > 0 && filter::most_bytes(entries, *bits) <= room_bytes;
        let bits = (LEAST_BITS..=MOST_BITS).rev().find(fits)?;
        chosen.sort_by_key(|(number, _)| *number);
        let numbers = chosen.iter().map(|(number, _)| *number).collect();
        let mut filter = FilterBuilder::new(numbers, entries, self.stripes, bits, seed);
        for (_, label) in chosen {
            label.stripes_of_values().for_each(|(value, stripes)| filter.add(label.name, value, stripes));
        }
        Some(filter)
    }
}

impl Label<'_> {
    fn stripes_of_values(&self) -> impl Iterator<Item = (&str, impl Iterator<Item = u32>)> {
        let of_values = self.entries.chunk_by(|a, b| a.0 == b.0);
        self.values.iter().zip(of_values).map(|(value, entries)| (*value, entries.iter().map(|(_, stripe)| *stripe)))
    }

    /// Its uncompressed list in a block with this many stripes, unless that is too large.
    fn list(&self, stripes: u32) -> Option<Vec<u8>> {
        if self.values.len() >= list::MAX_VALUES {
            return None;
        }
        // The gaps between the complete stripes. A visit of each stripe for each label name would take quadratic time.
        let starts = [0].into_iter().chain(self.complete.iter().map(|stripe| stripe + 1));
        let ends = self.complete.iter().copied().chain([stripes]);
        let lacking = starts.zip(ends).map(|(start, end)| start..end).filter(|gap| !gap.is_empty());
        let mut values = vec![("", lacking.collect::<Vec<_>>())];
        values.extend(self.stripes_of_values().map(|(value, stripes)| (value, runs(stripes))));
        let run_count: usize = values.iter().map(|(_, runs)| runs.len()).sum();
        (run_count <= list::MAX_RUNS).then(|| list::encode(&values)).filter(|raw| raw.len() <= RAW_LIST_BYTES)
    }
}

/// The ranges of consecutive numbers among some ascending ones.
fn runs(numbers: impl Iterator<Item = u32>) -> Vec<Range<u32>> {
    let mut runs: Vec<Range<u32>> = Vec::new();
    for number in numbers {
        match runs.last_mut() {
            Some(last) if last.end == number => last.end += 1,
            _ => runs.push(number..number + 1),
        }
    }
    runs
}
