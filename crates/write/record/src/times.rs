//! The timestamps of a row's samples as runs: docs/formats/entry.md.

use std::collections::BTreeMap;

use proto::entry;

use crate::Malformed;

/// The most slots that runs may cover. It bounds the memory for a damaged record.
const MAX_SLOTS: u32 = 1 << 20;

/// Whether a record has its timestamps as runs.
pub(crate) fn are_packed(scrape: &entry::Scrape) -> bool {
    scrape.timed_slots.is_empty() && !scrape.timed_offsets.is_empty()
}

/// Replaces the timestamps of a record by runs, unless most of them differ. Shards read those from [`crate::TIME_GROUPS`] on.
pub fn pack_times(scrape: &mut entry::Scrape) {
    if scrape.timed_slots.last().is_none_or(|last| *last >= MAX_SLOTS) {
        return;
    }
    let mut packed = vec![0];
    let mut numbers = BTreeMap::new();
    // Each is a length and the number of an offset, from 1. Slots without a timestamp have 0.
    let mut runs: Vec<[i64; 2]> = Vec::new();
    let mut next_slot = 0;
    for (slot, offset) in scrape.timed_slots.iter().zip(&scrape.timed_offsets) {
        if *slot > next_slot {
            runs.push([(slot - next_slot).into(), 0]);
        }
        next_slot = slot + 1;
        match runs.last_mut() {
            Some([length, number]) if *number > 0 && packed[*number as usize] == *offset => *length += 1,
            _ => {
                let number = numbers.entry(*offset).or_insert_with(|| {
                    packed.push(*offset);
                    packed.len() as i64 - 1
                });
                runs.push([1, *number]);
            }
        }
    }
    if 2 * numbers.len() <= scrape.timed_slots.len() {
        packed[0] = numbers.len() as i64;
        let mut before = 0;
        packed.extend(
            runs.into_iter().flat_map(|[length, number]| [length, number - std::mem::replace(&mut before, number)]),
        );
        scrape.timed_slots = Vec::new();
        scrape.timed_offsets = packed;
    }
}

/// The slots with timestamps of their own, and their offsets from the time of the row.
///
/// # Errors
/// If the record is malformed.
pub fn decode_times(scrape: &entry::Scrape, feature_level: u32) -> Result<Vec<(u32, i64)>, Malformed> {
    if feature_level >= crate::TIME_GROUPS && are_packed(scrape) {
        return unpack(&scrape.timed_offsets).ok_or_else(|| Malformed::new("the runs of timestamps are invalid"));
    }
    crate::decode::by_slot(&scrape.timed_slots, scrape.timed_offsets.iter().copied(), "timed slots")
}

fn unpack(packed: &[i64]) -> Option<Vec<(u32, i64)>> {
    let (count, rest) = packed.split_first()?;
    let (offsets, runs) = rest.split_at_checked(usize::try_from(*count).ok()?)?;
    let (runs, []) = runs.as_chunks::<2>() else { return None };
    let mut timed = Vec::with_capacity(3 * runs.len());
    let mut slot = 0u32;
    let mut number = 0usize;
    for [length, step] in runs {
        let end = slot.checked_add(u32::try_from(*length).ok()?).filter(|end| *end <= MAX_SLOTS)?;
        number = number.checked_add_signed(isize::try_from(*step).ok()?)?;
        if let Some(at) = number.checked_sub(1) {
            let offset = *offsets.get(at)?;
            timed.extend((slot..end).map(|slot| (slot, offset)));
        }
        slot = end;
    }
    Some(timed)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::TIME_GROUPS;

    fn packed(timed: impl IntoIterator<Item = (u32, i64)>) -> entry::Scrape {
        let (timed_slots, timed_offsets) = timed.into_iter().unzip();
        let mut scrape = entry::Scrape { timed_slots, timed_offsets, ..Default::default() };
        pack_times(&mut scrape);
        scrape
    }

    #[test]
    fn runs_keep_their_format_and_are_malformed_at_lower_levels() {
        let scrape = packed([(1, -70), (2, -70), (3, -5), (6, -70)]);
        assert_eq!(scrape.timed_offsets, [2, -70, -5, 1, 0, 2, 1, 1, 1, 2, -2, 1, 1]);
        assert!(decode_times(&scrape, TIME_GROUPS - 1).is_err());
    }

    proptest! {
        #[test]
        fn times_round_trip(timed in prop::collection::btree_map(0..60u32, prop_oneof![9 => -2..2i64, 1 => any::<i64>()], 0..50)) {
            prop_assert_eq!(decode_times(&packed(timed.clone()), TIME_GROUPS).unwrap(), Vec::from_iter(timed));
        }

        #[test]
        fn any_numbers_give_ascending_slots_or_an_error(numbers in prop::collection::vec(prop_oneof![9 => -1..4i64, 1 => any::<i64>()], 0..9)) {
            prop_assert!(unpack(&numbers).is_none_or(|timed| timed.is_sorted_by(|a, b| a.0 < b.0)));
        }
    }
}
