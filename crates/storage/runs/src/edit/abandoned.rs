//! Gives up files that no manifest lists, although their writer may still run.
//!
//! Their task gets a mark, and they are deleted after the deletion delay unless the catalog has them by then. A writer that finds no
//! mark right before its commit has that long for it.

use std::collections::BTreeSet;

use bucket::ErrorKind;
use bytes::Bytes;
use model::{BlockId, TenantId};

use super::{Edit, Editor};
use crate::{Removal, RunKeys, RunsError};

impl Editor {
    /// Has the files with these keys deleted, and keeps their writers from committing them.
    ///
    /// # Errors
    /// If a request fails.
    pub async fn abandon(
        &self,
        cluster_id: u128,
        tenant: &TenantId,
        keys: Vec<String>,
        now_ms: i64,
    ) -> Result<(), RunsError> {
        let bucket = self.manifests.bucket();
        let marks: BTreeSet<String> = keys.iter().map(|key| RunKeys::abandoned_mark(key)).collect();
        for mark in marks {
            match bucket.create(&mark, Bytes::new()).await {
                Err(error) if error.kind() == ErrorKind::AlreadyExists => {}
                created => created?,
            }
        }
        let removal = Removal { tenant: tenant.clone(), blocks: Vec::new(), keys };
        let key = RunKeys(cluster_id).removal(now_ms, BlockId::new(now_ms, self.rng.u128()));
        Ok(bucket.create(&key, removal.encode()).await?)
    }

    /// Checks that the new files of an edit may still enter the catalog.
    ///
    /// # Errors
    /// [`RunsError::Abandoned`]; if a request fails.
    pub async fn check_not_abandoned(&self, edit: &Edit) -> Result<(), RunsError> {
        for mark in edit.marks_of_new_files() {
            match self.manifests.bucket().size(&mark).await {
                Ok(_) => return Err(RunsError::Abandoned),
                Err(error) if error.kind() == ErrorKind::NotFound => {}
                Err(error) => return Err(error.into()),
            }
        }
        Ok(())
    }
}

impl Edit {
    fn marks_of_new_files(&self) -> BTreeSet<String> {
        let before: BTreeSet<&str> = self.keys_before().collect();
        self.keys_after().filter(|key| !before.contains(key)).map(RunKeys::abandoned_mark).collect()
    }
}
