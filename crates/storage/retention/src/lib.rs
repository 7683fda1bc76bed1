//! Deletes the blocks that are beyond the configured age or size.
//!
//! The leader of meta runs [`Retention`]. It first removes a block from the catalog, so that new queries don't read it, and deletes
//! its files an hour later, when no query reads them any more. In between, a record in the bucket names the block, so that the next
//! leader goes on: docs/operate/buckets.md.

mod limits;
mod metrics;
mod records;
mod retention;
mod sweep;

pub use limits::Limits;
pub use records::{confirm, removed_blocks, withdraw_confirmation};
pub use retention::{Catalog, Retention, RetentionError};
