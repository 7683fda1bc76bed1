//! Golden files of the durable formats: a segment, and the rest of a snapshot. Every later version must read them.

#![expect(clippy::unwrap_used, reason = "a test stops where something fails")]

use std::fs;
use std::path::PathBuf;
use std::sync::Arc;

use bytes::Bytes;
use chunk::{Chunk, Markers};
use head::{Head, HeadLimits, SegmentFile};
use model::{Histogram, Labels, Metadata, MetricType, STALE_NAN, TargetId, TenantId, TimeRange, Value};
use proto::entry::{Claim, DeltaRange, Rewind, Shipped};
use record::{
    LayoutChange, LayoutDefinition, Outcome, PARTS_ARE_KEPT, PushOptions, PushedSeries, ScrapeKind, ScrapeRow,
};

const SEGMENT: &str = "v1.seg";
const OPEN: &str = "level-2.head";
const OPEN_OF_LEVEL_4: &str = "level-4.head";
const OPEN_OF_LEVEL_5: &str = "level-5.head";
const OPEN_OF_LEVEL_6: &str = "level-6.head";
const WINDOW_MS: i64 = 1_000;

fn file(name: &str) -> PathBuf {
    PathBuf::from("tests/data").join(name)
}

/// Scrapes two series and a histogram; the second series is missing if `is_gone`.
fn scrape(head: &mut Head, target: u128, tick: i64, is_gone: bool) {
    let gauge = Metadata { metric_type: MetricType::Gauge, help: "A gauge.".into(), unit: "".into() };
    let names = if is_gone { vec!["a", "h"] } else { vec!["a", "b", "h"] };
    let instance = target.to_string();
    let definition = LayoutDefinition {
        common: Labels::from_pairs([("instance", instance.as_str()), ("job", "ünï")]),
        series: names.iter().map(|name| Labels::from_pairs([("__name__", *name)])).collect(),
        families: vec![("a".into(), gauge)],
    };
    let mut values: Vec<f64> = vec![tick as f64 / 8.0, 0.0];
    if !is_gone {
        values.insert(1, 1e300);
    }
    let mut row = Vec::new();
    chunk::row::encode(&values, None, None, &mut row);
    let last = names.len() as u32 - 1;
    let row = ScrapeRow {
        target: TargetId(target),
        part: 0,
        parts: 2,
        owner_epoch: 3,
        tick_ms: tick,
        timestamp_ms: tick,
        interval_ms: 10,
        kind: ScrapeKind::Row,
        layout: definition.hash(),
        change: LayoutChange::Defined(definition),
        row: &row,
        reference: 0,
        becomes_reference: true,
        timed: vec![],
        track_timestamps_staleness: false,
        out_of_order_ms: 0,
        histograms: vec![(
            last,
            Arc::new(Histogram { count: 3.0, zero_count: 3.0, sum: tick as f64, ..Histogram::default() }),
        )],
        starts: vec![(0, 5)],
        exemplars: vec![],
        refuse_new_series: None,
        limits: record::RecordLimits::default(),
        feature_level: PARTS_ARE_KEPT,
        routing: ring::Routing::default(),
        site: None,
        start_use: Default::default(),
        increases: Default::default(),
        is_buffered: false,
        failed_without_lease: false,
        awaits_other_parts: false,
        writer: 0,
    };
    assert_eq!(head.append_scrape(&TenantId::default(), &row).outcome, Outcome::Stored);
}

/// A head with a segment, and with all kinds of state that are not in segments.
fn golden() -> Head {
    let mut head = Head::new(HeadLimits { window_ms: WINDOW_MS, tick_window_ms: 300, ..HeadLimits::default() });
    for at in 0..40 {
        scrape(&mut head, 1, 10 + 10 * at, at > 30);
        scrape(&mut head, 2, 15 + 10 * at, false);
    }
    let pushed = |time: i64| PushedSeries {
        labels: Labels::from_pairs([("__name__", "pushed")]),
        samples: vec![(time, Value::Float(time as f64)), (time + 1, Value::Float(STALE_NAN))],
        starts: vec![7],
        exemplars: vec![],
    };
    head.append_pushed(&TenantId::default(), &[pushed(100)], &PushOptions::default());
    assert!(head.cut(1, WINDOW_MS));
    for at in 0..3 {
        scrape(&mut head, 1, WINDOW_MS + 10 * at, at == 2);
    }
    head.append_pushed(&TenantId::default(), &[pushed(WINDOW_MS)], &PushOptions::default());
    assert!(head.fence(model::Slot(9), 1));
    head
}

