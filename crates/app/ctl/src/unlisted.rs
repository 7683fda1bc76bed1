//! The files of runs and of aggregates that no manifest lists.

use std::collections::BTreeMap;
use std::sync::Arc;

use anyhow::Result;
use bucket::{Bucket, hash_of};
use cluster_state::period_of;
use model::{TenantId, TimeRange};
use runs::{Aggregates, Edit, Run, RunFile, RunKeys};
use series::QueryError;

use crate::cluster::Cluster;
use crate::combiner::Combiner;
use crate::run_edits::edit;

/// Files that can be listed again. Samples that the catalog has too are not counted twice.
#[derive(Default)]
pub(crate) struct Unlisted {
    /// A run for each file, older ones first.
    runs: BTreeMap<TenantId, Vec<Arc<Run>>>,
    /// By tenant and period, older ones first.
    aggregates: BTreeMap<(TenantId, i64), Vec<Arc<RunFile>>>,
}

impl Unlisted {
    /// Reads a file, and adds it.
    pub(crate) async fn add(
        &mut self,
        bucket: &Bucket,
        key: &str,
        size_bytes: u64,
        tenant: TenantId,
        hash: u128,
    ) -> Result<(), QueryError> {
        let file = RunFile::describe(bucket, key, size_bytes, hash).await?;
        if !RunKeys::is_aggregates(key) {
            self.runs.entry(tenant).or_default().push(Arc::new(Run::of_file(file)));
            return Ok(());
        }
        // All files of a period are read together, so a damaged one would keep the others out.
        if hash_of(bucket, key, size_bytes).await? != hash {
            return Err(QueryError::Corrupt(format!("{key} is damaged")));
        }
        self.aggregates.entry((tenant, period_of(file.range.start()))).or_default().push(Arc::new(file));
        Ok(())
    }

    pub(crate) fn files(&self) -> impl Iterator<Item = &Arc<RunFile>> {
        self.runs.values().flatten().flat_map(|run| &run.files).chain(self.aggregates.values().flatten())
    }

    /// Times at which the files may have samples. A file of aggregates shows only its period, which may not be over yet.
    pub(crate) fn ranges(&self) -> impl Iterator<Item = TimeRange> {
        let start_of = |file: &Arc<RunFile>| TimeRange::inclusive(file.range.start(), file.range.start());
        self.runs.values().flatten().map(|run| run.range()).chain(self.aggregates.values().flatten().map(start_of))
    }

    /// Adds the runs to the catalog.
    pub(crate) async fn list_runs(&self, cluster: &Cluster, bucket: &Bucket) -> Result<()> {
        for (tenant, added) in &self.runs {
            edit(cluster, bucket, &Edit { tenant: tenant.clone(), added: added.clone(), ..Edit::default() }).await?;
        }
        Ok(())
    }

    /// Adds the hours that the catalog has neither raw nor as aggregates. All runs must be listed before.
    pub(crate) async fn list_aggregates(&self, cluster: &Cluster, bucket: &Bucket) -> Result<()> {
        if self.aggregates.is_empty() {
            return Ok(());
        }
        let combiner = Combiner::open(cluster, bucket).await?;
        let own_folder = RunKeys(cluster.state().await?.cluster_id).folder();
        for ((tenant, period), files) in &self.aggregates {
            let alone = |file: &Arc<RunFile>| Arc::new(Aggregates::of_files(*period, vec![file.clone()]));
            let sets: Vec<_> = files.iter().rev().map(alone).collect();
            // Files that add nothing may be those of a running job. The sweep deletes them, but only those of its own cluster.
            let has_adopted = files.iter().any(|file| !file.key.starts_with(&own_folder));
            if has_adopted || combiner.lacks(tenant, *period, &sets).await? {
                combiner.add_versions(tenant, *period, &sets).await?;
            }
        }
        Ok(())
    }
}

/// Keeps the sweep from deleting the unlisted files of a tenant, until the repair [ends](end_repair).
pub(crate) async fn begin_repair(bucket: &Bucket, keys: RunKeys, tenant: &TenantId) -> Result<()> {
    match bucket.create(&keys.repair_mark(tenant), Vec::new().into()).await {
        Err(error) if error.kind() != bucket::ErrorKind::AlreadyExists => Err(error.into()),
        _ => Ok(()),
    }
}

/// The tenants whose repair has begun, and has not ended.
pub(crate) async fn tenants_in_repair(bucket: &Bucket, keys: RunKeys) -> Result<Vec<TenantId>> {
    Ok(bucket.list(&keys.folder()).await?.iter().filter_map(|object| keys.parse_repair_mark(&object.key)).collect())
}

/// Ends the repair of all tenants, also one that an earlier command has begun.
pub(crate) async fn end_repair(bucket: &Bucket, keys: RunKeys) -> Result<()> {
    for tenant in tenants_in_repair(bucket, keys).await? {
        bucket.delete(&keys.repair_mark(&tenant)).await?;
    }
    Ok(())
}
