//! The lease of a worker, and the ownership that follows from it. A worker that can't renew its lease keeps its items, because the
//! other members of its ring have most likely lost the connection, too.

mod renewing;

use std::collections::BTreeSet;
use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cluster_state::{ClusterState, EXCESSIVE_SKEW_MS, FEATURE_LEVEL};
use model::TargetId;
use proto::meta::{LeaseReply, LeaseRequest, LeaveRequest};
use ring::ScraperRing;
use stdx::{Clock, Tasks};
use tokio::sync::watch;
use tokio::time::Instant;

use self::renewing::longest_extension;
use crate::balance::Balance;
use crate::cluster::Cluster;
use crate::deliveries::{Backlog, Deliveries};
use crate::ownership::{Absence, Ownership, without};
use crate::worker::{Identity, LeaseEvent, ScraperReport, WorkReport, Worker};

/// How often the lease is renewed, unless it is extended.
const RENEWAL: Duration = Duration::from_millis(600);
/// How often the discovered items are sent while those of other workers differ.
const SENDING_ITEMS: Duration = Duration::from_secs(5);
/// How often the series of all items are counted.
const COUNTING_SERIES: Duration = Duration::from_secs(5);
/// How long all workers must have discovered the same items before none stands in for an owner. Longer than it takes
/// meta to notice a difference, for example after workers have returned.
const AGREEMENT: Duration = Duration::from_secs(30);
/// How long a worker that had lost its lease waits for others to return before it takes more items: as long as it was
/// away, up to this.
const RETURN_DELAY: Duration = Duration::from_secs(10);
/// The same until meta's report of backlogs is trusted: meta does not know those of workers whose leases have expired.
const REPORT_DELAY: Duration = Duration::from_secs(5);
/// How long a worker tries to get a lease after its start before it continues with the last membership that it had.
const RESUMING_DELAY: Duration = Duration::from_secs(2);
/// How long one renewal may take.
const RENEWAL_LIMIT: Duration = Duration::from_secs(1);
/// How long this worker waits for others to report that they work on its former items. A worker that has not discovered them
/// by then is not expected to.
const HANDOVER_LIMIT: Duration = Duration::from_secs(60);
/// A clock that is off by more is reported.
const SUSPICIOUS_SKEW_MS: i64 = 2_000;

/// Renews the lease of a worker, and publishes the ownership that follows from it.
pub struct LeaseKeeper {
    identity: Identity,
    worker: Arc<dyn Worker>,
    cluster: Arc<dyn Cluster>,
    clock: Clock,
    deliveries: Deliveries,
    state: watch::Receiver<Arc<ClusterState>>,
    ownership: watch::Sender<Ownership>,
    lease: Option<Lease>,
    /// The current membership version, and when it was received.
    known_since: (u64, Instant),
    /// Whether this worker is handing over its items.
    is_leaving: bool,
    /// When the discovered items were sent last; `None` while all workers have discovered the same ones.
    items_sent: Option<Instant>,
    /// Since when all workers have discovered the same items.
    agreeing_since: Option<Instant>,
    /// Since when this worker continues without a lease.
    cut_off_since: Option<Instant>,
    /// When it has last regained its lease, and how long it was without one.
    returned: Option<(Instant, Duration)>,
    /// The last membership that this worker had before it was started, and when to continue with it.
    resuming: Option<(Instant, ScraperRing)>,
    skew: Skew,
    /// How far this clock is ahead of the cluster's time; `None` until that is measured.
    clock_ahead_ms: Option<u32>,
    /// The cluster's time in the last reply, and when that was received.
    cluster_time: Option<(i64, Instant)>,
    balance: Balance,
    /// The last result of [`Worker::series_count`], and its time.
    series_count: Option<(Option<u64>, Instant)>,
}

/// The right to work for a limited time.
#[derive(Clone, Copy)]
struct Lease {
    until: Instant,
    epoch: u64,
}

/// The offset of this node's clock, classified.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Skew {
    Fine,
    Suspicious,
    Excessive,
}

