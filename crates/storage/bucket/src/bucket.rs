//! A bucket, and the operations on its objects.

use std::fmt;
use std::future::Future;
use std::ops::Range;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use futures::StreamExt;
use futures::future::BoxFuture;
use object_store::path::Path;
use object_store::{ObjectStore, ObjectStoreExt};
use parking_lot::Mutex;
use stdx::{Backoff, Classified, Clock, Rng};
use telemetry::Registry;
use tokio::sync::Semaphore;

use crate::error::Failure;
use crate::folder::Folder;
use crate::metrics::Metrics;
use crate::outage::Breaker;
use crate::{BucketConfig, BucketError, DiskCache, Fault, Faults, Operation, WriteGuard, store};

const SHORTEST_PAUSE: Duration = Duration::from_millis(100);
const LONGEST_PAUSE: Duration = Duration::from_secs(10);
/// How long a refused certificate is retried: one server behind an address may have a wrong one, or be about to get its new one.
/// It is shorter than the deadline, because a wrong setting is the more frequent cause.
const CERTIFICATE_LIMIT: Duration = Duration::from_secs(30);
/// The timeout of an attempt that has timeouts of its own.
pub(crate) const NO_TIMEOUT: Duration = Duration::from_secs(365 * 24 * 3600);
/// A store that has listed this many objects in the order of their keys is taken to list all in that order.
const ORDERED_OBJECTS: usize = 100;
/// How many attempts of an operation may be slow before their time counts. Each gives the next one four times as long.
const SLOW_ATTEMPTS: u32 = 3;

/// A directory of an object store. Clones share it, and its limits.
///
/// Keys are paths below the directory, `a/b/c`, without empty parts. Operations are retried until their deadline, if a retry
/// can help. All operations are idempotent, so the caller may repeat them, too.
#[derive(Clone)]
pub struct Bucket {
    pub(crate) store: Arc<dyn ObjectStore>,
    pub(crate) core: Arc<Core>,
    /// The time after which operations are not retried.
    deadline: Duration,
    faults: Option<Arc<dyn Faults>>,
    breaker: Option<Arc<Breaker>>,
    pub(crate) disk_cache: Option<DiskCache>,
    pub(crate) guard: Option<Arc<dyn WriteGuard>>,
}

pub(crate) struct Core {
    url: Arc<str>,
    pub(crate) config: BucketConfig,
    pub(crate) clock: Clock,
    rng: Rng,
    pub(crate) metrics: Metrics,
    permits: Semaphore,
    folder: Option<Folder>,
    /// Why conditional writes can't be used, if the store was found not to support them: see `write.rs`.
    pub(crate) unconditional: OnceLock<String>,
}

/// The timeouts of an operation.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Timeouts {
    /// The timeout of one attempt.
    pub(crate) attempt: Duration,
    /// The time after which there are no retries.
    pub(crate) total: Duration,
}

/// A listed object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Listed {
    /// Its key.
    pub key: String,
    /// Its size.
    pub size_bytes: u64,
    /// When it was written, in ms, by the clock of the store.
    pub modified_ms: i64,
}

impl Bucket {
    /// Opens a bucket. A local directory is created; remote stores are not contacted yet.
    ///
    /// # Errors
    /// [`ErrorKind::Rejected`](crate::ErrorKind::Rejected) if the kind of store is not supported, or a setting is invalid.
    pub fn open(config: BucketConfig, clock: Clock, rng: &Rng, registry: &Registry) -> Result<Self, BucketError> {
        let url: Arc<str> = config.url.as_str().into();
        let (store, folder) =
            store::open(&config, &clock).map_err(|failure| BucketError::new(&url, Operation::Open, "", failure))?;
        let metrics = Metrics::register(registry);
        let permits = Semaphore::new(config.concurrency.max(1));
        let deadline = config.deadline;
        let unconditional = OnceLock::new();
        let core = Core { url, config, clock, rng: rng.fork(), metrics, permits, folder, unconditional };
        let core = Arc::new(core);
        Ok(Self { store, core, deadline, faults: None, breaker: None, disk_cache: None, guard: None })
    }

    /// The same bucket, with injected faults.
    pub fn with_faults(&self, faults: Arc<dyn Faults>) -> Self {
        Self { faults: Some(faults), ..self.clone() }
    }

    /// The same bucket, whose [`BlockRanges`](crate::BlockRanges) are also cached on disk.
    pub fn with_disk_cache(&self, cache: DiskCache) -> Self {
        Self { disk_cache: Some(cache), ..self.clone() }
    }

