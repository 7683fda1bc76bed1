//! Runs a task: merges its inputs into files, uploads these, and reads them back.

mod aggregate;
mod combine;
mod day;
mod digest;
mod encode;
mod inputs;
mod output;
mod pass;
mod source;

use std::path::PathBuf;
use std::sync::Arc;

use block::{MetricRange, WriteError};
use bucket::{Bucket, BucketError};
use cluster_state::wire::{WireError, range_from_proto};
use cluster_state::{day_of, day_range, period_of};
use futures::future::BoxFuture;
use model::{Labels, TimeRange, Timestamp};
use proto::compaction as wire;
use runs::{Filter, RunFile};
use series::QueryError;
use stdx::{Classified, CpuPool, Disk, ErrorClass};
use telemetry::Registry;

use self::aggregate::Aggregate;
pub(crate) use self::aggregate::HourWriter;
pub(crate) use self::combine::Combine;
use self::day::MergeDay;
pub(crate) use self::inputs::Inputs;
pub(crate) use self::output::Output;
pub use self::pass::Workspace;
pub(crate) use self::pass::{Convert, Target};
pub(crate) use self::source::Source;
use crate::metrics::WorkerMetrics;

/// Why files could not be merged.
#[derive(Debug, thiserror::Error)]
pub enum MergeError {
    /// An input is missing or damaged.
    #[error("{error}")]
    DamagedInput {
        /// Its place among the inputs.
        input: usize,
        /// What is wrong with it.
        error: String,
    },
    /// An input or a new file can't be read.
    #[error(transparent)]
    Read(#[from] QueryError),
    /// A request to the bucket failed.
    #[error(transparent)]
    Bucket(#[from] BucketError),
    /// A file can't be written.
    #[error(transparent)]
    Write(#[from] WriteError),
    /// A histogram does not fit into a chunk.
    #[error("encode the histograms of {labels}: {source}")]
    Encode {
        /// Its series.
        labels: Labels,
        /// Why.
        source: chunk::EncodeError,
    },
    /// The file or the folder with this key does not have what was written.
    #[error("{0} has other samples than its inputs")]
    Differs(String),
    /// The task is invalid.
    #[error(transparent)]
    Malformed(#[from] WireError),
}

impl Classified for MergeError {
    fn class(&self) -> ErrorClass {
        match self {
            Self::Read(error) => error.class(),
            Self::Bucket(error) => error.class(),
            Self::DamagedInput { .. } | Self::Differs(_) => ErrorClass::Corrupt,
            Self::Write(WriteError::Write(_)) => ErrorClass::Setup,
            Self::Write(_) | Self::Encode { .. } => ErrorClass::Bug,
            Self::Malformed(_) => ErrorClass::Protocol,
        }
    }
}

/// Runs tasks, one at a time.
pub struct Merger {
    bucket: Bucket,
    workspace: Workspace,
    pub(crate) metrics: WorkerMetrics,
}

impl Merger {
    /// Files that are too large for memory are written to `scratch_file` first. Its folder must exist.
    pub fn new(bucket: Bucket, cpu: CpuPool, disk: Arc<dyn Disk>, scratch_file: PathBuf, registry: &Registry) -> Self {
        Self { bucket, workspace: Workspace { cpu, disk, scratch_file }, metrics: WorkerMetrics::register(registry) }
    }

    /// Writes the files of a task: aggregates in one pass over the inputs, and runs in one for each day in which these have samples.
    pub(crate) fn run<'a>(&'a self, task: &'a wire::Task) -> BoxFuture<'a, Result<wire::Done, MergeError>> {
        Box::pin(async move {
            let filter = task.filter.as_ref().map(Filter::from_proto).transpose()?.unwrap_or_default();
            let files = task.inputs.iter().flat_map(|input| &input.files);
            // The block of a cut whose rows have no samples has an empty range.
            let files = files.filter(|file| file.range.is_none_or(|range| range.start_ms != range.end_ms));
            let ranges = files.map(|file| range_from_proto(file.range)).collect::<Result<Vec<_>, _>>()?;
            let first_from =
                |time: Timestamp| ranges.iter().map(|range| range.start()).filter(|start| *start >= time).min();
            let mut done = wire::Done::default();
            let mut next = first_from(Timestamp::MIN);
            if let (Some(aggregation), Some(time)) = (&task.aggregation, next) {
                let mut inputs = self.inputs(task, TimeRange::ALL);
                if !aggregation.kept_days.is_empty() {
                    let days = aggregation.kept_days.iter().copied().map(day_range).collect();
                    inputs.read_as_aggregates(task.inputs.len() - 1, days);
                }
                let aggregate = self.write(task, inputs, Aggregate::new(period_of(time), &filter), &mut done).await?;
                done.histogram_metrics = aggregate.histogram_metrics.into_iter().collect();
                return Ok(done);
            }
            while let Some(time) = next {
                let day = day_range(day_of(time));
                let merge = MergeDay::new(day, filter.of_day(day_of(time)));
                let merged = self.write(task, self.inputs(task, day), merge, &mut done).await?;
                done.input_samples += merged.input_samples;
                done.dropped_samples += merged.dropped_samples;
                // The last day that a timestamp can have ends with it.
                next = merged.later.into_iter().chain(first_from(day.end())).min().filter(|next| *next > time);
            }
            Ok(done)
        })
    }

    /// The files of a task that have samples in a range.
    fn inputs(&self, task: &wire::Task, range: TimeRange) -> Inputs {
        let metrics = MetricRange { from: task.from_metric.clone(), before: task.before_metric.clone() };
        let source = |input: &wire::Input| {
            let overlaps = |file: &&wire::InputFile| range_from_proto(file.range).is_ok_and(|it| it.overlaps(range));
            Source::new(self.bucket.clone(), input.files.iter().filter(overlaps).cloned().collect(), metrics.clone())
        };
        Inputs::new(task.inputs.iter().map(source).collect())
    }

    async fn write<C: Convert>(
        &self,
        task: &wire::Task,
        inputs: Inputs,
        convert: C,
        done: &mut wire::Done,
    ) -> Result<C, MergeError> {
        let target = Target { file_bytes: task.file_bytes, ..self.workspace.target(&self.bucket, &task.folder) };
        let note = |file: RunFile| {
            self.metrics.samples.inc_by(file.sample_count);
            self.metrics.written_bytes.inc_by(file.size_bytes);
            done.files.push(file.to_proto());
        };
        target.write(inputs, convert, note).await
    }
}
