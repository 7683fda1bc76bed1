//! The flags for queries.

use std::time::Duration;

use clap::Args;
use shared_flags::duration;
use stdx::ByteSize;

use super::prometheus::count;

/// The flags for queries.
#[derive(Clone, Debug, Args)]
pub(crate) struct QueryFlags {
    /// Maximum time a query may take before being aborted.
    #[arg(long = "query.timeout", env = "RINGWOOD_QUERY_TIMEOUT", default_value = "2m", value_parser = duration)]
    pub(crate) timeout: Duration,
    /// Maximum number of queries executed concurrently.
    #[arg(
        id = "query_max_concurrency",
        value_name = "MAX_CONCURRENCY",
        long = "query.max-concurrency",
        env = "RINGWOOD_QUERY_MAX_CONCURRENCY",
        default_value_t = 20
    )]
    pub(crate) max_concurrency: usize,
    /// Maximum number of samples a single query can load into memory.
    #[arg(
        long = "query.max-samples",
        env = "RINGWOOD_QUERY_MAX_SAMPLES",
        default_value_t = 50_000_000,
        value_parser = count
    )]
    pub(crate) max_samples: u64,
    /// Evaluate aggregations and queries by site on the ingesters where the result is the same.
    #[arg(
        long = "query.push-down",
        env = "RINGWOOD_QUERY_PUSH_DOWN",
        default_value_t = true,
        action = clap::ArgAction::Set
    )]
    pub(crate) push_down: bool,
    /// Length of the slices in which longer range queries are evaluated; 0 evaluates every query as a whole.
    #[arg(long = "query.slice-duration", env = "RINGWOOD_QUERY_SLICE_DURATION", default_value = "1d", value_parser = duration)]
    pub(crate) slice_duration: Duration,
    /// Size of the cache for the results of slices, and of that for the past days of rules; 0 disables them. Default: 1/32 of the memory, and at most 128MiB.
    #[arg(long = "query.results-cache-bytes", env = "RINGWOOD_QUERY_RESULTS_CACHE_BYTES")]
    pub(crate) results_cache_bytes: Option<ByteSize>,
    /// Share the slices and key ranges of large queries with the other queriers, which must reach each other at --web.advertise-address.
    #[arg(
        long = "query.share-slices",
        env = "RINGWOOD_QUERY_SHARE_SLICES",
        default_value_t = true,
        action = clap::ArgAction::Set
    )]
    pub(crate) share_slices: bool,
    /// Fewest samples for each querier when a large aggregation is divided by key range; 0 divides none.
    #[arg(long = "query.key-range-samples", env = "RINGWOOD_QUERY_KEY_RANGE_SAMPLES", default_value_t = 5_000_000)]
    pub(crate) key_range_samples: u64,
    /// Maximum memory of a single query. Default: a quarter of the memory (an eighth beside an ingester), and at most 512MiB.
    #[arg(
        id = "query_memory_limit",
        value_name = "MEMORY_LIMIT",
        long = "query.memory-limit",
        env = "RINGWOOD_QUERY_MEMORY_LIMIT"
    )]
    pub(crate) memory_limit: Option<ByteSize>,
    /// Maximum lookback for instant vector selectors.
    #[arg(
        long = "query.lookback-delta",
        env = "RINGWOOD_QUERY_LOOKBACK_DELTA",
        default_value = "5m",
        value_parser = duration
    )]
    pub(crate) lookback_delta: Duration,
    /// Size of the cache for block pages (unused if the bucket is a local directory, which the operating system caches). The
    /// index cache gets half as much in addition. Default: an eighth of the memory (1/16 beside an ingester), and at most 256MiB.
    #[arg(long = "query.cache-bytes", env = "RINGWOOD_QUERY_CACHE_BYTES")]
    pub(crate) cache_bytes: Option<ByteSize>,
    /// Size of a cache for block pages in the directory `cache` of `--storage.path`, which survives restarts (unused if the bucket is a
    /// local directory). Default: none.
    #[arg(long = "query.disk-cache-bytes", env = "RINGWOOD_QUERY_DISK_CACHE_BYTES")]
    pub(crate) disk_cache_bytes: Option<ByteSize>,
}
