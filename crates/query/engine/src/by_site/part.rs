//! Evaluates a whole query over the series of one shard.

use std::collections::BTreeSet;
use std::sync::Arc;

use futures::{FutureExt, StreamExt, TryStreamExt};
use model::{Labels, STALE_NAN};
use parking_lot::Mutex;
use series::{
    Budget, PartialAggregate, PartialCounts, PartialGroup, PartialName, PushDownQuery, QueryFuture, Queryable, Select,
    Series, SeriesSource, SeriesStream, SiteQuery,
};
use stdx::{Clock, CpuPool};

use crate::push_down::{options, request};
use crate::query::Extent;
use crate::run::QueryOutput;
use crate::{Engine, EngineOptions, Features, MatrixSeries, PushDown, Query, QueryRequest, Value};

/// Evaluates another engine's query over the series of `storage`. The groups of the part are the series of the result.
///
/// Returns `None` if the result has histograms or annotations, which can't be sent, or if this version does not support the request.
///
/// # Errors
/// As [`evaluate_push_down`](crate::evaluate_push_down).
pub fn evaluate_sites<'a>(
    asked: &'a SiteQuery,
    storage: Arc<dyn Queryable>,
    budget: Budget,
    clock: Clock,
    pool: CpuPool,
) -> QueryFuture<'a, Option<PartialAggregate>> {
    Box::pin(async move {
        let Some(features) = Features::named(&asked.query.features) else { return Ok(None) };
        let engine = Engine::new(EngineOptions { push_down: true, ..options(&asked.query, features) }, clock, pool);
        let request = QueryRequest { push_down: PushDown::Uncounted, ..request(&asked.query, budget) };
        let Ok(query) = engine.prepare_in_pool(request).await else { return Ok(None) };
        if !promql::preserves(&query.expr, &asked.label) {
            return Ok(None);
        }
        let _matchers = query.charge_matchers(&query.request.budget)?;
        let sites = Arc::new(Sites { label: asked.label.clone(), seen: Mutex::default() });
        let storage = Arc::new(Noting { storage, sites: sites.clone() });
        let output = engine.output(Query { extent: Extent::Shard, ..query }, storage).await?;
        if asked.reads_annotations && (output.depends_on_range || !output.annotations.is_empty()) {
            return Ok(None);
        }
        let sites = std::mem::take(&mut *sites.seen.lock());
        let query = asked.query.clone();
        let is_short = matches!(output.value, Value::Vector(_));
        Ok(engine.pool().run_unless(is_short, move || part_of(output, sites, &query)).await)
    })
}

/// The values of a label in the series that were read.
struct Sites {
    label: String,
    seen: Mutex<BTreeSet<String>>,
}

impl Sites {
    fn note(&self, batch: &[Series]) {
        let mut seen = self.seen.lock();
        let mut last = None;
        for site in batch.iter().map(|series| series.labels.value(&self.label)) {
            if last.replace(site) != Some(site) && !seen.contains(site) {
                seen.insert(site.to_owned());
            }
        }
    }
}

/// A storage that notes the sites of its series. A projection has their label, because the query preserves it.
struct Noting {
    storage: Arc<dyn Queryable>,
    sites: Arc<Sites>,
}

impl SeriesSource for Noting {
    fn series(&self, select: Select, budget: &Budget) -> QueryFuture<'_, SeriesStream> {
        let sites = self.sites.clone();
        let noting = |series: SeriesStream| series.inspect_ok(move |batch| sites.note(batch)).boxed();
        self.storage.select(select, budget).map(|selected| selected.map(noting)).boxed()
    }
}

fn part_of(output: QueryOutput, sites: BTreeSet<String>, query: &PushDownQuery) -> Option<PartialAggregate> {
    let groups: Option<Vec<PartialGroup>> = match output.value {
        Value::Vector(samples) => {
            let of_sample = |sample: crate::VectorSample| match sample.value {
                model::Value::Float(value) => Some(group(sample.labels, 0, vec![value])),
                model::Value::Histogram(_) => None,
            };
            samples.into_iter().map(of_sample).collect()
        }
        Value::Matrix(matrix) if query.step_ms > 0 => {
            matrix.iter().map(|series| group_of_series(series, query)).collect()
        }
        _ => None,
    };
    let by_step = |counts: &[(i64, u64)]| counts.iter().map(|(_, count)| *count).collect();
    let counts = PartialCounts {
        size: output.statistics.series_touched,
        peak: output.statistics.peak_samples,
        queryable: by_step(&output.statistics.queryable_samples_by_step),
        new: by_step(&output.statistics.samples_read_by_step),
        ..PartialCounts::default()
    };
    let sites = sites.into_iter().collect();
    Some(PartialAggregate { groups: groups?, counts: vec![counts], sites, ..PartialAggregate::default() })
}

fn group_of_series(series: MatrixSeries, query: &PushDownQuery) -> Option<PartialGroup> {
    let step_of = |time_ms: i64| (time_ms.abs_diff(query.start_ms) / query.step_ms.unsigned_abs()) as usize;
    let first_step = series.floats.first().map_or(0, |(time_ms, _)| step_of(*time_ms));
    let mut column = Vec::with_capacity(series.floats.len());
    for (time_ms, value) in series.floats {
        column.resize(step_of(time_ms) - first_step, STALE_NAN);
        column.push(value);
    }
    series.histograms.is_empty().then(|| group(series.labels, first_step as u32, column))
}

fn group(labels: Labels, first_step: u32, column: Vec<f64>) -> PartialGroup {
    PartialGroup { labels, name: PartialName::Kept, first_step, columns: vec![column] }
}
