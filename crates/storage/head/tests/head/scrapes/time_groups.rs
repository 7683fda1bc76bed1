//! Time groups give the same answers, samples and blocks as standalone series, which lower feature levels use.

use std::collections::BTreeMap;

use head::{Head, HeadLimits, MemoryUse};
use model::{Labels, TenantId, TimeRange, Timestamp};
use proptest::prelude::*;
use proto::entry::{Rewind, Shipped};
use record::{LayoutDefinition, OLD_SCRAPED_SAMPLES, ScrapeRow, TIME_GROUPS};

use crate::scrapes::support::{Stored, add, reloaded, row_of};

const INTERVAL: i64 = 10;

/// A series, its value, and the age of its own timestamp.
type Line = (u32, f64, Option<i64>);

struct Shard {
    head: Head,
    feature_level: u32,
    tracks_staleness: bool,
    out_of_order_ms: i64,
    shipped: Stored,
}

impl Shard {
    fn pair(limits: HeadLimits, tracks_staleness: bool) -> [Self; 2] {
        [TIME_GROUPS - 1, TIME_GROUPS].map(|feature_level| Self {
            head: Head::new(limits),
            feature_level,
            tracks_staleness,
            out_of_order_ms: 0,
            shipped: Stored::new(),
        })
    }

    /// Returns the numbers of stored, conflicting and otherwise rejected samples.
    fn scrape(&mut self, time_ms: i64, lines: &[Line]) -> [u32; 3] {
        let series =
            lines.iter().map(|line| Labels::from_pairs([("__name__", "m"), ("n", &line.0.to_string())])).collect();
        let mut row = Vec::new();
        chunk::row::encode(&Vec::from_iter(lines.iter().map(|line| line.1)), None, None, &mut row);
        let row = ScrapeRow {
            timed: (0..).zip(lines).filter_map(|(slot, line)| Some((slot, -line.2?))).collect(),
            track_timestamps_staleness: self.tracks_staleness,
            out_of_order_ms: self.out_of_order_ms,
            feature_level: self.feature_level,
            ..row_of(time_ms, LayoutDefinition { series, ..LayoutDefinition::default() }, &row)
        };
        let answer = self.head.append_scrape(&TenantId::default(), &row);
        [answer.stored, answer.duplicate_timestamp, answer.out_of_order + answer.too_old]
    }

    fn ship(&mut self, end_ms: i64, drop_before_ms: i64) {
        let cut = self.head.last_cut() + 1;
        assert!(self.head.cut(cut, end_ms) && !self.head.view().has_open_before(end_ms));
        for contents in self.head.view().cut_contents(cut).unwrap() {
            contents.series().unwrap().for_each(|series| add(series, TimeRange::ALL, &mut self.shipped));
        }
        let flags = Shipped {
            keep_uncut: true,
            drop_around_unshipped: true,
            keep_after_cut: true,
            keep_alive_timed: true,
            keep_exposed_timed: self.feature_level >= OLD_SCRAPED_SAMPLES,
            ..Shipped::default()
        };
        assert!(self.head.shipped(&Shipped { cut, catalog_version: cut, drop_before_ms, ..flags }));
    }

    /// The samples in a range. Checks that the shortcut for the newest ones and the list of series agree with them.
    fn read(&self, range: TimeRange) -> Stored {
        let view = self.head.view();
        let select = || view.select(&TenantId::default(), &[], range);
        let [all, newest] = [select(), select().newest_only()].map(|selection| {
            let mut stored = Stored::new();
            selection.for_each(|series| add(series.unwrap(), range, &mut stored));
            stored
        });
        let last = |stored: &Stored| {
            BTreeMap::from_iter(stored.iter().map(|((labels, time), bits)| (labels.clone(), (*time, *bits))))
        };
        assert_eq!(last(&newest), last(&all));
        let listed = view.select_labels(&TenantId::default(), &[], range, &|| true).unwrap();
        assert!(last(&all).keys().all(|labels| listed.contains(labels)));
        all
    }
}

/// The lines of containers with this many series each, of which one in five changes.
fn containers(time_ms: i64, series: u32, ages: impl IntoIterator<Item = (u32, i64)>) -> Vec<Line> {
    let line =
        |number: u32, age| (number, if number.is_multiple_of(5) { time_ms as f64 } else { number.into() }, Some(age));
    ages.into_iter()
        .flat_map(|(container, age)| (0..series).map(move |at| line(container * series + at, age)))
        .collect()
}

