//! Makes the runs in the catalog match those that the bucket has.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use anyhow::Result;
use bucket::Bucket;
use cluster_state::{ClusterState, ManifestChange, ManifestRef, Replacement, RunHistory, day_range};
use model::{TenantId, TimeRange};
use runs::{Aggregates, AggregatesChange, Edit, Manifests, Run, RunKeys, RunsError, SavedCatalog};
use series::QueryError;

use crate::cluster::Cluster;
use crate::combiner::{Combiner, LeftOut};
use crate::output::{REPEAT, with_advice};
use crate::run_edits::{edit, replace};
use crate::unlisted::{Unlisted, begin_repair, end_repair};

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

/// A run as it is listed, and what is left of it.
type Listed = (Arc<Run>, Option<Arc<Run>>);

/// The aggregates of a tenant and period as they are listed, and what is left of them.
type ListedAggregates = (TenantId, i64, Arc<Aggregates>, Option<Arc<Aggregates>>);

/// The runs of some manifests, compared with the objects in the bucket.
#[derive(Default)]
pub(crate) struct FoundRuns {
    listed: BTreeMap<TenantId, Vec<Listed>>,
    aggregates: Vec<ListedAggregates>,
    unlisted: Unlisted,
    /// The manifests of which both copies are damaged or missing.
    pub(crate) lost_manifests: Vec<ManifestRef>,
    /// The keys of the files that are missing.
    pub(crate) missing: Vec<String>,
    /// What is wrong with each unlisted file that can't be read.
    pub(crate) unread: Vec<String>,
}

