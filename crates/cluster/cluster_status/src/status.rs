//! The status, its JSON, and how it follows from the reply of meta.

use std::collections::{BTreeMap, BTreeSet};

use cluster_state::wire::shard_count_from_proto;
use membership::WorkerRing;
use model::{NodeId, ShardId};
use proto::health::Check;
use proto::meta::{self as wire, StatusReply};
use proto::pressure::RefusedSeries;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::rings::{RingReport, RingStatus, rings_of, warnings_of};
use crate::states::{NodeState, ShardStage};
use crate::tenants::{TenantStatus, tenants_of};
use crate::{CompactionStatus, Problem, ProcessStatus};

/// The state of the cluster, as reported by the leader of meta, or as it was last known.
#[derive(Clone, Debug, Default, Deserialize, PartialEq, Serialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ClusterStatus {
    /// The id of the cluster, in hexadecimal.
    pub cluster_id: String,
    /// The version of meta's state.
    pub version: u64,
    /// 0: there is none.
    pub meta_leader: u64,
    /// Whether meta has no leader. All that processes report to it is then missing, such as the leaders of shards.
    pub is_stale: bool,
    /// Set if the state is stale because this process may not ask for it. Meta may then have a leader.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub refusal: Option<String>,
    /// The age of a stale state; absent if it is not known.
    pub age_ms: Option<i64>,
    /// The feature level of the cluster.
    pub feature_level: u32,
    /// The highest feature level that all processes support.
    pub supported_level: u32,
    /// The time until the cluster is raised to that level; absent if it has it.
    pub raised_in_ms: Option<i64>,
    /// Mistakes in the configuration of the cluster's processes.
    pub warnings: Vec<String>,
    /// Those of the warnings that put history at risk: a lost ownership, abandoned history, and processes that differ.
    pub history_warnings: Vec<String>,
    /// The values in effect of the settings that all processes must agree on, by name.
    pub settings: BTreeMap<String, String>,
    /// The checks that have failed, causes first; `None` until the checks have run.
    pub problems: Option<Vec<Problem>>,
    /// The work that the checks have seen done.
    pub seen: Vec<String>,
    /// All processes but the scrapers behind gateways.
    pub processes: Vec<ProcessStatus>,
    /// For a stale state: the HTTP addresses of the processes that meta knew last.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub last_addresses: Vec<String>,
    /// The label that names sites; empty: the default. The JSON does not have it.
    #[serde(skip)]
    pub site_label: String,
    /// The ingesters.
    pub nodes: Vec<NodeStatus>,
    /// The shards; shard 0 is meta.
    pub shards: Vec<ShardStatus>,
    /// The wanted number of data shards, or `auto`; empty if their number stays as it is.
    pub wanted_shards: String,
    /// Whether slots are being spread over another number of shards.
    pub is_resharding: bool,
    /// The moves of slots that are not finished.
    pub slot_moves: Vec<SlotMove>,
    /// How many moves of slots and resizes of tenants were ever ordered.
    pub slot_moves_ordered: u64,
    /// The tenants that were ever resized. Others have all slots.
    pub tenants: Vec<TenantStatus>,
    /// The rings of scrapers.
    pub rings: Vec<RingStatus>,
    /// The scrapers of all rings.
    pub scrapers: Vec<ScraperStatus>,
    /// The rulers, whose targets are rule groups.
    pub rulers: Vec<ScraperStatus>,
    /// The size of the catalog.
    pub blocks: Blocks,
    /// `None`: it is not known, because meta has no leader.
    pub compaction: Option<CompactionStatus>,
}

/// An ingester.
#[derive(Clone, Debug, Default, Deserialize, PartialEq, Serialize)]
#[serde(rename_all = "camelCase", default)]
pub struct NodeStatus {
    /// The id of the node.
    pub id: u64,
    /// Its gRPC address.
    pub address: String,
    /// Its availability zone.
    pub zone: String,
    /// Its membership.
    pub state: NodeState,
    /// Whether it does not answer. The rest is then what it reported last.
    pub is_silent: bool,
    /// -1: no heartbeat since the leader of meta was elected.
    pub since_heartbeat_ms: i64,
    /// The memory of its heads.
    pub memory_bytes: u64,
    /// The memory of its process, once that has reported it.
    pub process_memory_bytes: Option<u64>,
    /// Bytes of snapshots received from other nodes.
    pub received_bytes: u64,
    /// The limit of these bytes per second; 0: none.
    pub receives_bytes_per_second: u64,
    /// The result of the node's bucket probe.
    pub bucket: String,
    /// Whether that probe found that blocks can't be stored. The JSON has only the text.
    #[serde(skip_serializing)]
    pub is_bucket_unusable: bool,
    /// The highest feature level that it supports.
    pub feature_level: u32,
    /// Its replicas.
    pub replicas: Vec<ReplicaStatus>,
    /// The series that the node has lately refused for lack of memory. The JSON has them among the problems of the cluster.
    #[serde(skip)]
    pub refused_series: Vec<RefusedSeries>,
}