    /// The same bucket, with another deadline for retries.
    pub fn with_deadline(&self, deadline: Duration) -> Self {
        Self { deadline, ..self.clone() }
    }

    /// The same bucket, whose reads fail within a moment once the store has answered none for five seconds, until it answers again.
    /// Clones of the result share that knowledge.
    pub fn with_breaker(&self) -> Self {
        Self { breaker: Some(Arc::default()), ..self.clone() }
    }

    pub(crate) fn without_breaker(&self) -> Self {
        Self { breaker: None, ..self.clone() }
    }

    /// The URL of the bucket.
    pub fn url(&self) -> &str {
        &self.core.url
    }

    /// The endpoint of its store, unless that is local or the default of its provider.
    pub fn endpoint(&self) -> Option<String> {
        store::endpoint_of(&self.core.config)
    }

    /// The settings with which another machine finds this bucket, without credentials: see [`BucketConfig::located`].
    pub fn location(&self) -> std::collections::BTreeMap<String, String> {
        store::location_of(&self.core.config)
    }

    /// Whether it is a local directory.
    pub fn is_folder(&self) -> bool {
        self.core.folder.is_some()
    }

    /// Reads an object of at most `limit_bytes` bytes.
    ///
    /// # Errors
    /// [`ErrorKind::NotFound`](crate::ErrorKind::NotFound); [`ErrorKind::Rejected`](crate::ErrorKind::Rejected) if it is longer.
    pub fn read<'a>(&'a self, key: &'a str, limit_bytes: u64) -> BoxFuture<'a, Result<Bytes, BucketError>> {
        Box::pin(async move {
            let read = |path: Path, fault: Fault| async move {
                let object = self.store.get(&path).await?;
                let expected = object.meta.size;
                if expected > limit_bytes {
                    return Err(Failure::TooLarge { found: expected, limit: limit_bytes });
                }
                whole(fault.apply(object.bytes().await?), expected)
            };
            let bytes = self.run_read(key, read).await?;
            self.core.metrics.read(bytes.len());
            Ok(bytes)
        })
    }

    /// Reads a range of an object, which must be within it.
    ///
    /// # Errors
    /// [`ErrorKind::NotFound`](crate::ErrorKind::NotFound); [`ErrorKind::Unavailable`](crate::ErrorKind::Unavailable) if the object is too short.
    pub fn read_range<'a>(&'a self, key: &'a str, range: Range<u64>) -> BoxFuture<'a, Result<Bytes, BucketError>> {
        Box::pin(async move {
            let length = range.end.saturating_sub(range.start);
            if length == 0 {
                return Ok(Bytes::new());
            }
            let read = |path: Path, fault: Fault| {
                let range = range.clone();
                async move { whole(fault.apply(self.store.get_range(&path, range).await?), length) }
            };
            let bytes = self.run_read(key, read).await?;
            self.core.metrics.read(bytes.len());
            Ok(bytes)
        })
    }

    /// The bytes of some ranges of an object, if it is a local file whose pages are in the page cache. Does not block.
    pub(crate) fn in_memory(&self, key: &str, ranges: &[Range<u64>]) -> Option<Vec<Bytes>> {
        let folder = self.core.folder.as_ref().filter(|_| self.faults.is_none())?;
        let found = folder.in_memory(&Path::parse(key).ok()?, ranges)?;
        found.iter().for_each(|bytes| self.core.metrics.read(bytes.len()));
        Some(found)
    }

    /// The size of an object.
    ///
    /// # Errors
    /// [`ErrorKind::NotFound`](crate::ErrorKind::NotFound).
    pub fn size<'a>(&'a self, key: &'a str) -> BoxFuture<'a, Result<u64, BucketError>> {
        Box::pin(async move {
            let head = |path: Path, _| async move { Ok(self.store.head(&path).await?.size) };
            self.run(Operation::Head, key, self.timeouts(), head).await
        })
    }

    /// All objects below a directory, recursively, in order of their keys; none if it does not exist. Empty: all objects.
    ///
    /// Needs one request per about 1,000 objects, and memory for the whole list. Timeouts apply to each of these requests.
    ///
    /// # Errors
    /// If the request fails.
    pub fn list<'a>(&'a self, folder: &'a str) -> BoxFuture<'a, Result<Vec<Listed>, BucketError>> {
        Box::pin(async move {
            let listed = Mutex::new(Vec::new());
            let timeouts = Timeouts { attempt: NO_TIMEOUT, ..self.timeouts() };
            loop {
                let before = listed.lock().len();
                match self.run(Operation::List, folder, timeouts, |path, _| self.list_on(path, &listed)).await {
                    Ok(()) => break,
                    // A listing that advances is continued, however long it takes.
                    Err(error) if error.is_retryable() && self.continues_after(&listed).0 > before => {}
                    Err(error) => return Err(error),
                }
            }
            let mut listed = listed.into_inner();
            listed.sort_unstable_by(|a, b| a.key.cmp(&b.key));
            Ok(listed)
        })
    }

