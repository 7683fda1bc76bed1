//! Makes a backup while the cluster runs.
//!
//! A sample moves from a shard to a block, and from there to a run, and it is always in one of them. So a backup reads in this
//! order: first what is not in a run, and then the list of runs. Most files are copied before that, to keep the two close together.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bucket::Scratch;
use cluster_state::{ClusterState, Lifecycle, period_of};
use futures::{StreamExt, stream};
use model::TenantId;
use querier::Querier;
use runs::{Aggregates, Manifest, Run, RunFile, RunsError};
use stdx::ByteSize;

use crate::copy::{FILES_AT_ONCE, copy};
use crate::env::load_manifests;
use crate::lock::Purpose;
use crate::repository::{folder_of, key_in, moved};
use crate::{Backup, BackupError, Env, Repository, Settings, recent};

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
pub async fn create(env: &Env, querier: &Querier, repository: &Repository) -> Result<Created, BackupError> {
    let creating = async {
        let began_ms = env.clock.wall_ms();
        let began = env.clock.now();
        let before = repository.files().await?;
        let mut copier = Copier { env, querier, repository, present: before.clone() };
        copier.copy_runs().await?;
        for _ in 0..ATTEMPTS {
            let (first, days) = recent::days(env, began).await?;
            let recent = recent::write(env, querier, repository, days).await?;
            let (state, mut manifests) = copier.copy_runs().await?;
            if has_lost_deletion(&first.lifecycle, &state.lifecycle) {
                (env.progress)("A deletion has ended meanwhile, so recent samples are read again.");
                continue;
            }
            for (tenant, run) in recent {
                manifests.entry((tenant, period_of(run.range().start()))).or_default().runs.push(Arc::new(run));
            }
            let lifecycle = Lifecycle::clone(&state.lifecycle);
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
async fn finish(
    repository: &Repository,
    backup: Backup,
    before: &BTreeMap<String, u64>,
) -> Result<Created, BackupError> {
    // The lock of a process that was paused for long has expired.
    let present = repository.files().await?;
    let mut files = backup.files();
    if let Some(key) = files.keys().find(|key| !present.contains_key(**key)) {
        return Err(BackupError::Missing(format!("{key} in {}", repository.bucket.url())));
    }
    files.retain(|key, file| before.get(*key) != Some(&file.size_bytes));
    let new_files = files.len();
    let new_bytes = files.values().map(|file| file.size_bytes).sum();
    Ok(Created { id: repository.save(&backup).await?, backup, new_files, new_bytes })
}

struct Copier<'a> {
    env: &'a Env,
    querier: &'a Querier,
    repository: &'a Repository,
    /// The sizes of the files in the repository.
    present: BTreeMap<String, u64>,
}

type Periods = BTreeMap<(TenantId, i64), Manifest>;

impl Copier<'_> {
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
        let manifests = load_manifests(&self.querier.manifests(), state).await?;
        let mut periods = Periods::new();
        let mut missing = BTreeMap::new();
        for (reference, (tenant, manifest)) in state.runs.manifests().zip(&manifests) {
            let folder = folder_of(tenant);
            let keyed = manifest.files().map(|file| (key_in(&folder, file), &**file));
            missing.extend(keyed.filter(|(key, file)| self.present.get(key) != Some(&file.size_bytes)));
            periods.insert((tenant.clone(), reference.period()), in_folder(manifest, &folder));
        }
        self.copy_files(missing).await?;
        Ok(periods)
    }

    /// A missing file is reported only after all others are copied, so that the next attempt is short.
    async fn copy_files(&mut self, files: BTreeMap<String, &RunFile>) -> Result<(), BackupError> {
        let env = self.env;
        let target = &self.repository.bucket;
        let all = ByteSize(files.values().map(|file| file.size_bytes).sum()).rounded();
        if !files.is_empty() {
            (env.progress)(&format!("Copying {} files with {all}.", files.len()));
        }
        let copy = async |(key, file): (String, &RunFile)| {
            let scratch = Scratch::new(env.disk.clone(), env.scratch_path());
            copy(&env.bucket, file, target, &key, scratch).await.map(|()| (key, file.size_bytes))
        };
        let mut copies = stream::iter(files).map(copy).buffer_unordered(FILES_AT_ONCE);
        let mut outcome = Ok(());
        let mut done_bytes = 0;
        let mut shown = env.clock.now();
        while let Some(copied) = copies.next().await {
            match copied {
                Ok((key, size_bytes)) => {
                    self.present.insert(key, size_bytes);
                    done_bytes += size_bytes;
                }
                Err(error @ BackupError::Missing(_)) => outcome = Err(error),
                Err(error) => return Err(error),
            }
            if env.clock.now() >= shown + PROGRESS_INTERVAL {
                shown = env.clock.now();
                (env.progress)(&format!("Copied {} of {all}.", ByteSize(done_bytes).rounded()));
            }
        }
        outcome
    }
}

/// A manifest with the keys that its files have in another folder.
fn in_folder(manifest: &Manifest, folder: &str) -> Manifest {
    let run = |run: &Arc<Run>| Arc::new(Run { files: moved(&run.files, folder), ..Run::clone(run) });
    let aggregates = |it: &Aggregates| Arc::new(Aggregates { files: moved(&it.files, folder), ..it.clone() });
    Manifest {
        runs: manifest.runs.iter().map(run).collect(),
        aggregates: manifest.aggregates.as_deref().map(aggregates),
        imports: manifest.imports.clone(),
    }
}
