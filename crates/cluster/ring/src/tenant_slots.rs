//! The slots that a tenant uses.

use model::{SLOT_COUNT, Slot, TenantId};
use simd::xxhash::xxh3_64;

/// The slots of a tenant: an aligned run of consecutive slots, whose position depends on the tenant's name. Consecutive slots
/// belong to different shards, unless they were moved.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TenantSlots {
    resize: u64,
    count: u16,
}

impl Default for TenantSlots {
    /// All slots, as a tenant has them that was never resized.
    fn default() -> Self {
        Self::all(0)
    }
}

impl TenantSlots {
    /// The slots after the resize with this id; `None` unless `count` is a power of two up to [`SLOT_COUNT`].
    pub fn new(resize: u64, count: u32) -> Option<Self> {
        let count = u16::try_from(count).ok().filter(|count| count.is_power_of_two() && *count <= SLOT_COUNT)?;
        Some(Self { resize, count })
    }

    /// All slots, as of the resize with this id.
    pub(crate) fn all(resize: u64) -> Self {
        Self { resize, count: SLOT_COUNT }
    }

    /// The id of the resize that set them; 0 if there was none.
    pub fn resize(self) -> u64 {
        self.resize
    }

    /// The number of slots.
    pub fn count(self) -> u16 {
        self.count
    }

    /// The slot for a target or series of the tenant that would be in `key` if the tenant had all slots.
    pub fn slot(self, tenant: &str, key: Slot) -> Slot {
        if self.count == SLOT_COUNT {
            return key;
        }
        let home = (xxh3_64(tenant.as_bytes()) % u64::from(SLOT_COUNT)) as u16;
        Slot(home - home % self.count + key.0 % self.count)
    }

    /// The slots, ascending.
    pub fn iter(self, tenant: &TenantId) -> impl Iterator<Item = Slot> {
        (0..self.count).map(move |key| self.slot(tenant.as_str(), Slot(key)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn slot(count: u32, key: u16) -> u16 {
        TenantSlots::new(1, count).unwrap().slot("team-a", Slot(key)).0
    }

    #[test]
    fn slots_never_change_between_versions() {
        assert_eq!([1, 2, 16, 4096].map(|count| slot(count, 1465)), [1219, 1219, 1225, 1465]);
    }

    #[test]
    fn doubling_moves_half_of_the_keys() {
        for count in [1, 2, 64, 2048] {
            assert_eq!((0..SLOT_COUNT).filter(|key| slot(count, *key) != slot(2 * count, *key)).count(), 2048);
        }
    }

    #[test]
    fn counts_are_powers_of_two() {
        assert_eq!([0, 3, 8192, 65_537].map(|count| TenantSlots::new(1, count)), [None; 4]);
    }
}
