//! Finds out whether a querier or a receiver is cut off from the ingesters, so that a load balancer can avoid it.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bucket::Bucket;
use cluster_state::Client;

/// The pause between two checks. They cost nothing while the state of the cluster arrives.
const INTERVAL: Duration = Duration::from_secs(3);

/// The result of the last check. Clones share it.
#[derive(Clone, Default)]
pub(crate) struct CutOff(Arc<AtomicBool>);

impl CutOff {
    pub(crate) fn get(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }

    /// Never returns. A querier passes its bucket, and counts as cut off only while the heartbeat there shows that the cluster runs.
    /// Otherwise no querier is better off, and operators need its pages.
    pub(crate) async fn watch(self, client: Client, bucket: Option<Bucket>) {
        loop {
            client.clock().sleep_about(INTERVAL).await;
            // The state alone does not tell: shards work while meta has no leader, and its small messages pass a wrong MTU.
            let is_suspect = self.get() || !client.is_current() && client.state().shard_map.is_some();
            let mut is_cut_off = is_suspect && !client.reaches_an_ingester().await;
            if is_cut_off && let Some(bucket) = &bucket {
                is_cut_off = cluster_runs(&client, bucket).await && !client.reaches_an_ingester().await;
            }
            match (self.0.swap(is_cut_off, Ordering::Relaxed), is_cut_off) {
                (false, true) => tracing::info!("this process reaches no ingester, and is not ready"),
                (true, false) => tracing::info!("this process no longer counts as cut off"),
                _ => {}
            }
        }
    }
}

async fn cluster_runs(client: &Client, bucket: &Bucket) -> bool {
    ownership::is_running(bucket, client.state().cluster_id, client.clock()).await.unwrap_or_else(|error| {
        tracing::debug!(%error, "can't read the heartbeat of the cluster");
        false
    })
}
