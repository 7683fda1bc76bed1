//! Restores into a cluster that has lost some of its samples.

use std::fs;
use std::net::Ipv4Addr;
use std::path::PathBuf;

use serde_json::{Value, json};
use tempfile::TempDir;

use crate::backup::{ctl, order};
use crate::cluster::{TIMEOUT, binary, wait_until};
use crate::export::{DAY_MS, FLAGS, answer, data, days_ago, floats, run, start_single, write};
use crate::http::get_with;
use crate::running::Running;

/// A single process. Commands run in its folder.
struct Single {
    _process: Running,
    port: u16,
    folder: TempDir,
}

impl Single {
    fn start() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let flags = [&FLAGS[..], &["--compaction.deletion-delay=2s", "--shards=1"]].concat();
        let (process, port) = start_single(folder.path(), &flags);
        Self { _process: process, port, folder }
    }

    fn order(&self, arguments: &[&str]) -> Value {
        order(self.folder.path(), self.port, arguments)
    }

    /// The output of a command that fails.
    fn refused(&self, arguments: &[&str]) -> String {
        let (is_good, output) = ctl(self.folder.path(), self.port, arguments);
        assert!(!is_good, "{arguments:?}: {output}");
        output.to_string()
    }

    fn tool(&self, arguments: &[&str]) -> String {
        let url = format!("--url=http://127.0.0.1:{}", self.port);
        let (is_good, output, said) = run(&binary(), self.folder.path(), &[&["tool"], arguments, &[&url]].concat());
        assert!(is_good, "{arguments:?}: {output}{said}");
        output
    }

    /// Imports 24 samples of each metric, five days ago.
    fn import(&self, tenant: &str, metrics: &[&str]) {
        let line = |metric, hour: i64| format!("{metric} {hour} {}\n", days_ago(5) / 1000 + hour * 3600 + 60);
        let text: String = metrics.iter().flat_map(|metric| (0..24).map(move |hour| line(metric, hour))).collect();
        fs::write(self.folder.path().join("past.om"), text + "# EOF\n").unwrap();
        self.tool(&["import", "past.om", &format!("--tenant={tenant}")]);
    }

    /// The number of raw samples of a metric.
    fn count(&self, tenant: &str, metric: &str) -> usize {
        let series = answer(self.port, tenant, &format!("{metric}[9d]"), days_ago(0));
        series.iter().map(|it| serde_json::from_str::<Value>(it).unwrap()["values"].as_array().unwrap().len()).sum()
    }

    fn complete_deletions(&self) {
        self.order(&["deletions", "clean", "--tenant=a", "--yes"]);
        wait_until("the deletions are completed", TIMEOUT, || {
            (data(self.port, "a", "/api/v1/status/deletions") == json!([])).then_some(())
        });
    }

    /// The files of a tenant in the bucket that have this ending.
    fn files(&self, tenant: &str, ending: &str) -> Vec<PathBuf> {
        let entries = |folder: PathBuf| fs::read_dir(folder).into_iter().flatten().map(|entry| entry.unwrap().path());
        let tasks =
            entries(self.folder.path().join("data/bucket/runs")).flat_map(|cluster| entries(cluster.join(tenant)));
        tasks.flat_map(entries).filter(|file| file.extension().is_some_and(|it| it == ending)).collect()
    }
}

const RESTORE: [&str; 3] = ["restore", "backups", "--yes"];

#[test]
fn deleted_and_damaged_samples_come_back_and_hidden_ones_are_no_success() {
    let cluster = Single::start();
    cluster.import("a", &["orders", "other"]);
    cluster.import("b", &["invoices"]);
    cluster.order(&["tenant", "set", "--tenant=a", "ingestion_rate: 17"]);
    cluster.order(&["backup", "backups"]);
    cluster.order(&["tenant", "unset", "--tenant=a", "ingestion_rate"]);
    cluster.order(&["delete-series", "orders", "--tenant=a", "--yes"]);
    let hidden = cluster.refused(&["restore", "backups", "--dry-run"]);
    assert!(hidden.contains("deletions cancel") && hidden.contains("ingestion_rate for a"), "{hidden}");

    cluster.complete_deletions();
    let [file] = &cluster.files("b", "rwb")[..] else { panic!("tenant b has one file") };
    fs::write(file, vec![0; fs::read(file).unwrap().len()]).unwrap();
    let restored = cluster.order(&[&RESTORE[..], &["--tenant=a"]].concat());
    assert_eq!(restored["plan"]["tenants"].as_array().unwrap().len(), 1, "{restored}");
    assert_eq!(restored["plan"]["tenants"][0]["samples"], 24);
    assert!(restored["note"].as_str().unwrap().contains("deleted"), "{restored}");
    let repaired = cluster.order(&[&RESTORE[..], &["--samples-only"]].concat());
    assert!(repaired["plan"]["tenants"][0]["repairs"].to_string().contains("hash is wrong"), "{repaired}");
    wait_until("the samples are back", TIMEOUT, || (cluster.count("a", "orders") == 24).then_some(()));
    assert_eq!([cluster.count("a", "other"), cluster.count("b", "invoices")], [24, 24]);
    assert_eq!(cluster.order(&["tenant", "show"])["settings"], json!([]));
}

