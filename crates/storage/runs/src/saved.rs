//! Copies of meta's references to runs, in the bucket.

use std::collections::BTreeSet;

use bucket::{Bucket, CATALOG_FOLDER};
use bytes::Bytes;
use cluster_state::{ClusterState, Lifecycle, ManifestRef, RunHistory, wire as convert};
use proto::runs as wire;

use crate::{DocumentError, RunKeys, RunsError, copies_of, document};

/// The references to all runs of a cluster, at one sequence number.
///
/// Nothing that a replacement has removed is deleted before a version with that replacement is saved. So the newest version and the
/// blocks in the bucket have all samples.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SavedCatalog {
    /// All manifests.
    pub manifests: Vec<ManifestRef>,
    /// The history, with the sequence number.
    pub history: RunHistory,
    /// The deletions and the retention policies.
    pub lifecycle: Lifecycle,
}

impl SavedCatalog {
    /// Saves the references of a state, and deletes the earlier versions.
    ///
    /// # Errors
    /// If a request fails; [`RunsError::Outdated`] if the bucket has a later version.
    pub async fn save(bucket: &Bucket, state: &ClusterState) -> Result<(), RunsError> {
        let keys = RunKeys(state.cluster_id);
        let history = RunHistory::clone(&state.runs.history);
        let saved = Self::check_current(bucket, state).await?;
        let sequence = history.sequence;
        if sequence == 0 {
            return Ok(());
        }
        let manifests = state.runs.manifests().map(|manifest| ManifestRef::clone(manifest)).collect();
        // The state of retention follows from the configuration, and changes without the sequence number.
        let lifecycle = Lifecycle { retention: None, ..Lifecycle::clone(&state.lifecycle) };
        let catalog = Self { manifests, history, lifecycle };
        let key = keys.version(sequence);
        let mut is_complete = saved.contains(&sequence);
        for copy in copies_of(&key).iter().filter(|_| saved.contains(&sequence)) {
            match document::read(bucket, copy, Self::decode).await {
                Ok(found) if found == catalog => {}
                Ok(_) | Err(RunsError::Damaged { .. }) => {
                    is_complete = false;
                    bucket.delete(copy).await?;
                }
                Err(error) => return Err(error),
            }
        }
        if !is_complete {
            document::write_both(bucket, &key, catalog.encode()).await?;
        }
        for copy in saved.range(..sequence).flat_map(|earlier| copies_of(&keys.version(*earlier))) {
            bucket.delete(&copy).await?;
        }
        Ok(())
    }

    /// The sequence numbers that the cluster has saved, if none of them is later than the state.
    ///
    /// # Errors
    /// If the request fails; [`RunsError::Outdated`] if one of them is later.
    pub async fn check_current(bucket: &Bucket, state: &ClusterState) -> Result<BTreeSet<u64>, RunsError> {
        let all = Self::sequences(bucket, state.cluster_id).await?;
        let known = state.runs.history.sequence;
        match all.last() {
            Some(&saved) if saved > known => Err(RunsError::Outdated { saved, known }),
            _ => Ok(all),
        }
    }

    /// The ids of the clusters that have saved a catalog.
    ///
    /// # Errors
    /// If the request fails.
    pub async fn clusters(bucket: &Bucket) -> Result<BTreeSet<u128>, RunsError> {
        let listed = bucket.list(CATALOG_FOLDER).await?;
        Ok(listed.iter().filter_map(|object| Some(RunKeys::parse_version(&object.key)?.0)).collect())
    }

    /// The newest catalog that a cluster has saved, if any.
    ///
    /// # Errors
    /// If a request fails, or both copies are damaged.
    pub async fn newest(bucket: &Bucket, cluster_id: u128) -> Result<Option<Self>, RunsError> {
        let mut failed: Option<(u64, RunsError)> = None;
        loop {
            let Some(sequence) = Self::sequences(bucket, cluster_id).await?.pop_last() else { return Ok(None) };
            if let Some((_, error)) = failed.filter(|(tried, _)| *tried == sequence) {
                return Err(error);
            }
            match document::read_any(bucket, &RunKeys(cluster_id).version(sequence), Self::decode).await {
                // A running cluster may just have replaced it.
                Err(error @ RunsError::Damaged { .. }) => failed = Some((sequence, error)),
                read => return read.map(Some),
            }
        }
    }

    async fn sequences(bucket: &Bucket, cluster_id: u128) -> Result<BTreeSet<u64>, RunsError> {
        let listed = bucket.list(&RunKeys(cluster_id).versions()).await?;
        Ok(listed.iter().filter_map(|object| Some(RunKeys::parse_version(&object.key)?.1)).collect())
    }

    pub(crate) fn encode(&self) -> Bytes {
        let manifests = self.manifests.iter().map(convert::manifest_to_proto).collect();
        let lifecycle = (self.lifecycle != Lifecycle::default()).then(|| convert::lifecycle_to_proto(&self.lifecycle));
        document::encode(&wire::SavedCatalog {
            manifests,
            history: Some(convert::history_to_proto(&self.history)),
            lifecycle,
        })
    }

    /// Parses a document.
    ///
    /// # Errors
    /// What is wrong with it, for a person.
    pub fn decode(bytes: &[u8]) -> Result<Self, DocumentError> {
        let wire::SavedCatalog { manifests, history, lifecycle } = document::decode(bytes)?;
        Ok(Self {
            manifests: manifests.into_iter().map(convert::manifest_from_proto).collect::<Result<_, _>>()?,
            history: convert::history_from_proto(&history.unwrap_or_default())?,
            lifecycle: convert::lifecycle_from_proto(&lifecycle.unwrap_or_default())?,
        })
    }
}
