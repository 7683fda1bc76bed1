//! HA pairs that write to Ringwood, such as two real Prometheus servers, one with each version of the protocol.

use std::fs;
use std::path::Path;
use std::process::Command;

use processes::free_ports;
use serde_json::json;

use crate::cluster::{TIMEOUT, wait_until};
use crate::http::{get, get_json, post_with, query};
use crate::remote_write::{compress, encode_series, write};
use crate::running::Running;

/// Starts a replica that scrapes the receiver. It renames one metric, which shows when it is elected.
fn start_replica(program: &Path, folder: &Path, receiver: u16, name: &str, message: &str) -> Running {
    let folder = folder.join(name);
    let config = format!(
        "global: {{scrape_interval: 1s, external_labels: {{cluster: east, __replica__: {name}}}}}
scrape_configs:
- {{job_name: pair, static_configs: [{{targets: ['127.0.0.1:{receiver}']}}]}}
remote_write:
- url: http://127.0.0.1:{receiver}/api/v1/write
  protobuf_message: {message}
  queue_config: {{batch_send_deadline: 100ms}}
  metadata_config: {{send_interval: 1s}}
  write_relabel_configs:
  - {{source_labels: [__name__], regex: process_resident_memory_bytes, target_label: __name__, replacement: from_{name}}}
"
    );
    fs::create_dir(&folder).unwrap();
    fs::write(folder.join("prometheus.yml"), config).unwrap();
    let listen = format!("--web.listen-address=127.0.0.1:{}", free_ports(1)[0]);
    Running::start(program, &folder, &[listen, "--enable-feature=metadata-wal-records".to_owned()])
}

/// The times of a metric's samples, in ms.
fn times(port: u16, metric: &str) -> Vec<i64> {
    let answer = get_json(port, &format!("/api/v1/query?query={metric}%5B10m%5D")).unwrap_or_default();
    let samples = answer["data"]["result"][0]["values"].as_array().into_iter().flatten();
    samples.map(|sample| (sample[0].as_f64().unwrap() * 1000.0).round() as i64).collect()
}

#[test]
fn one_replica_is_stored_with_its_metadata_and_the_other_one_takes_over() {
    let Some(program) = testkit::tool("prometheus") else {
        return testkit::skip("a pair of Prometheus servers", "there is no prometheus: `make tools` builds it");
    };
    let folder = tempfile::tempdir().unwrap();
    let port = free_ports(1)[0];
    fs::write(folder.path().join("empty.yml"), "scrape_configs: []\n").unwrap();
    let listen = format!("--web.listen-address=127.0.0.1:{port}");
    let flags = [&listen, "--config.file=empty.yml", "--storage.path=data", "--web.enable-remote-write-receiver"];
    let _receiver = Running::ringwood(folder.path(), &flags.map(str::to_owned));
    let has_type = |metric: &str| {
        let metadata = get_json(port, &format!("/api/v1/metadata?metric={metric}"))?;
        (metadata["data"][metric][0]["type"] == "gauge").then_some(())
    };

    let first = start_replica(&program, folder.path(), port, "a", "prometheus.WriteRequest");
    wait_until("the first replica is stored", TIMEOUT, || (times(port, "from_a").len() > 1).then_some(()));
    wait_until("metadata of version 1 are stored", TIMEOUT, || has_type("process_resident_memory_bytes"));
    let _second = start_replica(&program, folder.path(), port, "b", "io.prometheus.write.v2.Request");
    wait_until("samples are dropped", TIMEOUT, || {
        (!get(port, "/metrics")?.1.contains("receiver_deduplicated_samples_total 0\n")).then_some(())
    });
    drop(first);
    wait_until("the second replica is stored", TIMEOUT, || (times(port, "from_b").len() > 2).then_some(()));
    wait_until("metadata of version 2 are stored", TIMEOUT, || has_type("from_b"));

    let of_first = times(port, "from_a");
    let of_second = times(port, "from_b");
    // A late scrape on a busy machine shortens the measured interval.
    let distances = of_first.windows(2).chain(of_second.windows(2)).map(|pair| pair[0].abs_diff(pair[1]));
    let interval_ms = distances.fold(500, u64::min);
    let is_apart = of_first.iter().all(|a| of_second.iter().all(|b| a.abs_diff(*b) >= interval_ms));
    assert!(is_apart, "an interval has samples of both: {of_first:?} and {of_second:?}");
    let up = json!([{"__name__": "up", "cluster": "east", "instance": format!("127.0.0.1:{port}"), "job": "pair"}]);
    assert_eq!(get_json(port, "/api/v1/series?match%5B%5D=up").unwrap()["data"], up);
}

