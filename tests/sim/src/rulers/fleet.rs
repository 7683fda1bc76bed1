//! A centre with one ingester, a gateway and an Alertmanager, to which a test adds scrapers and rulers.

use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use cluster_state::ClusterParams;
use consensus::Timing;
use discovery::{Discovered, TargetGroup};
use distributor::Distributor;
use engine::EngineOptions;
use http_client::Transport;
use model::{Labels, Matcher, RingName, TenantId, TimeRange};
use ruler::Ruler;
use rules::Group;
use scraper::Job;
use series::Consistency;
use stdx::Rng;
use telemetry::Registry;
use tokio::sync::watch;

use super::process::{Alertmanager, start};
use super::site_model::SCRAPE_INTERVAL;
use crate::scrapers::Host;
use crate::{Bug, GatewayNode, Node, Outsider, Place, ScraperNode, World, virtual_clock};

pub(super) const GATEWAY: &str = "gateway";
/// The time at which a run starts.
pub(super) const START_MS: i64 = 1_790_000_000_000;
const IDLE_TIMING: Timing = Timing { heartbeat: Duration::from_secs(1), election_timeout: Duration::from_secs(4) };

pub(super) struct Fleet {
    pub(super) world: World,
    pub(super) alertmanager: Arc<Alertmanager>,
    storage: Storage,
    reader: Outsider,
    gateway: GatewayNode,
    ingesters: Vec<Node>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Storage {
    /// Two shards, which take snapshots and are read through the network.
    Busy,
    /// One idle shard that is read directly, for tests with many seeds.
    Minimal,
}

/// A scraper with the targets of one job.
pub(super) struct SiteScraper {
    node: ScraperNode,
    _targets: watch::Sender<Discovered>,
}

pub(super) fn behind_gateway(ring: &str) -> Place {
    Place { ring: RingName::new(ring).unwrap(), gateway: Some(GATEWAY.to_owned()) }
}

impl Storage {
    fn client(self, world: &World, ingester: &Node) -> Outsider {
        match self {
            Self::Busy => world.outsider(),
            Self::Minimal => world.outsider_with(ingester),
        }
    }
}

impl Fleet {
    pub(super) async fn start(seed: u64, storage: Storage) -> Self {
        let shards = if storage == Storage::Busy { 2 } else { 1 };
        let params = ClusterParams { shards, replication: 1, block_window_ms: 7_200_000 };
        let mut world = World::with_bug(&["a"], params, virtual_clock(START_MS), Rng::from_seed(seed), Bug::NONE);
        if storage == Storage::Minimal {
            world.is_idle = true;
            world.timing = IDLE_TIMING;
        }
        let ingesters = world.start_all().await;
        let gateway = world.start_gateway(GATEWAY).await;
        let reader = storage.client(&world, &ingesters[0]);
        Self { reader, storage, alertmanager: Alertmanager::new(&world.clock), gateway, ingesters, world }
    }

    pub(super) fn start_scraper(
        &self,
        host: Host<'_>,
        place: &Place,
        site: &str,
        job: &str,
        targets: &[&str],
        page: Arc<dyn Transport>,
    ) -> SiteScraper {
        let of_site = Labels::from_pairs([("cluster", site)]);
        // The scrapers of the centre belong to no site, so their targets have the label.
        let (external_labels, of_target) =
            if place.gateway.is_some() { (of_site, Labels::empty()) } else { (Labels::empty(), of_site) };
        let group = TargetGroup::new(site, targets.iter().copied(), of_target);
        let (targets, discovered) = watch::channel(Discovered { groups: [Arc::new(group)].into(), is_complete: true });
        let job = Job { interval: SCRAPE_INTERVAL, timeout: SCRAPE_INTERVAL, external_labels, ..Job::new(job) };
        SiteScraper { node: self.world.run_scraper_on(host, place, job, discovered, None, page), _targets: targets }
    }

    /// A process of the centre that receives pushed samples.
    pub(super) fn start_receiver(&self) -> (Outsider, Distributor) {
        let World { clock, rng, .. } = &self.world;
        let process = self.storage.client(&self.world, &self.ingesters[0]);
        let (nodes, routes) = (process.nodes().clone(), Arc::new(process.client.clone()));
        let (config, registry) = (distributor::Config::default(), Registry::new());
        let distributor = Distributor::new(config, nodes, routes, clock.clone(), rng.fork(), &registry, &process.tasks);
        (process, distributor)
    }

    pub(super) fn start_ruler(
        &self,
        config: ruler::Config,
        options: EngineOptions,
        groups: Vec<Group>,
    ) -> (Outsider, Ruler) {
        let process = self.storage.client(&self.world, &self.ingesters[0]);
        let (process, ruler) = start(&self.world, process, config, options, &self.alertmanager);
        ruler.apply(&TenantId::default(), groups, rules::Context::default(), &[]);
        (process, ruler)
    }

    pub(super) async fn read(&self, matcher: Matcher) -> Result<Vec<(Labels, Vec<(i64, f64)>)>> {
        Ok(self.reader.read(matcher, TimeRange::ALL, Consistency::Strong).await?)
    }

    pub(super) async fn stop(self, rulers: Vec<(Outsider, Ruler)>, scrapers: Vec<SiteScraper>) {
        for (process, _ruler) in rulers {
            process.stop().await;
        }
        for scraper in scrapers {
            scraper.node.kill().await;
        }
        self.gateway.kill().await;
        for ingester in self.ingesters {
            ingester.kill().await;
        }
        self.reader.stop().await;
    }
}
