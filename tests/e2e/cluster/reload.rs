//! After a reload, a process behaves as if it had started with the new `prometheus.yml`. The scraper's own tests do the same for
//! each setting of a job.

use std::collections::BTreeSet;
use std::fmt::Debug;
use std::fs;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::{Arc, Mutex};

use serde_json::json;
use stdx::{Clock, Rng};
use tempfile::TempDir;

use crate::cluster::{TIMEOUT, wait_until};
use crate::export::data;
use crate::http::{get, get_json, post, post_with, query, request};
use crate::remote_write::write;
use crate::running::Running;

const FLAGS: [&str; 8] = [
    "--config.file=prometheus.yml",
    "--web.enable-lifecycle",
    "--web.enable-remote-write-receiver",
    "--web.enable-otlp-receiver",
    "--web.enable-pushgateway",
    "--rules.alert.resend-delay=1s",
    "--enable-feature=query-cost,exemplar-storage",
    "--shards=1",
];

/// The parser copies these into each job, as it does with `sample_limit`. The scraper's tests change them there.
const DEFAULTS_OF_JOBS: [&str; 14] = [
    "always_scrape_classic_histograms",
    "body_size_limit",
    "convert_classic_histograms_to_nhcb",
    "extra_scrape_metrics",
    "keep_dropped_targets",
    "label_limit",
    "label_name_length_limit",
    "label_value_length_limit",
    "metric_name_escaping_scheme",
    "metric_name_validation_scheme",
    "scrape_native_histograms",
    "scrape_protocols",
    "scrape_timeout",
    "target_limit",
];

const NOT_VARIED: [&str; 7] = [
    // The job changes with `global`.
    "/scrape_configs",
    // A percentage would replace the size, so it has its own test in `disk_space`.
    "/storage/tsdb/retention/percentage",
    // These have no effect.
    "/global/scrape_failure_log_file",
    "/runtime/gogc",
    "/storage/tsdb/chunk_encoding",
    "/storage/tsdb/out_of_order_time_window_ms",
    "/storage/tsdb/stale_series_compaction_threshold",
];

/// One of two configurations that differ in each setting.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Variant {
    First,
    Second,
}

impl Variant {
    fn of<T>(self, first: T, second: T) -> T {
        if self == Self::First { first } else { second }
    }

    fn name(self) -> &'static str {
        self.of("first", "second")
    }
}

/// A single process, and a server that stands for all others.
struct Process {
    _running: Running,
    folder: TempDir,
    port: u16,
    others_port: u16,
    /// The requests to that server.
    requests: Arc<Mutex<Vec<String>>>,
}

