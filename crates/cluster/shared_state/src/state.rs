//! Reads and changes shared state.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bucket::BucketError;
use bytes::Bytes;
use futures::future::BoxFuture;
use model::TenantId;
use proto::state::{GetRequest, ListRequest, SwapRequest};
use stdx::{Classified, Clock, CpuPool, ErrorClass};
use transport::{ErrorKind, RpcError};

use crate::key::{Key, Space};
use crate::meta::Meta;
use crate::value::{compress, decompress, plain_bytes};

/// How long a request is retried: longer than an election takes.
const DEFAULT_LIMIT: Duration = Duration::from_secs(5);
/// Values up to this size are compressed in the task of the caller.
const SHORT_BYTES: u64 = 64 << 10;

/// The shared state of a cluster. Cheap to clone.
#[derive(Clone)]
pub struct SharedState {
    meta: Arc<dyn Meta>,
    cpu: CpuPool,
    clock: Clock,
    limit: Duration,
}

/// The version of a value. It changes whenever the value does.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Version {
    /// There is no value.
    #[default]
    Absent,
    /// The value is an object in the bucket, with this number.
    InBucket(u64),
    /// Meta has the value.
    Replicated {
        /// See [`Meta::generation`]. It comes first, so that each version of a later state is greater.
        generation: u64,
        /// The number that meta has given to the change.
        number: u64,
    },
}

/// See [`SharedState::settings_mark`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SettingsMark {
    generation: u64,
    version: u64,
}

/// A value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// Its version.
    pub version: Version,
    /// Its content.
    pub value: Bytes,
}

/// The values that were asked for.
#[derive(Clone, Debug, Default)]
pub struct Found {
    /// Those that exist, by name.
    pub entries: BTreeMap<String, Entry>,
    /// How long ago the cluster began to replicate shared state: `None` if it always has.
    pub upgraded_ago: Option<Duration>,
}

/// The keys of a space.
#[derive(Clone, Debug, Default)]
pub struct Listing {
    /// The version of each value.
    pub versions: BTreeMap<Key, Version>,
    /// The version of the space; 0: unknown.
    version: u64,
    /// The [generation](Meta::generation) in which it had that version.
    generation: u64,
}

/// Why shared state can't be read or changed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum StateError {
    /// The value does not have the expected version: read it, and repeat the change. An attempt whose answer was lost may have
    /// had an effect, so changes must be idempotent.
    #[error("another process has changed the value")]
    Conflict,
    /// The value exceeds a limit, or the request is invalid. Repeating it does not help.
    #[error("{0}")]
    Refused(String),
    /// The value can't be read, but it can be replaced and deleted.
    #[error("{1}")]
    Damaged(Version, String),
    /// Meta or the bucket does not answer. A change may have been made nevertheless.
    #[error("{0}")]
    Unavailable(String),
}

impl Classified for StateError {
    fn class(&self) -> ErrorClass {
        match self {
            Self::Conflict | Self::Unavailable(_) => ErrorClass::Unavailable,
            Self::Refused(_) => ErrorClass::Input,
            Self::Damaged(..) => ErrorClass::Corrupt,
        }
    }
}

impl From<RpcError> for StateError {
    fn from(error: RpcError) -> Self {
        match error.kind {
            ErrorKind::Rejected => Self::Refused(error.message),
            _ => Self::Unavailable(format!("meta does not answer: {error}")),
        }
    }
}

impl From<BucketError> for StateError {
    fn from(error: BucketError) -> Self {
        Self::Unavailable(stdx::error_chain(&error))
    }
}

impl SharedState {
    /// The state that `meta` has. `cpu` compresses large values.
    pub fn new(meta: Arc<dyn Meta>, cpu: CpuPool, clock: Clock) -> Self {
        Self { meta, cpu, clock, limit: DEFAULT_LIMIT }
    }

    /// The same state, with another limit for the retries of each request.
    pub fn with_limit(&self, limit: Duration) -> Self {
        Self { limit, ..self.clone() }
    }

    /// A mark that changes with every setting, known without a request; `None` unless meta has just announced one. What is read
    /// after this call is at least as new as the mark.
    pub fn settings_mark(&self) -> Option<SettingsMark> {
        Some(SettingsMark { generation: self.meta.generation(), version: self.meta.announced_settings()? })
    }

    /// Waits for the state of the cluster, which has the generation of versions, and which an outdated cluster withholds.
    async fn wait_for_cluster(&self) -> Result<(), StateError> {
        let unknown = || StateError::Unavailable("meta has not answered yet".to_owned());
        self.clock.timeout(self.limit, self.meta.followed()).await.ok_or_else(unknown)
    }

    /// Reads a value.
    ///
    /// # Errors
    /// [`StateError::Unavailable`], [`StateError::Damaged`].
    pub async fn get(&self, key: &Key) -> Result<Option<Entry>, StateError> {
        let mut found = self.get_many(key.space, &key.tenant, vec![key.name.clone()]).await?;
        Ok(found.entries.remove(&key.name))
    }

