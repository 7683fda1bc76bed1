//! A server with access control, whose tenant `team` has the data of two namespaces.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicI64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use access::Access;
use api::endpoint::Right;
use api::{
    ActiveTarget, Alert, AlertState, AlertingRule, ApiConfig, DroppedTarget, Rule, RuleGroup, SenderState, SiteRefusal,
    SiteReports, SiteSender, TargetMetadata, Targets,
};
use axum::body::Body;
use http::Request;
use model::{Labels, Metadata, MetricType, TenantId};
use promqltest::MemoryStorage;
use serde_json::{Value, json};
use series::Samples;
use stdx::Clock;
use tempfile::TempDir;

use super::provider::{CLIENT_SECRET, Key, Provider};
use crate::server::{Answer, NOW_MS, Process, Server, Writes};

/// The namespace of the user `part`, and the other one. Each is part of the name of all that it has.
pub(super) const OWN: &str = "zq7own";
pub(super) const HIDDEN: &str = "zq7hidden";
/// Part of all data.
pub(super) const MARK: &str = "zq7";
/// Part of all tokens.
pub(super) const SECRET: &str = "a-secret-token-of";

/// What Alertmanager answers to all requests: each item is an alert and a silence.
const OF_ALERTMANAGER: &str = r#"[
    {"id": "1", "labels": {"namespace": "zq7own"}, "matchers": [{"name": "namespace", "value": "zq7own", "isRegex": false}]},
    {"id": "2", "labels": {"namespace": "zq7hidden"}, "matchers": [{"name": "namespace", "value": "zq7hidden", "isRegex": false}]},
    {"id": "3", "labels": {"namespace": "zq7hidden"}, "matchers": [{"name": "namespace", "value": "zq7own|zq7hidden", "isRegex": true}]},
    {"id": "5", "labels": {"__tenant_id__": "far"}, "matchers": [{"name": "__tenant_id__", "value": "far", "isRegex": false}]}
]"#;

pub(super) struct Fixture {
    pub(super) server: Server,
    pub(super) access: Access,
    pub(super) provider: Provider,
    pub(super) key: Key,
    pub(super) folder: TempDir,
    pub(super) writes: Arc<Writes>,
    /// The requests to Alertmanager.
    pub(super) asked: Arc<Mutex<Vec<String>>>,
    now_ms: Arc<AtomicI64>,
}

struct Time(Arc<AtomicI64>);

impl stdx::TimeSource for Time {
    fn wall_ms(&self) -> i64 {
        self.0.load(Ordering::Relaxed)
    }
}

/// The value of the header `Authorization` for the token of an entry.
pub(super) fn bearer(name: &str) -> String {
    format!("Bearer {SECRET}-{name}")
}

