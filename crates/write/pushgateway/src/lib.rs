//! Keeps the metrics that batch jobs push, as Pushgateway does.
//!
//! As in Pushgateway's API, a *group* is the metrics that were pushed with one grouping key. It is a value of the shared state, so that
//! it survives every process. The receivers share the groups as members of a ring: each group has one owner, which stores its last
//! values in every interval until it is deleted. A push is answered only after the shards have admitted its series.

mod filtering;
mod format;
mod pushgateway;
mod repeating;
mod reserving;
mod store;

pub use pushgateway::{Config, Environment, Pushgateway};
