//! Objects, compared with prometheus-operator's output and loaded into a real Alertmanager.
#![expect(clippy::unwrap_used, reason = "a test stops where something fails")]

use std::fs::{self, File};
use std::process::{Child, Command};
use std::time::Duration;

use alertmanager_config::{Base, Loader, Part, Parts, References, Settings, Source, SourceKind};
use http_client::{HttpClient, HttpClientConfig, Method, Request};
use kubernetes::ObjectKey;
use serde_json::{Value, json};
use stdx::Clock;
use tempfile::TempDir;
use yaml::{Content, Node};

const TIMEOUT: Duration = Duration::from_secs(60);

fn parse(text: &str) -> Value {
    to_json(&yaml::parse(text).unwrap().unwrap())
}

fn to_json(node: &Node) -> Value {
    match &node.content {
        Content::Scalar { text, is_plain: true } => serde_json::from_str(text).unwrap_or_else(|_| Value::from(&**text)),
        Content::Scalar { text, .. } => Value::from(&**text),
        Content::Sequence(_) => node.items().map(to_json).collect(),
        Content::Mapping(_) => node.entries().map(|(key, value)| (key.text().unwrap(), to_json(value))).collect(),
    }
}

fn base(text: &str) -> Base {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("alertmanager.yaml"), text).unwrap();
    Base::read(folder.path()).unwrap()
}

fn settings(text: &str) -> Settings {
    serde_json::from_value(parse(text)).unwrap()
}

/// The Secret `shop/keys`.
fn secret(texts: Value) -> References {
    let source = Source::new(SourceKind::Secret, "shop", "keys").unwrap();
    References([(source, serde_json::from_value(texts).unwrap())].into())
}

fn all_kinds_of_receivers() -> (Base, Parts) {
    let input = parse(include_str!("objects.yaml"));
    let references = secret(input["secret"]["stringData"].clone());
    let translate = |object: &Value| {
        let field = |name: &str| object["metadata"][name].as_str().unwrap();
        let key = ObjectKey::new(field("namespace"), field("name"));
        let part = Part::new(&key, &object["spec"], &Settings::default(), &references).unwrap();
        (key, part)
    };
    (base(input["base"].as_str().unwrap()), input["objects"].as_array().unwrap().iter().map(translate).collect())
}

