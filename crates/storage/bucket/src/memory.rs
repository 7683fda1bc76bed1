//! A store in memory that dates its objects by a given clock.

use std::collections::HashMap;
use std::fmt;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use futures::stream::{BoxStream, StreamExt, TryStreamExt};
use object_store::memory::InMemory;
use object_store::path::Path;
use object_store::{
    CopyOptions, GetOptions, GetResult, ListResult, MultipartUpload, ObjectMeta, ObjectStore, PutMultipartOptions,
    PutOptions, PutPayload, PutResult, Result,
};
use parking_lot::Mutex;
use stdx::Clock;

/// [`InMemory`] reads the clock of the host, which a simulated cluster would take for a wrong one.
pub(crate) struct MemoryStore {
    objects: InMemory,
    clock: Clock,
    written: Written,
}

/// When each object was written. Clones share it.
#[derive(Clone, Default)]
struct Written(Arc<Mutex<HashMap<Path, SystemTime>>>);

impl MemoryStore {
    pub(crate) fn new(clock: Clock) -> Self {
        Self { objects: InMemory::new(), clock, written: Written::default() }
    }

    fn note_write(&self, location: &Path) {
        let since_epoch = Duration::from_millis(self.clock.wall_ms().max(0).unsigned_abs());
        self.written.0.lock().insert(location.clone(), SystemTime::UNIX_EPOCH + since_epoch);
    }
}

impl Written {
    fn dated(&self, object: ObjectMeta) -> ObjectMeta {
        let written = self.0.lock().get(&object.location).copied();
        ObjectMeta { last_modified: written.map_or(object.last_modified, Into::into), ..object }
    }
}

#[async_trait::async_trait]
impl ObjectStore for MemoryStore {
    async fn put_opts(&self, location: &Path, payload: PutPayload, options: PutOptions) -> Result<PutResult> {
        self.objects.put_opts(location, payload, options).await.inspect(|_| self.note_write(location))
    }

    /// As in S3, the object gets the time at which its upload began.
    async fn put_multipart_opts(
        &self,
        location: &Path,
        options: PutMultipartOptions,
    ) -> Result<Box<dyn MultipartUpload>> {
        self.objects.put_multipart_opts(location, options).await.inspect(|_| self.note_write(location))
    }

    async fn get_opts(&self, location: &Path, options: GetOptions) -> Result<GetResult> {
        let mut found = self.objects.get_opts(location, options).await?;
        found.meta = self.written.dated(found.meta);
        Ok(found)
    }

    fn delete_stream(&self, locations: BoxStream<'static, Result<Path>>) -> BoxStream<'static, Result<Path>> {
        let written = self.written.clone();
        let forget = move |location: &Path| {
            written.0.lock().remove(location);
        };
        self.objects.delete_stream(locations).inspect_ok(forget).boxed()
    }

    fn list(&self, prefix: Option<&Path>) -> BoxStream<'static, Result<ObjectMeta>> {
        let written = self.written.clone();
        self.objects.list(prefix).map_ok(move |object| written.dated(object)).boxed()
    }

    async fn list_with_delimiter(&self, prefix: Option<&Path>) -> Result<ListResult> {
        let mut listed = self.objects.list_with_delimiter(prefix).await?;
        listed.objects = listed.objects.into_iter().map(|object| self.written.dated(object)).collect();
        Ok(listed)
    }

    async fn copy_opts(&self, from: &Path, to: &Path, options: CopyOptions) -> Result<()> {
        self.objects.copy_opts(from, to, options).await.inspect(|()| self.note_write(to))
    }
}

impl fmt::Debug for MemoryStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(&self.objects, f)
    }
}

impl fmt::Display for MemoryStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.objects, f)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicI64, Ordering};

    use stdx::{Rng, TimeSource};
    use telemetry::Registry;

    use super::*;
    use crate::{Bucket, BucketConfig};

    struct SetTime(Arc<AtomicI64>);

    impl TimeSource for SetTime {
        fn wall_ms(&self) -> i64 {
            self.0.load(Ordering::Relaxed)
        }
    }

    #[tokio::test]
    async fn objects_have_the_time_of_their_last_write() {
        let now_ms = Arc::new(AtomicI64::new(1000));
        let config = BucketConfig { part_bytes: 2, ..BucketConfig::new("memory://") };
        let clock = Clock::new(SetTime(now_ms.clone()));
        let bucket = Bucket::open(config, clock, &Rng::from_seed(1), &Registry::new()).unwrap();
        bucket.create("created", "a".into()).await.unwrap();
        bucket.create("overwritten", "a".into()).await.unwrap();

        now_ms.store(2000, Ordering::Relaxed);
        bucket.create("created", "a".into()).await.unwrap();
        bucket.overwrite("overwritten", "b".into()).await.unwrap();
        bucket.upload("uploaded", &["in parts".into()]).await.unwrap();
        let listed = bucket.list("").await.unwrap();
        assert_eq!(Vec::from_iter(listed.iter().map(|object| object.modified_ms)), [1000, 2000, 2000]);
    }
}
