//! Groups as shared state, and the copies that this process has of them.

use std::collections::{BTreeMap, HashMap};
use std::fmt::Display;
use std::sync::{Arc, Weak};
use std::time::Duration;

use bytes::Bytes;
use futures::{StreamExt, TryStreamExt, stream};
use model::{TargetId, TenantId};
use parking_lot::Mutex;
use receiver::{GroupChange, GroupLabels, PushedGroup};
use shared_state::{Entry, Key, Listing, SharedState, Space, StateError, Version};
use simd::xxhash::Xxh3_128;
use stdx::{Backoff, Clock, CpuPool, Rng};
use tokio::sync::{Mutex as Turn, Notify};

use crate::format::{decode, encode};

/// How long a change is repeated while other receivers change the same group.
const CHANGE_LIMIT: Duration = Duration::from_secs(20);
/// How long the last version of a deleted group is kept, so that all receivers end its series.
const KEPT_AFTER_DELETION_MS: i64 = 24 * 3_600_000;
/// How many groups are read at once.
const CONCURRENCY: usize = 16;

/// A group in one version.
#[derive(Clone, Debug)]
pub(crate) struct Versioned {
    pub(crate) tenant: TenantId,
    version: Version,
    pub(crate) group: Arc<PushedGroup>,
}

/// The groups that this process knows.
#[derive(Default)]
pub(crate) struct Known {
    pub(crate) groups: Mutex<BTreeMap<TargetId, Versioned>>,
    /// Notified when they have changed.
    pub(crate) changed: Notify,
}

/// The groups of a cluster.
pub(crate) struct Store {
    state: SharedState,
    cpu: CpuPool,
    clock: Clock,
    rng: Rng,
    pub(crate) known: Arc<Known>,
    /// Changes of one group take turns in this process, so that only those of different receivers conflict.
    turns: Mutex<HashMap<TargetId, Weak<Turn<()>>>>,
}

impl Store {
    pub(crate) fn new(state: SharedState, cpu: CpuPool, clock: Clock, rng: Rng) -> Self {
        Self { state, cpu, clock, rng, known: Arc::default(), turns: Mutex::default() }
    }

    /// Changes a group.
    ///
    /// # Errors
    /// [`StateError::Refused`] leaves the group as it was. After other errors the change may have been made nevertheless.
    pub(crate) async fn change(
        &self,
        tenant: &TenantId,
        labels: &GroupLabels,
        change: GroupChange,
    ) -> Result<(), StateError> {
        let id = id_of(tenant, labels);
        let change = Arc::new(change);
        let turn = self.turn_of(id);
        let key = key_of(tenant, id);
        let attempts = async {
            let _turn = turn.lock().await;
            let mut backoff = Backoff::new(Duration::from_millis(2), Duration::from_millis(200), self.rng.fork());
            loop {
                match self.try_change(&key, labels, &change).await {
                    Err(StateError::Conflict) => self.clock.sleep(backoff.next_pause()).await,
                    changed => return changed,
                }
            }
        };
        let contended = || StateError::Unavailable(format!("the group was not changed within {CHANGE_LIMIT:?}"));
        if let Some(changed) = self.clock.timeout(CHANGE_LIMIT, attempts).await.ok_or_else(contended)?? {
            self.keep(id, changed);
        }
        Ok(())
    }

    /// Returns the new version; `None` if there was nothing to change.
    async fn try_change(
        &self,
        key: &Key,
        labels: &GroupLabels,
        change: &Arc<GroupChange>,
    ) -> Result<Option<Versioned>, StateError> {
        let (expected, current) = match self.read(key).await {
            Ok(Some(current)) => (current.version, Some(current.group).filter(|group| group.deleted_ms.is_none())),
            Ok(None) if matches!(**change, GroupChange::Delete) => return Ok(None),
            Ok(None) => (Version::Absent, None),
            // These changes do not need what the group has.
            Err(StateError::Damaged(version, _))
                if matches!(**change, GroupChange::Replace(_) | GroupChange::Delete) =>
            {
                (version, None)
            }
            Err(StateError::Damaged(_, why)) => {
                return Err(StateError::Refused(format!("{why}: replace or delete it")));
            }
            Err(error) => return Err(error),
        };
        let labels = labels.clone();
        let change = change.clone();
        let now_ms = self.clock.wall_ms();
        let apply = move || {
            let current =
                current.map_or_else(|| PushedGroup { labels, ..PushedGroup::default() }, Arc::unwrap_or_clone);
            let group = current.changed(&change, now_ms).map_err(refused)?;
            encode(&group).map(|bytes| (group, Bytes::from(bytes))).map_err(refused)
        };
        let (group, bytes) = self.cpu.run(apply).await?;
        let version = self.state.swap(key, expected, Some(bytes)).await?;
        Ok(Some(Versioned { tenant: key.tenant.clone(), version, group: Arc::new(group) }))
    }

