//! Which shards a query asks: for a small tenant those of its slots, and those that still have samples from before its last resize.
//!
//! A shard without slots of a tenant refuses its records. Once such a shard has answered a strong read without samples of the tenant,
//! it has none until the tenant is resized or one of its slots moves. The owners of its slots report both in their answers.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use cluster_state::ClusterState;
use futures::FutureExt;
use model::{SLOT_COUNT, ShardId, TenantId};
use parking_lot::Mutex;
use ring::TenantSlots;
use series::{Consistency, QueryError};
use stdx::Instant;

use crate::cluster::{data_shards, known_state};
use crate::held::Held;
use crate::replicas::labels::LabelSource;
use crate::replicas::shards::ShardClient;
use crate::selection::AskedShards;

/// How often shards are asked whether they still have samples of a tenant.
const CHECK_INTERVAL: Duration = Duration::from_secs(60);
/// How long a query waits for that.
const CHECK_LIMIT: Duration = Duration::from_millis(500);

/// What is known of the shards of each small tenant. Clones share that knowledge.
#[derive(Clone)]
pub(crate) struct TenantShards {
    tenants: Arc<Mutex<BTreeMap<TenantId, Known>>>,
    /// Whether queries may read replicas in this process.
    has_local_replicas: bool,
}

struct Known {
    placement: Placement,
    checked_at: Instant,
    /// The shards without slots of the tenant that may have samples of it.
    former: BTreeSet<ShardId>,
    /// What the others held when they had none; `None` if there are no others.
    others: Option<Held>,
}

/// Where the records of a tenant go. Each resize and each move of one of its slots gives another value.
#[derive(Clone, PartialEq, Eq)]
struct Placement {
    slots: TenantSlots,
    last_move: u64,
    owners: BTreeSet<ShardId>,
}

impl TenantShards {
    pub(crate) fn new(has_local_replicas: bool) -> Self {
        Self { tenants: Arc::default(), has_local_replicas }
    }

    /// The shards that may have samples of a tenant; of any, if it is `None`. Asks its former shards first, if that is due.
    pub(crate) async fn shards_to_ask(
        &self,
        shards: &ShardClient,
        tenant: Option<&TenantId>,
    ) -> Result<AskedShards, QueryError> {
        let state = known_state(&shards.client)?;
        if let Some(tenant) = tenant
            && let Some(placement) = self.placement(&state, tenant)
            && let Some(former) = self.begin_check(shards, &state, tenant, &placement)
        {
            self.check(shards, tenant, &placement, &former).boxed().await;
        }
        self.known_shards(shards, tenant)
    }

    /// The shards that may have samples of a tenant, as far as that is known without a request. `None` stands for any tenant.
    pub(crate) fn known_shards(
        &self,
        shards: &ShardClient,
        tenant: Option<&TenantId>,
    ) -> Result<AskedShards, QueryError> {
        let state = known_state(&shards.client)?;
        let mut asked = AskedShards { shards: data_shards(&state), others: Vec::new() };
        if let Some(tenant) = tenant
            && let Some(placement) = self.placement(&state, tenant)
            && let Some(known) = self.tenants.lock().get(tenant).filter(|known| known.placement == placement)
        {
            asked.shards.retain(|shard| placement.owners.contains(shard) || known.former.contains(shard));
            asked.others.extend(known.others.map(|held| (ShardId::META, held)));
        }
        Ok(asked)
    }

    /// `None` if all shards are asked: the tenant has all slots, or its records are about to go elsewhere.
    fn placement(&self, state: &ClusterState, tenant: &TenantId) -> Option<Placement> {
        // Replicas that are read in this process do not report resizes.
        if self.has_local_replicas {
            return None;
        }
        let map = state.shard_map.as_ref()?;
        let slots = Some(map.slots_of(tenant.as_str())).filter(|slots| slots.count() < SLOT_COUNT)?;
        let is_resizing = map.resizing.as_ref().is_some_and(|(resizing, _)| resizing == tenant);
        if is_resizing || map.moves.iter().any(|it| slots.slot(tenant.as_str(), it.slot) == it.slot) {
            return None;
        }
        let last_move = slots.iter(tenant).filter_map(|slot| map.moved.get(&slot)).map(|(it, _)| it.id).max();
        Some(Placement { slots, last_move: last_move.unwrap_or(0), owners: map.shards_of(tenant, slots) })
    }

    /// The former shards of a tenant, if they are to be asked now.
    fn begin_check(
        &self,
        shards: &ShardClient,
        state: &ClusterState,
        tenant: &TenantId,
        placement: &Placement,
    ) -> Option<Vec<ShardId>> {
        let now = shards.clock.now();
        let mut all = self.tenants.lock();
        let map = state.shard_map.as_ref()?;
        match all.get_mut(tenant).filter(|known| known.placement == *placement) {
            Some(known) if known.former.is_empty() || now < known.checked_at + CHECK_INTERVAL => return None,
            Some(known) => known.checked_at = now,
            None => {
                all.retain(|tenant, _| map.tenants.contains_key(tenant));
                let former = map.data_shards().filter(|shard| !placement.owners.contains(shard)).collect();
                all.insert(
                    tenant.clone(),
                    Known { placement: placement.clone(), checked_at: now, former, others: None },
                );
            }
        }
        let former = &mut all.get_mut(tenant)?.former;
        former.retain(|shard| !map.has_removed(*shard));
        Some(former.iter().copied().collect())
    }

    /// Notes which of these shards have no samples of a tenant. If one does not answer, queries go on asking all of them.
    async fn check(&self, shards: &ShardClient, tenant: &TenantId, placement: &Placement, former: &[ShardId]) {
        let source = LabelSource::metric_names(shards, tenant, Consistency::Strong);
        let Some(Ok(answers)) = shards.clock.timeout(CHECK_LIMIT, source.held(former)).await else {
            return tracing::debug!(%tenant, "not all former shards of a tenant have answered");
        };
        let mut all = self.tenants.lock();
        let Some(known) = all.get_mut(tenant).filter(|known| known.placement == *placement) else { return };
        for (shard, held) in answers.into_iter().filter(|(_, held)| held.oldest_ms == Some(i64::MAX)) {
            known.former.remove(&shard);
            let others = known.others.get_or_insert(Held { deletions_version: 0, last_move: 0, ..held });
            others.from_ms = others.from_ms.max(held.from_ms);
            others.catalog_version = others.catalog_version.max(held.catalog_version);
        }
    }
}
