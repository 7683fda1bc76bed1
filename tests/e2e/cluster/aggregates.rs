//! Days that have only aggregates: they take further samples, and survive the loss of their manifests and of their cluster.

use std::fmt::Write;
use std::fs;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use crate::cluster::{TIMEOUT, binary, wait_until};
use crate::compaction::files_with;
use crate::export::{DAY_MS, FLAGS, days_ago, run};
use crate::http::get_with;
use crate::remote_write::write;
use crate::running::Running;

const MINUTE_MS: i64 = 60_000;

/// A cluster of one process, whose policy keeps raw samples for two days.
struct Single {
    process: Running,
    folder: PathBuf,
    port: u16,
    /// The start of the day that has the samples.
    day_ms: i64,
}

impl Single {
    fn start(folder: PathBuf, bucket: &Path, day_ms: i64) -> Self {
        fs::create_dir_all(&folder).unwrap();
        fs::write(folder.join("prometheus.yml"), "storage: {tsdb: {out_of_order_time_window: 30d}}").unwrap();
        let url = format!("--bucket.url=file://{}", bucket.display());
        let (process, port) =
            Running::single(&folder, &[&FLAGS[..], &[&url, "--compaction.deletion-delay=1s"]].concat());
        let single = Self { process, folder, port, day_ms };
        single.order(&["ctl", "retention", "set", "--yes", "raw: 2d", "1h: 1y"]);
        single
    }

    fn run(&self, arguments: &[&str]) -> (bool, String) {
        let url = format!("--url=http://127.0.0.1:{}", self.port);
        let (is_good, output, said) = run(&binary(), &self.folder, &[arguments, &[&url]].concat());
        (is_good, output + &said)
    }

    #[track_caller]
    fn order(&self, arguments: &[&str]) {
        let (is_good, output) = self.run(arguments);
        assert!(is_good, "{arguments:?}: {output}");
    }

    /// Imports a series with six samples in each hour of the day.
    #[track_caller]
    fn import(&self, site: &str) {
        let mut text = String::new();
        for step in 0..144 {
            writeln!(text, "orders{{site=\"{site}\"}} 1 {}", self.day_ms / 1000 + step * 600 + 60).unwrap();
        }
        fs::write(self.folder.join("old.om"), text + "# EOF\n").unwrap();
        self.order(&["tool", "import", "old.om"]);
    }

    fn push(&self, site: &str, minute: i64) -> (u16, String) {
        write(self.port, &[("__name__", "orders"), ("site", site)], &[(1.0, self.day_ms + minute * MINUTE_MS)], &[])
    }

    fn ask(&self, site: &str, resolution: &str) -> Option<String> {
        let query = format!("count_over_time(orders%7Bsite=%22{site}%22%7D[1d])");
        let path =
            format!("/api/v1/query?query={query}&time={}&resolution={resolution}", (self.day_ms + DAY_MS) / 1000);
        Some(get_with(SocketAddr::from(([127, 0, 0, 1], self.port)), &path, &[("X-Read-Consistency", "strong")])?.1)
    }

    #[track_caller]
    fn wait_for_count(&self, site: &str, count: u32) {
        let has_count = |answer: &String| answer.contains(&format!(r#","{count}"]"#));
        wait_until(&format!("site {site} has {count} samples"), TIMEOUT, || self.ask(site, "exact").filter(has_count));
    }

    #[track_caller]
    fn wait_until_aggregated(&self, site: &str) {
        let is_refused = |answer: &String| answer.contains("only hourly aggregates");
        wait_until(&format!("site {site} has no raw samples"), TIMEOUT, || self.ask(site, "raw").filter(is_refused));
    }
}

fn wait_until_no_runs(bucket: &Path) {
    wait_until("the raw files are deleted", TIMEOUT, || {
        files_with("rwb", &bucket.join("runs")).is_empty().then_some(())
    });
}

#[test]
fn a_day_without_raw_floats_takes_other_samples_and_survives_the_loss_of_its_manifest() {
    let folder = tempfile::tempdir().unwrap();
    let bucket = folder.path().join("bucket");
    let single = Single::start(folder.path().join("node"), &bucket, days_ago(6));
    single.import("a");
    single.wait_until_aggregated("a");
    single.import("b");
    single.import("a");
    let (status, refusal) = single.push("a", 15);
    assert!(status == 400 && refusal.contains("hourly aggregate"), "{status} {refusal}");
    assert_eq!([single.push("a", 55).0, single.push("c", 15).0], [204; 2]);
    let check =
        |single: &Single| [("a", 145), ("b", 144), ("c", 1)].map(|(site, count)| single.wait_for_count(site, count));
    check(&single);
    single.wait_until_aggregated("c");
    wait_until_no_runs(&bucket);
    check(&single);

    for manifest in ["manifest", "copy"].iter().flat_map(|ending| files_with(ending, &bucket.join("runs"))) {
        // The cluster deletes replaced manifests meanwhile.
        fs::remove_file(&manifest).unwrap_or_else(|_| assert!(!manifest.try_exists().unwrap()));
    }
    let url = format!("file://{}", bucket.display());
    single.order(&["ctl", "catalog", "rebuild", &format!("--bucket.url={url}")]);
    check(&single);
    single.order(&["ctl", "verify", &url]);
}

#[test]
fn the_aggregates_of_two_clusters_for_one_day_are_combined() {
    let folder = tempfile::tempdir().unwrap();
    let bucket = folder.path().join("bucket");
    let day_ms = days_ago(6);
    let [old, new] = [("old", ["a", "both"]), ("new", ["b", "both"])].map(|(name, sites)| {
        let single = Single::start(folder.path().join(name), &bucket, day_ms);
        sites.iter().for_each(|site| single.import(site));
        sites.iter().for_each(|site| single.wait_until_aggregated(site));
        single
    });
    wait_until_no_runs(&bucket);
    drop(old.process);
    new.order(&["ctl", "recover", "bucket", "--yes", &format!("--bucket.url=file://{}", bucket.display())]);
    ["a", "b", "both"].iter().for_each(|site| new.wait_for_count(site, 144));
}
