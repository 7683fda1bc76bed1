//! What the doctor says about a single process that restarts with mistakes, crashes, or loses its disk.

use std::fs;
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::process::Command;

use serde_json::{Value, json};
use tempfile::TempDir;

use crate::alerts::Monitor;
use crate::backup::ctl;
use crate::cluster::{TIMEOUT, wait_until};
use crate::http::{get, get_json, post_with, query};
use crate::pages::Pages;
use crate::remote_write::{compress, encode_series};
use crate::running::Running;

/// The folder and the port of a process.
struct Site {
    folder: TempDir,
    port: u16,
}

impl Site {
    fn new() -> Self {
        let site = Self { folder: tempfile::tempdir().unwrap(), port: processes::free_ports(1)[0] };
        site.write("prometheus.yml", &json!({}));
        site
    }

    fn path(&self) -> &Path {
        self.folder.path()
    }

    fn write(&self, name: &str, content: &Value) {
        let file = self.path().join(name);
        fs::create_dir_all(file.parent().unwrap()).unwrap();
        fs::write(file, content.to_string()).unwrap();
    }

    fn start(&self, flags: &[&str]) -> Running {
        let listen = format!("--web.listen-address=127.0.0.1:{}", self.port);
        let common = [
            "--config.file=prometheus.yml",
            "--storage.path=data",
            "--shards=1",
            "--web.enable-remote-write-receiver",
            &listen,
        ];
        let running =
            Running::ringwood(self.path(), &Vec::from_iter(common.iter().chain(flags).map(|it| (*it).to_owned())));
        wait_until("the process is ready", TIMEOUT, || get(self.port, "/-/ready").filter(|(status, _)| *status == 200));
        running
    }

    /// Waits for a status that has all these texts, and returns its problems. `meanwhile` runs before each look.
    fn wait_for(&self, texts: &[&str], meanwhile: impl Fn()) -> Vec<String> {
        let mut shown = Vec::new();
        wait_until(&format!("the status has {texts:?}"), TIMEOUT, || {
            meanwhile();
            let status = get_json(self.port, "/api/v1/status/cluster")?;
            let problems =
                status["data"]["problems"].as_array()?.iter().map(|it| it["text"].as_str().unwrap().to_owned());
            let problems = Vec::from_iter(problems);
            if std::mem::replace(&mut shown, problems.clone()) != problems {
                eprintln!("problems: {problems:#?}");
            }
            texts.iter().all(|text| status.to_string().contains(text)).then_some(problems)
        })
    }

    /// Pushes a series of kube-state-metrics as a replica.
    fn push(&self, site: &str, replica: &str, node: &str) {
        let labels = [
            ("__name__", "kube_node_info"),
            ("__replica__", replica),
            ("cluster", site),
            ("instance", "kube-state-metrics:8080"),
            ("job", "kube-state-metrics"),
            ("node", node),
        ];
        let series = encode_series(&labels, &[(1.0, stdx::Clock::system().wall_ms())], &[]);
        assert_eq!(post_with(self.port, "/api/v1/write", &[], &compress(&series)).unwrap().0, 204);
    }

    /// Pushes one series as two senders, of which the second is a moment behind.
    fn push_twins(&self) {
        let now_ms = stdx::Clock::system().wall_ms();
        for time_ms in [now_ms, now_ms - 1] {
            let series = encode_series(&[("__name__", "interleaved"), ("cluster", "east")], &[(1.0, time_ms)], &[]);
            assert_eq!(post_with(self.port, "/api/v1/write", &[], &compress(&series)).unwrap().0, 204);
        }
    }
}

fn stop(running: Running) {
    assert!(Command::new("kill").arg(running.process.id().to_string()).status().unwrap().success());
    assert!(running.process.wait_for_end("the process stops").success());
}

