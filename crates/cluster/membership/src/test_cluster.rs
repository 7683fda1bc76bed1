//! A meta for tests, which grants every lease.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use cluster_state::{ClusterState, ScraperId, ScraperMember};
use futures::FutureExt;
use futures::future::{BoxFuture, ok};
use proto::meta::{LeaseReply, LeaseRequest, LeaveRequest};
use tokio::sync::watch;
use transport::RpcError;

use crate::{Cluster, Identity, WorkerRing};

pub(crate) struct TestCluster {
    state: watch::Sender<Arc<ClusterState>>,
    /// The last request for a lease.
    pub(crate) request: watch::Sender<LeaseRequest>,
    /// The membership version that it reports as applied by all workers.
    pub(crate) settled: AtomicU64,
}

/// The identity of a ruler.
pub(crate) fn identity(name: &str) -> Identity {
    Identity { ring: WorkerRing::Rulers.name(), name: name.to_owned(), incarnation: 7, address: format!("{name}:80") }
}

impl TestCluster {
    pub(crate) fn new() -> Arc<Self> {
        let state = watch::Sender::new(Arc::new(ClusterState { version: 1, ..Default::default() }));
        Arc::new(Self { state, request: watch::Sender::default(), settled: AtomicU64::new(0) })
    }

    /// Adds a worker to its ring. Leases do not change the members.
    pub(crate) fn join(&self, worker: &Identity) {
        let Identity { ring, name, incarnation, address } = worker.clone();
        let member = ScraperMember { incarnation, address, ..ScraperMember::default() };
        self.state.send_modify(|state| {
            Arc::make_mut(&mut Arc::make_mut(state).scrapers).set(ScraperId { ring, name }, Some(member));
        });
    }
}

impl Cluster for TestCluster {
    fn lease(&self, request: LeaseRequest, _: Duration) -> BoxFuture<'_, Result<LeaseReply, RpcError>> {
        self.request.send_replace(request);
        let (epoch, settled) = (self.state.borrow().scrapers.epoch(), self.settled.load(Ordering::Relaxed));
        ok(LeaseReply { epoch, lease_ms: 2_000, settled_epoch: Some(settled), ..LeaseReply::default() }).boxed()
    }

    fn leave(&self, _: LeaveRequest, _: Duration) -> BoxFuture<'_, Result<(), RpcError>> {
        ok(()).boxed()
    }

    fn watch(&self) -> watch::Receiver<Arc<ClusterState>> {
        self.state.subscribe()
    }
}
