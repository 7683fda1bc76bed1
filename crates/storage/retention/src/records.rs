//! Records in the bucket about blocks that were removed from the catalog, and whose files still exist.
//!
//! ```text
//! retention/<cluster>/confirmed                                    blocks may be deleted
//! retention/<cluster>/adopted                                      adopted blocks need a confirmation of their own
//! retention/<cluster>/removed/<time in ms>/<tenant>/<ULID>         a removed block
//! retention/<cluster>/removed/<time in ms>/<tenant>/<ULID>/<ULID>  the same, and the pack that has it
//! ```
//!
//! The records are empty: everything is in their keys, so that one list request reads them all.

use std::collections::{BTreeMap, BTreeSet};

use bucket::{BlockKeys, Bucket, BucketError, ErrorKind, RETENTION_FOLDER};
use bytes::Bytes;
use cluster_state::Block;
use model::{BlockId, TenantId};

const CONFIRMED: &str = "confirmed";
const ADOPTED: &str = "adopted";
const REMOVED: &str = "removed";

/// The records of a cluster.
#[derive(Debug, Default)]
pub(crate) struct Records {
    /// Whether blocks may be deleted.
    pub(crate) is_confirmed: bool,
    /// Whether the cluster adopts blocks, or has adopted some since the last confirmation.
    pub(crate) is_adopting: bool,
    /// The removed blocks.
    pub(crate) removed: BTreeMap<BlockId, Removed>,
}

/// A removed block.
#[derive(Debug)]
pub(crate) struct Removed {
    pub(crate) tenant: TenantId,
    /// The pack that has it.
    pub(crate) pack: Option<BlockId>,
    /// When it was removed, the last time if there are several records.
    pub(crate) at_ms: i64,
    /// The keys of its records.
    pub(crate) keys: Vec<String>,
}

impl Records {
    /// Reads the records of a cluster.
    pub(crate) async fn read(bucket: &Bucket, cluster_id: u128) -> Result<Self, BucketError> {
        let folder = folder(cluster_id);
        let mut records = Self::default();
        for object in bucket.list(&folder).await? {
            let Some(name) = object.key.strip_prefix(&folder).and_then(|rest| rest.strip_prefix('/')) else { continue };
            if name == CONFIRMED {
                records.is_confirmed = true;
            } else if name == ADOPTED {
                records.is_adopting = true;
            } else if let Some((id, parsed)) = parse(name) {
                let at_ms = parsed.at_ms;
                let removed = records.removed.entry(id).or_insert(parsed);
                removed.at_ms = removed.at_ms.max(at_ms);
                removed.keys.push(object.key);
            }
        }
        records.is_confirmed &= !records.is_adopting;
        Ok(records)
    }
}

/// Writes that a block is about to be removed from the catalog.
pub(crate) async fn record(
    bucket: &Bucket,
    cluster_id: u128,
    at_ms: i64,
    id: BlockId,
    block: &Block,
) -> Result<(), BucketError> {
    let pack = BlockKeys::pack_of(&block.key).map(|pack| format!("/{pack}")).unwrap_or_default();
    create(bucket, &format!("{}/{REMOVED}/{at_ms:020}/{}/{id}{pack}", folder(cluster_id), block.tenant)).await
}

/// Allows the cluster with this id to delete blocks.
///
/// # Errors
/// If the store can't be asked, or refuses.
pub async fn confirm(bucket: &Bucket, cluster_id: u128) -> Result<(), BucketError> {
    confirm_own(bucket, cluster_id).await?;
    bucket.delete(&format!("{}/{ADOPTED}", folder(cluster_id))).await
}

/// Allows the cluster to delete blocks, unless it adopts some: that may have begun since the records were read.
pub(crate) async fn confirm_own(bucket: &Bucket, cluster_id: u128) -> Result<(), BucketError> {
    create(bucket, &format!("{}/{CONFIRMED}", folder(cluster_id))).await
}

/// Withdraws the confirmation of a cluster that is about to adopt blocks: it was given without knowing them.
///
/// # Errors
/// If the store can't be asked, or refuses.
pub async fn withdraw_confirmation(bucket: &Bucket, cluster_id: u128) -> Result<(), BucketError> {
    create(bucket, &format!("{}/{ADOPTED}", folder(cluster_id))).await?;
    // Earlier versions read only this record.
    bucket.delete(&format!("{}/{CONFIRMED}", folder(cluster_id))).await
}

/// Whether a cluster has begun to adopt blocks, and has not been allowed to delete them since.
///
/// # Errors
/// If the store can't be asked.
pub async fn is_adopting(bucket: &Bucket, cluster_id: u128) -> Result<bool, BucketError> {
    Ok(Records::read(bucket, cluster_id).await?.is_adopting)
}

/// The blocks that some cluster has removed from its catalog, and whose files will be deleted.
///
/// # Errors
/// If the store can't be asked.
pub async fn removed_blocks(bucket: &Bucket) -> Result<BTreeSet<BlockId>, BucketError> {
    let listed = bucket.list(RETENTION_FOLDER).await?;
    let id_of = |key: &str| parse(key.splitn(3, '/').nth(2)?).map(|(id, _)| id);
    Ok(listed.iter().filter_map(|object| id_of(&object.key)).collect())
}

async fn create(bucket: &Bucket, key: &str) -> Result<(), BucketError> {
    match bucket.create(key, Bytes::new()).await {
        Err(error) if error.kind() == ErrorKind::AlreadyExists => Ok(()),
        other => other,
    }
}

fn folder(cluster_id: u128) -> String {
    format!("{RETENTION_FOLDER}/{cluster_id:032x}")
}

/// The contents of a record's name.
fn parse(name: &str) -> Option<(BlockId, Removed)> {
    let mut parts = name.strip_prefix(REMOVED)?.strip_prefix('/')?.split('/');
    let at_ms = parts.next()?.parse().ok()?;
    let tenant = TenantId::new(parts.next()?)?;
    let id = BlockId::parse(parts.next()?)?;
    let pack = match parts.next() {
        Some(pack) => Some(BlockId::parse(pack)?),
        None => None,
    };
    parts.next().is_none().then_some((id, Removed { tenant, pack, at_ms, keys: Vec::new() }))
}
