//! Documents in the bucket: a compressed message with a checksum.

use bucket::{Bucket, ErrorKind};
use bytes::Bytes;
use prost::Message;
use simd::xxhash::xxh3_64;

use crate::{DocumentError, RunsError};

/// The start of a document. Its last byte is the version of the format.
const MAGIC: &[u8; 8] = b"RWRUNS\n\x01";
/// The largest message: a manifest with about a million files.
const LIMIT_BYTES: usize = 256 << 20;
const COMPRESSION_LEVEL: i32 = 3;

/// The keys of both copies of a manifest, a saved catalog or a record of removed data. Without these, intact runs could not be found.
pub fn copies_of(key: &str) -> [String; 2] {
    [key.to_owned(), format!("{key}.copy")]
}

pub(crate) fn first_copy_of(key: &str) -> &str {
    key.strip_suffix(".copy").unwrap_or(key)
}

pub(crate) fn encode(message: &impl Message) -> Bytes {
    let compressed = zstd::bulk::compress(&message.encode_to_vec(), COMPRESSION_LEVEL);
    let mut bytes = [&MAGIC[..], &compressed.expect("the buffer has room for the worst case")].concat();
    bytes.extend(xxh3_64(&bytes).to_le_bytes());
    bytes.into()
}

pub(crate) fn decode<M: Message + Default>(bytes: &[u8]) -> Result<M, DocumentError> {
    let (compressed, length) = compressed_message(bytes)?;
    let mut plain = Vec::with_capacity(length);
    zstd::zstd_safe::decompress(&mut plain, compressed).map_err(DocumentError::Compression)?;
    M::decode(&plain[..]).map_err(DocumentError::from)
}

/// The compressed message of a document, and its size once decompressed.
fn compressed_message(bytes: &[u8]) -> Result<(&[u8], usize), DocumentError> {
    let (checked, sum) = bytes.split_last_chunk().ok_or(DocumentError::TooShort)?;
    if xxh3_64(checked) != u64::from_le_bytes(*sum) {
        return Err(DocumentError::Checksum);
    }
    let compressed = checked.strip_prefix(MAGIC).ok_or(DocumentError::UnknownFormat)?;
    let length = zstd::zstd_safe::get_frame_content_size(compressed).ok().flatten();
    let length = length.filter(|length| *length <= LIMIT_BYTES as u64).ok_or(DocumentError::Size)?;
    Ok((compressed, length as usize))
}

/// Reads one object, and parses it.
pub(crate) async fn read<T>(
    bucket: &Bucket,
    key: &str,
    parse: fn(&[u8]) -> Result<T, DocumentError>,
) -> Result<T, RunsError> {
    let damaged = |what| RunsError::Damaged { key: key.to_owned(), what };
    match bucket.read(key, LIMIT_BYTES as u64).await {
        Err(error) if error.kind() == ErrorKind::NotFound => Err(damaged(DocumentError::Missing)),
        bytes => parse(&bytes?).map_err(damaged),
    }
}

/// Reads a document that has two copies. It is reported as damaged only if both copies are.
pub(crate) async fn read_any<T>(
    bucket: &Bucket,
    key: &str,
    parse: fn(&[u8]) -> Result<T, DocumentError>,
) -> Result<T, RunsError> {
    let [first, second] = copies_of(key);
    match read(bucket, &first, parse).await {
        Err(RunsError::Damaged { .. }) => read(bucket, &second, parse).await,
        // Some stores answer 503 for an object that they have lost.
        Err(unreadable) => read(bucket, &second, parse).await.or(Err(unreadable)),
        read => read,
    }
}

/// Writes both copies of a document, and reads them back.
pub(crate) async fn write_both(bucket: &Bucket, key: &str, bytes: Bytes) -> Result<(), RunsError> {
    // A manifest that is too large for readers must not replace a readable one.
    compressed_message(&bytes).map_err(|what| RunsError::Damaged { key: key.to_owned(), what })?;
    let write = |key: String| {
        let bytes = bytes.clone();
        async move {
            bucket.create(&key, bytes.clone()).await?;
            if bucket.read(&key, LIMIT_BYTES as u64).await? != bytes {
                return Err(RunsError::Damaged { key, what: DocumentError::Differs });
            }
            Ok(())
        }
    };
    futures::future::try_join_all(copies_of(key).map(write)).await.map(drop)
}
