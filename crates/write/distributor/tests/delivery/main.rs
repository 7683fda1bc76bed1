//! Delivers records to nodes with injected faults, in virtual time.

#![expect(clippy::unwrap_used, reason = "a test stops where something fails")]

mod node;

use std::sync::Arc;
use std::time::Duration;

use distributor::{Config, Delivery, Distributor, Dropped, Outgoing, Repair};
use model::{ShardId, Slot, TenantId};
use node::{FakeRoutes, Faults, World, shard_map, start};
use parking_lot::Mutex;
use proptest::prelude::*;
use proto::entry::{LayoutDefinition, Outcome, Record, Scrape, record};
use ring::{ShardMap, TenantSlots};
use stdx::{ByteSize, Clock, Instant, Rng, Tasks, TimeSource};
use telemetry::Registry;

/// The memory of a record in addition to its encoded size.
const OVERHEAD: u64 = 1024;

/// A record of a few hundred bytes, identified by its tick.
fn outgoing(slot: u16, tick_ms: i64) -> Outgoing {
    let scrape = Scrape { tick_ms, row: vec![7; 100].into(), ..Scrape::default() };
    let record = Record {
        tenant: "a".to_owned(),
        record: Some(record::Record::Scrape(scrape)),
        ring: String::new(),
        slots: None,
        verdict: None,
        placement: None,
        site: String::new(),
        feature_level: 0,
    };
    Outgoing { slot: Slot(slot), record, samples: 10, repair: None }
}

/// A wall clock that begins at 0, and follows tokio's time.
struct VirtualTime(Instant);

impl TimeSource for VirtualTime {
    fn wall_ms(&self) -> i64 {
        self.0.elapsed().as_millis() as i64
    }
}

struct Test {
    world: Arc<Mutex<World>>,
    routes: Arc<FakeRoutes>,
    distributor: Distributor,
    registry: Registry,
    tasks: Tasks,
}

impl Test {
    /// Starts three nodes, of which the first one leads all shards.
    async fn new(shards: u32, config: Config, faults: Faults, seed: u64) -> Self {
        let world = World { faults, window: 4 << 20, hints: true, ..World::default() };
        let world = Arc::new(Mutex::new(world));
        let tasks = Tasks::new();
        let nodes = start(&world, &[1, 2, 3], seed, &tasks).await;
        let map = Some(Arc::new(shard_map(shards, &[1, 2, 3])));
        let routes = Arc::new(FakeRoutes { map: Mutex::new(map), hints: Mutex::default() });
        let registry = Registry::new();
        let clock = Clock::new(VirtualTime(Clock::system().now()));
        let rng = Rng::from_seed(seed);
        let distributor = Distributor::new(config, nodes, routes.clone(), clock, rng, &registry, &tasks);
        Self { world, routes, distributor, registry, tasks }
    }

    fn metric(&self, name: &str) -> u64 {
        let text = self.registry.encode().unwrap();
        let lines = text.lines().filter(|line| line.starts_with(&format!("ringwood_distributor_{name}")));
        lines.map(|line| line.rsplit(' ').next().unwrap().parse::<u64>().unwrap()).sum()
    }

    async fn end(self) {
        self.distributor.drain(Duration::from_secs(1)).await;
        self.tasks.stop();
        self.tasks.wait().await;
    }
}

fn outcome(delivery: &Delivery) -> Outcome {
    delivery.as_ref().unwrap().outcome()
}

#[tokio::test(start_paused = true)]
async fn records_reach_the_leader_in_order_and_in_few_batches() {
    let test = Test::new(1, Config::default(), Faults::default(), 1).await;
    let answers = test.distributor.append((0..500).map(|tick| outgoing(0, tick)).collect()).await;
    assert!(answers.iter().all(|answer| outcome(answer) == Outcome::Stored));
    let world = test.world.lock();
    assert_eq!(world.order, (0..500).collect::<Vec<_>>());
    assert_eq!(world.asked, [1]);
    assert_eq!((test.metric("records_total"), test.metric("buffer_bytes")), (500, 0));
}

