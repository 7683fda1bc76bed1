//! Ownership of targets: the scraper's position on the hash ring. A scraper that can't renew its lease keeps its targets,
//! because the other members of its ring have most likely lost the connection, too.

mod ownership;

use std::collections::BTreeSet;
use std::future::Future;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use cluster_state::{ClusterState, FEATURE_LEVEL, LEAVING_SCRAPERS, NAMED_RINGS, how_to_raise};
use futures::FutureExt;
use futures::future::BoxFuture;
use model::{RingName, TargetId, TenantId};
use proto::meta::{LeaseReply, LeaseRequest, LeaveRequest};
use ring::ScraperRing;
use stdx::{Clock, Tasks};
use tokio::sync::watch;
use tokio::time::Instant;
use transport::RpcError;

use crate::acting::Acting;
use crate::metrics::Metrics;
use crate::outbox::Outbox;

pub(crate) use ownership::Ownership;

/// How often the lease is renewed.
const RENEWAL: Duration = Duration::from_millis(500);
/// How often the discovered targets are sent while those of other scrapers differ.
const SENDING_TARGETS: Duration = Duration::from_secs(5);
/// How long all scrapers must have discovered the same targets before none is scraped in place of its owner. Longer than it takes
/// meta to notice a difference, for example after scrapers have returned.
const AGREEMENT: Duration = Duration::from_secs(30);
/// How long a scraper that had lost its lease waits for others to return before it takes more targets: as long as it was
/// away, up to this.
const RETURN_DELAY: Duration = Duration::from_secs(10);
/// The same until meta's report of backlogs is trusted: meta does not know those of scrapers whose leases have expired.
const REPORT_DELAY: Duration = Duration::from_secs(5);
/// How long a scraper tries to get a lease after its start before it continues with the last membership that it had.
const RESUMING_DELAY: Duration = Duration::from_secs(2);
/// How long one renewal may take.
const RENEWAL_LIMIT: Duration = Duration::from_secs(1);
/// How long this scraper waits for others to report that they scrape its former targets. A scraper that has not discovered them
/// by then is not expected to.
const HANDOVER_LIMIT: Duration = Duration::from_secs(60);
/// How long it waits if this cannot be reported, because some scraper or meta has an older version.
const BLIND_HANDOVER_DELAY: Duration = Duration::from_secs(2);
/// A clock that is off by more is reported.
const SUSPICIOUS_SKEW_MS: i64 = 2_000;
/// With a clock that is off by more, nothing is scraped: the wrong timestamps would block later samples.
const EXCESSIVE_SKEW_MS: i64 = 30_000;

/// The part of meta that scrapers use.
pub trait Cluster: Send + Sync + 'static {
    /// Takes or renews a scraper's lease.
    fn lease(&self, request: LeaseRequest, limit: Duration) -> BoxFuture<'_, Result<LeaseReply, RpcError>>;

    /// Releases a scraper's lease.
    fn leave(&self, request: LeaveRequest, limit: Duration) -> BoxFuture<'_, Result<(), RpcError>>;

    /// A watch on the state of the cluster.
    fn watch(&self) -> watch::Receiver<Arc<ClusterState>>;
}

impl Cluster for cluster_state::Client {
    fn lease(&self, request: LeaseRequest, limit: Duration) -> BoxFuture<'_, Result<LeaseReply, RpcError>> {
        cluster_state::Client::lease(self, request, limit).boxed()
    }

    fn leave(&self, request: LeaveRequest, limit: Duration) -> BoxFuture<'_, Result<(), RpcError>> {
        cluster_state::Client::leave(self, request, limit).boxed()
    }

    fn watch(&self) -> watch::Receiver<Arc<ClusterState>> {
        cluster_state::Client::watch(self)
    }
}

/// What is known of the backlogs of all scrapers and receivers of the cluster.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Backlog {
    /// Nothing, because this process has no lease.
    #[default]
    Unknown,
    /// This process has just regained its lease. Others may not have reported their backlogs yet.
    Returning,
    /// Some process has a backlog, or has not reported lately.
    Pending,
    /// No process that holds a lease has a backlog.
    Delivered,
}

