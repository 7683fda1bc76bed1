//! Requests that only count series.

use std::sync::Arc;

use futures::{StreamExt, stream};
use proto::select as wire;
use proto::select::select_frame::Frame;
use select_wire::{counted_to_wire, identities_of_wire, pairs_to_wire};
use series::{CountRequest, Hints, QueryError, Select};

use super::{CancelGuard, Frames, ReadScope, ReplyFormat, Viewed, send};
use crate::replicas::Replicas;

/// How many shards are read at once. Each holds all its counted series until they are sent.
const CONCURRENCY: usize = 8;

/// Sends the counted series of some shards, and returns the last frame.
pub(super) async fn count(
    replicas: &Replicas,
    views: Vec<Viewed>,
    scope: &ReadScope,
    (query, request): (&wire::CountQuery, &wire::SelectRequest),
    frames: &Frames,
) -> Frame {
    let select = Select { matchers: scope.matchers.as_slice().into(), range: scope.range, hints: Hints::default() };
    let asked = Arc::new(CountRequest { select, by: query.by.as_slice().into() });
    let guard = CancelGuard::default();
    let shards = views.into_iter().map(|Viewed { replica, view, .. }| {
        let is_short = view.is_small_selection(&scope.tenant, &scope.matchers, scope.range);
        let tenant = scope.tenant.clone();
        let asked = asked.clone();
        let is_wanted = guard.is_wanted();
        let counting = move || view.count(&tenant, &asked, &is_wanted);
        async move { (replicas.reading().run_unless(is_short, counting).await, replica) }
    });
    let mut counted = stream::iter(shards.collect::<Vec<_>>()).buffer_unordered(CONCURRENCY);
    let declined = Frame::Declined(wire::Declined {});
    let mut room = ReplyFormat::of(request).limit_bytes;
    while let Some((found, replica)) = counted.next().await {
        let part = match found {
            Ok(Some(part)) if part.size_bytes() <= room => part,
            Err(QueryError::Corrupt(message)) => {
                replica.damage.report(&message);
                return declined;
            }
            // The querier then reads the series in another way, which fails over or reports the error.
            _ => return declined,
        };
        room -= part.size_bytes();
        for batch in counted_to_wire(&part) {
            if !send(frames, replica.shard.0, Frame::Counted(batch)).await {
                return declined;
            }
        }
    }
    Frame::End(wire::End {})
}

/// Sends the counts of some shards by label pair, and returns the last frame.
pub(super) async fn count_pairs(
    replicas: &Replicas,
    views: Vec<Viewed>,
    scope: &Arc<ReadScope>,
    query: &wire::PairsQuery,
    frames: &Frames,
) -> Frame {
    let declined = Frame::Declined(wire::Declined {});
    let guard = CancelGuard::default();
    let Some(only) = identities_of_wire(&query.only).map(Arc::<[u64]>::from) else { return declined };
    let shards = views.into_iter().map(|Viewed { replica, view, .. }| {
        let scope = scope.clone();
        let only = only.clone();
        let is_wanted = guard.is_wanted();
        let counting = move || {
            let only = Some(&*only).filter(|only| !only.is_empty());
            view.count_pairs(&scope.tenant, (&scope.matchers, scope.range), only, &is_wanted).map(pairs_to_wire)
        };
        async move { (replicas.reading().run(counting).await, replica.shard) }
    });
    let mut counted = stream::iter(shards.collect::<Vec<_>>()).buffer_unordered(CONCURRENCY);
    while let Some((batches, shard)) = counted.next().await {
        let Some(batches) = batches else { return declined };
        for batch in batches {
            if !send(frames, shard.0, Frame::Pairs(batch)).await {
                return declined;
            }
        }
    }
    Frame::End(wire::End {})
}
