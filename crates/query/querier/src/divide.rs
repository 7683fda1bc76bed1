//! Divides a large selection from the bucket into key ranges.

use std::sync::atomic::{AtomicI64, Ordering};

use model::{TenantId, TimeRange, Timestamp};
use series::{Budget, Consistency, DivideRequest, Division, QueryError};

use crate::Querier;
use crate::blocks::Listed;

/// The time before which a query is known to read the bucket, from the answers that shards have given to it.
///
/// It decides only which files are examined, so that a division asks no shard, and opens no file for samples that shards have.
pub(crate) struct Dropped(AtomicI64);

impl Default for Dropped {
    fn default() -> Self {
        Self(AtomicI64::new(i64::MIN))
    }
}

impl Dropped {
    /// Notes that samples before a time in ms may be only in the bucket.
    pub(crate) fn note(&self, before_ms: i64) {
        self.0.fetch_max(before_ms, Ordering::Relaxed);
    }

    fn range(&self) -> TimeRange {
        TimeRange::new(Timestamp::MIN, Timestamp(self.0.load(Ordering::Relaxed)))
    }
}

impl Querier {
    /// See [`series::Queryable::divide`].
    pub(crate) async fn divide(
        &self,
        tenant: &TenantId,
        consistency: Consistency,
        request: DivideRequest,
        dropped: &Dropped,
        budget: Budget,
    ) -> Result<Option<Division>, QueryError> {
        let matchers = &request.select.matchers;
        let range = request.select.range.intersection(dropped.range());
        if range.is_empty() {
            return Ok(None);
        }
        let state = self.state()?;
        let runs = self.manifests.runs(&state, tenant, range).await?;
        let files = runs.iter().flat_map(|run| &run.files).filter(|file| file.may_match(matchers, range));
        let blocks = state.blocks.overlapping(tenant, range).map(|(id, block)| Listed::Block(id, block.clone()));
        let listed: Vec<Listed> = files.cloned().map(Listed::Run).chain(blocks).collect();
        let ranges = match self.blocks.divide(&listed, &request, &budget).await {
            // The selection reports these, if it needs that page or as much memory.
            Err(QueryError::Corrupt(_) | QueryError::OverBudget { .. }) => None,
            outcome => outcome?,
        };
        Ok(ranges.map(|ranges| Division {
            ranges,
            cluster_id: state.cluster_id,
            tenant: tenant.clone(),
            restriction: Vec::new(),
            consistency,
        }))
    }
}
