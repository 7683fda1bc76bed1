//! Estimates what a query would read from storage, without evaluating it.
//!
//! Series are counted by their labels. The number and size of their samples are measured on a few series.

use std::sync::Arc;
use std::time::Duration;

use futures::TryStreamExt;
use model::Histogram;
use series::{Budget, Hints, QueryError, Queryable, Samples, Select, Series};

use crate::plan::{Plan, Root, Selection, Source};
use crate::read::{Reader, remove_stale};
use crate::tally::histogram_weight;
use crate::{Engine, Query};

/// The number of series to measure: enough to extrapolate from.
const MEASURED_SERIES: usize = 50;
/// The number of samples after which no further series is measured: fifty of Prometheus' chunks.
const MEASURED_SAMPLES: usize = 6_000;

/// An estimate of what a query would read from storage. The actual numbers may be higher or lower.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CostEstimate {
    /// The number of series, counted once per selector.
    pub series: u64,
    /// The number of samples, as Prometheus counts them.
    pub samples: u64,
    /// Whether the query has an `info()`, whose info series are not part of the estimate: only the evaluation can tell
    /// which they are.
    pub is_incomplete: bool,
}

/// How a selector is evaluated.
#[derive(Clone, Copy, Debug)]
struct Use {
    selection: usize,
    /// The length of the window in ms; `None` if only the newest sample is read.
    window_ms: Option<i64>,
    step_ms: i64,
    steps: usize,
    only_statistics: bool,
}

/// Measurements of some series of a selection.
#[derive(Clone, Copy, Debug, Default)]
struct Measured {
    /// The gaps between their samples, and how long all of them are.
    gaps: u64,
    span_ms: i64,
    series: u64,
    samples: u64,
    /// The number of first samples measured, and their sizes: with and without buckets.
    weighed: u64,
    weight: u64,
    weight_without_buckets: u64,
}

impl Engine {
    /// Estimates what a query would read. `scrape_interval` is the assumed gap between samples where there are too few
    /// to measure it.
    ///
    /// # Errors
    /// If storage fails, or a function has an invalid argument.
    pub async fn estimate(
        &self,
        query: &Query,
        storage: Arc<dyn Queryable>,
        scrape_interval: Duration,
    ) -> Result<CostEstimate, QueryError> {
        let plan = self.plan(query)?;
        let budget = &query.request.budget;
        let has_info = plan.stages.iter().any(|stage| matches!(stage.source, Source::Info { .. }));
        let mut estimate = CostEstimate { is_incomplete: has_info, ..CostEstimate::default() };
        let mut known: Vec<Option<(u64, Measured)>> = vec![None; plan.selections.len()];
        for used in uses(&plan) {
            let (series, measured) = match known[used.selection] {
                Some(known) => known,
                None => {
                    let selection = &plan.selections[used.selection];
                    let series = count_series(&*storage, selection, budget).await?;
                    let measured = if series == 0 {
                        Measured::default()
                    } else {
                        self.measure(&*storage, selection, budget).await?
                    };
                    *known[used.selection].insert((series, measured))
                }
            };
            estimate.series = estimate.series.saturating_add(series);
            estimate.samples = estimate.samples.saturating_add(used.samples(series, &measured, scrape_interval));
        }
        Ok(estimate)
    }

    /// Measures samples of the first series of a selection.
    async fn measure(
        &self,
        storage: &dyn Queryable,
        selection: &Selection,
        budget: &Budget,
    ) -> Result<Measured, QueryError> {
        let mut select = selection.question();
        select.hints = Hints { limit: MEASURED_SERIES, newest_only: false, ..select.hints };
        let range = select.range;
        let mut stream = storage.select(select, budget).await?;
        let mut measured = Measured::default();
        while !measured.is_enough()
            && let Some(batch) = stream.try_next().await?
        {
            measured = self.pool().run(move || measured.with(&batch, range)).await?;
        }
        Ok(measured)
    }
}

async fn count_series(storage: &dyn Queryable, selection: &Selection, budget: &Budget) -> Result<u64, QueryError> {
    let Select { matchers, range, .. } = selection.question();
    let hints = Hints { function: "series", labels_only: true, ..Hints::default() };
    let stream = storage.select(Select { matchers, range, hints }, budget).await?;
    stream.try_fold(0, async |count, batch| Ok(count + batch.len() as u64)).await
}

