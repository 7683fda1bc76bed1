//! What `ctl doctor`, the events and the logs say about faults. Under `make chaos`, the tests of faults also ask the doctor.

mod restarts;

use std::process::Command;
use std::time::Duration;

use fake_kubernetes::{FakeKubernetes, Refusal};
use serde_json::{Value, json};

use crate::alerts::{Monitor, follow_monitors};
use crate::chaos::number;
use crate::cluster::{Cluster, Options, TIMEOUT, binary, wait_until};
use crate::fleet::Fleet;
use crate::http::{get, get_json, query};
use crate::pages::Pages;
use crate::remote_write::write;
use crate::running::Running;

const PROCESSES: [&str; 6] = ["querier", "scraper-1", "scraper-2", "ingester-1", "ingester-2", "ingester-3"];

#[test]
fn a_lost_ingester_is_named_first_and_logged_once() {
    let fleet = Fleet::start(4);
    let mut cluster = Cluster::start(&fleet, Options::default());
    let monitor = Monitor::of_cluster(&cluster);
    wait_until_healthy(&cluster);
    monitor.wait_for_silence();
    let leader = cluster.order(&["status"])["metaLeader"].as_u64().unwrap();
    let at = (0..3).find(|at| cluster.node_of(PROCESSES[3 + at]) != leader).unwrap();
    let name = PROCESSES[3 + at];
    let address = cluster.peers().split(',').nth(at).unwrap().to_owned();
    let lines = |cluster: &Cluster, text: &str| {
        let logs = PROCESSES.map(|name| cluster.log(name)).concat();
        logs.lines().filter(|line| line.contains(text) && line.contains(&address)).count()
    };
    let before = lines(&cluster, "an ingester does not answer");

    cluster.kill(name);
    let problem = first_problem(&cluster, &[&format!("({address}) does not answer")]);
    monitor.wait_for_alerts(&["RingwoodDown"]);
    let runbook = get(cluster.querier_port, &format!("/docs/runbooks/{}.md", problem["id"].as_str().unwrap())).unwrap();
    assert!(runbook.1.contains(">RingwoodDown</h1>"), "{runbook:?}");
    let page = |path: &str| get(cluster.querier_port, &format!("/docs/{path}")).unwrap().1;
    assert!(page("runbooks/RingwoodCertificateExpiring.md").contains("href=\"../SECURITY.md#renewing-and-revoking\""));
    assert!(page("SECURITY.md").contains("id=\"renewing-and-revoking\""));
    wait_for_event(&cluster, "node", &["an ingester does not answer", &address]);
    cluster.wait_for_more_scrapes(3 * fleet.targets);
    assert_eq!(lines(&cluster, "an ingester does not answer"), before + 1);
    cluster.restart(name);
    wait_for_event(&cluster, "node", &["an ingester answers again", &address]);

    cluster.kill("ingester-1");
    cluster.kill("ingester-2");
    let ids = wait_until("the doctor works without a majority", TIMEOUT, || {
        let report = cluster.ctl(&["doctor"]).1;
        let problems = report["problems"].as_array().filter(|_| report["checkedProcesses"] == 0)?;
        Some(problems.iter().map(|problem| problem["id"].clone()).collect::<Vec<_>>())
    });
    assert_eq!(ids, ["RingwoodDown", "RingwoodDown", "RingwoodShardWithoutLeader"]);
    monitor.wait_for_alerts(&["RingwoodShardWithoutLeader", "RingwoodReadsFailing", "RingwoodScraperLeaseLost"]);
    wait_until("the querier logs why a query fails", TIMEOUT, || {
        get(cluster.querier_port, "/api/v1/query?query=up");
        let log = cluster.log("querier");
        log.lines().any(|line| line.contains("a query has failed") && line.contains("can't be read")).then_some(())
    });
    assert_eq!(bundle(&cluster).1.matches("starting Ringwood").count(), PROCESSES.len() - 2);
}

#[test]
fn a_process_that_dies_with_the_leader_of_meta_is_named() {
    let fleet = Fleet::start(4);
    let mut cluster = Cluster::start(&fleet, Options::default());
    wait_until_healthy(&cluster);
    // The leader saves the list of processes every two seconds.
    cluster.wait_for_more_scrapes(6 * fleet.targets);
    let leader = cluster.order(&["status"])["metaLeader"].as_u64().unwrap();
    let name = PROCESSES[3..].iter().find(|name| cluster.node_of(name) == leader).unwrap();
    cluster.kill(name);
    cluster.kill("querier");
    wait_for_report(&cluster, "the doctor names the querier", 1, |report| {
        report.to_string().contains("(querier) has stopped reporting")
    });
}

