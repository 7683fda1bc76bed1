//! The effect of the registry of edge clusters on the state, whether a request has changed it, a restore, or a take-over.

use std::sync::Arc;

use cluster_state::Change;
use join::{JoinError, Registry};
use model::{RingName, TenantId};
use shared_state::{Key, Space, Table, decompress};

use super::MetaMachine;
use crate::refusal::Refusal;

pub(crate) fn registry_key() -> Key {
    Key { space: Space::EdgeClusters, tenant: TenantId::default(), name: "registry".to_owned() }
}

/// The registry and its version.
pub(crate) fn registry_of(table: &Table) -> Result<(u64, Registry), JoinError> {
    let Some((version, value)) = table.value(&registry_key()) else { return Ok((0, Registry::default())) };
    Ok((version, Registry::decode(&decompress(value).ok_or(JoinError::DamagedRegistry)?)?))
}

impl MetaMachine {
    /// Tells watchers the rights of rings, and removes the revoked ones with their scrapers.
    pub(super) fn follow_registry(&self) -> Result<Vec<Change>, Refusal> {
        let (_, registry) = registry_of(self.shared_state.as_ref().ok_or(Refusal::NoSharedState)?)?;
        let rings = registry.into_edge_rings();
        if rings == *self.state.edge_rings {
            return Ok(Vec::new());
        }
        let revoked = rings.revoked.iter().filter_map(|name| RingName::new(name));
        let present: Vec<RingName> = revoked.filter(|ring| self.state.scrapers.ring(ring).is_some()).collect();
        let mut changes = vec![Change::EdgeRings(Arc::new(rings))];
        if !present.is_empty() {
            changes.extend(self.with_scrapers(|scrapers| present.iter().for_each(|ring| scrapers.remove_ring(ring))));
        }
        Ok(changes)
    }
}