impl LeaseKeeper {
    /// A keeper without a lease, and the ownership that it publishes while it [runs](Self::run).
    pub fn new(
        identity: Identity,
        worker: Arc<dyn Worker>,
        cluster: Arc<dyn Cluster>,
        clock: Clock,
    ) -> (Self, watch::Receiver<Ownership>) {
        let (ownership, watched) = watch::channel(Ownership::nothing(&identity.name));
        let state = cluster.watch();
        let known_since = (0, clock.now());
        let keeper = Self {
            identity,
            worker,
            cluster,
            clock,
            deliveries: Deliveries::default(),
            state,
            ownership,
            lease: None,
            known_since,
            is_leaving: false,
            items_sent: None,
            agreeing_since: None,
            cut_off_since: None,
            returned: None,
            resuming: None,
            skew: Skew::Fine,
            clock_ahead_ms: None,
            cluster_time: None,
            balance: Balance::default(),
            series_count: None,
        };
        (keeper, watched)
    }

    /// Publishes what is known of the backlogs of all processes.
    pub(crate) fn watch_backlogs(&mut self, deliveries: Deliveries) {
        self.deliveries = deliveries;
    }

    /// Continues with the membership from before a restart, unless there is a lease within two seconds.
    pub fn resume_with(&mut self, last: ScraperRing) {
        self.resuming = Some((self.clock.now() + RESUMING_DELAY, last));
    }

    /// Continues with that membership, if there is one, without waiting for a lease.
    pub fn resume_at_once(&mut self) {
        if let Some((time, _)) = &mut self.resuming {
            *time = self.clock.now();
        }
    }

    /// Renews the lease until `stopped`, then until other workers have taken over all items and `work` has ended. Then
    /// releases it.
    pub async fn run(mut self, stopped: impl Future<Output = ()>, work: Tasks) {
        tokio::select! {
            () = self.renew() => {}
            () = stopped => {}
        }
        self.is_leaving = true;
        if self.knows_cluster() {
            tokio::select! {
                () = self.renew() => {}
                () = work.wait() => {}
            }
            self.leave().await;
        } else {
            self.leave().await;
            self.ownership.send_modify(Ownership::release_all);
            self.ownership.send_if_modified(|ownership| ownership.settle(u64::MAX, 0));
            work.wait().await;
        }
    }

    async fn leave(&self) {
        let Identity { ring, name, incarnation, .. } = self.identity.clone();
        let request = LeaveRequest { name, incarnation, ring: ring.as_str().to_owned() };
        if let Err(error) = self.cluster.leave(request, RENEWAL_LIMIT).await {
            tracing::info!(%error, "cannot release the lease, it will expire");
        }
        self.worker.observe(LeaseEvent::Held(false));
    }

    fn request(&mut self) -> LeaseRequest {
        let Identity { ring, name, incarnation, address } = self.identity.clone();
        let WorkReport { owned, applied_epoch, known, has_backlog, scraper } = self.worker.report();
        let ScraperReport {
            tenant,
            external_labels,
            is_behind_gateway,
            refused_series,
            backlog_age,
            shortfall,
            shortest_interval,
            idle,
        } = scraper.unwrap_or_default();
        let now = self.clock.now();
        let sends_items = self.items_sent.is_some_and(|sent| now.duration_since(sent) >= SENDING_ITEMS);
        if sends_items {
            self.items_sent = Some(now);
        }
        let hash_ring = self.ownership.borrow().ring.clone();
        let load = hash_ring.map_or(0, |hash_ring| self.balance.load(&hash_ring, &name, now, || self.worker.costs()));
        let longest_extension = if is_behind_gateway { longest_extension(shortest_interval) } else { Duration::ZERO };
        let is_quiet = !longest_extension.is_zero() && !has_backlog && self.is_steady(applied_epoch);
        LeaseRequest {
            longest_extension_ms: longest_extension.as_millis() as u32,
            idle_ms: is_quiet.then(|| idle.min(longest_extension).as_millis() as u32),
            series_count: self.series_count(now),
            refused_series,
            load: Some(load),
            released_tokens: self.balance.released.iter().copied().collect(),
            name,
            incarnation,
            address,
            targets: owned,
            // With such a clock no work is done here: other workers take over.
            leaving: self.is_leaving || self.skew == Skew::Excessive,
            acting_epoch: Some(applied_epoch.min(self.ownership.borrow().epoch())),
            ring: ring.as_str().to_owned(),
            tenant: tenant.as_str().to_owned(),
            external_labels,
            discovered: known.count,
            discovered_hash: known.hash,
            known_targets: if sends_items { encode_items(&self.worker.known_items()) } else { Bytes::new() },
            behind_gateway: is_behind_gateway,
            has_backlog,
            backlog_age_ms: backlog_age.map(|age| age.as_millis() as u64),
            shortfall,
            clock_ahead_ms: self.clock_ahead_ms,
            sent_ms: self.cluster_time.map(|(time_ms, at)| time_ms + now.duration_since(at).as_millis() as i64),
            asks_for_backlog: self.deliveries.backlog.receiver_count() > 0,
            ring_labels_digest: self.deliveries.labels_digest(),
            feature_level: FEATURE_LEVEL,
            ..LeaseRequest::default()
        }
    }

