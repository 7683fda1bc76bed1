//! Simulation runs from seeds: the short form of `make sim`.

#![expect(clippy::print_stderr, reason = "a failure is printed with the command that reproduces it")]

use std::path::Path;
use std::process::Command;

use sim::{Bug, Event, KeptPlan, Scenario, Tally, plan_of_scenario, run, simulate, try_simulate};

/// How many seeds are run; `make sim` runs more.
const FIRST: u64 = 30;

/// The plans that have failed before, with the names of their files.
fn kept_plans() -> Vec<(String, KeptPlan)> {
    let folder = Path::new("plans");
    let read = |entry: std::io::Result<std::fs::DirEntry>| {
        let path = entry.unwrap().path();
        let plan = serde_json::from_str(&std::fs::read_to_string(&path).unwrap());
        (path.display().to_string(), plan.unwrap_or_else(|error| panic!("{}: {error}", path.display())))
    };
    std::fs::read_dir(folder).unwrap().map(read).collect()
}

fn print_failure(seed: u64, violations: &[String]) {
    eprintln!("seed {seed} failed: {violations:?}; reproduce it with `make sim-one SEED={seed}`");
}

fn assert_passed(tally: &Tally) {
    assert!(tally.failures.is_empty(), "{} of {} seeds failed", tally.failures.len(), tally.seeds);
}

/// h2 forgets canceled streams by the real clock, and tonic has no setting for that. So that clock all but stands still here.
#[test]
fn a_seed_is_reproduced_exactly() {
    let library = format!("/usr/lib/{}-linux-gnu/faketime/libfaketimeMT.so.1", std::env::consts::ARCH);
    if !Path::new(&library).try_exists().unwrap() {
        return testkit::skip("the reproduction of seeds", "libfaketime is not installed");
    }
    let test = std::env::current_exe().unwrap();
    let simulator = test.parent().and_then(Path::parent).unwrap().join("sim");
    for seed in [1, 2, 3] {
        let mut command = Command::new(&simulator);
        command.arg(format!("--seed={seed}")).env("LD_PRELOAD", &library).env("FAKETIME", "+0 x0.0001");
        let [first, second] = [(); 2].map(|()| String::from_utf8(command.output().unwrap().stdout).unwrap());
        assert!(first.lines().any(|line| line.starts_with("trace ")), "seed {seed}: {first}");
        assert!(first == second, "seed {seed} has two traces");
    }
}

#[test]
fn plans_that_have_failed_before_pass() {
    let plans = kept_plans();
    assert!(!plans.is_empty(), "tests/sim/plans has no plans");
    let mut failures = Vec::new();
    for (file, kept) in plans {
        match try_simulate(&kept.plan, Bug::NONE) {
            Ok(outcome) if outcome.violations.is_empty() => {}
            Ok(outcome) => failures.push(format!("{file} ({}): {:?}", kept.why, outcome.violations)),
            Err(panic) => failures.push(format!("{file} ({}): {panic}", kept.why)),
        }
    }
    assert!(
        failures.is_empty(),
        "reproduce it with `cargo run -p ringwood-sim -- --plan=FILE`:\n{}",
        failures.join("\n")
    );
}

#[test]
fn scenarios_reach_their_states_and_pass() {
    for scenario in Scenario::ALL {
        let is_completed = |seed| {
            let outcome = simulate(&plan_of_scenario(scenario, seed), Bug::NONE);
            assert_eq!(outcome.violations, Vec::<String>::new(), "{scenario:?} with seed {seed}");
            outcome.coverage.counts().contains_key(&Event::ScenarioCompleted)
        };
        assert!((1..=10).any(is_completed), "no seed completes {scenario:?}");
    }
}

#[test]
fn the_first_seeds_pass() {
    let tally = run(1, FIRST, 2, Bug::NONE, false, print_failure);
    assert_passed(&tally);
    let of_compaction = [
        Event::RunsReplaced,
        Event::CompactorPaused,
        Event::FileDeleted,
        Event::BucketReplyLost,
        Event::ConflictStored,
        Event::CachedSliceCompared,
        Event::PausedQueryCompared,
        Event::OldCatalogFailed,
        Event::Imported,
        Event::SeriesDeleted,
        Event::RawDropped,
    ];
    let others = [Event::ShardAdded, Event::ShardRemoved, Event::PageCompared, Event::SlowIngesters];
    let events = of_compaction.into_iter().chain(others);
    assert!(events.into_iter().all(|event| tally.events.contains_key(&event)), "{:?}", tally.events);
}

/// Lost votes also make openraft panic, after which no task may spin.
#[test]
fn a_log_that_forgets_votes_is_detected() {
    let tally = run(1, 2, 2, Bug::find("forget votes").unwrap(), false, |_, _| {});
    assert_eq!(tally.failures.len(), 2);
}
