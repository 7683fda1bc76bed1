//! Blocks of `promtool`, also with the metadata of Thanos and Mimir.

use std::fs;
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use serde_json::{Value, json};

use super::{DAY, HOUR, Ringwood, eventually, now, results, tool};
use crate::cluster::{TIMEOUT, wait_until};
use crate::http::get;
use crate::running::Running;
use crate::store::Store;

/// Adds blocks with the series `a` and `b`, whose value is 1 at these times. Returns the new blocks in the order of time.
fn write_blocks(
    promtool: &Path,
    folder: &Path,
    times: impl Iterator<Item = i64>,
    thanos: Option<Value>,
) -> Vec<PathBuf> {
    write_lines(promtool, folder, times.map(|time| format!("a 1 {time}\nb 1 {time}\n")).collect(), thanos)
}

/// The same for some lines of OpenMetrics.
fn write_lines(promtool: &Path, folder: &Path, lines: String, thanos: Option<Value>) -> Vec<PathBuf> {
    let own = tempfile::tempdir().unwrap();
    fs::write(own.path().join("in"), lines + "# EOF\n").unwrap();
    let arguments = ["tsdb", "create-blocks-from", "--max-block-duration=18h", "openmetrics", "in"];
    let run = Command::new(promtool).args(arguments).arg(folder.join("new")).current_dir(own.path()).output().unwrap();
    assert!(run.status.success(), "{run:?}");
    let mut blocks = Vec::new();
    for entry in fs::read_dir(folder.join("new")).unwrap().map(Result::unwrap) {
        let Ok(text) = fs::read(entry.path().join("meta.json")) else { continue };
        let mut meta = serde_json::from_slice::<Value>(&text).unwrap();
        let block = folder.join(entry.file_name());
        fs::rename(entry.path(), &block).unwrap();
        if let Some(thanos) = &thanos {
            meta["thanos"] = thanos.clone();
            fs::write(block.join("meta.json"), meta.to_string()).unwrap();
            fs::remove_file(block.join("tombstones")).unwrap();
        }
        blocks.push((meta["minTime"].as_i64(), block));
    }
    fs::remove_dir_all(folder.join("new")).unwrap();
    blocks.sort();
    blocks.into_iter().map(|(_, block)| block).collect()
}

fn name(block: &Path) -> &str {
    block.file_name().unwrap().to_str().unwrap()
}

/// Damages the chunk of `b`, or repairs it. The last byte of the segment is part of its checksum.
fn toggle_damage(block: &Path) {
    let segment = block.join("chunks/000001");
    let mut bytes = fs::read(&segment).unwrap();
    *bytes.last_mut().unwrap() ^= 0xff;
    fs::write(segment, bytes).unwrap();
}

