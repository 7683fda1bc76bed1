//! The old samples of a tenant, whose changes can be detected.

use std::sync::Arc;

use model::{Matcher, TenantId, TimeRange};

use crate::{QueryFuture, Queryable};

/// What the shards have reported about a history.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HistoryEnd {
    /// The time in ms before which the history has all samples.
    pub time_ms: i64,
    /// The first version of the catalog that lists them.
    pub catalog_version: u64,
}

/// The samples of a tenant that are only in the bucket, as of the start of a query. It must not be kept for later queries.
pub trait History: Send + Sync {
    /// The id of the cluster, and the tenant.
    fn owner(&self) -> (u128, &TenantId);

    /// The matchers of a [`Restricted`](crate::Restricted) storage. Results depend on them as they do on the tenant.
    fn restriction(&self) -> &[Matcher] {
        &[]
    }

    /// Its end.
    fn end(&self) -> HistoryEnd;

    /// Storage that reads only the bucket. It is complete for ranges that end by [`Self::end`].
    fn storage(&self) -> Arc<dyn Queryable>;

    /// A number that changes whenever samples of a range are added to the bucket or removed from it. Changes near the range may
    /// change it as well.
    ///
    /// # Errors
    /// If the catalog can't be read.
    fn fingerprint(&self, range: TimeRange) -> QueryFuture<'_, u128>;
}
