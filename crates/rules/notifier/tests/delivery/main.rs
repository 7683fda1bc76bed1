//! Delivery of alerts: over a simulated transport, to an HTTP server of the test, and to a real Alertmanager.

#![expect(clippy::unwrap_used, reason = "a test stops where something fails")]

mod alertmanager;
mod kept;
mod queues;
mod reload;
mod requests;
mod simulated;

use std::time::Duration;

use http_client::HttpClientConfig;
use model::Labels;
use notifier::{Alert, AlertmanagerSet, Notifier, Precedence, Settings};
use stdx::Clock;

fn alert(name: &str) -> Alert {
    Alert {
        labels: Labels::from_pairs([("alertname", name)]),
        annotations: Labels::from_pairs([("summary", "It is down.")]),
        starts_at_ms: 1_783_944_000_123,
        ends_at_ms: 1_783_944_240_000,
        is_firing: false,
        precedence: Precedence::Overrides,
        generator_url: "http://localhost:9090/graph?g0.expr=up&g0.tab=1".to_owned(),
    }
}

fn alerts(names: impl IntoIterator<Item = u32>) -> Vec<Alert> {
    names.into_iter().map(|name| alert(&name.to_string())).collect()
}

fn set(name: &str) -> AlertmanagerSet {
    AlertmanagerSet {
        name: name.to_owned(),
        client: HttpClientConfig::default(),
        timeout: Duration::from_secs(10),
        scheme: "http".to_owned(),
        path_prefix: "/".to_owned(),
        relabel: Vec::new(),
        alert_relabel: Vec::new(),
    }
}

fn targets(addresses: &[&str]) -> Vec<Labels> {
    addresses.iter().map(|address| Labels::from_pairs([("__address__", *address)])).collect()
}

/// Applies default settings and one set with these addresses.
fn connect(notifier: &Notifier, addresses: &[&str]) {
    notifier.apply(Settings::default(), vec![set("config-0")]).unwrap();
    notifier.set_targets("config-0", targets(addresses));
}

/// Waits until something holds.
async fn until(what: &str, holds: impl AsyncFn() -> bool) {
    let clock = Clock::system();
    let waiting = async {
        while !holds().await {
            clock.sleep(Duration::from_millis(10)).await;
        }
    };
    clock.timeout(Duration::from_secs(60), waiting).await.unwrap_or_else(|| panic!("timed out: {what}"));
}
