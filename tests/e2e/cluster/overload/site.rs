//! The cluster that is overloaded, with its targets.

use std::fs;
use std::path::Path;
use std::process::Command;

use processes::{free_ports, has_preferred_leaders};
use serde_json::{Value, json};
use tempfile::TempDir;

use super::{LOUD, QUIET};
use crate::cluster::{TIMEOUT, binary, wait_until};
use crate::http::{get, get_json};
use crate::pages::Pages;
use crate::receiver::Receiver;
use crate::running::Running;
use crate::store::Store;
use crate::watched::last_lines;

pub(super) const MEMORY_MIB: u64 = 1024;
pub(super) const QUIET_TARGETS: i64 = 10;

/// The interval of the quiet tenant's scrapes and rules.
pub(super) fn interval_seconds() -> i64 {
    crate::chaos::number("OVERLOAD_INTERVAL").unwrap_or(5) as i64
}

pub(super) struct Site {
    pub(super) processes: Vec<Process>,
    /// The port of the process that is querier, receiver and ruler.
    pub(super) port: u16,
    pub(super) alertmanager: Receiver,
    folder: TempDir,
}

pub(super) struct Process {
    pub(super) name: String,
    pub(super) port: u16,
    running: Running,
}

impl Site {
    pub(super) fn start(store: &Store, percent: usize) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let alertmanager = Receiver::start();
        fs::write(folder.path().join("prometheus.yml"), configuration(&alertmanager, percent).to_string()).unwrap();
        let processes = match std::env::var_os("OVERLOAD_CONTAINER") {
            Some(script) => vec![Process::in_container(Path::new(&script), folder.path(), store)],
            None => start_cluster(folder.path(), store),
        };
        let port = processes.last().unwrap().port;
        for Process { name, port, .. } in &processes {
            wait_until(&format!("{name} is ready"), TIMEOUT, || {
                get(*port, "/-/ready").filter(|(status, _)| *status == 200)
            });
        }
        Self { processes, port, alertmanager, folder }
    }

    /// Waits until the new cluster has moved its leaderships to the preferred replicas. An ingester is not ready while one of its
    /// shards changes its leader, which takes a few milliseconds even without any load.
    pub(super) fn wait_for_preferred_leaders(&self) {
        wait_until("each shard is led by its preferred replica", TIMEOUT, || {
            has_preferred_leaders(&get_json(self.port, "/api/v1/status/cluster")?["data"]).then_some(())
        });
    }
}

impl Drop for Site {
    fn drop(&mut self) {
        if std::thread::panicking() {
            for Process { name, .. } in &self.processes {
                eprintln!("--- {name}\n{}", last_lines(&self.folder.path().join(name).join("log")));
            }
        }
    }
}

/// The last process is the querier.
fn start_cluster(folder: &Path, store: &Store) -> Vec<Process> {
    fs::write(folder.join("dns.c"), include_str!("hanging_dns.c")).unwrap();
    run(Command::new("cc").args(["-std=c23", "-shared", "-fPIC", "-o", "dns.so", "dns.c"]).current_dir(folder));
    let peers: Vec<String> = free_ports(3).iter().map(|port| format!("127.0.0.1:{port}")).collect();
    let common =
        [format!("--cluster.peers={}", peers.join(",")), format!("--bucket.url={}", store.url()), store.setting()];
    let start = |name: &str, roles: &[&str], own: &[&str]| {
        let flags: Vec<&str> = common.iter().map(String::as_str).chain(own.iter().copied()).collect();
        Process::start(folder, name, roles, &flags)
    };
    let mut processes = Vec::new();
    for (number, peer) in peers.iter().enumerate() {
        let address = format!("--grpc.listen-address={peer}");
        let flags = [&address, "--cluster.bootstrap-expect=3", "--block.duration=5m", "--storage.local-retention=5m"];
        processes.push(start(&format!("ingester-{number}"), &["ingester"], &flags));
    }
    processes.push(start("scraper", &["scraper"], &[]));
    processes.push(start("querier", &["querier", "receiver", "ruler"], &["--rules.enable-config-api"]));
    processes
}

