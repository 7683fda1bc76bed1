//! The limits of shards, and how they get into the replicated state.
//!
//! Every replica derives the limits that are fixed when a cluster is formed. The configurable limits are written into the log
//! by the leader, when it is elected and whenever its configuration changes. So the leader's configuration applies, and all
//! replicas decide alike.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cluster_state::{Client, ClusterParams, ClusterState};
use consensus::RaftRole;
use head::HeadLimits;
use prost::Message;
use proto::entry;
use proto::entry::entry::Entry as Command;
use tokio::sync::watch;

use crate::replica::Replica;

/// A late tick is stored up to this part of a block's window, ...
const TICK_WINDOW_PART: i64 = 12;
/// ... within these bounds, in ms.
const TICK_WINDOW_MS: std::ops::RangeInclusive<i64> = 10_000..=600_000;
/// The pause before a failed write of limits is retried.
const PAUSE: Duration = Duration::from_secs(1);

/// The initial limits of a data shard in a cluster with these parameters.
pub fn limits_of(params: ClusterParams) -> HeadLimits {
    let window_ms = params.block_window_ms;
    let tick_window_ms = (window_ms / TICK_WINDOW_PART).clamp(*TICK_WINDOW_MS.start(), *TICK_WINDOW_MS.end());
    HeadLimits { window_ms, tick_window_ms, ..HeadLimits::default() }
}

/// One shard's share of the exemplars that all `shards` keep together, rounded up.
fn share(max_exemplars: u64, shards: u32) -> u64 {
    max_exemplars.div_ceil(u64::from(shards.max(1)))
}

/// Writes the configured limits into the shard whenever this node leads and the shard's limits differ. Runs until the group
/// stops.
///
/// `max_exemplars` is how many all shards keep together; while it is `None`, nothing is written.
pub(crate) async fn keep_limits(
    replica: Arc<Replica>,
    mut max_exemplars: watch::Receiver<Option<u64>>,
    client: Client,
) {
    let count_of = |state: &ClusterState| state.shard_map.as_ref().map_or(1, |map| map.shard_count());
    let mut states = client.watch();
    loop {
        let Some(led) = replica.group.wait_for_role(|role, _| role == RaftRole::Leader).await else { return };
        let wanted = *max_exemplars.borrow_and_update();
        let shards = count_of(&client.state());
        if let Some(wanted) = wanted.map(|wanted| share(wanted, shards))
            && !write(&replica, wanted).await
        {
            replica.clock().sleep_about(PAUSE).await;
            continue;
        }
        let left = replica.group.wait_for_role(|role, term| role != RaftRole::Leader || term != led);
        let changed = async {
            if max_exemplars.changed().await.is_err() {
                // The value is final, but this node has to write it again if it is elected again.
                std::future::pending().await
            }
        };
        tokio::select! {
            status = left => if status.is_none() { return },
            () = changed => {}
            true = async { states.wait_for(|state| count_of(state) != shards).await.is_ok() } => {}
        }
    }
}

/// Writes the limit unless the shard has it. Returns whether the shard has it.
async fn write(replica: &Replica, max_exemplars: u64) -> bool {
    let limits = replica.group.view().await.1.limits();
    if limits.max_exemplars == max_exemplars {
        return true;
    }
    let limits = entry::Limits {
        block_window_ms: limits.window_ms,
        tick_window_ms: limits.tick_window_ms,
        out_of_order_window_ms: limits.out_of_order_ms,
        max_exemplars,
    };
    let bytes = Bytes::from(entry::Entry { entry: Some(Command::Limits(limits)) }.encode_to_vec());
    match replica.group.propose(bytes).await {
        Ok(_) => {
            tracing::info!(shard = %replica.shard, max_exemplars, "shard limits written");
            true
        }
        Err(error) => {
            tracing::warn!(shard = %replica.shard, %error, "can't write shard limits, retrying");
            false
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_shard_gets_its_share_rounded_up() {
        let shares = [(100_000, 4), (100_000, 64), (3, 64), (0, 64), (5, 0)];
        assert_eq!(shares.map(|(limit, shards)| share(limit, shards)), [25_000, 1563, 1, 0, 5]);
    }
}
