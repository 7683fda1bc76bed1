//! Compaction in a cluster of processes: its workers, deletion, and the commands that know runs.

use std::path::{Path, PathBuf};

use processes::free_ports;
use serde_json::{Value, json};

use crate::cluster::{Cluster, Options, TIMEOUT, wait_until};
use crate::fleet::Fleet;
use crate::journal::{check, readable};

fn compaction(cluster: &Cluster) -> Value {
    cluster.status()["data"]["compaction"].clone()
}

/// Whether a status of compaction has neither blocks to merge nor jobs.
pub(crate) fn is_idle(compaction: &Value) -> bool {
    ["blocks", "queuedJobs", "runningJobs"].into_iter().all(|count| compaction[count] == 0)
}

/// The files of blocks or of runs below a folder.
fn files(folder: &Path) -> Vec<PathBuf> {
    files_with("rwb", folder)
}

pub(crate) fn files_with(ending: &str, folder: &Path) -> Vec<PathBuf> {
    // The cluster deletes files meanwhile.
    let paths = std::fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path());
    paths
        .flat_map(
            |path| if path.extension().is_some_and(|it| it == ending) { vec![path] } else { files_with(ending, &path) },
        )
        .collect()
}

#[test]
fn blocks_become_runs_from_which_a_new_cluster_answers() {
    let fleet = Fleet::start(8);
    let flags = ["--compaction.wait-for-shards=3s", "--compaction.deletion-delay=5s"].map(str::to_owned).into();
    let mut cluster =
        Cluster::start(&fleet, Options { block_window: "10s", local_retention: "0s", flags, ..Options::default() });
    cluster.add("compactor", free_ports(1)[0], vec!["--role=compactor".to_owned()]);
    let bucket = cluster.bucket_url();
    let blocks = cluster.path("bucket/blocks");
    let first = wait_until("a block is shipped", TIMEOUT, || files(&blocks).pop());
    wait_until("it is merged and deleted", TIMEOUT, || (!first.try_exists().unwrap()).then_some(()));
    // Ingesters merge blocks as long as the compactor has not reported.
    wait_until("the compactor merges blocks", TIMEOUT, || {
        (cluster.sum("compactor", "ringwood_compactor_samples_total") > 0.0).then_some(())
    });
    check(&cluster, &fleet);
    let verified = cluster.order(&["verify", &bucket]);
    assert!(verified["counts"]["runs"].as_u64().unwrap() > 0, "{verified}");

    cluster.kill("compactor");
    wait_until("ingesters take over", TIMEOUT, || {
        (cluster.sum("ingester", "ringwood_compactor_samples_total") > 0.0).then_some(())
    });
    check(&cluster, &fleet);
    let before = readable(&cluster);
    cluster.end("scraper-1");
    cluster.end("scraper-2");
    let newest_ms = before.keys().map(|(_, time)| *time).max().unwrap();
    let status = wait_until("all samples are only in runs", TIMEOUT, || {
        let has_aged = stdx::Clock::system().wall_ms() > newest_ms + 40_000;
        has_aged.then(|| compaction(&cluster)).filter(|status| is_idle(status) && files(&blocks).is_empty())
    });
    assert_eq!(status["failedJobs"], 0, "{status}");

    // The new cluster does not merge, so that the files below stay the same.
    cluster.add_flag("--compaction.enabled=false");
    cluster.lose_all_ingesters();
    cluster.kill("scraper-1");
    cluster.kill("scraper-2");
    cluster.wait_until_ready("querier");
    cluster.order(&["status", "--wait"]);
    cluster.order(&["retention", "set", "--tenant=other", "--yes", "raw: 30d"]);
    // The second time changes nothing.
    for _ in 0..2 {
        cluster.order(&["recover", "bucket", "--yes", "--bucket.url", &bucket]);
    }
    let has_all = || {
        let after = readable(&cluster);
        before.iter().all(|(key, value)| after.get(key) == Some(value)).then_some(())
    };
    wait_until("the new cluster has all samples", TIMEOUT, has_all);

    let lost = files(&cluster.path("bucket/runs")).into_iter().max().unwrap();
    let bytes = std::fs::read(&lost).unwrap();
    std::fs::remove_file(&lost).unwrap();
    let (code, found) = cluster.ctl(&["verify", &bucket]);
    let key = found["faults"][0]["file"].clone();
    assert!(code == 1 && lost.ends_with(key.as_str().unwrap()), "{found}");
    let rebuild = || cluster.order(&["catalog", "rebuild", "--bucket.url", &bucket]);
    assert_eq!(rebuild()["forgottenRunFiles"], json!([key]));
    cluster.order(&["verify", &bucket]);
    std::fs::write(&lost, bytes).unwrap();
    assert_eq!(rebuild()["addedRunFiles"], json!([key]));

    // Without any manifest, the files are listed again.
    for path in ["manifest", "copy"].into_iter().flat_map(|ending| files_with(ending, &cluster.path("bucket/runs"))) {
        // The cluster may just have deleted a replaced one.
        assert!(std::fs::remove_file(&path).is_ok() || !path.try_exists().unwrap());
    }
    assert_ne!(rebuild()["addedRunFiles"], json!([]));
    cluster.order(&["verify", &bucket]);
    wait_until("all samples are back", TIMEOUT, has_all);
}
