//! Evaluates a query that preserves the label of sites where their series are: docs/adr/0004-push-down.md.

mod part;

use std::collections::BTreeSet;
use std::sync::Arc;

use model::{MatchOp, is_stale};
use series::{
    PartialAggregate, PartialGroup, QueryError, Restricted, ShardResult, ShardWork, SiteQuery, SiteResults,
    matcher_of_values,
};

pub use self::part::evaluate_sites;
use crate::engine::depends_on_series;
use crate::grid::Grid;
use crate::plan::Plan;
use crate::query::Extent;
use crate::run::{QueryOutput, Run, is_sound, size_bytes};
use crate::{Engine, MatrixSeries, PushDown, Query, QueryTimes, Resolution, Statistics, Value, VectorSample};

impl Engine {
    /// Lets shards evaluate the sites that they have whole, and evaluates the others. `None`: `run` has to be executed.
    pub(crate) async fn evaluate_by_site(&self, query: &Query, run: &Run) -> Result<Option<QueryOutput>, QueryError> {
        let label = &self.options().site_label;
        let is_raw = query.reads == Resolution::Raw && query.raw_after_ms.is_none();
        let is_possible = query.extent == Extent::All && is_raw && run.meter.is_none();
        let Some(pushing) = run.pushing.as_ref().filter(|it| it.allowed == PushDown::Uncounted && !it.reads_order)
        else {
            return Ok(None);
        };
        let is_possible = is_possible && promql::preserves(&query.expr, label);
        let Some(select) = is_possible.then(|| run.plan.covering_selection(label)).flatten() else { return Ok(None) };
        let reads_annotations = query.request.reads_annotations;
        let work =
            ShardWork::BySite(SiteQuery { query: pushing.query.clone(), label: label.clone(), reads_annotations });
        let Some(ShardResult::BySite(results)) = run.storage.shard_work(select, work, &run.budget).await? else {
            return Ok(None);
        };
        match Box::pin(self.complete(query, run, results)).await {
            // Whether and how a query fails depends on all series.
            Err(error) if depends_on_series(&error) => Ok(None),
            outcome => outcome,
        }
    }

    /// Adds the results of the sites that shards share.
    async fn complete(
        &self,
        query: &Query,
        run: &Run,
        results: SiteResults,
    ) -> Result<Option<QueryOutput>, QueryError> {
        let SiteResults { parts, shared, charge: _charge } = results;
        let label = self.options().site_label.clone();
        let steps = run.plan.scopes[0].grid.len();
        if !parts.iter().all(|part| is_sound(part, steps, steps)) {
            return Ok(None);
        }
        let mut own = None;
        if !shared.is_empty() {
            let Some(matcher) = matcher_of_values(MatchOp::Regex, &label, shared.iter().map(String::as_str)) else {
                return Ok(None);
            };
            let mut of_shared = Query { extent: Extent::Sites, ..query.clone() };
            // The operands of other queries have all sites.
            of_shared.request.shared = None;
            own = Some(self.output(of_shared, Arc::new(Restricted::new(run.storage.clone(), [matcher].into()))).await?);
        }
        let own_len = match own.as_ref().map(|own| &own.value) {
            Some(Value::Vector(samples)) => samples.len(),
            Some(Value::Matrix(series)) => series.len(),
            _ => 0,
        };
        run.workload.add_inputs(own_len + parts.iter().map(|part| part.groups.len()).sum::<usize>());
        let combining = Combining { plan: run.plan.clone(), times: query.request.times, label, shared };
        let budget = run.budget.clone();
        let output = run.workload.run(move || combining.output(parts, own, &budget)).await?;
        // The sum of the peaks is an upper bound.
        Ok(Some(output).filter(|output| output.statistics.peak_samples <= run.max_samples))
    }
}

/// Combines the results of shards with that of the sites which they share.
struct Combining {
    plan: Arc<Plan>,
    times: QueryTimes,
    label: String,
    shared: BTreeSet<String>,
}

