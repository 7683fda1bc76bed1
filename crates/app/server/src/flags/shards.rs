//! The flags for shards and their placement.

use std::time::Duration;

use clap::Args;
use ring::ShardCount;
use shared_flags::duration;
use stdx::ByteSize;

/// The flags for shards and their placement.
#[derive(Clone, Debug, Args)]
pub(crate) struct ShardFlags {
    /// Number of shards, or `auto`, which follows the ingesters and the series. A cluster is resharded when the value changes on all
    /// ingesters. Default: `auto` for a new cluster.
    #[arg(long = "shards", env = "RINGWOOD_SHARDS")]
    pub(crate) count: Option<ShardCount>,
    /// Number of replicas of each shard of a new cluster, limited by the number of nodes.
    #[arg(long = "replication-factor", env = "RINGWOOD_REPLICATION_FACTOR", default_value_t = 3)]
    pub(crate) replication_factor: u32,
    /// Time range of a block in a new cluster.
    #[arg(long = "block.duration", env = "RINGWOOD_BLOCK_DURATION", default_value = "2h", value_parser = duration)]
    pub(crate) block_duration: Duration,
    /// Replace the replicas of an ingester that has sent no heartbeat for this long, if other nodes can hold them. 0: never.
    #[arg(
        long = "placement.replace-after",
        env = "RINGWOOD_PLACEMENT_REPLACE_AFTER",
        default_value = "10m",
        value_parser = duration
    )]
    pub(crate) replace_after: Duration,
    /// Move a slot from a shard that has received far more samples than the others for this long to the one that receives
    /// fewest. 0: only `ctl move-slot` moves slots. All nodes must run a version that supports it.
    #[arg(
        long = "placement.move-slots-after",
        env = "RINGWOOD_PLACEMENT_MOVE_SLOTS_AFTER",
        default_value = "0s",
        value_parser = duration
    )]
    pub(crate) move_slots_after: Duration,
    /// Give a tenant or a site one slot for this many series, so that a small one is in few shards. 0: all use all slots, as the
    /// default tenant always does.
    #[arg(
        long = "placement.tenant-series-per-slot",
        env = "RINGWOOD_PLACEMENT_TENANT_SERIES_PER_SLOT",
        default_value_t = 100_000
    )]
    pub(crate) tenant_series_per_slot: u64,
    /// Take slots from a tenant or a site that has had too many for this long.
    #[arg(
        long = "placement.shrink-tenants-after",
        env = "RINGWOOD_PLACEMENT_SHRINK_TENANTS_AFTER",
        default_value = "5m",
        value_parser = duration
    )]
    pub(crate) shrink_tenants_after: Duration,
    /// Maximum bytes per second of copies of shards that an ingester receives. 0: no limit.
    #[arg(long = "placement.copy-rate-limit", env = "RINGWOOD_PLACEMENT_COPY_RATE_LIMIT", default_value = "50MB")]
    pub(crate) copy_rate_limit: ByteSize,
}
