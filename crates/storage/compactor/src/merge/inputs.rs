//! Merges the series of several inputs.

use std::cmp::{Ordering, Reverse};
use std::collections::{BTreeMap, BinaryHeap};
use std::sync::Arc;

use futures::{StreamExt, TryStreamExt, stream};
use model::{Labels, TimeRange};
use series::{QueryError, Series};

use super::{MergeError, Source};

/// How many inputs are read at once. This leaves most requests to the bucket to other work of the process.
const CONCURRENT_READS: usize = 32;

/// The series of some sources in their stored order, each with the chunks of all sources.
pub(crate) struct Inputs {
    sources: Vec<Source>,
    /// The next series of each source that has one in memory.
    heads: BinaryHeap<Reverse<Head>>,
    /// The sources whose next series is not in `heads` yet.
    waiting: Vec<usize>,
    /// The sources that have aggregates, with the days that are read from them.
    aggregated_days: BTreeMap<usize, Arc<[TimeRange]>>,
}

/// The next series of a source. The order is that of blocks, and then that of the sources.
struct Head {
    series: Series,
    source: usize,
}

impl Inputs {
    pub(crate) fn new(sources: Vec<Source>) -> Self {
        let waiting = (0..sources.len()).collect();
        Self { sources, heads: BinaryHeap::new(), waiting, aggregated_days: BTreeMap::new() }
    }

    /// Reads these days of a source as aggregates.
    pub(crate) fn read_as_aggregates(&mut self, source: usize, days: Arc<[TimeRange]>) {
        self.aggregated_days.insert(source, days);
    }

    /// The next series; `None` at the end.
    pub(crate) async fn read_series(&mut self) -> Result<Option<Series>, MergeError> {
        self.load().await?;
        Ok(self.next_series())
    }

    /// Whether the next series, or the end, is known without a [load](Self::load).
    pub(super) fn is_loaded(&self) -> bool {
        self.waiting.is_empty()
    }

    pub(super) fn has_ended(&self) -> bool {
        self.is_loaded() && self.heads.is_empty()
    }

    /// Reads on in the waiting sources, until each has a series or has ended.
    pub(super) async fn load(&mut self) -> Result<(), MergeError> {
        let waiting = std::mem::take(&mut self.waiting);
        let sources = self.sources.iter_mut().enumerate().filter(|(at, _)| waiting.contains(at));
        let loads: Vec<_> = sources.map(|(at, source)| Head::read(at, source)).collect();
        let heads: Vec<Option<Head>> = stream::iter(loads).buffer_unordered(CONCURRENT_READS).try_collect().await?;
        self.heads.extend(heads.into_iter().flatten().map(Reverse));
        Ok(())
    }

    /// The lowest series, with the chunks of all sources in their order.
    pub(super) fn next_series(&mut self) -> Option<Series> {
        let mut series = self.pop()?;
        while self.heads.peek().is_some_and(|next| next.0.series.labels == series.labels) {
            series.chunks.extend(self.pop()?.chunks);
        }
        Some(series)
    }

    fn pop(&mut self) -> Option<Series> {
        let Head { series, source } = self.heads.pop()?.0;
        match self.sources[source].loaded_series() {
            Some(series) => self.heads.push(Reverse(Head { series, source })),
            None => self.waiting.push(source),
        }
        Some(match self.aggregated_days.get(&source) {
            Some(days) => Series::of_aggregates(series.labels, series.chunks, days.clone()),
            None => series,
        })
    }
}

impl Head {
    async fn read(at: usize, source: &mut Source) -> Result<Option<Self>, MergeError> {
        match source.read_series().await {
            Ok(series) => Ok(series.map(|series| Self { series, source: at })),
            Err(QueryError::Corrupt(error)) => Err(MergeError::DamagedInput { input: at, error }),
            Err(error) => Err(error.into()),
        }
    }

    fn key(&self) -> (&str, &Labels, usize) {
        (self.series.labels.metric(), &self.series.labels, self.source)
    }
}

impl Ord for Head {
    fn cmp(&self, other: &Self) -> Ordering {
        self.key().cmp(&other.key())
    }
}

impl PartialOrd for Head {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Head {
    fn eq(&self, other: &Self) -> bool {
        self.key() == other.key()
    }
}

impl Eq for Head {}
