//! Targets move between scrapers: planned moves miss no tick, unplanned ones only a few.

use std::collections::BTreeMap;

use processes::Journals;

use crate::cluster::{Cluster, Options, TIMEOUT, wait_until};
use crate::fleet::Fleet;
use crate::http::get_json;
use crate::journal::{CHECKED, check, gaps_since};

const TARGETS: usize = 24;
const SCRAPERS: [&str; 3] = ["scraper-1", "scraper-2", "scraper-3"];
pub(crate) const INTERVAL_MS: i64 = 1_000;
/// A longer gap between the ticks of samples means a missed one.
const MISSED_MS: i64 = INTERVAL_MS * 3 / 2;
/// The longest gap after the loss of a scraper: its lease and a second, which is longer than an interval here.
const LOSS_MS: i64 = 3_000;

#[test]
fn no_tick_is_missed_when_scrapers_are_added_and_stopped() {
    let fleet = Fleet::start(TARGETS);
    let mut cluster = Cluster::start(&fleet, Options::default());
    cluster.wait_for_scrapes(3 * TARGETS);
    let began = newest(&cluster);
    let rounds = std::env::var("HANDOVER_ROUNDS").ok().and_then(|rounds| rounds.parse().ok()).unwrap_or(2);
    cluster.add_scraper("scraper-3");
    for _ in 0..rounds {
        for name in SCRAPERS {
            cluster.wait_for_more_scrapes(3 * TARGETS);
            SCRAPERS.into_iter().for_each(|scraper| cluster.wait_until_ready(scraper));
            cluster.end(name);
            cluster.wait_for_more_scrapes(3 * TARGETS);
            cluster.restart(name);
        }
    }
    cluster.wait_for_more_scrapes(4 * TARGETS);
    let longest = nothing_is_missed(&cluster, TARGETS, began);
    eprintln!("{} changes of scrapers: the longest gap between samples is {longest} ms", 1 + 6 * rounds);
    nothing_ended(&cluster, began);
    check(&cluster, &fleet);
}

#[test]
fn killed_scrapers_interrupt_only_their_own_targets_for_their_lease() {
    let fleet = Fleet::start(TARGETS);
    let mut cluster = Cluster::start(&fleet, Options::default());
    cluster.add_scraper("scraper-3");
    cluster.wait_for_more_scrapes(6 * TARGETS);
    cluster.wait_for_all_targets(i64::MIN);
    for name in ["scraper-1", "scraper-2"] {
        SCRAPERS.into_iter().for_each(|scraper| cluster.wait_until_ready(scraper));
        let began = newest(&cluster);
        cluster.wait_for_more_scrapes(3 * TARGETS);
        cluster.wait_for_all_targets(began + INTERVAL_MS);
        cluster.kill(name);
        let mut journal = Journals::new(Fleet::series().len());
        journal.follow(&cluster.journal_path(name));
        let own = journal.targets_after(began);
        assert!(!own.is_empty() && own.len() < TARGETS, "{name} had {own:?}");
        cluster.wait_for_more_scrapes(8 * TARGETS);
        let gaps = gaps(&cluster, began);
        let longest = |of_own: bool| {
            let those = gaps.iter().filter(|(target, _)| own.contains(target) == of_own);
            those.map(|(_, longest)| *longest).max().unwrap()
        };
        eprintln!("{name} was killed: its targets miss {} ms, others {} ms at most", longest(true), longest(false));
        assert!(longest(true) <= INTERVAL_MS + LOSS_MS, "its own: {gaps:?}");
        assert!(longest(false) < MISSED_MS, "not {own:?}: {gaps:?}");
        nothing_ended(&cluster, began);
        // After its restart, it takes its targets back from the other scrapers.
        let began = newest(&cluster);
        cluster.restart(name);
        cluster.wait_for_more_scrapes(5 * TARGETS);
        nothing_is_missed(&cluster, TARGETS, began);
    }
    check(&cluster, &fleet);
}

/// No tick of any target was missed since `began`. Returns the longest gap between samples, in ms.
pub(crate) fn nothing_is_missed(cluster: &Cluster, targets: usize, began: i64) -> i64 {
    cluster.wait_for_all_targets(began + INTERVAL_MS);
    no_gap_is_longer(gaps(cluster, began), targets, MISSED_MS)
}

/// All targets were scraped without a gap of `missed_ms`. Returns the longest gap between samples.
pub(crate) fn no_gap_is_longer(gaps: BTreeMap<usize, i64>, targets: usize, missed_ms: i64) -> i64 {
    assert_eq!(gaps.len(), targets);
    let missed: BTreeMap<_, _> = gaps.iter().filter(|(_, longest)| **longest >= missed_ms).collect();
    assert!(missed.is_empty(), "{missed:?}");
    gaps.into_values().max().unwrap_or(0)
}

/// The time of the newest scrape that was acknowledged.
pub(crate) fn newest(cluster: &Cluster) -> i64 {
    cluster.newest_scrape().unwrap()
}

/// The longest gap between samples of each target since `began`, in ms.
pub(crate) fn gaps(cluster: &Cluster, began: i64) -> BTreeMap<usize, i64> {
    gaps_since(cluster, CHECKED, INTERVAL_MS, began)
}

/// Checks that since `began` every series was always present, and every target up: there was no staleness marker and no
/// failure.
fn nothing_ended(cluster: &Cluster, began: i64) {
    let start = began as f64 / 1000.0;
    let end = newest(cluster) as f64 / 1000.0;
    for expression in ["count(fleet_0)", "sum(up%7Bfleet=~%22.%2B%22%7D)"] {
        let path = format!("/api/v1/query_range?query={expression}&start={start}&end={end}&step=0.1");
        let answer = wait_until("the query is answered", TIMEOUT, || get_json(cluster.querier_port, &path));
        for value in answer["data"]["result"][0]["values"].as_array().unwrap() {
            assert_eq!(value[1].as_str(), Some(TARGETS.to_string().as_str()), "{expression} at {}", value[0]);
        }
    }
}
