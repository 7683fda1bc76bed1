//! Goes through the manifests, and plans the work on their runs.

use std::collections::BTreeSet;

use cluster_state::{Lifecycle, ManifestRef};
use runs::{Manifest, RunsError};

use super::Scheduler;
use crate::job::Job;
use crate::plan::{PLANNED_JOBS, Period, Planner};

/// How long a manifest without work is skipped, in ms. Time alone can give it some.
const IDLE_MS: i64 = 10 * 60_000;

/// The manifests in which the lifecycle has no work. Without this, each plan would load all manifests.
#[derive(Default)]
pub(super) struct IdlePeriods {
    keys: BTreeSet<String>,
    /// The lifecycle and the interval of [`IDLE_MS`] for which that holds.
    lifecycle: Lifecycle,
    interval: i64,
}

/// The interval of [`IDLE_MS`] that has a time.
pub(super) fn interval_of(time_ms: i64) -> i64 {
    time_ms / IDLE_MS
}

impl Scheduler {
    /// Adds the jobs for runs, newest first, and makes the edits that need none. Returns whether it has made one.
    pub(super) async fn plan_periods(&self, mut planner: Planner, idle: &mut IdlePeriods, jobs: &mut Vec<Job>) -> bool {
        let state = planner.state.clone();
        let limit = jobs.len() + PLANNED_JOBS;
        let mut has_edited = false;
        let interval = interval_of(planner.now_ms);
        if idle.lifecycle != *state.lifecycle || idle.interval != interval {
            *idle = IdlePeriods { keys: BTreeSet::new(), lifecycle: Lifecycle::clone(&state.lifecycle), interval };
        }
        let may_have_work =
            |it: &ManifestRef| it.run_count > it.day_count || planner.has_lifecycle(it) && !idle.keys.contains(&it.key);
        let mut references: Vec<_> = state.runs.manifests().filter(|it| may_have_work(it)).collect();
        references.sort_by_key(|reference| std::cmp::Reverse(reference.period()));
        for reference in references {
            match self.plan_period(&mut planner, reference, idle).await {
                Ok(Some(planned)) => jobs.extend(planned),
                Ok(None) | Err(RunsError::Gone(_) | RunsError::Held) => has_edited = true,
                Err(error) => {
                    let message =
                        format!("plan the runs of tenant {}: {}", reference.tenant, stdx::error_chain(&error));
                    self.with_board(|board| board.note_failure(message, self.env.clock.now()));
                    // Each further request would wait for the bucket as long.
                    if matches!(error, RunsError::Bucket(_)) {
                        break;
                    }
                }
            }
            if jobs.len() >= limit {
                break;
            }
        }
        has_edited
    }

    /// A period, as a planner sees it.
    pub(super) fn period<'a>(
        &self,
        planner: &Planner,
        reference: &'a ManifestRef,
        manifest: &'a Manifest,
    ) -> Period<'a> {
        let shipped_before_ms = self.env.catalog.oldest_in_shards_ms(&planner.state, &reference.tenant);
        Period { reference, manifest, filter: planner.filter(&reference.tenant), shipped_before_ms }
    }

    /// The jobs of a period; `None` if its manifest was changed instead.
    async fn plan_period(
        &self,
        planner: &mut Planner,
        reference: &ManifestRef,
        idle: &mut IdlePeriods,
    ) -> Result<Option<Vec<Job>>, RunsError> {
        let manifest = self.env.editor.manifests().load(reference).await?;
        let tenant = &reference.tenant;
        let period = self.period(planner, reference, &manifest);
        if let Some(mut edit) = planner.aggregates_edit(&period, || self.new_id()) {
            edit.note_retention(&period.filter);
            self.env.editor.commit(&*self.env.catalog, &edit).await?;
            tracing::info!(%tenant, "removed aggregates that are damaged, or that the retention policy does not keep");
            return Ok(None);
        }
        let jobs = planner.period_jobs(&period);
        if jobs.is_empty() && period.shipped_before_ms.is_some() && !planner.waits(&period) {
            idle.keys.insert(reference.key.clone());
        }
        Ok(Some(jobs))
    }
}
