//! How a group reaches its other replicas.

use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use futures::stream::BoxStream;
use model::{NodeId, ShardId};
use openraft::EmptyNode;
use openraft::network::RaftNetworkFactory;
use proto::raft;
use raftlog::TypeConfig;
use stdx::Clock;
use tokio::sync::mpsc;

use crate::SnapshotFolder;
use crate::retention::Retention;
use peer::{Appends, Peer};

mod peer;
mod send_snapshot;

/// A peer could not be reached or did not answer. It may have received the message all the same.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct Unreachable(pub String);

/// A bidirectional stream to a peer. It ends when either side is dropped.
pub struct Duplex<Q, A> {
    /// The messages to the peer.
    pub requests: mpsc::Sender<Q>,
    /// The messages from the peer, until an error or the end of the stream.
    pub answers: BoxStream<'static, Result<A, Unreachable>>,
}

/// The stream that replicates log entries.
pub type AppendStream = Duplex<raft::AppendFrame, raft::AppendReply>;
/// The stream that transfers a snapshot.
pub type SnapshotStream = Duplex<raft::SnapshotFrame, raft::SnapshotReply>;

/// Carries messages between nodes. Knows their addresses, and nothing about Raft.
///
/// An unreachable node is reported within a few seconds, by a deadline or by keep-alive, since openraft waits for the result.
pub trait Network: Send + Sync + 'static {
    /// Sends a call and waits for its reply, for at most `limit`. Calls never queue behind bulk traffic.
    fn call(&self, to: NodeId, call: raft::Call, limit: Duration) -> BoxFuture<'_, Result<raft::Reply, Unreachable>>;

    /// Opens a stream of appends.
    fn append(&self, to: NodeId) -> BoxFuture<'_, Result<AppendStream, Unreachable>>;

    /// Opens a snapshot transfer.
    fn install(&self, to: NodeId) -> BoxFuture<'_, Result<SnapshotStream, Unreachable>>;
}

/// Makes openraft's clients of one group.
pub(crate) struct Peers {
    pub(crate) group: ShardId,
    pub(crate) network: Arc<dyn Network>,
    pub(crate) folder: SnapshotFolder,
    pub(crate) retention: Arc<Retention>,
    pub(crate) clock: Clock,
    pub(crate) lease: Duration,
}

impl RaftNetworkFactory<TypeConfig> for Peers {
    type Network = Peer;

    async fn new_client(&mut self, target: u64, _: &EmptyNode) -> Peer {
        self.peer(target, Appends::Streamed)
    }

    async fn new_heartbeat_client(&mut self, target: u64, _: &EmptyNode) -> Peer {
        self.peer(target, Appends::Called)
    }
}

impl Peers {
    fn peer(&self, target: u64, appends: Appends) -> Peer {
        Peer {
            group: self.group,
            appends,
            to: NodeId(target),
            network: self.network.clone(),
            folder: self.folder.clone(),
            retention: self.retention.clone(),
            clock: self.clock.clone(),
            lease: self.lease,
        }
    }
}
