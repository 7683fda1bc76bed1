//! The time range of `--start` and `--end`.

use anyhow::{Result, ensure};
use api::rfc3339;
use model::Timestamp;

/// Refuses a range that ends before it starts.
pub(crate) fn check_order(start: Timestamp, end: Timestamp) -> Result<()> {
    ensure!(start <= end, "the range ends ({}) before it starts ({})", rfc3339(end), rfc3339(start));
    Ok(())
}
