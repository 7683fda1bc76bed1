//! Encodes pushed samples as records.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Weak};
use std::time::Duration;

use chunk::EncodeError;
use chunk::histograms::MAX_CELLS;
use chunk::{MAX_ROWS, floats, histograms, times};
use model::{Exemplar, Histogram, Labels, LabelsRef, Sample, ShardId, Slot, TenantId, Timestamp, Value};
use proto::entry;
use proto::entry::record::Record as Body;
use record::{PushedBatch, PushedRef, Route, SentExemplar, StartUse};
use ring::{SeriesKeys, ShardMap, SiteId};
use series::Samples;

/// Pushed samples of one series.
#[derive(Clone, Debug)]
pub struct PushedSeries {
    /// Its labels.
    pub labels: Labels,
    /// Its samples.
    pub samples: Samples,
    /// Its exemplars.
    pub exemplars: Vec<Exemplar>,
}

/// How shards treat pushed samples.
#[derive(Clone, Copy, Debug, Default)]
pub struct PushSettings {
    /// How far they may be out of order.
    pub out_of_order_window: Duration,
    /// Whether new series are refused, with the reason [`record::POSTPONED`].
    pub postpones_new_series: bool,
    /// What they do with start timestamps.
    pub start_use: StartUse,
}

/// The size of the labels and exemplars from which on further series get a record of their own.
const TEXT_BYTES: usize = 4 << 20;

/// A record of a push.
#[derive(Debug)]
pub(crate) struct Encoded {
    pub(crate) record: entry::Record,
    /// The number of its samples.
    pub(crate) samples: u32,
    /// The position of each of its series in the batch.
    pub(crate) positions: Vec<u32>,
}

/// How a record names its series.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Naming {
    Labels,
    /// Its shard asks for the labels that it lacks.
    Fingerprints,
}

/// What all records of a push have in common.
#[derive(Clone, Copy)]
pub(crate) struct Envelope<'a> {
    pub(crate) tenant: &'a TenantId,
    pub(crate) ring: &'a str,
    pub(crate) settings: PushSettings,
    pub(crate) naming: Naming,
}

/// Where the labels of a record with fingerprints are, for as long as its push is awaited.
#[derive(Debug)]
pub(crate) struct Source {
    batch: Weak<PushedBatch>,
    positions: Vec<u32>,
}

impl Source {
    pub(crate) fn new(batch: &Arc<PushedBatch>, positions: Vec<u32>) -> Self {
        Self { batch: Arc::downgrade(batch), positions }
    }

    /// Adds the labels of some series to the record. Returns false if the push is over.
    pub(crate) fn add_labels(&self, samples: &mut entry::Samples, wanted: impl IntoIterator<Item = u32>) -> bool {
        let Some(batch) = self.batch.upgrade() else { return false };
        record::add_labels(samples, wanted, |at| batch.get(self.positions[at as usize] as usize).labels);
        true
    }
}

/// The series of a batch that belong to one shard.
#[derive(Default)]
struct OfShard {
    positions: Vec<u32>,
    sites: BTreeSet<SiteId>,
    slots: BTreeSet<Slot>,
}

/// Encodes series as records for their shards.
///
/// # Errors
/// If a histogram is inconsistent.
pub(crate) fn routed(
    envelope: Envelope<'_>,
    batch: &PushedBatch,
    map: &ShardMap,
) -> Result<Vec<(ShardId, Encoded)>, EncodeError> {
    let tenant = envelope.tenant;
    let routing = map.routing(tenant.as_str());
    let mut finder = SeriesKeys::new(&routing.sites, tenant);
    let keys: Vec<_> = (0u32..).zip(batch.iter().map(|series| finder.of(series.labels))).collect();
    let mut by_shard = BTreeMap::<ShardId, OfShard>::new();
    for run in keys.chunk_by(|(_, key), (_, other)| key == other) {
        let (_, key) = run[0];
        let slot = routing.slot(tenant.as_str(), key);
        let own = by_shard.entry(map.shard_of(slot)).or_default();
        own.positions.extend(run.iter().map(|(at, _)| at));
        own.sites.extend(key.site);
        own.slots.insert(slot);
    }
    let mut all = Vec::with_capacity(by_shard.len());
    for (shard, OfShard { positions, sites, slots }) in by_shard {
        let route = Route::to(shard, &routing, sites.iter().copied());
        for mut encoded in records(envelope, positions.into_iter().map(|at| (at, batch.get(at as usize))))? {
            route.write_into(&mut encoded.record);
            if let Some(Body::Samples(samples)) = &mut encoded.record.record {
                samples.has_sites = !sites.is_empty();
                samples.references.iter_mut().for_each(|references| record::add_owners(references, &sites, &slots));
            }
            all.push((shard, encoded));
        }
    }
    Ok(all)
}

