use std::collections::BTreeMap;

use model::Timestamp;
use proptest::prelude::*;
use series::Samples;

use super::{chunk, file, text, uvarint, varint, with_checksum};
use crate::{Head, HeadFiles, HeadReader};

const PAGE: usize = 32 << 10;

fn series(reference: u64, name: &str) -> Vec<u8> {
    [vec![1], reference.to_be_bytes().into(), vec![1], text("__name__"), text(name)].concat()
}

fn samples(reference: u64, times: impl IntoIterator<Item = i64>) -> Vec<u8> {
    let rows =
        times.into_iter().flat_map(|time| [varint(0), varint(time), (time as f64).to_be_bytes().into()].concat());
    [vec![2], reference.to_be_bytes().into(), vec![0; 8], rows.collect()].concat()
}

fn tombstone(reference: u64, first: i64, last: i64) -> Vec<u8> {
    [vec![3], reference.to_be_bytes().into(), varint(first), varint(last)].concat()
}

/// `flags` select the compression.
fn segment(flags: u8, records: &[Vec<u8>]) -> Vec<u8> {
    let mut bytes = Vec::new();
    for record in records {
        let stored = match flags {
            8 => snap::raw::Encoder::new().compress_vec(record).unwrap(),
            16 => zstd::encode_all(&record[..], 1).unwrap(),
            _ => record.clone(),
        };
        let mut rest = &stored[..];
        let mut is_first = true;
        while is_first || !rest.is_empty() {
            if PAGE - bytes.len() % PAGE < 7 {
                bytes.resize(bytes.len().next_multiple_of(PAGE), 0);
            }
            let fragment = rest.split_off(..rest.len().min(PAGE - bytes.len() % PAGE - 7)).unwrap();
            bytes.push(flags | [[3, 4], [2, 1]][usize::from(is_first)][usize::from(rest.is_empty())]);
            bytes.extend(
                [&(fragment.len() as u16).to_be_bytes()[..], &crc32c::crc32c(fragment).to_be_bytes(), fragment]
                    .concat(),
            );
            is_first = false;
        }
    }
    bytes
}

/// A file of chunks, each with its reference and its encoding.
fn chunks(all: &[(u64, u8, &[i64])]) -> Vec<u8> {
    let mut bytes = vec![0x01, 0x30, 0xbc, 0x91, 1, 0, 0, 0];
    for (reference, encoding, times) in all {
        let header = [*reference as i64, times[0], times[times.len() - 1]].map(i64::to_be_bytes);
        let data = chunk(times);
        bytes.extend(with_checksum(&[header.concat(), vec![*encoding], uvarint(data.len() as u64), data].concat()));
    }
    [bytes, vec![0; 100]].concat()
}

/// The sorted times by metric, and the errors.
fn replay(wal: &[Vec<u8>], wbl: &[u8], chunks: &[u8], blocks_end: i64) -> (BTreeMap<String, Vec<i64>>, Vec<String>) {
    let wal = wal.iter().enumerate().map(|(number, bytes)| file(&format!("wal/{number}"), bytes)).collect();
    let files = HeadFiles { wal, wbl: vec![file("wbl", wbl)], chunks: vec![file("chunks", chunks)] };
    let mut reader = HeadReader::new(Head::scan(files, Timestamp(blocks_end)).unwrap());
    let mut found = BTreeMap::<String, Vec<i64>>::new();
    let mut errors = Vec::new();
    let mut samples = Samples::new();
    loop {
        match reader.next_piece(&mut samples) {
            Ok(Some(labels)) => found.entry(labels.metric().to_owned()).or_default().extend(&samples.float_times),
            Ok(None) => break,
            Err(error) => errors.push(error.to_string()),
        }
    }
    found.values_mut().for_each(|times| times.sort_unstable());
    (found, errors)
}

