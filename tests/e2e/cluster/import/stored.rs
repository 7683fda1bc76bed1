//! Imports and backfills decide from what is stored, and report what a query returns.

use std::fs;
use std::process::Command;

use super::{DAY, HOUR, Ringwood, now};
use crate::cluster::{TIMEOUT, binary, wait_until};
use crate::compaction::files_with;
use crate::http::{get, post_with};

impl Ringwood {
    /// Writes a file with the 24 hours of a day for each metric.
    fn write(&self, name: &str, day: i64, metrics: &[(&str, i64)]) {
        let hours = |(metric, value): (&str, i64)| {
            (0..24).map(move |hour| format!("{metric} {value} {}\n", day + hour * HOUR)).collect::<String>()
        };
        fs::write(self.folder.path().join(name), metrics.iter().copied().map(hours).collect::<String>() + "# EOF\n")
            .unwrap();
    }

    #[track_caller]
    fn admin(&self, route: &str) {
        assert_eq!(post_with(self.port, &format!("/api/v1/admin/tsdb/{route}"), &[], b"").unwrap().0, 204);
    }

    /// Runs a backfill of `rules.yml` that must end with this exit code, and returns all its output.
    #[track_caller]
    fn backfill(&self, day: i64, code: i32) -> String {
        let mut command = Command::new(binary());
        command.args(["tool", "backfill-rules", "rules.yml"]).current_dir(self.folder.path());
        command.args([format!("--start={day}"), format!("--end={}", day + DAY - 1)]);
        command.arg(format!("--url=http://127.0.0.1:{}", self.port));
        command.arg(format!("--bucket.url=file://{}/data/bucket", self.folder.path().display()));
        let run = command.output().unwrap();
        let output = String::from_utf8([run.stdout, run.stderr].concat()).unwrap();
        assert_eq!(run.status.code(), Some(code), "{output}");
        output
    }
}

#[test]
fn history_is_corrected_after_a_deletion() {
    let ringwood = Ringwood::start(&[
        "--web.enable-admin-api",
        "--compaction.deletion-delay=1s",
        "--compaction.wait-for-shards=1s",
    ]);
    let day = (now() / DAY - 3) * DAY;
    let expect =
        |metric: &str, sum: &str| ringwood.expect("anonymous", &format!("sum_over_time({metric}[9d])"), day + DAY, sum);
    ringwood.write("wrong", day, &[("energy", 1000), ("other", 1)]);
    ringwood.write("right", day, &[("energy", 1), ("new", 1)]);
    let rules = "groups: [{name: a, interval: 1h, rules: [{record: recorded, expr: vector(1)}]}]";
    fs::write(ringwood.folder.path().join("rules.yml"), rules).unwrap();
    assert!(!ringwood.import(&["wrong"], 0).contains("deleted"));
    assert!(ringwood.backfill(day, 0).contains("24 samples in 1 blocks"));
    assert!(ringwood.backfill(day, 0).contains("24 samples were stored already\n0 samples in 0 blocks"));

    let output = ringwood.import(&["right"], 1);
    assert!(output.contains("24 samples imported, 24 left out") && output.contains("has other values"), "{output}");
    expect("energy", "{}=24000");
    expect("new", "{}=24");

    // A deletion without an end would wait until the shard has shipped the scrapes of the process itself.
    ringwood.admin(&format!("delete_series?match[]=energy&match[]=other&match[]=recorded&end={}", day + DAY));
    for output in [ringwood.import(&["right"], 1), ringwood.backfill(day, 1)] {
        assert!(output.contains("a deletion that is not completed") && !output.contains("match"), "{output}");
    }
    ringwood.admin("clean_tombstones");
    wait_until("the deletion is completed", TIMEOUT, || {
        get(ringwood.port, "/api/v1/status/deletions")
            .filter(|(status, text)| *status == 200 && !text.contains("energy"))
    });
    assert!(ringwood.import(&["right"], 0).contains("series were deleted in this cluster"));
    expect("energy", "{}=24");
    let output = ringwood.import(&["wrong", "--match=other"], 0);
    assert!(output.contains("series were deleted in this cluster"), "{output}");
    assert!(ringwood.backfill(day, 0).contains("series were deleted in this cluster"));
    expect("recorded", "{}=24");
}

#[test]
fn samples_above_the_retention_by_size_are_no_success() {
    let ringwood = Ringwood::start(&["--storage.tsdb.retention.size=100B"]);
    ringwood.write("history", (now() / DAY - 3) * DAY, &[("energy", 1)]);
    assert!(ringwood.import(&["history"], 1).contains("would exceed the retention by size"));
}

#[test]
fn a_day_that_no_query_can_read_is_not_imported_already() {
    let ringwood = Ringwood::start(&["--compaction.enabled=false"]);
    let day = (now() / DAY - 3) * DAY;
    ringwood.write("history", day, &[("energy", 1)]);
    ringwood.import(&["history"], 0);
    for file in files_with("rwb", &ringwood.folder.path().join("data/bucket/runs")) {
        let damaged = vec![0; fs::read(&file).unwrap().len()];
        fs::write(file, damaged).unwrap();
    }
    assert!(ringwood.import(&["history"], 1).contains("a query of this day fails"));
}