#[test]
fn an_ingester_that_can_not_start_is_named_with_its_error() {
    let fleet = Fleet::start(1);
    let mut cluster = Cluster::start(&fleet, Options::default());
    wait_until_healthy(&cluster);
    cluster.end("ingester-2");
    std::fs::write(cluster.path("ingester-2/node/identity.json"), "damaged").unwrap();
    cluster.restart("ingester-2");
    cluster.wait_until_failed("ingester-2");
    first_problem(&cluster, &["identity.json"]);
    wait_for_event(&cluster, "node", &["can't start", "identity.json"]);
}

#[test]
fn stopped_roles_are_missed_until_they_are_forgotten() {
    let fleet = Fleet::start(2);
    let mut cluster = Cluster::start(&fleet, Options::default());
    let ports = processes::free_ports(4);
    cluster.add("receiver", ports[0], vec!["--role=receiver".to_owned()]);
    cluster.add(
        "gateway",
        ports[1],
        vec!["--role=gateway".to_owned(), format!("--grpc.listen-address=127.0.0.1:{}", ports[2])],
    );
    cluster.add("compactor", ports[3], vec!["--role=compactor".to_owned()]);
    cluster.wait_until_ready("receiver");
    assert_eq!(write(ports[0], &[("__name__", "pushed")], &[(1.0, stdx::Clock::system().wall_ms())], &[]).0, 204);
    wait_for_report(&cluster, "the doctor has seen the work", 0, |report| {
        let seen = report["seen"].to_string();
        ["rings that scrape", "jobs that deliver", "store samples", "read recent samples"]
            .iter()
            .all(|work| seen.contains(work))
    });
    ["scraper-1", "receiver", "gateway", "compactor"].into_iter().for_each(|name| cluster.end(name));
    wait_for_report(&cluster, "the doctor misses three roles, and no scraper", 1, |report| {
        let problems = report["problems"].to_string();
        ["compactor", "gateway", "receiver"].iter().all(|role| problems.contains(&format!("No {role} runs any more")))
            && processes::list(&report["problems"]).len() == 3
    });
    cluster.order(&["forget", "role/compactor", "role/gateway", "role/receiver"]);
    cluster.end("scraper-2");
    first_problem(&cluster, &["No scraper runs any more"]);
    cluster.order(&["forget", "role/scraper"]);
    wait_for_report(&cluster, "the doctor expects no scraper", 0, |_| true);

    let Some(library) = crate::hardware::faketime() else {
        return testkit::skip("a querier's wrong clock", "libfaketime is not installed");
    };
    cluster.end("querier");
    let preload = format!("LD_PRELOAD={}", library.display());
    cluster.restart_under(
        "querier",
        ["env", &preload, "FAKETIME=+600", "FAKETIME_DONT_FAKE_MONOTONIC=1"].map(str::to_owned).into(),
    );
    first_problem(&cluster, &["(querier) has a clock that differs"]);
    Monitor::of_ports(&[cluster.querier_port]).wait_for_alerts(&["RingwoodClockSkew"]);
}

#[test]
fn ingesters_that_return_with_empty_disks_are_named_first() {
    let fleet = Fleet::start(1);
    let mut cluster = Cluster::start(&fleet, Options::default());
    wait_until_healthy(&cluster);
    let former = format!("cluster/{}", cluster.order(&["status"])["clusterId"].as_str().unwrap());
    assert_eq!(query(cluster.querier_port, "up")["warnings"], Value::Null);
    for name in &PROCESSES[3..] {
        cluster.kill(name);
        std::fs::remove_dir_all(cluster.path(name)).unwrap();
    }
    PROCESSES[3..].iter().for_each(|name| cluster.restart(name));

    let answer = wait_until("the querier follows", TIMEOUT, || {
        Some(query(cluster.querier_port, "up")).filter(|it| it["status"] == "success")
    });
    assert!(answer["warnings"].to_string().contains("replaced"), "{answer}");
    first_problem(&cluster, &[&format!("ctl forget {former}")]);
    wait_for_report(&cluster, "the doctor names the scrapers", 1, |report| {
        report.to_string().matches("is locked out").count() == 2
    });
    Monitor::of_cluster(&cluster).wait_for_alerts(&["RingwoodClusterReplaced"]);
    let labels = get_json(cluster.querier_port, "/api/v1/labels").unwrap();
    assert_eq!(labels["warnings"], answer["warnings"]);

    for name in ["scraper-1", "scraper-2"] {
        cluster.end(name);
        cluster.restart(name);
    }
    cluster.order(&["forget", &former]);
    wait_until("queries have samples, and no warning", TIMEOUT, || {
        let answer = query(cluster.querier_port, "up");
        answer["data"]["result"].get(0).filter(|_| answer["warnings"].is_null()).cloned()
    });
    wait_for_report(&cluster, "the doctor reports no replacement", 0, |_| true);
}

