//! A ring in another network. Its tenants grow, its links break and its gateway is killed, while the cluster has faults of its own.
//! Afterwards every scrape must be readable.

use std::sync::Arc;
use std::time::Duration;

use discovery::{Discovered, TargetGroup};
use futures::future::BoxFuture;
use http_client::{Body, HttpError, Outgoing, Transport};
use model::{Labels, Matcher, RingName, TenantId, TimeRange};
use parking_lot::Mutex;
use scraper::Job;
use series::Consistency;
use stdx::Instant;
use tokio::sync::watch;

use crate::scrapers::{GatewayNode, Place, ScraperNode, TimePages};
use crate::simulation::Shared;
use crate::{Event, Line};

const GATEWAY: &str = "gateway";
const SCRAPERS: [&str; 2] = ["east-1", "east-2"];
const TENANTS: [&str; 2] = ["team-a", "team-b"];
const INTERVAL: Duration = Duration::from_secs(4);
/// The longest time between two events.
const LONGEST_STEP: Duration = Duration::from_secs(12);
/// How long the delivery of all scrapes may take in a healthy cluster, apart from their time on the line.
const DELIVERY_LIMIT: Duration = Duration::from_secs(60);
/// The most bytes of a scrape on the line.
const SCRAPE_BYTES: u64 = 400;
/// The lines to the gateway: their bytes per second, and their delays in ms.
const RATES: [u64; 3] = [32_000, 250_000, 12_000_000];
const DELAYS_MS: [u64; 4] = [1, 20, 300, 1000];
/// How much the timestamp of a sample may differ from the time of its request, in ms.
const TOLERANCE_MS: u64 = 50;

pub(crate) struct RemoteRing {
    shared: Shared,
    gateway: GatewayNode,
    scrapers: [ScraperNode; 2],
    pages: Arc<RecordedPages>,
    discovered: watch::Sender<Discovered>,
    /// The scrapers whose links are cut.
    cut: &'static [&'static str],
    bytes_per_second: u64,
}

/// Pages that record the host and the time in ms of each request.
#[derive(Debug)]
struct RecordedPages {
    pages: TimePages,
    requests: Mutex<Vec<(String, i64)>>,
}

impl Transport for RecordedPages {
    fn round_trip(&self, request: Outgoing) -> BoxFuture<'_, Result<http::Response<Body>, HttpError>> {
        let host = request.request.uri().host().unwrap_or_default().to_owned();
        self.requests.lock().push((host, self.pages.0.wall_ms()));
        self.pages.round_trip(request)
    }
}

impl RemoteRing {
    /// Starts the ring, and injects faults until a time. The ring is connected when this returns.
    pub(crate) async fn run_until(shared: &Shared, until: Instant) -> Self {
        let mut ring = Self::start(shared).await;
        let world = &shared.world;
        let mut targets = 1;
        while shared.clock.now() < until {
            shared.clock.sleep(shared.rng.duration(Duration::ZERO, LONGEST_STEP)).await;
            targets += shared.rng.below(3);
            ring.discovered.send_replace(discovered(targets));
            let event = shared.rng.below(6);
            shared.trace.note(format!("remote ring: {targets} targets for each tenant, event {event}"));
            match event {
                0 => ring.cut(&SCRAPERS),
                1 => ring.cut(&SCRAPERS[..1]),
                2 => {
                    world.coverage.note(Event::GatewayKilled);
                    ring.gateway.kill().await;
                    ring.gateway = world.start_gateway(GATEWAY).await;
                }
                _ => ring.connect(),
            }
        }
        ring.connect();
        ring
    }

