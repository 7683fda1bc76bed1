//! The settings of compaction.

use std::time::Duration;

use stdx::ByteSize;

/// The settings of the scheduler. Those of the leader of meta apply.
#[derive(Clone, Copy, Debug)]
pub struct Settings {
    /// Whether jobs are planned.
    pub is_enabled: bool,
    /// Whether all tenants get hourly aggregates, and not only those whose policy asks for them.
    pub downsamples: bool,
    /// How long the blocks of a window wait for those of the other shards. A shard without samples of a tenant never ships any.
    pub wait_for_shards: Duration,
    /// How long a worker keeps its task without a request. Ingesters take over when no compactor has sent one for as long.
    pub lease: Duration,
    /// A day that is not over is merged when it has more runs than this.
    pub open_day_runs: usize,
    /// A job has one task for this many bytes of input.
    pub task_bytes: u64,
    /// The size at which a file of a run is full. A task needs as much scratch disk.
    pub file_bytes: u64,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            is_enabled: true,
            downsamples: false,
            wait_for_shards: Duration::from_secs(30 * 60),
            lease: Duration::from_secs(30),
            open_day_runs: 16,
            task_bytes: 1 << 30,
            file_bytes: 256 << 20,
        }
    }
}

/// How large runs may become by merging windows. Retention removes whole runs, so these must be small parts of what it keeps.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RunLimits {
    /// From the first sample to the last one.
    pub span_ms: u64,
    /// The size of all files.
    pub size_bytes: u64,
}

impl RunLimits {
    /// A tenth of what retention keeps, as for the blocks of Prometheus. `None`: it has no such limit.
    pub fn for_retention(time: Option<Duration>, size_bytes: Option<u64>) -> Self {
        Self {
            span_ms: time.map_or(u64::MAX, |time| u64::try_from(time.as_millis() / 10).unwrap_or(u64::MAX)),
            size_bytes: size_bytes.map_or(u64::MAX, |bytes| bytes / 10),
        }
    }

    /// These limits, lowered for a cluster that has the default size limit.
    pub(crate) fn within(self, default_limit: Option<ByteSize>) -> Self {
        let largest = Self::for_retention(None, default_limit.map(ByteSize::bytes));
        Self { size_bytes: self.size_bytes.min(largest.size_bytes), ..self }
    }
}
