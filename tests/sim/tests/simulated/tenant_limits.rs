//! Series limits are exact, whatever happens to the shards of their tenant.

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use cluster_state::{ClusterParams, ClusterState};
use distributor::{Config, Distributor, PushedSeries};
use model::{Labels, Matcher, NodeId, RingName, Sample, ShardId, TenantId, TimeRange, Timestamp, Value};
use proto::meta::MoveReplica;
use proto::meta::place_request::Order;
use record::WAITS_FOR_ROOM;
use ring::ShardCount;
use series::{Consistency, Samples};
use sim::{Bug, Node, Outsider, World, virtual_clock};
use stdx::{Clock, Rng, Tasks};
use telemetry::Registry;
use tenant_settings::{Document, Stored};

/// The wall time at which the tests begin: some time in 2026.
const START_MS: i64 = 1_790_000_000_000;
const THREE: [&str; 3] = ["a", "b", "c"];
const LIMIT: Duration = Duration::from_secs(10);

/// A cluster, and a client that pushes numbered series.
struct Bench {
    world: World,
    nodes: Vec<Node>,
    outsider: Outsider,
    distributor: Distributor,
    tenant: TenantId,
    clock: Clock,
    tasks: Tasks,
}

fn labels(number: u32) -> Labels {
    let metric = ["large", "large", "large", "small"][number as usize % 4];
    let namespace = (number % 5).to_string();
    Labels::from_pairs([
        ("__name__", metric),
        ("job", "pushed"),
        ("namespace", &namespace),
        ("user", &number.to_string()),
    ])
}

impl Bench {
    async fn start(tenant: &str, names: &[&str], shards: u32, replication: u32, seed: u64) -> Self {
        let clock = virtual_clock(START_MS);
        let tasks = Tasks::new();
        let params = ClusterParams { shards, replication, block_window_ms: 7_200_000 };
        let world = World::with_bug(names, params, clock.clone(), Rng::from_seed(seed), Bug::NONE);
        let nodes = world.start_all().await;
        let outsider = world.outsider();
        outsider.client.watch().wait_for(|state| state.shard_map.is_some()).await.unwrap();
        let routes = Arc::new(outsider.client.clone());
        let rng = Rng::from_seed(seed);
        let distributor = Distributor::new(
            Config::default(),
            outsider.nodes().clone(),
            routes,
            clock.clone(),
            rng,
            &Registry::new(),
            &tasks,
        );
        Self { world, nodes, outsider, distributor, tenant: TenantId::new(tenant).unwrap(), clock, tasks }
    }

    fn set(&self, settings: &str) {
        let file = Document::parse(format!("defaults: {{{settings}}}").as_bytes()).unwrap();
        self.world.tenants.set(&Stored { file, ..Stored::default() });
    }

    /// Pushes samples of this age as a receiver does. Returns the series that are stored, and why others are not.
    async fn push(&self, numbers: impl IntoIterator<Item = u32>, age_ms: i64) -> (BTreeSet<u32>, BTreeSet<String>) {
        self.clock.sleep(Duration::from_millis(500)).await;
        let mut samples = Samples::default();
        samples.push(&Sample { timestamp: Timestamp(self.clock.wall_ms() - age_ms), value: Value::Float(1.0) }, 0);
        let mut numbers: BTreeSet<u32> = numbers.into_iter().collect();
        let one =
            |number: &u32| PushedSeries { labels: labels(*number), samples: samples.clone(), exemplars: Vec::new() };
        let series: Vec<_> = numbers.iter().map(one).collect();
        for _ in 0..300 {
            let answers = self.distributor.push(&self.tenant, &RingName::default(), &series).unwrap().await;
            let rejected: Vec<_> = answers.into_iter().flat_map(|answer| answer.unwrap().rejected).collect();
            if rejected.iter().all(|it| it.reason != WAITS_FOR_ROOM) {
                let hashes: BTreeSet<u64> = rejected.iter().map(|it| it.series_hash).collect();
                numbers.retain(|number| !hashes.contains(&labels(*number).series_hash().0));
                return (numbers, rejected.into_iter().map(|it| it.reason).collect());
            }
            self.clock.sleep(Duration::from_millis(100)).await;
        }
        panic!("series wait for room forever");
    }

