//! A head after a clock was a year ahead, or behind.

use head::{Head, HeadLimits};
use model::{Labels, Matcher, TenantId, TimeRange, Timestamp, Value};
use proto::entry::{Rewind, Shipped};
use record::{LayoutDefinition, Outcome, PushOptions, PushedSeries, REWINDS};

use crate::scrapes::support::{reloaded, row_of};

const WINDOW: i64 = 7_200_000;
const NOW: i64 = 10_000 * WINDOW;
const AHEAD: i64 = NOW + 4_380 * WINDOW;

fn scrape(head: &mut Head, time_ms: i64, names: &[&str]) -> Outcome {
    let series = names.iter().map(|name| Labels::from_pairs([("__name__", *name)])).collect();
    let definition = LayoutDefinition { series, ..LayoutDefinition::default() };
    let mut row = Vec::new();
    chunk::row::encode(&vec![1.0; names.len()], None, None, &mut row);
    let row = row_of(time_ms, definition, &row);
    head.append_scrape(&TenantId::default(), &row).outcome
}

fn push(head: &mut Head, time_ms: i64) -> u32 {
    let labels = Labels::from_pairs([("__name__", "pushed")]);
    let series =
        PushedSeries { labels, samples: vec![(time_ms, Value::Float(1.0))], starts: vec![], exemplars: vec![] };
    head.append_pushed(&TenantId::default(), &[series], &PushOptions { feature_level: REWINDS, ..Default::default() })
        .stored
}

/// The times of the samples and staleness markers of a metric, from a time on.
fn times(head: &Head, name: &str, from_ms: i64) -> Vec<i64> {
    let range = TimeRange::new(Timestamp(from_ms), Timestamp::MAX);
    let mut selection = head.view().select(&TenantId::default(), &[Matcher::equal("__name__", name)], range);
    let mut samples = series::Samples::new();
    selection.next_batch(1).unwrap().iter().for_each(|series| series.read(range, &mut samples).unwrap());
    samples.float_times
}

/// Cuts, ships and drops everything before a time. Returns the metrics of the cut.
fn ship(head: &mut Head, end_ms: i64) -> Vec<String> {
    let cut = head.last_cut() + 1;
    assert!(head.cut(cut, end_ms));
    let contents = head.view().cut_contents(cut).unwrap();
    let metrics = contents.iter().flat_map(|it| it.series().unwrap()).map(|it| it.labels.metric().to_owned()).collect();
    let flags = Shipped { keep_uncut: true, drop_around_unshipped: true, keep_after_cut: true, ..Shipped::default() };
    assert!(head.shipped(&Shipped { cut, catalog_version: cut, drop_before_ms: end_ms, ..flags }));
    metrics
}

#[test]
fn the_present_is_stored_and_shipped_again_and_the_future_keeps_its_series() {
    let mut head = Head::new(HeadLimits::default());
    for time in [NOW, AHEAD] {
        assert_eq!((scrape(&mut head, time, &["ends", "stays"]), push(&mut head, time)), (Outcome::Stored, 1));
    }
    ship(&mut head, AHEAD);
    let later = NOW + 60_000;
    assert_eq!((scrape(&mut head, later, &["stays"]), push(&mut head, later)), (Outcome::TooOld, 0));

    head.rewind(&Rewind { now_ms: later, shipped_until_ms: NOW + 1, last_shipped: 1 });
    let mut head = reloaded(&head);
    assert_eq!((head.view().held_from().0, head.view().reached_ms()), (NOW + 1, Some(later + 60_000)));
    assert_eq!((scrape(&mut head, later, &["ends", "stays"]), push(&mut head, later)), (Outcome::Stored, 1));
    assert_eq!(scrape(&mut head, later + 1000, &["stays"]), Outcome::Stored);
    assert_eq!(times(&head, "ends", NOW), [later, later + 1000, AHEAD], "it has a staleness marker");
    assert_eq!(ship(&mut head, NOW + WINDOW), ["ends", "pushed", "stays"]);

    // A new series must not get the id of one that has samples only in the future.
    assert_eq!(scrape(&mut head, NOW + WINDOW, &["stays"]), Outcome::Stored);
    assert_eq!(scrape(&mut head, NOW + 2 * WINDOW, &["stays"]), Outcome::Stored);
    ship(&mut head, NOW + 2 * WINDOW);
    assert_eq!(scrape(&mut head, NOW + 2 * WINDOW + 1, &["new", "stays"]), Outcome::Stored);
    let future = ["ends", "new", "pushed"].map(|name| times(&head, name, AHEAD));
    assert_eq!(future, [vec![AHEAD], vec![], vec![AHEAD]]);
    ship(&mut head, NOW + 3 * WINDOW);
    assert_eq!(ship(&mut head, AHEAD + 2 * WINDOW), ["ends", "pushed", "stays"]);
    assert_eq!(head.series_count(), 0);
}

#[test]
fn a_rewind_by_a_clock_that_is_behind_hides_and_loses_nothing() {
    let mut head = Head::new(HeadLimits::default());
    scrape(&mut head, AHEAD - 1, &["a"]);
    ship(&mut head, AHEAD);
    scrape(&mut head, AHEAD, &["a"]);
    head.rewind(&Rewind { now_ms: NOW, shipped_until_ms: NOW, last_shipped: 0 });
    assert_eq!(head.view().held_from().0, AHEAD, "the entry does not know the last shipped cut");
    head.rewind(&Rewind { now_ms: NOW, shipped_until_ms: AHEAD, last_shipped: 1 });
    assert_eq!(push(&mut head, NOW + WINDOW), 1);
    ship(&mut head, NOW + WINDOW);
    assert_eq!((head.view().held_from().0, times(&head, "pushed", NOW)), (AHEAD, vec![NOW + WINDOW]));
    assert_eq!(scrape(&mut head, AHEAD + 1000, &["a"]), Outcome::Stored);
    assert_eq!(times(&head, "a", NOW), [AHEAD, AHEAD + 1000]);
}
