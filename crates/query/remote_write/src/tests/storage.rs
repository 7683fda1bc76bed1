//! A storage that takes samples in any order.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures::future::ready;
use futures::{FutureExt, StreamExt};
use model::{Labels, Metadata, MetricType, Sample, TenantId, TimeRange, Timestamp, Value};
use parking_lot::Mutex;
use series::{
    Aggregated, Budget, Changes, Chunk, DataVersion, DivideRequest, Division, ExemplarQuery, History, HistoryEnd,
    LabelQuery, QueryError, QueryFuture, Queryable, Samples, Select, Series, SeriesExemplars, SeriesStream,
    ShardResult, ShardWork, Texts, unsupported,
};

use super::START_MS;
use crate::{Families, Storage};

#[derive(Clone, Default)]
pub(super) struct Stored(pub(super) Arc<Mutex<State>>);

#[derive(Default)]
pub(super) struct State {
    pub(super) series: BTreeMap<Labels, BTreeMap<i64, Value>>,
    pub(super) exemplars: Vec<SeriesExemplars>,
    /// Whether responses break after their first series.
    pub(super) is_failing: bool,
    /// The earliest start of a selection.
    pub(super) oldest_read_ms: Option<i64>,
}

/// The labels of `metric` or `metric/instance`.
pub(super) fn labels(name: &str) -> Labels {
    let (metric, instance) = name.split_once('/').unwrap_or((name, ""));
    Labels::from_pairs([("__name__", metric), ("instance", instance)])
}

impl Stored {
    /// Adds samples at these seconds after the start.
    pub(super) fn add(&self, name: &str, seconds: impl IntoIterator<Item = i64>) {
        seconds.into_iter().for_each(|second| self.put(name, second, Value::Float(second as f64)));
    }

    pub(super) fn put(&self, name: &str, second: i64, value: Value) {
        self.0.lock().series.entry(labels(name)).or_default().insert(START_MS + second * 1000, value);
    }
}

impl Storage for Stored {
    fn series(&self, _: &TenantId) -> Arc<dyn Queryable> {
        Arc::new(self.clone())
    }

    fn metadata<'a>(&'a self, _: &'a TenantId) -> QueryFuture<'a, Families> {
        let metadata =
            Metadata { metric_type: MetricType::Counter, help: "Time spent.".into(), unit: "seconds".into() };
        ready(Ok([("busy".into(), [metadata].into())].into())).boxed()
    }

    fn cluster_id(&self) -> Option<u128> {
        Some(1)
    }
}

impl Queryable for Stored {
    fn select(&self, select: Select, _: &Budget) -> QueryFuture<'_, SeriesStream> {
        let mut state = self.0.lock();
        state.oldest_read_ms = state.oldest_read_ms.into_iter().chain([select.range.start().as_ms()]).min();
        let mut batches = Vec::new();
        let matches = |labels| select.matchers.iter().all(|matcher| matcher.matches_labels(labels));
        for (labels, all) in state.series.iter().filter(|(labels, _)| matches(labels)) {
            let mut samples = Samples::new();
            for (time, value) in all.range(select.range.start().as_ms()..select.range.end().as_ms()) {
                samples.push(&Sample { timestamp: Timestamp(*time), value: value.clone() }, START_MS - 1);
            }
            if !samples.is_empty() {
                batches
                    .push(Ok(vec![Series { labels: labels.clone(), chunks: vec![Chunk::Samples(Arc::new(samples))] }]));
            }
        }
        if state.is_failing {
            batches.truncate(1);
            batches.push(Err(QueryError::Unavailable("no replica answers".to_owned())));
        }
        ready(Ok(futures::stream::iter(batches).boxed())).boxed()
    }

    fn exemplars(&self, query: ExemplarQuery, _: &Budget) -> QueryFuture<'_, Vec<SeriesExemplars>> {
        let mut all = self.0.lock().exemplars.clone();
        for series in &mut all {
            series.exemplars.retain(|exemplar| (query.start..=query.end).contains(&exemplar.timestamp));
        }
        ready(Ok(all)).boxed()
    }

    fn labels(&self, _: Option<&str>, _: LabelQuery) -> QueryFuture<'_, Texts> {
        unreachable!("senders read no labels")
    }

    fn shard_work(&self, _: Select, _: ShardWork, _: &Budget) -> QueryFuture<'_, Option<ShardResult>> {
        unsupported()
    }

    fn divide(&self, _: DivideRequest, _: &Budget) -> QueryFuture<'_, Option<Division>> {
        unsupported()
    }

    fn history(&self, _: Option<HistoryEnd>) -> QueryFuture<'_, Option<Arc<dyn History>>> {
        ready(Ok(Some(Arc::new(Shipped(self.clone(), TenantId::default())) as Arc<dyn History>))).boxed()
    }

    fn aggregated(&self, _: TimeRange) -> Aggregated {
        Aggregated::No
    }
}

/// A bucket that has each sample at once.
struct Shipped(Stored, TenantId);

impl History for Shipped {
    fn owner(&self) -> (u128, &TenantId) {
        (1, &self.1)
    }

    fn end(&self) -> HistoryEnd {
        HistoryEnd::EMPTY
    }

    fn storage(&self) -> Arc<dyn Queryable> {
        Arc::new(self.0.clone())
    }

    fn fingerprint(&self, range: TimeRange) -> QueryFuture<'_, u128> {
        let in_range =
            |samples: &BTreeMap<i64, Value>| samples.range(range.start().as_ms()..range.end().as_ms()).count();
        ready(Ok(self.0.0.lock().series.values().map(in_range).sum::<usize>() as u128)).boxed()
    }

    fn changes<'a>(&'a self, _: &'a DataVersion) -> QueryFuture<'a, Option<Changes>> {
        unsupported()
    }
}
