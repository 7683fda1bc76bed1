//! Generated histories of scrapers that sum the series of pods, compared with what the pods have counted.

use distributor::{Delivery, Outgoing, PushedSeries};
use fake_shard::Samples;
use futures::FutureExt;
use futures::future::BoxFuture;
use membership::Cluster;
use parking_lot::Mutex;
use proto::meta::{Filters, LeaseReply, LeaseRequest, LeaveRequest};
use row_writer::Sink;
use tenant_settings::Source;
use tokio::sync::oneshot;
use transport::{ErrorKind, RpcError};

use super::*;

const PODS: usize = 8;
const INTERVAL_MS: i64 = 3_000;
/// The counters of all pods are the time in ms, in steps of this size.
const STEP_MS: u64 = 5;
/// After this time, meta removes a scraper that has not renewed its lease.
const EXPIRY: Duration = Duration::from_millis(2_500);
const SETTINGS: &str = "defaults: {drop_series: [{selector: '{__name__=~\"shared_.+\"}', without: [pod, instance]},
    {selector: own_total, without: [user]}]}";

/// The connection of one scraper to the cluster.
struct Link {
    cluster: Arc<FakeCluster>,
    shard: Arc<FakeShard>,
    /// The records that wait while the link is down.
    backlog: Mutex<Option<Vec<Waiting>>>,
}

type Waiting = (Vec<Outgoing>, oneshot::Sender<BoxFuture<'static, Vec<Delivery>>>);

impl Link {
    fn set_up(&self, is_up: bool) {
        let backlog = std::mem::replace(&mut *self.backlog.lock(), (!is_up).then(Vec::new));
        for (records, answer) in backlog.into_iter().flatten() {
            drop(answer.send(self.shard.append(records)));
        }
    }
}

impl Cluster for Link {
    fn lease(&self, request: LeaseRequest, limit: Duration) -> BoxFuture<'_, Result<LeaseReply, RpcError>> {
        match self.backlog.lock().is_some() {
            true => async { Err(RpcError::new(ErrorKind::Unavailable, "the link is down")) }.boxed(),
            false => self.cluster.lease(request, limit),
        }
    }

    fn leave(&self, request: LeaveRequest, limit: Duration) -> BoxFuture<'_, Result<(), RpcError>> {
        self.cluster.leave(request, limit)
    }

    fn watch(&self) -> watch::Receiver<Arc<cluster_state::ClusterState>> {
        self.cluster.watch()
    }
}

impl Sink for Link {
    fn append(&self, records: Vec<Outgoing>) -> BoxFuture<'static, Vec<Delivery>> {
        let mut backlog = self.backlog.lock();
        let Some(backlog) = backlog.as_mut() else { return self.shard.append(records) };
        let (answer, answered) = oneshot::channel();
        backlog.push((records, answer));
        async { answered.await.unwrap().await }.boxed()
    }

    fn push(&self, tenant: &TenantId, ring: &RingName, series: &[PushedSeries]) -> BoxFuture<'static, Vec<Delivery>> {
        self.shard.push(tenant, ring, series)
    }

    fn is_ready(&self) -> bool {
        true
    }
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Event {
    /// A scraper hands its targets over, and starts again.
    Restart,
    /// A scraper with another name joins, and then a scraper hands its targets over.
    Replacement,
    NewPod,
    OutageOfSite,
    OutageOfOne,
    Crash,
}

struct Site {
    world: World,
    scrapers: Vec<(String, Node, Arc<Link>)>,
    /// The numbers of the present pods.
    pods: std::ops::Range<usize>,
    started_count: usize,
}

impl Site {
    async fn start() -> Self {
        let world = World::new("").await;
        let documents = [(Source::File.name().to_owned(), shared_state::compress(SETTINGS.as_bytes()))].into();
        *world.cluster.filters.lock() = Some(Filters { digest: 1, documents, site_label: "cluster".to_owned() });
        let (server, clock) = (world.server.clone(), world.clock.clone());
        world.tasks.spawn_until_stopped("count", async move {
            loop {
                let count = 1_000_000 + clock.wall_ms() - START_MS;
                server.set(TestResponse::page(format!(
                    "# TYPE shared_total counter\nshared_total {count}\n# TYPE shared_pods gauge\nshared_pods 1\n\
                     # TYPE own_total counter\nown_total{{user=\"x\"}} {count}\n"
                )));
                clock.sleep(Duration::from_millis(STEP_MS)).await;
            }
        });
        let mut site = Self { world, scrapers: Vec::new(), pods: 0..PODS, started_count: 0 };
        for _ in 0..2 {
            site.add_scraper(None);
            site.pass_intervals(4).await;
        }
        site
    }

    fn groups(&self) -> Vec<TargetGroup> {
        let group = |pod: usize| {
            let name = format!("pod-{pod}");
            let labels = Labels::from_pairs([("instance", &*name), ("pod", &*name)]);
            TargetGroup::new(&name, [self.world.server.address.as_str()], labels)
        };
        self.pods.clone().map(group).collect()
    }

