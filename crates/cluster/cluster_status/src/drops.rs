//! How many series the entries of `drop_series` keep out, by the reports of scrapers and receivers.

use proto::meta::StatusReply;
use series_filter::{EntryId, estimate_series};

/// The numbers of series that an entry drops or sums now.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DroppedSeries {
    /// The series on the last pages of the scrapers that are in contact.
    pub scraped: u64,
    /// An estimate of the series that were pushed in the last minutes.
    pub pushed: u64,
}

impl DroppedSeries {
    /// The series of an entry.
    pub fn of(id: EntryId, status: &StatusReply) -> Self {
        let rings = status.ring_reports.iter().flat_map(|reports| reports.rings.values());
        let scraped = rings.filter_map(|report| report.dropped_series.get(&id.0).copied()).fold(0, u64::saturating_add);
        let processes =
            status.findings.iter().flat_map(|findings| &findings.processes).filter(|process| !process.is_silent);
        let samples = processes.flat_map(|process| &process.dropped_pushes).filter(|dropped| dropped.entry == id.0);
        Self { scraped, pushed: estimate_series(samples.flat_map(|sample| sample.hashes.iter().copied())) }
    }

    /// The scraped and the pushed series together.
    pub fn total(self) -> u64 {
        self.scraped.saturating_add(self.pushed)
    }
}