impl Combining {
    fn output(
        &self,
        parts: Vec<PartialAggregate>,
        own: Option<QueryOutput>,
        budget: &series::Budget,
    ) -> Result<QueryOutput, QueryError> {
        let grid = self.plan.scopes[0].grid;
        let (own_value, annotations, depends_on_range, mut statistics) = match own {
            Some(own) => (Some(own.value), own.annotations, own.depends_on_range, own.statistics),
            None => (None, Vec::new(), false, Statistics::default()),
        };
        let is_shared = |site: &String| self.shared.contains(site);
        let is_used = |part: &&PartialAggregate| part.sites.is_empty() || !part.sites.iter().all(is_shared);
        parts.iter().filter(is_used).for_each(|part| add_counts(&mut statistics, part, grid));
        let is_one_result = own_value.is_none() && parts.iter().filter(|part| !part.groups.is_empty()).count() <= 1;
        // Shards do not sort groups whose order is not read.
        let is_in_order = is_one_result && (self.plan.orders_series() || !self.plan.aggregates());
        let groups = parts.into_iter().flat_map(|part| part.groups);
        let series =
            groups.filter(|it| !self.shared.contains(it.labels.value(&self.label))).map(|it| series_of(it, grid));
        let value = match (self.times, own_value) {
            (QueryTimes::Instant(_), own) => {
                let mut all = if let Some(Value::Vector(samples)) = own { samples } else { Vec::new() };
                all.extend(series.filter_map(sample_of));
                if !is_in_order {
                    self.sort(&mut all);
                }
                Value::Vector(all)
            }
            (QueryTimes::Range { .. }, own) => {
                let mut all = if let Some(Value::Matrix(matrix)) = own { matrix.iter().collect() } else { Vec::new() };
                all.extend(series);
                all.sort_by(|a, b| a.labels.cmp(&b.labels));
                Value::Matrix(all.into_iter().collect())
            }
        };
        let charge = budget.charge(size_bytes(&value), || "the result".to_owned())?;
        Ok(QueryOutput { value, annotations, depends_on_range, statistics, charge })
    }

    /// Makes the order independent of where the sites are.
    fn sort(&self, all: &mut [VectorSample]) {
        if self.plan.orders_series() {
            all.sort_by(|a, b| a.labels.value(&self.label).cmp(b.labels.value(&self.label)));
        } else {
            all.sort_by(|a, b| a.labels.cmp(&b.labels));
        }
    }
}

fn series_of(group: PartialGroup, grid: Grid) -> MatrixSeries {
    let values = (group.first_step as usize..).zip(group.columns.into_iter().next().unwrap_or_default());
    let floats = values.filter(|(_, value)| !is_stale(*value)).map(|(step, value)| (grid.time(step), value));
    MatrixSeries { labels: group.labels, floats: floats.collect(), histograms: Vec::new() }
}

fn sample_of(series: MatrixSeries) -> Option<VectorSample> {
    let (_, value) = *series.floats.first()?;
    Some(VectorSample { labels: series.labels, value: model::Value::Float(value) })
}

fn add_counts(statistics: &mut Statistics, part: &PartialAggregate, grid: Grid) {
    let add = |by_step: &mut Vec<(i64, u64)>, counts: &[u64]| {
        by_step.extend((by_step.len()..counts.len()).map(|step| (grid.time(step), 0)));
        by_step.iter_mut().zip(counts).for_each(|((_, sum), count)| *sum += count);
        counts.iter().sum::<u64>()
    };
    for counts in &part.counts {
        statistics.series_touched += counts.size;
        statistics.peak_samples += counts.peak;
        statistics.queryable_samples += add(&mut statistics.queryable_samples_by_step, &counts.queryable);
        statistics.samples_read += add(&mut statistics.samples_read_by_step, &counts.new);
    }
}
