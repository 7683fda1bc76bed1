//! Cuts windows, and drops shipped data.

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;

use proto::entry::{Cut, Shipped};

use crate::granule::{Closed, Granule, range_of};
use crate::head::{CutGranules, Head, HeadLimits};
use crate::members::NONE;
use crate::segment::Segment;
use crate::tenant::{Owner, Place, TenantHead};

/// How many places of standalone series a cut closes before it combines their granules.
const SHARING_PLACES: u32 = 1024;

/// Decides which data are dropped.
struct Dropping {
    end_ms: i64,
    /// Whether series are kept that have open samples before that time.
    keep_uncut: bool,
    /// Targets with a row from this time on keep the series with timestamps of their own that may need a staleness marker.
    alive_from_ms: i64,
    /// The ids of the granules that are not shipped yet, ascending. They are kept regardless of their time.
    unshipped: Vec<u64>,
}

impl Dropping {
    fn drops(&self, granule: Granule) -> bool {
        granule.range().end().as_ms() <= self.end_ms && self.unshipped.binary_search(&granule.id).is_err()
    }

    fn drops_all_of(&self, segment: &Segment) -> bool {
        let ids = segment.ids();
        let end = range_of(segment.last_ms(), segment.last_ms()).end();
        let next_unshipped = self.unshipped.get(self.unshipped.partition_point(|id| *id < ids.start));
        end.as_ms() <= self.end_ms && next_unshipped.is_none_or(|id| !ids.contains(id))
    }
}

impl Head {
    /// The number of the last cut; 0: none yet.
    pub fn last_cut(&self) -> u64 {
        self.last_cut
    }

    /// The end of the last cut, in ms.
    pub fn cut_end_ms(&self) -> Option<i64> {
        self.cut_end_ms
    }

    /// The number of the last cut that was shipped; 0: none yet.
    pub fn last_shipped(&self) -> u64 {
        self.last_shipped
    }

    /// Closes all samples before `end_ms`: the contents of cut number `cut`. Returns false, and changes nothing, if the cut was
    /// made before or is out of order.
    ///
    /// Late samples are included regardless of their time: blocks may overlap.
    pub fn cut(&mut self, cut: u64, end_ms: i64) -> bool {
        self.apply_cut(&Cut { cut, end_ms, shares_granules: true, is_early: false })
    }

    /// The same for an entry, which may be of an earlier feature level.
    pub fn apply_cut(&mut self, &Cut { cut, end_ms, shares_granules, .. }: &Cut) -> bool {
        if cut != self.last_cut + 1 || self.cut_end_ms.is_some_and(|last| end_ms < last) {
            return false;
        }
        let mut tenants = Vec::new();
        for tenant in self.tenants.keys().cloned().collect::<Vec<_>>() {
            let limits = self.limits;
            self.with_tenant(&tenant, |head, closed| {
                head.close_targets_before(end_ms, &limits, closed);
                for first in (0..head.standalone.len()).step_by(SHARING_PLACES as usize) {
                    if shares_granules {
                        closed.begin_sharing();
                    }
                    head.close_standalone_before(first..first.saturating_add(SHARING_PLACES), end_ms, closed);
                    closed.end_sharing(&mut head.standalone);
                }
            });
            let head = Arc::make_mut(self.tenants.get_mut(&tenant).expect("it is one of the keys"));
            head.pushed_families.expire(end_ms);
            let (granules, later) = std::mem::take(&mut head.uncut)
                .into_iter()
                .partition::<imbl::Vector<_>, _>(|granule| granule.range().end().as_ms() <= end_ms);
            head.uncut = later;
            if !granules.is_empty() {
                tenants.push((tenant, granules));
            }
        }
        self.granules.seal();
        self.cuts.insert(cut, Arc::new(CutGranules { end_ms, tenants }));
        self.last_cut = cut;
        self.cut_end_ms = Some(end_ms);
        true
    }

