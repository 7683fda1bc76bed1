//! Pushed samples that are repeated, late or rejected.

#![expect(clippy::unwrap_used, reason = "a test stops where something fails")]

use head::{Head, HeadLimits, MemoryUse, SegmentFile};
use model::{Exemplar, Labels, Matcher, STALE_NAN, TenantId, TimeRange, Timestamp, Value};
use proto::entry::Shipped;
use record::{
    COLLIDING_SAMPLE, COLLISIONS, INTERRUPTING_MARKER, OUT_OF_BOUNDS, OUT_OF_ORDER_SAMPLE, PushOptions, PushedSeries,
    RecordResult, Rejected, SentExemplar,
};

const MINUTE: i64 = 60_000;

fn push(head: &mut Head, name: &str, samples: impl IntoIterator<Item = (i64, f64)>) -> RecordResult {
    push_within(head, name, samples, 0)
}

fn push_within(
    head: &mut Head,
    name: &str,
    samples: impl IntoIterator<Item = (i64, f64)>,
    out_of_order_ms: i64,
) -> RecordResult {
    let series = PushedSeries {
        labels: Labels::from_pairs([("__name__", name)]),
        samples: samples.into_iter().map(|(time, value)| (time, Value::Float(value))).collect(),
        starts: vec![],
        exemplars: vec![],
    };
    head.append_pushed(&TenantId::default(), &[series], &PushOptions { out_of_order_ms, ..PushOptions::default() })
}

fn read(head: &Head, name: &str) -> Vec<(i64, f64)> {
    let matchers = [model::Matcher::equal("__name__", name)];
    let mut samples = series::Samples::new();
    if let Some(series) =
        head.view().select(&TenantId::default(), &matchers, TimeRange::ALL).next_batch(1).unwrap().pop()
    {
        series.read(TimeRange::ALL, &mut samples).unwrap();
    }
    samples.float_times.into_iter().zip(samples.floats).collect()
}

/// The reasons and counts of rejected floats.
fn rejected(answer: &RecordResult) -> Vec<(&str, u32)> {
    answer.rejected.iter().map(|rejected| (&*rejected.reason, rejected.floats)).collect()
}

#[test]
fn a_repeated_record_is_known() {
    let mut head = Head::new(HeadLimits::default());
    // More than a granule, more than a frame, and a few raw samples.
    let samples = || (0..175).map(|at| (at * 1000, at as f64));
    assert_eq!(push(&mut head, "a", samples()).stored, 175);
    let before = head.view().digest();
    assert_eq!(push(&mut head, "a", samples()), RecordResult::default());
    assert_eq!(head.view().digest(), before);
    for at in [0, 127, 130, 170] {
        let answer = push(&mut head, "a", [(at * 1000, -1.0), (at * 1000 + 1, 1.0)]);
        assert_eq!((answer.out_of_order, rejected(&answer)), (2, vec![("out of order sample", 2)]), "{at}");
    }
}

#[test]
fn a_late_sample_collides_unless_its_series_has_a_gap_for_it() {
    let reason_at = |stored_seconds: &[i64], seconds: i64, feature_level| {
        let mut head = Head::new(HeadLimits::default());
        push(&mut head, "a", stored_seconds.iter().map(|seconds| (seconds * 1000, 1.0)));
        let before = head.view().digest();
        let labels = Labels::from_pairs([("__name__", "a")]);
        let samples = vec![(seconds * 1000, Value::Float(2.0))];
        let series = PushedSeries { labels, samples, starts: vec![], exemplars: vec![] };
        let options = PushOptions { feature_level, ..PushOptions::default() };
        let answer = head.append_pushed(&TenantId::default(), &[series], &options);
        assert_eq!(head.view().digest(), before, "only the answer differs");
        answer.rejected[0].reason.to_string()
    };
    let with_gap = [100, 110, 120, 131, 140, 160, 170, 180, 190];
    for (seconds, expected) in [
        (150, OUT_OF_ORDER_SAMPLE),
        (90, OUT_OF_ORDER_SAMPLE),
        (120, COLLIDING_SAMPLE),
        (125, COLLIDING_SAMPLE),
        (181, COLLIDING_SAMPLE),
    ] {
        assert_eq!(reason_at(&with_gap, seconds, COLLISIONS), expected, "{seconds}");
    }
    assert_eq!(reason_at(&[100, 120, 140], 110, COLLISIONS), OUT_OF_ORDER_SAMPLE, "the interval is unknown");
    assert_eq!(reason_at(&with_gap, 125, COLLISIONS - 1), OUT_OF_ORDER_SAMPLE, "the receiver knows no other reason");
}

