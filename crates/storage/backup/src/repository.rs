//! The bucket that has backups.
//!
//! ```text
//! backups/<id>                   the document of a backup
//! files/<tenant>/<hash>.rwb      a file of a run
//! files/<tenant>/<hash>.rwa      a file of aggregates
//! damaged/<tenant>/<file>@<time> a verification has found that file damaged
//! locks/<purpose>-<number>.<n>   a process is at work
//! ```

use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroUsize;
use std::time::Duration;

use bucket::{Bucket, ErrorKind};
use futures::{StreamExt, TryStreamExt, stream};
use go_compat::{Decimals, format_rfc3339, parse_rfc3339};
use runs::RunFile;
use stdx::{Clock, Rng};

use crate::copy::{FILES_AT_ONCE, fault_of};
use crate::document::LIMIT_BYTES;
use crate::lock::Purpose;
use crate::{Backup, BackupError};

const BACKUPS_FOLDER: &str = "backups";
/// The shape of an id, with 0 for each digit: the time at which its backup began, and a random number.
const ID_SHAPE: &str = "00000000T000000.000Z-00000000";
/// How many files are deleted at once.
const DELETIONS_AT_ONCE: usize = 16;

/// A bucket with backups, which share their files.
#[derive(Clone)]
pub struct Repository {
    pub(crate) bucket: Bucket,
    pub(crate) clock: Clock,
    pub(crate) rng: Rng,
}

/// What pruning has deleted.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Pruned {
    /// The ids of the backups.
    pub backups: Vec<String>,
    /// The number of files that no backup needed any more.
    pub files: usize,
    /// Their size.
    pub bytes: u64,
}

impl Repository {
    /// The repository in a bucket, which may be empty.
    pub fn new(bucket: Bucket, clock: Clock, rng: Rng) -> Self {
        Self { bucket, clock, rng }
    }

    /// The ids of the backups, oldest first.
    ///
    /// # Errors
    /// If the bucket can't be listed.
    pub async fn ids(&self) -> Result<Vec<String>, BackupError> {
        let fits = |(byte, shape): (u8, u8)| if shape == b'0' { byte.is_ascii_hexdigit() } else { byte == shape };
        let is_id = |id: &&str| id.len() == ID_SHAPE.len() && id.bytes().zip(ID_SHAPE.bytes()).all(fits);
        let listed = self.bucket.list(BACKUPS_FOLDER).await?;
        Ok(listed.iter().filter_map(|it| Some(it.key.split_once('/')?.1)).filter(is_id).map(str::to_owned).collect())
    }

    /// Reads the document of a backup.
    ///
    /// # Errors
    /// [`BackupError::Missing`], [`BackupError::Document`]; if a request fails.
    pub async fn load(&self, id: &str) -> Result<Backup, BackupError> {
        match self.bucket.read(&document_key(id), LIMIT_BYTES).await {
            Err(error) if error.kind() == ErrorKind::NotFound => Err(BackupError::Missing(self.place_of(id))),
            read => Backup::decode(&read?).map_err(|source| BackupError::Document { place: self.place_of(id), source }),
        }
    }

    /// Writes the document of a backup, reads it back, and returns its id.
    pub(crate) async fn save(&self, backup: &Backup) -> Result<String, BackupError> {
        // The order of ids decides which backup is restored and which are pruned, so it must not depend on clocks.
        let newest_ms = self.ids().await?.last().and_then(|id| time_of(id));
        let time_ms = newest_ms.map_or(backup.began_ms, |newest_ms| backup.began_ms.max(newest_ms + 1));
        let time = format_rfc3339(time_ms, Decimals::Three).replace(['-', ':'], "");
        let id = format!("{time}-{:08x}", self.rng.u64() as u32);
        let key = document_key(&id);
        let bytes = backup.encode().map_err(|source| BackupError::Document { place: self.place_of(&id), source })?;
        self.bucket.create(&key, bytes.clone()).await?;
        if self.bucket.read(&key, LIMIT_BYTES).await? != bytes {
            // One that stays is listed as unreadable.
            self.try_to_delete(&key).await;
            let what = "it differs from what was just written".to_owned();
            return Err(BackupError::Damaged { place: self.place_of(&id), what });
        }
        Ok(id)
    }

    fn place_of(&self, id: &str) -> String {
        format!("{} in {}", document_key(id), self.bucket.url())
    }

    /// Deletes an object if the store permits it. Stores refuse in many ways, of which some look like an outage, so there is one attempt.
    pub(crate) async fn try_to_delete(&self, key: &str) -> bool {
        self.bucket.with_deadline(Duration::ZERO).delete(key).await.is_ok()
    }

    /// Reads files, and returns the key and the fault of each that is missing or damaged.
    ///
    /// # Errors
    /// If a request fails.
    pub async fn verify<'a>(
        &self,
        files: impl IntoIterator<Item = &'a RunFile>,
    ) -> Result<BTreeMap<String, BackupError>, BackupError> {
        let check = async |file: &RunFile| -> Result<_, BackupError> {
            Ok(fault_of(&self.bucket, file).await?.map(|fault| (file.key.clone(), fault)))
        };
        let faults: Vec<_> = stream::iter(files).map(check).buffer_unordered(FILES_AT_ONCE).try_collect().await?;
        Ok(faults.into_iter().flatten().collect())
    }

    /// Deletes all but the newest backups of a cluster, and then the files that no backup lists. The backup `made` stays, also if
    /// others were made since. Returns `None` without deleting anything while another process makes a backup.
    ///
    /// # Errors
    /// If a request fails, or a document is damaged: the files that it needs are unknown then.
    pub async fn prune(&self, cluster_id: u128, made: &str, keep: NonZeroUsize) -> Result<Option<Pruned>, BackupError> {
        let pruning = async {
            let mut pruned = Pruned::default();
            let mut needed = BTreeSet::new();
            let mut kept = 0;
            for id in self.ids().await?.into_iter().rev() {
                let backup = self.load(&id).await?;
                // A new and empty cluster must not push out the backups of the one that it is to replace.
                kept += usize::from(backup.cluster_id == cluster_id);
                if backup.cluster_id == cluster_id && kept > keep.get() && id != made {
                    pruned.backups.insert(0, id);
                } else {
                    needed.extend(backup.files().into_keys().map(str::to_owned));
                }
            }
            for id in &pruned.backups {
                self.bucket.delete(&document_key(id)).await?;
            }
            let mut unneeded = self.files().await?;
            let marks = self.needless_marks(&needed).await?;
            unneeded.retain(|key, _| !needed.contains(key));
            let deletions = stream::iter(unneeded.keys().chain(&marks)).map(|key| self.bucket.delete(key));
            deletions.buffer_unordered(DELETIONS_AT_ONCE).try_collect::<()>().await?;
            Ok(Pruned { files: unneeded.len(), bytes: unneeded.values().map(|file| file.size_bytes).sum(), ..pruned })
        };
        self.locked(Purpose::Prune, pruning).await
    }
}

/// The time in an id, in ms.
fn time_of(id: &str) -> Option<i64> {
    parse_rfc3339(&format!("{}-{}-{}:{}:{}", &id[..4], &id[4..6], &id[6..11], &id[11..13], &id[13..20]))
}

fn document_key(id: &str) -> String {
    format!("{BACKUPS_FOLDER}/{id}")
}
