//! Evaluates a slice or a key range for another querier.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use engine::{Query, QueryRequest, Resolution, SlicedQuery};
use series::{KeyRange, QueryError, Queryable, Restricted};

use crate::Frontend;
use crate::error::Declined;
use crate::evaluation::Evaluation;
use crate::messages::{Reply, SliceRequest, declined};
use crate::split::{Slice, first_slice};

impl Frontend {
    /// Evaluates a slice or a key range of a tenant whose storage this is, and returns the reply. `own` has the limits of this process.
    ///
    /// The work is never passed on. The reply has nothing that a query of the tenant could not return. `is_allowed` tells whether
    /// the tenant may run a query at all, since users can send such requests too.
    pub async fn serve(
        &self,
        asked: &SliceRequest,
        own: QueryRequest,
        storage: Arc<dyn Queryable>,
        is_allowed: &(dyn Fn(&Query) -> bool + Sync),
    ) -> Bytes {
        match self.reply(asked, own, storage, is_allowed).await {
            Ok(reply) => self.pool.run_unless(reply.is_small(), move || reply.into_bytes()).await,
            Err(why) => declined(&why),
        }
    }

    async fn reply(
        &self,
        asked: &SliceRequest,
        own: QueryRequest,
        storage: Arc<dyn Queryable>,
        is_allowed: &(dyn Fn(&Query) -> bool + Sync),
    ) -> Result<Reply, Declined> {
        let restriction = asked.restriction().ok_or(Declined::InvalidMatcher)?;
        asked.check_settings(self.engine.options(), &own)?;
        let storage = if restriction.is_empty() { storage } else { Arc::new(Restricted::new(storage, restriction)) };
        let history = storage.history(Some(asked.history_end())).await?;
        let history = history.filter(|history| asked.is_for(&**history));
        let history = Some(history.ok_or(Declined::OtherOwner)?);
        let query = self.query_of(asked, own).ok_or(Declined::InvalidQuery)?;
        if !is_allowed(&query) {
            return Ok(Reply::Failed);
        }
        if let Some((stage, keys)) = asked.keys() {
            return self.reply_for_keys(&query, stage, keys, storage).await;
        }
        let (query, slice) = self.slice_of(asked, &query).ok_or(Declined::InvalidSlice)?;
        let evaluation = Evaluation { frontend: self, query: &query, storage, history };
        Ok(match evaluation.obtain_here(slice).await {
            Ok(Some(obtained)) => {
                let mut work = query.request().budget.trace().work();
                work.cached_slices = obtained.work.cached_slices;
                Reply::Result { result: obtained.result, peak_bytes: obtained.peak_bytes, work }
            }
            Ok(None) => Reply::NeedsWhole,
            Err(error) => reply_to_failure(error)?,
        })
    }

    async fn reply_for_keys(
        &self,
        query: &Query,
        stage: u32,
        keys: KeyRange,
        storage: Arc<dyn Queryable>,
    ) -> Result<Reply, Declined> {
        Ok(match self.aggregate_range(query, stage, keys, storage).await {
            Ok(Some(aggregate)) => {
                Reply::Partial { aggregate: Box::new(aggregate), work: query.request().budget.trace().work() }
            }
            Ok(None) => Reply::NeedsWhole,
            Err(error) => reply_to_failure(error)?,
        })
    }

    fn query_of(&self, asked: &SliceRequest, own: QueryRequest) -> Option<Query> {
        let request = QueryRequest {
            text: asked.0.text.clone(),
            times: asked.times(),
            // Only a lookback that the user has chosen counts for the length of a query.
            lookback: Some(Duration::from_millis(asked.0.lookback_ms))
                .filter(|it| *it != self.engine.options().lookback),
            start_timestamps: Some(asked.0.use_start_times),
            ..own
        };
        Some(self.engine.prepare(request).ok()?.reading(asked.0.resolution.parse().unwrap_or(Resolution::Raw)))
    }

    fn slice_of(&self, asked: &SliceRequest, query: &Query) -> Option<(SlicedQuery, Slice)> {
        let query = self.engine.slice(query)?;
        let steps = asked.steps().filter(|steps| query.steps().positions_of(*steps).is_some())?;
        let span_ms = query.steps().last_ms().abs_diff(query.steps().first_ms);
        let slice = (1..=span_ms).contains(&asked.0.period_ms).then(|| first_slice(steps, asked.0.period_ms, true))?;
        (slice.steps == steps).then_some((query, slice))
    }
}

/// A querier that can't reach its storage declines, so that the sender does not wait for it again with each slice.
fn reply_to_failure(error: QueryError) -> Result<Reply, Declined> {
    tracing::debug!(%error, "a part of another querier's query failed");
    match error {
        QueryError::Unavailable(_) => Err(error.into()),
        _ => Ok(Reply::Failed),
    }
}
