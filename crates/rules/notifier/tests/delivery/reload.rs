//! Changes of settings and targets.

use std::time::Duration;

use http_client::{Authentication, HttpClientConfig, Source, TlsConfig};
use model::{Labels, NameScheme, TenantId};
use notifier::{AlertmanagerSet, Alertmanagers, Notifier, Notifiers, Settings};
use relabel::{Action, Rule, RuleConfig};
use stdx::{Clock, Tasks};
use telemetry::Registry;

use crate::simulated::{Answers, Simulation};
use crate::{alerts, connect, set, targets, until};

fn with_token(token: &str) -> AlertmanagerSet {
    let credentials = Some(Source::Text(token.to_owned()));
    let authentication = Authentication::Credentials { scheme: "Bearer".to_owned(), credentials };
    AlertmanagerSet { client: HttpClientConfig { authentication, ..HttpClientConfig::default() }, ..set("config-0") }
}

fn url(host: &str) -> String {
    format!("http://{host}/api/v2/alerts")
}

#[tokio::test(start_paused = true)]
async fn queues_survive_new_client_settings() {
    let simulation = Simulation::new();
    let Simulation { notifier, alertmanagers, .. } = &simulation;
    alertmanagers.set("a", Answers::After(Duration::from_secs(1), 200));
    notifier.apply(Settings::default(), vec![with_token("old")]).unwrap();
    notifier.set_targets("config-0", targets(&["a"]));
    notifier.send(alerts([0]));
    until("the first request", async || alertmanagers.sizes("a").len() == 1).await;
    notifier.send(alerts(1..4));
    notifier.apply(Settings::default(), vec![with_token("new"), set("config-1")]).unwrap();
    until("delivery", async || simulation.metric("sent_total", "a") == Some(4.0)).await;
    let received = alertmanagers.received("a").into_iter();
    let received: Vec<_> = received.map(|request| (request.authorization.unwrap(), request.names.len())).collect();
    assert_eq!(received, [("Bearer old".to_owned(), 1), ("Bearer new".to_owned(), 3)]);
}

#[tokio::test(start_paused = true)]
async fn removed_alertmanagers_get_what_was_queued() {
    let simulation = Simulation::new();
    let Simulation { notifier, alertmanagers, .. } = &simulation;
    alertmanagers.set("a", Answers::After(Duration::from_secs(1), 200));
    connect(notifier, &["a", "b"]);
    assert_eq!(simulation.total("alertmanagers_discovered"), 2.0);
    notifier.send(alerts(0..300));
    notifier.set_targets("config-0", targets(&["b"]));
    notifier.send(alerts([300]));
    assert_eq!(notifier.alertmanagers().active, [url("b")]);
    assert_eq!(simulation.total("alertmanagers_discovered"), 1.0);
    until("the end of the queue", async || simulation.metric("sent_total", "a").is_none()).await;
    assert_eq!(alertmanagers.sizes("a"), [256, 44]);
    for name in ["errors_total", "dropped_total", "queue_length", "latency_seconds_count"] {
        assert_eq!(simulation.metric(name, "a"), None, "{name}");
    }
    notifier.set_targets("config-0", targets(&["a"]));
    notifier.send(alerts([301]));
    until("a new queue", async || simulation.metric("sent_total", "a") == Some(1.0)).await;
}

#[tokio::test(start_paused = true)]
async fn queues_survive_a_new_position_of_their_set() {
    let simulation = Simulation::new();
    let Simulation { notifier, alertmanagers, .. } = &simulation;
    alertmanagers.set("b", Answers::After(Duration::from_secs(1), 200));
    notifier.apply(Settings::default(), vec![set("config-0"), set("config-1")]).unwrap();
    notifier.set_targets("config-0", targets(&["a"]));
    notifier.set_targets("config-1", targets(&["b"]));
    notifier.send(alerts([0]));
    until("the first request", async || alertmanagers.sizes("b").len() == 1).await;
    notifier.send(alerts([1]));
    // The first entry was removed from the configuration. Discovery reports the targets of the other one later.
    notifier.apply(Settings::default(), vec![set("config-0")]).unwrap();
    assert_eq!(notifier.alertmanagers().active, [url("a")]);
    notifier.set_targets("config-0", targets(&["b"]));
    notifier.send(alerts([2]));
    until("delivery", async || simulation.metric("sent_total", "b") == Some(3.0)).await;
    assert_eq!(alertmanagers.sizes("b"), [1, 2], "one queue, in order");
}