#[test]
fn samples_that_never_reach_a_shard_are_missed() {
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let kubernetes = runtime.block_on(FakeKubernetes::start()).unwrap();
    let [pages, growing] = [(); 2].map(|()| Pages::start(1, 3));
    let folder = tempfile::tempdir().unwrap();
    let write = |name: &str, content: Value| std::fs::write(folder.path().join(name), content.to_string()).unwrap();
    let targets = json!([{"targets": [format!("127.0.0.1:{}", pages.port)]}]);
    let jobs = json!([
        {"job_name": "grown", "sample_limit": 2, "static_configs": targets},
        {"job_name": "merged", "static_configs": targets, "metric_relabel_configs": [{"action": "labeldrop", "regex": "n"}]},
        {"job_name": "cut", "body_size_limit": "1KB", "static_configs": [{"targets": [format!("127.0.0.1:{}", growing.port), format!("localhost:{}", growing.port)]}]},
        {"job_name": "pods", "kubernetes_sd_configs": [{"role": "pod", "api_server": kubernetes.url()}]},
        {"job_name": "listed", "http_sd_configs": [{"url": format!("http://127.0.0.1:{}", pages.port), "refresh_interval": "1s"}]},
    ]);
    kubernetes.refuse("/api/v1/pods", Some(Refusal::new(403, "pods is forbidden")));
    let metadata = json!({"namespace": "shop", "name": "invalid"});
    let spec = json!({"selector": {}, "endpoints": [{"port": "web", "interval": "often"}]});
    kubernetes.put("/apis/monitoring.coreos.com/v1/servicemonitors", json!({"metadata": metadata, "spec": spec}));
    let [kubeconfig, monitors] = follow_monitors(folder.path(), &kubernetes);
    // The process stands for the sender, too.
    let port = processes::free_ports(1)[0];
    let sender = json!({
        "url": format!("http://127.0.0.1:{port}/api/v1/write"),
        "authorization": {"credentials": "former"},
        "queue_config": {"batch_send_deadline": "1s"},
    });
    write(
        "prometheus.yml",
        json!({"global": {"scrape_interval": "1s"}, "scrape_configs": jobs, "remote_write": [sender]}),
    );
    let operator = json!({"name": "operator", "anonymous": true, "tenants": ["*"], "rights": ["read", "admin"]});
    write("access.yml", json!({"users": [operator]}));
    let flags = [
        "--config.file=prometheus.yml",
        "--access.file=access.yml",
        "--web.enable-remote-write-receiver",
        "--shards=1",
        kubeconfig,
        monitors,
        &format!("--web.listen-address=127.0.0.1:{port}"),
    ];
    let _process = Running::ringwood(folder.path(), &flags.map(str::to_owned));
    let monitor = Monitor::of_ports(&[port]);
    let texts = [
        "to watch Kubernetes",
        r#"discovery {mechanism="http"}"#,
        "a job's sample_limit",
        "of job merged: the page repeats series after metric_relabel_configs, such as ",
        "credentials of pushes",
        "Job cut of the ring without a name delivers no samples any more",
    ];
    wait_until(&format!("the doctor names {texts:?}"), TIMEOUT, || {
        let status = get_json(port, "/api/v1/status/cluster")?;
        if status["data"]["problems"].to_string().contains("sample_limit") {
            growing.set(0, 100);
        }
        let has = |text| {
            processes::list(&status["data"]["problems"]).iter().any(|it| it["text"].as_str().unwrap().contains(text))
        };
        texts.into_iter().all(has).then_some(())
    });
    let (is_good, report) = crate::backup::ctl(folder.path(), port, &["doctor"]);
    assert!(!is_good && report.to_string().contains("to watch Kubernetes"), "{report}");
    monitor.wait_for_alerts(&[
        "RingwoodPushesUnauthorized",
        "default RingwoodDiscoveryFailing",
        "default RingwoodMonitorsRejected",
        "default RingwoodRemoteWriteFailing",
        "default RingwoodSamplesRejected",
        "default RingwoodScrapeLimitHit",
    ]);
}

#[test]
fn changes_and_a_failed_backup_are_events() {
    let fleet = Fleet::start(1);
    let cluster = Cluster::start(&fleet, Options::default());
    cluster.order(&["tenant", "set", "--tenant=b", "ingestion_rate: 5"]);
    wait_for_event(&cluster, "change", &["set ingestion_rate for tenant b"]);
    let file = cluster.path("old.om");
    std::fs::write(&file, format!("old 1 {}\n# EOF\n", stdx::Clock::system().wall_ms() / 1000 - 86_400)).unwrap();
    let import = ["tool", "import", "--tenant=b", "--cluster.peers", cluster.peers()];
    assert!(Command::new(binary()).args(import).arg(file).status().unwrap().success());
    wait_for_event(&cluster, "change", &["imported 1 samples for tenant b", "old.om"]);
    assert_eq!(cluster.ctl(&["backup", "/dev/null/backups"]).0, 1);
    first_problem(&cluster, &["The last backup has failed"]);
}

