//! Compares the runs and the aggregates of a tenant and period with those of the cluster.

use std::collections::BTreeSet;
use std::sync::Arc;

use cluster_state::{Policy, day_of, day_range};
use model::{TenantId, TimeRange};
use read_back::{Comparison, Content, Expected, ReadBack, ReadBackError};
use runs::{Aggregates, Filter, Manifest, Run};
use series::Queryable;

use super::{Addition, DayPlan, DeletionOutcome, Pass, Remedy, TenantPlan, damage, deletions, files_of, key_of};
use crate::copy::fault_of;
use crate::view::{Floats, View};
use crate::{BackupError, Env, Repository};

/// How many metrics a plan names for a tenant.
const NAMED_METRICS: usize = 10;
/// How often the files of a period are read while compaction replaces them.
const ATTEMPTS: usize = 3;

/// Adds to the plan of a tenant.
pub(super) struct Planner<'a> {
    pub(super) env: &'a Env,
    pub(super) repository: &'a Repository,
    pub(super) tenant: &'a TenantId,
    /// The times of its samples that are in no run.
    pub(super) recent: &'a [TimeRange],
    /// The age at which its files are removed, whatever its policy says.
    pub(super) age_limit_ms: Option<i64>,
    pub(super) is_repeated: bool,
    /// Whether the backup is of this cluster.
    pub(super) is_own: bool,
    pub(super) plan: &'a mut TenantPlan,
}

/// What a query returns of some files of the backup.
#[derive(Default)]
struct Found {
    comparison: Comparison,
    /// Some metrics of the missing samples.
    metrics: BTreeSet<String>,
}