/// The same with an election, pushed metadata and a resize.
fn golden_of_level_4() -> Head {
    let mut head = golden();
    let tenant = TenantId::new("team-a").unwrap();
    for (replica, newest_ms) in [(1, 10), (1, 20), (2, 50)] {
        let claim = Claim { replica, newest_ms, probe: 3, probe_times_ms: vec![newest_ms], ..Claim::default() };
        assert!(
            head.claim(&tenant, &ring::Routing::default(), TargetId(4), None, &claim, record::PUSH_OPTIONS).is_some()
        );
    }
    let metadata = Metadata { metric_type: MetricType::Gauge, help: "Help.".into(), unit: "bytes".into() };
    head.put_metadata(&tenant, vec![("pushed".into(), metadata)], 60);
    assert!(head.resize_tenant(&tenant, 2, &[]).unwrap());
    head
}

/// The same with a replica that waits for its election, and forgotten resizes.
fn golden_of_level_5() -> Head {
    let mut head = golden_of_level_4();
    let tenant = TenantId::new("team-a").unwrap();
    let claim = Claim { replica: 1, newest_ms: 90, probe: 3, probe_times_ms: vec![90], ..Claim::default() };
    let slots = ring::TenantSlots::new(2, 1).unwrap();
    assert_eq!(head.claim(&tenant, &slots.into(), TargetId(4), None, &claim, record::LONG_INTERVALS).unwrap().len(), 1);
    head.forget_resizes(2, &[]);
    head
}

/// The same with samples in the future, a sum of deltas, and an election by covered times.
fn golden_of_level_6() -> Head {
    let mut head = golden_of_level_5();
    let tenant = TenantId::default();
    let slots = ring::TenantSlots::new(2, 1).unwrap();
    head.rewind(&Rewind { now_ms: -100_000, ..Rewind::default() });
    let mut batch = record::PushedBatch::default();
    batch.begin(Labels::from_pairs([("__name__", "sum")]).borrowed());
    batch.add_sample(5_000, Value::Float(2.0), 0);
    batch.set_delta(DeltaRange { stream: 9, start_ns: 4_000_000_000, end_ns: 5_000_000_000 });
    let options = PushOptions {
        routing: slots.into(),
        feature_level: record::SUMMED_DELTAS,
        wall_ms: 5_001,
        ..PushOptions::default()
    };
    assert_eq!(head.append_pushed(&tenant, batch.iter(), &options).stored, 1);
    let claim =
        Claim { replica: 1, probe: 3, probe_times_ms: vec![10, 20], times_ms: vec![10, 20, 90], ..Claim::default() };
    assert_eq!(head.claim(&tenant, &slots.into(), TargetId(5), None, &claim, record::COVERED_TIMES).unwrap().len(), 2);
    head
}

/// The files of a snapshot: the segment's, and that of everything else.
fn save(head: &Head) -> (Vec<u8>, Vec<u8>) {
    let view = head.view();
    let segments: Vec<_> = view.segments().collect();
    assert_eq!(segments.len(), 1);
    let bytes = segments[0].to_file();
    let file = SegmentFile { name: SEGMENT.to_owned(), size_bytes: bytes.len() as u64, hash: 7 };
    segments[0].saved(file, &bytes);
    (bytes.to_vec(), view.open_file())
}

