//! Tests of scrapers with a real HTTP server, a fake shard and a fake meta, in virtual time.

mod losses;
mod memory;
mod reloads;
mod successors;
mod sums;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use discovery::{Discovered, TargetGroup};
use fake_shard::FakeShard;
use http_client::HttpClient;
use model::{Labels, RingName, TenantId};
use proto::entry::{Outcome, ScrapeKind};
use stdx::{Clock, CpuPool, Rng, Tasks, TimeSource};
use telemetry::Registry;
use tokio::sync::watch;
use tokio::time::Instant;

use super::cluster::FakeCluster;
use super::server::{Server, TestResponse};
use crate::job::Job;
use crate::memory::ScrapeMemory;
use crate::scraper::{Config, Environment, Scraper};
use crate::status::{ActiveTarget, Health};

/// Milliseconds since the Unix epoch when a test begins.
const START_MS: i64 = 1_700_000_000_000;

/// A wall clock that follows tokio's time, so that it can be virtual.
struct TokioTime(Instant);

impl TimeSource for TokioTime {
    fn wall_ms(&self) -> i64 {
        START_MS + self.0.elapsed().as_millis() as i64
    }
}

fn clock() -> Clock {
    Clock::new(TokioTime(Clock::system().now()))
}

/// Advances virtual time in steps of a millisecond, and only while no task can run, so that a busy machine delays no scrape.
///
/// Without the steps, a paused runtime jumps to the timeout of a request whose bytes are still in a socket.
async fn pace(clock: Clock) {
    loop {
        clock.sleep(Duration::from_millis(1)).await;
    }
}

/// The environment that several scrapers share.
struct World {
    clock: Clock,
    cluster: Arc<FakeCluster>,
    shard: Arc<FakeShard>,
    server: Server,
    memory: ScrapeMemory,
    tasks: Tasks,
    folder: tempfile::TempDir,
}

/// One scraper.
struct Node {
    scraper: Scraper,
    registry: Registry,
    groups: watch::Sender<Discovered>,
    tasks: Tasks,
}

impl World {
    async fn new(page: &str) -> Self {
        let clock = clock();
        let tasks = Tasks::new();
        tasks.spawn_until_stopped("pace", pace(clock.clone()));
        Self {
            cluster: Arc::new(FakeCluster::new(clock.clone())),
            clock,
            shard: Arc::new(FakeShard::default()),
            server: Server::start(TestResponse::page(page.to_owned()), &tasks).await,
            memory: ScrapeMemory::default(),
            tasks,
            folder: tempfile::tempdir().unwrap(),
        }
    }

    /// Starts a scraper with these jobs and targets.
    fn scraper(&self, name: &str, jobs: Vec<Job>, groups: Vec<TargetGroup>) -> Node {
        self.scraper_behind(self.cluster.clone(), self.shard.clone(), name, jobs, groups)
    }

    /// The same with other connections to meta and to the shard.
    fn scraper_behind(
        &self,
        cluster: Arc<dyn membership::Cluster>,
        sink: Arc<dyn row_writer::Sink>,
        name: &str,
        jobs: Vec<Job>,
        groups: Vec<TargetGroup>,
    ) -> Node {
        let registry = Registry::new();
        let tasks = self.tasks.child();
        let config = Config {
            ring: RingName::default(),
            is_behind_gateway: false,
            name: name.to_owned(),
            incarnation: 1,
            address: format!("{name}:80"),
            tenant: TenantId::default(),
            version: "1.2.3".to_owned(),
            journal: Some(self.folder.path().join(name)),
            disk_buffer: None,
            delay_buffer: stdx::ByteSize::mib(64),
        };
        let environment = Environment {
            cluster,
            sink,
            make_client: Arc::new(HttpClient::new),
            clock: self.clock.clone(),
            rng: Rng::from_seed(5),
            cpu: CpuPool::inline(),
            memory: self.memory.clone(),
            registry: registry.clone(),
            tasks: tasks.clone(),
        };
        let scraper = Scraper::new(config, environment).unwrap();
        let groups = watch::Sender::new(shared(groups));
        let node = Node { scraper, registry, groups, tasks };
        node.apply(jobs);
        node
    }

