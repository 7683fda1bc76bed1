//! Properties that hold for random pages.

use proptest::prelude::*;

use super::*;

/// Pages with changing series, and their values.
fn pages() -> impl Strategy<Value = Vec<Vec<(u8, u16)>>> {
    prop::collection::vec(prop::collection::vec((0..12u8, any::<u16>()), 0..14), 1..12)
}

/// A line, in which `N` stands for a number and `T` for a time. Relabelling drops some series, and makes others equal.
fn line() -> impl Strategy<Value = String> {
    prop_oneof![
        60 => r#"[mn]\{s="[0-9]",le="[12]",x="[ab]"\} N"#,
        12 => r#"[mt]\{s="[0-9]",le="[1-9]"\} N T"#,
        10 => "# TYPE [mn] (histogram|gauge)|# HELP m [ab]|up N",
        1 => r#"#  TYPE m histogram|#TYPE m gauge|# EOF||m\{s="1 N|"\} N|m N N N|m  N|# UNIT m_s s"#,
    ]
}

#[tokio::test]
async fn the_records_of_a_change_follow_its_lines_and_not_the_page() {
    let page = |first: u32| {
        (first..first + 20_000).map(|pod| format!("m{{pod=\"{pod}\"}} {}\n", f64::from(pod).sqrt())).collect::<String>()
    };
    let mut bench = Bench::new(Job::new("j"));
    bench.scrape(&page(0)).await;
    for first in [10, 20, 30] {
        let scraped = bench.scrape(&page(first)).await;
        let bytes: usize = scraped.records.iter().map(|(record, _)| prost::Message::encoded_len(record)).sum();
        assert_eq!((scraped.way, scraped.counts.added, scraped.records.len()), ("changed", 10, 4));
        assert!(bytes < 4000, "{bytes}");
    }
    bench.shard.forget();
    bench.scrape(&page(40)).await;
    assert_eq!(bench.value("m{pod=\"20015\"}"), Some(20_015f64.sqrt()));
}

proptest! {
    #[test]
    fn changed_lines_give_the_same_as_the_whole_page(
        mut lines in prop::collection::vec(line(), 8..16),
        edits in prop::collection::vec(prop::collection::vec((any::<prop::sample::Index>(), 0..3usize, line()), 0..3), 12),
        is_openmetrics: bool,
        sample_limit in 7..40u64,
    ) {
        let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
        let drop_x = rule(Action::LabelDrop, "", "x");
        let mut job = Job { metric_relabel_rules: vec![rule(Action::Drop, "s", "1|2"), drop_x], ..Job::new("j") };
        job.limits.samples = sample_limit;
        job.track_timestamps_staleness = true;
        let [mut fast, mut slow] = [(); 2].map(|()| {
            let mut bench = Bench::new(job.clone());
            bench.target.options.start_timestamps = false;
            bench.format = if is_openmetrics { Format::OpenMetrics } else { Format::Text };
            bench
        });
        for edits in edits {
            for (at, kind, line) in edits {
                let at = at.index(lines.len());
                match kind {
                    0 => lines.insert(at, line),
                    1 => lines[at] = line,
                    _ if lines.len() % 2 == 0 => drop(lines.remove(at)),
                    _ => lines.rotate_left(at),
                }
            }
            let time = fast.tick / if is_openmetrics { 1000 } else { 1 };
            let write = |(number, line): (i64, &String)| format!("{line}\n").replace(" T\n", &format!(" {time}\n")).replace(" N", &format!(" {number}"));
            let page = (time..).zip(&lines).map(write).collect::<String>() + "# EOF\n";
            slow.pages.forget_shape();
            let [a, b] = [&mut fast, &mut slow].map(|bench| runtime.block_on(bench.scrape(&page)));
            prop_assert_eq!((a.counts, a.error), (b.counts, b.error), "{}", page);
            prop_assert_eq!(fast.pages.layouts.families(), slow.pages.layouts.families());
        }
        prop_assert_eq!(fast.shard.read(), slow.shard.read());
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 64, ..ProptestConfig::default() })]

    #[test]
    fn parsing_and_skimming_store_the_same(
        rounds in pages(),
        failures in prop::collection::vec(0..10u8, 12),
        forgets in prop::collection::vec(0..10u8, 12),
    ) {
        let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
        runtime.block_on(async {
            let job = Job { metric_relabel_rules: vec![rule(Action::Drop, "s", "1|2")], ..Job::new("j") };
            let mut fast = Bench::new(job.clone());
            let mut slow = Bench::new(job);
            for ((series, failure), forget) in rounds.iter().zip(failures).zip(forgets) {
                if forget == 0 {
                    fast.shard.forget();
                    slow.shard.forget();
                }
                // Twice, so that the second one is skimmed.
                for add in [0u32, 1] {
                    let page: String = series.iter().map(|(s, value)| format!("m{{s=\"{s}\"}} {}\n", u32::from(*value) + add)).collect();
                    if failure == 0 {
                        fast.fail().await;
                        slow.fail().await;
                        continue;
                    }
                    slow.pages.forget_shape();
                    let a = fast.scrape(&page).await;
                    let b = slow.scrape(&page).await;
                    assert_eq!((a.counts, a.error), (b.counts, b.error));
                }
            }
            assert_eq!(fast.shard.read(), slow.shard.read());
        });
    }

    #[test]
    fn arbitrary_bytes_cause_no_panic(bytes in prop::collection::vec(any::<u8>(), 0..200), format in 0..3usize) {
        let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
        let mut bench = Bench::new(Job::new("j"));
        bench.format = [Format::Text, Format::OpenMetrics, Format::Protobuf][format];
        runtime.block_on(bench.scrape_bytes(&bytes));
    }
}
