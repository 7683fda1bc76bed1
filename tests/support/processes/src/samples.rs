//! Checks of the samples that a query returns, for targets whose label `fleet` has their number.
//!
//! They are in a library because test binaries are not optimized, and a long run checks 400,000 samples after each fault.

use std::collections::{BTreeMap, BTreeSet};

use serde::Deserialize;

use crate::journals::{Journals, Scrape};

/// What the targets have served. All series of a page have one value, which no other page has.
pub trait ServedPages {
    /// The names of the series of each page.
    fn names(&self) -> BTreeSet<String>;

    /// Whether a target has ever returned a value.
    fn has_given(&self, target: usize, value: u64) -> bool;
}

/// (metric name, target) → (time in ms, value), ordered by time.
#[derive(Debug)]
pub struct FleetSamples<'a>(BTreeMap<(&'a str, usize), Vec<(i64, u64)>>);

#[derive(Deserialize)]
struct Response<'a> {
    #[serde(borrow)]
    data: Matrix<'a>,
}

#[derive(Deserialize)]
struct Matrix<'a> {
    #[serde(borrow)]
    result: Vec<Series<'a>>,
}

#[derive(Deserialize)]
struct Series<'a> {
    #[serde(borrow)]
    metric: Metric<'a>,
    values: Vec<(f64, &'a str)>,
}

#[derive(Deserialize)]
struct Metric<'a> {
    #[serde(rename = "__name__")]
    name: &'a str,
    fleet: &'a str,
}

impl<'a> FleetSamples<'a> {
    /// Parses the response to a query, and checks that no series has two samples at one time.
    pub fn parse(body: &'a str) -> Self {
        let response: Response<'_> = serde_json::from_str(body).expect("the response is a matrix of the fleet");
        let mut all: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for Series { metric, values } in response.data.result {
            let target: usize = metric.fleet.parse().expect("targets have numbers");
            let samples = all.entry((metric.name, target)).or_default();
            for (seconds, value) in values {
                samples.push(((seconds * 1000.0).round() as i64, value.parse().expect("pages have integers")));
            }
            samples.sort_unstable();
            if let Some(pair) = samples.windows(2).find(|pair| pair[0].0 == pair[1].0) {
                panic!("{} of target {target} has two samples at {}", metric.name, pair[0].0);
            }
        }
        Self(all)
    }

    /// Checks that each scrape is complete, with a value that its target returned, and that no page is stored twice.
    pub fn check(&self, acknowledged: &[Scrape], pages: &dyn ServedPages) {
        let names = pages.names();
        for &scrape in acknowledged {
            let mut values: Vec<u64> = names.iter().map(|name| self.expect_value(name, scrape)).collect();
            values.dedup();
            let [value] = values[..] else { panic!("{scrape:?} has samples of several pages: {values:?}") };
            assert!(pages.has_given(scrape.target, value), "target {} never returned {value}", scrape.target);
        }
        for ((name, target), samples) in &self.0 {
            let mut by_value = samples.clone();
            by_value.sort_by_key(|(_, value)| *value);
            if let Some(pair) = by_value.windows(2).find(|pair| pair[0].1 == pair[1].1) {
                panic!("{name} of target {target} has a page twice: {pair:?}");
            }
        }
    }

    /// Checks that no series has two samples for one tick of its target.
    ///
    /// Counting the samples in a time range cannot check that. On a busy machine, the scrape for the tick at 0.9 s can start at
    /// 1.1 s, and the range from 1 s to 2 s then has that scrape and the one for the tick at 1.9 s.
    pub fn check_one_per_tick(&self, journals: &Journals, interval_ms: i64) {
        for (&(name, target), samples) in &self.0 {
            let mut first_free_tick = i64::MIN;
            for &(time_ms, _) in samples {
                let latest_tick = journals.tick_of(Scrape { time_ms, target }, interval_ms);
                assert!(
                    latest_tick >= first_free_tick,
                    "{name} of target {target} has a second sample for one tick at {time_ms}: {samples:?}"
                );
                // A punctual scrape has the time of its tick. A scrape that is late by more than an interval is for an earlier
                // tick, and the scraper then continues with the latest tick.
                let earliest_tick = if time_ms == latest_tick { latest_tick } else { first_free_tick };
                first_free_tick = latest_tick.max(earliest_tick + interval_ms);
            }
        }
    }

