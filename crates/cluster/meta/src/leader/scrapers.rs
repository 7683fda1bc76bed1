//! Scraper leases, and the progress of membership changes.

use std::collections::BTreeMap;
use std::time::Duration;

use cluster_state::{ClusterState, ScraperId};
use model::RingName;
use proto::meta;
use proto::meta::command::Command;
use tokio::time::Instant;

use super::stand_ins::known_targets;
use super::{LEASE, Leader, LeaderObservations, Lease, is_reusable};

/// What the leases of a ring's scrapers have shown.
#[derive(Default)]
pub(super) struct RingObservations {
    /// The newest membership version that all of them have applied.
    settled: Settled,
    /// When it was last found that some have not applied the newest one.
    unsettled_at: Option<Instant>,
    /// When the targets that they have discovered were last compared.
    pub(super) compared_at: Option<Instant>,
    /// Since when these differ.
    pub(super) differing_since: Option<Instant>,
    /// The last answer of [`Leader::mean_load`], and its time.
    mean_load: Option<(Option<u64>, Instant)>,
}

/// A membership version that all scrapers of a ring have applied.
#[derive(Clone, Copy, Default)]
pub(crate) struct Settled {
    pub(crate) epoch: u64,
    /// See [`meta::LeaseReply::settled_ms`].
    pub(crate) at_ms: i64,
}

impl LeaderObservations {
    /// Drops what was observed of scrapers and rings that the state does not have.
    pub(super) fn drop_former_scrapers(&mut self, state: &ClusterState, now: Instant) {
        // A scraper with a recent lease may have joined after this version of the state.
        self.leases.retain(|id, lease| state.scrapers.get(id).is_some() || now.duration_since(lease.at) <= LEASE);
        self.rings.retain(|ring, _| state.scrapers.ring(ring).is_some());
    }
}

impl Leader {
    /// Records the renewal of a scraper's lease. Returns whether the request has the scraper's targets.
    pub(crate) fn renew(&self, id: ScraperId, mut request: meta::LeaseRequest) -> bool {
        let sent = known_targets(&request);
        request.known_targets.clear();
        let mut observed = self.observed.lock();
        let before = observed.leases.get(&id).filter(|lease| lease.request.discovered_hash == request.discovered_hash);
        let has_targets = sent.is_some();
        let known = sent.or_else(|| before.and_then(|lease| lease.known.clone()));
        observed.seen.note_lease(&id, &request.address);
        let at = self.clock.now();
        let is_held = |it: &&Lease| it.request.incarnation == request.incarnation && it.is_held(at);
        let since = observed.leases.get(&id).filter(is_held).map_or(at, |lease| lease.since);
        let takeovers = observed.leases.get(&id).map(|lease| lease.takeovers).unwrap_or_default();
        let takeovers = takeovers.after(request.incarnation, at);
        if let Some(problem) = takeovers.problem(&id.name) {
            request.problems.insert(0, problem);
        }
        observed.leases.insert(id, Lease { at, since, request, known, takeovers });
        has_targets
    }

    /// Drops the lease of a scraper that left.
    pub(crate) fn forget(&self, id: &ScraperId) {
        self.observed.lock().leases.remove(id);
    }

    pub(crate) fn leases(&self) -> BTreeMap<ScraperId, Lease> {
        self.observed.lock().leases.clone()
    }

