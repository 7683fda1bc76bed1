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

/// The shards whose files an ingester has removed, by its log: a replica has a folder only after its first snapshot. After a restart it
/// may open a replica by an outdated map first, which gives another message.
fn removed(cluster: &Cluster, ingester: &str) -> Vec<String> {
    let messages =
        ["replica removed shard=", "removed the files of a replica that moved while this node was down shard="];
    let shard_of = |line: &str| messages.iter().find_map(|message| Some(line.split_once(message)?.1.to_owned()));
    cluster.log(ingester).lines().filter_map(shard_of).collect()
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

    cluster.wait_until_settled();
    // This node learns of the removal when it is back, and its flag, which has not changed, reshards nothing.
    cluster.kill("ingester-3");
    reshard(&cluster, &fleet, "4");
    let four = json!([[1, 1024], [2, 1024], [3, 1024], [4, 1024]]);
    wait_until("the retired shard is removed", TIMEOUT, || (shards(&cluster) == four).then_some(()));
    check(&cluster, &fleet);
    cluster.restart("ingester-3");
    wait_until("its files are removed", TIMEOUT, || (!removed(&cluster, "ingester-3").is_empty()).then_some(()));
    assert!(!cluster.path("ingester-3/node/shards/5").try_exists().unwrap());
    cluster.wait_until_settled();
    assert_eq!(removed(&cluster, "ingester-3"), ["5"]);
    check(&cluster, &fleet);
}
