//! Loads the retention that a cluster has.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Result, bail};
use cluster_state::{ClusterState, Limits, PROTECTED_HISTORY};

use crate::cluster::{Cluster, ORDER_LIMIT, failed};

/// The pause between two looks at the state while the leader of meta stores its retention.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// The state of a cluster, and the limits that the leader of meta applies beside all policies below feature level 6.
pub(super) struct Current {
    pub(super) state: Arc<ClusterState>,
    pub(super) leader_limits: Limits,
}

impl Current {
    /// Waits until the leader of a cluster that was just formed or upgraded has stored its retention.
    pub(super) async fn of(cluster: &Cluster) -> Result<Self> {
        let end = cluster.clock.now() + ORDER_LIMIT;
        loop {
            let state = cluster.state().await?;
            if state.lifecycle.retention.is_some() {
                return Ok(Self { state, leader_limits: Limits::default() });
            }
            if state.feature_level < PROTECTED_HISTORY {
                let limit_ms = match compactor::storage(&cluster.client, "").await {
                    // Releases below feature level 5 do not tell it.
                    Err(error) if error.is_unimplemented() => None,
                    reply => {
                        reply.map_err(|error| failed("ask for the retention of the ingesters", &error))?.retention_ms
                    }
                };
                let time = limit_ms.map(|limit_ms| Duration::from_millis(limit_ms.unsigned_abs()));
                return Ok(Self { state, leader_limits: Limits { time, size: None } });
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
