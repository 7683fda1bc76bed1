//! Lets a bucket be changed only while something else allows it.

use std::sync::Arc;

use futures::future::BoxFuture;

use crate::error::Failure;
use crate::{Bucket, BucketError, Operation};

/// Decides whether objects may be written or deleted.
pub trait WriteGuard: Send + Sync {
    /// Is called before each attempt of such a request.
    fn check(&self) -> BoxFuture<'_, Result<(), Denial>>;
}

/// Why a [`WriteGuard`] does not allow a change.
#[derive(Clone, Debug, thiserror::Error)]
pub enum Denial {
    /// The change is forbidden until an operator acts.
    #[error("{0}")]
    Refused(Arc<dyn std::error::Error + Send + Sync>),
    /// The guard can't decide at the moment.
    #[error("{0}")]
    Unknown(Arc<dyn std::error::Error + Send + Sync>),
}

impl Bucket {
    /// The same bucket, in which nothing is written or deleted unless `guard` allows it.
    pub fn with_guard(&self, guard: Arc<dyn WriteGuard>) -> Self {
        let mut guarded = self.clone();
        guarded.guard = Some(guard);
        guarded
    }

    pub(crate) async fn check_guard(&self, operation: Operation, key: &str) -> Result<(), BucketError> {
        let is_change = matches!(operation, Operation::Create | Operation::Upload | Operation::Delete);
        let Some(guard) = self.guard.as_ref().filter(|_| is_change) else { return Ok(()) };
        guard.check().await.map_err(|denial| self.error(operation, key, Failure::Denied(denial)))
    }
}
