//! A plain model of what scrapes store, which treats each series by itself.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{bail, ensure};

use super::page::{Line, NUMBER};

/// Values by series and time. `None` is a staleness marker.
pub(super) type Samples = BTreeMap<String, BTreeMap<i64, Option<f64>>>;

/// The times of the scrapes in an answer, by the numbers of their pages.
pub(super) fn scrapes_in(read: &Samples) -> BTreeMap<usize, i64> {
    let samples = read.get(NUMBER).into_iter().flatten();
    samples.filter_map(|(time, number)| Some(((*number)? as usize, *time))).collect()
}

/// Checks that each value of an answer was on a page, with its time.
pub(super) fn check_served(pages: &[Vec<Line>], read: &Samples) -> anyhow::Result<()> {
    let scrapes = scrapes_in(read);
    let mut served = BTreeSet::new();
    for (number, page) in pages.iter().enumerate() {
        let scrape_ms = scrapes.get(&number).copied();
        served.extend(page.iter().map(|line| (line.time_ms.or(scrape_ms), line.value.to_bits(), &line.series)));
    }
    for (series, samples) in read {
        for (time, value) in samples.iter().filter_map(|(time, value)| Some((*time, (*value)?))) {
            ensure!(
                served.contains(&(Some(time), value.to_bits(), series)),
                "{series} has {value} at {time}, which was on no page"
            );
        }
    }
    Ok(())
}

/// Checks that an answer has exactly the samples and the staleness markers of its scrapes.
pub(super) fn check_complete(
    pages: &[Vec<Line>],
    tracks_staleness: bool,
    read: &Samples,
    delayed: &Samples,
) -> anyhow::Result<()> {
    let expected = stored(pages, &scrapes_in(read), tracks_staleness, delayed);
    let surplus = only_in(read, &expected);
    let missing = only_in(&expected, read);
    if !surplus.is_empty() || !missing.is_empty() {
        bail!("missing: {}; unexpected: {}", summary(&missing), summary(&surplus));
    }
    Ok(())
}

/// A sample or a marker is stored if it is the newest of its series. A shard that has dropped a series accepts its backlog
/// without knowing its newest sample, so the `delayed` ones may be out of order.
///
/// A series that is on the page is alive, even if its sample is refused. Prometheus writes a staleness marker then.
fn stored(pages: &[Vec<Line>], scrapes: &BTreeMap<usize, i64>, tracks_staleness: bool, delayed: &Samples) -> Samples {
    let mut stored = Samples::new();
    let mut append = |series: &str, time: i64, value| {
        let samples = stored.entry(series.to_owned()).or_default();
        let is_delayed = delayed.get(series).and_then(|samples| samples.get(&time)) == Some(&value);
        if is_delayed || samples.last_key_value().is_none_or(|(last, _)| *last < time) {
            samples.entry(time).or_insert(value);
        }
    };
    let mut alive = BTreeSet::<&str>::new();
    for (number, scrape_ms) in scrapes {
        let before = std::mem::take(&mut alive);
        for line in &pages[*number] {
            append(&line.series, line.time_ms.unwrap_or(*scrape_ms), Some(line.value));
            if tracks_staleness || line.time_ms.is_none() {
                alive.insert(&line.series);
            }
        }
        for series in before.difference(&alive) {
            append(series, *scrape_ms, None);
        }
    }
    stored
}

/// Describes the samples that `other` lacks, in the order of their times.
fn only_in(one: &Samples, other: &Samples) -> Vec<String> {
    let mut found = Vec::new();
    for (series, samples) in one {
        for (time, value) in samples {
            if other.get(series).and_then(|samples| samples.get(time)) != Some(value) {
                let value = value.map_or("stale".to_owned(), |value| value.to_string());
                found.push(format!("{time} {series} {value}"));
            }
        }
    }
    found.sort();
    found
}

fn summary(samples: &[String]) -> String {
    match samples {
        [] => "nothing".to_owned(),
        [only] => only.clone(),
        [first, .., last] => format!("{} samples from {first} to {last}", samples.len()),
    }
}
