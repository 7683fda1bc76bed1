//! A process gives back the disk space of data that it no longer needs, and a single process goes on when its disk is full.

use std::collections::BTreeSet;
use std::fs;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::time::Duration;

use serde_json::Value;
use stdx::{Clock, Rng};
use tempfile::TempDir;

use crate::alerts::Monitor;
use crate::backup::order;
use crate::cluster::{TIMEOUT, binary, wait_until};
use crate::export::{self, DAY_MS, FLAGS, floats, start_single};
use crate::http::{get, get_json, post_with, query};
use crate::net::{SmallDisk, enter};
use crate::receiver::Receiver;
use crate::remote_write::{compress, encode_series, write};
use crate::running::Running;

/// What the messages about a full disk contain.
const NO_SPACE: &str = "no space left on the disk";

/// Pushes ten random samples for each of 500 series. The process may refuse them while it starts.
fn push(port: u16) {
    let (now_ms, rng) = (Clock::system().wall_ms(), Rng::from_entropy());
    let series = |number: u32| {
        let samples = Vec::from_iter((0..10).map(|step| (rng.u64() as f64, now_ms - 10 + step)));
        encode_series(&[("__name__", "load"), ("n", &number.to_string())], &samples, &[])
    };
    post_with(port, "/api/v1/write", &[], &compress(&Vec::from_iter((0..500).flat_map(series))));
}

/// The files of the segments that a process has mapped, also those that are deleted.
fn mapped_segments(running: &Running) -> Vec<PathBuf> {
    let maps = fs::read_to_string(format!("/proc/{}/maps", running.process.id())).unwrap();
    let paths = maps.lines().filter_map(|line| line.split_whitespace().nth(5)).map(PathBuf::from);
    paths.filter(|path| path.file_name().is_some_and(|name| name.to_string_lossy().starts_with("seg"))).collect()
}

/// The scrub lists the segments that a process finds at its start, and takes hours to go through them.
#[test]
fn dropped_segments_do_not_stay_mapped() {
    let folder = tempfile::tempdir().unwrap();
    let flags = "--web.enable-remote-write-receiver --shards=1 --block.duration=4s --storage.local-retention=12s \
                 --storage.max-replay-bytes=256KiB";
    let flags = Vec::from_iter(flags.split_whitespace());
    let (running, port) = Running::single(folder.path(), &flags);
    wait_until("three segments are saved", TIMEOUT, || {
        push(port);
        (mapped_segments(&running).len() >= 3).then_some(())
    });
    drop(running);

    let (running, port) = Running::single(folder.path(), &flags);
    let at_start = mapped_segments(&running);
    assert!(!at_start.is_empty());
    wait_until("the first segments are unmapped", TIMEOUT, || {
        push(port);
        mapped_segments(&running).iter().all(|path| !at_start.contains(path)).then_some(())
    });
}

#[test]
fn a_percentage_of_the_disk_replaces_the_size_limit() {
    if !enter("disk_space::a_percentage_of_the_disk_replaces_the_size_limit") {
        return;
    }
    let (folder, disk) = small_disk();
    fs::write(folder.path().join("prometheus.yml"), "storage: {tsdb: {retention: {size: 1TB, percentage: 75}}}")
        .unwrap();
    let (running, port) = Running::single(folder.path(), &["--config.file=prometheus.yml"]);
    assert_eq!(get_json(port, "/api/v1/status/runtimeinfo").unwrap()["data"]["storageRetention"], "100y or 48MiB");
    drop(running);
    disk.remove();
}

#[test]
fn the_default_size_limit_warns_is_held_by_an_import_and_ends_with_a_policy() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let (_running, port) = start_single(
        folder,
        &[&FLAGS[..], &["--bucket.volume-size=1280KiB", "--compaction.deletion-delay=4s", "--shards=1"]].concat(),
    );
    let shown = || order(folder, port, &["retention", "show"]);
    assert_eq!(shown()["defaultSizeLimitBytes"], 1 << 20);

    // Random values take eight bytes each, so these take about a quarter of the limit, within one day.
    let (start_ms, rng) = (Clock::system().wall_ms() - DAY_MS / 2, Rng::from_entropy());
    let points = (0..30_000).map(|step| (start_ms + step, rng.u64() as f64));
    export::write(port, "a", vec![floats(&[("__name__", "m")], points)]);
    Monitor::of_ports(&[port]).wait_for_alerts(&["RingwoodHistoryNearLimit"]);

    fs::write(folder.join("old.om"), format!("orders 1 {}\n# EOF\n", export::days_ago(5) / 1000)).unwrap();
    let url = format!("--url=http://127.0.0.1:{port}");
    let (is_good, _, said) = export::run(&binary(), folder, &["tool", "import", "old.om", &url]);
    assert!(is_good, "{said}");
    wait_until("the import holds the limit", TIMEOUT, || (shown()["holds"][0] == "import").then_some(()));

    order(folder, port, &["retention", "confirm", "--yes"]);
    wait_until("the hold ends", TIMEOUT, || shown()["holds"][0].is_null().then_some(()));
    fs::write(folder.join("past.yml"), "groups: [{name: g, rules: [{record: one, expr: vector(1)}]}]").unwrap();
    let [start, end] = [0, 600].map(|seconds| (export::days_ago(4) / 1000 + seconds).to_string());
    let backfill = ["tool", "backfill-rules", "past.yml", "--start", &start, "--end", &end, &url];
    let (is_good, _, said) = export::run(&binary(), folder, &backfill);
    assert!(is_good, "{said}");
    wait_until("the backfill holds the limit", TIMEOUT, || (shown()["holds"][0] == "import").then_some(()));

    order(folder, port, &["retention", "set", "--yes", "raw: forever"]);
    let shown = shown();
    assert!(shown["defaultSizeLimitBytes"].is_null() && shown["holds"][0].is_null(), "{shown}");
}

