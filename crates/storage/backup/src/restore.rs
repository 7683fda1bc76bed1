//! Adds what a plan lists to a cluster, and reads the result back.
//!
//! Deletions come first, so that no query sees their samples. Policies come last, so that no job drops raw samples or builds
//! aggregates in a period that is half restored.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use cluster_state::{Deletion, LifecycleChange, PERIOD_DAYS, day_of};
use compactor::{Destination, DestinationError, Incoming, Workspace};
use futures::{StreamExt, TryStreamExt, stream};
use model::TenantId;
use read_back::{Content, Expected};
use runs::{AggregatedDay, Aggregates, AggregatesChange, Edit, Manifest, Run, RunFile, RunsError};
use stdx::ByteSize;

use crate::copy::{FILES_AT_ONCE, copy, key_in, moved};
use crate::env::META_LIMIT;
use crate::plan::{Pass, files_of};
use crate::recent::date_of;
use crate::view::{Floats, View};
use crate::{
    Addition, Backup, BackupError, Damage, DayPlan, DeletionOutcome, Env, Plan, PlanOptions, PolicyOutcome, Remedy,
    Repository, Shortfalls, TenantPlan,
};

/// How often a day is offered to meta. Compaction changes the same manifests.
const ATTEMPTS: usize = 5;

/// Carries out the plan for a backup and these options. Returns what a query does not return of the backup afterwards.
///
/// # Errors
/// If the cluster or a bucket can't be reached. The days that were added stay, and a new plan has the rest.
pub async fn restore(
    env: &Env,
    destination: &Destination,
    repository: &Repository,
    backup: &Backup,
    options: &PlanOptions,
    plan: &Plan,
) -> Result<BTreeMap<TenantId, Shortfalls>, BackupError> {
    let began = env.clock.now();
    let mut faults = BTreeMap::new();
    for (tenant, plan) in plan.tenants.iter().filter(|(_, plan)| plan.has_work()) {
        faults.insert(tenant, Restore { env, destination, repository, tenant, plan }.run().await?);
    }
    plan.settings.write(env).await?;
    // The default is set last, since it applies to every tenant that has no policy yet.
    for (tenant, policy, _) in plan.policies.iter().rev().filter(|(.., outcome)| *outcome == PolicyOutcome::Set) {
        let change =
            LifecycleChange::SetPolicy { tenant: tenant.clone(), expected: None, new: Some((**policy).clone()) };
        env.client.change_lifecycle(&change, META_LIMIT).await?;
    }

    (env.progress)("Reading the result as a query would.");
    let rest = Plan::make(env, repository, backup, options, Pass::ReadBack(began)).await?;
    let mut all = BTreeMap::new();
    for (tenant, rest) in rest.tenants {
        let withheld = plan.tenants.get(&tenant).map(|it| it.shortfalls.withheld_days.clone()).unwrap_or_default();
        let (withheld_days, missing_days) = rest.all_days().into_iter().partition(|day| withheld.contains(day));
        let mut shortfalls = Shortfalls { withheld_days, missing_days, ..rest.shortfalls };
        shortfalls.lost_files.extend(rest.damage.into_iter().map(|damage| damage.fault));
        if !shortfalls.is_empty() {
            for fault in faults.remove(&tenant).into_iter().flatten() {
                let list = if fault.is_of_file() { &mut shortfalls.backup_files } else { &mut shortfalls.refusals };
                list.insert(fault.to_string());
            }
            all.insert(tenant, shortfalls);
        }
    }
    Ok(all)
}

/// The restore of one tenant.
struct Restore<'a> {
    env: &'a Env,
    destination: &'a Destination,
    repository: &'a Repository,
    tenant: &'a TenantId,
    plan: &'a TenantPlan,
}

