//! Changes the runs in the catalog.

use anyhow::Result;
use bucket::Bucket;
use cluster_state::Replacement;
use runs::{Edit, Editor, Manifests};
use stdx::Rng;

use crate::cluster::{Cluster, ORDER_LIMIT, failed};
use crate::output::{REPEAT, with_advice};

pub(crate) async fn edit(cluster: &Cluster, bucket: &Bucket, edit: &Edit) -> Result<()> {
    let editor = Editor::new(Manifests::new(bucket.clone()), Rng::from_entropy());
    let state = cluster.state().await?;
    let replacement = editor.prepare(&state, cluster.clock.wall_ms(), edit).await;
    replace(cluster, &replacement.map_err(|error| with_advice(error.into(), REPEAT))?).await
}

pub(crate) async fn replace(cluster: &Cluster, replacement: &Replacement) -> Result<()> {
    let replaced = cluster.client.replace(replacement, ORDER_LIMIT).await;
    replaced.map(drop).map_err(|error| with_advice(failed("change the runs in the catalog", &error), REPEAT))
}
