//! The charges of a head follow its series from their first sample to their removal.

use std::sync::Arc;

use head::{Head, HeadLimits};
use model::{Histogram, Labels, Span, TenantId, Value};
use proto::entry::record::Record as Body;
use proto::entry::{self, Shipped};
use record::{LayoutChange, LayoutDefinition, PushOptions, PushedBatch, RecordLimits, ScrapeRow};

use crate::scrapes::support::{reloaded, row_of};

const HOUR_MS: i64 = 3_600_000;
/// The charges of histograms with 10 and with 40 buckets. The smaller one is charged for the buckets that it may gain.
const SMALL_UNITS: u64 = 36;
const LARGE_UNITS: u64 = 37;

fn labels(number: u32) -> Labels {
    Labels::from_pairs([("n", number.to_string().as_str())])
}

fn histogram(buckets: u32) -> Arc<Histogram> {
    Arc::new(Histogram {
        count: buckets.into(),
        positive_spans: vec![Span { offset: 0, length: buckets }],
        positive_buckets: vec![1.0; buckets as usize],
        ..Histogram::default()
    })
}

fn definition(numbers: std::ops::Range<u32>) -> LayoutDefinition {
    LayoutDefinition { series: numbers.map(labels).collect(), ..LayoutDefinition::default() }
}

fn zeros(count: u32) -> Vec<u8> {
    let mut row = Vec::new();
    chunk::row::encode(&vec![0.0; count as usize], None, None, &mut row);
    row
}

/// Stores a float, and the histograms 1 to 100 if they have buckets.
type Store = fn(&mut Head, i64, Option<u32>);

fn scrape(head: &mut Head, time_ms: i64, buckets: Option<u32>) {
    let count = if buckets.is_some() { 101 } else { 1 };
    let histograms = (1..count).filter_map(|slot| Some((slot, histogram(buckets?)))).collect();
    let row = zeros(count);
    head.append_scrape(&TenantId::default(), &ScrapeRow { histograms, ..row_of(time_ms, definition(0..count), &row) });
}

fn push(head: &mut Head, time_ms: i64, buckets: Option<u32>) {
    let mut batch = PushedBatch::default();
    let histograms = (1..=100).filter_map(|number| Some((number, Value::Histogram(histogram(buckets?)))));
    for (number, value) in [(0, Value::Float(0.0))].into_iter().chain(histograms) {
        batch.begin(labels(number).borrowed());
        batch.add_sample(time_ms, value, 0);
    }
    head.append_pushed(&TenantId::default(), batch.iter(), &PushOptions::default());
}

fn ship(head: &mut Head, end_ms: i64, drop_before_ms: i64) {
    let cut = head.last_cut() + 1;
    assert!(head.cut(cut, end_ms));
    let shipped = Shipped { cut, drop_before_ms, keep_uncut: true, drop_around_unshipped: true, ..Shipped::default() };
    assert!(head.shipped(&shipped));
}

#[test]
fn a_histogram_is_charged_by_its_most_buckets_until_its_samples_are_in_files() {
    for store in [scrape as Store, push] {
        let mut head = Head::new(HeadLimits::default());
        store(&mut head, 1000, Some(10));
        assert_eq!(head.charged_units(), 1 + 100 * SMALL_UNITS);
        let version = head.charges_version();
        store(&mut head, 2000, Some(40));
        assert_ne!(head.charges_version(), version);
        store(&mut head, 3000, Some(10));
        assert_eq!([&head, &reloaded(&head)].map(Head::charged_units), [1 + 100 * LARGE_UNITS; 2]);

        ship(&mut head, 4000, 0);
        assert_eq!(head.charged_units(), 1 + 100 * LARGE_UNITS, "live series will have open samples again");
        store(&mut head, HOUR_MS, None);
        assert_eq!(head.charged_units(), 1 + 100 * LARGE_UNITS);
        ship(&mut head, 2 * HOUR_MS, 0);
        assert_eq!(head.charged_units(), 101, "the histograms have ended");
    }
}

#[test]
fn a_removed_series_takes_its_charge_with_it() {
    for store in [scrape as Store, push] {
        let mut head = Head::new(HeadLimits::default());
        store(&mut head, 1000, Some(40));
        store(&mut head, 2000, None);
        store(&mut head, 3 * HOUR_MS, None);
        ship(&mut head, 2 * HOUR_MS, 2 * HOUR_MS);
        assert_eq!((head.series_count(), head.charged_units()), (1, 1));
    }
}

#[test]
fn the_leader_finds_the_histograms_among_the_series_that_a_delta_appends() {
    let mut head = Head::new(HeadLimits::default());
    scrape(&mut head, 1000, Some(10));
    let row = zeros(103);
    let charges = |base| {
        let change = LayoutChange::Delta { base, removed: vec![0], appended: definition(200..203) };
        let histograms = (0..100).map(|slot| (slot, histogram(10))).chain([(101, histogram(40))]).collect();
        let row = ScrapeRow { change, histograms, ..row_of(2000, definition(0..0), &row) };
        let new = head.view().new_scraped_series(&TenantId::default(), &row);
        Vec::from_iter(new.iter().map(|series| u64::from(series.charge.units())))
    };
    assert_eq!(charges(definition(0..101).hash())[..], [1, LARGE_UNITS, 1]);
    assert!(charges(definition(0..7).hash()).contains(&LARGE_UNITS), "the base is not applied yet");
}

