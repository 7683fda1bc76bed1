//! Writes objects, in one request or as a multipart upload.
//!
//! An object is created only if it does not exist, by a conditional write (`If-None-Match: *`). Some stores reject such
//! requests, as does a directory without hard links, or ignore the condition. For them, the bucket checks for the object before it
//! writes: of two concurrent writers, the later one wins. For blocks that is harmless: each upload has a file of its own, and the
//! catalog decides which one is read.

use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use futures::stream::{self, StreamExt, TryStreamExt};
use object_store::path::Path;
use object_store::{Error, MultipartUpload, ObjectStore, ObjectStoreExt, PutMode, PutMultipartOptions, PutPayload};

use crate::bucket::Timeouts;
use crate::error::Failure;
use crate::{Bucket, BucketError, ErrorKind, Operation, response};

/// How many parts of an upload are sent concurrently.
const PARTS_AT_ONCE: usize = 4;
/// How often an object may exist when it is created, and be missing when it is read, before the store counts as inconsistent.
const CONFLICTS: usize = 5;
/// How long a store may take to complete a multipart upload: "several minutes" according to the documentation of S3.
const COMPLETION_LIMIT: Duration = Duration::from_secs(300);
/// The pause between two checks whether the object exists.
const COMPLETION_PAUSE: Duration = Duration::from_secs(2);
/// The maximum number of requests to complete an upload: `object_store` retries the first one twice.
const COMPLETION_REQUESTS: u32 = 3;

impl Bucket {
    /// Makes sure that an object exists with these contents.
    ///
    /// # Errors
    /// [`ErrorKind::AlreadyExists`] if it exists with other contents, which are kept. After [`ErrorKind::Unavailable`], it may
    /// exist or not.
    pub fn create<'a>(&'a self, key: &'a str, bytes: Bytes) -> BoxFuture<'a, Result<(), BucketError>> {
        Box::pin(async move {
            for _ in 0..CONFLICTS {
                match self.put_if_absent(Operation::Create, key, std::slice::from_ref(&bytes)).await {
                    Ok(()) => return Ok(()),
                    Err(error) if error.kind() == ErrorKind::AlreadyExists => {}
                    Err(error) => return Err(error),
                }
                // An earlier attempt may have created it, if its response was lost.
                match self.has_bytes(key, &bytes).await {
                    Ok(true) => return Ok(()),
                    Ok(false) => return Err(self.error(Operation::Create, key, Failure::OtherBytes)),
                    // Another writer was creating the object, but failed.
                    Err(error) if error.kind() == ErrorKind::NotFound => {}
                    Err(error) => return Err(error),
                }
            }
            Err(self.error(Operation::Create, key, Failure::Vanished))
        })
    }

    /// Writes an object whether it exists or not. Only for an object whose earlier contents no reader needs.
    ///
    /// # Errors
    /// If the request fails.
    pub fn overwrite<'a>(&'a self, key: &'a str, bytes: Bytes) -> BoxFuture<'a, Result<(), BucketError>> {
        Box::pin(async move { self.put(Operation::Create, key, &[bytes], PutMode::Overwrite).await })
    }

    async fn has_bytes(&self, key: &str, bytes: &Bytes) -> Result<bool, BucketError> {
        Ok(self.size(key).await? == bytes.len() as u64 && self.read(key, bytes.len() as u64).await? == bytes)
    }

    /// Writes an object in one request, unless it exists.
    async fn put_if_absent(&self, operation: Operation, key: &str, parts: &[Bytes]) -> Result<(), BucketError> {
        let mut refused = None;
        if self.core.unconditional.get().is_none() {
            match self.put(operation, key, parts, PutMode::Create).await {
                Err(error) if error.is_rejected_by_store() => refused = Some(error),
                put => return put,
            }
        }
        // The store may have rejected the condition, or the write itself.
        match self.size(key).await {
            Ok(_) => return Err(self.error(operation, key, Failure::Exists)),
            Err(error) if error.kind() == ErrorKind::NotFound => {}
            Err(error) => return Err(refused.unwrap_or(error)),
        }
        match (self.put(operation, key, parts, PutMode::Overwrite).await, refused) {
            (Ok(()), Some(refused)) => {
                tracing::info!(error = %refused, "the store has no conditional writes; checking for objects first");
                // Another write may have found that already.
                let _ = self.core.unconditional.set(refused.cause());
                Ok(())
            }
            (Err(_), Some(refused)) => Err(refused),
            (put, None) => put,
        }
    }

    /// Writes an object in one request.
    pub(crate) async fn put(
        &self,
        operation: Operation,
        key: &str,
        parts: &[Bytes],
        mode: PutMode,
    ) -> Result<(), BucketError> {
        let put = |path: Path, _| {
            let payload: PutPayload = parts.iter().cloned().collect();
            let mode = mode.clone();
            async move {
                self.store.put_opts(&path, payload, mode.into()).await?;
                Ok(())
            }
        };
        self.run(operation, key, self.timeouts(), put).await?;
        self.core.metrics.written(parts.iter().map(Bytes::len).sum());
        Ok(())
    }

