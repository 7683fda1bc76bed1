//! Coalesced heartbeats: bounded reads without a request, and fewer heartbeats of openraft.

use std::time::Duration;

use consensus::{RaftRole, Timing};

use crate::cluster::Cluster;

/// The staleness bound of the reads.
const BOUND: Duration = Duration::from_millis(250);

/// Starts bounded reads after a long pause, and waits until coalesced heartbeats are frequent.
async fn ask(cluster: &Cluster) {
    tokio::time::sleep(Duration::from_secs(20)).await;
    for node in &cluster.nodes {
        node.group.bounded_read_index(BOUND);
    }
    tokio::time::sleep(Duration::from_secs(1)).await;
}

#[tokio::test(start_paused = true)]
async fn an_idle_group_sends_few_heartbeats_unless_a_node_refuses_coalesced_ones() {
    let cluster = Cluster::new(3).await;
    cluster.propose(&["a"], None).await;
    let leader = cluster.leader(None).await;
    let in_a_minute = async || {
        tokio::time::sleep(Duration::from_secs(1)).await;
        *cluster.wires.heartbeats.lock() = 0;
        tokio::time::sleep(Duration::from_secs(60)).await;
        *cluster.wires.heartbeats.lock()
    };
    let steps = 60_000 / Timing::default().heartbeat.as_millis() as usize;
    let few = in_a_minute().await;
    assert!((2 * steps / 5..=2 * steps / 3).contains(&few), "{few} heartbeats to two nodes");
    let follower = cluster.nodes.iter().find(|node| node.id != leader.id).unwrap();
    cluster.wires.without_coalesced.lock().insert(follower.id);
    let many = in_a_minute().await;
    assert!(many >= 2 * steps - 4, "{many} heartbeats to two nodes");
    let status = leader.group.status();
    assert_eq!((status.role, status.term), (RaftRole::Leader, 1), "there was no election");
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
            let known = node.group.bounded_read_index(BOUND);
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
    assert!(follower.group.bounded_read_index(BOUND).is_some());
    *cluster.wires.delay.lock() = BOUND;
    tokio::time::sleep(Duration::from_secs(1)).await;
    for _ in 0..100 {
        assert_eq!(follower.group.bounded_read_index(BOUND), None, "its heartbeats are too old");
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    *cluster.wires.delay.lock() = Duration::ZERO;
    tokio::time::sleep(Duration::from_secs(1)).await;
    assert!(follower.group.bounded_read_index(BOUND).is_some());
    let confirmed = || [leader, follower].map(|node| node.group.confirmed_read_index(BOUND).is_some());
    assert_eq!(confirmed(), [true, false]);
    cluster.wires.set_down(leader.id, true);
    tokio::time::sleep(BOUND + Duration::from_millis(10)).await;
    assert_eq!((leader.group.bounded_read_index(BOUND), follower.group.bounded_read_index(BOUND)), (None, None));
    assert_eq!(confirmed(), [false, false]);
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
