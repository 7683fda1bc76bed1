//! Decodes the messages of records.

use std::fmt::Display;
use std::sync::Arc;

use model::{Exemplar, Histogram, Labels, LayoutHash, TargetId, Timestamp, Value};
use proto::entry;

use crate::definition::{decode_borrowed, decode_definition};
use crate::limits::RecordLimits;
use crate::pushed::PushedBatch;
use crate::references::with_unlabeled;
use crate::routing::decode_routing;
use crate::row::{LayoutChange, OUTAGES, RESERVATIONS, ScrapeKind, ScrapeRow, SentExemplar};

/// Why a record or a command can't be applied by any replica. A shard answers it with the outcome `Malformed`.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct Malformed(String);

impl Malformed {
    /// An error with the text of `reason`, which the answer carries to the sender.
    pub fn new(reason: impl Display) -> Self {
        Self(reason.to_string())
    }
}

/// Decodes the scrape of a record, without its site and the limits of its tenant.
///
/// # Errors
/// If the record is malformed.
pub fn decode_scrape<'a>(
    scrape: &'a entry::Scrape,
    record: &entry::Record,
    refuse_new_series: Option<Arc<str>>,
    feature_level: u32,
) -> Result<ScrapeRow<'a>, Malformed> {
    let kind = match scrape.kind() {
        entry::ScrapeKind::Reservation if feature_level >= RESERVATIONS => ScrapeKind::Reservation,
        // Binaries of lower levels read an unknown kind as the default one.
        entry::ScrapeKind::Row | entry::ScrapeKind::Reservation => ScrapeKind::Row,
        entry::ScrapeKind::Final => ScrapeKind::Final,
    };
    Ok(ScrapeRow {
        target: decode_target(&scrape.target_id, &record.ring)?,
        part: scrape.part,
        parts: scrape.parts,
        owner_epoch: scrape.owner_epoch,
        tick_ms: scrape.tick_ms,
        timestamp_ms: scrape.timestamp_ms,
        interval_ms: scrape.interval_ms,
        kind,
        // A final record has no row, and needs no layout.
        layout: if scrape.layout.is_empty() {
            LayoutHash(0)
        } else {
            LayoutHash(id(&scrape.layout, "the layout's name")?)
        },
        change: change(scrape)?,
        row: &scrape.row,
        reference: scrape.reference,
        becomes_reference: scrape.becomes_reference,
        timed: crate::decode_times(scrape, feature_level)?,
        track_timestamps_staleness: scrape.track_timestamps_staleness,
        out_of_order_ms: if feature_level >= crate::LATE_SCRAPED_SAMPLES { scrape.out_of_order_window_ms } else { 0 },
        histograms: histograms(scrape)?,
        starts: starts(scrape)?,
        start_use: scrape.start_use(),
        increases: match feature_level >= crate::INCREASES {
            true => crate::Increases { slots: scrape.increase_slots.clone(), since_tick_ms: scrape.increases_since_ms },
            false => crate::Increases::default(),
        },
        exemplars: exemplars(&scrape.exemplars)?,
        refuse_new_series,
        limits: RecordLimits::default(),
        feature_level,
        routing: decode_routing(record)?,
        site: None,
        // Only senders that buffer name their level.
        is_buffered: record.feature_level > 0 && feature_level >= OUTAGES,
        failed_without_lease: scrape.failed_without_lease && feature_level >= OUTAGES,
        awaits_other_parts: scrape.awaits_other_parts && feature_level >= crate::AWAITED_PARTS,
        writer: scrape.writer,
    })
}

/// The id in the whole cluster of a target of `ring`.
///
/// # Errors
/// If the id has the wrong length.
pub fn decode_target(target_id: &[u8], ring: &str) -> Result<TargetId, Malformed> {
    Ok(TargetId(id(target_id, "the target's id")?).in_ring(ring))
}

