//! The data sets, and their samples: targets that are replaced one after another.

use std::sync::Arc;

use clap::ValueEnum;
use model::Labels;

use crate::harness::Scrapes;

pub(super) const MINUTE_MS: i64 = 60_000;
pub(super) const HOUR_MS: i64 = 60 * MINUTE_MS;
pub(super) const DAY_MS: i64 = 24 * HOUR_MS;
/// So 3 % of the targets are replaced every hour.
const LIFETIME_MS: i64 = 100 * HOUR_MS / 3;
/// The most that a pushed sample is late.
const JITTER_MS: i64 = 20;
const HANDLERS: [&str; 2] = ["/api/v1/orders", "/api/v1/users"];
const BOUNDS: [&str; 13] =
    ["0.001", "0.005", "0.01", "0.025", "0.05", "0.1", "0.25", "0.5", "1", "2.5", "5", "10", "+Inf"];

/// A data set.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum DataSet {
    /// 30 days of 100 targets, every 30 s. Each has a histogram with 26 buckets and 24 series of the fleet.
    Month,
    /// 13 months of 10 targets, every minute. Each has 50 series of the fleet.
    Year,
    /// Three days of 10 targets, every 30 s and up to 20 ms late. Each has the histogram and 474 series of the fleet.
    Pushed,
    /// 64 days of two targets, every 15 s. Each has the histogram and 50 series of the fleet.
    Dense,
}

/// The sizes of a data set.
#[derive(Clone, Copy)]
pub(super) struct Shape {
    pub(super) name: &'static str,
    pub(super) days: i64,
    pub(super) interval_ms: i64,
    targets: i64,
    has_histogram: bool,
    fleet_series: usize,
}

impl DataSet {
    pub(super) fn shape(self) -> Shape {
        let shape = |name, days, interval_ms, targets, has_histogram, fleet_series| Shape {
            name,
            days,
            interval_ms,
            targets,
            has_histogram,
            fleet_series,
        };
        match self {
            Self::Month => shape("month", 30, MINUTE_MS / 2, 100, true, 24),
            Self::Year => shape("year", 396, MINUTE_MS, 10, false, 50),
            Self::Pushed => shape("pushed", 3, MINUTE_MS / 2, 10, true, 474),
            Self::Dense => shape("dense", 64, MINUTE_MS / 4, 2, true, 50),
        }
    }
}

/// Generates the scrapes of a data set in the order of time. They depend only on the set and its start.
pub(super) struct Timeline {
    set: DataSet,
    start_ms: i64,
    /// The next scrapes are at or after this time.
    pub(super) time_ms: i64,
    /// The present target of each place. The first one is never replaced.
    targets: Vec<Target>,
}

impl Timeline {
    /// The scrapes from `time_ms` on, of a set that begins at `start_ms`.
    pub(super) fn new(set: DataSet, start_ms: i64, time_ms: i64) -> Self {
        let target = |place| {
            let mut target = Target::at(set, start_ms, place, time_ms);
            while target.next_ms < time_ms {
                target.next_row();
            }
            target
        };
        Self { set, start_ms, time_ms, targets: (0..set.shape().targets).map(target).collect() }
    }

    /// The next scrapes, up to just before a time.
    pub(super) fn until(&mut self, end_ms: i64) -> Vec<Scrapes> {
        let mut all = Vec::new();
        for (place, target) in (0..).zip(&mut self.targets) {
            all.push(target.scrapes(end_ms));
            while target.end_ms < end_ms {
                *target = Target::at(self.set, self.start_ms, place, target.end_ms);
                all.push(target.scrapes(end_ms));
            }
        }
        self.time_ms = end_ms;
        all.retain(|scrapes| !scrapes.rows.is_empty());
        all
    }
}

struct Target {
    common: Labels,
    labels: Arc<[Labels]>,
    series: Vec<fleet::Series>,
    /// The cumulative buckets of each handler.
    histograms: Vec<[f64; BOUNDS.len()]>,
    rng: fastrand::Rng,
    interval_ms: i64,
    jitter_ms: i64,
    next_ms: i64,
    /// When it is replaced.
    end_ms: i64,
}

