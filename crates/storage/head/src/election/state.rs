//! What a shard remembers about the replicas that scrape one target.

use model::{Slot, TargetId};
use proto::entry::Term;
use proto::head;
use ring::{Key, SiteId};

use crate::encoding::error::{SegmentError, damaged};

/// From this feature level on, staleness markers wait for the result of their scrape, and do not measure the interval.
pub(super) const AWAITED_RESULTS: u32 = 10;

/// The scrape interval until it is measured, in ms: the default of Prometheus.
pub(super) const DEFAULT_INTERVAL_MS: i64 = 60_000;

/// How many timestamps of the probe are kept. The interval is their smallest distance, so that one missed scrape has no effect.
pub(super) const PROBE_TIMES: usize = 3;
/// The approximate memory of an election without its terms, and of each of its probes.
const ELECTION_BYTES: usize = 256;

const PROBE_BYTES: usize = 80;

/// The elections of one target.
#[derive(Clone, Debug)]
pub(crate) struct Election {
    /// Past terms, ascending.
    pub(super) past: Vec<Term>,
    pub(super) current: Term,
    /// Only for [`super::legacy`]: the series of the elected replica by which the interval is measured, and its last timestamps.
    pub(super) probe: u64,
    pub(super) probe_times: Vec<i64>,
    pub(super) interval_ms: i64,
    /// Only for [`super::legacy`]: formerly elected replicas that have samples after the current term, with the first and the last time of these.
    pub(super) returned: Vec<Term>,
    /// The probes of the replicas, the most recently used one last.
    pub(super) probes: Vec<head::Probe>,
    /// The times at which failed scrapes are stored, ascending.
    pub(super) failures: Vec<Term>,
    pub(super) last_scrapes: Vec<head::LastScrapes>,
    /// The site and the key that the last claim has named.
    pub(super) site: Option<SiteId>,
    pub(super) key: Option<Slot>,
}

impl Election {
    /// An election with one term.
    pub(super) fn new(current: Term) -> Self {
        Self {
            past: Vec::new(),
            current,
            probe: u64::MAX,
            probe_times: Vec::new(),
            interval_ms: DEFAULT_INTERVAL_MS,
            returned: Vec::new(),
            probes: Vec::new(),
            failures: Vec::new(),
            last_scrapes: Vec::new(),
            site: None,
            key: None,
        }
    }

    pub(crate) fn key(&self, target: TargetId) -> Key {
        Key::of_election(target, self.site, self.key)
    }

    pub(crate) fn size_bytes(&self) -> usize {
        let failure_bytes = size_of_val(&self.failures[..]) + size_of_val(&self.last_scrapes[..]);
        ELECTION_BYTES + size_of_val(&self.past[..]) + self.probes.len() * PROBE_BYTES + failure_bytes
    }

    /// The time of the newest sample that was stored, in ms.
    pub(crate) fn newest_ms(&self) -> i64 {
        self.failures.last().map_or(i64::MIN, |term| term.last_ms).max(self.current.last_ms)
    }

    /// All terms, ascending.
    pub(super) fn terms(&self) -> impl Iterator<Item = Term> {
        self.past.iter().copied().chain([self.current])
    }

    pub(crate) fn to_proto(&self, tenant: &str, target: TargetId) -> head::Election {
        head::Election {
            tenant: tenant.to_owned(),
            target_id: bytes::Bytes::copy_from_slice(&target.0.to_be_bytes()),
            terms: self.terms().collect(),
            probe: self.probe,
            probe_times_ms: self.probe_times.clone(),
            interval_ms: self.interval_ms,
            returned: self.returned.clone(),
            probes: self.probes.clone(),
            failures: self.failures.clone(),
            last_scrapes: self.last_scrapes.clone(),
            site: self.site.map(|site| site.0),
            key: self.key.map(|key| key.0.into()),
        }
    }

    pub(crate) fn from_proto(saved: head::Election) -> Result<(TargetId, Self), SegmentError> {
        let head::Election {
            target_id,
            terms: mut past,
            probe,
            probe_times_ms: probe_times,
            interval_ms,
            returned,
            probes,
            failures,
            last_scrapes,
            site,
            key,
            ..
        } = saved;
        let target = record::decode_target(&target_id, "").map_err(|error| damaged(error.to_string()))?;
        let current = past.pop().ok_or_else(|| damaged("an election has no term"))?;
        let site = site.map(SiteId);
        let key = key.and_then(record::decode_slot);
        let election = Self {
            past,
            current,
            probe,
            probe_times,
            interval_ms,
            returned,
            probes,
            failures,
            last_scrapes,
            site,
            key,
        };
        Ok((target, election))
    }
}

/// Removes all but the last `count` items.
pub(super) fn keep_last<T>(items: &mut Vec<T>, count: usize) {
    items.drain(..items.len().saturating_sub(count));
}
