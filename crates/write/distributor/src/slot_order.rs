//! Keeps the records of a slot in order when the slot moves.
//!
//! A shard refuses a sample with its own timestamp if its series has a newer one. So new records must not reach the new owner of
//! a slot before a backlog that is still queued for the old one.

use std::sync::{Arc, Weak};

use model::{SLOT_COUNT, ShardId, Slot};
use parking_lot::Mutex;

/// The shard for which records of a slot are queued. It exists as long as one of them waits for that shard.
#[derive(Debug)]
pub(crate) struct Queued {
    pub(crate) shard: ShardId,
    /// The version of a shard map by which the shard owns the slot.
    pub(crate) map_epoch: u64,
}

/// Where the records of each slot are queued.
pub(crate) struct SlotOrder(Mutex<Vec<Weak<Queued>>>);

impl SlotOrder {
    pub(crate) fn new() -> Self {
        Self(Mutex::new((0..SLOT_COUNT).map(|_| Weak::new()).collect()))
    }

    /// The shard for a new record: the one for which earlier records of its slot wait, or else its `owner`. A former owner refuses
    /// them all, and they then follow the slot in their order.
    pub(crate) fn join(&self, slot: Slot, owner: ShardId, map_epoch: u64) -> Arc<Queued> {
        let known = &mut self.0.lock()[usize::from(slot.0)];
        known.upgrade().unwrap_or_else(|| {
            let queued = Arc::new(Queued { shard: owner, map_epoch });
            *known = Arc::downgrade(&queued);
            queued
        })
    }
}