/// Settings, and whether a process shows those of a variant. Each is asked before the reload too, which fills the caches.
type Probe = (&'static str, fn(&Process, Variant) -> bool);

const PROBES: [Probe; 22] = [
    ("global.evaluation_interval as the step of subqueries", |process, variant| {
        process.value("count_over_time(vector(1)[10m:])") == Some(variant.of(600.0, 300.0))
    }),
    ("global.evaluation_interval in cached slices", |process, variant| {
        let path = "/api/v1/query_range?query=count_over_time(vector(1)%5B1m:%5D)&start=0&end=345600&step=3600";
        let answer = get_json(process.port, path).unwrap_or_default();
        let values = processes::list(&answer["data"]["result"][0]["values"]);
        !values.is_empty() && values.iter().all(|point| point[1] == variant.of("60", "30"))
    }),
    ("rule_files and global.evaluation_interval", |process, variant| {
        let groups = get_json(process.port, "/api/v1/rules").unwrap_or_default()["data"]["groups"].take();
        groups[0]["name"] == variant.name() && groups[0]["interval"] == variant.of(1, 2) && groups[1].is_null()
    }),
    ("global.rule_query_offset", |process, variant| {
        let age = process.value(&format!("time() - timestamp(recorded_{})", variant.name()));
        age.is_some_and(|age| (age >= 20.0) == variant.of(false, true))
    }),
    ("global.external_labels in federation", |process, variant| {
        let page = get(process.port, "/federate?match%5B%5D=up").unwrap_or_default().1;
        page.contains(&format!("variant=\"{}\"", variant.name()))
    }),
    ("global.scrape_interval for batch jobs", |process, variant| {
        request(process.port, "PUT", "/metrics/job/batch", &[], b"batch 1\n");
        process.value("count_over_time(batch[2s] offset 2s)") == Some(variant.of(4.0, 2.0))
    }),
    ("scrape_configs and global.scrape_interval", |process, variant| {
        process.value("count_over_time(up{job='inline'}[2s] offset 2s)") == Some(variant.of(4.0, 2.0))
    }),
    ("scrape_config_files", |process, variant| {
        let job = |name| process.value(&format!("up{{job='{name}'}}")).is_some();
        [job("first"), job("second")] == variant.of([true, false], [false, true])
    }),
    ("the limits of jobs in global", |process, variant| {
        process.value("scrape_sample_limit{job='inline'}") == Some(variant.of(100.0, 200.0))
    }),
    ("global.query_log_file", |process, variant| {
        let number = Rng::from_entropy().below(1 << 40).to_string();
        process.value(&number);
        process.read(&format!("{}.log", variant.name())).contains(&number)
    }),
    ("global.query_max_series", |process, variant| {
        for number in 0..20 {
            write(process.port, &[("__name__", "many"), ("n", &number.to_string())], &[(1.0, now_ms())], &[]);
        }
        process.value("count(many)") == variant.of(None, Some(20.0))
    }),
    ("global.query_max_samples_read", |process, variant| {
        let id = Rng::from_entropy().u64().to_string();
        let start_ms = now_ms() - 30_000;
        let samples: Vec<_> = (0..25_000).map(|number| (1.0, start_ms + number)).collect();
        assert_eq!(write(process.port, &[("__name__", "dense"), ("id", &id)], &samples, &[]).0, 204);
        let path = format!("/api/v1/query?query=count_over_time(dense%7Bid=%22{id}%22%7D%5B1h%5D)");
        let (status, body) = request(process.port, "GET", &path, &[("X-Read-Consistency", "strong")], b"").unwrap();
        status == variant.of(422, 200) && body.contains(variant.of("too many samples", "25000"))
    }),
    ("global.query_max_duration", |process, variant| {
        let (_, body) = get(process.port, "/api/v1/query?query=1&max_query_duration=1h").unwrap();
        body.contains(variant.of("1m10s", "1m20s"))
    }),
    ("storage.exemplars.max_exemplars", |process, variant| {
        let name = format!("traced_{}", Rng::from_entropy().u64());
        let points: Vec<_> = (0..5).map(|number| (1.0, now_ms() - 100 + 10 * number)).collect();
        assert_eq!(write(process.port, &[("__name__", &name)], &points, &points).0, 204);
        let found = data(process.port, "anonymous", &format!("/api/v1/query_exemplars?query={name}"));
        processes::list(&found[0]["exemplars"]).len() == variant.of(2, 5)
    }),
    ("alerting and global.external_labels", |process, variant| {
        let name = variant.name();
        process.has_sent(&[
            &format!("POST /{name}/api/v2/alerts"),
            &format!("\"variant\":\"{name}\""),
            &format!("by_{name}"),
        ])
    }),
    ("remote_write", |process, variant| process.has_sent(&[&format!("POST /{}/write", variant.name())])),
    ("remote_read", |process, variant| {
        process.value("remote");
        process.has_sent(&[&format!("POST /{}/read", variant.name())])
    }),
    ("tracing", |process, variant| {
        process.value("up");
        process.has_sent(&["POST /v1/traces", &format!("x-variant: {}", variant.name())])
    }),
    ("otlp", |process, variant| {
        let id = Rng::from_entropy().below(1 << 40);
        let attributes = |names: &[&str]| -> Vec<_> {
            names.iter().map(|name| json!({"key": name, "value": {"stringValue": id.to_string()}})).collect()
        };
        let point = json!({
            "timeUnixNano": format!("{}000000", now_ms()), "attributes": attributes(&["_a", "b__c"]),
            "count": "1", "bucketCounts": ["1", "0"], "explicitBounds": [1],
        });
        let histogram = json!({"aggregationTemporality": 2, "dataPoints": [point]});
        let scope = json!({"scope": {"name": "s"}, "metrics": [{"name": "otlp", "unit": "s", "histogram": histogram}]});
        let resource = json!({"attributes": attributes(&["service.name", "first", "second"])});
        let metrics = json!({"resourceMetrics": [{"resource": resource, "scopeMetrics": [scope]}]});
        post(process.port, "/api/v1/otlp/v1/metrics", &metrics);
        let series = variant.of(
            "otlp_seconds_count{first!='', second='', otel_scope_name='', key_a!='', b__c!=''} and on (job) \
             target_info{job='ID', service_name=''}",
            "histogram_count(otlp{first='', second!='', otel_scope_name='s', _a!='', b_c!=''}) and on (job) \
             target_info{job='ID', service_name!=''}",
        );
        process.value(&series.replace("ID", &id.to_string())).is_some()
    }),
    ("storage.tsdb.out_of_order_time_window", |process, variant| {
        let id = Rng::from_entropy().u64().to_string();
        let status = |time_ms| write(process.port, &[("__name__", "late"), ("id", &id)], &[(1.0, time_ms)], &[]).0;
        [now_ms(), now_ms() - 10_000].map(status) == [204, variant.of(400, 204)]
    }),
    ("storage.tsdb.retention", |process, variant| {
        let answer = get_json(process.port, "/api/v1/status/runtimeinfo").unwrap_or_default();
        answer["data"]["storageRetention"] == variant.of("10d or 1TiB", "20d or 2TiB")
    }),
    ("runtime.log_level", |process, variant| {
        let before = process.read("log").len();
        request(process.port, "POST", "/-/reload", &[], b"");
        process.read("log")[before..].contains("configuration loaded") == variant.of(true, false)
    }),
];

fn now_ms() -> i64 {
    Clock::system().wall_ms()
}

fn configuration(variant: Variant, others_port: u16) -> serde_json::Value {
    let name = variant.name();
    let others = format!("127.0.0.1:{others_port}");
    let targets = json!([{"targets": [others]}]);
    let retention = json!({"time": variant.of("10d", "20d"), "size": variant.of("1TB", "2TB")});
    json!({
        "global": {
            "scrape_interval": variant.of("500ms", "1s"),
            "evaluation_interval": variant.of("1s", "2s"),
            "rule_query_offset": variant.of("0s", "20s"),
            "external_labels": {"variant": name},
            "query_log_file": format!("{name}.log"),
            "query_max_series": variant.of(15, 1000),
            "query_max_samples_read": variant.of(20_000, 1_000_000),
            "query_max_duration": variant.of("70s", "80s"),
            "sample_limit": variant.of(100, 200),
            "extra_scrape_metrics": true,
        },
        "runtime": {"log_level": variant.of("info", "warn")},
        "alerting": {
            "alertmanagers": [{"path_prefix": format!("/{name}"), "static_configs": targets}],
            "alert_relabel_configs": [{"target_label": "relabelled", "replacement": format!("by_{name}")}],
        },
        "rule_files": [format!("rules-{name}.yml")],
        "scrape_config_files": [format!("jobs-{name}.yml")],
        "scrape_configs": [{"job_name": "inline", "static_configs": targets}],
        "storage": {
            "tsdb": {"out_of_order_time_window": variant.of("0s", "1h"), "retention": retention},
            "exemplars": {"max_exemplars": variant.of(2, 1000)},
        },
        "tracing": {
            "endpoint": others, "client_type": "http", "insecure": true, "sampling_fraction": 1, "headers": {"x-variant": name},
        },
        "remote_write": [{"url": format!("http://{others}/{name}/write"), "queue_config": {"batch_send_deadline": "1s"}}],
        "remote_read": [
            {"url": format!("http://{others}/{name}/read"), "read_recent": true, "required_matchers": {"__name__": "remote"}},
        ],
        "otlp": {
            "translation_strategy": variant.of("UnderscoreEscapingWithSuffixes", "UnderscoreEscapingWithoutSuffixes"),
            "promote_resource_attributes": variant.of(vec!["first"], vec![]),
            "promote_all_resource_attributes": variant.of(false, true),
            "ignore_resource_attributes": variant.of(vec![], vec!["first"]),
            "keep_identifying_resource_attributes": variant.of(false, true),
            "convert_histograms_to_nhcb": variant.of(false, true),
            "promote_scope_metadata": variant.of(false, true),
            "label_name_underscore_sanitization": variant.of(true, false),
            "label_name_preserve_multiple_underscores": variant.of(true, false),
        },
    })
}

impl Process {
    fn start(variant: Variant) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let others_port = listener.local_addr().unwrap().port();
        let requests: Arc<Mutex<Vec<String>>> = Arc::default();
        let recorded = requests.clone();
        std::thread::spawn(move || {
            // A client may close its connection at any time.
            let answered = listener.incoming().filter_map(|stream| answer(stream.ok()?).ok());
            answered.for_each(|request| recorded.lock().unwrap().push(request));
        });
        let write =
            |name: &str, content: serde_json::Value| fs::write(folder.path().join(name), content.to_string()).unwrap();
        for name in ["first", "second"] {
            let rules =
                json!([{"record": format!("recorded_{name}"), "expr": "1"}, {"alert": name, "expr": "vector(1)"}]);
            write(&format!("rules-{name}.yml"), json!({"groups": [{"name": name, "rules": rules}]}));
            let job = json!({"job_name": name, "static_configs": [{"targets": [format!("127.0.0.1:{others_port}")]}]});
            write(&format!("jobs-{name}.yml"), json!({"scrape_configs": [job]}));
        }
        write("prometheus.yml", configuration(variant, others_port));
        let (running, port) = Running::single(folder.path(), &FLAGS);
        Self { _running: running, folder, port, others_port, requests }
    }

    fn reload(&self, variant: Variant) {
        let text = configuration(variant, self.others_port).to_string();
        fs::write(self.folder.path().join("prometheus.yml"), text).unwrap();
        assert_eq!(post_with(self.port, "/-/reload", &[], b"").unwrap().0, 200);
    }

    fn value(&self, expression: &str) -> Option<f64> {
        query(self.port, expression)["data"]["result"][0]["value"][1].as_str()?.parse().ok()
    }

    fn read(&self, name: &str) -> String {
        fs::read_to_string(self.folder.path().join(name)).unwrap_or_default()
    }

    fn has_sent(&self, texts: &[&str]) -> bool {
        self.requests.lock().unwrap().iter().any(|request| texts.iter().all(|text| request.contains(text)))
    }

    fn wait_until_it_shows(&self, variant: Variant, after: &str) {
        for (settings, shows) in PROBES {
            wait_until(&format!("{settings}: {variant:?} after {after}"), TIMEOUT, || {
                shows(self, variant).then_some(())
            });
        }
    }
}

