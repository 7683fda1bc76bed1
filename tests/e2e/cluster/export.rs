//! Exports and snapshots, which Prometheus itself reads.

use std::fs;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::Arc;

use model::{Histogram, Labels, STALE_NAN, Span};
use prompb::{FloatSample, HistogramSample, Label, TimeSeries, WriteRequest};
use prost::Message;
use serde_json::Value;

use crate::cluster::{TIMEOUT, binary, wait_until};
use crate::http::{get, get_with, post_with};
use crate::running::Running;

const MINUTE_MS: i64 = 60_000;
pub(crate) const DAY_MS: i64 = 24 * 60 * MINUTE_MS;
/// Samples leave the shards and are merged within seconds.
pub(crate) const FLAGS: [&str; 6] = [
    "--config.file=prometheus.yml",
    "--web.enable-remote-write-receiver",
    "--web.enable-admin-api",
    "--block.duration=4s",
    "--storage.local-retention=0s",
    "--compaction.wait-for-shards=0s",
];
/// The number of samples of a series: one every five minutes for three days.
const STEPS: i64 = 3 * 288;

/// The start of the day that was some days ago.
pub(crate) fn days_ago(days: i64) -> i64 {
    (stdx::Clock::system().wall_ms() / DAY_MS - days) * DAY_MS
}

/// A series of floats.
pub(crate) fn floats(labels: &[(&str, &str)], points: impl IntoIterator<Item = (i64, f64)>) -> TimeSeries {
    let samples = points.into_iter().map(|(timestamp, value)| FloatSample { value, timestamp, start_timestamp: 0 });
    let labels = Label::all_of(&Labels::from_pairs(labels.iter().copied()));
    TimeSeries { labels, samples: samples.collect(), histograms: Vec::new() }
}

/// Three days of counters with resets, a gauge with staleness markers and special values, native histograms, and unusual names.
pub(crate) fn three_days(start_ms: i64) -> Vec<TimeSeries> {
    let times = || (0..STEPS).map(|step| (start_ms + step * 5 * MINUTE_MS + step % 7, step));
    let counter = |pod: i64| {
        let points = times().map(|(time, step)| (time, (step % 500 * pod) as f64));
        floats(&[("__name__", "requests_total"), ("job", "api"), ("pod", &pod.to_string())], points)
    };
    let special = [0.1, -0.0, f64::INFINITY, model::NORMAL_NAN, 1e300, STALE_NAN];
    let gauge = || times().map(|(time, step)| (time, special[step as usize % special.len()]));
    let histogram = |(time, step): (i64, i64)| {
        let count = (step % 300) as f64;
        let positive_spans = vec![Span { offset: -1, length: 2 }];
        let positive_buckets = vec![count, 2.0 * count];
        let histogram =
            Histogram { count: 3.0 * count, sum: count, positive_spans, positive_buckets, ..<_>::default() };
        HistogramSample::new(time, &Arc::new(histogram))
    };
    let others = [
        floats(&[("__name__", "level"), ("Zone", "sorts before the name")], gauge()),
        floats(&[("__name__", "größe.m"), ("job", "a \"b\"\n\\")], gauge()),
        TimeSeries { histograms: times().map(histogram).collect(), ..floats(&[("__name__", "latency")], []) },
    ];
    (1..=40).map(counter).chain(others).collect()
}

pub(crate) fn write(port: u16, tenant: &str, series: Vec<TimeSeries>) {
    let body =
        snap::raw::Encoder::new().compress_vec(&WriteRequest { series, metadata: Vec::new() }.encode_to_vec()).unwrap();
    let headers =
        [("Content-Type", "application/x-protobuf"), ("Content-Encoding", "snappy"), ("X-Scope-OrgID", tenant)];
    assert_eq!(post_with(port, "/api/v1/write", &headers, &body), Some((204, String::new())));
}

/// The data in the response to a request of a tenant.
pub(crate) fn data(port: u16, tenant: &str, path: &str) -> Value {
    let headers = [("X-Scope-OrgID", tenant), ("X-Read-Consistency", "strong")];
    let (status, body) = get_with(SocketAddr::from((Ipv4Addr::LOCALHOST, port)), path, &headers).unwrap();
    assert_eq!(status, 200, "{path}: {body}");
    serde_json::from_str::<Value>(&body).unwrap()["data"].take()
}

