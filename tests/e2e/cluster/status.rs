//! What operators see while ingesters are dead.

use std::process::Command;

use serde_json::Value;

use crate::cluster::{Cluster, Options, TIMEOUT, binary, wait_until};
use crate::fleet::Fleet;

/// The number of leaders that each node is shown with; `None` for a node that does not answer.
fn leaders(status: &Value) -> Vec<Option<usize>> {
    let count = |node: &Value| node["replicas"].as_array().unwrap().iter().filter(|it| it["isLeader"] == true).count();
    let nodes = status["nodes"].as_array().into_iter().flatten();
    nodes.map(|node| (node["isSilent"] == false || count(node) > 0).then(|| count(node))).collect()
}

/// The ids of the nodes that do not answer.
fn silent(status: &Value) -> Vec<u64> {
    let nodes = status["nodes"].as_array().into_iter().flatten();
    nodes.filter(|node| node["isSilent"] == true).map(|node| node["id"].as_u64().unwrap()).collect()
}

#[test]
fn the_status_says_what_is_known_and_which_nodes_do_not_answer() {
    let fleet = Fleet::start(1);
    let mut cluster = Cluster::start(&fleet, Options::default());
    // The leader of meta stays, and keeps the last report of the killed node.
    let meta_leader = wait_until("meta's leader is reported", TIMEOUT, || {
        cluster.status()["data"]["metaLeader"].as_u64().filter(|leader| *leader != 0)
    });
    let mut others = vec!["ingester-1", "ingester-2", "ingester-3"];
    others.retain(|name| cluster.node_of(name) != meta_leader);
    let mut killed: Vec<u64> = others.iter().map(|name| cluster.node_of(name)).collect();
    cluster.kill(others[0]);
    wait_until("the living nodes lead each shard once", TIMEOUT, || {
        let leaders = leaders(&cluster.status()["data"]);
        (leaders.get(killed[0] as usize - 1)?.is_none() && leaders.iter().flatten().sum::<usize>() == 5).then_some(())
    });

    cluster.kill(others[1]);
    killed.sort_unstable();
    // The living node counts as silent too if it needs more than a second to answer.
    let by_url = wait_until("the state is stale, and only the killed nodes are silent", TIMEOUT, || {
        Some(cluster.status()["data"].take()).filter(|status| status["isStale"] == true && silent(status) == killed)
    });
    let (code, by_peers) = wait_until("ctl shows only the killed nodes as silent", TIMEOUT, || {
        Some(cluster.ctl(&["status"])).filter(|(_, status)| silent(status) == killed)
    });
    assert!(code == 1 && by_peers["error"].as_str().unwrap().contains("meta has no leader"), "{by_peers}");
    for status in [by_url, by_peers] {
        assert!(status["ageMs"].is_u64() && status["shards"].as_array().unwrap().len() == 5, "{status}");
    }
    let url = format!("--url=http://127.0.0.1:{}", cluster.querier_port);
    let run = wait_until("the querier answers ctl in time", TIMEOUT, || {
        Some(Command::new(binary()).args(["ctl", "status", &url]).output().unwrap())
            .filter(|run| !run.stdout.is_empty())
    });
    let text = String::from_utf8(run.stdout).unwrap();
    for expected in ["the last known state", "s old; nodes ", "do not answer", "5 of them without a majority"] {
        assert!(text.contains(expected) && !run.status.success(), "{expected}: {text}");
    }
}
