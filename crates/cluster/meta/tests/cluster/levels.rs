//! How the feature level rises in a rolling upgrade and in a stopped upgrade.

use std::time::Duration;

use cluster_state::{FEATURE_LEVEL, OLDEST_LIVE_LEVEL};
use meta::LEASE;
use proto::meta as wire;
use transport::ErrorKind;

use crate::node::{Host, World};
use crate::{SOON, lease};

const NEW: u32 = FEATURE_LEVEL;
const PREVIOUS: u32 = OLDEST_LIVE_LEVEL;
/// The level of 0.4.0.
const OLDER: u32 = 7;

async fn start_at(level: u32) -> Vec<Host> {
    World::new(&["a", "b", "c"]).with_feature_level(level).start_all(3).await
}

/// Sends a heartbeat with the feature level of a node, and the lowest level of its watchers.
async fn report(node: &Host, feature_level: u32, watchers: u32) {
    let node_id = node.identity.node.0;
    let heartbeat =
        wire::HeartbeatRequest { node_id, feature_level, watchers_level: Some(watchers), ..Default::default() };
    node.client.heartbeat(heartbeat, SOON).await.unwrap();
}

/// Lets nodes report their levels for 15 seconds, and a scraper if it has a level. Returns the cluster's level.
async fn report_levels(nodes: &[Host], levels: [u32; 3], watchers: u32, scraper: Option<u32>) -> u32 {
    let client = &nodes[0].client;
    for _ in 0..30 {
        for (node, level) in nodes.iter().zip(levels) {
            report(node, level, watchers).await;
        }
        if let Some(feature_level) = scraper {
            client.lease(wire::LeaseRequest { feature_level, ..lease("one", 1) }, SOON).await.unwrap();
        }
        tokio::time::sleep(Duration::from_millis(500)).await;
    }
    client.status(SOON).await.unwrap().feature_level
}

#[tokio::test(start_paused = true)]
async fn the_level_rises_once_all_processes_support_it() {
    let nodes = start_at(PREVIOUS).await;
    assert_eq!(report_levels(&nodes, [NEW, NEW, PREVIOUS], NEW, Some(NEW)).await, PREVIOUS, "a node is old");
    assert_eq!(report_levels(&nodes, [NEW; 3], PREVIOUS, Some(NEW)).await, PREVIOUS, "a watcher is old");
    assert_eq!(report_levels(&nodes, [NEW; 3], NEW, Some(PREVIOUS)).await, PREVIOUS, "a scraper is old");
    assert_eq!(report_levels(&nodes[..2], [NEW; 3], NEW, Some(NEW)).await, PREVIOUS, "a node sends no heartbeats");
    assert_eq!(report_levels(&nodes, [NEW; 3], NEW + 1, Some(NEW)).await, NEW);
    // Older binaries are refused at the new level.
    let client = &nodes[1].client;
    let node_id = nodes[1].identity.node.0;
    let feature_level = PREVIOUS;
    let refused = [
        client.lease(wire::LeaseRequest { feature_level, ..lease("one", 1) }, SOON).await.map(drop),
        client.heartbeat(wire::HeartbeatRequest { node_id, feature_level, ..Default::default() }, SOON).await.map(drop),
        client.register(wire::RegisterRequest { node_id, feature_level, ..Default::default() }, SOON).await.map(drop),
    ];
    let needed = format!("supports feature level {PREVIOUS}, and the cluster is at level {NEW}: upgrade it");
    for refused in refused {
        let why = refused.unwrap_err();
        assert!(why.kind == ErrorKind::Rejected && why.message.contains(&needed), "{why}");
    }
}

#[tokio::test(start_paused = true)]
async fn an_operator_raises_the_level_at_once() {
    let nodes = start_at(PREVIOUS).await;
    for node in &nodes[..2] {
        report(node, NEW, NEW).await;
    }
    let finalize = async || nodes[0].client.finalize(SOON).await.map_err(|error| error.message);
    let refusal = format!("the cluster can't be raised to feature level {NEW}");
    let only = |process: &str, level: u32| Err(format!("{refusal}: {process} supports level {level} only"));
    let last = &nodes[2];
    let node = last.identity.node;
    assert_eq!(
        finalize().await,
        Err(format!("{refusal}: node {node} is unreachable, and may come back with any binary"))
    );
    report(last, PREVIOUS, NEW).await;
    assert_eq!(finalize().await, only(&format!("node {node}"), PREVIOUS));
    report(last, NEW, PREVIOUS).await;
    let watcher = format!("a process that is connected to node {node}, such as a querier,");
    assert_eq!(finalize().await, only(&watcher, PREVIOUS));
    report(last, NEW, NEW).await;
    assert_eq!(finalize().await, Ok(NEW));
    assert_eq!(finalize().await, Ok(NEW), "a repeated order has no effect");
}

#[tokio::test(start_paused = true)]
async fn an_outdated_cluster_changes_nothing_until_a_lost_node_is_removed() {
    let nodes = start_at(OLDER).await;
    let client = &nodes[0].client;
    assert_eq!(report_levels(&nodes[..2], [NEW; 3], NEW, None).await, OLDER);
    assert_eq!(client.state().version, 0, "the state is withheld from all roles");
    assert!(client.outdated().unwrap().to_string().contains("the cluster is at feature level 7"));
    let lost = nodes[2].identity.node;
    let refused = client.finalize(SOON).await.unwrap_err().message;
    assert!(refused.contains("level 9") && refused.contains(&format!("node {lost} is unreachable")), "{refused}");
    assert_eq!(client.drain(lost, false, SOON).await.unwrap_err().kind, ErrorKind::Rejected);
    let version = client.status(SOON).await.unwrap().version;
    let cut = wire::AddBlocksRequest { shard: 1, cut: 1, blocks: Vec::new() };
    for refused in [client.lease(lease("one", 1), SOON).await.map(drop), client.add_blocks(cut, SOON).await.map(drop)] {
        assert_ne!(refused.unwrap_err().kind, ErrorKind::Rejected, "senders must keep what they have");
    }
    assert_eq!(client.status(SOON).await.unwrap().version, version);

    client.remove(lost, true, SOON).await.unwrap();
    for node in &nodes[..2] {
        report(node, NEW, NEW).await;
    }
    let state = tokio::time::timeout(Duration::from_secs(2), client.reached(1)).await.unwrap();
    assert_eq!((state.feature_level, state.nodes.len(), client.outdated()), (PREVIOUS, 3, None));
    client.lease(lease("one", 1), SOON).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn the_first_status_of_an_outdated_cluster_shows_which_node_is_silent() {
    let nodes = start_at(OLDER).await;
    tokio::time::sleep(SOON).await;
    report(&nodes[0], NEW, NEW).await;
    let status = nodes[0].client.status(SOON).await.unwrap();
    let silent = status.nodes.iter().filter(|node| node.silent_ms > LEASE.as_millis() as i64);
    assert_eq!(silent.count(), 2);
}

#[tokio::test(start_paused = true)]
async fn a_node_of_an_older_release_leads_an_outdated_cluster() {
    let nodes = start_at(OLDER).await;
    for older in 0..3 {
        let mut levels = [NEW; 3];
        levels[older] = OLDER;
        assert_eq!(report_levels(&nodes, levels, NEW, None).await, OLDER);
        assert!(nodes[older].leads_meta(), "node {older}");
    }
}
