//! A ruler's process, and its Alertmanager.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use distributor::Distributor;
use engine::{Engine, EngineOptions};
use futures::FutureExt;
use futures::future::BoxFuture;
use http_body_util::BodyExt;
use http_client::{Body, HttpClientConfig, HttpError, Outgoing, Transport};
use model::{Labels, NameScheme, TenantId};
use notifier::{Notifier, Notifiers};
use parking_lot::Mutex;
use ruler::Ruler;
use rules::{Defaults, FileOptions, Group};
use serde_json::{Value, json};
use shared_state::SharedState;
use stdx::{ByteSize, Clock, CpuPool};
use telemetry::Registry;

use crate::{Outsider, World};

/// The interval of all groups.
pub(crate) const INTERVAL: Duration = Duration::from_secs(5);
/// How long each tick of these groups waits for its samples.
pub(crate) const WAIT: Duration = INTERVAL;

/// Keeps the alerts that it receives.
#[derive(Debug)]
pub(crate) struct Alertmanager {
    clock: Clock,
    received: Mutex<Vec<(i64, Value)>>,
    /// The last message about each alert, by its labels.
    newest: Mutex<BTreeMap<String, Value>>,
}

impl Alertmanager {
    pub(crate) fn new(clock: &Clock) -> Arc<Self> {
        Arc::new(Self { clock: clock.clone(), received: Mutex::default(), newest: Mutex::default() })
    }

    /// The alerts so far, each with the time of its arrival in ms.
    pub(super) fn take(&self) -> Vec<(i64, Value)> {
        std::mem::take(&mut *self.received.lock())
    }

    /// The answer to a request for its status or its active alerts.
    fn answer(&self, path: &str) -> Value {
        if path.ends_with("status") {
            return json!({"uptime": "2020-01-01T00:00:00.000Z"});
        }
        let ends_ms = |alert: &Value| go_compat::parse_rfc3339(alert["endsAt"].as_str().unwrap()).unwrap();
        self.newest.lock().values().filter(|alert| ends_ms(alert) > self.clock.wall_ms()).cloned().collect()
    }
}

impl Transport for Alertmanager {
    fn round_trip(&self, outgoing: Outgoing) -> BoxFuture<'_, Result<http::Response<Body>, HttpError>> {
        async move {
            if outgoing.request.method() == http::Method::GET {
                let answer = self.answer(outgoing.request.uri().path());
                return crate::scrapers::respond("application/json", answer.to_string()).await;
            }
            let body = outgoing.request.into_body().collect().await.unwrap().to_bytes();
            let alerts = serde_json::from_slice::<Vec<Value>>(&body).unwrap();
            self.newest.lock().extend(alerts.iter().map(|alert| (alert["labels"].to_string(), alert.clone())));
            self.received.lock().extend(alerts.into_iter().map(|alert| (self.clock.wall_ms(), alert)));
            crate::scrapers::respond("text/plain", String::new()).await
        }
        .boxed()
    }
}

/// Starts a ruler without rules. Stopping the outsider kills it.
pub(crate) fn start(
    world: &World,
    process: Outsider,
    config: ruler::Config,
    options: EngineOptions,
    alertmanager: &Arc<Alertmanager>,
) -> (Outsider, Ruler) {
    let clock = &world.clock;
    let registry = Registry::new();
    let client = Arc::new(process.client.clone());
    let querier = process.querier.clone();
    let tasks = &process.tasks;
    let nodes = process.nodes().clone();
    let rng = world.rng.fork();
    let sink = Distributor::new(Default::default(), nodes, client.clone(), clock.clone(), rng, &registry, tasks);
    let notifier = Notifier::with_transport(clock.clone(), &registry, tasks, alertmanager.clone());
    add_alertmanager(&notifier);
    let engine = Engine::new(options, clock.clone(), CpuPool::inline());
    let environment = ruler::Environment {
        state: SharedState::new(client.clone(), CpuPool::inline(), clock.clone()),
        cluster: client,
        sink: Arc::new(sink),
        engine: Box::new(move |_| engine.clone()),
        query_log: tokio::sync::watch::channel(None).1,
        query_memory: ByteSize(64 << 20),
        past_days: None,
        result_memory: ByteSize(64 << 20),
        settings: tenant_settings::Tenants::default(),
        storage: Arc::new(move |tenant, consistency, batch| match batch {
            Some(metrics) => querier.storage_for(tenant, consistency, metrics),
            None => querier.storage(tenant, consistency),
        }),
        import: ruler::ImportProgress::default(),
        // No run stops its receiver.
        receivers_missing: Arc::new(|| std::future::ready(false).boxed()),
        notifiers: Notifiers::new(notifier, config.tenant.clone()),
        clock: clock.clone(),
        registry,
        tasks: tasks.clone(),
    };
    let ruler = Ruler::start(config, environment);
    (process, ruler)
}

/// The groups of a rule file.
pub(crate) fn parse(text: &str) -> Vec<Group> {
    let defaults = Defaults {
        interval: INTERVAL,
        query_offset: Duration::ZERO,
        syntax: Default::default(),
        names: NameScheme::Utf8,
    };
    let file = rules::read_file(text, &FileOptions::default()).unwrap();
    file.groups.iter().map(|group| Group::new("rules.yml", group, &defaults).unwrap()).collect()
}

pub(crate) fn config(number: u64, tenant: &TenantId) -> ruler::Config {
    let hour = Duration::from_secs(3600);
    ruler::Config {
        name: format!("ruler-{number}"),
        incarnation: number + 1,
        address: String::new(),
        tenant: tenant.clone(),
        max_concurrency: 4,
        max_total_concurrency: 4,
        has_other_tenants: false,
        max_results: 0,
        max_catch_up: hour,
        resend_delay: 6 * hour,
        outage_tolerance: hour,
        grace_period: Duration::ZERO,
        optional_metrics: None,
        optional_metrics_in: None,
        site_label: "cluster".to_owned(),
        late_site_limit: hour,
        never_waited_for: Vec::new(),
    }
}

fn add_alertmanager(notifier: &Notifier) {
    let set = notifier::AlertmanagerSet {
        name: "simulated".to_owned(),
        client: HttpClientConfig::default(),
        timeout: INTERVAL,
        scheme: "http".to_owned(),
        path_prefix: "/".to_owned(),
        relabel: Vec::new(),
        alert_relabel: Vec::new(),
    };
    notifier.apply(notifier::Settings::default(), vec![set]).unwrap();
    notifier.set_targets("simulated", vec![Labels::from_pairs([("__address__", "alertmanager:9093")])]);
}
