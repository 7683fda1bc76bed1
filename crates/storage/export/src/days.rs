//! The days that an export reads.

use go_compat::DAY_SECONDS;
use model::{TimeRange, Timestamp};

const DAY_MS: i64 = DAY_SECONDS * 1000;

/// The parts of some UTC days that are within a range, for [`Export::days`](crate::Export::days).
pub fn days_within(days: &[i64], range: TimeRange) -> Vec<TimeRange> {
    let start_of = |day: i64| Timestamp(day.saturating_mul(DAY_MS));
    let days = days.iter().map(|day| TimeRange::new(start_of(*day), start_of(day + 1)).intersection(range));
    days.filter(|day| !day.is_empty()).collect()
}
