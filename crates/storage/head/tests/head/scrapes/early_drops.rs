//! Early cuts and drops free the series that have ended, and change nothing else.

use std::collections::{BTreeMap, BTreeSet};

use head::{Endings, Head, HeadLimits, SlotPiece};
use model::{Labels, Matcher, STALE_NAN, TenantId, TimeRange, Timestamp, Value};
use proptest::prelude::*;
use proto::entry::{Cut, EarlyDrop, EndedSeries, Shipped};
use record::{
    DeltaRange, EARLY_CUTS, LayoutDefinition, PushOptions, PushedBatch, RecordLimits, RecordResult, ScrapeRow,
};
use ring::Item;

use crate::scrapes::support::{Stored, add, reloaded, row_of};

const MINUTE: i64 = 60_000;
const IDLE_MS: i64 = 20 * MINUTE;
const WINDOW_MS: i64 = 120 * MINUTE;

/// A series of a page, and the age of its own timestamp.
type Line = (u32, Option<i64>);

struct Shard {
    head: Head,
    shipped: Stored,
    tracks_staleness: bool,
    deleted: Vec<Matcher>,
    has_moved: bool,
}

fn labels(name: &str, number: u32) -> Labels {
    Labels::from_pairs([("__name__", name), ("n", &number.to_string())])
}

fn limits(wall_ms: i64) -> RecordLimits {
    RecordLimits { wall_ms, has_single_refusals: true, ..RecordLimits::default() }
}

impl Shard {
    fn new(tracks_staleness: bool) -> Self {
        let head = Head::new(HeadLimits::default());
        Self { head, shipped: Stored::new(), tracks_staleness, deleted: Vec::new(), has_moved: false }
    }

    fn scrape(&mut self, time_ms: i64, lines: &[Line]) -> RecordResult {
        let series = lines.iter().map(|(number, _)| labels("scraped", *number)).collect();
        let mut row = Vec::new();
        chunk::row::encode(&vec![time_ms as f64; lines.len()], None, None, &mut row);
        let row = ScrapeRow {
            timed: (0..).zip(lines).filter_map(|(slot, (_, age))| Some((slot, -(*age)?))).collect(),
            track_timestamps_staleness: self.tracks_staleness,
            feature_level: EARLY_CUTS,
            limits: limits(time_ms),
            ..row_of(time_ms, LayoutDefinition { series, ..LayoutDefinition::default() }, &row)
        };
        self.head.append_scrape(&TenantId::default(), &row)
    }

    /// Pushes a sample at `wall_ms`. The series `delta` is a sum of deltas.
    fn push(&mut self, name: &str, time_ms: i64, value: f64, wall_ms: i64) -> RecordResult {
        let mut batch = PushedBatch::default();
        batch.begin(labels(name, 0).borrowed());
        batch.add_sample(time_ms, Value::Float(value), 0);
        if name == "delta" {
            batch.set_delta(DeltaRange { stream: 1, start_ns: time_ms * 1_000_000 - 1, end_ns: time_ms * 1_000_000 });
        }
        let options =
            PushOptions { feature_level: EARLY_CUTS, wall_ms, limits: limits(wall_ms), ..PushOptions::default() };
        self.head.append_pushed(&TenantId::default(), batch.iter(), &options)
    }

    fn cut(&mut self, end_ms: i64, is_early: bool) {
        let cut = self.head.last_cut() + 1;
        assert!(self.head.apply_cut(&Cut { cut, end_ms, shares_granules: true, is_early }));
        for contents in self.head.view().cut_contents(cut).unwrap() {
            contents.series().unwrap().for_each(|series| add(series, TimeRange::ALL, &mut self.shipped));
        }
        self.apply_shipped(None);
    }

    fn apply_shipped(&mut self, early: Option<EarlyDrop>) {
        let cut = self.head.last_cut();
        assert!(self.head.shipped(&Shipped {
            cut,
            catalog_version: cut,
            drop_before_ms: 0,
            keep_uncut: true,
            drop_around_unshipped: true,
            keep_after_cut: true,
            keep_alive_timed: true,
            keep_exposed_timed: true,
            early,
        }));
    }