    fn group(&self) -> TargetGroup {
        TargetGroup::new("test", [self.server.address.as_str()], Labels::empty())
    }

    /// Waits until a condition holds.
    async fn until(&self, what: &str, mut is_so: impl FnMut() -> bool) {
        for _ in 0..2_000 {
            if is_so() {
                return;
            }
            self.clock.sleep(Duration::from_millis(10)).await;
        }
        panic!("timed out waiting until {what}");
    }

    fn newest(&self, name: &str, job: &str) -> Option<f64> {
        self.shard.newest(&format!("{name}{{instance=\"{}\", job=\"{job}\"}}", self.server.address))
    }
}

fn shared(groups: Vec<TargetGroup>) -> Discovered {
    Discovered { groups: groups.into_iter().map(Arc::new).collect(), is_complete: true }
}

fn job(name: &str, interval_ms: u64) -> Job {
    let interval = Duration::from_millis(interval_ms);
    Job { interval, timeout: interval / 2, ..Job::new(name) }
}

impl Node {
    fn apply(&self, jobs: Vec<Job>) {
        self.scraper.apply(jobs.into_iter().map(|job| (job, self.groups.subscribe())).collect()).unwrap();
    }

    fn active(&self) -> Vec<ActiveTarget> {
        self.scraper.targets().into_iter().flat_map(|pool| pool.active).collect()
    }

    fn only(&self) -> ActiveTarget {
        self.active().into_iter().next().unwrap()
    }

    fn metric(&self, name: &str) -> f64 {
        let text = self.registry.encode().unwrap();
        let lines = text.lines().filter(|line| line.starts_with(&format!("ringwood_{name}")));
        lines.map(|line| line.rsplit(' ').next().unwrap().parse::<f64>().unwrap()).sum()
    }
}

#[tokio::test(start_paused = true)]
async fn scraped_samples_are_stored() {
    let world = World::new("a 1\n").await;
    let node = world.scraper("one", vec![job("j", 200)], vec![world.group()]);
    world.until("the page is stored", || world.newest("a", "j") == Some(1.0)).await;
    world.server.set(TestResponse::page("a 2\n"));
    world.until("the next one is, too", || world.newest("a", "j") == Some(2.0)).await;
    assert_eq!(world.newest("up", "j"), Some(1.0));
    let target = node.only();
    assert_eq!((target.is_owned, target.status.health, target.status.last_error.as_str()), (true, Health::Up, ""));
    assert_eq!(target.target.url, format!("http://{}/metrics", world.server.address));
    let asked = &world.server.asked()[0];
    let header = |name: &str| asked.headers().get(name).map(|value| value.to_str().unwrap());
    assert_eq!((asked.method().as_str(), asked.uri().path()), ("GET", "/metrics"));
    assert!(
        header("accept").unwrap().starts_with("application/openmetrics-text;version=1.0.0;escaping=allow-utf-8;q=0.7")
    );
    assert_eq!(header("accept-encoding"), Some("gzip"));
    assert_eq!(header("user-agent"), Some("Ringwood/1.2.3"));
    assert_eq!(header("x-prometheus-scrape-timeout-seconds"), Some("0.1"));
    // The first page is parsed, the others are skimmed; all have planned times, an interval apart.
    let log = world.shard.take_log();
    assert!(log.iter().all(|(scrape, outcome)| *outcome == Outcome::Stored && scrape.interval_ms == 200));
    let phase = target.target.id.0 % 200;
    assert!(log.iter().all(|(scrape, _)| scrape.tick_ms as u128 % 200 == phase));
    assert!(log.windows(2).all(|pair| pair[0].0.tick_ms < pair[1].0.tick_ms));
    let journal = std::fs::read_to_string(world.folder.path().join("one")).unwrap();
    assert!(journal.lines().count() >= log.len());
    let first = &log[0].0;
    let line = format!(
        "{{\"target\":\"{}\",\"labels\":{{\"instance\":\"{}\",\"job\":\"j\"}},\"part\":0,\"tick_ms\":{},\"timestamp_ms\":{},\
         \"samples\":6,\"outcome\":\"stored\"}}",
        target.target.id, world.server.address, first.tick_ms, first.timestamp_ms
    );
    assert_eq!(journal.lines().next(), Some(line.as_str()));
    assert!(node.metric("scraper_samples_total") >= 12.0);
    node.scraper.drain(Duration::from_secs(5)).await;
    assert!(world.cluster.members().is_empty());
    assert_eq!(world.newest("a", "j"), Some(2.0), "handing over writes no staleness markers");
}