    fn turn_of(&self, id: TargetId) -> Arc<Turn<()>> {
        let mut turns = self.turns.lock();
        turns.retain(|_, turn| turn.strong_count() > 0);
        turns.get(&id).and_then(Weak::upgrade).unwrap_or_else(|| {
            let turn = Arc::default();
            turns.insert(id, Arc::downgrade(&turn));
            turn
        })
    }

    /// Reads the changes of other receivers. `listing` is what the previous call has left.
    ///
    /// # Errors
    /// If the state can't be read. The known groups stay.
    pub(crate) async fn refresh(&self, listing: &mut Listing) -> Result<(), StateError> {
        let before: BTreeMap<TargetId, Version> =
            self.known.groups.lock().iter().map(|(id, known)| (*id, known.version)).collect();
        self.state.list(Space::BatchJobs, None, listing).await?;
        let id_in = |key: &Key| u128::from_str_radix(&key.name, 16).ok().map(TargetId);
        let listed: BTreeMap<TargetId, (&Key, Version)> =
            listing.versions.iter().filter_map(|(key, version)| Some((id_in(key)?, (key, *version)))).collect();
        // This process may have made a group while the others were listed.
        self.known.groups.lock().retain(|id, known| listed.contains_key(id) || before.get(id) != Some(&known.version));
        let changed = listed.iter().filter(|(id, (_, version))| before.get(id) != Some(version));
        let reads: Vec<_> = changed.map(|(id, (key, _))| self.load(*id, key)).collect();
        stream::iter(reads).buffer_unordered(CONCURRENCY).try_collect::<()>().await?;
        self.forget_deleted().await
    }

    async fn load(&self, id: TargetId, key: &Key) -> Result<(), StateError> {
        match self.read(key).await {
            Ok(Some(current)) => self.keep(id, current),
            Ok(None) => {}
            Err(StateError::Damaged(version, error)) => {
                tracing::error!(%key, error, "a group of pushed metrics is damaged, and is not stored");
                // It counts as deleted, so it is not read again until it changes.
                let group = Arc::new(PushedGroup { deleted_ms: Some(i64::MAX), ..PushedGroup::default() });
                self.keep(id, Versioned { tenant: key.tenant.clone(), version, group });
            }
            Err(error) => return Err(error),
        }
        Ok(())
    }

    async fn read(&self, key: &Key) -> Result<Option<Versioned>, StateError> {
        let Some(Entry { version, value }) = self.state.get(key).await? else { return Ok(None) };
        let group = self.cpu.run(move || decode(&value)).await;
        let group = group.map_err(|why| StateError::Damaged(version, format!("the group is damaged: {why}")))?;
        Ok(Some(Versioned { tenant: key.tenant.clone(), version, group: Arc::new(group) }))
    }

    fn keep(&self, id: TargetId, current: Versioned) {
        let mut groups = self.known.groups.lock();
        if groups.get(&id).is_none_or(|known| known.version < current.version) {
            groups.insert(id, current);
            self.known.changed.notify_one();
        }
    }

    /// Removes the last versions of groups that were deleted long ago.
    async fn forget_deleted(&self) -> Result<(), StateError> {
        let oldest_ms = self.clock.wall_ms() - KEPT_AFTER_DELETION_MS;
        let old: Vec<(Key, Version)> = {
            let groups = self.known.groups.lock();
            let old = groups.iter().filter(|(_, known)| known.group.deleted_ms.is_some_and(|ms| ms < oldest_ms));
            old.map(|(id, known)| (key_of(&known.tenant, *id), known.version)).collect()
        };
        for (key, version) in old {
            match self.state.swap(&key, version, None).await {
                // A conflict means that the group exists again.
                Ok(_) | Err(StateError::Conflict) => {}
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }
}

fn key_of(tenant: &TenantId, id: TargetId) -> Key {
    Key { space: Space::BatchJobs, tenant: tenant.clone(), name: format!("{:032x}", id.0) }
}

/// The site whose shards store the series of a group.
pub(crate) fn site_of<'a>(labels: &'a GroupLabels, sink: &dyn row_writer::Sink) -> Option<&'a str> {
    labels.get(sink.site_label().as_str()).map(String::as_str)
}

