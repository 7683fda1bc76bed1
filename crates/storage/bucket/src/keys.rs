//! The key layout of a bucket.
//!
//! ```text
//! blocks/<tenant>/<ULID>/<hash>.rwb      the file of a block, or of a failed upload
//! blocks/<tenant>/<ULID>/meta.json       refers to the file, and makes it a block
//! blocks/=packs/<ULID>/…                 the same for a pack: small blocks of several tenants in one file
//! runs/…, catalog/…                      runs, their manifests and saved catalogs: see the crate `runs`
//! owners/…                               who may change the data of each cluster: see the crate `ownership`
//! retention/…                            blocks that are being deleted: see the crate `retention`
//! ```

use block::BlockMeta;
use model::{BlockId, TenantId};

/// The prefix of all blocks.
pub(crate) const BLOCKS: &str = "blocks";
/// The prefix of all packs. No tenant can have this name.
const PACKS: &str = "blocks/=packs/";
/// A key that no object has. A read of it shows whether the store answers.
pub(crate) const ABSENT: &str = "blocks/=absent";
/// The prefix of all runs and their manifests.
pub const RUNS_FOLDER: &str = "runs";
/// The prefix of all saved catalogs.
pub const CATALOG_FOLDER: &str = "catalog";
/// The prefix of the records of who owns the data of each cluster.
pub const OWNERS_FOLDER: &str = "owners";
/// The prefix of the records of blocks that are being deleted.
pub const RETENTION_FOLDER: &str = "retention";
const META: &str = "meta.json";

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

    /// The keys of the block or the pack that has the object with this key.
    pub fn of_file(key: &str) -> Option<Self> {
        let (folder, _) = key.rsplit_once('/')?;
        BlockId::parse(folder.strip_prefix(BLOCKS)?.rsplit_once('/')?.1)?;
        Some(Self { folder: folder.to_owned() })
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_match_the_documented_layout() {
        let keys = BlockKeys::new(&TenantId::new("team-(a)").expect("a name"), BlockId(7));
        assert_eq!(keys.meta(), "blocks/team-(a)/00000000000000000000000007/meta.json");
        assert_eq!(keys.file("x.rwb"), "blocks/team-(a)/00000000000000000000000007/x.rwb");
        assert!(BlockKeys::is_meta(&keys.meta()) && !BlockKeys::is_meta("blocks/a/b/xmeta.json"));
    }
}
