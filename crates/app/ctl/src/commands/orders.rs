//! Commands that change the placement of replicas, and their progress.

use std::time::Duration;

use anyhow::{Result, anyhow, bail};
use cluster_status::{ClusterStatus, ShardStatus};
use model::{NodeId, RingName, ShardId};
use proto::ingest::TransferLeaderRequest;
use proto::ingest::ingest_client::IngestClient;
use proto::meta::place_request::Order;
use proto::meta::{MoveReplica, Release};
use serde_json::json;
use transport::deadline;

use crate::cluster::{Cluster, ORDER_LIMIT, failed};
use crate::output::{CommandOutput, Output, progress, with_advice};

/// The pause between two checks of a command's progress.
const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// How long to wait for a leadership transfer: an election takes less than two seconds.
const HAND_OVER_LIMIT: Duration = Duration::from_secs(15);
/// The request to transfer the leadership is repeated after this many checks.
const CHECKS_PER_REQUEST: u32 = 8;

/// Drains a node, and prints the progress.
pub(crate) async fn drain(cluster: &Cluster, node: NodeId, cancel: bool, output: Output) -> Result<CommandOutput> {
    let drained = cluster.client.drain(node, cancel, ORDER_LIMIT).await;
    drained.map_err(|error| failed(&format!("drain node {node}"), &error))?;
    if cancel {
        let data = json!({"node": node.0, "state": "up"});
        return Ok(CommandOutput::good(data, format!("the drain of node {node} is cancelled\n")));
    }
    let mut states = cluster.client.watch();
    let mut reported = None;
    loop {
        let state = states.borrow_and_update().clone();
        let is_draining = state.nodes.get(&node).is_some_and(|node| node.state == cluster_state::NodeState::Draining);
        let held = state.replicas_on(node);
        match reported {
            _ if is_draining && held == 0 => {
                let data = json!({"node": node.0, "state": "draining", "replicas": 0});
                return Ok(CommandOutput::good(
                    data,
                    format!("node {node} is drained: it can be stopped, and then removed\n"),
                ));
            }
            _ if is_draining && reported != Some(held) => {
                progress(output, &format!("node {node} holds {held} replicas"));
                reported = Some(held);
            }
            Some(_) if !is_draining => bail!("the drain of node {node} was cancelled"),
            // Nothing has changed, or the first state is from before the command.
            _ => {}
        }
        states.changed().await.map_err(|_| anyhow!("the client of meta ended"))?;
    }
}

/// Removes a node from the cluster permanently.
pub(crate) async fn remove(cluster: &Cluster, node: NodeId, force: bool) -> Result<CommandOutput> {
    let removed = cluster.client.remove(node, force, ORDER_LIMIT).await;
    removed.map_err(|error| failed(&format!("remove node {node}"), &error))?;
    Ok(CommandOutput::good(json!({"node": node.0, "state": "gone"}), format!("node {node} is removed\n")))
}

/// Raises the feature level of the cluster.
pub(crate) async fn finalize(cluster: &Cluster) -> Result<CommandOutput> {
    let raised = cluster.client.finalize(ORDER_LIMIT).await;
    let level = raised.map_err(|error| failed("raise the feature level", &error))?;
    let text = format!("the cluster is at feature level {level}: older binaries are refused, except at edge sites\n");
    Ok(CommandOutput::good(json!({"featureLevel": level}), text))
}

/// Removes a ring without scrapers.
pub(crate) async fn remove_ring(cluster: &Cluster, ring: &RingName) -> Result<CommandOutput> {
    let removed = cluster.client.remove_ring(ring, ORDER_LIMIT).await;
    removed.map_err(|error| failed(&format!("remove ring {ring}"), &error))?;
    Ok(CommandOutput::good(json!({"ring": ring.as_str()}), format!("ring {ring} is removed\n")))
}

/// Makes a node the leader of a shard. Meta stores the preference, so that any other leader transfers the leadership when it
/// can. The current leader is also asked to do so at once.
pub(crate) async fn transfer_leader(cluster: &Cluster, shard: ShardId, node: NodeId) -> Result<CommandOutput> {
    let what = format!("transfer the leadership of shard {shard} to node {node}");
    let version = cluster.client.place(shard, Order::Lead(node.0), ORDER_LIMIT).await;
    cluster.client.reached(version.map_err(|error| failed(&what, &error))?).await;
    let until = cluster.clock.now() + HAND_OVER_LIMIT;
    for check in 0u32.. {
        let leader = cluster.status().await?.leader_of(shard);
        if leader == Some(node) {
            let data = json!({"shard": shard.0, "leader": node.0});
            return Ok(CommandOutput::good(data, format!("node {node} leads shard {shard}\n")));
        }
        if cluster.clock.now() >= until {
            break;
        }
        if let Some(connection) = leader
            .filter(|_| check.is_multiple_of(CHECKS_PER_REQUEST) && shard != ShardId::META)
            .and_then(|leader| cluster.nodes.client(leader))
        {
            let request = TransferLeaderRequest { shard: shard.0, to: node.0 };
            let mut connection = IngestClient::new(connection);
            // The node may not be the leader any more: the next check shows the new one.
            drop(deadline(&cluster.clock, ORDER_LIMIT, connection.transfer_leader(request)).await);
        }
        cluster.clock.sleep(POLL_INTERVAL).await;
    }
    Err(anyhow!(
        "node {node} does not lead shard {shard} yet; the leadership is transferred as soon as that is possible"
    ))
}

