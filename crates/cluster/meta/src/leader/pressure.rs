//! How full the heads of the ingesters are: docs/adr/0027-label-explosions.md.

use std::collections::BTreeSet;

use model::{NodeId, ShardId};
use proto::meta::{HeartbeatRequest, ReplicaStatus};
use proto::pressure::HeadPressure;

use super::{LEASE, Leader, LeaderObservations};

/// What an ingester charges for a series at least: its labels, its index entry, and its samples until they are in a file.
///
/// A new series takes less at first. Counted by that, more series would be admitted than have room for their samples.
pub const SERIES_BYTES: u64 = 600;

impl Leader {
    /// How full the heads of the ingesters are that share a shard with the sender of a heartbeat.
    pub(crate) fn pressure_of_neighbours(&self, request: &HeartbeatRequest) -> Vec<HeadPressure> {
        let mut nodes: BTreeSet<u64> = data_replicas(request).flat_map(members).collect();
        nodes.remove(&request.node_id);
        let leaders = self.shard_leaders();
        let now = self.clock.now();
        let observed = self.observed.lock();
        let report_of_leader = |shard| observed.heartbeats.get(leaders.get(&shard)?)?.report(shard);
        let of_node = |node| {
            let heartbeat = observed.heartbeats.get(&NodeId(node))?;
            let has_stopped = now.duration_since(heartbeat.at) >= LEASE;
            corrected_pressure(&heartbeat.request, has_stopped, report_of_leader)
        };
        nodes.into_iter().filter_map(of_node).collect()
    }

    /// How many more series the fullest node can take before its heads reach their reserve; `None` if no node tells.
    pub(super) fn free_series(&self, observed: &LeaderObservations) -> Option<u64> {
        let heartbeats = observed.heartbeats.keys().filter_map(|node| self.fresh_heartbeat(observed, *node));
        heartbeats.filter_map(free_series).min()
    }
}

fn data_replicas(heartbeat: &HeartbeatRequest) -> impl Iterator<Item = &ReplicaStatus> {
    heartbeat.replicas.iter().filter(|report| report.shard != ShardId::META.0)
}

fn members(report: &ReplicaStatus) -> impl Iterator<Item = u64> {
    report.voters.iter().chain(&report.learners).copied()
}

/// The pressure of a node, corrected by the series that the leaders of its shards have.
///
/// A node that lags or is down will get these series whether they fit or not, and it may still have series that the leaders have
/// dropped. So a culprit is judged by the larger of the two sizes, and all other senders by the smaller one.
fn corrected_pressure<'a>(
    heartbeat: &'a HeartbeatRequest,
    has_stopped: bool,
    report_of_leader: impl Fn(ShardId) -> Option<&'a ReplicaStatus>,
) -> Option<HeadPressure> {
    let reported = heartbeat.pressure.as_ref()?;
    let newest = data_replicas(heartbeat).map(|own| report_of_leader(ShardId(own.shard)).unwrap_or(own));
    let kept = newest.filter(|report| members(report).any(|node| node == heartbeat.node_id));
    let due_bytes = kept.map(|report| report.series_count).sum::<u64>() * SERIES_BYTES;
    if has_stopped {
        // A node that has stopped can't take its culprits back, and does not tell which of its series are copies.
        let (culprits, refused) = Default::default();
        return Some(HeadPressure { needed_bytes: due_bytes, copied_bytes: due_bytes, culprits, refused, ..*reported });
    }
    let own_bytes = data_replicas(heartbeat).map(|own| own.series_count).sum::<u64>() * SERIES_BYTES;
    let needed_bytes = reported.needed_bytes.max(due_bytes);
    let least_bytes = reported.needed_bytes.saturating_sub(own_bytes.saturating_sub(due_bytes));
    Some(HeadPressure {
        needed_bytes,
        copied_bytes: reported.copied_bytes + (needed_bytes - least_bytes),
        culprits: reported.culprits.clone(),
        refused: Vec::new(),
        ..*reported
    })
}

/// How many more series a node can take before its heads reach their reserve; `None` if the node does not tell.
fn free_series(heartbeat: &HeartbeatRequest) -> Option<u64> {
    let pressure = heartbeat.pressure.as_ref()?;
    // A culprit takes the memory that an early drop has freed within one scrape.
    if !pressure.culprits.is_empty() {
        return Some(0);
    }
    let series: u64 = heartbeat.replicas.iter().map(|replica| replica.series_count).sum();
    let series_bytes = pressure.needed_bytes.checked_div(series)?;
    (pressure.limit_bytes / 10 * 9).saturating_sub(pressure.needed_bytes).checked_div(series_bytes)
}

#[cfg(test)]
mod tests {
    use proto::pressure::Culprit;

    use super::*;

    fn replica(shard: u32, series_count: u64, voters: &[u64]) -> ReplicaStatus {
        ReplicaStatus { shard, series_count, voters: voters.to_vec(), ..ReplicaStatus::default() }
    }

    /// Node 1 has two shards of 100 series each, and room for 1,000 series.
    fn heartbeat(culprits: Vec<Culprit>) -> HeartbeatRequest {
        let (needed_bytes, limit_bytes) = (200 * SERIES_BYTES, 1000 * SERIES_BYTES);
        HeartbeatRequest {
            node_id: 1,
            replicas: vec![replica(1, 100, &[1, 2]), replica(2, 100, &[1, 2])],
            pressure: Some(HeadPressure { needed_bytes, limit_bytes, culprits, ..HeadPressure::default() }),
            ..HeartbeatRequest::default()
        }
    }

    #[test]
    fn a_node_that_lags_or_has_stopped_holds_back_only_culprits() {
        let heartbeat = heartbeat(Vec::new());
        // The series that count for a culprit, and those that count for other senders.
        let series = |has_stopped, leader: ReplicaStatus| {
            let report_of_leader = |shard: ShardId| (shard.0 == leader.shard).then_some(&leader);
            let pressure = corrected_pressure(&heartbeat, has_stopped, report_of_leader).unwrap();
            [pressure.needed_bytes, pressure.needed_bytes - pressure.copied_bytes].map(|bytes| bytes / SERIES_BYTES)
        };
        assert_eq!(series(false, replica(1, 700, &[1, 2])), [800, 200]);
        assert_eq!(series(false, replica(1, 10, &[1, 2])), [200, 110]);
        assert_eq!(series(true, replica(1, 700, &[1, 2])), [800, 0]);
        assert_eq!(series(true, replica(1, 10, &[1, 2])), [110, 0]);
        assert_eq!(series(true, replica(1, 700, &[2, 3])), [100, 0], "the replica has moved to another node");
    }

    #[test]
    fn heads_with_a_culprit_have_no_room_for_the_copy_of_a_site() {
        assert_eq!(free_series(&heartbeat(Vec::new())), Some(700));
        assert_eq!(free_series(&heartbeat(vec![Culprit::default()])), Some(0));
    }
}
