//! The scrapes that scrapers have logged with `--scrape.journal`, of targets whose label `fleet` has their number.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{ErrorKind, Read, Seek, SeekFrom};
use std::path::{Path, PathBuf};

use serde::Deserialize;

/// A scrape of a target. Scrapes are ordered by time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Scrape {
    /// The timestamp of its samples.
    pub time_ms: i64,
    /// The number of the target.
    pub target: usize,
}

/// The content of growing journals. Each line is parsed once, so polling stays cheap in a run of hours.
#[derive(Debug, Default)]
pub struct Journals {
    page_series: usize,
    read_bytes: BTreeMap<PathBuf, u64>,
    acknowledged: BTreeSet<Scrape>,
    /// (target, timestamp) → the tick of that scrape, which is earlier if the scrape has started late.
    ticks: BTreeMap<(usize, i64), i64>,
}

#[derive(Deserialize)]
struct Line<'a> {
    labels: Labels,
    tick_ms: i64,
    timestamp_ms: i64,
    samples: usize,
    outcome: &'a str,
}

#[derive(Deserialize)]
struct Labels {
    fleet: Option<String>,
}

impl Journals {
    /// Starts without scrapes. A scrape counts as successful if it has more samples than a page has series.
    pub fn new(page_series: usize) -> Self {
        Self { page_series, ..Self::default() }
    }

    /// Reads the complete lines that were added to a journal since the last call.
    pub fn follow(&mut self, path: &Path) {
        let mut file = match File::open(path) {
            Ok(file) => file,
            Err(error) if error.kind() == ErrorKind::NotFound => return,
            Err(error) => panic!("cannot open {}: {error}", path.display()),
        };
        let read_bytes = self.read_bytes.entry(path.to_owned()).or_default();
        file.seek(SeekFrom::Start(*read_bytes)).expect("a journal is a regular file");
        let mut added = Vec::new();
        file.read_to_end(&mut added).expect("a journal is readable");
        let Some(end) = added.iter().rposition(|byte| *byte == b'\n') else { return };
        *read_bytes += end as u64 + 1;
        // A scraper that is killed during a write can leave a part of a line.
        for line in added[..end].split(|byte| *byte == b'\n').filter_map(|line| serde_json::from_slice(line).ok()) {
            self.add(line);
        }
    }

    fn add(&mut self, line: Line<'_>) {
        let Some(target) = line.labels.fleet.and_then(|number| number.parse().ok()) else { return };
        self.ticks.insert((target, line.timestamp_ms), line.tick_ms);
        // A duplicate may be from another owner of the target, with another timestamp.
        if line.outcome == "stored" && line.samples > self.page_series {
            self.acknowledged.insert(Scrape { time_ms: line.timestamp_ms, target });
        }
    }

    /// The number of successful scrapes that were acknowledged.
    pub fn count(&self) -> usize {
        self.acknowledged.len()
    }

    /// The time of the newest of these scrapes.
    pub fn newest_ms(&self) -> Option<i64> {
        self.acknowledged.last().map(|scrape| scrape.time_ms)
    }

    /// The successful, acknowledged scrapes that are later than a time.
    pub fn scrapes_after(&self, time_ms: i64) -> Vec<Scrape> {
        self.acknowledged.range(Scrape { time_ms: time_ms + 1, target: 0 }..).copied().collect()
    }

    /// The targets of [`Self::scrapes_after`].
    pub fn targets_after(&self, time_ms: i64) -> BTreeSet<usize> {
        self.scrapes_after(time_ms).iter().map(|scrape| scrape.target).collect()
    }

    /// The tick of a scrape, or its time if the tick is unknown.
    pub(crate) fn tick_of(&self, Scrape { time_ms, target }: Scrape, interval_ms: i64) -> i64 {
        match self.ticks.range((target, i64::MIN)..=(target, time_ms)).next_back() {
            Some((&(_, logged_ms), &tick_ms)) if logged_ms == time_ms => tick_ms,
            // A sample can be read before it is in a journal. An earlier scrape tells the phase of its target.
            Some((_, tick_ms)) => time_ms - (time_ms - tick_ms).rem_euclid(interval_ms),
            None => time_ms,
        }
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use super::*;

    fn line(tick: i64, time: i64, samples: usize, outcome: &str) -> String {
        let line = serde_json::json!({
            "labels": {"fleet": "7"}, "tick_ms": tick, "timestamp_ms": time, "samples": samples, "outcome": outcome
        });
        format!("{line}\n")
    }

    #[test]
    fn a_journal_is_followed_byte_by_byte() {
        let lines = [
            line(1000, 1000, 10, "stored"),
            line(2000, 2000, 5, "stored"),
            line(3000, 3000, 10, "duplicate"),
            line(4000, 4300, 10, "stored"),
        ];
        let mut file = tempfile::NamedTempFile::new().unwrap();
        let mut journals = Journals::new(5);
        for byte in lines.concat().bytes() {
            file.write_all(&[byte]).unwrap();
            journals.follow(file.path());
        }
        let at = |time_ms| Scrape { time_ms, target: 7 };
        assert_eq!(journals.scrapes_after(i64::MIN), [at(1000), at(4300)]);
        assert_eq!(journals.scrapes_after(1000), [at(4300)]);
        assert_eq!([500, 4300, 5200].map(|time| journals.tick_of(at(time), 1000)), [500, 4000, 5000]);
    }
}