    fn set_pods(&mut self, pods: std::ops::Range<usize>) {
        self.pods = pods;
        self.scrapers.iter().for_each(|(_, node, _)| drop(node.groups.send_replace(shared(self.groups()))));
    }

    fn add_scraper(&mut self, name: Option<String>) {
        self.started_count += 1;
        let name = name.unwrap_or_else(|| format!("scraper-{}", self.started_count));
        let World { cluster, shard, .. } = &self.world;
        let link = Arc::new(Link { cluster: cluster.clone(), shard: shard.clone(), backlog: Mutex::default() });
        let jobs = vec![job("j", INTERVAL_MS.unsigned_abs())];
        let node = self.world.scraper_behind(link.clone(), link.clone(), &name, jobs, self.groups());
        self.scrapers.push((name, node, link));
    }

    async fn pass_intervals(&self, count: u64) {
        self.world.clock.sleep(Duration::from_millis(count * INTERVAL_MS.unsigned_abs())).await;
    }

    async fn go_through(&mut self, event: Event, rng: &mut fastrand::Rng) {
        let (clock, chosen) = (self.world.clock.clone(), rng.usize(..self.scrapers.len()));
        let pause = Duration::from_millis(rng.u64(..5 * INTERVAL_MS.unsigned_abs()));
        match event {
            Event::Restart | Event::Replacement => {
                if event == Event::Replacement {
                    self.add_scraper(None);
                    clock.sleep(pause / 3).await;
                }
                let (name, node, _) = self.scrapers.remove(chosen);
                node.scraper.drain(Duration::from_secs(10)).await;
                if event == Event::Restart {
                    clock.sleep(pause).await;
                    self.add_scraper(Some(name));
                }
            }
            Event::NewPod => self.set_pods(self.pods.start + 1..self.pods.end + 1),
            Event::OutageOfSite | Event::OutageOfOne => {
                let cut =
                    if event == Event::OutageOfOne { &self.scrapers[chosen..=chosen] } else { &self.scrapers[..] };
                cut.iter().for_each(|(.., link)| link.set_up(false));
                clock.sleep(EXPIRY).await;
                cut.iter().for_each(|(name, ..)| self.world.cluster.change(name, None));
                clock.sleep(2 * pause).await;
                cut.iter().for_each(|(.., link)| link.set_up(true));
                // A scraper that returns waits for the others for up to ten seconds.
                self.pass_intervals(4).await;
            }
            Event::Crash => {
                let (name, node, _) = self.scrapers.remove(chosen);
                node.tasks.stop();
                clock.sleep(EXPIRY).await;
                self.world.cluster.change(&name, None);
                clock.sleep(pause).await;
                self.add_scraper(Some(name));
            }
        }
        self.pass_intervals(3).await;
        clock.sleep(pause / 5).await;
    }
}

/// The series of a metric.
fn series_of(stored: &BTreeMap<String, Samples>, metric: &str) -> Vec<Samples> {
    let prefix = format!("{metric}{{");
    stored.iter().filter(|(labels, _)| labels.starts_with(&prefix)).map(|(_, samples)| samples.clone()).collect()
}

/// What `increase` finds in some series, by the time of the later sample of each pair.
fn increases(series: &[Samples]) -> BTreeMap<i64, f64> {
    let mut by_time = BTreeMap::new();
    for samples in series {
        let values = Vec::from_iter(samples.iter().filter_map(|(time, value)| Some((*time, (*value)?))));
        for [(_, before), (time, after)] in values.array_windows() {
            *by_time.entry(*time).or_default() += if after < before { *after } else { after - before };
        }
    }
    by_time
}

/// Lets a site go through some events. Returns what is stored, and what the pods have counted between their first and last scrapes.
async fn history(seed: u64, events: &[Event]) -> (BTreeMap<String, Samples>, f64) {
    let mut rng = fastrand::Rng::with_seed(seed);
    let mut site = Site::start().await;
    for event in events {
        site.go_through(*event, &mut rng).await;
    }
    site.set_pods(0..0);
    site.pass_intervals(4).await;
    site.world.tasks.stop();
    let stored = site.world.shard.read();
    let lifetime_ms = |up: &Samples| {
        let times = Vec::from_iter(up.iter().filter(|(_, value)| *value == Some(1.0)).map(|(time, _)| *time));
        (times[times.len() - 1] - times[0]) as f64
    };
    let counted = series_of(&stored, "up").iter().map(lifetime_ms).sum();
    (stored, counted)
}

fn generate(seed: u64, kinds: &[Event]) -> Vec<Event> {
    let mut rng = fastrand::Rng::with_seed(seed);
    Vec::from_iter((0..4).map(|_| *rng.choice(kinds).unwrap()))
}

