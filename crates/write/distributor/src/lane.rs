//! The queues of a shard that are sent side by side.

use model::{ShardId, Slot};

/// Over an uplink, at least about this many batches are under way. With fewer, a long link would be idle most of the time.
const LEAST_BATCHES: usize = 8;

/// Records of one shard that are sent in order, one batch at a time. All records of a slot are in the same lane.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Lane {
    pub(crate) shard: ShardId,
    number: u16,
}

/// The number of lanes of each shard. It never changes in a process, because records would overtake each other.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Lanes(u16);

impl Lanes {
    pub(crate) const ONE: Self = Self(1);

    pub(crate) fn over_uplink(data_shards: usize) -> Self {
        Self((LEAST_BATCHES / data_shards.max(1)).max(1) as u16)
    }

    /// The lane of a record with this key slot; `None`: it has series of several slots.
    pub(crate) fn of(self, shard: ShardId, slot: Option<Slot>) -> Lane {
        // The slots of a shard are a run, or have the same remainder.
        let mixed = slot.map_or(0, |slot| u32::from(slot.0).wrapping_mul(0x9e37_79b9) >> 16);
        Lane { shard, number: (mixed % u32::from(self.0)) as u16 }
    }
}