    /// Whether this worker holds its lease, and waits for nothing that meta's replies would tell it.
    fn is_steady(&self, applied_epoch: u64) -> bool {
        let ownership = self.ownership.borrow();
        let is_settled = applied_epoch.min(ownership.settled).min(ownership.epoch()) >= self.known_since.0;
        let is_held = self.lease.is_some() && ownership.is_member() && !self.is_returning(RETURN_DELAY);
        is_held && is_settled && !self.is_leaving && self.items_sent.is_none()
    }

    fn series_count(&mut self, now: Instant) -> Option<u64> {
        if let Some((count, _)) = self.series_count.filter(|(_, at)| now.duration_since(*at) < COUNTING_SERIES) {
            return count;
        }
        let ownership = self.ownership.borrow().clone();
        self.series_count.insert((self.worker.series_count(&|item| ownership.owns(item)), now)).0
    }

    /// Whether the lease was regained less long ago than it was missing, and less than `limit` ago.
    fn is_returning(&self, limit: Duration) -> bool {
        self.returned.is_some_and(|(at, away)| self.clock.now() < at + away.min(limit))
    }

    /// Whether the state of the cluster has arrived. Without it, this worker knows no other worker that could take its items.
    fn knows_cluster(&self) -> bool {
        self.state.borrow().version > 0
    }

    /// Runs `work`, and handles membership changes and the end of the lease meanwhile.
    async fn meanwhile<T>(&mut self, work: impl Future<Output = T>) -> T {
        let mut work = std::pin::pin!(work);
        let clock = self.clock.clone();
        loop {
            let until = self.lease.map(|lease| lease.until);
            let end = async {
                match until {
                    Some(until) => clock.sleep_until(until).await,
                    None => std::future::pending().await,
                }
            };
            let resuming = self.resuming.as_ref().map(|(time, _)| *time);
            let resume = async {
                match resuming {
                    Some(time) => clock.sleep_until(time).await,
                    None => std::future::pending().await,
                }
            };
            tokio::select! {
                done = &mut work => return done,
                () = resume => self.resume(),
                () = end => {
                    tracing::warn!(ring = %self.identity.ring, "the lease expired; keeping all work until the cluster is reachable");
                    self.lease = None;
                    self.cut_off_since = until;
                    self.deliveries.publish_backlog(Backlog::Unknown);
                }
                Ok(()) = self.state.changed() => {}
            }
            self.publish();
        }
    }

    /// Takes the items of the last membership, because the cluster can't be reached since the start.
    fn resume(&mut self) {
        let Some((_, ring)) = self.resuming.take() else { return };
        if self.is_leaving || self.ownership.borrow().is_member() {
            return;
        }
        tracing::warn!("continuing the work from before the restart until the cluster is reachable");
        self.cut_off_since = Some(self.clock.now());
        self.ownership.send_modify(|ownership| {
            ownership.settled = ring.epoch();
            ownership.before = ring.clone();
            ownership.live = Arc::new(ring.members().map(str::to_owned).collect());
            ownership.ring = Some(ring);
        });
    }

