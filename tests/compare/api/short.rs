//! A short version of the comparison, if Prometheus is installed by `make tools`. `make compare-api` and `make corpus` send more
//! requests.

use std::path::Path;
use std::time::{SystemTime, UNIX_EPOCH};

use compare_api::{Programs, Storage, ask_corpus, cases, compare_all, start_corpus, start_pair, wander};

/// The number of random requests, and their seed.
const RANDOM: usize = 500;
const SEED: u64 = 1;
/// Every n-th query of the corpus is used.
const EVERY: usize = 20;

/// Both programs; `None`, with a message, if Prometheus is not installed.
fn programs() -> Option<Programs> {
    let test = std::env::current_exe().expect("a test has a path");
    // The binary under test is in the parent of the test's directory.
    let ringwood = test.parent().and_then(Path::parent).map(|folder| folder.join("ringwood")).unwrap_or_default();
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
    let (pair, end) = start_corpus(&programs, now(), Storage::Recent).expect("both servers start");
    let tally = ask_corpus(&pair, &queries, end);
    eprintln!("{tally}");
    assert_eq!(tally.parsed, queries.len());
    assert!(tally.differences.is_empty(), "{}", tally.differences.join("\n"));
}
