//! Rejects the floats that would be lost, because hourly aggregates of other floats cover their times.

use std::collections::BTreeMap;
use std::time::Duration;

use cluster_state::wire::range_from_proto;
use cluster_state::{Client, ClusterState};
use model::{Labels, TenantId, TimeRange, Timestamp, Value};
use proto::compaction as wire;
use proto::compaction::compaction_client::CompactionClient;
use receiver::{Rejection, WriteError};
use record::PushedBatch;

/// The timeout for asking the leader of meta, which reads the aggregates.
const LIMIT: Duration = Duration::from_secs(10);
/// The most floats in one request to it.
const FLOATS_PER_REQUEST: usize = 50_000;

/// The floats of each series, by their times in ms.
type Floats = BTreeMap<Labels, BTreeMap<i64, f64>>;
/// Times of each series.
type Times = BTreeMap<Labels, Vec<TimeRange>>;

/// Takes the floats out of a batch that days without raw floats can't store, and returns their rejections.
///
/// # Errors
/// If the batch has floats of such days, and their aggregates can't be read.
pub(crate) async fn reject_covered(
    client: &Client,
    tenant: &TenantId,
    batch: &mut PushedBatch,
) -> Result<Vec<Rejection>, WriteError> {
    let state = client.state();
    let gone = days_without_floats(&state, tenant, batch);
    if gone.is_empty() {
        return Ok(Vec::new());
    }
    let floats = floats_within(batch, &gone);
    let conflicts = conflicts(client, tenant, floats).await?;
    Ok(reject(batch, &conflicts, "too old sample: an hourly aggregate of other samples of its series covers its time"))
}

/// The days within the times of a batch that have only aggregates.
pub(crate) fn days_without_floats(state: &ClusterState, tenant: &TenantId, batch: &PushedBatch) -> Vec<TimeRange> {
    let Some(range) = range_of(batch) else { return Vec::new() };
    let gone = state.runs.overlapping(tenant, range).filter_map(|period| period.raw_gone);
    gone.filter(|days| days.overlaps(range)).collect()
}

fn range_of(batch: &PushedBatch) -> Option<TimeRange> {
    let times = batch.times().map(Timestamp);
    times.map(|time| TimeRange::inclusive(time, time)).reduce(TimeRange::union)
}

fn floats_within(batch: &PushedBatch, ranges: &[TimeRange]) -> Floats {
    let mut floats = Floats::new();
    for series in batch.iter() {
        let mut samples = series.samples.iter().filter_map(|sample| float_within(sample, ranges)).peekable();
        if samples.peek().is_some() {
            floats.entry(series.labels.to_labels()).or_default().extend(samples);
        }
    }
    floats
}

fn float_within((time_ms, value): &(i64, Value), ranges: &[TimeRange]) -> Option<(i64, f64)> {
    let Value::Float(float) = value else { return None };
    ranges.iter().any(|range| range.contains(Timestamp(*time_ms))).then_some((*time_ms, *float))
}

/// Asks the leader of meta at which times aggregates of other floats cover these.
async fn conflicts(client: &Client, tenant: &TenantId, floats: Floats) -> Result<Times, WriteError> {
    let unavailable = |why: String| WriteError::Unavailable(format!("compare old samples with aggregates: {why}"));
    let mut conflicts = Times::new();
    for part in parts_of(floats) {
        let (labels, series): (Vec<Labels>, Vec<wire::Floats>) = part.into_iter().unzip();
        let request = wire::ConflictsRequest { tenant: tenant.to_string(), series };
        let ask = |leader| {
            let request = request.clone();
            async move { CompactionClient::new(leader).conflicts(request).await }
        };
        for conflict in client.ask_leader(LIMIT, ask).await.map_err(|error| unavailable(error.to_string()))?.conflicts {
            let range = range_from_proto(conflict.range).map_err(|error| unavailable(error.to_string()))?;
            let labels =
                labels.get(conflict.series as usize).ok_or_else(|| unavailable("unknown series".to_owned()))?;
            conflicts.entry(labels.clone()).or_default().push(range);
        }
    }
    Ok(conflicts)
}

/// Divides floats among requests.
fn parts_of(floats: Floats) -> Vec<Vec<(Labels, wire::Floats)>> {
    let mut parts: Vec<Vec<_>> = Vec::new();
    let mut room = 0;
    for (labels, samples) in floats {
        for some in samples.into_iter().collect::<Vec<_>>().chunks(FLOATS_PER_REQUEST) {
            let (times_ms, values) = some.iter().copied().unzip();
            let series =
                (labels.clone(), wire::Floats { labels: labels.canonical_bytes().to_vec().into(), times_ms, values });
            match parts.last_mut().filter(|_| room >= some.len()) {
                Some(part) => part.push(series),
                None => {
                    parts.push(vec![series]);
                    room = FLOATS_PER_REQUEST;
                }
            }
            room -= some.len();
        }
    }
    parts
}

/// Takes the floats at some times out of a batch.
fn reject(batch: &mut PushedBatch, times: &Times, reason: &str) -> Vec<Rejection> {
    let mut kept = PushedBatch::default();
    let mut rejections = Vec::new();
    for series in batch.iter() {
        let labels = series.labels.to_labels();
        let ranges = times.get(&labels).map_or(&[][..], Vec::as_slice);
        let floats = series.samples.iter().filter_map(|sample| float_within(sample, ranges));
        let mut rejected: Vec<i64> = floats.map(|(time_ms, _)| time_ms).collect();
        rejected.sort_unstable();
        kept.add_series(series, |time_ms| rejected.binary_search(&time_ms).is_err());
        if !rejected.is_empty() {
            let floats = rejected.len() as u64;
            rejections.push(Rejection {
                series: Some(labels),
                reason: reason.to_owned(),
                floats,
                histograms: 0,
                exemplars: 0,
            });
        }
    }
    *batch = kept;
    rejections
}