#[test]
fn groups_take_less_than_half_of_the_memory_for_samples() {
    let [alone, grouped] = Shard::pair(HeadLimits::default(), true).map(|mut shard| {
        for time_ms in (1..=200).map(|tick| tick * 30_000) {
            let ages = (0..4).map(|container| (container, (time_ms + i64::from(container)).pow(2) % 9973));
            shard.scrape(time_ms, &containers(time_ms, 60, ages));
        }
        let mut used = MemoryUse::default();
        shard.head.view().add_memory(&mut used);
        let of_samples = used.by_structure().into_iter().skip_while(|(name, _)| *name != "open_samples");
        (of_samples.map(|(_, bytes)| bytes).sum::<usize>(), shard.read(TimeRange::ALL))
    });
    assert!(alone.1 == grouped.1 && 2 * grouped.0 < alone.0, "{} and {} bytes", alone.0, grouped.0);
}

#[test]
fn series_whose_samples_were_dropped_get_their_markers_unless_their_target_stays_silent() {
    for mut shard in Shard::pair(HeadLimits { window_ms: 100, ..HeadLimits::default() }, true) {
        shard.scrape(90, &containers(90, 10, [(0, 1), (1, 2)]));
        shard.ship(100, 100);
        shard.scrape(110, &containers(110, 10, [(0, 1)]));
        let markers = shard.read(TimeRange::ALL).into_values().filter(|bits| model::is_stale(f64::from_bits(*bits)));
        assert_eq!(markers.count(), 10);
        shard.ship(200, 200);
        assert_eq!(shard.head.view().series_count(), 10);
        shard.ship(300, 300);
        assert_eq!(shard.head.view().series_count(), 0);
    }
}

#[test]
fn late_samples_are_stored_within_the_window_of_their_scrape() {
    for (out_of_order_ms, expected) in [(0, 2), (150_000, 3), (3_600_000, 4)] {
        for shard in Shard::pair(HeadLimits::default(), false) {
            let mut shard = Shard { out_of_order_ms, ..shard };
            for (time_ms, age_ms) in (1_000_000..).step_by(1000).zip([60_000, 180_000, 120_000, 30_000]) {
                shard.scrape(time_ms, &Vec::from_iter((0..10).map(|series| (series, 1.0, Some(age_ms)))));
            }
            let count = shard.read(TimeRange::ALL).len();
            assert_eq!(count, 10 * expected, "within {out_of_order_ms} ms");
        }
    }
}

const HOUR: i64 = 3_600_000;

fn shard_of_level(feature_level: u32) -> Shard {
    let [shard, _] = Shard::pair(HeadLimits::default(), false);
    Shard { feature_level, ..shard }
}

#[test]
fn a_scraped_sample_may_be_a_week_old_like_a_pushed_one() {
    let lines = [(0, 1.0, None), (1, 1.0, Some(3 * HOUR)), (2, 1.0, Some(168 * HOUR)), (3, 1.0, Some(169 * HOUR))];
    for (feature_level, expected) in [(OLD_SCRAPED_SAMPLES - 1, [1, 0, 3]), (OLD_SCRAPED_SAMPLES, [3, 0, 1])] {
        let mut shard = shard_of_level(feature_level);
        shard.scrape(1000 * HOUR - 1000, &lines[..1]);
        assert_eq!(shard.scrape(1000 * HOUR, &lines), expected, "at level {feature_level}");
    }
}

#[test]
fn the_window_of_a_scrape_reaches_beyond_the_local_retention() {
    let mut shard = Shard { out_of_order_ms: 24 * HOUR, ..shard_of_level(OLD_SCRAPED_SAMPLES) };
    shard.scrape(1000 * HOUR, &[(0, 1.0, Some(1))]);
    shard.ship(998 * HOUR, 998 * HOUR);
    assert_eq!(shard.scrape(1000 * HOUR + 1000, &[(0, 1.0, Some(20 * HOUR))]), [1, 0, 0]);
    assert_eq!(shard.scrape(1000 * HOUR + 2000, &[(0, 1.0, Some(25 * HOUR))]), [0, 0, 1]);
}

#[test]
fn an_old_sample_that_a_page_repeats_is_stored_once_and_forgotten_with_its_line() {
    // Three series are stored alone, and ten in a time group.
    for count in [3, 10] {
        let mut shard = shard_of_level(OLD_SCRAPED_SAMPLES);
        let up = (99, 1.0, None);
        for hour in (1000..1010).step_by(2) {
            let repeated = (0..count).map(|series| (series, 5.0, Some((hour - 976) * HOUR)));
            let expected = if hour == 1000 { count + 1 } else { 1 };
            assert_eq!(shard.scrape(hour * HOUR, &Vec::from_iter(repeated.chain([up]))), [expected, 0, 0]);
            shard.ship(hour * HOUR, hour * HOUR);
            shard.head = reloaded(&shard.head);
            assert!(shard.read(TimeRange::ALL).keys().all(|(_, time)| *time == hour * HOUR), "old samples are dropped");
        }
        assert_eq!(shard.shipped.keys().filter(|(_, time)| *time == 976 * HOUR).count(), count as usize);
        for hour in [1010, 1012, 1014] {
            shard.scrape(hour * HOUR, &[up]);
            shard.ship(hour * HOUR, hour * HOUR);
        }
        assert_eq!(shard.head.view().series_count(), 1);
    }
}

