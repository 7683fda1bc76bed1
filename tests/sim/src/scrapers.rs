//! Scrapers, and targets for them.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cluster_state::{Client, ThroughGateway};
use discovery::Discovered;
use distributor::Distributor;
use futures::FutureExt;
use futures::future::BoxFuture;
use http_body_util::{BodyExt, Full};
use http_client::{Body, HttpClient, HttpError, Outgoing, Transport};
use model::{RingName, TenantId};
use scraper::{Config, Environment, Job, Scraper};
use stdx::{Clock, CpuPool, Rng, Tasks};
use telemetry::Registry;
use tokio::sync::watch;
use transport::{Nodes, RequestIdentity, Uplink};

use crate::World;

/// Responses whose values are the time of the scrape, in ms.
#[derive(Debug)]
pub struct TimePages(pub Clock);

impl Transport for TimePages {
    fn round_trip(&self, _: Outgoing) -> BoxFuture<'_, Result<http::Response<Body>, HttpError>> {
        let page = format!("# TYPE asked_ms gauge\nasked_ms {0}\nasked_again_ms{{a=\"b\"}} {0}\n", self.0.wall_ms());
        respond("text/plain", page)
    }
}

/// Responses with the time of the scrape, and this many series whose values do not compress.
#[derive(Debug)]
pub struct NoisyPages(pub Clock, pub u32);

impl Transport for NoisyPages {
    fn round_trip(&self, request: Outgoing) -> BoxFuture<'_, Result<http::Response<Body>, HttpError>> {
        let now_ms = self.0.wall_ms();
        let host = request.request.uri().host().unwrap_or_default().bytes();
        let rng =
            Rng::from_seed(host.fold(now_ms.unsigned_abs(), |seed, byte| seed.wrapping_mul(257) ^ u64::from(byte)));
        let noise: String = (0..self.1).map(|number| format!("noise{{n=\"{number}\"}} {}\n", rng.u64())).collect();
        respond("text/plain", format!("asked_ms {now_ms}\n{noise}"))
    }
}

/// Responses with a counter of the seconds since `began_ms`, each with an exemplar of the time of the scrape.
#[derive(Debug)]
pub struct CounterPages {
    /// The clock.
    pub clock: Clock,
    /// The start timestamp of the counter, in ms.
    pub began_ms: i64,
}

impl Transport for CounterPages {
    fn round_trip(&self, _: Outgoing) -> BoxFuture<'_, Result<http::Response<Body>, HttpError>> {
        let now_ms = self.clock.wall_ms();
        let [began, now] = [self.began_ms, now_ms].map(|ms| format!("{}.{:03}", ms / 1000, ms % 1000));
        let count = (now_ms - self.began_ms) / 1000;
        let page = format!(
            "# TYPE asked counter\nasked_total {count} # {{trace_id=\"{count}\"}} 0.5 {now}\nasked_created {began}\n# EOF\n"
        );
        respond("application/openmetrics-text; version=1.0.0", page)
    }
}

pub(crate) fn respond(content_type: &str, page: String) -> BoxFuture<'static, Result<http::Response<Body>, HttpError>> {
    let body = Full::new(Bytes::from(page)).map_err(|never| match never {}).boxed_unsync();
    let response = http::Response::builder().header("content-type", content_type).body(body);
    async { Ok(response.unwrap()) }.boxed()
}

/// The ring of a scraper, and how it reaches the cluster.
#[derive(Clone, Debug, Default)]
pub struct Place {
    /// The ring.
    pub ring: RingName,
    /// The machine of the gateway, for a scraper in another network.
    pub gateway: Option<String>,
}

/// The machine of a scraper.
pub(crate) struct Host<'a> {
    pub(crate) name: &'a str,
    pub(crate) clock: Clock,
    /// Another machine that sends its samples, so that a link can delay them without delaying its leases.
    pub(crate) samples_from: Option<&'a str>,
    pub(crate) delivery: distributor::Config,
}

impl<'a> Host<'a> {
    pub(crate) fn new(name: &'a str, clock: Clock) -> Self {
        Self { name, clock, samples_from: None, delivery: distributor::Config::default() }
    }
}

/// A running gateway.
pub struct GatewayNode {
    tasks: Tasks,
}

impl GatewayNode {
    /// Kills the process.
    pub async fn kill(self) {
        self.tasks.stop();
        self.tasks.wait().await;
    }
}

/// A running scraper.
pub struct ScraperNode {
    scraper: Scraper,
    distributor: Distributor,
    tasks: Tasks,
}

impl World {
    /// Starts a gateway.
    pub async fn start_gateway(&self, name: &str) -> GatewayNode {
        let tasks = Tasks::new();
        let nodes = Nodes::new(self.wires.at(name), RequestIdentity::new());
        let config = cluster_state::ClientConfig {
            seeds: self.names.clone(),
            catalog: false,
            gateway: None,
            nodes: nodes.clone(),
            clock: self.clock.clone(),
            rng: self.rng.fork(),
        };
        let client = Client::start(config, &tasks);
        let listener = nodes.net().listen(name).await.unwrap();
        let environment = gateway::Environment {
            client,
            nodes,
            clock: self.clock.clone(),
            rng: self.rng.fork(),
            tasks: tasks.clone(),
        };
        gateway::Gateway::start(name.to_owned(), environment, listener);
        GatewayNode { tasks }
    }

