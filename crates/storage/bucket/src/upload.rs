//! Uploads blocks, exactly once.
//!
//! The file is uploaded first, with its hash in the name, and verified. Then `meta.json`, which refers to it, is created if it
//! does not exist. The process that creates `meta.json` decides which file is the block, and all others use that one. Every
//! step can be repeated by any process after a crash or a lost response.

use std::collections::BTreeSet;

use block::{BlockMeta, BlockOrigin, BlockSummary};
use bytes::Bytes;
use futures::stream::{self, StreamExt, TryStreamExt};
use model::BlockId;
use simd::xxhash::{Xxh3_128, xxh3_128};

use crate::error::Failure;
use crate::keys::BLOCKS;
use crate::{BlockKeys, Bucket, BucketConfig, BucketError, ErrorKind, Operation};

/// The most blocks in a pack.
pub const PACK_BLOCKS: usize = 1000;
/// The largest `meta.json` that is read: enough for the largest pack.
const META_LIMIT_BYTES: u64 = 4 << 20;
/// The size of the reads that verify the hash of an uploaded file.
const STEP_BYTES: u64 = 8 << 20;
/// How many `meta.json` are read concurrently.
const METAS_AT_ONCE: usize = 32;
/// How many names are tried for a file. The next name is used if the file with the previous one is damaged.
const NAMES: usize = 3;

/// A block that is in the bucket.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Uploaded {
    /// The contents of its `meta.json`.
    pub meta: BlockMeta,
    /// The key of its file.
    pub key: String,
    /// Where it begins in the file: 0, unless that is a pack.
    pub offset_bytes: u64,
}

impl Uploaded {
    /// The key of its `meta.json`.
    pub fn meta_key(&self) -> String {
        BlockKeys::pack_of(&self.key).map_or_else(|| BlockKeys::of(&self.meta), BlockKeys::pack).meta()
    }

    /// The blocks of one `meta.json`, which follow each other in their file.
    fn in_file(keys: &BlockKeys, blocks: Vec<BlockMeta>) -> Vec<Self> {
        let mut end = 0u64;
        let placed = |meta: BlockMeta| {
            let offset_bytes = end;
            end = end.saturating_add(meta.summary.size_bytes);
            Self { key: keys.file(&meta.file), meta, offset_bytes }
        };
        blocks.into_iter().map(placed).collect()
    }
}

/// Makes sure that a block is in the bucket, with these contents or those of the first upload.
///
/// Repeated and concurrent calls return the same block. Reads the uploaded file back once, to verify it.
///
/// # Errors
/// If a request fails; [`ErrorKind::Corrupt`] if there is an invalid `meta.json`.
pub async fn upload_block(
    bucket: &Bucket,
    id: BlockId,
    origin: &BlockOrigin,
    summary: BlockSummary,
    parts: &[Bytes],
) -> Result<Uploaded, BucketError> {
    let meta = BlockMeta::new(id, origin.clone(), summary);
    Ok(upload(bucket, &BlockKeys::of(&meta), vec![meta], summary.hash, parts).await?.remove(0))
}

/// Like [`upload_block`], for up to [`PACK_BLOCKS`] blocks in one file. Returns the blocks of the first upload that began with the
/// same block, which may be others than these.
///
/// # Errors
/// As [`upload_block`].
pub async fn upload_pack(bucket: &Bucket, blocks: &[(BlockMeta, Vec<Bytes>)]) -> Result<Vec<Uploaded>, BucketError> {
    let Some((first, _)) = blocks.first() else { return Ok(Vec::new()) };
    let parts: Vec<&[u8]> = blocks.iter().flat_map(|(_, parts)| parts).map(AsRef::as_ref).collect();
    let file = Bytes::from(parts.concat());
    let parts: Vec<Bytes> = file.chunks(BucketConfig::PART_BYTES).map(|part| file.slice_ref(part)).collect();
    let metas = blocks.iter().map(|(meta, _)| meta.clone()).collect();
    upload(bucket, &BlockKeys::pack(first.id), metas, xxh3_128(&file), &parts).await
}

/// Uploads a file with one or more blocks, and then their `meta.json`.
async fn upload(
    bucket: &Bucket,
    keys: &BlockKeys,
    mut blocks: Vec<BlockMeta>,
    hash: u128,
    parts: &[Bytes],
) -> Result<Vec<Uploaded>, BucketError> {
    let key = keys.meta();
    if let Some(first) = read_first(bucket, &key, &blocks[0]).await? {
        return Ok(first);
    }
    let size_bytes = blocks.iter().map(|block| block.summary.size_bytes).sum();
    let mut file = format!("{hash:032x}.rwb");
    let mut name = 1;
    while let Err(error) = upload_file(bucket, &keys.file(&file), size_bytes, hash, parts).await {
        if error.kind() != ErrorKind::Corrupt || name == NAMES {
            return Err(error);
        }
        name += 1;
        file = format!("{hash:032x}-{name}.rwb");
    }
    blocks.iter_mut().for_each(|block| block.file.clone_from(&file));
    let json = if BlockKeys::pack_of(&key).is_some() { BlockMeta::pack_to_json(&blocks) } else { blocks[0].to_json() };
    match bucket.create(&key, json.into()).await {
        Ok(()) => Ok(Uploaded::in_file(keys, blocks)),
        Err(error) if error.kind() == ErrorKind::AlreadyExists => {
            read_first(bucket, &key, &blocks[0]).await?.ok_or(error)
        }
        Err(error) => Err(error),
    }
}

