//! Helpers for tests that run a cluster as local processes.

mod ports;
mod status;

pub use ports::free_ports;
pub use status::{is_settled, list, node_at};