impl Fixture {
    pub(super) async fn new() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let key = Key::new("first");
        let provider = Provider::start(&key).await;
        write_files(&folder, &provider.url);
        let now_ms = Arc::new(AtomicI64::new(NOW_MS));
        let access = Access::load(&folder.path().join("access.yml"), Clock::new(Time(now_ms.clone()))).unwrap();
        let config = ApiConfig {
            access: Some(access.clone()),
            lifecycle_is_enabled: true,
            admin_is_enabled: true,
            query_cost_is_enabled: true,
            search_is_enabled: true,
            remote_write_is_enabled: true,
            otlp_is_enabled: true,
            pushgateway_is_enabled: true,
            influx_is_enabled: true,
            rule_config_is_enabled: true,
            ..ApiConfig::default()
        };
        let writes = Arc::<Writes>::default();
        let asked = Arc::<Mutex<Vec<String>>>::default();
        let server = Server::new(Process { writes: Some(writes.clone()), asked: asked.clone(), ..filled() }, config);
        Self { server, access, provider, key, folder, writes, asked, now_ms }
    }

    /// The claims of a member of the group that has the entry `part`, for an hour.
    pub(super) fn claims(&self) -> Value {
        let expires = self.now_ms.load(Ordering::Relaxed) / 1000 + 3600;
        json!({"iss": self.provider.url, "aud": "ringwood", "exp": expires, "email": "ann@example.org", "realm": {"groups": ["x", "shop"]}})
    }

    pub(super) async fn wait(&self, seconds: u32) {
        self.now_ms.fetch_add(i64::from(seconds) * 1000, Ordering::Relaxed);
        tokio::time::pause();
        tokio::time::advance(Duration::from_secs(seconds.into())).await;
        tokio::time::resume();
    }

    pub(super) async fn send(
        &self,
        method: &str,
        path: &str,
        headers: &[(&str, &str)],
        body: impl Into<Body>,
    ) -> Answer {
        let request = Request::builder().method(method).uri(path);
        let request = headers.iter().fold(request, |request, (name, value)| request.header(*name, *value));
        self.server.ask(request.body(body.into()).unwrap()).await
    }

    /// Sends a request with the token of an entry.
    pub(super) async fn send_as(&self, name: &str, method: &str, path: &str, body: impl Into<Body>) -> Answer {
        self.send(method, path, &[("authorization", &bearer(name))], body).await
    }

    /// The name of the user with these headers, or the status and the error.
    pub(super) async fn user(&self, headers: &[(&str, &str)]) -> String {
        let answer = self.send("GET", "/api/v1/status/user", headers, "").await;
        let body: Value = serde_json::from_str(&answer.body).unwrap();
        let error = || format!("{} {}", answer.status.as_u16(), body["error"].as_str().unwrap());
        body["data"]["name"].as_str().map_or_else(error, str::to_owned)
    }
}

fn write_files(folder: &TempDir, url: &str) {
    let write = |name: &str, text: &str| std::fs::write(folder.path().join(name), text).unwrap();
    let mut file = format!(
        "oidc:
  issuer: {url}
  audiences: [grafana]
  client_id: ringwood
  client_secret_file: client-secret
  redirect_url: https://metrics.example.org/base/login/callback
  username_claim: email
  groups_claim: realm.groups
kubernetes: {{audiences: [ringwood], kubeconfig_file: kubeconfig}}
users:
"
    );
    let mut add = |name: &str, rest: &str| {
        write(name, &format!("{SECRET}-{name}\n"));
        file += &format!("- {{name: {name}, token_files: [{name}], {rest}}}\n");
    };
    let all = "rights: [read, write, rules, silences, admin]";
    add("operator", &format!("tenants: ['*'], {all}"));
    add("team", &format!("tenants: [team], {all}"));
    add("stranger", &format!("tenants: [other], {all}"));
    let others =
        "oidc_groups: [shop], service_accounts: [shop/*], certificates: [shop.example.org], basic_auth_users: [bob]";
    add("part", &format!("tenants: [team], {all}, matchers: '{{namespace=~\"{OWN}|unused\"}}', {others}"));
    add("negative", &format!("tenants: ['*'], {all}, matchers: '{{namespace!=\"{HIDDEN}\"}}'"));
    for lacking in Right::ALL {
        let rights: Vec<_> = Right::ALL.into_iter().filter(|right| *right != lacking).map(Right::name).collect();
        add(&format!("no-{lacking}"), &format!("tenants: ['*'], rights: [{}]", rights.join(", ")));
    }
    write("access.yml", &file);
    write("client-secret", CLIENT_SECRET);
    let kubeconfig = json!({
        "current-context": "c",
        "contexts": [{"name": "c", "context": {"cluster": "c", "user": "u"}}],
        "clusters": [{"name": "c", "cluster": {"server": url}}],
        "users": [{"name": "u", "user": {"token": "own"}}],
    });
    write("kubeconfig", &kubeconfig.to_string());
}