/// Answers a request with an empty page, and returns its text.
fn answer(mut stream: TcpStream) -> std::io::Result<String> {
    let mut reader = BufReader::new(stream.try_clone()?);
    let mut head = String::new();
    while reader.read_line(&mut head)? > 2 {}
    let length = head.lines().find_map(|line| line.to_lowercase().strip_prefix("content-length: ")?.parse().ok());
    let mut body = vec![0; length.unwrap_or(0)];
    reader.read_exact(&mut body)?;
    stream
        .write_all(b"HTTP/1.1 200 OK\r\nContent-Type: text/plain\r\nConnection: close\r\nContent-Length: 0\r\n\r\n")?;
    Ok(head + &String::from_utf8_lossy(&body))
}

/// The paths of the settings in a section. Its debug form also has the fields that are private.
fn settings_of(section: &str, record: &dyn Debug) -> Vec<String> {
    let text = format!("{record:#?}");
    let fields = text.lines().filter_map(|line| line.strip_prefix("    ")?.split_once(':'));
    fields.filter(|(name, _)| !name.starts_with(' ')).map(|(name, _)| format!("{section}/{name}")).collect()
}

/// A new setting fails this test until the variants differ in it. It then needs a probe.
#[test]
fn the_variants_differ_in_each_setting() {
    let config = config::Config::default();
    // Lists and `tracing` are not taken apart: a reload builds what they describe from the whole of it.
    let sections: [(&str, &dyn Debug); 9] = [
        ("", &config),
        ("/global", &config.global),
        ("/runtime", &config.runtime),
        ("/alerting", &config.alerting),
        ("/otlp", &config.otlp),
        ("/storage", &config.storage),
        ("/storage/tsdb", &config::storage::Tsdb::default()),
        ("/storage/tsdb/retention", &config::storage::Retention::default()),
        ("/storage/exemplars", &config::storage::Exemplars::default()),
    ];
    let [first, second] = [Variant::First, Variant::Second].map(|variant| configuration(variant, 1));
    let all = sections.into_iter().flat_map(|(section, record)| settings_of(section, record));
    let same: BTreeSet<String> = all.filter(|path| first.pointer(path) == second.pointer(path)).collect();
    let defaults_of_jobs = DEFAULTS_OF_JOBS.map(|name| format!("/global/{name}"));
    assert_eq!(same, defaults_of_jobs.into_iter().chain(NOT_VARIED.map(str::to_owned)).collect());
}

