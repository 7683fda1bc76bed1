//! One Raft group: a pure state machine, replicated.
//!
//! A [`Group`] runs a [`StateMachine`] under openraft: proposals become entries, committed entries are applied, a snapshot
//! is a list of immutable files of which a follower fetches only those it lacks.
//! [`Groups`] answers the calls that other nodes make to the groups of this one. Calls travel over a [`Network`]: gRPC
//! ([`RaftNetwork`] and [`RaftService`]), or anything else in tests.
//!
//! With `raftlog`, one of the two doorways to openraft: no type of it appears in this crate's interface.
//!
//! # Rules that protect committed entries
//!
//! - An entry is applied by all replicas, or stops those that can't read it.
//! - A leader that restarts is a follower until it is elected in another term: it may have sent entries that it lost
//!   (`raftlog`).
//! - A replica that was removed from a node keeps its vote and its last log id there. If it returns, it neither leads
//!   nor votes for a shorter log until it has that entry again (`rejoin_guard`).
//! - The last step of a membership change waits until a majority of the new members is reachable, and the next leader
//!   completes an unfinished change (`group`).
//! - An append stream that ends with unanswered requests counts as failed (`network`).
//! - A leadership transfer tries the other voters in turn if the first one does not take over, and never targets a
//!   learner (`leader_transfer`).
//! - A finished snapshot never replaces a newer one, and files are pinned before a snapshot is built (`files`).
//! - The log is purged only after the snapshot, its folder and the parent folders are synced (`files`).
//!
//! # Idle groups
//!
//! An idle cluster pays for packets and wake-ups. So all groups of a node share one timer (`pace`), and openraft's
//! heartbeats travel in one message per peer. These messages also carry the probes by which followers replace a slow
//! leader: docs/adr/0025-slow-parts.md.
//!
//! Bounded reads use *coalesced heartbeats*, which have the term and the commit index of each group that the sender
//! leads (`heartbeats`). They pause while nobody needs them, so the first read after a pause waits for one (`demand`).
//! A follower dates a commit index by its own request, or by its last reply that the leader had received. So neither a
//! delayed message nor a paused process makes an old index look recent (`following`).

mod campaign;
mod check;
mod complaints;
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
mod latencies;
mod leader_transfer;
mod machine;
mod network;
mod pace;
mod probes;
mod receive;
mod rejoin_guard;
mod retention;
mod serve;
mod shared_appends;
mod snapshot;
mod state_machine;
mod status;
mod sync_times;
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
pub use probes::Notes;
pub use state_machine::{StateMachine, TooNew};
pub use status::{CAUGHT_UP_ENTRIES, GroupStatus, RaftRole};
pub use typed_group::Group;
