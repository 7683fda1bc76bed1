//! Makes a backup while the cluster runs.
//!
//! A sample moves from a shard to a block, and from there to a run, and it is always in one of them. So a backup reads in this
//! order: first what is not in a run, and then the list of runs. Most files are copied before that, to keep the two close together.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use cluster_state::{ClusterState, Lifecycle, period_of};
use futures::{StreamExt, stream};
use model::TenantId;
use runs::{Aggregates, Manifest, Run, RunFile, RunsError};
use stdx::ByteSize;

use crate::copy::{FILES_AT_ONCE, moved};
use crate::env::load_manifests;
use crate::files::{Trusted, first_key};
use crate::lock::Purpose;
use crate::recent::{self, Extents, date_of};
use crate::{Backup, BackupError, Env, Repository, Settings};

/// How often a step is repeated because the cluster has changed meanwhile.
const ATTEMPTS: usize = 5;
/// The least time between two lines of progress.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(10);

/// A new backup.
#[derive(Clone, Debug)]
pub struct Created {
    /// Its id.
    pub id: String,
    /// Its contents.
    pub backup: Backup,
    /// The number of its files that the repository did not have.
    pub new_files: usize,
    /// Their size.
    pub new_bytes: u64,
}

/// Makes a backup that has every sample that the cluster has acknowledged so far.
///
/// # Errors
/// If the cluster or a bucket can't be reached, or a file of the cluster is missing or damaged. There is no new backup then, and the
/// next attempt uses the files that were copied.
pub async fn create(env: &Env, repository: &Repository) -> Result<Created, BackupError> {
    let creating = async {
        let began_ms = env.clock.wall_ms();
        let began = env.clock.now();
        let before = repository.trusted().await?;
        let mut copier = Copier { env, repository, present: before.clone() };
        copier.copy_runs().await?;
        for _ in 0..ATTEMPTS {
            let (first, extents) = recent::extents(env, began).await?;
            let recent = copier.copy_recent(extents).await?;
            let (state, mut manifests) = copier.copy_runs().await?;
            if has_lost_deletion(&first.lifecycle, &state.lifecycle) {
                (env.progress)("A deletion has ended meanwhile, so recent samples are read again.");
                continue;
            }
            for (tenant, run) in recent {
                manifests.entry((tenant, period_of(run.range().start()))).or_default().runs.push(Arc::new(run));
            }
            // The state of retention follows from the configuration of a cluster.
            let lifecycle = Lifecycle { retention: None, ..Lifecycle::clone(&state.lifecycle) };
            let settings = Settings::read(env).await?;
            let backup = Backup { cluster_id: state.cluster_id, began_ms, manifests, lifecycle, settings };
            return finish(repository, backup, &before).await;
        }
        Err(BackupError::Outdated(ATTEMPTS))
    };
    let created = repository.locked(Purpose::Backup, creating).await?;
    created.ok_or_else(|| BackupError::Locked(repository.bucket.url().to_owned()))
}

/// Whether samples that were read after the `first` state may be those of a deletion that the `last` state does not list any more.
/// A restore would bring them back.
pub(crate) fn has_lost_deletion(first: &Lifecycle, last: &Lifecycle) -> bool {
    // A deletion may also have been requested and completed in between.
    first.last_completed != last.last_completed
        || first.deletions.iter().any(|deletion| last.deletions.iter().all(|other| other.id != deletion.id))
}

/// Writes the document. `before` has the files that the repository had at the start.
async fn finish(repository: &Repository, backup: Backup, before: &Trusted) -> Result<Created, BackupError> {
    // The lock of a process that was paused for long has expired.
    let present = repository.files().await?;
    let mut files = backup.files();
    if let Some(key) = files.keys().find(|key| !present.contains_key(**key)) {
        return Err(BackupError::Missing(format!("{key} in {}", repository.bucket.url())));
    }
    files.retain(|_, file| !before.has(file));
    let new_files = files.len();
    let new_bytes = files.values().map(|file| file.size_bytes).sum();
    Ok(Created { id: repository.save(&backup).await?, backup, new_files, new_bytes })
}

struct Copier<'a> {
    env: &'a Env,
    repository: &'a Repository,
    /// The files in the repository.
    present: Trusted,
}

type Periods = BTreeMap<(TenantId, i64), Manifest>;

