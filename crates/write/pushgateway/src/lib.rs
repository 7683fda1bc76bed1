//! Keeps the metrics that batch jobs push, as Pushgateway does.
//!
//! A group of pushed metrics is a value of the shared state, so that it survives every process. The receivers share the groups like
//! scrapers share targets: each group has one owner, which stores its last values in every interval until it is deleted.

mod format;
mod pushgateway;
mod repeating;
mod store;

pub use pushgateway::{Config, Environment, PushError, Pushgateway};