/// Checks that at most `lost_ms` are missing from the totals, that nothing is counted twice, and that no row has a spike.
#[track_caller]
fn check_totals(stored: &BTreeMap<String, Samples>, counted: f64, lost_ms: f64, what: &str) {
    // Two scrapers read the page for one tick a few ms apart.
    let tolerance = 0.05 * INTERVAL_MS as f64;
    for metric in ["shared_total", "own_total"] {
        let total: f64 = increases(&series_of(stored, metric)).values().sum();
        let allowed = counted - lost_ms - tolerance..counted + tolerance;
        assert!(allowed.contains(&total), "{what}: {metric} has {total} of {counted}");
    }
    let highest = increases(&series_of(stored, "shared_total")).into_values().fold(0.0, f64::max);
    assert!(highest < (PODS as i64 * INTERVAL_MS) as f64 + tolerance, "{what}: a row has {highest}");
    let mut shared = series_of(stored, "shared_pods").into_iter();
    assert!(shared.all(|samples| samples.last().unwrap().1.is_none()), "{what}: a sum has not ended");
}

#[tokio::test(start_paused = true)]
async fn rollouts_and_outages_of_the_whole_site_lose_nothing() {
    for seed in 0..6 {
        let events = generate(seed, &[Event::Restart, Event::Replacement, Event::NewPod, Event::OutageOfSite]);
        let (stored, counted) = history(seed, &events).await;
        check_totals(&stored, counted, 0.0, &format!("seed {seed}, {events:?}"));
    }
}

#[tokio::test(start_paused = true)]
async fn a_crash_or_a_scraper_that_is_cut_off_alone_loses_only_its_gap() {
    for seed in 0..6 {
        let events = generate(seed, &[Event::Crash, Event::OutageOfOne, Event::Restart]);
        let (stored, counted) = history(seed, &events).await;
        // The gap has the row that was open, the time of the lease, and the wait for the successor's baseline.
        let gap_ms = EXPIRY.as_millis() as f64 + 3.0 * INTERVAL_MS as f64;
        let faults = events.iter().filter(|event| **event != Event::Restart).count();
        check_totals(&stored, counted, (faults * PODS) as f64 * gap_ms, &format!("seed {seed}, {events:?}"));
    }
}

#[tokio::test(start_paused = true)]
async fn a_gauge_has_each_pod_once_while_scrapers_are_replaced() {
    let (stored, _) = history(7, &[Event::Replacement, Event::Restart, Event::Replacement, Event::Replacement]).await;
    let gauges = series_of(&stored, "shared_pods");
    let rows = BTreeSet::from_iter(gauges.iter().flatten().map(|(time, _)| *time));
    let newest = |samples: &Samples, at: i64| samples.iter().rfind(|(time, _)| *time <= at)?.1;
    let sums = Vec::from_iter(rows.iter().map(|at| gauges.iter().filter_map(|it| newest(it, *at)).sum::<f64>()));
    // The first row and the last rows lack some pods.
    assert!(sums.len() > 20 && sums[1..sums.len() - 2].iter().all(|sum| *sum == PODS as f64), "{sums:?}");
}

#[tokio::test(start_paused = true)]
async fn a_scraper_that_is_cut_off_alone_adds_nothing_although_its_entry_ends_or_its_job_begins() {
    for ends_entry in [true, false] {
        let mut site = Site::start().await;
        if !ends_entry {
            site.set_pods(0..0);
            // The shard has never had sums of this scraper.
            site.add_scraper(None);
            site.pass_intervals(12).await;
        }
        let (name, _, link) = site.scrapers.last().unwrap();
        let (name, link, cut_ms) = (name.clone(), link.clone(), site.world.clock.wall_ms());
        link.set_up(false);
        if ends_entry {
            *site.world.cluster.filters.lock() = Some(Filters::default());
        }
        site.world.clock.sleep(EXPIRY).await;
        site.world.cluster.change(&name, None);
        site.pass_intervals(2).await;
        site.set_pods(0..4 * PODS);
        site.pass_intervals(6).await;
        site.world.shard.take_log();
        link.set_up(true);
        assert!(site.world.shard.take_log().iter().any(|(_, outcome)| *outcome == Outcome::Superseded));
        let own = site.world.shard.read().into_iter().filter(|(labels, _)| labels.contains(&format!("<sum> {name} ")));
        let mut late = own.flat_map(|(_, samples)| samples).filter(|(time, _)| *time > cut_ms + INTERVAL_MS);
        assert!(late.all(|(_, value)| value.is_none()), "ends the entry: {ends_entry}");
        site.world.tasks.stop();
    }
}

#[tokio::test(start_paused = true)]
async fn the_last_scraper_of_a_ring_ends_its_sums() {
    let site = Site::start().await;
    for (_, node, _) in &site.scrapers {
        node.scraper.drain(Duration::from_secs(10)).await;
    }
    let gauges = series_of(&site.world.shard.read(), "shared_pods");
    assert!(gauges.len() == 2 && gauges.iter().all(|samples| samples.last().unwrap().1.is_none()), "{gauges:?}");
}