#[test]
fn a_first_start_waits_for_room_resumes_and_names_damaged_blocks() {
    let Some(promtool) = tool("promtool") else { return };
    let folder = tempfile::tempdir().unwrap();
    // Newer days would be imported first.
    let end_day = now() / DAY - 2;
    let data = folder.path().join("data");
    let end = end_day * DAY;
    fs::create_dir(&data).unwrap();
    let blocks = write_blocks(&promtool, &data, (end - 4 * DAY..end).step_by(HOUR as usize), None);
    let state = data.join("prometheus-import");
    let last_day = data.join("prometheus-import.day");
    let read = |path: &Path| fs::read_to_string(path).unwrap();
    let log = || read(&folder.path().join("log"));
    // Returns the process, its port and its notices, once these have a text.
    let start_until = |text: &str| {
        let (running, port) = Running::single(folder.path(), &["--storage.tsdb.path=data"]);
        let notices = || get(port, "/api/v1/notifications").map(|(_, body)| body).filter(|body| body.contains(text));
        (running, port, wait_until(text, TIMEOUT, notices))
    };
    let expect_count = |port, metric: &str, count: &str| {
        let ask = || results(port, "anonymous", &format!("count_over_time({metric}[30d])"), end);
        eventually(&Some(json!(count)), || ask().first().map(|row| row["value"][1].clone()));
    };

    // No disk has room for this many samples.
    let meta_file = blocks[0].join("meta.json");
    let intact = read(&meta_file);
    let mut meta: Value = serde_json::from_str(&intact).unwrap();
    meta["stats"]["numSamples"] = json!(i64::MAX);
    fs::write(&meta_file, meta.to_string()).unwrap();
    let (running, _, notices) = start_until("will be tried again: it needs ");
    drop(running);
    assert!(notices.contains("on the disk of") && !log().contains("samples imported"), "{notices}\n{}", log());
    assert_eq!(read(&state), "pending\n");
    fs::write(&meta_file, intact).unwrap();

    // An import was interrupted after its first day, whose samples were deleted since. The last block is within the last day.
    fs::write(&state, "started\n").unwrap();
    fs::write(&last_day, (end_day - 4).to_string()).unwrap();
    let damaged = blocks.last().unwrap();
    toggle_damage(damaged);
    let named = format!("is incomplete: the block {} is damaged", name(damaged));
    for is_restart in [false, true] {
        let (_running, port, _) = start_until(&named);
        wait_until("the log names the block", TIMEOUT, || log().contains(&named).then_some(()));
        assert_eq!(log().contains("importing the history"), !is_restart, "{}", log());
        assert!(!log().contains("the history of Prometheus is imported"), "{}", log());
        assert!(read(&state).starts_with(&format!("incomplete\nthe block {}", name(damaged))));
        assert_eq!(read(&last_day), format!("{}\n", end_day - 1));
        expect_count(port, "a", "72");
    }

    toggle_damage(damaged);
    fs::write(&state, "pending\n").unwrap();
    let (_running, port, _) = start_until("The history of Prometheus is imported. ");
    assert_eq!(read(&state), "complete\n");
    expect_count(port, "b", "96");
}

#[test]
fn an_import_continues_after_a_kill_and_after_a_repair() {
    let Some(promtool) = tool("promtool") else { return };
    let source = tempfile::tempdir().unwrap();
    let end = now() / DAY * DAY - DAY;
    let blocks = write_blocks(&promtool, source.path(), (end - 8 * DAY..end).step_by(HOUR as usize), None);
    let source = source.path().to_str().unwrap();
    let count = "count_over_time(b[30d])";
    let damaged = &blocks[7];
    toggle_damage(damaged);

    let ringwood = Ringwood::start(&[]);
    let mut killed = ringwood.command(&[source]).stdout(Stdio::piped()).spawn().unwrap();
    let mut lines = BufReader::new(killed.stdout.take().unwrap()).lines();
    assert!(lines.any(|line| line.unwrap().contains("48 samples imported")));
    killed.kill().unwrap();
    killed.wait().unwrap();

    let output = ringwood.import(&[source], 1);
    let named = format!("the block {} is damaged: chunks/000001, at byte ", name(damaged));
    assert!(output.contains("already imported") && output.contains(&named), "{output}");
    assert_eq!(fs::read_dir(ringwood.folder.path().join("scratch")).unwrap().count(), 0);
    ringwood.expect("anonymous", count, end, "{}=174");

    toggle_damage(damaged);
    ringwood.import(&[source], 0);
    ringwood.expect("anonymous", count, end, "{}=192");
    assert!(ringwood.import(&[source], 0).ends_with("Skipped 8 days that the cluster has already.\n"));

    let range = [format!("--start={}", end - 30 * HOUR), format!("--end={}", end - 20 * HOUR)];
    ringwood.import(&[source, "--match=b", "--label=site=x", "--tenant=part", &range[0], &range[1]], 0);
    ringwood.expect("part", "count_over_time({site='x'}[30d])", end, "{site:x}=11");

    let keeping = Ringwood::start(&["--storage.tsdb.retention.time=5d"]);
    assert!(keeping.import(&[source], 1).contains("older than the retention"));
    keeping.expect("anonymous", "count_over_time(b[2d])", end - 1, "{}=48");
    keeping.expect("anonymous", "count_over_time(b[2d])", end - 6 * DAY, "");
}

