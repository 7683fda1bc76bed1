//! The messages of Prometheus' remote read, remote write and federation, generated from `proto/prometheus/`.
//!
//! For speed, `receiver` reads the series of remote write 1.0 in place, and `remote_write` writes its requests in place.

mod histogram;
mod read;
mod response;

#[allow(missing_docs, clippy::allow_attributes_without_reason, reason = "generated")]
mod generated {
    include!(concat!(env!("OUT_DIR"), "/prompb.rs"));
}

/// The protobuf exposition format.
#[allow(missing_docs, clippy::allow_attributes_without_reason, reason = "generated")]
pub mod exposition {
    include!(concat!(env!("OUT_DIR"), "/prompb.exposition.rs"));
}

pub use generated::*;
pub use histogram::InvalidHistogram;
pub use response::{ResponseError, frame_size, series_of_frame, series_of_message};

/// The header of remote write requests that has the id of the cluster which sends them.
pub const CLUSTER_HEADER: &str = "x-ringwood-cluster";
