//! The life of a window: it is [cut](crate::cuts), shipped and [dropped](crate::dropping). Also the [rewind](crate::rewind).

use std::collections::BTreeMap;
use std::sync::Arc;

use model::Timestamp;
use proto::entry::{Cut, EarlyDrop, Rewind, Shipped};

use super::Head;
use super::view::HeadView;
use crate::cuts::{close_samples, take_granules};
use crate::dropping::criteria::Dropping;
use crate::dropping::{drop_data, legacy};
use crate::encoding::error::SegmentError;
use crate::encoding::gaps::from_gaps;
use crate::encoding::granule::Granule;
use crate::rewind::{TOLERANCE, rewind_tenant};
use crate::select::cut_contents::CutContents;

impl Head {
    /// The number of the last cut; 0: none yet.
    pub fn last_cut(&self) -> u64 {
        self.cuts.last_cut
    }

    /// The end of the last cut, in ms.
    pub fn cut_end_ms(&self) -> Option<i64> {
        self.cuts.end_ms
    }

    /// The number of the last cut that was shipped; 0: none yet.
    pub fn last_shipped(&self) -> u64 {
        self.cuts.last_shipped
    }

    /// Closes all samples before `end_ms`: the contents of cut number `cut`. Returns false, and changes nothing, if the cut was
    /// made before or is out of order.
    ///
    /// Late samples are included regardless of their time: blocks may overlap.
    pub fn cut(&mut self, cut: u64, end_ms: i64) -> bool {
        self.apply_cut(&Cut { cut, end_ms, shares_granules: true, is_early: false })
    }

    /// Makes the cut of an entry, which may be early, or of an earlier feature level. Returns false, and changes nothing, if the cut was
    /// made before or is out of order.
    ///
    /// An early cut only closes samples. It ends no window, so it forgets nothing, and the regular cut of its window still follows.
    pub fn apply_cut(&mut self, cut: &Cut) -> bool {
        if !self.cuts.is_next(cut) {
            return false;
        }
        let window_ms = self.limits.window_ms;
        let mut tenants = Vec::new();
        for tenant in self.tenants.keys().cloned().collect::<Vec<_>>() {
            self.with_tenant(&tenant, |head, closed| close_samples(&mut head.store, cut, window_ms, closed));
            let head = Arc::make_mut(self.tenants.get_mut(&tenant).expect("it is one of the keys"));
            if !cut.is_early {
                head.pushed_families.expire(Timestamp(cut.end_ms));
            }
            let granules = take_granules(&mut head.store, Timestamp(cut.end_ms));
            if !granules.is_empty() {
                tenants.push((tenant, granules));
            }
        }
        self.granules.seal();
        self.cuts.add(cut, tenants);
        true
    }

    /// Marks a cut as shipped: its blocks are in the bucket, and in the catalog from `catalog_version` on. Drops the data of
    /// shipped cuts that end before `drop_before_ms`. Cuts are shipped in order; repeating a shipped one only drops data.
    pub fn shipped(&mut self, shipped: &Shipped) -> bool {
        if !self.cuts.mark_shipped(shipped.cut) {
            return false;
        }
        if shipped.drop_around_unshipped {
            self.drop_shipped(shipped);
        } else {
            self.drop_as_legacy(shipped);
        }
        true
    }

    /// Accepts records and cuts from the time of the entry on, whatever the head has of later times.
    pub fn rewind(&mut self, rewind: &Rewind) {
        let Rewind { now_ms, shipped_until_ms, last_shipped } = *rewind;
        let window_start_ms = now_ms.saturating_sub(now_ms.rem_euclid(self.limits.window_ms));
        self.cuts.end_ms = self.cuts.end_ms.map(|end_ms| end_ms.min(window_start_ms));
        if last_shipped == self.cuts.last_shipped {
            self.held_from_ms = self.held_from_ms.min(shipped_until_ms.max(window_start_ms));
            self.retained_from_ms = self.retained_from_ms.min(self.held_from_ms);
        }
        // Exemplars in the future would make all others out of order.
        self.exemplars.retain(|_, _, time| time <= Timestamp(now_ms).saturating_add(TOLERANCE));
        for tenant in self.tenants.keys().cloned().collect::<Vec<_>>() {
            self.with_tenant(&tenant, |head, closed| rewind_tenant(head, Timestamp(now_ms), closed));
        }
    }

    /// Drops the shipped data that are beyond the local retention, or that an early drop names.
    fn drop_shipped(&mut self, shipped: &Shipped) {
        // The cut may have had a backlog from before `retained_from_ms`, which is dropped at once.
        let cut_end_ms = if shipped.keep_after_cut { self.cuts.end_ms.unwrap_or(i64::MAX) } else { i64::MAX };
        let end_ms = shipped.drop_before_ms.max(self.retained_from_ms.min(cut_end_ms));
        let mut unshipped: Vec<u64> = self.unshipped_granules().map(|granule| granule.id).collect();
        unshipped.sort_unstable();
        let alive_from_ms =
            if shipped.keep_alive_timed { end_ms.saturating_sub(self.limits.window_ms) } else { i64::MAX };
        let samples_end_ms = shipped.early.as_ref().map_or(end_ms, |early| early.before_ms.max(end_ms));
        let dropping = Dropping {
            samples_end: Timestamp(samples_end_ms),
            end_ms,
            keep_uncut: shipped.keep_uncut,
            alive_from_ms,
            keep_exposed_timed: shipped.keep_exposed_timed,
            unshipped: &unshipped,
            ended: None,
        };
        self.drop_from_tenants(dropping, shipped.early.as_ref());
        self.retained_from_ms = end_ms.max(self.retained_from_ms);
        self.held_from_ms = samples_end_ms.max(self.held_from_ms);
        self.held_version = shipped.catalog_version.max(self.held_version);
    }

