//! The files whose samples a query should return.

use std::collections::BTreeSet;
use std::sync::Arc;

use block::BlockReader;
use bucket::{BlockRanges, Bucket, PageCache};
use futures::{StreamExt, TryStreamExt};
use model::{Labels, METRIC_NAME, MatchOp, Matcher, TimeRange};
use runs::RunFile;
use series::{Budget, Hints, QueryError, Select, Series, SeriesStream, merge};

/// Up to so many metrics are selected by their names. With more, all series are read.
const NAMED_METRICS: usize = 1000;

/// Files in any bucket: of the runs of one day, or of the aggregates of one period.
#[derive(Clone)]
pub struct Expected<'a> {
    /// The bucket.
    pub bucket: &'a Bucket,
    /// Of two samples of a series at the same time, that of the earlier file is used.
    pub files: &'a [Arc<RunFile>],
    /// What they have.
    pub content: Content,
}

/// What some files have.
#[derive(Clone, Debug)]
pub enum Content {
    /// Raw samples.
    Samples,
    /// Hourly aggregates, of which these days are read.
    Aggregates(Arc<[TimeRange]>),
}

/// Series in the order of their labels, one at a time.
pub struct SortedSeries {
    /// `None` at the end.
    batches: Option<SeriesStream>,
    batch: std::vec::IntoIter<Series>,
}

/// Files that are being read.
pub(crate) struct Opened {
    pub(crate) series: SortedSeries,
    /// Selects at least these series.
    pub(crate) matcher: Matcher,
}

impl Expected<'_> {
    /// The series of the files.
    ///
    /// # Errors
    /// If a file can't be read.
    pub async fn series(&self) -> Result<SortedSeries, QueryError> {
        Ok(self.open().await?.series)
    }

    /// The times of the samples; `None` if there are none.
    pub(crate) fn range(&self) -> Option<TimeRange> {
        let of_files = self.files.iter().map(|file| file.range).reduce(TimeRange::union)?;
        match &self.content {
            Content::Samples => Some(of_files),
            Content::Aggregates(days) => days.iter().copied().reduce(TimeRange::union),
        }
    }

    pub(crate) async fn open(&self) -> Result<Opened, QueryError> {
        let mut metrics = BTreeSet::new();
        let mut streams = Vec::new();
        for file in self.files {
            let ranges =
                BlockRanges::new(self.bucket.clone(), PageCache::without_metrics(0), &file.key, file.size_bytes);
            let reader = BlockReader::open(&file.key, Arc::new(ranges)).await?.beside(self.files.len());
            let select = Select { matchers: [any_metric()].into(), range: TimeRange::ALL, hints: Hints::default() };
            let query = series::LabelQuery {
                matchers: [].into(),
                range: TimeRange::ALL,
                limit: 0,
                budget: Budget::unlimited(),
            };
            metrics.extend(reader.label_values(METRIC_NAME, query).await?.iter().map(regex_syntax::escape));
            streams.push(reader.select(select, &Budget::unlimited()).await?);
        }
        let series = match self.content.clone() {
            Content::Samples => merge(streams),
            Content::Aggregates(days) => {
                let of_days = move |series: Series| Series::of_aggregates(series.labels, series.chunks, days.clone());
                merge(streams).map_ok(move |batch| batch.into_iter().map(&of_days).collect()).boxed()
            }
        };
        let names = Some(metrics).filter(|metrics| metrics.len() <= NAMED_METRICS).map(Vec::from_iter);
        // An expression that is too large to compile selects nothing that `any_metric` does not.
        let named = names.and_then(|names| Matcher::new(MatchOp::Regex, METRIC_NAME, &names.join("|")).ok());
        Ok(Opened { series: SortedSeries::new(series), matcher: named.unwrap_or_else(any_metric) })
    }
}

impl SortedSeries {
    pub(crate) fn new(batches: SeriesStream) -> Self {
        Self { batches: Some(batches), batch: Vec::new().into_iter() }
    }

    /// The labels of the next series; `None` at the end.
    ///
    /// # Errors
    /// If it can't be read.
    pub async fn peek(&mut self) -> Result<Option<&Labels>, QueryError> {
        while self.batch.as_slice().is_empty()
            && let Some(batches) = &mut self.batches
        {
            match batches.try_next().await? {
                Some(batch) => self.batch = batch.into_iter(),
                None => self.batches = None,
            }
        }
        Ok(self.batch.as_slice().first().map(|series| &series.labels))
    }

    /// The next series; `None` at the end.
    ///
    /// # Errors
    /// If it can't be read.
    pub async fn next_series(&mut self) -> Result<Option<Series>, QueryError> {
        self.peek().await?;
        Ok(self.batch.next())
    }

    /// Skips the series before one with these labels, and returns that one if it exists.
    ///
    /// # Errors
    /// If a series can't be read.
    pub async fn seek(&mut self, labels: &Labels) -> Result<Option<Series>, QueryError> {
        while self.peek().await?.is_some_and(|next| next <= labels) {
            if let Some(series) = self.batch.next().filter(|series| series.labels == *labels) {
                return Ok(Some(series));
            }
        }
        Ok(None)
    }
}

/// Selects all series.
pub(crate) fn any_metric() -> Matcher {
    Matcher::new(MatchOp::NotEqual, METRIC_NAME, "").expect("an inequality always compiles")
}
