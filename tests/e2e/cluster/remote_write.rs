//! Remote write: a real Prometheus as the sender, and samples that are late, repeated or in conflict.

use std::collections::BTreeMap;
use std::io::Write;
use std::net::TcpStream;
use std::path::Path;
use std::process::{Child, Command, Stdio};

use processes::free_ports;
use serde_json::Value;

use crate::cluster::{Cluster, Options, TIMEOUT, binary, wait_until};
use crate::fleet::Fleet;
use crate::http::{get, get_json, post_with};
use crate::journal::samples_of;

const TARGETS: usize = 4;
/// How many scrapes of the sender each fault lasts.
const SCRAPES: usize = 4;

/// A process that ends with the test.
pub(crate) struct Server(pub(crate) Child);

impl Drop for Server {
    fn drop(&mut self) {
        // It may have exited already.
        drop(self.0.kill());
        drop(self.0.wait());
    }
}

/// A Prometheus that sends the samples of its targets and its own to Ringwood, by both protocols.
fn start_sender(program: &Path, folder: &Path, fleet: &Fleet, port: u16, receiver: u16) -> Server {
    let mut config = "global: {scrape_interval: 1s, scrape_timeout: 1s}\nscrape_configs:\n".to_owned();
    config.push_str(&format!(
        "- {{job_name: self, scrape_native_histograms: true, static_configs: [{{targets: ['127.0.0.1:{port}']}}]}}\n"
    ));
    for target in 0..fleet.targets {
        let address = format!("127.0.0.1:{}", fleet.port);
        config.push_str(&format!(
            "- {{job_name: 'fleet-{target}', metrics_path: /{target}, static_configs: [{{targets: ['{address}'], labels: \
             {{fleet: '{target}'}}}}]}}\n"
        ));
    }
    config.push_str("remote_write:\n");
    for (name, message) in [("v1", "prometheus.WriteRequest"), ("v2", "io.prometheus.write.v2.Request")] {
        config.push_str(&format!(
            "- url: http://127.0.0.1:{receiver}/api/v1/write\n  name: {name}\n  protobuf_message: {message}\n  \
             send_native_histograms: true\n  send_exemplars: true\n  queue_config: {{batch_send_deadline: 1s}}\n  \
             write_relabel_configs: [{{target_label: protocol, replacement: {name}}}]\n"
        ));
    }
    std::fs::write(folder.join("sender.yml"), config).unwrap();
    let child = Command::new(program)
        .arg(format!("--config.file={}", folder.join("sender.yml").display()))
        .arg(format!("--storage.tsdb.path={}", folder.join("sender").display()))
        .arg(format!("--web.listen-address=127.0.0.1:{port}"))
        .arg("--log.level=error")
        .stdout(Stdio::null())
        .spawn();
    Server(child.unwrap())
}

/// The samples of the sender's targets up to a time, by series and time in ms.
fn samples(port: u16, matcher: &str, time: f64) -> BTreeMap<(String, i64), String> {
    let query = format!("%7B__name__%3D~%22fleet_.%2A%22%2Cjob%3D~%22fleet-.%2A%22{matcher}%7D%5B10m%5D");
    let answer = get_json(port, &format!("/api/v1/query?query={query}&time={time}")).unwrap_or_default();
    if answer["data"]["result"].is_array() { samples_of(&answer) } else { BTreeMap::new() }
}

/// The native histogram of the sender's own requests, from its last successful scrape up to a time.
fn histogram(port: u16, matcher: &str, time: f64) -> Value {
    let metric = "prometheus_http_request_duration_seconds%7Bhandler%3D%22%2Fmetrics%22";
    let query = format!("last_over_time({metric}{matcher}%7D%5B10m%5D)");
    let answer = get_json(port, &format!("/api/v1/query?query={query}&time={time}")).unwrap_or_default();
    answer["data"]["result"][0]["histogram"][1].clone()
}

/// The result of an instant query with one value.
fn value(port: u16, query: &str) -> f64 {
    let answer = get_json(port, &format!("/api/v1/query?query={query}")).unwrap_or_default();
    answer["data"]["result"][0]["value"][1].as_str().map_or(0.0, |value| value.parse().unwrap())
}

