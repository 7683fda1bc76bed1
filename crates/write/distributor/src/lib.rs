//! Delivers records to the leaders of their shards.
//!
//! Every producer of records (scraper, receiver, ruler) has a [`Distributor`]. It sorts records by shard, sends them in batches
//! over one stream per node, and finds the current leader. Failed batches are retried, because records are idempotent: a record
//! is answered by its shard, or counted as dropped because the buffer is full.
//!
//! The records of a shard are sent in order, also after an outage: docs/adr/0006-outages.md. When the buffer is full, the oldest
//! records are dropped. Pushes are repeated by their clients, so a shard that does not answer keeps only about a batch of them.
//!
//! Scrapes are flushed at multiples of a period of the wall clock, so that all scrapers share messages, entries and
//! syncs. A silent connection costs probes, so unused streams are closed (`link`).

mod batch;
mod buffer;
mod config;
mod delivery;
mod distributor;
mod lane;
mod link;
mod metrics;
mod moved;
mod pace;
mod pushed;
mod relay;
mod repair;
mod route;
mod slot_order;
mod turns;
mod unreached;
mod window;

pub use batch::{Delivery, Dropped, Outgoing, RECORD_OVERHEAD};
pub use config::Config;
pub use distributor::{Appended, Distributor};
pub use link::{Acknowledged, RECEIPTS};
pub use pushed::{PushSettings, PushedSeries, samples_of_claim};
pub use relay::Relay;
pub use repair::Repair;
pub use route::Routes;
pub use turns::backlog_ring;
