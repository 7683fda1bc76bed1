//! Makes sure that the bucket of the cluster has what takes the place of the files that a job removes.

use std::collections::BTreeSet;

use bucket::{Bucket, BucketError, ErrorKind, hash_of};
use model::TenantId;
use proto::compaction as wire;
use runs::{Edit, RunFile, RunsError};

use super::Scheduler;
use crate::job::{Job, Kind, ResultsError};

impl Scheduler {
    /// The edit for the results of a job; `None` if it is not due any more.
    pub(super) async fn checked_edit(&self, job: &Job, results: Vec<wire::Done>) -> Result<Option<Edit>, ResultsError> {
        let bucket = self.env.editor.manifests().bucket();
        // Workers have read their files back, but may use another bucket by mistake.
        let written: Vec<_> = results.iter().flat_map(|done| done.files.clone()).collect();
        let edit = job.edit(results, || self.new_id())?;
        for file in written {
            let found = bucket.size(&file.key).await?;
            if found != file.size_bytes {
                return Err(ResultsError::Size { key: file.key, found, expected: file.size_bytes });
            }
        }
        let is_due = match &job.kind {
            Kind::Merge | Kind::Rewrite { .. } => true,
            Kind::Aggregate { period, late_days, .. } => {
                late_days.is_empty()
                    || self.may_drop_floats(&job.tenant, *period, &late_days.keys().copied().collect()).await?
            }
            Kind::DropFloats { period, former, .. } => {
                // The aggregates may have been written long ago.
                for file in &former.files {
                    if let Some(what) = damage_of(bucket, file).await? {
                        return Err(ResultsError::DamagedAggregates { id: former.id, what });
                    }
                }
                self.may_drop_floats(&job.tenant, *period, &job.filter.raw_gone_days).await?
            }
        };
        Ok(is_due.then_some(edit))
    }

    /// Whether the newest state still allows it for some days. A policy may have changed during the job, or samples may have arrived.
    async fn may_drop_floats(&self, tenant: &TenantId, period: i64, days: &BTreeSet<i64>) -> Result<bool, RunsError> {
        let (state, now_ms) = self.env.catalog.leading().await.ok_or(RunsError::NotLeader)?;
        let Some(reference) = state.runs.manifest(tenant, period) else { return Ok(false) };
        let manifest = self.env.editor.manifests().load(reference).await?;
        let planner = self.planner(&state, now_ms);
        let period = self.period(&planner, reference, &manifest);
        Ok(days.iter().all(|day| planner.may_drop_floats(&period, *day)))
    }
}

/// Reads all of a file, and returns what is wrong with it, for a person.
async fn damage_of(bucket: &Bucket, file: &RunFile) -> Result<Option<String>, BucketError> {
    let RunFile { key, size_bytes, hash, .. } = file;
    Ok(match bucket.size(key).await {
        Err(error) if error.kind() == ErrorKind::NotFound => Some(format!("{key} is missing")),
        Err(error) => return Err(error),
        Ok(found) if found != *size_bytes => Some(format!("{key} has {found} bytes instead of {size_bytes}")),
        Ok(_) => (hash_of(bucket, key, *size_bytes).await? != *hash).then(|| format!("{key} is damaged")),
    })
}
