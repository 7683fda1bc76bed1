//! What a backup and a restore work with.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use bucket::Bucket;
use cluster_state::{Client, ClusterState};
use futures::{StreamExt, TryStreamExt, stream};
use model::TenantId;
use runs::{Manifest, Manifests};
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
        SharedState::new(Arc::new(self.client.clone()), &self.bucket, self.cpu.clone(), self.clock.clone())
            .with_limit(META_LIMIT)
    }

    /// A name in the scratch folder that nothing else uses.
    pub(crate) fn scratch_path(&self) -> PathBuf {
        self.scratch.join(format!("{:016x}", self.rng.u64()))
    }
}

/// All manifests of a state, by tenant and period.
pub(crate) async fn load_manifests(
    manifests: &Manifests,
    state: &ClusterState,
) -> Result<Vec<(TenantId, Arc<Manifest>)>, BackupError> {
    let loads = state.runs.manifests().map(async |it| Ok((it.tenant.clone(), manifests.load(it).await?)));
    stream::iter(loads).buffered(MANIFESTS_AT_ONCE).try_collect().await
}