#[tokio::test(start_paused = true)]
async fn failures_have_prometheus_messages() {
    let world = World::new("a 1\n").await;
    let mut limited = job("j", 200);
    limited.limits.body_size = 1_000;
    limited.extra_scrape_metrics = true;
    let node = world.scraper("one", vec![limited], vec![world.group()]);
    world.until("the page is stored", || world.newest("a", "j") == Some(1.0)).await;
    let gzip = |plain: &[u8]| {
        use std::io::Write;
        let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::default());
        encoder.write_all(plain).unwrap();
        encoder.finish().unwrap()
    };
    let compressed = |plain: &str| {
        let mut answer = TestResponse::page(gzip(plain.as_bytes()));
        answer.headers.push(("content-encoding", "gzip".to_owned()));
        answer
    };
    let typed = |content_type: &str| TestResponse {
        headers: vec![("content-type", content_type.to_owned())],
        ..TestResponse::page("a 1\n")
    };
    let long = format!("a{{b=\"{}\"}} 1\n", "x".repeat(2_000));
    for (answer, error, size) in [
        (TestResponse { status: 404, ..TestResponse::page("") }, "server returned HTTP status 404 Not Found", 0.0),
        (TestResponse::page(long.clone()), "body size limit exceeded", -1.0),
        (compressed(&long), "body size limit exceeded", -1.0),
        (
            TestResponse::page("a 1\nb"),
            "expected value after metric, got \"\\n\" (\"INVALID\") while parsing: \"b\"",
            5.0,
        ),
        (
            typed("text/html"),
            "received unsupported Content-Type \"text/html\" and no fallback_scrape_protocol specified for target",
            4.0,
        ),
        (TestResponse { is_silent: true, ..TestResponse::page("") }, "context deadline exceeded", 0.0),
    ] {
        world.server.set(compressed("a 1\n"));
        world
            .until("it is up", || node.only().status.health == Health::Up && world.newest("up", "j") == Some(1.0))
            .await;
        world.server.set(answer);
        world.until("it is down", || world.newest("up", "j") == Some(0.0)).await;
        let last_error = node.only().status.last_error;
        assert!(
            last_error.contains(error)
                || error.starts_with("expected value") && last_error.starts_with("expected value"),
            "{last_error}"
        );
        assert_eq!(world.newest("a", "j"), None);
        assert_eq!(world.newest("scrape_body_size_bytes", "j"), Some(size), "{error}");
    }
    assert_eq!(node.metric("target_scrapes_exceeded_body_size_limit_total"), 2.0);
    node.tasks.stop();
}

