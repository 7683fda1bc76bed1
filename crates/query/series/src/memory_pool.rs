//! The memory that all queries of a process share.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use futures::future::BoxFuture;
use model::TenantId;
use parking_lot::Mutex;

use crate::budget::WeakBudget;
use crate::{Budget, Trace};

/// A budget may have this many times the memory that it leaves free. So the largest ones are refused first, and small ones find room.
const USED_PER_FREE: u64 = 4;
/// A budget up to this size is not affected by a lowered limit, which may be below what larger ones have already.
const SMALL_BYTES: u64 = 1 << 20;
/// Larger budgets leave this fraction of the limit to the small ones.
const RESERVE_FRACTION: u64 = 32;

/// The memory for all queries of a process, and the caches that give way to them. Clones share it. The default has no limit.
#[derive(Clone)]
pub struct MemoryPool(Arc<Shared>);

struct Shared {
    size: u64,
    limit: AtomicU64,
    used: AtomicU64,
    refusals: AtomicU64,
    tenants: Mutex<BTreeMap<TenantId, WeakBudget>>,
    caches: Mutex<Vec<ClearCache>>,
}

type ClearCache = Box<dyn Fn() -> BoxFuture<'static, ()> + Send>;

impl Default for MemoryPool {
    fn default() -> Self {
        Self::new(u64::MAX)
    }
}

impl MemoryPool {
    /// A pool of this size.
    pub fn new(limit_bytes: u64) -> Self {
        Self(Arc::new(Shared {
            size: limit_bytes,
            limit: limit_bytes.into(),
            used: AtomicU64::new(0),
            refusals: AtomicU64::new(0),
            tenants: Mutex::default(),
            caches: Mutex::default(),
        }))
    }

    /// The size of the smallest pool in which a budget can reach its limit.
    pub fn size_for(limit_bytes: u64) -> u64 {
        limit_bytes.saturating_add(limit_bytes.div_ceil(USED_PER_FREE))
    }

    /// The budget of a query, whose charges also count for the pool.
    pub fn budget(&self, limit_bytes: u64, trace: Trace) -> Budget {
        Budget::in_pool(limit_bytes, trace, Some(self.clone()))
    }

    /// One budget for all work of a tenant. It is for a process that gets a query as many small requests.
    pub fn of_tenant(&self, tenant: &TenantId) -> Budget {
        let mut tenants = self.0.tenants.lock();
        if let Some(budget) = tenants.get(tenant).and_then(WeakBudget::upgrade) {
            return budget;
        }
        tenants.retain(|_, budget| budget.upgrade().is_some());
        let budget = self.budget(u64::MAX, Trace::default());
        tenants.insert(tenant.clone(), budget.downgrade());
        budget
    }

    /// Its present size in bytes.
    pub fn limit(&self) -> u64 {
        self.0.limit.load(Ordering::Relaxed)
    }

    /// Changes its size for all but small budgets. What is charged stays so.
    pub fn set_limit(&self, limit_bytes: u64) {
        self.0.limit.store(limit_bytes, Ordering::Relaxed);
    }

    /// The bytes that are charged.
    pub fn used(&self) -> u64 {
        self.0.used.load(Ordering::Relaxed)
    }

    /// How many charges it has refused since the last call.
    pub fn take_refusals(&self) -> u64 {
        self.0.refusals.swap(0, Ordering::Relaxed)
    }

    /// Adds a cache, by a function that empties it.
    pub fn add_cache(&self, clear: impl Fn() -> BoxFuture<'static, ()> + Send + 'static) {
        self.0.caches.lock().push(Box::new(clear));
    }

    /// Empties all caches.
    pub async fn clear_caches(&self) {
        let clearing: Vec<_> = self.0.caches.lock().iter().map(|clear| clear()).collect();
        futures::future::join_all(clearing).await;
    }

    /// Adds bytes for a budget that then has `own_bytes`. Returns whether there was room.
    pub(crate) fn add(&self, bytes: u64, own_bytes: u64) -> bool {
        let kept_free = own_bytes / USED_PER_FREE;
        let limit = match self.limit() {
            limit if own_bytes <= SMALL_BYTES => limit.max(self.0.size).saturating_sub(kept_free),
            limit => limit.saturating_sub(kept_free.max(limit / RESERVE_FRACTION)),
        };
        let has_room = crate::budget::add_within(&self.0.used, bytes, limit).is_some();
        if !has_room {
            self.0.refusals.fetch_add(1, Ordering::Relaxed);
        }
        has_room
    }

    pub(crate) fn remove(&self, bytes: u64) {
        self.0.used.fetch_sub(bytes, Ordering::Relaxed);
    }
}

impl fmt::Debug for MemoryPool {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "MemoryPool({} of {})", self.used(), self.limit())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::QueryError;

    #[test]
    fn the_largest_query_is_refused_while_a_small_one_has_room() {
        let pool = MemoryPool::new(MemoryPool::size_for(800));
        let charge = |bytes| pool.budget(u64::MAX, Trace::default()).part().charge(bytes, String::new);
        let mut large = charge(800).unwrap();
        assert!(matches!(large.grow(1, String::new), Err(QueryError::OutOfMemory { .. })));
        let small = charge(100).unwrap();
        assert!(charge(100).is_err());
        assert_eq!((pool.used(), pool.take_refusals()), (900, 2));
        drop((large, small));
        assert_eq!(pool.used(), 0);
    }

    #[test]
    fn a_small_query_has_room_when_the_limit_falls_below_what_others_have() {
        let pool = MemoryPool::new(100 * SMALL_BYTES);
        let charge = |bytes| pool.budget(u64::MAX, Trace::default()).charge(bytes, String::new);
        let mut held: Vec<_> = std::iter::from_fn(|| charge(SMALL_BYTES + 1).ok()).collect();
        pool.set_limit(10 * SMALL_BYTES);
        assert!(charge(SMALL_BYTES).is_ok());
        held.truncate(20);
        assert!(charge(SMALL_BYTES + 1).is_err());
    }

    #[test]
    fn the_requests_of_a_tenant_count_together() {
        let pool = MemoryPool::new(1000);
        let charge = |name| pool.of_tenant(&TenantId::new(name).unwrap()).charge(100, String::new);
        let held: Vec<_> = std::iter::from_fn(|| charge("a").ok()).collect();
        assert_eq!(held.len(), 8);
        assert!(charge("b").is_ok());
    }
}
