//! The items that a worker owns.

use std::collections::BTreeSet;
use std::sync::Arc;

use model::TargetId;
use ring::ScraperRing;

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

    /// Records that all workers have applied this membership version. Returns whether that is new.
    pub(crate) fn settle(&mut self, epoch: u64) -> bool {
        if epoch <= self.settled {
            return false;
        }
        self.settled = epoch;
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
        assert!(!ownership.settle(1) && ownership.settle(2));
        let mut own = (0..1_000).map(|number| TargetId(number << 64 | number)).filter(|item| ownership.owns(*item));
        assert!(!own.any(|item| ownership.has_live_predecessor(item)));
    }
}
