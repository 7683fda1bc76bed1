//! A real Alertmanager.

use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;
use std::{env, fs};

use http_client::{HttpClient, HttpClientConfig, Request, parse_url};
use notifier::{Alert, AlertmanagerSet, Notifier, Settings};
use serde_json::Value;
use stdx::{Clock, Tasks};
use telemetry::Registry;

use crate::{alert, set, targets, until};

const CONFIG: &str = "route: {receiver: nobody}\nreceivers: [{name: nobody}]\n";
/// The timeout of all requests.
const PATIENCE: Duration = Duration::from_secs(60);

/// A running Alertmanager, which is killed on drop.
struct Alertmanager {
    process: Child,
    address: String,
    client: HttpClient,
}

impl Drop for Alertmanager {
    fn drop(&mut self) {
        drop(self.process.kill());
        drop(self.process.wait());
    }
}

/// The program that `make real-parts` builds, or that of Debian's package.
fn program() -> Option<PathBuf> {
    let built = testkit::tool("alertmanager");
    let installed = PathBuf::from("/usr/bin/prometheus-alertmanager");
    let named = env::var_os("RINGWOOD_ALERTMANAGER").map(PathBuf::from);
    let program = named.into_iter().chain(built).chain([installed]).find(|program| program.is_file());
    if program.is_none() {
        testkit::skip("delivery to a real Alertmanager", "there is none: `make real-parts` builds it");
    }
    program
}

impl Alertmanager {
    async fn start(folder: &Path) -> Option<Self> {
        let program = program()?;
        fs::write(folder.join("alertmanager.yml"), CONFIG).unwrap();
        let address = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().to_string();
        let process = Command::new(program)
            .current_dir(folder)
            .args(["--config.file=alertmanager.yml", "--storage.path=data", "--cluster.listen-address="])
            .args([format!("--web.listen-address={address}"), "--web.route-prefix=/am".to_owned()])
            .stdout(Stdio::null())
            .stderr(fs::File::create(folder.join("log")).unwrap())
            .spawn()
            .unwrap();
        let client = HttpClient::new(HttpClientConfig::default(), Clock::system()).unwrap();
        let alertmanager = Self { process, address, client };
        until("Alertmanager", async || alertmanager.get("/-/ready").await.is_some()).await;
        Some(alertmanager)
    }

    async fn get(&self, path: &str) -> Option<Vec<u8>> {
        let url = parse_url(&format!("http://{}/am{path}", self.address)).unwrap();
        let response = self.client.send(Request::get(url, PATIENCE)).await.ok()?;
        response.status.is_success().then(|| response.body.to_vec())
    }

    async fn alerts(&self) -> Vec<Value> {
        let alerts = self.get("/api/v2/alerts?filter=alertname%3DDown").await.unwrap();
        serde_json::from_slice(&alerts).unwrap()
    }
}

#[tokio::test]
async fn alertmanager_shows_what_was_sent() {
    let folder = tempfile::tempdir().unwrap();
    let Some(alertmanager) = Alertmanager::start(folder.path()).await else { return };
    let clock = Clock::system();
    let registry = Registry::new();
    let notifier = Notifier::new(clock.clone(), &registry, &Tasks::new());
    notifier
        .apply(
            Settings::default(),
            vec![AlertmanagerSet { path_prefix: "/am".to_owned(), timeout: PATIENCE, ..set("config-0") }],
        )
        .unwrap();
    notifier.set_targets("config-0", targets(&[&alertmanager.address]));

    let now = clock.wall_ms();
    let firing = Alert { starts_at_ms: now - 60_000, ends_at_ms: now + 240_000, ..alert("Down") };
    notifier.send(vec![firing.clone()]);
    until("the alert", async || !alertmanager.alerts().await.is_empty()).await;
    let shown = &alertmanager.alerts().await[0];
    assert_eq!(shown["labels"], serde_json::json!({"alertname": "Down"}));
    assert_eq!(shown["annotations"], serde_json::json!({"summary": "It is down."}));
    assert_eq!(shown["generatorURL"], firing.generator_url);
    assert_eq!(shown["status"]["state"], "active");

    notifier.send(vec![Alert { ends_at_ms: now - 1000, ..firing }]);
    until("its end", async || alertmanager.alerts().await.is_empty()).await;

    // Alertmanager refuses alerts that end before they start.
    notifier.send(vec![Alert { ends_at_ms: 0, ..alert("Reversed") }]);
    notifier.drain(PATIENCE).await;
    let page = registry.encode().unwrap();
    let url = format!("http://{}/am/api/v2/alerts", alertmanager.address);
    for (name, value) in [("sent", 2), ("errors", 1), ("dropped", 1)] {
        let line = format!("ringwood_notifications_{name}_total{{alertmanager=\"{url}\"}} {value}\n");
        assert!(page.contains(&line), "{line} is not in {page}");
    }
}
