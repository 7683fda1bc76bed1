//! The recordings of clusters that were killed under load, which `tests/e2e/recording/record.py` makes.
//!
//! All processes start with this binary, as in a stopped upgrade, and at new addresses. Their clocks are set to just after the
//! recording, because alerts keep their start for an hour, and shards take a backlog for seven days.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use processes::{free_ports, is_settled};
use serde_json::{Value, json};
use stdx::Clock;

use super::recording::{Recording, api, push, samples, send, wait_for_sample, wait_until_shipped, wait_until_upgraded};
use super::stored;
use crate::cluster::{TIMEOUT, binary, wait_until};
use crate::hardware::faketime;
use crate::http::get_json;
use crate::pages::Pages;
use crate::running::Running;

const INGESTERS: [(&str, &str); 3] = [("ingester-1", "a"), ("ingester-2", "b"), ("ingester-3", "c")];
const STOP_MS: i64 = 5000;
/// The interval of the recorded HA pair and of the recorded deltas.
const TICK_MS: i64 = 1000;
/// The number of series of the edge site's target.
const SERIES: usize = 10;
/// A cluster that has reached this level by an upgrade moves the elections of HA pairs to the slots of their sites.
const LEVEL_OF_MOVED_ELECTIONS: i64 = 8;

pub(super) fn check(name: &str) {
    let Some(faketime) = faketime() else {
        return testkit::skip("the data of a killed cluster", "libfaketime is not installed");
    };
    let recording = Recording::unpack(name);
    recording.verify_files(&INGESTERS.map(|(name, _)| format!("{name}/data")), "bucket");
    INGESTERS.iter().for_each(|(name, _)| mark_as_original(&recording.folder().join(name).join("data/node")));
    let cluster = RecordedCluster::new(&recording, faketime);
    let port = cluster.port;

    // Shards forget an election, and a total of deltas, at the end of the local retention.
    let mut processes = cluster.start("6h", "1h");
    cluster.check_samples("pushed");
    recording.check_answers(port);
    cluster.check_election_holds();
    cluster.repeat_last_scrape();
    cluster.push_counters();
    cluster.check_deltas();
    // A scraper delivers in order, so its disk buffer comes before its new scrapes.
    let scraped = wait_for_sample(port, "anonymous", "page_total", cluster.restart_ms);
    cluster.check_samples("scraped");
    cluster.check_alerts();
    stored::check_batch_job(port, cluster.restart_ms);
    if cluster.fact("featureLevel") < LEVEL_OF_MOVED_ELECTIONS {
        // The elections may move only now: an election that has had no claim since the upgrade begins again at its site.
        drop(processes);
        processes = cluster.start("6h", "1s");
        cluster.wait_until_elections_have_moved();
        cluster.check_election_holds();
    }
    cluster.check_other_replica_takes_over();
    wait_until_shipped(port, "team-a", "new_total");

    drop(processes);
    let processes = cluster.start("0s", "1h");
    ["pushed", "scraped"].into_iter().for_each(|kind| cluster.check_samples(kind));
    recording.check_answers(port);
    for selector in [r#"requests_total{n="0"}"#, "new_total"] {
        assert_eq!(samples(port, "team-a", selector).last(), Some(&(cluster.restart_ms, 1e6)), "{selector}");
    }
    assert!(samples(port, "anonymous", "page_total").contains(&scraped));
    recording.verify_catalog(port);
    stored::check_settings(&recording, port, cluster.restart_ms);
    stored::check_history(&recording, port);
    // The recorded answers show that this deletion hides its series.
    stored::pending_deletion(port, "anonymous");
    drop(processes);

    stored::check_backup(&recording);
}

/// The processes of a recording, and what the recorder has noted about them.
struct RecordedCluster<'a> {
    folder: &'a Path,
    facts: Value,
    faketime: PathBuf,
    /// The difference between the clocks of the processes and the real clock.
    clock_offset_s: i64,
    /// The time of the first start, on the clocks of the processes.
    restart_ms: i64,
    /// The folder and the flags of each process.
    flags: Vec<(&'static str, String)>,
    /// The HTTP port of the centre, which receives samples, answers queries and evaluates rules.
    port: u16,
}

impl<'a> RecordedCluster<'a> {
    fn new(recording: &'a Recording, faketime: PathBuf) -> Self {
        let folder = recording.folder();
        let facts: Value = serde_json::from_slice(&fs::read(folder.join("facts.json")).unwrap()).unwrap();
        let target = format!("127.0.0.1:{}", Pages::start(1, SERIES).port);
        let targets = json!([{"targets": [target], "labels": {"instance": "shop"}}]);
        fs::write(folder.join("edge/targets.json"), targets.to_string()).unwrap();
        // A busy machine must make up for the missed evaluations faster than new ones are due.
        let config = "global: {scrape_interval: 2s, evaluation_interval: 6s}\nrule_files: [rules.yml]\n";
        fs::write(folder.join("centre/prometheus.yml"), config).unwrap();
        let restart_ms = facts["stoppedMs"].as_i64().unwrap() + STOP_MS;
        let clock_offset_s = (restart_ms - Clock::system().wall_ms()).div_euclid(1000) + 1;
        let port = free_ports(1)[0];
        Self { folder, facts, faketime, clock_offset_s, restart_ms, flags: flags(port), port }
    }