#[tokio::test(start_paused = true)]
async fn each_set_relabels_its_alerts() {
    let simulation = Simulation::new();
    let Simulation { notifier, alertmanagers, .. } = &simulation;
    let rule = |source: &str, action, regex: &str, replacement: &str| {
        let config = RuleConfig {
            source_labels: Some(vec![source.to_owned()]),
            action: Some(action),
            regex: Some(regex.to_owned()),
            target_label: "alertname".to_owned(),
            replacement: replacement.to_owned(),
            ..RuleConfig::default()
        };
        vec![Rule::new(config, NameScheme::Utf8).unwrap()]
    };
    let settings = Settings {
        external_labels: Labels::from_pairs([("cluster", "eu"), ("alertname", "unused")]),
        alert_relabel: rule("cluster", Action::Replace, "(eu)", "in-$1"),
        ..Settings::default()
    };
    let renamed =
        AlertmanagerSet { alert_relabel: rule("alertname", Action::Replace, "in-(.*)", "$1-only"), ..set("config-0") };
    let nothing = AlertmanagerSet { alert_relabel: rule("alertname", Action::Keep, "other", ""), ..set("config-1") };
    notifier.apply(settings, vec![renamed, nothing, set("config-2")]).unwrap();
    for (name, address) in
        [("config-0", "renamed"), ("config-1", "nothing"), ("config-2", "all"), ("config-3", "unknown")]
    {
        notifier.set_targets(name, targets(&[address]));
    }
    notifier.send(alerts([0]));
    notifier.drain(Duration::from_secs(1)).await;
    let names = |host| alertmanagers.received(host).into_iter().flat_map(|received| received.names).collect::<Vec<_>>();
    assert_eq!((names("renamed"), names("all")), (vec!["eu-only".to_owned()], vec!["in-eu".to_owned()]));
    assert_eq!(alertmanagers.sizes("nothing"), [0; 0]);
    let active = ["renamed", "nothing", "all"].map(url).to_vec();
    assert_eq!(notifier.alertmanagers(), Alertmanagers { active, dropped: Vec::new() });
}

#[tokio::test(start_paused = true)]
async fn relabelling_does_not_remove_the_label_of_a_tenant() {
    let Simulation { notifier, alertmanagers, .. } = Simulation::new();
    let drop = RuleConfig { action: Some(Action::LabelDrop), regex: Some("__.*".to_owned()), ..RuleConfig::default() };
    let settings = Settings { alert_relabel: vec![Rule::new(drop, NameScheme::Utf8).unwrap()], ..Settings::default() };
    notifier.apply(settings, vec![set("config-0")]).unwrap();
    notifier.set_targets("config-0", targets(&["shared"]));
    let notifiers = Notifiers::new(notifier, TenantId::default());
    let of_team = notifiers.of(&TenantId::new("team").unwrap());
    of_team.send(alerts([0]));
    of_team.drain(Duration::from_secs(1)).await;
    assert_eq!(alertmanagers.received("shared")[0].tenant.as_deref(), Some("team"));
}

#[tokio::test]
async fn invalid_settings_change_nothing() {
    let notifier = Notifier::new(Clock::system(), &Registry::new(), &Tasks::new());
    connect(&notifier, &["127.0.0.1:1"]);
    let tls = TlsConfig { ca: Some(Source::Text("no certificate".to_owned())), ..TlsConfig::default() };
    let invalid =
        AlertmanagerSet { client: HttpClientConfig { tls, ..HttpClientConfig::default() }, ..set("config-1") };
    let error = notifier.apply(Settings::default(), vec![invalid]).unwrap_err().to_string();
    assert!(error.starts_with("alertmanagers of config-1: tls settings: "), "{error}");
    assert_eq!(notifier.alertmanagers().active, [url("127.0.0.1:1")]);
}
