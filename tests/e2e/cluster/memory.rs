//! Memory stays within its budget, regardless of the number of scraped series.

use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::net::{TcpListener, TcpStream};
use std::process::Command;

use crate::alerts::Monitor;
use crate::cluster::{Cluster, Options, TIMEOUT, wait_until};
use crate::fleet::Fleet;
use crate::http::{get, post_with};
use crate::journal::check;
use crate::running::Running;

const TARGETS: usize = 8;
/// The memory budget of the heads, in bytes: enough for the fleet and a node_exporter.
const LIMIT: &str = "8MiB";
const LIMIT_BYTES: f64 = (8 << 20) as f64;
/// Ten times as many series as fit into the budget.
const CROWD: usize = 80_000;
/// The size of series is estimated when they are accepted.
const TOLERANCE: f64 = 1.25;
/// Accepted series grow until their window is cut, by at most this many bytes per sample: 4.3 were measured.
const SAMPLE_BYTES: f64 = 5.0;

#[test]
fn a_limit_that_is_resized_in_place_is_followed() {
    if !crate::net::enter("memory::a_limit_that_is_resized_in_place_is_followed") {
        return;
    }
    // The files stand for the control group, in both its versions. Only the namespace of this test has them.
    let setup = "ip link set lo up && mount -t tmpfs cgroup /sys/fs/cgroup && mkdir /sys/fs/cgroup/memory";
    assert!(Command::new("sh").args(["-c", setup]).status().unwrap().success());
    let resize = |mebibytes: u64| {
        for file in ["memory.max", "memory/memory.limit_in_bytes"] {
            fs::write(format!("/sys/fs/cgroup/{file}"), (mebibytes << 20).to_string()).unwrap();
        }
    };
    resize(1024);
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("prometheus.yml"), "").unwrap();
    let (_process, port) = Running::single(folder.path(), &["--config.file=prometheus.yml", "--shards=1"]);
    for mebibytes in [1024, 512, 2048] {
        resize(mebibytes);
        let limits = [("memory_limit_bytes", mebibytes << 20), ("ingester_head_memory_limit_bytes", mebibytes << 19)];
        wait_until(&format!("the process has {limits:?}"), TIMEOUT, || {
            let metrics = get(port, "/metrics")?.1;
            limits.iter().all(|(name, bytes)| metrics.contains(&format!("\nringwood_{name} {bytes}\n"))).then_some(())
        });
    }
}

#[test]
fn excess_series_are_rejected_and_existing_ones_continue() {
    let fleet = Fleet::start(TARGETS);
    let mut cluster = Cluster::start(&fleet, Options { memory_limit: LIMIT, ..Options::default() });
    cluster.wait_for_scrapes(3 * TARGETS);
    assert!(!has_refused(&cluster), "the fleet fits into the budget");
    let before = resident(&cluster);

    cluster.scrape_also("crowd", start_crowd());
    wait_until("new series are refused", TIMEOUT, || has_refused(&cluster).then_some(()));
    for _ in 0..5 {
        cluster.wait_for_more_scrapes(2 * TARGETS);
        heads_stay_small(&cluster, stored(&cluster));
    }
    wait_until("the crowd is the culprit", TIMEOUT, || {
        let is_named = |name: &&str| cluster.log(name).contains("the metric crowd");
        ["ingester-1", "ingester-2", "ingester-3"].iter().any(is_named).then_some(())
    });
    check(&cluster, &fleet);
    let crowded = resident(&cluster);
    let stored_before = stored(&cluster);

    // Replay and catching up must not need more memory than normal operation.
    cluster.kill("ingester-1");
    cluster.restart("ingester-1");
    cluster.wait_until_settled();
    stays_below(&cluster, before.max(crowded));
    cluster.kill("ingester-2");
    cluster.wipe("ingester-2");
    cluster.restart("ingester-2");
    cluster.wait_until_settled();
    cluster.wait_for_more_scrapes(TARGETS);
    stays_below(&cluster, before.max(crowded));
    heads_stay_small(&cluster, stored_before + stored(&cluster));
    check(&cluster, &fleet);
    // The leaders of the shards with the excess series reject them.
    let is_logged = |name: &&str| cluster.log(name).contains("new series are refused");
    wait_until("the rejection is logged", TIMEOUT, || {
        ["ingester-1", "ingester-2", "ingester-3"].iter().any(is_logged).then_some(())
    });
}

#[test]
fn above_the_disk_limit_only_known_series_are_stored() {
    let folder = tempfile::tempdir().unwrap();
    let write = |port, line: &str| post_with(port, "/write", &[], line.as_bytes()).unwrap();
    let (running, port) = Running::single(folder.path(), &["--web.enable-influx-receiver"]);
    assert_eq!(write(port, "known value=1").0, 204);
    drop(running);

    let (_running, port) =
        Running::single(folder.path(), &["--web.enable-influx-receiver", "--storage.disk-limit=1KiB"]);
    let mut lines = (0..).map(|number| format!("new{number} value=1"));
    let (_, why) =
        wait_until("a refusal", TIMEOUT, || Some(write(port, &lines.next()?)).filter(|(status, _)| *status == 400));
    assert!(why.contains("raise --storage.disk-limit"), "{why}");
    assert_eq!(write(port, "known value=2").0, 204);
    let monitor = Monitor::of_ports(&[port]);
    assert_eq!(write(port, "further value=1").0, 400);
    monitor.wait_for_alerts(&["RingwoodDiskFilling", "RingwoodPushesRefused"]);
}

fn has_refused(cluster: &Cluster) -> bool {
    cluster.most("scraper", "ringwood_target_scrapes_refused_series_total") > 0.0
}

fn resident(cluster: &Cluster) -> f64 {
    cluster.most("ingester", "process_resident_memory_bytes")
}

/// Samples that were stored so far. The counter of a restarted leader starts at zero.
fn stored(cluster: &Cluster) -> f64 {
    cluster.sum("ingester", "ringwood_ingester_stored_samples_total")
}

fn heads_stay_small(cluster: &Cluster, samples: f64) {
    let used = cluster.most("ingester", "ringwood_ingester_head_memory_bytes");
    let allowed = LIMIT_BYTES * TOLERANCE + samples * SAMPLE_BYTES;
    assert!(used < allowed, "the heads use {used} bytes of {LIMIT}, with {samples} samples");
}

fn stays_below(cluster: &Cluster, running: f64) {
    let now = resident(cluster);
    assert!(now < running * TOLERANCE, "an ingester uses {now} bytes, and used {running} before");
}

/// A target with a page of many series. It runs until the process exits.
fn start_crowd() -> u16 {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    std::thread::spawn(move || {
        let page: String = (0..CROWD).map(|number| format!("crowd{{number=\"{number}\"}} 1\n")).collect();
        for stream in listener.incoming().map_while(Result::ok) {
            // The client may close the connection.
            drop(serve(stream, &page));
        }
    });
    port
}

/// Answers one request and closes the connection.
fn serve(mut stream: TcpStream, page: &str) -> std::io::Result<()> {
    let mut lines = BufReader::new(stream.try_clone()?).lines();
    while lines.next().transpose()?.is_some_and(|line| !line.is_empty()) {}
    let head = "HTTP/1.1 200 OK\r\nContent-Type: text/plain; version=0.0.4\r\nConnection: close\r\nContent-Length:";
    write!(stream, "{head} {}\r\n\r\n{page}", page.len())
}
