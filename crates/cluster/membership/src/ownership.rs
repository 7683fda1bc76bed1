//! The items that a worker owns.

use std::collections::BTreeSet;
use std::sync::Arc;

use model::TargetId;
use ring::ScraperRing;

/// Items change their owner this long after their membership version is settled, in ms. By then both owners know that time.
pub const HANDOVER_DELAY_MS: i64 = 2_000;

/// What to do with an item.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ItemWork {
    /// Work on it: this worker owns it.
    Own,
    /// Go on if this worker works on it. Another one owns it, but may not have begun.
    HandOver,
    /// Stop.
    Stop,
}

/// The items that this worker owns.
#[derive(Clone)]
pub struct Ownership {
    pub(crate) me: Arc<str>,
    /// `None` if this worker owns nothing: it never held a lease, or its clock is wrong.
    pub(crate) ring: Option<ScraperRing>,
    /// The last ring that all workers have applied.
    pub(crate) before: ScraperRing,
    /// All workers with a lease, including leaving ones that are not on the ring.
    pub(crate) live: Arc<BTreeSet<String>>,
    /// Up to this membership version, all moved items are worked on by their new owners.
    pub(crate) settled: u64,
    /// Items that this worker has in place of their owners, which have not discovered them.
    pub(crate) stand_in: Arc<BTreeSet<TargetId>>,
    pub(crate) is_cut_off: bool,
    /// See [`Self::handover_ms`].
    pub(crate) handover_ms: i64,
    /// The last time in which this worker had no lease.
    pub(crate) absence: Option<Absence>,
}

/// A time without a lease, after which a worker can't know whether others have had its items.
#[derive(Clone, Copy)]
pub(crate) struct Absence {
    /// The membership version with which the worker went on.
    pub(crate) epoch: u64,
    /// When the items were handed back, in ms; `None` until a later version is settled.
    pub(crate) handover_ms: Option<i64>,
}

impl Ownership {
    pub(crate) fn nothing(me: &str) -> Self {
        Self {
            me: me.into(),
            ring: None,
            before: ScraperRing::new(0, []),
            live: Arc::default(),
            settled: 0,
            stand_in: Arc::default(),
            is_cut_off: false,
            handover_ms: 0,
            absence: None,
        }
    }

    /// The membership version that this ownership is based on.
    pub fn epoch(&self) -> u64 {
        self.ring.as_ref().map_or(0, ScraperRing::epoch)
    }

    /// Whether this worker may work.
    pub fn is_member(&self) -> bool {
        self.ring.is_some()
    }

    /// Whether this worker is handing all its items over.
    pub fn is_leaving(&self) -> bool {
        self.ring.as_ref().is_some_and(|ring| !ring.members().any(|member| member == &*self.me))
    }

    /// Whether this worker is handing all its items over, and there are other workers to take them.
    pub fn has_successors(&self) -> bool {
        self.is_leaving() && !self.is_cut_off && self.ring.as_ref().is_some_and(|ring| ring.members().next().is_some())
    }

    /// Whether this worker keeps its items without a lease.
    pub fn is_cut_off(&self) -> bool {
        self.is_cut_off
    }

    /// Whether this worker owns an item, or stands in for its owner.
    pub fn owns(&self, item: TargetId) -> bool {
        let is_owner = |ring: &ScraperRing| ring.owner(item) == Some(&*self.me);
        self.ring.as_ref().is_some_and(|ring| is_owner(ring) || self.stand_in.contains(&item))
    }

    /// Whether an item was just taken over from a live worker that may still work on it.
    pub fn has_live_predecessor(&self, item: TargetId) -> bool {
        let before = self.before.owner(item).filter(|owner| *owner != &*self.me);
        let is_member = self.is_member() && !self.stand_in.contains(&item);
        is_member && before.is_some_and(|owner| self.live.contains(owner))
    }

    /// The names of all workers with a lease.
    pub fn live_workers(&self) -> impl Iterator<Item = &str> {
        self.live.iter().map(String::as_str)
    }

