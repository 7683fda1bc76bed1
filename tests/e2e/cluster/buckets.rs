//! Faults of the bucket: it is unreachable, slow, refuses requests, truncates responses, or executes requests without
//! responding.
//!
//! With each fault, scrapes are still acknowledged, recent data can be read, and queries for data that only the bucket has fail
//! with an error that names it. After the fault, all blocks are shipped, once. A short form runs in CI; `make chaos` runs for
//! longer.

use std::time::Duration;

use serde_json::json;

use crate::alerts::Monitor;
use crate::chaos::number;
use crate::cluster::{Cluster, Options, TIMEOUT, wait_until};
use crate::doctor::Doctor;
use crate::fleet::Fleet;
use crate::journal::{check, check_once};
use crate::queries::Queries;
use crate::store::{Store, StoreFault};

const TARGETS: usize = 24;
/// A query for data that the ingesters always have: they keep at least the time for late scrapes.
const RECENT: &str = "count(last_over_time(fleet_0%5B8s%5D))";
/// A querier with an empty cache when the bucket becomes unreachable.
const FRESH: &str = "fresh-querier";

/// The length of block windows, and the number of windows that each fault lasts.
struct Form {
    window: &'static str,
    window_seconds: i64,
    faults: [(StoreFault, i64); 5],
    rounds: u64,
}

impl Form {
    const SHORT: Self = Self {
        window: "5s",
        window_seconds: 5,
        faults: [
            (StoreFault::CutsShort, 1),
            (StoreFault::LosesAnswers, 1),
            (StoreFault::Refuses, 1),
            (StoreFault::Slow, 1),
            (StoreFault::Away, 2),
        ],
        rounds: 1,
    };

    /// Windows are a minute instead of two hours: six of them are half a day.
    fn long(rounds: u64) -> Self {
        let faults = Self::SHORT.faults.map(|(fault, _)| (fault, if fault == StoreFault::Away { 6 } else { 2 }));
        Self { window: "60s", window_seconds: 60, faults, rounds: rounds.div_ceil(ROUNDS_OF_OTHERS) }
    }
}

/// A round takes a quarter of an hour, while others of `make chaos` take this many.
const ROUNDS_OF_OTHERS: u64 = 50;

#[test]
fn bucket_faults_lose_no_data_and_are_reported_by_queries() {
    let Some(store) = Store::start() else { return };
    let form = number("CHAOS_ROUNDS").map_or(Form::SHORT, Form::long);
    let fleet = Fleet::start(TARGETS);
    let options = Options {
        block_window: form.window,
        local_retention: "0s",
        store: Some(store),
        ..Options::without_compaction()
    };
    let mut cluster = Cluster::start(&fleet, options);
    wait_for_blocks(&cluster, 4);
    cluster.wait_for_all_targets(i64::MIN);
    let queries = Queries::ask_for(cluster.querier_port, RECENT, TARGETS);
    cluster.add_querier(FRESH);
    for round in 0..form.rounds {
        for (fault, windows) in form.faults {
            let before = wait_until("the status has the blocks", TIMEOUT, || blocks(&cluster));
            let errors = inject_fault(&mut cluster, &fleet, fault, windows * form.window_seconds);
            // Retries hide the other faults.
            if fault == StoreFault::Away {
                Doctor::after(round).expect(&cluster, &["the bucket"]);
                Monitor::of_cluster(&cluster).wait_for_alerts(&["RingwoodBucketFailing", "RingwoodShippingStuck"]);
            }
            let affected = cluster.store().set(StoreFault::Nothing);
            let unanswered = errors.len();
            eprintln!("round {round}: {fault:?}: {affected} requests, {unanswered} queries for all data failed");
            assert!(affected > 0, "no request reached the bucket during the fault {fault:?}");
            if fault == StoreFault::Away {
                assert!(!errors.is_empty(), "all data were read while the bucket was unreachable");
            }
            for error in errors {
                assert!(error.contains(&cluster.store().url()), "{fault:?}: {error}");
            }
            wait_for_blocks(&cluster, before + windows as u64);
            cluster.wait_until_settled();
            check(&cluster, &fleet);
        }
    }
    Doctor::after(0).expect_health(&cluster);
    eprintln!("{} queries for recent data were answered, none failed", queries.end());
    let found = cluster.order(&["verify", &cluster.store().url(), &cluster.store().setting()]);
    assert_eq!(found["faults"], json!([]), "{found}");
}

/// Injects a fault for this long; returns the errors of queries for all data meanwhile.
fn inject_fault(cluster: &mut Cluster, fleet: &Fleet, fault: StoreFault, seconds: i64) -> Vec<String> {
    // A restart empties its caches.
    cluster.kill(FRESH);
    cluster.store().set(fault);
    cluster.restart(FRESH);
    cluster.wait_until_ready(FRESH);
    let began = cluster.newest_scrape().unwrap();
    let mut errors = Vec::new();
    loop {
        cluster.wait_for_more_scrapes(TARGETS);
        errors.extend(check_once(cluster, fleet).err());
        if cluster.newest_scrape().unwrap() >= began + seconds * 1000 {
            return errors;
        }
    }
}

/// Waits until there are this many blocks, and all cuts are shipped.
fn wait_for_blocks(cluster: &Cluster, count: u64) {
    wait_until("everything that was cut is shipped", Duration::from_secs(180), || {
        (blocks(cluster)? >= count && unshipped(cluster)? == 0).then_some(())
    });
}

fn blocks(cluster: &Cluster) -> Option<u64> {
    cluster.status()["data"]["blocks"]["count"].as_u64()
}

/// The number of cuts that the leaders have not shipped.
fn unshipped(cluster: &Cluster) -> Option<u64> {
    let status = cluster.status();
    let nodes = status["data"]["nodes"].as_array()?;
    let replicas = nodes.iter().filter_map(|node| node["replicas"].as_array()).flatten();
    let led = replicas.filter(|replica| replica["isLeader"] == true && replica["shard"] != 0);
    led.map(|replica| replica["unshippedCuts"].as_u64()).sum()
}