/// A replica, as its node reports it. Entries are counted from the first one of the log.
#[derive(Clone, Debug, Default, Deserialize, PartialEq, Serialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ReplicaStatus {
    /// The id of the shard.
    pub shard: u32,
    /// Whether it leads the shard.
    pub is_leader: bool,
    /// 0: not known.
    pub leader: u64,
    /// Its Raft term.
    pub term: u64,
    /// The number of entries in its log.
    pub log: u64,
    /// The number of committed entries.
    pub committed: u64,
    /// The number of applied entries.
    pub applied: u64,
    /// The number of entries that its snapshot covers.
    pub snapshot: u64,
    /// The nodes that have a vote.
    pub voters: Vec<u64>,
    /// The members without a vote.
    pub learners: Vec<u64>,
    /// The number of series in its head.
    pub series: u64,
    /// The number of cuts whose blocks are not in the catalog yet.
    pub unshipped_cuts: u32,
    /// The time of the newest sample.
    pub newest_ms: Option<i64>,
    /// What is damaged in the replica; empty if it is intact.
    pub damage: String,
}

/// A shard, as the shard map has it.
#[derive(Clone, Debug, Default, Deserialize, PartialEq, Serialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ShardStatus {
    /// The id of the shard.
    pub shard: u32,
    /// The nodes that have a replica.
    pub replicas: Vec<u64>,
    /// The nodes that are getting a replica.
    pub joining: Vec<u64>,
    /// The nodes whose replica is being removed.
    pub leaving: Vec<u64>,
    /// The nodes whose replica is being rebuilt.
    pub rebuilding: Vec<u64>,
    /// Whether an operator chose its nodes or its leader, so that placement does not change them.
    pub pinned: bool,
    /// Whether the shard is being recovered after the loss of its majority.
    pub recovering: bool,
    /// Whether it is new, in use, or being removed.
    pub stage: ShardStage,
    /// How many slots it has.
    pub slots: usize,
}

/// A slot that is being moved to another shard.
#[derive(Clone, Debug, Default, Deserialize, PartialEq, Serialize)]
#[serde(default)]
pub struct SlotMove {
    /// The number of the slot.
    pub slot: u32,
    /// The old shard.
    pub from: u32,
    /// The new shard.
    pub to: u32,
}

/// A scraper.
#[derive(Clone, Debug, Default, Deserialize, PartialEq, Serialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ScraperStatus {
    /// Empty: the ring without a name.
    pub ring: String,
    /// Its name within the ring.
    pub name: String,
    /// Its HTTP address.
    pub address: String,
    /// Whether it is handing over its targets.
    pub is_leaving: bool,
    /// How many targets it owns.
    pub targets: u32,
    /// The default tenant of its targets; empty if it is not known.
    pub tenant: String,
    /// The external labels that are stored with its series.
    pub external_labels: String,
    /// How many targets it has discovered, whichever scraper owns them.
    pub discovered: u32,
    /// A digest of these targets; empty without a lease.
    pub discovered_digest: String,
    /// -1: no heartbeat since the leader of meta was elected.
    pub since_heartbeat_ms: i64,
    /// The highest feature level that it supports.
    pub feature_level: u32,
}

/// The catalog.
#[derive(Clone, Debug, Default, Deserialize, PartialEq, Serialize)]
#[serde(default)]
pub struct Blocks {
    /// The number of blocks.
    pub count: u64,
    /// Their total size.
    pub bytes: u64,
}

