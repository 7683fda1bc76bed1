//! An entry sums a label away, from the page to the stored totals.

use std::fmt::Write;

use super::filters::filter;
use super::*;

const SETTINGS: &str = "drop_series: [{selector: '{job=\"j\"}', without: [user]}]";
const RESULT: &str = "c_total{instance=\"i\", job=\"j\", user=\"<sum>\"}";
/// A scraper remembers a vanished input for this many scrapes.
const REMEMBERED: usize = 20;

fn summing() -> Bench {
    let mut bench = Bench::new(Job::new("j"));
    bench.pages.set_filter(filter(SETTINGS, 0));
    bench
}

/// The newest value of the result for a metric, which may have one more label.
fn result(bench: &Bench, metric: &str) -> Option<f64> {
    let (name, more) = metric.split_once('{').unwrap_or((metric, ""));
    bench.value(&format!("{name}{{user=\"<sum>\",{more}"))
}

/// A page with the counter `c_total` for some users.
fn counters(values: &[(&str, u32)]) -> String {
    let lines = values.iter().map(|(user, value)| format!("c_total{{user=\"{user}\"}} {value}\n"));
    "# TYPE c_total counter\n".to_owned() + &lines.collect::<String>()
}

fn page_of_all_types([x, y]: [u32; 2]) -> String {
    let lines = |name: &str, more: &str| format!("{name}{{user=\"x\"{more}}} {x}\n{name}{{user=\"y\"{more}}} {y}\n");
    [
        "# TYPE c counter\n".to_owned() + &lines("c", ""),
        "# TYPE c_created gauge\n".to_owned() + &lines("c_created", ""),
        "# TYPE g_total gauge\n".to_owned() + &lines("g_total", ""),
        "# TYPE h histogram\n".to_owned() + &lines("h_bucket", ",le=\"+Inf\"") + &lines("h_sum", ""),
        "# TYPE s summary\n".to_owned() + &lines("s", ",quantile=\"0.5\"") + &lines("s_count", ""),
        "# TYPE s_max gauge\n".to_owned() + &lines("s_max", ""),
        lines("untyped_total", "") + "other_total 1000\n",
    ]
    .concat()
}

#[tokio::test]
async fn each_type_is_added_up_in_its_own_way_and_nothing_is_guessed() {
    let mut bench = summing();
    assert_eq!(bench.scrape(&page_of_all_types([10, 20])).await.counts.post_relabel, 13);
    assert_eq!(bench.scrape(&page_of_all_types([11, 22])).await.way, "skimmed");
    for counter in ["c", "h_bucket{le=\"+Inf\"}", "h_sum", "s_count"] {
        assert_eq!(result(&bench, counter), Some(3.0), "{counter}");
    }
    assert_eq!(["g_total", "c_created"].map(|it| result(&bench, it)), [33.0, 11.0].map(Some));
    for unchanged in ["s{quantile=\"0.5\",user=\"y\"}", "s_max{user=\"y\"}", "untyped_total{user=\"y\"}"] {
        assert_eq!(bench.value(unchanged), Some(22.0), "{unchanged}");
    }
    assert_eq!(Vec::from_iter(bench.pages.filtered_series.values()), [&12]);
    let omission = bench.pages.omission.unwrap();
    assert!(omission.ends_with("needs an operation for s, which has quantiles, which can't be added up"), "{omission}");
}

#[tokio::test]
async fn an_entry_chooses_the_operation_of_a_metric() {
    let mut bench = Bench::new(Job::new("j"));
    let operations = "operations: {s: min, s_max: max, untyped_total: counter, c: gauge}";
    bench.pages.set_filter(filter(&SETTINGS.replace("[user]", &format!("[user], {operations}")), 0));
    bench.scrape(&page_of_all_types([10, 20])).await;
    bench.scrape(&page_of_all_types([11, 22])).await;
    let stored = ["s{quantile=\"0.5\"}", "s_max", "untyped_total", "c"].map(|it| result(&bench, it));
    assert_eq!((stored, bench.pages.omission), ([11.0, 22.0, 3.0, 33.0].map(Some), None));
}

#[tokio::test]
async fn a_series_without_the_label_keeps_its_own_value_through_a_rollback() {
    for plain in ["c_total{user=\"\"}", "c_total"] {
        let mut bench = summing();
        for (own, of_user) in [(1000, 5), (1001, 7)] {
            bench.scrape(&format!("{}{plain} {own}\n", counters(&[("x", of_user)]))).await;
        }
        assert_eq!((bench.value("c_total"), result(&bench, "c_total")), (Some(1001.0), Some(2.0)));
        bench.scrape(&format!("{}{plain} 3\n", counters(&[]))).await;
        assert_eq!((bench.value("c_total"), result(&bench, "c_total")), (Some(3.0), None));
    }
}

