//! The ingester role: stores the replicas of shards.
//!
//! An [`Ingester`] belongs to a cluster and holds the replicas that the shard map assigns to it. It accepts records for the
//! shards that it leads, answers reads if its replica is fresh enough, and, as a leader, cuts and ships blocks.
//!
//! A leader batches records into entries, with its time and its verdicts (`batch`). The verdicts name the new series
//! that get no memory, so that all replicas decide alike (`admission`). When the heads are nearly full (`budget`), those are
//! the series of the sender that has grown most (`growth`), and shards free the memory of ended series early (`ship`). The shards of a
//! tenant divide its series limits in rounds, without meta (`quotas`).
//!
//! Each cut is shipped once (`ship`). A block is assembled one series at a time, and a large one in a scratch file. A
//! backlog for windows that are already cut stays readable in the head until a later cut ships it.
//!
//! A node reports wrong checksums (`damage`) and the hashes of its replicas' states (`digests`) to meta, which has a
//! damaged replica rebuilt.
//!
//! # Rules that protect acknowledged samples
//!
//! - A record is acknowledged only after it is committed.
//! - A node whose log or snapshot can't be written exits (`fatal`). So does one that meets an entry or a snapshot of a
//!   later feature level.
//! - A leader proposes series of a site only if its head has that site, or after meta has registered it and earlier
//!   leases have ended (`site_hints`).
//! - A node deletes a replica only if meta confirms its removal while it receives no Raft messages (`replicas`).
//! - A shard that is far ahead of the cluster's time rewinds to it, and keeps all its samples (`head::rewind`).

mod admission;
mod admitted_sites;
mod batch;
mod bucket_status;
mod budget;
mod catalog;
mod compaction;
mod damage;
mod deferred;
mod deletions;
mod digests;
mod edge_gate;
mod error;
mod fatal;
mod growth;
mod handovers;
mod heartbeats;
mod ingest_service;
mod limits;
mod loads;
mod local_reads;
mod metrics;
mod node;
mod owner;
mod quotas;
mod references;
mod replica;
mod replicas;
mod resizes;
mod retirement;
mod ring_metrics;
mod scrub;
mod seeds;
mod select_service;
mod shard_steps;
mod shared;
mod ship;
mod site_hints;
mod site_sizes;
mod slots;
mod snapshots;
mod time;

pub use budget::Resource;
pub use compaction::CompactionConfig;
pub use error::{IngesterError, NotReady};
pub use fatal::FatalError;
pub use limits::limits_of;
pub use meta::TenantSizing;
pub use node::{Ingester, IngesterConfig, IngesterEnv};
pub use ownership::Directory;
pub use scrub::scrub_interval;
pub use ship::build_block;
