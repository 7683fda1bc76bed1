//! The slots of tenants in the status of a cluster.

use std::collections::BTreeSet;

use cluster_state::wire;
use model::SLOT_COUNT;
use proto::meta::ShardMap;
use serde::{Deserialize, Serialize};

/// A tenant that was resized.
#[derive(Clone, Debug, Default, Deserialize, PartialEq, Serialize)]
#[serde(default)]
pub(crate) struct TenantStatus {
    pub(crate) name: String,
    pub(crate) slots: u16,
    /// The shards that own these slots.
    pub(crate) shards: BTreeSet<u32>,
}

pub(super) fn tenants_of(map: &ShardMap) -> Vec<TenantStatus> {
    let tenants = map.tenants.iter().flat_map(wire::tenant_slots_from_proto).map(|(tenant, slots)| {
        let shards = slots.iter(&tenant).filter_map(|slot| map.slots.get(usize::from(slot.0))).copied().collect();
        TenantStatus { name: tenant.to_string(), slots: slots.count(), shards }
    });
    tenants.collect()
}

/// A line about the tenants that have few slots, if there are any.
pub(super) fn tenants_text(tenants: &[TenantStatus]) -> String {
    let small = || tenants.iter().filter(|tenant| tenant.slots < SLOT_COUNT);
    let Some(most) = small().map(|tenant| tenant.slots).max() else { return String::new() };
    format!(
        "small tenants: {}, with up to {most} of {SLOT_COUNT} slots (--output=json lists them)\n\n",
        small().count()
    )
}
