//! The messages of Prometheus' remote read, and the samples that remote write shares with it.
//!
//! They are generated from `prompb.proto`. The requests of remote write are not: `receiver` and `remote_write` read and write
//! them in place, for speed.

mod histogram;
mod read;
mod response;

#[allow(missing_docs, clippy::allow_attributes_without_reason, reason = "generated")]
mod generated {
    include!(concat!(env!("OUT_DIR"), "/prompb.rs"));
}

pub use generated::*;
pub use response::{ResponseError, frame_size, series_of_frame, series_of_message};

/// The header of remote write requests that has the id of the cluster which sends them.
pub const CLUSTER_HEADER: &str = "x-ringwood-cluster";
