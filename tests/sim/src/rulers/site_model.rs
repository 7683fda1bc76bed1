//! The pages and the rules of a site, and what a Prometheus of its own would store for its scrapes.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use model::Labels;

use super::process::{INTERVAL, parse};

/// All but `Now` lose their results in an outage. The offset of the first group is longer than the time until a site counts as late, so
/// its results are exact.
pub(super) const RULES: &str = "groups: [{name: exact, query_offset: 10s, rules: [
    {record: newest, expr: 'max by (cluster) (last_over_time(second[8s]))'},
    {record: owned, expr: 'newest * on (cluster) group_left () owner'},
    {alert: Always, expr: 'last_over_time(second[8s])', for: 10s},
    {alert: Phase, expr: 'last_over_time(second[8s]) % 60 >= 30', for: 10s}]},
    {name: present, rules: [
    {record: seen, expr: 'max by (cluster) (last_over_time(second[12s]))'},
    {alert: Now, expr: 'second % 60 >= 30'}]}]";
/// The metric of the group without an offset.
pub(super) const PRESENT: &str = "seen";
pub(super) const SCRAPE_INTERVAL: Duration = Duration::from_secs(2);
/// The `for` of the alerts, in ticks.
const HOLD_TICKS: i64 = 2;
/// A tick without an offset may lack the scrapes of this many ms before it: a site counts as late after seven seconds, and the tick waits
/// for five.
const UNNOTICED_MS: i64 = 2_000;
const INTERVAL_MS: i64 = INTERVAL.as_millis() as i64;

type Stored = [(Labels, Vec<(i64, f64)>)];

/// What has happened to a site.
pub(super) struct Troubles {
    pub(super) sends_duplicates: bool,
    /// The most by which its link has delayed a lease.
    pub(super) delay: Duration,
}

/// The page at a time.
pub(super) fn page(time_ms: i64, sends_duplicates: bool) -> String {
    let second = time_ms / 1000;
    let duplicate = if sends_duplicates && is_twice(second) { "owner{team=\"b\"} 2\n" } else { "" };
    format!("second {second}\nowner{{team=\"a\"}} 2\n{duplicate}")
}

fn is_twice(second: i64) -> bool {
    second % 70 < 40
}

/// Whether the condition of the alert `Now` holds at some time in a range of ms.
pub(super) fn holds_within(range: Range<i64>) -> bool {
    (range.start / 1000..=range.end / 1000).any(|second| second % 60 >= 30)
}

/// Compares the series of a site with the model, for the ticks in a range of ms.
pub(super) fn check(stored: &Stored, range: &Range<i64>, troubles: &Troubles) -> Result<()> {
    let scrapes = samples_of(stored, "second");
    let second_at = |time_ms: i64| {
        let (scraped_ms, second) = scrapes.range(..=time_ms).next_back()?;
        (time_ms - scraped_ms < 2 * SCRAPE_INTERVAL.as_millis() as i64).then_some(*second)
    };
    let [exact, present] = &parse(RULES)[..] else { unreachable!("there are two groups") };
    let times = |group: &rules::Group| {
        let (phase_ms, offset_ms) = (group.phase().as_millis() as i64, group.query_offset.as_millis() as i64);
        let first_ms = range.start + (phase_ms - range.start).rem_euclid(INTERVAL_MS);
        (first_ms..range.end).step_by(INTERVAL_MS as usize).map(move |tick_ms| tick_ms - offset_ms)
    };
    for time_ms in times(exact) {
        let second = second_at(time_ms).with_context(|| format!("the scrapes before {time_ms} are missing"))?;
        let mut expected = BTreeSet::from([format!("newest {second}"), "ALERTS Always firing 1".to_owned()]);
        if !troubles.sends_duplicates || !is_twice(second as i64) {
            expected.insert(format!("owned {}", 2.0 * second));
        }
        let holds = |ticks_ago: &i64| second_at(time_ms - ticks_ago * INTERVAL_MS).is_some_and(|it| it % 60.0 >= 30.0);
        let found = results_at(stored, time_ms);
        expected.extend(match (0..=HOLD_TICKS).take_while(holds).count() as i64 {
            0 => None,
            1..=HOLD_TICKS => Some("ALERTS Phase pending 1".to_owned()),
            _ => Some("ALERTS Phase firing 1".to_owned()),
        });
        ensure!(found == expected, "at {time_ms} it has {found:?} instead of {expected:?}");
    }
    let unnoticed_ms = UNNOTICED_MS + troubles.delay.as_millis() as i64;
    let seen = samples_of(stored, PRESENT);
    for time_ms in times(present) {
        let (found, allowed) = (seen.get(&time_ms).copied(), second_at(time_ms - unnoticed_ms)..=second_at(time_ms));
        ensure!(found.is_some() && allowed.contains(&found), "at {time_ms} {PRESENT} is {found:?}, not in {allowed:?}");
    }
    Ok(())
}

fn samples_of(stored: &Stored, metric: &str) -> BTreeMap<i64, f64> {
    let series = stored.iter().filter(|(labels, _)| labels.value("__name__") == metric);
    series.flat_map(|(_, samples)| samples).copied().collect()
}

/// The results of the exact group at a time. The series of an alert counts until its staleness marker.
fn results_at(stored: &Stored, time_ms: i64) -> BTreeSet<String> {
    let result = |(labels, samples): &(Labels, Vec<(i64, f64)>)| {
        let (stored_ms, value) = samples.iter().rfind(|(ms, _)| *ms <= time_ms).filter(|(_, it)| !it.is_nan())?;
        match labels.value("__name__") {
            metric @ ("newest" | "owned") => (*stored_ms == time_ms).then(|| format!("{metric} {value}")),
            "ALERTS" if labels.value("alertname") != "Now" => {
                let age = if *stored_ms == time_ms { String::new() } else { format!(" from {stored_ms}") };
                Some(format!("ALERTS {} {} {value}{age}", labels.value("alertname"), labels.value("alertstate")))
            }
            _ => None,
        }
    };
    stored.iter().filter_map(result).collect()
}
