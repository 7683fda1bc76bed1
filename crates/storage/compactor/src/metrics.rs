//! The metrics of compaction.

use telemetry::{Counter, Gauge, Registry};

/// The metrics of the scheduler. Its gauges are 0 on nodes that do not lead meta.
#[derive(Clone, Debug)]
pub(crate) struct SchedulerMetrics {
    pub(crate) completed_jobs: Counter,
    pub(crate) failed_jobs: Counter,
    pub(crate) merged_blocks: Counter,
    pub(crate) planned_jobs: Gauge,
    pub(crate) unmerged_blocks: Gauge,
    pub(crate) unmerged_bytes: Gauge,
    pub(crate) run_bytes: Gauge,
    pub(crate) damaged_inputs: Gauge,
    pub(crate) compactors: Gauge,
}

impl SchedulerMetrics {
    pub(crate) fn register(registry: &Registry) -> Self {
        let counter = |name, help| registry.register(name, help, Counter::default());
        let gauge = |name, help| registry.register(name, help, Gauge::default());
        Self {
            completed_jobs: counter("compaction_completed_jobs", "Jobs whose runs were added to the catalog."),
            failed_jobs: counter(
                "compaction_failed_jobs",
                "Jobs that failed or could not be planned. They are repeated.",
            ),
            merged_blocks: counter("compaction_merged_blocks", "Blocks of shards that were replaced by runs."),
            planned_jobs: gauge("compaction_planned_jobs", "Jobs that are queued or running."),
            unmerged_blocks: gauge("compaction_unmerged_blocks", "Blocks of shards that are not merged yet."),
            unmerged_bytes: gauge("compaction_unmerged_bytes", "Size of the blocks that are not merged yet."),
            run_bytes: gauge("compaction_run_bytes", "Size of all runs."),
            damaged_inputs: gauge(
                "compaction_damaged_inputs",
                "Blocks and runs that are left out because they are damaged or missing.",
            ),
            compactors: gauge("compaction_compactors", "Compactors with a lease. Without any, ingesters do the work."),
        }
    }
}

/// The metrics of a worker.
#[derive(Clone, Debug)]
pub(crate) struct WorkerMetrics {
    pub(crate) samples: Counter,
    pub(crate) written_bytes: Counter,
    pub(crate) running_tasks: Gauge,
}

impl WorkerMetrics {
    pub(crate) fn register(registry: &Registry) -> Self {
        let counter = |name, help| registry.register(name, help, Counter::default());
        Self {
            samples: counter("compactor_samples", "Samples in the files of runs that this process has written."),
            written_bytes: counter(
                "compactor_written_bytes",
                "Size of the files of runs that this process has written.",
            ),
            running_tasks: registry.register(
                "compactor_running_tasks",
                "Tasks that this process is running.",
                Gauge::default(),
            ),
        }
    }
}
