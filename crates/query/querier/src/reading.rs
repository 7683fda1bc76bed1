//! Reads a tenant's samples from some shards and the bucket, without those of deletions.

use cluster_state::{DAY_MS, PERIOD_DAYS};
use futures::future::BoxFuture;
use futures::{FutureExt, TryStreamExt};
use go_compat::{Decimals, format_rfc3339};
use model::{Labels, Matcher, ShardId, TenantId, TimeRange, Timestamp};
use series::{Aggregated, Budget, Hints, LabelQuery, QueryError, Select, SeriesStream, Texts, merge};
use tokio::sync::Semaphore;

use crate::Querier;
use crate::blocks::Listed;
use crate::deleted::{Mask, Unmasked};
use crate::plan::Need;
use crate::shard_stream::Held;

/// How many of the blocks that a selection opens at once count against [`Heads::opening`] at most.
const OPENING_PER_SELECTION: usize = 64;

/// What each shard holds, and the series of the shards.
pub(crate) type Opened = (Vec<(ShardId, Held)>, Vec<SeriesStream>);
/// What each shard holds, and its label names or values.
pub(crate) type Answered = (Vec<(ShardId, Held)>, Vec<Texts>, Vec<series::Charge>);

/// The shards, as one query reads them.
pub(crate) trait Heads: Sync {
    fn open<'a>(&'a self, select: &'a Select, budget: &'a Budget) -> BoxFuture<'a, Result<Opened, QueryError>>;

    fn texts<'a>(
        &'a self,
        name: Option<&'a str>,
        query: &'a LabelQuery,
        budget: &'a Budget,
    ) -> BoxFuture<'a, Result<Answered, QueryError>>;

    /// The limit of blocks that all selections of the query open at once.
    fn opening(&self) -> Option<&Semaphore> {
        None
    }
}

/// One selection or request for labels.
#[derive(Clone, Copy)]
pub(crate) struct Reading<'a> {
    pub(crate) querier: &'a Querier,
    pub(crate) tenant: &'a TenantId,
    pub(crate) heads: &'a dyn Heads,
}

impl Reading<'_> {
    /// See [`series::Queryable::select`].
    pub(crate) async fn select(self, mut select: Select, budget: Budget) -> Result<SeriesStream, QueryError> {
        loop {
            let opened = self.heads.open(&select, &budget).await?;
            let mask = self.mask(&opened.0, &select.matchers, select.range).await?;
            // The first series and the newest sample may be deleted.
            if !mask.is_empty() {
                select.hints.limit = 0;
                if std::mem::take(&mut select.hints.newest_only) {
                    continue;
                }
            }
            let series = self.merged(opened, &select, &mask, &budget).await?;
            return match select.hints.labels_only && !mask.is_empty() {
                true => mask.apply_to_labels(&self, (series, &select), &budget).boxed().await,
                false => Ok(mask.apply(series, select.range)),
            };
        }
    }

    /// The label names, or the values of one label.
    pub(crate) async fn texts(self, name: Option<&str>, query: LabelQuery) -> Result<Texts, QueryError> {
        // A file has the labels of all its series, whenever these have their samples.
        let is_coarse = self.querier.aggregated(self.tenant, query.range) == Aggregated::Only;
        let margin_ms = if is_coarse { PERIOD_DAYS * DAY_MS } else { DAY_MS };
        let start_ms = query.range.start().as_ms();
        let end_ms = query.range.end().as_ms();
        let coarse =
            TimeRange::new(Timestamp(start_ms.saturating_sub(margin_ms)), Timestamp(end_ms.saturating_add(margin_ms)));
        let mut asked = query.clone();
        loop {
            // Each response may use the whole limit, but their sum is limited as well.
            let budget = asked.budget();
            let (held, texts, _charges) = self.heads.texts(name, &asked, &budget).await?;
            let mask = self.mask(&held, &query.matchers, coarse).await?;
            // The first texts may be deleted.
            if !mask.is_empty() && std::mem::take(&mut asked.limit) > 0 {
                continue;
            }
            let need = Need { tenant: self.tenant, matchers: &query.matchers, range: query.range, is_hourly: false };
            let blocks = self.querier.needed_blocks(need, &held, &mask).await?;
            let texts = self.querier.blocks.texts(&blocks, (name, &asked), texts, &budget).await?;
            return match mask.is_empty() {
                true => Ok(texts),
                false => mask.apply_to_texts(&self, (name, &query), (texts, coarse)).boxed().await,
            };
        }
    }

    async fn mask(&self, held: &[(ShardId, Held)], matchers: &[Matcher], range: TimeRange) -> Result<Mask, QueryError> {
        Ok(Mask::new(&*self.querier.state_with_deletions(held).await?, self.tenant, matchers, range))
    }

    /// The series of the shards and of the bucket, with the samples of deletions.
    async fn merged(
        &self,
        (held, opened): Opened,
        select: &Select,
        mask: &Mask,
        budget: &Budget,
    ) -> Result<SeriesStream, QueryError> {
        let Select { matchers, range, hints } = select;
        let need = Need { tenant: self.tenant, matchers, range: *range, is_hourly: hints.hourly };
        let mut blocks = self.querier.needed_blocks(need, &held, mask).await?;
        let _turn = match self.heads.opening() {
            Some(opening) => opening.acquire_many(blocks.len().min(OPENING_PER_SELECTION) as u32).await.ok(),
            None => None,
        };
        if !hints.hourly && !hints.labels_only {
            let gone: Vec<_> = blocks.extract_if(.., |listed| matches!(listed, Listed::Hours(..))).collect();
            for listed in gone {
                self.refuse_gone(listed, select, mask, budget).boxed().await?;
            }
        }
        let mut streams = self.querier.blocks.select(&blocks, select, budget).await?;
        streams.extend(opened);
        Ok(merge(streams))
    }

    /// Fails if a selection of raw samples has a series of which a file has only aggregates.
    async fn refuse_gone(
        &self,
        listed: Listed,
        select: &Select,
        mask: &Mask,
        budget: &Budget,
    ) -> Result<(), QueryError> {
        let days = listed.narrowed(select.range);
        let select = Select { hints: Hints { labels_only: true, ..Hints::default() }, ..select.clone() };
        let mut series = merge(self.querier.blocks.select(&[listed], &select, budget).await?);
        while let Some(batch) = series.try_next().await? {
            if let Some(series) = batch.iter().find(|it| !mask.covers(&it.labels, days.intersection(select.range))) {
                return Err(self.gone(&series.labels));
            }
        }
        Ok(())
    }

    fn gone(&self, labels: &Labels) -> QueryError {
        let state = self.querier.shards.client.state();
        let ends = state.runs.overlapping(self.tenant, TimeRange::ALL).filter_map(|period| period.raw_gone);
        let end_ms = ends.map(|days| days.end().as_ms()).max().unwrap_or_default();
        QueryError::Execution(format!(
            "this query needs raw samples of {labels}, but before {} retention keeps only hourly aggregates: start later, or use \
             rate, increase, delta, or sum_, count_, avg_, min_, max_, first_ or last_over_time",
            format_rfc3339(end_ms, Decimals::Shortest)
        ))
    }
}

impl Unmasked for Reading<'_> {
    fn stored<'a>(&'a self, select: Select, budget: &'a Budget) -> BoxFuture<'a, Result<SeriesStream, QueryError>> {
        Box::pin(async move {
            let opened = self.heads.open(&select, budget).await?;
            let mask = self.mask(&opened.0, &select.matchers, select.range).await?;
            self.merged(opened, &select, &mask, budget).await
        })
    }
}