/// All samples as text; histograms by their sum.
fn samples(head: &Head) -> Vec<String> {
    let mut all = Vec::new();
    for series in head.view().select(&TenantId::default(), &[], TimeRange::ALL).map(Result::unwrap) {
        for one in &series.chunks {
            let mut row_times = Vec::new();
            chunk::times::Times::parse(&one.times).unwrap().0.decode(&mut row_times).unwrap();
            let chunk = Chunk::parse(&one.chunk).unwrap();
            let mut times = Vec::new();
            if chunk.kind() == chunk::Kind::Floats {
                let mut values = Vec::<f64>::new();
                chunk.read_into(&row_times, TimeRange::ALL, Markers::Keep, &mut times, &mut values).unwrap();
                all.extend(times.iter().zip(values).map(|(time, value)| format!("{} {time} {value}", series.labels)));
            } else {
                let mut values = Vec::<Histogram>::new();
                chunk.read_into(&row_times, TimeRange::ALL, Markers::Keep, &mut times, &mut values).unwrap();
                let lines = times.iter().zip(values);
                all.extend(lines.map(|(time, value)| format!("{} {time} sum {}", series.labels, value.sum)));
            }
        }
    }
    all
}

#[test]
fn snapshots_of_all_levels_can_be_read() {
    check_loaded(OPEN, golden());
    check_loaded(OPEN_OF_LEVEL_4, golden_of_level_4());
    check_loaded(OPEN_OF_LEVEL_5, golden_of_level_5());
    check_loaded(OPEN_OF_LEVEL_6, golden_of_level_6());
}

fn check_loaded(open: &str, head: Head) {
    let segment = Bytes::from(fs::read(file(SEGMENT)).unwrap());
    let described = SegmentFile { name: SEGMENT.to_owned(), size_bytes: segment.len() as u64, hash: 7 };
    let loaded = Head::load(&fs::read(file(open)).unwrap(), |name| {
        assert_eq!(name, SEGMENT);
        Ok((described.clone(), segment.clone()))
    });
    let loaded = loaded.unwrap();
    loaded.view().segments().for_each(|segment| segment.verify().unwrap());
    let expected = samples(&head);
    assert!(expected.len() > 200, "it has {} samples", expected.len());
    assert_eq!(samples(&loaded), expected);
    save(&head);
    assert_eq!(loaded.view().digest(), head.view().digest());
}

/// Each version of zstd may compress an open file differently, so those files are compared after decompression. A segment is
/// compared as it is, because replicas compare the hashes of their segments.
#[test]
fn written_snapshots_match_the_golden_files() {
    let (segment, open) = save(&golden());
    let of_level_4 = save(&golden_of_level_4()).1;
    let of_level_5 = save(&golden_of_level_5()).1;
    let of_level_6 = save(&golden_of_level_6()).1;
    for (name, bytes) in [
        (SEGMENT, segment),
        (OPEN, open),
        (OPEN_OF_LEVEL_4, of_level_4),
        (OPEN_OF_LEVEL_5, of_level_5),
        (OPEN_OF_LEVEL_6, of_level_6),
    ] {
        if std::env::var_os("UPDATE_EXPECT").is_some() {
            fs::write(file(name), &bytes).unwrap();
        }
        let content = |bytes: Vec<u8>| if name == SEGMENT { bytes } else { zstd::decode_all(&bytes[..]).unwrap() };
        assert!(content(fs::read(file(name)).unwrap()) == content(bytes), "{name} has other bytes");
    }
}

#[test]
fn a_loaded_head_stays_equal_when_the_ids_of_dropped_labels_are_used_again() {
    let mut head = Head::new(HeadLimits { window_ms: WINDOW_MS, ..HeadLimits::default() });
    // The series `b` ends in the first window, which is dropped.
    for (tick, is_gone) in [(10, false), (20, true), (WINDOW_MS, true)] {
        scrape(&mut head, 1, tick, is_gone);
    }
    assert!(head.cut(1, WINDOW_MS));
    assert!(head.shipped(&Shipped {
        cut: 1,
        catalog_version: 1,
        drop_before_ms: WINDOW_MS,
        keep_uncut: true,
        ..Shipped::default()
    }));
    assert_eq!(head.series_count(), 2);
    let mut loaded = Head::load(&head.view().open_file(), |name| panic!("{name} was dropped")).unwrap();
    for head in [&mut head, &mut loaded] {
        scrape(head, 2, WINDOW_MS + 5, true);
    }
    assert_eq!(loaded.view().digest(), head.view().digest());
}
