//! The days that an export can read.

use go_compat::DAY_SECONDS;
use model::{TimeRange, Timestamp};
use series::{Aggregated, Queryable};

const DAY_MS: i64 = DAY_SECONDS * 1000;

/// The days of a range that have raw samples.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RawDays {
    /// Their parts within the range, for [`Export::days`](crate::Export::days).
    pub days: Vec<TimeRange>,
    /// The end of the last day in the range that has only hourly aggregates, if there is one. Earlier days are left out.
    pub gone_before: Option<Timestamp>,
}

impl RawDays {
    /// Chooses among the numbers of the UTC days that may have samples.
    pub fn new(storage: &dyn Queryable, days: &[i64], range: TimeRange) -> Self {
        let start_of = |day: i64| Timestamp(day.saturating_mul(DAY_MS));
        let from = |day| TimeRange::new(start_of(day), Timestamp::MAX).intersection(range);
        let lacks_raw = |range: TimeRange| !range.is_empty() && storage.aggregated(range) == Aggregated::Only;
        // A binary search for the first day from which on nothing is lacking.
        let gone_before = lacks_raw(range).then(|| {
            let mut lacking = i64::MIN / DAY_MS - 1;
            let mut whole = i64::MAX / DAY_MS + 1;
            while whole - lacking > 1 {
                let middle = lacking.midpoint(whole);
                *(if lacks_raw(from(middle)) { &mut lacking } else { &mut whole }) = middle;
            }
            start_of(whole)
        });
        let range = range.intersection(TimeRange::new(gone_before.unwrap_or(Timestamp::MIN), Timestamp::MAX));
        let days = days.iter().map(|day| TimeRange::new(start_of(*day), start_of(day + 1)).intersection(range));
        Self { days: days.filter(|day| !day.is_empty()).collect(), gone_before }
    }
}
