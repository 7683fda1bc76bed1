//! The files of a repository.
//!
//! A file is named by its hash. If the object of that name is damaged and can't be deleted, the next copy gets a numbered name.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use bucket::{Bucket, ErrorKind, Listed, Scratch, upload_file};
use bytes::Bytes;
use model::TenantId;
use runs::RunFile;

use crate::copy::{key_in, moved, read_verified};
use crate::{BackupError, Repository};

const FILES_FOLDER: &str = "files";
const MARKS_FOLDER: &str = "damaged";
/// How many names a file may have.
const NAMES: u32 = 9;

/// The sizes of the files of a repository that are not known to be damaged, by their keys.
#[derive(Clone, Debug)]
pub(crate) struct Trusted(BTreeMap<String, u64>);

impl Trusted {
    /// The copy of a file of a tenant. A later name is preferred: it exists because an earlier one is damaged.
    pub(crate) fn copy_of(&self, tenant: &TenantId, file: &RunFile) -> Option<Arc<RunFile>> {
        let key = keys_of(tenant, file).rfind(|key| self.0.get(key) == Some(&file.size_bytes))?;
        Some(moved(file, key))
    }

    /// Whether it has a file under the key of that file.
    pub(crate) fn has(&self, file: &RunFile) -> bool {
        self.0.get(&file.key) == Some(&file.size_bytes)
    }

    pub(crate) fn add(&mut self, key: String, size_bytes: u64) {
        self.0.insert(key, size_bytes);
    }
}

impl Repository {
    /// The files by their keys. Objects with other names are not those of a backup.
    pub(crate) async fn files(&self) -> Result<BTreeMap<String, Listed>, BackupError> {
        let listed = self.bucket.list(FILES_FOLDER).await?.into_iter();
        Ok(listed.filter(|object| is_file(&object.key)).map(|object| (object.key.clone(), object)).collect())
    }

    pub(crate) async fn trusted(&self) -> Result<Trusted, BackupError> {
        let marks: BTreeSet<String> = self.bucket.list(MARKS_FOLDER).await?.into_iter().map(|it| it.key).collect();
        let files = self.files().await?.into_values().filter(|file| !marks.contains(&mark_of(file)));
        Ok(Trusted(files.map(|file| (file.key, file.size_bytes)).collect()))
    }

    /// Notes that files are damaged, so that the next backup copies them again. Missing ones need no note.
    ///
    /// # Errors
    /// If the store can't be written.
    pub async fn mark_damaged(&self, keys: &[String]) -> Result<(), BackupError> {
        let files = self.files().await?;
        // A folder that is read-only fails as an unavailable store does.
        let bucket = self.bucket.with_deadline(Duration::ZERO);
        for file in keys.iter().filter_map(|key| files.get(key)) {
            bucket.create(&mark_of(file), Bytes::from_static(b"\n")).await?;
        }
        Ok(())
    }

    /// The keys of the marks of all files but the needed ones.
    pub(crate) async fn needless_marks(&self, needed: &BTreeSet<String>) -> Result<Vec<String>, BackupError> {
        let file_of =
            |mark: &str| Some(format!("{FILES_FOLDER}{}", mark.strip_prefix(MARKS_FOLDER)?.rsplit_once('@')?.0));
        let marks = self.bucket.list(MARKS_FOLDER).await?.into_iter().map(|object| object.key);
        Ok(marks.filter(|mark| file_of(mark).is_some_and(|file| is_file(&file) && !needed.contains(&file))).collect())
    }

    /// Copies a file of a tenant from a bucket, reads the copy back, and returns its key.
    pub(crate) async fn store(
        &self,
        from: &Bucket,
        tenant: &TenantId,
        file: &RunFile,
        mut scratch: Scratch,
    ) -> Result<String, BackupError> {
        read_verified(from, file, &mut scratch).await?;
        let parts = scratch.finish()?;
        let upload = async |key: &str| upload_file(&self.bucket, key, file.size_bytes, file.hash, &parts).await;
        let mut keys = keys_of(tenant, file).peekable();
        loop {
            let key = keys.next().expect("the last name ends the loop");
            let mut uploaded = upload(&key).await;
            // A replacement also repairs the earlier backups that list this key.
            if uploaded.as_ref().is_err_and(|error| error.kind() == ErrorKind::Corrupt)
                && self.try_to_delete(&key).await
            {
                uploaded = upload(&key).await;
            }
            match uploaded {
                Ok(()) => return Ok(key),
                Err(error) if error.kind() == ErrorKind::Corrupt => {
                    self.mark_damaged(&[key]).await?;
                    if keys.peek().is_none() {
                        return Err(error.into());
                    }
                }
                Err(error) => return Err(error.into()),
            }
        }
    }
}

/// The usual key of a file of a tenant.
pub(crate) fn first_key(tenant: &TenantId, file: &RunFile) -> String {
    key_in(&format!("{FILES_FOLDER}/{tenant}"), file)
}

fn keys_of(tenant: &TenantId, file: &RunFile) -> impl DoubleEndedIterator<Item = String> + use<> {
    let first = first_key(tenant, file);
    (1..=NAMES).map(move |number| match first.rsplit_once('.') {
        Some((stem, ending)) if number > 1 => format!("{stem}-{number}.{ending}"),
        _ => first.clone(),
    })
}

fn is_file(key: &str) -> bool {
    let stem = key.rsplit_once('/').and_then(|(_, name)| name.strip_suffix(".rwb").or(name.strip_suffix(".rwa")));
    let Some((hash, number)) = stem.map(|stem| stem.split_once('-').unwrap_or((stem, "1"))) else { return false };
    hash.len() == 32 && hash.bytes().all(|byte| byte.is_ascii_hexdigit()) && number.parse::<u32>().is_ok()
}

/// The mark has the time of the object, so that it does not apply to a replacement.
fn mark_of(file: &Listed) -> String {
    format!("{MARKS_FOLDER}{}@{}", file.key.trim_start_matches(FILES_FOLDER), file.modified_ms)
}
