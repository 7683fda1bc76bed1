//! Finds senders that pass for the replicas of an HA pair and are none, as when a second site has copied the label of the first.
//!
//! Replicas send the same series for a target. The series with the lowest hashes are a sample of them that does not depend on how
//! requests divide them.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use model::TenantId;
use parking_lot::Mutex;
use stdx::Instant;

/// The size of the sample of a target.
const SERIES: usize = 16;
/// A series is a sender's own once it has come this often from that one, and never from another. Other receivers get requests, too.
const SIGHTINGS: u32 = 5;
/// At most this many targets are followed at a time, in about 4 MiB, and each for this long.
const TARGETS: usize = 4096;
const ROUND: Duration = Duration::from_secs(600);
/// Senders choose the names of their sites, so metrics have only this many, of this length.
const SHOWN_SITES: usize = 100;
const SITE_CHARS: usize = 100;

#[derive(Default)]
pub(crate) struct Collisions {
    round: Mutex<Round>,
    shown_sites: Mutex<BTreeSet<String>>,
}

#[derive(Default)]
struct Round {
    began: Option<Instant>,
    targets: BTreeMap<(TenantId, u128), BTreeMap<u64, Sighted>>,
}

struct Sighted {
    /// `None` if several have sent the series.
    replica: Option<u64>,
    count: u32,
}

/// What one replica has sent for a target in one request.
pub(crate) struct Sent<H> {
    pub(crate) target: u128,
    pub(crate) replica: u64,
    pub(crate) is_dropped: bool,
    pub(crate) series_hashes: H,
}

impl Collisions {
    /// The name of a site in metrics; empty if they have too many.
    pub(crate) fn shown(&self, site: &str) -> String {
        let name: String = site.chars().take(SITE_CHARS).collect();
        let mut shown = self.shown_sites.lock();
        if shown.len() < SHOWN_SITES {
            shown.insert(name.clone());
        }
        shown.get(&name).cloned().unwrap_or_default()
    }

    /// Returns whether the samples are dropped for those of a sender with other series.
    pub(crate) fn note(&self, tenant: &TenantId, sent: Sent<impl Iterator<Item = u64>>, now: Instant) -> bool {
        let Sent { target, replica, is_dropped, series_hashes } = sent;
        let key = (tenant.clone(), target);
        if !self.round.lock().follows(&key, is_dropped, now) {
            return false;
        }
        let mut lowest = BTreeSet::new();
        for hash in series_hashes {
            if lowest.len() < SERIES
                || lowest.last() > Some(&hash) && !lowest.contains(&hash) && lowest.pop_last().is_some()
            {
                lowest.insert(hash);
            }
        }
        let mut round = self.round.lock();
        let sample = round.targets.entry(key).or_default();
        for hash in lowest {
            let sighted = sample.entry(hash).or_insert(Sighted { replica: Some(replica), count: 0 });
            *sighted = Sighted {
                replica: sighted.replica.filter(|it| *it == replica),
                count: sighted.count.saturating_add(1),
            };
        }
        while sample.len() > SERIES {
            sample.pop_last();
        }
        let owners = || sample.values().filter(|it| it.count >= SIGHTINGS).filter_map(|it| it.replica);
        is_dropped
            && 4 * owners().count() >= sample.len()
            && owners().any(|it| it == replica)
            && owners().any(|it| it != replica)
    }
}

impl Round {
    fn follows(&mut self, key: &(TenantId, u128), is_dropped: bool, now: Instant) -> bool {
        if self.began.is_none_or(|began| now >= began + ROUND) {
            *self = Self { began: Some(now), targets: BTreeMap::new() };
        }
        self.targets.contains_key(key) || is_dropped && self.targets.len() < TARGETS
    }
}

#[cfg(test)]
mod tests {
    use std::ops::Range;

    use simd::xxhash::xxh3_64;

    use super::*;

    /// Whether the second sender collides with the first after ten scrapes.
    fn collides(stored: Range<u64>, dropped: Range<u64>) -> bool {
        let collisions = Collisions::default();
        let send = |replica, series: &Range<u64>| {
            let series_hashes = series.clone().map(|it| xxh3_64(&it.to_le_bytes()));
            let sent = Sent { target: 1, replica, is_dropped: replica == 2, series_hashes };
            collisions.note(&TenantId::default(), sent, stdx::Clock::system().now())
        };
        (0..10).fold(false, |_, _| send(1, &stored) | send(2, &dropped))
    }

    #[test]
    fn senders_collide_if_both_have_series_of_their_own() {
        assert!(collides(0..1, 1..2));
        assert!(collides(0..1000, 800..1800));
        assert!(!collides(0..1000, 0..1000));
        assert!(!collides(0..1000, 5..1005), "a few series have changed");
        assert!(!collides(0..0, 0..1000), "the other replica sends to another receiver");
    }
}