/// The identity of this scraper.
#[derive(Clone)]
pub(crate) struct Member {
    pub(crate) ring: RingName,
    pub(crate) name: String,
    pub(crate) incarnation: u64,
    pub(crate) address: String,
    pub(crate) tenant: TenantId,
    /// Whether it reaches the cluster through a gateway.
    pub(crate) is_behind_gateway: bool,
    /// Its way to the shards, whose backlog is reported to meta; unset if it stores nothing that rules wait for.
    pub(crate) outbox: Arc<OnceLock<Outbox>>,
    /// Meta is asked for the backlogs of all processes while this has receivers.
    pub(crate) backlog: watch::Sender<Backlog>,
}

/// Renews the lease and publishes the ownership that follows from it.
pub(crate) struct Membership {
    cluster: Arc<dyn Cluster>,
    member: Member,
    clock: Clock,
    metrics: Metrics,
    /// The number of targets that this scraper owns.
    targets: Arc<AtomicU32>,
    acting: Arc<Acting>,
    state: watch::Receiver<Arc<ClusterState>>,
    ownership: watch::Sender<Ownership>,
    lease: Option<Lease>,
    /// The current membership version, and when it was received.
    known_since: (u64, Instant),
    /// Whether this scraper is handing over its targets.
    is_leaving: bool,
    /// When the discovered targets were sent last; `None` while all scrapers have discovered the same ones.
    targets_sent: Option<Instant>,
    /// Since when all scrapers have discovered the same targets.
    agreeing_since: Option<Instant>,
    /// Since when this scraper continues without a lease.
    cut_off_since: Option<Instant>,
    /// When it has last regained its lease, and how long it was without one.
    returned: Option<(Instant, Duration)>,
    /// The last membership that this scraper had before it was started, and when to continue with it.
    resuming: Option<(Instant, ScraperRing)>,
    /// Whether it was logged that the cluster does not support rings with names yet.
    is_ring_refused: bool,
    skew: Skew,
}

/// The right to scrape for a limited time.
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

impl Membership {
    pub(crate) fn new(
        cluster: Arc<dyn Cluster>,
        member: Member,
        clock: Clock,
        metrics: Metrics,
        targets: Arc<AtomicU32>,
        acting: Arc<Acting>,
        last: Option<ScraperRing>,
    ) -> (Self, watch::Receiver<Ownership>) {
        let (ownership, watched) = watch::channel(Ownership::nothing(&member.name));
        let state = cluster.watch();
        let known_since = (0, clock.now());
        let resuming = last.map(|ring| (clock.now() + RESUMING_DELAY, ring));
        let membership = Self {
            cluster,
            member,
            clock,
            metrics,
            targets,
            acting,
            state,
            ownership,
            lease: None,
            known_since,
            is_leaving: false,
            targets_sent: None,
            agreeing_since: None,
            cut_off_since: None,
            returned: None,
            resuming,
            is_ring_refused: false,
            skew: Skew::Fine,
        };
        (membership, watched)
    }

    /// Continues with the last membership, if there is one, without waiting for a lease.
    pub(crate) fn resume_at_once(&mut self) {
        if let Some((time, _)) = &mut self.resuming {
            *time = self.clock.now();
        }
    }

    /// Renews the lease until `stopped`, then until other scrapers have taken over all targets and the `loops` have ended. Then
    /// releases it.
    pub(crate) async fn run(mut self, stopped: impl Future<Output = ()>, loops: Tasks) {
        tokio::select! {
            () = self.renew() => {}
            () = stopped => {}
        }
        self.is_leaving = true;
        if self.supports_leaving() {
            tokio::select! {
                () = self.renew() => {}
                () = loops.wait() => {}
            }
            self.leave().await;
        } else {
            self.leave().await;
            // Without targets there is nothing to hand over.
            let has_targets = self.targets.load(Ordering::Relaxed) > 0;
            self.ownership.send_modify(Ownership::release_all);
            if has_targets {
                self.clock.sleep(BLIND_HANDOVER_DELAY).await;
            }
            self.ownership.send_if_modified(|ownership| ownership.settle(u64::MAX));
            loops.wait().await;
        }
    }

