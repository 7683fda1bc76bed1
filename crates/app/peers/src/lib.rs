//! Calls between processes: targets, rules, and the slices of queries.
//!
//! [`Peers`] is the client and [`PeerService`] the server of `proto/ringwood/peer.proto`, which runs on the port of the HTTP server.
//! The module `over_http` asks over the HTTP API where that is not possible: see `docs/adr/0016-calls-between-processes.md`.
//! Commands read that API with an [`ApiClient`].
//!
//! Without a certificate, no call bypasses the authentication of the HTTP API.

mod api_client;
mod client;
mod error;
mod membership;
mod over_http;
mod service;
mod wire;

pub use api_client::{ApiClient, http_settings};
pub use client::{Callee, Peers};
pub use error::{PeerError, SettingsError};
pub use over_http::HttpPages;
pub use service::PeerService;
