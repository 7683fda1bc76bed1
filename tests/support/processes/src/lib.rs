//! Helpers for tests that run a cluster as local processes.

mod ports;
mod process;
mod status;

pub use ports::{free_ports, free_range};
pub use process::Process;
pub use status::{is_settled, list, node_at};
