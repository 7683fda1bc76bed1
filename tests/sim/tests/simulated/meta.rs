//! The metadata group: its log stays short, new nodes get a snapshot, clients do not wait for an isolated leader, replicas are
//! only removed on the leader's order, and groups have the members of the map.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use cluster_state::{Client, ClientConfig, ClusterParams, FEATURE_LEVEL};
use consensus::{GroupStatus, RaftRole};
use model::{NodeId, ShardId, Slot};
use proto::ingest::ChangeReplicasRequest;
use proto::ingest::ingest_client::IngestClient;
use proto::meta::meta_client::MetaClient;
use proto::meta::{LeaseRequest, WatchRequest, WatchRoute};
use sim::scale::{Growth, Size};
use sim::{Node, Outsider, World, virtual_clock};

/// The wall time at which the tests begin: some time in 2026.
const START_MS: i64 = 1_790_000_000_000;
const LIMIT: Duration = Duration::from_secs(10);
/// The shard that a node gives away.
const SHARD: ShardId = ShardId(1);
const WAIT_LIMIT: Duration = Duration::from_secs(120);

/// Moves a slot from one of two shards to the other, which takes two commands.
async fn move_on(outsider: &Outsider, slot: Slot) {
    let mut states = outsider.client.watch();
    let formed = states.wait_for(|state| state.shard_map.is_some()).await.unwrap().clone();
    let to = ShardId(3 - formed.shard_map.as_ref().unwrap().shard_of(slot).0);
    while outsider.client.move_slot(slot, to, LIMIT).await.is_err() {
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    let is_there = |state: &Arc<cluster_state::ClusterState>| state.shard_map.as_ref().unwrap().shard_of(slot) == to;
    tokio::time::timeout(LIMIT, states.wait_for(is_there)).await.unwrap().unwrap();
}

fn status(node: &Node) -> GroupStatus {
    let all = (node.ingester.observer())();
    all.into_iter().find(|(shard, _)| *shard == ShardId::META).unwrap().1
}

async fn wait_until(what: &str, is_so: impl Fn() -> bool) {
    let waiting = async {
        while !is_so() {
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    };
    assert!(tokio::time::timeout(WAIT_LIMIT, waiting).await.is_ok(), "timed out waiting until {what}");
}

async fn wait_for(node: &Node, what: &str, is_so: impl Fn(&GroupStatus) -> bool) -> GroupStatus {
    wait_until(what, || is_so(&status(node))).await;
    status(node)
}

fn leads(node: &Node) -> bool {
    status(node).role == RaftRole::Leader
}

async fn end(nodes: Vec<Node>, outsider: Outsider) {
    for node in nodes {
        node.kill().await;
    }
    outsider.stop().await;
}

/// The role of a replica; `None` if the node has none.
fn role(node: &Node, shard: ShardId) -> Option<RaftRole> {
    let all = (node.ingester.observer())();
    all.into_iter().find(|(id, _)| *id == shard).map(|(_, status)| status.role)
}

/// The voters of a shard according to its leader; empty if there is none.
fn voters(nodes: &[Node], shard: ShardId) -> BTreeSet<NodeId> {
    let all = nodes.iter().flat_map(|node| (node.ingester.observer())());
    let leader = all.filter(|(id, status)| *id == shard && status.role == RaftRole::Leader && !status.is_joint);
    leader.map(|(_, status)| status.voters).next().unwrap_or_default()
}

fn id(node: &Node) -> NodeId {
    node.ingester.identity().node
}

/// Whether a node has received a map in which it has no replica of the shard.
fn has_new_map(node: &Node) -> bool {
    let state = node.ingester.client().state();
    let shard = &state.shard_map.as_ref().unwrap().shards[&SHARD];
    [&shard.replicas, &shard.joining, &shard.leaving].iter().all(|named| !named.contains(&id(node)))
}

#[tokio::test(start_paused = true)]
async fn a_new_node_gets_a_metadata_snapshot_and_all_nodes_restart_from_theirs() {
    let params = ClusterParams { shards: 2, replication: 3, block_window_ms: 7_200_000 };
    let world = World::new(&["a", "b", "c"], params, virtual_clock(START_MS));
    let mut nodes = world.start_all().await;
    let outsider = world.outsider();
    // More commands than a log keeps after a snapshot.
    for round in 0..160 {
        move_on(&outsider, Slot(round % 7)).await;
    }
    for node in &nodes {
        wait_for(node, "its log is short", |status| status.purged_count > 0).await;
    }
    let map = outsider.client.newest_shard_map(LIMIT).await.unwrap();

    // A disk is lost. The new node on this machine needs a snapshot, since the log is purged.
    let lost = nodes.pop().unwrap();
    lost.lose_power().await;
    world.wipe("c");
    let newcomer = world.start("c").await;
    let own = newcomer.ingester.identity().node;
    let has_all = |status: &GroupStatus| status.voters.contains(&own) && status.snapshot_count > 0;
    let joined = wait_for(&newcomer, "the new node is a voter", has_all).await;
    assert!(joined.applied_count >= joined.snapshot_count);
    nodes.push(newcomer);

    // After a power failure all nodes restart from a snapshot and the log after it.
    for node in nodes {
        node.lose_power().await;
    }
    let nodes = world.start_all().await;
    let again = outsider.client.newest_shard_map(LIMIT).await.unwrap();
    assert_eq!(again.last_move, map.last_move);
    assert!((0..7).all(|slot| again.shard_of(Slot(slot)) == map.shard_of(Slot(slot))));
    assert!(again.shards[&ShardId::META].replicas.contains(&own));
    end(nodes, outsider).await;
}

#[tokio::test(start_paused = true)]
async fn an_isolated_leader_does_not_block_clients() {
    let params = ClusterParams { shards: 2, replication: 3, block_window_ms: 7_200_000 };
    let names = ["a", "b", "c"];
    let world = World::new(&names, params, virtual_clock(START_MS));
    let nodes = world.start_all().await;
    let outsider = world.outsider();
    outsider.client.reached(1).await;
    let lease = |incarnation| {
        let name = "scraper".to_owned();
        let request = LeaseRequest { name, incarnation, feature_level: FEATURE_LEVEL, ..LeaseRequest::default() };
        // The time that scrapers have for a lease renewal: less than the timeout of a call without an answer.
        outsider.client.lease(request, Duration::from_secs(1))
    };
    for round in 1..=6 {
        lease(round).await.unwrap();
        let leader = nodes.iter().find(|node| leads(node)).unwrap().name.clone();
        let others = names.into_iter().filter(|name| *name != leader);
        // Clients reach the old leader, which can't confirm its leadership.
        for other in others.clone() {
            world.wires.cut(&leader, other);
            world.wires.cut(other, &leader);
        }
        wait_until("there is another leader", || nodes.iter().any(|node| leads(node) && node.name != leader)).await;
        let mut tries = 0;
        while let Err(error) = lease(round).await {
            tries += 1;
            assert!(tries < 4, "{error}");
        }
        for other in others {
            world.wires.restore(&leader, other);
            world.wires.restore(other, &leader);
        }
        wait_until("there is only one leader", || nodes.iter().filter(|node| leads(node)).count() == 1).await;
    }
    end(nodes, outsider).await;
}

#[tokio::test(start_paused = true)]
async fn a_surplus_replica_stays_until_the_metadata_leader_confirms_its_removal() {
    let params = ClusterParams { shards: 1, replication: 3, block_window_ms: 7_200_000 };
    let names = ["a", "b", "c", "d"];
    let world = World::new(&names, params, virtual_clock(START_MS));
    let nodes = world.start_all().await;
    let outsider = world.outsider();
    let mut states = outsider.client.watch();
    states.wait_for(|state| state.shard_map.is_some()).await.unwrap();
    let holds = |node: &&Node| role(node, SHARD) == Some(RaftRole::Follower);
    wait_until("the shard has followers", || nodes.iter().any(|node| holds(&node))).await;
    let emptied = nodes.iter().filter(holds).find(|node| role(node, ShardId::META) != Some(RaftRole::Leader)).unwrap();

    outsider.client.drain(id(emptied), false, LIMIT).await.unwrap();
    wait_until("the drained node has the new map", || has_new_map(emptied)).await;
    let others = || names.into_iter().filter(|name| *name != emptied.name);
    for other in others() {
        world.wires.cut(&emptied.name, other);
        world.wires.cut(other, &emptied.name);
    }
    // The drain may be cancelled in the meantime, without this node receiving it.
    tokio::time::sleep(Duration::from_secs(20)).await;
    assert!(role(emptied, SHARD).is_some(), "its replica may still be needed");
    for other in others() {
        world.wires.restore(&emptied.name, other);
        world.wires.restore(other, &emptied.name);
    }
    wait_until("the drained node removes its replica", || role(emptied, SHARD).is_none()).await;
    end(nodes, outsider).await;
}

#[tokio::test(start_paused = true)]
async fn members_that_differ_from_the_map_are_corrected() {
    let params = ClusterParams { shards: 2, replication: 3, block_window_ms: 7_200_000 };
    let world = World::new(&["a", "b", "c"], params, virtual_clock(START_MS));
    let nodes = world.start_all().await;
    let outsider = world.outsider();
    move_on(&outsider, Slot(7)).await;
    wait_until("the shard has three members", || voters(&nodes, SHARD).len() == 3).await;
    let leader = nodes.iter().find(|node| role(node, SHARD) == Some(RaftRole::Leader)).unwrap();
    let other = nodes.iter().find(|node| node.name != leader.name).unwrap();
    let two = BTreeSet::from([id(leader), id(other)]);
    let order = async |map_epoch| {
        let mut client = IngestClient::new(outsider.nodes().client(id(leader)).unwrap());
        let replicas = two.iter().map(|node| node.0).collect();
        client.change_replicas(ChangeReplicasRequest { shard: SHARD.0, replicas, map_epoch }).await
    };

    // An order from an old map is refused.
    let refused = order(1).await.unwrap_err();
    assert!(refused.message().contains("a newer shard map"), "{refused}");
    assert_eq!(voters(&nodes, SHARD).len(), 3);
    // An order without a map version is accepted.
    order(0).await.unwrap();
    assert_eq!(voters(&nodes, SHARD), two);
    wait_until("the shard has the members of the map", || voters(&nodes, SHARD).len() == 3).await;
    end(nodes, outsider).await;
}

#[tokio::test(start_paused = true)]
async fn later_watchers_use_relays_and_leave_one_that_is_cut_off() {
    let params = ClusterParams { shards: 2, replication: 3, block_window_ms: 7_200_000 };
    let names = ["a", "b", "c"];
    let clock = virtual_clock(START_MS);
    let tasks = stdx::Tasks::new();
    let world = World::new(&names, params, clock.clone());
    let mut nodes = world.start_all().await;
    world.wipe("relay");
    nodes.push(world.start("relay").await);
    let outsider = world.outsider();
    let mut watchers = Vec::new();
    for number in 0..40 {
        let nodes = transport::Nodes::new(world.wires.at("watchers"), transport::RequestIdentity::new());
        let seeds = names.map(str::to_owned).to_vec();
        let clock = clock.clone();
        let rng = stdx::Rng::from_seed(number);
        let client = Client::start(ClientConfig { seeds, catalog: true, gateway: None, nodes, clock, rng }, &tasks);
        client.reached(1).await;
        watchers.push(client);
    }
    let set_link = |machine: &str, is_up: bool| {
        for (from, to) in names.into_iter().flat_map(|name| [(machine, name), (name, machine)]) {
            if is_up { world.wires.restore(from, to) } else { world.wires.cut(from, to) }
        }
    };
    let owner = |client: &Client, slot| client.state().shard_map.as_ref().unwrap().shard_of(Slot(slot));
    let informed =
        |slot| watchers.iter().filter(|watcher| owner(watcher, slot) == owner(&outsider.client, slot)).count();

    // An ingester that reaches itself at a reused address must not follow its own state.
    let connections = transport::Nodes::new(world.wires.at("watchers"), transport::RequestIdentity::new());
    let node_id = id(&nodes[3]).0;
    let route = WatchRoute::Relay.into();
    let request = WatchRequest { node_id, route, feature_level: FEATURE_LEVEL, ..WatchRequest::default() };
    let refused = MetaClient::new(connections.client_at("relay")).watch(request).await.unwrap_err();
    assert!(refused.message().contains("higher ids"), "{refused}");

    // Only the node without a replica of meta can be reached.
    set_link("watchers", false);
    move_on(&outsider, Slot(0)).await;
    wait_until("a watcher has the change from the relay", || informed(0) > 0).await;
    assert!(informed(0) < 8, "the first watchers are at a replica");

    set_link("watchers", true);
    set_link("relay", false);
    move_on(&outsider, Slot(1)).await;
    wait_until("all watchers have both changes", || informed(0) + informed(1) == 2 * watchers.len()).await;
    tasks.stop();
    end(nodes, outsider).await;
}

#[test]
fn the_messages_of_a_machine_grow_no_faster_than_the_cluster() {
    let size = Size { ingesters: 12, shards: 24, scrapers: 40, ring: 10, tenants: 400 };
    let [small, large] = [size.divided_by(2), size].map(sim::scale::measure);
    let growth = Growth { small, large };
    assert_eq!(growth.rows().count(), 12);
    for (phase, machine, rates, ratios) in growth.rows() {
        // At these sizes most processes watch at the leader of meta, and only the larger cluster has relays.
        let is_exempt = machine.ends_with("ingester") && !["steady", "new tenants"].contains(&phase.name);
        assert!(is_exempt || ratios.packets < 2.5 && ratios.bytes < 2.5, "{}, {machine}:\n{growth}", phase.name);
        // An idle process renews its lease, and no renewal causes further messages.
        let idle_packets = if machine == "median scraper" { 10.0 } else { 10.0 * (12.0 + 40.0) };
        assert!(phase.name != "steady" || rates.packets < idle_packets, "{machine}:\n{growth}");
        // A scraper gets the whole map, which has tens of kilobytes, only when it starts.
        let is_starting = phase.name.contains("restart");
        assert!(machine != "median scraper" || is_starting || rates.bytes < 3_000.0, "{}:\n{growth}", phase.name);
    }
}
