//! The value in the shared state: see `docs/formats/metric-usage.md`.

use std::collections::BTreeMap;

use model::Timestamp;
use prost::{DecodeError, Message};
use proto::usage::{Entry, Usage};

use crate::{Counts, Used};

/// The counts of an owner.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Saved {
    pub(crate) counts: Counts,
    /// The ids of the batches that were added last, so that one whose answer was lost is not added again.
    pub(crate) batches: Vec<u64>,
}

impl Saved {
    pub(crate) fn encode(self) -> Vec<u8> {
        let entry = |(text, used): (String, Used)| Entry { text, queries: used.queries, last_ms: used.last.as_ms() };
        let Counts { since, metrics, patterns } = self.counts;
        let [metrics, patterns] = [metrics, patterns].map(|counts| counts.into_iter().map(entry).collect());
        Usage { since_ms: since.as_ms(), metrics, patterns, batches: self.batches }.encode_to_vec()
    }

    pub(crate) fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let Usage { since_ms, metrics, patterns, batches } = Usage::decode(bytes)?;
        let used = |Entry { text, queries, last_ms }| (text, Used { queries, last: Timestamp(last_ms) });
        let [metrics, patterns]: [BTreeMap<_, _>; 2] = [metrics, patterns].map(|it| it.into_iter().map(used).collect());
        Ok(Self { counts: Counts { since: Timestamp(since_ms), metrics, patterns }, batches })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_format_does_not_change() {
        let one = |text: &str, queries| BTreeMap::from([(text.to_owned(), Used { queries, last: Timestamp(5) })]);
        let counts = Counts { since: Timestamp(1), metrics: one("up", 3), patterns: one("a.*", 4) };
        let saved = Saved { counts, batches: vec![7] };
        let golden =
            b"\x08\x01\x12\x08\x0a\x02up\x10\x03\x18\x05\x1a\x09\x0a\x03a.*\x10\x04\x18\x05\x22\x08\x07\0\0\0\0\0\0\0";
        assert_eq!(Saved::decode(golden).unwrap(), saved);
        assert_eq!(saved.encode(), golden);
    }
}
