//! Helpers for tests that run a cluster as local processes.

mod journals;
mod ports;
mod process;
mod samples;
mod status;

pub use journals::{Journals, Scrape};
pub use ports::{free_ports, free_range};
pub use process::Process;
pub use samples::{FleetSamples, ServedPages};
pub use status::{has_preferred_leaders, is_settled, list, node_at};
