//! A site reaches its new shard although another shard is down, or the handover is slow.

use std::num::NonZeroU64;
use std::sync::Arc;
use std::time::Duration;

use cluster_state::{ClusterParams, ClusterState};
use model::{Labels, METRIC_NAME, Matcher, NodeId, ShardId, Slot, TenantId, TimeRange};
use proto::entry::record::Record as Body;
use proto::entry::{Outcome, Record};
use proto::ingest::AppendRequest;
use proto::ingest::append_reply::Reply;
use proto::ingest::ingest_client::IngestClient;
use record::LayoutDefinition;
use ring::{SITE_LABEL, ShardMap, SiteId, SiteSlots};
use series::Consistency;
use sim::{FakeTarget, Line, Node, Outsider, World, virtual_clock};
use stdx::Clock;

use super::START_MS;

const TARGETS: usize = 30;
const SERIES: usize = 32;
/// With a label of this length, each target fills one piece of an export.
const LONG_LABEL: usize = (1 << 20) / SERIES;
const LIMIT: Duration = Duration::from_secs(15);

/// Four nodes with one shard each, and a site. Neither its slot nor the one that it would get next is on the node of meta.
struct Scene {
    clock: Clock,
    world: World,
    nodes: Vec<Node>,
    outsider: Outsider,
    /// The map before the handover.
    map: Arc<ShardMap>,
    site: String,
    slots: [Slot; 2],
}

fn node_of(map: &ShardMap, slot: Slot) -> NodeId {
    map.replicas(map.shard_of(slot))[0]
}

impl Scene {
    async fn start(series_per_slot: usize) -> Self {
        let clock = virtual_clock(START_MS);
        let params = ClusterParams { shards: 4, replication: 1, block_window_ms: 7_200_000 };
        let mut world = World::new(&["a", "b", "c", "d"], params, clock.clone());
        world.sizing.series_per_slot = NonZeroU64::new(series_per_slot as u64);
        world.sizing.shrink_after = Duration::from_secs(3600);
        let nodes = world.start_all().await;
        let outsider = world.outsider();
        clock.sleep(Duration::from_secs(10)).await;
        let map = outsider.client.state().shard_map.clone().unwrap();
        let with_slots = |number| {
            let site = format!("site-{number}");
            let slot = SiteSlots::initial(SiteId::of(TenantId::DEFAULT, &site).unwrap()).first();
            (site, [slot, Slot(slot.0 ^ 1)])
        };
        let is_apart = |slot: &Slot| node_of(&map, *slot) != map.replicas(ShardId::META)[0];
        let (site, slots) = (0..100).map(with_slots).find(|(_, slots)| slots.iter().all(is_apart)).unwrap();
        Self { clock, world, nodes, outsider, map, site, slots }
    }

    /// Scrapes of targets that leave the site's first slot when it gets a second one.
    fn scrapes(&self, tick_ms: i64, label_bytes: usize) -> Vec<Record> {
        let scrape = |number: u32| {
            let instance = format!("{number}{}", "x".repeat(label_bytes));
            let definition = LayoutDefinition {
                common: Labels::from_pairs([(SITE_LABEL, self.site.as_str()), ("instance", &instance)]),
                series: (0..SERIES).map(|at| Labels::from_pairs([(METRIC_NAME, format!("m{at}").as_str())])).collect(),
                families: Vec::new(),
            };
            let mut record = FakeTarget::new(number, 1).scrape(tick_ms, &[1.0; SERIES]);
            let Some(Body::Scrape(scrape)) = &mut record.record else { panic!("the record is a scrape") };
            scrape.layout = definition.hash().0.to_be_bytes().to_vec().into();
            scrape.definition = Some(record::encode_definition(&definition));
            Record { ring: self.site.clone(), ..record }
        };
        let leaves = |record: &Record| record::key_slot(record).unwrap().0 % 2 == self.slots[1].0 % 2;
        (0..).map(scrape).filter(leaves).take(TARGETS).collect()
    }

    async fn append(&self, records: &[Record], expected: Outcome) {
        for record in records {
            let answer = self.outsider.append(record::key_slot(record).unwrap(), record).await;
            assert_eq!(answer.outcome(), expected, "{answer:?}");
        }
    }

    async fn append_by_old_map(&self, mut record: Record) -> Outcome {
        let key = record::key_slot(&record).unwrap();
        let shard = record::route(&mut record, key, &self.map);
        let mut client = IngestClient::new(self.outsider.nodes().client(self.map.replicas(shard)[0]).unwrap());
        let request = AppendRequest { sequence: 1, shard: shard.0, records: vec![record], ..Default::default() };
        let mut replies = client.append(futures::stream::iter([request])).await.unwrap().into_inner();
        match replies.message().await.unwrap().unwrap().reply {
            Some(Reply::Answer(answer)) => answer.records[0].outcome(),
            other => panic!("{other:?}"),
        }
    }

