//! Reads the series of an input.

use std::sync::Arc;

use block::{BlockReader, ByteRanges, Cursor, MetricRange};
use bucket::{BlockRanges, Bucket, ErrorKind, PageCache};
use proto::compaction::InputFile;
use series::{QueryError, Series};

/// Files up to this size are read in one request.
const WHOLE_BYTES: u64 = 1 << 20;

/// The series of a block, or of the files of a run, in their stored order.
pub(super) struct Source {
    bucket: Bucket,
    cache: PageCache,
    files: std::vec::IntoIter<InputFile>,
    metrics: MetricRange,
    open: Option<(InputFile, Cursor)>,
}

impl Source {
    pub(super) fn new(bucket: Bucket, cache: PageCache, files: Vec<InputFile>, metrics: MetricRange) -> Self {
        Self { bucket, cache, files: files.into_iter(), metrics, open: None }
    }

    /// The next series, if it is in memory.
    pub(super) fn loaded_series(&mut self) -> Option<Series> {
        self.open.as_mut()?.1.next_series()
    }

    /// The next series; `None` at the end. A file that is missing or too short counts as [`QueryError::Corrupt`].
    pub(super) async fn read_series(&mut self) -> Result<Option<Series>, QueryError> {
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
