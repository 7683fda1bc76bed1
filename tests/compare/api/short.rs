//! A short version of the comparison, if Prometheus is installed by `make tools`. `make compare-api`, `make compare-pushes` and
//! `make corpus` send more requests.

use std::time::{SystemTime, UNIX_EPOCH};

use compare_api::{
    Programs, Protocol, Storage, ask_corpus, cases, compare_all, compare_pushes, start_corpus, start_pair, wander,
};

/// The number of random requests, and their seed.
const RANDOM: usize = 500;
const SEED: u64 = 1;
/// Every n-th query of the corpus is used.
const EVERY: usize = 20;
/// How many pushes have each oddity.
const REPEATS: usize = 5;

/// Both programs; `None`, with a message, if Prometheus is not installed.
fn programs() -> Option<Programs> {
    let ringwood = env!("CARGO_BIN_EXE_ringwood").into();
    match Programs::find_prometheus() {
        Some(prometheus) => Some(Programs { prometheus, ringwood }),
        None => {
            testkit::skip("the comparison of the API", "there is no Prometheus: `make tools` builds it");
            None
        }
    }
}

#[expect(clippy::disallowed_methods, reason = "real processes use the real clock")]
fn now() -> i64 {
    SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |now| now.as_secs() as i64)
}

#[test]
fn every_path_responds_as_in_prometheus() {
    let Some(programs) = programs() else { return };
    let (pair, time) = start_pair(&programs, now(), "").expect("both servers start");
    let requests = cases::all(time);
    for tally in [compare_all(&pair, &requests), wander(&pair, &requests, time, SEED, RANDOM)] {
        eprintln!("{tally}");
        assert!(tally.differences.is_empty(), "{}", tally.differences.join("\n"));
    }
}

#[test]
fn dashboard_queries_have_the_same_results_as_in_prometheus() {
    let Some(programs) = programs() else { return };
    let Some(queries) = testkit::read_shared("corpus/queries_resolved.txt") else { return };
    let queries: Vec<String> = queries.lines().step_by(EVERY).map(str::to_owned).collect();
    let (mut pair, end) = start_corpus(&programs, now(), Storage::Recent).expect("both servers start");
    let scraped = ask_corpus(&pair, &queries, end);
    pair.import_prometheus(&programs).expect("the data directory of Prometheus is imported");
    for (name, tally) in [("scraped", scraped), ("imported", ask_corpus(&pair, &queries, end))] {
        eprintln!("{name}: {tally}");
        assert_eq!(tally.parsed, queries.len());
        assert!(tally.differences.is_empty(), "{name}: {}", tally.differences.join("\n"));
    }
}

#[expect(clippy::expect_used, reason = "a test stops where something fails")]
#[expect(clippy::print_stderr, reason = "the numbers show what was compared")]
fn check_pushes(protocol: Protocol) {
    let Some(programs) = programs() else { return };
    let Some(reference) = testkit::tool(protocol.reference()) else {
        let missing = format!("there is no {}: `make real-parts` takes it from Debian's package", protocol.reference());
        return testkit::skip("the comparison of pushes", &missing);
    };
    let tally = compare_pushes(&programs, protocol, &reference, SEED, REPEATS, now()).expect("the servers answer");
    eprintln!("{tally}");
    assert!(tally.differences.is_empty(), "{}", tally.differences.join("\n"));
    assert!(tally.refused > 20 && tally.series > tally.cases, "{tally}");
}

#[test]
fn otlp_in_json_is_stored_as_by_prometheus() {
    check_pushes(Protocol::Otlp);
}

#[test]
fn batch_jobs_are_stored_as_from_pushgateway() {
    check_pushes(Protocol::Pushgateway);
}

#[test]
fn line_protocol_is_stored_as_by_influxdb() {
    check_pushes(Protocol::Influx);
}
