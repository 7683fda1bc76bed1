//! An unpacked recording, and the checks that apply to each.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::{Value, json};
use tempfile::TempDir;

use crate::backup::order;
use crate::cluster::{TIMEOUT, binary, wait_until};
use crate::export::run;
use crate::http::{get, get_json, request};
use crate::remote_write::{compress, encode_series};
use crate::watched::last_lines;

/// The folders of a release's processes, and the answers that the release gave.
pub(super) struct Recording {
    folder: TempDir,
    answers: Vec<Value>,
}

impl Recording {
    pub(super) fn unpack(name: &str) -> Self {
        let answers: Vec<Value> = serde_json::from_slice(&fs::read(file(&format!("{name}.json"))).unwrap()).unwrap();
        assert!(answers.iter().any(|answer| answer["result"] != json!([])), "{name} has no answer with series");
        Self { folder: unpack(name), answers }
    }

    pub(super) fn folder(&self) -> &Path {
        self.folder.path()
    }

    /// Checks the data directories and the bucket while no process runs.
    pub(super) fn verify_files(&self, directories: &[String], bucket: &str) {
        let bucket = format!("file://{}", self.folder().join(bucket).display());
        for place in directories.iter().chain([&bucket]) {
            let (is_good, report, messages) = run(&binary(), self.folder(), &["ctl", "verify", place]);
            assert!(is_good, "{place}: {report}{messages}");
        }
    }

    /// Compares the bucket of a running cluster with its catalog.
    pub(super) fn verify_catalog(&self, port: u16) {
        assert_eq!(order(self.folder(), port, &["verify"])["faults"], json!([]));
    }

    /// Repeats the recorded queries. The first successful response to each must have the recorded series.
    pub(super) fn check_answers(&self, port: u16) {
        for answer in &self.answers {
            let (expected, actual) = (sorted(&answer["result"]), sorted(&repeat(port, answer)));
            assert_eq!(actual, expected, "{} of tenant {}", answer["query"], answer["tenant"]);
        }
    }

    /// Whether all recorded queries have their recorded results.
    pub(super) fn has_answers(&self, port: u16) -> bool {
        self.answers.iter().all(|answer| sorted(&repeat(port, answer)) == sorted(&answer["result"]))
    }

    /// The time parameters of a tenant's first recorded query.
    pub(super) fn range_of(&self, tenant: &str) -> Vec<(&'static str, String)> {
        times_of(self.answers.iter().find(|answer| answer["tenant"] == tenant).unwrap())
    }
}

impl Drop for Recording {
    fn drop(&mut self) {
        if std::thread::panicking() {
            let folders = fs::read_dir(self.folder()).into_iter().flatten().flatten().map(|entry| entry.path());
            let logs = folders.chain([self.folder().to_owned()]).map(|folder| folder.join("log"));
            logs.filter(|log| log.is_file()).for_each(|log| eprintln!("--- {}\n{}", log.display(), last_lines(&log)));
        }
    }
}

/// The content of an archive, beside a `prometheus.yml` without jobs.
pub(crate) fn unpack(name: &str) -> TempDir {
    let folder = tempfile::tempdir().unwrap();
    let archive = file(&format!("{name}.tar.xz"));
    assert!(Command::new("tar").arg("-xJf").arg(archive).current_dir(folder.path()).status().unwrap().success());
    fs::write(folder.path().join("prometheus.yml"), "scrape_configs: []\n").unwrap();
    folder
}

/// Waits until a process is ready, and its cluster has a feature level that this binary serves.
pub(super) fn wait_until_upgraded(port: u16) {
    wait_until("the process is ready", TIMEOUT, || get(port, "/-/ready").filter(|(status, _)| *status == 200));
    wait_until("the feature level rises", TIMEOUT, || {
        let level = get_json(port, "/api/v1/status/cluster")?["data"]["featureLevel"].as_u64()?;
        (level >= u64::from(cluster_state::OLDEST_LIVE_LEVEL)).then_some(())
    });
}

