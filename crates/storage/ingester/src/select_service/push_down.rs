//! Aggregations that are pushed down to a shard.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::future::{BoxFuture, Either, select};
use futures::{StreamExt, TryStreamExt, stream};
use model::{Labels, MatchOp, Matcher, ShardId, TenantId};
use proto::select as wire;
use proto::select::select_frame::Frame;
use proto::select::shard_error::Kind;
use select_wire::{group_to_wire, partial_to_wire};
use series::{
    Budget, LabelQuery, PartialAggregate, PushDownQuery, PushDownRequest, QueryError, Queryable, Restricted, Scoped,
    Select, Series, SeriesStream, Texts,
};
use shard::ShardView;
use stdx::{Clock, CpuPool};

use super::{Frames, ReadScope, ReplyFormat, Viewed, send};
use crate::local_reads::series_of;
use crate::replicas::Replicas;

/// How often the client gets a keep-alive frame during an aggregation.
const KEEP_ALIVE_INTERVAL: Duration = Duration::from_secs(2);
/// The approximate size of a message with groups. Queued messages are not charged to the query's memory budget.
const BATCH_BYTES: usize = 1 << 17;

/// Aggregates the series of a shard, sends the groups, and returns the last frame.
pub(super) async fn aggregate_shard(
    replicas: &Arc<Replicas>,
    Viewed { replica, view, .. }: Viewed,
    scope: &ReadScope,
    (query, request): (&wire::PushDownQuery, &wire::SelectRequest),
    frames: &Frames,
) -> Frame {
    let declined = Frame::Declined(wire::Declined {});
    if view.held_from().0 > scope.range.start().as_ms() {
        return declined;
    }
    let budget = Budget::new(ReplyFormat::of(request).limit_bytes as u64);
    let Some((restriction, matchers)) = scope.matchers.split_at_checked(query.restricting_matchers as usize) else {
        return declined;
    };
    let Some((matchers, labels)) = without_scope(matchers, query.scope_matchers) else { return declined };
    let select = Select { matchers: matchers.into(), range: scope.range, hints: Default::default() };
    let request = PushDownRequest { select, query: query_of_wire(query) };
    let mut local: Arc<dyn Queryable> =
        Arc::new(ShardStorage { view, tenant: scope.tenant.clone(), reading: replicas.reading().clone() });
    if !restriction.is_empty() {
        local = Arc::new(Restricted::new(local, restriction.into()));
    }
    if !labels.is_empty() {
        local = Arc::new(Scoped { all: local, scope: labels });
    }
    let clock = replicas.clock();
    let reading = replicas.reading().clone();
    let aggregating = engine::evaluate_push_down(&request, local, budget, clock.clone(), reading);
    match with_keep_alives(clock, replica.shard, frames, aggregating).await {
        Ok(Some(partial)) => send_partial(replica.shard, partial, frames).await,
        Err(QueryError::Corrupt(message)) => {
            replica.damage.report(&message);
            Frame::Error(wire::ShardError { kind: Kind::Corrupt.into(), message })
        }
        // The querier then selects the series itself, meets the same error, and can report it in the context of the query.
        Ok(None) | Err(_) => declined,
    }
}

/// The matchers of the query itself, and the labels that the last `count` ones ask for; `None` unless these are equalities.
fn without_scope(matchers: &[Matcher], count: u32) -> Option<(&[Matcher], Labels)> {
    let (own, of_scope) = matchers.split_at(matchers.len().checked_sub(count as usize)?);
    let labels = Labels::from_pairs(of_scope.iter().map(|matcher| (matcher.name(), matcher.value())));
    let is_valid = of_scope.iter().all(|it| it.op() == MatchOp::Equal) && labels.iter().count() == of_scope.len();
    is_valid.then_some((own, labels))
}

/// Sends keep-alive frames to the client until `work` is done.
async fn with_keep_alives<T>(clock: &Clock, shard: ShardId, frames: &Frames, work: impl Future<Output = T>) -> T {
    let mut work = pin!(work);
    loop {
        match select(work.as_mut(), pin!(clock.sleep(KEEP_ALIVE_INTERVAL))).await {
            Either::Left((done, _)) => return done,
            Either::Right(_) => drop(send(frames, shard.0, Frame::Working(wire::Working {})).await),
        }
    }
}

async fn send_partial(shard: ShardId, mut partial: PartialAggregate, frames: &Frames) -> Frame {
    let mut batch = Vec::new();
    let mut bytes = 0;
    for group in std::mem::take(&mut partial.groups) {
        let group = group_to_wire(&group);
        bytes += group.labels.len() + group.columns.iter().map(Bytes::len).sum::<usize>();
        batch.push(group);
        if bytes >= BATCH_BYTES {
            let groups = wire::GroupBatch { groups: std::mem::take(&mut batch) };
            if !send(frames, shard.0, Frame::Groups(groups)).await {
                break;
            }
            bytes = 0;
        }
    }
    if !batch.is_empty() {
        send(frames, shard.0, Frame::Groups(wire::GroupBatch { groups: batch })).await;
    }
    Frame::Partial(partial_to_wire(partial))
}

fn query_of_wire(query: &wire::PushDownQuery) -> PushDownQuery {
    PushDownQuery {
        text: query.text.clone(),
        start_ms: query.start_ms,
        end_ms: query.end_ms,
        step_ms: query.step_ms,
        lookback_ms: query.lookback_ms,
        subquery_step_ms: query.subquery_step_ms,
        timeout_ms: query.timeout_ms,
        max_samples: query.max_samples,
        features: query.features.clone(),
        stage: query.stage,
        scope_matchers: 0,
        restricting_matchers: 0,
    }
}

/// The series of one tenant in a view of a shard.
struct ShardStorage {
    view: ShardView,
    tenant: TenantId,
    reading: CpuPool,
}

impl Queryable for ShardStorage {
    fn select(&self, asked: Select, budget: &Budget) -> BoxFuture<'_, Result<SeriesStream, QueryError>> {
        let budget = budget.clone();
        let text = format!("{} matchers", asked.matchers.len());
        let series = series_of(self.view.clone(), self.tenant.clone(), asked, self.reading.clone());
        let batches =
            stream::try_unfold((series, None, budget, text), |(mut series, charge, budget, text)| async move {
                // The memory charged for a batch is released when the next one is requested.
                drop(charge);
                let Some(batch) = series.try_next().await? else { return Ok(None) };
                let bytes = batch.iter().map(Series::size_bytes).sum::<usize>();
                let charge = budget.charge(bytes as u64, || text.clone())?;
                Ok(Some((batch, (series, Some(charge), budget, text))))
            });
        Box::pin(std::future::ready(Ok(batches.boxed())))
    }

    fn label_names(&self, query: LabelQuery) -> BoxFuture<'_, Result<Texts, QueryError>> {
        let names = self.view.label_names(&self.tenant, &query.matchers, query.range, &|| true);
        Box::pin(async move { charged(names, &query) })
    }

    fn label_values(&self, name: &str, query: LabelQuery) -> BoxFuture<'_, Result<Texts, QueryError>> {
        let values = self.view.label_values(&self.tenant, name, (&query.matchers, query.range), &|| true);
        Box::pin(async move { charged(values, &query) })
    }
}

fn charged(found: Option<Texts>, query: &LabelQuery) -> Result<Texts, QueryError> {
    let texts = found.unwrap_or_default().cut(query.limit);
    query.charge(&query.budget(), &texts)?;
    Ok(texts)
}