    fn fact(&self, name: &str) -> i64 {
        self.facts[name].as_i64().unwrap()
    }

    /// `move_delay` is the time before the elections of HA pairs move to their sites, and before sites or tenants shrink.
    fn start(&self, local_retention: &str, move_delay: &str) -> Vec<Running> {
        let command = [
            format!("LD_PRELOAD={}", self.faketime.display()),
            format!("FAKETIME={:+}", self.clock_offset_s),
            "FAKETIME_DONT_FAKE_MONOTONIC=1".to_owned(),
            format!("RINGWOOD_BUCKET_URL=file://{}", self.folder.join("bucket").display()),
            format!("RINGWOOD_STORAGE_LOCAL_RETENTION={local_retention}"),
            format!("RINGWOOD_PLACEMENT_SHRINK_TENANTS_AFTER={move_delay}"),
            binary().display().to_string(),
        ];
        let start = |(name, flags): &(&str, String)| {
            let arguments = command.iter().cloned().chain(flags.split_whitespace().map(str::to_owned));
            Running::start(Path::new("env"), &self.folder.join(name), &arguments.collect::<Vec<_>>())
        };
        let processes = self.flags.iter().map(start).collect();
        wait_until_upgraded(self.port);
        wait_until("each shard has a leader and three replicas", TIMEOUT, || {
            is_settled(&get_json(self.port, "/api/v1/status/cluster")?["data"], INGESTERS.len(), 0).then_some(())
        });
        processes
    }

    /// Checks that the cluster has all samples of a list in the facts.
    fn check_samples(&self, list: &str) {
        let list = self.facts[list].as_array().unwrap();
        assert!(list.len() >= SERIES);
        for series in list {
            let (tenant, selector) = (series["tenant"].as_str().unwrap(), series["selector"].as_str().unwrap());
            let stored = samples(self.port, tenant, selector);
            let mut missing: Vec<(i64, f64)> = serde_json::from_value(series["samples"].clone()).unwrap();
            missing.retain(|sample| !stored.contains(sample));
            assert_eq!(missing, [], "samples of {selector} of tenant {tenant} are missing");
        }
    }

    /// Continues a recorded series, and begins a new one.
    fn push_counters(&self) {
        let old_series = [("__name__", "requests_total"), ("cluster", "north"), ("n", "0")];
        let new_series = [("__name__", "new_total"), ("cluster", "north")];
        push(self.port, "team-a", &[(&old_series, 1e6), (&new_series, 1e6)], self.restart_ms);
    }

    /// Sends a scrape of the HA pair. The series `replica` has the value 1 from replica a, and 2 from replica b.
    fn push_scrape(&self, replica: &str, time_ms: i64) {
        let labels = |name| {
            [("__name__", name), ("__replica__", replica), ("cluster", "west"), ("instance", "shop"), ("job", "pair")]
        };
        let value = if replica == "a" { 1.0 } else { 2.0 };
        push(self.port, "anonymous", &[(&labels("up"), 1.0), (&labels("replica"), value)], time_ms);
    }

    /// Replica b delivers a backlog for times that replica a has covered. A new election would store that backlog.
    fn check_election_holds(&self) {
        let before = samples(self.port, "anonymous", "replica");
        assert!(before.iter().all(|(_, value)| *value == 1.0), "{before:?}");
        for (time_ms, _) in [before[before.len() / 2], before[before.len() - 2]] {
            self.push_scrape("b", time_ms + TICK_MS / 2);
        }
        assert_eq!(samples(self.port, "anonymous", "replica"), before);
    }

    /// The elected replica sends its last scrape again, which tells the election its site. A claim of the other replica is logged
    /// only together with a later entry, which may never come in this test.
    fn repeat_last_scrape(&self) {
        let (time_ms, _) = *samples(self.port, "anonymous", "replica").last().unwrap();
        self.push_scrape("a", time_ms);
    }

    fn wait_until_elections_have_moved(&self) {
        let log = |name: &str| fs::read_to_string(self.folder.join(name).join("log")).unwrap();
        wait_until("the elections move", TIMEOUT, || {
            INGESTERS.iter().any(|(name, _)| log(name).contains("have moved to their sites")).then_some(())
        });
    }

    /// Replica b is the first to send after the stop, so its scrapes are stored, and those of replica a are dropped.
    fn check_other_replica_takes_over(&self) {
        let ticks = [-2, -1].map(|tick| self.restart_ms + tick * TICK_MS);
        for time_ms in ticks {
            self.push_scrape("b", time_ms);
            self.push_scrape("a", time_ms + TICK_MS / 4);
        }
        let mut stored = samples(self.port, "anonymous", "replica");
        stored.retain(|(time_ms, _)| *time_ms > self.fact("stoppedMs"));
        assert_eq!(stored, ticks.map(|time_ms| (time_ms, 2.0)));
    }