impl FoundRuns {
    pub(crate) async fn of<'a>(
        bucket: &Bucket,
        references: impl Iterator<Item = &'a ManifestRef>,
        objects: &Objects,
    ) -> Result<Self> {
        let manifests = Manifests::new(bucket.clone());
        let mut found = Self::default();
        for reference in references {
            let manifest = match manifests.load(reference).await {
                Err(RunsError::Damaged { .. }) => {
                    found.lost_manifests.push(reference.clone());
                    continue;
                }
                manifest => manifest?,
            };
            for run in &manifest.runs {
                let (files, missing): (Vec<_>, Vec<_>) =
                    run.files.iter().cloned().partition(|file| objects.contains_key(&file.key));
                // Cached results must not be used for what is left.
                let content = missing.iter().fold(run.content, |content, file| content.wrapping_sub(file.hash));
                let left = (!files.is_empty()).then(|| Arc::new(Run { files, content, ..Run::clone(run) }));
                found.missing.extend(missing.iter().map(|file| file.key.clone()));
                found.listed.entry(reference.tenant.clone()).or_default().push((run.clone(), left));
            }
            if let Some(listed) = &manifest.aggregates {
                let (files, missing): (Vec<_>, Vec<_>) =
                    listed.files.iter().cloned().partition(|file| objects.contains_key(&file.key));
                let mut left = Aggregates { files, ..Aggregates::clone(listed) };
                if !missing.is_empty() {
                    // Days that have raw samples are aggregated again.
                    left.days.retain(|_, day| day.raw_is_gone);
                    left.id.0 = missing.iter().fold(left.id.0, |id, file| id.wrapping_sub(file.hash));
                }
                found.missing.extend(missing.iter().map(|file| file.key.clone()));
                let left = (!left.days.is_empty() && !left.files.is_empty()).then(|| Arc::new(left));
                found.aggregates.push((reference.tenant.clone(), reference.period(), listed.clone(), left));
            }
        }
        Ok(found)
    }

    /// Reads the files that none of the manifests lists, if `is_wanted` accepts their cluster and key. Older ones come first.
    pub(crate) async fn add_unlisted(
        &mut self,
        bucket: &Bucket,
        objects: &Objects,
        is_wanted: impl Fn(u128, &str) -> bool,
    ) -> Result<()> {
        let listed = self.keys();
        for (key, size_bytes) in objects.iter().filter(|(key, _)| !listed.contains(*key)) {
            let Some((_, tenant, hash)) =
                RunKeys::parse_file(key).filter(|(cluster_id, ..)| is_wanted(*cluster_id, key))
            else {
                continue;
            };
            match self.unlisted.add(bucket, key, *size_bytes, tenant, hash).await {
                Ok(()) => {}
                Err(QueryError::Corrupt(what)) => self.unread.push(what),
                Err(error) => return Err(with_advice(error.into(), REPEAT)),
            }
        }
        Ok(())
    }

    /// Whether a manifest or a file is lost.
    pub(crate) fn has_losses(&self) -> bool {
        !self.lost_manifests.is_empty() || !self.missing.is_empty()
    }

    /// Whether the bucket has neither a manifest nor a file.
    pub(crate) fn is_empty(&self) -> bool {
        self.listed.is_empty() && self.aggregates.is_empty() && self.unlisted.files().next().is_none()
    }

    fn left(&self) -> impl Iterator<Item = &Arc<Run>> {
        self.listed.values().flatten().filter_map(|(_, left)| left.as_ref())
    }

    fn left_aggregates(&self) -> impl Iterator<Item = &Arc<Aggregates>> {
        self.aggregates.iter().filter_map(|(.., left)| left.as_ref())
    }

    /// The keys of the files that exist.
    pub(crate) fn keys(&self) -> BTreeSet<String> {
        let aggregated = self.left_aggregates().flat_map(|aggregates| &aggregates.files);
        let files = self.left().flat_map(|run| &run.files).chain(aggregated).chain(self.unlisted.files());
        files.map(|file| file.key.clone()).collect()
    }

    /// The keys of the files that no manifest lists.
    pub(crate) fn unlisted_keys(&self) -> Vec<String> {
        self.unlisted.files().map(|file| file.key.clone()).collect()
    }

    /// The times of the samples.
    pub(crate) fn range(&self) -> Option<TimeRange> {
        self.left()
            .map(|run| run.range())
            .chain(self.left_aggregates().filter_map(|it| it.range()))
            .chain(self.unlisted.ranges())
            .reduce(TimeRange::union)
    }

    /// Takes what is lost out of the cluster's own runs, and adds the unlisted files.
    pub(crate) async fn repair(&self, cluster: &Cluster, bucket: &Bucket) -> Result<()> {
        let keys = RunKeys(cluster.state().await?.cluster_id);
        for lost in &self.lost_manifests {
            begin_repair(bucket, keys, &lost.tenant).await?;
            let expected_key = Some(lost.key.clone());
            let change = ManifestChange { tenant: lost.tenant.clone(), period: lost.period(), expected_key, new: None };
            replace(cluster, &Replacement { manifests: vec![change], ..Replacement::default() }).await?;
        }
        self.unlisted.list_runs(cluster, bucket).await?;
        for (tenant, runs) in &self.listed {
            for (run, left) in runs.iter().filter(|(run, left)| left.as_ref() != Some(run)) {
                let removed = vec![run.clone()];
                let added = left.iter().cloned().collect();
                edit(
                    cluster,
                    bucket,
                    &Edit { tenant: tenant.clone(), removed, added, keeps_files: true, ..Edit::default() },
                )
                .await?;
            }
        }
        for (tenant, period, listed, left) in
            self.aggregates.iter().filter(|(.., listed, left)| left.as_ref() != Some(listed))
        {
            let aggregates = Some(change(*period, Some(listed.clone()), left.clone()));
            edit(cluster, bucket, &Edit { tenant: tenant.clone(), aggregates, keeps_files: true, ..Edit::default() })
                .await?;
        }
        self.unlisted.list_aggregates(cluster, bucket).await?;
        // A file that can't be read may still be restored.
        if self.unread.is_empty() {
            end_repair(bucket, keys).await?;
        }
        Ok(())
    }

    /// Adds the runs and aggregates, which are those of other clusters, to the catalog. Its own samples are preferred to aggregates.
    pub(crate) async fn adopt(&self, cluster: &Cluster, bucket: &Bucket) -> Result<LeftOut> {
        let mut left_out = LeftOut::default();
        if self.is_empty() {
            return Ok(left_out);
        }
        let combiner = Combiner::open(cluster, bucket).await?;
        for (tenant, runs) in &self.listed {
            let adopted = runs.iter().filter_map(|(_, left)| left.clone()).collect();
            left_out.add(combiner.adopt_runs(tenant, adopted).await?);
        }
        self.unlisted.list_runs(cluster, bucket).await?;
        for (tenant, period, _, left) in &self.aggregates {
            let Some(left) = left else { continue };
            let state = cluster.state().await?;
            let own = match state.runs.manifest(tenant, *period) {
                Some(own) => Manifests::new(bucket.clone()).load(own).await?,
                None => Arc::default(),
            };
            if own.aggregates.as_ref() == Some(left) {
                continue;
            }
            let gone = left.raw_gone_days();
            let has_own_floats = own.runs.iter().any(|run| run.has_floats() && gone.contains(&run.day()))
                || gone.iter().any(|day| state.blocks.overlapping(tenant, day_range(*day)).next().is_some());
            if has_own_floats || !own.raw_gone_days().is_empty() {
                left_out.add(combiner.adopt_aggregates(tenant, *period, left).await?);
            } else {
                // There is nothing to combine them with, so their files are listed as they are.
                let aggregates = Some(change(*period, own.aggregates.clone(), Some(left.clone())));
                edit(cluster, bucket, &Edit { tenant: tenant.clone(), aggregates, ..Edit::default() }).await?;
            }
        }
        self.unlisted.list_aggregates(cluster, bucket).await?;
        Ok(left_out)
    }
}

