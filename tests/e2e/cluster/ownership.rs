//! Copies of a process, and several clusters, on one bucket.

use std::fs;
use std::path::Path;
use std::process::Command;

use serde_json::Value;

use crate::alerts::Monitor;
use crate::backup::{ctl, order};
use crate::cluster::{TIMEOUT, wait_until};
use crate::export::{answer, floats, start_single, write};
use crate::http::{get, get_json};
use crate::running::Running;

/// A process with the bucket of all others. It keeps shipped samples in its shards for hours. It does not scrape itself, so each
/// compaction job has samples of the test.
fn start(folder: &Path, name: &str) -> (Running, u16) {
    let flags = ["--block.duration=4s", "--compaction.wait-for-shards=1s", "--web.enable-remote-write-receiver"];
    start_single(&folder.join(name), &[&flags[..], &["--config.file=prometheus.yml", &bucket_flag(folder)]].concat())
}

fn bucket_flag(folder: &Path) -> String {
    format!("--bucket.url=file://{}", folder.join("bucket").display())
}

fn status(port: u16) -> Value {
    wait_until("the status is known", TIMEOUT, || get_json(port, "/api/v1/status/cluster"))["data"].take()
}

fn wait_for_warning(port: u16, words: &str) {
    wait_until(&format!("the status says {words:?}"), TIMEOUT, || {
        status(port)["historyWarnings"].to_string().contains(words).then_some(())
    });
}

/// Writes a sample, and waits until a run has it.
fn store(port: u16, metric: &str) {
    let merged = || status(port)["compaction"]["completedJobs"].as_u64().unwrap_or(0);
    let before = merged();
    write(port, "team", vec![floats(&[("__name__", metric)], [(stdx::Clock::system().wall_ms() - 5000, 1.0)])]);
    wait_until("the sample is in a run", TIMEOUT, || (merged() > before).then_some(()));
}

fn has(port: u16, metric: &str) -> bool {
    !answer(port, "team", &format!("count_over_time({metric}[1h])"), stdx::Clock::system().wall_ms()).is_empty()
}

#[test]
fn a_copy_only_reads_until_the_original_is_gone_and_then_has_its_later_samples() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let (original, port) = start(folder, "original");
    store(port, "early");
    drop(original);
    assert!(Command::new("cp").args(["-a", "original", "copy"]).current_dir(folder).status().unwrap().success());

    let (_copy, copy) = start(folder, "copy");
    wait_for_warning(copy, "is a copy");
    assert!(get(copy, "/metrics").unwrap().1.contains("ringwood_ownership_read_only 1"));
    Monitor::of_ports(&[copy]).wait_for_alerts(&["RingwoodBucketNotOwned"]);
    let (original, port) = start(folder, "original");
    order(folder, port, &["retention", "set", "--yes", "raw: 1y"]);
    store(port, "late");
    let backup = ["backup", "backups", "--keep=1"];
    order(folder, port, &backup);
    let (is_good, refused) = ctl(folder, copy, &backup);
    assert!(!is_good && refused["error"].as_str().unwrap().contains("a place that has none"), "{refused}");
    let rebuild = ["catalog", "rebuild", &bucket_flag(folder)];
    let (is_good, refused) = ctl(folder, copy, &rebuild);
    assert!(!is_good && refused["error"].as_str().unwrap().contains("is running"), "{refused}");
    wait_until("the policy is saved", TIMEOUT, || {
        let versions =
            fs::read_dir(folder.join("bucket/catalog").join(status(port)["clusterId"].as_str()?).join("versions"));
        let is_later = |entry: fs::DirEntry| {
            let saved = runs::SavedCatalog::decode(&fs::read(entry.path()).unwrap_or_default());
            saved.is_ok_and(|saved| !saved.lifecycle.policies.is_empty())
        };
        versions.ok()?.flatten().any(is_later).then_some(())
    });
    drop(original);

    assert!(has(copy, "early") && !has(copy, "late"));
    let rebuilt = order(folder, copy, &rebuild);
    assert!(rebuilt["handedOver"] == true && rebuilt["notes"].to_string().contains("raw: 1y"), "{rebuilt}");
    assert!(has(copy, "early") && has(copy, "late"));
    store(copy, "latest");
    let (_original, port) = start(folder, "original");
    wait_for_warning(port, "a later state of this cluster");
}

#[test]
fn recovery_takes_only_the_named_cluster_and_none_that_runs() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let (_production, production) = start(folder, "production");
    let (staging, port) = start(folder, "staging");
    store(production, "orders");
    store(port, "tests");
    let named = |port| format!("--cluster={}", status(port)["clusterId"].as_str().unwrap());
    let lost = named(port);
    drop(staging);

    let (_new, new) = start(folder, "new");
    store(new, "own");
    let recover = ["recover", "bucket", "--yes", &bucket_flag(folder)];
    for (choice, refusal) in [(None, "--cluster"), (Some(named(production)), "is running")] {
        let (is_good, refused) = ctl(folder, new, &[&recover[..], choice.as_deref().as_slice()].concat());
        assert!(!is_good && refused["error"].as_str().unwrap().contains(refusal), "{refused}");
    }
    wait_for_warning(new, "abandoned history");
    Monitor::of_ports(&[new]).wait_for_alerts(&["RingwoodAbandonedHistory"]);
    order(folder, new, &[&recover[..], &[&lost]].concat());
    assert_eq!(["tests", "own", "orders"].map(|metric| has(new, metric)), [true, true, false]);
    wait_until("the warning ends", TIMEOUT, || status(new)["historyWarnings"][0].is_null().then_some(()));
    let (_staging, port) = start(folder, "staging");
    wait_for_warning(port, "has adopted the data of this cluster");
}

#[test]
fn a_process_with_another_bucket_and_another_retention_is_reported() {
    let folders = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let address = format!("127.0.0.1:{}", processes::free_ports(1)[0]);
    let peers = format!("--cluster.peers={address}");
    let listen = format!("--grpc.listen-address={address}");
    let (_ingester, ingester) = Running::single(folders[0].path(), &[&peers, &listen, "--cluster.bootstrap-expect=1"]);
    let (_querier, port) =
        Running::single(folders[1].path(), &["--role=querier", &peers, "--storage.tsdb.retention.time=2d"]);
    wait_for_warning(port, "has another bucket");
    wait_for_warning(port, "has retention 2d, but the leader of meta has 100y");
    assert_eq!(status(port)["historyWarnings"].as_array().unwrap().len(), 2, "the ingester is not reported");
    Monitor::of_ports(&[ingester]).wait_for_alerts(&["RingwoodBucketsDiffer", "RingwoodSettingsDiffer"]);
}