    /// Makes sure that an object exists with the total size of these parts. If it does not exist, it is created with their
    /// contents.
    ///
    /// The key must contain a hash of the contents: not all stores support conditional multipart uploads, so of two concurrent
    /// uploads the later one may overwrite the earlier one, with the same contents. Objects up to the size of a part are
    /// created in one conditional request. Partial objects are never visible.
    ///
    /// # Errors
    /// [`ErrorKind::Corrupt`] if there is an object with this key but another size.
    pub fn upload<'a>(&'a self, key: &'a str, parts: &'a [Bytes]) -> BoxFuture<'a, Result<(), BucketError>> {
        Box::pin(async move {
            let expected = parts.iter().map(|part| part.len() as u64).sum();
            for _ in 0..CONFLICTS {
                match self.size(key).await {
                    Ok(found) if found == expected => return Ok(()),
                    Ok(found) => return Err(self.error(Operation::Upload, key, Failure::Size { found, expected })),
                    Err(error) if error.kind() == ErrorKind::NotFound => {}
                    Err(error) => return Err(error),
                }
                if expected > self.core.config.part_bytes as u64 {
                    self.upload_parts(key, parts, expected).await?;
                    continue;
                }
                match self.put_if_absent(Operation::Upload, key, parts).await {
                    Err(error) if error.kind() == ErrorKind::AlreadyExists => {}
                    put => put?,
                }
            }
            Err(self.error(Operation::Upload, key, Failure::Vanished))
        })
    }

    pub(crate) async fn upload_parts(&self, key: &str, parts: &[Bytes], length: u64) -> Result<(), BucketError> {
        let part_bytes = self.core.config.part_bytes;
        let rounds = u32::try_from(length.div_ceil((part_bytes * PARTS_AT_ONCE) as u64)).unwrap_or(u32::MAX);
        let Timeouts { attempt, total } = self.timeouts();
        let timeouts = Timeouts {
            attempt: attempt.saturating_mul(rounds.saturating_add(COMPLETION_REQUESTS)) + COMPLETION_LIMIT,
            total: total.saturating_mul(rounds),
        };
        let upload = |path: Path, _| async move {
            // An earlier attempt may have been completed in the meantime.
            if self.store.head(&path).await.is_ok_and(|object| object.size == length) {
                return Ok(());
            }
            let mut upload = self.store.put_multipart_opts(&path, PutMultipartOptions::default()).await?;
            let sent = match send_parts(&mut *upload, regroup(parts, part_bytes)).await {
                Ok(()) => match upload.complete().await {
                    Ok(_) => return Ok(()),
                    Err(error) => self.wait_for_completion(&path, length, &error).await,
                },
                Err(error) => Err(error.into()),
            };
            if sent.is_err() {
                // If this fails, the lifecycle rules of the store remove the parts.
                let _ = upload.abort().await;
            }
            sent
        };
        self.run(Operation::Upload, key, timeouts, upload).await?;
        self.core.metrics.written(length as usize);
        Ok(())
    }

    /// Waits for the object of an upload whose completion was not confirmed.
    ///
    /// The request can time out while the store is still completing the upload. A retry then returns `NoSuchUpload` although
    /// the object exists, or will exist.
    async fn wait_for_completion(&self, path: &Path, length: u64, error: &Error) -> Result<(), Failure> {
        let may_go_on = matches!(error, Error::NotFound { .. }) || response::is_lost(error);
        let clock = &self.core.clock;
        let end = clock.now() + COMPLETION_LIMIT;
        loop {
            match self.store.head(path).await {
                Ok(object) if object.size == length => return Ok(()),
                Err(Error::NotFound { .. }) if may_go_on && clock.now() < end => {}
                _ => return Err(Failure::Incomplete(response::error_message(error))),
            }
            clock.sleep(COMPLETION_PAUSE).await;
        }
    }
}

async fn send_parts(upload: &mut dyn MultipartUpload, parts: Vec<PutPayload>) -> Result<(), object_store::Error> {
    let parts: Vec<_> = parts.into_iter().map(|part| upload.put_part(part)).collect();
    stream::iter(parts).buffer_unordered(PARTS_AT_ONCE).try_collect::<Vec<()>>().await?;
    Ok(())
}

/// Regroups the bytes into parts of equal size, except for the last one. Nothing is copied.
fn regroup(parts: &[Bytes], part_bytes: usize) -> Vec<PutPayload> {
    let mut regrouped = Vec::new();
    let mut group = Vec::new();
    let mut room = part_bytes;
    for part in parts {
        let mut part = part.clone();
        while !part.is_empty() {
            let piece = part.split_to(room.min(part.len()));
            room -= piece.len();
            group.push(piece);
            if room == 0 {
                regrouped.push(group.drain(..).collect());
                room = part_bytes;
            }
        }
    }
    if !group.is_empty() {
        regrouped.push(group.into_iter().collect());
    }
    regrouped
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parts_are_of_equal_size() {
        let parts = [Bytes::from_static(b"abcd"), Bytes::new(), Bytes::from_static(b"e"), Bytes::from_static(b"fgh")];
        let texts = |size| -> Vec<String> {
            let payloads = regroup(&parts, size).into_iter();
            payloads.map(|payload| String::from_utf8(Bytes::from(payload).to_vec()).expect("letters")).collect()
        };
        assert_eq!(texts(3), ["abc", "def", "gh"]);
        assert_eq!(texts(4), ["abcd", "efgh"]);
        assert_eq!(texts(9), ["abcdefgh"]);
    }
}
