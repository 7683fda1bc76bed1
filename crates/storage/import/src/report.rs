//! What an import tells its caller.

use std::fmt;
use std::time::Duration;

use compactor::Checksum;
use go_compat::{Date, Decimals, format_rfc3339};
use model::{TenantId, TimeRange, format_duration};

/// Something that has happened.
#[derive(Debug)]
pub enum Event {
    /// The import has advanced. This comes several times a second.
    Progress(Progress),
    /// A day is finished.
    Day(DayReport),
    /// Something that the user should know, and that is no failure.
    Note(String),
    /// Samples of the source are lost, or can't be stored.
    Failure(String),
}

/// How far an import is.
#[derive(Clone, Copy, Debug, Default)]
pub struct Progress {
    /// The part that is done, from 0 to 1; 0 if the source does not tell its size.
    pub done: f64,
    /// The samples that are read.
    pub samples: u64,
    /// The time since the start.
    pub elapsed: Duration,
}

impl fmt::Display for Progress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} samples read", self.samples)?;
        if self.done > 0.0 {
            let seconds = (self.elapsed.as_secs_f64() * (1.0 - self.done) / self.done).ceil().min(1e9) as u64;
            let seconds = if seconds > 600 { seconds.next_multiple_of(60) } else { seconds };
            write!(f, ", {:.0} %, about {} left", (self.done * 100.0).floor(), format_duration(seconds as i64 * 1000))?;
        }
        Ok(())
    }
}

/// What has become of a day.
#[derive(Clone, Debug)]
pub struct DayReport {
    /// The tenant.
    pub tenant: TenantId,
    /// The UTC day, counted from 1970.
    pub day: i64,
    /// The outcome.
    pub outcome: DayOutcome,
}

/// What has become of a day.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DayOutcome {
    /// This many samples are stored.
    Stored(u64),
    /// A dry run would store about this many samples.
    Planned(u64),
    /// An earlier import has stored the same samples.
    AlreadyImported,
    /// The retention would delete it at once.
    BeyondRetention,
    /// The cluster has only aggregates of this day, to which no samples can be added.
    RawGone,
    /// This many samples are not stored, because hourly aggregates of other samples cover their times. The others are stored.
    Conflicting(u64),
}

impl fmt::Display for DayReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Date { year, month, day } = Date::from_unix_days(self.day);
        write!(f, "{year:04}-{month:02}-{day:02}, tenant {}: ", self.tenant)?;
        match self.outcome {
            DayOutcome::Stored(samples) => write!(f, "{samples} samples imported"),
            DayOutcome::Planned(samples) => write!(f, "about {samples} samples would be imported"),
            DayOutcome::AlreadyImported => write!(f, "already imported"),
            DayOutcome::BeyondRetention => write!(f, "skipped, because it is older than the retention"),
            DayOutcome::RawGone => write!(f, "not imported, because the cluster keeps only aggregates of this day"),
            DayOutcome::Conflicting(samples) => {
                write!(f, "{samples} samples not imported, because the cluster has aggregates of others at their times")
            }
        }
    }
}

/// The result of an import.
#[derive(Debug, Default)]
pub struct Summary {
    /// The days that are stored, or that a dry run would store.
    pub days: usize,
    /// The days that an earlier import has stored.
    pub imported_before: usize,
    /// The days that are older than the retention.
    pub beyond_retention: usize,
    /// The samples of the stored days, as read from the source. A dry run estimates their number, and has no sum.
    pub source: Checksum,
    /// The samples of these days, as read back from the bucket.
    pub stored: Checksum,
    /// The samples of `source` that are not stored, because another one has the same series and timestamp.
    pub duplicates: Checksum,
    /// The same for samples that were left out before they were counted in `source`.
    pub repeated_samples: u64,
    /// The texts of all [`Event::Failure`]s.
    pub failures: Vec<String>,
}

/// A time range in messages.
pub(crate) fn range_text(range: TimeRange) -> String {
    let [start, end] = [range.start(), range.end()].map(|time| format_rfc3339(time.as_ms(), Decimals::Shortest));
    format!("{start} to {end}")
}
