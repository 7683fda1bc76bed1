//! The samples of a tenant that no shard has any more.
//!
//! Each shard reports its oldest sample of the tenant, and the version of the catalog that has all that it has dropped. Before the
//! oldest of these samples, a query thus depends on the catalog alone. A late sample moves that time back until it is dropped.

use std::sync::Arc;

use futures::future::BoxFuture;
use model::{METRIC_NAME, MatchOp, Matcher, ShardId, TenantId, TimeRange};
use series::{Budget, History, HistoryEnd, LabelQuery, QueryError, Queryable, Select, SeriesStream, Texts, merge};
use tokio::sync::Semaphore;

use crate::labels::LabelSource;
use crate::shard_stream::Held;
use crate::storage::{Querier, data_shards};

/// How many blocks all selections of a query open at once, and how many of these count for one selection at most.
const OPENING: usize = 256;
const OPENING_PER_SELECTION: usize = 64;

/// The history of a tenant. `None` if its end is not known, and a shard does not report it. `source` asks for metric names.
pub(crate) async fn history(
    querier: &Querier,
    source: LabelSource<'_>,
    known: Option<HistoryEnd>,
) -> Result<Option<Arc<dyn History>>, QueryError> {
    let state = querier.state()?;
    let shards = data_shards(&state);
    let end = match known {
        Some(end) => Some(end),
        None => end_of(&ask_shards(&source, &shards).await?),
    };
    let Some(end) = end else { return Ok(None) };
    let held = Held { from_ms: i64::MAX, catalog_version: end.catalog_version, oldest_ms: None };
    Ok(Some(Arc::new(BucketStorage {
        querier: querier.clone(),
        cluster_id: state.cluster_id,
        tenant: source.tenant.clone(),
        end,
        held: shards.into_iter().map(|shard| (shard, held)).collect(),
        opening: Arc::new(Semaphore::new(OPENING)),
    })))
}

async fn ask_shards(source: &LabelSource<'_>, shards: &[ShardId]) -> Result<Vec<Held>, QueryError> {
    // Only the headers of the answers are needed. Shards answer this request with a single lookup.
    let matcher = Matcher::new(MatchOp::Regex, METRIC_NAME, "up").expect("the expression is valid");
    let query = LabelQuery { matchers: [matcher].into(), range: TimeRange::ALL, limit: 0, limit_bytes: 0 };
    Ok(source.several(shards, &query).await?.into_iter().map(|(_, (_, held))| held).collect())
}

/// The end of the history, if all shards report their oldest sample.
fn end_of(held: &[Held]) -> Option<HistoryEnd> {
    // `None` is less than any time.
    let time_ms = held.iter().map(|held| held.oldest_ms).min()??;
    Some(HistoryEnd { time_ms, catalog_version: held.iter().map(|held| held.catalog_version).max()? })
}

/// Reads the blocks of a tenant, without asking shards.
#[derive(Clone)]
struct BucketStorage {
    querier: Querier,
    cluster_id: u128,
    tenant: TenantId,
    end: HistoryEnd,
    /// Shards that hold no samples, so that all blocks are read.
    held: Arc<[(ShardId, Held)]>,
    opening: Arc<Semaphore>,
}

impl BucketStorage {
    async fn series(&self, select: Select, budget: Budget) -> Result<SeriesStream, QueryError> {
        let blocks = self.querier.needed_blocks(&self.tenant, &select.matchers, select.range, &self.held).await?;
        let count = blocks.len().min(OPENING_PER_SELECTION) as u32;
        let _turn = self.opening.acquire_many(count).await.expect("the semaphore is never closed");
        Ok(merge(self.querier.blocks.select(&blocks, &select, &budget).await?))
    }

    async fn texts(&self, name: Option<&str>, query: LabelQuery) -> Result<Texts, QueryError> {
        let blocks = self.querier.needed_blocks(&self.tenant, &query.matchers, query.range, &self.held).await?;
        self.querier.blocks.texts(&blocks, (name, &query), Vec::new(), &query.budget()).await
    }
}

impl History for BucketStorage {
    fn owner(&self) -> (u128, &TenantId) {
        (self.cluster_id, &self.tenant)
    }

    fn end(&self) -> HistoryEnd {
        self.end
    }

    fn storage(&self) -> Arc<dyn Queryable> {
        Arc::new(self.clone())
    }

    fn fingerprint(&self, range: TimeRange) -> BoxFuture<'_, Result<u128, QueryError>> {
        Box::pin(async move {
            let state = self.querier.state_for(&self.held).await?;
            self.querier.content(&self.tenant, &state, range).await
        })
    }
}

impl Queryable for BucketStorage {
    fn select(&self, select: Select, budget: &Budget) -> BoxFuture<'_, Result<SeriesStream, QueryError>> {
        Box::pin(bucket::traced(budget.trace().clone(), self.series(select, budget.clone())))
    }

    fn label_names(&self, query: LabelQuery) -> BoxFuture<'_, Result<Texts, QueryError>> {
        Box::pin(self.texts(None, query))
    }

    fn label_values(&self, name: &str, query: LabelQuery) -> BoxFuture<'_, Result<Texts, QueryError>> {
        let name = name.to_owned();
        Box::pin(async move { self.texts(Some(&name), query).await })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn there_is_no_history_unless_all_shards_report_their_oldest_sample() {
        let held = |oldest_ms, catalog_version| Held { from_ms: 0, catalog_version, oldest_ms };
        let all = [held(Some(7), 5), held(Some(-3), 4), held(Some(i64::MAX), 0), held(None, 5)];
        assert_eq!(end_of(&all[..3]), Some(HistoryEnd { time_ms: -3, catalog_version: 5 }));
        assert_eq!(end_of(&all), None);
    }
}