    /// The newest membership version of a ring whose targets are all scraped by their new owners: all scrapers had applied it
    /// while it was the latest version. `None`: the ring does not exist.
    ///
    /// A superseded version can't become settled later, even if all scrapers have applied newer ones: a target may have been
    /// reassigned again before its first new owner scraped it, and the next owner may not have begun.
    pub(crate) fn settle(&self, state: &ClusterState, name: &RingName) -> Option<Settled> {
        let ring = state.scrapers.ring(name)?;
        let (now, at_ms) = (self.clock.now(), self.wall_ms());
        let mut observed = self.observed.lock();
        let LeaderObservations { leases, rings, .. } = &mut *observed;
        let known = rings.entry(name.clone()).or_default();
        // Every renewal of a lease asks, so the members are visited only during a change.
        if known.settled.epoch >= ring.epoch
            || known.unsettled_at.is_some_and(|at| is_reusable(at, now, ring.members.len()))
        {
            return Some(known.settled);
        }
        let mut is_settled = true;
        for (scraper, member) in ring.members.iter().filter(|(_, member)| !member.is_leaving) {
            let id = ScraperId { ring: name.clone(), name: scraper.clone() };
            match leases.get(&id).filter(|lease| lease.request.incarnation == member.incarnation) {
                Some(lease) => is_settled &= lease.request.acting_epoch >= Some(ring.epoch),
                // The scraper has not renewed its lease since this node became the leader.
                None => is_settled = false,
            }
        }
        match is_settled {
            true => known.settled = Settled { epoch: ring.epoch, at_ms },
            false => known.unsettled_at = Some(now),
        }
        Some(known.settled)
    }

    /// See [`meta::LeaseReply::mean_load`].
    pub(crate) fn mean_load(&self, state: &ClusterState, name: &RingName) -> Option<u64> {
        let ring = state.scrapers.ring(name)?;
        let now = self.clock.now();
        let mut observed = self.observed.lock();
        let LeaderObservations { leases, rings, .. } = &mut *observed;
        let known = &mut rings.entry(name.clone()).or_default().mean_load;
        if let Some((mean, _)) = known.filter(|(_, at)| is_reusable(*at, now, ring.members.len())) {
            return mean;
        }
        let lease_of = |scraper: &String| leases.get(&ScraperId { ring: name.clone(), name: scraper.clone() });
        let loads: Option<Vec<u64>> =
            ring.members.keys().filter_map(lease_of).map(|lease| lease.request.load).collect();
        let mean = loads.map(|loads| match loads.len() == ring.members.len() {
            true => loads.iter().map(|load| load / loads.len() as u64).sum(),
            false => 0,
        });
        known.insert((mean, now)).0
    }

    /// Removes scrapers whose leases have expired. After a leader change every lease starts again.
    pub(super) async fn expire_leases(&self, state: &ClusterState, since: Instant) {
        let now = self.clock.now();
        let since = since + super::RENEWAL_GRACE;
        for (id, member) in state.scrapers.iter() {
            let is_own = |lease: &&Lease| lease.request.incarnation == member.incarnation;
            let is_held = self.observed.lock().leases.get(&id).filter(is_own).map(|lease| lease.is_held(now));
            // The former leader may have extended the lease.
            let extension =
                Duration::from_millis(if is_held.is_none() { member.longest_extension_ms.into() } else { 0 });
            if is_held != Some(true) && now.duration_since(since) > LEASE + extension {
                let ring = id.ring.as_str().to_owned();
                let leave = meta::LeaveRequest { name: id.name.clone(), incarnation: member.incarnation, ring };
                if self.try_propose(Command::ScraperLeave(leave)).await {
                    self.observed.lock().seen.note_expiry(id, &member.address, now);
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use cluster_state::ScraperMember;
    use stdx::Clock;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn observations_level_off_while_scrapers_and_rings_come_and_go() {
        let clock = Clock::system();
        let mut observed = LeaderObservations::default();
        let mut state = ClusterState::default();
        for number in 0..100 {
            let id = ScraperId { ring: RingName::new(&format!("ring-{number}")).unwrap(), name: "a".to_owned() };
            let request = meta::LeaseRequest::default();
            Arc::make_mut(&mut state.scrapers).set(id.clone(), Some(ScraperMember::asked_for(&request)));
            observed.leases.insert(
                id.clone(),
                Lease { at: clock.now(), since: clock.now(), request, known: None, takeovers: Default::default() },
            );
            observed.rings.insert(id.ring.clone(), RingObservations::default());
            clock.sleep(2 * LEASE).await;
            observed.drop_former_scrapers(&state, clock.now());
            assert_eq!([observed.leases.len(), observed.rings.len()], [1; 2]);
            Arc::make_mut(&mut state.scrapers).remove_ring(&id.ring);
        }
    }
}
