//! Work that rules, dashboards and pushes must not repeat.

use std::time::Duration;

use stdx::Clock;

use crate::cluster::{TIMEOUT, wait_until};
use crate::http::{get, get_json, post_with, query};
use crate::remote_write::{compress, encode_series};
use crate::running::Running;

/// The sum of all series of a metric.
fn total(port: u16, metric: &str) -> f64 {
    let (_, page) = get(port, "/metrics").unwrap();
    page.lines().filter_map(|line| line.strip_prefix(metric)?.rsplit(' ').next()?.parse::<f64>().ok()).sum()
}

#[test]
fn the_results_of_all_groups_share_few_log_entries() {
    /// The period of sending for an interval of 7 s.
    const PERIOD: Duration = Duration::from_millis(400);
    let folder = tempfile::tempdir().unwrap();
    let groups: String =
        (0..100).map(|at| format!("- {{name: g{at}, rules: [{{record: r{at}, expr: vector(1)}}]}}\n")).collect();
    std::fs::write(folder.path().join("rules.yml"), format!("groups:\n{groups}")).unwrap();
    std::fs::write(
        folder.path().join("prometheus.yml"),
        "{global: {evaluation_interval: 7s}, rule_files: [rules.yml]}",
    )
    .unwrap();
    let (_server, port) = Running::single(folder.path(), &["--config.file=prometheus.yml", "--shards=1"]);
    let entries_after = |evaluations: f64| {
        wait_until("rules are evaluated", TIMEOUT, || {
            (total(port, "prometheus_rule_evaluations_total") >= evaluations).then_some(())
        });
        total(port, "ringwood_ingester_entries_total")
    };
    let before = entries_after(150.0);
    let started = Clock::system().now();
    let entries = entries_after(250.0) - before;
    let periods = started.elapsed().div_duration_f64(PERIOD);
    // On a busy machine, what has queued behind a slow entry follows it at once.
    assert!((1.0..2.0 * periods + 5.0).contains(&entries), "{entries} entries in {periods} periods");
}

#[test]
fn a_refresh_uses_the_last_result_and_shows_late_samples_and_deletions_at_once() {
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("prometheus.yml"), "").unwrap();
    let flags = ["--config.file=prometheus.yml", "--web.enable-influx-receiver", "--web.enable-admin-api"];
    let (_server, port) = Running::single(folder.path(), &flags);
    let start = Clock::system().wall_ms() / 1000 - 600;
    let post =
        |path: &str, body: &str| assert_eq!(post_with(port, path, &[], body.as_bytes()), Some((204, String::new())));
    let line = |disk, second| format!("disk,name=d{disk} used=1 {}\n", start + second);
    post("/api/v2/write?precision=s", &(0..1000).map(|at| line(at % 200, at / 200 * 100)).collect::<String>());
    let path = format!("/api/v1/query_range?query=sum(disk_used)&start={start}&end={}&step=1", start + 500);
    let hits = || total(port, "ringwood_frontend_cache_hits_total");
    let check = |sum: &str| {
        wait_until("the last result is used", TIMEOUT, || {
            let before = hits();
            let answer = get_json(port, &path).unwrap();
            assert_eq!(answer, get_json(port, &format!("{path}&nocache=1")).unwrap());
            assert_eq!(answer["data"]["result"][0]["values"][250][1], sum);
            (hits() == before + 1.0).then_some(())
        });
    };
    check("200");
    post("/api/v2/write?precision=s", &line(200, 250));
    check("201");
    post("/api/v1/admin/tsdb/delete_series?match[]=%7Bname=%22d7%22%7D", "");
    check("200");
}

#[test]
fn a_pushed_scrape_takes_one_entry_and_few_bytes_also_from_a_pair() {
    const TARGETS: usize = 12;
    const SERIES: usize = 400;
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("prometheus.yml"), "").unwrap();
    let flags = [
        "--config.file=prometheus.yml",
        "--web.enable-remote-write-receiver",
        "--shards=4",
        "--placement.tenant-series-per-slot=1000",
    ];
    let (_server, port) = Running::single(folder.path(), &flags);
    let page = |metric: &str, target: usize, series: usize, replica: &str, time_ms: i64| -> Vec<u8> {
        let instance = format!("node-{target}");
        let encode = |number: usize| {
            let pod = format!("application-{target}-7d4b9c6f5d-{number:05}");
            let labels = [
                ("__name__", metric),
                ("__replica__", replica),
                ("cluster", "east"),
                ("instance", &instance),
                ("job", "kubelet"),
                ("pod", &pod),
            ];
            let labels: Vec<_> = labels.into_iter().filter(|(_, value)| !value.is_empty()).collect();
            encode_series(&labels, &[((number * 7919 % 100_000) as f64, time_ms)], &[])
        };
        (0..series).flat_map(encode).collect()
    };
    // The entries and their bytes for some requests.
    let cost = |requests: Vec<Vec<u8>>| {
        let logged = || ["entries", "entry_bytes"].map(|name| total(port, &format!("ringwood_ingester_{name}_total")));
        let before = logged();
        for request in requests {
            assert_eq!(post_with(port, "/api/v1/write", &[], &compress(&request)), Some((204, String::new())));
        }
        let after = logged();
        [0, 1].map(|at| (after[at] - before[at]) as usize)
    };
    let start_ms = Clock::system().wall_ms() - 600_000;
    let scrapes = |replica, second: i64| {
        cost((0..TARGETS).map(|target| page("usage", target, SERIES, replica, start_ms + 1000 * second)).collect())
    };
    scrapes("", 0);
    wait_until("the site is in all shards", TIMEOUT, || {
        let probe = || (0..40).flat_map(|target| page("probe", target, 1, "", Clock::system().wall_ms())).collect();
        cost(vec![probe()]);
        (cost(vec![probe()])[0] == 4).then_some(())
    });
    // Its last change may have been under way.
    let mut second = 0;
    let [_, bytes] = wait_until("each request takes one entry", TIMEOUT, || {
        second += 1;
        Some(scrapes("", second)).filter(|[entries, _]| *entries == TARGETS)
    });
    assert!(bytes < 4 * TARGETS * SERIES, "{bytes} bytes");
    for second in [200, 215, 230, 245] {
        let [[elected_entries, elected_bytes], [standby_entries, standby_bytes]] =
            [scrapes("a", second), scrapes("b", second + 5)];
        // After three scrapes the interval of the standby is known.
        assert_eq!([elected_entries, standby_entries], [TARGETS, if second < 245 { TARGETS } else { 0 }]);
        assert!(
            elected_bytes < 4 * TARGETS * SERIES && standby_bytes < TARGETS * SERIES,
            "{elected_bytes} and {standby_bytes} bytes"
        );
    }
    let stored = query(port, &format!("sum(count_over_time(usage[100s] @ {}))", start_ms / 1000 + 290));
    assert_eq!(stored["data"]["result"][0]["value"][1], (4 * TARGETS * SERIES).to_string());
    // The standby takes over with a shorter interval, which only two of its scrapes together show.
    scrapes("b", 255);
    let stored = query(port, &format!("sum(count_over_time(usage[4s] @ {}))", start_ms / 1000 + 257));
    assert_eq!(stored["data"]["result"][0]["value"][1], (TARGETS * SERIES).to_string());
}
