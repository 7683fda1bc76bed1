//! The rules of a ring in the bucket, for rulers that start while the ring can't be reached.

use std::time::Duration;

use bucket::{Bucket, BucketError, ErrorKind};
use model::{RingName, TenantId};

use super::RingRules;

/// The maximum size of the rules of a ring: that of a page which passes a gateway.
const MAX_BYTES: u64 = 64 << 20;
/// How long the bucket is retried. Changes of rules wait for it.
const DEADLINE: Duration = Duration::from_secs(5);

pub(super) struct Store {
    bucket: Bucket,
    folder: String,
}

impl Store {
    pub(super) fn new(bucket: &Bucket, cluster: u128, tenant: &TenantId, ring: &RingName) -> Self {
        Self {
            bucket: bucket.with_deadline(DEADLINE),
            folder: format!("ring-rules/{cluster:032x}/{tenant}/ring-{ring}"),
        }
    }

    pub(super) async fn load(&self) -> Result<RingRules, String> {
        let fail = |error: BucketError| stdx::error_chain(&error);
        let Some(newest) = self.bucket.list(&self.folder).await.map_err(fail)?.pop() else {
            return Ok(RingRules::default());
        };
        let bytes = self.bucket.read(&newest.key, MAX_BYTES).await.map_err(fail)?;
        serde_json::from_slice(&bytes).map_err(|error| format!("{}: {error}", newest.key))
    }

    /// Replaces the rules. A ring without objects has nothing in the bucket.
    pub(super) async fn save(&self, rules: &RingRules) -> Result<(), BucketError> {
        let before = self.bucket.list(&self.folder).await?;
        if !rules.files.is_empty() {
            let last: Option<u64> = before.last().and_then(|newest| newest.key.rsplit('/').next()?.parse().ok());
            let key = format!("{}/{:020}", self.folder, last.unwrap_or(0) + 1);
            match self.bucket.create(&key, rules.to_json().into()).await {
                // Another ruler has fetched them at the same time.
                Err(error) if error.kind() == ErrorKind::AlreadyExists => {}
                created => created?,
            }
        }
        for old in before {
            self.bucket.delete(&old.key).await?;
        }
        Ok(())
    }
}