    /// Marks a cut as shipped: its blocks are in the bucket, and in the catalog from `catalog_version` on. Drops the data of
    /// shipped cuts that end before `drop_before_ms`. Cuts are shipped in order; repeating a shipped one only drops data.
    pub fn shipped(&mut self, shipped: &Shipped) -> bool {
        let Shipped {
            cut,
            catalog_version,
            drop_before_ms,
            keep_uncut,
            drop_around_unshipped,
            keep_after_cut,
            keep_alive_timed,
            ..
        } = *shipped;
        if cut > self.last_shipped + 1 || cut > self.last_cut {
            return false;
        }
        self.cuts.remove(&cut);
        self.last_shipped = self.last_shipped.max(cut);
        if drop_around_unshipped {
            // The cut may have had a backlog from before `held_from_ms`, which is dropped at once.
            let cut_end_ms = self.cut_end_ms.filter(|_| keep_after_cut).unwrap_or(i64::MAX);
            let end_ms = drop_before_ms.max(self.held_from_ms.min(cut_end_ms));
            let mut unshipped: Vec<u64> = self.unshipped_granules().map(|granule| granule.id).collect();
            unshipped.sort_unstable();
            let alive_from_ms = if keep_alive_timed { end_ms.saturating_sub(self.limits.window_ms) } else { i64::MAX };
            self.drop_data(&Dropping { end_ms, keep_uncut, alive_from_ms, unshipped });
            self.held_from_ms = end_ms.max(self.held_from_ms);
            self.held_version = catalog_version.max(self.held_version);
            return true;
        }
        let first_needed = self.unshipped_granules().map(|granule| granule.first).min();
        let end_ms = drop_before_ms.min(first_needed.unwrap_or(i64::MAX));
        if end_ms > self.held_from_ms {
            self.drop_data(&Dropping { end_ms, keep_uncut, alive_from_ms: i64::MAX, unshipped: Vec::new() });
            self.held_from_ms = end_ms;
            self.held_version = catalog_version;
        }
        true
    }

    /// The granules that are in no cut, or in one that is not shipped.
    fn unshipped_granules(&self) -> impl Iterator<Item = &Granule> {
        let in_cuts = self.cuts.values().flat_map(|cut| cut.tenants.iter().flat_map(|(_, granules)| granules.iter()));
        let uncut = self.tenants.values().flat_map(|tenant| tenant.uncut.iter());
        in_cuts.chain(uncut)
    }

    fn drop_data(&mut self, dropping: &Dropping) {
        for tenant in self.tenants.keys().cloned().collect::<Vec<_>>() {
            let head = Arc::make_mut(self.tenants.get_mut(&tenant).expect("it is one of the keys"));
            let series = head.index.len();
            head.drop_data(dropping);
            self.removed_series += series - head.index.len();
            head.find_oldest();
            head.future.forget_before(head.oldest.unwrap_or(i64::MAX));
            if head.is_empty() {
                self.tenants.remove(&tenant);
            }
        }
        self.granules.retain_segments(|segment| !dropping.drops_all_of(segment));
    }
}

impl TenantHead {
    /// Closes the open samples of targets before `end_ms`.
    fn close_targets_before(&mut self, end_ms: i64, limits: &HeadLimits, closed: &mut Closed<'_>) {
        for at in 0..self.targets.len() {
            let Some(place) = self.targets.get(at).and_then(Option::as_ref) else { continue };
            let is_due = place.open_start().is_some_and(|start| start < end_ms);
            let is_silent = place.last_time.is_none_or(|last| last < end_ms - limits.window_ms)
                && (!place.columns.is_empty() || !place.alive_histograms.is_empty());
            if !is_due && !is_silent && !place.has_other_open_before(end_ms) {
                continue;
            }
            let place = self.targets.get_mut(at).and_then(Option::as_mut).expect("it was there just now");
            let target = Arc::make_mut(place);
            let mut store = closed.of(Owner::Target(at as u32));
            if is_due {
                target.close_granule(&mut store);
            }
            target.close_late(end_ms, &mut store);
            target.close_time_groups(end_ms, store);
            if is_silent {
                target.make_dormant();
            }
        }
    }

