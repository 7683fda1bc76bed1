//! Removes the blocks and runs that are beyond the configured age or size, and deletes what has left the catalog.
//!
//! The leader of meta runs [`Retention`]. Blocks and runs first leave the catalog, here or by compaction, so that new queries don't read
//! them. Their files are deleted after a delay, when no query reads them any more. In between, a record in the bucket names them, so
//! that the next leader goes on: docs/operate/buckets.md. It also begins and completes the deletions of series, which compaction applies.

mod deletions;
mod limits;
mod metrics;
mod records;
mod replaced;
mod retention;
mod sweep;

pub use deletions::{Progress, Stage, progress};
pub use limits::Limits;
pub use records::{confirm, is_adopting, removed_blocks, withdraw_confirmation};
pub use replaced::{replaced_blocks, replaced_keys};
pub use retention::{Retention, RetentionError};
