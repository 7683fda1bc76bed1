//! Requests to the HTTP API of other processes of the cluster.

mod client;

pub use client::{PeerError, Peers, http_settings};
