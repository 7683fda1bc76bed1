//! Decides where the steps of a query run.

use std::sync::atomic::{AtomicUsize, Ordering};

use stdx::CpuPool;

use crate::plan::Plan;
use crate::vector::RowOp;

/// The cost up to which a query runs in its own task. One unit is a chunk or a group at one step of one operation, so that this is
/// less than a millisecond.
const SHORT: usize = 2048;

/// Runs the steps of a query in its own task while it has read little, and in the pool from then on. For most rules, the changes of
/// threads would cost more than the evaluation.
pub(crate) struct Workload {
    pool: CpuPool,
    cost_per_input: usize,
    inputs: AtomicUsize,
}

impl Workload {
    pub(crate) fn new(pool: CpuPool, plan: &Plan) -> Self {
        // Each step of a subquery may be visited for each step around it.
        let steps = plan.scopes.iter().map(|scope| scope.grid.len().max(1)).fold(1, usize::saturating_mul);
        let mut operations = plan.stages.iter().flat_map(|stage| &stage.operations);
        // These can make labels of any size.
        let is_unbounded = operations.any(|it| matches!(it.op, RowOp::LabelJoin(_) | RowOp::LabelReplace(_)));
        let cost_per_input = if is_unbounded { usize::MAX } else { steps.saturating_mul(plan.nodes.len().max(1)) };
        Self { pool, cost_per_input, inputs: AtomicUsize::new(1) }
    }

    /// Counts chunks or groups from storage.
    pub(crate) fn add_inputs(&self, count: usize) {
        self.inputs.fetch_add(count, Ordering::Relaxed);
    }

    /// Counts series from storage.
    pub(crate) fn add_series(&self, series: &[series::Series]) {
        self.add_inputs(series.iter().map(|series| series.chunks.len() + series.size_bytes() / 1024).sum());
    }

    pub(crate) async fn run<T: Send + 'static>(&self, work: impl FnOnce() -> T + Send + 'static) -> T {
        let cost = self.inputs.load(Ordering::Relaxed).saturating_mul(self.cost_per_input);
        self.pool.run_unless(cost <= SHORT, work).await
    }
}
