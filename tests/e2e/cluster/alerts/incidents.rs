//! The incidents that no other test causes.

use std::fs;
use std::net::TcpListener;
use std::path::Path;

use processes::free_ports;
use serde_json::json;
use stdx::{Clock, Rng};

use super::Monitor;
use crate::cluster::{Cluster, Options, TIMEOUT, wait_until};
use crate::compaction::files_with;
use crate::export::{FLAGS, floats, write};
use crate::fleet::Fleet;
use crate::http::{get, request};
use crate::operators::flip;
use crate::pages::Pages;
use crate::rings::certificate;
use crate::running::Running;

#[test]
fn mistakes_and_slow_neighbours_of_a_process() {
    let folder = tempfile::tempdir().unwrap();
    let write = |name: &str, text: &str| fs::write(folder.path().join(name), text).unwrap();
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let silent = listener.local_addr().unwrap().to_string();
    let pages = Pages::start(1, 1);
    let config = json!({
        "global": {"evaluation_interval": "1s"},
        "rule_files": ["rules.yml"],
        "alerting": {"alertmanagers": [{"timeout": "1s", "static_configs": [{"targets": [silent]}]}]},
        "remote_read": [{
            "url": format!("http://{silent}"), "remote_timeout": "3s", "read_recent": true,
            "required_matchers": {"__name__": "remote"},
        }],
        "scrape_configs": [
            {"job_name": "app", "scrape_interval": "50ms", "static_configs": [{"targets": [format!("127.0.0.1:{}", pages.port)]}]},
        ],
    });
    write("prometheus.yml", &config.to_string());
    let groups = json!([
        {"name": "slow", "interval": "10ms", "rules": [{"record": "sum", "expr": "sum_over_time(sin(vector(time()))[2h:10ms])"}]},
        {"name": "firing", "rules": [{"alert": "Always", "expr": "vector(1)"}]},
    ]);
    write("rules.yml", &json!({"groups": groups}).to_string());
    let tls = certificate(folder.path(), "own", &["ingester", "querier", "scraper", "ruler", "--days=13"]);
    let mut flags = vec!["--config.file=prometheus.yml", "--web.enable-lifecycle", "--rules.alert.resend-delay=1s"];
    flags.extend(tls.iter().map(String::as_str).chain([
        "--cluster.tls=required",
        "--query.max-concurrency=1",
        "--shards=1",
    ]));
    // A single process has no use for a certificate.
    let address = format!("127.0.0.1:{}", free_ports(1)[0]);
    let member = [format!("--cluster.peers={address}"), format!("--grpc.listen-address={address}")];
    flags.extend(member.iter().map(String::as_str).chain(["--cluster.bootstrap-expect=1", "--replication-factor=1"]));
    let (_process, port) = Running::single(folder.path(), &flags);
    write("own-key.pem", "damaged");
    for mistake in ["global:\n\u{a0}\u{a0}scrape_interval: 1s", "rule_files: []\nglobal:\u{a0}{}\nscrape_configs: []"] {
        write("prometheus.yml", mistake);
        let (status, why) = request(port, "POST", "/-/reload", &[], b"").unwrap();
        assert!(status == 500 && why.contains("no-break space"), "{why}");
    }

    // It ends with the process.
    std::thread::spawn(move || while get(port, "/api/v1/query?query=remote").is_some() {});

    let monitor = Monitor::of_ports(&[port]);
    monitor.wait_for_alerts(&[
        "default RingwoodQueryLoadHigh",
        "RingwoodCertificateExpiring",
        "RingwoodConfigReloadFailed",
        "RingwoodNotificationsFailing",
        "RingwoodRulesMissed",
        "RingwoodTlsFilesInvalid",
    ]);
    pages.set(0, 20_000);
    monitor.wait_for_alerts(&["RingwoodScrapesMissed"]);
}

#[test]
fn large_batch_jobs_and_little_memory() {
    let folders = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let start = |folder: &Path, flag| {
        fs::write(folder.join("prometheus.yml"), "").unwrap();
        Running::single(folder, &["--config.file=prometheus.yml", "--shards=1", flag])
    };
    let (_small, small) = start(folders[0].path(), "--memory.limit=8MiB");
    let (_process, port) = start(folders[1].path(), "--web.enable-pushgateway");
    let monitor = Monitor::of_ports(&[small, port]);
    let rng = Rng::from_seed(1);
    let help: String = (0..1 << 20).map(|_| char::from(b'0' + rng.below(43) as u8)).collect();
    let page = format!("# HELP done {help}\ndone 1\n");
    let mut runs = 0..;
    wait_until("a batch job is refused", TIMEOUT, || {
        let path = format!("/metrics/job/batch/instance/{}", runs.next()?);
        request(port, "PUT", &path, &[], page.as_bytes()).filter(|(status, _)| *status == 400)
    });
    monitor.wait_for_alerts(&["RingwoodMemoryShort", "RingwoodSharedStateFilling"]);
}

