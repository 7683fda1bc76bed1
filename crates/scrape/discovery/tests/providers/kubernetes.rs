//! Tests of Kubernetes discovery with an API server on the loopback interface.

#![expect(clippy::unwrap_used, reason = "a test stops where something fails")]

use std::time::Duration;

use discovery::{
    AttachMetadata, Context, Discovered, Discoverer, KubernetesConfig, KubernetesRole, MechanismConfig, Metrics,
};
use fake_kubernetes::{FakeKubernetes, Refusal};
use kubernetes::{ApiServer, Environment, Kubernetes, ServiceAccount};
use serde_json::{Value, json};
use stdx::{Clock, Rng, Tasks};
use telemetry::Registry;
use tokio::sync::watch;

const SERVICES: &str = "/api/v1/services";
const NAMESPACES: &str = "/api/v1/namespaces";

/// A node with one scrape pool.
struct Node {
    registry: Registry,
    context: Context,
}

impl Node {
    fn new(service_account: Option<ServiceAccount>) -> Self {
        let registry = Registry::new();
        let clock = Clock::system();
        let tasks = Tasks::new();
        let environment =
            Environment { clock: clock.clone(), rng: Rng::from_seed(1), tasks: tasks.clone(), service_account };
        let kubernetes = Kubernetes::new(environment, &registry);
        let context = Context {
            clock,
            tasks,
            metrics: Metrics::register(&registry),
            transport: None,
            kubernetes,
            variables: Default::default(),
            sharing: Default::default(),
        };
        Self { registry, context }
    }

    fn start(&self, config: KubernetesConfig) -> (Discoverer, watch::Receiver<Discovered>) {
        let configs = vec![MechanismConfig::Kubernetes(Box::new(config))];
        let discoverer = Discoverer::start("pool", configs, self.context.clone());
        let discovered = discoverer.discovered();
        (discoverer, discovered)
    }

    fn has_metric(&self, line: &str) -> bool {
        self.registry.encode().unwrap().lines().any(|other| other == line)
    }
}

fn services(server: &FakeKubernetes, namespaces: &[&str]) -> KubernetesConfig {
    KubernetesConfig {
        api_server: ApiServer::Url { url: server.url(), client: Box::default() },
        role: KubernetesRole::Service,
        own_namespace: false,
        namespaces: namespaces.iter().map(|name| (*name).to_owned()).collect(),
        selectors: Vec::new(),
        attach_metadata: AttachMetadata { namespace: true, ..AttachMetadata::default() },
    }
}

fn service(namespace: &str, name: &str) -> Value {
    json!({"metadata": {"namespace": namespace, "name": name}, "spec": {"type": "ClusterIP", "ports": [{"port": 80}]}})
}

/// Waits until these are all targets: their addresses, with the label `team` of the namespace.
async fn expect_targets(discovered: &mut watch::Receiver<Discovered>, wanted: &[&str]) {
    let show = |discovered: &Discovered| -> Vec<String> {
        let sets = discovered.groups.iter().flat_map(|group| group.label_sets());
        let team = "__meta_kubernetes_namespace_label_team";
        let value = |labels: &model::LabelsBuilder, name| labels.get(name).unwrap_or_default().to_owned();
        sets.map(|labels| format!("{} {}", value(&labels, "__address__"), value(&labels, team))).collect()
    };
    let waiting = discovered.wait_for(|discovered| discovered.is_complete && show(discovered) == wanted);
    let is_done = Clock::system().timeout(Duration::from_secs(60), waiting).await.is_some();
    assert!(is_done, "{:?}", show(&discovered.borrow()));
}

#[tokio::test]
async fn targets_follow_their_object_and_what_it_belongs_to() {
    let server = FakeKubernetes::start().await.unwrap();
    server.put(NAMESPACES, json!({"metadata": {"name": "a", "labels": {"team": "one"}}}));
    server.put(SERVICES, service("a", "x"));
    server.put(SERVICES, service("a", "y"));
    server.put(SERVICES, service("b", "z"));
    let node = Node::new(None);
    let (discoverer, mut discovered) = node.start(services(&server, &[]));
    expect_targets(&mut discovered, &["x.a.svc:80 one", "y.a.svc:80 one", "z.b.svc:80 "]).await;
    server.put(NAMESPACES, json!({"metadata": {"name": "a", "labels": {"team": "two"}}}));
    server.put(NAMESPACES, json!({"metadata": {"name": "b", "labels": {"team": "three"}}}));
    server.delete(SERVICES, "a", "x");
    expect_targets(&mut discovered, &["y.a.svc:80 two", "z.b.svc:80 three"]).await;
    assert!(node.has_metric("ringwood_sd_kubernetes_events_total{role=\"service\",event=\"add\"} 3"));
    assert!(node.has_metric("ringwood_sd_kubernetes_events_total{role=\"service\",event=\"delete\"} 1"));
    discoverer.stop().await;
}

#[tokio::test]
async fn a_forbidden_namespace_does_not_hold_up_the_others() {
    let server = FakeKubernetes::start().await.unwrap();
    server.put(SERVICES, service("a", "x"));
    server.put(SERVICES, service("b", "y"));
    server.refuse("/api/v1/namespaces/b/services", Some(Refusal::new(403, "services is forbidden")));
    let node = Node::new(None);
    let (_discoverer, mut discovered) = node.start(services(&server, &["a", "b"]));
    expect_targets(&mut discovered, &["x.a.svc:80 "]).await;
    server.refuse("/api/v1/namespaces/b/services", None);
    expect_targets(&mut discovered, &["x.a.svc:80 ", "y.b.svc:80 "]).await;
}

#[tokio::test]
async fn the_own_namespace_is_that_of_the_service_account() {
    let directory = tempfile::tempdir().unwrap();
    let server = FakeKubernetes::start_for_pods(directory.path()).await.unwrap();
    server.put(SERVICES, service("monitoring", "x"));
    server.put(SERVICES, service("other", "y"));
    let host = server.address().ip().to_string();
    let port = server.address().port().to_string();
    let account = ServiceAccount { host, port, directory: directory.path().to_owned() };
    let own = KubernetesConfig { api_server: ApiServer::InCluster, own_namespace: true, ..services(&server, &[]) };
    let (_discoverer, mut discovered) = Node::new(Some(account)).start(own.clone());
    expect_targets(&mut discovered, &["x.monitoring.svc:80 "]).await;

    let outside = Node::new(None);
    let _discoverer = outside.start(own);
    assert!(outside.has_metric("ringwood_sd_failed_configs{name=\"scrape\",config=\"pool\"} 1"));
}
