//! Every command that talks to Ringwood, against one process and a cluster, with TLS and users, and with the same flags.
//!
//! The list of commands comes from `--help`, so a new one fails here until it has a case.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::process::Command;

use processes::free_ports;
use serde_json::json;
use tempfile::TempDir;

use self::Expect::{OfCluster, Refusal, RefusalOfCluster, Success};
use crate::cluster::{TIMEOUT, binary, wait_until};
use crate::running::Running;

/// A refusal has a text that only the cluster can have caused. Other tests have the situations in which those commands succeed.
#[derive(Clone, Copy)]
enum Expect {
    Success,
    Refusal(&'static str),
    /// It succeeds, but one process has no use for it.
    OfCluster,
    RefusalOfCluster(&'static str),
}

/// Commands with their arguments, in an order in which they work. `␣` is a space within an argument.
const CASES: &[(&str, &str, Expect)] = &[
    ("ctl status", "--wait", Success),
    ("ctl finalize", "", Success),
    ("ctl doctor", "", Success),
    ("ctl events", "--start=2020-01-01", Success),
    ("ctl nodes", "", Success),
    ("ctl shards", "", Success),
    ("tool import", "samples.om --start=2020-01-01", Success),
    ("tool query", "old --time=2020-01-02", Success),
    ("tool query-range", "old --start=2020-01-01 --end=2020-01-03", Success),
    ("tool series", "old --start=2020-01-01", Success),
    ("tool labels", "--start=2020-01-01 --tenant=anonymous", Success),
    ("tool backfill-rules", "rules.yml --start=2020-01-02 --end=2020-01-03 --eval-interval=1h", Success),
    ("tool export", "exported --start=2020-01-01 --end=2020-01-03", Success),
    ("tool check-cluster", "", Success),
    ("ctl tenant set", "max_fetched_series_per_query:␣1000", Success),
    ("ctl tenant show", "", Success),
    ("ctl tenant unset", "max_fetched_series_per_query", Success),
    ("ctl drop add", "unwanted --yes", Success),
    ("ctl drop list", "", Success),
    ("ctl drop remove", "1", Refusal("there is no entry")),
    ("ctl backup", "backups", Success),
    ("ctl backups", "backups", Success),
    ("ctl restore", "backups --dry-run", Success),
    ("ctl verify", "", Success),
    ("ctl catalog rebuild", "--dry-run", Success),
    ("ctl recover bucket", "--dry-run", Refusal("no blocks of another cluster")),
    ("ctl delete-series", "old --end=2020-01-03 --yes", Success),
    ("ctl deletions list", "", Success),
    ("ctl deletions cancel", "1", Refusal("there is no deletion")),
    ("ctl deletions clean", "--yes", Success),
    ("ctl retention set", "raw:␣50y --yes", Success),
    ("ctl retention add", "raw:␣60y --yes", Success),
    ("ctl retention show", "", Success),
    ("ctl retention unset", "--yes", Success),
    ("ctl retention confirm", "--yes", Success),
    ("ctl retention removed", "", Success),
    ("ctl retention undo", "--yes", Success),
    ("ctl retention end-undo", "--yes", Success),
    ("ctl clusters invite", "edge --gateway=localhost:1", OfCluster),
    ("ctl clusters list", "", Success),
    ("ctl clusters remove", "absent --yes", RefusalOfCluster("absent")),
    ("ctl remove-ring", "absent", RefusalOfCluster("absent")),
    ("ctl forget", "role/absent", Refusal("is not expected")),
    ("ctl transfer-leader", "1 2", OfCluster),
    ("ctl unpin", "1", OfCluster),
    ("ctl drain", "77", RefusalOfCluster("never part")),
    ("ctl remove", "77", RefusalOfCluster("never part")),
    ("ctl move", "1 --from=1 --to=77", RefusalOfCluster("never part")),
    ("ctl rebuild", "1 77", RefusalOfCluster("never part")),
    ("ctl recover shard", "1 --empty --yes", Refusal("may still have shard 1")),
    ("ctl move-slot", "0 1", OfCluster),
    ("ctl reshard", "2", Success),
];

#[test]
fn each_command_with_a_url_has_a_case() {
    let mut found = BTreeSet::new();
    let mut unread = vec!["ctl".to_owned(), "tool".to_owned()];
    while let Some(command) = unread.pop() {
        let help = run(Path::new("."), &format!("{command} -h")).1;
        let listed = help.lines().skip_while(|line| *line != "Commands:").skip(1).take_while(|line| !line.is_empty());
        let names = listed.filter_map(|line| line[2..].split(' ').next()).filter(|name| !["", "help"].contains(name));
        unread.extend(names.map(|name| format!("{command} {name}")));
        if !help.contains("Commands:") && [" --url <", " --server <"].iter().any(|flag| help.contains(flag)) {
            found.insert(command);
        }
    }
    assert_eq!(found, CASES.iter().map(|(command, ..)| (*command).to_owned()).collect());
}

#[test]
fn all_commands_work_with_one_process() {
    let mut site = Site::new();
    site.start("single", "");
    site.run_all(false);
    let (_, output) = run(site.folder.path(), &format!("ctl tenant show {} --http.config.file=reader.yml", site.url));
    assert!(output.contains("admin"), "{output}");
}

#[test]
fn all_commands_work_with_a_cluster() {
    let mut site = Site::new();
    let peers: Vec<_> = free_ports(3).iter().map(|port| format!("127.0.0.1:{port}")).collect();
    let common = format!("--cluster.peers={} --cluster.tls=required {}", peers.join(","), tls_flags("../tls/process"));
    for (number, peer) in peers.iter().enumerate() {
        let own = "--role=ingester --cluster.bootstrap-expect=3 --join.authority-cert=../tls/ca.pem --join.authority-key=../tls/ca-key.pem";
        site.start(&number.to_string(), &format!("{common} {own} --grpc.listen-address={peer}"));
    }
    site.start("querier", &format!("{common} --role=querier,scraper"));
    site.run_all(true);
    let flags = ["ctl", "status", "--wait", "--cluster.peers", &peers[0]].map(str::to_owned);
    let _waiting = Running::ringwood(site.folder.path(), &flags);
    let (_, output) = run(site.folder.path(), &format!("ctl status --cluster.peers={}", peers[0]));
    assert!(output.contains("requires TLS") && output.contains("--cluster.tls-cert"), "{output}");
    wait_until("`ctl status --wait` says why it waits", TIMEOUT, || {
        let log = fs::read_to_string(site.folder.path().join("log")).unwrap();
        (log.starts_with("still waiting: ") && log.contains("requires TLS")).then_some(())
    });
}

struct Site {
    processes: Vec<Running>,
    /// The flag for the last of them.
    url: String,
    folder: TempDir,
}

impl Site {
    fn new() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let write = |name: &str, text: &str| fs::write(folder.path().join(name), text).unwrap();
        for certificate in ["ingester querier scraper --out=tls/process", "operator"] {
            let (has_succeeded, output) = run(folder.path(), &format!("tool certificate {certificate}"));
            assert!(has_succeeded, "{output}");
        }
        let users =
            [("operator", &["read", "write", "rules", "admin"][..]), ("reader", &["read"])].map(|(name, rights)| {
                write(name, &name.repeat(4));
                let client =
                    json!({"authorization": {"credentials_file": name}, "tls_config": {"insecure_skip_verify": true}});
                write(&format!("{name}.yml"), &client.to_string());
                json!({"name": name, "token_files": [name], "tenants": ["*"], "rights": rights})
            });
        write("access.yml", &json!({"users": users}).to_string());
        write("web.yml", "tls_server_config: {cert_file: tls/process.pem, key_file: tls/process-key.pem}");
        write(
            "prometheus.yml",
            "scrape_configs: [{job_name: a, scrape_interval: 1s, static_configs: [{targets: ['127.0.0.1:1']}]}]",
        );
        write("samples.om", "old 1 1577923200\n# EOF\n");
        write("rules.yml", "groups: [{name: a, rules: [{record: twice, expr: 2 * old}]}]");
        fs::create_dir(folder.path().join("bucket")).unwrap();
        Self { processes: Vec::new(), url: String::new(), folder }
    }

    fn bucket(&self) -> String {
        format!("file://{}/bucket", self.folder.path().display())
    }

    fn start(&mut self, name: &str, flags: &str) {
        let folder = self.folder.path().join(name);
        fs::create_dir(&folder).unwrap();
        let address = format!("127.0.0.1:{}", free_ports(1)[0]);
        let files = "--config.file=../prometheus.yml --access.file=../access.yml --web.config.file=../web.yml";
        let flags = format!("{flags} {files} --shards=2 --web.listen-address={address} --bucket.url={}", self.bucket());
        self.processes
            .push(Running::ringwood(&folder, &flags.split_whitespace().map(str::to_owned).collect::<Vec<_>>()));
        self.url = format!("--url=https://{address}");
    }

    fn run_all(&self, is_cluster: bool) {
        for (command, arguments, expected) in CASES {
            let refusal = match *expected {
                OfCluster | RefusalOfCluster(_) if !is_cluster => Some("is a single process"),
                Success | OfCluster => None,
                Refusal(text) | RefusalOfCluster(text) => Some(text),
            };
            let takes_certificate =
                is_cluster && run(self.folder.path(), &format!("{command} -h")).1.contains("--cluster.tls-cert");
            let tls = if takes_certificate { tls_flags("tls/operator") } else { String::new() };
            let line = format!("{command} {arguments} {} --http.config.file=operator.yml {tls}", self.url);
            // Orders are refused during elections.
            wait_until(&format!("`{line}` has the expected result"), TIMEOUT, || {
                let (has_succeeded, output) = run(self.folder.path(), &line);
                eprintln!("{command}: {output}");
                refusal.map_or(has_succeeded, |text| !has_succeeded && output.contains(text)).then_some(())
            });
        }
        let line = format!("tool query unknown_metric {} --http.config.file=operator.yml", self.url);
        let (has_succeeded, output) = run(self.folder.path(), &line);
        assert!(has_succeeded && !output.contains("truncated"), "{output}");
    }
}

/// The link stands for two machines whose processes have the same `--storage.path`.
#[test]
fn a_command_for_a_single_process_does_not_change_another_one() {
    let [named, other] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let (_named, port) = Running::single(named.path(), &[]);
    let (_other, _) = Running::single(other.path(), &[]);
    fs::remove_file(named.path().join("data/ctl.sock")).unwrap();
    std::os::unix::fs::symlink(other.path().join("data/ctl.sock"), named.path().join("data/ctl.sock")).unwrap();

    let (has_succeeded, output) = run(named.path(), &format!("ctl drop add up --yes --url=http://127.0.0.1:{port}"));
    assert!(!has_succeeded && output.contains("belongs to another process"), "{output}");
}

fn tls_flags(stem: &str) -> String {
    let authority = Path::new(stem).with_file_name("ca.pem");
    format!("--cluster.tls-cert={stem}.pem --cluster.tls-key={stem}-key.pem --cluster.tls-ca={}", authority.display())
}

/// Whether a command has succeeded, and all that it has printed.
fn run(folder: &Path, line: &str) -> (bool, String) {
    let output = Command::new(binary())
        .args(line.split_whitespace().map(|word| word.replace('␣', " ")))
        .current_dir(folder)
        .output()
        .unwrap();
    (output.status.success(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
}
