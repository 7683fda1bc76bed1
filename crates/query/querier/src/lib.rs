//! Presents shards and blocks as one storage.
//!
//! A [`Querier`] plans each query from one version of the catalog. It asks one replica of each shard that may have
//! samples of the tenant, with one request for all replicas of a node. The replica reports the time from which on it holds
//! all samples; older samples are read from the shard's blocks, and from the runs into which blocks were merged. Samples that
//! are in both are equal, and returned once. If a replica fails, another one continues the response. If no replica of a shard
//! responds, the query fails with an error that names the shard: results are never partial.
//!
//! The samples of deletions are hidden until compaction has removed them. Hourly aggregates stand in for raw floats where the engine
//! asks for them.

mod batches;
mod blocks;
mod changes;
mod content;
mod days;
mod deleted;
mod divide;
mod exemplars;
mod fallback;
mod frames;
mod heads;
mod history;
mod labels;
mod local;
mod metric_locations;
mod metrics;
mod node_stream;
mod operations;
mod plan;
mod querier;
mod resharding;
mod shard_stream;
mod shards;
mod site_shards;
mod standing;
mod storage;
mod tenant_shards;
mod timer;
mod work;

pub use blocks::{CacheLimits, StoredSizes};
pub use querier::{Querier, QuerierEnv};
