//! The counts of a shard's series by label pair.

use bytes::Bytes;
use proto::select as wire;
use series::{PairCount, PairsPart};

/// The most series in a message.
const BATCH_SERIES: usize = 32 << 10;
/// A message with pairs ends after about this many bytes.
const BATCH_BYTES: usize = 256 << 10;

/// The messages for a part.
pub fn pairs_to_wire(PairsPart { pairs, series }: PairsPart) -> Vec<wire::PairsBatch> {
    let mut batches = vec![wire::PairsBatch::default()];
    let mut bytes = 0;
    for PairCount { name, value, series } in pairs {
        if bytes > BATCH_BYTES {
            batches.push(wire::PairsBatch::default());
            bytes = 0;
        }
        bytes += name.len() + value.len() + size_of::<u64>();
        let last = batches.len() - 1;
        batches[last].pairs.push(wire::PairCount { name, value, series_count: series });
    }
    let series = series.chunks(BATCH_SERIES).map(identities_to_wire);
    batches.extend(series.map(|series| wire::PairsBatch { pairs: Vec::new(), series }));
    batches
}

/// The identities of series as a field of a message.
pub fn identities_to_wire(series: &[u64]) -> Bytes {
    series.iter().flat_map(|identity| identity.to_le_bytes()).collect()
}

/// The identities of series in a field; `None` if it is malformed.
pub fn identities_of_wire(bytes: &[u8]) -> Option<Vec<u64>> {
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
        let batches = pairs_to_wire(part.clone());
        assert_eq!(batches.len(), 3 + 2);
        let series = batches.iter().flat_map(|batch| identities_of_wire(&batch.series).unwrap()).collect();
        let pairs = batches.into_iter().flat_map(|batch| batch.pairs);
        let pairs = pairs.map(|it| PairCount { name: it.name, value: it.value, series: it.series_count }).collect();
        assert_eq!(PairsPart { pairs, series }, part);
    }

    #[test]
    fn identities_must_be_whole_and_ascend() {
        assert_eq!(identities_of_wire(&identities_to_wire(&[1, 2])[..15]), None);
        assert_eq!(identities_of_wire(&identities_to_wire(&[2, 1])), None);
    }
}
