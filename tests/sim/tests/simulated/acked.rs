//! Acknowledged samples stay readable while nodes join, leave and crash.

use std::collections::BTreeMap;
use std::time::Duration;

use cluster_state::{ClusterParams, ClusterState, NodeState};
use futures::TryStreamExt;
use model::{Matcher, NodeId, ShardId, TimeRange};
use series::{Budget, Consistency, Hints, QueryError, Select};
use sim::{FakeTarget, Outsider, World, is_stored, virtual_clock};

/// The wall time at which the tests begin: some time in 2026.
const START_MS: i64 = 1_790_000_000_000;

/// (series, time) → value.
type Readable = BTreeMap<(String, i64), f64>;

async fn read_all(outsider: &Outsider) -> Readable {
    let read = outsider.read(Matcher::equal("job", "fake"), TimeRange::ALL, Consistency::Strong);
    let mut readable = Readable::new();
    for (labels, samples) in read.await.unwrap() {
        for (time, value) in samples {
            let before = readable.insert((labels.to_string(), time), value);
            assert_eq!(before, None, "{labels} has two samples at {time}");
        }
    }
    readable
}

/// Scrapes all targets at a tick. The values are derived from target and tick.
async fn scrape_all(outsider: &Outsider, targets: &[FakeTarget], tick: i64, acked: &mut Readable) {
    for (number, target) in targets.iter().enumerate() {
        let value = |series: usize| (tick * 100 + number as i64 * 10 + series as i64) as f64;
        let answer = outsider.append(target.slot(), &target.scrape(tick, &[value(0), value(1), value(2)])).await;
        assert!(is_stored(&answer), "{answer:?}");
        for series in 0..3 {
            let labels = format!("m{series}{{instance=\"{number}\", job=\"fake\"}}");
            acked.insert((labels, tick), value(series));
        }
    }
}

fn assert_same(readable: &Readable, acked: &Readable) {
    let missing = acked.iter().filter(|(key, value)| readable.get(*key) != Some(*value)).count();
    let example = (acked.iter().find(|(key, value)| readable.get(*key) != Some(*value)), readable.first_key_value());
    assert_eq!(missing, 0, "of {} acknowledged samples, such as {example:?}", acked.len());
    assert_eq!(readable.len(), acked.len());
}

fn params(window_ms: i64) -> ClusterParams {
    ClusterParams { shards: 3, replication: 3, block_window_ms: window_ms }
}

#[tokio::test(start_paused = true)]
async fn acknowledged_samples_survive_single_crashes_and_a_full_restart() {
    let world = World::new(&["a", "b", "c"], params(7_200_000), virtual_clock(START_MS));
    let mut nodes = world.start_all().await;
    let outsider = world.outsider();
    let targets: Vec<_> = (0..5).map(|number| FakeTarget::new(number, 3)).collect();
    let mut acked = Readable::new();
    let mut tick = START_MS - 100_000;
    for _ in 0..nodes.len() {
        for _ in 0..10 {
            scrape_all(&outsider, &targets, tick, &mut acked).await;
            tick += 1000;
        }
        let node = nodes.remove(0);
        let name = node.name.clone();
        node.kill().await;
        scrape_all(&outsider, &targets, tick, &mut acked).await;
        tick += 1000;
        assert_same(&read_all(&outsider).await, &acked);
        nodes.push(world.start(&name).await);
    }
    for node in nodes {
        node.kill().await;
    }
    let again = world.start_all().await;
    assert_same(&read_all(&outsider).await, &acked);
    for node in again {
        node.kill().await;
    }
    outsider.stop().await;
}