#[test]
fn the_last_failed_scrape_of_a_pair_is_stored_when_its_receiver_stops() {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("empty.yml"), "scrape_configs: []\n").unwrap();
    let flags = ["--config.file=empty.yml", "--storage.path=data", "--web.enable-remote-write-receiver"];
    let (receiver, port) = Running::single(folder.path(), &flags);
    let start_ms = stdx::Clock::system().wall_ms() - 200_000;
    // Replica b stops, and the next scrape of a fails before that is known.
    for (replica, second, up) in [("b", 0, 1.0), ("a", 5, 1.0), ("b", 60, 1.0), ("a", 65, 1.0), ("a", 125, 0.0)] {
        let labels =
            [("__name__", "up"), ("__replica__", replica), ("cluster", "east"), ("instance", "a"), ("job", "pair")];
        assert_eq!(write(port, &labels, &[(up, start_ms + second * 1000)], &[]).0, 204);
    }
    assert_eq!(times(port, "up"), [start_ms, start_ms + 60_000]);
    assert!(Command::new("kill").arg(receiver.process.id().to_string()).status().unwrap().success());
    assert!(receiver.process.wait_for_end("the receiver stops").success());
    let (_receiver, port) = Running::single(folder.path(), &flags);
    assert_eq!(times(port, "up"), [start_ms, start_ms + 60_000, start_ms + 125_000]);
}

#[test]
fn the_paths_of_a_kubelet_have_their_own_elections() {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("empty.yml"), "scrape_configs: []\n").unwrap();
    let flags = ["--config.file=empty.yml", "--storage.path=data", "--web.enable-remote-write-receiver"];
    let (_receiver, port) = Running::single(folder.path(), &flags);
    let start_ms = stdx::Clock::system().wall_ms() - 400_000;
    for minute in 0..5 {
        // The path `cadvisor` fails for both replicas from the third minute on.
        let cadvisor = f64::from(u8::from(minute < 2));
        for (replica, path, second, up) in [
            ("a", "own", 0, 1.0),
            ("a", "cadvisor", 10, cadvisor),
            ("b", "own", 15, 1.0),
            ("b", "cadvisor", 25, cadvisor),
        ] {
            let labels = [
                ("__name__", "up"),
                ("__replica__", replica),
                ("cluster", "east"),
                ("instance", "a"),
                ("job", "kubelet"),
                ("metrics_path", path),
            ];
            assert_eq!(write(port, &labels, &[(up, start_ms + (minute * 60 + second) * 1000)], &[]).0, 204);
        }
    }
    let of_first_replica = Vec::from_iter((0..5).map(|minute| start_ms + minute * 60_000));
    assert_eq!(times(port, "up%7Bmetrics_path=%22own%22%7D"), of_first_replica);
    wait_until("the failure is stored", TIMEOUT, || {
        query(port, "up{metrics_path='cadvisor'} == 0")["data"]["result"].get(0).cloned()
    });
}

