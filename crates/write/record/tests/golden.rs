//! Entries of a data shard, as feature levels 2 to 4 write them, stay readable.

use std::fs;

use bytes::Bytes;
use model::{Labels, Metadata, MetricType, TargetId, Value};
use prost::Message;
use proto::entry::entry::Entry as Command;
use proto::entry::{self, record::Record as Body};
use proto::quota;
use record::{LayoutChange, LayoutDefinition, ScrapeKind, decode_samples, decode_scrape, encode_definition};

/// The feature levels with an entry of their own, its file, and the ring of its records.
const LEVELS: [(u32, &str, &str); 3] = [
    (2, "tests/data/level-2.entry", ""),
    (3, "tests/data/level-3.entry", "eu-west-1"),
    (4, "tests/data/level-4.entry", "eu-west-1"),
];
const VALUES: [f64; 2] = [1.5, 7.0];

fn definition() -> LayoutDefinition {
    let metadata = Metadata { metric_type: MetricType::Counter, help: "Requests.".into(), unit: "".into() };
    LayoutDefinition {
        common: Labels::from_pairs([("instance", "a:80"), ("job", "ünï")]),
        series: ["up", "requests_total"].map(|name| Labels::from_pairs([("__name__", name)])).to_vec(),
        families: vec![("requests".into(), metadata)],
    }
}

fn golden(feature_level: u32, ring: &str) -> entry::Entry {
    let has_level_4 = feature_level >= 4;
    let layout = definition();
    let mut row = Vec::new();
    chunk::row::encode(&VALUES, None, None, &mut row);
    let scrape = entry::Scrape {
        target_id: Bytes::copy_from_slice(&7u128.to_be_bytes()),
        part: 1,
        parts: 2,
        owner_epoch: 3,
        tick_ms: 1_700_000_000_000,
        timestamp_ms: 1_700_000_000_001,
        interval_ms: 15_000,
        layout: Bytes::copy_from_slice(&layout.hash().0.to_be_bytes()),
        definition: Some(encode_definition(&layout)),
        row: row.into(),
        becomes_reference: true,
        start_slots: vec![1],
        start_ages: vec![60_001],
        failed_without_lease: has_level_4,
        ..entry::Scrape::default()
    };
    let mut times = Vec::new();
    let mut values = Vec::new();
    chunk::times::encode(&[1_700_000_000_000, 1_700_000_001_000], &mut times);
    chunk::floats::encode(&VALUES, &mut values);
    let samples = entry::Samples {
        series: Some(encode_definition(&LayoutDefinition {
            series: vec![Labels::from_pairs([("__name__", "pushed")])],
            ..LayoutDefinition::default()
        })),
        float_counts: vec![2],
        float_times: times.into(),
        float_values: values.into(),
        out_of_order_window_ms: if has_level_4 { 600_000 } else { 0 },
        ..entry::Samples::default()
    };
    let record = |body| entry::Record {
        tenant: "team-a".to_owned(),
        record: Some(body),
        ring: ring.to_owned(),
        slots: has_level_4.then_some(entry::TenantSlots { resize: 5, count: 2 }),
        ..entry::Record::default()
    };
    let mut records = vec![record(Body::Scrape(scrape)), record(Body::Samples(samples))];
    if has_level_4 {
        let target_id = Bytes::copy_from_slice(&8u128.to_be_bytes());
        let claim = entry::Claim {
            target_id,
            replica: 1,
            newest_ms: 30_000,
            probe: 2,
            probe_times_ms: vec![15_000, 30_000],
            times_ms: Vec::new(),
            ..entry::Claim::default()
        };
        let families = layout.families.iter().map(|(name, metadata)| record::encode_family(name, metadata)).collect();
        records.extend([Body::Claim(claim), Body::Metadata(entry::Families { families })].map(record));
    }
    let batch = entry::Batch { map_epoch: 4, wall_ms: 1_700_000_000_500, records, feature_level, room_since_ms: 0 };
    entry::Entry { entry: Some(Command::Batch(batch)) }
}

/// Another version of zstd may produce other bytes, which is harmless: then `UPDATE_EXPECT=1` rewrites the file, but keep the old
/// one and read both.
#[test]
fn the_entries_of_all_levels_are_written() {
    for (level, file, ring) in LEVELS {
        let written = golden(level, ring).encode_to_vec();
        if std::env::var_os("UPDATE_EXPECT").is_some() {
            fs::write(file, &written).unwrap();
        }
        assert!(fs::read(file).unwrap() == written, "{file} differs from what is written");
    }
}