#[tokio::test(start_paused = true)]
async fn answers_do_not_change_while_blocks_are_cut_shipped_and_dropped() {
    let window_ms = 60_000;
    let clock = virtual_clock(START_MS);
    let world = World::new(&["a"], params(window_ms), clock.clone());
    let nodes = world.start_all().await;
    let outsider = world.outsider();
    let targets: Vec<_> = (0..5).map(|number| FakeTarget::new(number, 3)).collect();
    let mut acked = Readable::new();
    world.outage.set(true);
    for _ in 0..50 {
        scrape_all(&outsider, &targets, clock.wall_ms(), &mut acked).await;
        clock.sleep(Duration::from_secs(5)).await;
    }
    assert_eq!(outsider.client.state().blocks.len(), 0);
    assert_same(&read_all(&outsider).await, &acked);
    world.outage.set(false);
    tokio::time::sleep(Duration::from_secs(300)).await;
    let cataloged: Vec<String> = outsider.client.state().blocks.values().map(|block| block.key.clone()).collect();
    assert!(cataloged.len() >= 3 * 3, "{cataloged:?}");
    assert_same(&read_all(&outsider).await, &acked);
    let stored = world.bucket.list("").await.unwrap();
    let stored: Vec<String> = stored.into_iter().map(|object| object.key).filter(|key| key.ends_with(".rwb")).collect();
    assert_eq!(stored.len(), cataloged.len(), "the catalog has every block, and no other");
    for node in nodes {
        node.kill().await;
    }
    outsider.stop().await;
}

