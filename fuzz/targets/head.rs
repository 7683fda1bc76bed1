//! Any message as the open file of a snapshot, followed by any segment. Checksums are not verified under the fuzzer.
#![no_main]

#[path = "../support/heads.rs"]
mod heads;

use bytes::Bytes;
use head::{Head, SegmentFile};
use prost::Message;

const VALID_OPEN_FILE: &[u8] = include_bytes!("../../crates/storage/head/tests/data/level-5.head");

/// Whether the tables of all tenants are small. Loading allocates them with the sizes that the file states.
fn is_small(message: &[u8]) -> bool {
    let tenants = proto::head::Head::decode(message).unwrap_or_default().tenants;
    tenants.iter().all(|it| it.series_places.max(it.target_places).max(it.standalone_places) < 1 << 16)
}

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    let segment_start = bytes.windows(5).position(|start| start == b"RWSEG");
    let (message, segment) = bytes.split_at(segment_start.unwrap_or(bytes.len()));
    let find = |name: &str| {
        let file = SegmentFile { name: name.to_owned(), size_bytes: segment.len() as u64, hash: 0 };
        Ok((file, Bytes::copy_from_slice(segment)))
    };
    // This head is not read: loading relies on the file's hash for what it does not check, such as that labels form a set.
    if is_small(message) {
        drop(Head::load(&zstd::bulk::compress(message, 1).expect("any bytes can be compressed"), find));
    }
    if let Ok(head) = Head::load(VALID_OPEN_FILE, find) {
        heads::read_all(&head.view());
    }
});
