//! The backlog, progress and failures of compaction.

use proto::compaction::StatusReply;
use serde::{Deserialize, Serialize};

/// Compaction, as the leader of meta reports it.
#[derive(Clone, Debug, Default, Deserialize, PartialEq, Serialize)]
#[serde(rename_all = "camelCase", default)]
pub struct CompactionStatus {
    /// Why nothing is compacted; empty: compaction runs.
    pub paused: String,
    /// The number of blocks that are not merged yet.
    pub blocks: u64,
    /// Their size.
    pub block_bytes: u64,
    /// The number of runs.
    pub runs: u64,
    /// Their size.
    pub run_bytes: u64,
    /// The planned jobs that no worker has begun.
    pub queued_jobs: u32,
    /// The other planned jobs.
    pub running_jobs: u32,
    /// The jobs that this leader has committed.
    pub completed_jobs: u64,
    /// The jobs that have failed under this leader.
    pub failed_jobs: u64,
    /// The last failure within an hour; empty: there was none.
    pub last_error: String,
    /// What is wrong with each input that is left out.
    pub damaged: Vec<String>,
    /// The processes that ask for work.
    pub workers: Vec<CompactionWorker>,
}

/// A compactor, or an ingester that works while there is none.
#[derive(Clone, Debug, Default, Deserialize, PartialEq, Serialize)]
#[serde(rename_all = "camelCase", default)]
pub struct CompactionWorker {
    /// Its name.
    pub name: String,
    /// Whether it is an ingester without the role of a compactor.
    pub is_ingester: bool,
    /// What it merges; empty: it is idle.
    pub task: String,
}

impl From<StatusReply> for CompactionStatus {
    fn from(reply: StatusReply) -> Self {
        let workers = reply.workers.into_iter();
        let workers = workers.map(|it| CompactionWorker { name: it.name, is_ingester: it.is_stand_in, task: it.task });
        Self {
            paused: reply.paused,
            blocks: reply.block_count,
            block_bytes: reply.block_bytes,
            runs: reply.run_count,
            run_bytes: reply.run_bytes,
            queued_jobs: reply.queued_jobs,
            running_jobs: reply.running_jobs,
            completed_jobs: reply.completed_jobs,
            failed_jobs: reply.failed_jobs,
            last_error: reply.last_error,
            damaged: reply.damaged,
            workers: workers.collect(),
        }
    }
}