    fn early_drop(&self, before_ms: i64) -> EarlyDrop {
        let is_own = |_: Item<'_>| !self.has_moved;
        let endings = Endings {
            now: Timestamp(before_ms),
            idle_before: Timestamp(before_ms - IDLE_MS),
            deletions: self.deleted.chunks(1).map(|matchers| (matchers, TimeRange::ALL)).collect(),
            is_own: Some(&is_own),
        };
        let series = self.head.view().ended_series(&TenantId::default(), &endings);
        EarlyDrop {
            before_ms,
            ended: vec![EndedSeries { tenant: TenantId::default().to_string(), series }],
            last_move: 0,
        }
    }

    fn relieve(&mut self, end_ms: i64) {
        self.cut(end_ms, true);
        self.apply_shipped(Some(self.early_drop(end_ms)));
    }

    /// Scrapes part 0 of a page with these series that is split in two.
    fn scrape_first_part(&mut self, time_ms: i64, lines: &[Line], awaits_other_parts: bool) {
        let all = lines.iter().map(|(number, _)| labels("scraped", *number));
        let series: Vec<Labels> = all.filter(|labels| ring::part_of(labels, 2) == 0).collect();
        let mut row = Vec::new();
        chunk::row::encode(&vec![1.0; series.len()], None, None, &mut row);
        let row = ScrapeRow {
            parts: 2,
            awaits_other_parts,
            feature_level: EARLY_CUTS,
            limits: limits(time_ms),
            ..row_of(time_ms, LayoutDefinition { series, ..LayoutDefinition::default() }, &row)
        };
        self.head.append_scrape(&TenantId::default(), &row);
    }

    /// Moves part 0 of the page into a new head, and continues with that head after a restart.
    fn move_first_part(&mut self) {
        let slot = ring::slot_of_target(model::TargetId(1), 0);
        let export = self.head.view().export_slot(slot, &BTreeMap::new(), &ring::Sites::default());
        let [exported] = &export.pieces[..] else { panic!("a small target fits into one piece") };
        let mut next = Head::new(HeadLimits::default());
        let piece = SlotPiece { sites_version: None, by: 1, slot, export: export.id, piece: 0, pieces: 1, exported };
        assert!(next.adopt(&piece).unwrap());
        self.head = reloaded(&next);
    }

    /// The series that part 1 of the page continues.
    fn continued(&self) -> BTreeSet<model::SeriesHash> {
        self.head.view().continued_series(&TenantId::default(), model::TargetId(1), 0, 1, 2).into_iter().collect()
    }

    /// The samples in blocks and in the head.
    fn all(&self) -> Stored {
        let mut all = self.shipped.clone();
        self.head
            .view()
            .select(&TenantId::default(), &[], TimeRange::ALL)
            .for_each(|it| add(it.unwrap(), TimeRange::ALL, &mut all));
        all
    }
}

fn page(count: u32, age: Option<i64>) -> Vec<Line> {
    (0..count).map(|number| (number, age)).collect()
}

#[test]
fn series_that_have_left_a_page_are_freed_although_their_target_goes_on() {
    for (age, tracks_staleness) in [(None, false), (Some(5), false), (Some(5), true)] {
        let mut shard = Shard::new(tracks_staleness);
        shard.scrape(MINUTE, &page(500, age));
        shard.scrape(2 * MINUTE, &page(10, age));
        shard.cut(2 * MINUTE + 1, true);
        shard.scrape(3 * MINUTE, &page(10, age));
        let before = shard.all();
        shard.apply_shipped(Some(shard.early_drop(2 * MINUTE + 1)));
        assert_eq!(shard.head.series_count(), 10, "{age:?}");
        assert_eq!(shard.all(), before);
        assert_eq!(shard.scrape(4 * MINUTE, &page(10, age)).new_series, 0);
        assert_eq!(shard.head.view().held_from(), (2 * MINUTE + 1, 1));
    }
}

