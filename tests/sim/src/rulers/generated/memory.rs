//! Series in memory.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use futures::{FutureExt, StreamExt, stream};
use model::{Labels, STALE_NAN};
use series::{Budget, Chunk, QueryFuture, Samples, Select, Series, SeriesSource, SeriesStream};

use super::plan::Sender;
use super::rule_set::Source;
use crate::rulers::fleet::START_MS;

/// The result of a tick.
pub(super) type Vector = BTreeMap<Labels, f64>;

/// The samples of one source. Only staleness markers are NaN.
#[derive(Clone, Default)]
pub(super) struct Written(pub(super) BTreeMap<Labels, BTreeMap<i64, f64>>);

/// The samples of all sources.
#[derive(Clone, Default)]
pub(super) struct Stored(pub(super) BTreeMap<Source, Arc<Written>>);

/// What a query sees: some sources, each up to a timestamp. The query itself has the times of the cluster, so that `time()` has
/// the same value as in a ruler.
#[derive(Clone, Default)]
pub(super) struct View(pub(super) Vec<(Arc<Written>, i64)>);

impl Written {
    /// The samples with this timestamp.
    pub(super) fn at(&self, time_ms: i64) -> Vector {
        let samples = self.0.iter().filter_map(|(labels, samples)| Some((labels.clone(), *samples.get(&time_ms)?)));
        samples.filter(|(_, value)| !value.is_nan()).collect()
    }

    /// The series of each target. They arrive independently of those of other targets.
    pub(super) fn by_target(&self) -> Vec<Arc<Self>> {
        let mut targets: BTreeMap<&str, Self> = BTreeMap::new();
        for (labels, samples) in &self.0 {
            targets.entry(labels.value("instance")).or_default().0.insert(labels.clone(), samples.clone());
        }
        targets.into_values().map(Arc::new).collect()
    }

    /// These series before the catch-up has replaced the staleness markers after a time, which their twins still have.
    pub(super) fn unfilled_after(&self, after_ms: i64, twins: &Self) -> Self {
        let mut unfilled = self.clone();
        for (labels, samples) in &mut unfilled.0 {
            let twin = twins.0.iter().find(|(twin, _)| id_of(twin) == id_of(labels)).map(|(_, samples)| samples);
            samples.retain(|time_ms, _| *time_ms <= after_ms);
            samples.extend(twin.into_iter().flat_map(|twin| twin.range(after_ms + 1..)));
        }
        unfilled
    }

    /// Adds the result of a tick, and ends the series that it lacks.
    pub(super) fn append(&mut self, time_ms: i64, result: Vector) {
        for samples in self.0.values_mut().filter(|it| it.values().next_back().is_some_and(|last| !last.is_nan())) {
            samples.insert(time_ms, STALE_NAN);
        }
        for (labels, value) in result {
            self.0.entry(labels).or_default().insert(time_ms, value);
        }
    }
}

impl Stored {
    pub(super) fn new(series: Vec<(Labels, Vec<(i64, f64)>)>) -> Self {
        let mut stored = Self::default();
        for (labels, samples) in series {
            let source = match labels.metric() {
                "level" if labels.value("job") == Sender::Ring.name() => Source::Scraped(Sender::Ring),
                "level" => Source::Scraped(Sender::Other),
                "ALERTS" => Source::Rule(labels.value("alertname").to_owned()),
                recorded if recorded.contains(':') => Source::Rule(recorded.to_owned()),
                _ => continue,
            };
            let samples = samples.into_iter().map(|(time_ms, value)| (time_ms - START_MS, value));
            Arc::make_mut(stored.0.entry(source).or_default()).0.insert(labels, samples.collect());
        }
        stored
    }

    pub(super) fn of(&self, source: &Source) -> Arc<Written> {
        self.0.get(source).cloned().unwrap_or_default()
    }

    pub(super) fn of_rule(&self, name: &str) -> Arc<Written> {
        self.of(&Source::Rule(name.to_owned()))
    }
}

impl fmt::Display for Stored {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (labels, samples) in self.0.values().flat_map(|written| &written.0) {
            writeln!(f, "stored {}: {samples:.1?}", labels.without(&["cluster", "instance", "job"]))?;
        }
        Ok(())
    }
}

impl SeriesSource for View {
    fn series(&self, select: Select, _: &Budget) -> QueryFuture<'_, SeriesStream> {
        let is_match = |labels: &Labels| select.matchers.iter().all(|it| it.matches(labels.value(it.name())));
        let range = select.range.start().as_ms() - START_MS..select.range.end().as_ms() - START_MS;
        let mut found = Vec::new();
        for (written, until_ms) in &self.0 {
            for (labels, samples) in written.0.iter().filter(|(labels, _)| is_match(labels)) {
                let visible = samples.range(range.clone()).filter(|(time_ms, _)| *time_ms <= until_ms);
                let (float_times, floats) = visible.map(|(time_ms, value)| (START_MS + time_ms, *value)).unzip();
                let samples = Samples { float_times, floats, ..Samples::default() };
                if !samples.is_empty() {
                    found.push(Series { labels: labels.clone(), chunks: vec![Chunk::Samples(Arc::new(samples))] });
                }
            }
        }
        found.sort_by(|a, b| a.labels.cmp(&b.labels));
        async move { Ok(stream::iter((!found.is_empty()).then_some(Ok(found))).boxed()) }.boxed()
    }
}

/// What tells the series and the alerts of a rule apart.
pub(super) fn id_of(labels: &Labels) -> &str {
    labels.value("id")
}