    /// Reads several values of a tenant.
    ///
    /// # Errors
    /// As [`Self::get`].
    pub fn get_many<'a>(
        &'a self,
        space: Space,
        tenant: &'a TenantId,
        mut names: Vec<String>,
    ) -> BoxFuture<'a, Result<Found, StateError>> {
        Box::pin(async move {
            let mut found = Found::default();
            self.wait_for_cluster().await?;
            while !names.is_empty() {
                let request =
                    GetRequest { space: space.into(), tenant: tenant.as_str().to_owned(), names: names.clone() };
                let generation = self.meta.generation();
                let reply = self.meta.get(request, self.limit).await?;
                names.drain(..(reply.answered as usize).clamp(1, names.len()));
                found.upgraded_ago =
                    reply.upgraded_ago_ms.map(|ago_ms| Duration::from_millis(ago_ms.max(0).unsigned_abs()));
                for entry in reply.entries {
                    let name = entry.key.unwrap_or_default().name;
                    let version = Version::Replicated { generation, number: entry.version };
                    let is_short = plain_bytes(&entry.value).is_none_or(|bytes| bytes <= SHORT_BYTES);
                    let value = self.cpu.run_unless(is_short, move || decompress(&entry.value)).await;
                    let value =
                        value.ok_or_else(|| StateError::Damaged(version, format!("the value {name} is damaged")))?;
                    found.entries.insert(name, Entry { version, value });
                }
            }
            Ok(found)
        })
    }

    /// Makes a listing of a space current: of one tenant, or of all. Returns whether it may have changed.
    ///
    /// # Errors
    /// [`StateError::Unavailable`]. The listing is unchanged then.
    pub fn list<'a>(
        &'a self,
        space: Space,
        tenant: Option<&'a TenantId>,
        listing: &'a mut Listing,
    ) -> BoxFuture<'a, Result<bool, StateError>> {
        Box::pin(async move {
            self.wait_for_cluster().await?;
            let tenant = tenant.map_or("", TenantId::as_str).to_owned();
            let generation = self.meta.generation();
            let known_version = if listing.generation == generation { listing.version } else { 0 };
            let mut request = ListRequest { space: space.into(), tenant, after: None, known_version };
            let mut reply = self.meta.list(request.clone(), self.limit).await?;
            if reply.version == known_version {
                return Ok(false);
            }
            // The version is that of the first page, so the next listing has what changes between the pages.
            let mut current = Listing { versions: BTreeMap::new(), version: reply.version, generation };
            loop {
                for entry in reply.entries {
                    let version = Version::Replicated { generation, number: entry.version };
                    current.versions.extend(Key::from_proto(entry.key.as_ref()).zip(Some(version)));
                }
                if reply.next.is_none() {
                    *listing = current;
                    return Ok(true);
                }
                request.after = reply.next;
                request.known_version = 0;
                reply = self.meta.list(request.clone(), self.limit).await?;
            }
        })
    }

    /// Replaces a value if it has the expected version; `None` deletes it. Returns the new version.
    ///
    /// # Errors
    /// See [`StateError`].
    pub async fn swap(&self, key: &Key, expected: Version, value: Option<Bytes>) -> Result<Version, StateError> {
        self.swap_expiring(key, expected, value, Duration::ZERO).await
    }

    /// Like [`Self::swap`], but meta may delete the value once it has not changed for `keep_for`.
    ///
    /// # Errors
    /// See [`StateError`].
    pub fn swap_expiring<'a>(
        &'a self,
        key: &'a Key,
        expected: Version,
        value: Option<Bytes>,
        keep_for: Duration,
    ) -> BoxFuture<'a, Result<Version, StateError>> {
        Box::pin(async move {
            self.wait_for_cluster().await?;
            let generation = self.meta.generation();
            let expected_version = match expected {
                Version::Absent => 0,
                Version::Replicated { generation: read_in, number } if read_in == generation => number,
                Version::InBucket(_) | Version::Replicated { .. } => return Err(StateError::Conflict),
            };
            let is_short = value.as_ref().is_none_or(|plain| plain.len() as u64 <= SHORT_BYTES);
            let value =
                self.cpu.run_unless(is_short, move || value.map_or_else(Bytes::new, |plain| compress(&plain))).await;
            let keep_for_ms = i64::try_from(keep_for.as_millis()).unwrap_or(i64::MAX);
            let request = SwapRequest { key: Some(key.to_proto()), expected_version, value, keep_for_ms };
            let reply = self.meta.swap(request, self.limit).await?;
            match reply.version {
                _ if reply.is_conflict => Err(StateError::Conflict),
                0 => Ok(Version::Absent),
                number => Ok(Version::Replicated { generation, number }),
            }
        })
    }

    /// Sets or deletes a value, whatever its version is.
    ///
    /// # Errors
    /// See [`StateError`]; [`StateError::Conflict`] only if others change the value all the time.
    pub async fn put(&self, key: &Key, value: Option<Bytes>) -> Result<(), StateError> {
        let until = self.clock.now() + self.limit;
        loop {
            let version = match self.get(key).await {
                Ok(current) => current.map_or(Version::Absent, |current| current.version),
                Err(StateError::Damaged(version, _)) => version,
                Err(error) => return Err(error),
            };
            match self.swap(key, version, value.clone()).await {
                Err(StateError::Conflict) if self.clock.now() < until => self.clock.sleep(self.limit / 100).await,
                swapped => return swapped.map(drop),
            }
        }
    }
}