/// The blocks of an earlier upload, if there was one. The first of them must have the origin of ours.
async fn read_first(bucket: &Bucket, key: &str, ours: &BlockMeta) -> Result<Option<Vec<Uploaded>>, BucketError> {
    let json = match bucket.read(key, META_LIMIT_BYTES).await {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
        json => json?,
    };
    let blocks = parse_meta(key, &json).and_then(|blocks| match blocks[0].meta.origin == ours.origin {
        true => Ok(Some(blocks)),
        false => Err(Failure::Contents(format!("it is of block {} of another origin", ours.id))),
    });
    blocks.map_err(|failure| bucket.error(Operation::Read, key, failure))
}

/// The blocks in the `meta.json` with this key: at least one.
fn parse_meta(key: &str, json: &[u8]) -> Result<Vec<Uploaded>, Failure> {
    let is_pack = BlockKeys::pack_of(key).is_some();
    let blocks = if is_pack { BlockMeta::pack_from_json(json)? } else { vec![BlockMeta::from_json(json)?] };
    let first = blocks.first().ok_or_else(|| Failure::Contents("it lists no blocks".to_owned()))?;
    let keys = if is_pack { BlockKeys::pack(first.id) } else { BlockKeys::of(first) };
    if keys.meta() != key {
        return Err(Failure::Contents(format!("it is of block {} of tenant {}", first.id, first.origin.tenant)));
    }
    Ok(Uploaded::in_file(&keys, blocks))
}

/// Uploads a file whose key has its hash, and reads it back to verify it.
///
/// # Errors
/// If a request fails; [`ErrorKind::Corrupt`] if the object has other contents.
pub async fn upload_file(
    bucket: &Bucket,
    key: &str,
    size_bytes: u64,
    expected_hash: u128,
    parts: &[Bytes],
) -> Result<(), BucketError> {
    bucket.upload(key, parts).await?;
    let found = hash_of(bucket, key, size_bytes).await?;
    if found != expected_hash {
        return Err(bucket.error(Operation::Upload, key, Failure::Hash { found, expected: expected_hash }));
    }
    Ok(())
}

/// Reads a file of a known size, and returns its xxh3.
///
/// # Errors
/// If a request fails.
pub async fn hash_of(bucket: &Bucket, key: &str, size_bytes: u64) -> Result<u128, BucketError> {
    let mut hash = Xxh3_128::new();
    let mut start = 0;
    while start < size_bytes {
        let end = size_bytes.min(start + STEP_BYTES);
        hash.update(&bucket.read_range(key, start..end).await?);
        start = end;
    }
    Ok(hash.digest128())
}

/// Deletes a block or a pack, and the files of its failed uploads. `meta.json` is deleted first.
///
/// The caller must make sure that the block is neither being read nor uploaded.
///
/// # Errors
/// If a request fails. Some objects may be left then, and the call should be repeated.
pub async fn delete_block(bucket: &Bucket, keys: &BlockKeys) -> Result<(), BucketError> {
    bucket.delete(&keys.meta()).await?;
    for object in bucket.list(keys.folder()).await? {
        bucket.delete(&object.key).await?;
    }
    Ok(())
}

/// The blocks in a bucket, in order of their keys, from which a catalog can be rebuilt. Each invalid `meta.json` is returned as
/// an error in the list.
///
/// # Errors
/// If a request fails.
pub async fn list_blocks(bucket: &Bucket) -> Result<Vec<Result<Uploaded, BucketError>>, BucketError> {
    list_blocks_except(bucket, &BTreeSet::new()).await
}

/// Like [`list_blocks`], but does not read the `meta.json` files with the `known` keys.
///
/// # Errors
/// If a request fails.
pub async fn list_blocks_except(
    bucket: &Bucket,
    known: &BTreeSet<String>,
) -> Result<Vec<Result<Uploaded, BucketError>>, BucketError> {
    let keys = bucket.list(BLOCKS).await?.into_iter().map(|object| object.key);
    let keys: Vec<String> = keys.filter(|key| BlockKeys::is_meta(key) && !known.contains(key)).collect();
    let read = |key: String| async move {
        let blocks = match bucket.read(&key, META_LIMIT_BYTES).await {
            // It was deleted meanwhile.
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Vec::new()),
            json => parse_meta(&key, &json?),
        };
        Ok(match blocks {
            Ok(blocks) => blocks.into_iter().map(Ok).collect(),
            Err(failure) => vec![Err(bucket.error(Operation::Read, &key, failure))],
        })
    };
    stream::iter(keys).map(read).buffered(METAS_AT_ONCE).try_concat().await
}