    /// The same for the standalone series at some places.
    fn close_standalone_before(&mut self, places: Range<u32>, end_ms: i64, closed: &mut Closed<'_>) {
        for at in places {
            let Some(place) = self.standalone.get(at) else { continue };
            let is_due = place.open_start().is_some_and(|start| start < end_ms);
            if !is_due && !place.late().iter().any(|sample| sample.time < end_ms) {
                continue;
            }
            let mut standalone = self.standalone.get_mut(at);
            let mut store = closed.of_standalone(at);
            if is_due {
                standalone.close_granule(&mut store);
            }
            standalone.close_late(end_ms, &mut store);
        }
    }

    /// Drops old granules, and series and targets that are empty then.
    fn drop_data(&mut self, dropping: &Dropping) {
        let end_ms = dropping.end_ms;
        for at in 0..self.standalone.len() {
            self.drop_of_standalone(at, dropping);
        }
        for at in 0..self.targets.len() as u32 {
            self.drop_of_target(at, dropping);
        }
        // After all targets, because another one may have had the last series with a pair.
        for at in 0..self.targets.len() {
            if self.targets[at].as_ref().is_some_and(|target| target.members.has_forgotten_pairs(&self.index)) {
                let target = self.targets.get_mut(at).and_then(Option::as_mut).expect("it was there just now");
                Arc::make_mut(&mut Arc::make_mut(target).members).clear_forgotten_pairs(&self.index);
            }
        }
        self.elections =
            std::mem::take(&mut self.elections).into_iter().filter(|(_, it)| it.newest_ms() >= end_ms).collect();
        let used: BTreeSet<_> = self
            .targets
            .iter()
            .flatten()
            .flat_map(|target| target.layouts.iter().map(|layout| Arc::as_ptr(&layout.families).cast::<()>() as usize))
            .collect();
        self.families = self
            .families
            .iter()
            .filter(|(_, families)| used.contains(&(Arc::as_ptr(families).cast::<()>() as usize)))
            .map(|(hash, families)| (*hash, families.clone()))
            .collect();
    }

    /// Drops the old granules of a standalone series, and the series itself if it was pushed and is empty then.
    fn drop_of_standalone(&mut self, at: u32, dropping: &Dropping) {
        let Dropping { end_ms, keep_uncut, .. } = *dropping;
        if let Some(standalone) = self.standalone.get(at)
            && standalone.granules().any(|granule| dropping.drops(granule))
        {
            let kept: Vec<Granule> = standalone.granules().filter(|granule| !dropping.drops(*granule)).collect();
            self.standalone.get_mut(at).set_granules(&kept);
        }
        let over = self.standalone.get(at).filter(|it| it.is_pushed() && it.is_over(end_ms, keep_uncut));
        let Some(standalone) = over else { return };
        if self.deltas.get(&at).is_some_and(|deltas| deltas.is_in_use(end_ms)) {
            return;
        }
        self.deltas.remove(&at);
        self.index.remove(standalone.id(), standalone.pairs());
        self.pushed.remove(standalone.fingerprint().hash(), at);
        self.free_id(standalone.id());
        self.standalone.remove(at);
        self.free_standalone.push_back(at);
    }

    /// Drops the old granules of a target, its members without samples, and the target if it is empty then.
    fn drop_of_target(&mut self, at: u32, dropping: &Dropping) {
        let end_ms = dropping.end_ms;
        let Some(mut place) = self.targets.get_mut(at as usize).and_then(Option::take) else { return };
        let target = Arc::make_mut(&mut place);
        target.granules.retain(|granule| !dropping.drops(*granule));
        self.drop_of_timed(target, dropping);
        // A granule that is kept has all its series, including those that ended before `end_ms`.
        let first = target.first_time().unwrap_or(i64::MAX);
        let is_over = |member: u32, last| self.future.last_of(target.members.series[member as usize], last) < first;
        let dormant = target.members.dormant.iter();
        let over: Vec<u32> = dormant.filter(|(member, last)| is_over(**member, **last)).map(|(at, _)| *at).collect();
        if !over.is_empty() {
            // Their ids may be reused by series with other start timestamps.
            let gone: BTreeSet<u32> = over.iter().map(|member| target.members.series[*member as usize]).collect();
            target.starts = target.starts.without(&gone);
            let members = Arc::make_mut(&mut target.members);
            for member in &over {
                let series = members.series[*member as usize];
                self.index.remove(series, members.pairs(*member));
                members.remove(*member);
                self.free_id(series);
            }
            // A layout that refers to a removed member has to be defined again before it is used.
            let members = target.members.clone();
            let is_whole =
                |slots: &[u32]| slots.iter().all(|member| *member == NONE || members.series[*member as usize] != NONE);
            target.layouts.retain(|layout| is_whole(&layout.slots));
            if target.members.wants_compaction() {
                self.compact_members(at, target);
            }
        }
        let is_over = target.members.series.iter().all(|series| *series == NONE)
            && target.granules.is_empty()
            && target.last_time.is_none_or(|last| last < end_ms);
        if is_over {
            self.by_target.remove(&(target.id, target.part));
            self.free_targets.push_back(at);
        } else {
            *self.targets.get_mut(at as usize).expect("it was there just now") = Some(place);
        }
    }

