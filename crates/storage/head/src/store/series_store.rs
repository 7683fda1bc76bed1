//! The series of one tenant in a shard.

use std::sync::Arc;

use capacity::SampleShape;
use imbl::OrdMap;
use index::{Additions, IdsByHash, Index, PairId, Postings, RoaringBitmap};
use model::{Labels, LabelsRef, Matcher, TargetId};
use record::{Fingerprint, ScrapeRow, StartUse};
use stdx::PagedVec;

use super::charges::{Charges, shape_of_labels};
use super::future::FutureSamples;
use super::layout::Families;
use super::members::NONE;
use super::memory::MemoryUse;
use super::places::{Place, Places};
use super::standalone::{StandaloneSeries, StandaloneTable};
use super::target::Target;
use super::time_group::TimeGroup;
use super::time_rules::{Appended, TimeRules};
use super::writes::Writes;
use crate::encoding::granule::Granule;
use crate::encoding::granules::{Closed, Granules};
use crate::encoding::sample::Timed;

/// The series, targets and samples of one tenant in one shard.
///
/// A series has an *id*, by which the index and the encoded samples name it. Targets and standalone series each have a *place* in
/// their table. Free ids and places are reused in a fixed order, so that they are equal on all replicas.
#[derive(Clone, Debug, Default)]
pub(crate) struct SeriesStore {
    pub(crate) index: Index,
    /// Where the data of each series are, by id.
    pub(crate) places: Places,
    pub(crate) free_series: imbl::Vector<u32>,
    pub(crate) targets: PagedVec<Option<Arc<Target>>>,
    pub(crate) free_targets: imbl::Vector<u32>,
    /// The place of each part of a target.
    pub(crate) by_target: OrdMap<(TargetId, u32), u32>,
    pub(crate) standalone: StandaloneTable,
    pub(crate) free_standalone: imbl::Vector<u32>,
    /// The places of pushed series by their fingerprints.
    pub(crate) pushed: IdsByHash,
    /// The distinct metadata of scraped metric families, by hash.
    pub(crate) families: OrdMap<u64, Families>,
    /// The newest time of any sample but those in `future`, in ms.
    pub(crate) newest: Option<i64>,
    /// The oldest time of any sample, in ms. It is not saved, so only reads may depend on it.
    pub(crate) oldest: Option<i64>,
    /// Granules that are in no cut yet, in the order in which they were closed.
    pub(crate) uncut: imbl::Vector<Granule>,
    pub(crate) future: FutureSamples,
    pub(crate) writes: Writes,
    pub(crate) charges: Charges,
}

impl SeriesStore {
    /// The labels of the pushed series at a place.
    pub(crate) fn labels_of_pushed(&self, at: u32) -> Labels {
        labels_of(&self.index, self.standalone.get(at).into_iter().flat_map(|series| series.pairs()))
    }

    /// The labels of a slot of a stored row; `None` if there is no such slot, or its series was refused.
    pub(crate) fn labels_of_slot(&self, row: &ScrapeRow<'_>, slot: u32) -> Option<Labels> {
        let at = self.by_target.get(&(row.target, row.part))?;
        let target = self.targets[*at as usize].as_ref()?;
        let layout = target.layouts.iter().find(|layout| layout.hash == row.layout)?;
        let member = layout.slots.get(slot as usize).copied().filter(|member| *member != NONE)?;
        Some(target.members.labels(member, &self.index))
    }

    /// The place of the pushed series with a fingerprint.
    pub(crate) fn find_pushed(&self, fingerprint: Fingerprint) -> Option<u32> {
        self.pushed.candidates(fingerprint.hash()).find(|at| self.has_fingerprint_at(fingerprint, *at))
    }

    /// The place of the pushed series for each fingerprint. Waits less for memory than [`Self::find_pushed`] in a loop.
    pub(crate) fn find_all_pushed(&self, fingerprints: &[Fingerprint]) -> Vec<Option<u32>> {
        let mut found = Vec::with_capacity(fingerprints.len());
        let mut last = None::<u32>;
        for some in fingerprints.chunks(32) {
            let mut is_prefetched = false;
            for (position, fingerprint) in some.iter().enumerate() {
                // Senders usually repeat the order in which series were added.
                last =
                    last.map(|at| at + 1).filter(|next| self.has_fingerprint_at(*fingerprint, *next)).or_else(|| {
                        if !std::mem::replace(&mut is_prefetched, true) {
                            self.pushed.prefetch(some[position..].iter().map(|other| other.hash()));
                        }
                        self.find_pushed(*fingerprint)
                    });
                found.push(last);
            }
        }
        found
    }

    fn has_fingerprint_at(&self, fingerprint: Fingerprint, at: u32) -> bool {
        self.standalone.get(at).is_some_and(|series| series.fingerprint() == fingerprint)
    }