impl From<&StatusReply> for ClusterStatus {
    fn from(reply: &StatusReply) -> Self {
        let cluster_id = reply.cluster.iter().flat_map(|cluster| cluster.cluster_id.iter());
        let map = reply.shard_map.as_ref();
        let slots = |shard: u32| map.map_or(0, |map| map.slots.iter().filter(|owner| **owner == shard).count());
        let shards = map.into_iter().flat_map(|map| &map.shards).map(|shard| ShardStatus {
            shard: shard.shard,
            replicas: shard.replicas.clone(),
            joining: shard.joining.clone(),
            leaving: shard.leaving.clone(),
            rebuilding: shard.rebuilding.clone(),
            pinned: shard.by_hand,
            recovering: shard.forced,
            stage: shard.stage().into(),
            slots: slots(shard.shard),
        });
        let scaling = map.and_then(|map| map.scaling).unwrap_or_default();
        let moves = map.into_iter().flat_map(|map| &map.moves);
        let (rulers, scrapers): (Vec<_>, Vec<_>) = scrapers_of(reply)
            .into_iter()
            .filter(|member| matches!(WorkerRing::of(&member.ring), None | Some(WorkerRing::Rulers)))
            .partition(|member| WorkerRing::of(&member.ring) == Some(WorkerRing::Rulers));
        let named = reply.scrapers.iter().flat_map(|scrapers| &scrapers.rings).map(|ring| ring.name.clone());
        let known: BTreeSet<String> = named.collect();
        let reports = reply.ring_reports.clone().unwrap_or_default().rings;
        let named = known.iter().chain(reports.keys().filter(|name| !name.is_empty())).cloned();
        let mut rings = rings_of(named.filter(|name| WorkerRing::of(name).is_none()), &scrapers);
        for ring in &mut rings {
            let report = reports.get(&ring.name);
            ring.last_report = report.and_then(RingReport::from_proto);
            let is_expected = known.contains(&ring.name) || report.is_some_and(|report| report.is_awaited);
            ring.is_dormant = ring.scrapers == 0 && !is_expected;
        }
        let active: Vec<RingStatus> = rings.iter().filter(|ring| !ring.is_dormant).cloned().collect();
        let findings = reply.findings.clone().unwrap_or_default();
        let risks = findings.problems.into_iter().filter(|problem| problem.check() != Check::BucketFailing);
        let history_warnings: Vec<String> = risks.map(|problem| problem.text).collect();
        let memory: BTreeMap<u64, u64> = findings.processes.iter().map(|it| (it.node_id, it.memory_bytes)).collect();
        let status = Self {
            cluster_id: cluster_id.map(|byte| format!("{byte:02x}")).collect(),
            version: reply.version,
            meta_leader: reply.leader,
            is_stale: false,
            refusal: None,
            age_ms: reply.age_ms,
            feature_level: reply.feature_level,
            supported_level: reply.supported_level,
            raised_in_ms: reply.raised_in_ms,
            warnings: [history_warnings.clone(), warnings_of(&active, &scrapers, &findings.missing)].concat(),
            history_warnings,
            problems: None,
            seen: Vec::new(),
            processes: findings.processes.into_iter().map(Into::into).collect(),
            last_addresses: findings.last_addresses,
            settings: findings.settings,
            site_label: map.and_then(|map| map.sites.as_ref()).map(|sites| sites.label.clone()).unwrap_or_default(),
            nodes: reply.nodes.iter().filter_map(|node| node_of(node, &memory)).collect(),
            shards: shards.collect(),
            // Meta has checked the number.
            wanted_shards: shard_count_from_proto(&scaling.wanted.unwrap_or_default()).unwrap_or_default().to_string(),
            is_resharding: scaling.is_balancing,
            slot_moves: moves.map(|it| SlotMove { slot: it.slot, from: it.from, to: it.to }).collect(),
            tenants: map.map(tenants_of).unwrap_or_default(),
            slot_moves_ordered: map.map_or(0, |map| map.last_move),
            rings,
            scrapers,
            rulers,
            blocks: Blocks { count: reply.block_count, bytes: reply.block_bytes },
            compaction: None,
        };
        status.with_living_leaders()
    }
}

fn node_of(status: &wire::NodeStatus, process_memory: &BTreeMap<u64, u64>) -> Option<NodeStatus> {
    let node = status.node.as_ref()?;
    Some(NodeStatus {
        id: node.node_id,
        address: node.address.clone(),
        zone: node.zone.clone(),
        state: node.state().into(),
        is_silent: false,
        since_heartbeat_ms: status.silent_ms,
        memory_bytes: status.memory_bytes,
        process_memory_bytes: process_memory.get(&node.node_id).copied(),
        received_bytes: status.received_bytes,
        receives_bytes_per_second: status.receives_bytes_per_second,
        bucket: status.bucket.clone(),
        is_bucket_unusable: status.is_bucket_usable == Some(false),
        feature_level: status.feature_level,
        replicas: status.replicas.iter().map(replica_of).collect(),
        refused_series: status.pressure.as_ref().map(|pressure| pressure.refused.clone()).unwrap_or_default(),
    })
}

fn replica_of(replica: &wire::ReplicaStatus) -> ReplicaStatus {
    ReplicaStatus {
        shard: replica.shard,
        is_leader: replica.is_leader,
        leader: replica.leader,
        term: replica.term,
        log: replica.log_count,
        committed: replica.committed_count,
        applied: replica.applied_count,
        snapshot: replica.snapshot_count,
        voters: replica.voters.clone(),
        learners: replica.learners.clone(),
        series: replica.series_count,
        unshipped_cuts: replica.unshipped_cuts,
        newest_ms: replica.newest_ms,
        damage: replica.damage.clone(),
    }
}

