//! The ingester role: stores the replicas of shards.
//!
//! An [`Ingester`] belongs to a cluster and holds the replicas that the shard map assigns to it. It accepts records for the
//! shards that it leads, answers reads if its replica is fresh enough, and, as a leader, cuts and ships blocks.
//!
//! A leader batches records into entries, with its time and its verdicts (`write`). The verdicts name the new series that get no
//! memory, so that all replicas decide alike. When the heads are nearly full, those are the series of the senders that have used up their share
//! (`memory`), and shards free the memory of ended series early (`ship`). The shards of a tenant divide its series limits in rounds,
//! without meta (`quotas`).
//!
//! Each cut is shipped once (`ship`). A block is assembled one series at a time, and a large one in a scratch file. A
//! backlog for windows that are already cut stays readable in the head until a later cut ships it.
//!
//! A node reports wrong checksums (`damage`) and the hashes of its replicas' states (`upkeep::digests`) to meta, which has a
//! damaged replica rebuilt.
//!
//! # Rules that protect acknowledged samples
//!
//! - A record is acknowledged only after it is committed.
//! - A node whose log or snapshot can't be written exits (`fatal`). So does one that meets an entry or a snapshot of a
//!   later feature level.
//! - A leader proposes series of a site only if its head has that site, or after meta has registered it and earlier
//!   leases have ended (`site_hints`).
//! - A node deletes a replica only if meta confirms its removal while it receives no Raft messages (`supervisor`).
//! - A shard that is far ahead of the cluster's time rewinds to it, and keeps all its samples (`head::rewind`).
//!
//! # Layers
//!
//! The modules below are listed in layers, from the bottom up. No module imports a later layer, and `cargo xtask tidy` finds any cycle.
//! To follow a sample into the log, begin with `write`.

// Plain types and functions, and small handles.
mod config;
mod damage; // damaged data on this node's disk
mod error;
mod fatal; // why an ingester can't go on
mod metrics;
mod placement; // where the shard map puts shards and tenants
mod rpc;
mod snapshots; // when a Raft group takes a snapshot
mod time; // the cluster's time

// The memory of the heads, and who makes them grow.
mod memory;

// The series limits and rate limits of tenants.
mod quotas;

// One replica, and then the set of all that are open.
mod replica;
mod replicas;

// Registers the sites of a shard with meta, before writes or moves add their series.
mod site_hints;

// The jobs, which do not know each other.
mod meta_leader; // the work for the whole cluster, while this node leads meta
mod moves; // hands slots, tenants and sites over to other shards
mod quota_service; // divides the limits of tenants among their shards
mod read; // answers queriers
mod ship; // cuts blocks, and uploads them to the bucket
mod upkeep; // heartbeats, checks for damage, and other background tasks
mod write; // admits records, and appends them to the log

// What sets the jobs to work.
mod ingest_service; // the calls to the leaders of shards
mod supervisor; // opens and closes replicas as the shard map requires

// The entry point: the start and the shutdown of an ingester.
mod node;

pub use config::{CompactionConfig, IngesterConfig, IngesterEnv};
pub use error::{IngesterError, NotReady};
pub use fatal::FatalError;
pub use memory::budget::Resource;
pub use meta::TenantSizing;
pub use node::Ingester;
pub use ownership::Directory;
pub use replica::limits::limits_of;
pub use ship::build::{BuiltBlock, build_blocks};
pub use upkeep::scrub::scrub_interval;