#[test]
fn pushed_series_end_with_a_marker_their_idle_timeout_or_their_deletion() {
    let mut shard = Shard::new(false);
    let now_ms = 60 * MINUTE;
    shard.push("idle", now_ms - IDLE_MS - 1, 1.0, now_ms - IDLE_MS);
    shard.push("slow", now_ms - IDLE_MS + 2, 1.0, now_ms - IDLE_MS + 2);
    shard.push("backlog", MINUTE, 1.0, now_ms);
    shard.push("marked", now_ms, STALE_NAN, now_ms);
    shard.push("deleted", now_ms, 1.0, now_ms);
    shard.push("returning", now_ms, STALE_NAN, now_ms);
    shard.deleted.push(Matcher::equal("__name__", "deleted"));
    shard.cut(now_ms + 1, true);
    let early = shard.early_drop(now_ms + 1);
    shard.push("returning", now_ms + 5, 1.0, now_ms + 5);
    shard.apply_shipped(Some(early));

    let names = ["idle", "slow", "backlog", "marked", "deleted", "returning"];
    let new = names.map(|name| shard.push(name, now_ms + 10, 1.0, now_ms + 10).new_series);
    assert_eq!(new, [1, 0, 0, 1, 1, 0]);
}

#[test]
fn the_series_of_a_target_that_has_moved_or_is_gone_and_deleted_are_freed() {
    for (has_moved, is_deleted, age, left) in
        [(false, false, None, 20), (true, false, None, 0), (true, false, Some(5), 0), (false, true, None, 19)]
    {
        let mut shard = Shard::new(true);
        shard.scrape(MINUTE, &page(20, age));
        shard.has_moved = has_moved;
        shard.deleted.extend(is_deleted.then(|| Matcher::equal("n", "3")));
        shard.relieve(60 * MINUTE);
        assert_eq!(reloaded(&shard.head).series_count(), left, "{has_moved} {is_deleted} {age:?}");
    }
}

#[test]
fn a_list_from_before_a_move_is_ignored() {
    let mut shard = Shard::new(false);
    shard.scrape(MINUTE, &page(20, None));
    shard.has_moved = true;
    shard.cut(2 * MINUTE, true);
    shard.apply_shipped(Some(EarlyDrop { last_move: 7, ..shard.early_drop(2 * MINUTE) }));
    assert_eq!(shard.head.series_count(), 20);
}

#[test]
fn the_regular_cut_of_a_window_follows_an_early_one_that_has_ended_later() {
    let mut shard = Shard::new(false);
    shard.scrape(WINDOW_MS + 2 * MINUTE, &page(3, None));
    shard.relieve(WINDOW_MS + 3 * MINUTE);
    assert_eq!(shard.scrape(WINDOW_MS - MINUTE, &page(3, None)).stored, 3, "a late row is still accepted");
    shard.cut(WINDOW_MS, false);
    assert_eq!((shard.shipped.len(), shard.head.cut_end_ms()), (6, Some(WINDOW_MS)));
}

