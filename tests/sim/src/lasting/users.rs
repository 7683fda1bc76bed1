//! The sites that push or are scraped, and a dashboard that reads them. They judge the service.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Error, Result, ensure};
use discovery::{Discovered, TargetGroup};
use distributor::{Config, Distributor, PushedSeries};
use futures::future::join_all;
use model::{Labels, METRIC_NAME, MatchOp, Matcher, RingName, Sample, TenantId, TimeRange, Timestamp, Value};
use parking_lot::Mutex;
use ring::SITE_LABEL;
use scraper::Job;
use series::{Consistency, Samples};
use stdx::Instant;
use telemetry::Registry;
use tokio::sync::watch;

use super::plan::{BALANCER, EDGES, OTHER_QUERIER, OTHER_RECEIVER, Plan, QUERIER, RECEIVER};
use crate::outsider::CACHE;
use crate::world::zone_of;
use crate::{NoisyPages, Outsider, Place, ScraperNode, Trace, World, is_stored};

pub(super) const PUSHING_SITES: [&str; 4] = ["lima", "oslo", "pune", "rome"];
/// The metric that all sites have.
pub(super) const METRIC: &str = "asked_ms";
/// The pause between two scrapes, pushes or reads.
pub(super) const INTERVAL: Duration = Duration::from_secs(2);
/// Scrapes, pushes and responses are larger than a packet.
pub(super) const SERIES_PER_PAGE: u32 = 170;
const PADDING_WORDS: usize = 200;
/// The further senders of a busy cluster, and the time from the push of one to that of the next.
const SENDERS: u32 = 8;
const BUSY_STEP: Duration = Duration::from_millis(70);
/// How long a push, a read or the delivery of a scrape may take once the service is back. A connection is given up after four seconds.
pub(super) const LIMIT: Duration = Duration::from_secs(5);
/// Most reads must be quicker than the querier's first timeout, apart from the round trips between zones that they need without a
/// fault: one to the replica, and for the lease on sites and the read index, one to a leader and up to two to its quorum.
const USUAL_READ: Duration = Duration::from_secs(1);
const ROUND_TRIPS: u32 = 7;

pub(super) struct Users<'a> {
    world: &'a World,
    plan: &'a Plan,
    trace: &'a Trace,
    receiver: Outsider,
    querier: Outsider,
    /// The victim, if it is a receiver or a querier.
    victim: Option<Outsider>,
    scrapers: [ScraperNode; 2],
    _targets: watch::Sender<Discovered>,
    padding: String,
    /// From when the service has to be back.
    back_at: Instant,
    /// The time in ms of the last push that was acknowledged.
    pushed_ms: Mutex<i64>,
    /// How long each read has taken since the service is back.
    reads: Mutex<Vec<Duration>>,
}

impl<'a> Users<'a> {
    pub(super) async fn start(world: &'a World, plan: &'a Plan, trace: &'a Trace) -> Self {
        let group = TargetGroup::new("node", ["target:80"], Labels::empty());
        let targets = watch::Sender::new(Discovered { groups: [Arc::new(group)].into(), is_complete: true });
        let start_edge = |site| {
            let place = Place { ring: RingName::new(site).unwrap(), gateway: Some(BALANCER.to_owned()) };
            let external_labels = Labels::from_pairs([(SITE_LABEL, site)]);
            let job = Job { interval: INTERVAL, timeout: INTERVAL, external_labels, ..Job::new("node") };
            let pages = Arc::new(NoisyPages(world.clock.clone(), SERIES_PER_PAGE));
            world.run_scraper(&place, site, job, targets.subscribe(), None, pages)
        };
        let victim = match [OTHER_RECEIVER, OTHER_QUERIER].contains(&plan.victim) {
            true => Some(start_client(world, plan.victim).await),
            false => None,
        };
        Self {
            world,
            plan,
            trace,
            receiver: start_client(world, RECEIVER).await,
            querier: start_client(world, QUERIER).await,
            victim,
            scrapers: EDGES.map(start_edge),
            _targets: targets,
            padding: (0..PADDING_WORDS).map(|_| world.rng.u64().to_string()).collect(),
            back_at: world.clock.now() + plan.begins_after + plan.recovery(),
            pushed_ms: Mutex::default(),
            reads: Mutex::default(),
        }
    }

