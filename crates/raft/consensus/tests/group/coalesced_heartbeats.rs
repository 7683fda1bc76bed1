//! Coalesced heartbeats: bounded reads without a request for each group, and few messages without reads.

use std::time::Duration;

use consensus::{RaftRole, Timing};
use futures::future::join_all;

use crate::cluster::{Cluster, Node};

/// The staleness bound of the reads.
const BOUND: Duration = Duration::from_millis(250);

/// Starts bounded reads after a long pause, and waits until coalesced heartbeats are frequent.
async fn ask(cluster: &Cluster) {
    tokio::time::sleep(Duration::from_secs(20)).await;
    for node in &cluster.nodes {
        node.group.bounded_read_index(BOUND).await;
    }
    tokio::time::sleep(Duration::from_secs(1)).await;
}

/// The numbers of openraft's heartbeats and of coalesced ones in a minute that begins some seconds from now.
async fn in_a_minute(cluster: &Cluster) -> (usize, usize) {
    tokio::time::sleep(Duration::from_secs(5)).await;
    let counts = || (*cluster.wires.heartbeats.lock(), *cluster.wires.coalesced.lock());
    let before = counts();
    tokio::time::sleep(Duration::from_secs(60)).await;
    (counts().0 - before.0, counts().1 - before.1)
}

#[tokio::test(start_paused = true)]
async fn a_group_without_reads_sends_few_heartbeats_unless_a_replica_does_not_answer() {
    let cluster = Cluster::new(3).await;
    cluster.propose(&["a"], None).await;
    let leader = cluster.leader(None).await;
    ask(&cluster).await;
    assert_eq!(in_a_minute(&cluster).await, (2 * 75, 0), "one to each follower every 800 ms");
    let follower = cluster.nodes.iter().find(|node| node.id != leader.id).unwrap();
    cluster.wires.set_down(follower.id, true);
    assert_eq!(in_a_minute(&cluster).await, (2 * 300, 0), "one to each follower every 200 ms");
    let status = leader.group.status();
    assert_eq!((status.role, status.term), (RaftRole::Leader, 1), "there was no election");
}

#[tokio::test(start_paused = true)]
async fn the_first_reads_after_a_pause_share_one_heartbeat_and_see_all_earlier_writes() {
    let cluster = Cluster::new(3).await;
    cluster.propose(&["a"], None).await;
    let leader = cluster.leader(None).await;
    *cluster.wires.delay.lock() = Duration::from_millis(5);
    for node in &cluster.nodes {
        cluster.propose(&["b"], None).await;
        tokio::time::sleep(Duration::from_secs(5)).await;
        // Long enough after an acknowledged heartbeat of openraft.
        leader.group.read_index().await.unwrap();
        tokio::time::sleep(Duration::from_millis(60)).await;
        let before = *cluster.wires.coalesced.lock();
        let known = join_all((0..64).map(|_| node.group.bounded_read_index(Duration::from_millis(20)))).await;
        assert_eq!(known, [Some(leader.group.status().committed_count); 64], "on node {}", node.id);
        assert!(*cluster.wires.coalesced.lock() - before <= 2);
    }
}

#[tokio::test(start_paused = true)]
async fn reads_get_no_index_from_a_node_that_refuses_coalesced_heartbeats() {
    let cluster = Cluster::new(3).await;
    cluster.propose(&["a"], None).await;
    let leader = cluster.leader(None).await;
    cluster.wires.without_coalesced.lock().insert(leader.id);
    let follower = cluster.nodes.iter().find(|node| node.id != leader.id).unwrap();
    let began = stdx::Clock::system().now();
    assert_eq!(follower.group.bounded_read_index(BOUND).await, None);
    assert_eq!(began.elapsed(), Duration::ZERO, "the refusal ends the wait");
}

#[tokio::test(start_paused = true)]
async fn a_follower_in_a_group_of_five_gets_frequent_heartbeats_from_a_leader_without_reads() {
    let cluster = Cluster::new(5).await;
    cluster.propose(&["a"], None).await;
    let leader = cluster.leader(None).await;
    let follower = cluster.nodes.iter().find(|node| node.id != leader.id).unwrap();
    tokio::time::sleep(Duration::from_secs(20)).await;
    follower.group.bounded_read_index(BOUND).await;
    tokio::time::sleep(Duration::from_secs(1)).await;
    assert_eq!(follower.group.bounded_read_index(BOUND).await, Some(leader.group.status().committed_count));
}

#[tokio::test(start_paused = true)]
async fn every_replica_serves_reads_that_are_a_quarter_of_a_second_stale() {
    let cluster = Cluster::new(3).await;
    cluster.propose(&["a"], None).await;
    let leader = cluster.leader(None).await;
    ask(&cluster).await;
    for word in 0..50 {
        cluster.propose(&[&word.to_string()], None).await;
        let committed = leader.group.status().committed_count;
        tokio::time::sleep(BOUND).await;
        for node in &cluster.nodes {
            let known = node.group.bounded_read_index(BOUND).await;
            assert!(known.is_some_and(|known| known >= committed), "{known:?} of {committed} on node {}", node.id);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_follower_with_late_or_no_heartbeats_has_no_bounded_read_index() {
    let cluster = Cluster::new(3).await;
    cluster.propose(&["a"], None).await;
    let leader = cluster.leader(None).await;
    let follower = cluster.nodes.iter().find(|node| node.id != leader.id).unwrap();
    ask(&cluster).await;
    assert!(follower.group.bounded_read_index(BOUND).await.is_some());
    *cluster.wires.delay.lock() = BOUND;
    tokio::time::sleep(Duration::from_secs(1)).await;
    for _ in 0..100 {
        assert_eq!(follower.group.bounded_read_index(BOUND).await, None, "its heartbeats are too old");
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    *cluster.wires.delay.lock() = Duration::ZERO;
    tokio::time::sleep(Duration::from_secs(1)).await;
    assert!(follower.group.bounded_read_index(BOUND).await.is_some());
    let is_confirmed = async |node: &Node| node.group.confirmed_read_index(BOUND).await.is_some();
    let confirmed = async || [is_confirmed(leader).await, is_confirmed(follower).await];
    assert_eq!(confirmed().await, [true, false]);
    cluster.wires.set_down(leader.id, true);
    tokio::time::sleep(BOUND + Duration::from_millis(10)).await;
    assert_eq!(
        (leader.group.bounded_read_index(BOUND).await, follower.group.bounded_read_index(BOUND).await),
        (None, None)
    );
    assert_eq!(confirmed().await, [false, false]);
}

#[tokio::test(start_paused = true)]
async fn an_unreachable_leader_is_replaced_after_the_election_timeout() {
    let Timing { election_timeout, .. } = Timing::default();
    let mut silences = Vec::new();
    for seed in 0..20 {
        raftlog::seed_thread(seed);
        let cluster = Cluster::new(3).await;
        cluster.propose(&["a"], None).await;
        let old = cluster.leader(None).await;
        tokio::time::sleep(Duration::from_secs(3)).await;
        cluster.wires.set_down(old.id, true);
        let began = stdx::Clock::system().now();
        cluster.leader(Some(old.id)).await;
        silences.push(began.elapsed());
    }
    silences.sort();
    assert!(silences[0] >= election_timeout, "{silences:?}");
    // A split vote adds up to two timeouts.
    assert!(silences[15] < election_timeout * 4 && silences[19] < election_timeout * 10, "{silences:?}");
}