#[test]
fn a_start_a_reshard_and_a_stop_log_no_error_and_count_no_series_twice() {
    let fleet = Fleet::start(4);
    let flags = vec!["--web.external-url=http://ann:s3cret@localhost/".to_owned()];
    let mut cluster = Cluster::start(&fleet, Options { flags, ..Options::default() });
    cluster.wait_for_all_targets(i64::MIN);
    cluster.order(&["reshard", "6"]);
    wait_for_event(&cluster, "change", &["the number of shards: 6"]);
    wait_until_healthy(&cluster);
    let series = |parameters: &str| {
        let status = get_json(cluster.querier_port, &format!("/api/v1/status/tsdb?{parameters}"))?;
        status["data"]["headStats"]["numSeries"].as_u64()
    };
    wait_until("the heads have as many series as a selector of all", TIMEOUT, || {
        (series("")? == series("match[]=%7Bjob!=%22%22%7D")?).then_some(())
    });

    let (missing, content) = bundle(&cluster);
    assert_eq!(missing, json!([]));
    for each in ["starting Ringwood", "\nprometheus_build_info", "\"web.external-url\""] {
        assert_eq!(content.matches(each).count(), PROCESSES.len(), "{each}");
    }
    assert!(!content.contains("s3cret"));

    for name in PROCESSES {
        cluster.end(name);
        assert!(!cluster.log(name).contains(" ERROR "), "{}", cluster.log(name));
    }
}

/// Whether a test of faults asks the doctor. That takes half a minute, so only `make chaos` does it, once for each kind of fault.
#[derive(Clone, Copy)]
pub(crate) struct Doctor {
    is_asked: bool,
}

impl Doctor {
    /// For a kind of fault that was injected this often before.
    pub(crate) fn after(injections: u64) -> Self {
        Self { is_asked: injections == 0 && number("CHAOS_ROUNDS").is_some() }
    }

    /// Waits until the first problem has one of these texts.
    pub(crate) fn expect(self, cluster: &Cluster, texts: &[&str]) {
        if self.is_asked {
            eprintln!("doctor: {}", first_problem(cluster, texts)["text"]);
        }
    }

    /// Waits until there is no problem.
    pub(crate) fn expect_health(self, cluster: &Cluster) {
        if self.is_asked {
            // Two faults in a row may end the same process, which the doctor rightly reports for five minutes.
            wait_until("the doctor forgets repeated crashes", Duration::from_secs(330), || {
                let problems = cluster.ctl(&["doctor"]).1["problems"].to_string();
                (!problems.contains("times within five minutes")).then_some(())
            });
            wait_until_healthy(cluster);
        }
    }
}

fn first_problem(cluster: &Cluster, texts: &[&str]) -> Value {
    let is_named = |report: &Value| {
        let first = report["problems"][0]["text"].as_str().or(report["error"].as_str()).unwrap_or_default();
        texts.iter().any(|text| first.contains(text))
    };
    wait_for_report(cluster, &format!("the doctor names one of {texts:?} first"), 1, is_named)["problems"][0].clone()
}

/// What is missing from a bundle, and its content.
fn bundle(cluster: &Cluster) -> (Value, String) {
    let file = cluster.path("bundle.tar.gz");
    let report = cluster.ctl(&["doctor", &format!("--bundle={}", file.display())]).1;
    let content = Command::new("tar").arg("-xOf").arg(file).output().unwrap().stdout;
    (report["bundle"]["missing"].clone(), String::from_utf8(content).unwrap())
}

fn wait_until_healthy(cluster: &Cluster) {
    let has_all = |report: &Value| report["checkedProcesses"].as_u64() >= Some(PROCESSES.len() as u64);
    wait_for_report(cluster, "the doctor finds nothing in any process", 0, has_all);
}

fn wait_for_report(cluster: &Cluster, what: &str, exit_code: i32, is_wanted: impl Fn(&Value) -> bool) -> Value {
    let mut last = Value::Null;
    wait_until(what, 2 * TIMEOUT, || {
        let (code, report) = cluster.ctl(&["doctor"]);
        if std::mem::replace(&mut last, report["problems"][0].clone()) != last {
            eprintln!("first problem: {}", last["text"]);
        }
        (code == exit_code && is_wanted(&report)).then_some(report)
    })
}

fn wait_for_event(cluster: &Cluster, kind: &str, texts: &[&str]) {
    wait_until(&format!("an event has {texts:?}"), TIMEOUT, || {
        let events = cluster.ctl(&["events", "--kind", kind]).1;
        let has_all = |event: &Value| texts.iter().all(|text| event["text"].as_str().unwrap().contains(text));
        events["events"].as_array()?.iter().any(has_all).then_some(())
    });
}