#[derive(Clone, Debug)]
enum Step {
    /// A bit for each series on the page, and how many seconds the row is late.
    Scrape(u32, i64),
    /// The series, and how many seconds the sample is late.
    Push(&'static str, i64),
    Cut,
    Drop,
    Reload,
}

fn step() -> impl Strategy<Value = Step> {
    let late = || prop_oneof![4 => Just(0), 1 => 1..30i64];
    prop_oneof![
        6 => (prop_oneof![Just(u32::MAX), Just(0xfff0_00ff), any::<u32>()], late()).prop_map(|(bits, late)| Step::Scrape(bits, late)),
        3 => (prop::sample::select(&["gauge", "delta"]), late()).prop_map(|(name, late)| Step::Push(name, late)),
        2 => Just(Step::Cut),
        2 => Just(Step::Drop),
        1 => Just(Step::Reload),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn early_drops_change_no_sample(steps in prop::collection::vec(step(), 1..60), tracks_staleness: bool) {
        let [mut plain, mut relieved] = [(); 2].map(|()| Shard::new(tracks_staleness));
        let mut undropped_end_ms = None;
        for (number, step) in (0..).zip(steps) {
            let now_ms = MINUTE + number * 10_000;
            match step {
                Step::Scrape(bits, late) => {
                    // The first eight series have no timestamps. Two groups of twelve have their own, and come only in punctual rows.
                    let on_page = (0..if late > 0 { 8 } else { 32 }).filter(|at| bits >> at & 1 == 1);
                    let lines: Vec<Line> = on_page.map(|at| (at, (at >= 8).then(|| 1 + i64::from(at >= 20)))).collect();
                    let [one, other] = [&mut plain, &mut relieved].map(|shard| shard.scrape(now_ms - late * 1000, &lines));
                    prop_assert_eq!((one.outcome, one.stored), (other.outcome, other.stored));
                }
                Step::Push(name, late) => {
                    let [one, other] = [&mut plain, &mut relieved].map(|shard| shard.push(name, now_ms - late * 1000, 2.0, now_ms));
                    prop_assert_eq!((one.stored, one.new_series), (other.stored, other.new_series));
                }
                Step::Cut => {
                    relieved.cut(now_ms + 2000, true);
                    undropped_end_ms = Some(now_ms + 2000);
                }
                Step::Drop => {
                    if let Some(end_ms) = undropped_end_ms.take() {
                        relieved.apply_shipped(Some(relieved.early_drop(end_ms)));
                    }
                }
                Step::Reload => relieved.head = reloaded(&relieved.head),
            }
            prop_assert_eq!(relieved.all(), plain.all());
        }
    }
}

#[test]
fn a_split_target_keeps_the_series_of_a_new_part_until_that_part_has_begun() {
    let mut shard = Shard::new(false);
    let lines: Vec<Line> = (0..40).map(|number| (number, None)).collect();
    shard.scrape(1_000, &lines);
    shard.scrape_first_part(2_000, &lines, true);
    let of_new_part = shard.continued();
    assert!(!of_new_part.is_empty());

    (3..20).for_each(|second| shard.scrape_first_part(second * 1_000, &lines, true));
    shard.head = reloaded(&shard.head);
    shard.relieve(20_000);
    assert_eq!(shard.continued(), of_new_part);

    (20..30).for_each(|second| shard.scrape_first_part(second * 1_000, &lines, false));
    shard.relieve(30_000);
    assert_eq!(shard.continued(), BTreeSet::new());
}

#[test]
fn a_split_target_that_moves_names_the_series_of_a_new_part_until_that_part_has_begun() {
    let mut shard = Shard::new(false);
    let lines: Vec<Line> = (0..40).map(|number| (number, None)).collect();
    let all = lines.iter().map(|(number, _)| labels("scraped", *number));
    let of_new_part: BTreeSet<_> = all.filter(|it| ring::part_of(it, 2) == 1).map(|it| it.series_hash()).collect();
    assert!(!of_new_part.is_empty());
    shard.scrape(1_000, &lines);
    shard.scrape_first_part(2_000, &lines, true);
    shard.move_first_part();
    assert_eq!(shard.continued(), of_new_part);

    (3..20).for_each(|second| shard.scrape_first_part(second * 1_000, &lines, true));
    shard.relieve(20_000);
    shard.move_first_part();
    assert_eq!(shard.continued(), of_new_part);

    (20..30).for_each(|second| shard.scrape_first_part(second * 1_000, &lines, false));
    assert_eq!(shard.continued(), BTreeSet::new());
}

#[test]
fn the_series_of_a_new_part_stay_active_although_their_samples_are_in_another_shard_or_dropped() {
    let lines: Vec<Line> = (0..40).map(|number| (number, None)).collect();
    let of_first_part = lines.iter().filter(|(number, _)| ring::part_of(&labels("scraped", *number), 2) == 0).count();
    for has_moved in [true, false] {
        let mut shard = Shard::new(false);
        let active = |shard: &Shard| shard.head.view().active_series(&TenantId::default(), 0, None).unwrap().count();
        shard.scrape(1_000, &lines);
        match has_moved {
            true => shard.move_first_part(),
            false => shard.relieve(1_500),
        }
        (2..20).for_each(|second| shard.scrape_first_part(second * 1_000, &lines, true));
        assert_eq!(active(&shard), lines.len() as u64, "has moved: {has_moved}");
        (20..30).for_each(|second| shard.scrape_first_part(second * 1_000, &lines, false));
        assert_eq!(active(&shard), of_first_part as u64, "has moved: {has_moved}");
    }
}

/// Below feature level 9, no row awaits other parts. A replica of an earlier release would drop the hashes, and differ from the others.
#[test]
fn a_split_target_that_awaits_no_part_moves_without_the_series_of_its_new_part() {
    let mut shard = Shard::new(false);
    let lines: Vec<Line> = (0..40).map(|number| (number, None)).collect();
    shard.scrape(1_000, &lines);
    shard.scrape_first_part(2_000, &lines, false);
    shard.move_first_part();
    assert_eq!(shard.continued(), BTreeSet::new());
}
