//! The slots of tenants in the status of a cluster.

use std::collections::BTreeSet;

use cluster_state::wire;
use proto::meta::ShardMap;
use serde::{Deserialize, Serialize};

/// A tenant that was resized.
#[derive(Clone, Debug, Default, Deserialize, PartialEq, Serialize)]
#[serde(default)]
pub struct TenantStatus {
    /// The id of the tenant.
    pub name: String,
    /// How many slots it has.
    pub slots: u16,
    /// The shards that own these slots.
    pub shards: BTreeSet<u32>,
}

pub(crate) fn tenants_of(map: &ShardMap) -> Vec<TenantStatus> {
    let tenants = map.tenants.iter().flat_map(wire::tenant_slots_from_proto).map(|(tenant, slots)| {
        let shards = slots.iter(&tenant).filter_map(|slot| map.slots.get(usize::from(slot.0))).copied().collect();
        TenantStatus { name: tenant.to_string(), slots: slots.count(), shards }
    });
    tenants.collect()
}
