//! Ends the sums of the scrapers that have left the ring.
//!
//! Their gauges would otherwise count twice for five minutes. The end also fences a scraper that was cut off alone. Such a scraper
//! goes on summing, and marks its rows as made without a lease. A shard discards those rows once it has a row of a later membership
//! version. If a whole site is cut off, no scraper sees another one leave, so all rows are stored.

use std::collections::{BTreeMap, BTreeSet};

use membership::Ownership;
use model::TargetId;

use super::group::Key;

/// The most departed scrapers that are remembered. Each rollout can bring new names.
const MOST_DEPARTED: usize = 64;

/// The scrapers that have left while this one was running.
#[derive(Default)]
pub(super) struct Fences {
    /// The newest membership version that was seen, and its scrapers.
    epoch: u64,
    live: BTreeSet<String>,
    departed: BTreeMap<String, Departed>,
}

struct Departed {
    /// The first membership version without the scraper.
    epoch: u64,
    /// The groups in which its sums are ended.
    ended: BTreeSet<Key>,
}

impl Fences {
    pub(super) fn follow(&mut self, ownership: &Ownership) {
        let epoch = ownership.epoch();
        if epoch <= self.epoch {
            return;
        }
        let live = BTreeSet::from_iter(ownership.live_workers().map(str::to_owned));
        let gone = self.live.difference(&live).map(|name| (name.clone(), Departed { epoch, ended: BTreeSet::new() }));
        self.departed.extend(gone);
        self.departed.retain(|name, _| !live.contains(name));
        let mut epochs = Vec::from_iter(self.departed.values().map(|departed| departed.epoch));
        epochs.sort_unstable();
        let oldest = epochs.iter().nth_back(MOST_DEPARTED - 1).copied().unwrap_or(0);
        self.departed.retain(|_, departed| departed.epoch >= oldest);
        (self.epoch, self.live) = (epoch, live);
    }

    pub(super) fn is_empty(&self) -> bool {
        self.departed.is_empty()
    }

    /// The targets of departed scrapers in a group that are not ended yet, each with the membership version for its end.
    pub(super) fn take_due(&mut self, key: &Key) -> Vec<(TargetId, u64)> {
        let due = |(name, departed): (&String, &mut Departed)| {
            departed.ended.insert(key.clone()).then(|| (key.target_of(name), departed.epoch))
        };
        self.departed.iter_mut().filter_map(due).collect()
    }
}
