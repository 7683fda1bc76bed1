//! Keeps the records of a target in order while its slot moves, or its tenant gets other slots.
//!
//! A shard refuses a sample with its own timestamp if its series has a newer one. So new records must not reach the new owner
//! before a backlog that is still queued for the old one.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use model::{ShardId, Slot};
use parking_lot::Mutex;
use ring::{ShardMap, TenantSlots};

/// Where a record goes by one version of the shard map. A shard checks its ownership by the slots in the record, so a record must
/// never have the slots of one version and the shard of another.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Route {
    pub(crate) shard: ShardId,
    pub(crate) slots: TenantSlots,
}

impl Route {
    /// The route of a tenant's records with this [`record::key_slot`].
    pub(crate) fn of(tenant: &str, key: Slot, map: &ShardMap) -> Self {
        let slots = map.slots_of(tenant);
        Self { shard: map.shard_of(slots.slot(tenant, key)), slots }
    }
}

/// A key slot and a tenant. Neither a move nor a resize changes those of a record.
type Key = (Slot, Arc<str>);

/// The records with one key that wait. It exists as long as one of them does.
#[derive(Debug)]
struct Queue {
    route: Route,
    map_epoch: u64,
    /// The numbers of the records, which ascend with their order.
    numbers: BTreeSet<u64>,
}

/// The place of a record in its queue.
#[derive(Debug)]
pub(crate) struct Queued {
    /// The route of all records of the queue.
    pub(crate) route: Route,
    /// The version of a shard map that has this route.
    pub(crate) map_epoch: u64,
    order: SlotOrder,
    key: Key,
    number: u64,
}

impl Queued {
    /// Whether no earlier record of the queue waits.
    pub(crate) fn is_first(&self) -> bool {
        self.order.0.lock()[&self.key].numbers.first() == Some(&self.number)
    }
}

impl Drop for Queued {
    fn drop(&mut self) {
        let mut queues = self.order.0.lock();
        let queue = queues.get_mut(&self.key).expect("a queue exists as long as it has a record");
        queue.numbers.remove(&self.number);
        if queue.numbers.is_empty() {
            queues.remove(&self.key);
        }
    }
}

/// The queues of all records that wait.
#[derive(Clone, Debug, Default)]
pub(crate) struct SlotOrder(Arc<Mutex<BTreeMap<Key, Queue>>>);

impl SlotOrder {
    /// Gives a new record the route of `map`, unless earlier records wait on a former one. The shard of that route refuses them
    /// all, and they then take the new route in their order.
    pub(crate) fn join(&self, tenant: &str, slot: Slot, map: &ShardMap) -> Arc<Queued> {
        let key = (slot, Arc::from(tenant));
        let new = Queue { route: Route::of(tenant, slot, map), map_epoch: map.epoch, numbers: BTreeSet::new() };
        let mut queues = self.0.lock();
        let queue = queues.entry(key.clone()).or_insert(new);
        let number = queue.numbers.last().map_or(0, |last| last + 1);
        queue.numbers.insert(number);
        Arc::new(Queued { route: queue.route, map_epoch: queue.map_epoch, order: self.clone(), key, number })
    }
}
