//! The state machine of a data shard: decodes log entries and applies them to the head.
//!
//! Applying is deterministic: the same entries lead to the same head on every replica, and a repeated record is stored once.
//! Decisions that depend on more than the state (quotas, how far a tick is ahead of the wall clock) are made by the leader, and
//! written into the entry as verdicts. Clients receive the result of the apply, never a guess of the leader.

mod machine;
mod records;

pub use machine::{Mark, ShardMachine, ShardView};