#[test]
fn a_single_process_starts_on_a_full_disk_and_stores_samples_once_there_is_room() {
    if !enter("disk_space::a_single_process_starts_on_a_full_disk_and_stores_samples_once_there_is_room") {
        return;
    }
    let (folder, disk) = small_disk();
    let start = || Running::single(folder.path(), &["--web.enable-remote-write-receiver"]);
    let push = |port, name| write(port, &[("__name__", name)], &[(1.0, Clock::system().wall_ms())], &[]);
    let has_reserve = || folder.path().join("data/reserve").metadata().is_ok_and(|file| file.len() > 0).then_some(());
    let (running, port) = start();
    wait_until("a sample is stored", TIMEOUT, || (push(port, "before").0 == 204).then_some(()));
    wait_until("the reserve is set aside", TIMEOUT, has_reserve);
    drop(running);
    disk.fill();

    // A service manager restarts the process again and again.
    for _ in 0..2 {
        drop(start());
    }
    let (running, port) = start();
    wait_until("the sample is read", TIMEOUT, || query(port, "before")["data"]["result"].get(0).cloned());
    let (status, message) = push(port, "refused");
    assert!(status == 503 && message.contains(NO_SPACE), "{status}: {message}");
    disk.make_room();
    wait_until("a sample is stored again", TIMEOUT, || (push(port, "after").0 == 204).then_some(()));
    wait_until("the reserve is set aside again", TIMEOUT, has_reserve);
    drop(running);
    disk.remove();
}

#[test]
fn a_single_process_goes_on_while_another_program_takes_all_free_space() {
    if !enter("disk_space::a_single_process_goes_on_while_another_program_takes_all_free_space") {
        return;
    }
    let (folder, disk) = small_disk();
    let folder = folder.path();
    let alertmanager = Receiver::start();
    let address = format!("static_configs: [{{targets: ['127.0.0.1:{}']}}]", alertmanager.port);
    let config = format!(
        "global: {{scrape_interval: 1s, evaluation_interval: 1s}}\nrule_files: [rules.yml]\n\
         scrape_configs: [{{job_name: any, {address}}}]\nalerting: {{alertmanagers: [{{{address}}}]}}"
    );
    fs::write(folder.join("prometheus.yml"), config).unwrap();
    fs::write(
        folder.join("rules.yml"),
        "groups: [{name: g, rules: [{alert: Down, expr: 'max_over_time(up[5s]) == 0'}]}]",
    )
    .unwrap();
    let flags = "--web.enable-pushgateway --web.enable-influx-receiver --web.enable-otlp-receiver --shards=3 \
                 --storage.max-replay-bytes=256KiB --rules.alert.resend-delay=1s";
    let flags = Vec::from_iter(FLAGS.into_iter().chain(flags.split_whitespace()));
    let mut pusher = Pusher::default();
    let (mut running, mut port) = Running::single(folder, &flags);
    // In the first round, the log has allocated room in advance. In the second one it has not, because it was opened on a full disk.
    for _ in 0..2 {
        wait_until("a sample is stored", TIMEOUT, || pusher.push(port).is_none().then_some(()));
        wait_until("the alert fires", TIMEOUT, || is_firing(port).then_some(()));
        let (since_ms, until_ms) = while_taking_all_space(&folder.join("data"), || {
            let message = wait_until("a push is refused", TIMEOUT, || pusher.push(port));
            assert!(message.contains(NO_SPACE), "{message}");
            let since_ms = Clock::system().wall_ms();
            wait_until("the outage is reported for longer than the range of the alert", TIMEOUT, || {
                check_refusals(port);
                pusher.check_stored(port);
                assert!(is_firing(port));
                let mut late = alertmanager.timed_documents().into_iter().filter(|(ms, _)| *ms > since_ms + 10_000);
                late.find(|(_, alerts)| alerts.to_string().contains(NO_SPACE))
            });
            (since_ms, Clock::system().wall_ms())
        });
        wait_until("a sample is stored again", TIMEOUT, || pusher.push(port).is_none().then_some(()));
        let seconds = (until_ms - since_ms) / 1000;
        let scrapes = format!("count_over_time(up[{seconds}s] @ {}) >= {}", until_ms / 1000, seconds / 2);
        wait_until("the scrapes are delivered", TIMEOUT, || query(port, &scrapes)["data"]["result"].get(0).cloned());

        // A killed process would leave the room that its log has allocated to the next start.
        assert!(Command::new("kill").arg(running.process.id().to_string()).status().unwrap().success());
        assert!(running.process.wait_for_end("the process stops").success());
        disk.fill();
        (running, port) = Running::single(folder, &flags);
        pusher.check_stored(port);
        check_refusals(port);
        disk.make_room();
    }
    drop(running);
    disk.remove();
}