#[test]
fn a_late_marker_interrupts_a_series_that_has_continued_without_a_break() {
    // The marker is at 150 s. It is sent with the samples of `sent_seconds`.
    let reason = |stored_seconds: &[i64], sent_seconds: &[i64]| {
        let mut head = Head::new(HeadLimits::default());
        let samples = |all: &[i64]| Vec::from_iter(all.iter().map(|seconds| (seconds * 1000, 1.0)));
        push(&mut head, "a", samples(stored_seconds));
        let before = head.view().digest();
        let samples = samples(sent_seconds).into_iter().chain([(150_000, STALE_NAN)]);
        let samples = samples.map(|(time, value)| (time, Value::Float(value))).collect();
        let labels = Labels::from_pairs([("__name__", "a")]);
        let series = PushedSeries { labels, samples, starts: vec![], exemplars: vec![] };
        let options = PushOptions { feature_level: COLLISIONS, ..PushOptions::default() };
        let answer = head.append_pushed(&TenantId::default(), &[series], &options);
        assert_eq!(head.view().digest(), before, "only the answer differs");
        answer.rejected.last().unwrap().reason.to_string()
    };
    // Another target with the same labels has taken over.
    for stored in [
        &[0, 30, 60, 90, 120, 140, 170][..],
        &[60, 90, 120, 121, 151],
        &[90, 120, 170, 200],
        &[120, 140, 170],
        &[90, 120, 140, 170, 200, 10_000],
    ] {
        assert_eq!(reason(stored, &[]), INTERRUPTING_MARKER, "{stored:?}");
    }
    assert_eq!(reason(&[60, 90, 120, 200], &[140]), OUT_OF_ORDER_SAMPLE, "the scrape at 170 s is missing");
    assert_eq!(reason(&[30, 60, 90, 170, 200], &[120, 140]), INTERRUPTING_MARKER);
    // A scrape has failed, the series has ended for a while, or its interval is unknown.
    for stored in [&[60, 90, 121, 179, 210][..], &[90, 120, 600, 630], &[120, 180], &[170, 200]] {
        assert_eq!(reason(stored, &[]), OUT_OF_ORDER_SAMPLE, "{stored:?}");
    }
    assert_eq!(reason(&[90, 120, 180, 210, 10_000], &[]), OUT_OF_BOUNDS);
}

#[test]
fn a_saved_granule_takes_few_bytes_of_memory() {
    let mut head = Head::new(HeadLimits::default());
    let series = 60;
    let granules = 12;
    for name in (0..series).map(|number| format!("m{number}")) {
        push_within(&mut head, &name, (0..granules * 128).map(|at| (at * 1000, at as f64)), 120 * MINUTE);
    }
    assert!(head.cut(1, 120 * MINUTE));
    assert!(head.shipped(&Shipped { cut: 1, keep_uncut: true, ..Shipped::default() }));
    for segment in head.view().segments() {
        segment.saved(SegmentFile { name: String::new(), size_bytes: 0, hash: 0 }, &segment.to_file());
    }
    let mut used = MemoryUse::default();
    head.view().add_memory(&mut used);
    let of_granules = used.by_structure().into_iter().filter(|(structure, _)| structure.contains("granule"));
    assert_eq!(head.stats().granules, (series * granules) as u64);
    assert!(of_granules.map(|(_, bytes)| bytes as i64).sum::<i64>() < series * granules * 10, "{used:?}");
    assert_eq!(read(&head, "m59"), (0..granules * 128).map(|at| (at * 1000, at as f64)).collect::<Vec<_>>());
}

