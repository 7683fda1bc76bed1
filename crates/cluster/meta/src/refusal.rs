//! Why meta refuses a command or an operator's order.

use cluster_state::InvalidPolicy;
use cluster_state::wire::WireError;
use model::{BlockId, NodeId, RingName, ShardId, Slot, TenantId};
use shared_state::TableError;
use transport::{ErrorKind, RpcError};

/// Why meta refuses a command or an order. The sender receives the message, as [`ErrorKind::Rejected`].
#[derive(Debug, thiserror::Error)]
pub(crate) enum Refusal {
    #[error(transparent)]
    Malformed(#[from] WireError),
    #[error(transparent)]
    SharedState(#[from] TableError),
    #[error(transparent)]
    Policy(#[from] InvalidPolicy),
    #[error(transparent)]
    Join(#[from] join::JoinError),

    // The message is invalid, or of a later release.
    #[error("the command does not decode: {0}")]
    Undecodable(#[from] prost::DecodeError),
    #[error("a bootstrap without a cluster")]
    BootstrapWithoutCluster,
    #[error("a bootstrap without parameters")]
    BootstrapWithoutParams,
    #[error("this version does not support the order")]
    UnknownOrder,
    #[error("this version does not support the step")]
    UnknownStep,

    // The cluster is not ready for the command.
    #[error("the cluster is not formed yet")]
    NotFormed,
    #[error("{advice}")]
    FeatureLevel { advice: String },
    #[error("the cluster has no shared state at its feature level")]
    NoSharedState,

    // Ownership.
    #[error("another leader has changed the incarnation")]
    ClaimChanged,

    // Nodes.
    #[error("node {0} was never part of this cluster")]
    UnknownNode(NodeId),
    #[error("the identity of node {0} has ended")]
    EndedNodeRegisters(NodeId),
    #[error("the identity of node {0} has ended")]
    NodeEnded(NodeId),
    #[error("node {0} can't be drained: there is no other node for its replicas")]
    LastNode(NodeId),
    #[error("node {0} is draining; `ringwood ctl drain {0} --cancel` stops that")]
    NodeDraining(NodeId),
    #[error("node {0} sends no heartbeats: is it running?")]
    NodeUnreachable(NodeId),
    #[error("no node is up")]
    NoNodeUp,

    // Replicas and leaders.
    #[error("there is no shard {0}")]
    UnknownShard(ShardId),
    #[error("shard {0} can't be without replicas")]
    NoReplicas(ShardId),
    #[error("shard {0} has no leader: nothing can be changed before it has one")]
    Leaderless(ShardId),
    #[error("the replicas of shard {shard} {activity} already: `ringwood ctl shards` shows how far they are")]
    ReplicasChanging { shard: ShardId, activity: &'static str },
    #[error(
        "zone {zone:?} of node {node} holds a replica of shard {shard} already, and both would fail together; \
         --force moves it anyway"
    )]
    SameZone { zone: String, node: NodeId, shard: ShardId },
    #[error("node {node} holds a replica of shard {shard} already")]
    HasReplica { node: NodeId, shard: ShardId },
    #[error("node {node} holds no replica of shard {shard}, which is on {holders:?}")]
    LacksReplica { node: NodeId, shard: ShardId, holders: Vec<u64> },
    #[error("node {node} is about to leave shard {shard}")]
    ReplicaLeaving { node: NodeId, shard: ShardId },
    #[error("node {node} has not opened its replica of shard {shard}")]
    ReplicaNotOpen { node: NodeId, shard: ShardId },
    #[error("node {node} lacks {entries} entries of shard {shard}")]
    ReplicaBehind { node: NodeId, shard: ShardId, entries: u64 },
    #[error("a metadata replica can't be rebuilt in place: move it to another node")]
    RebuildOfMeta,
    #[error("shard {shard} has {count} replicas, and needs that of node {node} for a majority")]
    TooFewReplicas { node: NodeId, shard: ShardId, count: usize },
    #[error("shard {shard} needs node {node} for a majority: replicas on {missed:?} are unreachable or damaged")]
    TooFewIntact { node: NodeId, shard: ShardId, missed: Vec<u64> },

    // The recovery of a shard.
    #[error("the metadata group accepts orders only with a majority, so there is nothing to recover")]
    RecoveryOfMeta,
    #[error("node {node} leads shard {shard}: there is nothing to recover")]
    StillLed { node: NodeId, shard: ShardId },
    #[error(
        "nodes {remaining:?} may still have most replicas of shard {shard}: start them, or end the identities of \
         those that are lost with `ringwood ctl remove NODE --force`"
    )]
    MajorityRemains { shard: ShardId, remaining: Vec<u64> },
    #[error(
        "nodes {remaining:?} may still have shard {shard}: start them, let one be the survivor, or end the \
         identities of those that are lost with `ringwood ctl remove NODE --force`"
    )]
    ReplicasRemain { shard: ShardId, remaining: Vec<u64> },
    #[error("node {node} is still removing its former replica of shard {shard}: try again")]
    FormerReplicaRemains { node: NodeId, shard: ShardId },
    #[error("node {survivor} is unreachable, or has no intact replica of shard {shard}")]
    SurvivorUnusable { survivor: NodeId, shard: ShardId },
    #[error(
        "node {node} has entries of shard {shard} that node {survivor} lacks: let it be the survivor, or try again \
         if the shard has moved away from it"
    )]
    SurvivorBehind { survivor: NodeId, node: NodeId, shard: ShardId },

    // Slots, and the number of shards.
    #[error("there is no shard {0} for samples")]
    NoDataShard(ShardId),
    #[error("shard {0} is starting or retired, and takes no slots")]
    NotServing(ShardId),
    #[error("slot {slot} is on its way to shard {to}")]
    SlotMoving { slot: Slot, to: ShardId },
    #[error("slots are moving")]
    ResizeDuringMoves,
    #[error("the shard map has changed")]
    MapChanged,

    // Rings.
    #[error("the ring without a name can't be removed")]
    UnnamedRing,
    #[error("there is no ring {0}")]
    UnknownRing(RingName),
    #[error("ring {name} has {scrapers} scrapers: stop them first")]
    RingInUse { name: RingName, scrapers: usize },

    // The catalog.
    #[error("cut {cut} of shard {shard} comes before cut {expected}")]
    CutOutOfOrder { shard: ShardId, cut: u64, expected: u64 },
    #[error("block {block} is not of cut {cut} of shard {shard}")]
    BlockOfOtherCut { block: BlockId, shard: ShardId, cut: u64 },
    #[error("block {0} is not in the catalog")]
    UnknownBlock(BlockId),
    #[error("the manifest of tenant {0} has changed")]
    ManifestChanged(TenantId),

    // Deletions and retention policies.
    #[error("the selectors have more than {limit_bytes} bytes")]
    SelectorsTooLarge { limit_bytes: usize },
    #[error(
        "tenant {tenant} has {most} deletions that are not completed, which is the limit: wait for them, and give \
         one request several selectors"
    )]
    TooManyDeletions { tenant: TenantId, most: usize },
    #[error("deletion {0:016x} has begun, and can't be taken back")]
    DeletionBegun(u64),
    #[error("the retention has changed meanwhile: repeat the command")]
    PolicyChanged,
}

impl From<Refusal> for RpcError {
    fn from(refusal: Refusal) -> Self {
        Self::new(ErrorKind::Rejected, refusal.to_string())
    }
}