#[test]
fn a_real_sender_loses_nothing_while_processes_are_killed() {
    let Some(program) = testkit::tool("prometheus") else {
        return testkit::skip("remote write from a real Prometheus", "there is no prometheus: `make tools` builds it");
    };
    let own = Fleet::start(1);
    let fleet = Fleet::start(TARGETS);
    let mut cluster = Cluster::start(&own, Options::default());
    let [receiver, sender] = free_ports(2)[..] else { unreachable!("two ports were requested") };
    let flags = ["--role=receiver"];
    cluster.add("receiver", receiver, flags.map(str::to_owned).to_vec());
    cluster.wait_until_ready("receiver");
    let folder = tempfile::tempdir().unwrap();
    let _sender = start_sender(&program, folder.path(), &fleet, sender, receiver);
    let scraped = || samples(sender, "", value(sender, "vector(time())")).len();
    let scrape_more = || {
        let enough = scraped() + SCRAPES * TARGETS * Fleet::series().len();
        wait_until("the sender scrapes", TIMEOUT, || (scraped() >= enough).then_some(()));
    };
    scrape_more();
    for name in ["ingester-1", "ingester-2", "ingester-3", "receiver"] {
        cluster.kill(name);
        scrape_more();
        cluster.restart(name);
        cluster.wait_until_settled();
    }
    let end = value(sender, "vector(time())");
    // A scrape that is in progress has an earlier timestamp.
    wait_until("the sender has stored all scrapes until then", TIMEOUT, || {
        (value(sender, "min(timestamp(up))") > end).then_some(())
    });
    let expected = samples(sender, "", end);
    let requests = histogram(sender, "", end);
    assert!(requests["count"].is_string(), "{requests}");
    for protocol in ["v1", "v2"] {
        let matcher = format!("%2Cprotocol%3D%22{protocol}%22");
        wait_until(&format!("all samples are stored by {protocol}"), TIMEOUT, || {
            let stored = samples(cluster.querier_port, &matcher, end);
            assert!(stored.iter().all(|(key, value)| expected.get(key) == Some(value)), "{protocol}");
            (stored.len() == expected.len()).then_some(())
        });
        // It may be in another request than the samples of the fleet.
        wait_until(&format!("{requests} is stored by {protocol}"), TIMEOUT, || {
            (histogram(cluster.querier_port, &matcher, end) == requests).then_some(())
        });
    }
    let (_, metrics) = get(sender, "/metrics").unwrap();
    for kind in ["samples", "histograms", "exemplars"] {
        for fault in ["failed", "dropped"] {
            let metric = format!("prometheus_remote_storage_{kind}_{fault}_total");
            let mut counts = metrics.lines().filter(|line| line.starts_with(&metric));
            assert!(counts.all(|line| line.ends_with(" 0")), "{metric}");
        }
    }
}

/// A length-delimited field of a protobuf message.
fn field(number: u8, content: &[u8]) -> Vec<u8> {
    [&[number << 3 | 2][..], &varint(content.len() as u64), content].concat()
}

fn varint(mut value: u64) -> Vec<u8> {
    let mut bytes = Vec::new();
    while value >= 0x80 {
        bytes.push(value as u8 | 0x80);
        value >>= 7;
    }
    bytes.push(value as u8);
    bytes
}

fn label(name: &str, value: &str) -> Vec<u8> {
    [field(1, name.as_bytes()), field(2, value.as_bytes())].concat()
}

/// A value with a timestamp, as samples and exemplars have it.
fn timed(tag: u8, value: f64, time: i64) -> Vec<u8> {
    let time = varint(time as u64);
    [&[tag << 3 | 1][..], &value.to_le_bytes(), &[(tag + 1) << 3], &time].concat()
}

/// Sends a series by remote write 1.0.
pub(crate) fn write(
    port: u16,
    labels: &[(&str, &str)],
    samples: &[(f64, i64)],
    exemplars: &[(f64, i64)],
) -> (u16, String) {
    post_with(port, "/api/v1/write", &[], &compress(&encode_series(labels, samples, exemplars))).unwrap()
}

/// A message with one series. Such messages can be concatenated.
pub(crate) fn encode_series(labels: &[(&str, &str)], samples: &[(f64, i64)], exemplars: &[(f64, i64)]) -> Vec<u8> {
    let mut series: Vec<u8> = labels.iter().flat_map(|(name, value)| field(1, &label(name, value))).collect();
    series.extend(samples.iter().flat_map(|(value, time)| field(2, &timed(1, *value, *time))));
    series.extend(
        exemplars
            .iter()
            .flat_map(|(value, time)| field(3, &[field(1, &label("trace_id", "t")), timed(2, *value, *time)].concat())),
    );
    field(1, &series)
}

