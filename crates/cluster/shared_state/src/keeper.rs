//! The work of meta's leader with the bucket: it takes over the state that is there, and saves the settings.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use bucket::{Bucket, BucketError, OWNERS_FOLDER};
use futures::future::{BoxFuture, join_all};
use futures::{StreamExt, TryStreamExt, stream};
use join::Registry;
use proto::state::SwapRequest;
use proto::state::change::Change;
use stdx::{Backoff, Clock, CpuPool};
use tokio::sync::watch;
use transport::RpcError;

use crate::in_bucket::{InBucket, SettingsFolder};
use crate::key::{Key, SETTINGS, SPACES, Space, purpose};
use crate::state::StateError;
use crate::table::{MESSAGE_BYTES, Table};
use crate::value::{MAX_PLAIN_BYTES, compress, decompress};

/// The least time between two looks at the table.
const INTERVAL: Duration = Duration::from_millis(200);
/// The longest pause after a failure.
const LONGEST_PAUSE: Duration = Duration::from_secs(2);
/// How many objects are read or deleted at once, unless one of them is large.
const CONCURRENCY: usize = 16;
/// An owner writes a heartbeat every ten seconds.
const HEARTBEAT_WATCH: Duration = Duration::from_secs(13);
const WATCH_INTERVAL: Duration = Duration::from_millis(500);

/// The replica of meta on this node.
pub trait Leader: Send + Sync {
    /// The id of the cluster and its table, if this replica is the leader of a cluster that is not outdated.
    fn table(&self) -> BoxFuture<'_, Option<(u128, Table)>>;

    /// A watch that changes whenever the result of [`Self::table`] may have. A new leader applies an entry, too.
    fn watch_applied(&self) -> watch::Receiver<u64>;

    /// Returns once the table has all committed changes. Fails if this replica is not the leader any more.
    fn confirm(&self) -> BoxFuture<'_, Result<(), RpcError>>;

    /// Commits a change.
    fn change(&self, change: Change) -> BoxFuture<'_, Result<(), RpcError>>;
}

/// Takes over what is in the bucket, and saves settings there, while its replica of meta is the leader.
pub struct Keeper {
    /// The replica.
    pub leader: Arc<dyn Leader>,
    /// The bucket.
    pub bucket: Bucket,
    /// Compresses values.
    pub cpu: CpuPool,
    /// The clock.
    pub clock: Clock,
}

impl Keeper {
    /// Never returns.
    pub async fn run(self) {
        // A space that fails delays no other.
        join_all(SPACES.map(|space| self.keep(space))).await;
    }

    async fn keep(&self, space: Space) {
        // The version of the space when the bucket was last found to be as it should.
        let mut finished = None;
        let mut applied = self.leader.watch_applied();
        let mut is_done = false;
        let mut backoff = Backoff::up_to(LONGEST_PAUSE);
        loop {
            if std::mem::replace(&mut is_done, true) {
                if applied.changed().await.is_err() {
                    return std::future::pending().await;
                }
                self.clock.sleep_about(INTERVAL).await;
            }
            applied.mark_unchanged();
            let Some((cluster, table)) = self.leader.table().await else {
                finished = None;
                continue;
            };
            let objects = InBucket { bucket: self.bucket.clone(), cluster, settings: SettingsFolder::Of(cluster) };
            let version = table.version_of(space);
            let outcome = match SETTINGS.contains(&space) {
                _ if table.is_pending(space) => self.take_over(cluster, &table, space).await.map(|()| None),
                true if finished != Some(version) => self.save(&objects, space).await.map(|()| Some(version)),
                false if finished.is_none() && table.is_upgraded() => {
                    delete(&objects, space).await.map(|()| Some(version))
                }
                false => return,
                true => continue,
            };
            is_done = false;
            match outcome {
                Ok(version) => {
                    finished = version;
                    backoff.reset();
                }
                Err(error) => {
                    tracing::warn!(state = purpose(space), %error, "can't take over or save shared state in the bucket");
                    self.clock.sleep(backoff.next_pause()).await;
                }
            }
            self.clock.sleep_about(INTERVAL).await;
        }
    }

    async fn take_over(&self, cluster: u128, table: &Table, space: Space) -> Result<(), StateError> {
        let settings = match table.is_upgraded() {
            true => Some(SettingsFolder::Common),
            false => SettingsFolder::inherited(&self.bucket, cluster).await?,
        };
        let Some(settings) = settings else {
            tracing::info!(
                state = purpose(space),
                "several clusters have used the bucket, so no settings are taken over"
            );
            return Ok(self.leader.change(Change::TakenOver(space.into())).await?);
        };
        let objects = &InBucket { bucket: self.bucket.clone(), cluster, settings };
        let mut sizes: BTreeMap<Key, u64> =
            objects.objects(space, "").await?.into_iter().map(|object| (object.key, object.size_bytes)).collect();
        if let SettingsFolder::Of(other) = settings
            && !sizes.is_empty()
        {
            let registries = sizes.keys().filter(|_| space == Space::EdgeClusters);
            for key in registries.clone() {
                self.take_over_revocations(objects, key).await?;
            }
            if self.is_running(other, cluster).await? {
                tracing::warn!(
                    state = purpose(space),
                    "the other cluster in the bucket is running, so its settings are not taken over"
                );
                for key in registries {
                    self.set_registry(key, &Registry::default()).await?;
                }
                sizes.clear();
            }
        }
        let has_large = sizes.values().any(|bytes| *bytes > MAX_PLAIN_BYTES);
        let work: Vec<_> = sizes.keys().map(|key| self.take_over_value(objects, key)).collect();
        stream::iter(work).buffer_unordered(if has_large { 1 } else { CONCURRENCY }).try_collect::<()>().await?;
        self.leader.change(Change::TakenOver(space.into())).await?;
        if !sizes.is_empty() {
            tracing::info!(state = purpose(space), count = sizes.len(), "shared state was taken over from the bucket");
        }
        Ok(())
    }

