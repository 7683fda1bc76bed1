//! The number of shards changes while targets are scraped and read.

use serde_json::{Value, json};

use crate::cluster::{Cluster, Options, TIMEOUT, wait_until};
use crate::fleet::Fleet;
use crate::journal::check;

const TARGETS: usize = 16;

/// The id and the number of slots of each data shard.
fn shards(cluster: &Cluster) -> Value {
    let status = cluster.order(&["shards"]);
    status["shards"].as_array().unwrap()[1..].iter().map(|shard| json!([shard["shard"], shard["slots"]])).collect()
}

/// Reads all acknowledged samples again and again until the slots have moved.
fn reshard(cluster: &Cluster, fleet: &Fleet, count: &str) {
    std::thread::scope(|scope| {
        let command = scope.spawn(|| cluster.order(&["reshard", count]));
        while !command.is_finished() {
            cluster.wait_for_more_scrapes(TARGETS);
            check(cluster, fleet);
        }
        assert_eq!(command.join().unwrap()["shards"].to_string(), count);
    });
}

#[test]
fn shards_are_added_and_removed_without_losing_a_sample() {
    let fleet = Fleet::start(TARGETS);
    // The other shards keep all their samples, so that only those of removed shards must be read from the bucket.
    let mut cluster = Cluster::start(&fleet, Options { block_window: "20s", ..Options::default() });
    cluster.wait_for_scrapes(2 * TARGETS);
    wait_until("meta has the flag --shards", TIMEOUT, || {
        (cluster.status()["data"]["wantedShards"] == "4").then_some(())
    });
    reshard(&cluster, &fleet, "5");
    assert_eq!(shards(&cluster), json!([[1, 820], [2, 819], [3, 819], [4, 819], [5, 819]]));

    // This node learns of the removal when it is back, and its flag, which has not changed, reshards nothing.
    cluster.kill("ingester-3");
    reshard(&cluster, &fleet, "4");
    let four = json!([[1, 1024], [2, 1024], [3, 1024], [4, 1024]]);
    wait_until("the retired shard is removed", TIMEOUT, || (shards(&cluster) == four).then_some(()));
    check(&cluster, &fleet);
    cluster.restart("ingester-3");
    let folder = cluster.path("ingester-3/node/shards");
    wait_until("its files are removed", TIMEOUT, || (!folder.join("5").try_exists().unwrap()).then_some(()));
    assert!(folder.join("4").try_exists().unwrap());
    cluster.wait_until_settled();
    check(&cluster, &fleet);
}