/// Moves a replica, and prints the progress.
pub(crate) async fn move_replica(
    cluster: &Cluster,
    shard: ShardId,
    order: MoveReplica,
    output: Output,
) -> Result<CommandOutput> {
    let MoveReplica { from, to, .. } = order;
    let placed = cluster.client.place(shard, Order::Move(order), ORDER_LIMIT).await;
    placed.map_err(|error| failed(&format!("move shard {shard} from node {from} to node {to}"), &error))?;
    let replicas = settle(cluster, shard, output).await?;
    if !replicas.contains(&to) || replicas.contains(&from) {
        bail!(
            "shard {shard} is on nodes {replicas:?}: placement changed the move, probably because a node is unreachable"
        );
    }
    let data = json!({"shard": shard.0, "replicas": replicas});
    Ok(CommandOutput::good(data, format!("shard {shard} is on nodes {replicas:?}\n")))
}

/// Rebuilds a replica, and prints the progress.
pub(crate) async fn rebuild(cluster: &Cluster, shard: ShardId, node: NodeId, output: Output) -> Result<CommandOutput> {
    let placed = cluster.client.place(shard, Order::Rebuild(node.0), ORDER_LIMIT).await;
    placed.map_err(|error| failed(&format!("rebuild the replica of shard {shard} on node {node}"), &error))?;
    let replicas = settle(cluster, shard, output).await?;
    if !replicas.contains(&node.0) {
        bail!("shard {shard} is on nodes {replicas:?}: node {node} became unreachable and was replaced");
    }
    let data = json!({"shard": shard.0, "replicas": replicas});
    Ok(CommandOutput::good(data, format!("the replica of shard {shard} on node {node} is rebuilt\n")))
}

/// Lets placement balance a shard again.
pub(crate) async fn unpin(cluster: &Cluster, shard: ShardId) -> Result<CommandOutput> {
    let placed = cluster.client.place(shard, Order::Release(Release {}), ORDER_LIMIT).await;
    placed.map_err(|error| failed(&format!("unpin shard {shard}"), &error))?;
    Ok(CommandOutput::good(json!({"shard": shard.0, "pinned": false}), format!("shard {shard} is unpinned\n")))
}

/// Waits until the replica changes of a shard are done, and prints the progress. Returns the nodes of its replicas.
async fn settle(cluster: &Cluster, shard: ShardId, output: Output) -> Result<Vec<u64>> {
    let mut reported = String::new();
    loop {
        let status =
            cluster.status().await.map_err(|error| with_advice(error, "The change continues in the background"))?;
        let Some(now) = status.shard(shard) else { bail!("there is no shard {shard}") };
        let changes = pending_changes(&status, now);
        if changes.is_empty() {
            return Ok(now.replicas.clone());
        }
        if changes != reported {
            progress(output, &format!("shard {shard}: {changes}"));
            reported = changes;
        }
        cluster.clock.sleep(POLL_INTERVAL).await;
    }
}

/// The pending replica changes of a shard; empty if there are none.
fn pending_changes(status: &ClusterStatus, shard: &ShardStatus) -> String {
    let reports = || status.replicas_of(shard.shard);
    let committed = reports().map(|(_, replica)| replica.committed).max().unwrap_or(0);
    let joins = |node: &u64| {
        let applied = reports().find(|(it, _)| it.id == *node).map_or(0, |(_, replica)| replica.applied);
        format!("node {node} is joining, with {applied} of {committed} entries")
    };
    let parts = shard.joining.iter().map(joins);
    let parts = parts.chain(shard.leaving.iter().map(|node| format!("node {node} is leaving")));
    let dropping = shard.rebuilding.iter().filter(|node| !shard.leaving.contains(node));
    parts.chain(dropping.map(|node| format!("node {node} is removing its data"))).collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use cluster_status::{NodeStatus, ReplicaStatus};

    #[test]
    fn progress_names_nodes_that_join_leave_and_drop_data() {
        let node = |id, applied| NodeStatus {
            id,
            replicas: vec![ReplicaStatus { shard: 3, applied, committed: 90, ..ReplicaStatus::default() }],
            ..NodeStatus::default()
        };
        let status = ClusterStatus { nodes: vec![node(1, 90), node(4, 7)], ..ClusterStatus::default() };
        let check = |joining: &[u64], leaving: &[u64], rebuilding: &[u64], expected: &str| {
            let joining = joining.to_vec();
            let leaving = leaving.to_vec();
            let rebuilding = rebuilding.to_vec();
            let shard = ShardStatus { shard: 3, joining, leaving, rebuilding, ..ShardStatus::default() };
            assert_eq!(pending_changes(&status, &shard), expected);
        };
        check(&[4], &[2], &[], "node 4 is joining, with 7 of 90 entries, node 2 is leaving");
        check(&[], &[2], &[2], "node 2 is leaving");
        check(&[], &[], &[2], "node 2 is removing its data");
        check(&[], &[], &[], "");
    }
}