    /// The names of the directories in a directory. Those of a local one may be empty.
    ///
    /// # Errors
    /// If the request fails.
    pub async fn folders(&self, folder: &str) -> Result<Vec<String>, BucketError> {
        let list = |path: Path, _| async move { Ok(self.store.list_with_delimiter(Some(&path)).await?) };
        let listed = self.run(Operation::List, folder, self.timeouts(), list).await?;
        Ok(listed.common_prefixes.iter().filter_map(|path| path.filename().map(str::to_owned)).collect())
    }

    /// Lists the objects after the `listed` ones.
    async fn list_on(&self, folder: Path, listed: &Mutex<Vec<Listed>>) -> Result<(), Failure> {
        let folder = (!folder.as_ref().is_empty()).then_some(&folder);
        let (_, last) = self.continues_after(listed);
        let mut objects =
            last.map_or_else(|| self.store.list(folder), |last| self.store.list_with_offset(folder, &last));
        let limit = self.core.config.attempt_timeout;
        loop {
            match self.core.clock.timeout(limit, objects.next()).await {
                Some(Some(Ok(object))) => listed.lock().push(Listed {
                    key: object.location.to_string(),
                    size_bytes: object.size,
                    modified_ms: object.last_modified.timestamp_millis(),
                }),
                Some(None) => return Ok(()),
                Some(Some(Err(error))) => return Err(error.into()),
                None => return Err(Failure::TimedOut(limit)),
            }
        }
    }

    /// The number of listed objects that a listing can continue after, and the last of them. Others are dropped: local directories
    /// and some stores list in no order, so their listings begin again.
    fn continues_after(&self, listed: &Mutex<Vec<Listed>>) -> (usize, Option<Path>) {
        let mut listed = listed.lock();
        let is_ordered =
            !self.is_folder() && listed.len() >= ORDERED_OBJECTS && listed.is_sorted_by(|a, b| a.key < b.key);
        let last = listed.last().filter(|_| is_ordered).and_then(|last| Path::parse(&last.key).ok());
        if last.is_none() {
            listed.clear();
        }
        (listed.len(), last)
    }

    /// Deletes an object. Succeeds if it does not exist.
    ///
    /// # Errors
    /// If the request fails.
    pub fn delete<'a>(&'a self, key: &'a str) -> BoxFuture<'a, Result<(), BucketError>> {
        Box::pin(async move {
            let delete = |path: Path, _| async move {
                match self.store.delete(&path).await {
                    Ok(()) | Err(object_store::Error::NotFound { .. }) => Ok(()),
                    Err(error) => Err(error.into()),
                }
            };
            self.run(Operation::Delete, key, self.timeouts(), delete).await
        })
    }

    pub(crate) fn error(&self, operation: Operation, key: &str, failure: Failure) -> BucketError {
        BucketError::new(&self.core.url, operation, key, failure)
    }

    /// The timeouts of most operations.
    pub(crate) fn timeouts(&self) -> Timeouts {
        Timeouts { attempt: self.core.config.attempt_timeout, total: self.deadline }
    }

    /// Retries a read like [`Self::run`], unless the circuit breaker ends it.
    async fn run_read<F>(&self, key: &str, attempt: impl Fn(Path, Fault) -> F) -> Result<Bytes, BucketError>
    where
        F: Future<Output = Result<Bytes, Failure>>,
    {
        let read = self.run(Operation::Read, key, self.timeouts(), attempt);
        match &self.breaker {
            Some(breaker) => breaker.run(self, key, read).await,
            None => read.await,
        }
    }

    /// Makes one attempt to read a key that no object has. It does not queue behind other operations, which may all hang.
    pub(crate) async fn read_absent_key(&self, limit: Duration) -> Result<Bytes, BucketError> {
        let key = crate::keys::ABSENT;
        let read = |_| async {
            let path = Path::parse(key).map_err(object_store::Error::from)?;
            Ok(self.store.get_range(&path, 0..1).await?)
        };
        let tried = self.core.clock.timeout(limit, self.attempt(Operation::Read, key, limit, read)).await;
        let result = tried.unwrap_or(Err(Failure::TimedOut(limit)));
        result.map_err(|failure| self.error(Operation::Read, key, failure)).inspect_err(|error| {
            // "Not found" is the expected answer, and so is "denied" without the right to list.
            if error.is_retryable() {
                self.core.metrics.failed(Operation::Read, error.kind());
            }
        })
    }

