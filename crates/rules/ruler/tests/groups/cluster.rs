//! A cluster that grants every lease.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use cluster_state::{ClusterState, Node, NodeState, ScraperId, ScraperMember};
use futures::FutureExt;
use futures::future::BoxFuture;
use membership::{Cluster, WorkerRing};
use parking_lot::Mutex;
use proto::meta::{AllRingLabels, LatePeriod, LateRing, LeaseReply, LeaseRequest, LeaveRequest, RingLabels};
use tokio::sync::watch;
use transport::{ErrorKind, RpcError};

pub(crate) struct FakeCluster {
    state: watch::Sender<Arc<ClusterState>>,
    is_away: Mutex<bool>,
    is_backlog_pending: Mutex<bool>,
    /// The external labels of each named ring, and its report while it is late.
    rings: Mutex<BTreeMap<String, (String, Option<LateRing>)>>,
    late_periods: Mutex<BTreeMap<String, LatePeriod>>,
}

impl FakeCluster {
    pub(crate) fn new() -> Arc<Self> {
        let state = ClusterState { version: 1, ..ClusterState::default() };
        Arc::new(Self {
            state: watch::channel(Arc::new(state)).0,
            is_away: Mutex::default(),
            is_backlog_pending: Mutex::default(),
            rings: Mutex::default(),
            late_periods: Mutex::default(),
        })
    }

    /// Lets all requests fail, or ends that.
    pub(crate) fn set_away(&self, is_away: bool) {
        *self.is_away.lock() = is_away;
    }

    /// Sets whether meta waits for the leases of some scrapers, as a new leader does.
    pub(crate) fn set_backlog_pending(&self, is_pending: bool) {
        *self.is_backlog_pending.lock() = is_pending;
    }

    pub(crate) fn report(&self, ring: &str, external_labels: String, late: Option<LateRing>) {
        self.rings.lock().insert(ring.to_owned(), (external_labels, late));
    }

    /// Tells rulers that start later when a ring was late.
    pub(crate) fn remember(&self, ring: &str, period: LatePeriod) {
        self.late_periods.lock().insert(ring.to_owned(), period);
    }

    /// Starts or restarts the only ingester.
    pub(crate) fn start_ingester(&self, incarnation: u64) {
        let node = Node { address: String::new(), zone: String::new(), incarnation, state: NodeState::Up, nonce: 0 };
        let nodes = Arc::new([(model::NodeId(1), node)].into());
        self.state.send_modify(|state| {
            *state = Arc::new(ClusterState { nodes, version: state.version + 1, ..ClusterState::clone(state) });
        });
    }

    pub(crate) fn remove_ring(&self, ring: &str) {
        self.rings.lock().remove(ring);
    }

    fn report_of_rings(&self) -> LeaseReply {
        let known = self.rings.lock();
        let rings = known.iter().map(|(ring, (labels, _))| RingLabels {
            ring: ring.clone(),
            tenant: model::TenantId::default().to_string(),
            external_labels: labels.clone(),
            rules_digest: 0,
        });
        let rings: Vec<RingLabels> = rings.collect();
        let digest = simd::xxhash::xxh3_64(format!("{rings:?}").as_bytes());
        LeaseReply {
            backlog_is_pending: *self.is_backlog_pending.lock(),
            ring_labels: Some(AllRingLabels { digest, rings }),
            late_rings: known.values().filter_map(|(_, late)| late.clone()).collect(),
            late_periods: self.late_periods.lock().clone().into_iter().collect(),
            ..LeaseReply::default()
        }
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
            self.set(
                &name,
                Some(ScraperMember { incarnation, address, is_leaving: leaving, ..ScraperMember::default() }),
            );
            let epoch = self.state.borrow().scrapers.epoch();
            Ok(LeaseReply { epoch, lease_ms: 2_000, settled_epoch: Some(epoch), ..self.report_of_rings() })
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
