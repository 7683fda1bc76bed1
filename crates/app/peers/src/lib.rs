//! Requests to the HTTP API of other processes of the cluster.
//!
//! A response is read into the type from which the other process has written it. That process may have an older or a newer
//! version, so unknown members are ignored, and a new member needs a default.

mod client;

pub use client::{PeerError, Peers, http_settings};