    /// Pushes and reads until one of these fails although the service has to be back.
    pub(super) async fn until_failure(&self) -> Error {
        let distributor = self.distributor_of(&self.receiver);
        let push = async || {
            let time_ms = self.push(&distributor, METRIC).await?;
            *self.pushed_ms.lock() = time_ms;
            Ok(())
        };
        tokio::select! {
            biased;
            error = self.repeat("a push", push) => error,
            error = self.repeat("a read", async || self.read_all_sites().await) => error,
            never = self.use_victim() => never,
            never = self.keep_busy(), if self.plan.is_busy => never,
        }
    }

    /// Repeats a check through the healthy querier, until it fails although the service has to be back.
    pub(super) async fn until_failure_of(&self, name: &str, check: impl AsyncFn(&Outsider) -> Result<()>) -> Error {
        self.world.clock.sleep_until(self.back_at + LIMIT).await;
        self.repeat(name, async || check(&self.querier).await).await
    }

    /// How often blocks or runs were replaced by new runs.
    pub(super) fn merges(&self) -> u64 {
        self.querier.client.state().runs.history.sequence
    }

    pub(super) fn check_usual_read(&self) -> Result<()> {
        let mut reads = self.reads.lock();
        reads.sort_unstable();
        let limit = USUAL_READ + ROUND_TRIPS * self.plan.accepted_round_trip();
        ensure!(reads[reads.len() / 2] < limit, "most reads stay slow: {reads:.1?}");
        Ok(())
    }

    pub(super) async fn stop(self) {
        join_all(self.scrapers.map(ScraperNode::kill)).await;
        join_all([self.receiver, self.querier].into_iter().chain(self.victim).map(Outsider::stop)).await;
    }

    /// An operation that begins before the service has to be back may fail, but must not delay the later ones.
    async fn repeat(&self, name: &str, operation: impl AsyncFn() -> Result<()>) -> Error {
        let clock = &self.world.clock;
        loop {
            let began = clock.now();
            let is_judged = began >= self.back_at;
            let limit = if is_judged { LIMIT } else { self.back_at - began };
            let outcome = clock.timeout(limit, operation()).await.context("it takes too long").flatten();
            let text = outcome.as_ref().map_or_else(Error::to_string, |()| "done".to_owned());
            self.trace.note(format!("{name} after {:.2?}: {text}", clock.now() - began));
            match outcome {
                Err(error) if is_judged => {
                    let since = began - self.back_at + self.plan.recovery();
                    return error.context(format!("{name} fails {since:.1?} after the begin of the fault"));
                }
                _ if is_judged => clock.sleep(INTERVAL).await,
                _ => clock.sleep_until(self.back_at.min(clock.now() + INTERVAL)).await,
            }
        }
    }

    /// Never returns.
    async fn use_victim(&self) -> Error {
        let Some(victim) = &self.victim else { return std::future::pending().await };
        let distributor = self.distributor_of(victim);
        loop {
            let works = match self.plan.victim {
                OTHER_RECEIVER => self.push(&distributor, "other").await.is_ok(),
                _ => self.newest_of_sites(victim, Consistency::Bounded).await.is_ok(),
            };
            self.trace.note(format!("the victim works: {works}"));
            self.world.clock.sleep(INTERVAL).await;
        }
    }