#[tokio::test(start_paused = true)]
async fn series_of_removed_targets_end() {
    let world = World::new("a 1\n").await;
    let node = world.scraper("one", vec![job("j", 100)], vec![world.group()]);
    world.until("the page is stored", || world.newest("a", "j") == Some(1.0)).await;
    node.groups.send_replace(shared(vec![]));
    world.until("all its series end", || world.newest("a", "j").is_none() && world.newest("up", "j").is_none()).await;
    let (last, outcome) = world.shard.take_log().pop().unwrap();
    assert_eq!((last.kind(), outcome, last.owner_epoch), (ScrapeKind::Final, Outcome::Stored, 1));
    assert!(node.active().is_empty());
    node.groups.send_replace(shared(vec![world.group()]));
    world.until("it is back", || world.newest("a", "j") == Some(1.0)).await;
    // A target that is removed and added back at once is not interrupted.
    let before = world.server.asked().len();
    node.groups.send_replace(shared(vec![]));
    tokio::task::yield_now().await;
    node.groups.send_replace(shared(vec![world.group()]));
    world.until("it is scraped", || world.server.asked().len() > before + 2).await;
    assert!(world.shard.take_log().iter().all(|(scrape, _)| scrape.kind() == ScrapeKind::Row));
    // The series of a removed job end too.
    node.apply(vec![job("other", 100)]);
    world.until("the other job's are there", || world.newest("a", "other") == Some(1.0)).await;
    world.until("its own series end", || world.newest("a", "j").is_none()).await;
    assert_eq!(node.scraper.targets().len(), 1);
    node.tasks.stop();
}

#[tokio::test(start_paused = true)]
async fn reloads_keep_the_state_of_targets() {
    let world = World::new("a 1\nb 1\n").await;
    let node = world.scraper("one", vec![job("j", 100)], vec![world.group()]);
    world.until("the page is stored", || world.newest("a", "j") == Some(1.0)).await;
    let first = node.only();
    world.shard.take_log();
    node.apply(vec![job("j", 100)]);
    world.until("it is scraped again", || !world.shard.take_log().is_empty()).await;
    assert!(Arc::ptr_eq(&first.target, &node.only().target));
    let mut relabelled = job("j", 150);
    relabelled.metric_relabel_rules = vec![drop_rule("b")];
    node.apply(vec![relabelled]);
    world.until("the rule is applied", || world.newest("b", "j").is_none()).await;
    assert_eq!(world.newest("a", "j"), Some(1.0));
    let log = world.shard.take_log();
    assert!(log.iter().all(|(scrape, outcome)| scrape.definition.is_none() && *outcome == Outcome::Stored));
    assert_eq!(log.last().unwrap().0.interval_ms, 150);
    node.tasks.stop();
}

fn drop_rule(metric: &str) -> relabel::Rule {
    let config = relabel::RuleConfig {
        source_labels: Some(vec!["__name__".to_owned()]),
        regex: Some(metric.to_owned()),
        action: Some(relabel::Action::Drop),
        ..relabel::RuleConfig::default()
    };
    relabel::Rule::new(config, model::NameScheme::Utf8).unwrap()
}

#[tokio::test(start_paused = true)]
async fn no_target_is_scraped_above_the_target_limit() {
    let world = World::new("a 1\n").await;
    let mut limited = job("j", 100);
    limited.limits.targets = 1;
    limited.keep_dropped_targets = 1;
    limited.relabel_rules = vec![
        relabel::Rule::new(
            relabel::RuleConfig {
                source_labels: Some(vec!["__address__".to_owned()]),
                regex: Some("drop.*".to_owned()),
                action: Some(relabel::Action::Drop),
                ..relabel::RuleConfig::default()
            },
            model::NameScheme::Utf8,
        )
        .unwrap(),
    ];
    let addresses = [world.server.address.as_str(), "127.0.0.1:1", "drop:1", "drop:2", "http://bad"];
    let node = world.scraper("one", vec![limited], vec![TargetGroup::new("test", addresses, Labels::empty())]);
    world
        .until("they are down", || {
            node.active().iter().filter(|target| target.status.health == Health::Down).count() == 2
        })
        .await;
    let expected = "target_limit exceeded (number of targets: 2, limit: 1)";
    assert!(node.active().iter().all(|target| target.status.last_error == expected));
    assert!(world.server.asked().is_empty());
    let pool = &node.scraper.targets()[0];
    assert_eq!((pool.dropped.len(), pool.dropped_count), (1, 2));
    assert_eq!(node.metric("target_sync_failed_total"), 1.0);
    assert_eq!(node.metric("target_scrape_pool_targets"), 2.0);
    node.tasks.stop();
}