/// Encodes series by their fingerprints, as the samples of a claim. `None` if they need several records, or can't be encoded.
pub fn samples_of_claim<'a>(
    tenant: &TenantId,
    series: impl ExactSizeIterator<Item = PushedRef<'a>>,
    settings: PushSettings,
) -> Option<entry::Samples> {
    let envelope = Envelope { tenant, ring: "", settings, naming: Naming::Fingerprints };
    let [only] = <[Encoded; 1]>::try_from(records(envelope, series.map(|series| (0, series))).ok()?).ok()?;
    if let Some(Body::Samples(samples)) = only.record.record { Some(samples) } else { None }
}

/// Encodes the series of one shard, each with its position in its batch: in one record if they fit, else in several, with the samples
/// of each series in order.
///
/// # Errors
/// If a histogram is inconsistent.
pub(crate) fn records<'a>(
    envelope: Envelope<'_>,
    series: impl Iterator<Item = (u32, PushedRef<'a>)>,
) -> Result<Vec<Encoded>, EncodeError> {
    let mut records = Vec::new();
    let mut gathering = Gathering::with_capacity(series.size_hint().0);
    for (at, series @ PushedRef { labels, exemplars, .. }) in series {
        if gathering.text_bytes >= TEXT_BYTES || gathering.series.len() >= MAX_ROWS {
            records.push(std::mem::take(&mut gathering).record(envelope)?);
        }
        gathering.begin(at, labels);
        for (time, value, start_ms) in series.samples_with_starts() {
            let sample = Sample { timestamp: Timestamp(time), value: value.clone() };
            // Shards append the floats of an entry before its histograms, so a later float needs another entry.
            let follows_histogram = matches!(value, Value::Float(_)) && gathering.histogram_counts.last() != Some(&0);
            if !gathering.has_room_for(&sample.value) || follows_histogram && gathering.series.len() >= MAX_ROWS {
                records.push(std::mem::take(&mut gathering).record(envelope)?);
                gathering.begin(at, labels);
            } else if follows_histogram {
                gathering.begin(at, labels);
            }
            gathering.samples.push(&sample, start_ms);
            gathering.note(&sample.value);
        }
        if let Some(range) = series.delta {
            gathering.deltas.push(entry::Delta { series: gathering.series.len() as u32 - 1, range: Some(*range) });
        }
        // Behind the samples, since the shard has the exemplars of known series only.
        gathering.add_exemplars(exemplars);
    }
    if !gathering.samples.is_empty() || !gathering.exemplars.is_empty() {
        records.push(gathering.record(envelope)?);
    }
    Ok(records)
}

