//! Decides which runs and blocks a query reads beside the shards.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use cluster_state::{Block, ClusterState, NO_SHARD};
use model::{Matcher, ShardId, TenantId, TimeRange, Timestamp};
use runs::Run;
use series::QueryError;

use crate::Querier;
use crate::blocks::Listed;
use crate::shard_stream::Held;

/// How long a query waits for the version of the catalog that a shard requires.
const CATALOG_LIMIT: Duration = Duration::from_secs(5);

impl Querier {
    /// The cluster state, at least as new as the shards require.
    pub(crate) async fn state_for(&self, held: &[(ShardId, Held)]) -> Result<Arc<ClusterState>, QueryError> {
        let version = held.iter().map(|(_, held)| held.catalog_version).max().unwrap_or(0);
        let reached = self.shards.clock.timeout(CATALOG_LIMIT, self.shards.client.reached(version)).await;
        reached.ok_or_else(|| {
            QueryError::Unavailable(format!("the querier has not received version {version} of the catalog yet"))
        })
    }

    /// The files of runs and the blocks with samples that the shards may have dropped, or never had. If a sample is in several, that
    /// of the first one is used.
    pub(crate) async fn needed_blocks(
        &self,
        tenant: &TenantId,
        matchers: &[Matcher],
        range: TimeRange,
        held: &[(ShardId, Held)],
    ) -> Result<Vec<Listed>, QueryError> {
        let before = |end_ms: i64| range.intersection(TimeRange::new(Timestamp::MIN, Timestamp(end_ms)));
        // A run has samples of all shards.
        let dropped = before(held.iter().map(|(_, held)| held.from_ms).max().unwrap_or(i64::MIN));
        if dropped.is_empty() && !self.has_backfilled_samples(tenant, range)? {
            return Ok(Vec::new());
        }
        let state = self.state_for(held).await?;
        let is_needed =
            |run: &&Arc<Run>| run.range().overlaps(dropped) || run.backfilled.is_some_and(|it| it.overlaps(range));
        let mut runs = self.manifests.runs(&state, tenant, range).await?;
        // Chunks in the order of time need no sorting of samples. Only runs of one day can conflict, and they keep their order.
        runs.sort_by_cached_key(|run| run.day());
        let files =
            runs.iter().filter(is_needed).flat_map(|run| &run.files).filter(|file| file.may_match(matchers, range));

        let from: BTreeMap<ShardId, i64> = held.iter().map(|(shard, held)| (*shard, held.from_ms)).collect();
        // A block may be of no shard, or of one that only an adopted cluster had.
        let wanted =
            |block: &Block| block.range.overlaps(before(from.get(&block.shard).map_or(i64::MAX, |from| *from)));
        let mut blocks: Vec<_> = state.blocks.overlapping(tenant, range).filter(|(_, block)| wanted(block)).collect();
        blocks.sort_by_key(|(id, block)| block.rank(*id));

        let blocks = blocks.into_iter().map(|(id, block)| Listed::Block(id, block.clone()));
        let listed: Vec<Listed> = files.cloned().map(Listed::Run).chain(blocks).collect();
        self.shards.metrics.blocks.inc_by(listed.len() as u64);
        Ok(listed)
    }

    /// Whether the bucket may have samples in a range that no shard has had.
    pub(crate) fn has_backfilled_samples(&self, tenant: &TenantId, range: TimeRange) -> Result<bool, QueryError> {
        let state = self.state()?;
        let mut in_runs = state.runs.overlapping(tenant, range).filter_map(|manifest| manifest.backfilled);
        Ok(in_runs.any(|backfilled| backfilled.overlaps(range))
            || state.blocks.overlapping(tenant, range).any(|(_, block)| block.shard == NO_SHARD))
    }
}