/// Several targets behind one server: labels make them different.
fn many(world: &World, count: usize) -> TargetGroup {
    let label_sets = (0..count)
        .map(|at| Labels::from_pairs([("__address__", world.server.address.as_str()), ("n", at.to_string().as_str())]));
    TargetGroup { source: "many".to_owned(), targets: label_sets.collect(), labels: Labels::empty() }
}

fn owned(node: &Node) -> usize {
    node.active().iter().filter(|target| target.is_owned).count()
}

#[tokio::test(start_paused = true)]
async fn scrapers_share_targets_and_take_them_over() {
    let world = World::new("a 1\n").await;
    let first = world.scraper("one", vec![job("j", 100)], vec![many(&world, 20)]);
    world.until("the first has all", || owned(&first) == 20).await;
    let second = world.scraper("two", vec![job("j", 100)], vec![many(&world, 20)]);
    world.until("they share", || owned(&first) + owned(&second) == 20 && owned(&second) > 0).await;
    world
        .until("the second scrapes", || world.shard.take_log().iter().any(|(scrape, _)| scrape.owner_epoch == 2))
        .await;
    second.scraper.drain(Duration::from_secs(5)).await;
    world.until("the first has all again", || owned(&first) == 20).await;
    world
        .until("and scrapes them", || {
            let log = world.shard.take_log();
            log.iter().any(|(scrape, outcome)| scrape.owner_epoch == 3 && *outcome == Outcome::Stored)
        })
        .await;
    // No staleness markers were written.
    let all = world.shard.read();
    assert!(all.values().flatten().all(|sample| sample.1.is_some()));
    assert_eq!(all.keys().filter(|labels| labels.starts_with("up{")).count(), 20);
    first.tasks.stop();
}

#[tokio::test(start_paused = true)]
async fn new_owners_report_failures_after_the_former_owner() {
    let world = World::new("a 1\n").await;
    let addresses: Vec<String> = (1..9).map(|port| format!("127.0.0.1:{port}")).collect();
    let away = TargetGroup::new("away", addresses.iter().map(String::as_str), Labels::empty());
    world.cluster.join("other", 1);
    let node = world.scraper("one", vec![job("j", 500)], vec![away]);
    world.until("it has tried", || node.metric("scraper_withheld_failures_total") > 0.0).await;
    assert!(world.shard.take_log().is_empty());
    world.until("it reports them in the end", || !world.shard.take_log().is_empty()).await;
    node.tasks.stop();
}

#[tokio::test(start_paused = true)]
async fn a_withheld_failure_is_not_overtaken_by_the_next_scrape() {
    let world = World::new("a 1\n").await;
    world.server.set(TestResponse { status: 500, ..TestResponse::page("") });
    world.cluster.join("other", 1);
    // The timeout ends after the next scrape, as it does for a scrape that has begun late.
    let slow = Job { timeout: Duration::from_secs(5), ..job("j", 5000) };
    // The server's port decides which targets this scraper owns, and of a few it may own none.
    let node = world.scraper("one", vec![slow], vec![many(&world, 64)]);
    world.until("it has tried", || node.metric("scraper_withheld_failures_total") > 0.0).await;
    world.server.set(TestResponse::page("a 1\n"));
    node.apply(vec![job("j", 100)]);
    world.clock.sleep(Duration::from_secs(6)).await;
    let mut newest = BTreeMap::new();
    for (scrape, _) in world.shard.take_log() {
        let before = newest.insert(scrape.target_id, scrape.tick_ms);
        assert!(before <= Some(scrape.tick_ms), "tick {} arrives after {before:?}", scrape.tick_ms);
    }
    assert!(world.shard.read().iter().any(|(labels, samples)| labels.starts_with("up{") && samples[0].1 == Some(0.0)));
    node.tasks.stop();
}

