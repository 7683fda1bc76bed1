//! Checks the data directory of an ingester for damage.
//!
//! [`check_node`] reads all files of a stopped ingester, without changing anything.

mod fault;
mod node;

pub use fault::Fault;
pub use node::{CheckError, NodeCheck, SnapshotSize, check_node};
