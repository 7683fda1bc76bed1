//! Requests that only count series.

use std::sync::Arc;

use futures::{StreamExt, stream};
use proto::select as wire;
use proto::select::select_frame::Frame;
use select_wire::counted_to_wire;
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
    let (asked, guard) = (Arc::new(CountRequest { select, by: query.by.as_slice().into() }), CancelGuard::default());
    let shards = views.into_iter().map(|Viewed { replica, view, .. }| {
        let is_short = view.is_small_selection(&scope.tenant, &scope.matchers, scope.range);
        let (tenant, asked, is_wanted) = (scope.tenant.clone(), asked.clone(), guard.is_wanted());
        let counting = move || view.count(&tenant, &asked, &is_wanted);
        async move { (replicas.reading().run_unless(is_short, counting).await, replica) }
    });
    let mut counted = stream::iter(shards.collect::<Vec<_>>()).buffer_unordered(CONCURRENCY);
    let (declined, mut room) = (Frame::Declined(wire::Declined {}), ReplyFormat::of(request).limit_bytes);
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
