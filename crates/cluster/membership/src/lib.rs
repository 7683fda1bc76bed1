//! Shares work among the processes of a ring.
//!
//! A *worker* is a process that holds a lease in a ring. The hash ring over the lease holders assigns each *item* to one of them:
//!
//! | workers | ring | items |
//! | --- | --- | --- |
//! | scrapers | named by the operator | targets |
//! | rulers | [`WorkerRing::Rulers`] | rule groups |
//! | receivers | [`WorkerRing::Receivers`] | the metrics of batch jobs |
//! | queriers | [`WorkerRing::Queriers`] | none: the slices of a query are assigned when it runs |
//! | senders of remote write | [`WorkerRing::Senders`] | partitions of endpoints |
//!
//! When an item changes its owner, the former one goes on until its successor has begun. While meta is away, each worker keeps its
//! items.
//!
//! A worker that has all its items in one list joins as a [`RingMember`]. One that tracks its progress by itself, as a scraper does
//! for each job, implements [`Worker`], runs a [`LeaseKeeper`], and follows the [`Ownership`] that this publishes.
//!
//! The messages and the state of meta call every worker a scraper, and every item a target.

mod balance;
mod cluster;
mod deliveries;
mod last_membership;
mod lease;
mod ownership;
mod ring_member;
#[cfg(test)]
mod test_cluster;
mod worker;
mod worker_ring;

pub use cluster::Cluster;
pub use deliveries::{Backlog, Deliveries, Rings};
pub use last_membership::LastMembership;
pub use lease::LeaseKeeper;
pub use ownership::{HANDOVER_DELAY_MS, ItemWork, Ownership};
pub use ring_member::{Assignment, Backlogs, Leaving, RingMember};
pub use worker::{Identity, ItemDigest, LeaseEvent, ScraperReport, WorkReport, Worker};
pub use worker_ring::WorkerRing;
