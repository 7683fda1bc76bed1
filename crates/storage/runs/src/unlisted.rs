//! Makes runs of files that no manifest lists.

use std::collections::BTreeSet;
use std::sync::Arc;

use block::BlockReader;
use bucket::{BlockRanges, Bucket, PageCache};
use model::{METRIC_NAME, TimeRange};
use series::{LabelQuery, QueryError};

use crate::{Run, RunFile};

impl Run {
    /// A run with only this file, described by the file's footer. Listing it is harmless if other runs or blocks have its samples too.
    ///
    /// # Errors
    /// If the file can't be read, or is damaged.
    pub async fn of_file(bucket: &Bucket, key: &str, size_bytes: u64, hash: u128) -> Result<Self, QueryError> {
        let source = BlockRanges::new(bucket.clone(), PageCache::without_metrics(0), key, size_bytes);
        let reader = BlockReader::open(key, Arc::new(source)).await?;
        let first_metric = reader.stripes().next().map(|(metric, _)| metric.to_owned());
        let first_metric = first_metric.ok_or_else(|| QueryError::Corrupt(format!("{key} has no series")))?;
        let all = LabelQuery { matchers: Vec::new().into(), range: TimeRange::ALL, limit: 0, limit_bytes: 0 };
        let metrics = reader.label_values(METRIC_NAME, all).await?;
        let file = RunFile {
            key: key.to_owned(),
            range: reader.range(),
            size_bytes,
            hash,
            series_count: reader.series_count(),
            sample_count: reader.sample_count(),
            first_metric,
            last_metric: metrics.iter().max().unwrap_or_default().to_owned(),
        };
        // The file does not say whether its samples are from shards.
        Ok(Self {
            id: file.id(),
            content: hash,
            backfilled: Some(file.range),
            files: vec![Arc::new(file)],
            applied: BTreeSet::new(),
        })
    }
}
