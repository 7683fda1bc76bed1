//! Writes a file of a run or of aggregates, uploads it, and compares it with what was merged.

use std::ops::RangeInclusive;
use std::sync::Arc;

use block::{BlockSummary, BlockWriter, ChunkRef, WriteError};
use bucket::{Bucket, Scratch, upload_file};
use bytes::Bytes;
use model::{Labels, TimeRange};
use runs::{Edges, EdgesBuilder, RunFile, RunKeys};
use series::{Hour, HourColumn, HourEncoder, QueryError, Samples, Series};
use stdx::CpuPool;

use super::MergeError;
use super::digest::Digest;
use super::encode::Encoder;
use super::source::Source;

/// A file is also full when its writer holds this much memory.
const HELD_BYTES: usize = 64 << 20;

/// A file that is being written. It has either samples or aggregates.
pub(crate) struct Output {
    writer: BlockWriter<Scratch>,
    encoder: Encoder,
    digest: Digest,
    edges: EdgesBuilder,
    /// The period of its aggregates.
    period: Option<TimeRange>,
}

impl Output {
    pub(super) fn new(scratch: Scratch) -> Result<Self, WriteError> {
        let writer = BlockWriter::new(scratch)?;
        Ok(Self {
            writer,
            encoder: Encoder::default(),
            digest: Digest::default(),
            edges: EdgesBuilder::default(),
            period: None,
        })
    }

    /// Adds a series, if it has samples.
    pub(crate) fn add(&mut self, labels: &Labels, samples: &Samples) -> Result<(), MergeError> {
        if samples.is_empty() {
            return Ok(());
        }
        self.edges.add(labels);
        self.digest.add(labels, samples);
        self.encoder.write(&mut self.writer, labels, samples)
    }

    /// Adds a series, if it has aggregates.
    pub(super) fn add_hours(
        &mut self,
        labels: &Labels,
        hours: &[Hour],
        encoder: &mut HourEncoder,
        period: TimeRange,
    ) -> Result<(), WriteError> {
        if hours.is_empty() {
            return Ok(());
        }
        self.edges.add(labels);
        self.digest.add_hours(labels, hours);
        self.period = Some(period);
        let mut chunks = Vec::new();
        for HourColumn { times, bytes } in encoder.encode(hours) {
            chunks.push(ChunkRef { times: self.writer.add_times(times)?, bytes });
        }
        self.writer.add_series(labels, &chunks)
    }

    /// Whether a series with these labels may be added to a file that is full at `file_bytes`.
    pub(super) fn has_room_for(&self, labels: &Labels, file_bytes: u64) -> bool {
        let writer = &self.writer;
        writer.written_bytes() < file_bytes && writer.held_bytes() < HELD_BYTES && writer.has_room_for(labels)
    }

    /// The complete file; `None` if it has no series.
    pub(super) fn finish(self) -> Result<Option<Written>, MergeError> {
        let Some((metrics, edges)) = self.edges.finish() else { return Ok(None) };
        let (scratch, summary) = self.writer.finish()?;
        let parts = scratch.finish().map_err(WriteError::from)?;
        Ok(Some(Written { parts, summary, digest: self.digest.finish(), metrics, edges, period: self.period }))
    }
}

/// A complete file that is not in the bucket yet.
pub(super) struct Written {
    parts: Vec<Bytes>,
    summary: BlockSummary,
    /// The digest of the samples that were read from the inputs.
    digest: u128,
    metrics: RangeInclusive<String>,
    edges: Edges,
    period: Option<TimeRange>,
}

impl Written {
    /// Uploads the file, and checks that the bucket has its bytes, and that these decode to the samples of the inputs.
    pub(super) async fn upload(self, bucket: &Bucket, cpu: &CpuPool, folder: &str) -> Result<RunFile, MergeError> {
        let Self { parts, summary, digest, metrics, edges, period } = self;
        let key = if period.is_some() { RunKeys::aggregates_file } else { RunKeys::file }(folder, summary.hash);
        upload_file(bucket, &key, summary.size_bytes, summary.hash, &parts).await?;
        drop(parts);
        // The timestamps of aggregates are not those of their samples.
        let file = RunFile { range: period.unwrap_or(summary.range), edges, ..RunFile::new(key, &summary, metrics) };
        let source = Source::of_run(bucket.clone(), &[Arc::new(file.clone())]);
        if read_digest(source, period, cpu).await? != digest {
            return Err(MergeError::Differs(file.key));
        }
        Ok(file)
    }
}

async fn read_digest(mut source: Source, period: Option<TimeRange>, cpu: &CpuPool) -> Result<u128, QueryError> {
    let mut digest = Box::<Digest>::default();
    while let Some(first) = source.read_series().await? {
        let add_stripe = move || {
            let mut next = Some(first);
            let mut samples = Samples::new();
            let mut hours = Vec::new();
            while let Some(series) = next {
                if let Some(period) = period {
                    let series = Series::of_aggregates(series.labels, series.chunks, Arc::new([period]));
                    series.read_hours(period, &mut hours, &mut samples)?;
                    digest.add_hours(&series.labels, &hours);
                } else {
                    series.read_stored(TimeRange::ALL, &mut samples)?;
                    digest.add(&series.labels, &samples);
                }
                next = source.loaded_series();
            }
            Ok::<_, QueryError>((source, digest))
        };
        (source, digest) = cpu.run(add_stripe).await?;
    }
    Ok(digest.finish())
}
