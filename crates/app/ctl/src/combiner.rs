//! Adds runs and aggregates that are in the bucket to a cluster that may have samples of the same days.

use std::sync::Arc;

use anyhow::{Context, Result};
use bucket::Bucket;
use cluster_state::day_range;
use compactor::{Destination, DestinationError, Incoming, Overlap, Workspace};
use model::TenantId;
use runs::{Aggregates, Edit, Run};
use stdx::{CpuPool, RealDisk, Rng};
use tempfile::TempDir;

use crate::cluster::Cluster;
use crate::output::{REPEAT, with_advice};

/// A cluster, and the means to write its aggregates.
pub(crate) struct Combiner {
    destination: Destination,
    workspace: Workspace,
    _scratch: TempDir,
}

/// What could not be added, for a person. A command that leaves something out has failed.
#[derive(Default)]
#[must_use]
pub(crate) struct LeftOut(pub(crate) Vec<String>);

impl LeftOut {
    fn of(overlap: Overlap, tenant: &TenantId) -> Self {
        let count = overlap.conflicting;
        let why = "the cluster has other samples of their series at the same times, and one side has only aggregates";
        Self(
            (count > 0)
                .then(|| format!("{count} samples of tenant {tenant} are left out: {why}"))
                .into_iter()
                .collect(),
        )
    }

    pub(crate) fn add(&mut self, other: Self) {
        self.0.extend(other.0);
    }
}

impl Combiner {
    pub(crate) async fn open(cluster: &Cluster, bucket: &Bucket) -> Result<Self> {
        let scratch = tempfile::Builder::new().prefix("ringwood-aggregates-").tempdir();
        let scratch = scratch.context("create a scratch folder in TMPDIR")?;
        let scratch_file = scratch.path().join("aggregates");
        let workspace = Workspace { cpu: CpuPool::new(1), disk: Arc::new(RealDisk), scratch_file };
        let opening =
            Destination::open(cluster.client.clone(), bucket.clone(), cluster.clock.clone(), Rng::from_entropy());
        Ok(Self { destination: opening.await?, workspace, _scratch: scratch })
    }

    /// Lists runs of another cluster.
    pub(crate) async fn adopt_runs(&self, tenant: &TenantId, adopted: Vec<Arc<Run>>) -> Result<LeftOut> {
        let edit = Edit { tenant: tenant.clone(), adopted, ..Edit::default() };
        Ok(LeftOut::of(self.destination.add_runs(&edit).await.map_err(repeat)?, tenant))
    }

    /// Combines the aggregates of another cluster with those of this one, which then deletes their files.
    pub(crate) async fn adopt_aggregates(
        &self,
        tenant: &TenantId,
        period: i64,
        set: &Arc<Aggregates>,
    ) -> Result<LeftOut> {
        let incoming = self.incoming(tenant, period, std::slice::from_ref(set));
        match self.destination.add_aggregates(&incoming, &self.workspace).await {
            Ok(overlap) => Ok(LeftOut::of(overlap, tenant)),
            Err(DestinationError::DamagedSource(what)) => {
                let from = set.raw_gone_days().first().map(|day| api::rfc3339(day_range(*day).start()));
                let from = from.unwrap_or_default();
                Ok(LeftOut(vec![format!("{what}, so the aggregates of tenant {tenant} from {from} on are left out")]))
            }
            Err(error) => Err(repeat(error)),
        }
    }

    /// Whether the cluster lacks some of these aggregates.
    pub(crate) async fn lacks(&self, tenant: &TenantId, period: i64, sets: &[Arc<Aggregates>]) -> Result<bool> {
        let incoming = self.incoming(tenant, period, sets);
        Ok(self.destination.compare_aggregates(&incoming, &self.workspace).await.map_err(repeat)?.added > 0)
    }

    /// Adds what the cluster lacks of some versions of the aggregates of a period, newest first. It then deletes their files.
    pub(crate) async fn add_versions(&self, tenant: &TenantId, period: i64, sets: &[Arc<Aggregates>]) -> Result<()> {
        // Conflicts are expected: they are hours that a later version has replaced.
        let incoming = self.incoming(tenant, period, sets);
        self.destination.add_aggregates(&incoming, &self.workspace).await.map(drop).map_err(repeat)
    }

    fn incoming<'a>(&'a self, tenant: &'a TenantId, period: i64, sets: &'a [Arc<Aggregates>]) -> Incoming<'a> {
        Incoming { tenant, period, bucket: self.destination.bucket(), sets, removes_files: true }
    }
}

fn repeat(error: DestinationError) -> anyhow::Error {
    with_advice(error.into(), REPEAT)
}