    /// Lets the revocations of another cluster apply until it is known whether that one runs.
    async fn take_over_revocations(&self, objects: &InBucket, key: &Key) -> Result<(), StateError> {
        let saved = match objects.get(key).await {
            // The take-over of the whole value reports it.
            Err(StateError::Damaged(..)) => None,
            saved => saved?,
        };
        match saved.map(|entry| Registry::decode(&entry.value)) {
            Some(Ok(registry)) => self.set_registry(key, &registry.into_revocations()).await,
            Some(Err(error)) => {
                tracing::warn!(%key, %error, "can't read the revocations of the other cluster in the bucket");
                Ok(())
            }
            None => Ok(()),
        }
    }

    async fn set_registry(&self, key: &Key, registry: &Registry) -> Result<(), StateError> {
        let value = compress(&registry.encode());
        let request = SwapRequest { key: Some(key.to_proto()), value, ..SwapRequest::default() };
        Ok(self.leader.change(Change::TakeOver(request)).await?)
    }

    /// Whether the records of another cluster's owner change, which they do with each heartbeat.
    async fn is_running(&self, other: u128, own: u128) -> Result<bool, BucketError> {
        let newest_ms = async |cluster: u128| {
            let records = self.bucket.list(&format!("{OWNERS_FOLDER}/{cluster:032x}")).await?;
            Ok::<_, BucketError>(records.iter().map(|object| object.modified_ms).max())
        };
        let Some(first_ms) = newest_ms(other).await? else { return Ok(false) };
        let mut waited = Duration::ZERO;
        let mut until = HEARTBEAT_WATCH;
        while waited < until {
            // The records of this cluster show the time of the store, so that no clocks are compared.
            if let Some(own_ms) = newest_ms(own).await? {
                let silence = Duration::from_millis(own_ms.saturating_sub(first_ms).max(0).unsigned_abs());
                until = until.min(waited + HEARTBEAT_WATCH.saturating_sub(silence));
            }
            self.clock.sleep(WATCH_INTERVAL).await;
            waited += WATCH_INTERVAL;
            if newest_ms(other).await? != Some(first_ms) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    async fn take_over_value(&self, objects: &InBucket, key: &Key) -> Result<(), StateError> {
        let value = match objects.get(key).await {
            Ok(None) => return Ok(()),
            Ok(Some(entry)) => Some(self.cpu.run(move || compress(&entry.value)).await),
            Err(StateError::Damaged(..)) => None,
            Err(error) => return Err(error),
        };
        let request = SwapRequest { key: Some(key.to_proto()), ..SwapRequest::default() };
        let is_valid = Key::from_proto(request.key.as_ref()).is_some();
        let Some(value) = value.filter(|value| is_valid && value.len() < MESSAGE_BYTES / 4 * 3) else {
            tracing::error!(%key, "a value in the bucket is too large to be taken over, and is dropped");
            return Ok(());
        };
        Ok(self.leader.change(Change::TakeOver(SwapRequest { value, ..request })).await?)
    }

    /// Makes the settings in the bucket those of the table.
    async fn save(&self, objects: &InBucket, space: Space) -> Result<(), StateError> {
        let mut saved: BTreeSet<String> =
            objects.objects(space, "").await?.into_iter().map(|object| object.path).collect();
        // The table must be newer than the listing, or a former leader would delete what its successor has saved.
        self.leader.confirm().await?;
        let replaced = || StateError::Unavailable("another node leads meta".to_owned());
        let (_, table) = self.leader.table().await.ok_or_else(replaced)?;
        let wanted =
            table.values(space).filter_map(|(key, version, value)| Some((objects.path(&key, version)?, value)));
        let missing: Vec<_> = wanted.filter(|(path, _)| !saved.remove(path)).collect();
        for (path, value) in missing {
            if let Some(plain) = decompress(value) {
                objects.bucket.create(&path, plain).await?;
            }
        }
        for path in &saved {
            objects.bucket.delete(path).await?;
        }
        Ok(())
    }
}

/// Deletes the objects of a space that is taken over.
async fn delete(objects: &InBucket, space: Space) -> Result<(), StateError> {
    let listed = objects.objects(space, "").await?;
    let work: Vec<_> = listed.iter().map(|object| objects.bucket.delete(&object.path)).collect();
    Ok(stream::iter(work).buffer_unordered(CONCURRENCY).try_collect().await?)
}
