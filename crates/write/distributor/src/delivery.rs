//! Delivers the batches of one shard.

use std::sync::Arc;
use std::time::Duration;

use model::{NodeId, ShardId};
use proto::entry::{Outcome, RecordAnswer};
use stdx::{Backoff, Clock, Rng, Tasks};
use tokio::sync::oneshot;

use crate::batch::Batch;
use crate::buffer::Buffer;
use crate::lane::Lane;
use crate::link::{Failure, Links};
use crate::metrics::Metrics;
use crate::moved::{follow, moved_answers, queue_again};
use crate::route::{Round, Routes};
use crate::slot_order::SlotOrder;
use crate::unreached::Unreached;

/// The pauses between retries. The shortest is about the time to commit an entry.
const SHORTEST_PAUSE: Duration = Duration::from_millis(20);
const LONGEST_PAUSE: Duration = Duration::from_secs(1);

/// The state that the senders of all shards share.
pub(crate) struct Shared {
    pub(crate) buffer: Buffer,
    pub(crate) links: Arc<Links>,
    pub(crate) unreached: Arc<Unreached>,
    pub(crate) routes: Arc<dyn Routes>,
    pub(crate) order: SlotOrder,
    pub(crate) metrics: Metrics,
    pub(crate) clock: Clock,
    pub(crate) tasks: Tasks,
}

/// Sends the records of one lane. It has one batch in flight at a time, which keeps records in order, and lets the
/// next batch grow meanwhile.
pub(crate) struct Sender {
    shared: Arc<Shared>,
    lane: Lane,
    shard: ShardId,
    /// Whether the last reply was a refusal that lasts.
    is_refused: bool,
    round: Round,
    backoff: Backoff,
    rng: Rng,
    /// Closed when the last records that the shard has refused are queued again.
    following: Option<oneshot::Receiver<()>>,
}

impl Sender {
    pub(crate) fn new(shared: Arc<Shared>, lane: Lane, rng: Rng) -> Self {
        let backoff = Backoff::new(SHORTEST_PAUSE, LONGEST_PAUSE, rng.fork());
        Self {
            shared,
            lane,
            shard: lane.shard,
            is_refused: false,
            round: Round::default(),
            backoff,
            rng,
            following: None,
        }
    }

    /// Delivers one batch after another until the distributor stops.
    pub(crate) async fn run(mut self) {
        let shared = self.shared.clone();
        loop {
            let mut batch = tokio::select! {
                batch = shared.buffer.next_batch(self.lane, shared.links.batch_bytes()) => batch,
                () = shared.tasks.stopped() => return,
            };
            self.hold_back(&mut batch);
            if batch.records.is_empty() {
                continue;
            }
            tokio::select! {
                answers = self.deliver(&batch) => self.finish(batch, answers),
                () = shared.tasks.stopped() => return shared.buffer.give_back(self.lane, batch.records),
            }
        }
    }

    /// Lets the records of a batch wait that would overtake refused ones.
    fn hold_back(&mut self, batch: &mut Batch) {
        if self.following.is_none() {
            return;
        }
        let held = batch.take_overtaking(self.shard);
        if !held.is_empty() {
            let (done, closed) = oneshot::channel();
            let queueing = queue_again(self.shared.clone(), self.rng.fork(), held, self.following.replace(closed));
            self.shared.tasks.spawn("append-held", async move {
                queueing.await;
                drop(done);
            });
        }
    }

    /// Handles the answers to a batch. Records of moved slots are sent to the new owners, and repaired ones are sent next.
    fn finish(&mut self, mut batch: Batch, mut answers: Vec<RecordAnswer>) {
        let moved = batch.take_if(&mut answers, |_, answer| answer.outcome() == Outcome::Moved);
        let repaired = batch.take_if(&mut answers, |waiting, answer| {
            let is_repaired = waiting.repair(answer);
            if is_repaired {
                self.shared.metrics.count_outcome(answer.outcome());
            }
            is_repaired
        });
        if !repaired.is_empty() {
            self.shared.buffer.give_back(self.lane, repaired);
        }
        self.shared.buffer.finish(batch, answers);
        if !moved.is_empty() {
            let (done, closed) = oneshot::channel();
            let following = follow(self.shared.clone(), self.rng.fork(), moved, self.following.replace(closed));
            self.shared.tasks.spawn("append-moved", async move {
                following.await;
                drop(done);
            });
        }
    }

    /// Sends a batch until it is answered.
    async fn deliver(&mut self, batch: &Batch) -> Vec<RecordAnswer> {
        let shared = self.shared.clone();
        let start = shared.clock.now();
        loop {
            let map = shared.routes.shard_map();
            if map.as_ref().is_some_and(|map| map.has_removed(self.shard)) {
                return moved_answers(batch.records.len());
            }
            let Some(node) = self.round.next(&*shared.routes, self.shard) else {
                shared.clock.sleep(self.backoff.next_pause()).await;
                continue;
            };
            let map_epoch = map.map_or(0, |map| map.epoch);
            let mut request = batch.to_request(self.shard, map_epoch);
            request.lost_node = self.round.lost_node();
            let failure = match shared.links.append(node, batch.bytes, request, &*shared.routes).await {
                Ok(answers) => {
                    self.backoff.reset();
                    self.round.restart();
                    if std::mem::take(&mut self.is_refused) {
                        shared.routes.set_refusal(None);
                    }
                    if shared.routes.leader_hint(self.shard) != Some(node) {
                        shared.routes.set_leader_hint(self.shard, Some(node));
                    }
                    shared.metrics.append_duration.observe(shared.clock.now().duration_since(start).as_secs_f64());
                    return answers;
                }
                Err(failure) => failure,
            };
            tracing::debug!(shard_id = %self.shard, node_id = %node, ?failure, "append failed, retrying");
            self.prepare_retry(node, failure).await;
        }
    }

    /// Updates the leader hint for the next attempt, and pauses after failures. There is no pause after a node that is not the
    /// leader, until all replicas were tried.
    async fn prepare_retry(&mut self, node: NodeId, failure: Failure) {
        let Shared { routes, unreached, metrics, clock, .. } = &*self.shared;
        let is_hint = routes.leader_hint(self.shard) == Some(node);
        if failure == Failure::Lost {
            self.round.note_lost(node);
            unreached.add(node, self.shard);
        }
        match failure {
            Failure::NotLeader(leader) => {
                metrics.count_retry("not_leader");
                if leader.is_some() || is_hint {
                    routes.set_leader_hint(self.shard, leader);
                }
            }
            Failure::Lost | Failure::Deadline => {
                metrics.count_retry(if failure == Failure::Lost { "lost" } else { "deadline" });
                if is_hint {
                    routes.set_leader_hint(self.shard, None);
                }
                clock.sleep(self.backoff.next_pause()).await;
            }
            Failure::Unknown => {
                metrics.count_retry("unknown");
                clock.sleep(self.backoff.next_pause()).await;
            }
            Failure::Busy(busy) => {
                if busy.needs_operator {
                    self.is_refused = true;
                    routes.set_refusal(Some(&busy.reason));
                }
                metrics.count_retry("busy");
                self.round.forgive(node);
                clock.sleep(self.backoff.next_pause()).await;
            }
        }
    }
}
