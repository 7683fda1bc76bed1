//! Snapshots of the admin API: blocks of Prometheus below the folder `snapshots` of the data directory.

use std::path::PathBuf;
use std::sync::Arc;

use api::{BackendError, Snapshot, SnapshotError};
use export::{BlockOptions, Destination, Export, ExportError, Summary, Temporary, days_within};
use go_compat::{Decimals, format_rfc3339};
use model::{TenantId, TimeRange};
use querier::Querier;
use series::{Budget, Consistency, QueryError};
use stdx::{Clock, CpuPool, ErrorClass, RealDisk, Rng, Tasks};
use tokio::sync::{Semaphore, oneshot};

use crate::process::Process;

/// Writes snapshots, one at a time. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Snapshots {
    querier: Querier,
    folder: PathBuf,
    memory_bytes: u64,
    turn: Arc<Semaphore>,
    /// Writes files, so it is no pool that queries wait for.
    cpu: CpuPool,
    tasks: Tasks,
    clock: Clock,
    rng: Rng,
}

impl Snapshots {
    pub(crate) fn new(process: &Process, querier: Querier) -> Self {
        Self {
            querier,
            folder: process.flags.storage.path.join("snapshots"),
            memory_bytes: process.sizes.query.bytes(),
            turn: Arc::new(Semaphore::new(1)),
            cpu: CpuPool::new(1),
            tasks: process.tasks.clone(),
            clock: process.clock.clone(),
            rng: process.rng.fork(),
        }
    }

    /// Writes a snapshot. It is completed also if the client leaves, for example because a proxy has timed out.
    pub(super) async fn create(&self, tenant: &TenantId, skips_head: bool) -> Result<Snapshot, SnapshotError> {
        let turn = self.turn.clone().try_acquire_owned().map_err(|_| SnapshotError::Busy)?;
        let time = format_rfc3339(self.clock.wall_ms() / 1000 * 1000, Decimals::Shortest).replace(['-', ':'], "");
        let name = format!("{time}-{:016x}", self.rng.u64() >> 1);
        let snapshots = self.clone();
        let tenant = tenant.clone();
        let (answer, answered) = oneshot::channel();
        self.tasks.spawn_until_stopped("snapshot", async move {
            let written = snapshots.write(&name, &tenant, skips_head).await;
            let written = written.map_err(BackendError::of);
            match &written {
                Ok(summary) => tracing::info!(name, %tenant, warning = summary.warning(), "a snapshot is complete"),
                Err(error) => tracing::error!(%tenant, %error, "can't create a snapshot"),
            }
            drop(turn);
            // The client may have left.
            drop(answer.send(written.map(|summary| Snapshot { name, warning: summary.warning() })));
        });
        let stopping = |_| Err(BackendError::new(ErrorClass::Unavailable, "the process is stopping"));
        answered.await.unwrap_or_else(stopping).map_err(SnapshotError::Failed)
    }

    async fn write(&self, name: &str, tenant: &TenantId, skips_head: bool) -> Result<Summary, ExportError> {
        let mut storage = self.querier.storage(tenant, Consistency::Strong);
        let days = days_within(&self.querier.days(tenant, &[]).await?, TimeRange::ALL);
        if skips_head {
            let unknown = || QueryError::Unavailable("skip_head needs ingesters of this version".to_owned());
            storage = storage.history(None).await?.ok_or_else(unknown)?.storage();
        }
        let parent = self.folder.clone();
        let name = name.to_owned();
        let creating = self.cpu.run(move || {
            Temporary::remove_all(&RealDisk, &parent)?;
            Temporary::create(Arc::new(RealDisk), &parent, name)
        });
        let folder = creating.await?;
        let budget = Budget::new(self.memory_bytes);
        let cpu = self.cpu.clone();
        let export = Export { storage, selectors: Vec::new(), days, budget, cpu, on_progress: Arc::new(drop) };
        let destination = Destination::Folder(folder.path().into());
        let options = BlockOptions::new(Arc::new(RealDisk), destination, tenant.to_string(), self.clock.clone());
        let index_bytes = options.index_bytes.min(usize::try_from(self.memory_bytes).unwrap_or(usize::MAX));
        let written = export.to_blocks(BlockOptions { index_bytes, ..options }).await;
        // After a failure, this drops and so removes the folder.
        self.cpu.run(move || written.and_then(|summary| folder.keep().map(|()| summary))).await
    }
}
