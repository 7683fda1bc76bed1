//! Evaluates a range query in slices: runs of consecutive steps, whose results are merged.
//!
//! The merged result is that of the whole query. Where that is not certain, a function returns `None`, and the caller evaluates the
//! whole query. `docs/adr/0010-slices.md` lists these cases.

mod bounds;
mod locality;
mod merge;
mod result;
mod steps;

use std::sync::Arc;

use model::TimeRange;
use series::{Budget, Charge, QueryError, Queryable};

use self::bounds::UsedBounds;
use crate::identity::Naming;
use crate::{Engine, PushDown, Query, QueryRequest, QueryTimes, Resolution, Value};

pub use merge::SliceMerge;
pub use result::{SliceResult, SliceSeries};
pub use steps::Steps;

/// Times and steps below this many ms can be added without overflow.
const MAX_MS: u64 = 1 << 56;
/// Results up to this size are converted in the task of the query.
const SHORT_BYTES: u64 = 256 << 10;

/// A range query whose steps can be evaluated in any number of slices.
#[derive(Clone, Debug)]
pub struct SlicedQuery {
    engine: Engine,
    /// The query, without references to its own start and end.
    query: Query,
    steps: Steps,
    key: Arc<QueryKey>,
}

/// Everything but the steps and the samples on which the result of a slice depends, for one engine.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct QueryKey {
    text: String,
    bounds: UsedBounds,
    lookback_ms: i64,
    use_start_times: bool,
    subquery_step_changes: u64,
    /// Cost limits change how samples are counted.
    counts_costs: bool,
    resolution: Resolution,
}

impl QueryKey {
    /// The approximate size in memory.
    pub fn size_bytes(&self) -> usize {
        size_of::<Self>() + self.text.len()
    }
}

impl Engine {
    /// Prepares a range query for slices. `None` if the result of a step may depend on the other steps, or the query is invalid.
    pub fn slice(&self, query: &Query) -> Option<SlicedQuery> {
        let QueryTimes::Range { start, end, step } = query.request.times else { return None };
        // A slice of one step needs an end before the next step, to be a range.
        if step < 2 || end <= start || [start, end, step].iter().any(|ms| ms.unsigned_abs() > MAX_MS) {
            return None;
        }
        let plan = self.plan(query).ok()?;
        let is_local = locality::has_local_steps(&plan)
            && locality::has_local_syntax(&query.expr)
            && (plan.naming == Naming::Eager || locality::drops_names_alike(&query.expr));
        if plan.has_too_many_steps(self.options().max_samples) || !is_local {
            return None;
        }
        let written = promql::parse(&query.request.text, &self.options().features.parse).ok()?;
        let settings = self.settings(&query.request);
        let key = QueryKey {
            subquery_step_changes: self.options().subquery_step.changes(),
            text: query.request.text.clone(),
            bounds: UsedBounds::of(&written, start, end),
            lookback_ms: settings.lookback,
            use_start_times: settings.use_start_times,
            counts_costs: query.request.cost_limits.is_some(),
            resolution: query.reads,
        };
        let mut query = query.clone();
        bounds::fix_times(&mut query.expr, start, end);
        if key.bounds != UsedBounds::default() {
            // Storage would parse the text, and take the bounds of the slice.
            query.request.push_down = PushDown::Never;
        }
        let steps = Steps { first_ms: start, step_ms: step, count: plan.scopes[0].grid.len() };
        Some(SlicedQuery { engine: self.clone(), query, steps, key: Arc::new(key) })
    }
}

impl SlicedQuery {
    /// The request for the whole query.
    pub fn request(&self) -> &QueryRequest {
        &self.query.request
    }

    /// The resolution that all slices read.
    pub fn resolution(&self) -> Resolution {
        self.query.reads
    }

    /// All steps of the query.
    pub fn steps(&self) -> Steps {
        self.steps
    }

    /// What identifies the query, whatever its steps are.
    pub fn key(&self) -> &Arc<QueryKey> {
        &self.key
    }

    /// The distinct time ranges that some steps read from storage. Fewer steps read parts of these ranges.
    ///
    /// # Errors
    /// As [`Engine::run`].
    pub fn reads(&self, steps: Steps) -> Result<Vec<TimeRange>, QueryError> {
        let plan = self.engine.plan(&self.part(steps, self.request().budget.clone()))?;
        let mut ranges: Vec<TimeRange> = plan.selections.iter().map(|selection| selection.range).collect();
        ranges.retain(|range| !range.is_empty());
        ranges.sort_unstable_by_key(|range| (range.start(), range.end()));
        ranges.dedup();
        Ok(ranges)
    }

    /// Evaluates some steps, and returns their result with its charge to `budget`. `None` if it may differ from that of the whole
    /// query.
    ///
    /// # Errors
    /// As [`Engine::run`]. The whole query may fail with another error.
    pub async fn evaluate(
        &self,
        steps: Steps,
        storage: Arc<dyn Queryable>,
        budget: &Budget,
    ) -> Result<Option<(SliceResult, Charge)>, QueryError> {
        let part = self.part(steps, budget.clone());
        // A single step is sorted by `sort`, unlike several.
        if !locality::has_local_steps(&*self.engine.plan(&part)?) {
            return Ok(None);
        }
        let output = self.engine.output(part, storage).await?;
        let (false, Value::Matrix(matrix)) = (output.depends_on_range, output.value) else { return Ok(None) };
        let annotations = output.annotations;
        let statistics = output.statistics;
        let mut charge = output.charge;
        let convert = move || SliceResult::new(steps, &matrix, annotations, &statistics);
        let result = self.engine.pool().run_unless(charge.bytes() <= SHORT_BYTES, convert).await;
        charge.resize(result.size_bytes() as u64, || "the result".to_owned())?;
        Ok(Some((result, charge)))
    }

    /// Starts to merge the results of slices.
    ///
    /// # Errors
    /// If the budget is exhausted.
    pub fn start_merge(&self) -> Result<SliceMerge, QueryError> {
        SliceMerge::new(self.steps, self.request(), self.engine.options().max_samples)
    }

    fn part(&self, steps: Steps, budget: Budget) -> Query {
        // Some operations treat a range that ends at its start as an instant.
        let end = steps.last_ms().max(steps.first_ms + 1);
        let times = QueryTimes::Range { start: steps.first_ms, end, step: steps.step_ms };
        Query {
            request: QueryRequest { times, budget, ..self.request().clone() },
            expr: self.query.expr.clone(),
            reads: self.query.reads,
            raw_after_ms: None,
            extent: self.query.extent,
        }
    }
}
