//! Makes a copy or an outdated state of a cluster the owner of its data in the bucket.

use anyhow::{Context, Result, bail};
use bucket::Bucket;
use bytes::Bytes;
use ownership::{NotOwner, Ownership, OwnershipError, Records, WATCH_LIMIT, is_running};
use proto::ownership::{Claim, Incarnation};
use shared_state::{Key, SettingsFolder};
use stdx::Rng;

use crate::cluster::{Cluster, failed};
use crate::output::{Output, REPEAT, progress, with_advice};
use crate::setting_names::name_of;

/// A setting that a later state of the cluster has changed.
pub(crate) struct LaterSetting {
    pub(crate) key: Key,
    /// What it is, for a person.
    pub(crate) name: String,
    /// `None` if it is deleted.
    pub(crate) value: Option<Bytes>,
}

/// A hand-over whose former owner was seen not to run.
pub(crate) struct HandOver {
    /// Without a guard.
    bucket: Bucket,
    cluster_id: u128,
    claim: Claim,
    reason: NotOwner,
    /// The records before the watch.
    records: Records,
    incarnation: Incarnation,
}

impl HandOver {
    /// `None` if the cluster is the owner.
    ///
    /// # Errors
    /// If the owner runs, another cluster has adopted the data, or this is not the bucket of the cluster.
    pub(crate) async fn prepare(cluster: &Cluster, bucket: &Bucket, output: Output) -> Result<Option<Self>> {
        let state = cluster.state().await?;
        let guard = cluster.guard(bucket);
        let reason = match guard.confirm().await {
            Ok(()) => return Ok(None),
            Err(OwnershipError::NotOwner(reason)) => reason,
            Err(error) => return Err(error.into()),
        };
        let records = Records::read(bucket, state.cluster_id).await?;
        if let Some(adopter) = records.adopters.last() {
            bail!("{}. If that cluster is lost, adopt its history in a new one", NotOwner::Adopted(*adopter));
        }
        check_same_bucket(cluster, bucket).await?;
        progress(output, &watching(state.cluster_id));
        let runs = is_running(bucket, state.cluster_id, &cluster.clock).await?;
        let (ownership, claim) = guard.decision().await?;
        // The leader of meta becomes the owner by itself if the bucket lacks nothing but the records.
        if reason == NotOwner::OtherBucket && ownership == Ownership::Owner && guard.confirm().await.is_ok() {
            return Ok(None);
        }
        if runs {
            bail!(
                "another process with a state of this cluster is running, and owns the data in the bucket: stop it first, or \
                 give this one a copy of the bucket"
            );
        }
        let incarnation = records.superseding(&claim, &Rng::from_entropy());
        Ok(Some(Self { bucket: bucket.clone(), cluster_id: state.cluster_id, claim, reason, records, incarnation }))
    }

    /// The last sequence number that this state has in common with the former owner, if it ever was the owner. Its own number may
    /// be higher, because policies and deletions can be changed while it only reads.
    pub(crate) fn shared_sequence(&self) -> Option<u64> {
        self.claim.current.map(|_| self.claim.sequence)
    }

    /// The changes of the settings that the former owner has saved after this state was its own.
    pub(crate) async fn later_settings(&self, cluster: &Cluster) -> Result<Vec<LaterSetting>> {
        if self.reason != NotOwner::Outdated {
            return Ok(Vec::new());
        }
        let (state, folder) = (cluster.shared_state(), SettingsFolder::Of(self.cluster_id));
        let changes = state.changes_to_later(folder, &self.bucket, self.claim.settings_version).await;
        let mut settings = Vec::new();
        for (key, value) in changes.context("compare the settings with the saved ones")? {
            let named = match &value {
                Some(value) => Some(value.clone()),
                None => state.get(&key).await.with_context(|| format!("read {key}"))?.map(|entry| entry.value),
            };
            let name = named.map_or_else(|| key.to_string(), |named| name_of(&key, &named));
            settings.push(LaterSetting { key, name, value });
        }
        Ok(settings)
    }

    /// Takes the ownership from the former owner. No state has it until [`Self::complete`].
    pub(crate) async fn begin(&self) -> Result<()> {
        self.records.write(&self.bucket, self.incarnation).await?;
        let now = Records::read(&self.bucket, self.cluster_id).await?;
        if now.has_others_than(&self.records, self.incarnation) {
            self.bucket.delete(&now.key_of(self.incarnation)).await?;
            bail!("another state of this cluster has become the owner of the data just now, so nothing was done");
        }
        Ok(())
    }

    /// Lets the cluster change its data.
    pub(crate) async fn complete(&self, cluster: &Cluster) -> Result<()> {
        let handed_over = cluster.guard(&self.bucket).hand_over(self.incarnation).await;
        handed_over.context("hand the data over").map_err(|error| with_advice(error, REPEAT))
    }
}

/// The line before a watch.
pub(crate) fn watching(cluster_id: u128) -> String {
    format!("watching the bucket for {} seconds, to see whether cluster {cluster_id:032x} runs", WATCH_LIMIT.as_secs())
}

/// Checks that the leader of meta finds an object that is written to `bucket`.
async fn check_same_bucket(cluster: &Cluster, bucket: &Bucket) -> Result<()> {
    let probe = format!("probe-{:016x}", Rng::from_entropy().u64());
    bucket.create(&probe, Default::default()).await?;
    let storage = compactor::storage(&cluster.client, &probe).await;
    bucket.delete(&probe).await?;
    let storage = storage.map_err(|error| failed("ask for the bucket", &error))?;
    if !storage.has_key {
        bail!("the cluster has the bucket {}, and not {}: is it the right bucket?", storage.bucket_url, bucket.url());
    }
    Ok(())
}
