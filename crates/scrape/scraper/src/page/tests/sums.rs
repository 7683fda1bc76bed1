//! An entry sums a label away, from the page to the stored totals.

use std::fmt::Write;

use super::filters::filter;
use super::*;

const SETTINGS: &str = "drop_series: [{selector: '{job=\"j\"}', without: [user]}]";
/// A scraper remembers a vanished input for this many scrapes.
const REMEMBERED: usize = 20;

fn summing() -> Bench {
    let mut bench = Bench::new(Job::new("j"));
    bench.pages.set_filter(filter(SETTINGS, 0));
    bench
}

#[tokio::test]
async fn each_type_is_added_up_in_its_own_way() {
    let mut bench = summing();
    let page = |[x, y]: [u32; 2]| {
        let lines =
            |name: &str, more: &str| format!("{name}{{user=\"x\"{more}}} {x}\n{name}{{user=\"y\"{more}}} {y}\n");
        [
            "# TYPE c counter\n".to_owned() + &lines("c", ""),
            "# TYPE g_total gauge\n".to_owned() + &lines("g_total", ""),
            "# TYPE h histogram\n".to_owned() + &lines("h_bucket", ",le=\"+Inf\"") + &lines("h_sum", ""),
            "# TYPE s summary\n".to_owned() + &lines("s", ",quantile=\"0.5\"") + &lines("s_count", ""),
            lines("untyped_total", "") + &lines("untyped", "") + "other_total 1000\n",
        ]
        .concat()
    };
    assert_eq!(bench.scrape(&page([10, 20])).await.counts.post_relabel, 8);
    assert_eq!(bench.scrape(&page([11, 22])).await.way, "skimmed");
    for counter in ["c", "h_bucket{le=\"+Inf\"}", "h_sum", "s_count", "untyped_total"] {
        assert_eq!(bench.value(counter), Some(3.0), "{counter}");
    }
    assert_eq!(["g_total", "untyped", "other_total"].map(|it| bench.value(it)), [33.0, 33.0, 1000.0].map(Some));
    assert_eq!(bench.series().len(), 8, "quantiles are dropped: {:?}", bench.series());
    assert_eq!(Vec::from_iter(bench.pages.filtered_series.values()), [&16]);
}

#[tokio::test]
async fn a_series_with_the_labels_of_the_result_is_an_input() {
    for plain in ["c_total{user=\"\"}", "c_total"] {
        let mut bench = summing();
        bench.scrape(&format!("{plain} 1000\nc_total{{user=\"x\"}} 5\n")).await;
        let scraped = bench.scrape(&format!("{plain} 1001\nc_total{{user=\"x\"}} 7\n")).await;
        assert_eq!((bench.value("c_total"), scraped.counts.post_relabel, scraped.counts.duplicates), (Some(3.0), 1, 0));
        for step in 1..=2 * REMEMBERED {
            bench.scrape(&format!("{plain} {}\nother_{} 1\n", 1001 + step, step % 2)).await;
            assert_eq!(bench.value("c_total"), Some(3.0 + step as f64), "the only input is still an input");
        }
    }
}

#[tokio::test]
async fn a_result_keeps_the_labels_of_its_target() {
    let mut bench = Bench::new(Job { honor_labels: true, ..Job::new("j") });
    bench.target.labels = Labels::from_pairs([("instance", "i"), ("job", "j"), ("user", "own")]);
    bench.pages.set_filter(filter(SETTINGS, 0));
    bench.scrape("plain_total 1000\ng{user=\"x\"} 1\ng{user=\"y\"} 2\n").await;
    let stored = ["plain_total", "g"]
        .map(|name| bench.shard.newest(&format!("{name}{{instance=\"i\", job=\"j\", user=\"own\"}}")));
    assert_eq!(stored, [Some(1000.0), Some(3.0)]);
}

#[tokio::test]
async fn times_of_creation_are_dropped_also_as_a_family_of_gauges() {
    let mut bench = summing();
    let gauge = |name: &str| format!("# TYPE {name} gauge\n{name}{{user=\"x\"}} 17\n");
    bench
        .scrape(&format!(
            "# TYPE c_total counter\nc_total{{user=\"x\"}} 1\n{}{}",
            gauge("c_created"),
            gauge("orders_created")
        ))
        .await;
    assert_eq!(["c_created", "orders_created"].map(|name| bench.value(name)), [None, Some(17.0)]);
}

#[tokio::test]
async fn timestamps_and_exemplars_of_inputs_are_left_out_and_a_value_that_is_no_number_adds_nothing() {
    let mut bench = summing();
    bench.format = Format::OpenMetrics;
    for value in ["5", "NaN", "9"] {
        let page = format!("# TYPE c counter\nc_total{{user=\"x\"}} {value} 17 # {{id=\"1\"}} 1\n# EOF\n");
        let scraped = bench.scrape(&page).await;
        assert!(scraped.records.iter().all(|(it, _)| it.exemplars.is_empty() && it.timed_slots.is_empty()));
    }
    assert_eq!(bench.shard.read()["c_total{instance=\"i\", job=\"j\"}"].last(), Some(&(bench.tick, Some(4.0))));
}

