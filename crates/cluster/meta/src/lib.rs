//! The metadata group, shard 0: it decides on the cluster's members, the placement of shards, and the catalog of blocks.
//!
//! [`MetaMachine`] is its state machine and holds the [`cluster_state::ClusterState`]; [`Leader`] expires leases and replaces
//! replicas; [`MetaService`] answers the clients of all roles; [`Bootstrap`] forms a cluster or joins one.
//!
//! # Rules that protect acknowledged samples
//!
//! - A change is recorded before its first step. A slot belongs to one shard, and a block exists only if the catalog
//!   has it.
//! - A node that may be a voter stays in the shard map until the group's leader has confirmed its removal
//!   (`placement`).
//! - A placement step carries its version of the shard map, and a node with a newer one refuses it (`leader`).
//! - Only a shard's initial voters may initialize its group, and they lose that right with the first move
//!   (`ring::ShardMap`).
//! - Nodes use the cluster's time, on which most ingesters' clocks agree. Without it, nothing is cut or refused because
//!   of its timestamp (`time`).
//! - A damaged replica is rebuilt only if the others form a majority. It leaves its group, drops its data, and joins
//!   again.
//!
//! # An outdated cluster
//!
//! Below the feature level of the previous release, the leader changes only the list of nodes and the level (`leader::upgrade`).
//! The state machine applies the commands of all levels, because a log has no age limit.
//!
//! # A slot moves
//!
//! 1. The move is recorded in the shard map. The leader, or its successor, asks the old shard to carry it out until it
//!    is done (`leader::slots`).
//! 2. The old shard commits a `Fence`. From then on it refuses the slot's records, and senders retry them with the
//!    latest map.
//! 3. The new shard receives the slot's state as `Adopt` entries (`head::slot_export`). So a stored tick is still a
//!    duplicate, and a series that disappears during the move goes stale once.
//! 4. The map gets the new owner, and records where the slot came from, and when.
//!
//! Samples stay in the old shard until they are shipped and dropped, so queries ask both. Each shard remembers its last
//! move of each slot, so that repeated and delayed steps have no effect.
//!
//! # Watchers
//!
//! A watcher receives the state once, and then only changes, which a node with many watchers coalesces
//! (`service::watch`). A busy replica redirects further watchers to *relays*: ingesters that forward the state that
//! they watch (`service::relays`). A watcher that reaches none of its relays returns to the replica. A relay closes its
//! watches when its own has fallen silent, so each level of relays delays the detection of an outage.
//!
//! An ingester without a replica of meta sends the state to a new watcher once. So the watcher finds the replicas even
//! if `--cluster.peers` names none of them.

mod bootstrap;
mod digests;
mod expected;
mod identity;
mod leader;
mod machine;
mod placement;
mod refusal;
mod removed_rings;
mod service;
mod time;

pub use bootstrap::{Bootstrap, BootstrapError};
pub use expected::{EXPECTED, activity_id, forget, kind_name};
pub use identity::{Identity, IdentityError, IdentityFile};
pub use leader::{ChangeReplicas, GiveSlot, GiveTenant, LEASE, Leader, PlacementDelays, ShardSteps, TenantSizing};
pub use machine::{MetaMachine, MetaView};
pub use removed_rings::{REMOVED_RINGS, decode_removed_rings};
pub use service::shared_state::PUSHING_SITES;
pub use service::{FirstMembers, MetaService};
