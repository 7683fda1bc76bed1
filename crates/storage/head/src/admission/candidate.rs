//! A series that asks to be admitted, and the decision about it.

use std::sync::Arc;

use capacity::{Charge, SeriesKind};
use model::{Labels, LabelsRef, METRIC_NAME};
use record::{LayoutDefinition, REPORT_SERIES, RecordLimits, RecordResult, ScrapeKind, ScrapeRow};

use super::quota::Quota;
use super::refusal::Refusal;
use crate::encoding::bits::Bits;

/// How a series has come to the shard.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Origin {
    /// The series is in a row of a scraper or a ruler, which asks for a refused series again with a later row.
    Scraped,
    /// The series is one that a scraper adds to each target, such as `up`.
    Report,
    /// The series is pushed or reserved. Its sender repeats it only while it waits for room: any other refusal loses its samples.
    Pushed,
}

/// A series that asks to be admitted.
#[derive(Clone, Copy)]
pub(crate) struct Candidate<'a> {
    /// The labels that the series shares with the others of its record, if the record has them separately.
    pub(crate) common: Option<&'a Labels>,
    /// The other labels of the series.
    pub(crate) own: LabelsRef<'a>,
    pub(crate) origin: Origin,
    /// The position of a new series in its record. A released series has none, because it is in memory already.
    pub(crate) position: Option<u32>,
}

/// A series of a record that needs memory: the head does not have the series yet, or has charged it for smaller samples.
#[derive(Clone, Debug)]
pub struct NewSeries {
    /// The position of the series in the record's definition, or among the record's pushed series. A growing series of a scrape has
    /// its slot here.
    pub position: u32,
    /// All labels of the series.
    pub labels: Labels,
    /// Which exception applies to the series.
    pub kind: SeriesKind,
    /// What the series will count against the limit of the heads, if the earlier series of its record are admitted. A growing
    /// series has the rise of its charge here.
    pub charge: Charge,
}

impl Candidate<'_> {
    fn labels(self) -> Labels {
        match self.common {
            Some(common) => Labels::from_pairs(common.iter().chain(self.own.iter())),
            None => self.own.to_labels(),
        }
    }

    fn kind(self, labels: &Labels, limits: &RecordLimits) -> SeriesKind {
        if !limits.continued.is_empty() && limits.continued.contains(&labels.series_hash()) {
            SeriesKind::Continued
        } else if self.origin == Origin::Report {
            SeriesKind::Report
        } else {
            SeriesKind::Ordinary
        }
    }

    /// Describes a new series for the leader, which judges the memory. `None` if the series was only released.
    pub(crate) fn to_new_series(self, charge: Charge, limits: &RecordLimits) -> Option<NewSeries> {
        let labels = self.labels();
        Some(NewSeries { position: self.position?, kind: self.kind(&labels, limits), labels, charge })
    }
}

/// Admits a series, or returns why it is refused. `refuse_new_series` is the leader's reason for refusing all new series of the record.
pub(crate) fn admit(
    series: Candidate<'_>,
    refuse_new_series: Option<&Arc<str>>,
    limits: &RecordLimits,
    quota: &mut Quota,
    answer: &mut RecordResult,
) -> Result<(), Refusal> {
    // Memory comes first, so that a series which is not stored takes no room of its tenant.
    if let Some(position) = series.position
        && let Some(why) = refuse_new_series.or_else(|| limits.refusal_at(position))
    {
        return Err(Refusal { reason: why.clone() });
    }
    // Most tenants have no limits, and then the labels need not be built.
    if !limits.are_set() {
        return Ok(());
    }
    let labels = series.labels();
    match series.kind(&labels, limits) {
        SeriesKind::Report | SeriesKind::Continued | SeriesKind::Growing => Ok(()),
        SeriesKind::Ordinary => quota.admit(labels.borrowed(), series.origin == Origin::Scraped, limits, answer),
    }
}

/// The series of a definition as candidates, in their order. Those that are no report series have the given origin.
pub(crate) fn candidates(definition: &LayoutDefinition, origin: Origin) -> impl Iterator<Item = Candidate<'_>> {
    let LayoutDefinition { common, series, .. } = definition;
    let common_name = common.get(METRIC_NAME);
    // A scraper puts its report series behind those of the page, which may have the same names.
    let is_report = |at: &usize| REPORT_SERIES.contains(&common_name.unwrap_or(series[*at].metric()));
    let reports: Vec<usize> = (0..series.len()).rev().filter(is_report).take(REPORT_SERIES.len()).collect();
    series.iter().enumerate().map(move |(at, own)| Candidate {
        common: Some(common),
        own: own.borrowed(),
        origin: if reports.contains(&at) { Origin::Report } else { origin },
        position: Some(at as u32),
    })
}

/// The slots that have a value in a row whose layout has `count` slots. Only their series ask to be admitted. A reservation has no
/// row, and asks for all its series.
pub(crate) fn slots_with_values(row: &ScrapeRow<'_>, count: usize) -> Bits {
    match chunk::row::decode_present(row.row, count) {
        Ok(Some(words)) if row.kind == ScrapeKind::Row => Bits::from_words(&words),
        // An invalid row is rejected when its values are decoded.
        _ => Bits::below(count),
    }
}