impl Process {
    /// Starts all roles through the script of `make containers`. `peak_mib` is then that of the script: the kernel of the guest
    /// enforces the container's limit, and the script ends with the container.
    fn in_container(script: &Path, site: &Path, store: &Store) -> Self {
        let port = free_ports(1)[0];
        let mut words = vec![port.to_string(), format!("--bucket.url={}", store.url()), store.setting()];
        let flags = [
            "--web.enable-remote-write-receiver",
            "--rules.enable-config-api",
            "--block.duration=5m",
            "--storage.local-retention=5m",
        ];
        words.extend(flags.map(str::to_owned));
        Self { name: "the container's script".to_owned(), port, running: Running::start(script, site, &words) }
    }

    /// Starts it with a certificate of its own, and the usual soft limit of open files.
    fn start(site: &Path, name: &str, roles: &[&str], flags: &[&str]) -> Self {
        let program = binary();
        let folder = site.join(name);
        fs::create_dir(&folder).unwrap();
        run(Command::new(&program)
            .args(["tool", "certificate", "--authority=../tls", "--out=own"])
            .args(roles)
            .current_dir(&folder));
        let port = free_ports(1)[0];
        let mut words =
            ["--nofile=1024:", "env", "LD_PRELOAD=../dns.so", program.to_str().unwrap()].map(str::to_owned).to_vec();
        words.push(format!("--role={}", roles.join(",")));
        words.push(format!("--web.listen-address=127.0.0.1:{port}"));
        words.push(format!("--memory.limit={MEMORY_MIB}MiB"));
        let files = [
            "--config.file=../prometheus.yml",
            "--cluster.tls=required",
            "--cluster.tls-ca=../tls/ca.pem",
            "--cluster.tls-cert=own.pem",
            "--cluster.tls-key=own-key.pem",
        ];
        words.extend(files.iter().chain(flags).map(|flag| (*flag).to_owned()));
        Self { name: name.to_owned(), port, running: Running::start(Path::new("prlimit"), &folder, &words) }
    }

    /// The most resident memory so far, mapped files included.
    pub(super) fn peak_mib(&self) -> u64 {
        let status = fs::read_to_string(format!("/proc/{}/status", self.running.process.id())).unwrap();
        let kib = status.lines().find_map(|line| line.strip_prefix("VmHWM:")?.strip_suffix("kB")).unwrap();
        kib.trim().parse::<u64>().unwrap() / 1024
    }
}

fn run(command: &mut Command) {
    let output = command.output().unwrap();
    assert!(output.status.success(), "{command:?}: {output:?}");
}

fn configuration(alertmanager: &Receiver, percent: usize) -> Value {
    let port = Pages::start(1, 20).port;
    let targets = |tenant: &str, count: usize, host: fn(usize) -> String| {
        let target = |number: usize| {
            let labels = json!({"__tenant_id__": tenant, "pod": number.to_string()});
            json!({"targets": [format!("{}:{port}", host(number))], "labels": labels})
        };
        (0..count).map(target).collect::<Vec<_>>()
    };
    let local = |_| "127.0.0.1".to_owned();
    let interval = format!("{}s", interval_seconds());
    json!({
        "global": {"evaluation_interval": interval},
        "alerting": {"alertmanagers": [{"static_configs": [{"targets": [format!("127.0.0.1:{}", alertmanager.port)]}]}]},
        "scrape_configs": [
            {"job_name": "quiet", "scrape_interval": interval, "static_configs": targets(QUIET, QUIET_TARGETS as usize, local)},
            {"job_name": "many", "static_configs": targets(LOUD, 12 * percent, local)},
            {"job_name": "dns", "static_configs": targets(LOUD, 10 * percent, |number| format!("host-{number}.localhost"))},
        ],
    })
}
