//! Messages that cross a wire or reach a disk.
//!
//! Generated from `proto/`, where every message and field is explained.

macro_rules! messages {
    ($($(#[$doc:meta])* $name:ident = $package:literal;)*) => {
        $(
            $(#[$doc])*
            pub mod $name {
                pub use v1::*;

                /// Version 1: fields are added to it, never changed.
                #[allow(missing_docs, clippy::allow_attributes_without_reason, clippy::large_enum_variant, reason = "generated")]
                pub mod v1 {
                    tonic::include_proto!($package);
                }
            }
        )*
    };
}

messages! {
    /// The alerts that rulers save.
    alerts = "ringwood.alerts.v1";
    /// The document that lists a backup.
    backup = "ringwood.backup.v1";
    /// How compactors get their work.
    compaction = "ringwood.compaction.v1";
    /// What a data shard replicates, and the answers to it.
    entry = "ringwood.entry.v1";
    /// What a snapshot of a shard has beside its segment files.
    head = "ringwood.head.v1";
    /// The problems of processes, and the events of the cluster.
    health = "ringwood.health.v1";
    /// What gateways offer to scrapers of other networks.
    gateway = "ringwood.gateway.v1";
    /// How samples reach the leaders of shards.
    ingest = "ringwood.ingest.v1";
    /// How edge clusters join.
    join = "ringwood.join.v1";
    /// Deletions of series, and retention policies.
    lifecycle = "ringwood.lifecycle.v1";
    /// What everyone asks of meta.
    meta = "ringwood.meta.v1";
    /// Who may change the data of a cluster in the bucket.
    ownership = "ringwood.ownership.v1";
    /// What processes ask of scrapers, rulers and queriers.
    peer = "ringwood.peer.v1";
    /// How full the heads of an ingester are, and who fills them.
    pressure = "ringwood.pressure.v1";
    /// The metrics that batch jobs have pushed.
    pushed = "ringwood.pushed.v1";
    /// The limits of tenants in shards.
    quota = "ringwood.quota.v1";
    /// What replicas of a group say to each other, and how entries lie in the log.
    raft = "ringwood.raft.v1";
    /// The saved progress of remote write.
    remote_write = "ringwood.remote_write.v1";
    /// Runs, and the documents in the bucket that list them.
    runs = "ringwood.runs.v1";
    /// How queriers read from ingesters.
    select = "ringwood.select.v1";
    /// The slots of sites, and the shards that have them.
    site = "ringwood.site.v1";
    /// The slices and key ranges that queriers share.
    slice = "ringwood.slice.v1";
    /// State that several processes change.
    state = "ringwood.state.v1";
    /// How often metrics are queried.
    usage = "ringwood.usage.v1";
}