#[test]
fn a_canceled_deletion_stays_away_and_the_backup_of_a_new_cluster_hides_no_other() {
    let old = Single::start();
    old.import("a", &["orders"]);
    old.order(&["delete-series", "orders", "--tenant=a", "--yes"]);
    let backups = old.folder.path().join("backups").display().to_string();
    let cluster = format!("--cluster={}", old.order(&["backup", &backups])["cluster"].as_str().unwrap());

    let new = Single::start();
    new.order(&["backup", &backups]);
    assert!(new.refused(&["restore", &backups, "--yes"]).contains(&cluster));
    let restore = ["restore", &backups, "--yes", &cluster];
    let restored = new.order(&restore);
    new.order(&["deletions", "cancel", restored["plan"]["tenants"][0]["deletions"][0].as_str().unwrap()]);
    assert_eq!(new.order(&restore)["restored"], false);
    assert_eq!(new.count("a", "orders"), 24);

    let noon = days_ago(5) / 1000 + 12 * 3600;
    new.order(&["delete-series", "orders", "--tenant=a", &format!("--start={noon}"), "--yes"]);
    new.complete_deletions();
    assert!(new.refused(&restore).contains("--again"));
    new.order(&[&restore[..], &["--again"]].concat());
    assert_eq!(new.count("a", "orders"), 24);
}

#[test]
fn raw_samples_replace_aggregates_once_the_retention_keeps_them() {
    let cluster = Single::start();
    cluster.import("a", &["orders"]);
    cluster.order(&["backup", "backups"]);
    cluster.order(&["retention", "set", "--tenant=a", "--yes", "raw: 2d", "1h: 1y"]);
    let path = format!("/api/v1/query?query=orders%5B9d%5D&time={}", days_ago(0) / 1000);
    wait_until("only aggregates are left", TIMEOUT, || {
        let address = (Ipv4Addr::LOCALHOST, cluster.port).into();
        get_with(address, &path, &[("X-Scope-OrgID", "a")])?.1.contains("aggregates").then_some(())
    });
    assert!(cluster.refused(&RESTORE).contains("the retention keeps only hourly aggregates"));
    cluster.order(&["retention", "set", "--tenant=a", "--yes", "raw: 30d", "1h: 1y"]);
    cluster.order(&RESTORE);
    assert_eq!(cluster.count("a", "orders"), 24);
}

#[test]
fn samples_with_absurd_times_are_backed_up_and_exported() {
    let folder = tempfile::tempdir().unwrap();
    let (process, port) = start_single(folder.path(), &FLAGS[..3]);
    let cluster = Single { _process: process, port, folder };
    // The shards keep old samples for a while after a cut.
    write(port, "first", vec![floats(&[("__name__", "cut")], [(days_ago(1) - DAY_MS / 2, 1.0)])]);
    let times = [i64::MIN + 1, -62_135_596_800_000, stdx::Clock::system().wall_ms()];
    write(port, "a", vec![floats(&[("__name__", "sensor")], times.map(|time| (time, 1.0)))]);
    cluster.order(&["backup", "backups"]);
    let exported = cluster.tool(&["export", "-", "--tenant=a"]);
    assert_eq!(exported.lines().filter(|line| line.starts_with("sensor")).count(), 3, "{exported}");

    let new = Single::start();
    let backups = cluster.folder.path().join("backups").display().to_string();
    assert_eq!(new.order(&["restore", &backups, "--yes", "--tenant=a"])["plan"]["tenants"][0]["samples"], 3);
}