#[test]
fn a_byte_that_changes_in_a_mapped_segment_never_changes_a_result() {
    let mut head = Head::new(HeadLimits::default());
    ["a", "b"].into_iter().for_each(|name| drop(push(&mut head, name, [(0, 137.0), (1000, 138.0)])));
    assert!(head.cut(1, 120 * MINUTE));
    let view = head.view();
    let all = [model::Matcher::equal("missing", "")];
    let segment = view.segments().next().unwrap();
    let chunks = || -> Result<Vec<_>, _> {
        let selected = view.select(&TenantId::default(), &all, TimeRange::ALL);
        selected.map(|series| series.map(|it| (it.chunks[0].times.clone(), it.chunks[0].chunk.clone()))).collect()
    };
    let sound = segment.to_file();
    let expected = chunks().unwrap();
    assert_eq!(expected.len(), 2);
    // The magic number is read only when the file is opened.
    for (at, byte) in (8..sound.len()).flat_map(|at| (0..=255).map(move |byte| (at, byte))) {
        let mut bytes = sound.to_vec();
        let is_changed = std::mem::replace(&mut bytes[at], byte) != byte;
        segment.saved(SegmentFile { name: String::new(), size_bytes: 0, hash: 0 }, &bytes.into());
        assert!(chunks().ok().is_none_or(|found| found == expected), "{byte} at {at}");
        assert_eq!(segment.verify().is_err(), is_changed);
    }
}

#[test]
fn rejected_samples_are_named() {
    let mut head = Head::new(HeadLimits { max_exemplars: 10, ..HeadLimits::default() });
    push(&mut head, "a", [(100 * MINUTE, 1.0)]);
    let answer = push(&mut head, "a", [(10 * MINUTE, 1.0), (99 * MINUTE, 1.0), (100 * MINUTE, 2.0)]);
    let expected = [("out of bounds", 1), ("out of order sample", 1), ("duplicate sample for timestamp", 1)];
    assert_eq!(rejected(&answer), expected);
    assert_eq!(rejected(&push(&mut head, "b", [(39 * MINUTE, 1.0), (40 * MINUTE, 1.0)])), [("out of bounds", 1)]);

    let exemplar = |time: i64| {
        let exemplar = Exemplar { labels: Labels::empty(), value: 1.0, timestamp: Timestamp(time) };
        SentExemplar { exemplar, is_timed: true }
    };
    let series = |name: &str, exemplars| PushedSeries {
        labels: Labels::from_pairs([("__name__", name)]),
        samples: vec![],
        starts: vec![],
        exemplars,
    };
    head.append_pushed(&TenantId::default(), &[series("a", vec![exemplar(5)])], &PushOptions::default());
    let refuse = PushOptions { refuse_new_series: Some("full".into()), ..PushOptions::default() };
    let both = [series("a", vec![exemplar(4)]), series("new", vec![exemplar(4)])];
    let answer = head.append_pushed(&TenantId::default(), &both, &refuse);
    let of = |name: &str, reason: &'static str| {
        let series = Labels::from_pairs([("__name__", name)]).series_hash();
        Rejected { exemplars: 1, ..Rejected::new(series, reason) }
    };
    assert_eq!(answer.rejected, [of("a", "out of order exemplar"), of("new", "exemplar of an unknown series")]);
}

#[test]
fn samples_within_the_window_may_come_in_any_order_and_the_first_value_wins() {
    let mut head = Head::new(HeadLimits::default());
    let window = 1000 * MINUTE;
    push(&mut head, "a", [(999 * MINUTE, 1.0), (window, 1.0)]);
    let answer = push_within(&mut head, "a", (-1..1000).rev().map(|minute| (minute * MINUTE, 2.0)), window);
    assert_eq!(rejected(&answer), [("too old sample", 1)]);
    let expected = (0..=1000).map(|minute| (minute * MINUTE, if minute < 999 { 2.0 } else { 1.0 }));
    assert_eq!(read(&head, "a"), expected.collect::<Vec<_>>());
    assert!(head.cut(1, 240 * MINUTE));
    assert!(!head.view().has_open_before(240 * MINUTE), "no granule spans the end of a window");
}

#[test]
fn samples_of_shipped_windows_are_kept_until_their_own_cut_is_shipped() {
    let mut head = Head::new(HeadLimits::default());
    let ship = |head: &mut Head, cut, minutes| {
        assert!(head.shipped(&Shipped {
            cut,
            catalog_version: cut,
            drop_before_ms: minutes * MINUTE,
            keep_uncut: true,
            ..Shipped::default()
        }));
    };
    push(&mut head, "a", [(0, 1.0), (500 * MINUTE, 1.0)]);
    assert!(head.cut(1, 480 * MINUTE));
    ship(&mut head, 1, 120);
    assert_eq!(push_within(&mut head, "late", [(MINUTE, 2.0)], 600 * MINUTE).stored, 1);
    ship(&mut head, 1, 240);
    assert_eq!(read(&head, "late"), [(MINUTE, 2.0)]);
    assert!(head.cut(2, 480 * MINUTE));
    assert_eq!(head.view().cut_contents(2).unwrap()[0].series().unwrap().next().unwrap().labels.metric(), "late");
    ship(&mut head, 2, 360);
    assert_eq!(read(&head, "late"), []);
}