    /// Retries an operation until it succeeds, fails permanently, or reaches its deadline.
    pub(crate) async fn run<T, F>(
        &self,
        operation: Operation,
        key: &str,
        timeouts: Timeouts,
        attempt: impl Fn(Path, Fault) -> F,
    ) -> Result<T, BucketError>
    where
        F: Future<Output = Result<T, Failure>>,
    {
        let Core { clock, rng, metrics, permits, .. } = &*self.core;
        let path = Path::parse(key).map_err(|error| self.error(operation, key, Failure::Store(error.into())))?;
        if path.as_ref() != key || key.is_empty() && operation != Operation::List {
            return Err(self.error(operation, key, Failure::Key));
        }
        let _span = telemetry::Span::child(format_args!("bucket {operation:?}")).with("key", key);
        let mut too_late = clock.now() + timeouts.total;
        let mut backoff = Backoff::new(SHORTEST_PAUSE, LONGEST_PAUSE, rng.fork());
        let mut refused_since = None;
        let mut slow_attempts = 0;
        loop {
            self.check_guard(operation, key).await?;
            // The wait for a permit is no fault of the store, so it counts for no timeout.
            let queued = clock.now();
            let permit = permits.acquire().await.expect("the semaphore is never closed");
            let started = clock.now();
            too_late += started - queued;
            let tried = self.attempt(operation, key, timeouts.attempt, |fault| attempt(path.clone(), fault)).await;
            drop(permit);
            // Neither does the time of a slow transfer, or that would never be repeated.
            let transfer = (clock.now() - started).saturating_sub(self.core.config.attempt_timeout);
            if self.core.config.is_remote() && slow_attempts < SLOW_ATTEMPTS && !transfer.is_zero() {
                slow_attempts += 1;
                too_late += transfer;
            }
            metrics.tried(operation, clock.now() - started);
            let failure = match tried {
                Ok(answer) => return Ok(answer),
                Err(failure) => failure,
            };
            let pause = backoff.next_pause();
            let error = self.error(operation, key, failure);
            metrics.failed(operation, error.kind());
            let may_pass = match error.is_refused_certificate() {
                true => clock.now() + pause < *refused_since.get_or_insert(started) + CERTIFICATE_LIMIT,
                false => error.is_retryable() && !error.is_full(),
            };
            if !may_pass || clock.now() + pause >= too_late {
                return Err(error);
            }
            clock.sleep(pause).await;
        }
    }

    async fn attempt<T, F>(
        &self,
        operation: Operation,
        key: &str,
        limit: Duration,
        attempt: impl FnOnce(Fault) -> F,
    ) -> Result<T, Failure>
    where
        F: Future<Output = Result<T, Failure>>,
    {
        let fault = self.faults.as_ref().map_or(Fault::None, |faults| faults.next(operation, key));
        let work = async {
            match fault {
                Fault::Slow(delay) => self.core.clock.sleep(delay).await,
                Fault::Refused => return Err(Failure::Injected("refused")),
                Fault::Denied => {
                    let source = "injected fault".into();
                    return Err(object_store::Error::PermissionDenied { path: key.to_owned(), source }.into());
                }
                Fault::Full => {
                    let source = std::io::Error::from(std::io::ErrorKind::StorageFull).into();
                    return Err(object_store::Error::Generic { store: "injected fault", source }.into());
                }
                _ => {}
            }
            let answer = attempt(fault).await?;
            if fault == Fault::LostReply { Err(Failure::Injected("the reply is lost")) } else { Ok(answer) }
        };
        // Each request to a remote store ends by itself when it makes no progress.
        let limit = if self.core.config.is_remote() && fault == Fault::None { NO_TIMEOUT } else { limit };
        self.core.clock.timeout(limit, work).await.unwrap_or(Err(Failure::TimedOut(limit)))
    }
}

impl fmt::Debug for Bucket {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Bucket({})", self.core.url)
    }
}

/// The bytes of a response, if their number is as expected.
fn whole(bytes: Bytes, expected: u64) -> Result<Bytes, Failure> {
    let found = bytes.len() as u64;
    if found == expected { Ok(bytes) } else { Err(Failure::Short { found, expected }) }
}