fn change(scrape: &entry::Scrape) -> Result<LayoutChange, Malformed> {
    match (&scrape.definition, &scrape.delta) {
        (Some(_), Some(_)) => Err(Malformed::new("the scrape has both a definition and a delta")),
        (Some(definition), None) => decode_definition(definition).map(LayoutChange::Defined).map_err(Malformed::new),
        (None, Some(delta)) => {
            let appended = delta.appended.as_ref().map_or_else(|| Ok(Default::default()), decode_definition);
            Ok(LayoutChange::Delta {
                base: LayoutHash(id(&delta.base, "the base of a layout")?),
                removed: delta.removed_slots.clone(),
                appended: appended.map_err(Malformed::new)?,
            })
        }
        (None, None) => Ok(LayoutChange::Known),
    }
}

fn histograms(scrape: &entry::Scrape) -> Result<Vec<(u32, Arc<Histogram>)>, Malformed> {
    let column = histogram_column(&scrape.histograms, scrape.histogram_slots.len())?;
    by_slot(&scrape.histogram_slots, column.into_iter().map(Arc::new), "histograms")
}

fn starts(scrape: &entry::Scrape) -> Result<Vec<(u32, i64)>, Malformed> {
    let starts = scrape.start_ages.iter().map(|age| scrape.timestamp_ms.saturating_sub(*age));
    by_slot(&scrape.start_slots, starts, "starts")
}

/// Exemplars, each with the number of its series.
fn exemplars(exemplars: &[entry::Exemplar]) -> Result<Vec<(u32, SentExemplar)>, Malformed> {
    let exemplar = |exemplar: &entry::Exemplar| {
        let labels = Labels::from_canonical_bytes(&exemplar.labels)
            .ok_or_else(|| Malformed::new("the labels of an exemplar"))?;
        let timestamp = Timestamp(exemplar.timestamp_ms);
        let sent = Exemplar { labels, value: exemplar.value, timestamp };
        Ok((exemplar.series, SentExemplar { exemplar: sent, is_timed: !exemplar.untimed }))
    };
    exemplars.iter().map(exemplar).collect()
}

fn histogram_column(bytes: &[u8], count: usize) -> Result<Vec<Histogram>, Malformed> {
    let mut column = Vec::new();
    let rest = chunk::histograms::decode(bytes, count, &mut column)
        .map_err(|error| Malformed::new(format!("histograms: {error}")))?;
    if rest.is_empty() { Ok(column) } else { Err(Malformed::new("the histograms have trailing bytes")) }
}

pub(crate) fn by_slot<T>(
    slots: &[u32],
    values: impl ExactSizeIterator<Item = T>,
    what: &str,
) -> Result<Vec<(u32, T)>, Malformed> {
    if slots.len() != values.len() {
        return Err(Malformed::new(format!("{} slots for {} {what}", slots.len(), values.len())));
    }
    Ok(slots.iter().copied().zip(values).collect())
}

