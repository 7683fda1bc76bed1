//! Runs the same queries in our engine and in that of Prometheus, and shows the differences: random queries for a
//! while, collections of real queries, or those of a script. Random queries can also run in whole clusters.

use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};
use std::time::Duration;

use clap::Parser;
use compare_promql::{
    Campaign, Dice, Mode, Oracle, OracleError, Pair, Tally, demo, expand, exposed, random_script, survey,
    survey_satisfied, survey_scripts,
};
use stdx::Clock;

#[derive(Parser)]
struct Args {
    /// How many seconds to run random queries.
    #[arg(long, default_value_t = 60)]
    seconds: u64,
    /// The random seed, which determines all queries.
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Runs the queries of the corpus and of the compliance tests instead.
    #[arg(long)]
    corpus: bool,
    /// Runs the queries of this script instead, ignoring its expectations.
    #[arg(long)]
    script: Option<PathBuf>,
    /// Our engine evaluates range queries in slices of this many seconds; 0: as a whole.
    #[arg(long, default_value_t = 0)]
    slice_seconds: u64,
    /// Runs random queries in clusters of this binary instead: over compacted data, in slices, and over three queriers.
    #[arg(long)]
    ringwood: Option<PathBuf>,
    /// With --ringwood: the number of clusters, each with its own series.
    #[arg(long, default_value_t = 16, requires = "ringwood")]
    clusters: u64,
}

/// The command of the binary that runs scripts in such clusters. It fails if they merge no block or share no slice.
const IN_CLUSTERS: [&str; 7] =
    ["tool", "promqltest", "--cluster", "--ship", "--compact", "--slice=80s", "--queriers=3"];

fn main() -> ExitCode {
    let args = Args::parse();
    let Some(program) = Oracle::find() else {
        tell("the oracle is missing: `make tools` builds it");
        return ExitCode::FAILURE;
    };
    let differences = Pair::start(&program).and_then(|mut pair| {
        pair.use_slices(Duration::from_secs(args.slice_seconds));
        match (&args.script, &args.ringwood) {
            (Some(script), _) => ask_script(pair, script),
            (None, Some(ringwood)) => ask_clusters(pair, ringwood, &args),
            (None, None) if args.corpus => ask_collections(pair, args.seed),
            (None, None) => ask_at_random(pair, &args),
        }
    });
    match differences {
        Ok(0) => ExitCode::SUCCESS,
        Ok(_) => ExitCode::FAILURE,
        Err(error) => {
            tell(&format!("{error}: {:?}", std::error::Error::source(&error)));
            ExitCode::FAILURE
        }
    }
}

fn tell(text: &str) {
    println!("{text}");
}

fn tell_of(tally: &Tally, from: usize) {
    for report in &tally.reports[from..] {
        tell(&format!("----------------------------------------\n{report}"));
    }
}

/// Returns the number of differences.
fn ask_at_random(mut pair: Pair, args: &Args) -> Result<usize, OracleError> {
    let mut campaign = Campaign::new(args.seed, corpus());
    let clock = Clock::system();
    let end = clock.now() + Duration::from_secs(args.seconds);
    let mut shown = 0;
    while clock.now() < end {
        campaign.round(&mut pair)?;
        tell_of(campaign.tally(), shown);
        shown = campaign.tally().reports.len();
    }
    tell(&campaign.tally().to_string());
    let excuses_too_many = campaign.tally().excused_share() > Tally::MAX_EXCUSED_SHARE;
    if excuses_too_many {
        tell(&format!("Known differences may excuse at most {} % of the queries.", 100.0 * Tally::MAX_EXCUSED_SHARE));
    }
    Ok(campaign.tally().differences.values().sum::<usize>() + usize::from(excuses_too_many))
}

/// Returns 1 if a script fails, else 0. The binary prints the failures.
fn ask_clusters(mut pair: Pair, ringwood: &Path, args: &Args) -> Result<usize, OracleError> {
    let failed = |source| OracleError::Talk { program: ringwood.to_owned(), source };
    let folder = tempfile::tempdir().map_err(failed)?;
    let mut dice = Dice::from_seed(args.seed);
    let mut command = Command::new(ringwood);
    command.args(IN_CLUSTERS);
    for number in 0..args.clusters {
        let file = folder.path().join(format!("{number}.test"));
        std::fs::write(&file, random_script(&mut pair, &mut dice)?).map_err(failed)?;
        command.arg(file);
    }
    if command.status().map_err(failed)?.success() {
        return Ok(0);
    }
    tell(&format!("the scripts are in {}", folder.keep().display()));
    Ok(1)
}

/// Returns the number of differences.
fn ask_script(mut pair: Pair, script: &Path) -> Result<usize, OracleError> {
    let read = std::fs::read_to_string(script);
    let text = read.map_err(|source| OracleError::Talk { program: script.to_owned(), source })?;
    let tally = survey_scripts(&mut pair, &text, Mode::of_script(&text))?;
    tell_of(&tally, 0);
    tell(&tally.to_string());
    Ok(tally.differences.values().sum())
}

/// Returns the number of differences.
fn ask_collections(mut pair: Pair, seed: u64) -> Result<usize, OracleError> {
    let mut dice = Dice::from_seed(seed);
    let queries = corpus();
    let compliance = testkit::read_shared("conformance/compliance/promql-test-queries.yml").unwrap_or_default();
    let compliance = expand(&compliance).unwrap_or_default();
    let mut differences = 0;
    let mut show = |name: &str, tally: &Tally| {
        tell_of(tally, 0);
        tell(&format!("{name}: {tally}"));
        differences += tally.differences.values().sum::<usize>();
    };
    for path in testkit::shared_files("conformance/promqltest", ".test") {
        let script = std::fs::read_to_string(&path).unwrap_or_default();
        for delayed in [false, true] {
            let mode = Mode { delayed_name_removal: delayed, ..Mode::default() };
            let tally = survey_scripts(&mut pair, &script, mode)?;
            let name = path.display();
            show(&format!("{name}, delayed name removal {delayed}"), &tally);
        }
    }
    let data = demo(&mut dice);
    show("compliance templates", &survey(&mut pair, &data, &compliance)?);
    show("corpus over series made for each query", &survey_satisfied(&mut pair, &queries, seed)?);
    let data = exposed(&mut dice, &pages());
    tell(&format!("{} series of recorded pages", data.series.len()));
    show("corpus over recorded pages", &survey(&mut pair, &data, &queries)?);
    Ok(differences)
}

fn corpus() -> Vec<String> {
    let text = testkit::read_shared("corpus/queries_resolved.txt").unwrap_or_default();
    text.lines().map(str::to_owned).collect()
}

/// The recorded pages with their file names.
fn pages() -> Vec<(String, Vec<u8>)> {
    let files = [".prom", ".om.txt"].into_iter().flat_map(|ending| testkit::shared_files("corpus/expositions", ending));
    let read = |file: std::path::PathBuf| {
        let name = file.file_name()?.to_string_lossy().trim_end_matches(".prom").trim_end_matches(".txt").to_owned();
        Some((name, std::fs::read(&file).ok()?))
    };
    files.filter_map(read).collect()
}