/// Why a record can't be split by shard.
#[derive(Debug, thiserror::Error)]
pub(crate) enum SplitError {
    #[error("the record has no slot")]
    NoSlot,
    #[error("{0:?} is not a valid tenant name")]
    Tenant(String),
    #[error("the record lacks the labels of some series")]
    Unlabeled,
    #[error(transparent)]
    Decode(#[from] record::Malformed),
    #[error(transparent)]
    Encode(EncodeError),
}

/// Splits the series of a record into records with labels for their shards in this map.
///
/// # Errors
/// If the record is invalid.
pub(crate) fn split(record: &entry::Record, map: &ShardMap) -> Result<Vec<(ShardId, Encoded)>, SplitError> {
    let Some(Body::Samples(samples)) = &record.record else { return Err(SplitError::NoSlot) };
    let tenant = TenantId::new(&record.tenant).ok_or_else(|| SplitError::Tenant(record.tenant.clone()))?;
    let settings = PushSettings {
        out_of_order_window: Duration::from_millis(samples.out_of_order_window_ms.max(0).unsigned_abs()),
        postpones_new_series: samples.postpone_new_series,
        start_use: samples.start_use(),
    };
    if samples.references.as_ref().is_some_and(|it| it.labeled.len() < it.series_count as usize) {
        return Err(SplitError::Unlabeled);
    }
    let envelope = Envelope { tenant: &tenant, ring: &record.ring, settings, naming: Naming::Labels };
    let batch = record::decode_samples(samples)?;
    routed(envelope, &batch, map).map_err(SplitError::Encode)
}

/// Copies series into a batch.
pub(crate) fn batch_of(series: &[PushedSeries]) -> PushedBatch {
    let mut batch = PushedBatch::default();
    for PushedSeries { labels, samples, exemplars } in series {
        batch.begin(labels.borrowed());
        for (Sample { timestamp, value }, start_ms) in samples.iter_with_starts() {
            batch.add_sample(timestamp.as_ms(), value, start_ms);
        }
        exemplars.iter().cloned().for_each(|exemplar| batch.add_exemplar(SentExemplar { exemplar, is_timed: true }));
    }
    batch
}

/// Collects the contents of one record. The columns of all series are concatenated.
#[derive(Default)]
struct Gathering<'a> {
    series: Vec<LabelsRef<'a>>,
    positions: Vec<u32>,
    float_counts: Vec<u32>,
    histogram_counts: Vec<u32>,
    samples: Samples,
    exemplars: Vec<entry::Exemplar>,
    deltas: Vec<entry::Delta>,
    cells: usize,
    /// The size of the labels of series and exemplars.
    text_bytes: usize,
}

impl<'a> Gathering<'a> {
    fn with_capacity(series: usize) -> Self {
        Self {
            series: Vec::with_capacity(series),
            positions: Vec::with_capacity(series),
            float_counts: Vec::with_capacity(series),
            histogram_counts: Vec::with_capacity(series),
            samples: Samples {
                float_times: Vec::with_capacity(series),
                floats: Vec::with_capacity(series),
                ..Samples::new()
            },
            ..Self::default()
        }
    }

    fn begin(&mut self, at: u32, labels: LabelsRef<'a>) {
        self.positions.push(at);
        self.text_bytes += labels.canonical_bytes().len();
        self.series.push(labels);
        self.float_counts.push(0);
        self.histogram_counts.push(0);
    }

    /// Adds exemplars of the last series.
    fn add_exemplars(&mut self, exemplars: &[SentExemplar]) {
        let series = self.series.len() as u32 - 1;
        for SentExemplar { exemplar, .. } in exemplars {
            self.text_bytes += exemplar.labels.size_bytes();
            self.exemplars.push(entry::Exemplar {
                series,
                labels: bytes::Bytes::copy_from_slice(exemplar.labels.canonical_bytes()),
                value: exemplar.value,
                timestamp_ms: exemplar.timestamp.as_ms(),
                untimed: false,
            });
        }
    }

    fn has_room_for(&self, value: &Value) -> bool {
        match value {
            Value::Float(_) => self.samples.len() < MAX_ROWS,
            // A single histogram always fits, or it could never be sent.
            Value::Histogram(histogram) => {
                self.samples.len() < MAX_ROWS
                    && (self.samples.histograms.is_empty() || self.cells + cells_of(histogram) <= MAX_CELLS)
            }
        }
    }

    /// Counts a sample of the last series.
    fn note(&mut self, value: &Value) {
        let counts = match value {
            Value::Float(_) => &mut self.float_counts,
            Value::Histogram(histogram) => {
                self.cells += cells_of(histogram);
                &mut self.histogram_counts
            }
        };
        *counts.last_mut().expect("a series began before its samples") += 1;
    }

