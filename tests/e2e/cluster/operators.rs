//! Operations with `ringwood ctl`, on clusters of real processes.

use std::path::Path;

use serde_json::{Value, json};

use crate::cluster::{Cluster, Options, TIMEOUT, wait_until};
use crate::fleet::Fleet;
use crate::journal::{check, readable};

/// Parts of the messages with which meta refuses an order during an election, or while a heartbeat is late.
const NOT_YET: [&str; 5] = [
    "has no leader: nothing can be changed",
    "sends no heartbeats",
    "has not opened its replica",
    "entries of shard",
    "is unreachable, or has no intact replica",
];
/// A part of the message with which meta refuses a rebuild while other replicas are silent.
const OTHERS_ARE_SILENT: &str = "for a majority: replicas on";

#[test]
fn replicas_and_leaders_can_be_moved() {
    let fleet = Fleet::start(8);
    let mut cluster = Cluster::start(&fleet, Options::default());
    cluster.add_ingester("ingester-4", "b");
    cluster.wait_for_scrapes(8);
    wait_until("node 4 is filled", TIMEOUT, || {
        let nodes = cluster.order(&["nodes"]);
        let node = nodes["nodes"].as_array()?.iter().find(|node| node["id"] == 4)?;
        (!node["replicas"].as_array()?.is_empty()).then_some(())
    });
    cluster.wait_until_settled();

    let shard = settled_shard(&cluster, &json!([1, 2, 3]));
    let of = shard.as_str();
    // One zone has two nodes: the others' replicas can't go there.
    let zone_b = replicas_in_zone_b(&cluster);
    let other = zone_b.iter().find(|node| **node != 4).copied().unwrap();
    let outside = [1, 2, 3].into_iter().find(|node| *node != other).unwrap();
    let (code, refused) = cluster.ctl(&["move", of, "--from", &outside.to_string(), "--to", "4"]);
    assert!(code == 1 && refused["error"].as_str().unwrap().contains("zone \"b\""), "{refused}");
    let moved = order_when_possible(&cluster, &["move", of, "--from", &other.to_string(), "--to", "4"]);
    assert!(moved["replicas"].as_array().unwrap().contains(&json!(4)), "{moved}");
    let (code, again) = cluster.ctl(&["move", of, "--from", &other.to_string(), "--to", "4"]);
    assert_eq!((code, &again["replicas"]), (0, &moved["replicas"]), "the same command has no further effect");

    let led = order_when_possible(&cluster, &["transfer-leader", of, "4"]);
    assert_eq!(led["leader"], 4);
    let rebuilt = order_when_possible(&cluster, &["rebuild", of, "4"]);
    assert!(rebuilt["replicas"].as_array().unwrap().contains(&json!(4)));
    let (code, unknown) = cluster.ctl(&["rebuild", of, "77"]);
    assert!(code == 1 && unknown["error"].as_str().unwrap().contains("never part"), "{unknown}");

    // A replica that the others need for a majority is not dropped.
    let lost = [outside, if outside == 1 { 2 } else { 1 }].into_iter().find(|node| *node != other).unwrap();
    let name = format!("ingester-{}", ingester_of(&cluster, lost));
    cluster.kill(&name);
    wait_until_silent(&cluster, &[lost]);
    let (code, refused) = ctl_until_decided(&cluster, &["rebuild", of, "4"], &NOT_YET);
    assert!(code == 1 && refused["error"].as_str().unwrap().contains("for a majority"), "{refused}");
    // This comes last, because placement may then move the shard away from node 4.
    order_when_possible(&cluster, &["unpin", of]);
    check(&cluster, &fleet);
}