fn scrapers_of(reply: &StatusReply) -> Vec<ScraperStatus> {
    let leases: BTreeMap<(&str, &str), &wire::ScraperStatus> =
        reply.scraper_status.iter().map(|scraper| ((&*scraper.ring, &*scraper.name), scraper)).collect();
    let scrapers = reply.scrapers.iter().flat_map(|scrapers| &scrapers.scrapers).map(|scraper| {
        let lease = leases.get(&(&*scraper.ring, &*scraper.name));
        ScraperStatus {
            ring: scraper.ring.clone(),
            tenant: lease.map_or_else(String::new, |lease| lease.tenant.clone()),
            external_labels: lease.map_or_else(String::new, |lease| lease.external_labels.clone()),
            discovered: lease.map_or(0, |lease| lease.discovered),
            discovered_digest: lease.map_or_else(String::new, |lease| format!("{:016x}", lease.discovered_hash)),
            name: scraper.name.clone(),
            address: scraper.address.clone(),
            is_leaving: scraper.leaving,
            targets: lease.map_or(0, |lease| lease.targets),
            since_heartbeat_ms: lease.map_or(-1, |lease| lease.silent_ms),
            feature_level: lease.map_or(0, |lease| lease.feature_level),
        }
    });
    scrapers.collect()
}

impl ClusterStatus {
    /// As JSON.
    pub fn to_json(&self) -> Value {
        serde_json::to_value(self).unwrap_or_default()
    }

    /// Parses the JSON of [`Self::to_json`], of this version or an older one.
    ///
    /// # Errors
    /// If the JSON is not a cluster status.
    pub fn from_json(json: Value) -> Result<Self, serde_json::Error> {
        serde_json::from_value(json).map(Self::with_living_leaders)
    }

    /// The shard of this number.
    pub fn shard(&self, shard: ShardId) -> Option<&ShardStatus> {
        self.shards.iter().find(|it| it.shard == shard.0)
    }

    /// The nodes' reports of their replicas of a shard.
    pub fn replicas_of(&self, shard: u32) -> impl Iterator<Item = (&NodeStatus, &ReplicaStatus)> {
        let report = move |node| of_shard(node, shard).map(|replica| (node, replica));
        self.nodes.iter().filter_map(report)
    }

    /// The leader of a shard, if a node reports to be it. Removed nodes are ignored, and of several claims the one with the
    /// highest term counts.
    pub fn leader_of(&self, shard: ShardId) -> Option<NodeId> {
        let claims =
            self.replicas_of(shard.0).filter(|(node, replica)| node.state != NodeState::Gone && replica.is_leader);
        claims.map(|(node, replica)| (replica.term, node.id)).max().map(|(_, node)| NodeId(node))
    }

    /// The shards without a known leader; `[0]` as long as there is no shard map.
    pub fn leaderless(&self) -> Vec<u32> {
        if self.shards.is_empty() {
            return vec![0];
        }
        let replicas = self.nodes.iter().flat_map(|node| &node.replicas);
        let mut led: BTreeSet<u32> =
            replicas.filter(|replica| replica.is_leader).map(|replica| replica.shard).collect();
        led.extend(self.led_by_silent_nodes());
        self.shards.iter().map(|shard| shard.shard).filter(|shard| !led.contains(shard)).collect()
    }
}

fn of_shard(node: &NodeStatus, shard: u32) -> Option<&ReplicaStatus> {
    node.replicas.iter().find(|replica| replica.shard == shard)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_json_is_read_back_and_unknown_fields_are_ignored() {
        let status = ClusterStatus {
            nodes: vec![NodeStatus { id: 3, since_heartbeat_ms: 20, ..NodeStatus::default() }],
            shards: vec![ShardStatus { shard: 1, pinned: true, ..ShardStatus::default() }],
            ..ClusterStatus::default()
        };
        let mut json = status.to_json();
        assert_eq!((&json["nodes"][0]["sinceHeartbeatMs"], &json["shards"][0]["pinned"]), (&json!(20), &json!(true)));
        json["nodes"][0]["ofAnotherRelease"] = json!(20);
        assert_eq!(ClusterStatus::from_json(json).unwrap(), status);
    }

    #[test]
    fn the_leader_of_the_highest_term_counts() {
        let node = |id, state, term| NodeStatus {
            id,
            state,
            replicas: vec![ReplicaStatus { shard: 3, is_leader: true, term, ..ReplicaStatus::default() }],
            ..NodeStatus::default()
        };
        let nodes = vec![
            node(4, NodeState::Gone, 9),
            node(1, NodeState::Up, 5),
            node(2, NodeState::Up, 6),
            node(3, NodeState::Draining, 5),
        ];
        let status = ClusterStatus { nodes, ..ClusterStatus::default() };
        assert_eq!((status.leader_of(ShardId(3)), status.leader_of(ShardId(4))), (Some(NodeId(2)), None));
    }
}
