//! A cache for the pages of blocks on a local disk, which outlives the process.

use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Weak};
use std::{fs, io};

use bytes::Bytes;
use moka::policy::EvictionPolicy;
use moka::sync::Cache;
use simd::xxhash::xxh3_128;
use stdx::{CpuPool, Tasks};
use telemetry::{Counter, Gauge, Registry};
use tokio::sync::mpsc;

/// The room of a file is counted in whole blocks of a file system.
const BLOCK_BYTES: u64 = 4096;
/// How many pages wait to be written. Further ones are not cached, so that a slow disk delays no query.
const WAITING_PAGES: usize = 1024;
const ENDING: &str = ".page";

/// The least recently used pages are removed first. Clones share the cache.
///
/// Each page is a file, named by a hash of its key and range. Keys have the hash of their object, so entries never become stale. Files
/// are not synced: readers check each page, and discard a damaged one.
#[derive(Clone)]
pub struct DiskCache {
    shared: Arc<Shared>,
    writes: mpsc::Sender<(u128, Bytes)>,
}

struct Shared {
    folder: PathBuf,
    /// The room that the file of each page takes.
    pages: Cache<u128, u32>,
    pool: CpuPool,
    hits: Counter,
    misses: Counter,
    failures: Counter,
    bytes: Gauge,
}

impl DiskCache {
    /// Opens the cache in a folder, with the pages that it has from earlier processes. `pool` reads and writes the files.
    ///
    /// # Errors
    /// If the folder can't be created or listed.
    pub fn open(
        folder: &Path,
        limit_bytes: u64,
        pool: CpuPool,
        registry: &Registry,
        tasks: &Tasks,
    ) -> io::Result<Self> {
        fs::create_dir_all(folder)?;
        let mut found = Vec::new();
        for entry in fs::read_dir(folder)? {
            let entry = entry?;
            let id =
                entry.file_name().to_str().and_then(|name| u128::from_str_radix(name.strip_suffix(ENDING)?, 16).ok());
            let metadata = entry.metadata()?;
            found.extend(id.map(|id| (metadata.modified().ok(), id, metadata.len())));
        }
        found.sort_unstable();
        let counter = |name, help| registry.register(name, help, Counter::default());
        let shared = Arc::new_cyclic(|shared| Shared {
            folder: folder.to_owned(),
            pages: index(limit_bytes, shared.clone()),
            pool,
            hits: counter("bucket_disk_cache_hits", "Reads of pages that were in the cache on disk."),
            misses: counter("bucket_disk_cache_misses", "Reads of pages that were not in the cache on disk."),
            failures: counter(
                "bucket_disk_cache_failures",
                "Files of the cache on disk that could not be read, written or removed.",
            ),
            bytes: registry.register(
                "bucket_disk_cache_bytes",
                "Size of the cache on disk in bytes.",
                Gauge::default(),
            ),
        });
        found.into_iter().for_each(|(_, id, length)| shared.admit(id, length));

        let (writes, mut waiting) = mpsc::channel(WAITING_PAGES);
        let writer = shared.clone();
        tasks.spawn_until_stopped("disk-cache", async move {
            let mut pages = Vec::new();
            while waiting.recv_many(&mut pages, WAITING_PAGES).await > 0 {
                let shared = writer.clone();
                let pages = std::mem::take(&mut pages);
                writer
                    .pool
                    .run(move || pages.into_iter().for_each(|(id, bytes): (u128, Bytes)| shared.write(id, &bytes)))
                    .await;
            }
        });
        Ok(Self { shared, writes })
    }

    /// Removes all pages, unless the folder has been cleared for this `epoch` before. Pages may have samples that were deleted since.
    pub async fn clear_for(&self, epoch: u64) {
        let shared = self.shared.clone();
        self.shared.pool.run(move || shared.clear_for(epoch).unwrap_or_else(|error| shared.note_failure(&error))).await;
    }

    /// The bytes of those ranges of an object that are cached.
    pub(crate) async fn get(&self, key: &str, ranges: &[Range<u64>]) -> Vec<Option<Bytes>> {
        let cached = |range: &Range<u64>| {
            let id = id_of(key, range);
            self.shared.pages.get(&id).map(|_| (id, range.end - range.start))
        };
        let wanted: Vec<_> = ranges.iter().map(cached).collect();
        let shared = self.shared.clone();
        let is_short = wanted.iter().all(Option::is_none);
        let read =
            move || wanted.into_iter().map(|page| page.and_then(|(id, length)| shared.read(id, length))).collect();
        let found: Vec<Option<Bytes>> = self.shared.pool.run_unless(is_short, read).await;
        let hits = found.iter().flatten().count();
        self.shared.hits.inc_by(hits as u64);
        self.shared.misses.inc_by((found.len() - hits) as u64);
        found
    }

    /// Caches a range in the background, unless too many wait.
    pub(crate) fn put(&self, key: &str, range: &Range<u64>, bytes: Bytes) {
        drop(self.writes.try_send((id_of(key, range), bytes)));
    }

    /// Makes the next read of a range go to the bucket, which then replaces its file.
    pub(crate) fn forget(&self, key: &str, range: &Range<u64>) {
        self.shared.pages.invalidate(&id_of(key, range));
    }
}

