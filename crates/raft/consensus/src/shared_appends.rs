//! The append streams of all groups between two nodes, on one gRPC stream.
//!
//! Appends of the same moment share a message, and are compressed with the earlier ones: entries repeat their tenants, targets and
//! layouts. Each append stream has a window of its own, so a group that does not answer holds up no other.

mod compression;
mod follower;
mod leader;
#[cfg(test)]
mod tests;

pub(crate) use self::follower::answer;
pub(crate) use self::leader::SharedAppends;
