//! Any bytes as the files of a block of Prometheus. Checksums are not verified under the fuzzer.
#![no_main]

use bytes::Bytes;
use model::TimeRange;
use tsdb::{BlockFiles, BlockMeta, BlockReader, File};

fn file(header: &[u8], rest: &[u8]) -> File {
    File::new("file", Bytes::from([header, rest].concat()))
}

/// An index with these symbols and series, whose table of contents is valid.
fn index(version: u8, symbols: &[u8], series: &[u8]) -> Vec<u8> {
    let count = symbols.first().copied().unwrap_or(0);
    let mut bytes = [&[version][..], &(symbols.len() as u32 + 3).to_be_bytes(), &[0; 3], symbols, &[0; 4]].concat();
    bytes.resize((bytes.len() + 4).next_multiple_of(16) - 4, 0);
    let start = bytes.len() as u64 + 4;
    bytes.extend(series);
    let end = bytes.len() as u64 + 4;
    bytes.extend([5, start, if count % 2 == 0 { end } else { 0 }, end, end, end].map(u64::to_be_bytes).concat());
    bytes.extend([0; 4]);
    bytes
}

libfuzzer_sys::fuzz_target!(|input: (u8, &[u8], &[u8], &[u8], &[u8])| {
    let (kind, symbols, series, chunks, tombstones) = input;
    drop(BlockMeta::parse(series));
    let index = if kind % 3 == 0 { series.to_vec() } else { index(kind % 3, symbols, series) };
    let files = BlockFiles {
        index: file(&[0xba, 0xaa, 0xd7, 0x00], &index),
        segments: [(1, file(&[0x85, 0xbd, 0x40, 0xdd, 1], chunks))].into(),
        tombstones: (!tombstones.is_empty()).then(|| file(&[0x01, 0x30, 0xba, 0x30, 1], tombstones)),
    };
    let Ok(mut reader) = BlockReader::open(files, TimeRange::ALL) else { return };
    let mut samples = series::Samples::new();
    while let Ok(Some(_)) = reader.next_series() {
        while reader.has_samples() {
            drop(reader.read_samples(&mut samples));
            tsdb::sort(&mut samples);
            assert!(samples.float_times.is_sorted() && (0.0..=1.0).contains(&reader.progress()));
        }
    }
});