impl Planner<'_> {
    pub(super) async fn add_period(&mut self, period: i64, saved: &Manifest) -> Result<(), BackupError> {
        let current = self.check_files(period, saved).await?;
        let is_lost = |it: &damage::Damage| {
            it.remedy == Remedy::None && current.aggregates.as_ref().is_some_and(|all| all.files.contains(&it.file))
        };
        // Without its aggregates, it is unknown what the cluster has of these days.
        let unknown_days = if self.plan.damage.iter().any(is_lost) { current.raw_gone_days() } else { BTreeSet::new() };
        for (day, runs) in saved.days().into_iter().filter(|(day, _)| !unknown_days.contains(day)) {
            self.add_day(day, runs, saved, &current).await?;
        }
        if let Some(aggregates) = saved.aggregates.as_ref().filter(|_| unknown_days.is_empty()) {
            self.add_aggregates(period, aggregates, &current).await?;
        }
        let left = self.plan.damage.iter().filter(|it| it.period == period && it.remedy == Remedy::None);
        self.plan.shortfalls.lost_files.extend(left.map(|it| it.fault.clone()));
        Ok(())
    }

    /// Notes the damaged files of the cluster, and returns the manifest that lists them.
    async fn check_files(&mut self, period: i64, saved: &Manifest) -> Result<Arc<Manifest>, BackupError> {
        let mut current = self.env.manifest(self.tenant, period).await?;
        for _ in 0..ATTEMPTS {
            let found = damage::find(self.env, self.repository, period, saved, &current).await?;
            current = if found.is_empty() { current } else { self.env.manifest(self.tenant, period).await? };
            if found.iter().all(|it| current.files().any(|file| *file == it.file)) {
                self.plan.damage.extend(found);
                return Ok(current);
            }
        }
        Err(BackupError::Outdated(ATTEMPTS))
    }

    async fn add_day(
        &mut self,
        day: i64,
        mut runs: Vec<Arc<Run>>,
        saved: &Manifest,
        current: &Manifest,
    ) -> Result<(), BackupError> {
        let filter = self.filter();
        let count = runs.len();
        runs.retain(|run| !filter.of_day(day).removes_all() && !self.is_too_old(run.range()));
        self.plan.shortfalls.expired_days.extend((runs.len() < count).then_some(day));
        if runs.is_empty() {
            return Ok(());
        }
        let has_floats = !saved.raw_gone_days().contains(&day);
        let ends_raw = has_floats && filter.policy.as_ref().is_some_and(|it| it.drops_raw(day, filter.now_ms));
        self.plan.shortfalls.downsampled_days.extend(ends_raw.then_some(day));
        let is_aggregated = current.raw_gone_days().contains(&day);
        let replaces_aggregates =
            is_aggregated && has_floats && !ends_raw && self.has_all_of_aggregates(day, &runs, current).await?;

        let is_empty = !is_aggregated
            && current.runs.iter().all(|run| run.day() != day)
            && self.recent.iter().all(|range| !range.overlaps(day_range(day)));
        let files = files_of(&runs);
        let expected = Expected { bucket: &self.repository.bucket, files: &files, content: Content::Samples };
        let floats = if replaces_aggregates { Floats::Raw } else { Floats::RawOrAggregated };
        let storage = View::of_cluster(self.env, self.repository, self.tenant, current, &self.plan.damage, floats);
        let found = match runs.as_slice() {
            // So the plan for a new cluster reads hardly any file.
            [run] if is_empty && filter.affected_files(run).is_none() => Some(Found::nothing_of(run)),
            _ => self.compare(&expected, storage.clone()).await?,
        };
        let Some(found) = found else { return Ok(()) };
        self.note(&found.comparison, [day]);
        let missing = found.comparison.missing.samples;
        let is_repair = self.repair_with_samples(day, missing, current);
        if missing == 0 {
            return Ok(());
        }
        let is_known = |key: &u128| current.imports.contains(&(day, *key));
        if !self.is_repeated
            && !is_repair
            && runs.iter().any(|run| is_known(&key_of(&run.files)))
            && !replaces_aggregates
        {
            let is_wanted = self.lacks_visible_samples(&expected, storage).await?;
            self.plan.shortfalls.withheld_days.extend(is_wanted.then_some(day));
            return Ok(());
        }
        // With the keys of imports, the cluster recognizes their sources as the former one did.
        let imports = saved.imports.range((day, 0)..=(day, u128::MAX)).map(|(_, key)| *key);
        let keys = runs.iter().map(|run| key_of(&run.files)).chain(imports).filter(|key| !is_known(key)).collect();
        let addition = if missing == found.comparison.total() { Addition::Files } else { Addition::MissingSamples };
        self.plan.days.insert(day, DayPlan { runs, addition, replaces_aggregates, keys });
        self.count(found);
        Ok(())
    }

    async fn add_aggregates(&mut self, period: i64, saved: &Aggregates, current: &Manifest) -> Result<(), BackupError> {
        let filter = self.filter();
        let mut taken = saved.clone();
        // The cluster can compute the others itself.
        taken.days.retain(|_, it| it.raw_is_gone);
        let is_too_old = taken.range().is_some_and(|range| self.is_too_old(range));
        let expired = taken.days.extract_if(.., |day, _| is_too_old || filter.of_day(*day).removes_all());
        self.plan.shortfalls.expired_days.extend(expired.map(|(day, _)| day));
        if taken.days.is_empty() {
            return Ok(());
        }
        let content = Content::Aggregates(taken.days.keys().copied().map(day_range).collect());
        let expected = Expected { bucket: &self.repository.bucket, files: &taken.files, content };
        let storage = View::of_cluster(
            self.env,
            self.repository,
            self.tenant,
            current,
            &self.plan.damage,
            Floats::RawOrAggregated,
        );
        let Some(found) = self.compare(&expected, storage.clone()).await? else { return Ok(()) };
        self.note(&found.comparison, taken.days.keys().copied());
        if found.comparison.missing.samples == 0 || !self.lacks_visible_samples(&expected, storage).await? {
            return Ok(());
        }
        // Aggregates are added whole, so only a deletion in the cluster keeps its samples away.
        let mut left_out = self.plan.deletions.iter().filter(|(_, outcome)| *outcome == DeletionOutcome::LeftOut);
        if left_out.any(|(deletion, _)| found.comparison.deletions.contains(&deletion.id)) {
            self.plan.shortfalls.inseparable_days.extend(taken.days.keys());
            return Ok(());
        }
        self.plan.aggregates.insert(period, Arc::new(taken));
        self.count(found);
        Ok(())
    }

    /// Whether the raw samples of a day can take the place of the cluster's aggregates without a loss.
    async fn has_all_of_aggregates(
        &mut self,
        day: i64,
        runs: &[Arc<Run>],
        current: &Manifest,
    ) -> Result<bool, BackupError> {
        let aggregates = current.aggregates.iter().flat_map(|it| &it.files);
        let backup = Arc::new(View::of_files(&self.repository.bucket, files_of(runs)));
        let read_back = self.read_back(backup);
        let mut all = Comparison::default();
        for file in aggregates {
            let copy = self.plan.damage.iter().find(|it| it.file == *file).and_then(damage::Damage::copy);
            let bucket = if copy.is_some() { &self.repository.bucket } else { &self.env.bucket };
            let files = std::slice::from_ref(copy.unwrap_or(file));
            let expected = Expected { bucket, files, content: Content::Aggregates([day_range(day)].into()) };
            all += read_back.compare(&expected).await?;
        }
        let has_all = all.present + all.expired.samples == all.total();
        // Aggregates of other series hide no raw samples.
        self.plan.shortfalls.aggregated_days.extend((!has_all && all.present > 0).then_some(day));
        Ok(has_all)
    }

    /// Decides whether the samples that a day gets replace its damaged files. Returns whether it has any without a copy.
    fn repair_with_samples(&mut self, day: i64, missing: u64, current: &Manifest) -> bool {
        let is_lost = |it: &&mut damage::Damage| {
            it.remedy == Remedy::None
                && day_of(it.file.range.start()) == day
                && current.runs.iter().any(|run| run.files.contains(&it.file))
        };
        let lost: Vec<_> = self.plan.damage.iter_mut().filter(is_lost).collect();
        let has_lost = !lost.is_empty();
        if lost.iter().map(|it| it.file.sample_count).sum::<u64>() == missing {
            lost.into_iter().for_each(|it| it.remedy = Remedy::Samples);
        }
        has_lost
    }

    /// Returns `None`, and notes the fault, if a file of the backup is missing or damaged.
    async fn compare(
        &mut self,
        expected: &Expected<'_>,
        storage: Arc<dyn Queryable>,
    ) -> Result<Option<Found>, BackupError> {
        let error = match Found::read(&self.read_back(storage), expected).await {
            Err(error @ ReadBackError::Expected(_)) => error,
            found => return Ok(Some(found?)),
        };
        for file in expected.files {
            if let Some(fault) = fault_of(expected.bucket, file).await? {
                self.plan.shortfalls.backup_files.insert(fault.to_string());
                return Ok(None);
            }
        }
        Err(error.into())
    }

    /// For files with missing samples: whether some of these are not those of a deletion that is added.
    async fn lacks_visible_samples(
        &self,
        expected: &Expected<'_>,
        storage: Arc<dyn Queryable>,
    ) -> Result<bool, BackupError> {
        let TenantPlan { deletions, lifecycle, .. } = &*self.plan;
        if deletions.iter().all(|(_, outcome)| *outcome != DeletionOutcome::Added) {
            return Ok(true);
        }
        let lifecycle = deletions::with_those_left_out(lifecycle, deletions, Pass::ReadBack(self.env.clock.now()));
        Ok(self.env.read_back(storage, self.tenant, &lifecycle).compare(expected).await?.missing.samples > 0)
    }

    /// Notes the samples of some days that can't be added.
    fn note(&mut self, comparison: &Comparison, days: impl IntoIterator<Item = i64>) {
        let filter = self.filter();
        let TenantPlan { deletions, shortfalls, .. } = &mut *self.plan;
        // A new cluster that hides what the former one hid is restored whole.
        let is_of_cluster = |id: &&u64| match deletions.iter().find(|(deletion, _)| deletion.id == **id) {
            Some((_, outcome)) => self.is_own && *outcome == DeletionOutcome::Present,
            None => true,
        };
        shortfalls.deletions.extend(comparison.deletions.iter().filter(is_of_cluster));
        shortfalls.conflicting += comparison.conflicting.clone();
        let has_ended = |day: &i64| {
            let periods =
                filter.policy.iter().flat_map(|it| it.rules.iter().map(|rule| rule.keep_ms).chain([it.default_ms()]));
            comparison.expired.samples > 0 && periods.min().is_some_and(|it| Policy::has_ended(it, *day, filter.now_ms))
        };
        shortfalls.expired_days.extend(days.into_iter().filter(has_ended));
    }

    fn count(&mut self, found: Found) {
        self.plan.samples += found.comparison.missing.samples;
        self.plan.metrics.extend(found.metrics);
        keep_first(&mut self.plan.metrics);
    }

    fn read_back(&self, storage: Arc<dyn Queryable>) -> ReadBack {
        self.env.read_back(storage, self.tenant, &self.plan.lifecycle)
    }

    /// What is not added: also the samples of deletions that have not begun.
    fn filter(&self) -> Filter {
        let lifecycle = &self.plan.lifecycle;
        let deletions = lifecycle.deletions_of(self.tenant).cloned().collect();
        Filter { deletions, ..Filter::new(lifecycle, self.tenant, self.env.clock.wall_ms()) }
    }

    fn is_too_old(&self, range: TimeRange) -> bool {
        let age_ms = self.env.clock.wall_ms().saturating_sub(range.end().as_ms());
        self.age_limit_ms.is_some_and(|limit_ms| age_ms >= limit_ms)
    }
}

impl Found {
    async fn read(read_back: &ReadBack, expected: &Expected<'_>) -> Result<Self, ReadBackError> {
        let mut differences = read_back.differences(expected).await?;
        let mut metrics = BTreeSet::new();
        while let Some(batch) = differences.next_missing().await? {
            metrics.extend(batch.iter().map(|missing| missing.labels.metric().to_owned()));
            keep_first(&mut metrics);
        }
        Ok(Self { comparison: differences.comparison(), metrics })
    }

    /// All samples of a run are missing.
    fn nothing_of(run: &Run) -> Self {
        let mut found = Self::default();
        found.comparison.missing.samples = run.sample_count();
        found.metrics.extend(run.files.iter().flat_map(|file| [file.first_metric.clone(), file.last_metric.clone()]));
        found
    }
}

fn keep_first(metrics: &mut BTreeSet<String>) {
    while metrics.len() > NAMED_METRICS {
        metrics.pop_last();
    }
}
