//! Scrapes pages like those of cAdvisor and kube-state-metrics while the cluster has faults, so that heads have time groups and
//! layouts change by deltas. No read may invent or lose a sample, and in the end each series must be that of a plain model.

mod drops;
mod expected;
mod page;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, ensure};
use discovery::{Discovered, TargetGroup};
use futures::future::{BoxFuture, join_all};
use http_client::{Body, HttpError, Outgoing, Transport};
use model::{Labels, Matcher, RingName, TenantId, TimeRange, is_stale};
use parking_lot::Mutex;
use scraper::Job;
use series::Consistency;
use stdx::{Instant, error_chain};
use tokio::sync::watch;

use self::drops::Drops;
use self::expected::{Samples, check_complete, check_served, scrapes_in};
use self::page::{Exporter, INTERVAL, Timestamps};
use crate::Event;
use crate::scrapers::{Place, ScraperNode, respond};
use crate::simulation::Shared;

/// The longest time between two reads of a target.
const LONGEST_PAUSE: Duration = Duration::from_secs(10);
const READ_LIMIT: Duration = Duration::from_secs(20);
/// How long the delivery of all scrapes may take in a healthy cluster.
const DELIVERY_LIMIT: Duration = Duration::from_secs(60);

pub(crate) struct ChangingPages(Vec<Target>);

/// A target with a scraper and a ring of its own.
struct Target {
    shared: Shared,
    name: String,
    tenant: TenantId,
    tracks_staleness: bool,
    endpoint: Arc<Endpoint>,
    scraper: ScraperNode,
    _discovered: watch::Sender<Discovered>,
    /// The last answer.
    read: Samples,
}

#[derive(Debug)]
struct Endpoint(Mutex<Exporter>);

impl Transport for Endpoint {
    fn round_trip(&self, _: Outgoing) -> BoxFuture<'_, Result<http::Response<Body>, HttpError>> {
        respond("text/plain", self.0.lock().next_page())
    }
}

impl ChangingPages {
    /// Starts to scrape, and reads until a time.
    pub(crate) async fn run_until(shared: &Shared, until: Instant) -> Self {
        let mut targets = Vec::new();
        // The second tenant begins with few slots, and is resized.
        for tenant in [TenantId::DEFAULT, "team-e"] {
            let kinds = [Timestamps::None, Timestamps::Untracked, Timestamps::Tracked];
            targets.extend(kinds.map(|timestamps| Target::start(shared, tenant, timestamps)));
        }
        join_all(targets.iter_mut().map(|target| target.read_until(until))).await;
        Self(targets)
    }

    /// Compares all scrapes so far with the model, and stops the scrapers.
    pub(crate) async fn finish(self) {
        join_all(self.0.into_iter().map(Target::finish)).await;
    }
}

impl Target {
    fn start(shared: &Shared, tenant: &str, timestamps: Timestamps) -> Self {
        let name = format!("{tenant}-{timestamps:?}").to_lowercase();
        let tracks_staleness = timestamps == Timestamps::Tracked;
        let labels = Labels::from_pairs([("__tenant_id__", tenant), ("instance", &name)]);
        let group = Arc::new(TargetGroup::new(&name, [format!("{name}:80").as_str()], labels));
        let discovered = watch::Sender::new(Discovered { groups: [group].into_iter().collect(), is_complete: true });
        let exporter = Exporter::new(shared.clock.clone(), shared.rng.fork(), timestamps);
        let endpoint = Arc::new(Endpoint(Mutex::new(exporter)));
        let job = Job {
            interval: INTERVAL,
            timeout: INTERVAL,
            track_timestamps_staleness: tracks_staleness,
            ..Job::new("pages")
        };
        let place = Place { ring: RingName::new(&name).unwrap(), gateway: None };
        let scraper = shared.world.run_scraper(&place, &name, job, discovered.subscribe(), None, endpoint.clone());
        let tenant = TenantId::new(tenant).unwrap();
        Self {
            shared: shared.clone(),
            name,
            tenant,
            tracks_staleness,
            endpoint,
            scraper,
            _discovered: discovered,
            read: BTreeMap::new(),
        }
    }

    async fn read_until(&mut self, until: Instant) {
        let Shared { clock, rng, .. } = self.shared.clone();
        while clock.now() < until && !self.shared.is_over() {
            clock.sleep_until(until.min(clock.now() + rng.duration(INTERVAL, LONGEST_PAUSE))).await;
            let checked = self.read_and_check().await;
            self.report(checked);
        }
    }

    async fn finish(mut self) {
        let checked = self.check_at_end().await;
        self.report(checked);
        self.scraper.kill().await;
    }

    async fn check_at_end(&mut self) -> anyhow::Result<()> {
        let until = self.shared.clock.now() + DELIVERY_LIMIT;
        let served = self.endpoint.0.lock().pages.len();
        while !self.shared.is_over() {
            self.shared.clock.sleep(4 * INTERVAL).await;
            self.read_and_check().await?;
            let scrapes = scrapes_in(&self.read);
            let Some(missing) = (0..=served).find(|number| !scrapes.contains_key(number)) else {
                return self.compare_with_model();
            };
            ensure!(self.shared.clock.now() < until, "scrape {missing} of {served} is not delivered");
        }
        Ok(())
    }

    /// Checks what must hold at any time. A read without an answer is no violation.
    async fn read_and_check(&mut self) -> anyhow::Result<()> {
        let Shared { clock, outsider, trace, world, .. } = &self.shared;
        let matcher = Matcher::equal("instance", &self.name);
        let reading = outsider.read_tenant(&self.tenant, matcher, TimeRange::ALL, Consistency::Strong);
        let answer = clock.timeout(READ_LIMIT, reading).await.context("it took too long");
        let answer = match answer.and_then(|answer| Ok(answer?)) {
            Ok(answer) => answer,
            Err(error) => {
                trace.note(format!("a read of {} failed: {error}", self.name));
                world.coverage.note(Event::ReadFailed);
                return Ok(());
            }
        };
        let mut read = Samples::new();
        for (labels, samples) in answer {
            // Those of the scraper, such as `up`, have no id.
            let Some(id) = labels.get("id") else { continue };
            ensure!(samples.is_sorted_by(|one, next| one.0 < next.0), "{labels} is not in order: {samples:?}");
            let samples = samples.into_iter().map(|(time, value)| (time, (!is_stale(value)).then_some(value)));
            let former = read.insert(format!("{}{{id=\"{id}\"}}", labels.metric()), samples.collect());
            ensure!(former.is_none(), "{labels} appears twice");
        }
        for (series, samples) in &self.read {
            let now = read.get(series).with_context(|| format!("{series} was read before, and is gone"))?;
            for (time, value) in samples {
                ensure!(now.get(time) == Some(value), "{series} had {value:?} at {time}, and now {:?}", now.get(time));
            }
        }
        self.read = read;
        check_served(&self.endpoint.0.lock().pages, &self.read)
    }

    fn compare_with_model(&self) -> anyhow::Result<()> {
        let world = &self.shared.world;
        world.coverage.note(Event::PageCompared);
        let drops = Drops::of_ring(&self.name, &world.shard_logs.commands());
        let out_of_order = check_complete(&self.endpoint.0.lock().pages, self.tracks_staleness, &self.read, &drops)?;
        world.coverage.add(Event::StoredOutOfOrder, out_of_order);
        Ok(())
    }

    fn report(&self, checked: anyhow::Result<()>) {
        if let Err(what) = checked {
            self.shared.violated(format!("page {}: {}", self.name, error_chain(what.as_ref())));
        }
    }
}
