//! Describes files that no manifest lists.

use std::collections::BTreeSet;
use std::sync::Arc;

use block::BlockReader;
use bucket::{BlockRanges, Bucket, PageCache};
use cluster_state::PERIOD_DAYS;
use model::{BlockId, METRIC_NAME, TimeRange};
use series::{LabelQuery, QueryError};

use crate::edges::metric_bounds;
use crate::{AggregatedDay, Aggregates, Edges, Run, RunFile};

impl RunFile {
    /// The entry for a file, by its footer.
    ///
    /// # Errors
    /// If the file can't be read, or is damaged.
    pub async fn describe(bucket: &Bucket, key: &str, size_bytes: u64, hash: u128) -> Result<Self, QueryError> {
        let source = BlockRanges::new(bucket.clone(), PageCache::without_metrics(0), key, size_bytes);
        let reader = BlockReader::open(key, Arc::new(source)).await?;
        let first_metric = reader.stripes().next().map(|(metric, _)| metric);
        let first_metric = first_metric.ok_or_else(|| QueryError::Corrupt(format!("{key} has no series")))?;
        let all = LabelQuery {
            matchers: Vec::new().into(),
            range: TimeRange::ALL,
            limit: 0,
            budget: series::Budget::unlimited(),
        };
        let metrics = reader.label_values(METRIC_NAME, all).await?;
        let (first_metric, last_metric) =
            metric_bounds(first_metric, metrics.iter().max().unwrap_or_default()).into_inner();
        Ok(Self {
            key: key.to_owned(),
            range: reader.range(),
            size_bytes,
            hash,
            series_count: reader.series_count(),
            sample_count: reader.sample_count(),
            first_metric,
            last_metric,
            edges: Edges::default(),
        })
    }
}

impl Run {
    /// A run with only this file. Listing it is harmless if other runs, blocks or aggregates have its samples too.
    pub fn of_file(file: RunFile) -> Self {
        // The file does not say whether its samples are from shards.
        Self {
            id: file.id(),
            content: file.hash,
            backfilled: Some(file.range),
            files: vec![Arc::new(file)],
            applied: BTreeSet::new(),
        }
    }
}

impl Aggregates {
    /// Aggregates with these files of one period, which may be the only copy of each of its days.
    pub fn of_files(period: i64, files: Vec<Arc<RunFile>>) -> Self {
        let id = files.iter().map(|file| file.id().0).fold(0, u128::wrapping_add);
        let gone = AggregatedDay { raw_is_gone: true, ..AggregatedDay::default() };
        let days = (period * PERIOD_DAYS..(period + 1) * PERIOD_DAYS).map(|day| (day, gone.clone())).collect();
        Self { id: BlockId(id), files, days, histogram_metrics: BTreeSet::new() }
    }
}