    fn expect_value(&self, name: &str, Scrape { time_ms, target }: Scrape) -> u64 {
        let samples = self.0.get(&(name, target)).map_or(&[][..], Vec::as_slice);
        match samples.binary_search_by_key(&time_ms, |(time, _)| *time) {
            Ok(at) => samples[at].1,
            Err(_) => panic!("{name} of target {target} at {time_ms} was acknowledged but is lost"),
        }
    }

    /// The longest gap between the ticks of a metric's samples since a time, by target and in ms.
    ///
    /// Ticks are compared because a scrape starts late on a busy machine, and its samples have that later time.
    pub fn gaps(&self, metric: &str, journals: &Journals, interval_ms: i64, since_ms: i64) -> BTreeMap<usize, i64> {
        let mut gaps = BTreeMap::new();
        for (&(_, target), samples) in self.0.iter().filter(|((name, _), _)| *name == metric) {
            let ticks = samples.iter().map(|&(time_ms, _)| journals.tick_of(Scrape { time_ms, target }, interval_ms));
            let mut ticks: Vec<i64> = ticks.filter(|tick| *tick >= since_ms).collect();
            ticks.sort_unstable();
            ticks.dedup();
            gaps.insert(target, ticks.windows(2).map(|pair| pair[1] - pair[0]).max().unwrap_or(i64::MAX));
        }
        gaps
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    struct TenPages;

    impl ServedPages for TenPages {
        fn names(&self) -> BTreeSet<String> {
            ["a".to_owned(), "b".to_owned()].into()
        }

        fn has_given(&self, _: usize, value: u64) -> bool {
            value < 10
        }
    }

    fn body<Seconds: serde::Serialize>(a: &[(Seconds, &str)], b: &[(Seconds, &str)]) -> String {
        let series = |name, values| json!({"metric": {"__name__": name, "fleet": "0"}, "values": values});
        json!({"data": {"result": [series("a", a), series("b", b)]}}).to_string()
    }

    fn failure(a: &[(i64, &str)], b: &[(i64, &str)]) -> String {
        let check = || FleetSamples::parse(&body(a, b)).check(&[Scrape { time_ms: 1000, target: 0 }], &TenPages);
        std::panic::catch_unwind(check).err().map_or_else(String::new, |message| *message.downcast().unwrap())
    }

    #[test]
    fn each_kind_of_damage_fails_the_check() {
        let good = [(1, "4"), (2, "5")];
        assert_eq!(failure(&good, &good), "");
        assert!(failure(&good, &[(2, "5")]).contains("is lost"));
        assert!(failure(&good, &[(1, "3")]).contains("several pages"));
        assert!(failure(&good, &[(1, "4"), (1, "5")]).contains("two samples"));
        assert!(failure(&good, &[(1, "4"), (2, "5"), (3, "4")]).contains("a page twice"));
        assert!(failure(&[(1, "11")], &[(1, "11")]).contains("never returned"));
    }

    #[test]
    fn late_scrapes_pass_but_a_second_sample_for_a_tick_fails() {
        let journal = tempfile::NamedTempFile::new().unwrap();
        let line =
            json!({"labels": {"fleet": "0"}, "tick_ms": 0, "timestamp_ms": 0, "samples": 3, "outcome": "stored"});
        std::fs::write(&journal, format!("{line}\n")).unwrap();
        let mut journals = Journals::new(2);
        journals.follow(journal.path());
        let passes = |times: &[f64]| {
            let body = body(&times.iter().map(|seconds| (*seconds, "1")).collect::<Vec<_>>(), &[]);
            std::panic::catch_unwind(|| FleetSamples::parse(&body).check_one_per_tick(&journals, 1000)).is_ok()
        };
        assert!(passes(&[1.0, 2.9, 3.0, 4.0]), "the second scrape is late");
        assert!(passes(&[1.0, 3.2, 3.3, 4.0]), "the second scrape is late by more than an interval");
        assert!(!passes(&[1.0, 2.0, 2.1, 3.0]));
        assert!(!passes(&[1.0, 2.1, 2.2, 3.0]));
        assert!(!passes(&[1.0, 9.0, 9.1, 10.0]), "a gap excuses no second sample");
        assert!(!passes(&[1.1, 1.2, 2.1, 2.2]), "two scrapers store each tick");
    }

    #[test]
    fn the_longest_gap_since_a_time_is_found() {
        let body = body(&[(1, "1"), (5, "2"), (7, "3"), (8, "4")], &[]);
        let gap = |since_ms| FleetSamples::parse(&body).gaps("a", &Journals::default(), 1000, since_ms)[&0];
        assert_eq!([0, 5000, 8000, 9000].map(gap), [4000, 2000, i64::MAX, i64::MAX]);
    }
}
