//! How full the heads of the ingesters are: docs/adr/0027-label-explosions.md.

use std::collections::{BTreeMap, BTreeSet};

use capacity::{Fill, Line, SERIES_BYTES};
use model::{NodeId, ShardId};
use proto::meta::HeartbeatRequest;
use proto::pressure::HeadPressure;

use super::{Leader, LeaderObservations};

/// From this feature level on, ingesters tell each other how full they are.
const DIRECT_REPORTS: u32 = 10;

impl Leader {
    /// For the sender of a heartbeat that can't ask them itself: how full the ingesters are that share a shard with it.
    pub(crate) fn pressure_of_neighbours(&self, request: &HeartbeatRequest) -> Vec<HeadPressure> {
        if request.feature_level >= DIRECT_REPORTS {
            return Vec::new();
        }
        let replicas = request.replicas.iter().filter(|report| report.shard != ShardId::META.0);
        let mut neighbours: BTreeSet<&u64> = replicas.flat_map(|it| it.voters.iter().chain(&it.learners)).collect();
        neighbours.remove(&request.node_id);
        let observed = self.observed.lock();
        let reports =
            neighbours.into_iter().filter_map(|node| self.fresh_heartbeat(&observed, NodeId(*node))?.pressure.as_ref());
        reports.map(|report| HeadPressure { refused: Vec::new(), ..report.clone() }).collect()
    }

    /// How many more series each node that tells can take before its heads reach their reserve.
    pub(super) fn free_series(&self, observed: &LeaderObservations) -> BTreeMap<NodeId, u64> {
        let of_node = |node: &NodeId| Some((*node, free_series(self.fresh_heartbeat(observed, *node)?)?));
        observed.heartbeats.keys().filter_map(of_node).collect()
    }
}

/// How many more series a node can take before its heads reach their reserve; `None` if the node does not tell.
fn free_series(heartbeat: &HeartbeatRequest) -> Option<u64> {
    let HeadPressure { needed_bytes, limit_bytes, ref refused, .. } = *heartbeat.pressure.as_ref()?;
    // Refused series take the memory that an early drop has freed within one scrape.
    if !refused.is_empty() {
        return Some(0);
    }
    let series: u64 = heartbeat.replicas.iter().map(|replica| replica.series_count).sum();
    let series_bytes = needed_bytes.checked_div(series).unwrap_or(0).max(SERIES_BYTES);
    Some(Fill { needed_bytes, limit_bytes }.free_bytes(Line::Reserve) / series_bytes)
}

#[cfg(test)]
mod tests {
    use proto::meta::ReplicaStatus;
    use proto::pressure::RefusedSeries;

    use super::*;

    #[test]
    fn heads_have_room_up_to_their_reserve_unless_they_refuse_series() {
        let free = |series_count, units: u64, refused| {
            let (needed_bytes, limit_bytes) = (units * SERIES_BYTES, 1000 * SERIES_BYTES);
            free_series(&HeartbeatRequest {
                replicas: vec![ReplicaStatus { shard: 1, series_count, ..ReplicaStatus::default() }],
                pressure: Some(HeadPressure { needed_bytes, limit_bytes, refused, ..HeadPressure::default() }),
                ..HeartbeatRequest::default()
            })
        };
        assert_eq!([free(0, 0, vec![]), free(200, 200, vec![]), free(20, 200, vec![])], [850, 650, 65].map(Some));
        assert_eq!(free(200, 200, vec![RefusedSeries::default()]), Some(0));
    }
}
