//! The status of targets, for users.

mod losses;
mod merging;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use distributor::Delivery;
use model::Labels;
use parking_lot::Mutex;
use proto::entry::{Outcome, RecordAnswer};
use row_writer::Families;
use series_filter::EntryId;

use crate::target::Target;
pub use losses::{RefusedSeries, RejectedSamples};
pub(crate) use losses::{Rejecter, StoredRow, rejected_count};
pub use merging::Merging;

/// The health of a target.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Health {
    /// Not scraped yet, or not by this scraper.
    #[default]
    Unknown,
    /// The last scrape succeeded.
    Up,
    /// The last scrape failed.
    Down,
}

impl Health {
    /// The name in Prometheus' API.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Unknown => "unknown",
            Self::Up => "up",
            Self::Down => "down",
        }
    }
}

/// A scrape that is stored within this time in ms has not waited for a rate limit.
const UNDELAYED_MS: i64 = 2000;

/// The result of the last scrape of a target by this scraper.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ScrapeStatus {
    /// The health.
    pub health: Health,
    /// The error, with Prometheus' message; empty if it succeeded.
    pub last_error: String,
    /// Whether the scrape has failed because the scraper had no memory for it.
    pub lacks_memory: bool,
    /// Why the last answered scrape is not stored, by part. The target is up nevertheless.
    pub rejections: BTreeMap<u32, String>,
    /// The series of the target that shards refuse. The target is up nevertheless.
    pub refused_series: RefusedSeries,
    /// Why single samples of the last scrape are not stored. The target is up nevertheless.
    pub rejected_samples: RejectedSamples,
    /// Why scrapes of the target are stored late; empty if they are not.
    pub delay: String,
    /// Its start, in ms since the epoch; `None` if there was none.
    pub last_scrape_ms: Option<i64>,
    /// Its duration.
    pub last_duration: Duration,
    /// Whether it had samples after relabeling.
    pub has_samples: bool,
    /// The metadata of the last valid page.
    pub families: Families,
    /// The metrics that have overridden an external label since the page was last parsed as a whole.
    pub overrides: Overrides,
    /// The series of the last valid page that the settings of the tenant have dropped or summed.
    pub filtered_series: Vec<FilteredSeries>,
    /// Why an entry of `drop_series` is not applied to some series of the last valid page.
    pub unapplied_entry: Option<String>,
    /// A series that other targets may write, too.
    pub merging: Option<Merging>,
}

/// The series of a target that one entry of `drop_series` drops or sums.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FilteredSeries {
    /// The entry.
    pub entry: EntryId,
    /// What the entry does, and why.
    pub description: String,
    /// The number of series.
    pub count: u64,
}

/// Some of the metrics whose series have their own value for an external label, each with the name of that label.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Overrides(BTreeSet<(String, String)>);

impl Overrides {
    /// How many are kept. They are examples: one exporter may have thousands.
    const MOST: usize = 3;

    /// The metrics and the labels, sorted.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0.iter().map(|(metric, label)| (metric.as_str(), label.as_str()))
    }

    pub(crate) fn add(&mut self, metric: &str, label: &str) {
        if self.0.len() < Self::MOST {
            self.0.insert((metric.to_owned(), label.to_owned()));
        }
    }
}

impl ScrapeStatus {
    /// The error of the last scrape, or else why scrapes, series or samples are not stored or are delayed; empty if none of these.
    pub fn problem(&self) -> String {
        if !self.last_error.is_empty() {
            self.last_error.clone()
        } else if let Some(why) = self.rejections.values().next() {
            format!("the scrape is not stored: {why}")
        } else if let Some(why) = self.refused_series.reason() {
            format!("some series are not stored: {why}")
        } else if !self.delay.is_empty() {
            format!("samples are delayed: {}", self.delay)
        } else if let Some(why) = self.rejected_samples.reason() {
            format!("some samples are not stored: {why}")
        } else if let Some(why) = &self.unapplied_entry {
            format!("some series are not dropped or summed: {why}")
        } else {
            String::new()
        }
    }

    /// Notes whether a part of a scrape is stored.
    pub(crate) fn note_delivery(&mut self, part: u32, delivery: &Delivery) {
        match delivery.as_ref().map_or_else(|dropped| Some(dropped.to_string()), rejection) {
            Some(why) => self.rejections.insert(part, why),
            None => self.rejections.remove(&part),
        };
    }

    /// Notes the answer to a stored part of a scrape. `oldest` is the series with the oldest sample of the part, if that is known.
    pub(crate) fn note_stored(
        &mut self,
        row: StoredRow,
        answer: &RecordAnswer,
        oldest: Option<&Labels>,
        waited_ms: i64,
    ) {
        if answer.delay_ms > 0 || waited_ms <= UNDELAYED_MS {
            self.delay.clone_from(&answer.delay_reason);
        }
        self.refused_series.note(row, answer);
        self.rejected_samples.note_answer(Rejecter::Part(row.part), answer, oldest);
    }
}

/// Why a shard has not stored a scrape; `None` if it has this one, or that of another scraper.
fn rejection(answer: &RecordAnswer) -> Option<String> {
    Some(match answer.outcome() {
        Outcome::Stored | Outcome::Duplicate | Outcome::Superseded => return None,
        Outcome::TooOld => {
            "it is much older than the newest samples of its shard: it was delayed, or a clock is or was wrong"
                .to_owned()
        }
        Outcome::TooNew => {
            "it is ahead of the cluster's time: check the clocks of the scraper and the ingesters".to_owned()
        }
        Outcome::Malformed => format!("it is invalid: {}", answer.reason),
        other @ (Outcome::UnknownLayout | Outcome::UnknownReference | Outcome::Moved | Outcome::Split) => {
            format!("its shard has answered {} to each attempt", other.as_str_name())
        }
    })
}

/// An active target.
#[derive(Clone, Debug)]
pub struct ActiveTarget {
    /// The target.
    pub target: Arc<Target>,
    /// Whether this scraper owns it. If not, its owner has the current status.
    pub is_owned: bool,
    /// The status.
    pub status: ScrapeStatus,
}

/// The targets of one job.
#[derive(Clone, Debug)]
pub struct PoolTargets {
    /// The job's name.
    pub scrape_pool: String,
    /// The external labels that are stored with its series.
    pub ring_labels: Labels,
    /// The active targets, scraped by all scrapers together.
    pub active: Vec<ActiveTarget>,
    /// The discovered labels of targets that relabelling dropped, as many as the job keeps.
    pub dropped: Vec<Labels>,
    /// The number of dropped targets.
    pub dropped_count: usize,
}

/// A status that a scrape loop updates and the API reads.
pub(crate) type SharedStatus = Arc<Mutex<ScrapeStatus>>;

#[cfg(test)]
mod tests {
    use distributor::Dropped;

    use super::*;

    #[test]
    fn a_target_shows_why_a_part_is_not_stored_until_it_is() {
        let answer = |outcome: Outcome| Ok(RecordAnswer { outcome: outcome.into(), ..RecordAnswer::default() });
        let mut status = ScrapeStatus::default();
        status.note_delivery(1, &answer(Outcome::TooOld));
        status.note_delivery(0, &answer(Outcome::Stored));
        assert!(status.problem().starts_with("the scrape is not stored: it is much older"), "{}", status.problem());
        status.note_delivery(1, &Err(Dropped::BufferFull));
        assert_eq!(status.problem(), "the scrape is not stored: the buffer was full");
        status.note_delivery(1, &answer(Outcome::Duplicate));
        assert_eq!(status.problem(), "");
    }
}
