//! Merges the blocks of all shards into runs, and the runs of a day into one.
//!
//! The leader of meta runs the [`Scheduler`]: it plans jobs, hands their tasks to workers, and commits the results. A [`Worker`] keeps
//! no state: it merges the inputs of a task into new files, and reads these back. `docs/adr/0009-compaction.md` has the reasons.
//!
//! Further jobs apply deletions and retention policies, and compute hourly aggregates. Imports write runs with a [`Sorter`], and add
//! them to a [`Destination`], which also combines aggregates from elsewhere with those of its cluster.
//!
//! A merge changes no result of a query.

mod checksum;
mod conflicts;
mod destination;
mod hour_sorter;
mod job;
mod merge;
mod metrics;
mod overlap;
mod plan;
mod scheduler;
mod settings;
mod sorter;
#[cfg(test)]
mod tests;
mod worker;

pub use checksum::Checksum;
pub use conflicts::conflicts;
pub use destination::{Destination, DestinationError, Incoming, Verdict, storage};
pub use hour_sorter::HourSorter;
pub use merge::{MergeError, Merger, Workspace};
pub use overlap::Overlap;
pub use scheduler::{Scheduler, SchedulerEnv};
pub use settings::{RunLimits, Settings};
pub use sorter::{Sorted, Sorter};
pub use worker::{ThroughMeta, WorkSource, Worker, status};
