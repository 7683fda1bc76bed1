//! Turns metrics with delta temporality into cumulative ones, in a cluster whose feature level does not let the shards do that.
//!
//! As in Prometheus, the totals are in the memory of one process. After a restart they begin again, which queries take for the reset of
//! a counter.

mod addition;

use std::sync::Arc;

use go_compat::quote;
use model::TenantId;
use parking_lot::Mutex;
use xxhash_rust::xxh3::xxh3_128;

use self::addition::Additive;
use super::messages::{CUMULATIVE, DELTA, ExportRequest, Metric, to_ms};
use super::streams::{with_attributes, with_scope, with_texts};
use crate::Received;

/// A stream without points for this long is forgotten, as in Prometheus.
const KEPT_MS: i64 = 300_000;
/// The time between two searches for such streams.
const SWEEP_INTERVAL_MS: i64 = 60_000;
/// The memory for all totals.
const MAX_BYTES: usize = 256 << 20;
/// The memory of a total in its table, which may be half empty.
const ENTRY_BYTES: usize = 2 * size_of::<(u128, Total)>();

/// The totals of all streams that a process receives. Cheap to clone.
#[derive(Clone, Debug, Default)]
pub struct DeltaTotals(Arc<Mutex<Totals>>);

/// The totals of one tenant.
#[derive(Clone, Debug)]
pub struct TenantTotals {
    all: DeltaTotals,
    /// The hash of the tenant, and of the matchers of the user.
    owner: u128,
}

#[derive(Debug, Default)]
struct Totals {
    /// By a hash of everything that identifies a stream.
    streams: foldhash::HashMap<u128, Total>,
    size_bytes: usize,
    swept_ms: i64,
}

#[derive(Debug)]
struct Total {
    /// The newest cumulative point, without attributes and exemplars. Encoded, it takes less memory, and all kinds have one type.
    point: Box<[u8]>,
    received_ms: i64,
}

/// The points of one entry of a metric with delta temporality.
struct DeltaPoints<'a, P> {
    /// The hash of the metric, and its name.
    metric: (u128, &'a str),
    points: &'a mut Vec<P>,
}

impl<'a, P> DeltaPoints<'a, P> {
    /// Marks a metric as cumulative; `None` unless it has deltas.
    fn take(metric: (u128, &'a str), temporality: &mut i32, points: &'a mut Vec<P>) -> Option<Self> {
        (*temporality == DELTA).then(|| {
            *temporality = CUMULATIVE;
            Self { metric, points }
        })
    }
}

/// Why a point is left out.
enum Skipped {
    /// Its time is part of the total already, or it belongs to an earlier run of its sender. Prometheus reports no error.
    Outdated,
    Refused(&'static str),
}

impl DeltaTotals {
    /// The totals of a tenant.
    pub fn of(&self, tenant: &TenantId) -> TenantTotals {
        TenantTotals { all: self.clone(), owner: xxh3_128(tenant.as_str().as_bytes()) }
    }
}

impl TenantTotals {
    /// The totals of the users with these matchers. Series are checked against them only after their deltas are added, which must
    /// not change the totals of others.
    pub fn within(self, matchers: &[model::Matcher]) -> Self {
        let add = |owner: u128, matcher: &model::Matcher| xxh3_128(format!("{owner}{matcher}").as_bytes());
        Self { owner: matchers.iter().fold(self.owner, add), ..self }
    }

