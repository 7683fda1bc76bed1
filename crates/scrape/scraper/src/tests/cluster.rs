//! A fake meta with configurable replies.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use cluster_state::{ClusterState, ScraperId, ScraperMember};
use futures::FutureExt;
use futures::future::BoxFuture;
use membership::Cluster;
use model::RingName;
use parking_lot::Mutex;
use proto::meta::{Filters, LeaseReply, LeaseRequest, LeaveRequest};
use stdx::Clock;
use tokio::sync::watch;
use transport::{ErrorKind, RpcError};

pub(crate) struct FakeCluster {
    state: watch::Sender<Arc<ClusterState>>,
    /// The membership version that each scraper last reported as applied.
    acting: Mutex<BTreeMap<String, u64>>,
    /// When each membership version was first found settled.
    settled_ms: Mutex<BTreeMap<u64, i64>>,
    clock: Clock,
    /// The number of refused series in the last request for a lease.
    pub(crate) refused_series: Mutex<u64>,
    pub(crate) behaviour: Mutex<Behaviour>,
    /// The settings that drop and sum series.
    pub(crate) filters: Mutex<Option<Filters>>,
}

/// How the cluster behaves.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Behaviour {
    /// Leases are not renewed.
    pub(crate) is_silent: bool,
    /// How far the cluster's clock is ahead.
    pub(crate) skew_ms: i64,
}

impl FakeCluster {
    pub(crate) fn new(clock: Clock) -> Self {
        let state = ClusterState { version: 1, ..ClusterState::default() };
        Self {
            state: watch::channel(Arc::new(state)).0,
            acting: Mutex::default(),
            settled_ms: Mutex::default(),
            clock,
            refused_series: Mutex::default(),
            behaviour: Mutex::default(),
            filters: Mutex::default(),
        }
    }

    /// Changes or removes a scraper.
    pub(crate) fn change(&self, name: &str, member: Option<ScraperMember>) {
        self.state.send_modify(|state| {
            let id = ScraperId { ring: RingName::default(), name: name.to_owned() };
            if state.scrapers.get(&id) != member.as_ref() {
                let mut next = ClusterState::clone(state);
                Arc::make_mut(&mut next.scrapers).set(id, member);
                next.version += 1;
                *state = Arc::new(next);
            }
        });
    }

    /// Adds another scraper.
    pub(crate) fn join(&self, name: &str, incarnation: u64) {
        self.set(name, ScraperMember { incarnation, ..ScraperMember::default() });
    }

    fn set(&self, name: &str, member: ScraperMember) {
        self.change(name, Some(member));
    }

    /// The newest membership version, if all remaining scrapers have applied it.
    fn settled(&self) -> u64 {
        let state = self.state.borrow();
        let acting = self.acting.lock();
        let epoch = state.scrapers.epoch();
        let mut staying = state.scrapers.iter().filter(|(_, member)| !member.is_leaving);
        let is_settled = staying.all(|(id, _)| acting.get(&id.name) == Some(&epoch));
        if is_settled { epoch } else { 0 }
    }

    pub(crate) fn members(&self) -> Vec<String> {
        self.state.borrow().scrapers.iter().map(|(id, _)| id.name).collect()
    }
}

impl Cluster for FakeCluster {
    fn lease(&self, request: LeaseRequest, limit: Duration) -> BoxFuture<'_, Result<LeaseReply, RpcError>> {
        async move {
            let Behaviour { is_silent, skew_ms } = *self.behaviour.lock();
            if is_silent {
                self.clock.sleep(limit).await;
                return Err(RpcError::new(ErrorKind::Unknown, "silence"));
            }
            *self.refused_series.lock() = request.refused_series;
            let member = ScraperMember {
                incarnation: request.incarnation,
                is_leaving: request.leaving,
                ..ScraperMember::default()
            };
            self.set(&request.name, member);
            self.acting.lock().insert(request.name, request.acting_epoch.unwrap());
            let epoch = self.state.borrow().scrapers.epoch();
            let settled = self.settled();
            let settled_ms = *self.settled_ms.lock().entry(settled).or_insert(self.clock.wall_ms() + skew_ms);
            Ok(LeaseReply {
                epoch,
                lease_ms: 2_000,
                wall_ms: self.clock.wall_ms() + skew_ms,
                settled_epoch: Some(settled),
                settled_ms,
                filters: self.filters.lock().clone(),
                ..LeaseReply::default()
            })
        }
        .boxed()
    }

    fn leave(&self, request: LeaveRequest, _: Duration) -> BoxFuture<'_, Result<(), RpcError>> {
        self.change(&request.name, None);
        async { Ok(()) }.boxed()
    }

    fn watch(&self) -> watch::Receiver<Arc<ClusterState>> {
        self.state.subscribe()
    }
}