#[test]
fn a_group_in_the_future_takes_present_samples_after_a_rewind() {
    let [_, mut shard] = Shard::pair(HeadLimits::default(), true);
    shard.scrape(1 << 40, &containers(0, 10, [(0, 1)]));
    shard.head.rewind(&Rewind { now_ms: 1000, ..Rewind::default() });
    assert_eq!(shard.scrape(1000, &containers(0, 10, [(0, 1)])), [10, 0, 0]);
    shard.ship(1 << 41, 1 << 41);
    assert_eq!(shard.shipped.len(), 20);
}

#[test]
fn a_group_frees_the_columns_of_ended_series_and_keeps_the_samples_of_the_others() {
    let [alone, grouped] =
        Shard::pair(HeadLimits { window_ms: 100, ..HeadLimits::default() }, true).map(|mut shard| {
            for (time_ms, series) in [(10, 3000), (20, 3), (110, 3), (120, 3), (130, 2)] {
                shard.scrape(time_ms, &containers(time_ms, series, [(0, 1)]));
            }
            let active = shard.head.view().active_series(&TenantId::default(), 100, None).unwrap();
            assert_eq!(active.count(), 3);
            shard.ship(100, 100);
            shard.head = reloaded(&shard.head);
            shard.scrape(140, &containers(140, 3, [(0, 1)]));
            let mut used = MemoryUse::default();
            shard.head.view().add_memory(&mut used);
            assert!(BTreeMap::from(used.by_structure())["open_samples"] < 3000, "{used:?}");
            shard.read(TimeRange::ALL)
        });
    assert_eq!(alone, grouped);
}

#[derive(Clone, Debug)]
struct Step {
    /// The age of each container's samples, unless it is missing.
    ages: [Option<i64>; 3],
    /// A line that has no timestamp (-1), is missing (-2) or has this age.
    exception: Option<(prop::sample::Index, i64)>,
    reloads: bool,
}

fn step() -> impl Strategy<Value = Step> {
    // Ages that differ by an interval repeat a timestamp. None is that of a row.
    let age = || prop_oneof![8 => 1..4i64, 2 => 11..13i64, 1 => 21..23i64];
    let exception = (any::<prop::sample::Index>(), prop_oneof![-2..0i64, age()]);
    (
        prop::array::uniform3(prop::option::weighted(0.9, age())),
        prop::option::weighted(0.2, exception),
        prop::bool::weighted(0.05),
    )
        .prop_map(|(ages, exception, reloads)| Step { ages, exception, reloads })
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(60))]

    #[test]
    fn groups_change_no_answer_and_no_sample(
        steps in prop::collection::vec(step(), 1..120),
        window_ms in prop_oneof![Just(100), Just(500)],
        out_of_order_ms in prop_oneof![2 => Just(0), 1 => Just(40)],
        pod_life in 4..60i64,
        tracks_staleness: bool,
    ) {
        let mut shards = Shard::pair(HeadLimits { window_ms, out_of_order_ms, ..HeadLimits::default() }, tracks_staleness);
        for (tick, step) in (10..).zip(steps) {
            let now = tick * INTERVAL;
            let ages = [0, 1, 2 + (tick / pod_life) as u32].into_iter().zip(step.ages);
            let mut lines = containers(now, 10, ages.filter_map(|(container, age)| Some((container, age?))));
            match step.exception.filter(|_| !lines.is_empty()).map(|(at, age)| (at.index(lines.len()), age)) {
                Some((at, -2)) => drop(lines.remove(at)),
                // With tracking, its marker would have the time of its sample, and either may win.
                Some((at, age)) if age >= 0 || !tracks_staleness => lines[at].2 = Some(age).filter(|age| *age >= 0),
                _ => {}
            }
            let [alone, grouped] = shards.each_mut().map(|shard| {
                let answer = shard.scrape(now, &lines);
                if now % window_ms == 50 {
                    shard.ship(now - 50, now - 50 - window_ms);
                }
                if step.reloads {
                    shard.head = reloaded(&shard.head);
                }
                (answer, shard.read(TimeRange::new(Timestamp(now - 45), Timestamp(now + 1 - tick % 20))))
            });
            prop_assert_eq!(alone, grouped, "at {}", now);
        }
        for shard in &mut shards {
            shard.ship(10_000, 10_000);
            prop_assert_eq!(shard.head.series_count(), 0);
        }
        prop_assert_eq!(&shards[0].shipped, &shards[1].shipped);
    }
}