#[tokio::test]
async fn native_histograms_are_totals_of_increases() {
    let mut bench = summing();
    bench.target.options.convert_classic_histograms = true;
    let histogram = |user: &str, count: u32| {
        format!(
            "h_bucket{{user=\"{user}\",le=\"1\"}} {count}\nh_bucket{{user=\"{user}\",le=\"+Inf\"}} {count}\n\
             h_sum{{user=\"{user}\"}} {count}\nh_count{{user=\"{user}\"}} {count}\n"
        )
    };
    // The second input vanishes, and returns. Then the first one is reset.
    for (counts, total) in [(&[100, 50][..], 0.0), (&[101, 52], 3.0), (&[102], 4.0), (&[102, 55], 7.0), (&[2, 55], 9.0)]
    {
        let inputs = String::from_iter(["x", "y"].iter().zip(counts).map(|(user, count)| histogram(user, *count)));
        let scraped = bench.scrape(&format!("# TYPE h histogram\n{inputs}")).await;
        assert_eq!((scraped.error, scraped.records[0].0.histogram_slots.len()), (None, 1));
        assert_eq!(bench.value("h"), Some(total));
    }
}

#[tokio::test]
async fn the_first_value_of_an_input_counts_once_the_target_was_watched_for_five_minutes() {
    let mut bench = summing();
    let mut page = "c_total{user=\"old\"} 1\n".to_owned();
    for user in 0..REMEMBERED + 3 {
        writeln!(page, "c_total{{user=\"{user}\"}} 100").unwrap();
        bench.scrape(&page).await;
    }
    assert_eq!(bench.value("c_total"), Some(200.0));
}

/// The counters of a target, which are the model for what is stored.
#[derive(Default)]
struct Counters {
    values: Vec<u32>,
    /// For how many more scrapes each is missing from the page.
    hidden_for: Vec<usize>,
    /// All increments so far.
    increase: u64,
}

impl Counters {
    /// Lets one interval pass. A restart leaves its counters below their last values, because no reader can see another reset.
    fn advance(&mut self, rng: &mut fastrand::Rng, has_faults: bool) {
        let restarts = has_faults && rng.u32(0..40) == 0;
        for (value, hidden_for) in self.values.iter_mut().zip(&mut self.hidden_for) {
            let was_shown = *hidden_for == 0;
            *hidden_for = hidden_for.saturating_sub(1);
            if has_faults && *value > 100 && (restarts || rng.u32(0..60) == 0) {
                *value = 0;
            } else if has_faults && was_shown && rng.u32(0..30) == 0 {
                *hidden_for = rng.usize(1..REMEMBERED);
            }
            let increment = rng.u32(0..=MAX_INCREMENT);
            *value += increment;
            self.increase += u64::from(increment);
        }
    }

    fn page(&self) -> String {
        let shown =
            self.values.iter().zip(&self.hidden_for).enumerate().filter(|(_, (_, hidden_for))| **hidden_for == 0);
        shown.map(|(user, (value, _))| format!("c_total{{user=\"{user}\"}} {value}\n")).collect::<String>()
            + "other 1\n"
    }
}

const MAX_INCREMENT: u32 = 3;
const INPUTS: usize = 6;

/// What `increase` finds in the stored samples of the result.
fn stored_increase(bench: &Bench) -> f64 {
    let stored = bench.shard.read().remove("c_total{instance=\"i\", job=\"j\"}").unwrap_or_default();
    let values: Vec<f64> = stored.into_iter().filter_map(|(_, value)| value).collect();
    values.windows(2).map(|pair| if pair[1] < pair[0] { pair[1] } else { pair[1] - pair[0] }).sum()
}

/// Two scrapers take turns at one target, overlap, pause and restart. Their increases never exceed the true ones. Without faults of the
/// target, a change of scrapers loses at most one interval.
#[tokio::test]
async fn generated_histories_show_no_spike() {
    let mut stored_share = [0.0; 2];
    for seed in 0..60 {
        let mut rng = fastrand::Rng::with_seed(seed);
        let has_faults = seed % 3 > 0;
        let mut scrapers = [summing(), summing()];
        scrapers[1].shard = scrapers[0].shard.clone();
        let values = Vec::from_iter((0..INPUTS).map(|_| rng.u32(10_000..1_000_000)));
        let mut counters = Counters { values, hidden_for: vec![0; INPUTS], increase: 0 };
        let (mut owner, mut changes) = (0, 0);
        let start = scrapers[0].tick;
        for step in 0..200 {
            if step > 0 {
                counters.advance(&mut rng, has_faults);
            }
            let mut turns = vec![owner];
            if seed > 5 && rng.u32(0..25) == 0 {
                changes += 1;
                owner = 1 - owner;
                // The next owner has either restarted, or has paused with all that it remembers.
                if rng.bool() || has_faults {
                    scrapers[owner].pages = summing().pages;
                }
                turns = rng.choice([vec![owner], vec![owner, 1 - owner], vec![1 - owner, owner]]).unwrap();
            }
            for scraper in turns {
                scrapers[scraper].tick = start + step * INTERVAL_MS;
                match has_faults && rng.u32(0..15) == 0 {
                    true => drop(scrapers[scraper].fail().await),
                    false => drop(scrapers[scraper].scrape(&counters.page()).await),
                }
            }
            let stored = stored_increase(&scrapers[0]);
            assert!(stored <= counters.increase as f64, "seed {seed}, step {step}: {stored} of {}", counters.increase);
            let may_be_lost = f64::from(changes * MAX_INCREMENT * INPUTS as u32);
            assert!(
                has_faults || stored + may_be_lost >= counters.increase as f64,
                "seed {seed}, step {step}: {stored}"
            );
        }
        stored_share[0] += stored_increase(&scrapers[0]);
        stored_share[1] += counters.increase as f64;
    }
    assert!(stored_share[0] > 0.85 * stored_share[1], "{stored_share:?}");
}
