//! Replicas whose round trips take longer than the interval of heartbeats.

use std::time::Duration;

use bytes::Bytes;

use crate::cluster::Cluster;

#[tokio::test(start_paused = true)]
async fn a_distant_leader_serves_writes_and_reads_after_pauses() {
    for round_trip_ms in [160, 200, 400, 700] {
        let cluster = Cluster::new(3).await;
        cluster.propose(&["a"], None).await;
        let leader = &cluster.leader(None).await.group;
        let term = leader.status().term;
        *cluster.wires.round_trip.lock() = Duration::from_millis(round_trip_ms);
        for _ in 0..10 {
            tokio::time::sleep(Duration::from_millis(4050)).await;
            assert!(leader.propose(Bytes::from("b")).await.is_ok(), "a write at {round_trip_ms} ms");
            assert!(leader.read_index().await.is_ok(), "a read at {round_trip_ms} ms");
        }
        assert_eq!(leader.status().term, term);
    }
}

#[tokio::test(start_paused = true)]
async fn distant_replicas_replace_a_lost_leader() {
    for seed in 0..10 {
        raftlog::seed_thread(seed);
        let cluster = Cluster::new(3).await;
        cluster.propose(&["a"], None).await;
        let old = cluster.leader(None).await.id;
        *cluster.wires.round_trip.lock() = Duration::from_millis(250);
        cluster.wires.set_down(old, true);
        let written = tokio::time::timeout(Duration::from_secs(30), cluster.propose(&["b"], Some(old))).await;
        assert!(written.is_ok(), "seed {seed}");
    }
}