/// Decodes pushed samples. The series that references name have empty labels.
///
/// # Errors
/// If the record is malformed.
pub fn decode_samples(samples: &entry::Samples) -> Result<PushedBatch, Malformed> {
    let mut bytes = Vec::new();
    let (series, definition) = match &samples.series {
        Some(definition) => decode_borrowed(definition, &mut bytes).map_err(Malformed::new)?,
        None if samples.references.is_some() => Default::default(),
        None => return Err(Malformed::new("the samples have no series")),
    };
    let series = match &samples.references {
        Some(_) if !definition.common.is_empty() => return Err(Malformed::new("references have no common labels")),
        Some(references) => with_unlabeled(references, series)?,
        None => series,
    };
    let has_one_each = samples.references.is_some() && samples.float_counts.is_empty();
    let float_counts = if has_one_each { &vec![1; series.len()] } else { &samples.float_counts };
    let float_count = total(float_counts, series.len(), "floats")?;
    let histogram_count = total(&samples.histogram_counts, series.len(), "histograms")?;
    let float_times = times(&samples.float_times, float_count)?;
    let histogram_times = times(&samples.histogram_times, histogram_count)?;
    let mut floats = vec![0.0; float_count];
    chunk::floats::decode(&samples.float_values, &mut floats)
        .map_err(|error| Malformed::new(format!("values: {error}")))?;
    let histograms = histogram_column(&samples.histograms, histogram_count)?;
    let mut floats = float_times.into_iter().zip(floats.into_iter().map(Value::Float));
    let histograms = histograms.into_iter().map(|histogram| Value::Histogram(Arc::new(histogram)));
    let mut histograms = histogram_times.into_iter().zip(histograms);
    let starts = match samples.start_times.is_empty() {
        true => Vec::new(),
        false => times(&samples.start_times, float_count + histogram_count)?,
    };
    let (float_starts, histogram_starts) = starts.split_at(float_count.min(starts.len()));
    let mut float_starts = float_starts.iter().copied();
    let mut histogram_starts = histogram_starts.iter().copied();
    let counts = counts(float_counts).zip(counts(&samples.histogram_counts));
    let mut exemplars = exemplars(&samples.exemplars)?;
    exemplars.sort_by_key(|(of, _)| *of);
    let mut exemplars = exemplars.into_iter().peekable();
    let mut deltas = samples.deltas.iter().peekable();
    let mut batch = PushedBatch::default();
    batch.reserve(series.len(), series.iter().map(|labels| labels.canonical_bytes().len()).sum());
    for (at, (labels, (float_count, histogram_count))) in (0..).zip(series.into_iter().zip(counts)) {
        match definition.common.is_empty() {
            true => batch.begin(labels),
            false => batch.begin(Labels::from_pairs(definition.common.iter().chain(labels.iter())).borrowed()),
        }
        for (time, value) in floats.by_ref().take(float_count) {
            batch.add_sample(time, value, float_starts.next().unwrap_or(0));
        }
        for (time, value) in histograms.by_ref().take(histogram_count) {
            batch.add_sample(time, value, histogram_starts.next().unwrap_or(0));
        }
        while let Some((_, exemplar)) = exemplars.next_if(|(of, _)| *of == at) {
            batch.add_exemplar(exemplar);
        }
        if let Some(range) = deltas.next_if(|delta| delta.series == at).and_then(|delta| delta.range) {
            batch.set_delta(range);
        }
    }
    match exemplars.next() {
        Some((of, _)) => Err(Malformed::new(format!("an exemplar refers to series {of}, which does not exist"))),
        None => Ok(batch),
    }
}

/// The counts of all series; missing ones at the end are 0.
fn counts(counts: &[u32]) -> impl Iterator<Item = usize> + '_ {
    counts.iter().map(|count| *count as usize).chain(std::iter::repeat(0))
}

fn total(counts: &[u32], series: usize, what: &str) -> Result<usize, Malformed> {
    let total: u64 = counts.iter().map(|count| u64::from(*count)).sum();
    if counts.len() > series || total > chunk::MAX_ROWS as u64 {
        return Err(Malformed::new(format!("{total} {what} of {} series", counts.len())));
    }
    Ok(total as usize)
}

pub(crate) fn times(bytes: &[u8], count: usize) -> Result<Vec<i64>, Malformed> {
    if count == 0 && bytes.is_empty() {
        return Ok(Vec::new());
    }
    let mut times = Vec::new();
    let (column, rest) =
        chunk::times::Times::parse(bytes).map_err(|error| Malformed::new(format!("times: {error}")))?;
    if column.count() != count || !rest.is_empty() {
        return Err(Malformed::new(format!("{} times for {count} samples", column.count())));
    }
    column.decode(&mut times).map_err(|error| Malformed::new(format!("times: {error}")))?;
    Ok(times)
}

fn id(bytes: &[u8], what: &str) -> Result<u128, Malformed> {
    let bytes =
        bytes.try_into().map_err(|_| Malformed::new(format!("{what} has {} bytes instead of 16", bytes.len())))?;
    Ok(u128::from_be_bytes(bytes))
}
