//! The metrics of retention.

use telemetry::{Counter, Gauge, Registry};

#[derive(Clone, Debug)]
pub(crate) struct Metrics {
    pub(crate) removed_blocks: Counter,
    pub(crate) deleted_blocks: Counter,
    pub(crate) deleted_files: Counter,
    pub(crate) failures: Counter,
    pub(crate) unconfirmed_blocks: Gauge,
    pub(crate) needs_confirmation: Gauge,
    pub(crate) removed_bytes: Gauge,
    pub(crate) unknown_blocks: Gauge,
    pub(crate) default_limit_bytes: Gauge,
    pub(crate) default_limit_near: Gauge,
}

impl Metrics {
    pub(crate) fn register(registry: &Registry) -> Self {
        let counter = |name, help| registry.register(name, help, Counter::default());
        let gauge = |name, help| registry.register(name, help, Gauge::default());
        Self {
            removed_blocks: counter(
                "retention_removed_blocks",
                "Blocks and runs removed from the catalog because of their age, or the size of all blocks.",
            ),
            deleted_blocks: counter("retention_deleted_blocks", "Removed or merged blocks whose files were deleted."),
            deleted_files: counter(
                "retention_deleted_files",
                "Files of interrupted uploads and compaction jobs that were deleted.",
            ),
            failures: counter("retention_failures", "Failed attempts to remove or delete blocks."),
            unconfirmed_blocks: gauge(
                "retention_unconfirmed_blocks",
                "Blocks and runs beyond the retention that are kept until `ringwood ctl retention confirm`.",
            ),
            needs_confirmation: gauge(
                "retention_needs_confirmation",
                "Whether a setting of retention, or data that are due during a hold, wait for `ringwood ctl retention confirm`.",
            ),
            removed_bytes: gauge(
                "retention_removed_bytes",
                "Size of the removed data that `ringwood ctl retention undo` can bring back.",
            ),
            unknown_blocks: gauge(
                "retention_unknown_blocks",
                "Blocks in the bucket that are not in the catalog, and are never deleted.",
            ),
            default_limit_bytes: gauge(
                "retention_default_limit_bytes",
                "The default size limit for the history of all tenants together; 0 if the cluster has none.",
            ),
            default_limit_near: gauge(
                "retention_default_limit_near",
                "Whether the default size limit will soon remove history for the first time.",
            ),
        }
    }

    /// Clears what only the leader of meta reports.
    pub(crate) fn clear(&self) {
        for gauge in [
            &self.unconfirmed_blocks,
            &self.needs_confirmation,
            &self.removed_bytes,
            &self.unknown_blocks,
            &self.default_limit_bytes,
            &self.default_limit_near,
        ] {
            gauge.set(0);
        }
    }
}
