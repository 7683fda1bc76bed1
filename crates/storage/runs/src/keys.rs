//! The keys of runs and documents.
//!
//! ```text
//! runs/<cluster>/<tenant>/<ULID of a task>/<hash>.rwb   a file of a run
//! runs/<cluster>/<tenant>/<ULID of a task>/<hash>.rwa   a file of aggregates
//! runs/<cluster>/<tenant>/<ULID of a task>/abandoned    the mark of files that must not enter the catalog
//! runs/<cluster>/<tenant>/<ULID>.manifest               a manifest
//! runs/<cluster>/<tenant>/repair                        the mark of an unfinished repair
//! catalog/<cluster>/versions/<sequence number>          a saved catalog
//! catalog/<cluster>/removals/<time in ms>-<ULID>        a removal
//! catalog/<cluster>/removed/<time in ms>-<ULID>         removed data that can be brought back
//! retention/<cluster>/held                              the hold after a recovery
//! ```
//!
//! No key of a file or a document is used twice, so an object that is being deleted is never needed again.

use bucket::{CATALOG_FOLDER, RETENTION_FOLDER, RUNS_FOLDER};
use model::{BlockId, TenantId};

/// The keys of the cluster with this id.
#[derive(Clone, Copy, Debug)]
pub struct RunKeys(pub u128);

impl RunKeys {
    /// The prefix of the runs and manifests that the cluster has written.
    pub fn folder(self) -> String {
        format!("{RUNS_FOLDER}/{:032x}", self.0)
    }

    /// The prefix of the files that a task writes.
    pub fn task(self, tenant: &TenantId, task: BlockId) -> String {
        format!("{}/{tenant}/{task}", self.folder())
    }

    /// The key of a file below the prefix of its task.
    pub fn file(task: &str, hash: u128) -> String {
        format!("{task}/{hash:032x}.rwb")
    }

    /// The same for a file of aggregates. It has another ending, so that no repair takes it for raw samples.
    pub fn aggregates_file(task: &str, hash: u128) -> String {
        format!("{task}/{hash:032x}.rwa")
    }

    /// The key of an empty object that exists once the task that has written this file is abandoned.
    pub(crate) fn abandoned_mark(file: &str) -> String {
        format!("{}/abandoned", file.rsplit_once('/').map_or(file, |(task, _)| task))
    }

    /// Whether a key is that of a file of aggregates.
    pub fn is_aggregates(key: &str) -> bool {
        key.ends_with(".rwa")
    }

    /// The key of an empty object that exists while files of a tenant that no manifest lists may be the only copy of their samples.
    pub fn repair_mark(self, tenant: &TenantId) -> String {
        format!("{}/{tenant}/repair", self.folder())
    }

    /// The tenant of a [mark](Self::repair_mark) of this cluster; `None` for other keys.
    pub fn parse_repair_mark(self, key: &str) -> Option<TenantId> {
        TenantId::new(key.strip_suffix("/repair")?.strip_prefix(&self.folder())?.strip_prefix('/')?)
    }

    /// The cluster, the tenant and the hash of a file of a run or of aggregates; `None` for other keys.
    pub fn parse_file(key: &str) -> Option<(u128, TenantId, u128)> {
        let parts: Vec<&str> = key.strip_suffix(".rwb").or_else(|| key.strip_suffix(".rwa"))?.split('/').collect();
        let [RUNS_FOLDER, cluster, tenant, _, hash] = parts[..] else { return None };
        Some((u128::from_str_radix(cluster, 16).ok()?, TenantId::new(tenant)?, u128::from_str_radix(hash, 16).ok()?))
    }

    pub(crate) fn manifest(self, tenant: &TenantId, id: BlockId) -> String {
        format!("{}/{tenant}/{id}.manifest", self.folder())
    }

    /// When a manifest was written, in ms; `None` for other keys.
    pub fn time_of_manifest(key: &str) -> Option<i64> {
        Self::time_of_last_id(key.strip_suffix(".manifest")?)
    }

    /// The time in the ULID at the end of a key, in ms: its first 48 bits.
    pub(crate) fn time_of_last_id(key: &str) -> Option<i64> {
        BlockId::parse(key.rsplit(['/', '-']).next()?).map(BlockId::time_ms)
    }

    pub(crate) fn versions(self) -> String {
        format!("{CATALOG_FOLDER}/{:032x}/versions", self.0)
    }

    pub(crate) fn version(self, sequence: u64) -> String {
        format!("{}/{sequence:020}", self.versions())
    }

    /// The cluster and the sequence number of a saved catalog, or of its copy; `None` for other keys.
    pub(crate) fn parse_version(key: &str) -> Option<(u128, u64)> {
        let (cluster, name) = key.strip_prefix(CATALOG_FOLDER)?.strip_prefix('/')?.split_once("/versions/")?;
        Some((u128::from_str_radix(cluster, 16).ok()?, name.get(..20)?.parse().ok()?))
    }

    pub(crate) fn removals(self) -> String {
        format!("{CATALOG_FOLDER}/{:032x}/removals", self.0)
    }

    pub(crate) fn removal(self, at_ms: i64, id: BlockId) -> String {
        format!("{}/{at_ms:020}-{id}", self.removals())
    }

    /// The key of the object that exists from a recovery until its confirmation.
    pub fn hold(self) -> String {
        format!("{RETENTION_FOLDER}/{:032x}/held", self.0)
    }

    /// The key of the object that holds the default size limit from an import or a restore until its confirmation.
    pub fn import_hold(self) -> String {
        format!("{RETENTION_FOLDER}/{:032x}/imported", self.0)
    }

    pub(crate) fn removed_folder(self) -> String {
        format!("{CATALOG_FOLDER}/{:032x}/removed", self.0)
    }

    pub(crate) fn removed(self, at_ms: i64, id: BlockId) -> String {
        format!("{}/{at_ms:020}-{id}", self.removed_folder())
    }

    /// The time of a record of removed data, in ms; `None` for other keys.
    pub(crate) fn parse_removed(key: &str) -> Option<i64> {
        key.rsplit_once("/removed/")?.1.split_once('-')?.0.parse().ok()
    }

    /// The time of a removal, in ms; `None` for other keys.
    pub(crate) fn parse_removal(key: &str) -> Option<i64> {
        key.rsplit_once("/removals/")?.1.split_once('-')?.0.parse().ok()
    }
}
