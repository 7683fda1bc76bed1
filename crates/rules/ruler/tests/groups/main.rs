//! Rulers on a clock that the tests control, over one shard in memory.

#![expect(clippy::unwrap_used, reason = "a test stops where something fails")]

mod alertmanager;
mod catch_up;
mod cluster;
mod divided;
mod hand_over;
mod import;
mod mixed;
mod on_call;
mod order;
mod outage;
mod placement;
mod pushed_recordings;
mod pushing;
mod renames;
mod replay;
mod restore;
mod returns;
mod site;
mod site_labels;
mod sites;
mod storage;
mod tenants;
mod two_centres;
mod wait;
mod writers;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bucket::{Bucket, BucketConfig};
use engine::{Engine, EngineOptions, QueryRequest, Value};
use http_client::HttpClientConfig;
use model::{Labels, NameScheme, TenantId};
use notifier::{Notifier, Notifiers};
use promql::ParseOptions;
use ruler::{Config, Environment, GroupStatus, Ruler};
use rules::{Context, Defaults, FileOptions, Group, read_file};
use shared_state::{MemoryMeta, SharedState};
use stdx::{ByteSize, Clock, CpuPool, Instant, Rng, Tasks, TimeSource};
use telemetry::Registry;

use alertmanager::FakeAlertmanager;
use cluster::FakeCluster;
use storage::FakeStorage;

/// The interval of all groups.
const INTERVAL: Duration = Duration::from_secs(15);
/// How long the ticks of these groups wait.
const WAIT: Duration = Duration::from_secs(8);
/// The time at which tests begin, in seconds.
const START: i64 = 1_700_000_000;

/// The wall clock: it runs like tokio's.
struct Wall {
    clock: Clock,
    began: Instant,
}

impl TimeSource for Wall {
    fn wall_ms(&self) -> i64 {
        START * 1000 + self.clock.now().duration_since(self.began).as_millis() as i64
    }
}

/// What outlives a ruler.
struct World {
    clock: Clock,
    cluster: Arc<FakeCluster>,
    meta: Arc<MemoryMeta>,
    bucket: Bucket,
    storage: Arc<FakeStorage>,
    alertmanager: Arc<FakeAlertmanager>,
    scrapers: Tasks,
    import: ruler::ImportProgress,
    /// Whether meta reports that no receiver runs.
    lacks_receivers: Arc<AtomicBool>,
    /// The settings of the rulers that start next.
    site_label: &'static str,
    late_site_limit: Duration,
}

/// A running ruler.
struct Running {
    settings: tenant_settings::Tenants,
    ruler: Ruler,
    tasks: Tasks,
    registry: Registry,
}

impl World {
    fn new() -> Self {
        let _ = tracing_subscriber::fmt().with_test_writer().try_init();
        let clock = Clock::system();
        let began = clock.now();
        let clock = Clock::new(Wall { clock, began });
        let bucket = Bucket::open(BucketConfig::new("memory://"), clock.clone(), &Rng::from_seed(1), &Registry::new());
        Self {
            meta: Arc::new(MemoryMeta::new(clock.clone())),
            bucket: bucket.unwrap(),
            alertmanager: FakeAlertmanager::new(clock.clone()),
            clock,
            cluster: FakeCluster::new(),
            storage: FakeStorage::new(),
            scrapers: Tasks::new(),
            import: ruler::ImportProgress::default(),
            lacks_receivers: Arc::default(),
            site_label: "cluster",
            late_site_limit: Duration::from_secs(3600),
        }
    }

    /// Starts a ruler that evaluates these rules.
    fn start(&self, rules: &str, max_catch_up: Duration) -> Running {
        self.start_named("ruler", rules, max_catch_up)
    }