#[test]
fn if_both_replicas_fail_a_killed_receiver_loses_neither_the_failure_nor_its_markers() {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("empty.yml"), "scrape_configs: []\n").unwrap();
    let flags = ["--config.file=empty.yml", "--storage.path=data", "--web.enable-remote-write-receiver"];
    let start_ms = stdx::Clock::system().wall_ms() - 200_000;
    let scrape = |port, replica, second: i64, is_up: bool| {
        let values = if is_up { [1.0, 7.0] } else { [0.0, f64::from_bits(0x7ff0_0000_0000_0002)] };
        for (metric, value) in ["up", "orders"].into_iter().zip(values) {
            let labels = [
                ("__name__", metric),
                ("__replica__", replica),
                ("cluster", "east"),
                ("instance", "a"),
                ("job", "pair"),
            ];
            assert_eq!(write(port, &labels, &[(value, start_ms + second * 1000)], &[]).0, 204);
        }
    };
    let (receiver, port) = Running::single(folder.path(), &flags);
    for (replica, second) in [("a", 0), ("b", 5), ("a", 60), ("b", 65), ("a", 120)] {
        scrape(port, replica, second, second < 120);
    }
    assert_eq!(times(port, "up"), [start_ms, start_ms + 60_000]);
    drop(receiver);
    let (_receiver, port) = Running::single(folder.path(), &flags);
    scrape(port, "b", 125, false);
    assert_eq!(times(port, "up"), [start_ms, start_ms + 60_000, start_ms + 125_000]);
    assert_eq!(query(port, "orders")["data"]["result"], json!([]));
}

#[test]
fn a_marker_that_arrives_before_its_up_is_stored_only_if_its_scrape_has_succeeded() {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("empty.yml"), "scrape_configs: []\n").unwrap();
    let flags = ["--config.file=empty.yml", "--storage.path=data", "--web.enable-remote-write-receiver"];
    let (_receiver, port) = Running::single(folder.path(), &flags);
    let start = stdx::Clock::system().wall_ms() / 1000 - 250;
    let send = |replica, metric, second: i64, value| {
        let labels =
            [("__name__", metric), ("__replica__", replica), ("cluster", "east"), ("instance", "a"), ("job", "j")];
        assert_eq!(write(port, &labels, &[(value, (start + second) * 1000)], &[]).0, 204);
    };
    let exists = |second: i64| {
        let answer = get_json(port, &format!("/api/v1/query?query=orders&time={}", start + second)).unwrap();
        answer["data"]["result"] != json!([])
    };
    let succeed = |replica, second| ["orders", "up"].into_iter().for_each(|metric| send(replica, metric, second, 1.0));
    for (replica, second) in [("a", 0), ("b", 20), ("a", 60), ("b", 80)] {
        succeed(replica, second);
    }
    send("a", "orders", 120, model::STALE_NAN);
    send("a", "up", 120, 0.0);
    succeed("b", 140);
    succeed("a", 180);
    send("b", "orders", 200, model::STALE_NAN);
    send("b", "up", 200, 1.0);
    wait_until("the series ends", TIMEOUT, || (!exists(205)).then_some(()));
    assert!(exists(125), "the failed scrape has ended the series");
}

#[test]
fn pairs_with_one_name_in_two_sites_are_both_stored() {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("empty.yml"), "scrape_configs: []\n").unwrap();
    let flags = [
        "--config.file=empty.yml",
        "--storage.path=data",
        "--web.enable-remote-write-receiver",
        "--receiver.cluster-label=prometheus",
        "--receiver.replica-label=prometheus_replica",
    ];
    let (_receiver, port) = Running::single(folder.path(), &flags);
    let start_ms = stdx::Clock::system().wall_ms() - 200_000;
    for scrape in 0..3 {
        for (site, replica, second) in [("production", "0", 0), ("production", "1", 5), ("staging", "1", 9)] {
            let labels = [
                ("__name__", "up"),
                ("cluster", site),
                ("instance", "a"),
                ("job", "pair"),
                ("prometheus", "monitoring/k8s"),
                ("prometheus_replica", replica),
            ];
            assert_eq!(write(port, &labels, &[(1.0, start_ms + (scrape * 60 + second) * 1000)], &[]).0, 204);
        }
    }
    for (site, first_ms) in [("production", start_ms), ("staging", start_ms + 9_000)] {
        let stored = times(port, &format!("up%7Bcluster%3D%22{site}%22%7D"));
        assert_eq!(stored, [first_ms, first_ms + 60_000, first_ms + 120_000], "{site}");
    }
}

