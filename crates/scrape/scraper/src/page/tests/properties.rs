//! Properties that hold for random pages.

use proptest::prelude::*;

use super::*;

/// Pages with changing series, and their values.
fn pages() -> impl Strategy<Value = Vec<Vec<(u8, u16)>>> {
    prop::collection::vec(prop::collection::vec((0..12u8, any::<u16>()), 0..14), 1..12)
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