    /// Whether the map meets a condition within a time.
    async fn reaches(&self, limit: Duration, condition: fn(&ShardMap) -> bool) -> bool {
        let mut states = self.outsider.client.watch();
        let is_met = |state: &Arc<ClusterState>| condition(state.shard_map.as_ref().unwrap());
        self.clock.timeout(limit, states.wait_for(is_met)).await.is_some()
    }

    /// The nodes of the old and the new shard.
    fn names(&self) -> [&str; 2] {
        let named = |id| self.nodes.iter().find(|node| node.ingester.identity().node == id).unwrap().name.as_str();
        self.slots.map(|slot| named(node_of(&self.map, slot)))
    }

    /// Lets each piece take 1.5 s.
    fn slow_down(&self) {
        let [from, to] = self.names();
        self.world.wires.lay(from, to, &Line::new(1 << 30, Duration::from_millis(1500)));
        self.world.wires.reset(from);
    }

    /// Lets a handover outlast one call of meta, and then breaks its connections more often than it could start again.
    async fn outlast_and_interrupt(&self) {
        assert!(self.reaches(LIMIT, |map| !map.is_settled()).await);
        assert!(!self.reaches(Duration::from_secs(35), ShardMap::is_settled).await, "the handover is too quick");
        for _ in 0..4 {
            self.world.wires.reset(self.names()[1]);
            if self.reaches(LIMIT, ShardMap::is_settled).await {
                return;
            }
        }
        panic!("the handover does not end");
    }

    async fn kill_unrelated_node(&mut self) {
        let [from, to] = self.slots.map(|slot| node_of(&self.map, slot));
        let needed = [from, to, self.map.replicas(ShardId::META)[0]];
        let at = self.nodes.iter().position(|node| !needed.contains(&node.ingester.identity().node)).unwrap();
        self.nodes.remove(at).kill().await;
    }

    /// Checks that the new shard has the state of all targets, and that the old one is fenced.
    async fn finish(self, stored: &[Record]) {
        self.append(stored, Outcome::Duplicate).await;
        assert_eq!(self.append_by_old_map(stored[0].clone()).await, Outcome::Moved);
        for node in self.nodes {
            node.kill().await;
        }
        self.outsider.stop().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_site_grows_while_an_unrelated_shard_has_no_leader() {
    let mut scene = Scene::start(TARGETS * SERIES - 1).await;
    scene.kill_unrelated_node().await;
    scene.clock.sleep(Duration::from_secs(5)).await;
    let ticks = [scene.clock.wall_ms() - 1000, scene.clock.wall_ms()];
    let [before, after] = ticks.map(|tick| scene.scrapes(tick, 0));
    scene.append(&before, Outcome::Stored).await;
    assert!(scene.reaches(LIMIT, |map| !map.sites.placed.is_empty()).await);
    scene.append(&after, Outcome::Stored).await;

    let read = scene.outsider.read(Matcher::equal(SITE_LABEL, &scene.site), TimeRange::ALL, Consistency::Strong).await;
    let samples: Vec<_> = read.unwrap().into_iter().map(|(_, samples)| samples).collect();
    assert_eq!(samples, vec![ticks.map(|tick| (tick, 1.0)); TARGETS * SERIES]);
    scene.finish(&before).await;
}

#[tokio::test(start_paused = true)]
async fn a_slow_change_of_sites_is_resumed() {
    let scene = Scene::start(TARGETS * SERIES - 1).await;
    scene.slow_down();
    let stored = scene.scrapes(scene.clock.wall_ms(), LONG_LABEL);
    scene.append(&stored, Outcome::Stored).await;
    scene.outlast_and_interrupt().await;
    scene.finish(&stored).await;
}

#[tokio::test(start_paused = true)]
async fn a_slow_move_of_a_slot_is_resumed() {
    let scene = Scene::start(TARGETS * SERIES).await;
    let stored = scene.scrapes(scene.clock.wall_ms(), LONG_LABEL);
    scene.append(&stored, Outcome::Stored).await;
    scene.slow_down();
    scene.outsider.client.move_slot(scene.slots[0], scene.map.shard_of(scene.slots[1]), LIMIT).await.unwrap();
    scene.outlast_and_interrupt().await;
    scene.finish(&stored).await;
}

#[tokio::test(start_paused = true)]
async fn a_change_of_sites_outlives_its_leaders_and_an_unrelated_shard() {
    let mut scene = Scene::start(TARGETS * SERIES - 1).await;
    scene.slow_down();
    let stored = scene.scrapes(scene.clock.wall_ms(), LONG_LABEL / 4);
    scene.append(&stored, Outcome::Stored).await;
    assert!(scene.reaches(LIMIT, |map| !map.is_settled()).await);
    scene.kill_unrelated_node().await;
    for _ in 0..scene.nodes.len() {
        assert!(!scene.reaches(Duration::from_secs(3), ShardMap::is_settled).await, "the handover is too quick");
        let node = scene.nodes.remove(0);
        let name = node.name.clone();
        node.kill().await;
        scene.nodes.push(scene.world.start(&name).await);
    }
    assert!(scene.reaches(2 * LIMIT, ShardMap::is_settled).await);
    scene.finish(&stored).await;
}
