//! Assigns the series of a part to the slots of its layout.

use std::collections::{HashMap, HashSet};

use foldhash::fast::RandomState;
use model::{Labels, Metadata};
use simd::xxhash::xxh3_64;

use super::{ABSENT, Part};
use crate::definition::Definition;
use crate::row::{all_present, set};

type Family = (Box<str>, Metadata);

/// The series of a part in one result.
#[derive(Clone, Debug, Default)]
pub(crate) struct Placing<'a> {
    /// With the numbers of their samples.
    pub(crate) result: Vec<(&'a Labels, u32)>,
    /// With the indices of their values.
    pub(crate) report: Vec<(&'a Labels, usize)>,
    /// Whether the layout must have no other series, because some may belong to other parts by now.
    pub(crate) is_exact: bool,
    /// Series that were in the last result before a split, and are missing now. The layout has them once more, so that they get a
    /// staleness marker.
    pub(crate) gone: Vec<&'a Labels>,
}

/// How the series of a part differ from those of the last result.
#[derive(Debug)]
pub(crate) struct PartChange<'a> {
    /// The source of each slot, and then of each appended series.
    sources: Vec<u32>,
    appended: Vec<&'a Labels>,
    /// How many series were not in the last result.
    pub(crate) added: u32,
    /// The samples whose series have an earlier one.
    pub(crate) duplicates: Vec<u32>,
    /// One of the series of these samples.
    pub(crate) repeated: Option<&'a Labels>,
}

impl PartChange<'_> {
    pub(crate) fn series_count(&self) -> usize {
        self.sources.iter().filter(|source| **source != ABSENT).count()
    }
}

impl Part {
    pub(crate) fn report_count(&self) -> usize {
        self.report.len()
    }

    /// Assigns a slot to each series. Returns how many of the result's series were not in the last one.
    pub(crate) fn place(&mut self, placing: &Placing<'_>, families: &[Family], has_new_families: bool) -> u32 {
        let Placing { result, report, gone, is_exact } = placing;
        let all = result.iter().map(|(labels, _)| labels).chain(report.iter().map(|(labels, _)| labels)).chain(gone);
        let hashes: Vec<u64> = all.clone().map(|labels| hash_of(labels)).collect();
        let old = self.slots_by_hash();
        let was_there = |hash: &u64| old.get(hash).is_some_and(|slot| self.sources[*slot as usize] != ABSENT);
        let added = hashes[..result.len()].iter().filter(|hash| !was_there(hash)).count();

        // The result may have a series with the labels of a report series.
        let mut seen = HashSet::with_capacity_and_hasher(hashes.len(), RandomState::default());
        let wanted: Vec<(&Labels, u64)> =
            all.copied().zip(hashes.iter().copied()).filter(|(_, hash)| seen.insert(*hash)).collect();
        let appended: Vec<&Labels> =
            wanted.iter().filter(|(_, hash)| !old.contains_key(hash)).map(|(labels, _)| *labels).collect();
        let removed: Vec<u32> =
            (0..).zip(&self.hashes).filter(|(_, hash)| !seen.contains(*hash)).map(|(slot, _)| slot).collect();
        if !self.handshake.has_layout() || !self.can_stay(&removed, &appended) || has_new_families || *is_exact {
            let kept = self.hashes.len() - removed.len();
            if self.handshake.is_known() && kept >= removed.len().max(appended.len()) {
                self.change_layout(&removed, &appended, if has_new_families { families } else { &[] });
            } else {
                let (series, hashes): (Vec<&Labels>, Vec<u64>) = wanted.into_iter().unzip();
                self.handshake.define_layout(Definition::new(&series, families));
                self.sent_exemplars.clear();
                self.hashes = hashes;
            }
        }

        let slots = self.slots_by_hash();
        let mut sources = vec![ABSENT; self.hashes.len()];
        result.iter().zip(&hashes).for_each(|((_, sample), hash)| sources[slots[hash] as usize] = *sample);
        self.report =
            report.iter().zip(&hashes[result.len()..]).map(|((_, index), hash)| (slots[hash], *index)).collect();
        self.set_sources(sources);
        added as u32
    }