impl Target {
    /// The target that has a place at a time, before its first scrape.
    fn at(set: DataSet, start_ms: i64, place: i64, time_ms: i64) -> Self {
        let Shape { interval_ms, targets, has_histogram, fleet_series, .. } = set.shape();
        let origin_ms = start_ms - LIFETIME_MS * place / targets;
        let generation = if place == 0 { 0 } else { (time_ms - origin_ms) / LIFETIME_MS };
        let birth_ms = origin_ms + generation * LIFETIME_MS;
        let mut rng = fastrand::Rng::with_seed((generation * targets + place).cast_unsigned());
        let series: Vec<_> = (0..fleet_series).map(|at| fleet::Series::new(at, &mut rng)).collect();
        let handlers = if has_histogram { &HANDLERS[..] } else { &[] };
        let bucket = |handler, bound| {
            Labels::from_pairs([
                ("__name__", "http_request_duration_seconds_bucket"),
                ("handler", handler),
                ("le", bound),
            ])
        };
        let own = series.iter().map(|series| {
            let labels = series.labels.iter().map(|(name, value)| (*name, value.as_str()));
            Labels::from_pairs(labels.chain([("__name__", series.name.as_str())]))
        });
        Self {
            common: Labels::from_pairs([("instance", &*format!("node-{place}-{generation}")), ("job", "node")]),
            labels: own.chain(handlers.iter().flat_map(|handler| BOUNDS.map(|bound| bucket(handler, bound)))).collect(),
            series,
            histograms: vec![[0.0; BOUNDS.len()]; handlers.len()],
            interval_ms,
            jitter_ms: if set == DataSet::Pushed { JITTER_MS } else { 0 },
            next_ms: birth_ms.max(start_ms) + rng.i64(0..interval_ms - JITTER_MS),
            end_ms: if place == 0 { i64::MAX } else { birth_ms + LIFETIME_MS },
            rng,
        }
    }

    fn scrapes(&mut self, end_ms: i64) -> Scrapes {
        let mut rows = Vec::new();
        while self.next_ms < end_ms.min(self.end_ms) {
            rows.push(self.next_row());
        }
        Scrapes { common: self.common.clone(), series: self.labels.clone(), interval_ms: self.interval_ms, rows }
    }

    fn next_row(&mut self) -> (i64, Vec<f64>) {
        let mut values = Vec::with_capacity(self.labels.len());
        values.extend(self.series.iter_mut().map(|series| series.next_value(&mut self.rng)));
        for buckets in &mut self.histograms {
            let mut below = 0;
            // Most requests fall into the fifth bucket, and half as many into each next one.
            for (at, bucket) in buckets.iter_mut().enumerate() {
                below += self.rng.u32(0..=(64 >> at.abs_diff(4)));
                *bucket += f64::from(below);
            }
            values.extend(*buckets);
        }
        let time_ms = self.next_ms + self.rng.i64(0..=self.jitter_ms);
        self.next_ms += self.interval_ms;
        (time_ms, values)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_timeline_that_is_resumed_has_the_same_scrapes() {
        let rows = |scrapes: Vec<Scrapes>| scrapes.into_iter().map(|it| (it.common, it.rows)).collect::<Vec<_>>();
        let mut whole = Timeline::new(DataSet::Year, DAY_MS, DAY_MS);
        // Ten targets, of which nine are replaced after 33 hours.
        assert_eq!(whole.until(3 * DAY_MS).len(), 10 + 13);
        let later = rows(whole.until(4 * DAY_MS));
        assert_eq!(later.iter().map(|(_, rows)| rows.len()).sum::<usize>(), 10 * 24 * 60);
        assert_eq!(rows(Timeline::new(DataSet::Year, DAY_MS, 3 * DAY_MS).until(4 * DAY_MS)), later);
    }
}