    async fn leave(&self) {
        let Member { ring, name, incarnation, .. } = self.member.clone();
        let request = LeaveRequest { name, incarnation, ring: ring.as_str().to_owned() };
        if let Err(error) = self.cluster.leave(request, RENEWAL_LIMIT).await {
            tracing::info!(%error, "cannot release the scraper lease, it will expire");
        }
        self.metrics.lease_held.set(0);
    }

    async fn renew(&mut self) {
        loop {
            self.wait_for_ring_support().await;
            let asked_ms = self.clock.wall_ms();
            let request = self.request();
            let (cluster, asks_for_backlog) = (self.cluster.clone(), request.asks_for_backlog);
            let reply = self.meanwhile(async move { cluster.lease(request, RENEWAL_LIMIT).await }).await;
            match reply {
                Ok(reply) => {
                    self.metrics.count_renewal("renewed");
                    self.take(&reply, asked_ms);
                    if asks_for_backlog {
                        self.publish_backlog(match reply.backlog_is_pending {
                            _ if self.is_returning(REPORT_DELAY) => Backlog::Returning,
                            true => Backlog::Pending,
                            false => Backlog::Delivered,
                        });
                    }
                }
                Err(error) => {
                    self.metrics.count_renewal("failed");
                    tracing::debug!(%error, "cannot renew the scraper lease");
                }
            }
            let pause = self.clock.clone();
            self.meanwhile(async move { pause.sleep(RENEWAL).await }).await;
        }
    }

    /// Waits until the cluster supports rings with names, if this scraper's has one. An older leader of meta would ignore the
    /// ring, and mix the targets of different clusters.
    async fn wait_for_ring_support(&mut self) {
        while self.member.ring.is_named() && self.state.borrow().feature_level < NAMED_RINGS {
            let state = self.state.borrow().clone();
            if state.version > 0 && !std::mem::replace(&mut self.is_ring_refused, true) {
                let why = how_to_raise(&state, NAMED_RINGS);
                tracing::warn!(ring = %self.member.ring, why, "the scraper can't join its ring yet");
            }
            let pause = self.clock.clone();
            self.meanwhile(async move { pause.sleep(RENEWAL).await }).await;
        }
    }

    fn request(&mut self) -> LeaseRequest {
        let Member { ring, name, incarnation, address, tenant, is_behind_gateway, .. } = self.member.clone();
        let (known, now) = (self.acting.known(), self.clock.now());
        let sends_targets = self.targets_sent.is_some_and(|sent| now.duration_since(sent) >= SENDING_TARGETS);
        if sends_targets {
            self.targets_sent = Some(now);
        }
        LeaseRequest {
            name,
            incarnation,
            address,
            targets: self.targets.load(Ordering::Relaxed),
            // With such a clock nothing is scraped here: other scrapers take over.
            leaving: (self.is_leaving || self.skew == Skew::Excessive) && self.supports_leaving(),
            acting_epoch: Some(self.acting.epoch(self.ownership.borrow().epoch())),
            ring: ring.as_str().to_owned(),
            tenant: tenant.as_str().to_owned(),
            external_labels: known.external_labels,
            discovered: known.targets.count,
            discovered_hash: known.targets.hash,
            known_targets: if sends_targets { self.acting.known_ids().into() } else { Bytes::new() },
            behind_gateway: is_behind_gateway,
            has_backlog: self.member.outbox.get().is_some_and(Outbox::has_backlog),
            asks_for_backlog: self.member.backlog.receiver_count() > 0,
            feature_level: FEATURE_LEVEL,
        }
    }

    fn publish_backlog(&self, backlog: Backlog) {
        self.member.backlog.send_if_modified(|known| std::mem::replace(known, backlog) != backlog);
    }

    /// Whether the lease was regained less long ago than it was missing, and less than `limit` ago.
    fn is_returning(&self, limit: Duration) -> bool {
        self.returned.is_some_and(|(at, away)| self.clock.now() < at + away.min(limit))
    }

