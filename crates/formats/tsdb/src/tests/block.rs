use model::{TimeRange, Timestamp};
use series::Samples;

use super::{chunk, file, text, uvarint, varint, with_checksum};
use crate::{BlockFiles, BlockReader};

/// More than the positions that are held in tests.
const SYMBOLS: [&str; 7] = ["__name__", "a", "b", "c", "job", "up", "x"];
const SERIES: [(&str, &[&[i64]]); 3] =
    [("a", &[&[10, 20], &[30, 45]]), ("b", &[&[-5, 20, 99]]), ("c", &[&[70], &[100]])];

/// The index, the segment and the tombstones, which delete 20 to 30 of the first series.
fn write(version: u8) -> [Vec<u8>; 3] {
    let strings = SYMBOLS.map(text);
    let table = [(SYMBOLS.len() as u32).to_be_bytes().to_vec(), strings.concat()].concat();
    let mut index =
        [&[0xba, 0xaa, 0xd7, 0, version][..], &(table.len() as u32).to_be_bytes(), &with_checksum(&table)].concat();
    let symbol = |symbol: &str| {
        let number = SYMBOLS.iter().position(|own| *own == symbol).unwrap();
        uvarint(if version == 1 { 13 + strings[..number].concat().len() } else { number } as u64)
    };
    let start = index.len();
    let alignment = if version == 1 { 1 } else { 16 };
    let mut segment = vec![0x85, 0xbd, 0x40, 0xdd, 1, 0, 0, 0];
    for (job, chunks) in SERIES {
        let mut entry =
            [vec![2], symbol("__name__"), symbol("up"), symbol("job"), symbol(job), vec![chunks.len() as u8]].concat();
        let mut previous = None;
        for times in chunks {
            let first = times[0];
            let last = times[times.len() - 1];
            let reference = segment.len() as i64;
            entry.extend(match previous.replace((last, reference)) {
                None => [varint(first), uvarint((last - first) as u64), uvarint(reference as u64)].concat(),
                Some((time, place)) => {
                    [uvarint((first - time) as u64), uvarint((last - first) as u64), varint(reference - place)].concat()
                }
            });
            let bytes = chunk(times);
            segment.extend([uvarint(bytes.len() as u64), with_checksum(&[vec![1], bytes].concat())].concat());
        }
        index.resize(index.len().next_multiple_of(alignment), 0);
        index.extend([uvarint(entry.len() as u64), with_checksum(&entry)].concat());
    }
    let end = index.len() as u64;
    index.extend(with_checksum(&[5, start as u64, 0, end, end, end].map(u64::to_be_bytes).concat()));
    let deleted = [uvarint(start.div_ceil(alignment) as u64), varint(20), varint(30)].concat();
    [index, segment, [vec![0x01, 0x30, 0xba, 0x30, 1], with_checksum(&deleted)].concat()]
}

/// The times of each series from 0 to 99, and the errors.
fn read([index, segment, tombstones]: &[Vec<u8>; 3]) -> (Vec<String>, Vec<String>) {
    let files = BlockFiles {
        index: file("index", index),
        segments: [(1, file("segment", segment))].into(),
        tombstones: Some(file("tombstones", tombstones)),
    };
    let mut series = Vec::new();
    let mut errors = Vec::new();
    let mut samples = Samples::new();
    let mut reader = match BlockReader::open(files, TimeRange::new(Timestamp(0), Timestamp(100))) {
        Ok(reader) => reader,
        Err(error) => return (series, vec![error.to_string()]),
    };
    while let Some(labels) = reader.next_series().unwrap_or_else(|error| {
        errors.push(error.to_string());
        None
    }) {
        while reader.has_samples() {
            errors.extend(reader.read_samples(&mut samples).err().map(|error| error.to_string()));
            assert!(samples.float_times.iter().zip(&samples.floats).all(|(time, value)| *time as f64 == *value));
            series.push(format!("{labels} {:?}", samples.float_times));
        }
    }
    (series, errors)
}

const EXPECTED: [&str; 3] = [r#"up{job="a"} [10, 45]"#, r#"up{job="b"} [20, 99]"#, r#"up{job="c"} [70]"#];

#[test]
fn both_versions_are_read_without_deleted_samples() {
    for version in [1, 2] {
        assert_eq!(read(&write(version)), (EXPECTED.map(str::to_owned).to_vec(), Vec::new()), "version {version}");
    }
}

#[test]
fn reading_continues_after_a_damaged_chunk() {
    let mut files = write(2);
    files[1][12] ^= 1;
    let (series, errors) = read(&files);
    assert_eq!(series, [r#"up{job="a"} []"#, r#"up{job="a"} [45]"#, EXPECTED[1], EXPECTED[2]]);
    assert_eq!(errors, ["segment, at byte 9: the checksum is wrong"]);
}

#[test]
fn no_changed_byte_and_no_truncation_changes_samples_silently() {
    let intact = write(2);
    for (number, bytes) in intact.iter().enumerate() {
        for at in 0..bytes.len() {
            for change in [Some(bytes[at] ^ 1), Some(bytes[at] ^ 0x80), Some(0), None] {
                let mut files = intact.clone();
                match change {
                    Some(byte) => files[number][at] = byte,
                    None => files[number].truncate(at),
                }
                let (series, errors) = read(&files);
                assert!(!errors.is_empty() || series == EXPECTED, "file {number}, byte {at}, {change:?}: {series:?}");
            }
        }
    }
}
