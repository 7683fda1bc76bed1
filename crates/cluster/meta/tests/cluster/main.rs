//! A metadata group on several nodes of one process, in virtual time.

#![expect(clippy::unwrap_used, reason = "a test stops where something fails")]

mod levels;
mod node;
mod orders;

use std::time::Duration;

use cluster_state::{FEATURE_LEVEL, NodeState};
use meta::LEASE;
use model::{NodeId, ShardId};
use node::{Host, World};
use proto::meta as wire;

const SOON: Duration = Duration::from_secs(10);

fn lease(name: &str, incarnation: u64) -> wire::LeaseRequest {
    wire::LeaseRequest {
        name: name.to_owned(),
        incarnation,
        address: "x".to_owned(),
        targets: 1,
        feature_level: FEATURE_LEVEL,
        ..wire::LeaseRequest::default()
    }
}

#[tokio::test(start_paused = true)]
async fn three_new_nodes_form_one_cluster_and_store_it() {
    let world = World::new(&["a", "b", "c"]);
    let nodes = world.start_all(3).await;
    let clusters: Vec<_> = nodes.iter().map(|node| node.identity.cluster_id).collect();
    assert!(clusters.iter().all(|cluster| *cluster == clusters[0]));
    let mut ids: Vec<_> = nodes.iter().map(|node| node.identity.node.0).collect();
    ids.sort_unstable();
    assert_eq!(ids, [1, 2, 3]);
    let state = nodes[0].client.reached(1).await;
    assert_eq!(state.shard_map.as_ref().unwrap().replicas(ShardId::META).len(), 3);
    for node in nodes {
        node.stop().await;
    }
    let again = world.start_all(3).await;
    assert!(again.iter().all(|node| node.identity.cluster_id == clusters[0]));
    again[0].client.status(SOON).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn one_of_two_clusters_that_are_formed_at_once_remains() {
    for ids in [[5, 7], [7, 5]] {
        let world = World::new(&["a", "b", "c"]);
        world.found("a", ids[0]);
        world.found("b", ids[1]);
        let nodes = world.start_all(3).await;
        let clusters: Vec<_> = nodes.iter().map(|node| node.identity.cluster_id).collect();
        assert!(clusters.iter().all(|cluster| *cluster == clusters[0]), "{clusters:?}");
        nodes[0].client.reached(1).await;
        for node in nodes {
            node.stop().await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_cluster_is_formed_only_once_all_expected_nodes_are_up() {
    let world = World::new(&["a", "b", "c"]);
    let two = tokio::join!(
        tokio::time::timeout(Duration::from_secs(30), world.start("a", 3)),
        tokio::time::timeout(Duration::from_secs(30), world.start("b", 3)),
    );
    assert!(two.0.is_err() && two.1.is_err());
}

#[tokio::test(start_paused = true)]
async fn a_wiped_node_joins_with_a_new_id_and_replaces_the_old_one() {
    let mut world = World::new(&["a", "b", "c"]);
    let mut nodes = world.start_all(3).await;
    nodes[0].client.reached(1).await;
    let lost = nodes.remove(1);
    let name = lost.name.clone();
    let old = lost.identity.node;
    lost.stop().await;
    world.wipe(&name);
    let back = world.start(&name, 3).await;
    assert_eq!(back.identity.node, NodeId(4));
    let mut watch = back.client.watch();
    let state = watch.wait_for(|state| {
        let voters = state.shard_map.as_ref().map(|map| map.replicas(ShardId::META).to_vec());
        voters.is_some_and(|voters| voters.contains(&NodeId(4)) && voters.len() == 3)
    });
    let state = state.await.unwrap().clone();
    assert_eq!(state.nodes[&old].state, NodeState::Gone);
    back.client.status(SOON).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_membership_change_is_settled_once_all_scrapers_have_applied_it() {
    let world = World::new(&["a", "b", "c"]);
    let nodes = world.start_all(3).await;
    let client = &nodes[0].client;
    assert_eq!(client.status(SOON).await.unwrap().feature_level, FEATURE_LEVEL, "a new cluster begins with it");
    let ask = async |request| {
        // The leader reuses its last answer for up to a millisecond.
        tokio::time::sleep(Duration::from_millis(2)).await;
        client.lease(request, SOON).await.unwrap()
    };
    let renew = async |name: &str, acting: Option<u64>, leaving: bool| {
        let request = wire::LeaseRequest { acting_epoch: acting, leaving, ..lease(name, 1) };
        let reply = ask(request).await;
        (reply.epoch, reply.settled_epoch)
    };
    assert_eq!(renew("one", Some(0), false).await, (1, Some(0)));
    assert_eq!(renew("one", Some(1), false).await, (1, Some(1)));
    assert_eq!(renew("two", Some(0), false).await, (2, Some(1)));
    assert_eq!(renew("one", Some(2), false).await, (2, Some(1)), "the new scraper has not applied it yet");
    // A version that was superseded before all scrapers applied it is never settled by itself.
    assert_eq!(renew("three", Some(0), false).await, (3, Some(1)));
    assert_eq!(renew("two", Some(2), false).await, (3, Some(1)));
    assert_eq!(renew("one", Some(3), false).await, (3, Some(1)));
    assert_eq!(renew("two", Some(3), false).await, (3, Some(1)));
    assert_eq!(renew("three", Some(3), false).await, (3, Some(3)));
    // A scraper that is leaving does not have to apply it.
    assert_eq!(renew("three", Some(3), true).await, (4, Some(3)));
    assert_eq!(renew("one", Some(4), false).await, (4, Some(3)));
    assert_eq!(renew("two", Some(4), false).await, (4, Some(4)));
    // Another ring takes its versions from the same counter, and does not wait for this one.
    let east = wire::LeaseRequest { ring: "east".to_owned(), acting_epoch: Some(0), ..lease("one", 1) };
    assert_eq!(client.lease(east.clone(), SOON).await.unwrap().epoch, 5);
    let applied = ask(wire::LeaseRequest { acting_epoch: Some(5), ..east }).await;
    assert_eq!((applied.epoch, applied.settled_epoch), (5, Some(5)));
    assert_eq!(renew("one", Some(4), false).await, (4, Some(4)));
}

#[tokio::test(start_paused = true)]
async fn an_expired_scraper_is_removed_and_others_survive_a_leader_change() {
    let world = World::new(&["a", "b", "c"]);
    let mut nodes = world.start_all(3).await;
    let client = nodes[0].client.clone();
    let first = client.lease(lease("one", 1), SOON).await.unwrap();
    let second = client.lease(lease("two", 1), SOON).await.unwrap();
    assert_eq!((first.epoch, second.epoch), (1, 2));
    let keep_two = |client: cluster_state::Client| async move {
        loop {
            client.lease(lease("two", 1), SOON).await.unwrap();
            tokio::time::sleep(LEASE / 4).await;
        }
    };
    let renewing = stdx::Tasks::new().spawn("renewing", keep_two(client.clone()));
    let mut watch = client.watch();
    let state = watch.wait_for(|state| state.scrapers.epoch() == 3).await.unwrap().clone();
    assert_eq!(state.scrapers.iter().map(|(id, _)| id.name).collect::<Vec<_>>(), ["two"]);

    let leader = nodes.iter().position(Host::leads_meta).unwrap();
    if leader != 0 {
        nodes.remove(leader).stop().await;
        tokio::time::sleep(LEASE * 3).await;
        assert_eq!(client.state().scrapers.epoch(), 3, "the scraper that renews its lease stays");
    }
    assert!(!renewing.is_finished());
    renewing.abort();
    client
        .leave(wire::LeaveRequest { name: "two".to_owned(), incarnation: 1, ring: String::new() }, SOON)
        .await
        .unwrap();
    assert!(watch.wait_for(|state| state.scrapers.iter().next().is_none()).await.is_ok());
}

#[tokio::test(start_paused = true)]
async fn a_large_catalog_arrives_in_parts_and_counts_only_as_a_whole() {
    const BLOCKS: usize = 12_000;
    let nodes = World::new(&["a", "b", "c"]).start_all(3).await;
    let block = |number: usize| wire::Block {
        id: (number as u128).to_be_bytes().to_vec().into(),
        tenant: "a".to_owned(),
        shard: 1,
        cut: 1,
        hash: vec![0; 16].into(),
        ..wire::Block::default()
    };
    let mut states = nodes[1].client.watch();
    let seen = async { states.wait_for(|state| !state.blocks.is_empty()).await.unwrap().blocks.len() };
    let request = wire::AddBlocksRequest { shard: 1, cut: 1, blocks: (0..BLOCKS).map(block).collect() };
    let (seen, added) = tokio::join!(seen, nodes[0].client.add_blocks(request, SOON));
    assert_eq!((seen, nodes[2].client.reached(added.unwrap()).await.blocks.len()), (BLOCKS, BLOCKS));
}
