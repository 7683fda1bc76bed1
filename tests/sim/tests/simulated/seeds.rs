//! Simulation runs from seeds: the short form of `make sim`.

use std::path::Path;
use std::process::Command;

use sim::{
    Bug, Event, KeptPlan, RuleFaults, Scenario, Tally, plan_of_scenario, run, run_seeds, simulate,
    simulate_lasting_fault, simulate_rules, simulate_unreachable_ingester, try_simulate,
};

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
/// It also starts at a fixed time, because hyper sends the date with each response, and the length of that header takes time on slow lines.
#[test]
fn a_seed_is_reproduced_exactly() {
    let library = format!("/usr/lib/{}-linux-gnu/faketime/libfaketimeMT.so.1", std::env::consts::ARCH);
    if !Path::new(&library).try_exists().unwrap() {
        return testkit::skip("the reproduction of seeds", "libfaketime is not installed");
    }
    for seed in [1, 2, 3] {
        let mut command = Command::new(env!("CARGO_BIN_EXE_sim"));
        command
            .arg(format!("--seed={seed}"))
            .env("LD_PRELOAD", &library)
            .env("FAKETIME", "@2027-01-01 00:00:00 x0.0001");
        let [first, second] = [(); 2].map(|()| String::from_utf8(command.output().unwrap().stdout).unwrap());
        assert!(first.lines().any(|line| line.starts_with("trace ")), "seed {seed}: {first}");
        let difference = first.lines().zip(second.lines()).find(|(one, other)| one != other);
        assert!(first == second, "seed {seed} has two traces, whose first different lines are {difference:#?}");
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
    let of_explosions = [
        Event::ScrapedExplosionRefused,
        Event::PushedExplosionRefused,
        Event::RecordedExplosionRefused,
        Event::QuietSendersSpared,
        Event::EarlyCut,
        Event::EarlyDrop,
        Event::RoomCameBack,
    ];
    let events = of_compaction.into_iter().chain(of_explosions).chain(others);
    assert!(events.into_iter().all(|event| tally.events.contains_key(&event)), "{:?}", tally.events);
}

#[test]
fn generated_rules_that_have_failed_before_pass() {
    for (seed, fault) in [
        (50, "a group went on before its input"),
        (51, "a restored replay repeated a tick"),
        (285, "a replay began with frozen alerts"),
        (1027, "a replay read the fence of an input with a query offset"),
        (1074, "an input left its newest tick to the replay"),
        (1208, "a query offset kept a newer alert"),
        (1229, "an alert was on time before its recordings"),
        (1363, "a query offset reached behind a fence"),
        (1558, "a new ruler skipped the tick at which the former one had ended"),
        (2233, "a series did not end after two rulers had stored a tick"),
        (4094, "a ring on a very long link reported no backlog"),
        (4286, "a query offset covered the lateness of a ring, but not that of an input"),
        (6241, "a ruler went on with a replay after its successor had restored the alerts"),
        (7193, "a series that the replay had added to the present tick outlasted the next one"),
        (7341, "a new ruler let a recording wait whose reader was on time in another ruler"),
        (7350, "a new ruler let an alert wait that its former owner had just fired"),
        (8815, "an alert with a query offset saw half of a replay"),
        (9129, "a new ruler repeated a tick of an alert that is on time, over more samples"),
        (30201, "a new ruler sent a saved alert that the former one had just resolved"),
        (50276, "a new ruler repeated a finished tick, over newer results of a group with a query offset"),
        (50677, "a query offset covered a ring that trailed, while the replay of an input was a tick behind"),
        (60149, "the replay of a group in a cycle read a tick that an input with a query offset had not finished"),
        (70217, "the replayed series of a recording outlasted its first tick on time"),
        (70492, "a new ruler sent a waiting alert that the former one had resolved, and not saved"),
        (80939, "a new ruler sent and saved a waiting alert that the former one resolved at the same tick"),
        (90246, "a new ruler kept an alert that the former one resolved at the same tick"),
        (110114, "a new ruler sent an alert as of the tick at which it was saved, so that it had expired"),
        (120077, "a replay gave an alert that had fired late an earlier start"),
        (130356, "the oracle took a tick for read that a recording with a query offset had not evaluated"),
        (20008446, "the oracle expected the result of a twin that had read a backlog which arrived during the tick"),
        (20008469, "the replay of a new ruler lost the saved alerts, because its first request lacked no tick"),
        (20011008, "the oracle did not let a pending alert begin again after a long search for its sender"),
        (20011210, "the oracle expected the result of a twin whose tick a new ruler had repeated over a backlog"),
        (20011341, "the oracle did not know that a pushing site trails while one of its queues pauses"),
        (20012264, "the oracle expected the result of a twin whose recording had read more of an arriving backlog"),
        (20013458, "the oracle let an alert read what a new ruler had added to a tick that the alert skipped"),
        (20014224, "a new ruler keeps an alert whose end the former one has sent, and not saved"),
        (20014246, "the oracle did not know that a pushing site catches up when a paused queue goes on"),
        (20015180, "a new ruler trusted the first report of a ring that had just returned"),
        (20017111, "an alert went on time before its recording, whose ticks wait longer, had a result"),
    ] {
        assert_eq!(simulate_rules(seed, RuleFaults::All).violations, [""; 0], "{fault}");
    }
}

#[test]
fn generated_rules_of_late_sites_send_the_alerts_of_their_oracles() {
    let print_failure = |seed: u64, violations: &[String]| {
        eprintln!(
            "seed {seed} failed; reproduce it with `make sim-rules WITH=--seed={seed}`\n{}",
            violations.join("\n")
        );
    };
    let tally = run_seeds(1, FIRST, 2, |seed| simulate_rules(seed, RuleFaults::All), false, print_failure);
    assert_passed(&tally);
    let faults = [
        Event::RingCut,
        Event::RulerKilled,
        Event::RingCutAgain,
        Event::RingTrailed,
        Event::ScraperClockAhead,
        Event::ScraperClockBehind,
        Event::SecondRing,
        Event::CentralSender,
        Event::TwoScrapersLate,
        Event::PushingSiteLate,
        Event::RulerReplaced,
        Event::RulerChangedWhileLate,
    ];
    let judged = [
        Event::LateTickCompared,
        Event::WaitingChangeJudged,
        Event::DelayedChangeJudged,
        Event::OwnChangeJudged,
        Event::AlertsReaderChangeJudged,
        Event::SilenceChangeJudged,
        Event::OtherSenderChangeJudged,
        Event::AlertKept,
    ];
    for (events, least) in [(&faults[..], 1), (&judged[..], 10)] {
        for event in events {
            assert!(tally.events.get(event) >= Some(&least), "too few of {event:?}: {:?}", tally.events);
        }
    }
}

/// Lost votes also make openraft panic, after which no task may spin.
#[test]
fn a_log_that_forgets_votes_is_detected() {
    let tally = run(1, 2, 2, Bug::find("forget votes").unwrap(), false, |_, _| {});
    assert_eq!(tally.failures.len(), 2);
}

#[test]
fn writes_pause_only_once_while_senders_cannot_reach_an_ingester() {
    let print_failure = |seed: u64, violations: &[String]| eprintln!("seed {seed} failed: {violations:?}");
    let tally = run_seeds(1, 2, 1, simulate_unreachable_ingester, false, print_failure);
    assert_passed(&tally);
    assert_eq!(tally.events[&Event::ImpairedLeaderReplaced], 2);
}

#[test]
fn sites_are_written_and_read_while_a_fault_lasts() {
    let print_failure = |seed: u64, violations: &[String]| {
        eprintln!("seed {seed} failed; reproduce it with `make sim-lasting WITH=--seed={seed}`\n{violations:?}");
    };
    let tally = run_seeds(1, FIRST, 2, simulate_lasting_fault, false, print_failure);
    assert_passed(&tally);
    for event in [
        Event::LastingDelay,
        Event::LastingLoss,
        Event::LastingWrongMtu,
        Event::LastingCut,
        Event::LastingFirewall,
        Event::LastingSlowDisk,
        Event::StaggeredReturn,
        Event::ImpairedLeaderReplaced,
        Event::WorkerImpaired,
    ] {
        assert!(tally.events.contains_key(&event), "no seed has {event:?}");
    }
}
