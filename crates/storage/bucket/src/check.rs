//! Checks a bucket, without changing anything.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use block::{BlockReader, ByteRanges, damaged_pages, verify};
use series::QueryError;
use telemetry::Registry;

use crate::keys::{BLOCKS, CATALOGS, RETENTION_FOLDER, catalog, catalog_version};
use crate::{
    BlockKeys, BlockRanges, Bucket, BucketError, Catalogs, ErrorKind, Listed, PageCache, Uploaded, list_blocks,
};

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
    /// Objects that belong to no block and no catalog: from failed or running uploads, or from other programs.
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
    /// A `meta.json` can't be read: a rebuilt catalog lacks the block.
    Meta,
    /// The file of a block is missing.
    Missing,
    /// The file of a block is damaged, or is not the one in `meta.json`.
    Block,
    /// A saved version of the catalog can't be read.
    Catalog,
}

/// Checks a whole bucket: every `meta.json`, every page of every block with its checksum, order, references and counts, and
/// every saved catalog. `begins` is called before each block is read.
///
/// # Errors
/// If a request fails. Damage is reported in the result.
pub async fn check_bucket(bucket: &Bucket, mut begins: impl FnMut(&Uploaded)) -> Result<BucketCheck, BucketError> {
    let listed = bucket.list("").await?;
    let sizes: BTreeMap<&str, u64> = listed.iter().map(|object| (&*object.key, object.size_bytes)).collect();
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
    for block in &check.blocks {
        begins(block);
        let found = match sizes.get(&*block.key) {
            Some(size) => check_block(bucket, block, *size).await?,
            None => vec![fault(block, None, FaultKind::Missing, "it is missing")],
        };
        check.faults.extend(found);
    }
    for version in listed.iter().filter_map(|object| catalog_version(&object.key)) {
        named.insert(catalog(version));
        match Catalogs::new(bucket.clone()).read(version).await {
            Err(error) if error.kind() == ErrorKind::Corrupt => {
                let (key, what) = (catalog(version), stdx::error_chain(&error));
                check.faults.push(BucketFault { key, offset: None, kind: FaultKind::Catalog, what });
            }
            read => drop(read?),
        }
    }
    let is_ours = |key: &str| key.starts_with(BLOCKS) || key.starts_with(CATALOGS);
    let is_record = |key: &str| key.starts_with(RETENTION_FOLDER);
    check.unnamed =
        listed.into_iter().filter(|object| !named.contains(&object.key) && !is_record(&object.key)).collect();
    check.unnamed.sort_by_key(|object| !is_ours(&object.key));
    Ok(check)
}

async fn check_block(bucket: &Bucket, block: &Uploaded, size: u64) -> Result<Vec<BucketFault>, BucketError> {
    let expected = block.meta.summary;
    let end = block.offset_bytes.saturating_add(expected.size_bytes);
    if size < end || size > end && BlockKeys::pack_of(&block.key).is_none() {
        let what = format!("it has {size} bytes instead of {end}");
        return Ok(vec![fault(block, Some(size.min(end)), FaultKind::Block, what)]);
    }
    let source: Arc<dyn ByteRanges> = if size <= WHOLE_BYTES {
        Arc::new(bucket.read_range(&block.key, block.offset_bytes..end).await?)
    } else {
        let cache = PageCache::new(CACHE_BYTES, &Registry::new());
        Arc::new(BlockRanges::new(bucket.clone(), cache, &block.key, expected.size_bytes).at(block.offset_bytes))
    };
    let corrupt = |offset, error: QueryError| fault(block, offset, FaultKind::Block, error.to_string());
    let reader = match BlockReader::open(&block.meta.id.to_string(), source).await {
        Ok(reader) => reader,
        Err(error) => return Ok(vec![corrupt(None, error)]),
    };
    let pages = match damaged_pages(&reader).await {
        Ok(pages) => pages,
        Err(error) => return Ok(vec![corrupt(None, error)]),
    };
    if !pages.is_empty() {
        let of = |page: block::PageFault| {
            fault(block, Some(block.offset_bytes + page.range.start), FaultKind::Block, page.what)
        };
        return Ok(pages.into_iter().map(of).collect());
    }
    Ok(match verify(&reader).await {
        Ok(found) if found == expected => Vec::new(),
        Ok(found) => {
            let what = format!("it has {found:?}, but meta.json has {expected:?}");
            vec![fault(block, None, FaultKind::Block, what)]
        }
        Err(error) => vec![corrupt(None, error)],
    })
}

fn fault(block: &Uploaded, offset: Option<u64>, kind: FaultKind, what: impl Into<String>) -> BucketFault {
    let offset = offset.or((block.offset_bytes > 0).then_some(block.offset_bytes));
    BucketFault { key: block.key.clone(), offset, kind, what: what.into() }
}