#[test]
fn shards_can_be_recovered_without_a_majority() {
    let fleet = Fleet::start(8);
    let mut cluster = Cluster::start(&fleet, Options::default());
    cluster.add_ingester("ingester-4", "b");
    cluster.wait_for_scrapes(8);
    wait_until("node 4 is filled", TIMEOUT, || (!shards_of(&cluster, 4).is_empty()).then_some(()));
    // Placement must begin no further move. It leaves these shards alone, half of which are led by a node that will be lost.
    for (shard, name) in (1..=4).zip(["ingester-1", "ingester-3"].into_iter().cycle()) {
        order_when_possible(&cluster, &["transfer-leader", &shard.to_string(), &cluster.node_of(name).to_string()]);
    }
    cluster.wait_until_settled();

    // Node 4 and another node of the same shard are lost: meta still has two of its three replicas, the shard has one.
    let shard = shards_of(&cluster, 4)[0];
    let lost = cluster.holders(shard).into_iter().find(|node| *node != 4).unwrap();
    let name = format!("ingester-{}", ingester_of(&cluster, lost));
    cluster.kill("ingester-4");
    cluster.kill(&name);
    wait_until_silent(&cluster, &[4, lost]);
    let of: Vec<u64> = shards_of(&cluster, 4).into_iter().filter(|id| cluster.holders(*id).contains(&lost)).collect();
    let survivor =
        |id: u64| cluster.holders(id).into_iter().find(|node| ![4, lost].contains(node)).unwrap().to_string();
    let survivors: Vec<(String, String)> = of.iter().map(|id| (id.to_string(), survivor(*id))).collect();
    wait_until("the survivor reports shards without a leader", TIMEOUT, || {
        (cluster.sum("ingester", "ringwood_ingester_leaderless_shards") >= of.len() as f64).then_some(())
    });
    let (id, node) = &survivors[0];
    let (code, refused) = cluster.ctl(&["recover", "shard", id, "--survivor", node, "--yes"]);
    assert!(code == 1 && refused["error"].as_str().unwrap().contains("may still have most"), "{refused}");
    cluster.order(&["remove", "4", "--force"]);
    cluster.order(&["remove", &lost.to_string(), "--force"]);
    let (code, asked) = cluster.ctl(&["recover", "shard", id, "--survivor", node]);
    assert!(code == 1 && asked["error"].as_str().unwrap().contains("--yes"), "{asked}");
    for (id, node) in &survivors {
        let recovered = order_when_possible(&cluster, &["recover", "shard", id, "--survivor", node, "--yes"]);
        assert_eq!(recovered["leader"].to_string(), *node);
    }
    // Every target is scraped and acknowledged again, and the other node is let in.
    cluster.wait_for_more_scrapes(10 * 8);
    wait_until("the shards have two replicas again", TIMEOUT, || {
        of.iter().all(|id| cluster.holders(*id).len() == 2).then_some(())
    });
    assert!(!readable(&cluster).is_empty());
}

#[test]
fn shards_without_replicas_can_be_recreated() {
    let fleet = Fleet::start(8);
    let mut cluster = Cluster::start(&fleet, Options::default());
    let newcomers = [("ingester-4", "a"), ("ingester-5", "b"), ("ingester-6", "c")];
    for (name, zone) in newcomers {
        cluster.add_ingester(name, zone);
    }
    cluster.wait_for_scrapes(8);
    let lost = wait_until("the newcomers have joined", TIMEOUT, || {
        newcomers.iter().map(|(name, _)| cluster.joined(name)).collect::<Option<Vec<_>>>()
    });

    // All shards except meta move away from their initial members, zone by zone.
    for (place, to) in lost.iter().enumerate() {
        let from = cluster.node_of(&format!("ingester-{}", place + 1));
        for shard in 1..=4 {
            let order = ["move", &shard.to_string(), "--from", &from.to_string(), "--to", &to.to_string()];
            // A move that is in progress has to finish first.
            wait_until("a shard has moved", TIMEOUT, || {
                (cluster.holders(shard).contains(to) || cluster.ctl(&order).0 == 0).then_some(())
            });
        }
    }
    cluster.wait_until_settled();
    newcomers.iter().for_each(|(name, _)| cluster.kill(name));
    wait_until_silent(&cluster, &lost);
    for node in &lost {
        cluster.order(&["remove", &node.to_string(), "--force"]);
    }
    // Their initial members do not depend on the lost nodes. A shard that was moved there automatically may be moving back.
    let mut recreated = 0;
    for shard in 1..=4 {
        let (code, answer) = ctl_until_decided(
            &cluster,
            &["recover", "shard", &shard.to_string(), "--empty", "--yes"],
            &["is still removing"],
        );
        if code == 0 {
            assert!(answer["leader"].as_u64().is_some_and(|leader| !lost.contains(&leader)), "{answer}");
            recreated += 1;
        } else {
            assert!(answer["error"].as_str().unwrap().contains("may still have"), "{answer}");
        }
    }
    assert!(recreated > 0, "no shard had moved away from its initial members");
    cluster.wait_for_more_scrapes(10 * 8);
}