    async fn start(shared: &Shared) -> Self {
        let bytes_per_second = RATES[shared.rng.below(RATES.len() as u64) as usize];
        let delay = Duration::from_millis(DELAYS_MS[shared.rng.below(DELAYS_MS.len() as u64) as usize]);
        shared.trace.note(format!("remote ring: a line of {bytes_per_second} bytes a second, and {delay:?}"));
        let [up, down] = [(); 2].map(|()| Line::new(bytes_per_second, delay));
        for scraper in SCRAPERS {
            shared.world.wires.lay(scraper, GATEWAY, &up);
            shared.world.wires.lay(GATEWAY, scraper, &down);
        }
        let gateway = shared.world.start_gateway(GATEWAY).await;
        let pages = Arc::new(RecordedPages { pages: TimePages(shared.clock.clone()), requests: Mutex::default() });
        let discovered = watch::Sender::new(discovered(1));
        let place = Place { ring: RingName::new("east").unwrap(), gateway: Some(GATEWAY.to_owned()) };
        let job = Job { interval: INTERVAL, timeout: INTERVAL, ..Job::new("remote") };
        let start =
            |name| shared.world.run_scraper(&place, name, job.clone(), discovered.subscribe(), None, pages.clone());
        Self {
            shared: shared.clone(),
            gateway,
            scrapers: SCRAPERS.map(start),
            pages,
            discovered,
            cut: &[],
            bytes_per_second,
        }
    }

    fn cut(&mut self, scrapers: &'static [&'static str]) {
        self.connect();
        self.shared.world.coverage.note(Event::RingCut);
        self.cut = scrapers;
        for scraper in scrapers {
            self.shared.world.wires.cut(scraper, GATEWAY);
            self.shared.world.wires.cut(GATEWAY, scraper);
        }
    }

    fn connect(&mut self) {
        for scraper in std::mem::take(&mut self.cut) {
            self.shared.world.wires.restore(scraper, GATEWAY);
            self.shared.world.wires.restore(GATEWAY, scraper);
        }
    }

    /// Checks that all scrapes so far become readable, and stops the ring.
    pub(crate) async fn finish(self) {
        let shared = &self.shared;
        let mut missing = self.pages.requests.lock().clone();
        let on_line = Duration::from_secs(missing.len() as u64 * SCRAPE_BYTES / self.bytes_per_second);
        let until = shared.clock.now() + DELIVERY_LIMIT + on_line;
        shared.world.coverage.add(Event::RemoteScrapeRead, missing.len() as u64);
        while !missing.is_empty() && !shared.is_over() {
            if shared.clock.now() > until {
                shared.violated(format!(
                    "{} scrapes of the remote ring are lost, first {:?}",
                    missing.len(),
                    missing[0]
                ));
            }
            shared.clock.sleep(Duration::from_secs(1)).await;
            for tenant in TENANTS {
                self.remove_readable(tenant, &mut missing).await;
            }
        }
        for scraper in self.scrapers {
            scraper.kill().await;
        }
        self.gateway.kill().await;
    }

    async fn remove_readable(&self, tenant: &str, missing: &mut Vec<(String, i64)>) {
        let id = TenantId::new(tenant).unwrap();
        let matcher = Matcher::equal("__name__", "asked_ms");
        let read = self.shared.outsider.read_tenant(&id, matcher, TimeRange::ALL, Consistency::Strong).await;
        // A read that fails is repeated.
        for (labels, samples) in read.unwrap_or_default() {
            let host = labels.value("instance").trim_end_matches(":80");
            if !host.starts_with(tenant)
                || samples.iter().any(|(time, value)| time.abs_diff(*value as i64) > TOLERANCE_MS)
            {
                self.shared
                    .violated(format!("tenant {tenant} has {labels} with {samples:?}, which was not scraped for it"));
            }
            let is_stored = |asked: i64| samples.iter().any(|(time, _)| time.abs_diff(asked) <= TOLERANCE_MS);
            missing.retain(|(other, asked)| other != host || !is_stored(*asked));
        }
    }
}

/// This many targets for each tenant.
fn discovered(targets: u64) -> Discovered {
    let group = |tenant: &str| {
        let addresses: Vec<String> = (0..targets).map(|number| format!("{tenant}-{number}:80")).collect();
        let labels = Labels::from_pairs([("__tenant_id__", tenant)]);
        Arc::new(TargetGroup::new(tenant, addresses.iter().map(String::as_str), labels))
    };
    Discovered { groups: TENANTS.map(group).into(), is_complete: true }
}
