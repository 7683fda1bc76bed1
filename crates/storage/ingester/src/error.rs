//! Why an ingester does not serve yet.

use consensus::GroupError;
use meta::BootstrapError;
use model::ShardId;

/// Why an ingester can't start.
#[derive(Debug, thiserror::Error)]
pub enum IngesterError {
    /// The node can't join or form a cluster.
    #[error(transparent)]
    Bootstrap(#[from] BootstrapError),
    /// The node's replica of meta can't be opened.
    #[error(transparent)]
    Group(#[from] GroupError),
    /// The cluster has removed the identity that is on the node's disk.
    #[error(
        "the cluster no longer accepts this node: {0}. Move its data directory away, and it comes back as a new node"
    )]
    Ended(String),
    /// The cluster refuses the node for another reason, such as a binary that is too old. Its data are still needed.
    #[error("the cluster does not accept this node: {0}")]
    Refused(String),
}

/// What an ingester waits for before it is ready.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NotReady {
    /// The cluster's feature level is too low for this binary.
    #[error(transparent)]
    Outdated(#[from] cluster_state::Outdated),
    /// The state of meta has not arrived.
    #[error("the shard map is not loaded yet")]
    NoShardMap,
    /// The replica of this shard is being opened.
    #[error("shard {0} is not open yet")]
    Closed(ShardId),
    /// The replica of this shard knows no leader.
    #[error("shard {0} has no leader")]
    NoLeader(ShardId),
}
