//! What the leaders of shards report about the samples of tenants.

use std::collections::{BTreeMap, BTreeSet};

use model::{ShardId, TenantId};
use proto::meta::ReplicaStatus;

use crate::ClusterState;

/// The report of the newest leader of each data shard; `None` if one is missing.
fn leaders<'a>(
    state: &ClusterState,
    reports: impl Iterator<Item = &'a ReplicaStatus>,
) -> Option<Vec<&'a ReplicaStatus>> {
    let mut reports: Vec<&ReplicaStatus> = reports.filter(|report| report.is_leader).collect();
    reports.sort_by_key(|report| report.term);
    let newest: BTreeMap<ShardId, _> = reports.into_iter().map(|report| (ShardId(report.shard), report)).collect();
    state.shard_map.as_ref()?.data_shards().map(|shard| newest.get(&shard).copied()).collect()
}

/// The time in ms before which no shard has a sample of a tenant; `None` if a shard has no report of its leader.
pub fn oldest_in_shards_ms<'a>(
    state: &ClusterState,
    reports: impl Iterator<Item = &'a ReplicaStatus>,
    tenant: &TenantId,
) -> Option<i64> {
    let extent = |report: &ReplicaStatus| match tenant.as_str() {
        TenantId::DEFAULT => report.default_extent,
        name => report.tenants.iter().find(|it| it.tenant == name)?.extent,
    };
    Some(leaders(state, reports)?.into_iter().filter_map(extent).map(|it| it.oldest_ms).min().unwrap_or(i64::MAX))
}

/// The tenants that have samples in shards; `None` if a shard has no report of its leader.
pub fn tenants_in_shards<'a>(
    state: &ClusterState,
    reports: impl Iterator<Item = &'a ReplicaStatus>,
) -> Option<BTreeSet<TenantId>> {
    let of = |report: &'a ReplicaStatus| {
        let named = report.tenants.iter().filter_map(|it| TenantId::new(&it.tenant));
        named.chain(report.default_extent.map(|_| TenantId::default()))
    };
    Some(leaders(state, reports)?.into_iter().flat_map(of).collect())
}