#[test]
fn objects_are_confined_and_come_before_the_base() {
    let (base, parts) = all_kinds_of_receivers();
    let config = parse(&base.text(&Vec::from_iter(parts.values())));
    for (path, expected) in [
        ("/route/routes/0/matchers", r#"['pod=~"web-\\d+\""', namespace="shop", cluster="", __tenant_id__=""]"#),
        ("/route/routes/0/routes/1", "active_time_intervals: [shop/all/night]"),
        ("/route/routes/2/receiver", "base"),
        ("/inhibit_rules/0/source_matchers/1", r#"namespace="bank""#),
        ("/inhibit_rules/0/target_matchers/1", r#"namespace="bank""#),
        ("/inhibit_rules/0/equal", "[alertname, cluster, __tenant_id__]"),
        ("/mute_time_intervals/0/time_intervals/0/days_of_month", "['1:-1']"),
        ("/receivers/1/webhook_configs/0/url", "https://example.org/secret"),
        ("/receivers/1/webhook_configs/0/http_config/basic_auth", "{username: robin, password: sesame}"),
    ] {
        assert_eq!(config.pointer(path), Some(&parse(expected)), "{path}");
    }
}

/// The paths and values of a configuration.
fn lines(path: &str, value: &Value) -> Vec<String> {
    match value {
        Value::Array(items) => {
            items.iter().enumerate().flat_map(|(at, it)| lines(&format!("{path}/{at}"), it)).collect()
        }
        Value::Object(fields) => fields.iter().flat_map(|(name, it)| lines(&format!("{path}/{name}"), it)).collect(),
        _ => vec![format!("{path} {value}")],
    }
}

#[test]
#[ignore = "needs prometheus-operator, which takes minutes to compile: make fuzz-monitors"]
fn the_recorded_output_is_that_of_the_operator() {
    let Some(program) = testkit::tool("operator-config") else {
        return testkit::skip("a comparison with prometheus-operator", "`make tools` builds operator-config");
    };
    let run = Command::new(program).args(["alertmanager", "tests/objects.yaml"]).output().unwrap();
    assert!(run.status.success(), "{run:?}");
    testkit::check_generated(
        "crates/rules/alertmanager_config/tests/operator.yaml",
        str::from_utf8(&run.stdout).unwrap(),
    );
}

#[test]
fn objects_are_translated_as_by_the_operator() {
    let (base, parts) = all_kinds_of_receivers();
    let mut ours = lines("", &parse(&base.text(&Vec::from_iter(parts.values()))));
    ours.retain(|line| !line.contains("cluster") && !line.contains("__tenant_id__"));
    let theirs = lines("", &parse(include_str!("operator.yaml")));
    let added = ours.iter().filter(|line| !theirs.contains(line)).map(|line| format!("+{line}"));
    let missing = theirs.iter().filter(|line| !ours.contains(line)).map(|line| format!("-{line}"));
    let mut differences: Vec<_> = added.chain(missing).collect();
    differences.sort();
    // The operator loses two fields of the object, and writes two defaults.
    let expected = [
        "+/receivers/1/pushover_configs/0/sound \"sound\"",
        "+/receivers/1/sns_configs/0/sigv4/use_fips_sts_endpoint true",
        "-/receivers/1/rocketchat_configs/0/actions/0/is_webview false",
        "-/receivers/1/rocketchat_configs/0/actions/0/msg_in_chat_window false",
    ];
    assert_eq!(differences, expected);
}

#[test]
fn mistakes_are_named() {
    let references = secret(json!({"url": "a"}));
    for (namespace, fields, expected) in [
        ("shop", "webhookConfigs: [{uri: a}]", "spec.receivers[0].webhookConfigs[0].uri: unknown field"),
        ("shop", "webhookConfigs: [null]", "must be an object"),
        ("shop", "webhookConfigs: [{urlSecret: {name: keys, key: b}}]", "has no text with the key \"b\""),
        ("bank", "webhookConfigs: [{urlSecret: {name: keys, key: url}}]", "Secret bank/keys does not exist"),
        ("bank", "webhookConfigs: [{urlSecret: {name: ../../shop/secrets/keys, key: url}}]", "a valid name"),
        ("shop", "telegramConfigs: [{botTokenFile: alertmanager.yaml}]", "may read its files"),
    ] {
        let spec = parse(&format!("receivers: [{{name: a, {fields}}}]"));
        let part = Part::new(&ObjectKey::new(namespace, "a"), &spec, &settings("namespace: ops"), &references);
        let message = part.err().unwrap().to_string();
        assert!(message.contains(expected), "{message}");
    }
}

#[test]
fn the_base_keeps_its_merges_and_the_spelling_of_its_values() {
    let text = base("global: &a {b: no, c: 'no', d: 007}\nroute:\n  <<: *a\n  d: x, y\n  routes:").text(&[]);
    assert!(text.contains(r#""global": {"b": no, "c": "no", "d": 007}"#), "{text}");
    assert!(text.contains(r#""route": {"b": no, "c": "no", "d": "x, y", "routes": []}"#), "{text}");
}

/// A process that ends with the test.
struct Running(Child);

impl Drop for Running {
    fn drop(&mut self) {
        self.0.kill().unwrap();
        self.0.wait().unwrap();
    }
}

struct Alertmanager {
    process: Option<Running>,
    folder: TempDir,
    url: String,
    base: Base,
    loader: Loader,
}

impl Alertmanager {
    async fn start() -> Option<Self> {
        let Some(program) = testkit::tool("alertmanager") else {
            testkit::skip("AlertmanagerConfig objects", "there is no alertmanager: `make real-parts` builds it");
            return None;
        };
        let folder = tempfile::tempdir().unwrap();
        let config = folder.path().join("config");
        fs::create_dir(&config).unwrap();
        let base = base("{route: {receiver: base}, receivers: [{name: base}]}");
        base.write(&[], &config).unwrap();
        let log = folder.path().join("log");
        let flags =
            ["--config.file=config/alertmanager.yaml", "--web.listen-address=127.0.0.1:0", "--cluster.listen-address="];
        let process =
            Command::new(program).args(flags).current_dir(&folder).stderr(File::create(&log).unwrap()).spawn();
        let process = Some(Running(process.unwrap()));
        let clock = Clock::system();
        let listening = async {
            loop {
                let text = fs::read_to_string(&log).unwrap();
                if let Some((_, rest)) = text.split_once("\"Listening on\" address=") {
                    return format!("http://{}", rest.split_whitespace().next().unwrap());
                }
                clock.sleep(Duration::from_millis(20)).await;
            }
        };
        let url = clock.timeout(TIMEOUT, listening).await.unwrap();
        let loader = Loader::new(format!("{url}/-/reload").parse().unwrap(), config, base.clone(), clock).unwrap();
        Some(Self { process, folder, url, base, loader })
    }

    /// The receivers of an alert with these labels.
    async fn receivers(&self, labels: &str) -> String {
        let labels = parse(labels);
        let client = HttpClient::new(HttpClientConfig::default(), Clock::system()).unwrap();
        let get = || Request::get(format!("{}/api/v2/alerts", self.url).parse().unwrap(), TIMEOUT);
        let mut post = Request { method: Method::POST, body: json!([{"labels": labels}]).to_string().into(), ..get() };
        post.headers.insert("content-type", "application/json".parse().unwrap());
        assert_eq!(client.send(post).await.unwrap().status, 200);
        let body = client.send(get()).await.unwrap().decoded(1 << 20).unwrap();
        let alerts: Vec<Value> = serde_json::from_slice(&body).unwrap();
        let alert = alerts.iter().find(|alert| alert["labels"] == labels).unwrap();
        let names = alert["receivers"].as_array().unwrap().iter().map(|it| it["name"].as_str().unwrap());
        names.collect::<Vec<_>>().join(" ")
    }
}

const VALID: &str = "{route: {receiver: r}, receivers: [{name: r}]}";

fn parts(objects: &[(&str, &str, &str)], settings: &Settings, references: &References) -> Parts {
    let mut parts = Parts::new();
    for (namespace, name, spec) in objects {
        let key = ObjectKey::new(namespace, name);
        let part = Part::new(&key, &parse(spec), settings, references).unwrap();
        parts.insert(key, part);
    }
    parts
}

#[tokio::test]
async fn an_object_gets_the_alerts_of_its_namespace_cluster_and_tenant() {
    let Some(mut server) = Alertmanager::start().await else { return };
    let settings = settings(
        "{namespace: ops, strategy: OnNamespaceExceptForAlertmanagerNamespace, cluster: home, clusters: {ops: home|east},
          namespaceTenants: [{namespaces: team-.*, tenant: '{namespace}'}]}",
    );
    let objects = ["ops", "shop", "team-a"].map(|namespace| (namespace, "a", VALID));
    server.loader.load(&server.base, &parts(&objects, &settings, &References::default())).await.unwrap();
    for (labels, expected) in [
        ("{namespace: shop, cluster: home}", "ops/a/r shop/a/r"),
        ("{namespace: shop, cluster: east}", "ops/a/r"),
        ("{namespace: shop, cluster: west}", "base"),
        ("{namespace: shop, cluster: home, __tenant_id__: team-a}", "base"),
        ("{namespace: team-a, cluster: home, __tenant_id__: team-a}", "team-a/a/r"),
        ("{namespace: team-a, cluster: home}", "ops/a/r"),
    ] {
        assert_eq!(server.receivers(labels).await, expected, "{labels}");
    }
}

#[tokio::test]
async fn what_alertmanager_refuses_is_left_out_alone() {
    let Some(mut server) = Alertmanager::start().await else { return };
    let references = secret(json!({"url": "://sesame\n"}));
    let bad_url = "{route: {receiver: r}, receivers: [{name: r, slackConfigs: [{apiURL: {name: keys, key: url}}]}]}";
    let bad_time = "{route: {receiver: r, groupWait: soon}, receivers: [{name: r}]}";
    let with =
        |a, b| parts(&[("shop", "a", a), ("shop", "b", b), ("shop", "c", VALID)], &Settings::default(), &references);

    let refusals = server.loader.load(&server.base, &with(bad_url, VALID)).await.unwrap();
    assert_eq!(server.receivers("namespace: shop").await, "shop/b/r shop/c/r");
    let message = references.redact("shop", &refusals.parts["shop/a"]);
    assert!(message.contains("<secret>") && !message.contains("sesame"), "{message}");

    let refusals = server.loader.load(&base("route: {receiver: nobody}"), &with(VALID, bad_time)).await.unwrap();
    assert!(refusals.base.unwrap().contains("nobody"));
    assert_eq!(server.receivers("namespace: shop").await, "shop/a/r shop/c/r");

    // An Alertmanager that has ended finds a file with which it can start.
    drop(server.process.take());
    server.loader.load(&server.base, &with(VALID, bad_time)).await.unwrap_err();
    let text = fs::read_to_string(server.folder.path().join("config/alertmanager.yaml")).unwrap();
    assert!(text.contains("shop/a/r") && !text.contains("soon"), "{text}");
}

#[tokio::test]
async fn valid_objects_are_loaded_together_beside_one_with_an_unknown_receiver() {
    let Some(mut server) = Alertmanager::start().await else { return };
    let mut objects = ["a", "b", "c", "d", "e", "f"].map(|name| ("shop", name, VALID));
    objects[0].2 = "{route: {receiver: typo}, receivers: [{name: r}]}";
    let parts = parts(&objects, &Settings::default(), &References::default());
    let refusals = server.loader.load(&server.base, &parts).await.unwrap();
    assert!(refusals.parts["shop/a"].contains("typo"), "{refusals:?}");
    let log = fs::read_to_string(server.folder.path().join("log")).unwrap();
    // The valid objects, and the same after the invalid one was tried.
    assert_eq!(log.matches("Completed loading of configuration file").count(), 2, "{log}");
}

#[tokio::test]
async fn an_object_can_replace_the_file() {
    let Some(mut server) = Alertmanager::start().await else { return };
    let root = "{name: main, templates: [{secret: {name: keys, key: text}}],
                 global: {resolveTimeout: 1m, smtp: {from: a@localhost, smartHost: {host: localhost, port: '25'}}}}";
    let root = serde_json::from_value(parse(root)).unwrap();
    // The unused receiver is valid only with the global settings.
    let spec =
        parse("{route: {receiver: r}, receivers: [{name: r}, {name: unused, emailConfigs: [{to: b@localhost}]}]}");
    for (template, expected) in [("{{ unclosed", "base"), ("{{ define \"a\" }}{{ end }}", "shop/main/r")] {
        let base = Base::of_object(&root, &spec, &settings("namespace: shop"), &secret(json!({"text": template})));
        server.loader.load(&base.unwrap(), &Parts::new()).await.unwrap();
        assert_eq!(server.receivers("{namespace: bank, cluster: east}").await, expected);
    }
}

#[tokio::test]
async fn alertmanager_accepts_all_kinds_of_receivers() {
    let Some(mut server) = Alertmanager::start().await else { return };
    let (base, parts) = all_kinds_of_receivers();
    let refusals = server.loader.load(&base, &parts).await.unwrap();
    assert!(refusals.base.is_none() && refusals.parts.is_empty(), "{refusals:?}");
}
