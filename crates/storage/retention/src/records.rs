//! Records in the bucket about confirmations, the time, and blocks that were removed below feature level 6.
//!
//! ```text
//! retention/<cluster>/held                                         nothing is removed until a recovery is confirmed
//! retention/<cluster>/imported                                     the default size limit waits for a confirmation
//! retention/<cluster>/reached/<bytes>                              a default size limit of this size has removed history
//! retention/<cluster>/time/<believed>_<waited>_<written>           the last credible time, in ms
//! retention/<cluster>/confirmed                                    the limits apply; read until feature level 6 is reached
//! retention/<cluster>/adopted                                      adopted blocks need a confirmation of their own
//! retention/<cluster>/removed/<time in ms>/<tenant>/<ULID>         a removed block
//! retention/<cluster>/removed/<time in ms>/<tenant>/<ULID>/<ULID>  the same, and the pack that has it
//! ```
//!
//! The records are empty: everything is in their keys, so that one list request reads them all.

use std::collections::{BTreeMap, BTreeSet};

use bucket::{Bucket, BucketError, ErrorKind, RETENTION_FOLDER};
use bytes::Bytes;
use model::{BlockId, TenantId};
use runs::RunKeys;

const CONFIRMED: &str = "confirmed";
const ADOPTED: &str = "adopted";
const REACHED: &str = "reached";
const REMOVED: &str = "removed";
const TIME: &str = "time";

/// The records of a cluster.
#[derive(Debug, Default)]
pub(crate) struct Records {
    /// Whether a recovery waits for its confirmation.
    pub(crate) is_held: bool,
    /// Whether history was imported or restored since the last confirmation.
    pub(crate) has_import: bool,
    /// The largest default size limit that has removed history; 0 if none has.
    pub(crate) reached_bytes: u64,
    pub(crate) times: Vec<NotedTime>,
    /// Whether the limits of the leader were in effect below feature level 6, so that they stay in effect after the upgrade.
    pub(crate) is_confirmed: bool,
    /// Whether the cluster adopts blocks, or has adopted some since the last confirmation.
    pub(crate) is_adopting: bool,
    /// The removed blocks.
    pub(crate) removed: BTreeMap<BlockId, Removed>,
}

/// A time that the leader or an operator has believed.
#[derive(Debug)]
pub(crate) struct NotedTime {
    pub(crate) key: String,
    pub(crate) believed_ms: i64,
    /// How long the cluster has run since its clock has jumped away from that time.
    pub(crate) waited_ms: u64,
    /// When it was written, by the clock of the store.
    pub(crate) modified_ms: i64,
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
            } else if object.key == RunKeys(cluster_id).hold() {
                records.is_held = true;
            } else if object.key == RunKeys(cluster_id).import_hold() {
                records.has_import = true;
            } else if let Some(limit_bytes) = parse_reached(name) {
                records.reached_bytes = records.reached_bytes.max(limit_bytes);
            } else if let Some((believed_ms, waited_ms)) = parse_time(name) {
                records.times.push(NotedTime {
                    key: object.key,
                    believed_ms,
                    waited_ms,
                    modified_ms: object.modified_ms,
                });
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

/// Writes that a block is about to be removed from the catalog, as releases below feature level 6 did.
#[cfg(test)]
pub(crate) async fn record(
    bucket: &Bucket,
    cluster_id: u128,
    at_ms: i64,
    id: BlockId,
    block: &cluster_state::Block,
) -> Result<(), BucketError> {
    let pack = bucket::BlockKeys::pack_of(&block.key).map(|pack| format!("/{pack}")).unwrap_or_default();
    create(bucket, &format!("{}/{REMOVED}/{at_ms:020}/{}/{id}{pack}", folder(cluster_id), block.tenant)).await
}

/// Writes that the limits of the leader apply, as releases below feature level 6 did.
#[cfg(test)]
pub(crate) async fn confirm_limits(bucket: &Bucket, cluster_id: u128) -> Result<(), BucketError> {
    create(bucket, &format!("{}/{CONFIRMED}", folder(cluster_id))).await
}

/// Writes a [`NotedTime`], and returns its key.
pub(crate) async fn note_time(
    bucket: &Bucket,
    cluster_id: u128,
    believed_ms: i64,
    waited_ms: u64,
    now_ms: i64,
) -> Result<String, BucketError> {
    let key = format!("{}/{TIME}/{believed_ms}_{waited_ms}_{now_ms}", folder(cluster_id));
    create(bucket, &key).await.map(|()| key)
}

/// Writes that a default size limit has removed history.
pub(crate) async fn note_reached(bucket: &Bucket, cluster_id: u128, limit_bytes: u64) -> Result<(), BucketError> {
    create(bucket, &format!("{}/{REACHED}/{limit_bytes}", folder(cluster_id))).await
}

fn parse_reached(name: &str) -> Option<u64> {
    name.strip_prefix(REACHED)?.strip_prefix('/')?.parse().ok()
}

fn parse_time(name: &str) -> Option<(i64, u64)> {
    let mut parts = name.strip_prefix(TIME)?.strip_prefix('/')?.split('_');
    Some((parts.next()?.parse().ok()?, parts.next()?.parse().ok()?))
}

/// Ends the holds after a recovery, an import and a restore.
///
/// # Errors
/// If the store can't be asked, or refuses.
pub async fn confirm(bucket: &Bucket, cluster_id: u128) -> Result<(), BucketError> {
    bucket.delete(&format!("{}/{ADOPTED}", folder(cluster_id))).await?;
    bucket.delete(&RunKeys(cluster_id).import_hold()).await?;
    bucket.delete(&RunKeys(cluster_id).hold()).await
}

/// Holds all removals of a cluster that is about to be recovered or to adopt history, until [`confirm`]: its retention was chosen
/// without knowing these data.
///
/// # Errors
/// If the store can't be asked, or refuses.
pub async fn withdraw_confirmation(bucket: &Bucket, cluster_id: u128) -> Result<(), BucketError> {
    create(bucket, &RunKeys(cluster_id).hold()).await?;
    create(bucket, &format!("{}/{ADOPTED}", folder(cluster_id))).await
}

/// Whether a recovery of a cluster waits for its confirmation.
///
/// # Errors
/// If the store can't be asked.
pub async fn is_held(bucket: &Bucket, cluster_id: u128) -> Result<bool, BucketError> {
    Ok(Records::read(bucket, cluster_id).await?.is_held)
}

/// The blocks that some cluster has removed from its catalog below feature level 6, and whose files will be deleted.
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