#[test]
fn a_late_marker_of_a_pair_ends_only_a_series_without_later_samples() {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("empty.yml"), "scrape_configs: []\n").unwrap();
    let flags = ["--config.file=empty.yml", "--storage.path=data", "--web.enable-remote-write-receiver"];
    let (_receiver, port) = Running::single(folder.path(), &flags);
    let start = stdx::Clock::system().wall_ms() / 1000 - 200;
    let send = |metric, second: i64, value| {
        let labels = [("__name__", metric), ("__replica__", "a"), ("cluster", "east"), ("instance", "a"), ("job", "j")];
        write(port, &labels, &[(value, (start + second) * 1000)], &[]).0
    };
    // The target is replaced by one with the same labels, which lacks a metric.
    for second in [0, 30, 60, 80, 110] {
        assert_eq!(send("up", second, 1.0), 204);
    }
    assert_eq!(send("former", 60, 1.0), 204);
    assert_eq!([send("up", 90, model::STALE_NAN), send("former", 90, model::STALE_NAN)], [400, 204]);
    let exists = |metric: &str| {
        let answer = get_json(port, &format!("/api/v1/query?query={metric}&time={}", start + 95)).unwrap();
        answer["data"]["result"] != json!([])
    };
    assert_eq!([exists("up"), exists("former")], [true, false]);
}

#[test]
fn the_elections_of_an_upgraded_cluster_move_to_their_site_without_a_duplicate() {
    const TARGETS: usize = 16;
    let folder = crate::old_data::unpack("0.1.0");
    let flags = [
        "--config.file=prometheus.yml",
        "--storage.path=data",
        "--web.enable-remote-write-receiver",
        "--cluster.finalize-after=1s",
        "--placement.shrink-tenants-after=8s",
    ];
    let (_receiver, port) = Running::single(folder.path(), &flags);
    wait_until("the feature level rises", TIMEOUT, || {
        let level = get_json(port, "/api/v1/status/cluster")?["data"]["featureLevel"].as_u64()?;
        (level == u64::from(cluster_state::FEATURE_LEVEL)).then_some(())
    });
    let start_ms = stdx::Clock::system().wall_ms() - 200_000;
    let scrape = |replica, second: i64| {
        let series = (0..TARGETS).flat_map(|target| {
            let instance = target.to_string();
            let labels = [
                ("__name__", "up"),
                ("__replica__", replica),
                ("cluster", "east"),
                ("instance", &instance),
                ("job", "j"),
            ];
            encode_series(&labels, &[(1.0, start_ms + second * 1000)], &[])
        });
        let request = compress(&series.collect::<Vec<u8>>());
        wait_until("a scrape is accepted", TIMEOUT, || {
            post_with(port, "/api/v1/write", &[], &request).filter(|(status, _)| *status == 204)
        });
    };
    let has_moved = || fs::read_to_string(folder.path().join("log")).unwrap().contains("have moved to their sites");
    scrape("a", 0);
    scrape("a", 60);
    assert!(!has_moved());
    wait_until("the elections move", TIMEOUT, || has_moved().then_some(()));
    // A new election would take the first of these.
    scrape("b", 65);
    scrape("a", 120);
    let counts = query(port, "count(count_over_time(up{cluster='east'}[10m]) == 3)");
    assert_eq!(counts["data"]["result"][0]["value"][1], TARGETS.to_string());
    assert_eq!(times(port, "up%7Bcluster%3D%22east%22%7D"), [start_ms, start_ms + 60_000, start_ms + 120_000]);
}