#[tokio::test(start_paused = true)]
async fn series_end_although_a_restarted_scraper_splits_their_target() {
    let lines = |name: &str, count| (0..count).map(|n| format!("{name}{{n=\"{n}\"}} 1\n")).collect::<String>();
    let world = World::new(&(lines("gone", 20) + &lines("kept", 20))).await;
    let markers = |name: &str| -> Vec<usize> {
        let all = world.shard.read().into_iter().filter(|(labels, _)| labels.starts_with(name));
        all.map(|(_, samples)| samples.iter().filter(|(_, value)| value.is_none()).count()).collect()
    };
    for (page, parts) in [(None, 1), (Some(lines("kept", 9000)), 2), (None, 2)] {
        page.into_iter().for_each(|page| world.server.set(TestResponse::page(page)));
        let node = world.scraper("one", vec![job("j", 1000)], vec![world.group()]);
        let is_last = |scrape: &proto::entry::Scrape| scrape.kind() == ScrapeKind::Row && scrape.part == parts - 1;
        world.until("it scrapes", || world.shard.take_log().iter().any(|(scrape, _)| is_last(scrape))).await;
        node.scraper.stop().await;
    }
    assert_eq!(markers("gone"), [1; 20]);
    assert_eq!(markers("kept"), [0; 9000]);
}

#[tokio::test(start_paused = true)]
async fn targets_are_kept_without_a_lease_but_not_with_a_wrong_clock() {
    let world = World::new("a 1\n").await;
    let node = world.scraper("one", vec![job("j", 50)], vec![world.group()]);
    world.until("it scrapes", || world.newest("a", "j") == Some(1.0)).await;
    world.cluster.behaviour.lock().is_silent = true;
    world.until("the lease has run out", || node.metric("scraper_lease_held") == 0.0).await;
    let quiet = || async {
        world.clock.sleep(Duration::from_millis(100)).await;
        let before = world.server.asked().len();
        world.clock.sleep(Duration::from_millis(300)).await;
        world.server.asked().len() == before
    };
    assert!(!quiet().await && owned(&node) == 1);
    world.cluster.behaviour.lock().is_silent = false;
    world.until("it is back", || node.metric("scraper_lease_held") == 1.0).await;
    world.cluster.behaviour.lock().skew_ms = 40_000;
    world.until("it gives up", || owned(&node) == 0).await;
    assert!(quiet().await);
    assert_eq!(node.metric("scraper_clock_offset_seconds").round(), -40.0);
    world.cluster.behaviour.lock().skew_ms = 5_000;
    world.until("it is back again", || owned(&node) == 1).await;
    assert_eq!(world.newest("a", "j"), Some(1.0), "nothing has ended");
    node.tasks.stop();
}

/// The planned times of each target's stored scrapes.
fn ticks(world: &World) -> BTreeMap<Vec<u8>, BTreeSet<i64>> {
    let mut ticks: BTreeMap<_, BTreeSet<i64>> = BTreeMap::new();
    for (scrape, _) in world.shard.take_log().iter().filter(|(_, outcome)| *outcome == Outcome::Stored) {
        assert_eq!(scrape.kind(), ScrapeKind::Row);
        ticks.entry(scrape.target_id.to_vec()).or_default().insert(scrape.tick_ms);
    }
    ticks
}

/// Waits until this many targets were scraped, and clears the log.
async fn until_scraped(world: &World, targets: usize) {
    let count = || world.shard.read().keys().filter(|labels| labels.starts_with("up{")).count();
    world.until("all are scraped", || count() == targets).await;
    world.shard.take_log();
}