/// The id of a group, which decides its owner and its key.
pub(crate) fn id_of(tenant: &TenantId, labels: &GroupLabels) -> TargetId {
    let mut hash = Xxh3_128::new();
    let pairs = labels.iter().flat_map(|(name, value)| [name.as_str(), value.as_str()]);
    for text in std::iter::once(tenant.as_str()).chain(pairs) {
        hash.update(&(text.len() as u64).to_le_bytes());
        hash.update(text.as_bytes());
    }
    TargetId(hash.digest128())
}

fn refused(why: impl Display) -> StateError {
    StateError::Refused(why.to_string())
}

#[cfg(test)]
mod tests {
    use futures::future::join_all;
    use receiver::{read_group, read_pushed};
    use shared_state::MemoryMeta;
    use stdx::{Instant, TimeSource};

    use super::*;

    struct Wall(Clock, Instant);

    impl TimeSource for Wall {
        fn wall_ms(&self) -> i64 {
            1 + (self.0.now() - self.1).as_millis() as i64
        }
    }

    /// The stores of three receivers.
    fn receivers() -> [Store; 3] {
        let clock = Clock::new(Wall(Clock::system(), Clock::system().now()));
        let rng = Rng::from_seed(1);
        let state = SharedState::new(Arc::new(MemoryMeta::new(clock.clone())), CpuPool::inline(), clock.clone());
        [(); 3].map(|()| Store::new(state.clone(), CpuPool::inline(), clock.clone(), rng.fork()))
    }

    async fn post(store: &Store, job: &str, page: &str) -> Result<(), StateError> {
        let labels = read_group(&format!("job/{job}")).unwrap();
        let families = read_pushed(page.as_bytes(), "", &labels).unwrap();
        store.change(&TenantId::default(), &labels, GroupChange::Merge(families)).await
    }

    async fn delete(store: &Store, job: &str) {
        store
            .change(&TenantId::default(), &read_group(&format!("job/{job}")).unwrap(), GroupChange::Delete)
            .await
            .unwrap();
    }

    /// The number of families of each group; `None` for a deleted one.
    async fn families(store: &Store) -> Vec<Option<usize>> {
        store.refresh(&mut Listing::default()).await.unwrap();
        let groups = store.known.groups.lock();
        let count = |known: &Versioned| known.group.deleted_ms.is_none().then_some(known.group.families.len());
        let mut counts: Vec<_> = groups.values().map(count).collect();
        counts.sort_unstable();
        counts
    }

    #[tokio::test(start_paused = true)]
    async fn concurrent_pushes_to_several_receivers_are_all_kept_until_the_group_is_deleted() {
        let stores = &receivers();
        let push = |number: usize| async move { post(&stores[number % 3], "a", &format!("m{number} 1\n")).await };
        assert!(join_all((0..80).map(push)).await.iter().all(Result::is_ok));
        assert_eq!(families(&stores[0]).await, [Some(80)]);
        delete(&stores[1], "a").await;
        delete(&stores[1], "never-pushed").await;
        assert_eq!(families(&stores[0]).await, [None]);
        stores[0].clock.sleep(Duration::from_secs(25 * 3600)).await;
        families(&stores[2]).await;
        assert_eq!(families(&stores[0]).await, []);
        assert!(stores[1].turns.lock().len() <= 1);
    }

    #[tokio::test(start_paused = true)]
    async fn a_damaged_group_harms_no_other_and_can_be_deleted() {
        let [store, ..] = &receivers();
        post(store, "good", "m 1\n").await.unwrap();
        let key = key_of(&TenantId::default(), id_of(&TenantId::default(), &read_group("job/bad").unwrap()));
        store.state.put(&key, Some(Bytes::from_static(b"\xff"))).await.unwrap();
        assert_eq!(families(store).await, [None, Some(1)]);
        assert!(post(store, "bad", "m 1\n").await.unwrap_err().to_string().ends_with("replace or delete it"));
        delete(store, "bad").await;
        post(store, "bad", "m 1\n").await.unwrap();
        assert_eq!(families(store).await, [Some(1), Some(1)]);
    }
}
