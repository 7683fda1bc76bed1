//! Plans the jobs that merge the runs of a day.

use std::sync::Arc;

use cluster_state::{DAY_MS, day_range};
use model::{TenantId, TimeRange, Timestamp};
use runs::{Filter, Manifest, Run};

use super::{Planner, Totals};
use crate::job::{Input, Job, Kind, Origin};

/// A day that is over is written again when it has this many runs beside its first one,
const EXTRA_RUNS: usize = 4;
/// or when these have this fraction of the size of the first one,
const EXTRA_FRACTION: u64 = 10;
/// or when it has any, and is so old that shards accept no samples for it.
const FINAL_AGE_MS: i64 = 8 * DAY_MS;

impl Planner {
    /// The jobs for the runs of a manifest.
    pub(crate) fn day_jobs(&self, tenant: &TenantId, manifest: &Manifest, filter: &Filter) -> Vec<Job> {
        let mut jobs = Vec::new();
        for (day, runs) in manifest.days().into_iter().rev() {
            if runs.len() < 2 || runs.iter().any(|run| self.busy.contains(&run.id)) {
                continue;
            }
            let times = day_range(day);
            let has_too_many = runs.len() > self.open_day_runs;
            let is_over = self.is_over(tenant, times);
            // Only adjacent runs are merged: their order decides between samples with the same timestamp.
            for adjacent in runs.split(|run| self.damaged.contains(&run.id)).flat_map(|runs| self.within_limits(runs)) {
                let merged = match is_over {
                    true if self.is_worth_rewriting(adjacent, times) => adjacent,
                    false if has_too_many => small_ones(adjacent),
                    _ => continue,
                };
                let mut inputs: Vec<Input> = merged.iter().cloned().map(Input::Run).collect();
                if stdx::bug_injected("merge runs in reverse order") {
                    inputs.reverse();
                }
                if inputs.len() > 1 {
                    jobs.push(Job {
                        tenant: tenant.clone(),
                        inputs,
                        filter: filter.clone(),
                        kind: Kind::Merge,
                        origin: Origin::Catalog,
                    });
                }
            }
        }
        jobs
    }

    /// Whether a day is not expected to get more samples: none wait in blocks, and the tenant has later ones, or a day has passed.
    pub(super) fn is_over(&self, tenant: &TenantId, day: TimeRange) -> bool {
        let later = TimeRange::new(day.end(), Timestamp::MAX);
        let has_later = self.state.runs.overlapping(tenant, later).next().is_some();
        (has_later || self.now_ms.saturating_sub(day.end().as_ms()) >= DAY_MS)
            && self.state.blocks.overlapping(tenant, day).all(|(id, _)| self.damaged.contains(&id))
    }

    fn is_worth_rewriting(&self, runs: &[Arc<Run>], day: TimeRange) -> bool {
        let largest = runs.iter().map(|run| run.size_bytes()).max().unwrap_or_default();
        let extra_bytes = runs.iter().map(|run| run.size_bytes()).sum::<u64>() - largest;
        runs.len() > EXTRA_RUNS
            || extra_bytes >= largest / EXTRA_FRACTION
            || self.now_ms.saturating_sub(day.end().as_ms()) >= FINAL_AGE_MS
    }

    /// Divides runs into the longest parts that may become one run each.
    fn within_limits<'a>(&self, mut runs: &'a [Arc<Run>]) -> Vec<&'a [Arc<Run>]> {
        let mut parts = Vec::new();
        while !runs.is_empty() {
            let mut totals = Totals::default();
            let fitting = runs.iter().take_while(|run| {
                totals = totals.with(run.range(), run.size_bytes());
                totals.is_within(self.limits)
            });
            let (part, rest) = runs.split_at(fitting.count().max(1));
            parts.push(part);
            runs = rest;
        }
        parts
    }
}

/// The runs without those at the start that are larger than all later ones together. So a sample is written again only when the size
/// of its run doubles.
fn small_ones(mut runs: &[Arc<Run>]) -> &[Arc<Run>] {
    while let [first, rest @ ..] = runs
        && first.size_bytes() > rest.iter().map(|run| run.size_bytes()).sum()
    {
        runs = rest;
    }
    runs
}