    /// The sender repeats its last deltas, of which the cluster may lack the very last, and sends a new one. Each counts once.
    fn check_deltas(&self) {
        let total = self.fact("sentDeltas") + 1;
        let end_ms = |number: i64| self.fact("startMs") + number * TICK_MS;
        for number in total - 3..=total {
            let point = json!({
                "startTimeUnixNano": (end_ms(number - 1) * 1_000_000).to_string(),
                "timeUnixNano": (end_ms(number) * 1_000_000).to_string(),
                "attributes": [{"key": "cluster", "value": {"stringValue": "north"}}],
                "asInt": "1",
            });
            let sum = json!({"aggregationTemporality": 1, "isMonotonic": true, "dataPoints": [point]});
            let request =
                json!({"resourceMetrics": [{"scopeMetrics": [{"metrics": [{"name": "orders", "sum": sum}]}]}]});
            let path = "/api/v1/otlp/v1/metrics";
            send(self.port, "anonymous", "POST", path, "application/json", request.to_string().as_bytes());
        }
        let totals: Vec<_> = (1..=total).map(|number| (end_ms(number), number as f64)).collect();
        assert_eq!(samples(self.port, "anonymous", "orders_total"), totals);
    }

    /// Each alert is evaluated again, and fires with its recorded start.
    fn check_alerts(&self) {
        let recorded = self.facts["alerts"].as_object().unwrap();
        for name in recorded.keys() {
            wait_for_sample(self.port, "anonymous", &format!("ALERTS{{alertname='{name}'}}"), self.restart_ms);
        }
        let alerts = api(self.port, "anonymous", "alerts", &[]);
        let firing = alerts["alerts"].as_array().unwrap().iter().filter(|alert| alert["state"] == "firing");
        let starts: BTreeMap<_, _> =
            firing.map(|alert| (alert["labels"]["alertname"].as_str().unwrap(), &alert["activeAt"])).collect();
        assert_eq!(starts.len(), recorded.len(), "{alerts}");
        for (name, start) in &starts {
            assert_eq!(whole_seconds(start), whole_seconds(&recorded[*name]), "{name}");
        }
    }
}

/// A time in RFC 3339 without its fraction, which the start of an alert loses when missed evaluations are caught up.
/// These begin with the series `ALERTS_FOR_STATE`, which has whole seconds.
fn whole_seconds(time: &Value) -> &str {
    time.as_str().unwrap().split(['.', 'Z']).next().unwrap()
}

/// Makes an unpacked folder look like the one that the release has used, as it is in an upgrade. A cluster whose folders may be
/// clones watches its bucket for 30 seconds before it takes the samples of edge sites.
fn mark_as_original(node_folder: &Path) {
    let file = node_folder.join("location.json");
    let mut location: Value = serde_json::from_slice(&fs::read(&file).unwrap()).unwrap();
    let metadata = node_folder.metadata().unwrap();
    location["device"] = metadata.dev().into();
    location["inode"] = metadata.ino().into();
    location["boot_id"] = fs::read_to_string("/proc/sys/kernel/random/boot_id").unwrap().trim().into();
    fs::write(file, location.to_string()).unwrap();
}

/// The flags of each process, separated by spaces. The centre gets this HTTP port, and all other ports are free ones.
fn flags(centre_port: u16) -> Vec<(&'static str, String)> {
    let address = || format!("127.0.0.1:{}", free_ports(1)[0]);
    let (peers, gateway) = (INGESTERS.map(|_| address()), address());
    let member = format!("--cluster.peers={}", peers.join(","));
    let ingesters = INGESTERS.into_iter().zip(&peers).map(|((name, zone), peer)| {
        let flags = format!(
            "--role=ingester {member} --cluster.bootstrap-expect=3 --cluster.zone={zone} --grpc.listen-address={peer} \
             --shards=4 --durability=memory"
        );
        (name, flags)
    });
    let gateway_flags = format!("--role=gateway {member} --grpc.listen-address={gateway}");
    let edge = format!(
        "--role=scraper --config.file=prometheus.yml --scrape.name=edge --scrape.ring=east --scrape.buffer-path=buffer \
         --cluster.gateway={gateway}"
    );
    // The test sends only a few scrapes of the HA pair, so the rules would wait a minute for its site.
    let centre = format!(
        "--role=querier,ruler,receiver {member} --config.file=prometheus.yml --web.enable-pushgateway \
         --rules.enable-config-api --enable-feature=otlp-deltatocumulative --rules.never-wait-for={{cluster='west'}} \
         --web.listen-address=127.0.0.1:{centre_port}"
    );
    let others = ingesters.chain([("gateway", gateway_flags), ("edge", edge)]);
    let others = others.map(|(name, flags)| (name, format!("{flags} --web.listen-address={}", address())));
    others.chain([("centre", centre)]).collect()
}
