//! The queues of a shard that are sent side by side.

use std::collections::BTreeSet;

use model::ShardId;

/// Over an uplink, there are at least this many lanes. One carries at most a quarter of a long link, so none may have more of a backlog.
const LEAST_LANES: usize = 32;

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
        /// How many lanes were chosen. They take turns, which is more even than a hash for the few targets of a small site.
        count: usize,
    },
}

impl Lanes {
    pub(crate) fn new(is_over_uplink: bool) -> Self {
        if is_over_uplink { Self::OverUplink { used: BTreeSet::new(), map_epoch: 0, count: 0 } } else { Self::One }
    }

    /// The lane for a key of which no record waits. Its records must keep that lane while any of them does.
    pub(crate) fn choose(&mut self, shard: ShardId, epoch: u64) -> LaneNumber {
        let Self::OverUplink { used, map_epoch, count } = self else { return LaneNumber::default() };
        if std::mem::replace(map_epoch, epoch) != epoch {
            used.clear();
        }
        used.insert(shard);
        *count = count.wrapping_add(1);
        LaneNumber((*count % LEAST_LANES.div_ceil(used.len())) as u16)
    }
}
