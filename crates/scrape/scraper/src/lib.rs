//! Scrapes targets: fetches their pages, reads them, and ships them to their shards as rows.
//!
//! A [`Scraper`] has a [`Job`] for each `scrape_config`. All scrapers of a cluster discover all targets; each scrapes those
//! that the ring assigns to it, also while the cluster is away. A target has its own loop, which sends the layout of its page to the
//! shard once; after that, each scrape is a row of values.
//!
//! Rules use the same way: a [`RingMember`] shares them with other processes, and [`ComputedSeries`] stores their results.
//!
//! A target's planned times depend only on its ID and interval, and identify its scrapes: so no sample is stored twice when the
//! target moves to another scraper, or has two owners for a moment.

mod acting;
#[doc(hidden)]
pub mod bench;
mod computed;
mod disk_buffer;
mod fetch;
mod job;
mod journal;
mod membership;
mod metrics;
mod outbox;
mod page;
mod pool;
mod remembered;
mod ring_member;
mod schedule;
mod scrape_loop;
mod scraper;
mod shipment;
mod status;
mod target;
#[cfg(test)]
mod tests;
mod url;

pub use computed::{BufferedSeries, ComputedSeries, ComputedTick, NotStored, Stored};
pub use disk_buffer::DiskBufferConfig;
pub use job::{Histograms, Job, Limits};
pub use membership::{Backlog, Cluster};
pub use ring_member::{Assignment, ItemWork, Leaving, RingMember, RingMemberConfig};
pub use scraper::{Config, Environment, MakeClient, Scraper};
pub use shipment::Sink;
pub use status::{ActiveTarget, Families, Health, PoolTargets, ScrapeStatus};
pub use target::{Populated, Target, TargetError};
