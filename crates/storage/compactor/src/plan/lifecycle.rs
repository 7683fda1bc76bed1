//! Plans what deletions and retention policies change in the runs of a period.

use std::sync::Arc;

use cluster_state::ManifestRef;
use model::BlockId;
use runs::{Filter, Manifest, Removed, Run};

use super::Planner;
use crate::job::{Input, Job, Kind, Origin};

/// The runs of a period, and what the lifecycle says about them.
pub(crate) struct Period<'a> {
    pub(crate) reference: &'a ManifestRef,
    pub(crate) manifest: &'a Manifest,
    pub(crate) filter: Filter,
    /// The time in ms before which no shard has a sample of the tenant.
    pub(crate) shipped_before_ms: Option<i64>,
}

impl Planner {
    /// Whether deletions, a policy or downsampling may have work in a period.
    pub(crate) fn has_lifecycle(&self, reference: &ManifestRef) -> bool {
        let lifecycle = &self.state.lifecycle;
        let tenant = &reference.tenant;
        self.downsamples
            || reference.aggregated.is_some()
            || lifecycle.retention_of(tenant).is_some()
            || lifecycle.deletions_of(tenant).any(|it| it.has_begun && it.range.overlaps(reference.range))
    }

    /// Whether a period that has no work now may have some when other jobs end.
    pub(crate) fn waits(&self, Period { reference, manifest, .. }: &Period<'_>) -> bool {
        let mut ids = manifest.runs.iter().map(|run| run.id).chain(manifest.aggregates.as_ref().map(|it| it.id));
        ids.any(|id| !self.is_free(id))
            || self.state.blocks.overlapping(&reference.tenant, reference.range).next().is_some()
    }

    /// Whether the policy has ended the raw floats of a day.
    pub(super) fn ends_raw(&self, period: &Period<'_>, day: i64) -> bool {
        period.filter.ends_raw(day)
    }

    /// The jobs that write the files of runs again without what the filter removes. Retention removes whole days without a job.
    pub(crate) fn rewrite_jobs(&self, Period { reference, manifest, filter, .. }: &Period<'_>) -> Vec<Job> {
        let job = |run: &Arc<Run>| {
            let files = filter.affected_files(run)?;
            let inputs =
                vec![Input::Run(Arc::new(Run { files: run.files[files.clone()].to_vec(), ..Run::clone(run) }))];
            let kind = Kind::Rewrite { whole: run.clone(), files };
            Some(Job {
                tenant: reference.tenant.clone(),
                inputs,
                filter: filter.clone(),
                kind,
                origin: Origin::Catalog,
            })
        };
        let stays = |run: &Run| !filter.of_day(run.day()).removes_all();
        manifest.runs.iter().rev().filter(|run| self.is_free(run.id) && stays(run)).filter_map(job).collect()
    }

    /// The jobs that write removed data again without the samples of the deletions that have begun.
    pub(crate) fn removed_jobs(&self, removed: &Removed) -> Vec<Job> {
        let tenant = &removed.tenant;
        let filter = Filter { policy: None, ..self.filter(tenant) };
        if !filter.deletions.iter().any(|deletion| removed.may_have(deletion)) {
            return Vec::new();
        }
        let Some(reference) = &removed.reference() else {
            // A block that was damaged in the catalog is read again, so that its record is given up.
            let blocks = removed.blocks.iter().filter(|(id, _)| !self.busy.contains(id));
            let inputs = blocks.map(|(id, block)| vec![Input::Block(*id, block.clone())]);
            return inputs
                .map(|inputs| Job {
                    tenant: tenant.clone(),
                    inputs,
                    filter: filter.clone(),
                    kind: Kind::Merge,
                    origin: Origin::Removed,
                })
                .collect();
        };
        let period = Period { reference, manifest: &removed.manifest, filter, shipped_before_ms: None };
        let jobs = match removed.manifest.aggregates {
            Some(_) => self.aggregates_job(&period).into_iter().collect(),
            None => self.rewrite_jobs(&period),
        };
        jobs.into_iter().map(|job| Job { origin: Origin::Removed, ..job }).collect()
    }

    pub(super) fn is_free(&self, id: BlockId) -> bool {
        !self.busy.contains(&id) && !self.damaged.contains(&id)
    }
}