pub(crate) fn compress(message: &[u8]) -> Vec<u8> {
    snap::raw::Encoder::new().compress_vec(message).unwrap()
}

/// Starts a cluster in one process. Returns it with its port.
fn start_receiver(folder: &Path) -> (Server, u16) {
    let port = free_ports(1)[0];
    std::fs::write(folder.join("prometheus.yml"), "scrape_configs: []\n").unwrap();
    let server = Command::new(binary())
        .arg(format!("--config.file={}", folder.join("prometheus.yml").display()))
        .arg(format!("--storage.path={}", folder.join("data").display()))
        .arg(format!("--web.listen-address=127.0.0.1:{port}"))
        .args(["--shards=1", "--log.level=error", "--web.enable-remote-write-receiver"])
        .args(["--enable-feature=exemplar-storage", "--web.enable-lifecycle"])
        .stdout(Stdio::null())
        .spawn();
    let server = Server(server.unwrap());
    wait_until("the server is ready", TIMEOUT, || get(port, "/-/ready").filter(|(status, _)| *status == 200));
    (server, port)
}

#[test]
fn known_series_pass_first_while_a_receiver_is_overloaded() {
    let folder = tempfile::tempdir().unwrap();
    let (_server, port) = start_receiver(folder.path());
    let now = (value(port, "vector(time())") * 1000.0) as i64;
    let known = &[("__name__", "known")][..];
    let new = &[("__name__", "new")][..];
    assert_eq!(write(port, known, &[(1.0, now - 2)], &[]).0, 204);

    // These requests take 300 of the 512 MiB, and never end.
    let head = "POST /api/v1/write HTTP/1.1\r\nHost: a\r\nContent-Length: 33000000\r\n\r\n";
    let body = vec![0; 30 << 20];
    let unfinished = [(); 10].map(|()| {
        let mut connection = TcpStream::connect(("127.0.0.1", port)).unwrap();
        connection.write_all(head.as_bytes()).and_then(|()| connection.write_all(&body)).unwrap();
        connection
    });
    let mut probes = (0..).map(|number| format!("probe_{number}"));
    wait_until("the receiver has read them", TIMEOUT, || {
        (write(port, &[("__name__", &probes.next()?)], &[(1.0, now)], &[]).0 == 503).then_some(())
    });
    assert_eq!(write(port, known, &[(2.0, now - 1)], &[]).0, 204);
    let (status, message) = write(port, new, &[(3.0, now)], &[]);
    assert!(status == 503 && message.contains("new series wait"), "{status}: {message}");
    assert_eq!([value(port, "known"), value(port, "new")], [2.0, 0.0]);

    drop(unfinished);
    wait_until("the new series is accepted", TIMEOUT, || (write(port, new, &[(3.0, now)], &[]).0 == 204).then_some(()));
    assert_eq!(value(port, "new"), 3.0);
}

fn set_window(folder: &Path, port: u16, window: &str) {
    let config = format!("storage: {{tsdb: {{out_of_order_time_window: {window}}}}}\n");
    std::fs::write(folder.join("prometheus.yml"), config).unwrap();
    assert_eq!(post_with(port, "/-/reload", &[], b"").unwrap().0, 200);
}

