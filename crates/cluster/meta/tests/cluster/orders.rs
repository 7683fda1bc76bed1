//! Operators' orders about replicas.

use cluster_state::{Client, FEATURE_LEVEL};
use model::{NodeId, ShardId};
use proto::meta as wire;
use proto::meta::place_request::Order;
use ring::Shard;

use crate::SOON;
use crate::node::{STEP_TIME, World};

const SHARD: ShardId = ShardId(1);

async fn report(client: &Client, node: NodeId, replica: wire::ReplicaStatus) {
    let replicas = vec![wire::ReplicaStatus { shard: SHARD.0, ..replica }];
    let heartbeat =
        wire::HeartbeatRequest { node_id: node.0, feature_level: FEATURE_LEVEL, replicas, ..Default::default() };
    client.heartbeat(heartbeat, SOON).await.unwrap();
}

async fn wait_for(client: &Client, id: ShardId, holds: impl Fn(&Shard) -> bool) -> Shard {
    let mut states = client.watch();
    let state = states.wait_for(|state| state.shard_map.as_ref().is_some_and(|map| holds(&map.shards[&id])));
    tokio::time::timeout(SOON * 3, state).await.unwrap().unwrap().shard_map.as_ref().unwrap().shards[&id].clone()
}

#[tokio::test(start_paused = true)]
async fn the_end_of_a_slow_step_does_not_undo_an_order() {
    let world = World::new(&["a", "b", "c"]);
    let nodes = world.start_all(3).await;
    let client = &nodes[0].client;
    let replicas = wait_for(client, SHARD, |_| true).await.replicas;
    for node in &replicas {
        let voters = replicas.iter().map(|node| node.0).collect();
        report(client, *node, wire::ReplicaStatus { is_leader: *node == replicas[0], voters, ..Default::default() })
            .await;
    }
    client.place(SHARD, Order::Rebuild(replicas[2].0), SOON).await.unwrap();
    tokio::time::sleep(STEP_TIME / 4).await;
    client.place(SHARD, Order::Lead(replicas[1].0), SOON).await.unwrap();
    let shard = wait_for(client, SHARD, |shard| shard.replicas.len() == 2).await;
    assert_eq!((shard.replicas, shard.by_hand), (vec![replicas[1], replicas[0]], true));
}

#[tokio::test(start_paused = true)]
async fn a_shard_is_not_recovered_from_a_replica_that_lacks_committed_entries_of_another() {
    let world = World::new(&["a", "b", "c", "d"]);
    let nodes = world.start_all(4).await;
    let replicas = wait_for(&nodes[0].client, SHARD, |_| true).await.replicas;
    let former = nodes.iter().find(|node| !replicas.contains(&node.identity.node)).unwrap();
    let client = &former.client;
    let survivor = replicas[0];
    for lost in &replicas[1..] {
        client.remove(*lost, true, SOON).await.unwrap();
        wait_for(client, ShardId::META, |meta| meta.is_stable() && !meta.replicas.contains(lost)).await;
    }
    let recover = async |committed_count| {
        report(client, survivor, wire::ReplicaStatus { log_count: 7, ..Default::default() }).await;
        report(client, former.identity.node, wire::ReplicaStatus { committed_count, ..Default::default() }).await;
        client.place(SHARD, Order::Recover(wire::RecoverShard { survivor: survivor.0 }), SOON).await
    };
    let refused = recover(8).await.unwrap_err();
    assert!(refused.message.contains(&format!("has entries of shard 1 that node {survivor} lacks")), "{refused}");
    recover(7).await.unwrap();
}
