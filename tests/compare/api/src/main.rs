//! Starts Prometheus and the binary under test side by side, sends both the same requests, and shows the differences.

use std::ops::Range;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::{SystemTime, UNIX_EPOCH};

use clap::{Parser, Subcommand};
use compare_api::{
    Pair, PairError, Programs, Protocol, Storage, ask_corpus, cases, compare_all, compare_pushes, start_corpus,
    start_pair, wander,
};

#[derive(Parser)]
struct Args {
    /// The binary under test.
    #[arg(long, default_value = "target/release/ringwood")]
    ringwood: PathBuf,
    /// The Prometheus binary.
    #[arg(long, default_value = "target/tools/prometheus")]
    prometheus: PathBuf,
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// Requests every path, with valid and invalid parameters.
    Api {
        /// The number of additional random requests.
        #[arg(long, default_value_t = 0)]
        random: usize,
        /// The random seed.
        #[arg(long, default_value_t = 1)]
        seed: u64,
        /// Additional feature flags for both servers, separated by commas.
        #[arg(long, default_value = "")]
        enable_feature: String,
    },
    /// Runs the queries of dashboards and rules over recorded pages.
    Corpus {
        /// Runs only every n-th query.
        #[arg(long, default_value_t = 1)]
        every: usize,
        /// Queries our server once all samples are compacted, in slices, and over three queriers.
        #[arg(long)]
        compacted: bool,
        /// Queries a server that has imported the data directory of Prometheus.
        #[arg(long, conflicts_with = "compacted")]
        imported: bool,
    },
    /// Pushes generated samples. Pushgateway and InfluxDB are in the folder of the Prometheus binary.
    Pushes {
        /// The protocols, separated by commas.
        #[arg(long, value_delimiter = ',', default_value = "otlp,pushgateway,influx")]
        protocols: Vec<Protocol>,
        /// The first random seed.
        #[arg(long, default_value_t = 1)]
        seed: u64,
        /// The number of seeds. Each has new servers, and ten cases for each oddity.
        #[arg(long, default_value_t = 1)]
        seeds: u64,
    },
}

fn main() -> ExitCode {
    let args = Args::parse();
    let programs = Programs { prometheus: args.prometheus, ringwood: args.ringwood };
    let outcome = match args.command {
        Command::Api { random, seed, enable_feature } => ask_api(&programs, &enable_feature, random, seed),
        Command::Corpus { every, compacted, imported } => {
            ask_queries(&programs, every, if compacted { Storage::Compacted } else { Storage::Recent }, imported)
        }
        Command::Pushes { protocols, seed, seeds } => push(&programs, &protocols, seed..seed + seeds),
    };
    match outcome {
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

#[expect(clippy::disallowed_methods, reason = "real processes use the real clock")]
fn now() -> i64 {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    i64::try_from(now.as_secs()).unwrap_or(i64::MAX)
}

/// Returns the number of different responses.
fn ask_api(programs: &Programs, features: &str, random: usize, seed: u64) -> Result<usize, PairError> {
    let (pair, time): (Pair, i64) = start_pair(programs, now(), features)?;
    let requests = cases::all(time);
    let mut tally = compare_all(&pair, &requests);
    for difference in &tally.differences {
        tell(difference);
    }
    tell(&tally.to_string());
    if random > 0 {
        let listed = tally.differences.len();
        tally = wander(&pair, &requests, time, seed, random);
        for difference in &tally.differences {
            tell(difference);
        }
        tell(&format!("random requests, seed {seed}: {tally}"));
        return Ok(listed + tally.differences.len());
    }
    Ok(tally.differences.len())
}

/// Returns the number of different responses.
fn ask_queries(programs: &Programs, every: usize, storage: Storage, is_imported: bool) -> Result<usize, PairError> {
    let (mut pair, end) = start_corpus(programs, now(), storage)?;
    if is_imported {
        pair.import_prometheus(programs)?;
    }
    let queries = testkit::read_shared("corpus/queries_resolved.txt").unwrap_or_default();
    let queries: Vec<String> = queries.lines().step_by(every.max(1)).map(str::to_owned).collect();
    let tally = ask_corpus(&pair, &queries, end);
    for difference in &tally.differences {
        tell(difference);
    }
    tell(&tally.to_string());
    if storage == Storage::Compacted && tally.shared_slices == 0 {
        return Err(PairError::NotCompacted(anyhow::anyhow!("no slice of the queries was shared")));
    }
    Ok(tally.differences.len())
}

/// Returns the number of different cases.
fn push(programs: &Programs, protocols: &[Protocol], seeds: Range<u64>) -> Result<usize, PairError> {
    let mut different = 0;
    for (seed, protocol) in seeds.flat_map(|seed| protocols.iter().map(move |protocol| (seed, *protocol))) {
        let reference = programs.prometheus.with_file_name(protocol.reference());
        let tally = compare_pushes(programs, protocol, &reference, seed, 10, now())?;
        tally.differences.iter().for_each(|difference| tell(difference));
        tell(&format!("{protocol:?}, seed {seed}: {tally}"));
        different += tally.differences.len();
    }
    Ok(different)
}
