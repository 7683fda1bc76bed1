//! The old samples of a tenant, whose changes can be detected.

use std::collections::BTreeMap;
use std::sync::Arc;

use model::{Matcher, ShardId, TenantId, TimeRange};

use crate::{QueryFuture, Queryable};

/// What the shards have reported about a history.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HistoryEnd {
    /// The time in ms before which the history has all samples.
    pub time_ms: i64,
    /// The first version of the catalog that lists them.
    pub catalog_version: u64,
}

impl HistoryEnd {
    /// That of a history without samples. It holds without asking any shard.
    pub const EMPTY: Self = Self { time_ms: i64::MIN, catalog_version: 0 };
}

/// Identifies all samples of a tenant at one moment, the recent ones too.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DataVersion {
    /// The version of the cluster state, which has the catalog and the deletions.
    pub state: u64,
    /// The number of applied entries of each shard.
    pub shards: BTreeMap<ShardId, u64>,
}

/// How the samples of a tenant have changed since some version.
#[derive(Clone, Debug)]
pub struct Changes {
    /// The present version. A bounded read may lack some of it until its bound has passed.
    pub version: DataVersion,
    /// No sample before this time in ms was added or removed.
    pub unchanged_before_ms: i64,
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

    /// The changes of all samples of the tenant, also of those after [`Self::end`]. `None` if a shard does not report them at once.
    ///
    /// # Errors
    /// If the shards are not known.
    fn changes<'a>(&'a self, since: &'a DataVersion) -> QueryFuture<'a, Option<Changes>>;
}