    fn take(&mut self, reply: &LeaseReply, asked_ms: i64) {
        self.resuming = None;
        let now_ms = self.clock.wall_ms();
        // The reply is half a round trip old, unless this process was paused meanwhile.
        // 0: meta has no cluster time yet.
        if reply.wall_ms != 0 && now_ms - asked_ms < SUSPICIOUS_SKEW_MS {
            self.check_skew(reply.wall_ms - (asked_ms + (now_ms - asked_ms) / 2));
        }
        let now = self.clock.now();
        self.cluster_time = (reply.wall_ms != 0).then_some((reply.wall_ms, now));
        let until = now + Duration::from_millis(reply.lease_ms.unsigned_abs());
        // A worker that has held its lease without interruption keeps using its last membership until it receives a newer one,
        // like all others. No other worker takes over its items before it has reported that it applied that.
        let held = self.lease.filter(|held| held.until > now);
        // A process that was paused may not have noticed the end of its lease.
        let ended = self.lease.map(|lease| lease.until).filter(|_| held.is_none());
        if let Some(since) = self.cut_off_since.take().or(ended) {
            tracing::info!(ring = %self.identity.ring, "this process has its lease again");
            self.returned = Some((now, now.duration_since(since)));
            self.ownership.send_if_modified(|ownership| {
                ownership.absence = Some(Absence { epoch: ownership.epoch(), handover_ms: None });
                // Nobody waits for this change.
                false
            });
        }
        let epoch = held.map_or(reply.epoch, |held| held.epoch);
        self.lease = Some(Lease { until, epoch });
        self.publish();
        self.settle(reply);
        self.stand_in(reply);
        self.balance.follow(reply.mean_load, self.known_since.1, now);
    }

    /// Takes the items whose owners have not discovered them.
    fn stand_in(&mut self, reply: &LeaseReply) {
        let items = match (reply.targets_differ, &reply.stand_in_targets) {
            (false, _) => {
                self.items_sent = None;
                let now = self.clock.now();
                if now.duration_since(*self.agreeing_since.get_or_insert(now)) < AGREEMENT {
                    return;
                }
                BTreeSet::new()
            }
            (true, None) => {
                // The items are sent with the next renewal.
                self.items_sent.get_or_insert_with(|| self.clock.now() - SENDING_ITEMS);
                return;
            }
            (true, Some(ids)) => {
                self.agreeing_since = None;
                decode_items(ids)
            }
        };
        self.worker.observe(LeaseEvent::StandIn(items.len()));
        self.ownership.send_if_modified(|ownership| {
            let has_changed = *ownership.stand_in != items;
            if has_changed && ownership.stand_in.is_empty() {
                tracing::warn!(
                    ring = %self.identity.ring,
                    count = items.len(),
                    "taking over work that its owners have not discovered; do the configurations differ?"
                );
            }
            if has_changed {
                ownership.stand_in = Arc::new(items);
            }
            has_changed
        });
    }

    /// Handles the membership version that all workers have applied, as reported by meta.
    fn settle(&self, reply: &LeaseReply) {
        let (epoch, since) = self.known_since;
        let is_over = self.clock.now().duration_since(since) > HANDOVER_LIMIT;
        let (settled, at_ms) = if is_over { (epoch, 0) } else { (reply.settled_epoch.unwrap_or(0), reply.settled_ms) };
        self.ownership.send_if_modified(|ownership| ownership.settle(settled, at_ms));
    }

    fn check_skew(&mut self, skew_ms: i64) {
        self.worker.observe(LeaseEvent::ClockSkew(skew_ms));
        self.clock_ahead_ms = u32::try_from(skew_ms.min(0).unsigned_abs()).ok();
        let skew = match skew_ms.abs() {
            size if size > EXCESSIVE_SKEW_MS => Skew::Excessive,
            size if size > SUSPICIOUS_SKEW_MS => Skew::Suspicious,
            _ => Skew::Fine,
        };
        if skew == self.skew {
            return;
        }
        self.skew = skew;
        match skew {
            Skew::Fine => tracing::info!(skew_ms, "the local clock agrees with the cluster's time again"),
            Skew::Suspicious => tracing::warn!(skew_ms, "the local clock differs from the cluster's time"),
            Skew::Excessive => {
                tracing::error!(
                    skew_ms,
                    "the local clock differs too much from the cluster's time; this process stops its work"
                )
            }
        }
    }