#[test]
fn damage_is_detected_and_new_clusters_recover_the_bucket() {
    let fleet = Fleet::start(8);
    let options =
        Options { block_window: "20s", local_retention: "0s", snapshot_bytes: "4KiB", ..Options::without_compaction() };
    let mut cluster = Cluster::start(&fleet, options);
    let bucket = cluster.bucket_url();
    wait_until("every shard has shipped a block", TIMEOUT, || {
        let status = cluster.status();
        (status["data"]["blocks"]["count"].as_u64()? >= 8).then_some(())
    });
    let whole = cluster.order(&["verify", &bucket]);
    assert!(whole["counts"]["blocks"].as_u64().unwrap() >= 8, "{whole}");

    let folder = cluster.path("ingester-3");
    // Of any shard with targets.
    let manifest = wait_until("a snapshot is taken", TIMEOUT, || {
        let mut manifests = (1..=4).map(|shard| folder.join(format!("node/shards/{shard}/MANIFEST")));
        manifests.find(|manifest| manifest.try_exists().unwrap())
    });
    cluster.kill("ingester-3");
    let node = folder.to_str().unwrap().to_owned();
    assert_eq!(cluster.order(&["verify", &node])["faults"], json!([]));
    let mark = folder.join("node/raft/SYNCED");
    flip(&mark);
    let (code, found) = cluster.ctl(&["verify", &node]);
    assert_eq!((code, found["faults"].as_array().unwrap().len()), (1, 1), "{found}");
    assert_eq!(found["faults"][0]["file"], mark.to_str().unwrap());
    flip(&mark);
    // A replica with a damaged snapshot cannot be opened: it is rebuilt automatically from the others.
    flip(&manifest);
    let (code, found) = cluster.ctl(&["verify", &node]);
    assert!(code == 1 && !found["faults"].as_array().unwrap().is_empty(), "{found}");
    cluster.restart("ingester-3");
    cluster.wait_until_settled();
    cluster.wait_for_more_scrapes(8);
    check(&cluster, &fleet);

    // The catalog lists all blocks of the bucket.
    let same = cluster.order(&["catalog", "rebuild", "--dry-run", "--bucket.url", &bucket]);
    assert_eq!((&same["forgotten"], &same["corrected"]), (&json!([]), &json!([])), "{same}");

    let shipped_before = cluster.order(&["status"])["blocks"]["count"].as_u64().unwrap();
    let before = readable(&cluster);
    cluster.lose_all_ingesters();
    let scrapers = ["scraper-1", "scraper-2"];
    scrapers.iter().for_each(|name| cluster.kill(name));
    cluster.wait_until_settled();
    let (code, asked) = cluster.ctl(&["recover", "bucket", "--bucket.url", &bucket]);
    assert!(code == 1 && asked["error"].as_str().unwrap().contains("--yes"), "{asked}");
    let recovered = cluster.order(&["recover", "bucket", "--yes", "--bucket.url", &bucket]);
    assert!(recovered["blocks"].as_u64().unwrap() >= shipped_before, "{recovered}");
    scrapers.iter().for_each(|name| cluster.restart(name));
    // All data are back, except those that the shards reported as lost.
    let first_lost = first_lost(&recovered);
    wait_until("what was shipped can be read", TIMEOUT, || {
        let after = readable(&cluster);
        let kept = before.iter().filter(|((_, time), _)| *time < first_lost);
        kept.into_iter().all(|(key, value)| after.get(key) == Some(value)).then_some(())
    });
    assert!(before.keys().any(|(_, time)| *time < first_lost), "nothing was to be recovered");
}

