//! The key layout of a bucket.
//!
//! ```text
//! blocks/<tenant>/<ULID>/<hash>.rwb      the file of a block, or of a failed upload
//! blocks/<tenant>/<ULID>/meta.json       refers to the file, and makes it a block
//! blocks/=packs/<ULID>/…                 the same for a pack: small blocks of several tenants in one file
//! catalog/<version, 20 digits>.json.zst  a saved version of the catalog
//! retention/…                            blocks that are being deleted: see the crate `retention`
//! ```

use block::BlockMeta;
use model::{BlockId, TenantId};

/// The prefix of all blocks.
pub(crate) const BLOCKS: &str = "blocks";
/// The prefix of all packs. No tenant can have this name.
const PACKS: &str = "blocks/=packs/";
/// The prefix of all catalogs.
pub(crate) const CATALOGS: &str = "catalog";
/// The prefix of the records of blocks that are being deleted.
pub const RETENTION_FOLDER: &str = "retention";
const META: &str = "meta.json";
const CATALOG_ENDING: &str = ".json.zst";

/// The keys of the objects of a block, or of a pack.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BlockKeys {
    folder: String,
}

impl BlockKeys {
    /// The prefix of the keys of all blocks.
    pub const FOLDER: &str = BLOCKS;

    /// The keys of a block, whether it exists or not.
    pub fn new(tenant: &TenantId, id: BlockId) -> Self {
        Self { folder: format!("{BLOCKS}/{tenant}/{id}") }
    }

    /// The keys of a pack, whose id is that of its first block.
    pub fn pack(id: BlockId) -> Self {
        Self { folder: format!("{PACKS}{id}") }
    }

    /// The id of the pack that has the object with this key; `None` for other objects.
    pub fn pack_of(key: &str) -> Option<BlockId> {
        BlockId::parse(key.strip_prefix(PACKS)?.split_once('/')?.0)
    }

    /// The keys of a block.
    pub fn of(meta: &BlockMeta) -> Self {
        Self::new(&meta.origin.tenant, meta.id)
    }

    /// The prefix of all keys of the block, including those of failed uploads.
    pub fn folder(&self) -> &str {
        &self.folder
    }

    /// The key of a file of the block.
    pub fn file(&self, name: &str) -> String {
        format!("{}/{name}", self.folder)
    }

    /// The key of the block's `meta.json`.
    pub fn meta(&self) -> String {
        self.file(META)
    }

    /// Whether this is the key of a `meta.json`.
    pub fn is_meta(key: &str) -> bool {
        key.rsplit('/').next() == Some(META)
    }
}

/// The key of a version of the catalog.
pub(crate) fn catalog(version: u64) -> String {
    format!("{CATALOGS}/{version:020}{CATALOG_ENDING}")
}

/// The version of the catalog with this key; `None` for other keys.
pub(crate) fn catalog_version(key: &str) -> Option<u64> {
    let digits = key.strip_prefix(CATALOGS)?.strip_prefix('/')?.strip_suffix(CATALOG_ENDING)?;
    (digits.len() == 20).then(|| digits.parse().ok()).flatten()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_match_the_documented_layout() {
        let keys = BlockKeys::new(&TenantId::new("team-(a)").expect("a name"), BlockId(7));
        assert_eq!(keys.meta(), "blocks/team-(a)/00000000000000000000000007/meta.json");
        assert_eq!(keys.file("x.rwb"), "blocks/team-(a)/00000000000000000000000007/x.rwb");
        assert!(BlockKeys::is_meta(&keys.meta()) && !BlockKeys::is_meta("blocks/a/b/xmeta.json"));
        assert_eq!(catalog(12), "catalog/00000000000000000012.json.zst");
        assert_eq!(catalog_version(&catalog(u64::MAX)), Some(u64::MAX));
        for key in ["catalog/12.json.zst", "catalog/0000000000000000001x.json.zst", "x/00000000000000000012.json.zst"] {
            assert_eq!(catalog_version(key), None, "{key}");
        }
    }
}