    /// Whether all nodes support leaving scrapers.
    fn supports_leaving(&self) -> bool {
        self.state.borrow().feature_level >= LEAVING_SCRAPERS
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
                    tracing::warn!(ring = %self.member.ring, "the lease expired; keeping all targets until the cluster is reachable");
                    self.lease = None;
                    self.cut_off_since = until;
                    self.publish_backlog(Backlog::Unknown);
                }
                Ok(()) = self.state.changed() => {}
            }
            self.publish();
        }
    }

    /// Scrapes the targets of the last membership, because the cluster can't be reached since the start.
    fn resume(&mut self) {
        let Some((_, ring)) = self.resuming.take() else { return };
        if self.is_leaving || self.ownership.borrow().is_member() {
            return;
        }
        tracing::warn!("scraping the same targets as before the restart until the cluster is reachable");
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
        // The reply is half a round trip old.
        // 0: meta has no cluster time yet.
        if reply.wall_ms != 0 {
            self.check_skew(reply.wall_ms - (asked_ms + (now_ms - asked_ms) / 2));
        }
        let now = self.clock.now();
        let until = now + Duration::from_millis(reply.lease_ms.unsigned_abs());
        // A scraper that has held its lease without interruption keeps using its last membership until it receives a newer one,
        // like all others. No other scraper takes over its targets before it has reported that it applied that.
        let held = self.lease.filter(|held| held.until > now);
        // A process that was paused may not have noticed the end of its lease.
        let ended = self.lease.map(|lease| lease.until).filter(|_| held.is_none());
        if let Some(since) = self.cut_off_since.take().or(ended) {
            self.returned = Some((now, now.duration_since(since)));
        }
        let epoch = held.map_or(reply.epoch, |held| held.epoch);
        self.lease = Some(Lease { until, epoch });
        self.publish();
        self.settle(reply.settled_epoch);
        self.stand_in(reply);
    }

    /// Takes the targets whose owners have not discovered them.
    fn stand_in(&mut self, reply: &LeaseReply) {
        let targets = match (reply.targets_differ, &reply.stand_in_targets) {
            (false, _) => {
                self.targets_sent = None;
                let now = self.clock.now();
                if now.duration_since(*self.agreeing_since.get_or_insert(now)) < AGREEMENT {
                    return;
                }
                BTreeSet::new()
            }
            (true, None) => {
                // The targets are sent with the next renewal.
                self.targets_sent.get_or_insert_with(|| self.clock.now() - SENDING_TARGETS);
                return;
            }
            (true, Some(ids)) => {
                self.agreeing_since = None;
                let (ids, _) = ids.as_chunks::<16>();
                ids.iter().map(|id| TargetId(u128::from_be_bytes(*id))).collect()
            }
        };
        self.metrics.stand_in_targets.set(targets.len() as i64);
        self.ownership.send_if_modified(|ownership| {
            let has_changed = *ownership.stand_in != targets;
            if has_changed && ownership.stand_in.is_empty() {
                let count = targets.len();
                tracing::warn!(
                    count,
                    "scraping targets whose owners have not discovered them; do the configurations differ?"
                );
            }
            if has_changed {
                ownership.stand_in = Arc::new(targets);
            }
            has_changed
        });
    }

    /// Handles the membership version that all scrapers have applied, as reported by meta; `None` if meta does not support
    /// that.
    fn settle(&self, settled: Option<u64>) {
        let (epoch, since) = self.known_since;
        let limit = if settled.is_some() { HANDOVER_LIMIT } else { BLIND_HANDOVER_DELAY };
        let is_over = self.clock.now().duration_since(since) > limit;
        let settled = if is_over { epoch } else { settled.unwrap_or(0) };
        self.ownership.send_if_modified(|ownership| ownership.settle(settled));
    }

    fn check_skew(&mut self, skew_ms: i64) {
        self.metrics.clock_offset_seconds.set(-skew_ms as f64 / 1000.0);
        self.metrics.clock_skew_seconds.set(skew_ms as f64 / 1000.0);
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
                tracing::error!(skew_ms, "the local clock differs too much from the cluster's time, scraping stops")
            }
        }
    }

    /// Publishes the current ownership, if it has changed.
    fn publish(&mut self) {
        let state = self.state.borrow_and_update().clone();
        let ring = state.scrapers.ring(&self.member.ring).cloned().unwrap_or_default();
        if self.known_since.0 != ring.epoch {
            self.known_since = (ring.epoch, self.clock.now());
        }
        let listed = ring.members.get(&self.member.name);
        let is_listed = listed.is_some_and(|listed| listed.incarnation == self.member.incarnation);
        let lease = self.lease.filter(|lease| is_listed && ring.epoch >= lease.epoch);
        self.metrics.lease_held.set(i64::from(lease.is_some() && self.skew != Skew::Excessive));
        let keeps = self.ownership.borrow().is_member() && (lease.is_none() || self.is_returning(RETURN_DELAY));
        let is_cut_off = keeps && lease.is_none();
        self.ownership
            .send_if_modified(|ownership| std::mem::replace(&mut ownership.is_cut_off, is_cut_off) != is_cut_off);
        if keeps && self.skew != Skew::Excessive {
            return;
        }
        let may_scrape = lease.is_some() && self.skew != Skew::Excessive;
        self.metrics.membership_epoch.set(ring.epoch as i64);
        self.ownership.send_if_modified(|ownership| {
            if !may_scrape {
                return ownership.ring.take().is_some();
            }
            if ownership.ring.as_ref().is_some_and(|known| known.epoch() == ring.epoch) {
                return false;
            }
            let hash_ring = ring.hash_ring();
            if ownership.ring.is_none() {
                // A scraper that was absent takes its targets back from the scrapers that took over. None did if its absence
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

/// The ring without a member.
fn without(ring: &ScraperRing, name: &str) -> ScraperRing {
    ScraperRing::new(ring.epoch(), ring.members().filter(|member| *member != name).map(Box::from))
}

#[cfg(test)]
mod tests {
    use telemetry::Registry;

    use super::*;
    use crate::tests::FakeCluster;

    #[tokio::test]
    async fn lease_holders_keep_targets_until_they_receive_a_newer_membership() {
        let clock = Clock::system();
        let cluster = Arc::new(FakeCluster::new(clock.clone()));
        cluster.join("b", 7);
        let member = Member {
            ring: RingName::default(),
            name: "b".to_owned(),
            incarnation: 7,
            address: String::new(),
            tenant: TenantId::default(),
            is_behind_gateway: false,
            outbox: Arc::default(),
            backlog: watch::Sender::default(),
        };
        let metrics = Metrics::register(&Registry::new());
        let (targets, acting) = (Arc::new(AtomicU32::new(0)), Arc::new(Acting::default()));
        let (mut membership, ownership) = Membership::new(cluster, member, clock, metrics, targets, acting, None);
        let reply =
            |epoch| LeaseReply { epoch, lease_ms: 60_000, wall_ms: 0, settled_epoch: Some(0), ..LeaseReply::default() };
        membership.take(&reply(1), 0);
        assert!(ownership.borrow().is_member());
        // It reported that it is leaving, and meta's reply arrived before the membership change.
        membership.take(&reply(2), 0);
        assert!(ownership.borrow().is_member(), "no other scraper has taken over its targets yet");
        assert!(!ownership.borrow().is_cut_off());
        // The members changed while it held no lease. Others may have its targets, which it keeps until it has that membership.
        membership.lease = None;
        membership.take(&reply(3), 0);
        assert!(ownership.borrow().is_member() && ownership.borrow().is_cut_off());
    }

    fn ring(epoch: u64, members: &[&str]) -> ScraperRing {
        ScraperRing::new(epoch, members.iter().map(|name| Box::from(*name)))
    }

    #[test]
    fn targets_are_taken_over_from_live_and_dead_scrapers() {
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
        let (mut live, mut dead) = (0, 0);
        for target in (0..1_000).map(|number| TargetId(number << 64 | number)).filter(|target| ownership.owns(*target))
        {
            let was_alive = before.owner(target) == Some("a");
            assert_eq!(ownership.has_live_predecessor(target), was_alive);
            *(if was_alive { &mut live } else { &mut dead }) += 1;
        }
        assert!(live > 50 && dead > 50, "{live} {dead}");
        assert!(!Ownership::nothing("b").has_live_predecessor(TargetId(1)));
        // Once all scrapers have applied it, no other one has this scraper's targets.
        assert!(!ownership.settle(1) && ownership.settle(2));
        let mut own = (0..1_000).map(|number| TargetId(number << 64 | number)).filter(|target| ownership.owns(*target));
        assert!(!own.any(|target| ownership.has_live_predecessor(target)));
    }
}