#[test]
fn buckets_of_thanos_and_mimir_are_imported() {
    let (Some(promtool), Some(store)) = (tool("promtool"), Store::start()) else { return };
    let start = (now() - 3 * DAY) / (18 * HOUR) * (18 * HOUR);
    let write = |folder: &str, (from, until): (i64, i64), thanos: Value| {
        write_blocks(&promtool, &store.folder().join(folder), (start + from..start + until).step_by(60), Some(thanos))
            .remove(0)
    };
    // One replica ends early, and the other one scrapes seven seconds later.
    write("thanos", (0, 3600), json!({"labels": {"site": "x", "replica": "0"}}));
    write("thanos", (1807, 7200), json!({"labels": {"site": "x", "replica": "1"}}));
    fs::write(write("thanos", (0, 600), json!({"labels": {"site": "deleted"}})).join("deletion-mark.json"), "{}")
        .unwrap();
    fs::remove_file(write("thanos", (0, 600), json!({"labels": {"site": "partial"}})).join("meta.json")).unwrap();
    write("thanos", (0, 600), json!({"labels": {"site": "old"}, "downsample": {"resolution": 300_000}}));
    for tenant in ["one", "two", "gone"] {
        write(&format!("mimir/{tenant}"), (0, 600), json!({"labels": {"__org_id__": tenant}}));
        fs::create_dir(store.folder().join(format!("mimir/{tenant}/markers"))).unwrap();
    }
    let marked = write("mimir/one", (600, 1200), json!({"labels": {}}));
    fs::write(store.folder().join(format!("mimir/one/markers/{}-deletion-mark.json", name(&marked))), "{}").unwrap();
    fs::write(store.folder().join("mimir/gone/markers/tenant-deletion-mark.json"), "{}").unwrap();

    let ringwood = Ringwood::start(&[]);
    let setting = store.setting().replace("--bucket.", "--source.");
    let [thanos, mimir, empty] = ["thanos", "mimir", "empty"].map(|prefix| format!("{}/{prefix}", store.url()));
    let count = "count_over_time(a[1d])";
    let time = start + 3 * HOUR;
    let output = ringwood.import(&[&thanos, &setting], 0);
    assert!(
        output.contains("20 samples are imported as hourly aggregates") && output.contains("has no meta.json"),
        "{output}"
    );
    let accounted = ["source:320samples", "stored:240samples", "ofanotherreplica:60samples"];
    assert!(accounted.iter().all(|line| output.replace(' ', "").contains(line)), "{output}");
    ringwood.expect("anonymous", "count_over_time(a{site='x'}[1d])", time, "{site:x}=120");
    ringwood.expect("anonymous", "count_over_time(a{site='old'}[1d])", time, "{site:old}=10");
    assert!(!ringwood.import(&[&thanos, &setting], 0).contains("Imported"));

    assert!(ringwood.import(&[&mimir, &setting, "--tenant=all"], 1).contains("it has the tenants one, two, whose"));
    assert!(ringwood.import(&[&empty, &setting], 1).contains("has neither blocks nor a WAL"));
    ringwood.import(&[&mimir, &setting], 0);
    for (tenant, expected) in [("one", "{}=10"), ("two", "{}=10"), ("gone", "")] {
        ringwood.expect(tenant, count, time, expected);
    }
}

#[test]
fn shards_that_are_named_as_replicas_keep_their_series() {
    let Some(promtool) = tool("promtool") else { return };
    let source = tempfile::tempdir().unwrap();
    let start = (now() - 3 * DAY) / (18 * HOUR) * (18 * HOUR);
    // Two shards of two replicas. The first replica of each has a gap, and the second one ends early.
    for (number, shard) in [0, 0, 1, 1].into_iter().enumerate() {
        let minutes = (0..60).filter(|minute| if number % 2 == 0 { !(10..20).contains(minute) } else { *minute < 40 });
        let offset = 7 * (number as i64 % 2);
        let lines = minutes.map(|minute| format!("a{{shard=\"{shard}\"}} 1 {}\n", start + minute * 60 + offset));
        let thanos = json!({"labels": {"prometheus_replica": number.to_string()}});
        write_lines(&promtool, source.path(), lines.collect(), Some(thanos));
    }
    let ringwood = Ringwood::start(&[]);
    ringwood.import(&[source.path().to_str().unwrap()], 0);
    ringwood.expect("anonymous", "count_over_time(a[1d])", start + HOUR, "{shard:0}=60 {shard:1}=60");
}