#[test]
fn by_default_parallel_queues_lose_nothing_and_a_second_sender_is_refused() {
    let folder = tempfile::tempdir().unwrap();
    let (_server, port) = start_receiver(folder.path());
    let now = (value(port, "vector(time())") * 1000.0) as i64;
    let series = &[("__name__", "a"), ("cluster", "east")][..];
    let send = |minutes_ago: &[i64]| {
        write(port, series, &Vec::from_iter(minutes_ago.iter().map(|minutes| (1.0, now - minutes * 60_000))), &[])
    };
    let stored = (204, String::new());
    let refused = |fault: &str| (400, format!("{fault} for series a{{cluster=\"east\"}}\n"));

    // Some queues still hold their requests when another queue has delivered the rest of an outage of five hours.
    let held = [3, 4, 298, 299, 300];
    assert_eq!(send(&Vec::from_iter((0..320).filter(|minutes| !held.contains(minutes)))), stored);
    for request in [&[299][..], &[3], &[300, 298, 4], &[299]] {
        assert_eq!(send(request), stored, "{request:?}");
    }
    // Another sender has other times or other values.
    assert_eq!(write(port, series, &[(1.0, now - 90_000)], &[]), refused("out of order sample"));
    assert_eq!(write(port, series, &[(2.0, now - 180_000)], &[]), refused("out of order sample"));
    assert_eq!(value(port, &format!("sum_over_time(a%5B1d%5D)&time={}", now as f64 / 1000.0)), 320.0);

    assert_eq!(send(&[7 * 24 * 60 - 1]), stored);
    assert_eq!(send(&[7 * 24 * 60 + 1]), refused("out of bounds"));
    let (_, metrics) = get(port, "/metrics").unwrap();
    assert!(metrics.contains("ringwood_receiver_reordered_samples_total 6\n"), "{metrics}");
    let expired = metrics.lines().find(|line| line.starts_with("ringwood_receiver_expired_samples_total{")).unwrap();
    assert!(expired.contains(r#"site="east""#) && expired.ends_with(" 1"), "{expired}");
}

#[test]
fn late_and_repeated_samples_have_the_outcome_of_prometheus() {
    let folder = tempfile::tempdir().unwrap();
    let (_server, port) = start_receiver(folder.path());
    set_window(folder.path(), port, "0s");
    let now = (value(port, "vector(time())") * 1000.0) as i64;
    let at = |seconds: i64| now + seconds * 1000;
    let a = &[("__name__", "a")][..];
    let stored = (204, String::new());
    let refused = |fault: &str, name: &str| (400, format!("{fault} for series {name}\n"));

    // Many samples, so that the first ones are encoded already when they are repeated.
    let many: Vec<(f64, i64)> = (-400..-100).map(|seconds| (seconds as f64, at(seconds))).collect();
    assert_eq!(write(port, a, &many, &[]), stored);
    assert_eq!(write(port, a, &many, &[]), stored, "a repeated request changes nothing");
    assert_eq!(write(port, a, &[many[7], (1.0, at(-50))], &[]), stored, "a part of it is repeated");
    // Another sender of the same series.
    assert_eq!(write(port, a, &[(7.0, many[7].1)], &[]), refused("out of order sample", "a"));
    assert_eq!(write(port, a, &[(7.0, at(-60)), (2.0, at(-40))], &[]), refused("out of order sample", "a"));
    assert_eq!(write(port, a, &[(7.0, at(-40))], &[]), refused("duplicate sample for timestamp", "a"));
    assert_eq!(write(port, a, &[(7.0, at(-2 * 3600))], &[]), refused("out of bounds", "a"));
    // Unlike in Prometheus, another series may have a backlog of days.
    assert_eq!(write(port, &[("__name__", "b")], &[(1.0, at(-3 * 86_400))], &[]), stored);
    assert_eq!(write(port, &[("__name__", "c")], &[(1.0, at(-8 * 86_400))], &[]), refused("out of bounds", "c"));
    let query = |query: &str| value(port, &format!("{query}&time={}", now as f64 / 1000.0));
    assert_eq!(query("count_over_time(a%5B10m%5D)"), 302.0);
    assert_eq!(query("sum_over_time(a%5B90s%5D)"), 3.0);

    let long = "x".repeat(256 << 10);
    assert_eq!(write(port, &[("__name__", "long"), ("l", &long)], &[(3.0, now)], &[]), stored);
    assert_eq!(query("count(long%7Bl%3D~%22x%2B%22%7D)"), 1.0);

    // Prometheus sends exemplars in series of their own.
    assert_eq!(write(port, a, &[], &[(0.5, at(-40))]), stored);
    assert_eq!(write(port, &[("__name__", "none")], &[], &[(0.5, now)]), stored);
    let exemplars =
        get_json(port, &format!("/api/v1/query_exemplars?query=a&start={}&end={}", at(-60) / 1000, now / 1000));
    assert_eq!(exemplars.unwrap()["data"][0]["exemplars"][0]["labels"]["trace_id"], "t");
    let series = get_json(port, "/api/v1/series?match%5B%5D=none").unwrap();
    assert_eq!(series["data"], Value::Array(Vec::new()), "an exemplar makes no series");

    set_window(folder.path(), port, "1d");
    assert_eq!(write(port, a, &[(7.0, at(-23 * 3600)), (7.0, many[7].1), (7.0, at(-60))], &[]), stored);
    assert_eq!(write(port, a, &[(7.0, at(-25 * 3600))], &[]), refused("too old sample", "a"));
    assert_eq!(query("count_over_time(a%5B2d%5D)"), 304.0);
    assert_eq!(query("sum_over_time(a%5B90s%5D)"), 10.0);
}
