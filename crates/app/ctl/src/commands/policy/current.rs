//! Loads the retention that a cluster has.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Result, bail};
use cluster_state::{ClusterState, RetentionState};

use crate::cluster::{Cluster, ORDER_LIMIT};

/// The pause between two looks at the state while the leader of meta stores its retention.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// The state of a cluster, and the retention that the state has.
pub(super) struct Current {
    pub(super) state: Arc<ClusterState>,
    pub(super) stored: RetentionState,
}

impl Current {
    /// Waits until the leader of a cluster that was just formed or upgraded has stored its retention.
    pub(super) async fn of(cluster: &Cluster) -> Result<Self> {
        let end = cluster.clock.now() + ORDER_LIMIT;
        loop {
            let state = cluster.state().await?;
            if let Some(stored) = state.lifecycle.retention.clone() {
                return Ok(Self { state, stored });
            }
            if cluster.clock.now() >= end {
                bail!(
                    "the leader of meta has not stored its retention: it needs the bucket and a leader of each shard for that"
                );
            }
            cluster.clock.sleep(POLL_INTERVAL).await;
        }
    }
}