impl Copier<'_> {
    /// Writes the samples of shards and blocks to the repository, as one run for each tenant and day.
    async fn copy_recent(&mut self, extents: Extents) -> Result<Vec<(TenantId, Run)>, BackupError> {
        let env = self.env;
        let mut runs = Vec::new();
        for (tenant, ranges) in extents {
            for day in env.querier.recent_days(&tenant, &[], &ranges).await? {
                let Some(mut run) = recent::write_day(env, &tenant, day).await? else { continue };
                for file in &mut run.files {
                    let key = self.repository.store(&env.spills, &tenant, file, env.scratch_file()).await?;
                    env.spills.delete(&file.key).await?;
                    *file = moved(file, key);
                }
                (env.progress)(&format!(
                    "Wrote {} recent samples of {} for {tenant}.",
                    run.sample_count(),
                    date_of(day)
                ));
                runs.push((tenant.clone(), run));
            }
        }
        Ok(runs)
    }

    /// Copies the files of the newest state. Returns it, and its manifests with the keys of the copies.
    async fn copy_runs(&mut self) -> Result<(Arc<ClusterState>, Periods), BackupError> {
        let mut state = self.env.state().await?;
        for _ in 0..ATTEMPTS {
            match self.copy_state(&state).await {
                // Compaction or retention may have replaced it, and then deleted it.
                Err(error @ (BackupError::Missing(_) | BackupError::Runs(RunsError::Damaged { .. }))) => {
                    let former = std::mem::replace(&mut state, self.env.state().await?);
                    if former.runs.manifests().eq(state.runs.manifests()) {
                        return Err(error);
                    }
                    (self.env.progress)(&format!("{error}, so the catalog is read again."));
                }
                copied => return Ok((state, copied?)),
            }
        }
        let periods = self.copy_state(&state).await?;
        Ok((state, periods))
    }

    async fn copy_state(&mut self, state: &ClusterState) -> Result<Periods, BackupError> {
        let manifests = load_manifests(self.env, state, |_| true).await?;
        let mut missing = BTreeMap::new();
        for ((tenant, _), manifest) in &manifests {
            let lacking = manifest.files().filter(|file| self.present.copy_of(tenant, file).is_none());
            missing.extend(lacking.map(|file| (first_key(tenant, file), (tenant, &**file))));
        }
        let mut faults = self.copy_files(missing.into_values().collect()).await?;
        let mut periods = Periods::new();
        for ((tenant, period), manifest) in &manifests {
            let mut copies = |files: &[Arc<RunFile>]| -> Result<Vec<_>, BackupError> {
                let mut fault =
                    |file| faults.remove(&first_key(tenant, file)).unwrap_or(BackupError::Missing(file.key.clone()));
                files.iter().map(|file| self.present.copy_of(tenant, file).ok_or_else(|| fault(file))).collect()
            };
            let mut saved = Manifest { runs: Vec::new(), aggregates: None, ..Manifest::clone(manifest) };
            for run in &manifest.runs {
                saved.runs.push(Arc::new(Run { files: copies(&run.files)?, ..Run::clone(run) }));
            }
            if let Some(aggregates) = &manifest.aggregates {
                match copies(&aggregates.files) {
                    Ok(files) => {
                        saved.aggregates = Some(Arc::new(Aggregates { files, ..Aggregates::clone(aggregates) }))
                    }
                    Err(fault) if manifest.raw_gone_days().is_empty() => {
                        (self.env.progress)(&format!("{fault}. The backup has the raw samples of these aggregates."));
                    }
                    Err(fault) => return Err(fault),
                }
            }
            periods.insert((tenant.clone(), *period), saved);
        }
        Ok(periods)
    }

    /// Returns the faults of the files that are missing or damaged, by their [first keys](first_key). All others are copied, so that
    /// the next attempt is short.
    async fn copy_files(
        &mut self,
        files: Vec<(&TenantId, &RunFile)>,
    ) -> Result<BTreeMap<String, BackupError>, BackupError> {
        let Self { env, repository, .. } = *self;
        let all = ByteSize(files.iter().map(|(_, file)| file.size_bytes).sum()).rounded();
        if !files.is_empty() {
            (env.progress)(&format!("Copying {} files with {all}.", files.len()));
        }
        let copies = files.into_iter().map(async |(tenant, file)| {
            (tenant, file, repository.store(&env.bucket, tenant, file, env.scratch_file()).await)
        });
        let mut copies = stream::iter(copies).buffer_unordered(FILES_AT_ONCE);
        let mut faults = BTreeMap::new();
        let mut done_bytes = 0;
        let mut shown = env.clock.now();
        while let Some((tenant, file, copied)) = copies.next().await {
            match copied {
                Ok(key) => {
                    self.present.add(key, file.size_bytes);
                    done_bytes += file.size_bytes;
                }
                Err(fault) if fault.is_of_file() => drop(faults.insert(first_key(tenant, file), fault)),
                Err(error) => return Err(error),
            }
            if env.clock.now() >= shown + PROGRESS_INTERVAL {
                shown = env.clock.now();
                (env.progress)(&format!("Copied {} of {all}.", ByteSize(done_bytes).rounded()));
            }
        }
        Ok(faults)
    }
}