fn site_reports() -> SiteReports {
    let refusal = |tenant: &str, labels: &[(&str, &str)], series| SiteRefusal {
        tenant: TenantId::new(tenant),
        labels: labels.iter().copied().collect(),
        series,
    };
    let refused_by_ingesters = vec![
        refusal("team", &[("cluster", OWN)], 30),
        refusal("team", &[("cluster", OWN)], 40),
        refusal("team", &[("cluster", HIDDEN)], 5),
        refusal("team", &[("cluster", "pushing")], 9),
        refusal("team", &[], 1000),
        refusal(TenantId::DEFAULT, &[("cluster", OWN)], 2000),
    ];
    let refused_in_rings = vec![
        refusal("team", &[("cluster", OWN), ("namespace", OWN)], 60),
        refusal("team", &[("cluster", HIDDEN), ("namespace", HIDDEN)], 8),
    ];
    let remove =
        |SiteSender { tenant, labels, .. }| api::RemovedRing { tenant, labels, removed_at: model::Timestamp(1) };
    let removed = site_senders().into_iter().map(remove).collect();
    SiteReports { senders: site_senders(), refused_by_ingesters, refused_in_rings, removed }
}

fn site_senders() -> Vec<SiteSender> {
    let sender = |tenant: Option<&str>, labels: &[(&str, &str)]| SiteSender {
        tenant: tenant.and_then(TenantId::new),
        labels: labels.iter().copied().collect(),
        state: SenderState::Silent,
        lateness: None,
        ring: None,
    };
    vec![
        sender(Some("team"), &[("cluster", OWN), ("namespace", OWN)]),
        sender(Some("team"), &[("cluster", HIDDEN), ("namespace", HIDDEN)]),
        sender(Some("team"), &[("cluster", "all-namespaces")]),
        sender(None, &[("cluster", "without-tenant")]),
    ]
}

fn filled() -> Process {
    let mut storage = MemoryStorage::default();
    let mut process = Process::default();
    let mut targets = Targets::default();
    let mut alerts = Vec::new();
    let mut rules = Vec::new();
    for name in [OWN, HIDDEN] {
        let labels = Labels::from_pairs([("namespace", name), (name, "1")]);
        let samples = Samples { float_times: vec![NOW_MS], floats: vec![1.0], ..Samples::default() };
        storage.add(labels.iter().chain([("__name__", &*format!("{name}_total"))]).collect(), samples);
        let metadata = Metadata { metric_type: MetricType::Counter, help: name.into(), unit: "".into() };
        process.metadata.insert(name.into(), BTreeSet::from([metadata.clone()]));
        process.target_metadata.push(TargetMetadata {
            target: labels.clone(),
            ring_labels: Labels::empty(),
            metric: name.into(),
            metadata,
        });
        targets.active.push(ActiveTarget {
            labels: labels.clone(),
            scrape_pool: name.to_owned(),
            ..ActiveTarget::default()
        });
        alerts.push(Alert { labels, state: AlertState::Firing, ..Alert::default() });
        let labels = BTreeMap::from([("namespace".to_owned(), name.to_owned())]);
        rules.push(Rule {
            name: name.to_owned(),
            query: name.to_owned(),
            labels,
            last_error: HIDDEN.to_owned(),
            ..Rule::default()
        });
    }
    // Its series may be of any namespace.
    targets.active.push(ActiveTarget { scrape_pool: HIDDEN.to_owned(), ..ActiveTarget::default() });
    targets.dropped.push(DroppedTarget {
        discovered_labels: Labels::from_pairs([(HIDDEN, "1")]),
        scrape_pool: HIDDEN.to_owned(),
        ring: None,
    });
    targets.add_dropped_counts(HIDDEN, [(HIDDEN.to_owned(), 1)].into());
    targets.warnings.push(HIDDEN.to_owned());
    let alerting = Some(AlertingRule { state: AlertState::Firing, alerts: Some(alerts), ..AlertingRule::default() });
    rules.push(Rule {
        query: "up".to_owned(),
        warnings: vec![HIDDEN.to_owned()],
        omitted_results: [(HIDDEN.to_owned(), 1)].into(),
        alerting,
        ..Rule::default()
    });
    let foreign = RuleGroup { name: HIDDEN.to_owned(), rules: vec![rules[1].clone()], ..RuleGroup::default() };
    Process {
        storage: Arc::new(storage),
        targets,
        rule_groups: vec![RuleGroup { rules, ..RuleGroup::default() }, foreign],
        site_reports: site_reports(),
        alertmanager: Some((200, OF_ALERTMANAGER)),
        cluster: Some(format!("{HIDDEN:?}")),
        ..process
    }
}