    /// Starts a scraper of a job whose targets answer with [`TimePages`].
    pub fn start_scraper(
        &self,
        name: &str,
        job: Job,
        groups: watch::Receiver<Discovered>,
        journal: PathBuf,
    ) -> ScraperNode {
        let pages = Arc::new(TimePages(self.clock.clone()));
        self.start_scraper_of(name, job, groups, Some(journal), pages)
    }

    /// Like [`Self::start_scraper`], for a scraper in a ring or another network.
    pub fn start_scraper_at(
        &self,
        place: &Place,
        name: &str,
        job: Job,
        groups: watch::Receiver<Discovered>,
        journal: PathBuf,
    ) -> ScraperNode {
        let pages = Arc::new(TimePages(self.clock.clone()));
        self.run_scraper(place, name, job, groups, Some(journal), pages)
    }

    /// Starts a scraper of a job whose targets answer with `pages`.
    pub fn start_scraper_of(
        &self,
        name: &str,
        job: Job,
        groups: watch::Receiver<Discovered>,
        journal: Option<PathBuf>,
        pages: Arc<dyn Transport>,
    ) -> ScraperNode {
        self.run_scraper(&Place::default(), name, job, groups, journal, pages)
    }

    /// Starts a scraper in a ring or another network, of a job whose targets answer with `pages`.
    pub fn run_scraper(
        &self,
        place: &Place,
        name: &str,
        job: Job,
        groups: watch::Receiver<Discovered>,
        journal: Option<PathBuf>,
        pages: Arc<dyn Transport>,
    ) -> ScraperNode {
        let host = Host::new(name, self.clock.clone());
        self.run_scraper_on(host, place, job, groups, journal, pages)
    }

    /// Like [`Self::run_scraper`], on a machine with its own clock and links.
    pub(crate) fn run_scraper_on(
        &self,
        Host { name, clock, samples_from, delivery }: Host<'_>,
        place: &Place,
        job: Job,
        groups: watch::Receiver<Discovered>,
        journal: Option<PathBuf>,
        pages: Arc<dyn Transport>,
    ) -> ScraperNode {
        let tasks = Tasks::new();
        let registry = Registry::new();
        let connect = |machine| self.connect_scraper(machine, place, &clock, &tasks);
        let (nodes, client) = connect(name);
        let (nodes, routes) = samples_from.map_or_else(|| (nodes, client.clone()), connect);
        if let Some(uplink) = nodes.net().uplink() {
            // A machine that only sends samples has no lease, which would set this.
            uplink.set_extension(Duration::ZERO);
        }
        let rng = self.rng.fork();
        let distributor =
            Distributor::new(delivery, nodes.clone(), Arc::new(routes), clock.clone(), rng.clone(), &registry, &tasks);
        if let Some(address) = place.gateway.clone() {
            let choice = gateway::Choice {
                address,
                nodes,
                client: client.clone(),
                distributor: distributor.clone(),
                clock: clock.clone(),
                rng: rng.fork(),
            };
            tasks.spawn_until_stopped("gateway-choice", choice.run());
        }
        let config = Config {
            ring: place.ring.clone(),
            is_behind_gateway: place.gateway.is_some(),
            name: name.to_owned(),
            incarnation: self.rng.u64(),
            address: name.to_owned(),
            tenant: TenantId::default(),
            version: "0".to_owned(),
            journal,
            disk_buffer: None,
            delay_buffer: stdx::ByteSize::mib(64),
        };
        let environment = Environment {
            cluster: Arc::new(client),
            sink: Arc::new(distributor.clone()),
            make_client: Arc::new(move |config, clock| Ok(HttpClient::with_transport(config, clock, pages.clone()))),
            clock,
            rng: self.rng.fork(),
            cpu: CpuPool::inline(),
            memory: scraper::ScrapeMemory::default(),
            registry,
            tasks: tasks.clone(),
        };
        let scraper = Scraper::new(config, environment).unwrap();
        scraper.apply(vec![(job, groups)]).unwrap();
        ScraperNode { scraper, distributor, tasks }
    }

    fn connect_scraper(&self, machine: &str, place: &Place, clock: &Clock, tasks: &Tasks) -> (Nodes, Client) {
        let net = match place.gateway {
            Some(_) => Arc::new(Uplink::direct(self.wires.at(machine), clock.clone())),
            None => self.wires.at(machine),
        };
        let nodes = Nodes::new(net, RequestIdentity::new());
        let config = cluster_state::ClientConfig {
            seeds: place.gateway.clone().map_or_else(|| self.names.clone(), |gateway| vec![gateway]),
            catalog: false,
            gateway: place.gateway.clone().map(|address| ThroughGateway { address, ring: place.ring.clone() }),
            nodes: nodes.clone(),
            clock: clock.clone(),
            rng: self.rng.fork(),
        };
        (nodes, Client::start(config, tasks))
    }
}

impl ScraperNode {
    /// Replaces the job.
    pub fn apply(&self, job: Job, groups: watch::Receiver<Discovered>) {
        self.scraper.apply(vec![(job, groups)]).unwrap();
    }

    /// Why shards refuse series of one of the targets; `None` if they refuse none.
    pub(crate) fn refusal(&self) -> Option<String> {
        let mut targets = self.scraper.targets().into_iter().flat_map(|pool| pool.active);
        targets.find_map(|target| target.status.refused_series.reason().map(str::to_owned))
    }

    /// Kills the process.
    pub async fn kill(self) {
        self.tasks.stop();
        self.tasks.wait().await;
    }

    /// Shuts the process down gracefully.
    pub async fn drain(self) {
        self.scraper.drain(Duration::from_secs(10)).await;
        self.distributor.drain(Duration::from_secs(10)).await;
        self.kill().await;
    }
}
