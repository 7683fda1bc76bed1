//! Scrapes targets: fetches their pages, reads them, and ships them to their shards as rows.
//!
//! A [`Scraper`] has a [`Job`] for each `scrape_config`. All scrapers of a cluster discover all targets; each scrapes those
//! that the ring assigns to it, also while the cluster is away. A target has its own loop, which sends the layout of its page to the
//! shard once; after that, each scrape is a row of values.
//!
//! The crate `membership` keeps the lease and assigns the targets, and `row_writer` encodes and delivers the rows.
//!
//! A target's planned times depend only on its ID and interval, and identify its scrapes: so no sample is stored twice when the
//! target moves to another scraper, or has two owners for a moment.
//!
//! After a job's own relabelling, the filter of the target's tenant drops, relabels and sums series. Its settings come with the lease.
//!
//! Pages and their series are charged to a [`ScrapeMemory`] before they are allocated. When that is full, the targets that have grown fail.

#[doc(hidden)]
pub mod bench;
mod fetch;
mod filters;
mod job;
mod journal;
mod largest_metric;
mod memory;
mod metrics;
mod page;
mod pool;
mod progress;
mod schedule;
mod scrape_loop;
mod scraper;
mod shared_sums;
mod status;
mod target;
#[cfg(test)]
mod tests;
mod url;

pub use job::{Enforcement, Histograms, Job, Limits};
pub use memory::{MemoryLimits, Resident, ScrapeMemory};
pub use scraper::{Config, Environment, MakeClient, Scraper};
pub use status::{
    ActiveTarget, FilteredSeries, Health, Merging, Overrides, PoolTargets, RefusedSeries, RejectedSamples, ScrapeStatus,
};
pub use target::{Populated, Target, TargetError};
