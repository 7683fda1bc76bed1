//! Makes the runs in the catalog match those that the bucket has.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bucket::Bucket;
use cluster_state::{ClusterState, ManifestChange, ManifestRef, Replacement, RunHistory};
use model::{TenantId, TimeRange};
use runs::{Edit, Editor, Manifests, Run, RunsError, SavedCatalog};
use stdx::{Rng, error_chain};

use crate::cluster::{Cluster, ORDER_LIMIT, failed};

/// The newest saved catalog of each cluster, except for clusters that another one, or that of `state`, has adopted.
pub(crate) async fn saved_catalogs(
    bucket: &Bucket,
    state: Option<&ClusterState>,
) -> Result<BTreeMap<u128, SavedCatalog>, RunsError> {
    let mut catalogs = BTreeMap::new();
    for cluster_id in SavedCatalog::clusters(bucket).await? {
        catalogs.extend(SavedCatalog::newest(bucket, cluster_id).await?.map(|catalog| (cluster_id, catalog)));
    }
    let histories = catalogs.values().map(|catalog| &catalog.history).chain(state.map(|state| &*state.runs.history));
    let adopted: BTreeSet<u128> = histories.flat_map(|history| &history.adopted_clusters).copied().collect();
    catalogs.retain(|cluster_id, _| !adopted.contains(cluster_id));
    Ok(catalogs)
}

/// The runs of some manifests, compared with the objects in the bucket.
#[derive(Default)]
pub(crate) struct FoundRuns {
    /// The runs of each tenant as they are listed, each with what is left of it.
    tenants: BTreeMap<TenantId, Vec<(Arc<Run>, Option<Arc<Run>>)>>,
    /// The keys of the files that are missing.
    pub(crate) missing: Vec<String>,
    /// What is wrong with each manifest that can't be read.
    pub(crate) unread: Vec<String>,
}

impl FoundRuns {
    pub(crate) async fn of<'a>(
        bucket: &Bucket,
        references: impl Iterator<Item = &'a ManifestRef>,
        has_object: impl Fn(&str) -> bool,
    ) -> Result<Self, String> {
        let (manifests, mut found) = (Manifests::new(bucket.clone()), Self::default());
        for reference in references {
            let manifest = match manifests.load(reference).await {
                Err(error @ RunsError::Damaged { .. }) => {
                    found.unread.push(error.to_string());
                    continue;
                }
                manifest => manifest.map_err(|error| error_chain(&error))?,
            };
            for run in &manifest.runs {
                let (files, missing): (Vec<_>, Vec<_>) =
                    run.files.iter().cloned().partition(|file| has_object(&file.key));
                // Cached results must not be used for what is left.
                let content = missing.iter().fold(run.content, |content, file| content.wrapping_sub(file.hash));
                let left = (!files.is_empty()).then(|| Arc::new(Run { files, content, ..Run::clone(run) }));
                found.missing.extend(missing.iter().map(|file| file.key.clone()));
                found.tenants.entry(reference.tenant.clone()).or_default().push((run.clone(), left));
            }
        }
        Ok(found)
    }

    fn left(&self) -> impl Iterator<Item = &Arc<Run>> {
        self.tenants.values().flatten().filter_map(|(_, left)| left.as_ref())
    }

    /// The number of files that exist.
    pub(crate) fn file_count(&self) -> usize {
        self.left().map(|run| run.files.len()).sum()
    }

    /// The times of their samples.
    pub(crate) fn range(&self) -> Option<TimeRange> {
        self.left().map(|run| run.range()).reduce(TimeRange::union)
    }

    /// Takes the missing files out of the cluster's own runs.
    pub(crate) async fn forget_missing(&self, cluster: &Cluster, bucket: &Bucket) -> Result<(), String> {
        for (tenant, runs) in &self.tenants {
            for (run, left) in runs.iter().filter(|(run, left)| left.as_ref() != Some(run)) {
                let (removed, added) = (vec![run.clone()], left.iter().cloned().collect());
                edit(cluster, bucket, &Edit { tenant: tenant.clone(), removed, added, ..Edit::default() }).await?;
            }
        }
        Ok(())
    }

    /// Adds the runs, which are those of the `lost` clusters, to the catalog.
    pub(crate) async fn adopt(
        &self,
        cluster: &Cluster,
        bucket: &Bucket,
        lost: &BTreeMap<u128, SavedCatalog>,
    ) -> Result<(), String> {
        for (tenant, runs) in &self.tenants {
            let adopted = runs.iter().filter_map(|(_, left)| left.clone()).collect();
            edit(cluster, bucket, &Edit { tenant: tenant.clone(), adopted, ..Edit::default() }).await?;
        }
        // A later attempt adopts what was restored meanwhile.
        for (cluster_id, catalog) in lost.iter().filter(|_| self.missing.is_empty() && self.unread.is_empty()) {
            let mut history = RunHistory { sequence: 0, ..catalog.history.clone() };
            history.adopted_clusters.insert(*cluster_id);
            replace(cluster, &Replacement { adopted: Some(history), ..Replacement::default() }).await?;
        }
        Ok(())
    }
}

/// Replaces the references in meta by those of a later version that the cluster has saved.
pub(crate) async fn restore(cluster: &Cluster, state: &ClusterState, saved: &SavedCatalog) -> Result<(), String> {
    let mut changes = BTreeMap::new();
    for reference in state.runs.manifests().map(Arc::as_ref).chain(&saved.manifests) {
        let (tenant, period) = (reference.tenant.clone(), reference.period());
        let expected_key = state.runs.manifest(&tenant, period).map(|current| current.key.clone());
        changes.insert((tenant.clone(), period), ManifestChange { tenant, period, expected_key, new: None });
    }
    for reference in &saved.manifests {
        changes.entry((reference.tenant.clone(), reference.period())).and_modify(|it| it.new = Some(reference.clone()));
    }
    let (manifests, adopted) = (changes.into_values().collect(), Some(saved.history.clone()));
    replace(cluster, &Replacement { merged_blocks: Vec::new(), manifests, adopted }).await
}

async fn edit(cluster: &Cluster, bucket: &Bucket, edit: &Edit) -> Result<(), String> {
    let (editor, state) = (Editor::new(Manifests::new(bucket.clone()), Rng::from_entropy()), cluster.state().await?);
    let replacement = editor.prepare(&state, cluster.clock.wall_ms(), edit).await;
    replace(cluster, &replacement.map_err(|error| format!("{}. {REPEAT}", error_chain(&error)))?).await
}

const REPEAT: &str = "Repeat the command to continue";

async fn replace(cluster: &Cluster, replacement: &Replacement) -> Result<(), String> {
    let replaced = cluster.client.replace(replacement, ORDER_LIMIT).await;
    replaced.map(drop).map_err(|error| format!("{}. {REPEAT}", failed("change the runs in the catalog", &error)))
}
