//! Leads the cluster to the wanted number of shards, one step at each check: see ADR 13.

use std::time::Duration;

use cluster_state::{ClusterState, NodeState, wire};
use model::{NodeId, ShardId};
use proto::meta;
use proto::meta::command::Command;
use proto::meta::reshard::{Configured, Remove, ShardIds, SlotOrders, Step};
use ring::{ShardCount, ShardMap, Stage};
use stdx::event;
use transport::RpcError;

use super::slots::SLOT_MOVES;
use super::{LEASE, Leader, LeaderObservations};

/// With `auto`, shards are added when more have been needed for this long, ...
const GROW_AFTER: Duration = Duration::from_secs(60);
/// ... and retired when a quarter of them has been enough for this long.
const SHRINK_AFTER: Duration = Duration::from_secs(3600);
const SHRINK_RATIO: u32 = 4;
/// For how long a series that has moved is assumed to be in its old shard too: the default local retention and a window.
const COPIES_STAY_MS: i64 = 8 * 3_600_000;
/// No slots move while the heads of a node take more of their memory limit, because new series are refused at the limit. From the same
/// share on, shards free their ended series early, so a move never waits for the end of the local retention.
const MOST_MEMORY: f64 = 0.8;

impl Leader {
    /// Accepts an order for a number of shards. Returns the version that has it.
    ///
    /// # Errors
    /// [`ErrorKind::Rejected`] with the reason.
    pub(crate) async fn set_shard_count(&self, count: meta::ShardCount) -> Result<u64, RpcError> {
        Ok(self.propose(Command::Reshard(meta::Reshard { step: Some(Step::Want(count)), map_epoch: 0 })).await?.version)
    }

    /// Takes the next step, if one is due.
    pub(super) async fn reshard(&self, state: &ClusterState) {
        let Some(map) = state.shard_map.as_deref() else { return };
        let step = self.configured(state, map).or_else(|| self.removal(map)).or_else(|| self.start(map));
        let Some(step) = step.or_else(|| self.spread(state, map)) else { return };
        if !self.try_propose(Command::Reshard(meta::Reshard { step: Some(step.clone()), map_epoch: map.epoch })).await {
            return;
        }
        match step {
            Step::Resize(to) => {
                tracing::info!(name: event::MOVE, from = map.shard_count(), to, "changing the number of shards")
            }
            Step::Configured(Configured { count: Some(count), is_new: false })
                if count.count.is_some() && map.scaling.configured.is_none() && !map.scaling.is_new =>
            {
                tracing::info!("--shards may be left over from an earlier release; it applies when it changes");
            }
            Step::Balance(moves) if moves.orders.is_empty() => {
                tracing::info!(name: event::MOVE, "the slots are spread over the shards")
            }
            Step::Remove(it) => {
                tracing::info!(name: event::MOVE, shard = it.shard, "a retired shard has shipped its samples and is removed")
            }
            _ => {}
        }
    }

    /// Records the configured number, if it has changed and all ingesters agree.
    fn configured(&self, state: &ClusterState, map: &ShardMap) -> Option<Step> {
        let observed = self.observed.lock();
        let mut all = state.nodes.iter().filter(|(_, node)| node.state != NodeState::Gone).map(|(node, _)| {
            let request = self.fresh_heartbeat(&observed, *node)?;
            Some(Configured { count: Some(request.configured_shards?), is_new: request.configured_shards_are_new })
        });
        let first = all.next()??;
        let has_changed = first.count != map.scaling.configured.map(wire::shard_count_to_proto);
        (has_changed && all.all(|other| other == Some(first))).then_some(Step::Configured(first))
    }

    /// Removes a retired shard that has shipped all its samples.
    fn removal(&self, map: &ShardMap) -> Option<Step> {
        let observed = self.observed.lock();
        let mut reports = observed.heartbeats.values().flat_map(|heartbeat| &heartbeat.request.replicas);
        reports.find_map(|report| {
            let shipped_until_ms = report.shipped_until_ms.filter(|_| map.is_drained(ShardId(report.shard)))?;
            Some(Step::Remove(Remove { shard: report.shard, shipped_until_ms }))
        })
    }

    /// Lets new shards serve that have a leader.
    fn start(&self, map: &ShardMap) -> Option<Step> {
        map.shards_in(Stage::Starting).next()?;
        let leaders = self.shard_leaders();
        let shards: Vec<u32> =
            map.shards_in(Stage::Starting).filter(|it| leaders.contains_key(it)).map(|it| it.0).collect();
        (!shards.is_empty()).then_some(Step::Start(ShardIds { shards }))
    }

