//! Merges several sources into one.

use futures::StreamExt;
use model::Labels;

use crate::{Chunk, QueryError, Series, SeriesStream};

/// The number of series per merged batch: large enough to amortize a step, small enough to hold.
const BATCH: usize = 256;
/// This many series with a single float count as one.
const FLOATS_PER_SERIES: usize = 8;

/// Merges streams of series, each sorted by labels, into one. Series with the same labels are combined into one with
/// all chunks, those of earlier streams first.
pub fn merge(mut streams: Vec<SeriesStream>) -> SeriesStream {
    match streams.len() {
        0 => futures::stream::empty().boxed(),
        1 => streams.remove(0),
        _ => futures::stream::try_unfold(Merge::new(streams), Merge::next_batch).boxed(),
    }
}

struct Merge {
    sources: Vec<Source>,
    /// The sources that have a series buffered, grouped by its labels, the lowest labels last. Sources for consecutive time ranges
    /// mostly have the same series, so there are few groups, however many sources there are.
    ready: Vec<Vec<usize>>,
    /// Sources that must be sorted into `ready` before the merge can continue.
    taken: Vec<usize>,
    /// Empty groups, for reuse.
    spare: Vec<Vec<usize>>,
}

struct Source {
    stream: SeriesStream,
    batch: std::vec::IntoIter<Series>,
}

impl Merge {
    fn new(streams: Vec<SeriesStream>) -> Self {
        let taken = (0..streams.len()).collect();
        let sources = streams.into_iter().map(|stream| Source { stream, batch: Vec::new().into_iter() }).collect();
        Self { sources, ready: Vec::new(), taken, spare: Vec::new() }
    }

    async fn next_batch(mut self) -> Result<Option<(Vec<Series>, Self)>, QueryError> {
        let mut batch: Vec<Series> = Vec::new();
        let mut weight = 0;
        loop {
            while let Some(source) = self.taken.pop() {
                if self.sources[source].batch.len() > 0 || self.sources[source].refill().await? {
                    self.sort_in(source);
                }
            }
            let Some(lowest) = self.ready.last() else { break };
            let labels = self.sources[lowest[0]].labels();
            let mut continues = batch.last().is_some_and(|last| last.labels == *labels);
            if weight >= BATCH * FLOATS_PER_SERIES && !continues {
                // The series is the first one of the next batch.
                break;
            }
            let Some(mut same) = self.ready.pop() else { break };
            same.sort_unstable();
            // Many blocks have a chunk of a series each: capacity for all of them is reserved once.
            let more: usize =
                same.iter().skip(1).map(|source| self.sources[*source].batch.as_slice()[0].chunks.len()).sum();
            for source in same.drain(..) {
                let mut series = self.sources[source].batch.next().expect("a ready source has a series");
                match batch.last_mut().filter(|_| continues) {
                    Some(last) => last.chunks.extend(series.chunks),
                    None => {
                        weight += if matches!((&*series.chunks, more), ([Chunk::Float { .. }], 0)) {
                            1
                        } else {
                            FLOATS_PER_SERIES
                        };
                        series.chunks.reserve_exact(more);
                        batch.push(series);
                    }
                }
                continues = true;
                self.taken.push(source);
            }
            self.spare.push(same);
        }
        Ok((!batch.is_empty()).then_some((batch, self)))
    }

    /// Adds a source that has a series buffered to `ready`.
    fn sort_in(&mut self, source: usize) {
        let labels = self.sources[source].labels();
        let mut low = 0;
        let mut high = self.ready.len();
        while low < high {
            let middle = low.midpoint(high);
            let other = self.sources[self.ready[middle][0]].labels();
            // Equality, the most frequent result, is a single comparison of bytes.
            if labels == other {
                return self.ready[middle].push(source);
            }
            if labels < other { low = middle + 1 } else { high = middle }
        }
        let mut group = self.spare.pop().unwrap_or_default();
        group.push(source);
        self.ready.insert(low, group);
    }
}

impl Source {
    /// The labels of the next series, which must be buffered.
    fn labels(&self) -> &Labels {
        &self.batch.as_slice()[0].labels
    }

    /// Reads on until a series is buffered. Returns false at the end of the stream.
    async fn refill(&mut self) -> Result<bool, QueryError> {
        while self.batch.len() == 0 {
            let Some(batch) = self.stream.next().await.transpose()? else { return Ok(false) };
            self.batch = batch.into_iter();
        }
        Ok(true)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use futures::TryStreamExt;
    use futures::executor::block_on;
    use model::Labels;
    use proptest::prelude::*;

    use super::*;

    fn series(name: u16, source: usize) -> Series {
        let chunk = crate::Chunk::Samples(std::sync::Arc::new(crate::Samples {
            float_times: vec![source as i64],
            floats: vec![0.0],
            ..Default::default()
        }));
        Series { labels: Labels::from_pairs([("n", format!("{name:05}").as_str())]), chunks: vec![chunk] }
    }

    proptest! {
        #[test]
        fn every_series_comes_once_in_order(sources in prop::collection::vec(prop::collection::btree_set(0u16..900, 0..400), 0..5)) {
            let mut expected: BTreeMap<u16, Vec<usize>> = BTreeMap::new();
            for (source, names) in sources.iter().enumerate() {
                names.iter().for_each(|name| expected.entry(*name).or_default().push(source));
            }
            let streams = sources.iter().enumerate().map(|(source, names)| {
                let all: Vec<_> = names.iter().map(|name| series(*name, source)).collect();
                let batches: Vec<_> = all.chunks(7).map(|batch| Ok(batch.to_vec())).collect();
                futures::stream::iter(batches).boxed()
            });
            let merged: Vec<Vec<Series>> = block_on(merge(streams.collect()).try_collect()).unwrap();
            let source_of = |chunk: &crate::Chunk| match chunk {
                crate::Chunk::Samples(samples) => samples.float_times[0] as usize,
                other => panic!("{other:?} was not in any stream"),
            };
            let merged: Vec<(u16, Vec<usize>)> = merged.into_iter().flatten().map(|series| {
                (series.labels.value("n").parse().unwrap(), series.chunks.iter().map(source_of).collect())
            }).collect();
            prop_assert_eq!(merged, expected.into_iter().collect::<Vec<_>>());
        }
    }
}