/// The series in the answer to an instant query, sorted.
pub(crate) fn answer(port: u16, tenant: &str, query: &str, time_ms: i64) -> Vec<String> {
    let query: String = query.bytes().map(|byte| format!("%{byte:02X}")).collect();
    let data = data(port, tenant, &format!("/api/v1/query?query={query}&time={}", time_ms / 1000));
    let mut series: Vec<String> = data["result"].as_array().unwrap().iter().map(Value::to_string).collect();
    series.sort();
    series
}

/// Runs a program. Returns whether it has succeeded, its output and its messages.
pub(crate) fn run<S: AsRef<std::ffi::OsStr>>(program: &Path, folder: &Path, arguments: &[S]) -> (bool, String, String) {
    let run = Command::new(program).args(arguments).current_dir(folder).stdin(Stdio::null()).output().unwrap();
    (run.status.success(), String::from_utf8(run.stdout).unwrap(), String::from_utf8(run.stderr).unwrap())
}

pub(crate) fn start_single(folder: &Path, flags: &[&str]) -> (Running, u16) {
    fs::create_dir_all(folder).unwrap();
    fs::write(folder.join("prometheus.yml"), "").unwrap();
    Running::single(folder, flags)
}

fn start_prometheus(program: &Path, blocks: &Path) -> (Running, u16) {
    let folder = blocks.parent().unwrap();
    let port = processes::free_ports(1)[0];
    fs::write(folder.join("empty.yml"), "").unwrap();
    let flags = [
        "--config.file=empty.yml".to_owned(),
        format!("--storage.tsdb.path={}", blocks.display()),
        format!("--web.listen-address=127.0.0.1:{port}"),
    ];
    let running = Running::start(program, folder, &flags);
    wait_until("Prometheus is ready", TIMEOUT, || get(port, "/-/ready").filter(|(status, _)| *status == 200));
    (running, port)
}

