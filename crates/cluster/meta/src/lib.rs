//! The metadata group, shard 0: it decides on the cluster's members, the placement of shards, and the catalog of blocks.
//!
//! [`MetaMachine`] is its state machine and holds the [`cluster_state::ClusterState`]; [`Leader`] expires leases and replaces
//! replicas; [`MetaService`] answers the clients of all roles; [`Bootstrap`] forms a cluster or joins one.

mod bootstrap;
mod digests;
mod expected;
mod identity;
mod leader;
mod machine;
mod placement;
mod refusal;
mod service;
mod time;

pub use bootstrap::{Bootstrap, BootstrapError};
pub use expected::{EXPECTED, activity_id, forget, kind_name};
pub use identity::{Identity, IdentityError, IdentityFile};
pub use leader::{ChangeReplicas, GiveSlot, GiveTenant, LEASE, Leader, PlacementDelays, ShardSteps, TenantSizing};
pub use machine::{MetaMachine, MetaView};
pub use service::{FirstMembers, MetaService};