/// Repeats a command while it is refused with one of the `temporary` messages. Returns its exit code and its output.
fn ctl_until_decided(cluster: &Cluster, arguments: &[&str], temporary: &[&str]) -> (i32, Value) {
    wait_until(&format!("meta decides on {arguments:?}"), TIMEOUT, || {
        let (code, answer) = cluster.ctl(arguments);
        let error = answer["error"].as_str().unwrap_or_default();
        let is_temporary = temporary.iter().any(|&message| error.contains(message));
        (!is_temporary).then_some((code, answer))
    })
}

/// Runs a command that must succeed once the shard has a leader and meta has recent heartbeats.
fn order_when_possible(cluster: &Cluster, arguments: &[&str]) -> Value {
    let temporary: Vec<&str> = NOT_YET.into_iter().chain([OTHERS_ARE_SILENT]).collect();
    let (code, answer) = ctl_until_decided(cluster, arguments, &temporary);
    assert_eq!(code, 0, "{arguments:?}: {answer}");
    answer
}

/// Waits until meta reports these nodes as silent, and no others: a new leader of meta has not received any heartbeat yet (-1).
fn wait_until_silent(cluster: &Cluster, lost: &[u64]) {
    wait_until("the silence is noticed", TIMEOUT, || {
        // The command fails until meta has a leader again.
        let (_, nodes) = Some(cluster.ctl(&["nodes"])).filter(|(code, _)| *code == 0)?;
        let is_as_expected = |known: &Value| {
            let silence = known["sinceHeartbeatMs"].as_i64().unwrap_or(-1);
            let is_lost = lost.iter().any(|node| known["id"] == *node);
            if is_lost { !(0..=2500).contains(&silence) } else { (0..2000).contains(&silence) }
        };
        nodes["nodes"].as_array()?.iter().all(is_as_expected).then_some(())
    });
}

/// The data shards that a node holds.
fn shards_of(cluster: &Cluster, node: u64) -> Vec<u64> {
    let shards = cluster.order(&["shards"]);
    let held = shards["shards"].as_array().unwrap().iter().filter(|shard| shard["shard"] != 0);
    let held = held.filter(|shard| shard["replicas"].as_array().unwrap().contains(&json!(node)));
    held.map(|shard| shard["shard"].as_u64().unwrap()).collect()
}

/// A shard whose replicas do not move, held by three of these nodes.
fn settled_shard(cluster: &Cluster, nodes: &Value) -> String {
    wait_until("a shard is at rest", TIMEOUT, || {
        let shards = cluster.order(&["shards"]);
        let mut nodes = nodes.as_array()?.clone();
        nodes.sort_by_key(Value::as_u64);
        let is_there = |shard: &&Value| {
            let mut held = shard["replicas"].as_array().cloned().unwrap_or_default();
            held.sort_by_key(Value::as_u64);
            shard["shard"] != 0 && held == nodes && shard["joining"] == json!([]) && shard["leaving"] == json!([])
        };
        Some(shards["shards"].as_array()?.iter().find(is_there)?["shard"].to_string())
    })
}

fn replicas_in_zone_b(cluster: &Cluster) -> Vec<u64> {
    let nodes = cluster.order(&["nodes"]);
    let nodes = nodes["nodes"].as_array().unwrap().iter().filter(|node| node["zone"] == "b");
    nodes.map(|node| node["id"].as_u64().unwrap()).collect()
}

/// The index of a node's ingester, in order of zones.
fn ingester_of(cluster: &Cluster, node: u64) -> usize {
    let nodes = cluster.order(&["nodes"]);
    let zone = nodes["nodes"].as_array().unwrap().iter().find(|known| known["id"] == node).unwrap()["zone"].clone();
    ["a", "b", "c"].iter().position(|known| zone == *known).unwrap() + 1
}

/// The earliest time from which some shard has lost its data, in ms.
fn first_lost(recovered: &Value) -> i64 {
    let shards = recovered["shards"].as_array().unwrap();
    let times = shards.iter().map(|shard| shard["lostFromMs"].as_i64().unwrap());
    times.min().unwrap()
}

/// Flips a bit in the middle of a file.
pub(crate) fn flip(path: &Path) {
    let mut bytes = std::fs::read(path).unwrap();
    let middle = bytes.len() / 2;
    bytes[middle] ^= 16;
    std::fs::write(path, bytes).unwrap();
}