#[test]
fn the_entries_of_all_levels_are_read() {
    for (level, file, ring) in LEVELS {
        let entry = entry::Entry::decode(&*fs::read(file).unwrap()).unwrap();
        let Some(Command::Batch(batch)) = entry.entry else { panic!("it is a batch") };
        let [first, second, ..] = &batch.records[..] else { panic!("it has two records") };
        let Some(Body::Scrape(scrape)) = &first.record else { panic!("the first one is a scrape") };
        let row = decode_scrape(scrape, first, None, batch.feature_level).unwrap();
        assert_eq!((row.target, row.part, row.parts, row.kind), (TargetId(7).in_ring(ring), 1, 2, ScrapeKind::Row));
        assert_eq!(
            (row.routing.tenant.count(), row.failed_without_lease),
            if level < 4 { (4096, false) } else { (2, true) }
        );
        assert_eq!((row.layout, row.starts), (definition().hash(), vec![(1, 1_699_999_940_000)]));
        assert!(matches!(row.change, LayoutChange::Defined(found) if found == definition()));
        let mut values = vec![0.0; 2];
        chunk::row::decode(row.row, None, &mut values).unwrap();
        assert_eq!(values, VALUES);
        let Some(Body::Samples(samples)) = &second.record else { panic!("the second one has pushed samples") };
        let pushed: Vec<_> = decode_samples(samples).unwrap().iter().map(record::PushedRef::to_series).collect();
        let read: Vec<_> = pushed[0].samples.iter().map(|(time, value)| (*time, as_float(value))).collect();
        assert_eq!(read, [(1_700_000_000_000, Some(1.5)), (1_700_000_001_000, Some(7.0))]);
    }
}

#[test]
fn the_commands_of_level_5_keep_their_bytes() {
    let shipped = entry::Shipped { cut: 1, drop_around_unshipped: true, ..entry::Shipped::default() };
    let forget = Command::ForgetResizes(entry::ForgetResizes { over: 7, tenants: vec!["a".to_owned()] });
    let collect = Command::Collect(quota::Collect { round: 2, released: vec![3, 1], ..quota::Collect::default() });
    let total = Some(quota::Room { left: 9, ..quota::Room::default() });
    let rooms = Some(quota::Rooms { total, per_metric: Some(0), ..quota::Rooms::default() });
    let grant = Command::Grant(quota::Grant { round: 2, rooms, ..quota::Grant::default() });
    for (command, bytes) in [
        (Command::Shipped(shipped), &[0x1a, 4, 8, 1, 0x28, 1][..]),
        (forget, &[0x4a, 5, 8, 7, 0x12, 1, b'a']),
        (collect, &[0x5a, 6, 0x10, 2, 0x22, 2, 3, 1]),
        (grant, &[0x62, 10, 0x10, 2, 0x1a, 6, 0x22, 2, 0x18, 9, 0x30, 0]),
    ] {
        assert_eq!(entry::Entry { entry: Some(command) }.encode_to_vec(), bytes);
    }
}

fn as_float(value: &Value) -> Option<f64> {
    match value {
        Value::Float(value) => Some(*value),
        Value::Histogram(_) => None,
    }
}

#[test]
fn the_additions_of_level_6_keep_their_bytes() {
    fn check<M: Message + Default + PartialEq>(message: &M, bytes: &[u8]) {
        assert_eq!(message.encode_to_vec(), bytes);
        assert!(M::decode(bytes).is_ok_and(|read| read == *message));
    }
    let rewind = entry::Rewind { now_ms: 1, shipped_until_ms: 2, last_shipped: 3 };
    check(&entry::Entry { entry: Some(Command::Rewind(rewind)) }, b"\x82\x05\x06\x08\x01\x10\x02\x18\x03");
    let selectors = vec![entry::delete_exemplars::Selector::default()];
    let deletion = entry::DeleteExemplars { tenant: "t".to_owned(), selectors, start_ms: 1, end_ms: 2 };
    check(
        &entry::Entry { entry: Some(Command::DeleteExemplars(deletion)) },
        b"\x72\x09\x0a\x01t\x12\x00\x18\x02\x20\x04",
    );
    check(&entry::Shipped { keep_alive_timed: true, ..Default::default() }, b"\x88\x05\x01");
    check(&entry::Shipped { keep_exposed_timed: true, ..Default::default() }, b"\x98\x05\x01");
    check(&entry::Shipped { keep_after_cut: true, ..Default::default() }, b"\x80\x05\x01");
    check(&entry::Claim { times_ms: vec![1, 2], ..Default::default() }, b"\x82\x05\x02\x02\x04");
    check(&entry::Scrape { kind: entry::ScrapeKind::Reservation.into(), ..Default::default() }, b"\x40\x50");
    let delta = entry::Delta { series: 1, range: Some(entry::DeltaRange { stream: 2, start_ns: 3, end_ns: 4 }) };
    let bytes = b"\x82\x05\x11\x08\x01\x12\x0d\x09\x02\0\0\0\0\0\0\0\x10\x06\x18\x08";
    check(&entry::Samples { deltas: vec![delta], ..Default::default() }, bytes);
}

