//! Adds the series of `remote_read` endpoints to those of queries.
//!
//! As in Prometheus, an endpoint that fails does not fail the query: the result lacks its series, and has a warning.

mod endpoint;
mod error;
mod request;
mod response;
mod storage;
#[cfg(test)]
mod tests;

pub use error::InvalidEndpoint;
pub use storage::{Endpoints, Reader};
