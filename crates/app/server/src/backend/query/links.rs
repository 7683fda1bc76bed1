//! Short links in the bucket.

use std::time::Duration;

use api::{BackendError, MAX_LINK_BYTES};
use bucket::{Bucket, ErrorKind};

/// How long the bucket is retried while a person waits.
const DEADLINE: Duration = Duration::from_secs(5);

pub(super) async fn save(bucket: &Bucket, id: &str, target: &str) -> Result<(), BackendError> {
    match bucket.with_deadline(DEADLINE).create(&key(id), target.to_owned().into()).await {
        Err(error) if error.kind() != ErrorKind::AlreadyExists => Err(BackendError::of(error)),
        _ => Ok(()),
    }
}

pub(super) async fn load(bucket: &Bucket, id: &str) -> Result<Option<String>, BackendError> {
    match bucket.with_deadline(DEADLINE).read(&key(id), MAX_LINK_BYTES as u64).await {
        Ok(bytes) => Ok(Some(String::from_utf8_lossy(&bytes).into_owned())),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        Err(error) => Err(BackendError::of(error)),
    }
}

fn key(id: &str) -> String {
    format!("links/{id}")
}
