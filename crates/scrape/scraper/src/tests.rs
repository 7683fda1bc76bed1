//! Integration tests of the crate, with their fakes.

mod cluster;
mod growth;
mod outage;
mod scraping;
mod server;
mod shard;

pub(crate) use cluster::FakeCluster;
pub(crate) use shard::{FakeShard, Samples};
