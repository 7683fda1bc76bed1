//! Requests as the API server passes them on: over TLS, with its certificate, and with the user in headers.

#![expect(clippy::unwrap_used, reason = "a test stops where something fails")]

use std::sync::Arc;
use std::time::Duration;

use engine::{Engine, EngineOptions};
use fake_kubernetes::{FakeKubernetes, Refusal};
use kubernetes::{ApiServer, Kubernetes};
use metrics_api::{Api, ClusterSeries, Config, Environment};
use model::{Matcher, Sample, Timestamp};
use parking_lot::Mutex;
use promqltest::MemoryStorage;
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use serde_json::{Value, json};
use series::{Queryable, Samples};
use stdx::{Clock, CpuPool, Rng, Tasks};
use telemetry::Registry;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::sync::watch;
use transport::{Net, TcpNet};

const REVIEWS: &str = "/apis/authorization.k8s.io/v1/subjectaccessreviews";
const CUSTOM: &str = "/apis/custom.metrics.k8s.io/v1beta2";
const EXTERNAL: &str = "/apis/external.metrics.k8s.io/v1beta1";
const RESOURCE: &str = "/apis/metrics.k8s.io/v1beta1";

/// Series with their values. Counters rise by their value each second.
const SERIES: &[(&str, f64)] = &[
    (r#"orders_total{namespace="shop",pod="web-1",kind="a"}"#, 2.0),
    (r#"orders_total{namespace="shop",pod="web-1",kind="b"}"#, 0.5),
    (r#"orders_total{namespace="shop",pod="web-2",kind="a"}"#, 4.0),
    (r#"orders_total{namespace="shop",pod="db-1",kind="a"}"#, 8.0),
    (r#"orders_total{namespace="other",pod="web-1",kind="a"}"#, 100.0),
    (r#"orders_total{namespace="shop",pod="web-1",kind="a",cluster="far"}"#, 1000.0),
    (r#"{__name__="http.active",namespace="shop",pod="web-1"}"#, 3.0),
    (r#"only_far{namespace="shop",pod="web-1",cluster="far"}"#, 1.0),
    (r#"queue_length{namespace="shop",deployment="web",queue="new"}"#, 7.0),
    (r#"queue_length{namespace="shop",deployment="web",queue="old"}"#, 30.0),
    (r#"container_cpu_usage_seconds_total{namespace="shop",pod="web-1",container="app"}"#, 0.25),
    (r#"container_cpu_usage_seconds_total{namespace="shop",pod="web-1",container="app",path="2"}"#, 0.25),
    (r#"container_cpu_usage_seconds_total{namespace="shop",pod="web-1"}"#, 0.25),
    (r#"container_memory_working_set_bytes{namespace="shop",pod="web-1",container="app"}"#, 4096.0),
    (r#"container_memory_working_set_bytes{namespace="shop",pod="web-2",container="app"}"#, 1.0),
    (r#"container_cpu_usage_seconds_total{node="n1",id="/"}"#, 1.5),
    (r#"container_memory_working_set_bytes{node="n1",id="/"}"#, 1e9),
];

struct Stored(Arc<MemoryStorage>);

impl ClusterSeries for Stored {
    fn storage(&self) -> Arc<dyn Queryable> {
        self.0.clone()
    }

    fn matchers(&self) -> Vec<Matcher> {
        vec![Matcher::equal("cluster", "")]
    }
}

fn stored(now_ms: i64) -> Stored {
    let mut storage = MemoryStorage::default();
    for (text, value) in SERIES {
        let matchers = promql::parse_selector(text, &Default::default()).unwrap();
        let labels = model::Labels::from_pairs(matchers.iter().map(|matcher| (matcher.name(), matcher.value())));
        let mut samples = Samples::new();
        for second in (0..1200).step_by(10) {
            let value = model::Value::Float(if text.contains("_total") { value * second as f64 } else { *value });
            samples.push(&Sample { timestamp: Timestamp(now_ms + (second - 300) * 1000), value }, 0);
        }
        storage.add(labels, samples);
    }
    Stored(Arc::new(storage))
}

type Authority = CertifiedIssuer<'static, KeyPair>;
type Identity = (CertificateDer<'static>, KeyPair);

fn params(name: &str) -> CertificateParams {
    let mut params = CertificateParams::default();
    params.distinguished_name.push(DnType::CommonName, name);
    params
}

fn authority() -> Authority {
    let mut params = params("authority");
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    CertifiedIssuer::self_signed(params, KeyPair::generate().unwrap()).unwrap()
}

fn identity(authority: &Authority, name: &str) -> Identity {
    let key = KeyPair::generate().unwrap();
    (params(name).signed_by(&key, authority).unwrap().der().clone(), key)
}

/// The APIs, and an API server that allows everything except to the user `guest`.
struct Cluster {
    server: FakeKubernetes,
    authority: Authority,
    address: String,
    certificate: CertificateDer<'static>,
    reviews: Arc<Mutex<Vec<Value>>>,
    folder: tempfile::TempDir,
    rate_window: watch::Sender<Duration>,
}

impl Cluster {
    async fn start(rules: &str) -> Self {
        let server = FakeKubernetes::start().await.unwrap();
        let reviews = Arc::new(Mutex::new(Vec::new()));
        let resource = |name, kind, namespaced| json!({"name": name, "kind": kind, "namespaced": namespaced});
        let core = [resource("namespaces", "Namespace", false), resource("pods", "Pod", true)];
        server.answer("/api/v1", move |_| json!({"resources": core}));
        server.answer(
            "/apis",
            |_| json!({"groups": [{"name": "apps", "preferredVersion": {"groupVersion": "apps/v1"}}]}),
        );
        server.answer("/apis/apps/v1", move |_| json!({"resources": [resource("deployments", "Deployment", true)]}));
        let seen = reviews.clone();
        server.answer(REVIEWS, move |review| {
            seen.lock().push(review["spec"].clone());
            json!({"status": {"allowed": review["spec"]["user"] != "guest"}})
        });
        for (name, app) in [("web-1", "web"), ("web-2", "web"), ("web-3", "web"), ("db-1", "db")] {
            let metadata = json!({"namespace": "shop", "name": name, "labels": {"app": app}});
            server.put("/api/v1/pods", json!({"metadata": metadata, "status": {"phase": "Running"}}));
        }
        server.put("/api/v1/nodes", json!({"metadata": {"name": "n1"}}));

        let rate_window = watch::Sender::new(Duration::from_secs(120));
        let folder = tempfile::tempdir().unwrap();
        let own = rcgen::generate_simple_self_signed(["api".into()]).unwrap();
        let file = |name, text: &str| {
            std::fs::write(folder.path().join(name), text).unwrap();
            folder.path().join(name)
        };
        let config = Config {
            apis: vec![Api::Custom, Api::External, Api::Resource],
            certificate: file("tls.crt", &own.cert.pem()),
            key: file("tls.key", &own.signing_key.serialize_pem()),
            rules: Some(file("rules.yaml", rules)),
            has_default_rules: true,
            rate_window: rate_window.subscribe(),
            relist_interval: Duration::from_millis(100),
            query_memory: "64MiB".parse().unwrap(),
            server: ApiServer::Url { url: server.url(), client: Box::default() },
        };
        let clock = Clock::system();
        let tasks = Tasks::new();
        let registry = Registry::new();
        let shared = kubernetes::Environment {
            clock: clock.clone(),
            rng: Rng::from_entropy(),
            tasks: tasks.clone(),
            service_account: None,
        };
        let environment = Environment {
            series: Arc::new(stored(clock.wall_ms())),
            engine: Engine::new(EngineOptions::default(), clock.clone(), CpuPool::inline()),
            kubernetes: Kubernetes::new(shared, &registry),
            clock,
            tasks,
        };
        let listener = TcpNet.listen("127.0.0.1:0").await.unwrap();
        let address = listener.address().unwrap();
        let certificate = own.cert.der().clone();
        metrics_api::start(config, listener, &environment, &registry).unwrap();
        let cluster = Self { server, authority: authority(), address, certificate, reviews, folder, rate_window };
        cluster.publish_authority();
        cluster.wait_for(&format!("{EXTERNAL}/namespaces/shop/queue_length")).await;
        cluster
    }

    fn publish_authority(&self) {
        let data = json!({
            "requestheader-client-ca-file": self.authority.pem(),
            "requestheader-allowed-names": r#"["front-proxy"]"#,
            "requestheader-username-headers": r#"["X-Remote-User"]"#,
            "requestheader-group-headers": r#"["X-Remote-Group"]"#,
            "requestheader-extra-headers-prefix": r#"["X-Remote-Extra-"]"#,
        });
        let metadata = json!({"namespace": "kube-system", "name": "extension-apiserver-authentication"});
        self.server.put("/api/v1/configmaps", json!({"metadata": metadata, "data": data}));
    }

    /// `None` if the connection is refused.
    async fn send(&self, identity: Option<&Identity>, headers: &str, path: &str) -> Option<(u16, Value)> {
        let mut roots = rustls::RootCertStore::empty();
        roots.add(self.certificate.clone()).unwrap();
        let builder = rustls::ClientConfig::builder_with_provider(rustls::crypto::aws_lc_rs::default_provider().into());
        let builder = builder.with_safe_default_protocol_versions().unwrap().with_root_certificates(roots);
        let config = match identity {
            Some((certificate, key)) => {
                let key = PrivateKeyDer::try_from(key.serialize_der()).unwrap();
                builder.with_client_auth_cert(vec![certificate.clone()], key).unwrap()
            }
            None => builder.with_no_client_auth(),
        };
        let connection = TcpNet.connect(&self.address).await.unwrap();
        let connector = tokio_rustls::TlsConnector::from(Arc::new(config));
        let mut stream = connector.connect("api".try_into().unwrap(), connection).await.ok()?;
        let request = format!("GET {path} HTTP/1.1\r\nHost: api\r\nConnection: close\r\n{headers}\r\n");
        stream.write_all(request.as_bytes()).await.ok()?;
        let mut response = String::new();
        stream.read_to_string(&mut response).await.ok()?;
        let (head, body) = response.split_once("\r\n\r\n")?;
        Some((head[9..12].parse().unwrap(), serde_json::from_str(body).unwrap()))
    }

    async fn get(&self, path: &str) -> Option<(u16, Value)> {
        self.send(Some(&identity(&self.authority, "front-proxy")), "X-Remote-User: hpa\r\n", path).await
    }

    async fn wait_for(&self, path: &str) {
        let clock = Clock::system();
        let waiting = async {
            while !matches!(self.get(path).await, Some((200, _))) {
                clock.sleep(Duration::from_millis(20)).await;
            }
        };
        clock.timeout(Duration::from_secs(60), waiting).await.unwrap();
    }

    /// The objects and values of an answer, or its status code.
    async fn values(&self, path: &str) -> String {
        let (code, answer) = self.get(path).await.unwrap();
        let Some(items) = answer["items"].as_array() else { return code.to_string() };
        let shown = |item: &Value| {
            format!(
                "{}={}",
                item["describedObject"]["name"].as_str().unwrap_or_default(),
                item["value"].as_str().unwrap()
            )
        };
        let mut shown: Vec<String> = items.iter().map(shown).collect();
        shown.sort();
        shown.join(" ")
    }
}

#[tokio::test]
async fn the_default_rules_serve_the_series_of_one_cluster_and_namespace() {
    let cluster = Cluster::start("").await;
    for (path, expected) in [
        ("shop/pods/*/orders_per_second?labelSelector=app%3Dweb", "web-1=2500m web-2=4"),
        ("shop/pods/%2A/orders?metricLabelSelector=kind%3Db", "web-1=500m"),
        ("shop/pods/*/orders?labelSelector=app%3Dnone", ""),
        ("shop/pods/web-1/orders?metricLabelSelector=cluster%3Dfar", "404"),
        ("shop/pods/web-1/orders?metricLabelSelector=namespace%3Dother", "404"),
        ("shop/pods/web-1/orders?metricLabelSelector=a%3D%22", "400"),
        ("shop/pods/web-1%22%7D/orders", "404"),
        ("shop/pods/web-1/only_far", "404"),
        ("shop/pods/web-1/http.active", "web-1=3"),
        ("shop/pods/web-1/cpu_usage", "web-1=500m"),
        ("shop/deployments.apps/web/queue_length", "web=37"),
        ("shop/metrics/orders", "shop=14500m"),
    ] {
        assert_eq!(cluster.values(&format!("{CUSTOM}/namespaces/{path}")).await, expected, "{path}");
    }
    assert_eq!(cluster.values(&format!("{CUSTOM}/pods/*/orders")).await, "404");
    assert_eq!(
        cluster.values(&format!("{EXTERNAL}/namespaces/shop/queue_length?labelSelector=queue%3Dnew")).await,
        "=7"
    );
    assert_eq!(cluster.values(&format!("{EXTERNAL}/namespaces/other/queue_length")).await, "");

    let earlier = "/apis/custom.metrics.k8s.io/v1beta1/namespaces/shop/pods/web-2/orders";
    assert_eq!(cluster.get(earlier).await.unwrap().1["items"][0]["metricName"], "orders");
    let listed = cluster.get(CUSTOM).await.unwrap().1.to_string();
    assert!(listed.contains("deployments.apps/queue_length") && !listed.contains("only_far"), "{listed}");
}

#[tokio::test]
async fn nodes_and_pods_with_both_values_have_a_usage() {
    let cluster = Cluster::start("").await;
    let pods = cluster.get(&format!("{RESOURCE}/pods")).await.unwrap().1;
    assert_eq!(pods["items"].as_array().unwrap().len(), 1, "{pods}");
    assert_eq!(pods["items"][0]["containers"], json!([{"name": "app", "usage": {"cpu": "250m", "memory": "4096"}}]));
    let node = cluster.get(&format!("{RESOURCE}/nodes/n1")).await.unwrap().1;
    assert_eq!((&node["usage"], &node["window"]), (&json!({"cpu": "1500m", "memory": "1000000000"}), &json!("2m0s")));
    assert_eq!(cluster.values(&format!("{RESOURCE}/namespaces/shop/pods/web-2")).await, "404");
}

#[tokio::test]
async fn the_default_rules_follow_a_new_rate_window() {
    let cluster = Cluster::start("").await;
    let window = async || cluster.get(&format!("{RESOURCE}/nodes/n1")).await.unwrap().1["window"].take();
    assert_eq!(window().await, "2m0s");
    cluster.rate_window.send_replace(Duration::from_secs(180));
    let clock = Clock::system();
    let waiting = async {
        while window().await != "3m0s" {
            clock.sleep(Duration::from_millis(20)).await;
        }
    };
    clock.timeout(Duration::from_secs(60), waiting).await.unwrap();
}

#[tokio::test]
async fn rules_of_the_file_take_precedence_and_are_read_again() {
    let rule = |name, query| {
        format!(
            "rules: [{{seriesQuery: orders_total, resources: {{template: <<.Resource>>}}, name: {{as: {name}}}, \
             metricsQuery: '{query}'}}]\n\
             externalRules: [{{seriesQuery: orders_total, resources: {{namespaced: false}}, metricsQuery: 'sum(rate(<<.Series>>[1m]))'}}]"
        )
    };
    let cluster = Cluster::start(&rule("orders", "count by (<<.GroupBy>>) (<<.Series>>{<<.LabelMatchers>>})")).await;
    assert_eq!(cluster.values(&format!("{CUSTOM}/namespaces/shop/pods/web-1/orders")).await, "web-1=2");
    // Even a query without any matchers sees no series of another cluster.
    assert_eq!(cluster.values(&format!("{EXTERNAL}/namespaces/any/orders_total")).await, "=114500m");

    std::fs::write(cluster.folder.path().join("rules.yaml"), rule("raw", "<<.Series>>{<<.LabelMatchers>>}")).unwrap();
    cluster.wait_for(&format!("{CUSTOM}/namespaces/shop/pods/web-2/raw")).await;
    let (code, status) = cluster.get(&format!("{CUSTOM}/namespaces/shop/pods/web-1/raw")).await.unwrap();
    assert!(code == 500 && status["message"].as_str().unwrap().contains("several values"), "{status}");
}

#[tokio::test]
async fn a_custom_metric_never_has_the_series_of_another_namespace() {
    let rules = "rules: [{seriesQuery: orders_total, resources: {template: <<.Resource>>, namespaced: false}, \
                 metricsQuery: 'count by (<<.GroupBy>>) (<<.Series>>{<<.LabelMatchers>>})'}]";
    let cluster = Cluster::start(rules).await;
    assert_eq!(cluster.values(&format!("{CUSTOM}/namespaces/shop/pods/web-1/orders_total")).await, "web-1=2");
}

#[tokio::test]
async fn only_the_api_server_is_believed_and_it_decides_what_a_user_may_read() {
    let mut cluster = Cluster::start("").await;
    let path = format!("{CUSTOM}/namespaces/shop/pods/web-1/orders");
    let proxy = identity(&cluster.authority, "front-proxy");
    let other_name = identity(&cluster.authority, "other");
    let administrator = "X-Remote-User: admin\r\nX-Remote-Group: system:masters\r\n";
    let guest =
        "X-Remote-User: guest\r\nX-Remote-Group: a\r\nX-Remote-Group: b\r\nX-Remote-Extra-Acme.com%2fTeam: x\r\n";
    for (identity, headers, expected) in [
        (Some(&proxy), administrator, Some(200)),
        (None, administrator, Some(401)),
        (Some(&other_name), administrator, Some(401)),
        (Some(&identity(&authority(), "front-proxy")), administrator, None),
        (Some(&proxy), "", Some(401)),
        (Some(&proxy), guest, Some(403)),
    ] {
        assert_eq!(cluster.send(identity, headers, &path).await.map(|(code, _)| code), expected, "{headers}");
    }
    let attributes = json!({
        "verb": "get", "group": "custom.metrics.k8s.io", "version": "v1beta2", "namespace": "shop",
        "resource": "pods", "name": "web-1", "subresource": "orders",
    });
    let review = json!({
        "user": "guest", "uid": "", "groups": ["a", "b", "system:authenticated"],
        "extra": {"acme.com/team": ["x"]}, "resourceAttributes": attributes,
    });
    assert_eq!(cluster.reviews.lock().last(), Some(&review));

    cluster.authority = authority();
    cluster.publish_authority();
    cluster.wait_for(&path).await;
    assert_eq!(cluster.send(Some(&proxy), administrator, &path).await, None);

    cluster.server.refuse(REVIEWS, Some(Refusal::new(500, "away")));
    assert_eq!(cluster.values(&format!("{CUSTOM}/namespaces/shop/pods/web-2/orders")).await, "503");
}
