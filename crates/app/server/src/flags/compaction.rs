//! The flags for compaction.

use std::time::Duration;

use clap::Args;
use ingester::CompactionConfig;
use shared_flags::duration;

/// The flags for compaction. They are set on ingesters, and those of the leader of meta apply.
#[derive(Clone, Debug, Args)]
pub(crate) struct CompactionFlags {
    /// Whether blocks are merged into runs. Set on ingesters.
    #[arg(
        id = "compaction.enabled",
        long = "compaction.enabled",
        env = "RINGWOOD_COMPACTION_ENABLED",
        value_name = "BOOL",
        default_value = "true",
        action = clap::ArgAction::Set
    )]
    pub(crate) is_enabled: bool,
    /// Compute hourly aggregates for all tenants, and not only for those whose retention policy has `1h`. Set on ingesters.
    #[arg(long = "compaction.downsample", env = "RINGWOOD_COMPACTION_DOWNSAMPLE")]
    pub(crate) downsamples: bool,
    /// How long the blocks of a window wait for those of the other shards before they are merged. Set on ingesters.
    #[arg(
        long = "compaction.wait-for-shards",
        env = "RINGWOOD_COMPACTION_WAIT_FOR_SHARDS",
        default_value = "30m",
        value_parser = duration
    )]
    pub(crate) wait_for_shards: Duration,
    /// How long files stay in the bucket after compaction or retention has taken them out of the catalog. Queries that take longer
    /// may fail. Set on ingesters. Default: 1h, and --compaction.undo-period for what retention removes.
    #[arg(long = "compaction.deletion-delay", env = "RINGWOOD_COMPACTION_DELETION_DELAY", value_parser = duration)]
    deletion_delay: Option<Duration>,
    /// How long `ringwood ctl retention undo` can bring back what retention has removed. Set on ingesters. Default:
    /// --compaction.deletion-delay if that is set, otherwise 3d.
    #[arg(long = "compaction.undo-period", env = "RINGWOOD_COMPACTION_UNDO_PERIOD", value_parser = duration)]
    undo_period: Option<Duration>,
}

impl CompactionFlags {
    pub(crate) fn deletion_delay(&self) -> Duration {
        self.deletion_delay.unwrap_or(CompactionConfig::default().deletion_delay)
    }

    pub(crate) fn undo_period(&self) -> Duration {
        self.undo_period.or(self.deletion_delay).unwrap_or(CompactionConfig::default().undo_period)
    }
}
