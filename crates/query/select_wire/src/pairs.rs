//! The counts of a shard's series by label pair.

use bytes::Bytes;
use proto::select as wire;
use series::{PairCount, PairsPart};

use crate::batches::batches;

/// The most series in a message.
const BATCH_SERIES: usize = 32 << 10;
/// A message with pairs ends after about this many bytes.
const BATCH_BYTES: usize = 256 << 10;

/// The messages for a part.
pub(crate) fn pairs_to_wire(part: &PairsPart) -> impl Iterator<Item = wire::PairsBatch> {
    let pairs = part.pairs.iter().map(|it| wire::PairCount {
        name: it.name.clone(),
        value: it.value.clone(),
        series_count: it.series,
    });
    let pairs = batches(pairs, BATCH_BYTES, |it| it.name.len() + it.value.len() + size_of::<u64>());
    let series = part.series.chunks(BATCH_SERIES).map(identities_to_wire);
    pairs
        .map(|pairs| wire::PairsBatch { pairs, series: Bytes::new() })
        .chain(series.map(|series| wire::PairsBatch { pairs: Vec::new(), series }))
}

/// Adds a message to its part, and returns how many bytes that takes. `None` if it is malformed.
pub(crate) fn add_pairs(batch: wire::PairsBatch, part: &mut PairsPart) -> Option<usize> {
    let pairs = batch.pairs.into_iter().map(|it| PairCount { name: it.name, value: it.value, series: it.series_count });
    let added = PairsPart { pairs: pairs.collect(), series: identities_of_wire(&batch.series)? };
    let added_bytes = added.size_bytes();
    part.pairs.extend(added.pairs);
    part.series.extend(added.series);
    Some(added_bytes)
}

/// The identities of series as a field of a message.
pub(crate) fn identities_to_wire(series: &[u64]) -> Bytes {
    series.iter().flat_map(|identity| identity.to_le_bytes()).collect()
}

/// The identities of series in a field; `None` if it is malformed.
pub(crate) fn identities_of_wire(bytes: &[u8]) -> Option<Vec<u64>> {
    let (all, rest) = bytes.as_chunks();
    let series: Vec<u64> = all.iter().copied().map(u64::from_le_bytes).collect();
    (rest.is_empty() && series.is_sorted()).then_some(series)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_large_part_is_sent_in_several_messages() {
        let pair = |at: u64| PairCount { name: "pod".to_owned(), value: format!("{at:0100}"), series: at };
        let part = PairsPart { pairs: (0..5_000).map(pair).collect(), series: (0..=BATCH_SERIES as u64).collect() };
        let batches: Vec<_> = pairs_to_wire(&part).collect();
        assert_eq!(batches.len(), 3 + 2);
        let mut received = PairsPart::default();
        let bytes: usize = batches.into_iter().map(|batch| add_pairs(batch, &mut received).unwrap()).sum();
        assert_eq!(received, part);
        assert_eq!(bytes, part.size_bytes());
    }

    #[test]
    fn identities_must_be_whole_and_ascend() {
        assert_eq!(identities_of_wire(&identities_to_wire(&[1, 2])[..15]), None);
        assert_eq!(identities_of_wire(&identities_to_wire(&[2, 1])), None);
    }
}
