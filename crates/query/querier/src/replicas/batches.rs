//! Decodes series from the messages of a shard.

use std::sync::Arc;

use bytes::Bytes;
use model::Labels;
use proto::select as wire;
use select_wire::ReceivedLabels;
use series::{Chunk, Series, Times};

/// Decodes the consecutive messages of one response.
#[derive(Debug, Default)]
pub(crate) struct Batches {
    /// The timestamp columns received so far, by number.
    times: Vec<Arc<Times>>,
}

impl Batches {
    /// The series of the next message; `None` if it is malformed.
    pub(crate) fn read(&mut self, batch: wire::SeriesBatch) -> Option<Vec<Series>> {
        self.times.extend(batch.times.into_iter().map(|times| Arc::new(Times::new(times))));
        if let Some(dictionary) = &batch.dictionary {
            return self.with_labels(ReceivedLabels::new(dictionary)?.map(Some), batch.series);
        }
        let mut rest = &batch.joined_labels[..];
        let labels =
            batch.label_lengths.iter().map(|length| Labels::from_canonical_bytes(rest.split_off(..*length as usize)?));
        self.with_labels(labels, batch.series)
    }

    /// The series of a message that has their labels apart from them. Malformed labels are `None`.
    fn with_labels(
        &self,
        labels: impl ExactSizeIterator<Item = Option<Labels>>,
        series: Vec<wire::Series>,
    ) -> Option<Vec<Series>> {
        // Requests for labels only return no chunks.
        if !series.is_empty() && series.len() != labels.len() {
            return None;
        }
        let mut chunks = series.into_iter().map(|series| series.chunks);
        labels.map(|labels| self.series(labels?, chunks.next().unwrap_or_default())).collect()
    }

    fn series(&self, labels: Labels, chunks: Vec<wire::Chunk>) -> Option<Series> {
        let chunks = chunks.into_iter().map(|chunk| {
            let times = self.times.get(chunk.times as usize)?.clone();
            Some(Chunk::Encoded { times, bytes: chunk.chunk })
        });
        Some(Series { labels, chunks: chunks.collect::<Option<_>>()? })
    }
}

/// The approximate size in memory of a message's series.
pub(crate) fn size_bytes(batch: &wire::SeriesBatch) -> u64 {
    let times: usize = batch.times.iter().map(Bytes::len).sum();
    let chunks = batch.series.iter().flat_map(|series| &series.chunks).map(|chunk| chunk.chunk.len() + 48);
    let labels = batch.joined_labels.len();
    let dictionary = batch.dictionary.as_ref();
    let in_dictionary = dictionary.map_or(0, ReceivedLabels::size_bytes);
    let sets = dictionary.map_or(batch.label_lengths.len(), |dictionary| dictionary.counts.len());
    let series = batch.series.len().max(sets) * 64;
    (times + chunks.sum::<usize>() + labels + in_dictionary + series) as u64
}

#[cfg(test)]
mod tests {
    use super::*;

    fn labels(name: &str) -> Labels {
        Labels::from_pairs([("__name__", name), ("job", "a")])
    }

    fn series(bytes: &'static [u8]) -> wire::Series {
        let chunks = vec![wire::Chunk { times: 0, chunk: bytes.into() }];
        wire::Series { labels: Bytes::new(), chunks }
    }

    fn joined(names: &[&str], series: Vec<wire::Series>) -> wire::SeriesBatch {
        let all: Vec<Labels> = names.iter().map(|name| labels(name)).collect();
        let joined: Vec<u8> = all.iter().flat_map(|labels| labels.canonical_bytes().to_vec()).collect();
        wire::SeriesBatch {
            times: vec![Bytes::from_static(b"times")],
            series,
            joined_labels: joined.into(),
            label_lengths: all.iter().map(|labels| labels.canonical_bytes().len() as u32).collect(),
            dictionary: None,
        }
    }

    fn read(batch: wire::SeriesBatch) -> Option<Vec<(Labels, Vec<Bytes>)>> {
        let bytes = |chunk: Chunk| match chunk {
            Chunk::Encoded { bytes, .. } => bytes,
            _ => panic!("the chunk is encoded"),
        };
        let series = Batches::default().read(batch)?.into_iter();
        Some(series.map(|series| (series.labels, series.chunks.into_iter().map(bytes).collect())).collect())
    }

    #[test]
    fn labels_are_read_in_each_form() {
        let expected = Some(vec![(labels("one"), vec![b"1"[..].into()]), (labels("two"), vec![b"2"[..].into()])]);
        assert_eq!(read(joined(&["one", "two"], vec![series(b"1"), series(b"2")])), expected);
        let dictionary = Some(select_wire::dictionary_of(&[labels("one"), labels("two")]));
        let batch = wire::SeriesBatch { dictionary, ..joined(&[], vec![series(b"1"), series(b"2")]) };
        assert_eq!(size_bytes(&batch), size_bytes(&joined(&["one", "two"], batch.series.clone())));
        assert_eq!(read(batch), expected);
        let alone = Some(vec![(labels("one"), vec![]), (labels("two"), vec![])]);
        assert_eq!(read(joined(&["one", "two"], Vec::new())), alone);
    }

    #[test]
    fn inconsistent_messages_are_rejected() {
        assert_eq!(read(joined(&["one", "two"], vec![series(b"1")])), None);
        let mut short = joined(&["one"], Vec::new());
        short.joined_labels.truncate(3);
        assert_eq!(read(short), None);
        let untimed = wire::SeriesBatch { times: Vec::new(), ..joined(&["one"], vec![series(b"1")]) };
        assert_eq!(read(untimed), None);
    }
}
