//! Moves slots between shards. A move is written to the shard map, and its steps are repeated until it is done.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use cluster_state::{ClusterState, wire};
use futures::StreamExt;
use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use model::{NodeId, ShardId};
use proto::ingest::GiveSlotRequest;
use proto::meta;
use proto::meta::command::Command;
use proto::meta::reshard::{SlotsMoved, Step};
use ring::{ShardMap, SlotMove};
use stdx::event;
use transport::{ErrorKind, RpcError};

use super::{LEASE, Leader};
use crate::placement;
use crate::placement::ShardLoad;

/// How many slots move at once. A copy takes only a few entries, but the slot's writers wait for it.
pub(super) const SLOT_MOVES: usize = 128;

/// How long a move that is done waits for others. Each end is sent to all processes, so they share one.
const END_LINGER: Duration = Duration::from_millis(250);

/// Asks the leader of a slot's old owner to hand the slot to its new owner.
pub type GiveSlot = Arc<dyn Fn(NodeId, GiveSlotRequest) -> BoxFuture<'static, Result<(), RpcError>> + Send + Sync>;

impl Leader {
    /// Accepts an order to move a slot.
    ///
    /// # Errors
    /// [`ErrorKind::Rejected`] with the reason; [`ErrorKind::Unavailable`] until the leaders of the shards are known.
    pub(crate) async fn move_slot(
        &self,
        state: &ClusterState,
        request: meta::MoveSlotRequest,
    ) -> Result<meta::MoveSlotReply, RpcError> {
        let refused = |why: String| RpcError::new(ErrorKind::Rejected, why);
        let slot = wire::slot_from_proto(request.slot).map_err(|error| refused(error.to_string()))?;
        let to = ShardId(request.to);
        // Without a leader of both shards the move could not finish, and the slot's samples would have to wait.
        if let Some(map) = placement::slot_ordered(state, slot, to)? {
            let leaders = self.shard_leaders();
            if let Some(shard) = [map.shard_of(slot), to].into_iter().find(|shard| !leaders.contains_key(shard)) {
                // A new leader of meta has no heartbeats yet, so the caller tries again.
                let silences = self.silences(state);
                let may_report =
                    |node| self.heartbeat_of(node).is_none() && silences.get(&node).is_some_and(|it| *it < LEASE);
                let is_unknown = map.replicas(shard).iter().copied().any(may_report);
                let kind = if is_unknown { ErrorKind::Unavailable } else { ErrorKind::Rejected };
                let why = format!("shard {shard} has no leader: no slot can move before it has one");
                return Err(RpcError::new(kind, why));
            }
        }
        let answer = self.propose(Command::MoveSlot(request)).await?;
        Ok(meta::MoveSlotReply { version: answer.version })
    }

    /// Begins to move the hottest slot of a shard that has been overloaded for long enough.
    pub(super) async fn send_hot_slots(&self, state: &ClusterState) {
        let (Some(after), Some(map)) = (self.delays.move_slots_after, &state.shard_map) else { return };
        let now = self.clock.now();
        let loads = placement::settled(map, &self.loads());
        let hot = placement::hot_shards(map, &loads);
        let overloaded: Vec<ShardId> = {
            let mut observed = self.observed.lock();
            observed.hot_since.retain(|shard, _| hot.contains(shard));
            for shard in &hot {
                observed.hot_since.entry(*shard).or_insert(now);
            }
            observed
                .hot_since
                .iter()
                .filter(|(_, since)| now.duration_since(**since) >= after)
                .map(|(shard, _)| *shard)
                .collect()
        };
        for from in overloaded {
            // The move changes the loads of both shards, so the delay starts again.
            self.observed.lock().hot_since.remove(&from);
            if let Some((slot, to)) = placement::slot_to_move(map, &loads, from, self.wall_ms()) {
                let request = meta::MoveSlotRequest { slot: u32::from(slot.0), to: to.0 };
                if self.try_propose(Command::MoveSlot(request)).await {
                    tracing::info!(name: event::MOVE, %slot, %from, %to, "a hot slot is to move");
                }
                // Other shards are checked again with the new map.
                return;
            }
        }
    }

    /// The load of each shard, by its leader's last heartbeat.
    fn loads(&self) -> BTreeMap<ShardId, ShardLoad> {
        let now = self.clock.now();
        let heartbeats = self.heartbeats();
        let fresh = heartbeats.values().filter(|heartbeat| now.duration_since(heartbeat.at) < LEASE);
        let led = fresh.flat_map(|heartbeat| &heartbeat.request.replicas).filter(|replica| replica.is_leader);
        led.map(|replica| (ShardId(replica.shard), ShardLoad::reported(replica))).collect()
    }

    /// Takes the next step of the resize that is under way, or else of each move whose shards have leaders.
    pub(super) async fn step_slots(&self, state: &ClusterState) {
        let Some(map) = &state.shard_map else { return };
        if let Some((tenant, slots)) = &map.resizing {
            return self.step_resize(map, tenant, *slots).await;
        }
        if let Some(change) = &map.site_change {
            return self.step_site_change(map, change).await;
        }
        let leaders = self.shard_leaders();
        let can_go = map.moves.iter().filter_map(|it| Some((*it, *leaders.get(&it.from)?, *leaders.get(&it.to)?)));
        let mut giving: FuturesUnordered<_> =
            can_go.take(SLOT_MOVES).map(|(it, from, to)| self.give(map, it, from, to)).collect();
        while let Some(first) = giving.next().await {
            let mut moves = Vec::from_iter(first);
            let others = async {
                while let Some(next) = giving.next().await {
                    moves.extend(next);
                }
            };
            self.clock.timeout(END_LINGER, others).await;
            self.end_moves(map, moves).await;
        }
    }

    async fn end_moves(&self, map: &ShardMap, moves: Vec<SlotMove>) {
        let at_ms = self.wall_ms();
        let ended = |it: &SlotMove| meta::SlotMoved { r#move: it.id, at_ms };
        let command = match &moves[..] {
            [] => return,
            [only] => Command::SlotMoved(ended(only)),
            all => {
                let step = Step::Moved(SlotsMoved { moves: all.iter().map(ended).collect() });
                Command::Reshard(meta::Reshard { step: Some(step), map_epoch: map.epoch })
            }
        };
        if self.try_propose(command).await && !map.scaling.is_balancing {
            for SlotMove { slot, from, to, .. } in moves {
                tracing::info!(%slot, %from, %to, "a slot has moved");
            }
        }
    }

    /// Returns the move if the new owner has the slot's state.
    async fn give(&self, map: &ShardMap, it: SlotMove, from: NodeId, to: NodeId) -> Option<SlotMove> {
        let SlotMove { id, slot, .. } = it;
        let request = GiveSlotRequest {
            r#move: id,
            slot: slot.0.into(),
            from: it.from.0,
            to: it.to.0,
            to_leader: to.0,
            sites: wire::sites_to_proto(&map.sites),
            tenants: map.tenants.iter().map(|(tenant, slots)| wire::tenant_slots_to_proto(tenant, slots)).collect(),
        };
        let given = (self.steps.give_slot)(from, request).await;
        given.inspect_err(|error| tracing::info!(%slot, %error, "a slot could not be moved yet")).ok().map(|()| it)
    }
}