#[tokio::test]
async fn a_result_keeps_the_labels_of_its_target() {
    let mut bench = Bench::new(Job { honor_labels: true, ..Job::new("j") });
    bench.target.labels = Labels::from_pairs([("instance", "i"), ("job", "j"), ("user", "own")]);
    bench.pages.set_filter(filter(SETTINGS, 0));
    bench.scrape("plain_total 1000\n# TYPE g gauge\ng{user=\"x\"} 1\ng{user=\"y\"} 2\n").await;
    assert_eq!([bench.value("plain_total{user=\"own\"}"), result(&bench, "g")], [Some(1000.0), Some(3.0)]);
}

#[tokio::test]
async fn a_series_without_instance_shares_the_sum_of_the_others() {
    let mut bench = Bench::new(Job { honor_labels: true, ..Job::new("j") });
    bench.pages.set_filter(filter("drop_series: [{selector: g, without: [instance]}]", 0));
    bench.scrape("# TYPE g gauge\ng{instance=\"a\"} 1\ng{instance=\"\"} 2\n").await;
    assert!(matches!(bench.pages.take_share().unwrap().values[..], [model::Value::Float(3.0)]));
    assert_eq!(bench.shard.metadata(), ["g gauge  "]);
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
    assert_eq!(bench.shard.read()[RESULT].last(), Some(&(bench.tick, Some(4.0))));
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
        assert_eq!(result(&bench, "h"), Some(total));
    }
}

#[tokio::test]
async fn after_a_takeover_only_small_first_values_count_for_five_minutes() {
    let mut bench = summing();
    let mut page = counters(&[("old", 1)]);
    for user in 0..REMEMBERED + 3 {
        writeln!(page, "c_total{{user=\"{user}\"}} 1000\nc_total{{user=\"once {user}\"}} 1").unwrap();
        bench.scrape(&page).await;
    }
    assert_eq!(result(&bench, "c_total"), Some(2000.0 + (REMEMBERED + 2) as f64));
}

#[tokio::test]
async fn the_first_page_of_a_new_target_counts_only_if_its_process_is_new() {
    for (age_seconds, expected) in [(5, 170.0), (3600, 70.0)] {
        let mut bench = Bench::new(Job::new("j"));
        bench.pages = Pages::of_new_target(bench.tick);
        bench.pages.set_filter(filter(SETTINGS, 0));
        let start = format!("process_start_time_seconds {}\n", bench.tick / 1000 - age_seconds);
        bench.scrape(&(counters(&[("x", 100)]) + &start)).await;
        bench.scrape(&(counters(&[("x", 100), ("y", 70)]) + &start)).await;
        assert_eq!(result(&bench, "c_total"), Some(expected));
    }
}

#[tokio::test]
async fn a_changed_entry_affects_only_the_series_that_it_matches() {
    let mut bench = Bench::new(Job::new("j"));
    bench.pages = Pages::of_new_target(bench.tick);
    let with = |entry: &str| SETTINGS.replace("}]", &format!("}}, {entry}]"));
    let steps = [
        (with("{selector: '{user=\"hidden\"}'}"), &[("x", 100), ("hidden", 5000)][..], 0.0_f64),
        (SETTINGS.to_owned(), &[("x", 101), ("hidden", 5001), ("y", 10)], 11.0),
        (with("{selector: other}"), &[("x", 101), ("hidden", 5002), ("y", 10), ("z", 20)], 32.0),
        // While the entry is away, the increases are in the series themselves.
        ("drop_series: [{selector: other}]".to_owned(), &[("x", 200)], f64::NAN),
        (SETTINGS.to_owned(), &[("x", 300)], 32.0),
    ];
    for (settings, page, total) in steps {
        bench.pages.set_filter(filter(&settings, 0));
        bench.scrape(&counters(page)).await;
        assert_eq!(result(&bench, "c_total"), Some(total).filter(|it| !it.is_nan()), "{settings}");
    }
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
        let lines = shown.map(|(user, (value, _))| format!("c_total{{user=\"{user}\"}} {value}\n"));
        counters(&[]) + &lines.collect::<String>() + "other 1\n"
    }
}

const MAX_INCREMENT: u32 = 3;
const INPUTS: usize = 6;

/// What `increase` finds in the stored samples of the result.
fn stored_increase(bench: &Bench) -> f64 {
    let stored = bench.shard.read().remove(RESULT).unwrap_or_default();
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