/// An index of pages that removes the files of those that it evicts.
fn index(limit_bytes: u64, shared: Weak<Shared>) -> Cache<u128, u32> {
    Cache::<u128, u32>::builder()
        // With a capacity of 0, `moka` ignores entries instead of evicting them.
        .max_capacity(limit_bytes.max(1))
        .weigher(|_, room| *room)
        .eviction_policy(EvictionPolicy::lru())
        .eviction_listener(move |id, _, cause| {
            if cause.was_evicted()
                && let Some(shared) = shared.upgrade()
            {
                fs::remove_file(shared.path(*id)).unwrap_or_else(|error| shared.note_failure(&error));
            }
        })
        .build()
}

fn id_of(key: &str, range: &Range<u64>) -> u128 {
    xxh3_128(&[key.as_bytes(), &range.start.to_le_bytes(), &range.end.to_le_bytes()].concat())
}

impl Shared {
    fn path(&self, id: u128) -> PathBuf {
        self.folder.join(format!("{id:032x}{ENDING}"))
    }

    fn read(&self, id: u128, length: u64) -> Option<Bytes> {
        match fs::read(self.path(id)) {
            // A crash may have left it short, or it is being written again.
            Ok(bytes) => (bytes.len() as u64 == length).then(|| bytes.into()),
            Err(error) => {
                self.note_failure(&error);
                None
            }
        }
    }

    fn write(&self, id: u128, bytes: &[u8]) {
        let written = fs::write(self.path(id), bytes).or_else(|error| match error.kind() {
            // The folder may be deleted at any time.
            io::ErrorKind::NotFound => fs::create_dir_all(&self.folder).and_then(|()| fs::write(self.path(id), bytes)),
            _ => Err(error),
        });
        // A part of a file takes room too, and is removed like any other.
        self.admit(id, bytes.len() as u64);
        written.unwrap_or_else(|error| self.note_failure(&error));
    }

    /// Counts the file of a page, and removes others until the cache is within its limit.
    fn admit(&self, id: u128, length: u64) {
        self.pages.insert(id, u32::try_from(length.next_multiple_of(BLOCK_BYTES)).unwrap_or(u32::MAX));
        self.settle();
    }

    /// Applies pending evictions in this thread, so that they are not left to a query, and reports the size.
    fn settle(&self) {
        self.pages.run_pending_tasks();
        self.bytes.set(self.pages.weighted_size().cast_signed());
    }

    fn clear_for(&self, epoch: u64) -> io::Result<()> {
        let marker = self.folder.join("epoch");
        let text = epoch.to_string();
        if fs::read_to_string(&marker).is_ok_and(|known| known == text) {
            return Ok(());
        }
        self.pages.iter().for_each(|(id, _)| self.pages.invalidate(&*id));
        self.settle();
        for entry in fs::read_dir(&self.folder)? {
            let path = entry?.path();
            if path.to_string_lossy().ends_with(ENDING) {
                fs::remove_file(path).unwrap_or_else(|error| self.note_failure(&error));
            }
        }
        fs::write(marker, text)
    }

    fn note_failure(&self, error: &io::Error) {
        // A page may be removed while it is read.
        if error.kind() != io::ErrorKind::NotFound && self.failures.inc().is_multiple_of(10_000) {
            tracing::warn!(folder = %self.folder.display(), %error, "the cache on disk fails; pages are read from the bucket");
        }
    }
}

#[cfg(test)]
mod tests {
    use block::ByteRanges;
    use stdx::{Clock, Rng};

    use super::*;
    use crate::{BlockRanges, Bucket, BucketConfig, PageCache};

    #[tokio::test]
    async fn pages_outlive_the_process_within_the_limit() {
        let folder = tempfile::tempdir().unwrap();
        let tasks = Tasks::new();
        let bucket =
            Bucket::open(BucketConfig::new("memory://"), Clock::system(), &Rng::from_seed(1), &Registry::new())
                .unwrap();
        let start = || {
            let cache =
                DiskCache::open(folder.path(), 2 * BLOCK_BYTES, CpuPool::inline(), &Registry::new(), &tasks).unwrap();
            BlockRanges::new(bucket.with_disk_cache(cache), PageCache::without_metrics(0), "a", 4)
        };
        let read = async |ranges: &BlockRanges, at: u64| {
            ranges.read(vec![at..at + 1; 1]).await.map(|mut bytes| bytes.remove(0))
        };
        let file = |at: u64| folder.path().join(format!("{:032x}{ENDING}", id_of("a", &(at..at + 1))));
        bucket.create("a", "wxyz".into()).await.unwrap();
        let first = start();
        for at in [0, 1, 0, 2] {
            read(&first, at).await.unwrap();
            while !file(at).try_exists().unwrap() {
                tokio::task::yield_now().await;
            }
        }
        bucket.delete("a").await.unwrap();

        let second = start();
        assert_eq!([read(&second, 0).await.unwrap(), read(&second, 2).await.unwrap()], ["w", "y"]);
        assert!(read(&second, 1).await.is_err() && !file(1).try_exists().unwrap(), "it was used least recently");
        fs::write(file(0), "").unwrap();
        second.discard(2..3);
        assert!(
            read(&second, 0).await.is_err() && read(&second, 2).await.is_err(),
            "damaged pages are read from the bucket"
        );

        fs::remove_dir_all(folder.path()).unwrap();
        bucket.create("a", "wxyz".into()).await.unwrap();
        assert_eq!(read(&second, 0).await.unwrap(), "w");
        while !file(0).try_exists().unwrap() {
            tokio::task::yield_now().await;
        }
    }
}