impl Restore<'_> {
    /// Returns the faults of files of the repository, for which days are left out.
    async fn run(&self) -> Result<Vec<BackupError>, BackupError> {
        let mut faults = Vec::new();
        let mut note = |outcome: Result<(), BackupError>| match outcome {
            Err(fault) if fault.is_of_file() => {
                faults.push(fault);
                Ok(())
            }
            outcome => outcome,
        };
        for damage in &self.plan.damage {
            note(self.replace(damage).await)?;
        }
        let all = ByteSize(self.plan.files().map(|file| file.size_bytes).sum()).rounded();
        let mut done_bytes = 0;
        // People need the newest days first.
        for (day, plan) in self.plan.days.iter().rev() {
            let added = self.add_day(*day, plan).await;
            done_bytes += plan.runs.iter().map(|run| run.size_bytes()).sum::<u64>();
            if added.is_ok() {
                let date = date_of(*day);
                let done = ByteSize(done_bytes).rounded();
                (self.env.progress)(&format!("Restored {date} for {}: {done} of {all}.", self.tenant));
            }
            note(added)?;
        }
        for (period, aggregates) in &self.plan.aggregates {
            note(self.add_aggregates(*period, aggregates).await)?;
        }
        self.add_deletions().await?;
        let begun: Vec<u64> = self.added_deletions().filter(|it| it.has_begun).map(|it| it.id).collect();
        if !begun.is_empty() {
            self.env.client.change_lifecycle(&LifecycleChange::Begin(begun), META_LIMIT).await?;
        }
        Ok(faults)
    }

    fn added_deletions(&self) -> impl Iterator<Item = &Arc<Deletion>> {
        self.plan
            .deletions
            .iter()
            .filter(|(_, outcome)| *outcome == DeletionOutcome::Added)
            .map(|(deletion, _)| deletion)
    }

    /// Adds the deletions that the cluster does not have. They wait as new ones do: one that had begun would find no samples, and be
    /// completed. That may still happen during a long restore, so this is called before each commit, and after the last.
    async fn add_deletions(&self) -> Result<(), BackupError> {
        let state = self.env.state().await?;
        let due_ms = self.env.clock.wall_ms() + Deletion::DELAY_MS;
        for deletion in self.added_deletions() {
            if state.lifecycle.deletions.iter().all(|other| other.id != deletion.id) {
                let waiting = Deletion { due_ms, has_begun: false, ..Deletion::clone(deletion) };
                self.env.client.change_lifecycle(&LifecycleChange::Delete(waiting), META_LIMIT).await?;
            }
        }
        Ok(())
    }

    /// Puts the copy of a file in its place, or drops aggregates that can be computed.
    async fn replace(&self, damage: &Damage) -> Result<(), BackupError> {
        let Damage { period, file: lost, remedy, .. } = damage;
        let copy = match remedy {
            Remedy::Copy(copy) => self.copy(std::slice::from_ref(copy)).await?.pop(),
            Remedy::Recompute => None,
            Remedy::Samples | Remedy::None => return Ok(()),
        };
        let replaced = |files: &[Arc<RunFile>]| -> Option<Vec<_>> {
            let copy = moved(lost, copy.as_ref()?.key.clone());
            Some(files.iter().map(|file| if file == lost { copy.clone() } else { file.clone() }).collect())
        };
        let current = self.env.manifest(self.tenant, *period).await?;
        let id = self.env.new_id();
        if let Some(run) = current.runs.iter().find(|run| run.files.contains(lost)) {
            let added = replaced(&run.files).map(|files| Arc::new(Run { id, files, ..Run::clone(run) }));
            self.commit(Edit { removed: vec![run.clone()], added: added.into_iter().collect(), ..Edit::default() })
                .await?;
        } else if let Some(former) = current.aggregates.as_ref().filter(|it| it.files.contains(lost)) {
            // The raw samples may have been given up since the plan was made.
            if copy.is_none() && !current.raw_gone_days().is_empty() {
                return Ok(());
            }
            let new = replaced(&former.files).map(|files| Aggregates { id, files, ..Aggregates::clone(former) });
            self.commit(Edit { aggregates: Some(change_of(*period, &current, new)), ..Edit::default() }).await?;
        }
        Ok(())
    }

    async fn add_day(&self, day: i64, plan: &DayPlan) -> Result<(), BackupError> {
        let period = day.div_euclid(PERIOD_DAYS);
        let mut runs = Vec::new();
        match plan.addition {
            Addition::Files => {
                for run in &plan.runs {
                    runs.push(Run { id: self.env.new_id(), files: self.copy(&run.files).await?, ..Run::clone(run) });
                }
            }
            Addition::MissingSamples => runs.extend(self.write_missing(day, plan).await?),
        }
        let current = self.env.manifest(self.tenant, period).await?;
        let mut edit = self.without_lost_files(day, &current);
        // No shard of this cluster has these samples.
        edit.added.extend(runs.into_iter().map(|run| Arc::new(Run { backfilled: Some(run.range()), ..run })));
        match current.aggregates.as_deref().filter(|_| plan.replaces_aggregates) {
            Some(former) => {
                let mut new = Aggregates { id: self.env.new_id(), ..former.clone() };
                // Aggregates of no content are outdated, and are computed again.
                new.days.insert(day, AggregatedDay::default());
                edit.aggregates = Some(change_of(period, &current, Some(new)));
            }
            None => edit.imported = Some((day, plan.keys.clone())),
        }
        self.commit(edit).await
    }

    /// Writes the samples of a day that the cluster lacks as a run in its bucket.
    async fn write_missing(&self, day: i64, plan: &DayPlan) -> Result<Option<Run>, BackupError> {
        let Self { env, repository, tenant, .. } = *self;
        let current = env.manifest(tenant, day.div_euclid(PERIOD_DAYS)).await?;
        let floats = if plan.replaces_aggregates { Floats::Raw } else { Floats::RawOrAggregated };
        let storage = View::of_cluster(env, repository, tenant, &current, &self.plan.damage, floats);
        let files = files_of(&plan.runs);
        let expected = Expected { bucket: &repository.bucket, files: &files, content: Content::Samples };
        let mut differences = env.read_back(storage, tenant, &self.plan.lifecycle).differences(&expected).await?;
        let mut sorter = env.sorter();
        while let Some(batch) = differences.next_missing().await? {
            batch.iter().for_each(|missing| sorter.add(&missing.labels, &missing.samples));
            if sorter.is_full() {
                sorter.spill().await?;
            }
        }
        Ok(env.new_run(sorter.finish_day(day, &env.bucket, &self.destination.new_folder(tenant)).await?.files))
    }

    /// The edit that takes those files of a day out of the catalog whose samples the backup brings back.
    fn without_lost_files(&self, day: i64, current: &Manifest) -> Edit {
        let is_lost = |file: &Arc<RunFile>| {
            let mut lost = self.plan.damage.iter().filter(|it| it.remedy == Remedy::Samples);
            day_of(file.range.start()) == day && lost.any(|it| it.file == *file)
        };
        let removed: Vec<_> = current.runs.iter().filter(|run| run.files.iter().any(is_lost)).cloned().collect();
        let rest = |run: &Arc<Run>| {
            let files: Vec<_> = run.files.iter().filter(|file| !is_lost(file)).cloned().collect();
            (!files.is_empty()).then(|| Arc::new(Run { id: self.env.new_id(), files, ..Run::clone(run) }))
        };
        Edit { added: removed.iter().filter_map(rest).collect(), removed, ..Edit::default() }
    }

    async fn add_aggregates(&self, period: i64, saved: &Arc<Aggregates>) -> Result<(), BackupError> {
        let Self { env, repository, tenant, .. } = *self;
        self.add_deletions().await?;
        let sets = std::slice::from_ref(saved);
        let incoming = Incoming { tenant, period, bucket: &repository.bucket, sets, removes_files: false };
        let workspace = Workspace { cpu: env.cpu.clone(), disk: env.disk.clone(), scratch_file: env.scratch_path() };
        self.destination.add_aggregates(&incoming, &workspace).await?;
        Ok(())
    }

    async fn commit(&self, edit: Edit) -> Result<(), BackupError> {
        let is_recognized = edit.imported.as_ref().is_some_and(|(_, keys)| !keys.is_empty());
        let edit = Edit { tenant: self.tenant.clone(), ..edit };
        let mut attempt = 1;
        loop {
            self.add_deletions().await?;
            // Samples that aggregates may cover are compared with these. Other edits replace what they name.
            let committed = match edit.imported {
                Some(_) => self.destination.add_runs(&edit).await.map(drop),
                None => self.destination.commit(&edit).await.map_err(DestinationError::from),
            };
            match committed {
                // The answer to an earlier attempt was lost, or another process restores the same backup.
                Ok(()) | Err(DestinationError::Runs(RunsError::Imported)) => return Ok(()),
                Err(DestinationError::Runs(RunsError::Meta(_) | RunsError::NotLeader))
                    if attempt < ATTEMPTS && is_recognized =>
                {
                    attempt += 1;
                }
                Err(error) => return Err(error.into()),
            }
        }
    }

    /// Copies files to a new folder of the cluster's bucket, and returns them with these keys.
    async fn copy(&self, files: &[Arc<RunFile>]) -> Result<Vec<Arc<RunFile>>, BackupError> {
        let env = self.env;
        let folder = self.destination.new_folder(self.tenant);
        let copy = async |file: &Arc<RunFile>| {
            let key = key_in(&folder, file);
            copy(&self.repository.bucket, file, &env.bucket, &key, env.scratch_file()).await.map(|()| moved(file, key))
        };
        stream::iter(files).map(copy).buffered(FILES_AT_ONCE).try_collect().await
    }
}

fn change_of(period: i64, current: &Manifest, new: Option<Aggregates>) -> AggregatesChange {
    AggregatesChange {
        period,
        expected: current.aggregates.clone(),
        new: new.map(Arc::new),
        dropped_days: BTreeSet::new(),
    }
}
