//! Simulates the coordination of a large cluster, and measures what it costs each machine.
//!
//! Meta with its Raft group, placement, leases, watches and the ownership of targets are real. Shards are light, and no sample is
//! written or read, so the figures leave out the data and the Raft groups of data shards.

mod ingester;
mod meters;
mod rates;
mod scraper;
mod shards;

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use cluster_state::{Client, ClientConfig};
use consensus::RaftRole;
use futures::future::{join_all, try_join_all};
use model::{Slot, TenantId};
use prost::Message;
use proto::meta::command::Command;
use ring::{ShardCount, ShardMap, TenantSlots};
use stdx::{Clock, Rng, Tasks};
use tokio::runtime::{Builder, RngSeed};
use transport::{Nodes, RequestIdentity};

use self::ingester::LightIngester;
use self::meters::Meters;
pub use self::rates::{Growth, Phase, Rates};
use self::scraper::LightScraper;
use self::shards::LightShards;
use crate::{Wires, virtual_clock};

const START_MS: i64 = 1_790_000_000_000;
const ZONES: u32 = 3;
const REPLICAS: u32 = 3;
/// How long a new tenant has all slots.
const SHRINK_AFTER: Duration = Duration::from_secs(10);
const NEW_TENANTS: u32 = 10;
/// How many of the first tenants are listed in the map at once.
const TENANTS_AT_ONCE: usize = 100;
/// Within this time all scrapers start, or are killed and start again.
const STARTING: Duration = Duration::from_secs(5);
/// The longest phase.
const LIMIT: Duration = Duration::from_secs(600);

/// The size of a cluster.
#[derive(Clone, Copy, Debug)]
pub struct Size {
    /// The number of ingesters, which are spread over three zones. At least six.
    pub ingesters: u32,
    /// The number of shards.
    pub shards: u32,
    /// The number of scrapers.
    pub scrapers: u32,
    /// The number of scrapers in a ring.
    pub ring: u32,
    /// The number of small tenants.
    pub tenants: u32,
}

impl Size {
    /// The cluster of a billion series.
    pub const FULL: Self = Self { ingesters: 200, shards: 1_024, scrapers: 2_000, ring: 20, tenants: 5_000 };

    /// A cluster that is this many times smaller, with rings of the same size.
    #[must_use]
    pub fn divided_by(self, factor: u32) -> Self {
        let Self { ingesters, shards, scrapers, ring, tenants } = self;
        let [ingesters, shards, scrapers, tenants] = [ingesters, shards, scrapers, tenants].map(|count| count / factor);
        Self { ingesters, shards, scrapers, ring, tenants }
    }
}

/// What all machines share.
#[derive(Clone)]
struct Env {
    clock: Clock,
    rng: Rng,
    wires: Wires,
    meters: Meters,
    shards: Arc<LightShards>,
}

impl Env {
    fn client(&self, nodes: Nodes, catalog: bool, tasks: &Tasks) -> Client {
        let seeds = (0..ZONES).map(ingester::name).collect();
        let clock = self.clock.clone();
        let rng = self.rng.fork();
        Client::start(ClientConfig { seeds, catalog, gateway: None, nodes, clock, rng }, tasks)
    }
}

/// Builds a cluster, and measures four phases: the steady state; new tenants are resized; the zone of meta's leader is lost while
/// all scrapers restart; its replicas are replaced.
///
/// # Panics
/// If the cluster does not recover within ten minutes of virtual time.
pub fn measure(size: Size) -> Vec<Phase> {
    raftlog::seed_thread(2);
    let meters = Meters::default();
    let mut runtime = Builder::new_current_thread();
    meters.attach(runtime.enable_time().start_paused(true).rng_seed(RngSeed::from_bytes(b"scale")));
    runtime.build().unwrap().block_on(async { Cluster::start(size, meters).await.run_phases().await })
}

struct Cluster {
    size: Size,
    env: Env,
    operator: Client,
    ingesters: Vec<LightIngester>,
    scrapers: Vec<LightScraper>,
}

impl Cluster {
    async fn start(size: Size, meters: Meters) -> Self {
        let clock = virtual_clock(START_MS);
        let rng = Rng::from_seed(1);
        let wires = Wires::new(clock.clone(), rng.fork());
        let counting = meters.clone();
        wires.set_latency(Duration::from_millis(1), Duration::from_millis(1));
        wires.observe(move |from, to, bytes| counting.packet(from, to, bytes));
        let env = Env { clock, rng, wires, meters, shards: Arc::default() };
        let start = |number| {
            let tasks = Tasks::new();
            let starting = LightIngester::start(env.clone(), number, tasks.clone());
            env.meters.on(&ingester::name(number), || tasks.spawn("start", starting))
        };
        let mut ingesters = try_join_all((0..ZONES).map(start)).await.unwrap();
        ingesters.extend(try_join_all((ZONES..size.ingesters).map(start)).await.unwrap());
        let operator = env.client(Nodes::new(env.wires.at("operator"), RequestIdentity::new()), false, &Tasks::new());
        let mut cluster = Self { size, env, operator, ingesters, scrapers: Vec::new() };

        cluster.operator.set_shard_count(ShardCount::Fixed(size.shards), LIMIT).await.unwrap();
        cluster.operator.newest_state(LIMIT).await.unwrap();
        let is_spread = |map: &ShardMap| map.shard_count() == size.shards && !map.scaling.is_balancing;
        cluster.until("all shards have slots", || is_spread(&cluster.map())).await;
        cluster.list_tenants().await;
        cluster.restart_scrapers().await;
        cluster.until("no replica moves", || cluster.map().shards.values().all(ring::Shard::is_stable)).await;
        cluster
    }

