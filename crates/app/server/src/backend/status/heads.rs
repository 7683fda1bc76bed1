//! The size of all heads, from what their replicas report to meta.

use std::collections::BTreeMap;

use api::HeadStats;
use model::{TenantId, Timestamp};
use proto::meta::ReplicaStatus;

/// Adds up what the leaders of the shards have of some tenants, or of all. Of two leaders of a shard, that of the later term counts:
/// meta keeps the last report of a node that is down.
pub(super) fn sum<'a>(replicas: impl Iterator<Item = &'a ReplicaStatus>, tenants: Option<&[TenantId]>) -> HeadStats {
    let mut leaders: Vec<&ReplicaStatus> = replicas.filter(|replica| replica.is_leader).collect();
    leaders.sort_by_key(|leader| leader.term);
    let by_shard: BTreeMap<u32, &ReplicaStatus> = leaders.into_iter().map(|leader| (leader.shard, leader)).collect();
    let is_wanted = |name: &str| tenants.is_none_or(|tenants| tenants.iter().any(|tenant| tenant.as_str() == name));
    let mut stats = HeadStats::default();
    for leader in by_shard.into_values() {
        let named = leader.tenants.iter().map(|it| (it.tenant.as_str(), it.series_count, it.extent));
        let default_series = leader.series_count.saturating_sub(named.clone().map(|(_, series, _)| series).sum());
        let all = named.chain([(TenantId::DEFAULT, default_series, leader.default_extent)]);
        for (_, series, extent) in all.filter(|(name, ..)| is_wanted(name)) {
            stats.series += series;
            // Without an extent, each series counts as one chunk.
            stats.chunks += extent.map_or(series, |extent| extent.chunk_count);
            stats.min_time = stats.min_time.into_iter().chain(extent.map(|it| Timestamp(it.oldest_ms))).min();
            stats.max_time = stats.max_time.max(extent.map(|it| Timestamp(it.newest_ms)));
        }
    }
    stats
}

#[cfg(test)]
mod tests {
    use proto::meta::{HeadExtent, TenantSeries};

    use super::*;

    #[test]
    fn each_shard_counts_once_and_tenants_see_only_their_part() {
        let extent = |oldest_ms, newest_ms, chunk_count| Some(HeadExtent { oldest_ms, newest_ms, chunk_count });
        let leader = |shard, term, series_count| ReplicaStatus {
            shard,
            term,
            series_count,
            is_leader: true,
            ..ReplicaStatus::default()
        };
        let tenants = vec![TenantSeries { tenant: "a".to_owned(), series_count: 3, extent: extent(5, 20, 6) }];
        let replicas = [
            ReplicaStatus { tenants, default_extent: extent(10, 30, 14), ..leader(1, 2, 10) },
            ReplicaStatus { default_extent: extent(0, 9, 99), ..leader(1, 1, 99) },
            ReplicaStatus { is_leader: false, ..leader(2, 1, 99) },
            leader(2, 1, 100),
        ];
        let stats = |series, chunks, min, max| HeadStats {
            series,
            chunks,
            min_time: Some(Timestamp(min)),
            max_time: Some(Timestamp(max)),
        };
        let of = |tenant| sum(replicas.iter(), Some(&[TenantId::new(tenant).unwrap()]));
        assert_eq!(sum(replicas.iter(), None), stats(110, 120, 5, 30));
        assert_eq!(of("a"), stats(3, 6, 5, 20));
        assert_eq!(of(TenantId::DEFAULT), stats(107, 114, 10, 30));
        assert_eq!(of("b"), HeadStats::default());
    }
}
