//! The role `compactor`: merges blocks into runs.
//!
//! Needs the bucket, and the data directory for a scratch file. Starts a worker, which gets its tasks from the leader of meta.

use std::sync::Arc;

use anyhow::{Context, Result};
use compactor::{Merger, ThroughMeta, Worker};
use stdx::{CpuPool, RealDisk};

use crate::addresses::http_address;
use crate::process::Process;
use crate::services::Services;

/// Starts the worker of a process that is no ingester: an ingester has one anyway. It needs no orderly shutdown.
pub(super) fn start(process: &Process, services: &Services) -> Result<()> {
    let folder = &process.flags.storage.path;
    std::fs::create_dir_all(folder).with_context(|| format!("create {}", folder.display()))?;
    let bucket = process.guarded_bucket(&services.client);
    let scratch_file = folder.join("run.tmp");
    let worker = Worker {
        name: http_address(&process.flags),
        incarnation: process.rng.u64(),
        is_stand_in: false,
        source: Arc::new(ThroughMeta(services.client.clone())),
        merger: Merger::new(bucket, CpuPool::new(1), Arc::new(RealDisk), scratch_file, &process.registry),
        clock: process.clock.clone(),
    };
    process.tasks.spawn_until_stopped("compactor", worker.run());
    Ok(())
}