    fn drop_as_legacy(&mut self, shipped: &Shipped) {
        let dropping = legacy::before_unshipped(shipped, self.unshipped_granules());
        if dropping.end_ms > self.held_from_ms {
            self.drop_from_tenants(dropping, None);
            self.held_from_ms = dropping.end_ms;
            self.retained_from_ms = dropping.end_ms;
            self.held_version = shipped.catalog_version;
        }
    }

    /// The granules that are in no cut, or in one that is not shipped.
    fn unshipped_granules(&self) -> impl Iterator<Item = &Granule> {
        let in_cuts =
            self.cuts.unshipped.values().flat_map(|cut| cut.tenants.iter().flat_map(|(_, granules)| granules.iter()));
        let uncut = self.tenants.values().flat_map(|tenant| tenant.store.uncut.iter());
        in_cuts.chain(uncut)
    }

    fn drop_from_tenants(&mut self, dropping: Dropping<'_>, early: Option<&EarlyDrop>) {
        // A series that was listed because it had moved away may have come back since.
        let lists = early
            .filter(|early| early.last_move == self.fences.last_handover())
            .into_iter()
            .flat_map(|early| &early.ended);
        let lists: BTreeMap<&str, &[u32]> = lists.map(|list| (list.tenant.as_str(), &list.series[..])).collect();
        for tenant in self.tenants.keys().cloned().collect::<Vec<_>>() {
            let ended = from_gaps(lists.get(tenant.as_str()).copied().unwrap_or_default());
            let head = Arc::make_mut(self.tenants.get_mut(&tenant).expect("it is one of the keys"));
            let series = head.store.index.len();
            drop_data(head, &Dropping { ended: early.is_some().then_some(&ended), ..dropping });
            self.removed_series += series - head.store.index.len();
            head.store.find_oldest();
            head.store.future.forget_before(head.store.oldest.unwrap_or(i64::MAX));
            if head.is_empty() {
                self.tenants.remove(&tenant);
            }
        }
        self.granules.retain_segments(|segment| !dropping.drops_all_of(segment));
    }
}

impl HeadView {
    /// The latest time in ms by which the head judges records and cuts; `None` if it has had neither. Cheap.
    pub fn reached_ms(&self) -> Option<i64> {
        self.0.tenants.values().filter_map(|tenant| tenant.store.newest).chain(self.0.cuts.end_ms).max()
    }

    /// The time in ms before which samples may have been dropped from the head, and the version from which on the catalog has
    /// their blocks.
    pub fn held_from(&self) -> (i64, u64) {
        (self.0.held_from_ms, self.0.held_version)
    }

    /// The time in ms before which data were dropped at the end of their local retention. Early drops do not change it.
    pub fn retained_from_ms(&self) -> i64 {
        self.0.retained_from_ms
    }

    /// The cuts that are not shipped yet, ascending, each with its end in ms.
    pub fn unshipped_cuts(&self) -> impl Iterator<Item = (u64, i64)> {
        self.0.cuts.unshipped.iter().map(|(cut, granules)| (*cut, granules.end_ms))
    }

    /// The number of the last cut, and of the last one that was shipped.
    pub fn last_cuts(&self) -> (u64, u64) {
        (self.0.cuts.last_cut, self.0.cuts.last_shipped)
    }

    /// The end of the last cut, in ms.
    pub fn cut_end_ms(&self) -> Option<i64> {
        self.0.cuts.end_ms
    }

    /// Whether there are open samples that a cut at `end_ms` would close.
    pub fn has_open_before(&self, end_ms: i64) -> bool {
        self.0.tenants.values().any(|tenant| {
            let targets = || tenant.store.targets.iter().flatten();
            let standalone = tenant.store.standalone.iter().filter_map(|standalone| standalone.oldest_open());
            targets().filter_map(|target| target.open_start()).chain(standalone).any(|start| start < end_ms)
                || targets().any(|target| target.has_other_open_before(end_ms))
                || tenant.store.uncut.iter().any(|granule| granule.first < end_ms)
        })
    }

    /// The size of the granules that are in no cut yet, and that a cut at `end_ms` would have.
    pub fn uncut_bytes_before(&self, end_ms: i64) -> usize {
        let uncut = self.0.tenants.values().flat_map(|tenant| tenant.store.uncut.iter());
        let due = uncut.filter(|granule| granule.range().end().as_ms() <= end_ms);
        due.map(|granule| self.0.granules.extent(*granule).0).sum()
    }

    /// Whether there is any granule that ends before `end_ms`.
    pub fn has_closed_before(&self, end_ms: i64) -> bool {
        let ends = |granule: Granule| granule.range().end().as_ms() <= end_ms;
        self.0.tenants.values().any(|tenant| {
            tenant.store.targets.iter().flatten().any(|target| target.all_granules().any(ends))
                || tenant.store.standalone.iter().any(|standalone| standalone.granules().any(ends))
        })
    }

    /// The contents of a cut by tenant; empty if there is no such cut, or if it was shipped.
    ///
    /// # Errors
    /// If the head is inconsistent.
    pub fn cut_contents(&self, cut: u64) -> Result<Vec<CutContents>, SegmentError> {
        let Some(granules) = self.0.cuts.unshipped.get(&cut) else { return Ok(Vec::new()) };
        let contents = granules.tenants.iter().map(|(tenant, own)| {
            let Some(head) = self.0.tenants.get(tenant) else {
                return Err(SegmentError::Damaged(format!("cut {cut} has granules of tenant {tenant}, which is gone")));
            };
            Ok(CutContents::new(tenant.clone(), granules.end_ms, head.clone(), self.0.granules.clone(), own.clone()))
        });
        contents.collect()
    }
}
