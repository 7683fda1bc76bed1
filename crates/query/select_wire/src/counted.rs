//! The series that a shard has found for a count.

use bytes::{Buf, BufMut, Bytes};
use model::Labels;
use proto::select as wire;
use series::{CountPart, CountedSeries};

/// The size of a series in a message.
const SERIES_BYTES: usize = 29;
/// The approximate size of a group in memory, without its labels.
const GROUP_BYTES: usize = 32;
/// The most series, or groups, in a message.
const BATCH: usize = 4096;

/// The messages for a part. All groups come before the first series.
pub(crate) fn counted_to_wire(part: &CountPart) -> impl Iterator<Item = wire::CountedBatch> {
    let groups = part.groups.chunks(BATCH).map(|groups| wire::CountedBatch {
        groups: groups.iter().map(|labels| Bytes::copy_from_slice(labels.canonical_bytes())).collect(),
        series: Bytes::new(),
    });
    let series = part.series.chunks(BATCH).map(|batch| {
        let mut bytes = Vec::with_capacity(batch.len() * SERIES_BYTES);
        for series in batch {
            bytes.put_u128_le(series.identity);
            bytes.put_i64_le(series.time_ms);
            bytes.put_u32_le(series.group);
            bytes.put_u8(series.is_stale.into());
        }
        wire::CountedBatch { groups: Vec::new(), series: bytes.into() }
    });
    groups.chain(series)
}

/// Adds a message to its part, and returns how many bytes that takes. `None` if it is malformed.
pub(crate) fn add_counted(batch: &wire::CountedBatch, part: &mut CountPart) -> Option<usize> {
    for labels in &batch.groups {
        part.groups.push(Labels::from_canonical_bytes(labels)?);
    }
    let (all, remainder) = batch.series.as_chunks::<SERIES_BYTES>();
    let is_whole = remainder.is_empty();
    let group_bytes: usize = batch.groups.iter().map(|labels| labels.len() + GROUP_BYTES).sum();
    let added_bytes = group_bytes + all.len() * size_of::<CountedSeries>();
    part.series.reserve(all.len());
    for mut bytes in all.iter().map(|series| series.as_slice()) {
        let identity = bytes.get_u128_le();
        let time_ms = bytes.get_i64_le();
        let group = bytes.get_u32_le();
        part.groups.get(group as usize)?;
        part.series.push(CountedSeries { identity, time_ms, group, is_stale: bytes.get_u8() != 0 });
    }
    is_whole.then_some(added_bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn part(count: u32) -> CountPart {
        let series = |at: u32| CountedSeries {
            identity: u128::MAX - u128::from(at),
            time_ms: -i64::from(at),
            group: count - 1 - at,
            is_stale: at % 2 == 1,
        };
        let groups = (0..count).map(|at| Labels::from_pairs([("pod", &*at.to_string())])).collect();
        CountPart { groups, series: (0..count).map(series).collect() }
    }

    #[test]
    fn a_part_of_several_messages_arrives_unchanged() {
        let sent = part(BATCH as u32 + 1);
        let mut received = CountPart::default();
        counted_to_wire(&sent).for_each(|batch| _ = add_counted(&batch, &mut received).unwrap());
        assert_eq!(format!("{received:?}"), format!("{sent:?}"));
    }

    #[test]
    fn a_series_without_its_group_or_its_end_is_refused() {
        let batches: Vec<_> = counted_to_wire(&part(2)).collect();
        assert_eq!(add_counted(&batches[1], &mut CountPart::default()), None);
        let cut = wire::CountedBatch { series: batches[1].series.slice(..SERIES_BYTES + 1), ..batches[0].clone() };
        assert_eq!(add_counted(&cut, &mut CountPart::default()), None);
    }
}
