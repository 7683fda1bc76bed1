//! A cluster that grants every lease.

use std::sync::Arc;
use std::time::Duration;

use cluster_state::{ClusterState, FEATURE_LEVEL, ScraperId, ScraperMember};
use futures::FutureExt;
use futures::future::BoxFuture;
use membership::{Cluster, WorkerRing};
use parking_lot::Mutex;
use proto::meta::{LeaseReply, LeaseRequest, LeaveRequest};
use tokio::sync::watch;
use transport::{ErrorKind, RpcError};

pub(crate) struct FakeCluster {
    state: watch::Sender<Arc<ClusterState>>,
    is_away: Mutex<bool>,
}

impl FakeCluster {
    pub(crate) fn new() -> Arc<Self> {
        let state = ClusterState { feature_level: FEATURE_LEVEL, ..ClusterState::default() };
        Arc::new(Self { state: watch::channel(Arc::new(state)).0, is_away: Mutex::default() })
    }

    /// Lets all requests fail, or ends that.
    pub(crate) fn set_away(&self, is_away: bool) {
        *self.is_away.lock() = is_away;
    }

    fn set(&self, name: &str, member: Option<ScraperMember>) {
        let id = ScraperId { ring: WorkerRing::Rulers.name(), name: name.to_owned() };
        self.state.send_if_modified(|state| {
            let is_news = state.scrapers.get(&id) != member.as_ref();
            if is_news {
                let mut next = ClusterState::clone(state);
                Arc::make_mut(&mut next.scrapers).set(id, member);
                next.version += 1;
                *state = Arc::new(next);
            }
            is_news
        });
    }

    fn check(&self) -> Result<(), RpcError> {
        if *self.is_away.lock() { Err(RpcError::new(ErrorKind::Unknown, "meta has no leader")) } else { Ok(()) }
    }
}

impl Cluster for FakeCluster {
    fn lease(&self, request: LeaseRequest, _: Duration) -> BoxFuture<'_, Result<LeaseReply, RpcError>> {
        async move {
            self.check()?;
            let LeaseRequest { name, incarnation, address, leaving, .. } = request;
            self.set(&name, Some(ScraperMember { incarnation, address, is_leaving: leaving, released: [].into() }));
            let epoch = self.state.borrow().scrapers.epoch();
            Ok(LeaseReply { epoch, lease_ms: 2_000, settled_epoch: Some(epoch), ..LeaseReply::default() })
        }
        .boxed()
    }

    fn leave(&self, request: LeaveRequest, _: Duration) -> BoxFuture<'_, Result<(), RpcError>> {
        async move {
            self.check()?;
            self.set(&request.name, None);
            Ok(())
        }
        .boxed()
    }

    fn watch(&self) -> watch::Receiver<Arc<ClusterState>> {
        self.state.subscribe()
    }
}
