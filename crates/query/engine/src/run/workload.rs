//! Decides where the steps of a query run.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::task::Poll;

use promql::AggregateOp;
use stdx::CpuPool;

use crate::plan::{Plan, SinkPlan, Source, Stage};
use crate::range::RangeFunction;
use crate::read::Reader;
use crate::vector::RowOp;

/// The cost up to which a step of a query runs in its own task. One unit is a chunk or a group at one step of one operation, so that
/// this is about a millisecond.
pub(super) const SHORT: usize = 4096;
/// This many steps of a light query cost as much as the labels of a series.
const LIGHT_STEPS: usize = 32;
/// A light query evaluates pieces of series in its own task up to this cost. Larger ones gain more from several threads.
const SHORT_SCAN: usize = 16 * SHORT;

/// Runs the steps of a query in its own task while it has read little, and in the pool from then on. For most rules, the changes of
/// threads would cost more than the evaluation.
pub(crate) struct Workload {
    pool: CpuPool,
    /// The cost of the most expensive stage without any input from storage, and for each input.
    base_cost: usize,
    cost_per_input: usize,
    /// The same while the query is light: it takes nanoseconds for a step, and has read only small chunks of floats.
    light_cost_per_input: usize,
    is_light: AtomicBool,
    inputs: AtomicUsize,
    /// The cost of the steps in the query's task since it last let other tasks run.
    spent: AtomicUsize,
}

impl Workload {
    pub(crate) fn new(pool: CpuPool, plan: &Plan) -> Self {
        // Each step of a subquery may be visited for each step around it.
        let steps = plan.scopes.iter().map(|scope| scope.grid.len().max(1)).fold(1, usize::saturating_mul);
        let mut operations = plan.stages.iter().flat_map(|stage| &stage.operations);
        // These can make labels of any size.
        let is_unbounded = operations.any(|it| matches!(it.op, RowOp::LabelJoin(_) | RowOp::LabelReplace(_)));
        let longest = plan.stages.iter().map(|stage| stage.operations.len()).max().unwrap_or(0);
        // The source and the sink of a stage count as operations.
        let cost_per_input = if is_unbounded { usize::MAX } else { steps.saturating_mul(longest + 2) };
        let makes_series =
            |stage: &Stage| matches!(stage.source, Source::Vector(_)) || matches!(stage.sink, SinkPlan::Absent(_));
        let own_series = plan.stages.iter().filter(|stage| makes_series(stage)).count();
        let base_cost = steps.saturating_mul(plan.nodes.len()).max(own_series.saturating_mul(cost_per_input));
        let is_light = AtomicBool::new(!is_unbounded && plan.scopes.len() == 1 && plan.stages.iter().all(is_light));
        let light_cost_per_input = steps.div_ceil(LIGHT_STEPS).saturating_mul(longest + 2);
        Self {
            pool,
            base_cost,
            cost_per_input,
            light_cost_per_input,
            is_light,
            inputs: AtomicUsize::new(0),
            spent: AtomicUsize::new(0),
        }
    }

    /// Counts chunks or groups from storage.
    pub(crate) fn add_inputs(&self, count: usize) {
        self.inputs.fetch_add(count, Ordering::Relaxed);
    }

    /// Counts series from storage. Returns the cost of a step that works only on these.
    pub(crate) fn add_series(&self, series: &[series::Series]) -> usize {
        if self.cost() > SHORT_SCAN {
            return usize::MAX;
        }
        if !series.iter().flat_map(|series| &series.chunks).all(series::Chunk::is_few_floats) {
            self.is_light.store(false, Ordering::Relaxed);
        }
        let inputs = series.iter().map(|series| series.chunks.len() + series.size_bytes() / 1024).sum();
        self.add_inputs(inputs);
        if self.is_light.load(Ordering::Relaxed) {
            inputs.saturating_mul(self.light_cost_per_input)
        } else {
            self.cost()
        }
    }

    /// Runs a step that may work on everything that was read.
    pub(crate) async fn run<T: Send + 'static>(&self, work: impl FnOnce() -> T + Send + 'static) -> T {
        self.run_costing(self.cost(), work).await
    }

    pub(crate) async fn run_costing<T: Send + 'static>(
        &self,
        cost: usize,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> T {
        if cost <= SHORT && self.spent.fetch_add(cost, Ordering::Relaxed) > 4 * SHORT {
            self.spent.store(cost, Ordering::Relaxed);
            yield_now().await;
        }
        self.pool.run_unless(cost <= SHORT, work).await
    }

    fn cost(&self) -> usize {
        let each = if self.is_light.load(Ordering::Relaxed) { self.light_cost_per_input } else { self.cost_per_input };
        self.inputs.load(Ordering::Relaxed).saturating_mul(each).saturating_add(self.base_cost)
    }
}

/// Whether the time for a float at a step depends neither on the length of a window nor on the number of series.
fn is_light(stage: &Stage) -> bool {
    let reads_lightly = match &stage.source {
        Source::Select { reader: Reader::Range(call), .. } => {
            call.extension.is_none() && matches!(call.function, RangeFunction::Rate(_) | RangeFunction::Irate)
        }
        Source::Subquery { .. } | Source::Info { .. } => false,
        _ => true,
    };
    reads_lightly
        && match &stage.sink {
            SinkPlan::Aggregate(aggregate, _) => aggregate.is_mergeable() || aggregate.op == AggregateOp::Topk,
            SinkPlan::Buckets(..) => false,
            _ => true,
        }
}

/// Lets other tasks run.
async fn yield_now() {
    let mut has_yielded = false;
    std::future::poll_fn(|context| {
        if std::mem::replace(&mut has_yielded, true) {
            return Poll::Ready(());
        }
        context.waker().wake_by_ref();
        Poll::Pending
    })
    .await;
}
