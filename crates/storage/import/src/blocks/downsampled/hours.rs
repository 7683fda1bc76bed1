//! Converts the windows of Thanos to hourly aggregates.
//!
//! Count, sum, minimum and maximum are exact, and so is the increase of a counter. An aggregate also has its first and its last
//! sample, which Thanos keeps only at the ends of a chunk. Elsewhere their values follow from the increase if a window has at most
//! one reset, and are otherwise the average, as Thanos itself answers. Their times are those of evenly spaced samples.

use model::{TimeRange, Timestamp};
use series::{Edge, HOUR_MS, Hour};
use tsdb::Window;

use crate::unit::DAY_MS;

/// The share of a value by which the rounding of a running counter may differ.
const TOLERANCE: f64 = 1e-9;

/// The aggregates of those windows of a series whose ends are wanted, ascending.
pub(super) fn hours_of(windows: &[Window], resolution_ms: i64, is_wanted: impl Fn(i64) -> bool) -> Vec<Hour> {
    let mut hours = Vec::<Hour>::new();
    let mut previous: Option<Edge> = None;
    for (at, window) in windows.iter().enumerate() {
        if window.count == 0 || previous.is_some_and(|previous| window.end_ms <= previous.time_ms) {
            continue;
        }
        let own = aggregate(window, previous, windows.get(at + 1), resolution_ms);
        previous = Some(own.last);
        if !is_wanted(window.end_ms) {
            continue;
        }
        match hours.last_mut().filter(|hour| hour.start_ms == own.start_ms) {
            Some(hour) => *hour = hour.joined(own).unwrap_or(*hour),
            None => hours.push(own),
        }
    }
    hours
}

/// The aggregate of one window, after one with this last sample.
fn aggregate(window: &Window, previous: Option<Edge>, next: Option<&Window>, resolution_ms: i64) -> Hour {
    let Window { count, sum, min, max, increase, .. } = *window;
    let (first_ms, last_ms) = times(window, previous, resolution_ms);
    // The value from which the increase counts.
    let before = window.first.map(|(_, value)| value).or(previous.map(|edge| edge.value)).unwrap_or(min);
    let (first, last) = values(window, before, next);
    let at_start = if first < before { before } else { 0.0 };
    let resets = increase - (last - before) - at_start;
    let resets = if resets > TOLERANCE * max.abs() { resets } else { 0.0 };
    let hour = Hour::around(TimeRange::inclusive(Timestamp(last_ms), Timestamp(last_ms)));
    Hour {
        start_ms: if last_ms.rem_euclid(DAY_MS) == 0 { last_ms } else { hour.start().as_ms() },
        count,
        sum,
        min,
        max,
        first: Edge { value: first, time_ms: first_ms, start_ms: 0 },
        last: Edge { value: last, time_ms: last_ms, start_ms: 0 },
        resets,
        ..Hour::default()
    }
}

/// The times of the first and the last sample. A window includes its start and an hour does not, so a sample there moves by 1 ms.
fn times(window: &Window, previous: Option<Edge>, resolution_ms: i64) -> (i64, i64) {
    let end_ms = window.end_ms;
    let start_ms = end_ms.saturating_sub(end_ms.rem_euclid(resolution_ms.clamp(1, HOUR_MS)));
    let start_ms = start_ms.max(end_ms.saturating_sub(end_ms.rem_euclid(HOUR_MS)).saturating_add(1));
    let known_ms = window.first.map(|(time_ms, _)| time_ms).or(previous.map(|edge| edge.time_ms + 1));
    let start_ms = start_ms.max(known_ms.unwrap_or(start_ms)).min(end_ms);
    // An unknown sample is half an interval away from its end of the window.
    let unknown_ends = i64::from(window.first.is_none()) + i64::from(window.last.is_none());
    let half_ms = (end_ms - start_ms) / (2 * i64::from(window.count - 1) + unknown_ends).max(1);
    let last_ms = if window.last.is_some() { end_ms } else { end_ms - half_ms };
    let first_ms = if window.first.is_some() { start_ms } else { start_ms + half_ms };
    (if window.count == 1 { last_ms } else { first_ms }, last_ms)
}

/// The first and the last value.
fn values(window: &Window, before: f64, next: Option<&Window>) -> (f64, f64) {
    let Window { count, sum, min, max, increase, .. } = *window;
    let tolerance = TOLERANCE * max.abs();
    let is_near = |a: f64, b: f64| (a - b).abs() <= tolerance;
    let is_possible = |value: &f64| (min - tolerance..=max + tolerance).contains(value);
    let within = |value: f64| value.max(min).min(max);
    // The values ascend, either from the previous one, or from a reset before the first one.
    let ascends =
        before <= min + tolerance && is_near(increase, max - before) || min < before && is_near(increase, max);
    let after_one_reset = Some(increase - (max - before)).filter(is_possible);
    let before_next = next.filter(|next| next.first.is_none()).map(|next| (next.max - next.increase, next.min));
    let before_next =
        before_next.filter(|(value, next_min)| value <= next_min).map(|(value, _)| value).filter(is_possible);
    let estimate = before_next.or(after_one_reset).unwrap_or(sum / f64::from(count));
    let first = window.first.map_or(if ascends { min } else { within(before) }, |(_, value)| value);
    (first, window.last.unwrap_or(if ascends { max } else { within(estimate) }))
}