    /// The time in ms at which the items that have moved last change their owner. All workers get the same time, so work that
    /// must be done exactly once can end at one owner where it begins at the other.
    pub fn handover_ms(&self) -> i64 {
        self.handover_ms
    }

    /// If other workers may have done this worker's work of a time in ms, because this worker had no lease: the membership version
    /// with which this worker went on.
    pub fn epoch_of_absence(&self, time_ms: i64) -> Option<u64> {
        let absence = self.absence.filter(|it| it.handover_ms.is_none_or(|handover_ms| time_ms < handover_ms));
        if self.is_cut_off { Some(self.epoch()) } else { absence.map(|it| it.epoch) }
    }

    /// What to do with an item. The caller keeps `lost` for it between calls: the membership version in which another worker became
    /// its owner.
    pub fn work(&self, item: TargetId, lost: &mut Option<u64>) -> ItemWork {
        if !self.is_member() {
            return ItemWork::Stop;
        }
        if self.owns(item) {
            *lost = None;
            return ItemWork::Own;
        }
        if self.settled >= *lost.get_or_insert(self.epoch()) { ItemWork::Stop } else { ItemWork::HandOver }
    }

    /// Releases all items.
    pub(crate) fn release_all(&mut self) {
        self.stand_in = Arc::default();
        self.ring = self.ring.as_ref().map(|ring| without(ring, &self.me));
        // The loss of these items is not settled, even if the current membership version is.
        self.settled = self.settled.min(self.epoch().saturating_sub(1));
    }

    /// Records that all workers have applied this membership version. `settled_ms` is the time of that; 0: unknown. Returns
    /// whether the version is new.
    pub(crate) fn settle(&mut self, epoch: u64, settled_ms: i64) -> bool {
        if epoch <= self.settled {
            return false;
        }
        self.settled = epoch;
        self.handover_ms = settled_ms + HANDOVER_DELAY_MS;
        let own_epoch = self.epoch();
        if let Some(absence) = self.absence.as_mut().filter(|it| (it.epoch + 1..=epoch).contains(&own_epoch)) {
            absence.handover_ms.get_or_insert(self.handover_ms);
        }
        if let Some(ring) = self.ring.as_ref().filter(|ring| ring.epoch() <= epoch) {
            self.before = ring.clone();
        }
        true
    }
}

/// The ring without a member.
pub(crate) fn without(ring: &ScraperRing, name: &str) -> ScraperRing {
    ScraperRing::with_released(ring.epoch(), ring.released().iter().filter(|(member, _)| **member != *name).cloned())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ring(epoch: u64, members: &[&str]) -> ScraperRing {
        ScraperRing::new(epoch, members.iter().map(|name| Box::from(*name)))
    }

    #[test]
    fn items_are_taken_over_from_live_and_dead_workers() {
        let before = ring(1, &["a", "c"]);
        let mut ownership = Ownership {
            is_cut_off: false,
            handover_ms: 0,
            absence: None,
            me: "b".into(),
            ring: Some(ring(2, &["a", "b"])),
            before: before.clone(),
            live: Arc::new(["a", "b"].map(str::to_owned).into()),
            settled: 1,
            stand_in: Arc::default(),
        };
        let mut live = 0;
        let mut dead = 0;
        for item in (0..1_000).map(|number| TargetId(number << 64 | number)).filter(|item| ownership.owns(*item)) {
            let was_alive = before.owner(item) == Some("a");
            assert_eq!(ownership.has_live_predecessor(item), was_alive);
            *(if was_alive { &mut live } else { &mut dead }) += 1;
        }
        assert!(live > 50 && dead > 50, "{live} {dead}");
        assert!(!Ownership::nothing("b").has_live_predecessor(TargetId(1)));
        // Once all workers have applied it, no other one has this worker's items.
        assert!(!ownership.settle(1, 0) && ownership.settle(2, 0));
        let mut own = (0..1_000).map(|number| TargetId(number << 64 | number)).filter(|item| ownership.owns(*item));
        assert!(!own.any(|item| ownership.has_live_predecessor(item)));
    }
}
