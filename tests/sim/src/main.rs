//! `sim`: simulates clusters from seeds.

use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use anyhow::anyhow;
use clap::Parser;
use sim::scale::{Growth, Size};
use sim::{
    Bug, KeptPlan, Plan, RuleFaults, RunOutcome, Tally, Verdict, detect, note_logs, run_seeds, shrink, simulate,
    simulate_lasting_fault, simulate_rules, try_simulate,
};

#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;

/// Simulates clusters with faults that a seed decides, and checks that no acknowledged sample is lost.
#[derive(Parser)]
struct Options {
    /// How many seeds to run.
    #[arg(long, default_value_t = 100)]
    seeds: u64,
    /// The first seed.
    #[arg(long, default_value_t = 1)]
    first: u64,
    /// How many simulations to run at once.
    #[arg(long, default_value_t = 2)]
    jobs: usize,
    /// Runs only this seed, and prints its trace.
    #[arg(long)]
    seed: Option<u64>,
    /// Runs only the plan of this file, such as those in tests/sim/plans, and prints its trace.
    #[arg(long, conflicts_with = "seed")]
    plan: Option<PathBuf>,
    /// With --seed or --plan: only these faults of the plan, by their numbers from 0.
    #[arg(long, value_delimiter = ',')]
    faults: Option<Vec<usize>>,
    /// With --seed or --plan: removes faults from the plan as long as the run still fails, and prints the rest as JSON.
    #[arg(long)]
    shrink: bool,
    /// With --seed or --plan: also prints the logs of the nodes, such as --log=info or --log=openraft=debug.
    #[arg(long)]
    log: Option<String>,
    /// Gives the plan of each seed an explosion. Without this flag, two of nine seeds have one.
    #[arg(long, conflicts_with_all = ["plan", "bugs", "scale", "rules", "lasting"])]
    explosions: bool,
    /// Stops after the first failure.
    #[arg(long)]
    stop_early: bool,
    /// A bug to inject.
    #[arg(long, value_parser = parse_bug, default_value = "")]
    bug: Bug,
    /// Injects one bug after the other, or only that of --bug, into up to --seeds plans that are made for it, and prints a verdict for
    /// each. With --seed: runs that plan for --bug.
    #[arg(long)]
    bugs: bool,
    /// Measures the coordination of a large cluster instead, and of one that is four times smaller. The value divides the size of
    /// both: 1 gives 200 ingesters, 1,024 shards, 2,000 scrapers and 5,000 tenants.
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..=8))]
    scale: Option<u32>,
    /// Simulates a late site with generated rules instead, and checks what is sent to Alertmanager.
    #[arg(long, conflicts_with_all = ["plan", "faults", "shrink", "bug", "bugs", "scale"])]
    rules: bool,
    /// With --rules: leaves links and rulers alone, which tests the oracles.
    #[arg(long, requires = "rules")]
    no_faults: bool,
    /// Simulates one fault that does not end instead, and checks that all sites are written and read meanwhile.
    #[arg(long, conflicts_with_all = ["plan", "faults", "shrink", "bug", "bugs", "scale", "rules"])]
    lasting: bool,
}

impl Options {
    fn plan_of(&self, seed: u64) -> Plan {
        let plan = Plan::from_seed(seed);
        if self.explosions { plan.with_explosion() } else { plan }
    }
}

fn main() -> ExitCode {
    let options = Options::parse();
    if let Some(divisor) = options.scale {
        return compare_sizes(Size::FULL.divided_by(divisor));
    }
    if options.rules {
        return generated_rules(&options);
    }
    if options.lasting {
        return seeded(&options, simulate_lasting_fault, |seed| format!("make sim-lasting WITH=--seed={seed}"));
    }
    match (options.seed, &options.plan) {
        (Some(seed), _) if options.bugs => one(options.bug.plan(seed), &options),
        (Some(seed), _) => one(options.plan_of(seed), &options),
        (None, Some(file)) => match read_plan(file) {
            Ok(plan) => one(plan, &options),
            Err(error) => {
                println!("{}: {error}", file.display());
                ExitCode::FAILURE
            }
        },
        (None, None) if options.bugs => detect_bugs(&options),
        (None, None) => many(&options),
    }
}

fn compare_sizes(size: Size) -> ExitCode {
    let [small, large] = [size.divided_by(4), size].map(sim::scale::measure);
    println!("{size:?}; in brackets: the ratio to a cluster that is four times smaller\n\n{}", Growth { small, large });
    ExitCode::SUCCESS
}

fn read_plan(file: &Path) -> std::io::Result<Plan> {
    let kept: KeptPlan = serde_json::from_str(&std::fs::read_to_string(file)?)?;
    Ok(kept.plan)
}

fn parse_bug(name: &str) -> anyhow::Result<Bug> {
    if name.is_empty() {
        return Ok(Bug::NONE);
    }
    let names = || Bug::all().map(|bug| format!("{:?}", bug.name())).collect::<Vec<_>>().join(", ");
    Bug::find(name).ok_or_else(|| anyhow!("unknown bug; the bugs are {}", names()))
}

