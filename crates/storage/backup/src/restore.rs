//! Adds what a plan lists to a cluster.
//!
//! Deletions come first, so that no query sees their samples. Policies come last, so that no job drops raw samples or builds
//! aggregates in a period that is half restored.

use std::collections::BTreeSet;
use std::sync::Arc;

use bucket::Scratch;
use cluster_state::{Deletion, LifecycleChange};
use compactor::Destination;
use futures::{StreamExt, TryStreamExt, stream};
use model::{BlockId, TenantId};
use runs::{Aggregates, AggregatesChange, Edit, Manifests, Run, RunFile, RunsError};
use stdx::ByteSize;

use crate::copy::{FILES_AT_ONCE, copy};
use crate::env::META_LIMIT;
use crate::plan::{key_of, only_aggregated};
use crate::recent::date_of;
use crate::repository::{key_in, moved};
use crate::{BackupError, Env, Plan, PolicyOutcome, Repository, TenantPlan};

/// How often a day is offered to meta. Compaction changes the same manifests.
const ATTEMPTS: usize = 5;

/// Carries out a plan. Returns the faults of the files that are missing or damaged in the repository: their days are left out.
///
/// # Errors
/// If the cluster or a bucket can't be reached. The days that were added stay, and a new plan has the rest.
pub async fn restore(
    env: &Env,
    destination: &Destination,
    repository: &Repository,
    plan: &Plan,
) -> Result<Vec<BackupError>, BackupError> {
    let mut faults = Vec::new();
    for (tenant, plan) in &plan.tenants {
        faults.extend(Restore { env, destination, repository, tenant, plan }.run().await?);
    }
    plan.settings.write(env).await?;
    // The default is set last, since it applies to every tenant that has no policy yet.
    for (tenant, policy, _) in plan.policies.iter().rev().filter(|(.., outcome)| *outcome == PolicyOutcome::Set) {
        let change =
            LifecycleChange::SetPolicy { tenant: tenant.clone(), expected: None, new: Some((**policy).clone()) };
        env.client.change_lifecycle(&change, META_LIMIT).await?;
    }
    Ok(faults)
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
    async fn run(&self) -> Result<Vec<BackupError>, BackupError> {
        let mut faults = Vec::new();
        let mut note = |outcome| match outcome {
            Err(fault @ (BackupError::Missing(_) | BackupError::Damaged { .. })) => {
                faults.push(fault);
                Ok(())
            }
            outcome => outcome,
        };
        let all = ByteSize(self.plan.files().map(|file| file.size_bytes).sum()).rounded();
        let mut done_bytes = 0;
        // People need the newest days first.
        for (day, (runs, keys)) in self.plan.days.iter().rev() {
            let added = self.add_day(*day, runs, keys).await;
            done_bytes += runs.iter().map(|run| run.size_bytes()).sum::<u64>();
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
        let begun: Vec<u64> = self.plan.deletions.iter().filter(|it| it.has_begun).map(|it| it.id).collect();
        if !begun.is_empty() {
            self.env.client.change_lifecycle(&LifecycleChange::Begin(begun), META_LIMIT).await?;
        }
        Ok(faults)
    }

    /// Adds the deletions that the cluster does not have. They wait as new ones do: one that had begun would find no samples, and be
    /// completed. That may still happen during a long restore, so this is called before each commit, and after the last.
    async fn add_deletions(&self) -> Result<(), BackupError> {
        if self.plan.deletions.is_empty() {
            return Ok(());
        }
        let state = self.env.state().await?;
        let due_ms = self.env.clock.wall_ms() + Deletion::DELAY_MS;
        for deletion in &self.plan.deletions {
            if state.lifecycle.deletions.iter().all(|other| other.id != deletion.id) {
                let waiting = Deletion { due_ms, has_begun: false, ..Deletion::clone(deletion) };
                self.env.client.change_lifecycle(&LifecycleChange::Delete(waiting), META_LIMIT).await?;
            }
        }
        Ok(())
    }

    async fn add_day(&self, day: i64, runs: &[Arc<Run>], keys: &[u128]) -> Result<(), BackupError> {
        let mut added = Vec::new();
        for run in runs {
            // No shard of this cluster has had these samples.
            let id = self.new_id();
            let backfilled = Some(run.range());
            added.push(Arc::new(Run { id, files: self.copy(&run.files).await?, backfilled, ..Run::clone(run) }));
        }
        self.commit(Edit { added, imported: Some((day, keys.to_vec())), ..Edit::default() }).await
    }

    async fn add_aggregates(&self, period: i64, saved: &Aggregates) -> Result<(), BackupError> {
        let new = Aggregates { id: self.new_id(), files: self.copy(&saved.files).await?, ..saved.clone() };
        let state = self.env.state().await?;
        let manifests = Manifests::new(self.env.bucket.clone());
        let expected = match state.runs.manifest(self.tenant, period) {
            Some(reference) => manifests.load(reference).await?.aggregates.clone(),
            None => None,
        };
        // The cluster may have computed aggregates meanwhile. They can be replaced as long as it has their raw samples.
        let first_day = only_aggregated(saved).first().copied();
        match &expected {
            Some(_) if first_day.is_none() => return Ok(()),
            Some(current) if !only_aggregated(current).is_empty() => return Err(RunsError::RawGone.into()),
            _ => {}
        }
        let change = AggregatesChange { period, expected, new: Some(Arc::new(new)), dropped_days: BTreeSet::new() };
        let imported = first_day.map(|day| (day, vec![key_of(&saved.files)]));
        self.commit(Edit { aggregates: Some(change), imported, ..Edit::default() }).await
    }

    async fn commit(&self, edit: Edit) -> Result<(), BackupError> {
        let is_recognized = edit.imported.as_ref().is_some_and(|(_, keys)| !keys.is_empty());
        let edit = Edit { tenant: self.tenant.clone(), ..edit };
        let mut attempt = 1;
        loop {
            self.add_deletions().await?;
            match self.destination.commit(&edit).await {
                // The answer to an earlier attempt was lost, or another process restores the same backup.
                Ok(()) | Err(RunsError::Imported) => return Ok(()),
                Err(RunsError::Meta(_) | RunsError::NotLeader) if attempt < ATTEMPTS && is_recognized => attempt += 1,
                Err(error) => return Err(error.into()),
            }
        }
    }

    /// Copies files to a new folder of the cluster's bucket, and returns them with these keys.
    async fn copy(&self, files: &[Arc<RunFile>]) -> Result<Vec<Arc<RunFile>>, BackupError> {
        let env = self.env;
        let folder = self.destination.new_folder(self.tenant);
        let copy = async |file: &Arc<RunFile>| {
            let scratch = Scratch::new(env.disk.clone(), env.scratch_path());
            copy(&self.repository.bucket, file, &env.bucket, &key_in(&folder, file), scratch).await
        };
        stream::iter(files).map(copy).buffer_unordered(FILES_AT_ONCE).try_collect::<()>().await?;
        Ok(moved(files, &folder))
    }

    fn new_id(&self) -> BlockId {
        BlockId::new(self.env.clock.wall_ms(), self.env.rng.u128())
    }
}
