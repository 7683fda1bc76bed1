//! A ring in the cluster's own network, which scrapes for two tenants. Its targets change their addresses and their job, and some are
//! removed, while meta and the shards have faults. Afterwards no series may have a gap or a staleness marker, except for those that
//! have ended, which must have one.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{anyhow, bail};
use discovery::{Discovered, TargetGroup};
use futures::future::BoxFuture;
use http_client::{Body, HttpError, Outgoing, Transport};
use model::{Labels, Matcher, RingName, TenantId, TimeRange, is_stale};
use scraper::Job;
use series::Consistency;
use stdx::{Clock, Instant};
use tokio::sync::watch;

use crate::Event;
use crate::scrapers::{Place, ScraperNode, respond};
use crate::simulation::Shared;

const SCRAPERS: [&str; 2] = ["near-1", "near-2"];
const TENANTS: [&str; 2] = ["team-c", "team-d"];
const TARGETS: usize = 6;
const INTERVAL_MS: i64 = 2_000;
const INTERVAL: Duration = Duration::from_millis(INTERVAL_MS.unsigned_abs());
/// The shortest and the longest time between two events. Each target is scraped in between.
const STEP: (Duration, Duration) = (Duration::from_secs(7), Duration::from_secs(15));
/// How long the delivery of all scrapes may take in a healthy cluster.
const DELIVERY_LIMIT: Duration = Duration::from_secs(60);

pub(crate) struct DirectRing {
    shared: Shared,
    scrapers: [ScraperNode; 2],
    discovered: watch::Sender<Discovered>,
    targets: Vec<Target>,
}

/// A target with its successors, which have the same labels.
#[derive(Default)]
struct Target {
    /// The number in its address.
    host: u32,
    /// When it got another address or job, in ms.
    moves_ms: Vec<i64>,
    is_removed: bool,
}

/// Pages with a series that all hosts of a target have, and one of each host.
#[derive(Debug)]
struct HostPages(Clock);

impl Transport for HostPages {
    fn round_trip(&self, request: Outgoing) -> BoxFuture<'_, Result<http::Response<Body>, HttpError>> {
        let host = request.request.uri().host().unwrap_or_default();
        respond("text/plain", format!("asked_ms {}\nhost_info{{host=\"{host}\"}} 1\n", self.0.wall_ms()))
    }
}

impl DirectRing {
    /// Starts the ring, and changes its targets until a time.
    pub(crate) async fn run_until(shared: &Shared, until: Instant) -> Self {
        let mut ring = Self::start(shared);
        while shared.clock.now() < until {
            shared.clock.sleep(shared.rng.duration(STEP.0, STEP.1)).await;
            let event = shared.rng.below(4);
            let at = shared.rng.below(TARGETS as u64) as usize;
            shared.trace.note(format!("direct ring: event {event}, target {at}"));
            let now_ms = shared.clock.wall_ms();
            match event {
                0 => {
                    shared.world.coverage.note(Event::JobRenamed);
                    ring.targets.iter_mut().for_each(|target| target.moves_ms.push(now_ms));
                    let job = job(&format!("job-{now_ms}"));
                    ring.scrapers.iter().for_each(|scraper| scraper.apply(job.clone(), ring.discovered.subscribe()));
                }
                1 => ring.targets[at].is_removed = true,
                _ => {
                    shared.world.coverage.note(Event::TargetMoved);
                    ring.targets[at].host += 1;
                    ring.targets[at].moves_ms.push(now_ms);
                }
            }
            ring.discovered.send_replace(discovered(&ring.targets));
        }
        ring
    }

    fn start(shared: &Shared) -> Self {
        let targets: Vec<Target> = std::iter::repeat_with(Target::default).take(TARGETS).collect();
        let discovered = watch::Sender::new(discovered(&targets));
        let pages = Arc::new(HostPages(shared.clock.clone()));
        let place = Place { ring: RingName::new("near").unwrap(), gateway: None };
        let start =
            |name| shared.world.run_scraper(&place, name, job("job"), discovered.subscribe(), None, pages.clone());
        Self { shared: shared.clone(), scrapers: SCRAPERS.map(start), discovered, targets }
    }