#[tokio::test(start_paused = true)]
async fn an_unused_stream_is_closed_and_the_next_record_opens_another() {
    let test = Test::new(1, Config::default(), Faults::default(), 1).await;
    for (tick, (pause_s, streams)) in (0..).zip([(30, 1), (30, 1), (45, 0), (1, 1)]) {
        let answers = test.distributor.append(vec![outgoing(0, tick)]).await;
        assert_eq!(outcome(&answers[0]), Outcome::Stored);
        Clock::system().sleep(Duration::from_secs(pause_s)).await;
        assert_eq!(test.world.lock().streams, streams, "after record {tick}");
    }
    assert_eq!(test.world.lock().asked, [1; 4], "no record was sent twice");
}

#[tokio::test(start_paused = true)]
async fn records_that_may_wait_share_a_batch_and_delay_no_other_record() {
    let test = Test::new(1, Config::default(), Faults::default(), 1).await;
    let clock = Clock::system();
    let limit = Duration::from_secs(4);
    let began = clock.now();
    let first = test.distributor.append_within(vec![outgoing(0, 1)], limit);
    clock.sleep(Duration::from_millis(700)).await;
    let second = test.distributor.append_within(vec![outgoing(0, 2)], limit);
    assert!(test.world.lock().asked.is_empty());
    tokio::join!(first, second);
    assert_eq!((test.world.lock().asked.len(), (clock.now() - began).as_millis() / 100), (1, 8));

    let began = clock.now();
    let waiting = test.distributor.append_within(vec![outgoing(0, 3)], limit);
    tokio::join!(waiting, test.distributor.append(vec![outgoing(0, 4)]));
    assert!(clock.now() - began < Duration::from_millis(100));
    assert_eq!(test.world.lock().order, [1, 2, 3, 4]);
}

#[tokio::test(start_paused = true)]
async fn records_for_a_removed_shard_reach_the_new_owner_of_their_slot() {
    let test = Test::new(2, Config::default(), Faults::default(), 1).await;
    let waiting = test.distributor.append(vec![outgoing(1, 1)]);
    let mut map = shard_map(1, &[1, 2, 3]);
    map.epoch = 9;
    map.scaling.last_removed = 2;
    *test.routes.map.lock() = Some(Arc::new(map));
    assert_eq!(outcome(&waiting.await[0]), Outcome::Stored);
    assert_eq!(test.routes.hints.lock().keys().collect::<Vec<_>>(), [&ShardId(1)]);
}

#[tokio::test(start_paused = true)]
async fn new_records_do_not_overtake_the_backlog_of_a_moved_slot() {
    let test = Test::new(2, Config { batch: ByteSize::kib(1), ..Config::default() }, Faults::default(), 1).await;
    // They wait for the old shard until the period ends, as in an outage.
    let backlog = test.distributor.append_within((0..5).map(|tick| outgoing(1, tick)).collect(), Config::PERIOD);
    let mut map = shard_map(1, &[1, 2, 3]);
    map.epoch = 9;
    map.scaling.last_removed = 2;
    *test.routes.map.lock() = Some(Arc::new(map));
    tokio::join!(backlog, test.distributor.append((5..50).map(|tick| outgoing(1, tick)).collect()));
    assert_eq!(test.world.lock().order, (0..50).collect::<Vec<_>>());
}

#[tokio::test(start_paused = true)]
async fn only_later_records_of_its_slot_wait_for_a_record_that_a_shard_has_deferred() {
    let test = Test::new(1, Config::default(), Faults::default(), 1).await;
    // The refusal ends without a new shard map, as when a site is registered.
    test.world.lock().fenced = Some(1);
    let mut appended = vec![test.distributor.append(vec![outgoing(0, 1)])];
    tokio::time::sleep(Duration::from_millis(500)).await;
    test.world.lock().fenced = None;
    appended.push(test.distributor.append(vec![outgoing(0, 2), outgoing(1, 0)]));
    for tick in 3..20 {
        appended.push(test.distributor.append(vec![outgoing(0, tick)]));
        tokio::time::sleep(Duration::from_millis(300)).await;
    }
    assert_eq!(test.world.lock().order, (0..20).collect::<Vec<i64>>());
    futures::future::join_all(appended).await;
    assert_eq!(test.metric("buffer_records"), 0);
    test.end().await;
}

