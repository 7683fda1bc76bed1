//! Checks a bucket, without changing anything.

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;

use block::{BlockReader, BlockSummary, ByteRanges, damaged_pages, verify};
use series::QueryError;

use crate::keys::{BLOCKS, CATALOG_FOLDER, OWNERS_FOLDER, RETENTION_FOLDER, RUNS_FOLDER};
use crate::{BlockKeys, BlockRanges, Bucket, BucketError, ErrorKind, Listed, PageCache, Uploaded, list_blocks};

/// Blocks up to this size are read at once, larger ones page by page.
const WHOLE_BYTES: u64 = 256 << 20;
/// The size of the cache for larger blocks, whose pages are read up to three times.
const CACHE_BYTES: u64 = 256 << 20;

/// The contents of a bucket, and its faults.
#[derive(Debug, Default)]
pub struct BucketCheck {
    /// The blocks whose `meta.json` can be read, in order of their keys.
    pub blocks: Vec<Uploaded>,
    /// The number of objects.
    pub object_count: usize,
    /// Their total size.
    pub size_bytes: u64,
    /// All faults.
    pub faults: Vec<BucketFault>,
    /// Objects that belong to no block, outside the folders of runs and records: from failed or running uploads, or from other programs.
    pub unnamed: Vec<Listed>,
}

/// A fault in a bucket.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BucketFault {
    /// The object.
    pub key: String,
    /// The offset in the object, if known.
    pub offset: Option<u64>,
    /// The kind of fault.
    pub kind: FaultKind,
    /// What is wrong.
    pub what: String,
}

/// The kind of a fault, by its consequences.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FaultKind {
    /// A `meta.json` or a manifest can't be read: a rebuilt catalog lacks what it describes.
    Meta,
    /// The file of a block is missing.
    Missing,
    /// The file of a block is damaged, or is not the one in `meta.json`.
    Block,
}

/// Checks a whole bucket: every `meta.json`, every page of every block with its checksum, order, references and counts.
/// `begins` is called before each block is read.
///
/// # Errors
/// If a request fails. Damage is reported in the result.
pub async fn check_bucket(bucket: &Bucket, mut begins: impl FnMut(&Uploaded)) -> Result<BucketCheck, BucketError> {
    let listed = bucket.list("").await?;
    let mut check = BucketCheck {
        object_count: listed.len(),
        size_bytes: listed.iter().map(|object| object.size_bytes).sum(),
        ..BucketCheck::default()
    };
    let mut named: BTreeSet<String> = BTreeSet::new();
    for block in list_blocks(bucket).await? {
        match block {
            Ok(block) => {
                if !block.meta.id_fits_origin() {
                    let key = block.meta_key();
                    let what =
                        format!("the id of block {} does not match its origin {:?}", block.meta.id, block.meta.origin);
                    check.faults.push(BucketFault { key, offset: None, kind: FaultKind::Meta, what });
                }
                named.insert(block.meta_key());
                named.insert(block.key.clone());
                check.blocks.push(block);
            }
            Err(error) => {
                let key = error.key().to_owned();
                named.insert(key.clone());
                check.faults.push(BucketFault {
                    key,
                    offset: None,
                    kind: FaultKind::Meta,
                    what: stdx::error_chain(&error),
                });
            }
        }
    }
    for block in std::mem::take(&mut check.blocks) {
        begins(&block);
        let expected = block.meta.summary;
        let start = block.offset_bytes;
        let compare = |found: &BlockSummary| (*found != expected).then(|| format!("meta.json has {expected:?}"));
        let found = check_file(bucket, &block.key, start..start.saturating_add(expected.size_bytes), compare).await;
        // A running cluster may have deleted the block meanwhile, and begins with its `meta.json`.
        if !found.as_ref().is_ok_and(Vec::is_empty)
            && bucket.size(&block.meta_key()).await.is_err_and(|error| error.kind() == ErrorKind::NotFound)
        {
            continue;
        }
        check.faults.extend(found?);
        check.blocks.push(block);
    }
    let is_ours = |key: &str| key.starts_with(BLOCKS);
    let is_record = |key: &str| {
        [RETENTION_FOLDER, RUNS_FOLDER, CATALOG_FOLDER, OWNERS_FOLDER].iter().any(|folder| key.starts_with(folder))
    };
    check.unnamed =
        listed.into_iter().filter(|object| !named.contains(&object.key) && !is_record(&object.key)).collect();
    check.unnamed.sort_by_key(|object| !is_ours(&object.key));
    Ok(check)
}

/// Checks the block at a place in a file: all of the file, unless that is a pack. `compare` is given what the block has, and says what
/// was expected instead, if anything.
///
/// # Errors
/// If a request fails. Damage is reported in the result.
pub async fn check_file(
    bucket: &Bucket,
    key: &str,
    place: Range<u64>,
    compare: impl FnOnce(&BlockSummary) -> Option<String>,
) -> Result<Vec<BucketFault>, BucketError> {
    let fault = |offset: Option<u64>, kind, what: String| BucketFault {
        key: key.to_owned(),
        offset: offset.or((place.start > 0).then_some(place.start)),
        kind,
        what,
    };
    let size = match bucket.size(key).await {
        Err(error) if error.kind() == ErrorKind::NotFound => {
            return Ok(vec![fault(None, FaultKind::Missing, "it is missing".to_owned())]);
        }
        size => size?,
    };
    if size < place.end || size > place.end && BlockKeys::pack_of(key).is_none() {
        let what = format!("it has {size} bytes instead of {}", place.end);
        return Ok(vec![fault(Some(size.min(place.end)), FaultKind::Block, what)]);
    }
    let source: Arc<dyn ByteRanges> = if size <= WHOLE_BYTES {
        Arc::new(bucket.read_range(key, place.clone()).await?)
    } else {
        let cache = PageCache::without_metrics(CACHE_BYTES);
        Arc::new(BlockRanges::new(bucket.clone(), cache, key, place.end - place.start).at(place.start))
    };
    let corrupt = |error: QueryError| vec![fault(None, FaultKind::Block, error.to_string())];
    let reader = match BlockReader::open(key, source).await {
        Ok(reader) => reader,
        Err(error) => return Ok(corrupt(error)),
    };
    let pages = match damaged_pages(&reader).await {
        Ok(pages) => pages,
        Err(error) => return Ok(corrupt(error)),
    };
    if !pages.is_empty() {
        let of = |page: block::PageFault| fault(Some(place.start + page.range.start), FaultKind::Block, page.what);
        return Ok(pages.into_iter().map(of).collect());
    }
    Ok(verify(&reader).await.map_or_else(corrupt, |found| {
        let differs = compare(&found).map(|expected| format!("it has {found:?}, but {expected}"));
        differs.map(|what| fault(None, FaultKind::Block, what)).into_iter().collect()
    }))
}
