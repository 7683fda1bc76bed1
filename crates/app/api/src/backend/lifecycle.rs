//! Deletions, and the default resolution of a tenant.

use futures::future::BoxFuture;
use model::{Matcher, TenantId, TimeRange};

use super::error::BackendError;

/// What the routes for deletions need of a process.
pub trait LifecycleBackend {
    /// Deletes the samples of the series that pass one of the selectors, and returns when no query finds them any more.
    fn delete_series<'a>(
        &'a self,
        _tenant: &'a TenantId,
        _selectors: Vec<Vec<Matcher>>,
        _range: TimeRange,
    ) -> BoxFuture<'a, Result<(), BackendError>> {
        Box::pin(async { Err(BackendError::setup("this process can't delete series")) })
    }

    /// Ends the time in which the deletions of a tenant can be canceled.
    fn begin_deletions<'a>(&'a self, _tenant: &'a TenantId) -> BoxFuture<'a, Result<(), BackendError>> {
        Box::pin(async { Ok(()) })
    }

    /// The deletions of some tenants, or of all, that are not completed.
    fn deletions<'a>(
        &'a self,
        _tenants: Option<&'a [TenantId]>,
    ) -> BoxFuture<'a, Result<Vec<DeletionStatus>, BackendError>> {
        Box::pin(async { Ok(Vec::new()) })
    }

    /// Whether the queries of a tenant are approximate unless they ask otherwise.
    fn is_approximate(&self, _tenant: &TenantId) -> bool {
        false
    }
}

/// A deletion that is not completed. Times are in ms.
#[derive(Clone, Debug)]
pub struct DeletionStatus {
    /// Its id.
    pub id: u64,
    /// The tenant.
    pub tenant: TenantId,
    /// Its selectors, as PromQL.
    pub selectors: Vec<String>,
    /// The first time of its samples; `None`: there is no limit.
    pub start_ms: Option<i64>,
    /// The last time of its samples.
    pub end_ms: i64,
    /// When it was requested.
    pub requested_ms: i64,
    /// When it begins by itself.
    pub due_ms: i64,
    /// `pending`, `rewriting`, `waiting` or `purging`.
    pub state: &'static str,
    /// The number of files that may still have its samples.
    pub remaining_files: u64,
    /// Their size.
    pub remaining_bytes: u64,
}
