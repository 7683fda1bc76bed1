use std::sync::Arc;

use model::{Labels, TimeRange};
use series::{Chunk, HOUR_MS, Hour, Samples, Series};
use tsdb::Window;

use super::hours::hours_of;

const INTERVAL_MS: i64 = 60_000;

/// Six hours of samples in the middle of their minutes.
fn samples(value: impl Fn(i64) -> f64) -> Vec<(i64, f64)> {
    (0..360).map(|minute| (minute * INTERVAL_MS + INTERVAL_MS / 2, value(minute))).collect()
}

/// The windows that Thanos computes, in chunks of three hours.
fn windows(samples: &[(i64, f64)], resolution_ms: i64) -> Vec<Window> {
    let mut windows = Vec::new();
    for chunk in samples.chunks(180) {
        let mut previous = chunk[0].1;
        let [first, last] = [chunk[0], chunk[chunk.len() - 1]];
        for own in chunk.chunk_by(|a, b| a.0 / resolution_ms == b.0 / resolution_ms) {
            let values = || own.iter().map(|(_, value)| *value);
            let step = |value: f64| {
                let before = std::mem::replace(&mut previous, value);
                if value < before { value } else { value - before }
            };
            windows.push(Window {
                end_ms: (own[0].0 / resolution_ms * resolution_ms + resolution_ms - 1).min(last.0),
                count: own.len() as u32,
                sum: values().sum(),
                min: values().fold(f64::MAX, f64::min),
                max: values().fold(f64::MIN, f64::max),
                increase: values().map(step).sum(),
                first: own.contains(&first).then_some(first),
                last: own.contains(&last).then_some(last.1),
            });
        }
    }
    windows
}

fn exact(samples: &[(i64, f64)]) -> Vec<Hour> {
    let (float_times, floats) = samples.iter().copied().unzip();
    let chunks = vec![Chunk::Samples(Arc::new(Samples { float_times, floats, ..Samples::new() }))];
    let mut hours = Vec::new();
    Series { labels: Labels::empty(), chunks }.read_hours(TimeRange::ALL, &mut hours, &mut Samples::new()).unwrap();
    hours
}

/// What `increase` computes before it extrapolates.
fn increase(hours: &[Hour]) -> f64 {
    let whole = |pair: &[Hour]| if pair[1].first.value < pair[0].last.value { pair[0].last.value } else { 0.0 };
    let resets = hours.iter().map(|hour| hour.resets).sum::<f64>() + hours.windows(2).map(whole).sum::<f64>();
    hours[hours.len() - 1].last.value - hours[0].first.value + resets
}

#[test]
fn sums_extremes_and_increases_are_exact() {
    let steady = samples(|minute| 1000.0 + minute as f64 * 3.0);
    let reset_within = samples(|minute| if minute < 97 { 1000 + minute } else { minute - 97 } as f64);
    let reset_at_hour = samples(|minute| (minute % 120) as f64);
    let often_reset = samples(|minute| (minute % 17) as f64);
    for raw in [steady, reset_within, reset_at_hour, often_reset] {
        let expected = exact(&raw);
        for resolution_ms in [300_000, HOUR_MS] {
            let hours = hours_of(&windows(&raw, resolution_ms), resolution_ms, |_| true);
            let totals = |hour: &Hour| (hour.start_ms, hour.count, [hour.sum, hour.min, hour.max]);
            assert_eq!(Vec::from_iter(hours.iter().map(totals)), Vec::from_iter(expected.iter().map(totals)));
            assert_eq!(increase(&hours), increase(&expected), "{resolution_ms}: {hours:?}");
            for (hour, expected) in hours.iter().zip(&expected) {
                assert!((hour.first.time_ms - expected.first.time_ms).abs() < 10, "{hour:?}");
                assert!((hour.last.time_ms - expected.last.time_ms).abs() < 10, "{hour:?}");
            }
        }
    }
}

#[test]
fn the_last_value_of_a_gauge_is_among_its_values() {
    let raw = samples(|minute| (minute as f64 * 2.1).sin() * 10.0 + 50.0);
    let hours = hours_of(&windows(&raw, HOUR_MS), HOUR_MS, |end_ms| end_ms > HOUR_MS);
    assert_eq!(hours.len(), 5);
    assert!(hours.iter().all(|hour| (hour.min..=hour.max).contains(&hour.last.value)), "{hours:?}");
}
