//! Remembers which metadata were stored recently. Most clients send them with every request.

use std::hash::BuildHasher;
use std::time::Duration;

use foldhash::quality::FixedState;
use foldhash::{HashMap, HashSet};
use model::{Metadata, TenantId};
use parking_lot::Mutex;
use stdx::{Clock, Instant};

/// How often metadata are stored again. Shards keep them for at least an hour.
const REPEAT_INTERVAL: Duration = Duration::from_secs(600);
/// With more families than this, they are stored again earlier.
const MAX_FAMILIES: usize = 1 << 20;
/// For how many tenants the last site is kept.
const MAX_TENANTS: usize = 10_000;

type Family = (Box<str>, Metadata);

pub(crate) struct StoredMetadata {
    clock: Clock,
    /// The hashes of the families that were stored since a time.
    stored: Mutex<(Instant, HashSet<u64>)>,
    /// The site of the last stored request of each tenant. Remote write 1.0 sends metadata without series, and thus without a site.
    last_sites: Mutex<HashMap<TenantId, String>>,
}

impl StoredMetadata {
    pub(crate) fn new(clock: Clock) -> Self {
        Self { stored: Mutex::new((clock.now(), HashSet::default())), last_sites: Mutex::default(), clock }
    }

    /// Notes that the series of a site were stored.
    pub(crate) fn note_site(&self, tenant: &TenantId, site: String) {
        let mut sites = self.last_sites.lock();
        if sites.len() >= MAX_TENANTS && !sites.contains_key(tenant) {
            sites.clear();
        }
        sites.insert(tenant.clone(), site);
    }

    /// A site whose shard has answered lately; empty if none is known.
    pub(crate) fn last_site(&self, tenant: &TenantId) -> String {
        self.last_sites.lock().get(tenant).cloned().unwrap_or_default()
    }

    /// Removes the families that were stored recently, and repeated ones.
    pub(crate) fn keep_new(&self, tenant: &TenantId, families: &mut Vec<Family>) {
        let now = self.clock.now();
        let mut seen = HashSet::default();
        let (since, stored) = &mut *self.stored.lock();
        if now.duration_since(*since) >= REPEAT_INTERVAL || stored.len() > MAX_FAMILIES {
            *since = now;
            *stored = HashSet::default();
        }
        families.retain(|family| {
            let hash = hash(tenant, family);
            !stored.contains(&hash) && seen.insert(hash)
        });
    }

    pub(crate) fn add(&self, tenant: &TenantId, families: &[Family]) {
        self.stored.lock().1.extend(families.iter().map(|family| hash(tenant, family)));
    }
}

fn hash(tenant: &TenantId, family: &Family) -> u64 {
    FixedState::default().hash_one((tenant, family))
}