#[track_caller]
fn check(found: (BTreeMap<String, Vec<i64>>, Vec<String>), expected: &str) {
    assert_eq!(format!("{:?} {:?}", found.0, found.1), expected);
}

#[test]
fn records_are_joined_and_decompressed() {
    for flags in [0, 8, 16] {
        let wal = segment(flags, &[series(1, "a"), samples(1, 0..20_000), samples(1, 20_000..20_010)]);
        let (found, errors) = replay(&[wal], &[], &[], 0);
        assert!(found["a"].iter().copied().eq(0..20_010) && errors.is_empty(), "{flags}: {errors:?}");
    }
}

#[test]
fn samples_are_replayed_as_in_prometheus() {
    let first =
        [series(1, "a"), series(2, "b"), samples(1, [5, 10, 30, 20, 30, 40]), samples(9, [50]), samples(2, [10, 20])];
    // The first series gets a second reference, and the second one is moved to a block and then returns.
    let second = [
        series(3, "a"),
        samples(3, [35, 50, 60]),
        tombstone(3, 40, 50),
        tombstone(2, i64::MIN, i64::MAX),
        series(4, "b"),
        samples(4, [15]),
    ];
    let wal = [segment(0, &first), segment(0, &second)];
    check(replay(&wal, &[], &[], 10), r#"{"a": [10, 30, 60], "b": [15]} []"#);
    check(
        replay(&wal, &segment(0, &[samples(1, [20, 3, 45])]), &[], 10),
        r#"{"a": [3, 10, 20, 30, 60], "b": [15]} []"#,
    );
    let checkpoint = segment(0, &[[vec![14], 30i64.to_be_bytes().into()].concat()]);
    check(replay(&[checkpoint, wal[0].clone()], &[], &[], 10), r#"{"a": [30, 40]} []"#);
}

#[test]
fn chunks_come_before_the_wal_which_replaces_damaged_ones() {
    let wal = [segment(0, &[series(1, "a"), samples(1, [10, 20, 30, 40])])];
    let mut chunks = chunks(&[(1, 1, &[1, 2]), (1, 1, &[5, 11, 21]), (1, 0x81, &[3]), (7, 1, &[50])]);
    check(replay(&wal, &[], &chunks, 10), r#"{"a": [3, 11, 21, 30, 40]} []"#);
    chunks[40] ^= 1;
    check(replay(&wal, &[], &chunks, 10), r#"{"a": [10, 20, 30, 40]} []"#);
}

#[test]
fn only_the_last_record_may_be_torn() {
    let whole = segment(0, &[series(1, "a"), samples(1, [1]), samples(1, [2])]);
    let later = segment(0, &[samples(1, [3])]);
    let last_record = whole.len() - 34;
    for length in last_record + 1..whole.len() {
        let torn = whole[..length].to_vec();
        check(replay(&[torn.clone(), Vec::new()], &[], &[], 0), r#"{"a": [1]} []"#);
        check(
            replay(&[torn, later.clone()], &[], &[], 0),
            r#"{"a": [1, 3]} ["wal/0, at byte 62: the segment ends within a record"]"#,
        );
    }
    let mut damaged = whole;
    damaged[last_record + 10] ^= 1;
    check(replay(&[damaged], &[], &[], 0), r#"{"a": [1]} ["wal/0, at byte 62: the checksum is wrong"]"#);
}

proptest! {
    #[test]
    fn any_record_is_read_or_refused(kind in 0u8..16, rest in prop::collection::vec(prop_oneof![0u8..4, any::<u8>()], 0..120)) {
        let wal = segment(0, &[series(0, "a"), [vec![kind], rest.clone()].concat(), series(99, "z"), samples(99, [i64::MAX - 1])]);
        let (found, _) = replay(&[wal], &rest, &[&[0x01, 0x30, 0xbc, 0x91, 1][..], &rest].concat(), 0);
        prop_assert_eq!(&found["z"], &[i64::MAX - 1]);
    }
}
