//! One Raft group: a pure state machine, replicated.
//!
//! A [`Group`] runs a [`StateMachine`] under openraft: proposals become entries, committed entries are applied, a snapshot
//! is a list of immutable files of which a follower fetches only those it lacks.
//! [`Groups`] answers the calls that other nodes make to the groups of this one. Calls travel over a [`Network`]: gRPC
//! ([`RaftNetwork`] and [`RaftService`]), or anything else in tests.
//!
//! With `raftlog`, one of the two doorways to openraft: no type of it appears in this crate's interface.

mod campaign;
mod check;
mod config;
mod demand;
mod error;
mod files;
mod following;
mod group;
mod groups;
mod grpc_network;
mod grpc_service;
mod heartbeats;
mod leader_transfer;
mod machine;
mod network;
mod pace;
mod receive;
mod rejoin_guard;
mod retention;
mod serve;
mod shared_appends;
mod snapshot;
mod state_machine;
mod status;
mod typed_group;
mod wire;

pub use check::{SnapshotCheck, SnapshotFault, check_snapshot};
pub use config::{LOG_TAIL, Timing};
pub use error::{GroupError, ProposeError};
pub use files::{SnapshotFolder, SnapshotReader, SnapshotSummary, SnapshotWriter};
pub use group::{GroupEnv, Proposed, RaftGroup, Step};
pub use groups::Groups;
pub use grpc_network::RaftNetwork;
pub use grpc_service::RaftService;
pub use network::{AppendStream, Duplex, Network, SnapshotStream, Unreachable};
pub use state_machine::{StateMachine, TooNew};
pub use status::{CAUGHT_UP_ENTRIES, GroupStatus, RaftRole};
pub use typed_group::Group;