fn change(period: i64, expected: Option<Arc<Aggregates>>, new: Option<Arc<Aggregates>>) -> AggregatesChange {
    AggregatesChange { period, expected, new, dropped_days: BTreeSet::new() }
}

/// The size of each object, by its key.
pub(crate) type Objects = BTreeMap<String, u64>;

/// The clusters that have written files of runs, and that none of these histories has adopted.
pub(crate) fn clusters_with_runs<'a>(
    objects: &Objects,
    histories: impl Iterator<Item = &'a RunHistory>,
) -> BTreeSet<u128> {
    let adopted: BTreeSet<u128> = histories.flat_map(|history| &history.adopted_clusters).copied().collect();
    let clusters = objects.keys().filter_map(|key| RunKeys::parse_file(key)).map(|(cluster_id, ..)| cluster_id);
    clusters.filter(|cluster_id| !adopted.contains(cluster_id)).collect()
}

/// Records that the runs of some clusters are adopted, with the history of the catalog that lists them.
pub(crate) async fn end_adoption(
    cluster: &Cluster,
    adopted_clusters: BTreeSet<u128>,
    saved: &SavedCatalog,
) -> Result<()> {
    let history = RunHistory { sequence: 0, adopted_clusters, ..saved.history.clone() };
    replace(cluster, &Replacement { adopted: Some(history), ..Replacement::default() }).await
}

/// Replaces the references in meta by those of a later version that the cluster has saved.
pub(crate) async fn restore(cluster: &Cluster, state: &ClusterState, saved: &SavedCatalog) -> Result<()> {
    let mut changes = BTreeMap::new();
    for reference in state.runs.manifests().map(Arc::as_ref).chain(&saved.manifests) {
        let tenant = reference.tenant.clone();
        let period = reference.period();
        let expected_key = state.runs.manifest(&tenant, period).map(|current| current.key.clone());
        changes.insert((tenant.clone(), period), ManifestChange { tenant, period, expected_key, new: None });
    }
    for reference in &saved.manifests {
        changes.entry((reference.tenant.clone(), reference.period())).and_modify(|it| it.new = Some(reference.clone()));
    }
    let manifests = changes.into_values().collect();
    let adopted = Some(saved.history.clone());
    replace(cluster, &Replacement { merged_blocks: Vec::new(), manifests, adopted }).await
}
