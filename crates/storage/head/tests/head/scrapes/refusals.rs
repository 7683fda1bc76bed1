//! Series that the leader has refused for lack of memory, and series without values.

use capacity::SeriesKind;
use head::{Head, HeadLimits, MemoryUse};
use model::{Labels, TenantId};
use record::{LayoutChange, LayoutDefinition, Outcome, RecordLimits, RecordResult, SINGLE_REFUSALS, ScrapeRow};

use crate::scrapes::support::row_of;

/// A page with some series, and `up`.
fn definition(count: u32) -> LayoutDefinition {
    let series = (0..count).map(|number| Labels::from_pairs([("__name__", "m"), ("n", &number.to_string())]));
    let series = series.chain([Labels::from_pairs([("__name__", "up")])]).collect();
    LayoutDefinition { series, ..LayoutDefinition::default() }
}

/// A row of that page in which the first `present` series and `up` have values.
fn values(count: u32, present: u32) -> Vec<u8> {
    let mut words = vec![0u64; (count as usize + 1).div_ceil(64)];
    (0..present).chain([count]).for_each(|slot| words[slot as usize / 64] |= 1 << (slot % 64));
    let mut row = Vec::new();
    chunk::row::encode(&vec![1.0; count as usize + 1], Some(&words), None, &mut row);
    row
}

fn defining(time_ms: i64, count: u32, row: &[u8]) -> ScrapeRow<'_> {
    let limits = RecordLimits { has_single_refusals: true, ..RecordLimits::default() };
    ScrapeRow {
        feature_level: SINGLE_REFUSALS,
        limits,
        becomes_reference: true,
        ..row_of(time_ms, definition(count), row)
    }
}

fn refusing(row: ScrapeRow<'_>, positions: std::ops::Range<u32>) -> ScrapeRow<'_> {
    ScrapeRow { limits: RecordLimits { refusals: vec![("full".into(), positions.collect())], ..row.limits }, ..row }
}

fn known(row: ScrapeRow<'_>, room_since_ms: i64) -> ScrapeRow<'_> {
    ScrapeRow { change: LayoutChange::Known, limits: RecordLimits { room_since_ms, ..row.limits }, ..row }
}

fn append(head: &mut Head, row: &ScrapeRow<'_>) -> RecordResult {
    head.append_scrape(&TenantId::default(), row)
}

#[test]
fn refused_series_are_requested_again_as_soon_as_there_is_room() {
    let (mut head, row) = (Head::new(HeadLimits::default()), values(10, 10));
    let answer = append(&mut head, &refusing(defining(1000, 10, &row), 4..10));
    assert_eq!((answer.new_series, answer.refused_series, answer.reason.as_deref()), (5, 6, Some("full")));

    let answer = append(&mut head, &known(defining(2000, 10, &row), 500));
    assert_eq!((answer.stored, answer.lacks_series), (5, true), "that room was before the refusal");
    assert_eq!(append(&mut head, &known(defining(3000, 10, &row), 2500)).outcome, Outcome::UnknownLayout);
    let answer = append(&mut head, &refusing(defining(3000, 10, &row), 0..4));
    assert_eq!((answer.stored, answer.lacks_series), (11, false), "a refusal spares the series that the head has");
}

#[test]
fn a_series_takes_memory_only_once_it_has_a_value() {
    let (mut head, failed, whole) = (Head::new(HeadLimits::default()), values(10, 0), values(10, 10));
    let answer = append(&mut head, &defining(1000, 10, &failed));
    assert_eq!((head.series_count(), answer.refused_series, answer.lacks_series), (1, 0, false));
    assert_eq!(append(&mut head, &known(defining(90_000, 10, &failed), 0)).outcome, Outcome::Stored);
    assert_eq!(append(&mut head, &known(defining(91_000, 10, &whole), 0)).outcome, Outcome::UnknownLayout);
    assert_eq!(append(&mut head, &defining(91_000, 10, &whole)).stored, 11);
}

#[test]
fn refused_series_take_little_memory_and_none_after_a_rollback() {
    let bytes = |head: &Head| {
        let mut used = MemoryUse::default();
        head.view().add_memory(&mut used);
        used.by_structure().into_iter().find(|(name, _)| *name == "layouts").unwrap().1
    };
    let mut head = Head::new(HeadLimits::default());
    for (time_ms, count) in [(1000, 7000), (2000, 7500), (3000, 8000)] {
        append(&mut head, &refusing(defining(time_ms, count, &values(count, count)), 10..count));
    }
    assert!(bytes(&head) < 5 * 8000, "{}", bytes(&head));
    append(&mut head, &defining(4000, 10, &values(10, 10)));
    assert!(bytes(&head) < 1000, "{}", bytes(&head));
}

#[test]
fn the_leader_sees_the_series_that_a_scrape_would_add() {
    let mut head = Head::new(HeadLimits::default());
    append(&mut head, &refusing(defining(1000, 2, &values(2, 2)), 2..3));
    let row = values(6, 4);
    let mut row = defining(2000, 6, &row);
    row.limits.continued.insert(definition(6).series[3].series_hash());
    let new = head.view().new_scraped_series(&TenantId::default(), &row);
    let new: Vec<_> = new.into_iter().map(|series| (series.position, series.kind)).collect();
    assert_eq!(new, [(2, SeriesKind::Ordinary), (3, SeriesKind::Continued), (6, SeriesKind::Report)]);
    assert_eq!(append(&mut head, &row).new_series, 3);
}

#[test]
fn a_rejected_sample_names_its_series() {
    let (mut head, row) = (Head::new(HeadLimits::default()), values(3, 3));
    append(&mut head, &ScrapeRow { timed: vec![(1, -100)], ..defining(1000, 3, &row) });
    let answer = append(&mut head, &ScrapeRow { timed: vec![(1, -1500)], ..defining(2000, 3, &row) });
    assert_eq!((answer.out_of_order, answer.rejected_series), (1, Some(definition(3).series[1].clone())));
}

#[test]
fn the_series_that_go_to_another_part_are_counted() {
    let mut head = Head::new(HeadLimits::default());
    append(&mut head, &defining(1000, 100, &values(100, 100)));
    let mut part = definition(100);
    part.series.retain(|labels| ring::part_of(labels, 2) == 0);
    let (stayed, mut row) = (part.series.len(), Vec::new());
    chunk::row::encode(&vec![1.0; stayed], None, None, &mut row);
    append(&mut head, &ScrapeRow { parts: 2, ..row_of(2000, part, &row) });
    assert_eq!(head.view().continued_series(&TenantId::default(), model::TargetId(1), 0, 1, 2).len(), 101 - stayed);
}