    /// Publishes the current ownership, if it has changed.
    fn publish(&mut self) {
        let state = self.state.borrow_and_update().clone();
        let ring = state.scrapers.ring(&self.identity.ring).cloned().unwrap_or_default();
        if self.known_since.0 != ring.epoch {
            self.known_since = (ring.epoch, self.clock.now());
        }
        let listed = ring.members.get(&self.identity.name);
        let is_listed = listed.is_some_and(|listed| listed.incarnation == self.identity.incarnation);
        let lease = self.lease.filter(|lease| is_listed && ring.epoch >= lease.epoch);
        let may_work = lease.is_some() && self.skew != Skew::Excessive;
        self.worker.observe(LeaseEvent::Held(may_work));
        let keeps = self.ownership.borrow().is_member() && (lease.is_none() || self.is_returning(RETURN_DELAY));
        let is_cut_off = keeps && lease.is_none();
        self.ownership
            .send_if_modified(|ownership| std::mem::replace(&mut ownership.is_cut_off, is_cut_off) != is_cut_off);
        if keeps && self.skew != Skew::Excessive {
            return;
        }
        self.worker.observe(LeaseEvent::Epoch(ring.epoch));
        self.ownership.send_if_modified(|ownership| {
            if !may_work {
                return ownership.ring.take().is_some();
            }
            if ownership.ring.as_ref().is_some_and(|known| known.epoch() == ring.epoch) {
                return false;
            }
            let hash_ring = ring.hash_ring();
            if ownership.ring.is_none() {
                // A worker that was absent takes its items back from the workers that took over. None did if its absence
                // was not noticed.
                let was_missed = ownership.settled < hash_ring.epoch();
                ownership.before = if was_missed { without(&hash_ring, &ownership.me) } else { hash_ring.clone() };
            }
            ownership.live = Arc::new(ring.members.keys().cloned().collect());
            ownership.ring = Some(hash_ring);
            true
        });
    }
}

/// The ids of items, 16 bytes each.
fn encode_items(items: &[TargetId]) -> Bytes {
    items.iter().flat_map(|item| item.0.to_be_bytes()).collect()
}

fn decode_items(ids: &[u8]) -> BTreeSet<TargetId> {
    let (ids, _) = ids.as_chunks::<16>();
    ids.iter().map(|id| TargetId(u128::from_be_bytes(*id))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_cluster::{TestCluster, identity};

    struct Idle;

    impl Worker for Idle {
        fn report(&self) -> WorkReport {
            WorkReport::default()
        }

        fn known_items(&self) -> Vec<TargetId> {
            Vec::new()
        }
    }

    #[tokio::test]
    async fn lease_holders_keep_items_until_they_receive_a_newer_membership() {
        let cluster = TestCluster::new();
        cluster.join(&identity("b"));
        let (mut keeper, ownership) = LeaseKeeper::new(identity("b"), Arc::new(Idle), cluster, Clock::system());
        let reply =
            |epoch| LeaseReply { epoch, lease_ms: 60_000, wall_ms: 0, settled_epoch: Some(0), ..LeaseReply::default() };
        keeper.take(&reply(1), 0);
        assert!(ownership.borrow().is_member());
        // It reported that it is leaving, and meta's reply arrived before the membership change.
        keeper.take(&reply(2), 0);
        assert!(ownership.borrow().is_member(), "no other worker has taken over its items yet");
        assert!(!ownership.borrow().is_cut_off());
        // The members changed while it held no lease. Others may have its items, which it keeps until it has that membership.
        keeper.lease = None;
        keeper.take(&reply(3), 0);
        assert!(ownership.borrow().is_member() && ownership.borrow().is_cut_off());
    }
}