#[test]
fn what_has_worked_is_missed_after_a_restart_and_what_was_removed_is_not() {
    let site = Site::new();
    let pages = Pages::start(1, 3);
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let [up, silent] = [pages.port, listener.local_addr().unwrap().port()].map(|port| format!("127.0.0.1:{port}"));
    let job = |name: &str, targets: &[&str]| json!({"job_name": name, "static_configs": [{"targets": targets}]});
    let configure = |jobs: Vec<Value>, query_log: &str| {
        let global = json!({"scrape_interval": "2s", "query_log_file": query_log, "query_max_series": 2});
        let steady = [job("half", &[&up, &silent]), job("never", &[&silent])];
        site.write(
            "prometheus.yml",
            &json!({"global": global, "rule_files": ["own/*.yml"], "scrape_configs": ([&jobs[..], &steady].concat())}),
        );
    };
    let rules =
        |expression: &str| json!({"groups": [{"name": "all", "rules": [{"record": "one", "expr": expression}]}]});
    configure(["emptied", "removed", "scaled", "slow", "undiscovered"].map(|name| job(name, &[&up])).into(), "");
    for file in ["own/rules.yml", "tenants/pay/rules.yml", "tenants/shop/rules.yml"] {
        site.write(file, &rules("vector(1)"));
    }
    let flags = ["--rules.tenants-path=tenants", "--query.max-samples=100", "--enable-feature=query-cost"];
    let process = site.start(&[&flags[..], &["--scrape.tenant=home"]].concat());
    let push_pairs = || {
        for (name, replica) in [("east", "a"), ("east", "b"), ("west", "a")] {
            site.push(name, replica, name);
        }
    };
    assert_eq!(site.wait_for(&["jobs that deliver samples: 6", "sites that push: 2"], push_pairs), [""; 0]);
    let now_ms = stdx::Clock::system().wall_ms();
    for (time_ms, value, status) in [(now_ms - 1000, 1.0, 204), (now_ms, 1.0, 204), (now_ms - 1000, 2.0, 400)] {
        let series = encode_series(&[("__name__", "twin"), ("cluster", "east")], &[(value, time_ms)], &[]);
        assert_eq!(post_with(site.port, "/api/v1/write", &[], &compress(&series)).unwrap().0, status);
    }
    let log = fs::read_to_string(site.path().join("log")).unwrap();
    assert!(
        log.contains("pushed samples were rejected") && log.contains("out of order sample for series twin"),
        "{log}"
    );
    stop(process);

    let mut emptied = job("emptied", &[&up]);
    emptied["metric_relabel_configs"] = json!([{"action": "drop"}]);
    site.write("targets.json", &json!("no list"));
    let undiscovered = json!({"job_name": "undiscovered", "file_sd_configs": [{"files": ["targets.json"]}]});
    configure(vec![emptied, job("scaled", &[]), job("slow", &[&silent]), undiscovered], "/dev/full");
    fs::remove_file(site.path().join("own/rules.yml")).unwrap();
    site.write("tenants/pay/rules.yml", &rules("vector(1"));
    let _process = site.start(&[&flags[..], &["--scrape.tenant=anonymous"]].concat());
    let monitor = Monitor::of_ports(&[site.port]);
    let expected = [
        "rules of tenant pay as they are written",
        "two sites push with the same label",
        "keeps receiving the same series out of order",
        "Job emptied of the ring without a name delivers no samples any more: its pages are empty",
        "ctl forget job/slow",
        "no target is discovered",
        "The rules of rule_files are gone",
        "keeps refusing queries at the limit",
        "keeps logging: can't write the query log",
    ];
    let problems = site.wait_for(&expected, || {
        site.push("east", "a", "east");
        site.push("east", "c", "north");
        site.push_twins();
        // The first exceeds query_max_series once all jobs have been scraped.
        query(site.port, "up");
        assert!(query(site.port, "vector(1)[1h:1s]").is_null());
    });
    assert!(problems[0].contains(expected[0]), "{problems:#?}");
    // The sites and the former tenant have worked for less than an hour.
    for healthy in ["job/half", "job/never", "job/removed", "job/scaled", "site/", "tenant/", "role/", "crashed"] {
        assert!(!problems.concat().contains(healthy), "{problems:#?}");
    }
    monitor.wait_for_alerts(&[
        "RingwoodWarningsRepeated",
        "RingwoodQueriesLimited",
        "RingwoodRulesInvalid",
        "RingwoodSitesCollide",
        "RingwoodWorkMissing",
    ]);
    assert!(ctl(site.path(), site.port, &["forget", "job/undiscovered", "job/slow"]).0);
    let problems = site.wait_for(&["job/emptied"], || ()).concat();
    assert!(!problems.contains("job/undiscovered") && !problems.contains("job/slow"), "{problems}");
}

#[test]
fn a_process_crashes_runs_out_of_files_and_loses_its_disk() {
    let site = Site::new();
    let bucket = format!("--bucket.url=file://{}", site.path().join("bucket").display());
    let start = || {
        let running = site.start(&[&bucket]);
        // By then it has reported twice, and meta has saved that.
        site.wait_for(&["processes that read recent samples"], || ());
        running
    };
    let mut process = start();
    let monitor = Monitor::of_ports(&[site.port]);
    stop(process);
    for _ in 0..2 {
        drop(start());
    }
    process = start();
    let problems = site.wait_for(&["has crashed"], || ());
    assert!(problems[0].contains("was killed 2 times"), "{problems:#?}");
    monitor.wait_for_alerts(&["RingwoodCrashLooping"]);

    let clients = Vec::from_iter((0..200).map(|_| TcpStream::connect(("127.0.0.1", site.port)).unwrap()));
    let id = process.process.id();
    // Connections are accepted in order. One that still waited would take the descriptors that the status needs.
    wait_until("the clients are accepted", TIMEOUT, || get(site.port, "/-/ready"));
    let open = fs::read_dir(format!("/proc/{id}/fd")).unwrap().count();
    assert!(open > clients.len(), "{open} descriptors are open");
    assert!(
        Command::new("prlimit")
            .args([format!("--pid={id}"), format!("--nofile={}", open + 12)])
            .status()
            .unwrap()
            .success()
    );
    site.wait_for(&["is running out of file descriptors"], || ());
    monitor.wait_for_alerts(&["RingwoodFilesShort"]);

    // No process of the former cluster is left, and it has shipped nothing.
    drop(process);
    fs::remove_dir_all(site.path().join("data")).unwrap();
    let _process = site.start(&[&bucket]);
    let problems = site.wait_for(&["has replaced cluster"], || ());
    assert!(problems[0].contains("ctl recover bucket"), "{problems:#?}");
    assert!(query(site.port, "up")["warnings"][0].as_str().unwrap().contains("replaced"));
}
