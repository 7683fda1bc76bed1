//! Any bytes as the write-ahead logs and head chunks of Prometheus. Checksums are not verified under the fuzzer.
#![no_main]

use bytes::Bytes;
use model::Timestamp;
use tsdb::{File, Head, HeadFiles, HeadReader};

fn file(bytes: Vec<u8>) -> File {
    File::new("file", Bytes::from(bytes))
}

/// A segment with these records, each in one fragment.
fn segment(records: &[&[u8]]) -> File {
    let fragment = |record: &&[u8]| [&[1][..], &(record.len() as u16).to_be_bytes(), &[0; 4], record].concat();
    file(records.iter().flat_map(fragment).collect())
}

type Records<'a> = Vec<&'a [u8]>;

libfuzzer_sys::fuzz_target!(|input: (Records<'_>, Records<'_>, &[u8], &[u8])| {
    let (wal, wbl, any_segment, chunks) = input;
    // The series with the reference 0.
    let series = segment(&[b"\x01\0\0\0\0\0\0\0\0\x01\x01a\x01b"]);
    let files = HeadFiles {
        wal: vec![series, segment(&wal), file(any_segment.to_vec())],
        wbl: vec![segment(&wbl)],
        chunks: vec![file([&[0x01, 0x30, 0xbc, 0x91, 1, 0, 0, 0], chunks].concat())],
    };
    let head = Head::scan(files, Timestamp::MIN).expect("bytes in memory can be read");
    let range = head.range();
    let mut reader = HeadReader::new(head);
    let mut samples = series::Samples::new();
    loop {
        match reader.next_piece(&mut samples) {
            Ok(Some(_)) => assert!(samples.iter().all(|sample| range.contains(sample.timestamp))),
            Ok(None) => break,
            Err(_) => {}
        }
    }
});
