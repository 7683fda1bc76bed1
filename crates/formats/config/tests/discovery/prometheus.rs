//! A real Prometheus.

use std::collections::BTreeMap;
use std::fs;
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use http_client::{HttpClient, HttpClientConfig, Request, StatusCode};
use serde_json::Value;
use stdx::Clock;

use crate::Targets;

/// A running Prometheus, which is killed on drop.
pub(crate) struct Prometheus {
    child: Child,
    url: String,
    client: HttpClient,
    log: PathBuf,
}

impl Drop for Prometheus {
    fn drop(&mut self) {
        drop(self.child.kill());
        drop(self.child.wait());
    }
}

impl Prometheus {
    /// Starts Prometheus with a configuration; `None` if `make tools` has not built it.
    pub(crate) async fn start(folder: &Path, text: &str) -> Option<Self> {
        Self::start_with(folder, text, &[]).await
    }

    /// Like [`Self::start`], with these environment variables.
    pub(crate) async fn start_with(folder: &Path, text: &str, variables: &[(&str, &str)]) -> Option<Self> {
        let Some(program) = testkit::tool("prometheus") else {
            testkit::skip("the comparison of targets", "target/tools/prometheus is missing: run make tools");
            return None;
        };
        let file = folder.join("prometheus.yml");
        fs::write(&file, text).unwrap();
        let port = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().port();
        let log = folder.join("log");
        let child = Command::new(program)
            // With AWS_CA_BUNDLE in its environment, Prometheus finds nothing in EC2.
            .env_clear()
            .env("AWS_EC2_METADATA_DISABLED", "true")
            .envs(variables.iter().copied())
            .arg(format!("--config.file={}", file.display()))
            .arg(format!("--storage.tsdb.path={}", folder.join("data").display()))
            .arg(format!("--web.listen-address=127.0.0.1:{port}"))
            .stdout(Stdio::null())
            .stderr(fs::File::create(&log).unwrap())
            .spawn()
            .unwrap();
        let clock = Clock::system();
        let client = HttpClient::new(HttpClientConfig::default(), clock.clone()).unwrap();
        let mut prometheus = Self { child, url: format!("http://127.0.0.1:{port}"), client, log };
        while prometheus.get("/-/ready").await.is_none() {
            let ended = prometheus.child.try_wait().unwrap();
            assert!(ended.is_none(), "{}", prometheus.log());
            clock.sleep(Duration::from_millis(100)).await;
        }
        Some(prometheus)
    }

    pub(crate) fn log(&self) -> String {
        fs::read_to_string(&self.log).unwrap()
    }

    async fn get(&self, path: &str) -> Option<Vec<u8>> {
        let request = Request::get(format!("{}{path}", self.url).parse().unwrap(), Duration::from_secs(30));
        let response = self.client.send(request).await.ok()?;
        (response.status == StatusCode::OK).then(|| response.body.to_vec())
    }

    /// The discovered labels of all targets by scrape pool, in order, except those of the scrape configuration.
    pub(crate) async fn targets(&self) -> BTreeMap<String, Targets> {
        let answer = self.get("/api/v1/targets?state=dropped").await.unwrap_or_else(|| panic!("{}", self.log()));
        let answer: Value = serde_json::from_slice(&answer).unwrap();
        let mut targets = BTreeMap::<_, Targets>::new();
        for target in answer["data"]["droppedTargets"].as_array().unwrap() {
            let labels = target["discoveredLabels"].as_object().unwrap().iter();
            let mut labels: BTreeMap<_, _> =
                labels.map(|(name, value)| (name.clone(), value.as_str().unwrap().to_owned())).collect();
            let pool = labels["job"].clone();
            labels.retain(|name, _| is_discovered(name));
            targets.entry(pool).or_default().push(labels);
        }
        targets.values_mut().for_each(|targets| targets.sort());
        targets
    }
}

/// Whether a label comes from service discovery, not from the scrape configuration.
fn is_discovered(name: &str) -> bool {
    name.starts_with("__meta_") || matches!(name, "__address__" | "instance")
}
