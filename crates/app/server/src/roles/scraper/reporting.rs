//! Adds to the leases of a scraper what only its process knows, for rulers, the list of clusters and the doctor.

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use cluster_state::{Client, ClusterState};
use distributor::Distributor;
use futures::future::BoxFuture;
use membership::Cluster;
use proto::health::Problem;
use proto::meta::{LeaseReply, LeaseRequest, LeaveRequest};
use ruler::Offering;
use tokio::sync::{Notify, watch};
use transport::{ClusterTls, RpcError};

use crate::file_size::bytes_at;
use crate::process::Process;
use crate::services::Services;

/// How often the disk buffer is measured while there is a backlog.
const INTERVAL: Duration = Duration::from_secs(5);

pub(super) struct ReportingCluster {
    client: Client,
    tls: Option<Arc<ClusterTls>>,
    distributor: Arc<Distributor>,
    memory_limit_bytes: u64,
    disk_bytes: AtomicU64,
    has_backlog: Notify,
    problems: watch::Receiver<Vec<Problem>>,
    offering: Arc<Offering>,
}

impl ReportingCluster {
    pub(super) fn start(process: &Process, services: &Services, buffer_folder: Option<PathBuf>) -> Arc<Self> {
        let cluster = Arc::new(Self {
            client: services.client.clone(),
            tls: process.nodes.net().tls(),
            distributor: services.distributor().clone(),
            memory_limit_bytes: process.sizes.scrape_buffer.bytes(),
            disk_bytes: AtomicU64::new(0),
            has_backlog: Notify::new(),
            problems: services.lease_problems.subscribe(),
            offering: process.offering.clone(),
        });
        let Some(folder) = buffer_folder else { return cluster };
        let measured = cluster.clone();
        let pool = process.pools.reading.clone();
        let clock = process.clock.clone();
        process.tasks.spawn_until_stopped("backlog-size", async move {
            loop {
                measured.has_backlog.notified().await;
                let folder = folder.clone();
                match pool.run(move || bytes_at(&folder)).await {
                    Ok(bytes) => measured.disk_bytes.store(bytes, Ordering::Relaxed),
                    Err(error) => tracing::warn!(%error, "can't measure the disk buffer"),
                }
                clock.sleep(INTERVAL).await;
            }
        });
        cluster
    }
}

impl Cluster for ReportingCluster {
    fn lease(&self, mut request: LeaseRequest, limit: Duration) -> BoxFuture<'_, Result<LeaseReply, RpcError>> {
        request.version = env!("CARGO_PKG_VERSION").to_owned();
        request.certificate_expires_ms = self.tls.as_ref().map(|tls| tls.expiry().certificate_s.saturating_mul(1000));
        request.problems = self.problems.borrow().clone();
        request.rules_version = Some(self.offering.version());
        if request.has_backlog {
            self.has_backlog.notify_one();
            let in_memory = self.distributor.fill_ratio() * self.memory_limit_bytes as f64;
            request.backlog_bytes = in_memory as u64 + self.disk_bytes.load(Ordering::Relaxed);
        }
        Cluster::lease(&self.client, request, limit)
    }

    fn leave(&self, request: LeaveRequest, limit: Duration) -> BoxFuture<'_, Result<(), RpcError>> {
        Cluster::leave(&self.client, request, limit)
    }

    fn watch(&self) -> watch::Receiver<Arc<ClusterState>> {
        self.client.watch()
    }
}
