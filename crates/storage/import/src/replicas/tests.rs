use model::{STALE_NAN, is_stale};
use series::Samples;

use super::merge::merge;

/// Samples that are written as their seconds. `x` follows a staleness marker.
fn parse(text: &str) -> Samples {
    let sample = |word: &str| match word.strip_suffix('x') {
        Some(second) => (second.parse::<i64>().unwrap() * 1000, STALE_NAN),
        None => (word.parse::<i64>().unwrap() * 1000, 1.0),
    };
    let (float_times, floats) = text.split_whitespace().map(sample).unzip();
    Samples { float_times, floats, ..Samples::new() }
}

fn merged(replicas: &[&str], stored: &str) -> String {
    let merged = merge(replicas.iter().copied().map(parse).collect(), &parse(stored));
    let word = |(time, value): (&i64, &f64)| format!("{}{}", time / 1000, if is_stale(*value) { "x" } else { "" });
    merged.float_times.iter().zip(&merged.floats).map(word).collect::<Vec<_>>().join(" ")
}

/// The result is the same for an empty cluster, and for one that has it.
#[track_caller]
fn check(replicas: &[&str], expected: &str) {
    assert_eq!([merged(replicas, ""), merged(replicas, expected)], [expected; 2]);
}

#[test]
fn the_replica_that_the_cluster_has_is_continued() {
    let replicas = ["0 60 120 180", "7 67 127 187 247"];
    assert_eq!(merged(&replicas, "0 60 120"), "0 60 120 187 247");
    assert_eq!(merged(&replicas, "0 60 127 187"), "0 60 127 187 247");
    assert_eq!(merged(&replicas, "0 180"), "0 60 120 180 247");
}

#[test]
fn complete_replicas_count_once() {
    check(&["0 60 120", "7 67 127"], "0 60 120");
    check(&["0 61 120", "30 90 150"], "0 61 120");
    check(&["0 60 120", "0 60 120", "0 61 120"], "0 60 120");
    check(&["0 3600 7200", "1800 5400 9000"], "0 3600 7200");
    check(&["0", "7"], "0");
}

#[test]
fn gaps_are_filled() {
    check(&["0 60 240 300 360 420", "7 67 127 187 247"], "0 60 127 187 240 300 360 420");
    check(&["0 60 180 240 300", "30 90 150 210"], "0 60 150 180 240 300");
    check(&["120 180 240 300", "7 67 127", "315 375 435"], "7 67 120 180 240 300 375 435");
    check(&["0 60 120", "30000"], "0 60 120 30000");
}

#[test]
fn a_changed_interval_is_no_gap() {
    check(&["0 15 30 45 105 165 225", "7 22 37 52 112 172 232"], "0 15 30 45 105 165 225");
}

#[test]
fn copies_of_one_stream_lose_no_sample() {
    check(&["0 100 200 300", "0 1 100 299 300"], "0 1 100 200 299 300");
    check(&["0 60 180 240", "0 120 180 240"], "0 60 120 180 240");
}

#[test]
fn a_series_ends_when_all_replicas_have_ended_it() {
    check(&["0 60 120x", "7 67 127x"], "0 60 120x");
    check(&["0 60 120x 300 360 420 480", "7 67 127 187 247"], "0 60 127 187 247 300 360 420 480");
    check(&["0 60 120 180x", "67 127 187 247x"], "0 60 120 187 247x");
    check(&["0 60 120x 180", "0 60 120x 180"], "0 60 120x 180");
}