    /// Checks that all scrapes so far become readable, and stops the ring.
    pub(crate) async fn finish(self) {
        let shared = &self.shared;
        let until = shared.clock.now() + DELIVERY_LIMIT;
        let until_ms = shared.clock.wall_ms();
        while !shared.is_over() {
            shared.clock.sleep(INTERVAL).await;
            match self.check(until_ms).await {
                Ok(()) => break,
                Err(what) if shared.clock.now() > until => {
                    shared.violated(format!("direct ring: {}", stdx::error_chain(what.as_ref())))
                }
                Err(_) => {}
            }
        }
        for scraper in self.scrapers {
            scraper.kill().await;
        }
    }

    async fn check(&self, until_ms: i64) -> anyhow::Result<()> {
        for (number, target) in self.targets.iter().enumerate() {
            let tenant = TenantId::new(TENANTS[number % 2]).unwrap();
            let instance = format!("target-{number}");
            let matcher = Matcher::equal("instance", &instance);
            let read = self.shared.outsider.read_tenant(&tenant, matcher, TimeRange::ALL, Consistency::Strong).await;
            let all = read?;
            // The ring may have had no lease yet when the target was removed.
            if all.is_empty() && !target.is_removed {
                bail!("{instance} has no series");
            }
            for (labels, samples) in all {
                let is_of_former_host = labels.get("host").is_some_and(|host| host != target.host(number));
                let has_ended = target.is_removed || is_of_former_host;
                let checked = target.check(&samples, (!has_ended).then_some(until_ms));
                checked.map_err(|what| anyhow!("{labels} {what}: {samples:?}"))?;
                if labels.metric() == "up" && samples.iter().any(|(_, value)| *value == 0.0) {
                    bail!("{instance} was down: {samples:?}");
                }
            }
        }
        Ok(())
    }
}

impl Target {
    fn host(&self, number: usize) -> String {
        format!("host-{number}-{}", self.host)
    }

    /// Checks a series that must go on until a time, or have ended if there is none.
    fn check(&self, samples: &[(i64, f64)], until_ms: Option<i64>) -> anyhow::Result<()> {
        // Both the former and the next owner of a removed target may write a marker.
        let markers = samples.iter().rev().take_while(|(_, value)| is_stale(*value)).count();
        let values = &samples[..samples.len() - markers];
        if values.iter().any(|(_, value)| is_stale(*value)) || (markers > 0) == until_ms.is_some() {
            bail!("has {markers} staleness markers at its end, or some before");
        }
        if values.last().map(|(time, _)| *time) < until_ms {
            bail!("is not delivered");
        }
        let is_wrong = |pair: &&[(i64, f64)]| {
            let before = pair[0].0;
            let after = pair[1].0;
            // A successor has another phase.
            match self.moves_ms.iter().any(|moved| (before..=after).contains(moved)) {
                true => after - before > 2 * INTERVAL_MS,
                false => after - before != INTERVAL_MS,
            }
        };
        values.windows(2).find(is_wrong).map_or(Ok(()), |pair| Err(anyhow!("misses or repeats a scrape at {pair:?}")))
    }
}

fn job(name: &str) -> Job {
    Job { interval: INTERVAL, timeout: INTERVAL, ..Job::new(name) }
}

fn discovered(targets: &[Target]) -> Discovered {
    let group = |(number, target): (usize, &Target)| {
        let instance = format!("target-{number}");
        let address = format!("{}:80", target.host(number));
        let labels = [("__tenant_id__", TENANTS[number % 2]), ("instance", &instance), ("job", "near")];
        Arc::new(TargetGroup::new(&instance, [address.as_str()], Labels::from_pairs(labels)))
    };
    let present = targets.iter().enumerate().filter(|(_, target)| !target.is_removed);
    Discovered { groups: present.map(group).collect(), is_complete: true }
}
