//! Prepares what a backup or a restore works with.

use std::sync::Arc;

use anyhow::{Context, Result};
use backup::Env;
use bucket::Bucket;
use stdx::{Clock, CpuPool, RealDisk, Rng};
use tempfile::TempDir;

use crate::cluster::Cluster;
use crate::flags::BucketSettings;
use crate::open_bucket::open;
use crate::output::{Output, progress};

/// What a backup or a restore works with, and its scratch folder, which is removed when it is dropped.
pub(crate) async fn env_of(cluster: &Cluster, bucket: Bucket, output: Output) -> Result<(Env, TempDir)> {
    let folder = tempfile::Builder::new().prefix("ringwood-backup-").tempdir();
    let folder = folder.context("create a scratch folder in TMPDIR")?;
    let env = Env {
        client: cluster.client().clone(),
        querier: cluster.querier(bucket.clone()).await?,
        bucket,
        disk: Arc::new(RealDisk),
        scratch: folder.path().to_owned(),
        spills: open(&format!("file://{}", folder.path().display()), &BucketSettings { settings: Vec::new() })?,
        cpu: CpuPool::new(2),
        clock: Clock::system(),
        rng: Rng::from_entropy(),
        progress: Arc::new(move |text| progress(output, text)),
    };
    Ok((env, folder))
}
