//! Records of slots that were moved to another shard.

use std::sync::Arc;
use std::time::Duration;

use proto::entry::RecordAnswer;
use ring::ShardMap;
use stdx::Rng;
use tokio::sync::oneshot;

use crate::batch::{Dropped, Waiting};
use crate::delivery::{Sender, Shared};
use crate::distributor::Appended;
use crate::lane::Lane;
use crate::pushed::{self, Encoded};

/// The pause between two checks of the shard map.
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// The time after which a record is sent again even if the map has not changed.
const LONGEST_WAIT: Duration = Duration::from_secs(2);

/// Sends records to the new owners of their slots, once there is a newer shard map than the one by which they were routed. If
/// that map does not have the move yet, the old owners reject the records again. They stay behind the records of the
/// same shard that were refused `earlier`.
pub(crate) async fn follow(shared: Arc<Shared>, rng: Rng, moved: Vec<Waiting>, earlier: Option<oneshot::Receiver<()>>) {
    shared.metrics.count_retry("moved");
    let oldest = moved.iter().map(|waiting| waiting.routed.by).min().unwrap_or(0);
    tokio::select! {
        () = newer_map(&shared, oldest) => {}
        () = shared.tasks.stopped() => {}
    }
    queue_again(shared, rng, moved, earlier).await;
}

/// Queues records by their current routes, as soon as those that were refused `earlier` are queued.
pub(crate) async fn queue_again(
    shared: Arc<Shared>,
    rng: Rng,
    records: Vec<Waiting>,
    earlier: Option<oneshot::Receiver<()>>,
) {
    if let Some(earlier) = earlier {
        // Nothing is sent: the channel is closed.
        earlier.await.ok();
    }
    let map = shared.routes.shard_map().expect("routed records have a shard map");
    for mut waiting in records {
        let Some(queued) = waiting.routed.queued.clone() else {
            waiting.routed.by = map.epoch;
            split_by_shard(&shared, &rng, &map, waiting);
            continue;
        };
        queued.reroute(&map, |route| {
            waiting.routed.by = route.map_epoch;
            route.to.write_into(&mut waiting.record);
            let lane = waiting.lane_in(route.to.shard);
            if shared.buffer.push_again(lane, waiting) {
                start_sender(&shared, &rng, lane);
            }
        });
    }
}

async fn newer_map(shared: &Shared, than: u64) {
    let until = shared.clock.now() + LONGEST_WAIT;
    while shared.routes.shard_map().is_none_or(|map| map.epoch <= than) && shared.clock.now() < until {
        shared.clock.sleep(POLL_INTERVAL).await;
    }
}

/// Starts the sender of a lane, before its first record.
pub(crate) fn start_sender(shared: &Arc<Shared>, rng: &Rng, lane: Lane) {
    shared.tasks.spawn("append-shard", Sender::new(shared.clone(), lane, rng.fork()).run());
}

/// Splits a pushed record into records for the current shards of its series.
fn split_by_shard(shared: &Arc<Shared>, rng: &Rng, map: &ShardMap, mut waiting: Waiting) {
    shared.buffer.replace(&waiting);
    waiting.add_all_labels();
    let parts = match pushed::split(&waiting.record, map) {
        Ok(parts) => parts,
        Err(reason) => return waiting.finish(Ok(malformed(reason.to_string()))),
    };
    let mut pending = Vec::with_capacity(parts.len());
    for (shard, Encoded { record, samples, .. }) in parts {
        let (part, delivery) = Waiting::new(waiting.routed.clone(), record, samples, waiting.since, waiting.due);
        pending.push(delivery);
        let lane = part.lane_in(shard);
        if shared.buffer.push(lane, part) {
            start_sender(shared, rng, lane);
        }
    }
    let tasks = shared.tasks.clone();
    shared.tasks.spawn("append-sorted", async move {
        tokio::select! {
            deliveries = Appended::of(pending) => {
                let all = deliveries.into_iter().reduce(|one, other| Ok(merge(one?, other?)));
                waiting.finish(all.unwrap_or_else(|| Ok(RecordAnswer::default())));
            }
            // The buffer drops the parts only after all tasks have stopped, which would wait for this one.
            () = tasks.stopped() => waiting.finish(Err(Dropped::Stopped)),
        }
    });
}

/// Merges the outcomes of a record that was split: the worst outcome, and the sums of all counts.
pub(crate) fn merge(one: RecordAnswer, other: RecordAnswer) -> RecordAnswer {
    let outcome = if one.outcome() == proto::entry::Outcome::Stored { other.outcome } else { one.outcome };
    RecordAnswer {
        outcome,
        stored: one.stored + other.stored,
        new_series: one.new_series + other.new_series,
        out_of_order: one.out_of_order + other.out_of_order,
        duplicate_timestamp: one.duplicate_timestamp + other.duplicate_timestamp,
        too_old: one.too_old + other.too_old,
        refused_series: one.refused_series + other.refused_series,
        refused_exemplars: one.refused_exemplars + other.refused_exemplars,
        reason: if one.reason.is_empty() { other.reason } else { one.reason },
        needs_room: one.needs_room || other.needs_room,
        rejected: one.rejected.into_iter().chain(other.rejected).collect(),
        ..RecordAnswer::default()
    }
}

/// The answers to records for a shard that was removed, which would have refused them too.
pub(crate) fn moved_answers(count: usize) -> Vec<RecordAnswer> {
    vec![RecordAnswer { outcome: proto::entry::Outcome::Moved.into(), ..RecordAnswer::default() }; count]
}

/// The answer to an invalid record, which its shard would have rejected, too.
pub(crate) fn malformed(reason: String) -> RecordAnswer {
    RecordAnswer { outcome: proto::entry::Outcome::Malformed.into(), reason, ..RecordAnswer::default() }
}