#[test]
fn the_additions_of_level_8_keep_their_bytes() {
    let scrape = entry::Scrape { start_use: entry::StartUse::Zero.into(), ..Default::default() };
    assert_eq!(scrape.encode_to_vec(), b"\xd8\x01\x01");
    let samples = entry::Samples { start_use: entry::StartUse::KeepAndZero.into(), ..Default::default() };
    assert_eq!(samples.encode_to_vec(), b"\x68\x02");
}

#[test]
fn references_and_the_samples_of_claims_have_their_bytes() {
    let references = entry::References {
        series_count: 2,
        labeled: vec![1],
        places: Bytes::from_static(b"\x00\x01\x0e"),
        checksum: 9,
        sites: vec![3],
        slots: vec![5, 1],
        ..Default::default()
    };
    let decoded = record::decode_references(&references).unwrap();
    assert_eq!((decoded.places, decoded.slots), (vec![7], vec![model::Slot(5), model::Slot(6)]));
    let samples = Some(entry::Samples { references: Some(references), ..Default::default() });
    let bytes: &[u8] = b"\xa0\x05\x04\xaa\x05\x23\x72\x21\x08\x02\x12\x01\x01\x22\x03\x00\x01\x0e\x29\x09\0\0\0\0\0\0\0\x32\x08\x03\0\0\0\0\0\0\0\x3a\x02\x05\x01";
    assert_eq!(entry::Claim { key: Some(4), samples, ..Default::default() }.encode_to_vec(), bytes);
}

#[test]
fn the_additions_of_level_9_keep_their_bytes() {
    let verdict =
        entry::Verdict { refusals: vec![record::encode_refusal("a".to_owned(), &[2, 3, 7])], ..Default::default() };
    assert_eq!(verdict.encode_to_vec(), b"\x22\x08\x0a\x01a\x12\x03\x02\x01\x04");
    let batch = entry::Batch { room_since_ms: 5, ..Default::default() };
    assert_eq!(batch.encode_to_vec(), b"\x28\x05");
    let limits = record::RecordLimits::of(&entry::Record { verdict: Some(verdict), ..Default::default() }, &batch);
    assert_eq!(Vec::from_iter((0..9).filter(|position| limits.refusal_at(*position).is_some())), [2, 3, 7]);
    assert_eq!(entry::Cut { is_early: true, ..Default::default() }.encode_to_vec(), b"\x20\x01");
    let ended = vec![entry::EndedSeries { tenant: "t".to_owned(), series: vec![4, 1] }];
    let early = Some(entry::EarlyDrop { before_ms: 1, ended, last_move: 2 });
    let bytes = b"\x92\x05\x0d\x08\x01\x12\x07\x0a\x01t\x12\x02\x04\x01\x18\x02";
    assert_eq!(entry::Shipped { early, ..Default::default() }.encode_to_vec(), bytes);
}

#[test]
fn the_additions_of_level_10_keep_their_bytes() {
    let histogram_refusals = vec![record::encode_refusal("a".to_owned(), &[2, 3])];
    let verdict = entry::Verdict { histogram_refusals, ..Default::default() };
    assert_eq!(verdict.encode_to_vec(), b"\x2a\x07\x0a\x01a\x12\x02\x02\x01");
    let record = entry::Record { verdict: Some(verdict), ..Default::default() };
    let limits = record::RecordLimits::of(&record, &entry::Batch::default());
    assert_eq!(Vec::from_iter((0..9).filter(|position| limits.histogram_refusal_at(*position).is_some())), [2, 3]);
}