    /// Adds a pushed series without samples, and returns its place. The index finds the series once `additions` is finished.
    pub(crate) fn add_pushed<'a>(
        &mut self,
        labels: LabelsRef<'a>,
        fingerprint: Fingerprint,
        additions: &mut Additions<'a>,
    ) -> u32 {
        let at = self.standalone_place();
        let series = self.new_series(Place::Standalone(at));
        let text_bytes = self.index.text_bytes();
        let pairs = additions.add(&mut self.index, series, labels);
        self.charges.add(series, shape_of_labels(pairs.len(), self.index.text_bytes() - text_bytes));
        self.standalone.insert(at, series, pairs, fingerprint);
        self.pushed.insert(fingerprint.hash(), at);
        at
    }

    /// Appends a sample to the pushed series at a place. As `start_use` says, the start timestamp of the sample is kept, becomes a
    /// sample with the value 0, or both.
    #[inline]
    pub(crate) fn append_with_start(
        &mut self,
        at: u32,
        mut sample: Timed,
        start_use: StartUse,
        rules: &TimeRules,
        closed: &mut Closed<'_>,
    ) -> Appended {
        if start_use != StartUse::Keep && sample.start != 0 {
            let last = self.standalone.get(at).and_then(|series| series.last()).map(|last| last.time);
            if let Some(zero) = rules.zero_at_start(&sample, last) {
                // The sender has not sent the zero, so its outcome is not reported.
                self.append_timed(at, zero, rules, closed);
            }
        }
        if start_use == StartUse::Zero {
            sample.start = 0;
        }
        self.append_timed(at, sample, rules, closed)
    }

    /// Appends a sample to a standalone series.
    pub(crate) fn append_timed(
        &mut self,
        at: u32,
        sample: Timed,
        rules: &TimeRules,
        closed: &mut Closed<'_>,
    ) -> Appended {
        let bounds = rules.bounds(self.newest);
        let (time, shape) = (sample.time, sample.shape());
        // Most samples are floats of series that have only floats, and need no look at the charges.
        let has_large_samples = self.standalone.get(at).is_some_and(|it| it.unpacked_samples().next().is_some());
        let may_change_charge = (has_large_samples || shape != SampleShape::Float) && !sample.value.is_stale();
        let mut series = self.standalone.get_mut(at);
        let appended = series.append(sample, &bounds, &mut closed.for_standalone(at));
        if appended == Appended::Stored {
            if may_change_charge {
                self.charges.note_sample(series.id(), shape);
            }
            self.note_stored(time);
        }
        appended
    }

    /// Updates the times of the tenant after a sample was stored.
    pub(crate) fn note_stored(&mut self, time: i64) {
        self.writes.note(time);
        self.newest = self.newest.max(Some(time));
        self.oldest = Some(self.oldest.map_or(time, |oldest| oldest.min(time)));
    }

    /// The newest sample of a member with a timestamp of its own.
    pub(crate) fn last_timed(&self, target: &Target, member: u32) -> Option<Timed> {
        target.time_groups.last_of(member).or_else(|| self.standalone.get(*target.members.timed.get(&member)?)?.last())
    }

    /// Lets a member of a time group go on as a standalone series.
    pub(crate) fn leave_group(&mut self, target: &mut Target, member: u32) {
        if let Some(last) = target.time_groups.leave(member) {
            let at = self.timed_place(target, member);
            self.standalone.get_mut(at).advance_to(last);
        }
    }

    /// The newest time of any sample, in ms.
    pub(crate) fn newest_sample_ms(&self) -> Option<i64> {
        self.newest.max(self.future.newest_ms())
    }

    /// Finds the oldest sample, after data were loaded or dropped.
    pub(crate) fn find_oldest(&mut self) {
        let targets =
            self.targets.iter().flatten().flat_map(|target| {
                target.time_groups.iter().filter_map(TimeGroup::first_time).chain(target.first_time())
            });
        let standalone = self
            .standalone
            .iter()
            .flat_map(|series| series.granules().map(|granule| granule.first).chain(series.oldest_open()));
        self.oldest = targets.chain(standalone).min();
    }

    /// The number of chunks: one for each series of a granule, and one for each series with open samples.
    pub(crate) fn chunk_count(&self, granules: &Granules) -> u64 {
        let targets = self.targets.iter().flatten().map(|target| {
            let open = target.open_start().map_or(0, |_| target.columns.len() + target.alive_histograms.len());
            let groups = target.time_groups.iter().filter(|group| group.open_start().is_some());
            let open = open + groups.map(TimeGroup::active_count).sum::<usize>();
            target.all_granules().map(|granule| u64::from(granules.extent(granule).1)).sum::<u64>() + open as u64
        });
        let standalone = self
            .standalone
            .iter()
            .map(|series| series.granule_count() as u64 + u64::from(series.oldest_open().is_some()));
        targets.chain(standalone).sum()
    }

    /// Gives an id to a new series.
    pub(crate) fn new_series(&mut self, place: Place) -> u32 {
        match self.free_series.pop_front() {
            Some(series) => {
                self.places.set(series, place);
                series
            }
            None => self.places.push(place),
        }
    }

    /// Adds a series as a member of the target at `at`. It shares the labels `common` with others of its scrape.
    pub(crate) fn new_member(&mut self, target: &mut Target, at: u32, common: &Labels, own: &Labels) -> u32 {
        let text_bytes = self.index.text_bytes();
        let index = &mut self.index;
        let mut intern =
            |labels: &Labels| -> Vec<PairId> { labels.iter().map(|(name, value)| index.intern(name, value)).collect() };
        let common = intern(common);
        let own = intern(own);
        let member = target.members.len() as u32;
        let series = self.new_series(Place::Member { target: at, member });
        self.index.add(series, common.iter().chain(&own).copied());
        self.charges.add(series, shape_of_labels(common.len() + own.len(), self.index.text_bytes() - text_bytes));
        let members = Arc::make_mut(&mut target.members);
        members.push(series, &common, &own);
        members.dormant.insert(member, i64::MIN);
        member
    }

    /// The place of the standalone series for a member with its own timestamps, which is added if there is none.
    pub(crate) fn timed_place(&mut self, target: &mut Target, member: u32) -> u32 {
        if let Some(at) = target.members.timed.get(&member) {
            return *at;
        }
        let at = self.standalone_place();
        self.standalone.insert(at, target.members.series[member as usize], &[], Fingerprint::default());
        let members = Arc::make_mut(&mut target.members);
        members.timed.insert(member, at);
        members.dormant.remove(&member);
        at
    }

    /// Takes a free place for a target.
    pub(crate) fn target_place(&mut self) -> u32 {
        self.free_targets.pop_front().unwrap_or_else(|| {
            self.targets.push(None);
            self.targets.len() as u32 - 1
        })
    }

    fn standalone_place(&mut self) -> u32 {
        self.free_standalone.pop_front().unwrap_or_else(|| self.standalone.add_place())
    }

    /// The copy of some metadata that all layouts with these metadata share.
    pub(crate) fn families(&mut self, all_families: &[(Box<str>, model::Metadata)]) -> Families {
        let mut hash = simd::xxhash::Xxh3_64::new();
        for (name, metadata) in all_families {
            for field in [name, metadata.metric_type.as_str(), &metadata.help, &metadata.unit] {
                hash.update(&(field.len() as u64).to_le_bytes());
                hash.update(field.as_bytes());
            }
        }
        let hash = hash.digest();
        if let Some(known) = self.families.get(&hash).filter(|known| ***known == *all_families) {
            return known.clone();
        }
        let families: Families = all_families.into();
        self.families.insert(hash, families.clone());
        families
    }

    /// The series that pass all matchers.
    pub(crate) fn matching(&self, matchers: &[Matcher]) -> RoaringBitmap {
        self.index.select(matchers, |series, name| self.label_value(series, name))
    }

    /// Adds the label pairs of a series to a list, in no order.
    pub(crate) fn add_pairs(&self, series: u32, pairs: &mut Vec<PairId>) {
        match self.places.get(series) {
            Some(Place::Member { target, member }) => {
                if let Some(target) = &self.targets[target as usize] {
                    pairs.extend(target.members.pairs(member));
                }
            }
            Some(Place::Standalone(at)) => {
                pairs.extend(self.standalone.get(at).into_iter().flat_map(StandaloneSeries::pairs))
            }
            Some(Place::Free) | None => {}
        }
    }

    /// The value that a series has for a label.
    pub(crate) fn label_value(&self, series: u32, name: &str) -> Option<&str> {
        let find = |pairs: &mut dyn Iterator<Item = index::PairId>| {
            pairs.map(|id| self.index.pair(id)).find(|pair| *pair.name == *name).map(|pair| &*pair.value)
        };
        match self.places.get(series)? {
            Place::Member { target, member } => {
                find(&mut self.targets[target as usize].as_ref()?.members.pairs(member))
            }
            Place::Standalone(at) => find(&mut self.standalone.get(at)?.pairs()),
            Place::Free => None,
        }
    }

    /// The values of a label with their series.
    pub(crate) fn postings_of(&self, label: &str) -> impl Iterator<Item = (&str, &Postings)> {
        self.index.labels().find(|(name, _)| *name == label).into_iter().flat_map(|(_, values)| values)
    }

    /// Adds the memory that the series and their open samples take.
    pub(crate) fn add_memory(&self, used: &mut MemoryUse) {
        used.postings += self.index.postings_bytes();
        used.label_texts += self.index.text_bytes();
        used.series += self.places.size_bytes() + self.pushed.size_bytes();
        used.granule_lists += self.uncut.len() * size_of::<Granule>();
        self.targets.iter().flatten().for_each(|target| target.add_memory(used));
        self.standalone.add_memory(used);
    }
}

/// The labels of these pairs.
pub(crate) fn labels_of(index: &Index, pairs: impl Iterator<Item = PairId>) -> Labels {
    let mut pairs: Vec<_> = pairs.map(|id| index.pair(id)).map(|pair| (&*pair.name, &*pair.value)).collect();
    pairs.sort_unstable();
    Labels::from_sorted(pairs)
}