/// Pushes numbered series, and remembers those that were acknowledged.
#[derive(Default)]
struct Pusher {
    sent_count: u64,
    acknowledged: BTreeSet<String>,
}

impl Pusher {
    /// Returns the message of a refusal. The other samples make the log grow, and snapshots due.
    fn push(&mut self, port: u16) -> Option<String> {
        push(port);
        self.sent_count += 1;
        let number = self.sent_count.to_string();
        match write(port, &[("__name__", "numbered"), ("n", &number)], &[(1.0, Clock::system().wall_ms())], &[]) {
            (204, _) => {
                self.acknowledged.insert(number);
                None
            }
            (503, message) => Some(message),
            other => panic!("{other:?}"),
        }
    }

    fn check_stored(&self, port: u16) {
        let answer = query(port, "last_over_time(numbered[1h])");
        let series = answer["data"]["result"].as_array().expect("the query is answered");
        let stored = BTreeSet::from_iter(series.iter().map(|it| it["metric"]["n"].as_str().unwrap().to_owned()));
        assert!(stored.is_superset(&self.acknowledged), "{stored:?} lacks some of {:?}", self.acknowledged);
    }
}

/// Checks that the process is ready, and that each protocol gets its refusal long before a write would time out.
fn check_refusals(port: u16) {
    for path in ["/-/healthy", "/-/ready", "/api/v1/targets", "/api/v1/status/runtimeinfo"] {
        assert_eq!(get(port, path).unwrap().0, 200, "{path}");
    }
    let began_ms = Clock::system().wall_ms();
    let otlp = format!(
        r#"{{"resourceMetrics": [{{"scopeMetrics": [{{"metrics": [{{"name": "m", "gauge": {{"dataPoints":
            [{{"timeUnixNano": "{began_ms}000000", "asDouble": 1}}]}}}}]}}]}}]}}"#
    );
    let answers = [
        write(port, &[("__name__", "m")], &[(1.0, began_ms)], &[]),
        post_with(port, "/api/v1/otlp/v1/metrics", &[("Content-Type", "application/json")], otlp.as_bytes()).unwrap(),
        post_with(port, "/write", &[], b"m value=1\n").unwrap(),
        post_with(port, "/metrics/job/batch", &[], b"m 1\n").unwrap(),
    ];
    for (status, message) in answers {
        assert!(status == 503 && message.contains(NO_SPACE), "{status}: {message}");
    }
    assert!(Clock::system().wall_ms() - began_ms < 5000);
}

fn is_firing(port: u16) -> bool {
    get_json(port, "/api/v1/alerts").unwrap_or(Value::Null)["data"]["alerts"][0]["state"] == "firing"
}

/// Runs `during` beside a thread that takes every byte that becomes free in a folder, and then frees these bytes.
fn while_taking_all_space<T>(folder: &Path, during: impl FnOnce() -> T) -> T {
    let path = folder.join("other-program");
    let mut file = fs::File::create(&path).unwrap();
    let outcome = std::thread::scope(|scope| {
        let (_running, stopped) = channel::<()>();
        scope.spawn(move || {
            while stopped.recv_timeout(Duration::from_millis(1)) == Err(RecvTimeoutError::Timeout) {
                while file.write_all(&[0; 4096]).is_ok() {}
            }
        });
        during()
    });
    fs::remove_file(path).unwrap();
    outcome
}

/// A folder whose data directory is a disk of 64 MiB. Needs the namespaces of [`enter`].
fn small_disk() -> (TempDir, SmallDisk) {
    assert!(Command::new("ip").args(["link", "set", "lo", "up"]).status().unwrap().success());
    let folder = tempfile::tempdir().unwrap();
    fs::create_dir(folder.path().join("data")).unwrap();
    let disk = SmallDisk::put_below(&folder.path().join("data"), "64m");
    (folder, disk)
}