/// Scrapes until the state of the cluster passes `reached`.
async fn scrape_until(
    outsider: &Outsider,
    targets: &[FakeTarget],
    tick: &mut i64,
    acked: &mut Readable,
    is_reached: impl Fn(&ClusterState) -> bool,
) {
    for _ in 0..600 {
        if is_reached(&outsider.client.state()) {
            assert_same(&read_all(outsider).await, acked);
            return;
        }
        scrape_all(outsider, targets, *tick, acked).await;
        *tick += 1000;
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
    panic!("the expected state was not reached: {:?}", outsider.client.state().shard_map);
}

/// Whether each shard has this many replicas, only on these nodes, and none is moving.
fn has_settled(state: &ClusterState, count: usize, nodes: &[NodeId]) -> bool {
    let map = state.shard_map.as_ref().unwrap();
    let is_there = |node: &NodeId| nodes.contains(node);
    map.shards
        .values()
        .all(|shard| shard.is_stable() && shard.replicas.len() == count && shard.replicas.iter().all(is_there))
}

#[tokio::test(start_paused = true)]
async fn a_cluster_grows_from_one_to_six_nodes_and_shrinks_again() {
    let world = World::new(&["a"], params(7_200_000), virtual_clock(START_MS));
    let mut nodes = world.start_all().await;
    let outsider = world.outsider();
    let targets: Vec<_> = (0..5).map(|number| FakeTarget::new(number, 3)).collect();
    let mut acked = Readable::new();
    let mut tick = START_MS;
    scrape_all(&outsider, &targets, tick, &mut acked).await;
    tick += 1000;
    for names in [["b", "c"].as_slice(), &["d", "e", "f"]] {
        for name in names {
            world.wipe(name);
            nodes.push(world.start(name).await);
        }
        let ids: Vec<NodeId> = nodes.iter().map(|node| node.ingester.identity().node).collect();
        let reached =
            |state: &ClusterState| has_settled(state, 3, &ids) && ids.iter().all(|node| state.replicas_on(*node) > 0);
        scrape_until(&outsider, &targets, &mut tick, &mut acked, reached).await;
    }
    for left in [3, 1] {
        let leaving = nodes.split_off(left);
        for node in &leaving {
            let id = node.ingester.identity().node;
            outsider.client.drain(id, false, Duration::from_secs(10)).await.unwrap();
        }
        let ids: Vec<NodeId> = nodes.iter().map(|node| node.ingester.identity().node).collect();
        let reached = |state: &ClusterState| has_settled(state, left.min(3), &ids);
        scrape_until(&outsider, &targets, &mut tick, &mut acked, reached).await;
        for node in leaving {
            let id = node.ingester.identity().node;
            node.kill().await;
            outsider.client.remove(id, false, Duration::from_secs(10)).await.unwrap();
        }
        scrape_all(&outsider, &targets, tick, &mut acked).await;
        tick += 1000;
        assert_same(&read_all(&outsider).await, &acked);
    }
    assert_eq!(outsider.client.state().shard_map.as_ref().unwrap().replicas(ShardId::META).len(), 1);
    for node in nodes {
        node.kill().await;
    }
    outsider.stop().await;
}

#[tokio::test(start_paused = true)]
async fn readded_founders_do_not_initialize_shards_again() {
    let world = World::new(&["a", "b", "c"], params(7_200_000), virtual_clock(START_MS));
    let nodes = world.start_all().await;
    let outsider = world.outsider();
    let targets: Vec<_> = (0..5).map(|number| FakeTarget::new(number, 3)).collect();
    let mut acked = Readable::new();
    let mut tick = START_MS;
    scrape_all(&outsider, &targets, tick, &mut acked).await;
    tick += 1000;
    let ids: Vec<NodeId> = nodes.iter().map(|node| node.ingester.identity().node).collect();
    for (cancel, holders) in [(false, &ids[..1]), (true, &ids[..])] {
        for node in &ids[1..] {
            outsider.client.drain(*node, cancel, Duration::from_secs(10)).await.unwrap();
        }
        let reached = |state: &ClusterState| has_settled(state, holders.len(), holders);
        scrape_until(&outsider, &targets, &mut tick, &mut acked, reached).await;
        // Long enough for the removed nodes to delete their replicas.
        for _ in 0..20 {
            scrape_all(&outsider, &targets, tick, &mut acked).await;
            tick += 1000;
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
        assert_same(&read_all(&outsider).await, &acked);
    }
    for node in nodes {
        node.kill().await;
    }
    outsider.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_lost_node_is_replaced_and_refused_when_it_returns() {
    let clock = virtual_clock(START_MS);
    let world = World::new(&["a", "b", "c", "d"], params(7_200_000), clock.clone());
    let mut nodes = world.start_all().await;
    let outsider = world.outsider();
    let targets: Vec<_> = (0..5).map(|number| FakeTarget::new(number, 3)).collect();
    let mut acked = Readable::new();
    let mut tick = START_MS;
    scrape_all(&outsider, &targets, tick, &mut acked).await;
    tick += 1000;
    let lost = nodes.remove(1);
    let name = lost.name.clone();
    let id = lost.ingester.identity().node;
    lost.kill().await;
    let ids: Vec<NodeId> = nodes.iter().map(|node| node.ingester.identity().node).collect();
    let reached = |state: &ClusterState| state.nodes[&id].state == NodeState::Gone && has_settled(state, 3, &ids);
    let begun = clock.now();
    scrape_until(&outsider, &targets, &mut tick, &mut acked, reached).await;
    assert!(clock.now() - begun >= sim::REPLACE_AFTER, "it was replaced too early");
    let refused = world.try_start(&name).await.err().unwrap().to_string();
    assert!(refused.contains("has ended"), "{refused}");
    for node in nodes {
        node.kill().await;
    }
    outsider.stop().await;
}

/// The number of series that a batch of queries finds with a strong read.
async fn count_in_batch(reader: &Outsider) -> Result<usize, QueryError> {
    let select =
        Select { matchers: [Matcher::equal("job", "fake")].into(), range: TimeRange::ALL, hints: Hints::default() };
    let series = reader.storage_for(Consistency::Strong, &["m0"]).select(select, &Budget::unlimited()).await?;
    Ok(series.try_concat().await?.len())
}

#[tokio::test(start_paused = true)]
async fn a_reader_in_the_process_of_a_node_needs_no_requests_unless_its_replicas_are_behind() {
    let world = World::new(&["a", "b", "c"], params(7_200_000), virtual_clock(START_MS));
    let nodes = world.start_all().await;
    let writer = world.outsider();
    let reader = world.outsider_with(&nodes[0]);
    let targets: Vec<_> = (0..6).map(|number| FakeTarget::new(number, 3)).collect();
    scrape_all(&writer, &targets[..5], START_MS, &mut Readable::new()).await;
    reader.client.watch().wait_for(|state| state.shard_map.is_some()).await.unwrap();

    for node in ["a", "b", "c"] {
        world.wires.cut("outsider", node);
    }
    assert_eq!(count_in_batch(&reader).await.unwrap(), 15);
    for node in ["a", "b", "c"] {
        world.wires.restore("outsider", node);
    }

    for (from, to) in [("a", "b"), ("a", "c"), ("b", "a"), ("c", "a")] {
        world.wires.cut(from, to);
    }
    scrape_all(&writer, &targets, START_MS + 1000, &mut Readable::new()).await;
    assert_eq!(count_in_batch(&reader).await.unwrap(), 18);
    for node in nodes {
        node.kill().await;
    }
    writer.stop().await;
    reader.stop().await;
}