/// How the selectors of a plan are evaluated.
fn uses(plan: &Plan) -> Vec<Use> {
    let mut uses: Vec<Use> = Vec::new();
    for stage in &plan.stages {
        if let Source::Select { selection, reader, only_statistics, .. } = &stage.source {
            // A function reads a fixed range only once.
            let steps = if reader.has_fixed_range() { stage.grid.len().min(1) } else { stage.grid.len() };
            uses.push(Use {
                selection: *selection,
                window_ms: reader.window_ms(),
                step_ms: stage.grid.step(),
                steps,
                only_statistics: *only_statistics,
            });
        }
    }
    if let Root::Samples(raw) = &plan.root {
        let window_ms = Reader::Range(raw.call.clone()).window_ms();
        uses.push(Use { selection: raw.selection, window_ms, step_ms: 1, steps: 1, only_statistics: false });
    }
    uses
}

impl Use {
    /// The estimated number of samples read from `series` series.
    fn samples(&self, series: u64, measured: &Measured, scrape_interval: Duration) -> u64 {
        let steps = self.steps as f64;
        let interval_ms = measured.interval_ms().unwrap_or(scrape_interval.as_secs_f64() * 1000.0);
        let of_each = match self.window_ms {
            None => steps,
            Some(_) if self.steps == 0 => 0.0,
            Some(window_ms) => {
                let of_window = if interval_ms < 1.0 { 1.0 } else { (window_ms as f64 / interval_ms).floor() + 1.0 };
                // Each further window reads only its new samples.
                let of_step = if interval_ms < 1.0 { 0.0 } else { (self.step_ms as f64 / interval_ms).min(of_window) };
                let all = of_window + ((steps - 1.0) * of_step).round();
                // At most all samples.
                measured.samples_of_series().map_or(all, |most| all.min(most))
            }
        };
        // Floats beyond the integer range saturate.
        (series as f64 * of_each * measured.weight_of_sample(self.only_statistics)).round() as u64
    }
}

impl Measured {
    fn is_enough(&self) -> bool {
        self.series >= MEASURED_SERIES as u64 || self.samples >= MEASURED_SAMPLES as u64
    }

    /// Adds measurements of these series until there are enough.
    fn with(mut self, batch: &[Series], range: model::TimeRange) -> Result<Self, QueryError> {
        let mut samples = Samples::new();
        for series in batch {
            if self.is_enough() {
                break;
            }
            series.read(range, &mut samples)?;
            let times = [&samples.float_times, &samples.histogram_times];
            let count = times.iter().map(|times| times.len() as u64).sum::<u64>();
            let first = times.iter().filter_map(|times| times.first()).min();
            let last = times.iter().filter_map(|times| times.last()).max();
            let (Some(first), Some(last)) = (first, last) else { continue };
            self.series += 1;
            self.samples += count;
            self.gaps += count - 1;
            self.span_ms += last - first;
            remove_stale(&mut samples);
            self.weigh_first(&samples);
        }
        Ok(self)
    }

    fn weigh_first(&mut self, samples: &Samples) {
        let is_float = match (samples.float_times.first(), samples.histogram_times.first()) {
            (None, None) => return,
            (Some(float), Some(histogram)) => float < histogram,
            (float, _) => float.is_some(),
        };
        self.weighed += 1;
        let first = samples.histograms.first().filter(|_| !is_float);
        self.weight += first.map_or(1, |histogram| histogram_weight(histogram.size_bytes()));
        let without_buckets = first.map(|_| Histogram::default().size_bytes());
        self.weight_without_buckets += without_buckets.map_or(1, histogram_weight);
    }

    /// The gap between two samples.
    fn interval_ms(&self) -> Option<f64> {
        (self.gaps > 0 && self.span_ms > 0).then(|| self.span_ms as f64 / self.gaps as f64)
    }

    /// The number of samples of a series.
    fn samples_of_series(&self) -> Option<f64> {
        (self.series > 0).then(|| self.samples as f64 / self.series as f64)
    }

    fn weight_of_sample(&self, only_statistics: bool) -> f64 {
        let weight = if only_statistics { self.weight_without_buckets } else { self.weight };
        if self.weighed == 0 { 1.0 } else { weight as f64 / self.weighed as f64 }
    }
}
