use std::sync::Arc;

use bytes::Bytes;
use cluster_state::{Deletion, day_range};
use model::{Labels, Matcher, STALE_NAN, Selector, TenantId, TimeRange, Timestamp};
use series::{Chunk, HourEncoder, Samples, Series, Times};

use super::Comparer;
use crate::Comparison;

const MINUTE_MS: i64 = 60_000;

/// A series with values at some minutes of the first day.
fn raw(samples: &[(i64, f64)]) -> Series {
    let (float_times, floats) = samples.iter().map(|(minute, value)| (minute * MINUTE_MS, *value)).unzip();
    let samples = Samples { float_times, floats, ..Samples::new() };
    Series { labels: Labels::from_pairs([("__name__", "a")]), chunks: vec![Chunk::Samples(Arc::new(samples))] }
}

/// The same as stored aggregates.
fn aggregated(samples: &[(i64, f64)]) -> Series {
    let series = raw(samples);
    let mut hours = Vec::new();
    series.read_hours(day_range(0), &mut hours, &mut Samples::new()).unwrap();
    let mut encoder = HourEncoder::new(0, 32);
    let chunks = encoder.encode(&hours).map(|column| Chunk::Encoded {
        times: Arc::new(Times::new(Bytes::copy_from_slice(column.times))),
        bytes: Bytes::copy_from_slice(column.bytes),
    });
    Series::of_aggregates(series.labels, chunks.collect(), [day_range(0)].into())
}

/// The comparison, and the minutes of the missing raw samples.
fn compare(expected: &Series, returned: Option<&Series>, deletions: Vec<Arc<Deletion>>) -> (Comparison, Vec<i64>) {
    let mut comparer = Comparer::new(day_range(0), deletions, Vec::new());
    let missing = comparer.compare(expected, returned).unwrap();
    let times = missing.into_iter().flat_map(|missing| missing.samples.float_times);
    (comparer.comparison, times.map(|time| time / MINUTE_MS).collect())
}

#[test]
fn each_sample_is_present_missing_or_conflicting() {
    let expected = raw(&[(1, 1.0), (2, 2.0), (3, 3.0), (4, 4.0), (5, STALE_NAN)]);
    let returned = raw(&[(0, 0.0), (1, 1.0), (2, 9.0), (4, STALE_NAN), (5, 5.0)]);
    let (comparison, missing) = compare(&expected, Some(&returned), Vec::new());
    assert_eq!([comparison.present, comparison.conflicting.samples, comparison.total()], [2, 1, 5]);
    assert_eq!(missing, [3, 4]);
    assert_eq!(compare(&expected, None, Vec::new()).1, [1, 2, 3, 4, 5]);
    assert_eq!(compare(&expected, Some(&expected), Vec::new()).0.present, 5);
}

#[test]
fn only_deletions_that_hide_a_sample_are_named() {
    let deletion = |id, metric: &str, minute: i64| {
        let selector = Selector([Matcher::equal("__name__", metric)].into());
        let range = TimeRange::inclusive(Timestamp(minute * MINUTE_MS), Timestamp(minute * MINUTE_MS));
        Arc::new(Deletion::request(id, TenantId::default(), vec![selector], range))
    };
    let deletions = vec![deletion(1, "a", 2), deletion(2, "a", 2), deletion(3, "b", 1), deletion(4, "a", 9)];
    let (comparison, missing) = compare(&raw(&[(1, 1.0), (2, 2.0)]), None, deletions);
    assert_eq!(comparison.hidden.samples, 1);
    assert_eq!(Vec::from_iter(comparison.deletions), [1, 2]);
    assert_eq!(missing, [1]);
}

#[test]
fn samples_are_found_within_aggregates() {
    let returned = aggregated(&[(10, 1.0), (20, 2.0), (30, 3.0), (70, 1.0)]);
    let expected = [(10, 1.0), (20, 2.0), (70, 5.0), (130, 1.0)];
    for expected in [raw(&expected), aggregated(&expected)] {
        let (comparison, _) = compare(&expected, Some(&returned), Vec::new());
        assert_eq!([comparison.present, comparison.conflicting.samples, comparison.missing.samples], [2, 1, 1]);
    }
    assert_eq!(compare(&raw(&expected), Some(&returned), Vec::new()).1, [130]);
}