/// Adds a definition to a scrape whose layout is unknown.
#[derive(Debug)]
struct Define;

impl Repair for Define {
    fn repair(&self, outcome: Outcome, scrape: &mut Scrape) -> bool {
        scrape.definition = Some(LayoutDefinition::default());
        outcome == Outcome::UnknownLayout
    }
}

#[tokio::test(start_paused = true)]
async fn a_record_with_an_unknown_layout_is_repaired_before_later_ones_are_stored() {
    for batch in [ByteSize::kib(1), ByteSize::mib(1)] {
        let test = Test::new(1, Config { batch, ..Config::default() }, Faults::default(), 1).await;
        // The layout changes every 15 ticks. Only the first row of every second layout has its definition.
        let with_layout = |tick: i64| {
            let mut outgoing = Outgoing { repair: Some(Arc::new(Define)), ..outgoing(0, tick) };
            let Some(record::Record::Scrape(scrape)) = &mut outgoing.record.record else { unreachable!() };
            scrape.layout = vec![(tick / 15) as u8].into();
            scrape.definition = (tick % 30 == 15).then(LayoutDefinition::default);
            outgoing
        };
        let answers = test.distributor.append((0..60).map(with_layout).collect()).await;
        assert!(answers.iter().all(|answer| outcome(answer) == Outcome::Stored));
        assert_eq!(test.world.lock().order, (0..60).collect::<Vec<_>>(), "batches of {batch}");
        assert!(test.metric("records_total{outcome=\"unknown_layout\"}") >= 2);
        assert_eq!(test.metric("buffer_bytes"), 0);
    }
}

#[tokio::test(start_paused = true)]
async fn without_hints_each_replica_is_tried_in_turn() {
    let test = Test::new(1, Config::default(), Faults::default(), 1).await;
    *test.world.lock() = World { leaders: [(1, 3)].into(), hints: false, window: 4 << 20, ..World::default() };
    test.distributor.append(vec![outgoing(0, 1)]).await;
    assert_eq!(test.world.lock().asked, [1, 2, 3]);
    test.distributor.append(vec![outgoing(0, 2)]).await;
    assert_eq!(test.world.lock().asked, [1, 2, 3, 3]);
    assert_eq!(test.metric("retries_total"), 2);
}

#[tokio::test(start_paused = true)]
async fn a_hint_leads_straight_to_the_leader() {
    let test = Test::new(1, Config::default(), Faults::default(), 1).await;
    test.world.lock().leaders = [(1, 3)].into();
    test.distributor.append(vec![outgoing(0, 1)]).await;
    assert_eq!(test.world.lock().asked, [1, 3]);
    // A stale hint costs one more request.
    test.world.lock().leaders = [(1, 2)].into();
    test.distributor.append(vec![outgoing(0, 2)]).await;
    assert_eq!(test.world.lock().asked, [1, 3, 3, 2]);
    assert_eq!(test.routes.hints.lock()[&ShardId(1)].0, 2);
}

#[tokio::test(start_paused = true)]
async fn the_search_continues_while_nodes_name_a_wrong_leader() {
    let test = Test::new(1, Config::default(), Faults::default(), 1).await;
    // Node 9 does not exist, but all nodes name it as the leader.
    test.world.lock().leaders = [(1, 9)].into();
    let pending = test.distributor.append(vec![outgoing(0, 1)]);
    tokio::time::sleep(Duration::from_secs(20)).await;
    test.world.lock().leaders = [(1, 2)].into();
    assert_eq!(outcome(&pending.await[0]), Outcome::Stored);
    assert!((10..400).contains(&test.world.lock().asked.len()), "{}", test.world.lock().asked.len());
}