    /// Replaces the deltas of a request by the totals that they lead to.
    pub(super) fn accumulate(&self, request: &mut ExportRequest, received: &mut Received) {
        let mut totals = self.all.0.lock();
        totals.sweep(received.now_ms());
        let mut numbers = Vec::new();
        let mut explicit = Vec::new();
        let mut exponential = Vec::new();
        for metrics in &mut request.resource_metrics {
            let resource = with_attributes(self.owner, metrics.resource.as_ref().map_or(&[], |it| &it.attributes));
            for of_scope in &mut metrics.scope_metrics {
                let scope = with_scope(resource, of_scope);
                for Metric { name, unit, sum, histogram, exponential_histogram, .. } in &mut of_scope.metrics {
                    let name = name.as_str();
                    let unit = unit.as_str();
                    let of_kind = |kind: &str| (with_texts(scope, &[name, unit, kind]), name);
                    if let Some(it) = sum {
                        let metric = of_kind(if it.is_monotonic { "counter" } else { "sum" });
                        numbers.extend(DeltaPoints::take(metric, &mut it.aggregation_temporality, &mut it.data_points));
                    }
                    if let Some(it) = histogram {
                        let metric = of_kind("explicit");
                        explicit.extend(DeltaPoints::take(
                            metric,
                            &mut it.aggregation_temporality,
                            &mut it.data_points,
                        ));
                    }
                    if let Some(it) = exponential_histogram {
                        let metric = of_kind("exponential");
                        let points = &mut it.data_points;
                        exponential.extend(DeltaPoints::take(metric, &mut it.aggregation_temporality, points));
                    }
                }
            }
        }
        totals.convert(numbers, received);
        totals.convert(explicit, received);
        totals.convert(exponential, received);
    }
}

impl Totals {
    fn sweep(&mut self, now_ms: i64) {
        if now_ms.abs_diff(self.swept_ms) >= SWEEP_INTERVAL_MS.unsigned_abs() {
            self.streams.retain(|_, total| now_ms - total.received_ms < KEPT_MS);
            self.size_bytes = self.streams.values().map(|total| ENTRY_BYTES + total.point.len()).sum();
            self.swept_ms = now_ms;
        }
    }

    /// Replaces deltas by totals, the oldest first: several entries of a request may have points of one stream.
    fn convert<P: Additive>(&mut self, mut entries: Vec<DeltaPoints<'_, P>>, received: &mut Received) {
        let mut all = Vec::new();
        for (at, entry) in entries.iter_mut().enumerate() {
            all.extend(entry.points.drain(..).map(|point| (at, point)));
        }
        all.sort_by_key(|(_, point)| point.time());
        for (at, mut point) in all {
            let (metric, name) = entries[at].metric;
            // Such a point is rejected later. In the total, it would make all following ones outdated.
            let is_left = point.is_end() || received.is_early(to_ms(point.time()));
            let stream = with_attributes(metric, point.attributes());
            match if is_left { Ok(()) } else { self.add(stream, &mut point, received) } {
                Ok(()) => entries[at].points.push(point),
                Err(Skipped::Outdated) => received.rejected += 1,
                Err(Skipped::Refused(why)) => received.reject(1, format!("{why}, for metric {}", quote(name))),
            }
        }
    }

    /// Adds a delta to the total of its stream, and gives the point the new total.
    fn add<P: Additive>(&mut self, stream: u128, point: &mut P, received: &mut Received) -> Result<(), Skipped> {
        if received.is_too_large() {
            return Err(Skipped::Outdated);
        }
        let mut total = point.without_details();
        let mut size_bytes = self.size_bytes + ENTRY_BYTES;
        if let Some(known) = self.streams.get(&stream) {
            size_bytes -= ENTRY_BYTES + known.point.len();
            let before = P::decode(&*known.point).expect("this process has encoded the total");
            if point.time() < before.time() || point.start() < before.start() {
                return Err(Skipped::Outdated);
            }
            // A repeated request gets the same total, which may not be stored yet.
            total = if point.time() == before.time() { before } else { total.plus(before) };
        }
        let encoded: Box<[u8]> = total.encode_to_vec().into();
        if size_bytes + encoded.len() > MAX_BYTES {
            return Err(Skipped::Refused("the totals of metrics with delta temporality take more than 256 MiB"));
        }
        // A total can be much larger than the delta that was sent.
        received.text_bytes += (encoded.len() * size_of::<u64>()) as u64;
        self.size_bytes = size_bytes + encoded.len();
        self.streams.insert(stream, Total { point: encoded, received_ms: received.now_ms() });
        point.take_values(total);
        Ok(())
    }
}
