//! Watches of an API server on the loopback interface.

#![expect(clippy::unwrap_used, reason = "a test stops where something fails")]

use std::collections::BTreeSet;
use std::time::Duration;

use fake_kubernetes::{FakeKubernetes, Refusal};
use kubernetes::{ApiServer, Changes, Environment, Kind, Kubernetes, Metadata, Selectors, Watch};
use serde::Deserialize;
use serde_json::{Value, json};
use stdx::{Clock, Rng, Tasks};
use telemetry::Registry;

const WIDGETS: &str = "/apis/example.org/v1/widgets";

/// A custom resource.
#[derive(Debug, Deserialize)]
struct Widget {
    metadata: Metadata,
    size: u32,
}

impl Kind for Widget {
    const GROUP: &'static str = "example.org";
    const VERSION: &'static str = "v1";
    const PLURAL: &'static str = "widgets";
    const IS_NAMESPACED: bool = true;

    fn metadata(&self) -> &Metadata {
        &self.metadata
    }
}

fn widget(namespace: &str, name: &str, size: impl Into<Value>) -> Value {
    json!({"metadata": {"namespace": namespace, "name": name, "labels": {"name": name}}, "size": size.into()})
}

/// A process that watches a server.
struct Process {
    kubernetes: Kubernetes,
    server: FakeKubernetes,
    registry: Registry,
}

impl Process {
    async fn start() -> Self {
        let registry = Registry::new();
        Self {
            kubernetes: Kubernetes::new(environment(), &registry),
            server: FakeKubernetes::start().await.unwrap(),
            registry,
        }
    }

    fn watch(&self, namespace: Option<&str>, selectors: &Selectors) -> Watch<Widget> {
        self.kubernetes.watch(&address(&self.server), namespace, selectors).unwrap()
    }

    fn watch_all(&self) -> Watch<Widget> {
        self.watch(None, &Selectors::default())
    }

    fn lists(&self) -> usize {
        self.server.requests("limit=").len()
    }
}

fn environment() -> Environment {
    Environment { clock: Clock::system(), rng: Rng::from_seed(1), tasks: Tasks::new(), service_account: None }
}

fn address(server: &FakeKubernetes) -> ApiServer {
    ApiServer::Url { url: server.url(), client: Box::default() }
}

/// Waits until a watch is in a state.
async fn until(watch: &Watch<Widget>, is_wanted: impl Fn(&Watch<Widget>) -> bool) -> Changes {
    let mut all = Changes::default();
    let waiting = async {
        while !is_wanted(watch) {
            watch.changed().await;
            let changes = watch.take_changes();
            all.keys.extend(changes.keys);
            all.created += changes.created;
            all.changed += changes.changed;
            all.deleted += changes.deleted;
        }
    };
    let in_time = Clock::system().timeout(Duration::from_secs(60), waiting).await;
    assert!(in_time.is_some(), "{watch:?}: {:?}", sizes(watch));
    all
}

fn sizes(watch: &Watch<Widget>) -> Vec<(String, u32)> {
    watch.objects().iter().map(|object| (object.metadata.key().to_string(), object.size)).collect()
}

fn keys(names: &[&str]) -> BTreeSet<String> {
    names.iter().map(|name| (*name).to_owned()).collect()
}

#[tokio::test]
async fn objects_are_listed_in_pages_and_followed() {
    let process = Process::start().await;
    for number in 0..1_200 {
        process.server.put(WIDGETS, widget("a", &format!("w{number:04}"), number));
    }
    let watch = process.watch_all();
    assert!(!watch.status().is_complete);
    let changes = until(&watch, |watch| watch.status().is_complete).await;
    assert_eq!((changes.created, changes.changed, watch.objects().len()), (1_200, 0, 1_200));
    assert_eq!(process.lists(), 3);
    process.server.put(WIDGETS, widget("a", "w0007", 70));
    process.server.put(WIDGETS, widget("b", "new", 1));
    process.server.delete(WIDGETS, "a", "w0008");
    let changes = until(&watch, |watch| watch.get("a/w0008").is_none()).await;
    assert_eq!(
        changes.keys.iter().map(ToString::to_string).collect::<BTreeSet<_>>(),
        keys(&["a/w0007", "a/w0008", "b/new"])
    );
    assert_eq!((changes.created, changes.changed, changes.deleted), (1, 1, 1));
    assert_eq!(watch.get("a/w0007").unwrap().size, 70);
}

#[tokio::test]
async fn users_of_the_same_objects_share_a_watch() {
    let process = Process::start().await;
    process.server.put(WIDGETS, widget("a", "one", 1));
    let first = process.watch_all();
    let second = process.watch_all();
    let other = process.watch(Some("a"), &Selectors { label: "name in (one, two)".into(), field: String::new() });
    until(&first, |watch| watch.status().is_complete).await;
    until(&other, |watch| watch.status().is_complete).await;
    assert_eq!(second.take_changes().created, 1);
    assert_eq!(process.lists(), 2);
    let selected = process.server.requests("/namespaces/a/widgets?labelSelector=name%20in%20(one,%20two)&");
    assert!(selected[0].contains("limit="));
    drop(first);
    process.server.put(WIDGETS, widget("a", "three", 3));
    until(&second, |watch| watch.objects().len() == 2).await;
    process.server.put(WIDGETS, widget("a", "two", 2));
    until(&other, |watch| watch.objects().len() == 2).await;
    drop(second);
    let again = process.watch_all();
    until(&again, |watch| watch.status().is_complete).await;
    assert_eq!(process.lists(), 3, "the shared watch had ended");
}

