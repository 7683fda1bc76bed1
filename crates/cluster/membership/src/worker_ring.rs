//! The reserved rings: those of other workers than scrapers.

use model::{RingName, TenantId};
use simd::xxhash::xxh3_64;
use transport::{QUERIERS, RECEIVERS, RULERS, SENDERS, without_tenant};

/// A ring that scrapers can't join. The names are spelled in `transport`, because certificates have them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WorkerRing {
    /// The queriers that share slices of queries.
    Queriers,
    /// The processes that receive pushed samples.
    Receivers,
    /// The rulers. Each tenant has its own ring.
    Rulers,
    /// The queriers that send samples by remote write. Each tenant has its own ring.
    Senders,
}

impl WorkerRing {
    /// The workers that a ring is reserved for, of whichever tenant; `None` for a ring of scrapers.
    pub fn of(ring: &str) -> Option<Self> {
        [Self::Queriers, Self::Receivers, Self::Rulers, Self::Senders]
            .into_iter()
            .find(|it| it.as_str() == without_tenant(ring))
    }

    /// The name in the records of all tenants, and of the default tenant's ring.
    pub fn name(self) -> RingName {
        RingName::new(self.as_str()).expect("the reserved names are valid")
    }

    /// The ring in which the workers of a tenant share their items.
    pub fn of_tenant(self, tenant: &TenantId) -> RingName {
        if matches!(self, Self::Queriers | Self::Receivers) || *tenant == TenantId::default() {
            return self.name();
        }
        let workers = self.as_str();
        // The name of a tenant may be longer than that of a ring, and have other characters.
        let hashed = || RingName::new(&format!("{workers}.{:016x}", xxh3_64(tenant.as_str().as_bytes())));
        RingName::new(&format!("{workers}.{tenant}")).or_else(hashed).expect("a name with a hash is valid")
    }

    fn as_str(self) -> &'static str {
        match self {
            Self::Queriers => QUERIERS,
            Self::Receivers => RECEIVERS,
            Self::Rulers => RULERS,
            Self::Senders => SENDERS,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tenants_have_their_own_rings_of_rulers_and_senders() {
        let ring = |workers: WorkerRing, tenant: &str| {
            let ring = workers.of_tenant(&TenantId::new(tenant).unwrap());
            assert_eq!(WorkerRing::of(ring.as_str()), Some(workers));
            ring.as_str().to_owned()
        };
        assert_eq!(ring(WorkerRing::Rulers, "team-a"), "_rulers.team-a");
        assert_eq!(ring(WorkerRing::Senders, TenantId::DEFAULT), "_senders");
        assert_eq!(ring(WorkerRing::Senders, "a!"), format!("_senders.{:016x}", xxh3_64(b"a!")));
        assert_eq!(ring(WorkerRing::Receivers, "team-a"), "_receivers");
        assert_eq!(["", "east", "east._rulers"].map(WorkerRing::of), [None; 3]);
    }
}