    /// Drops the old granules of time groups, and makes members with their own timestamps dormant if they have no samples left.
    fn drop_of_timed(&mut self, target: &mut crate::target::Target, dropping: &Dropping) {
        let Dropping { end_ms, keep_uncut, .. } = *dropping;
        let mut emptied = target.time_groups.drop_data(|granule| dropping.drops(granule), end_ms);
        let over: Vec<(u32, u32)> = target
            .members
            .timed
            .iter()
            .filter(|(_, at)| self.standalone.get(**at).is_none_or(|standalone| standalone.is_over(end_ms, keep_uncut)))
            .map(|(member, at)| (*member, *at))
            .collect();
        for (member, at) in over {
            // While its former group has samples of a member, only its standalone series knows the newest one.
            if target.time_groups.place(member).is_some() && target.time_groups.active_place(member).is_none() {
                continue;
            }
            Arc::make_mut(&mut target.members).timed.remove(&member);
            self.standalone.remove(at);
            self.free_standalone.push_back(at);
            emptied.push(member);
        }
        emptied
            .retain(|member| target.time_groups.place(*member).is_none() && !target.members.timed.contains_key(member));
        // The member may have had values in rows before it had timestamps of its own.
        let last = target.last_time.unwrap_or(i64::MIN);
        for member in emptied {
            if last >= dropping.alive_from_ms && target.alive_timed.contains(member as usize) {
                // The next drop finds the member by its empty standalone series.
                self.timed_place(target, member);
                continue;
            }
            target.alive_timed.remove(member as usize);
            if target.members.columns[member as usize] == NONE && !target.alive_histograms.contains(&member) {
                Arc::make_mut(&mut target.members).dormant.entry(member).or_insert(last);
            }
        }
    }

    /// Closes the gaps that removed members left.
    fn compact_members(&mut self, at: u32, target: &mut crate::target::Target) {
        let moved = Arc::make_mut(&mut target.members).compact();
        let follow = |member: u32| if member == NONE { NONE } else { moved[member as usize] };
        for (member, series) in (0u32..).zip(&target.members.series) {
            self.series.set(*series, Place::Member { target: at, member });
        }
        target.columns.iter_mut().for_each(|member| *member = follow(*member));
        target.alive_histograms = target.alive_histograms.iter().map(|member| follow(*member)).collect();
        target.alive_timed = target.alive_timed.iter().map(|member| follow(member as u32) as usize).collect();
        target.time_groups.renumber(follow);
        for layout in &mut target.layouts {
            let slots = layout.slots.iter().map(|member| follow(*member)).collect();
            Arc::make_mut(layout).slots = slots;
        }
        for row in &mut target.rows {
            if !row.histograms.is_empty() {
                let histograms =
                    row.histograms.iter().map(|(member, value)| (follow(*member), value.clone())).collect();
                Arc::make_mut(row).histograms = histograms;
            }
        }
    }

    fn free_id(&mut self, series: u32) {
        self.series.set(series, Place::Free);
        self.quota.forget(series);
        self.free_series.push_back(series);
    }

    fn is_empty(&self) -> bool {
        self.by_target.is_empty()
            && self.pushed.is_empty()
            && self.index.is_empty()
            && self.uncut.is_empty()
            && self.elections.is_empty()
            && self.pushed_families.size_bytes() == 0
    }
}
