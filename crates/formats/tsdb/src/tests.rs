//! Files that are written here byte by byte. The tests of the binary read those of real servers.

mod block;
mod head;

use bytes::Bytes;
use model::{Sample, Timestamp, Value};

use crate::File;

fn file(name: &str, bytes: &[u8]) -> File {
    File::new(name, Bytes::copy_from_slice(bytes))
}

fn uvarint(mut value: u64) -> Vec<u8> {
    let mut bytes = Vec::new();
    while value >= 0x80 {
        bytes.push(value as u8 | 0x80);
        value >>= 7;
    }
    bytes.push(value as u8);
    bytes
}

fn varint(value: i64) -> Vec<u8> {
    uvarint((value << 1 ^ value >> 63) as u64)
}

fn text(text: &str) -> Vec<u8> {
    [uvarint(text.len() as u64), text.into()].concat()
}

fn with_checksum(bytes: &[u8]) -> Vec<u8> {
    [bytes, &crc32c::crc32c(bytes).to_be_bytes()].concat()
}

/// A chunk in XOR whose values equal their timestamps.
fn chunk(times: &[i64]) -> Vec<u8> {
    promchunk::encode(
        times.iter().map(|time| Sample { timestamp: Timestamp(*time), value: Value::Float(*time as f64) }),
    )
    .remove(0)
    .bytes
}
