//! The files of a cluster that are missing or damaged, and what a backup can do about them.

use std::sync::Arc;

use futures::{StreamExt, TryStreamExt, stream};
use model::TimeRange;
use runs::{Manifest, RunFile};

use crate::copy::{FILES_AT_ONCE, fault_of};
use crate::{BackupError, Env, Repository};

/// A file of the cluster that is missing or damaged.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Damage {
    /// The period whose manifest lists it.
    pub period: i64,
    /// The file.
    pub file: Arc<RunFile>,
    /// What is wrong with it, for a person.
    pub fault: String,
    /// What the restore does about it.
    pub remedy: Remedy,
}

/// What a restore does about a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Remedy {
    /// This identical file of the backup replaces it.
    Copy(Arc<RunFile>),
    /// It leaves the catalog, because the backup brings back exactly as many samples of its day as it had.
    Samples,
    /// It leaves the catalog with the other aggregates of its period, which the cluster can compute from raw samples.
    Recompute,
    /// It stays, because it may have samples that the backup lacks.
    None,
}

impl Damage {
    /// The file of the backup that replaces it.
    pub(crate) fn copy(&self) -> Option<&Arc<RunFile>> {
        if let Remedy::Copy(copy) = &self.remedy { Some(copy) } else { None }
    }
}

/// Reads the files of the cluster that overlap the backup of a period. [`Remedy::Samples`] is left to the comparison of samples.
pub(super) async fn find(
    env: &Env,
    repository: &Repository,
    period: i64,
    saved: &Manifest,
    current: &Manifest,
) -> Result<Vec<Damage>, BackupError> {
    let days = saved.days().into_keys().chain(saved.raw_gone_days()).map(cluster_state::day_range);
    let Some(range) = days.reduce(TimeRange::union) else { return Ok(Vec::new()) };
    let is_computable = |file: &Arc<RunFile>| {
        current.raw_gone_days().is_empty() && current.aggregates.as_ref().is_some_and(|it| it.files.contains(file))
    };
    let check = async |file: &Arc<RunFile>| -> Result<Option<Damage>, BackupError> {
        let Some(fault) = fault_of(&env.bucket, file).await? else { return Ok(None) };
        let remedy = match saved.files().find(|copy| copy.hash == file.hash) {
            _ if is_computable(file) => Remedy::Recompute,
            Some(copy) if fault_of(&repository.bucket, copy).await?.is_none() => Remedy::Copy(copy.clone()),
            _ => Remedy::None,
        };
        Ok(Some(Damage { period, file: file.clone(), fault: fault.to_string(), remedy }))
    };
    let files = current.files().filter(|file| file.range.overlaps(range));
    let found: Vec<_> = stream::iter(files).map(check).buffered(FILES_AT_ONCE).try_collect().await?;
    Ok(found.into_iter().flatten().collect())
}
