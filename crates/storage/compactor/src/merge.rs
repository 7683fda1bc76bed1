//! Runs a task: merges its inputs into files, uploads these, and reads them back.

mod digest;
mod encode;
mod output;
mod source;

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::path::PathBuf;
use std::sync::Arc;

use block::{MetricRange, WriteError};
use bucket::{Bucket, BucketError, PageCache, Scratch};
use cluster_state::wire::{WireError, range_from_proto};
use cluster_state::{day_of, day_range};
use futures::{StreamExt, TryStreamExt, stream};
use model::{Labels, TimeRange, Timestamp};
use proto::compaction as wire;
use series::{Chunk, QueryError, Samples, Series};
use stdx::{CpuPool, Disk};
use telemetry::Registry;

use self::output::{Output, Written};
use self::source::Source;
use crate::metrics::WorkerMetrics;

/// How many inputs are read at once. This leaves most requests to the bucket to other work of the process.
const CONCURRENT_READS: usize = 32;
/// How many samples are merged in one piece of work of the pool, which can't be canceled.
const STEP_SAMPLES: u64 = 4 << 20;

/// Why a task failed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum TaskError {
    #[error("{error}")]
    DamagedInput { input: usize, error: String },
    #[error(transparent)]
    Read(#[from] QueryError),
    #[error(transparent)]
    Bucket(#[from] BucketError),
    #[error(transparent)]
    Write(#[from] WriteError),
    #[error("encode the histograms of {labels}")]
    Encode { labels: Labels, source: chunk::EncodeError },
    #[error("{0} has other samples than its inputs")]
    Differs(String),
    #[error(transparent)]
    Malformed(#[from] WireError),
}

/// Runs tasks, one at a time.
pub struct Merger {
    bucket: Bucket,
    uncached: PageCache,
    cpu: CpuPool,
    disk: Arc<dyn Disk>,
    scratch_file: PathBuf,
    pub(crate) metrics: WorkerMetrics,
}

impl Merger {
    /// Files that are too large for memory are written to `scratch_file` first. Its folder must exist.
    pub fn new(bucket: Bucket, cpu: CpuPool, disk: Arc<dyn Disk>, scratch_file: PathBuf, registry: &Registry) -> Self {
        let (uncached, metrics) = (PageCache::without_metrics(0), WorkerMetrics::register(registry));
        Self { bucket, uncached, cpu, disk, scratch_file, metrics }
    }

    /// Writes the files of a task, in one pass over the inputs for each day in which they have samples.
    pub(crate) async fn run(&self, task: &wire::Task) -> Result<wire::Done, TaskError> {
        let files = task.inputs.iter().flat_map(|input| &input.files);
        let ranges = files.map(|file| range_from_proto(file.range)).collect::<Result<Vec<_>, _>>()?;
        let first_from =
            |time: Timestamp| ranges.iter().map(|range| range.start()).filter(|start| *start >= time).min();
        let (mut done, mut next) = (wire::Done::default(), first_from(Timestamp::MIN));
        while let Some(time) = next {
            let day = day_range(day_of(time));
            let later = self.merge_day(task, day, &mut done).await?;
            // The last day that a timestamp can have ends with it.
            next = later.into_iter().chain(first_from(day.end())).min().filter(|next| *next > time);
        }
        Ok(done)
    }

    /// Writes the files of one day. Returns the first later time at which the inputs of that day may have a sample.
    async fn merge_day(
        &self,
        task: &wire::Task,
        day: TimeRange,
        done: &mut wire::Done,
    ) -> Result<Option<Timestamp>, TaskError> {
        let metrics = MetricRange { from: task.from_metric.clone(), before: task.before_metric.clone() };
        let source = |input: &wire::Input| {
            let is_of_day = |file: &&wire::InputFile| range_from_proto(file.range).is_ok_and(|it| it.overlaps(day));
            let files = input.files.iter().filter(is_of_day).cloned().collect();
            Source::new(self.bucket.clone(), self.uncached.clone(), files, metrics.clone())
        };
        let scratch = (self.disk.clone(), self.scratch_file.clone());
        let mut pass = Box::new(Pass::new(task.inputs.iter().map(source).collect(), day, task.file_bytes, scratch));
        loop {
            pass.load().await?;
            let written;
            (pass, written) = self.cpu.run(move || pass.advance().map(|written| (pass, written))).await?;
            if let Some(written) = written {
                let file = written.upload(&self.bucket, &self.uncached, &self.cpu, &task.folder).await?;
                self.metrics.samples.inc_by(file.sample_count);
                self.metrics.written_bytes.inc_by(file.size_bytes);
                done.files.push(file.to_proto());
            }
            if pass.has_ended() {
                done.input_samples += pass.input_samples;
                return Ok(pass.later);
            }
        }
    }
}

/// The merge of one day.
struct Pass {
    sources: Vec<Source>,
    /// The next series of each source that has one in memory.
    heads: BinaryHeap<Reverse<Head>>,
    /// The sources whose next series is not in `heads` yet.
    waiting: Vec<usize>,
    day: TimeRange,
    output: Option<Output>,
    file_bytes: u64,
    scratch: (Arc<dyn Disk>, PathBuf),
    samples: Samples,
    input_samples: u64,
    /// The first timestamp after the day that was seen.
    later: Option<Timestamp>,
}

/// The next series of a source. The order is that of blocks, and then that of the sources.
struct Head {
    series: Series,
    source: usize,
}

impl Head {
    fn key(&self) -> (&str, &Labels, usize) {
        (self.series.labels.metric(), &self.series.labels, self.source)
    }
}

impl Ord for Head {
    fn cmp(&self, other: &Self) -> std::cmp::Ordering {
        self.key().cmp(&other.key())
    }
}

impl PartialOrd for Head {
    fn partial_cmp(&self, other: &Self) -> Option<std::cmp::Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Head {
    fn eq(&self, other: &Self) -> bool {
        self.key() == other.key()
    }
}

impl Eq for Head {}

impl Pass {
    fn new(sources: Vec<Source>, day: TimeRange, file_bytes: u64, scratch: (Arc<dyn Disk>, PathBuf)) -> Self {
        let (waiting, heads, samples) = ((0..sources.len()).collect(), BinaryHeap::new(), Samples::new());
        Self { sources, heads, waiting, day, output: None, file_bytes, scratch, samples, input_samples: 0, later: None }
    }

    fn has_ended(&self) -> bool {
        self.heads.is_empty() && self.waiting.is_empty() && self.output.is_none()
    }

    /// Reads on in the waiting sources, until each has a series or has ended.
    async fn load(&mut self) -> Result<(), TaskError> {
        let waiting = std::mem::take(&mut self.waiting);
        let sources = self.sources.iter_mut().enumerate().filter(|(at, _)| waiting.contains(at));
        let loads: Vec<_> = sources.map(|(at, source)| Self::head(at, source)).collect();
        let heads: Vec<Option<Head>> = stream::iter(loads).buffer_unordered(CONCURRENT_READS).try_collect().await?;
        self.heads.extend(heads.into_iter().flatten().map(Reverse));
        Ok(())
    }

    async fn head(at: usize, source: &mut Source) -> Result<Option<Head>, TaskError> {
        match source.read_series().await {
            Ok(series) => Ok(series.map(|series| Head { series, source: at })),
            Err(QueryError::Corrupt(error)) => Err(TaskError::DamagedInput { input: at, error }),
            Err(error) => Err(error.into()),
        }
    }

    /// Merges series until a source has to read on, a file is complete, or enough work is done.
    fn advance(&mut self) -> Result<Option<Written>, TaskError> {
        let limit = self.input_samples + STEP_SAMPLES;
        while self.waiting.is_empty() && self.input_samples < limit {
            let Some(series) = self.next_series() else { return self.output.take().map(Output::finish).transpose() };
            self.note_later(&series)?;
            self.input_samples += series.read_stored(self.day, &mut self.samples)? as u64;
            if self.samples.is_empty() {
                continue;
            }
            let output = match &mut self.output {
                Some(output) => output,
                None => self.output.insert(Output::new(Scratch::new(self.scratch.0.clone(), self.scratch.1.clone()))?),
            };
            output.add(&series.labels, &self.samples)?;
            if output.is_full(self.file_bytes) {
                return self.output.take().map(Output::finish).transpose();
            }
        }
        Ok(None)
    }

    /// The lowest series, with the chunks of all sources in their order.
    fn next_series(&mut self) -> Option<Series> {
        let Head { mut series, source } = self.heads.pop()?.0;
        self.refill(source);
        while self.heads.peek().is_some_and(|next| next.0.series.labels == series.labels) {
            let same = self.heads.pop()?.0;
            series.chunks.extend(same.series.chunks);
            self.refill(same.source);
        }
        Some(series)
    }

    fn refill(&mut self, source: usize) {
        match self.sources[source].loaded_series() {
            Some(series) => self.heads.push(Reverse(Head { series, source })),
            None => self.waiting.push(source),
        }
    }

    /// Days are taken from samples, because one late sample can stretch a block over many days without any.
    fn note_later(&mut self, series: &Series) -> Result<(), QueryError> {
        for chunk in &series.chunks {
            if let Chunk::Encoded { times, .. } = chunk {
                let times = times.get()?;
                let later = times.get(times.partition_point(|time| *time < self.day.end().as_ms()));
                self.later = self.later.into_iter().chain(later.copied().map(Timestamp)).min();
            }
        }
        Ok(())
    }
}
