//! Reads ranges of a block in a bucket.

use std::ops::Range;
use std::sync::Arc;

use block::ByteRanges;
use bytes::Bytes;
use futures::future::{BoxFuture, FutureExt, Shared, try_join_all};
use series::QueryError;
use stdx::Driven;

use crate::query_trace::inherit;
use crate::{Bucket, BucketError, PageCache};

/// Ranges with a smaller gap are read in one request, because a request costs as much as reading 64 KiB.
const GAP_BYTES: u64 = 64 << 10;
/// The largest merged request. Larger ones would be slower than several concurrent requests.
const REQUEST_BYTES: u64 = 4 << 20;

/// The file of a block, read through the caches.
///
/// Nearby ranges are read in one request, all requests of a call run concurrently, and concurrent reads of the same range share
/// one request.
#[derive(Clone, Debug)]
pub struct BlockRanges {
    bucket: Bucket,
    cache: PageCache,
    key: Arc<str>,
    offset_bytes: u64,
    size_bytes: u64,
}

impl BlockRanges {
    /// The file with this key, whose size is in the catalog.
    pub fn new(bucket: Bucket, cache: PageCache, key: &str, size_bytes: u64) -> Self {
        Self { bucket, cache, key: key.into(), offset_bytes: 0, size_bytes }
    }

    /// The block begins at this offset of the file, which is a pack.
    pub fn at(self, offset_bytes: u64) -> Self {
        Self { offset_bytes, ..self }
    }

    fn in_file(&self, range: Range<u64>) -> Range<u64> {
        range.start.saturating_add(self.offset_bytes)..range.end.saturating_add(self.offset_bytes)
    }

    async fn read_all(&self, ranges: Vec<Range<u64>>) -> Result<Vec<Bytes>, BucketError> {
        if !self.cache.keeps() && self.bucket.disk_cache.is_none() {
            return self.read_alone(ranges).await;
        }
        let mut found = Vec::with_capacity(ranges.len());
        for range in &ranges {
            found.push(self.cache.get(&self.key, range).await);
        }
        let missing = |found: &[Option<Bytes>]| -> Vec<Range<u64>> {
            ranges.iter().zip(found).filter(|(_, found)| found.is_none()).map(|(range, _)| range.clone()).collect()
        };
        if let Some(disk) = &self.bucket.disk_cache {
            let wanted = missing(&found);
            let on_disk = disk.get(&self.key, &wanted).await;
            let gaps = (0..found.len()).filter(|at| found[*at].is_none());
            for (at, bytes) in gaps.collect::<Vec<_>>().into_iter().zip(on_disk) {
                let Some(bytes) = bytes else { continue };
                found[at] = Some(self.cache.get_or_read(&self.key, &ranges[at], std::future::ready(Ok(bytes))).await?);
            }
        }
        let requests = &self.requests(missing(&found));
        try_join_all(ranges.iter().zip(found).map(|(range, found)| async move {
            if let Some(bytes) = found {
                return Ok(bytes);
            }
            let read = async {
                let bytes = Request::of(requests, range).copy(range).await?;
                if let Some(disk) = &self.bucket.disk_cache {
                    disk.put(&self.key, range, bytes.clone());
                }
                Ok(bytes)
            };
            self.cache.get_or_read(&self.key, range, read).await
        }))
        .await
    }

    /// Reads ranges without the cache.
    async fn read_alone(&self, ranges: Vec<Range<u64>>) -> Result<Vec<Bytes>, BucketError> {
        let requests = self.requests(ranges.clone());
        let requests = &requests;
        try_join_all(ranges.iter().map(|range| Request::of(requests, range).slice(range))).await
    }

    /// The merged requests for these ranges, ascending.
    fn requests(&self, mut ranges: Vec<Range<u64>>) -> Vec<Request> {
        ranges.sort_unstable_by_key(|range| (range.start, range.end));
        let mut requests: Vec<Range<u64>> = Vec::new();
        for range in ranges {
            match requests.last_mut() {
                Some(last)
                    if range.start <= last.end.saturating_add(GAP_BYTES)
                        && (range.end <= last.end || range.end - last.start <= REQUEST_BYTES) =>
                {
                    last.end = last.end.max(range.end);
                }
                _ => requests.push(range),
            }
        }
        let request = |range: Range<u64>| {
            let bucket = self.bucket.clone();
            let key = self.key.clone();
            let wanted = range.clone();
            let bytes = async move { bucket.read_range(&key, wanted).await }.boxed().shared();
            Request { range, bytes }
        };
        requests.into_iter().map(request).collect()
    }
}

/// A request for several ranges, which is sent when the first of them is polled.
struct Request {
    range: Range<u64>,
    bytes: Shared<BoxFuture<'static, Result<Bytes, BucketError>>>,
}

impl Request {
    /// The request that includes a range. `requests` must ascend.
    fn of<'a>(requests: &'a [Self], range: &Range<u64>) -> &'a Self {
        let request = requests.partition_point(|request| request.range.start <= range.start).checked_sub(1);
        &requests[request.expect("there is a request for each missing range")]
    }

    /// The bytes of a range, which share the memory of the whole request.
    async fn slice(&self, range: &Range<u64>) -> Result<Bytes, BucketError> {
        let bytes = self.bytes.clone().await?;
        let start = (range.start - self.range.start) as usize;
        Ok(bytes.slice(start..start + (range.end - range.start) as usize))
    }

    /// The bytes of a range, copied so that the cache does not keep the whole request in memory.
    async fn copy(&self, range: &Range<u64>) -> Result<Bytes, BucketError> {
        let bytes = self.slice(range).await?;
        Ok(if *range == self.range { bytes } else { Bytes::copy_from_slice(&bytes) })
    }
}

impl ByteRanges for BlockRanges {
    fn len(&self) -> u64 {
        self.size_bytes
    }

    fn read(&self, ranges: Vec<Range<u64>>) -> BoxFuture<'_, Result<Vec<Bytes>, QueryError>> {
        let ranges: Vec<_> = ranges.into_iter().map(|range| self.in_file(range)).collect();
        if let Some(bytes) = self.bucket.in_memory(&self.key, &ranges) {
            return std::future::ready(Ok(bytes)).boxed();
        }
        // A query that merges many blocks polls their reads only in turns, and an unpolled read would keep a permit of the
        // bucket.
        let source = self.clone();
        async move {
            let span = telemetry::Span::child("read from a block").with("key", &source.key);
            let reading = span.run(async move { source.read_all(ranges).await });
            Ok(Driven::new(inherit(reading)).await?)
        }
        .boxed()
    }

    fn discard(&self, range: Range<u64>) {
        let range = self.in_file(range);
        self.cache.forget(&self.key, &range);
        if let Some(disk) = &self.bucket.disk_cache {
            disk.forget(&self.key, &range);
        }
    }
}
