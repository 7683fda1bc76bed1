//! Random faults, one after the other, with all checks after each.
//!
//! `make chaos ROUNDS=500` runs for a long time; a few rounds run in CI. The seed determines the faults, not their effects:
//! `tests/sim` is deterministic.

use std::collections::BTreeMap;

use stdx::Rng;

use crate::cluster::{Cluster, Options};
use crate::doctor::Doctor;
use crate::fleet::Fleet;
use crate::handover;
use crate::journal::check;
use crate::queries::Queries;

const TARGETS: usize = 24;
const INGESTERS: [&str; 3] = ["ingester-1", "ingester-2", "ingester-3"];
const SCRAPERS: [&str; 2] = ["scraper-1", "scraper-2"];

/// A fault of processes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Fault {
    /// SIGKILL to one ingester.
    KillIngester,
    /// SIGKILL to all ingesters at once.
    KillAllIngesters,
    KillScraper,
    KillQuerier,
    /// SIGSTOP for some seconds: the process continues as if no time had passed.
    PauseIngester,
    PauseScraper,
    /// SIGTERM: the ingester transfers its leaderships.
    EndIngester,
    /// SIGTERM to all, one after the other.
    RollingRestart,
}

impl Fault {
    const ALL: [Self; 8] = [
        Self::KillIngester,
        Self::PauseIngester,
        Self::EndIngester,
        Self::KillAllIngesters,
        Self::KillScraper,
        Self::PauseScraper,
        Self::KillQuerier,
        Self::RollingRestart,
    ];
}

#[test]
fn acknowledged_samples_survive_random_faults() {
    let rounds = number("CHAOS_ROUNDS").unwrap_or(Fault::ALL.len() as u64);
    let seed = seed();
    eprintln!("{rounds} rounds, CHAOS_SEED={seed}");
    let rng = Rng::from_seed(seed);
    let fleet = Fleet::start(TARGETS);
    let mut cluster =
        Cluster::start(&fleet, Options { block_window: "60s", local_retention: "0s", ..Options::default() });
    cluster.wait_for_scrapes(2 * TARGETS);
    let mut tally: BTreeMap<Fault, u64> = BTreeMap::new();
    for round in 0..rounds {
        // The first rounds have each fault once, so that the fixed seed of the short form misses none.
        let random = Fault::ALL[rng.below(Fault::ALL.len() as u64) as usize];
        let fault = Fault::ALL.get(round as usize).copied().unwrap_or(random);
        eprintln!("round {round}: {fault:?}");
        let doctor = Doctor::after(tally.get(&fault).copied().unwrap_or(0));
        doctor.expect_health(&cluster);
        inject(&mut cluster, fault, &rng, doctor);
        cluster.wait_until_settled();
        cluster.wait_for_more_scrapes(TARGETS);
        check(&cluster, &fleet);
        *tally.entry(fault).or_default() += 1;
    }
    eprintln!("{tally:?}: nothing lost, nothing duplicated");
}

#[test]
fn rolling_restarts_fail_no_query_and_miss_no_tick() {
    let rounds = number("CHAOS_ROUNDS").unwrap_or(1);
    let fleet = Fleet::start(TARGETS);
    let mut cluster = Cluster::start(&fleet, Options::default());
    cluster.wait_for_scrapes(3 * TARGETS);
    let began = handover::newest(&cluster);
    let queries = Queries::start(cluster.querier_port, TARGETS);
    for round in 0..rounds {
        eprintln!("round {round}");
        for name in INGESTERS.into_iter().chain(SCRAPERS) {
            cluster.end(name);
            cluster.restart(name);
            cluster.wait_until_settled();
            cluster.wait_for_more_scrapes(2 * TARGETS);
        }
        handover::nothing_is_missed(&cluster, TARGETS, began);
    }
    eprintln!("{} restarts, {} queries were answered, none failed", 5 * rounds, queries.end());
    check(&cluster, &fleet);
}

pub(crate) fn number(variable: &str) -> Option<u64> {
    std::env::var(variable).ok()?.parse().ok()
}

/// The seed of a test's faults. The short form has a fixed one, and `make chaos`, which sets the rounds, a new one in each run.
pub(crate) fn seed() -> u64 {
    let is_long = number("CHAOS_ROUNDS").is_some();
    number("CHAOS_SEED").unwrap_or_else(|| if is_long { Rng::from_entropy().u64() } else { 1 })
}

fn inject(cluster: &mut Cluster, fault: Fault, rng: &Rng, doctor: Doctor) {
    let ingester = INGESTERS[rng.below(3) as usize];
    let scraper = SCRAPERS[rng.below(2) as usize];
    let lost_ingester = format!("Ingester {} (", cluster.node_of(ingester));
    let lost_scraper = "(scraper) has stopped reporting";
    match fault {
        Fault::KillIngester => {
            cluster.kill(ingester);
            doctor.expect(cluster, &[&lost_ingester]);
            // The others continue without it.
            cluster.wait_for_more_scrapes(TARGETS);
            cluster.restart(ingester);
        }
        Fault::KillAllIngesters => {
            INGESTERS.iter().for_each(|name| cluster.kill(name));
            doctor.expect(cluster, &["no ingester has sent the state"]);
            INGESTERS.iter().for_each(|name| cluster.restart(name));
        }
        Fault::KillScraper => {
            cluster.kill(scraper);
            doctor.expect(cluster, &[lost_scraper]);
            cluster.wait_for_more_scrapes(TARGETS);
            cluster.restart(scraper);
        }
        Fault::KillQuerier => {
            cluster.kill("querier");
            doctor.expect(cluster, &["(querier) has stopped reporting"]);
            cluster.restart("querier");
        }
        Fault::PauseIngester => pause(cluster, ingester, &lost_ingester, rng, doctor),
        Fault::PauseScraper => pause(cluster, scraper, lost_scraper, rng, doctor),
        Fault::EndIngester => {
            cluster.end(ingester);
            doctor.expect(cluster, &[&lost_ingester]);
            cluster.wait_for_more_scrapes(TARGETS);
            cluster.restart(ingester);
        }
        Fault::RollingRestart => {
            for name in INGESTERS {
                cluster.end(name);
                cluster.restart(name);
                cluster.wait_until_settled();
            }
        }
    }
}

/// Stops a process for longer than any lease, while the others continue.
fn pause(cluster: &Cluster, name: &str, diagnosis: &str, rng: &Rng, doctor: Doctor) {
    cluster.signal(name, "STOP");
    let scrapes = 1 + rng.below(6) as usize;
    cluster.wait_for_more_scrapes(scrapes * TARGETS);
    doctor.expect(cluster, &[diagnosis]);
    cluster.signal(name, "CONT");
    cluster.wait_until_running(name);
}