#[test]
fn damage_in_the_bucket_and_on_the_disk() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    fs::write(folder.join("prometheus.yml"), "").unwrap();
    let port = free_ports(1)[0];
    let start = |flag: &str| {
        let listen = format!("--web.listen-address=127.0.0.1:{port}");
        let more = [flag, &listen, "--shards=1", "--storage.max-replay-bytes=1KiB"];
        Running::ringwood(folder, &FLAGS.iter().chain(&more).map(|flag| (*flag).to_owned()).collect::<Vec<_>>())
    };
    let process = start("--compaction.enabled=false");
    let monitor = Monitor::of_ports(&[port]);
    wait_until("the process is ready", TIMEOUT, || get(port, "/-/ready").filter(|(status, _)| *status == 200));
    let time_ms = Clock::system().wall_ms() - 5000;
    let series = |number: u32| floats(&[("__name__", "m"), ("n", &number.to_string())], [(time_ms, 1.0)]);
    for tenant in ["anonymous", "other"] {
        write(port, tenant, (0..300).map(series).collect());
    }
    let bucket = folder.join("data/bucket");
    monitor.wait_for_series("ringwood_ingester_shipped_blocks_total >= 2");
    let manifest = folder.join("data/node/shards/1/MANIFEST");
    wait_until("a snapshot is taken", TIMEOUT, || manifest.try_exists().unwrap().then_some(()));
    drop(process);

    // A file in the place of a folder fails all writes below it, also those of root.
    fs::write(bucket.join("runs"), "").unwrap();
    let process = start("--compaction.enabled=true");
    monitor.wait_for_alerts(&["RingwoodCompactionStuck"]);
    drop(process);

    fs::remove_file(bucket.join("runs")).unwrap();
    for block in files_with("rwb", &bucket.join("blocks")) {
        fs::write(&block, vec![0; fs::read(&block).unwrap().len()]).unwrap();
    }
    let process = start("--compaction.enabled=true");
    monitor.wait_for_alerts(&["RingwoodCompactionFailing", "RingwoodCompactionInputDamaged"]);
    drop(process);

    flip(&manifest);
    let _process = start("--compaction.enabled=true");
    monitor.wait_for_alerts(&["RingwoodReplicaDamaged"]);
}

#[test]
fn a_cluster_gets_slow_and_then_stops() {
    let fleet = Fleet::start(1);
    let flags = vec!["--scrape.buffer=256KiB".to_owned()];
    let mut cluster = Cluster::start(&fleet, Options { flags, ..Options::default() });
    // A scraper whose folder is locked still scrapes, and only its memory can fill up.
    cluster.end("scraper-1");
    let lock = fs::File::create(cluster.path("scraper-1/scrape-buffer/lock")).unwrap();
    lock.lock().unwrap();
    cluster.restart("scraper-1");
    wait_until("the doctor reports the buffer", TIMEOUT, || {
        let (_, status) = get(cluster.querier_port, "/api/v1/status/cluster")?;
        status.contains("has its buffer only in memory: can't use").then_some(())
    });
    let monitor = Monitor::of_cluster(&cluster);

    // Only one scraper learns of the new targets.
    let pages = Pages::start(16, 1);
    let known = fs::read(cluster.path("prometheus.yml")).unwrap();
    let target = |page| json!({"targets": [format!("127.0.0.1:{}", pages.port)], "labels": {"__metrics_path__": format!("/{page}"), "page": format!("{page}")}});
    let job = json!({"job_name": "new", "static_configs": (0..16).map(target).collect::<Vec<_>>()});
    fs::write(cluster.path("prometheus.yml"), [known, format!("- {job}\n").into_bytes()].concat()).unwrap();
    cluster.signal("scraper-1", "HUP");

    cluster.end("ingester-3");
    let strace =
        "strace -D -f -qq --seccomp-bpf -o /dev/null --trace=fdatasync --inject=fdatasync:delay_exit=700ms:when=10+ --";
    cluster.restart_under("ingester-3", strace.split(' ').map(str::to_owned).collect());
    monitor.wait_for_alerts(&["RingwoodTargetsDiffer", "RingwoodLogSlow"]);

    cluster.kill("ingester-3");
    cluster.kill("ingester-2");
    (0..16).for_each(|page| pages.set(page, 1000));
    monitor.wait_for_alerts(&["RingwoodScrapeBufferFilling"]);
}