/// The body of the response to a tenant's request. The request is repeated after a server error, as while a shard has no leader.
pub(super) fn send(port: u16, tenant: &str, method: &str, path: &str, content_type: &str, body: &[u8]) -> String {
    let headers = [("X-Scope-OrgID", tenant), ("X-Read-Consistency", "strong"), ("Content-Type", content_type)];
    let (status, response) = wait_until(&format!("{path} is available"), TIMEOUT, || {
        let (status, response) = request(port, method, path, &headers, body)?;
        if status >= 500 {
            eprintln!("{path} of tenant {tenant}: {status} {response}");
            return None;
        }
        Some((status, response))
    });
    assert!((200..300).contains(&status), "{path} of tenant {tenant}: {status} {response}");
    response
}

/// The data in the response of a route below `/api/v1`.
pub(super) fn api(port: u16, tenant: &str, route: &str, parameters: &[(&str, String)]) -> Value {
    let escape = |text: &str| text.bytes().map(|byte| format!("%{byte:02X}")).collect::<String>();
    let parameters: Vec<String> = parameters.iter().map(|(name, value)| format!("{name}={}", escape(value))).collect();
    let response = send(port, tenant, "GET", &format!("/api/v1/{route}?{}", parameters.join("&")), "text/plain", b"");
    serde_json::from_str::<Value>(&response).unwrap()["data"].take()
}

/// The samples of a selector's series in the hour before the cluster's present time, as time in ms and value.
pub(super) fn samples(port: u16, tenant: &str, selector: &str) -> Vec<(i64, f64)> {
    let data = api(port, tenant, "query", &[("query", format!("{selector}[1h]"))]);
    let samples = data["result"].as_array().unwrap().iter().flat_map(|series| series["values"].as_array().unwrap());
    let time_ms = |sample: &Value| (sample[0].as_f64().unwrap() * 1000.0).round() as i64;
    samples.map(|sample| (time_ms(sample), sample[1].as_str().unwrap().parse().unwrap())).collect()
}

/// Waits until a selector has a sample that is later than a time, and returns the sample.
pub(super) fn wait_for_sample(port: u16, tenant: &str, selector: &str, after_ms: i64) -> (i64, f64) {
    wait_until(&format!("{selector} of tenant {tenant} has a new sample"), TIMEOUT, || {
        samples(port, tenant, selector).into_iter().find(|(time_ms, _)| *time_ms > after_ms)
    })
}

/// Pushes one sample for each series in one request of remote write.
pub(super) fn push(port: u16, tenant: &str, series: &[(&[(&str, &str)], f64)], time_ms: i64) {
    let series = series.iter().flat_map(|(labels, value)| encode_series(labels, &[(*value, time_ms)], &[]));
    send(port, tenant, "POST", "/api/v1/write", "application/x-protobuf", &compress(&series.collect::<Vec<u8>>()));
}

/// Waits until the bucket has samples of a metric.
pub(super) fn wait_until_shipped(port: u16, tenant: &str, metric: &str) {
    wait_until(&format!("{metric} is shipped"), TIMEOUT, || {
        api(port, tenant, "status/storage", &[]).to_string().contains(&format!("\"{metric}\"")).then_some(())
    });
}

fn file(name: &str) -> PathBuf {
    testkit::workspace_root().join("tests/e2e/cluster/data").join(name)
}

/// A recorded query has either a `time`, or a `start`, an `end` and a `step`.
fn times_of(answer: &Value) -> Vec<(&'static str, String)> {
    let names = ["time", "start", "end", "step"].into_iter();
    names.filter_map(|name| Some((name, answer.get(name)?.to_string()))).collect()
}

/// The present result of a recorded query.
fn repeat(port: u16, answer: &Value) -> Value {
    let mut parameters = times_of(answer);
    parameters.push(("query", answer["query"].as_str().unwrap().to_owned()));
    let route = if answer.get("time").is_some() { "query" } else { "query_range" };
    api(port, answer["tenant"].as_str().unwrap(), route, &parameters)["result"].take()
}

/// The series of a result, whose order has no meaning.
fn sorted(result: &Value) -> Vec<Value> {
    let mut series = result.as_array().unwrap().clone();
    series.iter_mut().for_each(Value::sort_all_objects);
    series.sort_by_cached_key(|series| series["metric"].to_string());
    series
}
