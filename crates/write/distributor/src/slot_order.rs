//! Keeps the records of a slot in order when the slot moves.
//!
//! A shard refuses a sample with its own timestamp if its series has a newer one. So new records must not reach the new owner of
//! a slot before a backlog that is still queued for the old one.

use std::collections::BTreeSet;
use std::sync::{Arc, Weak};

use model::{SLOT_COUNT, ShardId, Slot};
use parking_lot::Mutex;

/// The shard for which records of a slot are queued. It exists as long as one of them waits for that shard.
#[derive(Debug)]
struct SlotQueue {
    shard: ShardId,
    map_epoch: u64,
    /// The numbers of these records, which ascend with their order.
    numbers: Mutex<BTreeSet<u64>>,
}

/// The place of a record among those of its slot that wait for the same shard.
#[derive(Debug)]
pub(crate) struct Queued {
    queue: Arc<SlotQueue>,
    number: u64,
}

impl Queued {
    pub(crate) fn shard(&self) -> ShardId {
        self.queue.shard
    }

    /// The version of a shard map by which the shard owns the slot.
    pub(crate) fn map_epoch(&self) -> u64 {
        self.queue.map_epoch
    }

    /// Whether no earlier record waits for the shard.
    pub(crate) fn is_first(&self) -> bool {
        self.queue.numbers.lock().first() == Some(&self.number)
    }
}

impl Drop for Queued {
    fn drop(&mut self) {
        self.queue.numbers.lock().remove(&self.number);
    }
}

/// Where the records of each slot are queued.
pub(crate) struct SlotOrder(Mutex<Vec<Weak<SlotQueue>>>);

impl SlotOrder {
    pub(crate) fn new() -> Self {
        Self(Mutex::new((0..SLOT_COUNT).map(|_| Weak::new()).collect()))
    }

    /// The shard for a new record: the one for which earlier records of its slot wait, or else its `owner`. A former owner refuses
    /// them all, and they then follow the slot in their order.
    pub(crate) fn join(&self, slot: Slot, owner: ShardId, map_epoch: u64) -> Arc<Queued> {
        let known = &mut self.0.lock()[usize::from(slot.0)];
        let queue = known.upgrade().unwrap_or_else(|| {
            let queue = Arc::new(SlotQueue { shard: owner, map_epoch, numbers: Mutex::default() });
            *known = Arc::downgrade(&queue);
            queue
        });
        let mut numbers = queue.numbers.lock();
        let number = numbers.last().map_or(0, |last| last + 1);
        numbers.insert(number);
        drop(numbers);
        Arc::new(Queued { queue, number })
    }
}
