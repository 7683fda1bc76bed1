//! The ids of exported blocks, from which a repeated export learns what the destination has already.
//!
//! An id is a ULID. Compactors keep the ids of the blocks that they merge, but no other marks in `meta.json`.
//!
//! | bits | content |
//! | --- | --- |
//! | 48 | the time at which the export began to read the day; Thanos takes an old block without `meta.json` for an abandoned upload |
//! | 28 | a hash of the [`Origin`] |
//! | 35 | a hash of the time range that was read, which is a day or a part of one |
//! | 16 | the number of the block within its day |
//! | 1 | whether the block is the last one of its day |

use std::collections::BTreeSet;

use model::{BlockId, TimeRange};
use simd::xxhash::xxh3_64;

const ORIGIN_BITS: u32 = 28;
const RANGE_BITS: u32 = 35;
const PART_BITS: u32 = u16::BITS + 1;
/// The bits after the time.
const HASH_MASK: u128 = (1 << (ORIGIN_BITS + RANGE_BITS + PART_BITS)) - 1;

/// Identifies the exported series, whatever the time range.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Origin(u64);

impl Origin {
    pub(super) fn new(description: &str) -> Self {
        Self(xxh3_64(description.as_bytes()) >> (u64::BITS - ORIGIN_BITS))
    }

    pub(super) fn of(id: BlockId) -> Self {
        Self(DayKey::of(id).0 >> RANGE_BITS)
    }

    pub(super) fn day(self, range: TimeRange) -> DayKey {
        let bounds = [range.start(), range.end()].map(|time| time.as_ms().to_le_bytes());
        DayKey(self.0 << RANGE_BITS | xxh3_64(bounds.as_flattened()) >> (u64::BITS - RANGE_BITS))
    }
}

/// Identifies the samples of an origin within one day.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct DayKey(u64);

impl DayKey {
    pub(super) fn of(id: BlockId) -> Self {
        Self(((id.0 & HASH_MASK) >> PART_BITS) as u64)
    }

    pub(super) fn block(self, read_at_ms: i64, number: u16, is_last: bool) -> BlockId {
        BlockId::new(read_at_ms, u128::from(self.0) << PART_BITS | u128::from(number) << 1 | u128::from(is_last))
    }
}

/// Whether these ids are exactly the blocks that one run has written for a day, and the day had ended by then.
pub(super) fn are_whole_day(ids: &BTreeSet<BlockId>, range: TimeRange) -> bool {
    let Some(&first) = ids.first() else { return false };
    let Ok(last) = u16::try_from(ids.len() - 1) else { return false };
    let expected = (0..=last).map(|number| DayKey::of(first).block(first.time_ms(), number, number == last));
    first.time_ms() >= range.end().as_ms() && expected.eq(ids.iter().copied())
}
