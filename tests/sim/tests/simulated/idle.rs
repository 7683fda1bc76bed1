//! The messages of a cluster without writes and reads.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use cluster_state::ClusterParams;
use parking_lot::Mutex;
use sim::{World, virtual_clock};

const START_MS: i64 = 1_790_000_000_000;
const SECONDS: u64 = 60;

/// The packets per second between each pair of machines, in both directions together, long after a client has contacted the nodes.
async fn packets_when_idle(names: &[&str], shards: u32) -> BTreeMap<[String; 2], f64> {
    let params = ClusterParams { shards, replication: 3, block_window_ms: 7_200_000 };
    let world = World::new(names, params, virtual_clock(START_MS));
    let counts = Arc::<Mutex<BTreeMap<[String; 2], f64>>>::default();
    let counting = counts.clone();
    world.wires.observe(move |from, to, _| {
        *counting.lock().entry([from.min(to).to_owned(), from.max(to).to_owned()]).or_default() += 1.0 / SECONDS as f64;
    });
    let nodes = world.start_all().await;
    let outsider = world.outsider();
    tokio::time::sleep(Duration::from_secs(30)).await;
    outsider.client.newest_state(Duration::from_secs(10)).await.unwrap();
    tokio::time::sleep(Duration::from_secs(SECONDS)).await;
    counts.lock().clear();
    tokio::time::sleep(Duration::from_secs(SECONDS)).await;
    let counts = counts.lock().clone();
    for node in nodes {
        node.kill().await;
    }
    outsider.stop().await;
    counts
}

#[tokio::test(start_paused = true)]
async fn idle_ingesters_send_few_packets_however_many_shards_they_have() {
    let names = ["a", "b", "c"];
    for shards in [4, 32] {
        let packets = packets_when_idle(&names, shards).await;
        assert!(packets.values().sum::<f64>() <= 75.0, "with {shards} shards: {packets:.1?}");
        let of_client = packets.keys().filter(|pair| pair.iter().any(|name| !names.contains(&name.as_str())));
        assert_eq!(of_client.count(), 1, "a client keeps only the connection of its watch: {packets:.1?}");
    }
}
