//! Resizes tenants. A resize is written to the shard map, and its steps are repeated until it is done.

use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroU64;
use std::sync::Arc;
use std::time::Duration;

use cluster_state::{ClusterState, wire};
use futures::future::{BoxFuture, join_all};
use model::{NodeId, SLOT_COUNT, ShardId, TenantId};
use proto::meta::command::Command;
use proto::{ingest, meta};
use ring::{ShardMap, TenantSlots};
use transport::RpcError;

use super::{LEASE, Leader};
use crate::placement;

/// Asks the leader of a shard to hand its part of a tenant to the new owners.
pub type GiveTenant =
    Arc<dyn Fn(NodeId, ingest::GiveTenantRequest) -> BoxFuture<'static, Result<(), RpcError>> + Send + Sync>;

/// How many slots tenants and sites get. The default tenant always has all of them.
#[derive(Clone, Copy, Debug, Default)]
pub struct TenantSizing {
    /// A tenant has one slot for this many series; `None`: all tenants have all slots.
    pub series_per_slot: Option<NonZeroU64>,
    /// How long a tenant must have had too many slots before it shrinks. It grows at once.
    pub shrink_after: Duration,
}

impl Leader {
    /// Begins to resize a tenant whose slots do not fit its number of series, or takes a step to forget one without series.
    pub(super) async fn begin_resize(&self, state: &ClusterState) {
        let Some(map) = state.shard_map.as_ref() else { return };
        if !map.is_settled() {
            return;
        }
        let Some(series) = self.tenant_series(map) else { return };
        let idle = self.idle_tenant(map, &series);
        let resize = |tenant: TenantId, count: u16| {
            Command::ResizeTenant(meta::Tenant {
                name: tenant.as_str().to_owned(),
                resize: 0,
                slot_count: count.into(),
            })
        };
        let command = match (self.due_resize(map, series), idle) {
            (Some((tenant, count)), _) => resize(tenant, count),
            // Tenants that are not in the map have all slots.
            (None, Some(tenant)) if map.slots_of(tenant.as_str()).count() < SLOT_COUNT => resize(tenant, SLOT_COUNT),
            (None, Some(tenant)) => Command::ForgetTenant(tenant.as_str().to_owned()),
            (None, None) => return,
        };
        self.try_propose(command).await;
    }

    /// A tenant in the map that no shard has had for as long as it takes to shrink.
    fn idle_tenant(&self, map: &ShardMap, series: &BTreeMap<TenantId, u64>) -> Option<TenantId> {
        let now = self.clock.now();
        let mut observed = self.observed.lock();
        let before = std::mem::take(&mut observed.idle_since);
        let idle = map.tenants.keys().filter(|tenant| !series.contains_key(*tenant));
        observed.idle_since = idle.map(|tenant| (tenant.clone(), before.get(tenant).copied().unwrap_or(now))).collect();
        let (tenant, since) = observed.idle_since.iter().min_by_key(|(_, since)| **since)?;
        (now.duration_since(*since) >= self.delays.tenants.shrink_after).then(|| tenant.clone())
    }

    /// The next tenant to resize, and its new number of slots. Tenants that grow come first.
    fn due_resize(&self, map: &ShardMap, series: BTreeMap<TenantId, u64>) -> Option<(TenantId, u16)> {
        let TenantSizing { series_per_slot, shrink_after } = self.delays.tenants;
        let now = self.clock.now();
        let shards = map.shard_count() as usize;
        let mut observed = self.observed.lock();
        let before = std::mem::take(&mut observed.small_since);
        let mut growing = None;
        let mut shrinking = None;
        for (tenant, series) in series {
            let current = map.slots_of(tenant.as_str()).count();
            let wanted = placement::slot_count(series, current, series_per_slot, shards);
            if wanted > current {
                growing = Some((tenant, wanted));
            } else if wanted < current {
                let since = before.get(&tenant).copied().unwrap_or(now);
                observed.small_since.insert(tenant.clone(), since);
                if now.duration_since(since) >= shrink_after {
                    shrinking = Some((tenant, wanted));
                }
            }
        }
        growing.or(shrinking)
    }

    /// The number of series that each tenant has in the shards of its slots. `None` if a shard has no leader: the numbers would be
    /// too low, and the tenant's writers would have to wait for that shard.
    fn tenant_series(&self, map: &ShardMap) -> Option<BTreeMap<TenantId, u64>> {
        let now = self.clock.now();
        let leaders = self.shard_leaders();
        let observed = self.observed.lock();
        let mut reported: BTreeMap<&str, Vec<(ShardId, u64)>> = BTreeMap::new();
        for shard in map.data_shards() {
            let heartbeat = observed.heartbeats.get(leaders.get(&shard)?);
            let heartbeat = heartbeat.filter(|heartbeat| now.duration_since(heartbeat.at) < LEASE)?;
            for tenant in &heartbeat.report(shard)?.tenants {
                reported.entry(&tenant.tenant).or_default().push((shard, tenant.series_count));
            }
        }
        let sum = |(name, mut counts): (&str, Vec<(ShardId, u64)>)| {
            let tenant = TenantId::new(name)?;
            let slots = map.slots_of(name);
            if slots.count() < SLOT_COUNT {
                let shards = map.shards_of(&tenant, slots);
                counts.retain(|(shard, _)| shards.contains(shard));
            }
            Some((tenant, counts.iter().map(|(_, count)| count).sum()))
        };
        Some(reported.into_iter().filter_map(sum).collect())
    }

    /// Asks all shards of a tenant to hand it over, and ends the resize if they have.
    pub(super) async fn step_resize(&self, map: &ShardMap, tenant: &TenantId, slots: TenantSlots) {
        let owners = map.shards_of(tenant, map.slots_of(tenant.as_str()));
        match self.hand_over(map, &owners, &map.shards_of(tenant, slots), slots.resize()).await {
            Ok(true) => tracing::info!(%tenant, slots = slots.count(), "a tenant was resized"),
            Ok(false) => {}
            Err(error) => tracing::info!(%tenant, %error, "a tenant could not be resized yet"),
        }
    }

    /// Asks the present owners for their part of the resize with this id, and ends it. Returns whether it has ended.
    pub(super) async fn hand_over(
        &self,
        map: &ShardMap,
        owners: &BTreeSet<ShardId>,
        new_owners: &BTreeSet<ShardId>,
        id: u64,
    ) -> Result<bool, RpcError> {
        let leaders = self.shard_leaders();
        if !owners.union(new_owners).all(|shard| leaders.contains_key(shard)) {
            return Ok(false);
        }
        let hints = new_owners.iter().map(|shard| meta::LeaderHint { shard: shard.0, node_id: leaders[shard].0 });
        let shard_map = Some(wire::slots_of_resize(map));
        let request = ingest::GiveTenantRequest { shard: 0, shard_map, leaders: hints.collect() };
        let give = |shard: &ShardId| {
            (self.steps.give_tenant)(leaders[shard], ingest::GiveTenantRequest { shard: shard.0, ..request.clone() })
        };
        join_all(owners.iter().map(give)).await.into_iter().collect::<Result<(), _>>()?;
        Ok(self.try_propose(Command::TenantResized(id)).await)
    }
}
