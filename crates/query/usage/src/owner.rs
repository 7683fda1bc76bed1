//! Whose queries are counted together.

use model::TenantId;
use shared_state::{Key, Space};

/// Whose a query is. A query of several tenants may say something about each, so it is not that of any one of them.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Owner {
    /// One tenant.
    One(TenantId),
    /// The first of several tenants, and a hash of their names, of which there may be thousands.
    Several(TenantId, [u8; 32]),
}

impl Owner {
    pub(crate) fn key(&self) -> Key {
        let (tenant, name) = match self {
            Self::One(tenant) => (tenant, "own".to_owned()),
            Self::Several(first, hash) => (first, hash.iter().map(|byte| format!("{byte:02x}")).collect()),
        };
        Key { space: Space::MetricUsage, tenant: tenant.clone(), name }
    }
}