#[test]
fn a_reload_is_like_a_start() {
    for (started, reloaded) in [(Variant::First, Variant::Second), (Variant::Second, Variant::First)] {
        let process = Process::start(started);
        process.wait_until_it_shows(started, "a start");
        process.reload(reloaded);
        process.wait_until_it_shows(reloaded, "a reload");
    }
}

#[test]
fn changed_files_are_reloaded_automatically() {
    let folder = tempfile::tempdir().unwrap();
    let put = |name: &str, text: &str| fs::write(folder.path().join(name), text).unwrap();
    let recording = |name: &str| format!("groups: [{{name: g, rules: [{{record: {name}, expr: 'vector(1)'}}]}}]");
    let configuration = "global: {evaluation_interval: 1s}\nrule_files: ['*.rules']\n";
    put("prometheus.yml", configuration);
    let flags = ["--config.file=prometheus.yml", "--config.auto-reload", "--config.auto-reload-interval=0s"];
    let (_running, port) = Running::single(folder.path(), &flags);
    let shows = |path: &str, text: &str| wait_until(text, TIMEOUT, || get(port, path)?.1.contains(text).then_some(()));

    put("new.rules", &recording("first"));
    shows("/api/v1/rules", "first");
    put("new.rules", "groups: [");
    shows("/metrics", "config_last_reload_successful 0");
    // The files are again those that were loaded.
    put("new.rules", &recording("first"));
    shows("/metrics", "config_last_reload_successful 1");

    put("jobs.yml", "scrape_configs: [{job_name: second}]");
    put("prometheus.yml", &format!("{configuration}scrape_config_files: [jobs.yml]"));
    shows("/api/v1/scrape_pools", "second");
    put("jobs.yml", "scrape_configs: [{job_name: third}]");
    shows("/api/v1/scrape_pools", "third");
}
