//! Moves slots.

use anyhow::{Result, anyhow, bail};
use cluster_state::ClusterState;
use model::{ShardId, Slot};
use serde_json::json;

use crate::cluster::{Cluster, ORDER_LIMIT, failed};
use crate::output::{CommandOutput, Output, progress};

/// Moves a slot, and waits until the move is done.
pub(crate) async fn move_slot(cluster: &Cluster, slot: Slot, to: ShardId, output: Output) -> Result<CommandOutput> {
    let ordered = cluster.client.move_slot(slot, to, ORDER_LIMIT).await;
    let version = ordered.map_err(|error| failed(&format!("move slot {slot} to shard {to}"), &error))?;
    cluster.client.reached(version).await;
    let mut states = cluster.client.watch();
    let mut is_reported = false;
    loop {
        let state = states.borrow_and_update().clone();
        match where_is(&state, slot) {
            (owner, None) if owner == Some(to) => {
                let data = json!({"slot": slot.0, "shard": to.0});
                return Ok(CommandOutput::good(data, format!("slot {slot} is in shard {to}\n")));
            }
            (owner, None) => {
                let owner = owner.map_or(0, |owner| owner.0);
                bail!("slot {slot} is in shard {owner}: another command has moved it again");
            }
            (_, Some(from)) if !is_reported => {
                progress(output, &format!("slot {slot} is moving from shard {from} to shard {to}"));
                is_reported = true;
            }
            (_, Some(_)) => {}
        }
        states.changed().await.map_err(|_| anyhow!("the client of meta ended"))?;
    }
}

/// The owner of a slot, and the shard that it is moving away from, if any.
fn where_is(state: &ClusterState, slot: Slot) -> (Option<ShardId>, Option<ShardId>) {
    let map = state.shard_map.as_ref();
    let under_way = map.and_then(|map| map.moves.iter().find(|it| it.slot == slot));
    (map.map(|map| map.shard_of(slot)), under_way.map(|it| it.from))
}
