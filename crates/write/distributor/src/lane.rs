//! The queues of a shard that are sent side by side.

use std::collections::BTreeSet;

use model::{ShardId, Slot};

/// Over an uplink, at least about this many batches are under way. With fewer, a long link would be idle most of the time.
const LEAST_BATCHES: usize = 8;

/// Records of one shard that are sent in order, one batch at a time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Lane {
    pub(crate) shard: ShardId,
    pub(crate) number: LaneNumber,
}

/// A lane among those of its shard.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct LaneNumber(u16);

/// Chooses lanes.
#[derive(Debug)]
pub(crate) enum Lanes {
    /// Each shard has one.
    One,
    /// The fewer shards this process sends to, the more lanes each has. A small site is in one shard, however many there are.
    OverUplink {
        /// The shards that have got records by this version of the shard map.
        used: BTreeSet<ShardId>,
        map_epoch: u64,
    },
}

impl Lanes {
    pub(crate) fn new(is_over_uplink: bool) -> Self {
        if is_over_uplink { Self::OverUplink { used: BTreeSet::new(), map_epoch: 0 } } else { Self::One }
    }

    /// The lane for a key slot of which no record waits. Its records must keep that lane while any of them does.
    pub(crate) fn choose(&mut self, slot: Slot, shard: ShardId, epoch: u64) -> LaneNumber {
        let Self::OverUplink { used, map_epoch } = self else { return LaneNumber::default() };
        if std::mem::replace(map_epoch, epoch) != epoch {
            used.clear();
        }
        used.insert(shard);
        let lanes = LEAST_BATCHES.div_ceil(used.len()) as u32;
        // The slots of a shard are a run, or have the same remainder.
        let mixed = u32::from(slot.0).wrapping_mul(0x9e37_79b9) >> 16;
        LaneNumber((mixed % lanes) as u16)
    }
}
