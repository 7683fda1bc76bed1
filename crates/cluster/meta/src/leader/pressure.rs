//! How full the heads of the ingesters are: docs/adr/0027-label-explosions.md.

use std::collections::{BTreeMap, BTreeSet};

use capacity::SERIES_BYTES;
use model::{NodeId, ShardId};
use proto::meta::{HeartbeatRequest, ReplicaStatus};
use proto::pressure::HeadPressure;
use ring::ShardMap;

use super::{LEASE, Leader, LeaderObservations};

impl Leader {
    /// How full the heads of the ingesters are that share a shard with the sender of a heartbeat.
    pub(crate) fn pressure_of_neighbours(
        &self,
        request: &HeartbeatRequest,
        map: Option<&ShardMap>,
    ) -> Vec<HeadPressure> {
        let leaders = self.shard_leaders();
        let now = self.clock.now();
        let observed = self.observed.lock();
        let has_passed = |since| now.duration_since(since) >= LEASE;
        let report_of_leader = |shard| observed.heartbeats.get(leaders.get(&shard)?)?.report(shard);
        let of_node = |(node, shards): (NodeId, BTreeSet<ShardId>)| {
            let pressure = match observed.heartbeats.get(&node) {
                Some(last) => corrected_pressure(&last.request, &shards, has_passed(last.at), report_of_leader)?,
                None if observed.led_since.is_some_and(has_passed) => {
                    corrected_pressure(&assumed_heartbeat(node, request), &shards, true, report_of_leader)?
                }
                // The sender remembers the reports from the former leader of meta for some seconds.
                None => return None,
            };
            let is_size_known = shards.iter().all(|shard| leaders.contains_key(shard));
            let is_exploding = has_culprits(request) || !pressure.culprits.is_empty();
            Some(if is_exploding && !is_size_known { without_room_for_culprits(pressure) } else { pressure })
        };
        shards_of_neighbours(request, map).into_iter().filter_map(of_node).collect()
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

/// The nodes that share a shard with the sender of a heartbeat, each with all its data shards by the map.
///
/// A node's own heartbeats lack the replicas that the node has not opened yet after its start.
fn shards_of_neighbours(request: &HeartbeatRequest, map: Option<&ShardMap>) -> BTreeMap<NodeId, BTreeSet<ShardId>> {
    let others = data_replicas(request).flat_map(members).filter(|node| *node != request.node_id);
    let mut neighbours: BTreeMap<_, _> = others.map(|node| (NodeId(node), BTreeSet::new())).collect();
    for (id, shard) in map.iter().flat_map(|map| &map.shards).filter(|(id, _)| **id != ShardId::META) {
        for node in shard.replicas.iter().chain(&shard.joining) {
            neighbours.entry(*node).and_modify(|shards| _ = shards.insert(*id));
        }
    }
    neighbours
}

/// Stands in for a node that has been down for as long as this node leads meta. Its limit is assumed to be that of a neighbour.
fn assumed_heartbeat(node: NodeId, neighbour: &HeartbeatRequest) -> HeartbeatRequest {
    let with_limit = |known: &HeadPressure| HeadPressure {
        node_id: node.0,
        limit_bytes: known.limit_bytes,
        ..HeadPressure::default()
    };
    let pressure = neighbour.pressure.as_ref().map(with_limit);
    HeartbeatRequest { node_id: node.0, pressure, ..HeartbeatRequest::default() }
}

fn has_culprits(heartbeat: &HeartbeatRequest) -> bool {
    heartbeat.pressure.as_ref().is_some_and(|pressure| !pressure.culprits.is_empty())
}

/// The pressure of a node that has a shard without a leader.
///
/// After a restart, such a replica has not applied the end of its log, so nobody knows how many series the node will have. Its heads
/// count as filled up to the reserve, which leaves a culprit nothing.
fn without_room_for_culprits(pressure: HeadPressure) -> HeadPressure {
    let free_bytes = below_reserve(&pressure).saturating_sub(pressure.needed_bytes);
    HeadPressure {
        needed_bytes: pressure.needed_bytes + free_bytes,
        copied_bytes: pressure.copied_bytes + free_bytes,
        ..pressure
    }
}

fn below_reserve(pressure: &HeadPressure) -> u64 {
    pressure.limit_bytes / 10 * 9
}

/// The pressure of a node, corrected by the series that the leaders of its shards have. `planned` are its shards by the map.
///
/// A node that lags or is down will get these series whether they fit or not, and it may still have series that the leaders have
/// dropped. So a culprit is judged by the larger of the two sizes, and all other senders by the smaller one.
fn corrected_pressure<'a>(
    heartbeat: &HeartbeatRequest,
    planned: &BTreeSet<ShardId>,
    has_stopped: bool,
    report_of_leader: impl Fn(ShardId) -> Option<&'a ReplicaStatus>,
) -> Option<HeadPressure> {
    let reported = heartbeat.pressure.as_ref()?;
    let newest = data_replicas(heartbeat).map(|own| report_of_leader(ShardId(own.shard)).unwrap_or(own));
    let opened: BTreeSet<ShardId> = data_replicas(heartbeat).map(|own| ShardId(own.shard)).collect();
    let unopened = planned.difference(&opened).filter_map(|shard| report_of_leader(*shard));
    let kept = newest.chain(unopened).filter(|report| members(report).any(|node| node == heartbeat.node_id));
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
    below_reserve(pressure).saturating_sub(pressure.needed_bytes).checked_div(series_bytes)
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
        let planned = BTreeSet::from([1, 2, 3].map(ShardId));
        // The series that count for a culprit, and those that count for other senders.
        let series = |has_stopped, leader: ReplicaStatus| {
            let report_of_leader = |shard: ShardId| (shard.0 == leader.shard).then_some(&leader);
            let pressure = corrected_pressure(&heartbeat, &planned, has_stopped, report_of_leader).unwrap();
            [pressure.needed_bytes, pressure.needed_bytes - pressure.copied_bytes].map(|bytes| bytes / SERIES_BYTES)
        };
        assert_eq!(series(false, replica(1, 700, &[1, 2])), [800, 200]);
        assert_eq!(series(false, replica(1, 10, &[1, 2])), [200, 110]);
        assert_eq!(series(true, replica(1, 700, &[1, 2])), [800, 0]);
        assert_eq!(series(true, replica(1, 10, &[1, 2])), [110, 0]);
        assert_eq!(series(true, replica(1, 700, &[2, 3])), [100, 0], "the replica has moved to another node");
        assert_eq!(series(false, replica(3, 700, &[1, 2])), [900, 200], "the node has not opened the replica yet");
    }

    #[test]
    fn a_node_without_a_heartbeat_has_the_series_of_its_shards() {
        let assumed = assumed_heartbeat(NodeId(2), &heartbeat(Vec::new()));
        let leader = replica(1, 700, &[1, 2]);
        let pressure = corrected_pressure(&assumed, &BTreeSet::from([ShardId(1)]), true, |_| Some(&leader)).unwrap();
        let series = [pressure.needed_bytes, pressure.copied_bytes, pressure.limit_bytes].map(|it| it / SERIES_BYTES);
        assert_eq!((pressure.node_id, series), (2, [700, 700, 1000]));
    }

    #[test]
    fn heads_of_unknown_size_count_as_filled_up_to_the_reserve() {
        let pressure = without_room_for_culprits(heartbeat(Vec::new()).pressure.unwrap());
        assert_eq!([pressure.needed_bytes, pressure.copied_bytes].map(|bytes| bytes / SERIES_BYTES), [900, 700]);
    }

    #[test]
    fn heads_with_a_culprit_have_no_room_for_the_copy_of_a_site() {
        assert_eq!(free_series(&heartbeat(Vec::new())), Some(700));
        assert_eq!(free_series(&heartbeat(vec![Culprit::default()])), Some(0));
    }
}