    fn start_named(&self, name: &str, rules: &str, max_catch_up: Duration) -> Running {
        let registry = Registry::new();
        let tasks = Tasks::new();
        let clock = self.clock.clone();
        let notifier = Notifier::with_transport(clock.clone(), &registry, &tasks, self.alertmanager.clone());
        let alertmanagers = notifier::AlertmanagerSet {
            name: "config-0".to_owned(),
            client: HttpClientConfig::default(),
            timeout: Duration::from_secs(10),
            scheme: "http".to_owned(),
            path_prefix: "/".to_owned(),
            relabel: Vec::new(),
            alert_relabel: Vec::new(),
        };
        let settings = notifier::Settings {
            external_labels: Labels::from_pairs([("region", "eu")]),
            ..notifier::Settings::default()
        };
        notifier.apply(settings, vec![alertmanagers]).unwrap();
        notifier.set_targets("config-0", vec![Labels::from_pairs([("__address__", "alertmanager:9093")])]);
        let config = Config {
            name: name.to_owned(),
            incarnation: self.clock.wall_ms().unsigned_abs(),
            address: String::new(),
            tenant: TenantId::default(),
            max_concurrency: 4,
            max_total_concurrency: 8,
            has_other_tenants: true,
            max_results: 2,
            max_catch_up,
            resend_delay: Duration::from_secs(60),
            outage_tolerance: Duration::from_secs(3600),
            grace_period: Duration::from_secs(600),
            optional_metrics: Some(model::Matcher::equal("__name__", "optional_errors")),
            optional_metrics_in: Some(model::Matcher::equal("", "defaults.yml")),
            site_label: self.site_label.to_owned(),
            late_site_limit: self.late_site_limit,
            never_waited_for: vec![model::Selector([model::Matcher::equal("cluster", "laptop")].into())],
        };
        let storage = self.storage.clone();
        let lacks_receivers = self.lacks_receivers.clone();
        let engine = self.engine();
        let settings = tenant_settings::Tenants::default();
        let environment = Environment {
            cluster: self.cluster.clone(),
            sink: self.storage.clone(),
            state: SharedState::new(self.meta.clone(), CpuPool::inline(), clock.clone()),
            engine: Box::new(move |_| engine.clone()),
            query_log: tokio::sync::watch::channel(None).1,
            query_memory: ByteSize(64 << 20),
            past_days: None,
            result_memory: ByteSize::mib(10),
            settings: settings.clone(),
            storage: Arc::new(move |tenant, consistency, _| storage.read(tenant, consistency)),
            import: self.import.clone(),
            receivers_missing: Arc::new(move || Box::pin(std::future::ready(lacks_receivers.load(Ordering::Relaxed)))),
            notifiers: Notifiers::new(notifier, TenantId::default()),
            clock,
            registry: registry.clone(),
            tasks: tasks.clone(),
        };
        let running = Running { ruler: Ruler::start(config, environment), tasks, registry, settings };
        running.load(&format!("{{name: g, rules: [{rules}]}}"));
        running
    }

    fn engine(&self) -> Engine {
        Engine::new(EngineOptions::default(), self.clock.clone(), CpuPool::inline())
    }

    async fn sleep(&self, minutes: u64) {
        self.clock.sleep(Duration::from_secs(minutes * 60)).await;
    }

    /// The time of a group's newest tick whose wait is over, in ms.
    fn newest_tick(&self, running: &Running) -> i64 {
        let interval = INTERVAL.as_millis() as i64;
        let now = self.clock.wall_ms() - WAIT.as_millis() as i64;
        let phase = running.groups()[0].group.phase().as_millis() as i64;
        now - (now - phase).rem_euclid(interval)
    }

    /// The values of an expression at the last `count` ticks, each with the number of seconds before the newest one; `None`: no result.
    async fn at_ticks(&self, running: &Running, expression: &str, count: i64) -> Vec<Option<f64>> {
        let newest = self.newest_tick(running);
        let step = INTERVAL.as_millis() as i64;
        let mut values = Vec::new();
        for number in (0..count).rev() {
            values.push(self.at(expression, newest - number * step).await);
        }
        values
    }

    /// The value of an expression at a time in ms; `None`: no result.
    async fn at(&self, expression: &str, time_ms: i64) -> Option<f64> {
        let engine = self.engine();
        let query = engine.prepare(QueryRequest::instant(expression, time_ms)).unwrap();
        let Value::Vector(found) = engine.run(query, self.storage.clone()).await.unwrap().value else {
            panic!("{expression} is no vector");
        };
        let number = |value: &model::Value| match value {
            model::Value::Float(value) => *value,
            model::Value::Histogram(_) => f64::NAN,
        };
        found.first().map(|sample| number(&sample.value))
    }
}

fn defaults() -> Defaults {
    Defaults {
        interval: INTERVAL,
        query_offset: Duration::ZERO,
        syntax: ParseOptions::default(),
        names: NameScheme::Utf8,
    }
}

fn parse(groups: &str) -> Vec<Group> {
    let file = read_file(&format!("groups: [{groups}]"), &FileOptions::default()).unwrap();
    file.groups.iter().map(|group| Group::new("rules.yml", group, &defaults()).unwrap()).collect()
}

impl Running {
    /// Replaces the groups of the ruler's own tenant.
    fn load(&self, groups: &str) {
        self.ruler.apply(&TenantId::default(), parse(groups), Context::default(), &[]);
    }

    fn groups(&self) -> Vec<GroupStatus> {
        self.ruler.groups(&TenantId::default())
    }

    /// Ends the ruler like a crash: nothing is handed over.
    async fn kill(self) {
        self.tasks.stop();
        self.tasks.wait().await;
    }

    fn metric(&self, name: &str) -> f64 {
        let series = format!("ringwood_{name}_total{{rule_group=\"rules.yml;g\"}} ");
        let page = self.registry.encode().unwrap();
        page.lines().find_map(|line| line.strip_prefix(&series)).map_or(0.0, |value| value.parse().unwrap())
    }
}