    /// Pushes the known series, which all must be stored, with others. Those that are stored become known.
    async fn add(&self, known: &mut BTreeSet<u32>, others: Range<u32>) -> BTreeSet<String> {
        let (stored, reasons) = self.push(known.iter().copied().chain(others), 0).await;
        assert!(stored.is_superset(known), "known series are refused: {reasons:?}");
        *known = stored;
        reasons
    }

    async fn stored_series(&self) -> usize {
        let read = self.outsider.read_tenant(
            &self.tenant,
            Matcher::equal("job", "pushed"),
            TimeRange::ALL,
            Consistency::Strong,
        );
        read.await.unwrap().len()
    }

    async fn end(self) {
        self.tasks.stop();
        for node in self.nodes {
            node.kill().await;
        }
        self.outsider.stop().await;
    }
}

#[tokio::test(start_paused = true)]
async fn limits_are_reached_and_never_exceeded_while_nodes_restart_slots_move_and_the_tenant_is_resized() {
    for (seed, tenant) in [(1, "team"), (2, TenantId::DEFAULT)] {
        let mut bench = Bench::start(tenant, &THREE, 3, 3, seed).await;
        let mut known = BTreeSet::new();
        let rng = Rng::from_seed(seed);
        bench.set(r#"max_global_series_per_user: 200, max_global_series_per_metric: 130, max_global_series_per_selector: {'{namespace="0"}': 20}"#);
        let mut reasons = BTreeSet::new();
        for round in 0..20 {
            let map = bench.outsider.client.state().shard_map.clone().unwrap();
            let slot = map.slots_of(tenant).slot(tenant, ring::slot_of_series(&bench.tenant, &labels(round)));
            let moving = async {
                bench.clock.sleep(Duration::from_millis(rng.below(700))).await;
                bench.outsider.client.move_slot(slot, ShardId(map.shard_of(slot).0 % 3 + 1), LIMIT).await
            };
            let victim = (round % 5 == 2).then(|| bench.nodes.swap_remove(rng.below(3) as usize));
            let restarting = async {
                let (name, victim) = victim.map(|node| (node.name.clone(), node))?;
                // The pause before a push, and part of a round.
                bench.clock.sleep(Duration::from_millis(500 + rng.below(150))).await;
                victim.kill().await;
                Some(bench.world.start(&name).await)
            };
            // An order is refused while a shard has no leader.
            let (refused, restarted, _) =
                tokio::join!(bench.add(&mut known, round * 20..round * 20 + 20), restarting, moving);
            bench.nodes.extend(restarted);
            reasons.extend(refused);
            // Tenants are resized only while no slot moves and all shards have leaders.
            bench.clock.sleep(Duration::from_secs(if round % 5 == 0 { 12 } else { 0 })).await;
        }
        // A series counts twice while its slot moves, so the last ones may have been refused.
        bench.clock.sleep(Duration::from_secs(12)).await;
        reasons.extend(bench.add(&mut known, 0..400).await);
        let count = |name: &str, value: &str| known.iter().filter(|it| labels(**it).value(name) == value).count();
        assert_eq!((known.len(), count("__name__", "large"), count("namespace", "0")), (200, 130, 20));
        assert_eq!(bench.stored_series().await, 200);
        let map = bench.outsider.client.state().shard_map.clone().unwrap();
        assert!(
            !map.moved.is_empty() && (tenant == TenantId::DEFAULT || map.slots_of(tenant).resize() > 0),
            "{} moves",
            map.moved.len()
        );
        let limits = [
            "user is 200, and 200",
            "metric for large is 130, and 130",
            r#"selector for {namespace="0"} is 20, and 20"#,
        ];
        for limit in limits {
            let names =
                |why: &&String| why.starts_with(&format!("the tenant's limit max_global_series_per_{limit} series"));
            let why = reasons.iter().find(names).unwrap_or_else(|| panic!("{limit}: {reasons:?}"));
            assert!(why.contains("the metric large grew most") && why.ends_with("label user"), "{why}");
        }
        bench.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn idle_series_make_room_and_a_lower_limit_stops_no_active_one() {
    let bench = Bench::start("team", &THREE, 3, 1, 3).await;
    let mut known = BTreeSet::new();
    bench.add(&mut known, 0..40).await;
    bench.set("max_global_series_per_user: 30, active_series_idle_timeout: 15s");
    bench.add(&mut known, 40..50).await;
    assert_eq!(known.len(), 40);

    known.retain(|number| *number < 10);
    for _ in 0..5 {
        bench.clock.sleep(Duration::from_secs(4)).await;
        bench.add(&mut known, 0..0).await;
    }
    // Series stay active for as long as their samples arrive, however old these are.
    for _ in 0..5 {
        assert_eq!(bench.push(100..115, 600_000).await.0.len(), 15);
        bench.add(&mut known, 0..0).await;
        bench.clock.sleep(Duration::from_secs(4)).await;
    }
    // The idle series are new ones now.
    bench.add(&mut known, 10..40).await;
    assert_eq!(known.len(), 15);

    bench.set("");
    bench.add(&mut known, 10..40).await;
    assert_eq!(known.len(), 40);
    bench.end().await;
}

#[tokio::test(start_paused = true)]
async fn one_shard_gets_the_whole_limit_while_meta_is_away() {
    let mut bench = Bench::start(TenantId::DEFAULT, &["a", "b", "c", "d", "e"], 2, 1, 4).await;
    let mut known = BTreeSet::new();
    bench.set("max_global_series_per_user: 100");
    bench.add(&mut known, 0..4).await;
    // The first three nodes have meta.
    for (shard, from, to) in [(1, 1, 4), (2, 2, 5)] {
        let order = Order::Move(MoveReplica { from, to, force: false });
        // The order is refused until both nodes have reported.
        while bench.outsider.client.place(ShardId(shard), order, LIMIT).await.is_err() {
            bench.clock.sleep(Duration::from_secs(1)).await;
        }
        let has_moved =
            |state: &Arc<ClusterState>| state.shard_map.as_ref().unwrap().replicas(ShardId(shard)) == [NodeId(to)];
        bench.outsider.client.watch().wait_for(has_moved).await.unwrap();
    }
    let map = bench.outsider.client.state().shard_map.clone().unwrap();
    let has_no_shard =
        |node: &mut Node| map.data_shards().all(|shard| map.replicas(shard) != [node.ingester.identity().node]);
    for node in bench.nodes.extract_if(.., has_no_shard).collect::<Vec<_>>() {
        node.kill().await;
    }
    assert!(bench.outsider.client.set_shard_count(ShardCount::Fixed(2), LIMIT).await.is_err(), "{:?}", map.shards);
    let of_one =
        (4..).filter(|number| map.shard_of(ring::slot_of_series(&bench.tenant, &labels(*number))) == ShardId(1));
    assert_eq!(bench.push(of_one.take(200), 0).await.0.len(), 96);
    bench.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_shard_gets_the_room_of_the_others_while_any_one_has_no_leader() {
    for absent in 0..THREE.len() {
        let mut bench = Bench::start(TenantId::DEFAULT, &THREE, 3, 1, 5).await;
        bench.set("max_global_series_per_user: 303");
        let (known, _) = bench.push(0..3, 0).await;
        let map = bench.outsider.client.state().shard_map.clone().unwrap();
        let node = bench.nodes.remove(absent);
        let healthy = map.data_shards().find(|shard| map.replicas(*shard) != [node.ingester.identity().node]).unwrap();
        node.kill().await;
        let of_healthy =
            (3..).filter(|number| map.shard_of(ring::slot_of_series(&bench.tenant, &labels(*number))) == healthy);
        let more: Vec<u32> = of_healthy.take(140).collect();
        assert_eq!(
            (known.len(), bench.push(more, 0).await.0.len()),
            (3, 140),
            "each shard had room for a hundred, and keeps half"
        );
        bench.end().await;
    }
}
