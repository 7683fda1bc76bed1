//! Sends stored samples to the `remote_write` endpoints of the configuration.
//!
//! There is no queue: samples are read from storage when the endpoint can take them. The series of an endpoint are divided into
//! partitions, which all senders share like scrapers share targets. The progress of a partition is saved as shared state.
//! `docs/operate/remote-storage.md` describes the guarantees.
//!
//! A slow endpoint delays no other.

mod backlog;
mod batch;
mod census;
mod checkpoint;
mod classic;
mod cloud;
mod combiner;
mod delivery;
mod endpoint;
mod error;
mod messages;
mod metadata;
mod metrics;
mod partition;
mod progress;
mod reader;
mod rebuild;
mod scan;
mod selection;
mod sender;
mod settled;
#[cfg(test)]
mod tests;

pub use error::EndpointError;
pub use metadata::Families;
pub use sender::{Config, Endpoints, Environment, Sender, Storage};
