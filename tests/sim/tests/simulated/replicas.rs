//! Nodes remove the replicas that their shards no longer have.

use std::path::Path;
use std::time::Duration;

use cluster_state::ClusterParams;
use consensus::SnapshotFolder;
use model::ShardId;
use proto::meta::place_request::Order;
use proto::meta::{MoveReplica, RecoverShard};
use sim::{Line, Node, Outsider, SimDisk, World, virtual_clock};
use stdx::Rng;

const NAMES: [&str; 3] = ["a", "b", "c"];
const SHARD: ShardId = ShardId(1);
const LIMIT: Duration = Duration::from_secs(10);

async fn wait_until(what: &str, is_so: impl AsyncFn() -> bool) {
    let waiting = async {
        while !is_so().await {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    };
    assert!(tokio::time::timeout(6 * LIMIT, waiting).await.is_ok(), "timed out waiting until {what}");
}

fn has_entries(node: &Node) -> bool {
    node.ingester.observer()().iter().any(|(shard, status)| *shard == SHARD && status.log_count > 0)
}

/// Nodes that are 200 ms apart. The only replica of a shard is moving from the first to the second.
async fn moving_shard() -> (Vec<Node>, Outsider) {
    let params = ClusterParams { shards: 1, replication: 1, block_window_ms: 7_200_000 };
    let world = World::new(&NAMES, params, virtual_clock(1_790_000_000_000));
    for from in NAMES {
        for to in NAMES.into_iter().filter(|to| *to != from) {
            world.wires.lay(from, to, &Line::new(1 << 30, Duration::from_millis(100)));
        }
    }
    let mut nodes = world.start_all().await;
    let outsider = world.outsider();
    wait_until("the shard exists", async || nodes.iter().any(has_entries)).await;
    nodes.sort_by_key(|node| !has_entries(node));
    let [from, to] = [0, 1].map(|at| nodes[at].ingester.identity().node.0);
    let order = Order::Move(MoveReplica { from, to, force: false });
    wait_until("the move is accepted", async || outsider.client.place(SHARD, order, LIMIT).await.is_ok()).await;
    wait_until("the new replica has entries", async || has_entries(&nodes[1])).await;
    (nodes, outsider)
}

#[tokio::test(start_paused = true)]
async fn a_node_far_from_meta_removes_a_replica_that_has_moved() {
    let (nodes, _outsider) = moving_shard().await;
    wait_until("the old replica is removed", async || !has_entries(&nodes[0])).await;
}

#[tokio::test(start_paused = true)]
async fn a_shard_that_is_lost_during_a_move_is_recreated_without_the_joining_replica() {
    let (mut nodes, outsider) = moving_shard().await;
    let lost = nodes.remove(0);
    let id = lost.ingester.identity().node;
    lost.kill().await;
    tokio::time::sleep(LIMIT).await;
    outsider.client.remove(id, true, LIMIT).await.unwrap();
    let recreate = async || outsider.client.place(SHARD, Order::Recover(RecoverShard { survivor: 0 }), LIMIT).await;
    let refusal = recreate().await.unwrap_err().message;
    assert!(refusal.contains("is still removing its former replica"), "{refusal}");
    wait_until("the joining replica is removed", async || !nodes.iter().any(has_entries)).await;
    wait_until("the order is accepted", async || recreate().await.is_ok()).await;
    wait_until("the shard exists again", async || nodes.iter().any(has_entries)).await;
}

#[test]
fn a_power_loss_does_not_bring_back_the_manifest_of_a_removed_replica() {
    let path = Path::new("shards/1");
    for seed in 0..64 {
        let hardware = SimDisk::new(Rng::from_seed(seed));
        let disk = hardware.open();
        for name in ["open.head", "MANIFEST"] {
            disk.write_atomic(&path.join(name), &[b"old"]).unwrap();
        }
        SnapshotFolder::new(disk.clone(), path.to_owned()).remove().unwrap();
        // The replica is added again, and begins to receive a snapshot.
        disk.create_folders(path).unwrap();
        hardware.power_off();
        let names = hardware.open().list(path).unwrap();
        assert!(!names.iter().any(|name| name == "MANIFEST"), "seed {seed}: {names:?}");
    }
}
