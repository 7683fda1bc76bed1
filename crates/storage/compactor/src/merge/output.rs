//! Writes a file of a run, uploads it, and compares it with what was merged.

use block::{BlockSummary, BlockWriter, MetricRange, WriteError};
use bucket::{Bucket, PageCache, Scratch, upload_file};
use bytes::Bytes;
use cluster_state::wire::range_to_proto;
use model::{Labels, TimeRange};
use proto::compaction::InputFile;
use runs::{RunFile, RunKeys};
use series::{QueryError, Samples};
use stdx::CpuPool;

use super::TaskError;
use super::digest::Digest;
use super::encode::Encoder;
use super::source::Source;

/// A file is also full when its writer holds this much. That keeps it far below the most timestamp columns that the format allows.
const HELD_BYTES: usize = 64 << 20;

/// A file that is being written.
pub(super) struct Output {
    writer: BlockWriter<Scratch>,
    encoder: Encoder,
    digest: Digest,
    /// The metric names of its first and its last series.
    metrics: Option<(String, String)>,
}

impl Output {
    pub(super) fn new(scratch: Scratch) -> Result<Self, WriteError> {
        Ok(Self {
            writer: BlockWriter::new(scratch)?,
            encoder: Encoder::default(),
            digest: Digest::default(),
            metrics: None,
        })
    }

    /// Adds a series that has samples.
    pub(super) fn add(&mut self, labels: &Labels, samples: &Samples) -> Result<(), TaskError> {
        let (_, last) = self.metrics.get_or_insert_with(|| (labels.metric().to_owned(), String::new()));
        labels.metric().clone_into(last);
        self.digest.add(labels, samples);
        self.encoder.write(&mut self.writer, labels, samples)
    }

    pub(super) fn is_full(&self, file_bytes: u64) -> bool {
        self.writer.written_bytes() >= file_bytes || self.writer.held_bytes() >= HELD_BYTES
    }

    pub(super) fn finish(self) -> Result<Written, TaskError> {
        let (scratch, summary) = self.writer.finish()?;
        let parts = scratch.finish().map_err(WriteError::from)?;
        Ok(Written { parts, summary, digest: self.digest.finish(), metrics: self.metrics.unwrap_or_default() })
    }
}

/// A complete file that is not in the bucket yet.
pub(super) struct Written {
    parts: Vec<Bytes>,
    summary: BlockSummary,
    /// The digest of the samples that were read from the inputs.
    digest: u128,
    metrics: (String, String),
}

impl Written {
    /// Uploads the file, and checks that the bucket has its bytes, and that these decode to the samples of the inputs.
    pub(super) async fn upload(
        self,
        bucket: &Bucket,
        cache: &PageCache,
        cpu: &CpuPool,
        folder: &str,
    ) -> Result<RunFile, TaskError> {
        let Self { parts, summary, digest, metrics } = self;
        let key = RunKeys::file(folder, summary.hash);
        upload_file(bucket, &key, (summary.size_bytes, summary.hash), &parts).await?;
        drop(parts);
        let range = Some(range_to_proto(summary.range));
        let file = InputFile { key: key.clone(), offset_bytes: 0, size_bytes: summary.size_bytes, range };
        if read_digest(Source::new(bucket.clone(), cache.clone(), vec![file], MetricRange::default()), cpu).await?
            != digest
        {
            return Err(TaskError::Differs(key));
        }
        Ok(RunFile::new(key, &summary, metrics))
    }
}

async fn read_digest(mut source: Source, cpu: &CpuPool) -> Result<u128, QueryError> {
    let mut digest = Box::<Digest>::default();
    while let Some(first) = source.read_series().await? {
        let add_stripe = move || {
            let (mut next, mut samples) = (Some(first), Samples::new());
            while let Some(series) = next {
                series.read_stored(TimeRange::ALL, &mut samples)?;
                digest.add(&series.labels, &samples);
                next = source.loaded_series();
            }
            Ok::<_, QueryError>((source, digest))
        };
        (source, digest) = cpu.run(add_stripe).await?;
    }
    Ok(digest.finish())
}
