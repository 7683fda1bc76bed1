//! Any message as the open file of a snapshot, followed by any segment. Checksums are not verified under the fuzzer.
#![no_main]

#[path = "../support/heads.rs"]
mod heads;

use bytes::Bytes;
use head::{Head, SegmentFile};

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    let segment_start = bytes.windows(5).position(|start| start == b"RWSEG");
    let (message, segment) = bytes.split_at(segment_start.unwrap_or(bytes.len()));
    let open_file = zstd::bulk::compress(message, 1).expect("any bytes can be compressed");
    let find = |name: &str| {
        let file = SegmentFile { name: name.to_owned(), size_bytes: segment.len() as u64, hash: 0 };
        Ok((file, Bytes::copy_from_slice(segment)))
    };
    if let Ok(head) = Head::load(&open_file, find) {
        heads::read_all(&head.view());
    }
});
