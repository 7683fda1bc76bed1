//! Zeros at start timestamps, and synthesized starts.

use super::*;

#[tokio::test]
async fn a_zero_is_stored_once_at_each_recent_start() {
    let mut bench = Bench::new(Job { start_use: record::StartUse::Zero, ..Job::new("j") });
    bench.format = Format::OpenMetrics;
    let begin = bench.tick / 1000;
    let page = |created: i64, other: &str| {
        let old = format!("# TYPE old counter\nold_total 5\nold_created {}\n", begin - 7200);
        format!("{old}# TYPE a counter\na_total 3\na_created {}\n{other} 1\n# EOF\n", begin + created)
    };
    // The layout changes, the counter restarts, and then it claims a start before its last sample.
    for (created, other) in [(1, "x"), (1, "y"), (31, "y"), (40, "y")] {
        assert_eq!(bench.scrape(&page(created, other)).await.error, None);
    }
    // It does the same after a failed scrape, and then restarts after another one.
    for created in [58, 110] {
        bench.fail().await;
        assert_eq!(bench.scrape(&page(created, "y")).await.error, None);
    }
    let stored = bench.shard.read();
    let samples = |metric: &str| -> Vec<(i64, f64)> {
        let samples = &stored[&format!("{metric}{{instance=\"i\", job=\"j\"}}")];
        samples.iter().filter_map(|(time_ms, value)| Some((time_ms / 1000 - begin, (*value)?))).collect()
    };
    let zeros = samples("a_total").into_iter().filter(|(_, value)| *value == 0.0);
    assert_eq!(zeros.map(|(time, _)| time).collect::<Vec<_>>(), [1, 31, 110]);
    assert_eq!(samples("old_total"), [15, 30, 45, 60, 90, 120].map(|time| (time, 5.0)));
}

#[tokio::test]
async fn counters_without_a_start_count_from_their_first_scrape() {
    let mut bench = Bench::new(Job { synthesizes_starts: true, start_timestamps: true, ..Job::new("j") });
    let page = |value: u32| {
        format!(
            "# TYPE a_total counter\na_total {value}\nuntyped {value}\n\
             # TYPE s summary\ns{{quantile=\"0.5\"}} {value}\ns_count {value}\n"
        )
    };
    for (value, expected, start_age) in
        [(10, None, None), (12, Some(2.0), Some(INTERVAL_MS)), (4, Some(4.0), Some(1)), (7, Some(7.0), None)]
    {
        let scraped = bench.scrape(&page(value)).await;
        assert_eq!(scraped.records.last().unwrap().0.start_ages.first().copied(), start_age, "{value}");
        assert_eq!([bench.value("a_total"), bench.value("s_count")], [expected; 2], "{value}");
        assert_eq!([bench.value("untyped"), bench.value("s{quantile=\"0.5\"}")], [Some(f64::from(value)); 2]);
    }
}
