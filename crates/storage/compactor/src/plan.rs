//! Decides what is merged next, newest data first.

mod aggregates;
mod blocks;
mod days;
mod lifecycle;

use std::collections::BTreeSet;

use cluster_state::ClusterState;
use model::{BlockId, TenantId, TimeRange};
use runs::Filter;

pub(crate) use self::lifecycle::Period;
use crate::RunLimits;
use crate::job::{Input, Job};

/// The memory for the inputs of a job.
const INPUT_MEMORY_BYTES: u64 = 256 << 20;
/// The most jobs of each kind in one plan.
pub(crate) const PLANNED_JOBS: usize = 64;

/// Plans jobs from one version of the catalog. No input is in two jobs.
pub(crate) struct Planner {
    pub(crate) state: ClusterState,
    pub(crate) now_ms: i64,
    /// The time by which retention judges the ages of days.
    pub(crate) expiry_ms: i64,
    pub(crate) limits: RunLimits,
    /// A day that is not over is merged when it has more runs than this.
    pub(crate) open_day_runs: usize,
    /// Whether all tenants get aggregates.
    pub(crate) downsamples: bool,
    /// Blocks that were added up to this version have waited long enough for those of other shards.
    pub(crate) settled_version: u64,
    /// The inputs of planned jobs, and of those that have failed a moment ago.
    pub(crate) busy: BTreeSet<BlockId>,
    /// The inputs that can't be read.
    pub(crate) damaged: BTreeSet<BlockId>,
}

impl Planner {
    /// What jobs remove from the samples of a tenant, without the days that only a manifest knows.
    pub(crate) fn filter(&self, tenant: &TenantId) -> Filter {
        Filter::new(&self.state.lifecycle, tenant, self.expiry_ms)
    }

    /// The jobs for the runs of a period. A merge also applies the filter, and aggregates are computed last.
    pub(crate) fn period_jobs(&mut self, period: &Period<'_>) -> Vec<Job> {
        let mut jobs = self.day_jobs(&period.reference.tenant, period.manifest, &period.filter);
        self.busy.extend(jobs.iter().flat_map(|job| &job.inputs).map(Input::id));
        jobs.extend(self.rewrite_jobs(period));
        jobs.extend(self.aggregates_job(period).or_else(|| self.drop_floats_job(period)));
        jobs
    }
}

/// The memory that a job needs for an input of this size: one stripe with its index and timestamps, or all of a small block.
fn memory_bytes(size_bytes: u64) -> u64 {
    size_bytes.saturating_mul(8).saturating_add(32 << 10).min(4 << 20)
}

/// The totals of some inputs.
#[derive(Clone, Copy, Default)]
struct Totals {
    range: Option<TimeRange>,
    size_bytes: u64,
    memory_bytes: u64,
}

impl Totals {
    fn with(self, range: TimeRange, size_bytes: u64) -> Self {
        Self {
            range: Some(self.range.map_or(range, |known| known.union(range))),
            size_bytes: self.size_bytes + size_bytes,
            memory_bytes: self.memory_bytes + memory_bytes(size_bytes),
        }
    }

    /// Whether the inputs may become one run, in one job.
    fn is_within(self, limits: RunLimits) -> bool {
        let span_ms = self.range.map_or(0, |range| range.end().as_ms().abs_diff(range.start().as_ms()));
        span_ms <= limits.span_ms && self.size_bytes <= limits.size_bytes && self.memory_bytes <= INPUT_MEMORY_BYTES
    }
}
