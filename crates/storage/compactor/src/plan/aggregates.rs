//! Plans the life of aggregates: they are computed, take over from the raw floats, and get the floats that come later.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use cluster_state::{day_range, period_of};
use model::{BlockId, Timestamp};
use runs::{AggregatedDay, Aggregates, AggregatesChange, Edit, Filter, Run};

use super::{INPUT_MEMORY_BYTES, Period, Planner, memory_bytes};
use crate::job::{Input, Job, Kind, Origin};

impl Planner {
    /// The edit that gives up aggregates that have expired, are not wanted, or are damaged. Those stay that are all that is left of a day.
    pub(crate) fn aggregates_edit(&self, period: &Period<'_>, new_id: impl FnOnce() -> BlockId) -> Option<Edit> {
        let Period { reference, manifest, filter, .. } = period;
        let former = manifest.aggregates.as_ref().filter(|it| !self.busy.contains(&it.id))?;
        let gone = former.raw_gone_days();
        let is_damaged = self.damaged.contains(&former.id);
        let new = if period.kept_days().is_empty() || gone.is_empty() && (is_damaged || !self.wants_aggregates(filter))
        {
            None
        } else if is_damaged && gone.len() < former.days.len() {
            // Queries then read the raw samples of the other days.
            let mut new = Aggregates { id: new_id(), ..Aggregates::clone(former) };
            new.days.retain(|_, day| day.raw_is_gone);
            Some(Arc::new(new))
        } else {
            return None;
        };
        let expected = Some(former.clone());
        let change = AggregatesChange { period: reference.period(), expected, new, dropped_days: BTreeSet::new() };
        Some(Edit { tenant: reference.tenant.clone(), aggregates: Some(change), ..Edit::default() })
    }

    /// The job that adds days or later floats to the aggregates of a period, or removes from them what must not stay.
    pub(super) fn aggregates_job(&self, period: &Period<'_>) -> Option<Job> {
        let Period { reference, manifest, filter, .. } = period;
        // Hours are numbered from the start of their period, and the first period starts before the lowest timestamp.
        if reference.period() == period_of(Timestamp::MIN) {
            return None;
        }
        let former = manifest.aggregates.clone();
        // One job then covers all days that have changed.
        let awaits_rewrite = |run: &Arc<Run>| !self.damaged.contains(&run.id) && filter.affected_files(run).is_some();
        if former.as_ref().is_some_and(|it| !self.is_free(it.id)) || manifest.runs.iter().any(awaits_rewrite) {
            return None;
        }
        let mut days = period.kept_days();
        let kept_days: Vec<i64> = days.keys().copied().collect();
        let aggregated = manifest.aggregated_days();
        let mut late_days = BTreeMap::new();
        let mut inputs = Vec::new();
        let mut held_bytes = 0;
        for (day, runs) in manifest.days().into_iter().filter(|(day, _)| !aggregated.contains(day)) {
            let is_late = days.contains_key(&day);
            let is_due = match is_late {
                // Later floats stay raw as long as they may.
                true => runs.iter().any(|run| run.has_floats()) && self.may_drop_floats(period, day),
                false => self.wants_aggregates(filter) && self.is_over(&reference.tenant, day_range(day)),
            };
            if !is_due || runs.iter().any(|run| !self.is_free(run.id)) {
                continue;
            }
            held_bytes += runs.iter().map(|run| memory_bytes(run.size_bytes())).sum::<u64>();
            if held_bytes > INPUT_MEMORY_BYTES && !inputs.is_empty() {
                break;
            }
            let entry = days.entry(day).or_default();
            if is_late {
                entry.late_content = Some(Run::content_of(&runs));
                late_days.insert(day, manifest.version_of(day));
            } else {
                entry.content = Run::content_of(&runs);
            }
            inputs.extend(runs.into_iter().map(Input::Run));
        }
        if inputs.is_empty() && filter.affected_aggregates(manifest).is_empty() {
            return None;
        }
        inputs.extend(former.clone().filter(|_| !kept_days.is_empty()).map(Input::Aggregates));
        let kind = Kind::Aggregate { period: reference.period(), former, days, kept_days, late_days };
        let filter = Filter { raw_gone_days: manifest.raw_gone_days(), ..filter.clone() };
        Some(Job { tenant: reference.tenant.clone(), inputs, filter, kind, origin: Origin::Catalog })
    }

    /// The job that drops the floats that aggregates have, and that the policy has ended. No other job drops any.
    pub(super) fn drop_floats_job(&self, period: &Period<'_>) -> Option<Job> {
        let Period { reference, manifest, filter, .. } = period;
        let former = manifest.aggregates.clone().filter(|it| self.is_free(it.id))?;
        let aggregated = manifest.aggregated_days();
        let is_ready = |run: &Arc<Run>| self.is_free(run.id) && filter.affected_files(run).is_none();
        let mut due = manifest.days();
        due.retain(|day, runs| {
            aggregated.contains(day) && self.may_drop_floats(period, *day) && runs.iter().all(is_ready)
        });
        if due.is_empty() {
            return None;
        }
        let mut days = former.days.clone();
        for (day, it) in days.iter_mut().filter(|(day, _)| due.contains_key(day)) {
            if let Some(late_content) = it.late_content.take().filter(|_| it.raw_is_gone) {
                it.content = it.content.wrapping_add(late_content);
            } else {
                it.raw_is_gone = true;
                it.applied = filter.of_day(*day).ids();
            }
        }
        let filter = Filter { raw_gone_days: due.keys().copied().collect(), ..filter.clone() };
        let inputs = due.into_values().flatten().map(Input::Run).collect();
        let kind = Kind::DropFloats { period: reference.period(), former, days };
        Some(Job { tenant: reference.tenant.clone(), inputs, filter, kind, origin: Origin::Catalog })
    }

    /// Whether the raw floats of a day have ended, and no shard or block has samples of it that an aggregate could come to cover.
    pub(crate) fn may_drop_floats(&self, period: &Period<'_>, day: i64) -> bool {
        self.ends_raw(period, day)
            && period.shipped_before_ms.is_some_and(|before_ms| before_ms >= day_range(day).end().as_ms())
            && self.state.blocks.overlapping(&period.reference.tenant, day_range(day)).next().is_none()
    }

    fn wants_aggregates(&self, filter: &Filter) -> bool {
        self.downsamples || filter.policy.as_ref().is_some_and(|policy| policy.hourly_ms.is_some())
    }
}

impl Period<'_> {
    /// The days whose aggregates are still valid, as they are listed after a job.
    fn kept_days(&self) -> BTreeMap<i64, AggregatedDay> {
        let current = self.manifest.current_days();
        let kept = |(day, it): (&i64, &AggregatedDay)| match it.raw_is_gone {
            true if self.filter.of_day(*day).removes_all() => None,
            true => Some((*day, AggregatedDay { applied: self.filter.of_day(*day).ids(), ..it.clone() })),
            false => current.contains(day).then(|| (*day, it.clone())),
        };
        self.manifest.aggregates.iter().flat_map(|aggregates| &aggregates.days).filter_map(kept).collect()
    }
}
