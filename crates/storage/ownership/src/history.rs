//! The data of other clusters in the bucket.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use bucket::{BlockKeys, Bucket, RUNS_FOLDER, list_blocks_except};
use cluster_state::ClusterState;
use go_compat::{Decimals, format_rfc3339};
use model::TimeRange;
use runs::{RunKeys, RunsError, SavedCatalog};
use stdx::ByteSize;

use crate::Records;

/// The data of another cluster, which no cluster has adopted.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct History {
    /// The id of the cluster.
    pub cluster_id: u128,
    /// That id, and those of the clusters that it has adopted: its blocks and runs have one of them.
    pub lineage: BTreeSet<u128>,
    /// The times of its samples; `None` if it has only files that no saved catalog lists.
    pub range: Option<TimeRange>,
    /// The size of its blocks and runs.
    pub size_bytes: u64,
    /// See [`Records::ran_ms`].
    pub ran_ms: Option<i64>,
}

impl History {
    /// Finds the histories beside that of `state`. Lists the blocks and the runs of other clusters, but not the cluster's own runs.
    ///
    /// # Errors
    /// If a request fails.
    pub async fn find(bucket: &Bucket, state: &ClusterState) -> Result<Vec<Self>, RunsError> {
        let is_other = |id: &u128| *id != state.cluster_id && !state.runs.history.adopted_clusters.contains(id);
        let mut found: BTreeMap<u128, Self> = BTreeMap::new();
        let known = state.blocks.values().filter_map(|block| Some(BlockKeys::of_file(&block.key)?.meta())).collect();
        // `ctl verify` reports the blocks that can't be read.
        for block in list_blocks_except(bucket, &known).await?.into_iter().flatten() {
            let summary = block.meta.summary;
            found.entry(block.meta.origin.cluster_id).or_default().add(Some(summary.range), summary.size_bytes);
        }
        let folders = bucket.folders(RUNS_FOLDER).await?;
        let with_catalog = SavedCatalog::clusters(bucket).await?;
        let records = Records::read_all(bucket).await?;
        let mut with_runs: BTreeSet<u128> =
            folders.iter().filter_map(|name| u128::from_str_radix(name, 16).ok()).collect();
        // A store may not list folders.
        with_runs.extend(with_catalog.iter().chain(records.keys()));
        for cluster_id in with_runs {
            if is_other(&cluster_id) {
                let objects = bucket.list(&RunKeys(cluster_id).folder()).await?;
                let files = objects.iter().filter(|object| RunKeys::parse_file(&object.key).is_some());
                found.entry(cluster_id).or_default().add(None, files.map(|file| file.size_bytes).sum());
            }
        }
        for cluster_id in with_catalog {
            let catalog = match SavedCatalog::newest(bucket, cluster_id).await {
                // Its files are found without it.
                Err(RunsError::Damaged { .. }) => None,
                catalog => catalog?,
            };
            let Some(catalog) = catalog else { continue };
            let history = found.entry(cluster_id).or_default();
            history.add(catalog.manifests.iter().map(|manifest| manifest.range).reduce(TimeRange::union), 0);
            history.lineage = catalog.history.adopted_clusters;
        }
        found.retain(|cluster_id, _| is_other(cluster_id));
        let adopted: BTreeSet<u128> = found.values().flat_map(|history| &history.lineage).copied().collect();
        let adopters = found.iter().filter(|(cluster_id, _)| !adopted.contains(cluster_id));
        let histories = adopters.map(|(cluster_id, own)| {
            let ran_ms = records.get(cluster_id).and_then(|records| records.ran_ms);
            let mut history = Self { cluster_id: *cluster_id, ran_ms, ..own.clone() };
            for part in own.lineage.iter().filter_map(|adopted| found.get(adopted)) {
                history.add(part.range, part.size_bytes);
            }
            history.lineage.insert(*cluster_id);
            history.lineage.retain(is_other);
            history
        });
        Ok(histories.filter(|history| history.size_bytes > 0).collect())
    }

    fn add(&mut self, range: Option<TimeRange>, size_bytes: u64) {
        self.range = self.range.into_iter().chain(range).reduce(TimeRange::union);
        self.size_bytes += size_bytes;
    }
}

impl fmt::Display for History {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "cluster {:032x}: {}", self.cluster_id, ByteSize(self.size_bytes))?;
        if let Some(range) = self.range {
            write!(f, " from {} to {}", time(range.start().as_ms()), time(range.end().as_ms() - 1))?;
        }
        match self.ran_ms {
            Some(ran_ms) => write!(f, ", last ran at {}", time(ran_ms)),
            None => write!(f, ", with no record of its last run, so it may still be running an earlier release"),
        }
    }
}

fn time(ms: i64) -> String {
    format_rfc3339(ms, Decimals::Shortest)
}
