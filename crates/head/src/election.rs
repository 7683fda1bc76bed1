//! Elects the replica of an HA pair whose samples are stored for a target.
//!
//! Only the timestamps of samples decide, so that a repeated or late request is judged by the time at which it was scraped.

use model::{TargetId, TenantId};
use proto::entry::{Claim, Term};
use proto::head;
use ring::TenantSlots;

use crate::head::Head;
use crate::segment::SegmentError;
use crate::slot_export::damaged;

/// The scrape interval until it is measured, in ms: the default of Prometheus.
const DEFAULT_INTERVAL_MS: i64 = 60_000;
/// How many scrapes the elected replica misses before another one is elected.
const MISSED_INTERVALS: i64 = 2;
/// How many terms are kept, for late requests of replicas that were elected before.
const TERMS: usize = 8;
/// How many timestamps of the probe are kept. The interval is their smallest distance, so that one missed scrape has no effect.
const PROBE_TIMES: usize = 3;

/// The elections of one target.
#[derive(Clone, Debug)]
pub(crate) struct Election {
    /// Past terms, ascending.
    past: Vec<Term>,
    current: Term,
    /// The series of the elected replica by which the interval is measured, and its last timestamps.
    probe: u64,
    probe_times: Vec<i64>,
    interval_ms: i64,
}

impl Head {
    /// Handles the claim of a replica for a target. Returns the terms of that replica; `None` if the target belongs to another head.
    pub fn claim(
        &mut self,
        tenant: &TenantId,
        slots: TenantSlots,
        target: TargetId,
        claim: &Claim,
    ) -> Option<Vec<Term>> {
        if !self.admit(tenant, slots, std::iter::once(ring::slot_of_target(target, 0))) {
            return None;
        }
        Some(self.with_tenant(tenant, |head, _| {
            head.elections.entry(target).or_insert_with(|| Election::new(claim)).claim(claim)
        }))
    }
}

impl Election {
    fn new(claim: &Claim) -> Self {
        let current = Term { replica: claim.replica, first_ms: i64::MIN, last_ms: claim.newest_ms };
        Self { past: Vec::new(), current, probe: u64::MAX, probe_times: Vec::new(), interval_ms: DEFAULT_INTERVAL_MS }
    }

    /// The time of the newest sample of the elected replica, in ms.
    pub(crate) fn newest_ms(&self) -> i64 {
        self.current.last_ms
    }

    fn claim(&mut self, claim: &Claim) -> Vec<Term> {
        let ahead_ms = claim.newest_ms.saturating_sub(self.current.last_ms);
        if claim.replica != self.current.replica && ahead_ms > self.interval_ms.saturating_mul(MISSED_INTERVALS) {
            // No interval has samples of both replicas.
            let first_ms = self.current.last_ms.saturating_add(self.interval_ms);
            let term = Term { replica: claim.replica, first_ms, last_ms: claim.newest_ms };
            self.past.push(std::mem::replace(&mut self.current, term));
            keep_last(&mut self.past, TERMS);
            (self.probe, self.probe_times) = (u64::MAX, Vec::new());
        }
        if claim.replica == self.current.replica {
            self.current.last_ms = self.current.last_ms.max(claim.newest_ms);
            self.measure(claim);
        }
        self.terms().filter(|term| term.replica == claim.replica).collect()
    }

    fn measure(&mut self, claim: &Claim) {
        if claim.probe > self.probe {
            return;
        }
        if claim.probe < self.probe {
            (self.probe, self.probe_times) = (claim.probe, Vec::new());
        }
        for time in &claim.probe_times_ms {
            if self.probe_times.last().is_none_or(|last| last < time) {
                self.probe_times.push(*time);
                keep_last(&mut self.probe_times, PROBE_TIMES);
            }
        }
        let distances = self.probe_times.windows(2).map(|pair| pair[1].saturating_sub(pair[0]));
        self.interval_ms = distances.min().unwrap_or(self.interval_ms);
    }

    fn terms(&self) -> impl Iterator<Item = Term> {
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
        }
    }

    pub(crate) fn from_proto(saved: head::Election) -> Result<(TargetId, Self), SegmentError> {
        let head::Election { target_id, terms: mut past, probe, probe_times_ms: probe_times, interval_ms, .. } = saved;
        let target = record::decode_target(&target_id, "").map_err(damaged)?;
        let current = past.pop().ok_or_else(|| damaged("an election has no term"))?;
        Ok((target, Self { past, current, probe, probe_times, interval_ms }))
    }
}

fn keep_last<T>(items: &mut Vec<T>, count: usize) {
    items.drain(..items.len().saturating_sub(count));
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Which of these scrapes, each with its replica and its time in seconds, are stored.
    fn stored(scrapes: &[(u64, i64)]) -> Vec<(u64, i64)> {
        let mut election = None;
        let is_stored = |(replica, second): &(u64, i64)| {
            let time = second * 1000;
            let claim = Claim { replica: *replica, newest_ms: time, probe_times_ms: vec![time], ..Claim::default() };
            let terms = election.get_or_insert_with(|| Election::new(&claim)).claim(&claim);
            terms.iter().any(|term| (term.first_ms..=term.last_ms).contains(&time))
        };
        scrapes.iter().copied().filter(is_stored).collect()
    }

    #[test]
    fn the_other_replica_is_elected_after_two_missed_intervals() {
        let scrapes = [(1, 0), (2, 3), (1, 10), (2, 13), (2, 23), (2, 33), (1, 40), (2, 43)];
        assert_eq!(stored(&scrapes), [(1, 0), (1, 10), (2, 33), (2, 43)]);
    }

    #[test]
    fn one_missed_scrape_changes_neither_the_replica_nor_the_interval() {
        let scrapes = [(1, 0), (1, 10), (2, 23), (1, 30), (2, 33), (2, 53)];
        assert_eq!(stored(&scrapes), [(1, 0), (1, 10), (1, 30), (2, 53)]);
    }

    #[test]
    fn late_requests_are_stored_only_within_the_terms_of_their_replica() {
        let scrapes = [(1, 0), (1, 10), (2, 33), (1, 10), (1, 20), (2, 13), (2, 23)];
        assert_eq!(stored(&scrapes), [(1, 0), (1, 10), (2, 33), (1, 10), (2, 23)]);
    }
}