fn detect_bugs(options: &Options) -> ExitCode {
    let mut undetected = 0;
    println!("| bug | verdict | violation |\n| --- | --- | --- |");
    let bugs: Vec<Bug> = Bug::all().filter(|bug| options.bug == Bug::NONE || options.bug == *bug).collect();
    for bug in &bugs {
        let verdict = detect(*bug, options.first..options.first + options.seeds);
        undetected += u64::from(!matches!(verdict, Verdict::Found { .. }));
        let (verdict, violation) = match verdict {
            Verdict::Found { seed, violation } => (format!("found with seed {seed}"), violation),
            Verdict::FailsWithoutBug { seed, violation } => (format!("seed {seed} FAILS WITHOUT THE BUG"), violation),
            Verdict::Missed => (format!("MISSED in {} seeds", options.seeds), String::new()),
        };
        println!("| {} | {verdict} | {violation:.200} |", bug.name());
    }
    println!("{} passed, {undetected} failed", bugs.len() as u64 - undetected);
    if undetected == 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

fn one(mut plan: Plan, options: &Options) -> ExitCode {
    if let Some(numbers) = &options.faults {
        plan = plan.only(numbers);
    }
    if options.shrink {
        plan = shrink(&plan, options.bug);
        let kept = KeptPlan { why: String::new(), plan: plan.clone() };
        println!("{}", serde_json::to_string_pretty(&kept).unwrap_or_default());
    }
    if let Some(explosion) = &plan.explosion {
        println!("planned: {explosion:?}");
    }
    for planned in &plan.faults {
        println!("planned: {planned}");
    }
    show(options, || try_simulate(&plan, options.bug))
}

/// Runs one simulation, and prints its trace.
fn show(options: &Options, simulation: impl FnOnce() -> anyhow::Result<RunOutcome>) -> ExitCode {
    if let Some(Err(error)) = options.log.as_deref().map(note_logs) {
        println!("--log: {error}");
        return ExitCode::FAILURE;
    }
    match simulation() {
        Ok(outcome) => {
            outcome.trace.lines().iter().for_each(|line| println!("{line}"));
            println!("trace {:016x}", outcome.trace.digest());
            outcome.violations.iter().for_each(|violation| println!("violated: {violation}"));
            if outcome.violations.is_empty() { ExitCode::SUCCESS } else { ExitCode::FAILURE }
        }
        Err(panic) => {
            println!("{panic}");
            ExitCode::FAILURE
        }
    }
}

fn many(options: &Options) -> ExitCode {
    let started = stdx::Clock::system().now();
    let flag = if options.explosions { " WITH=--explosions" } else { "" };
    let print_failure = |seed: u64, violations: &[String]| {
        println!("seed {seed} failed; reproduce it with `make sim-one SEED={seed}{flag}`");
        violations.iter().for_each(|violation| println!("  {violation}"));
    };
    let simulation = |seed| simulate(&options.plan_of(seed), options.bug);
    let tally = run_seeds(options.first, options.seeds, options.jobs, simulation, options.stop_early, print_failure);
    report(&tally, started.elapsed());
    if tally.failures.is_empty() { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

fn generated_rules(options: &Options) -> ExitCode {
    let (faults, flag) = if options.no_faults { (RuleFaults::None, " --no-faults") } else { (RuleFaults::All, "") };
    seeded(options, |seed| simulate_rules(seed, faults), |seed| format!("make sim-rules WITH='--seed={seed}{flag}'"))
}

/// Runs a simulation with one seed or many. `command` says how to repeat a seed.
fn seeded(
    options: &Options,
    simulation: impl Fn(u64) -> RunOutcome + Sync,
    command: impl Fn(u64) -> String + Sync,
) -> ExitCode {
    if let Some(seed) = options.seed {
        return show(options, || Ok(simulation(seed)));
    }
    let started = stdx::Clock::system().now();
    let print_failure = |seed: u64, violations: &[String]| {
        println!("seed {seed} failed; reproduce it with `{}`", command(seed));
        violations.iter().for_each(|violation| println!("{violation}"));
    };
    let tally = run_seeds(options.first, options.seeds, options.jobs, simulation, options.stop_early, print_failure);
    report(&tally, started.elapsed());
    if tally.failures.is_empty() {
        return ExitCode::SUCCESS;
    }
    println!("failed seeds: {:?}", tally.failures.keys());
    ExitCode::FAILURE
}

fn report(tally: &Tally, took: Duration) {
    println!("reached:");
    for (event, count) in &tally.events {
        println!("  {count:>10}  {event:?}");
    }
    let per_minute = tally.seeds as f64 / took.as_secs_f64() * 60.0;
    println!("{per_minute:.0} seeds per minute");
    println!("{} passed, {} failed", tally.seeds - tally.failures.len() as u64, tally.failures.len());
}
