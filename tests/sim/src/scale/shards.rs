//! Light shards: they have members, a leader and tenants, but no log and no samples.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use consensus::Step;
use model::{NodeId, ShardId, TenantId};
use parking_lot::Mutex;
use proto::meta::{ReplicaStatus, TenantSeries};
use ring::ShardMap;
use stdx::Instant;

const SERIES_OF_SHARD: u64 = 1_000_000;
const SERIES_OF_TENANT: u64 = 1_000;
/// How long a new replica takes to catch up.
const COPYING: Duration = Duration::from_secs(1);

/// The Raft groups of all data shards.
#[derive(Default)]
pub(super) struct LightShards(Mutex<Inner>);

#[derive(Default)]
struct Inner {
    groups: BTreeMap<ShardId, Group>,
    lost: BTreeSet<NodeId>,
}

#[derive(Default)]
struct Group {
    /// The leader first.
    voters: Vec<NodeId>,
    term: u64,
    copying_since: Option<Instant>,
    tenants: Vec<TenantSeries>,
}

impl LightShards {
    /// The reports of a node's replicas. A shard whose leader is lost elects another one.
    pub(super) fn reports(&self, node: NodeId, map: &ShardMap) -> Vec<ReplicaStatus> {
        let Inner { groups, lost } = &mut *self.0.lock();
        let is_on_node = |shard: &ring::Shard| shard.replicas.contains(&node) || shard.joining.contains(&node);
        let held = map.shards.iter().filter(|(id, shard)| **id != ShardId::META && is_on_node(shard));
        let report = |(id, shard): (&ShardId, &ring::Shard)| {
            let first = || Group { voters: shard.replicas.clone(), term: 1, ..Group::default() };
            let group = groups.entry(*id).or_insert_with(first);
            let position = group.voters.iter().position(|voter| *voter == node)?;
            if lost.contains(&group.voters[0]) {
                group.voters.swap(0, position);
                group.term += 1;
            }
            let is_leader = group.voters[0] == node;
            Some(ReplicaStatus {
                shard: id.0,
                is_leader,
                leader: group.voters[0].0,
                term: group.term,
                voters: group.voters.iter().map(|voter| voter.0).collect(),
                series_count: SERIES_OF_SHARD,
                tenants: if is_leader { group.tenants.clone() } else { Vec::new() },
                ..ReplicaStatus::default()
            })
        };
        held.filter_map(report).collect()
    }

    /// Takes a step towards other replicas.
    pub(super) fn change_replicas(&self, shard: ShardId, wanted: Vec<NodeId>, now: Instant) -> Step {
        let mut inner = self.0.lock();
        let group = inner.groups.get_mut(&shard).unwrap();
        let has_new = wanted.iter().any(|node| !group.voters.contains(node));
        if has_new && now < *group.copying_since.get_or_insert(now) + COPYING {
            return Step::Waiting("a new replica is catching up".to_owned());
        }
        group.term += u64::from(group.voters[0] != wanted[0]);
        group.voters = wanted;
        group.copying_since = None;
        Step::Done
    }

    /// Gives a shard some series of a tenant.
    pub(super) fn add_tenant(&self, shard: ShardId, tenant: &TenantId) {
        let series = TenantSeries { tenant: tenant.as_str().to_owned(), series_count: SERIES_OF_TENANT, extent: None };
        self.0.lock().groups.get_mut(&shard).unwrap().tenants.push(series);
    }

    pub(super) fn lose(&self, node: NodeId) {
        self.0.lock().lost.insert(node);
    }

    /// Whether each shard has this many voters, none of which is lost.
    pub(super) fn are_whole(&self, replicas: usize) -> bool {
        let Inner { groups, lost } = &*self.0.lock();
        groups.values().all(|group| group.voters.iter().filter(|voter| !lost.contains(voter)).count() == replicas)
    }
}