    fn record(self, envelope: Envelope<'_>) -> Result<Encoded, EncodeError> {
        let Self { series, positions, mut float_counts, mut histogram_counts, samples, exemplars, deltas, .. } = self;
        if samples.histograms.is_empty() {
            // Missing counts are 0.
            histogram_counts.clear();
        }
        let references = (envelope.naming == Naming::Fingerprints).then(|| record::refer_to(&series));
        if references.is_some() && float_counts.iter().all(|count| *count == 1) {
            float_counts.clear();
        }
        let mut values = Vec::new();
        floats::encode(&samples.floats, &mut values);
        let histogram_values: Vec<&Histogram> = samples.histograms.iter().map(AsRef::as_ref).collect();
        let mut histogram_column = Vec::new();
        histograms::encode(&histogram_values, &mut histogram_column)?;
        let record = entry::Samples {
            series: references.is_none().then(|| record::encode_series(&series)),
            references,
            float_counts,
            float_times: column(&samples.float_times),
            float_values: values.into(),
            histogram_counts,
            histogram_times: column(&samples.histogram_times),
            histograms: histogram_column.into(),
            exemplars,
            start_times: starts(&samples),
            out_of_order_window_ms: i64::try_from(envelope.settings.out_of_order_window.as_millis())
                .unwrap_or(i64::MAX),
            postpone_new_series: envelope.settings.postpones_new_series,
            has_sites: false,
            start_use: envelope.settings.start_use.into(),
            deltas,
        };
        let count = samples.len() as u32;
        let record = Some(Body::Samples(record));
        let tenant = envelope.tenant.as_str().to_owned();
        let ring = envelope.ring.to_owned();
        Ok(Encoded {
            record: entry::Record { tenant, record, ring, ..entry::Record::default() },
            samples: count,
            positions,
        })
    }
}

fn cells_of(histogram: &Histogram) -> usize {
    histogram.positive_buckets.len()
        + histogram.negative_buckets.len()
        + histogram.positive_spans.len()
        + histogram.negative_spans.len()
        + histogram.custom_values.len()
}

/// Encodes a timestamp column; empty if there are none.
fn column(times: &[i64]) -> bytes::Bytes {
    let mut column = Vec::new();
    if !times.is_empty() {
        times::encode(times, &mut column);
    }
    column.into()
}

/// Encodes the start timestamps of the floats, followed by those of the histograms; empty if none is known.
fn starts(samples: &Samples) -> bytes::Bytes {
    if samples.float_starts.is_empty() && samples.histogram_starts.is_empty() {
        return bytes::Bytes::new();
    }
    let mut starts = samples.float_starts.clone();
    starts.resize(samples.floats.len(), 0);
    starts.extend(&samples.histogram_starts);
    starts.resize(samples.len(), 0);
    column(&starts)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn labeled(batch: &PushedBatch) -> Vec<Encoded> {
        let tenant = &TenantId::default();
        let envelope = Envelope { tenant, ring: "", settings: PushSettings::default(), naming: Naming::Labels };
        records(envelope, (0..).zip(batch.iter())).unwrap()
    }

    #[test]
    fn deltas_stay_marked_when_they_are_sorted_and_encoded() {
        let mut batch = PushedBatch::default();
        for (name, time, is_delta) in [("a", 3, true), ("b", 1, false), ("a", 2, true)] {
            batch.begin(Labels::from_pairs([("__name__", name)]).borrowed());
            batch.add_sample(time, Value::Float(1.0), 0);
            if is_delta {
                batch.set_delta(entry::DeltaRange { stream: 7, start_ns: 0, end_ns: time });
            }
        }
        let Encoded { record, .. } = labeled(&batch.in_order()).remove(0);
        let Some(Body::Samples(samples)) = &record.record else { panic!("{record:?}") };
        let decoded = record::decode_samples(samples).unwrap();
        let ends: Vec<_> = decoded.iter().map(|series| series.delta.map(|range| range.end_ns)).collect();
        assert_eq!(ends, [Some(2), Some(3), None]);
    }

    #[test]
    fn floats_and_histograms_of_a_series_reach_their_shard_in_order() {
        let mut batch = PushedBatch::default();
        batch.begin(Labels::from_pairs([("__name__", "a")]).borrowed());
        for time in 1..6 {
            let value = if time % 2 == 0 { Value::Histogram(Arc::new(Histogram::stale())) } else { Value::Float(1.0) };
            batch.add_sample(time, value, 0);
        }
        let records = labeled(&batch);
        let [Encoded { record: entry::Record { record: Some(Body::Samples(samples)), .. }, samples: 5, .. }] =
            &records[..]
        else {
            panic!("{records:?}")
        };
        let decoded = record::decode_samples(samples).unwrap();
        let times: Vec<i64> = decoded.iter().flat_map(|series| series.samples).map(|(time, _)| *time).collect();
        assert_eq!(times, [1, 2, 3, 4, 5]);
    }
}
