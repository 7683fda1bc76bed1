//! Decides how many slots a tenant has.

use std::num::NonZeroU64;

use model::SLOT_COUNT;

/// How much a tenant must be able to grow after it has shrunk. A lower value would let its size flap, because shards keep the series
/// that they gave away until the end of the local retention.
const HEADROOM: u64 = 2;

/// The number of slots for a tenant with `series` series that has `current` slots, in a cluster of `shards` data shards. Without
/// `series_per_slot`, tenants have all slots.
pub(crate) fn slot_count(series: u64, current: u16, series_per_slot: Option<NonZeroU64>, shards: usize) -> u16 {
    let Some(per_slot) = series_per_slot else { return SLOT_COUNT };
    let needed = |series: u64| {
        let count = series.div_ceil(per_slot.get()).min(SLOT_COUNT.into()).next_power_of_two() as u16;
        // A tenant that is in all shards is spread more evenly with all slots.
        if usize::from(count) >= shards { SLOT_COUNT } else { count }
    };
    current.clamp(needed(series), needed(series.saturating_mul(HEADROOM)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tenants_grow_when_their_slots_are_full_and_shrink_with_headroom() {
        let count = |series, current| slot_count(series, current, NonZeroU64::new(100), 64);
        assert_eq!([0, 100, 101, 900, 3200, 3201].map(|series| count(series, 1)), [1, 1, 2, 16, 32, 4096]);
        assert_eq!([0, 50, 51, 1600, 1601].map(|series| count(series, 4096)), [1, 1, 2, 32, 4096]);
        assert_eq!(slot_count(1, 1, None, 64), 4096);
        assert_eq!(slot_count(1, 4096, NonZeroU64::new(100), 1), 4096, "there is only one shard");
    }
}