    /// Pushes without waiting for answers, from the begin of the fault until the first operations are judged. Never returns.
    async fn keep_busy(&self) -> Error {
        let clock = &self.world.clock;
        let senders: Vec<Distributor> = (0..SENDERS).map(|_| self.distributor_of(&self.receiver)).collect();
        clock.sleep_until(self.back_at - self.plan.recovery()).await;
        for sender in senders.iter().cycle().take_while(|_| clock.now() < self.back_at + LIMIT) {
            drop(
                sender.push(&TenantId::default(), &RingName::default(), &series("load", "-", clock.wall_ms())).unwrap(),
            );
            clock.sleep(BUSY_STEP).await;
        }
        std::future::pending().await
    }

    fn distributor_of(&self, process: &Outsider) -> Distributor {
        let World { clock, rng, .. } = self.world;
        let routes = Arc::new(process.client.clone());
        let nodes = process.nodes().clone();
        Distributor::new(Config::default(), nodes, routes, clock.clone(), rng.fork(), &Registry::new(), &process.tasks)
    }

    /// Pushes a sample for each site, and returns its time in ms.
    async fn push(&self, distributor: &Distributor, metric: &str) -> Result<i64> {
        let time_ms = self.world.clock.wall_ms();
        let series = series(metric, &self.padding, time_ms);
        for answer in distributor.push(&TenantId::default(), &RingName::default(), &series).unwrap().await {
            let answer = answer?;
            ensure!(is_stored(&answer) && answer.rejected.is_empty(), "it is refused: {answer:?}");
        }
        Ok(time_ms)
    }

    async fn read_all_sites(&self) -> Result<()> {
        let World { clock, rng, .. } = self.world;
        let began = clock.now();
        let now_ms = clock.wall_ms();
        let pushed_ms = *self.pushed_ms.lock();
        let consistency = if rng.below(4) == 0 { Consistency::Strong } else { Consistency::Bounded };
        let newest = self.newest_of_sites(&self.querier, consistency).await?;
        let newest_ms = |site: &str| newest.get(site).copied().with_context(|| format!("{site} has no samples"));
        for site in PUSHING_SITES {
            ensure!(newest_ms(site)? >= pushed_ms || consistency != Consistency::Strong, "{site} lacks its last push");
        }
        for site in EDGES.into_iter().filter(|site| *site != self.plan.victim && began >= self.back_at + LIMIT) {
            let age = Duration::from_millis((now_ms - newest_ms(site)?).max(0).unsigned_abs());
            ensure!(age <= INTERVAL + LIMIT, "the newest scrape of {site} is {age:.1?} old");
        }
        self.reads.lock().extend((began >= self.back_at).then(|| clock.now() - began));
        Ok(())
    }

    /// The time in ms of each site's newest sample.
    async fn newest_of_sites(&self, querier: &Outsider, consistency: Consistency) -> Result<BTreeMap<String, i64>> {
        let sites = Matcher::new(MatchOp::Regex, SITE_LABEL, ".+").unwrap();
        let matchers = [Matcher::equal(METRIC_NAME, METRIC), sites];
        let read = querier.select(&TenantId::default(), matchers.into(), TimeRange::ALL, consistency).await?;
        let newest =
            read.iter().map(|(labels, samples)| Some((labels.value(SITE_LABEL).to_owned(), samples.last()?.0)));
        Ok(newest.flatten().collect())
    }
}

/// A process in the zone of its machine.
pub(super) async fn start_client(world: &World, machine: &str) -> Outsider {
    let mut process = world.outsider_at(machine, world.bucket.clone(), CACHE);
    process.querier = process.querier.clone().in_zone(zone_of(machine));
    process.client.watch().wait_for(|state| state.shard_map.is_some()).await.unwrap();
    process
}

/// A sample for each site that pushes.
fn series(metric: &str, padding: &str, time_ms: i64) -> [PushedSeries; 4] {
    PUSHING_SITES.map(|site| {
        let labels = Labels::from_pairs([(METRIC_NAME, metric), (SITE_LABEL, site), ("padding", padding)]);
        let mut samples = Samples::default();
        samples.push(&Sample { timestamp: Timestamp(time_ms), value: Value::Float(1.0) }, 0);
        PushedSeries { labels, samples, exemplars: Vec::new() }
    })
}