/// Waits until each of these targets was scraped for a while, and checks that none of its ticks is missing.
async fn nothing_is_missed(world: &World, targets: usize, interval_ms: i64) {
    world.clock.sleep(Duration::from_millis(1_500)).await;
    let ticks = ticks(world);
    assert_eq!(ticks.len(), targets);
    for (target, ticks) in ticks {
        let times: Vec<i64> = ticks.into_iter().collect();
        assert!(times.windows(2).all(|pair| pair[1] - pair[0] == interval_ms), "{target:?}: {times:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn no_tick_is_missed_when_scrapers_join_and_leave() {
    let world = World::new("a 1\n").await;
    let first = world.scraper("one", vec![job("j", 100)], vec![many(&world, 20)]);
    until_scraped(&world, 20).await;
    let second = world.scraper("two", vec![job("j", 100)], vec![many(&world, 20)]);
    world.until("they share", || owned(&second) > 0).await;
    nothing_is_missed(&world, 20, 100).await;
    // The log covers the whole time of the leave.
    let began = world.clock.now();
    first.scraper.drain(Duration::from_secs(20)).await;
    assert!(world.clock.now() - began < Duration::from_secs(5), "it was notified that the other scraper has them");
    nothing_is_missed(&world, 20, 100).await;
    assert_eq!((owned(&second), world.cluster.members()), (20, vec!["two".to_owned()]));
    let began = world.clock.now();
    second.scraper.drain(Duration::from_secs(20)).await;
    assert!(world.clock.now() - began < Duration::from_secs(2), "there is no scraper to wait for");
}

#[tokio::test(start_paused = true)]
async fn a_leaving_scraper_finishes_slow_scrapes_if_it_has_a_successor() {
    let world = World::new("").await;
    world.server.set(TestResponse { delay: Duration::from_secs(7), ..TestResponse::page("a 1\n") });
    let slow = || vec![Job { timeout: Duration::from_millis(7_900), ..job("j", 8_000) }];
    let limit = Duration::from_secs(4);
    let first = world.scraper("one", slow(), vec![many(&world, 20)]);
    let second = world.scraper("two", slow(), vec![many(&world, 20)]);
    world.until("they share", || owned(&first) > 0 && owned(&second) > 0).await;
    until_scraped(&world, 20).await;
    world.clock.sleep(Duration::from_secs(8)).await;
    first.scraper.drain(limit).await;
    world.clock.sleep(Duration::from_secs(16)).await;
    nothing_is_missed(&world, 20, 8_000).await;
    let began = world.clock.now();
    second.scraper.drain(limit).await;
    assert!(world.clock.now() - began < limit + Duration::from_millis(500), "the last scraper does not wait longer");
}

#[tokio::test(start_paused = true)]
async fn targets_are_kept_until_their_new_owner_has_discovered_them() {
    let world = World::new("a 1\n").await;
    let first = world.scraper("one", vec![job("j", 100)], vec![many(&world, 20)]);
    until_scraped(&world, 20).await;
    let second = world.scraper("two", vec![], vec![]);
    second.groups.send_replace(Discovered::default());
    second.apply(vec![job("j", 100)]);
    world.until("they share", || owned(&first) < 20).await;
    nothing_is_missed(&world, 20, 100).await;
    world.clock.sleep(Duration::from_millis(2_500)).await;
    nothing_is_missed(&world, 20, 100).await;
    second.groups.send_replace(shared(vec![many(&world, 20)]));
    world.until("both scrape", || owned(&first) + owned(&second) == 20).await;
    nothing_is_missed(&world, 20, 100).await;
    let before = first.metric("scraper_samples_total");
    world.clock.sleep(Duration::from_secs(1)).await;
    let of_first = first.metric("scraper_samples_total") - before;
    assert!(of_first < 7.0 * 20.0 * 10.0, "it has stopped scraping targets of the other scraper: {of_first}");
    second.tasks.stop();
    first.tasks.stop();
}