#[test]
fn prometheus_gives_the_same_answers_from_exports_and_snapshots() {
    let (Some(prometheus), Some(promtool)) = (testkit::tool("prometheus"), testkit::tool("promtool")) else {
        return testkit::skip("exports in Prometheus", "there is no prometheus: `make tools` builds it");
    };
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let start_ms = days_ago(4);
    let (_server, port) = start_single(&folder.join("server"), &FLAGS);
    write(port, "team", three_days(start_ms));
    write(port, "other", vec![floats(&[("__name__", "secret")], [(start_ms, 1.0)])]);
    let deletion =
        format!("/api/v1/admin/tsdb/delete_series?match[]=%7Bpod=%227%22%7D&end={}", start_ms / 1000 + 99_000);
    assert_eq!(post_with(port, &deletion, &[("X-Scope-OrgID", "team")], b"").unwrap().0, 204);
    wait_until("the bucket has all samples", TIMEOUT, || {
        let stored = data(port, "team", "/api/v1/status/storage");
        (stored["days"] == 3 && stored["metrics"].as_array()?.len() == 4).then_some(())
    });
    let end_ms = stdx::Clock::system().wall_ms() + 1000;
    write(port, "team", vec![floats(&[("__name__", "recent")], [(end_ms - 1000, 1.0)])]);

    let url = format!("--url=http://127.0.0.1:{port}");
    let export = |more: &[&str]| run(&binary(), folder, &[&["tool", "export", &url, "--tenant=team"], more].concat());
    let (is_good, _, said) = export(&["all/blocks"]);
    assert!(is_good && said.contains("in 4 blocks"), "{said}");
    let (is_good, _, said) = export(&["all/blocks"]);
    assert!(is_good && said.contains("more days already"), "{said}");
    let (is_good, analysis, said) = run(&promtool, folder, &["tsdb", "analyze", "--extended", "all/blocks"]);
    assert!(is_good && analysis.contains("Total Series: "), "{analysis}{said}");
    let (status, body) = post_with(port, "/api/v1/admin/tsdb/snapshot", &[("X-Scope-OrgID", "team")], b"").unwrap();
    assert_eq!(status, 200, "{body}");
    let name = serde_json::from_str::<Value>(&body).unwrap()["data"]["name"].take();
    let snapshot = folder.join("server/data/snapshots").join(name.as_str().unwrap());
    for blocks in [folder.join("all/blocks"), snapshot] {
        let (_prometheus, other) = start_prometheus(&prometheus, &blocks);
        for query in [
            r#"{__name__=~".+"}[5d]"#,
            r#"requests_total{pod=~"1.",job="api"}[5d]"#,
            "count_over_time(level[5d:5m])",
            "resets(latency[5d])",
            "increase(requests_total[5d])",
        ] {
            let expected = answer(port, "team", query, end_ms);
            assert!(!expected.is_empty() && answer(other, "team", query, end_ms) == expected, "{query}");
        }
    }

    // Promtool reads the text once for every two hours.
    let range = [format!("--start={}", start_ms / 1000 + 600), format!("--end={}", start_ms / 1000 + 7200)];
    let (is_good, _, said) =
        export(&["text.om", "--match={__name__=~'l.*|g.*'}", "--match=level", &range[0], &range[1]]);
    assert!(is_good && said.contains("36 samples. Left out 8 staleness markers and 22 native histograms"), "{said}");
    let arguments = ["tsdb", "create-blocks-from", "openmetrics", "text.om", "text/blocks"];
    let (is_good, _, said) = run(&promtool, folder, &arguments);
    assert!(is_good, "{said}");
    let (_prometheus, other) = start_prometheus(&prometheus, &folder.join("text/blocks"));
    let floats = |port| answer(port, "team", r#"{__name__=~"level|g.*"}[110m]"#, start_ms + 7_200_000);
    assert_eq!((floats(other).len(), floats(other)), (2, floats(port)));

    assert!(export(&["all.parquet"]).0 && fs::read(folder.join("all.parquet")).unwrap().ends_with(b"PAR1"));
    for (arguments, fault) in [
        (&["all/blocks", "--match=level"][..], "is not empty"),
        (&["server/data/bucket/blocks/team"], "is in the bucket of the cluster"),
        (&["ftp://thanos/blocks"], "ftp"),
        (&["s3:/thanos"], "looks like a URL"),
        (&["s3://thanos/all.parquet"], "only blocks go to a bucket"),
        (&["s3://thanos/blocks?region=eu"], "use --destination.setting"),
        (&["memory://"], "would be gone"),
        (&["none", "--scratch-dir=s3://thanos"], "--scratch-dir: expected a local path"),
        (&["all.parquet"], "exists already"),
        (&["none.om.gz"], "does not compress; use `ringwood tool export - | gzip > none.om.gz`"),
        (&["none.parquet", "--match=secret"], "tenant team has no such samples"),
        (&["none", "--match={"], "--match {: "),
        (&["none", "--start=2", "--end=1"], "before it starts"),
    ] {
        let (is_good, _, said) = export(arguments);
        assert!(!is_good && said.contains(fault), "{arguments:?}: {said}");
    }
    assert_eq!(fs::read_dir(folder).unwrap().count(), 5, "server, all, text, text.om and all.parquet");
}

#[test]
fn a_snapshot_can_skip_the_head_and_leaves_nothing_if_it_fails() {
    let folder = tempfile::tempdir().unwrap();
    let (_server, port) = start_single(folder.path(), &[&FLAGS[..3], &["--query.memory-limit=1KiB"]].concat());
    // Older samples would be shipped at once.
    let now_ms = stdx::Clock::system().wall_ms();
    let recent = |pod: u32| floats(&[("__name__", "up"), ("pod", &pod.to_string())], [(now_ms, 1.0)]);
    write(port, "anonymous", (0..500).map(recent).collect());
    let snapshot = |parameters| post_with(port, &format!("/api/v1/admin/tsdb/snapshot{parameters}"), &[], b"").unwrap();
    let entries = |folder: &Path| fs::read_dir(folder).unwrap().map(|it| it.unwrap().path()).collect::<Vec<_>>();
    let snapshots = folder.path().join("data/snapshots");
    fs::create_dir_all(snapshots.join("killed.tmp-for-creation")).unwrap();
    let (status, body) = snapshot("");
    assert!(status == 500 && body.contains("create snapshot: ") && entries(&snapshots).is_empty(), "{body}");
    assert_eq!(snapshot("?skip_head=maybe").0, 400);
    assert_eq!(snapshot("?skip_head=true").0, 200);
    assert_eq!(entries(&snapshots).iter().map(|it| entries(it).len()).collect::<Vec<_>>(), [0]);
}