    async fn run_phases(mut self) -> Vec<Phase> {
        let env = self.env.clone();
        let mut phases = Vec::new();
        env.meters.take();
        let mut began = env.clock.now();
        let mut end_phase = |name| {
            let length = env.clock.now() - std::mem::replace(&mut began, env.clock.now());
            phases.push(Phase::new(name, length, &env.meters.take()));
        };

        let all_tenants = self.size.tenants + NEW_TENANTS;
        self.add_tenants(self.size.tenants..all_tenants);
        env.clock.sleep(SHRINK_AFTER).await;
        end_phase("steady");

        self.until("the new tenants are small", || self.map().tenants.len() == all_tenants as usize).await;
        end_phase("new tenants");

        let zone = self.leader().zone;
        let lost: Vec<_> = self.ingesters.extract_if(.., |ingester| ingester.zone == zone).collect();
        lost.iter().for_each(|ingester| env.shards.lose(ingester.node));
        let lost_nodes: Vec<_> = lost.iter().map(|ingester| ingester.node).collect();
        join_all(lost.into_iter().map(LightIngester::kill)).await;
        self.restart_scrapers().await;
        end_phase("a zone is lost, and all scrapers restart");

        // Meta waits for a whole zone until an operator gives it up.
        for node in lost_nodes {
            self.operator.remove(node, true, LIMIT).await.unwrap();
        }
        self.until("all replicas are replaced", || env.shards.are_whole(REPLICAS as usize)).await;
        end_phase("its replicas are replaced");
        assert!(self.all_targets_have_owners(), "the scrapers have kept their leases");
        phases
    }

    fn map(&self) -> Arc<ShardMap> {
        self.operator.state().shard_map.clone().unwrap()
    }

    fn leader(&self) -> &LightIngester {
        self.ingesters.iter().find(|ingester| ingester.meta.role() == RaftRole::Leader).unwrap()
    }

    async fn until(&self, what: &str, is_reached: impl Fn() -> bool) {
        let waiting = async {
            while !is_reached() {
                self.env.clock.sleep(Duration::from_millis(250)).await;
            }
        };
        assert!(self.env.clock.timeout(LIMIT, waiting).await.is_some(), "not reached within {LIMIT:?}: {what}");
    }

    /// Gives each tenant series in the shard that it has once it is small.
    fn add_tenants(&self, numbers: Range<u32>) -> Vec<TenantId> {
        let map = self.map();
        let one_slot = TenantSlots::new(0, 1).unwrap();
        let add = |number: u32| {
            let tenant = TenantId::new(&format!("team-{number}")).unwrap();
            self.env.shards.add_tenant(map.shard_of(one_slot.slot(tenant.as_str(), Slot(0))), &tenant);
            tenant
        };
        numbers.map(add).collect()
    }

    /// Proposes the resizes of the first tenants, of which the leader would do only two in a second.
    async fn list_tenants(&self) {
        let meta = &self.leader().meta;
        let count = self.size.tenants;
        for first in (0..count).step_by(TENANTS_AT_ONCE) {
            let tenants = self.add_tenants(first..count.min(first + TENANTS_AT_ONCE as u32));
            let last_move = meta.view().await.1.state().shard_map.as_ref().unwrap().last_move;
            let commands = (last_move + 1..).zip(tenants).flat_map(|(resize, tenant)| {
                let tenant = proto::meta::Tenant { name: tenant.as_str().to_owned(), resize: 0, slot_count: 1 };
                [Command::ResizeTenant(tenant), Command::TenantResized(resize)]
            });
            let mut outcomes = Vec::new();
            for command in commands {
                let command = proto::meta::Command { command: Some(command) };
                outcomes.push(meta.submit(command.encode_to_vec().into()).await.unwrap());
            }
            try_join_all(outcomes).await.unwrap();
        }
        let state = self.operator.newest_state(LIMIT).await.unwrap();
        assert_eq!(state.shard_map.as_ref().unwrap().tenants.len(), count as usize, "all tenants are listed");
    }

    /// Kills and starts one scraper after the other, and waits until all targets have owners.
    async fn restart_scrapers(&mut self) {
        let Size { scrapers, ring, .. } = self.size;
        let began = self.env.clock.now();
        let mut former = std::mem::take(&mut self.scrapers).into_iter();
        for number in 0..scrapers {
            self.env.clock.sleep_until(began + STARTING * number / scrapers).await;
            former.next().inspect(LightScraper::kill);
            self.scrapers.push(LightScraper::start(&self.env, number, number / ring));
        }
        self.until("all targets have owners", || self.all_targets_have_owners()).await;
    }

    fn all_targets_have_owners(&self) -> bool {
        self.scrapers.chunks(self.size.ring as usize).all(LightScraper::share_all_targets)
    }
}