#[tokio::test]
async fn a_watch_survives_a_restart_and_a_lost_history() {
    let process = Process::start().await;
    process.server.put(WIDGETS, widget("a", "one", 1));
    process.server.put(WIDGETS, widget("a", "two", 2));
    let watch = process.watch_all();
    until(&watch, |watch| watch.status().is_complete).await;
    process.server.stop().await;
    until(&watch, |watch| watch.status().failure.is_some()).await;
    assert_eq!(watch.objects().len(), 2, "the last known objects stay");
    process.server.put(WIDGETS, widget("a", "one", 10));
    process.server.restart().await.unwrap();
    until(&watch, |watch| watch.get("a/one").unwrap().size == 10).await;
    assert_eq!((process.lists(), watch.status().failure), (1, None), "the watch continued where it was");

    process.server.delete(WIDGETS, "a", "two");
    process.server.forget();
    process.server.put(WIDGETS, widget("a", "one", 11));
    let changes = until(&watch, |watch| watch.get("a/two").is_none()).await;
    assert!(process.lists() <= 2 && changes.deleted == 1);
    until(&watch, |watch| watch.get("a/one").unwrap().size == 11).await;
}

#[tokio::test]
async fn refusals_are_reported_with_the_servers_words() {
    let process = Process::start().await;
    process.server.refuse(WIDGETS, Some(Refusal::new(403, "widgets is forbidden: User \"me\" cannot list them")));
    let watch = process.watch_all();
    until(&watch, |watch| watch.status().is_settled()).await;
    let failure = watch.status().failure.unwrap();
    assert!(failure.is_refusal() && !watch.status().is_complete);
    assert_eq!(failure.message, "widgets is forbidden: User \"me\" cannot list them");
    let busy = Refusal { retry_after: Some(1), ..Refusal::new(429, "too many requests") };
    process.server.refuse(WIDGETS, Some(busy));
    until(&watch, |watch| !watch.status().is_settled()).await;
    let before = process.lists();
    process.server.refuse(WIDGETS, None);
    let start = Clock::system().now();
    until(&watch, |watch| watch.status().is_complete).await;
    assert!(process.lists() == before + 1 && start.elapsed() > Duration::from_millis(900), "the client waited");
    let metrics = process.registry.encode().unwrap();
    assert!(metrics.contains(&format!("ringwood_sd_kubernetes_failures_total {before}\n")), "{metrics}");
}

#[tokio::test]
async fn a_failed_watch_is_followed_by_a_list_unless_the_server_is_busy() {
    for (status, lists_again) in [(403, true), (500, true), (429, false)] {
        let process = Process::start().await;
        process.server.refuse_watches(Some(Refusal::new(status, "no watch")));
        let watch = process.watch_all();
        until(&watch, |watch| watch.status().is_complete && watch.status().failure.is_some()).await;
        process.server.put(WIDGETS, widget("a", "new", 1));
        if !lists_again {
            process.server.refuse_watches(None);
        }
        until(&watch, |watch| watch.get("a/new").is_some()).await;
        assert_eq!(process.lists() > 1, lists_again, "status {status}");
    }
}

#[tokio::test]
async fn an_object_that_cannot_be_decoded_is_skipped_alone() {
    let process = Process::start().await;
    process.server.put(WIDGETS, widget("a", "bad", "large"));
    process.server.put(WIDGETS, widget("a", "good", 1));
    let watch = process.watch_all();
    until(&watch, |watch| watch.status().is_complete).await;
    assert_eq!(sizes(&watch), [("a/good".to_owned(), 1)]);
    process.server.put(WIDGETS, widget("a", "good", "small"));
    process.server.put(WIDGETS, widget("a", "bad", 2));
    until(&watch, |watch| watch.objects().len() == 2).await;
    assert_eq!(sizes(&watch), [("a/bad".to_owned(), 2), ("a/good".to_owned(), 1)]);
}

#[tokio::test]
async fn random_faults_lose_no_change() {
    let process = Process::start().await;
    let watch = process.watch_all();
    let selected = process.watch(Some("a"), &small());
    let rng = Rng::from_seed(7);
    let clock = Clock::system();
    for round in 0..400 {
        let namespace = ["a", "b"][rng.below(2) as usize];
        let name = format!("w{}", rng.below(20));
        match rng.below(100) {
            0 => process.server.forget(),
            1 => {
                process.server.stop().await;
                process.server.restart().await.unwrap();
            }
            2..30 => process.server.delete(WIDGETS, namespace, &name),
            _ => {
                let mut object = widget(namespace, &name, round);
                object["metadata"]["labels"]["small"] = (rng.below(2) == 0).to_string().into();
                process.server.put(WIDGETS, object);
            }
        }
        clock.sleep(rng.duration(Duration::ZERO, Duration::from_millis(10))).await;
    }
    let all = process.watch(Some("a"), &Selectors::default());
    let some = process.watch(Some("b"), &Selectors::default());
    until(&all, |watch| watch.status().is_complete).await;
    until(&some, |watch| watch.status().is_complete).await;
    let expected = [sizes(&all), sizes(&some)].concat();
    until(&watch, |watch| sizes(watch) == expected).await;
    let is_small = |object: &Widget| object.metadata.labels["small"] == "true";
    let expected: Vec<_> = all.objects().iter().filter(|object| is_small(object)).map(|object| object.size).collect();
    until(&selected, |watch| sizes(watch).iter().map(|(_, size)| *size).collect::<Vec<_>>() == expected).await;
}

fn small() -> Selectors {
    Selectors { label: "small=true".into(), field: String::new() }
}
