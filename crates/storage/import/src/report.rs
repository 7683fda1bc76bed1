//! What an import tells its caller.

use std::fmt;
use std::time::Duration;

use go_compat::{Date, Decimals, format_rfc3339};
use model::{TenantId, TimeRange, format_duration};
use read_back::{Comparison, Tally, advice_on_deletions};

/// The note of a command that has added samples to a cluster which has completed a deletion.
pub const REVIVAL_NOTE: &str = "series were deleted in this cluster, which keeps no list of them. If the added samples are of \
                                such series, they are back, and have to be deleted again";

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
    /// A failure of its own kind: whole days are older than the retention.
    Expired(String),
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
    /// A query returns all its samples already.
    AlreadyImported,
    /// The retention would remove it at once.
    BeyondRetention,
    /// Some samples are left out, for reasons that failures name.
    Incomplete {
        /// The number of samples that are stored.
        stored: u64,
        /// The number of the others that the cluster lacks.
        left_out: u64,
    },
}

impl fmt::Display for DayReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: ", day_text(&self.tenant, self.day))?;
        match self.outcome {
            DayOutcome::Stored(samples) => write!(f, "{samples} samples imported"),
            DayOutcome::Planned(samples) => write!(f, "about {samples} samples would be imported"),
            DayOutcome::AlreadyImported => write!(f, "already imported"),
            DayOutcome::BeyondRetention => write!(f, "skipped, because it is older than the retention"),
            DayOutcome::Incomplete { stored, left_out } => write!(f, "{stored} samples imported, {left_out} left out"),
        }
    }
}

/// The result of an import. Each sample that is read counts in one of the numbers of samples.
#[derive(Debug, Default)]
pub struct Summary {
    /// The days that have got samples, or would get some in a dry run.
    pub days: usize,
    /// The days of which a query returned all samples before.
    pub imported_before: usize,
    /// The days that are older than the retention.
    pub beyond_retention: usize,
    /// The samples that a query returns, and did not return before. A dry run estimates them.
    pub stored: u64,
    /// Those of `stored` that the source has only in downsampled blocks.
    pub aggregated: u64,
    /// The samples that a query returned before.
    pub stored_before: u64,
    /// The samples that repeat a timestamp of their series.
    pub repeated: u64,
    /// The samples whose series and time another replica covers.
    pub replicated: u64,
    /// The samples that a query does not return. The failures have the reasons.
    pub left_out: u64,
    /// The texts of all [`Event::Failure`]s and [`Event::Expired`].
    pub failures: Vec<String>,
}

impl Summary {
    /// The number of samples that were read from the source.
    pub fn read(&self) -> u64 {
        self.stored + self.stored_before + self.repeated + self.replicated + self.left_out
    }
}

/// Why a query does not return some samples after they were offered to the cluster, and what to do: a text for each reason.
pub fn reasons_of(comparison: &Comparison) -> Vec<String> {
    let Comparison { missing, conflicting, expired, hidden, deletions, .. } = comparison;
    let reasons = [
        (hidden, format!("a deletion that is not completed applies to them. {}", advice_on_deletions(deletions))),
        (expired, "the retention removes them at once. Raise it, or leave them out by --start".to_owned()),
        (
            conflicting,
            "the cluster has other values for their series and times, and keeps these. To replace them, delete them first"
                .to_owned(),
        ),
        (
            missing,
            "a query does not return them. Before feature level 6, a day of which the cluster keeps only aggregates takes no \
             samples; otherwise run the command again"
                .to_owned(),
        ),
    ];
    let reasons = reasons.into_iter().filter(|(tally, _)| tally.samples > 0);
    reasons.map(|(tally, reason)| format!("{} are left out, because {reason}", tally_text(tally))).collect()
}

/// A number of samples in messages.
pub(crate) fn tally_text(Tally { samples, example }: &Tally) -> String {
    let example = example.as_ref().map(|labels| format!(" (such as those of {labels})")).unwrap_or_default();
    format!("{samples} samples{example}")
}

/// A day of a tenant in messages.
pub(crate) fn day_text(tenant: &TenantId, day: i64) -> String {
    let Date { year, month, day } = Date::from_unix_days(day);
    format!("{year:04}-{month:02}-{day:02}, tenant {tenant}")
}

/// A time range in messages.
pub(crate) fn range_text(range: TimeRange) -> String {
    let [start, end] = [range.start(), range.end()].map(|time| format_rfc3339(time.as_ms(), Decimals::Shortest));
    format!("{start} to {end}")
}