#[tokio::test(start_paused = true)]
async fn batches_are_retried_after_the_deadline() {
    let test = Test::new(1, Config::default(), Faults::default(), 1).await;
    test.world.lock().frozen = true;
    let pending = test.distributor.append(vec![outgoing(0, 1)]);
    tokio::time::sleep(Duration::from_millis(2_500)).await;
    assert_eq!(test.world.lock().asked, [1, 2]);
    test.world.lock().frozen = false;
    assert_eq!(outcome(&pending.await[0]), Outcome::Stored);
    test.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_slow_leader_gets_no_copy_until_another_node_leads() {
    let test = Test::new(1, Config::default(), Faults::default(), 1).await;
    test.routes.hints.lock().insert(ShardId(1), model::NodeId(1));
    test.world.lock().frozen = true;
    let pending = test.distributor.append(vec![outgoing(0, 1)]);
    tokio::time::sleep(Duration::from_secs(10)).await;
    assert_eq!(test.world.lock().asked, [1]);

    test.world.lock().frozen = false;
    test.world.lock().leaders = [(1, 3)].into();
    test.routes.hints.lock().insert(ShardId(1), model::NodeId(3));
    let deliveries = tokio::time::timeout(Duration::from_millis(200), pending).await.unwrap();
    assert_eq!(outcome(&deliveries[0]), Outcome::Stored);
    assert_eq!(test.world.lock().asked, [1, 3]);
    test.end().await;
}

#[tokio::test(start_paused = true)]
async fn other_replicas_name_the_successor_of_a_silent_leader() {
    let test = Test::new(1, Config::default(), Faults::default(), 1).await;
    test.routes.hints.lock().insert(ShardId(1), model::NodeId(1));
    test.world.lock().frozen = true;
    let pending = test.distributor.append(vec![outgoing(0, 1)]);
    tokio::time::sleep(Duration::from_millis(3_500)).await;
    test.world.lock().frozen = false;
    test.world.lock().leaders = [(1, 3)].into();
    let deliveries = tokio::time::timeout(Duration::from_secs(1), pending).await.unwrap();
    assert_eq!(outcome(&deliveries[0]), Outcome::Stored);
    assert_eq!(test.world.lock().asked, [1, 3]);
    test.end().await;
}

#[tokio::test(start_paused = true)]
async fn the_window_is_not_exceeded() {
    let config = Config { batch: ByteSize(1_000), ..Config::default() };
    let faults = Faults { slowest: Duration::from_millis(50), ..Faults::default() };
    let test = Test::new(16, config, faults, 3).await;
    test.world.lock().window = 3_000;
    // The first reply sets the window.
    test.distributor.append(vec![outgoing(0, -1)]).await;
    let records = (0..2_000).map(|tick| outgoing(tick as u16, tick)).collect();
    let answers = test.distributor.append(records).await;
    assert!(answers.iter().all(|answer| outcome(answer) == Outcome::Stored));
    let most = test.world.lock().most_in_flight;
    assert!((2_000..=3_000).contains(&most), "{most}");
}

#[tokio::test(start_paused = true)]
async fn records_of_a_moved_slot_are_sent_to_its_new_owner() {
    let test = Test::new(2, Config::default(), Faults::default(), 1).await;
    let stays = 0;
    let moves = 2;
    test.world.lock().fenced = Some(1);
    let records = (0..20).map(|tick| outgoing(if tick % 2 == 0 { stays } else { moves }, tick)).collect();
    let mut appended = test.distributor.append(records);
    // The new owner is not in the map yet, and the other records do not wait for it.
    assert!(tokio::time::timeout(Duration::from_millis(500), &mut appended).await.is_err());
    assert_eq!(test.world.lock().order, (0..20).step_by(2).collect::<Vec<i64>>());
    let map = test.routes.map.lock().clone().unwrap();
    let mut moved = ShardMap::clone(&map);
    moved.begin_move(Slot(moves), ShardId(2));
    moved.end_move(1, 0);
    *test.routes.map.lock() = Some(Arc::new(moved));
    let answers = appended.await;
    assert!(answers.iter().all(|answer| answer.as_ref().is_ok_and(|it| it.outcome() == Outcome::Stored)));
    let stored: Vec<(u32, i64)> = test.world.lock().stored.keys().copied().collect();
    let expected = (0..20).step_by(2).map(|tick| (1, tick)).chain((1..20).step_by(2).map(|tick| (2, tick)));
    assert_eq!(stored, expected.collect::<Vec<_>>());
    assert_eq!((test.metric("buffer_records"), test.metric("buffer_bytes ")), (0, 0));
    test.end().await;
}

#[tokio::test(start_paused = true)]
async fn after_a_stalled_resize_only_the_new_owner_stores_the_records_and_in_their_order() {
    stalled_resizes(&[(30, 1)]).await;
}

#[tokio::test(start_paused = true)]
async fn records_keep_their_order_through_several_changes_of_their_route() {
    stalled_resizes(&[(10, 2), (30, 1)]).await;
    stalled_resizes(&[(10, 1), (20, 2), (30, 1)]).await;
}

/// Gives a tenant a number of slots at each of some ticks. The shards refuse its records until the last of them.
async fn stalled_resizes(resizes: &[(i64, u32)]) {
    let map_of = |(&(tick, count), number): (&(i64, u32), u64)| {
        let mut map = shard_map(2, &[1, 2, 3]);
        map.epoch += number;
        map.tenants.insert(TenantId::new("a").unwrap(), TenantSlots::new(number, count).unwrap());
        (tick, Arc::new(map))
    };
    let maps: Vec<_> = resizes.iter().zip(1..).map(map_of).collect();
    let (_, last) = maps.last().unwrap();
    // One of the two keys stays with its shard.
    for (seed, key) in (0..20).zip([0, 1].into_iter().cycle()) {
        let faults = Faults { slowest: Duration::from_millis(900), ..Faults::default() };
        let test = Test::new(2, Config::default(), faults, seed).await;
        let owner = last.shard_of(last.slots_of("a").slot("a", Slot(key)));
        test.world.lock().resize = resizes.len() as u64;
        let mut appended = Vec::new();
        for tick in 0..40 {
            if let Some((_, map)) = maps.iter().find(|(at, _)| *at == tick) {
                *test.routes.map.lock() = Some(map.clone());
            }
            appended.push(test.distributor.append(vec![outgoing(key, tick)]));
            tokio::time::sleep(Duration::from_millis(300)).await;
        }
        futures::future::join_all(appended).await;
        assert!(test.world.lock().stored.keys().all(|(shard, _)| *shard == owner.0), "seed {seed}");
        assert_eq!(test.world.lock().order, (0..40).collect::<Vec<i64>>(), "seed {seed}");
        test.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_full_buffer_drops_the_oldest_and_counts_them() {
    let size = prost::Message::encoded_len(&outgoing(0, 1000).record) as u64;
    let config = Config { buffer: ByteSize(10 * (size + OVERHEAD)), batch: ByteSize(2 * size), ..Config::default() };
    let test = Test::new(1, config, Faults::default(), 1).await;
    test.world.lock().frozen = true;
    let under_way = test.distributor.append((1000..1002).map(|tick| outgoing(0, tick)).collect());
    tokio::time::sleep(Duration::from_secs(1)).await;
    let first = test.distributor.append((1002..1010).map(|tick| outgoing(0, tick)).collect());
    let second = test.distributor.append((1010..1013).map(|tick| outgoing(0, tick)).collect());
    assert_eq!((test.metric("dropped_records_total"), test.metric("dropped_samples_total")), (3, 30));
    assert_eq!(test.metric("dropped_bytes_total"), 3 * size);
    test.world.lock().frozen = false;
    let first = first.await;
    assert_eq!(first[..3], [Err(Dropped::BufferFull), Err(Dropped::BufferFull), Err(Dropped::BufferFull)]);
    let stored = first[3..].iter().chain(&second.await).chain(&under_way.await).map(outcome).collect::<Vec<_>>();
    assert_eq!(stored, [Outcome::Stored; 10]);
}

#[tokio::test(start_paused = true)]
async fn a_backlog_is_sent_in_order_before_recent_records() {
    let size = prost::Message::encoded_len(&outgoing(0, 1000).record) as u64;
    let config = Config { batch: ByteSize(2 * size), ..Config::default() };
    let faults = Faults { slowest: Duration::from_millis(20), ..Faults::default() };
    let test = Test::new(1, config, faults, 1).await;
    test.world.lock().frozen = true;
    let old = test.distributor.append((1000..1020).map(|tick| outgoing(0, tick)).collect());
    tokio::time::sleep(Duration::from_secs(30)).await;
    assert_eq!(test.distributor.longest_wait().as_secs(), 30);
    test.world.lock().frozen = false;
    let new = test.distributor.append((2000..2004).map(|tick| outgoing(0, tick)).collect());
    new.await;
    old.await;
    let mut order = test.world.lock().order.clone();
    // The batch that was in flight was repeated.
    order.retain(|tick| *tick >= 1002);
    assert_eq!(order, (1002..1020).chain(2000..2004).collect::<Vec<_>>());
    assert_eq!(test.distributor.longest_wait(), Duration::ZERO);
}

#[tokio::test(start_paused = true)]
async fn undelivered_records_are_dropped_by_drain() {
    let test = Test::new(2, Config::default(), Faults::default(), 1).await;
    test.world.lock().frozen = true;
    let pending = test.distributor.append((0..4).map(|tick| outgoing(tick as u16, tick)).collect());
    tokio::time::sleep(Duration::from_millis(100)).await;
    let late = test.distributor.append(vec![outgoing(0, 9)]);
    test.distributor.drain(Duration::from_secs(5)).await;
    assert_eq!(pending.await, [const { Err(Dropped::Stopped) }; 4]);
    assert_eq!(late.await, [Err(Dropped::Stopped)]);
    assert_eq!(test.distributor.append(vec![outgoing(0, 10)]).await, [Err(Dropped::Stopped)]);
    assert_eq!((test.metric("dropped_records_total"), test.metric("buffer_records")), (6, 0));
}

#[tokio::test(start_paused = true)]
async fn too_large_records_are_not_sent() {
    let test = Test::new(1, Config::default(), Faults::default(), 1).await;
    let mut large = outgoing(0, 1);
    if let Some(record::Record::Scrape(scrape)) = &mut large.record.record {
        scrape.row = vec![0; 33 << 20].into();
    }
    assert_eq!(test.distributor.append(vec![large]).await, [Err(Dropped::TooLarge)]);
    assert!(test.world.lock().asked.is_empty());
}

#[tokio::test(start_paused = true)]
async fn records_are_dropped_without_a_shard_map() {
    let test = Test::new(1, Config::default(), Faults::default(), 1).await;
    *test.routes.map.lock() = None;
    assert_eq!(test.distributor.append(vec![outgoing(0, 1)]).await, [Err(Dropped::NoShardMap)]);
}

/// Appends records while leaders change and faults are injected. Each record must be stored once, or counted as dropped.
async fn check_with_faults(seed: u64, faults: Faults, buffer: u64) {
    let config = Config { buffer: ByteSize(buffer), batch: ByteSize(2_000), ..Config::default() };
    let test = Test::new(4, config, faults, seed).await;
    let rng = Rng::from_seed(seed);
    let mut pending = Vec::new();
    for tick in 0..300 {
        if tick % 40 == 0 {
            let mut world = test.world.lock();
            world.leaders = (1..=4).map(|shard| (shard, 1 + rng.below(3))).collect();
            world.hints = rng.below(2) == 0;
        }
        pending.push(test.distributor.append(vec![outgoing(tick as u16, tick)]));
        tokio::time::sleep(rng.duration(Duration::ZERO, Duration::from_millis(40))).await;
    }
    let mut dropped = 0;
    for (tick, delivery) in pending.into_iter().enumerate() {
        let shard = 1 + tick as u32 % 4;
        match &delivery.await[0] {
            Ok(answer) => {
                assert!(matches!(answer.outcome(), Outcome::Stored | Outcome::Duplicate));
                assert!(test.world.lock().stored.contains_key(&(shard, tick as i64)), "{tick} is not stored");
            }
            Err(why) => {
                assert_eq!(*why, Dropped::BufferFull);
                dropped += 1;
            }
        }
    }
    assert_eq!(test.metric("dropped_records_total"), dropped);
    assert_eq!(test.metric("records_total") + dropped, 300);
    assert_eq!((test.metric("buffer_bytes"), test.metric("buffer_records")), (0, 0));
    test.end().await;
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 24, ..ProptestConfig::default() })]

    #[test]
    fn every_record_is_stored_or_counted_as_dropped(
        seed: u64,
        shares in prop::array::uniform5(0u64..150),
        slowest in 0u64..500,
        buffer in prop::sample::select(vec![20_000, 100_000, 1 << 20]),
    ) {
        let [lose_reply, lose_request, break_stream, unknown, busy] = shares;
        let slowest = Duration::from_millis(slowest);
        let faults = Faults { lose_reply, lose_request, break_stream, unknown, busy, slowest };
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().start_paused(true).build().unwrap();
        runtime.block_on(check_with_faults(seed, faults, buffer));
    }
}

