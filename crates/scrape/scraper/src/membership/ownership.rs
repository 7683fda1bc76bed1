//! The targets that a scraper owns.

use std::collections::BTreeSet;
use std::sync::Arc;

use model::TargetId;
use ring::ScraperRing;

use super::without;

/// The targets that this scraper owns.
#[derive(Clone)]
pub(crate) struct Ownership {
    pub(super) me: Arc<str>,
    /// `None` if this scraper owns nothing: it never held a lease, or its clock is wrong.
    pub(super) ring: Option<ScraperRing>,
    /// The last ring that all scrapers have applied.
    pub(super) before: ScraperRing,
    /// All scrapers with a lease, including leaving ones that are not on the ring.
    pub(super) live: Arc<BTreeSet<String>>,
    /// Up to this membership version, all moved targets are scraped by their new owners.
    pub(super) settled: u64,
    /// Targets that this scraper scrapes in place of their owners, which have not discovered them.
    pub(super) stand_in: Arc<BTreeSet<TargetId>>,
    pub(super) is_cut_off: bool,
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
    pub(crate) fn epoch(&self) -> u64 {
        self.ring.as_ref().map_or(0, ScraperRing::epoch)
    }

    /// The membership version, and the scrapers on the ring; `None` unless this scraper is a member.
    pub(crate) fn members(&self) -> Option<(u64, Vec<String>)> {
        self.ring.as_ref().map(|ring| (ring.epoch(), ring.members().map(str::to_owned).collect()))
    }

    /// Whether this scraper may scrape.
    pub(crate) fn is_member(&self) -> bool {
        self.ring.is_some()
    }

    /// Whether this scraper is handing all its targets over.
    pub(crate) fn is_leaving(&self) -> bool {
        self.ring.as_ref().is_some_and(|ring| !ring.members().any(|member| member == &*self.me))
    }

    /// Whether this scraper keeps its targets without a lease.
    pub(crate) fn is_cut_off(&self) -> bool {
        self.is_cut_off
    }

    pub(crate) fn owns(&self, target: TargetId) -> bool {
        let is_owner = |ring: &ScraperRing| ring.owner(target) == Some(&*self.me);
        self.ring.as_ref().is_some_and(|ring| is_owner(ring) || self.stand_in.contains(&target))
    }

    /// Whether a target was just taken over from a live scraper that may still scrape it.
    pub(crate) fn has_live_predecessor(&self, target: TargetId) -> bool {
        let before = self.before.owner(target).filter(|owner| *owner != &*self.me);
        let is_member = self.is_member() && !self.stand_in.contains(&target);
        is_member && before.is_some_and(|owner| self.live.contains(owner))
    }

    /// Whether all targets that this scraper lost in this membership version are scraped by their new owners.
    pub(crate) fn is_settled(&self, epoch: u64) -> bool {
        self.settled >= epoch
    }

    /// Releases all targets.
    pub(super) fn release_all(&mut self) {
        self.stand_in = Arc::default();
        self.ring = self.ring.as_ref().map(|ring| without(ring, &self.me));
        // The loss of these targets is not settled, even if the current membership version is.
        self.settled = self.settled.min(self.epoch().saturating_sub(1));
    }

    /// Records that all scrapers have applied this membership version. Returns whether that is new.
    pub(super) fn settle(&mut self, epoch: u64) -> bool {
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
