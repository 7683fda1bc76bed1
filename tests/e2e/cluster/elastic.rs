//! Clusters that grow and shrink under reads and writes.

use stdx::Rng;

use crate::chaos::{number, seed};
use crate::cluster::{Cluster, Options, wait_until};
use crate::fleet::Fleet;
use crate::handover;
use crate::journal::{Minutes, check, check_since, gaps_since};
use crate::queries::Queries;

const TARGETS: usize = 24;
/// The zones of the new ingesters.
const NEWCOMERS: [(&str, &str); 3] = [("ingester-4", "a"), ("ingester-5", "b"), ("ingester-6", "c")];
/// The ingesters to remove: two initial ones, so that meta moves, and a new one. One remains in each zone.
const LEAVERS: [&str; 3] = ["ingester-2", "ingester-3", "ingester-4"];
const STAYERS: [&str; 3] = ["ingester-1", "ingester-5", "ingester-6"];

#[test]
fn scaling_ingesters_fails_no_query_and_misses_no_tick() {
    let fleet = Fleet::start(TARGETS);
    let mut cluster = Cluster::start(&fleet, Options::default());
    cluster.wait_for_scrapes(3 * TARGETS);
    let began = handover::newest(&cluster);
    let queries = Queries::start(cluster.querier_port, TARGETS);
    for (name, zone) in NEWCOMERS {
        cluster.add_ingester(name, zone);
    }
    let newcomers = NEWCOMERS.map(|(name, _)| name);
    wait_until("every new ingester has replicas", crate::cluster::TIMEOUT, || {
        let nodes = newcomers.map(|name| cluster.joined(name));
        let held: Vec<u64> = (0..=4).flat_map(|shard| cluster.holders(shard)).collect();
        nodes.iter().all(|node| node.is_some_and(|node| held.contains(&node))).then_some(())
    });
    cluster.wait_until_settled();
    handover::nothing_is_missed(&cluster, TARGETS, began);
    for name in LEAVERS {
        cluster.retire(name);
        cluster.wait_for_more_scrapes(TARGETS);
    }
    cluster.wait_until_settled();
    cluster.wait_for_more_scrapes(3 * TARGETS);
    let mut stayers = STAYERS.map(|name| cluster.node_of(name));
    stayers.sort_unstable();
    for shard in 0..=4 {
        assert_eq!(cluster.holders(shard), stayers, "shard {shard}");
    }
    let longest = handover::nothing_is_missed(&cluster, TARGETS, began);
    eprintln!("{} queries were answered, none failed; the longest gap between samples is {longest} ms", queries.end());
    check(&cluster, &fleet);
}

/// The number of targets while scrapers join and leave, in `make chaos` and in CI.
const MANY: usize = 2000;
const SOME: usize = 200;
/// How often they are scraped: two cores run six processes and the targets.
const INTERVAL: (&str, i64) = ("5s", 5000);
/// The minimum and the maximum number of scrapers.
const SCRAPERS: [usize; 2] = [1, 5];

#[test]
fn scaling_scrapers_misses_no_tick() {
    let rounds = number("CHAOS_ROUNDS");
    let (targets, pause_seconds, rounds) = rounds.map_or((SOME, 10, 2), |rounds| (MANY, 60, rounds));
    let seed = seed();
    eprintln!("{targets} targets, {rounds} rounds, CHAOS_SEED={seed}");
    let rng = Rng::from_seed(seed);
    let fleet = Fleet::start(targets);
    let mut cluster = Cluster::start(&fleet, Options { scrape_interval: INTERVAL.0, ..Options::default() });
    cluster.wait_for_scrapes(2 * targets);
    let mut scrapers = vec!["scraper-1".to_owned(), "scraper-2".to_owned()];
    let mut added = 2;
    let mut longest = 0;
    let mut began = handover::newest(&cluster);
    for round in 0..rounds {
        let next = handover::newest(&cluster);
        let grows = match scrapers.len() {
            few if few <= SCRAPERS[0] => true,
            many if many >= SCRAPERS[1] => false,
            // The short form adds a scraper, and then removes one.
            _ if round < 2 => round == 0,
            _ => rng.below(2) == 0,
        };
        if grows {
            added += 1;
            scrapers.push(format!("scraper-{added}"));
            cluster.add_scraper(&format!("scraper-{added}"));
        } else {
            cluster.end(&scrapers.remove(rng.below(scrapers.len() as u64) as usize));
        }
        cluster.wait_for_scraping(pause_seconds);
        cluster.wait_for_all_targets(began + INTERVAL.1);
        scrapers.iter().for_each(|name| cluster.wait_until_ready(name));
        // Includes the previous round, in which a gap may have started.
        let gaps = gaps_since(&cluster, Minutes(3), INTERVAL.1, began);
        longest = longest.max(handover::no_gap_is_longer(gaps, targets, INTERVAL.1 * 3 / 2));
        check_since(&cluster, &fleet, Minutes(2));
        began = next;
        eprintln!("round {round}: {} scrapers, the longest gap between samples so far is {longest} ms", scrapers.len());
    }
}
