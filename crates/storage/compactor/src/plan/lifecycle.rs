//! Plans what deletions, retention policies and downsampling change in the runs of a period.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use cluster_state::{ManifestRef, day_range};
use model::{BlockId, TenantId};
use runs::{AggregatedDay, Aggregates, AggregatesChange, Edit, Filter, Manifest, Run};

use super::{INPUT_MEMORY_BYTES, Planner, memory_bytes};
use crate::job::{Input, Job, Kind};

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
            || lifecycle.policy_of(tenant).is_some()
            || lifecycle.deletions_of(tenant).any(|it| it.has_begun && it.range.overlaps(reference.range))
    }

    /// Whether a period that has no work now may have some when other jobs end.
    pub(crate) fn waits(&self, Period { reference, manifest, .. }: &Period<'_>) -> bool {
        let mut ids = manifest.runs.iter().map(|run| run.id).chain(manifest.aggregates.as_ref().map(|it| it.id));
        ids.any(|id| !self.is_free(id))
            || self.state.blocks.overlapping(&reference.tenant, reference.range).next().is_some()
    }

    /// The change of a period that needs no job: it removes whole days, or gives up raw floats or unwanted aggregates.
    pub(crate) fn direct_edit(&self, period: &Period<'_>, new_id: impl FnOnce() -> BlockId) -> Option<Edit> {
        let Period { reference, manifest, filter, .. } = period;
        let expired = manifest.runs.iter().filter(|run| filter.of_day(run.day()).removes_all());
        let edit = Edit { tenant: reference.tenant.clone(), removed: expired.cloned().collect(), ..Edit::default() };
        if !edit.removed.is_empty() {
            return Some(edit);
        }
        let former = manifest.aggregates.as_ref().filter(|it| !self.busy.contains(&it.id))?;
        let change = |new, dropped_days| {
            let change =
                AggregatesChange { period: reference.period(), expected: Some(former.clone()), new, dropped_days };
            Some(Edit { aggregates: Some(change), ..edit })
        };
        let kept = period.kept_days();
        // Those that are damaged are computed again, unless they are all that is left of a day.
        let is_unwanted = !self.wants_aggregates(filter) || self.damaged.contains(&former.id);
        if kept.is_empty() || is_unwanted && filter.raw_gone_days.is_empty() {
            return change(None, BTreeSet::new());
        }
        let policy = filter.policy.as_ref().filter(|_| !self.damaged.contains(&former.id))?;
        let days = manifest.days();
        let is_due = |day: &i64| {
            policy.drops_raw(*day, self.now_ms)
                && period.shipped_before_ms.is_some_and(|before_ms| before_ms >= day_range(*day).end().as_ms())
                && self.state.blocks.overlapping(&reference.tenant, day_range(*day)).next().is_none()
                && days[day].iter().all(|run| filter.affected_files(run).is_none())
        };
        let dropped: BTreeSet<i64> = manifest.current_days().into_iter().filter(is_due).collect();
        if dropped.is_empty() {
            return None;
        }
        let mut new = Aggregates { id: new_id(), ..Aggregates::clone(former) };
        for (day, it) in new.days.iter_mut().filter(|(day, _)| dropped.contains(day)) {
            it.raw_is_gone = true;
            it.applied = period.applied_to(*day);
        }
        change(Some(Arc::new(new)), dropped)
    }

    /// The jobs that write the files of runs again without what the filter removes.
    pub(crate) fn rewrite_jobs(&self, Period { reference, manifest, filter, .. }: &Period<'_>) -> Vec<Job> {
        let job = |run: &Arc<Run>| {
            let files = filter.affected_files(run)?;
            let inputs =
                vec![Input::Run(Arc::new(Run { files: run.files[files.clone()].to_vec(), ..Run::clone(run) }))];
            let kind = Kind::Rewrite { whole: run.clone(), files };
            Some(Job { tenant: reference.tenant.clone(), inputs, filter: filter.clone(), kind })
        };
        manifest.runs.iter().rev().filter(|run| self.is_free(run.id)).filter_map(job).collect()
    }

    /// The job that adds days to the aggregates of a period, or removes from them what must not stay.
    pub(crate) fn aggregates_job(&self, period: &Period<'_>) -> Option<Job> {
        let Period { reference, manifest, filter, .. } = period;
        let former = manifest.aggregates.clone();
        // One job then covers all days that have changed.
        let awaits_rewrite = |run: &Arc<Run>| !self.damaged.contains(&run.id) && filter.affected_files(run).is_some();
        if former.as_ref().is_some_and(|it| !self.is_free(it.id)) || manifest.runs.iter().any(awaits_rewrite) {
            return None;
        }
        let mut days = period.kept_days();
        let kept_days: Vec<i64> = days.keys().copied().collect();
        let mut inputs = Vec::new();
        let mut held_bytes = 0;
        for (day, runs) in manifest.days().into_iter().filter(|_| self.wants_aggregates(filter)) {
            if !days.contains_key(&day) && self.may_aggregate(&reference.tenant, day, &runs) {
                held_bytes += runs.iter().map(|run| memory_bytes(run.size_bytes())).sum::<u64>();
                if held_bytes > INPUT_MEMORY_BYTES && !inputs.is_empty() {
                    break;
                }
                days.insert(day, AggregatedDay { content: Run::content_of(&runs), ..AggregatedDay::default() });
                inputs.extend(runs.into_iter().map(Input::Run));
            }
        }
        if inputs.is_empty() && filter.affected_aggregates(manifest).is_empty() {
            return None;
        }
        inputs.extend(former.clone().filter(|_| !kept_days.is_empty()).map(Input::Aggregates));
        let kind = Kind::Aggregate { period: reference.period(), former, days, kept_days };
        Some(Job { tenant: reference.tenant.clone(), inputs, filter: filter.clone(), kind })
    }

    fn may_aggregate(&self, tenant: &TenantId, day: i64, runs: &[Arc<Run>]) -> bool {
        self.is_over(tenant, day_range(day)) && runs.iter().all(|run| self.is_free(run.id))
    }

    fn wants_aggregates(&self, filter: &Filter) -> bool {
        self.downsamples || filter.policy.as_ref().is_some_and(|policy| policy.hourly_ms.is_some())
    }

    fn is_free(&self, id: BlockId) -> bool {
        !self.busy.contains(&id) && !self.damaged.contains(&id)
    }
}

impl Period<'_> {
    /// The days whose aggregates are still valid, as they are listed after a job.
    fn kept_days(&self) -> BTreeMap<i64, AggregatedDay> {
        let current = self.manifest.current_days();
        let kept = |(day, it): (&i64, &AggregatedDay)| match it.raw_is_gone {
            true if self.filter.of_day(*day).removes_all() => None,
            true => Some((*day, AggregatedDay { applied: self.applied_to(*day), ..it.clone() })),
            false => current.contains(day).then(|| (*day, it.clone())),
        };
        self.manifest.aggregates.iter().flat_map(|aggregates| &aggregates.days).filter_map(kept).collect()
    }

    fn applied_to(&self, day: i64) -> BTreeSet<u64> {
        self.filter.of_day(day).ids()
    }
}