#[test]
fn the_rough_estimate_of_a_record_has_a_histogram_for_each_defined_series_at_most() {
    let mut histograms = Vec::new();
    chunk::histograms::encode(&[histogram(10), histogram(40), histogram(10)], &mut histograms).unwrap();
    let estimated_units = |count| {
        let scrape = entry::Scrape {
            definition: Some(record::encode_definition(&definition(0..count))),
            histogram_slots: vec![0, 1, 2],
            histograms: histograms.clone().into(),
            ..entry::Scrape::default()
        };
        let record = entry::Record { record: Some(Body::Scrape(scrape)), ..entry::Record::default() };
        let estimate = head::estimate(&record);
        assert_eq!(estimate.rise_bytes, (LARGE_UNITS + 2 * SMALL_UNITS) * capacity::SERIES_BYTES);
        estimate.new_bytes / capacity::SERIES_BYTES
    };
    assert_eq!([0, 1, 5].map(estimated_units), [0, 1 + LARGE_UNITS, 5 + LARGE_UNITS + 2 * SMALL_UNITS]);
}

#[test]
fn the_leader_finds_the_growing_series_of_a_scrape_by_their_slots() {
    let mut head = Head::new(HeadLimits::default());
    scrape(&mut head, 1000, Some(10));
    let (row, layout) = (zeros(101), definition(0..101).hash());
    let growing = |change| {
        let histograms = vec![(0, histogram(10)), (1, histogram(20)), (2, histogram(40)), (100, histogram(40))];
        let row = ScrapeRow { change, layout, histograms, ..row_of(2000, definition(0..0), &row) };
        let found = head.view().growing_scraped_series(&TenantId::default(), &row);
        Vec::from_iter(
            found.into_iter().map(|series| (series.position, series.labels, u64::from(series.charge.units()))),
        )
    };
    let expected = [(0, labels(0), SMALL_UNITS - 1), (2, labels(2), 1), (100, labels(100), 1)];
    assert_eq!(growing(LayoutChange::Known), expected);
    assert_eq!(growing(LayoutChange::Defined(definition(0..101))), expected);
    let delta = LayoutChange::Delta { base: layout, removed: vec![0], appended: definition(200..201) };
    assert_eq!(growing(delta), [(2, labels(3), 1)], "the last slot has a new series");
}

#[test]
fn a_refused_histogram_of_a_scrape_is_not_stored_and_raises_no_charge() {
    let mut head = Head::new(HeadLimits::default());
    scrape(&mut head, 1000, Some(10));
    let (row, histograms) = (zeros(101), (1..=100).map(|slot| (slot, histogram(40))).collect());
    let limits = RecordLimits { histogram_refusals: vec![("full".into(), (11..=100).collect())], ..Default::default() };
    let row = ScrapeRow { histograms, limits, ..row_of(2000, definition(0..101), &row) };
    let answer = head.append_scrape(&TenantId::default(), &row);
    assert_eq!((answer.stored, answer.refused_series, answer.reason.as_deref()), (11, 90, Some("full")));
    assert_eq!(head.charged_units(), 1 + 10 * LARGE_UNITS + 90 * SMALL_UNITS);
}

#[test]
fn a_charge_falls_with_the_next_sample_after_a_rollback() {
    for store in [scrape as Store, push] {
        let mut head = Head::new(HeadLimits::default());
        store(&mut head, 1000, Some(160));
        assert!(head.charged_units() > 100 * 100);
        store(&mut head, 2000, Some(10));
        assert_eq!([&head, &reloaded(&head)].map(Head::charged_units), [1 + 100 * SMALL_UNITS; 2]);
    }
}

#[test]
fn a_histogram_that_becomes_a_float_again_is_charged_as_a_float() {
    let (mut head, tenant) = (Head::new(HeadLimits::default()), TenantId::default());
    scrape(&mut head, 1000, Some(10));
    head.append_scrape(&tenant, &row_of(2000, definition(0..101), &zeros(101)));
    assert_eq!(head.charged_units(), 101);

    let mut head = Head::new(HeadLimits::default());
    push(&mut head, 1000, Some(10));
    let mut batch = PushedBatch::default();
    for number in 0..=100 {
        batch.begin(labels(number).borrowed());
        batch.add_sample(2000, Value::Float(1.0), 0);
    }
    head.append_pushed(&tenant, batch.iter(), &PushOptions::default());
    assert_eq!(head.charged_units(), 101);
}

#[test]
fn the_leader_judges_an_increase_by_its_total() {
    let (mut head, tenant, row) = (Head::new(HeadLimits::default()), TenantId::default(), zeros(1));
    let increase = |time_ms, offset| {
        let positive_spans = vec![Span { offset, length: 30 }];
        let histogram = Arc::new(Histogram { positive_spans, ..Histogram::clone(&histogram(30)) });
        let mut row = ScrapeRow { histograms: vec![(0, histogram)], ..row_of(time_ms, definition(0..1), &row) };
        row.increases.slots = vec![0];
        row.increases.since_tick_ms = time_ms - 1000;
        row
    };
    head.append_scrape(&tenant, &increase(1000, 0));
    let growing = [0, 100].map(|offset| head.view().growing_scraped_series(&tenant, &increase(2000, offset)).len());
    assert_eq!(growing, [0, 1]);
}
