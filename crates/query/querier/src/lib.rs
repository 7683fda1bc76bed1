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
//!
//! Shards without the tenant or the selected sites are not asked (`tenant_shards`, `site_shards`), and replicas in this
//! process are read directly. Blocks that no shard has cut, such as backfills of rules, are always read. All responses
//! and open blocks count against the one budget of the query. Aggregations and counts that shards evaluate are variants
//! of one request (`work`).

mod batches;
mod blocks;
mod by_site;
mod changes;
mod content;
mod days;
mod deleted;
mod divide;
mod exemplars;
mod failed_attempts;
mod fallback;
mod frames;
mod heads;
mod history;
mod labels;
mod local;
mod metric_locations;
mod metrics;
mod moved_sites;
mod node_stream;
mod operations;
mod plan;
mod querier;
mod resharding;
mod shard_stream;
mod shards;
mod site_shards;
mod slow_nodes;
mod standing;
mod storage;
mod tenant_shards;
mod timer;
mod work;

pub use blocks::{CacheLimits, StoredSizes};
pub use querier::{Querier, QuerierEnv};
