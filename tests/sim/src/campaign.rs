//! Runs many seeds, on several threads.

use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use anyhow::anyhow;
use parking_lot::Mutex;

use crate::{Bug, Event, Plan, RunOutcome, simulate};

/// The results of many runs.
#[derive(Debug, Default)]
pub struct Tally {
    /// How many seeds were run.
    pub seeds: u64,
    /// The seeds that failed, and their violations.
    pub failures: BTreeMap<u64, Vec<String>>,
    /// How often each event happened.
    pub events: BTreeMap<Event, u64>,
}

/// Runs a plan. A panic is returned as an error.
pub fn try_simulate(plan: &Plan, bug: Bug) -> anyhow::Result<RunOutcome> {
    catch_panic(|| simulate(plan, bug))
}

fn catch_panic(simulation: impl FnOnce() -> RunOutcome) -> anyhow::Result<RunOutcome> {
    catch_unwind(AssertUnwindSafe(simulation)).map_err(|panic| {
        let text = panic.downcast_ref::<String>().cloned();
        let text = text.or_else(|| panic.downcast_ref::<&str>().map(|text| (*text).to_owned()));
        anyhow!("panic: {}", text.unwrap_or_default())
    })
}

/// Runs `count` seeds from `first` on, on `jobs` threads, and reports each failure at once. With `stop_early` it ends after the
/// first one.
pub fn run(
    first: u64,
    count: u64,
    jobs: usize,
    bug: Bug,
    stop_early: bool,
    on_failure: impl Fn(u64, &[String]) + Sync,
) -> Tally {
    run_seeds(first, count, jobs, |seed| simulate(&Plan::from_seed(seed), bug), stop_early, on_failure)
}

/// Like [`run`], for any simulation that a seed decides.
pub fn run_seeds(
    first: u64,
    count: u64,
    jobs: usize,
    simulation: impl Fn(u64) -> RunOutcome + Sync,
    stop_early: bool,
    on_failure: impl Fn(u64, &[String]) + Sync,
) -> Tally {
    let next = AtomicU64::new(0);
    let is_over = AtomicBool::new(false);
    let tally = Mutex::new(Tally::default());
    std::thread::scope(|scope| {
        for _ in 0..jobs.max(1) {
            scope.spawn(|| {
                while !is_over.load(Ordering::Relaxed) {
                    let seed = next.fetch_add(1, Ordering::Relaxed);
                    if seed >= count {
                        return;
                    }
                    let seed = first + seed;
                    let (violations, events) = match catch_panic(|| simulation(seed)) {
                        Ok(outcome) => (outcome.violations, outcome.coverage.counts()),
                        Err(panic) => (vec![panic.to_string()], BTreeMap::new()),
                    };
                    let mut tally = tally.lock();
                    tally.seeds += 1;
                    events.into_iter().for_each(|(event, count)| *tally.events.entry(event).or_default() += count);
                    if !violations.is_empty() {
                        on_failure(seed, &violations);
                        tally.failures.insert(seed, violations);
                        is_over.fetch_or(stop_early, Ordering::Relaxed);
                    }
                }
            });
        }
    });
    tally.into_inner()
}

/// Removes faults from a plan as long as it still fails.
pub fn shrink(plan: &Plan, bug: Bug) -> Plan {
    let fails = |plan: &Plan| try_simulate(plan, bug).map_or(true, |outcome| !outcome.violations.is_empty());
    let mut smallest = plan.clone();
    let mut index = 0;
    while index < smallest.faults.len() {
        let smaller = smallest.without(index);
        if fails(&smaller) {
            smallest = smaller;
        } else {
            index += 1;
        }
    }
    smallest
}
