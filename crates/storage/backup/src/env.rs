//! What a backup and a restore work with.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use bucket::{Bucket, Scratch};
use cluster_state::{Client, ClusterState, Lifecycle};
use compactor::Sorter;
use futures::{StreamExt, TryStreamExt, stream};
use model::{BlockId, TenantId};
use querier::Querier;
use read_back::ReadBack;
use runs::{Manifest, Run, RunFile};
use series::Queryable;
use shared_state::SharedState;
use stdx::{Clock, CpuPool, Disk, Rng};

use crate::BackupError;

/// The timeout of a request to meta: longer than an election takes.
pub(crate) const META_LIMIT: Duration = Duration::from_secs(15);
/// How many manifests are read at once.
const MANIFESTS_AT_ONCE: usize = 16;

/// A cluster, and the resources of this process.
#[derive(Clone)]
pub struct Env {
    /// Follows the state of the cluster, with its catalog.
    pub client: Client,
    /// Reads the cluster, by the state of `client`.
    pub querier: Querier,
    /// The bucket of the cluster.
    pub bucket: Bucket,
    /// The disk of `scratch`.
    pub disk: Arc<dyn Disk>,
    /// An empty folder for large files on their way.
    pub scratch: PathBuf,
    /// A bucket in a local folder, for samples that are being sorted.
    pub spills: Bucket,
    /// Encodes samples.
    pub cpu: CpuPool,
    /// The clock.
    pub clock: Clock,
    /// The source of ids.
    pub rng: Rng,
    /// Gets a line for a person after each step.
    pub progress: Arc<dyn Fn(&str) + Send + Sync>,
}

impl Env {
    /// The state with everything that was committed before this call.
    pub(crate) async fn state(&self) -> Result<Arc<ClusterState>, BackupError> {
        Ok(self.client.newest_state(META_LIMIT).await?)
    }

    pub(crate) fn shared_state(&self) -> SharedState {
        SharedState::new(Arc::new(self.client.clone()), self.cpu.clone(), self.clock.clone()).with_limit(META_LIMIT)
    }

    /// The newest manifest of a period; an empty one if there is none.
    pub(crate) async fn manifest(&self, tenant: &TenantId, period: i64) -> Result<Arc<Manifest>, BackupError> {
        let state = self.state().await?;
        let Some(reference) = state.runs.manifest(tenant, period) else { return Ok(Arc::default()) };
        Ok(self.querier.manifests().load(reference).await?)
    }

    /// Compares samples with a storage, except those that `lifecycle` hides or removes.
    pub(crate) fn read_back(&self, storage: Arc<dyn Queryable>, tenant: &TenantId, lifecycle: &Lifecycle) -> ReadBack {
        let state = ClusterState { lifecycle: Arc::new(lifecycle.clone()), ..ClusterState::default() };
        ReadBack::new(storage, &state, tenant, self.clock.wall_ms(), self.cpu.clone())
    }

    /// A sorter. Only one may be in use at a time.
    pub(crate) fn sorter(&self) -> Sorter {
        Sorter::new(self.spills.clone(), self.cpu.clone(), self.disk.clone(), self.scratch_path())
    }

    /// The run of the files that a sorter has written, if there are any.
    pub(crate) fn new_run(&self, files: Vec<Arc<RunFile>>) -> Option<Run> {
        let content = files.iter().map(|file| file.hash).fold(0, u128::wrapping_add);
        (!files.is_empty()).then(|| Run {
            id: self.new_id(),
            files,
            content,
            backfilled: None,
            applied: BTreeSet::new(),
        })
    }

    pub(crate) fn new_id(&self) -> BlockId {
        BlockId::new(self.clock.wall_ms(), self.rng.u128())
    }

    /// A file in the scratch folder.
    pub(crate) fn scratch_file(&self) -> Scratch {
        Scratch::new(self.disk.clone(), self.scratch_path())
    }

    /// A name in the scratch folder that nothing else uses.
    pub(crate) fn scratch_path(&self) -> PathBuf {
        self.scratch.join(format!("{:016x}", self.rng.u64()))
    }
}

/// The manifests of the tenants that are wanted, by tenant and period.
pub(crate) async fn load_manifests(
    env: &Env,
    state: &ClusterState,
    is_wanted: impl Fn(&TenantId) -> bool,
) -> Result<BTreeMap<(TenantId, i64), Arc<Manifest>>, BackupError> {
    let manifests = env.querier.manifests();
    let wanted = state.runs.manifests().filter(|it| is_wanted(&it.tenant));
    let loads = wanted.map(async |it| Ok(((it.tenant.clone(), it.period()), manifests.load(it).await?)));
    stream::iter(loads).buffered(MANIFESTS_AT_ONCE).try_collect().await
}