/// A record of a client's push to a slot.
fn pushed(slot: u16) -> Outgoing {
    let mut outgoing = outgoing(slot, 0);
    outgoing.record.ring = transport::RECEIVERS.to_owned();
    outgoing.record.record = Some(record::Record::Metadata(proto::entry::Families::default()));
    outgoing
}

#[tokio::test(start_paused = true)]
async fn failed_pushes_are_withdrawn_and_scrapes_are_kept() {
    let test = Test::new(1, Config::default(), Faults::default(), 1).await;
    test.world.lock().frozen = true;
    drop(test.distributor.append(vec![outgoing(0, 1)]));
    Clock::system().sleep(Duration::from_secs(1)).await;
    drop(test.distributor.append(vec![pushed(0), outgoing(0, 2), pushed(0)]));
    let _awaited = test.distributor.append(vec![pushed(0)]);
    assert_eq!(test.metric("buffer_records"), 5);
    test.distributor.withdraw_abandoned_pushes();
    assert_eq!([test.metric("buffer_records"), test.metric("dropped_records")], [3, 0]);
}

#[tokio::test(start_paused = true)]
async fn a_shard_that_does_not_answer_keeps_one_batch_of_pushes() {
    let test = Test::new(2, Config { batch: ByteSize::kib(2), ..Config::default() }, Faults::default(), 1).await;
    let clock = Clock::system();
    let is_refused = async |record| {
        let answers = clock.timeout(Duration::from_millis(1), test.distributor.append(vec![record])).await;
        answers == Some(vec![Err(Dropped::ShardStalled)])
    };
    test.world.lock().frozen = true;
    drop(test.distributor.append(vec![outgoing(0, 1)]));
    clock.sleep(Duration::from_secs(1)).await;
    let awaited = test.distributor.append(vec![pushed(0), pushed(0)]);
    assert!(!is_refused(pushed(0)).await, "the shard may be electing a leader");
    clock.sleep(Duration::from_secs(10)).await;
    assert!(is_refused(pushed(0)).await);
    assert!(!is_refused(pushed(1)).await, "another shard");
    let mut of_other_tenant = pushed(0);
    of_other_tenant.record.tenant = "b".to_owned();
    assert!(!is_refused(of_other_tenant).await);
    drop(awaited);
    assert!(!is_refused(pushed(0)).await, "failed pushes take no room");
    assert_eq!(test.metric("dropped_records"), 0);
}
