//! Pushed series that records name by their places.

#![expect(clippy::unwrap_used, reason = "a test stops where something fails")]

use head::{Head, HeadLimits};
use model::{Exemplar, Labels, Matcher, Slot, TenantId, TimeRange, Timestamp, Value};
use proto::entry::Shipped;
use record::{Fingerprint, Outcome, PushOptions, PushedSeries, RecordResult, References, SentExemplar};

const WINDOW_MS: i64 = 7_200_000;

fn labels(name: &str) -> Labels {
    Labels::from_pairs([("__name__", name)])
}

fn sample(labels: Labels, time_ms: i64) -> PushedSeries {
    PushedSeries { labels, samples: vec![(time_ms, Value::Float(1.0))], starts: vec![], exemplars: vec![] }
}

fn add(head: &mut Head, tenant: &TenantId, name: &str, time_ms: i64) {
    assert_eq!(head.append_pushed(tenant, &[sample(labels(name), time_ms)], &PushOptions::default()).stored, 1);
}

/// What a leader logs for a series of the default tenant.
fn resolve(head: &Head, name: &str) -> PushOptions {
    let fingerprint = Fingerprint::of(labels(name).borrowed());
    let places = head.view().find_pushed(&TenantId::default(), &[fingerprint]).into_iter().flatten().collect();
    let references =
        References { places, checksum: Fingerprint::checksum([fingerprint]), slots: vec![Slot(7)], sites: vec![] };
    PushOptions { references: Some(references), ..PushOptions::default() }
}

fn push(head: &mut Head, time_ms: i64, options: &PushOptions) -> RecordResult {
    head.append_pushed(&TenantId::default(), &[sample(Labels::empty(), time_ms)], options)
}

fn times(head: &Head, name: &str) -> Vec<i64> {
    let mut samples = series::Samples::new();
    let mut found = head.view().select(&TenantId::default(), &[Matcher::equal("__name__", name)], TimeRange::ALL);
    found.next_batch(1).unwrap()[0].read(TimeRange::ALL, &mut samples).unwrap();
    samples.float_times
}

#[test]
fn a_sample_never_reaches_the_series_that_has_taken_the_place_of_its_own() {
    let tenant = TenantId::default();
    let mut head = Head::new(HeadLimits::default());
    add(&mut head, &tenant, "old", 1);
    add(&mut head, &tenant, "lasting", WINDOW_MS + 1);
    let [old, lasting] = ["old", "lasting"].map(|name| resolve(&head, name));
    assert!(head.cut(1, WINDOW_MS));
    assert!(head.shipped(&Shipped { cut: 1, drop_before_ms: WINDOW_MS, ..Shipped::default() }));
    assert_eq!(push(&mut head, WINDOW_MS + 2, &old).outcome, Outcome::UnknownReference);

    add(&mut head, &tenant, "new", WINDOW_MS + 3);
    assert_eq!(resolve(&head, "new").references.unwrap().places, old.references.as_ref().unwrap().places);
    assert_eq!(push(&mut head, WINDOW_MS + 4, &old).outcome, Outcome::UnknownReference);
    assert_eq!(times(&head, "new"), [WINDOW_MS + 3]);
    assert_eq!(push(&mut head, WINDOW_MS + 5, &lasting).stored, 1, "other series keep their places");
}

#[test]
fn references_reach_neither_another_tenant_nor_a_slot_that_has_left() {
    let mut head = Head::new(HeadLimits::default());
    add(&mut head, &TenantId::default(), "a", 1);
    let options = resolve(&head, "a");
    let other = TenantId::new("other").unwrap();
    assert_eq!(head.view().find_pushed(&other, &[Fingerprint::of(labels("a").borrowed())]), [None]);
    assert_eq!(head.append_pushed(&other, &[sample(Labels::empty(), 2)], &options).outcome, Outcome::UnknownReference);
    assert!(head.fence(Slot(8), 1));
    assert_eq!(push(&mut head, 3, &options).stored, 1);
    assert!(head.fence(Slot(7), 2));
    assert_eq!(push(&mut head, 4, &options).outcome, Outcome::Moved);
    assert_eq!(times(&head, "a"), [1, 3]);
}

#[test]
fn rejections_and_exemplars_are_those_of_a_record_with_labels() {
    let exemplar = |time_ms| {
        let exemplar = Exemplar { labels: labels("trace"), value: 1.0, timestamp: Timestamp(time_ms) };
        vec![SentExemplar { exemplar, is_timed: true }]
    };
    let mut by_labels = Head::new(HeadLimits { max_exemplars: 10, ..HeadLimits::default() });
    add(&mut by_labels, &TenantId::default(), "a", 50);
    let mut by_place = by_labels.clone();
    let options = resolve(&by_place, "a");
    for (time_ms, rejections) in [(60, 0), (40, 2)] {
        let series = |labels| [PushedSeries { exemplars: exemplar(time_ms), ..sample(labels, time_ms) }];
        let expected = by_labels.append_pushed(&TenantId::default(), &series(labels("a")), &PushOptions::default());
        assert_eq!(expected.rejected.len(), rejections);
        assert_eq!(by_place.append_pushed(&TenantId::default(), &series(Labels::empty()), &options), expected);
    }
    assert_eq!(by_place.view().digest(), by_labels.view().digest());
}
