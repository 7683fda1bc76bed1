//! Batch jobs, a firing alert and `remote_write`: the users of state that several processes share.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::Write;
use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;

use processes::free_ports;
use serde_json::Value;
use tempfile::TempDir;

use crate::cluster::{Cluster, TIMEOUT, wait_until};
use crate::http::{get_json, query, request};
use crate::running::Running;

/// The processes that take pushes, evaluate rules and send samples.
pub(super) const WORKERS: [&str; 2] = ["worker-1", "worker-2"];
/// The number of batch jobs. Each has a group of its own: the previous binary loses concurrent pushes to one group.
const JOBS: usize = 4;
const PUSH_PAUSE: Duration = Duration::from_millis(400);
const RULES: &str =
    "groups: [{name: fleet, interval: 2s, rules: [{alert: FleetIsUp, expr: 'count(fleet_0) > 0', for: 2s}]}]";

/// The names of the metrics whose push was answered.
type Answered = Mutex<BTreeSet<String>>;

/// The workloads run until this is dropped.
pub(super) struct Workloads {
    workers: Vec<u16>,
    answered: Arc<Answered>,
    /// When the alert became active.
    active_at: String,
    /// The port of the endpoint of `remote_write`, and the time from which on it must have everything, in seconds.
    endpoint: u16,
    sent_since: i64,
    _endpoint: (Running, TempDir),
}

impl Workloads {
    /// Adds the workers to a cluster, and returns when the alert fires and samples arrive at the endpoint.
    pub(super) fn start(cluster: &mut Cluster) -> Self {
        let folder = tempfile::tempdir().unwrap();
        // The endpoint then accepts the samples that a killed sender repeats.
        fs::write(folder.path().join("endpoint.yml"), "storage: {tsdb: {out_of_order_time_window: 1h}}").unwrap();
        let (running, endpoint) =
            Running::single(folder.path(), &["--config.file=endpoint.yml", "--web.enable-remote-write-receiver"]);
        fs::write(cluster.path("rules.yml"), RULES).unwrap();
        let mut config = File::options().append(true).open(cluster.path("prometheus.yml")).unwrap();
        let remote = format!(
            "{{url: 'http://127.0.0.1:{endpoint}/api/v1/write', queue_config: {{batch_send_deadline: 1s}}, \
             write_relabel_configs: [{{source_labels: [__name__], regex: fleet_0, action: keep}}]}}"
        );
        writeln!(config, "rule_files: [rules.yml]\nremote_write: [{remote}]").unwrap();
        let workers = free_ports(2);
        for (name, port) in WORKERS.into_iter().zip(&workers) {
            cluster.add(name, *port, ["--role=querier,ruler", "--web.enable-pushgateway"].map(str::to_owned).to_vec());
        }
        let active_at = wait_until("the alert fires", TIMEOUT, || firing_since(workers[0]));
        let sent_since = wait_until("samples arrive at the endpoint", TIMEOUT, || {
            query(endpoint, "count(fleet_0)")["data"]["result"][0]["value"][0].as_f64()
        });
        let answered = Arc::default();
        for job in 0..JOBS {
            let workers = workers.clone();
            let answered = Arc::downgrade(&answered);
            std::thread::spawn(move || push(job, &workers, &answered));
        }
        Self { workers, answered, active_at, endpoint, sent_since: sent_since as i64 + 1, _endpoint: (running, folder) }
    }

    /// Waits for further pushes, and checks that nothing was lost so far.
    pub(super) fn check(&self, cluster: &Cluster, after: &str) {
        let answered = || self.answered.lock().unwrap().clone();
        let before = answered().len();
        wait_until("pushes are answered", TIMEOUT, || (answered().len() >= before + 10 * JOBS).then_some(()));
        let pushed = answered();
        let port = cluster.querier_port;
        wait_until(&format!("all answered pushes can be read after {after}"), TIMEOUT, || {
            let series = results(port, "{__name__=~'push_[0-9_]+'}");
            let stored = series.iter().filter_map(|series| Some(series["metric"]["__name__"].as_str()?.to_owned()));
            pushed.is_subset(&stored.collect()).then_some(())
        });

        let active_at = wait_until("the alert fires", TIMEOUT, || firing_since(self.workers[0]));
        assert_eq!(active_at, self.active_at, "the alert began again after {after}");

        let end = cluster.newest_scrape().unwrap() / 1000 - 1;
        let selector = format!("fleet_0[{}s] @ {end}", end - self.sent_since);
        wait_until(&format!("the endpoint has all samples after {after}"), TIMEOUT, || {
            let stored = results(port, &selector);
            (!stored.is_empty() && results(self.endpoint, &selector) == stored).then_some(())
        });
        eprintln!("after {after}: {} pushes and {} s of samples are complete", pushed.len(), end - self.sent_since);
    }
}

/// Adds one metric after the other to a group, at the workers in turn.
fn push(job: usize, workers: &[u16], answered: &Weak<Answered>) {
    for (number, port) in workers.iter().cycle().enumerate() {
        let name = format!("push_{job}_{number}");
        let answer =
            request(*port, "POST", &format!("/metrics/job/batch-{job}"), &[], format!("{name} 1\n").as_bytes());
        let Some(answered) = answered.upgrade() else { return };
        if answer.is_some_and(|(status, _)| status == 200) {
            answered.lock().unwrap().insert(name);
        }
        #[expect(clippy::disallowed_methods, reason = "real processes run in real time")]
        std::thread::sleep(PUSH_PAUSE);
    }
}

/// When the firing alert became active, in whole seconds: the previous binary keeps no more.
fn firing_since(port: u16) -> Option<String> {
    let alert = get_json(port, "/api/v1/alerts")?["data"]["alerts"].get_mut(0)?.take();
    (alert["state"] == "firing").then(|| alert["activeAt"].as_str().unwrap()[..19].to_owned())
}

fn results(port: u16, expression: &str) -> Vec<Value> {
    query(port, expression)["data"]["result"].as_array().cloned().unwrap_or_default()
}