    /// Adds or retires shards, or begins the next moves of slots. Neither happens while a shard has no leader, because the writers
    /// of its slots would wait for it.
    fn spread(&self, state: &ClusterState, map: &ShardMap) -> Option<Step> {
        let wanted = match map.scaling.wanted {
            ShardCount::Unset => None,
            ShardCount::Auto => self.due_count(state, map),
            ShardCount::Fixed(count) => Some(count).filter(|count| *count != map.shard_count()),
        };
        if (wanted.is_none() && !map.scaling.is_balancing) || !map.is_settled() {
            return None;
        }
        let leaders = self.shard_leaders();
        let has_room = self.has_room();
        let observed = self.observed.lock();
        let is_alive = |node: &NodeId| self.fresh_heartbeat(&observed, *node).is_some();
        if !map.data_shards().all(|shard| leaders.get(&shard).is_some_and(is_alive)) {
            return None;
        }
        match wanted {
            // New shards get replicas on all nodes that are up, and would begin with too few.
            Some(count) if count > map.shard_count() && !state.nodes_in_service().all(|(node, _)| is_alive(&node)) => {
                None
            }
            Some(count) => has_room.then_some(Step::Resize(count)),
            None if map.shards_in(Stage::Starting).next().is_some() => None,
            None => {
                let moves = Some(map.balancing_moves(SLOT_MOVES)).filter(|moves| has_room || moves.is_empty())?;
                let orders =
                    moves.into_iter().map(|(slot, to)| meta::MoveSlotRequest { slot: slot.0.into(), to: to.0 });
                Some(Step::Balance(SlotOrders { orders: orders.collect() }))
            }
        }
    }

    /// Whether all nodes have room for the series of further slots, which are then in two shards.
    pub(super) fn has_room(&self) -> bool {
        let Some(own_limit_bytes) = self.delays.memory_limit_bytes else { return true };
        let mut observed = self.observed.lock();
        let used = observed.heartbeats.keys().filter_map(|node| {
            let heartbeat = self.fresh_heartbeat(&observed, *node)?;
            // Series are refused by what they are charged, which is usually more than what they take.
            let bytes = heartbeat.pressure.as_ref().map_or(heartbeat.memory_bytes, |pressure| pressure.needed_bytes);
            Some((bytes, heartbeat.memory_limit_bytes.unwrap_or(own_limit_bytes), *node))
        });
        let full = used.filter(|(bytes, limit_bytes, _)| *bytes as f64 > MOST_MEMORY * *limit_bytes as f64).max();
        let was_logged = std::mem::replace(&mut observed.waits_for_memory, full.is_some());
        if let Some((bytes, limit_bytes, node)) = full.filter(|_| !was_logged) {
            tracing::warn!(%node, bytes, limit_bytes, "shards and sites change their slots when the heads take less memory; see --storage.memory-limit");
        }
        full.is_none()
    }

    /// The number of shards that the nodes and the series need, if it has differed enough for long enough.
    fn due_count(&self, state: &ClusterState, map: &ShardMap) -> Option<u32> {
        let series = self.series();
        let series: u64 = map.shards_in(Stage::Serving).filter_map(|shard| series.get(&shard)).sum();
        let nodes = state.nodes_in_service().count();
        let count = map.shard_count();
        let now_ms = self.wall_ms();
        let needed = match ShardCount::needed(nodes, series) {
            // Up to half of the series may be the copies of an earlier change, which must not cause the next one.
            needed if needed > count && map.moved.values().any(|(_, at_ms)| now_ms - at_ms < COPIES_STAY_MS) => {
                ShardCount::needed(nodes, series / 2).max(count)
            }
            needed => needed,
        };
        let delay = match needed {
            _ if needed > count => Some(GROW_AFTER),
            _ if needed * SHRINK_RATIO <= count => Some(SHRINK_AFTER),
            _ => None,
        };
        let now = self.clock.now();
        let mut observed = self.observed.lock();
        let before = observed.other_count_since.take().filter(|(before, _)| Some(*before) == delay);
        let (delay, since) = *observed.other_count_since.insert(before.unwrap_or((delay?, now)));
        (now.duration_since(since) >= delay).then_some(needed)
    }

    pub(super) fn fresh_heartbeat<'a>(
        &self,
        observed: &'a LeaderObservations,
        node: NodeId,
    ) -> Option<&'a meta::HeartbeatRequest> {
        let heartbeat = observed.heartbeats.get(&node)?;
        (self.clock.now().duration_since(heartbeat.at) < LEASE).then_some(&*heartbeat.request)
    }
}