    /// The change to a result that has the samples of the last one at the numbers in `moved`, and those of these distinct series.
    pub(crate) fn plan<'a>(&self, moved: &[Option<u32>], series: &[&'a (Labels, u32)]) -> PartChange<'a> {
        let follow = |source: &u32| moved.get(*source as usize).copied().flatten().unwrap_or(ABSENT);
        let mut sources = Vec::with_capacity(self.sources.len() + series.len());
        sources.extend(self.sources.iter().map(follow));
        let mut change = PartChange { sources, appended: Vec::new(), added: 0, duplicates: Vec::new(), repeated: None };
        let positions: HashMap<u64, usize, RandomState> =
            series.iter().map(|(labels, _)| hash_of(labels)).zip(0..).collect();
        let mut slots = vec![None; series.len()];
        for (slot, hash) in self.hashes.iter().enumerate() {
            if let Some(position) = positions.get(hash) {
                slots[*position] = Some(slot);
            }
        }
        for ((labels, sample), slot) in series.iter().copied().zip(slots) {
            change.added += u32::from(slot.is_none_or(|slot| self.sources[slot] == ABSENT));
            if let Some(slot) = slot {
                let other = change.sources[slot];
                change.sources[slot] = other.min(*sample);
                if other != ABSENT {
                    change.duplicates.push(other.max(*sample));
                    change.repeated.get_or_insert(labels);
                }
            } else {
                change.sources.push(*sample);
                change.appended.push(labels);
            }
        }
        change
    }

    /// Makes a planned change. `families` are given if they are new.
    pub(crate) fn change(&mut self, change: PartChange<'_>, families: Option<&[Family]>) {
        let PartChange { mut sources, appended, .. } = change;
        let absent = (0..).zip(&sources).filter(|(_, source)| **source == ABSENT).map(|(slot, _)| slot);
        let removed: Vec<u32> = absent.filter(|slot| self.report.iter().all(|(other, _)| other != slot)).collect();
        if !self.can_stay(&removed, &appended) || families.is_some() {
            self.change_layout(&removed, &appended, families.unwrap_or_default());
            sources = record::without_slots(sources, &removed);
            for (slot, _) in &mut self.report {
                *slot -= removed.partition_point(|other| other < slot) as u32;
            }
        }
        self.set_sources(sources);
    }

    /// Missing series stay in the layout: they may come back, and absent slots cost next to nothing.
    fn can_stay(&self, missing: &[u32], appended: &[&Labels]) -> bool {
        appended.is_empty() && 2 * missing.len() <= self.hashes.len()
    }

    fn change_layout(&mut self, removed: &[u32], appended: &[&Labels], families: &[Family]) {
        self.handshake.change_layout(removed, appended, families);
        self.sent_exemplars.clear();
        self.hashes = record::without_slots(std::mem::take(&mut self.hashes), removed);
        self.hashes.reserve_exact(appended.len());
        self.hashes.extend(appended.iter().map(|labels| hash_of(labels)));
    }

    fn slots_by_hash(&self) -> HashMap<u64, u32, RandomState> {
        self.hashes.iter().copied().zip(0..).collect()
    }

    /// Sets the sample number of each slot.
    fn set_sources(&mut self, sources: Vec<u32>) {
        let all = all_present(sources.len());
        let mut present = all.clone();
        (0..)
            .zip(&sources)
            .filter(|(_, source)| **source == ABSENT)
            .for_each(|(slot, _)| set(&mut present, slot, false));
        self.report.iter().for_each(|(slot, _)| set(&mut present, *slot, true));
        self.present = (present != all).then_some(present);
        self.sources = sources;
    }
}

/// In a part of 8,192 series, one new series in 10¹⁵ has the hash of another.
fn hash_of(labels: &Labels) -> u64 {
    xxh3_64(labels.canonical_bytes())
}