#[test]
fn a_zero_is_stored_once_at_each_recent_start() {
    let mut head = Head::new(HeadLimits::default());
    // With this window, a zero that was appended out of order would be stored.
    let options =
        PushOptions { start_use: record::StartUse::Zero, out_of_order_ms: 600 * MINUTE, ..Default::default() };
    for (time, start) in [(100, 10), (101, 10), (103, 102), (103, 102), (105, 102), (107, 104), (108, 108)] {
        let series = PushedSeries {
            labels: Labels::from_pairs([("__name__", "a")]),
            samples: vec![(time * MINUTE, Value::Float(1.0))],
            starts: vec![start * MINUTE],
            exemplars: vec![],
        };
        assert_eq!(rejected(&head.append_pushed(&TenantId::default(), &[series], &options)), []);
    }
    let expected = [(100, 1.0), (101, 1.0), (102, 0.0), (103, 1.0), (105, 1.0), (107, 1.0), (108, 1.0)];
    assert_eq!(read(&head, "a"), expected.map(|(time, value)| (time * MINUTE, value)));
}

#[test]
fn exemplars_have_the_window_of_their_record() {
    for (feature_level, refused) in [(record::LATE_EXEMPLARS - 1, [0, 1, 1]), (record::LATE_EXEMPLARS, [0, 0, 1])] {
        let mut head = Head::new(HeadLimits { max_exemplars: 10, ..HeadLimits::default() });
        let options = PushOptions { out_of_order_ms: 5 * MINUTE, feature_level, ..PushOptions::default() };
        let push = |minute: i64| {
            let exemplar = Exemplar { labels: Labels::empty(), value: 1.0, timestamp: Timestamp(minute * MINUTE) };
            let series = PushedSeries {
                labels: Labels::from_pairs([("__name__", "a")]),
                samples: vec![(20 * MINUTE, Value::Float(1.0))],
                starts: vec![],
                exemplars: vec![SentExemplar { exemplar, is_timed: true }],
            };
            head.append_pushed(&TenantId::default(), &[series], &options).refused_exemplars
        };
        assert_eq!([20, 16, 14].map(push), refused, "level {feature_level}");
    }
}

#[test]
fn a_deletion_removes_the_exemplars_of_its_tenant_series_and_times() {
    let mut head = Head::new(HeadLimits { max_exemplars: 100, ..HeadLimits::default() });
    let tenants = ["a", "b"].map(|name| TenantId::new(name).unwrap());
    let mut batch = record::PushedBatch::default();
    for metric in ["deleted", "kept"] {
        batch.begin(Labels::from_pairs([("__name__", metric)]).borrowed());
        batch.add_sample(3, Value::Float(1.0), 0);
        for time_ms in 1..=3 {
            let exemplar = Exemplar { labels: Labels::empty(), value: 1.0, timestamp: Timestamp(time_ms) };
            batch.add_exemplar(SentExemplar { exemplar, is_timed: true });
        }
    }
    for tenant in &tenants {
        head.append_pushed(tenant, batch.iter(), &PushOptions::default());
    }
    let (selectors, range) =
        ([vec![Matcher::equal("__name__", "deleted")]], TimeRange::new(Timestamp(2), Timestamp(3)));
    assert!(head.delete_exemplars(&tenants[0], &selectors, range));
    assert!(!head.delete_exemplars(&tenants[0], &selectors, range), "the entry is repeated");
    let times_of = |tenant| {
        let found = head.view().exemplars(tenant, &[Vec::new()], 0..=9);
        Vec::from_iter(found.iter().flat_map(|(_, all)| all).map(|exemplar| exemplar.timestamp.as_ms()))
    };
    assert_eq!(tenants.each_ref().map(times_of), [vec![1, 3, 1, 2, 3], vec![1, 2, 3, 1, 2, 3]]);
}
