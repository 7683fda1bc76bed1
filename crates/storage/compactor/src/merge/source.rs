//! Reads the series of an input.

use std::sync::Arc;

use block::{BlockReader, ByteRanges, Cursor, MetricRange};
use bucket::{BlockRanges, Bucket, ErrorKind, PageCache};
use cluster_state::wire::range_to_proto;
use proto::compaction::InputFile;
use runs::RunFile;
use series::{QueryError, Series};

/// Files up to this size are read in one request.
const WHOLE_BYTES: u64 = 1 << 20;

/// Series in their stored order: by metric name, then by labels.
pub(crate) enum Source {
    /// Those of a block, or of the files of a run.
    Files(Box<Files>),
    /// Decoded ones. A series may come several times in a row.
    Memory(std::vec::IntoIter<Series>),
}

pub(crate) struct Files {
    bucket: Bucket,
    cache: PageCache,
    files: std::vec::IntoIter<InputFile>,
    metrics: MetricRange,
    open: Option<(InputFile, Cursor)>,
}

impl Source {
    pub(crate) fn new(bucket: Bucket, files: Vec<InputFile>, metrics: MetricRange) -> Self {
        let cache = PageCache::without_metrics(0);
        Self::Files(Box::new(Files { bucket, cache, files: files.into_iter(), metrics, open: None }))
    }

    pub(crate) fn of_run(bucket: Bucket, files: &[Arc<RunFile>]) -> Self {
        let input = |file: &Arc<RunFile>| {
            let range = Some(range_to_proto(file.range));
            InputFile { key: file.key.clone(), offset_bytes: 0, size_bytes: file.size_bytes, range }
        };
        Self::new(bucket, files.iter().map(input).collect(), MetricRange::default())
    }

    /// The next series, if it is in memory.
    pub(super) fn loaded_series(&mut self) -> Option<Series> {
        match self {
            Self::Files(files) => files.loaded_series(),
            Self::Memory(series) => series.next(),
        }
    }

    /// The next series; `None` at the end. A file that is missing or too short counts as [`QueryError::Corrupt`].
    pub(super) async fn read_series(&mut self) -> Result<Option<Series>, QueryError> {
        match self {
            Self::Files(files) => files.read_series().await,
            Self::Memory(series) => Ok(series.next()),
        }
    }
}

impl Files {
    fn loaded_series(&mut self) -> Option<Series> {
        self.open.as_mut()?.1.next_series()
    }

    async fn read_series(&mut self) -> Result<Option<Series>, QueryError> {
        loop {
            if let Some(series) = self.loaded_series() {
                return Ok(Some(series));
            }
            if let Some((file, mut cursor)) = self.open.take() {
                match cursor.load().await {
                    Ok(has_more) => self.open = has_more.then_some((file, cursor)),
                    Err(error) => return Err(self.explain(&file, error).await),
                }
                continue;
            }
            let Some(file) = self.files.next() else { return Ok(None) };
            match self.open_file(&file).await {
                Ok(reader) => self.open = Some((file, Cursor::new(&reader, self.metrics.clone()))),
                Err(error) => return Err(self.explain(&file, error).await),
            }
        }
    }

    async fn open_file(&self, file: &InputFile) -> Result<BlockReader, QueryError> {
        let InputFile { key, offset_bytes, size_bytes, .. } = file;
        let source: Arc<dyn ByteRanges> = if *size_bytes <= WHOLE_BYTES {
            Arc::new(self.bucket.read_range(key, *offset_bytes..offset_bytes.saturating_add(*size_bytes)).await?)
        } else {
            Arc::new(BlockRanges::new(self.bucket.clone(), self.cache.clone(), key, *size_bytes).at(*offset_bytes))
        };
        BlockReader::open(key, source).await
    }

    /// Tells a lost file from a bucket that does not answer.
    async fn explain(&self, file: &InputFile, error: QueryError) -> QueryError {
        let end = file.offset_bytes.saturating_add(file.size_bytes);
        match self.bucket.size(&file.key).await {
            Err(lost) if lost.kind() == ErrorKind::NotFound => QueryError::Corrupt(format!("{} is missing", file.key)),
            Ok(size) if size < end => QueryError::Corrupt(format!("{} has {size} bytes instead of {end}", file.key)),
            _ => error,
        }
    }
}
