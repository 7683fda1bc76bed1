//! The connection to meta.

use std::sync::Arc;
use std::time::Duration;

use cluster_state::ClusterState;
use futures::FutureExt;
use futures::future::BoxFuture;
use proto::meta::{LeaseReply, LeaseRequest, LeaveRequest};
use tokio::sync::watch;
use transport::RpcError;

/// The part of meta that workers use.
pub trait Cluster: Send + Sync + 'static {
    /// Takes or renews a worker's lease.
    fn lease(&self, request: LeaseRequest, limit: Duration) -> BoxFuture<'_, Result<LeaseReply, RpcError>>;

    /// Releases a worker's lease.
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
