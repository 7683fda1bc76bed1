//! Decides where the steps of a query run.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::Poll;

use stdx::CpuPool;

use crate::plan::{Plan, SinkPlan, Source, Stage};
use crate::vector::RowOp;

/// The cost up to which a step of a query runs in its own task. One unit is a chunk or a group at one step of one operation, so that
/// this is about a millisecond.
const SHORT: usize = 4096;

/// Runs the steps of a query in its own task while it has read little, and in the pool from then on. For most rules, the changes of
/// threads would cost more than the evaluation.
pub(crate) struct Workload {
    pool: CpuPool,
    /// The cost of the most expensive stage without any input from storage, and for each input.
    base_cost: usize,
    cost_per_input: usize,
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
        Self { pool, base_cost, cost_per_input, inputs: AtomicUsize::new(0), spent: AtomicUsize::new(0) }
    }

    /// Counts chunks or groups from storage.
    pub(crate) fn add_inputs(&self, count: usize) {
        self.inputs.fetch_add(count, Ordering::Relaxed);
    }

    /// Counts series from storage.
    pub(crate) fn add_series(&self, series: &[series::Series]) {
        if self.cost() <= SHORT {
            self.add_inputs(series.iter().map(|series| series.chunks.len() + series.size_bytes() / 1024).sum());
        }
    }

    pub(crate) async fn run<T: Send + 'static>(&self, work: impl FnOnce() -> T + Send + 'static) -> T {
        let cost = self.cost();
        if cost <= SHORT && self.spent.fetch_add(cost, Ordering::Relaxed) > 4 * SHORT {
            self.spent.store(cost, Ordering::Relaxed);
            yield_now().await;
        }
        self.pool.run_unless(cost <= SHORT, work).await
    }

    fn cost(&self) -> usize {
        self.inputs.load(Ordering::Relaxed).saturating_mul(self.cost_per_input).saturating_add(self.base_cost)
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
