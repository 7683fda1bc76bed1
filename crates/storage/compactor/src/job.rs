//! Jobs: what is merged, and how the result changes the catalog.

use std::fmt;
use std::sync::Arc;

use block::{BlockReader, MetricRange};
use bucket::{BlockRanges, Bucket, PageCache};
use cluster_state::wire::range_to_proto;
use cluster_state::{Block, NO_SHARD, day_of, day_range};
use model::{BlockId, TenantId, TimeRange};
use proto::compaction as wire;
use runs::{Edit, Run, RunFile};
use series::QueryError;

/// A block or a run that is merged.
#[derive(Clone, Debug)]
pub(crate) enum Input {
    Block(BlockId, Arc<Block>),
    Run(Arc<Run>),
}

impl Input {
    pub(crate) fn id(&self) -> BlockId {
        match self {
            Self::Block(id, _) => *id,
            Self::Run(run) => run.id,
        }
    }

    pub(crate) fn range(&self) -> TimeRange {
        match self {
            Self::Block(_, block) => block.range,
            Self::Run(run) => run.range(),
        }
    }

    pub(crate) fn size_bytes(&self) -> u64 {
        match self {
            Self::Block(_, block) => block.size_bytes,
            Self::Run(run) => run.size_bytes(),
        }
    }

    fn sample_count(&self) -> u64 {
        match self {
            Self::Block(_, block) => block.sample_count,
            Self::Run(run) => run.sample_count(),
        }
    }

    /// Its share of [`Run::content`].
    fn content(&self) -> u128 {
        match self {
            Self::Block(_, block) => block.hash,
            Self::Run(run) => run.content,
        }
    }

    fn backfilled(&self) -> Option<TimeRange> {
        match self {
            Self::Block(_, block) => (block.shard == NO_SHARD).then_some(block.range),
            Self::Run(run) => run.backfilled,
        }
    }

    /// Its files that may have some of the metrics.
    pub(crate) fn files(&self, metrics: &MetricRange) -> Vec<wire::InputFile> {
        let file = |key: &str, offset_bytes, size_bytes, range| wire::InputFile {
            key: key.to_owned(),
            offset_bytes,
            size_bytes,
            range: Some(range_to_proto(range)),
        };
        match self {
            Self::Block(_, block) => vec![file(&block.key, block.offset_bytes, block.size_bytes, block.range)],
            Self::Run(run) => {
                let files = run.files.iter().filter(|it| metrics.overlaps(&it.first_metric, &it.last_metric));
                files.map(|it| file(&it.key, 0, it.size_bytes, it.range)).collect()
            }
        }
    }
}

/// Inputs of one tenant that become one run for each day in which they have samples.
#[derive(Clone, Debug)]
pub(crate) struct Job {
    pub(crate) tenant: TenantId,
    /// Of two samples of a series at the same time, that of the earlier input is used.
    pub(crate) inputs: Vec<Input>,
}

impl Job {
    /// The times of its samples.
    pub(crate) fn range(&self) -> TimeRange {
        self.inputs.iter().map(Input::range).reduce(TimeRange::union).unwrap_or(TimeRange::ALL)
    }

    /// Divides the metrics into ranges with about `task_bytes` of input each, judging by the footers of the largest input.
    pub(crate) async fn split(&self, bucket: &Bucket, task_bytes: u64) -> Result<Vec<MetricRange>, QueryError> {
        let count = self.inputs.iter().map(Input::size_bytes).sum::<u64>().div_ceil(task_bytes.max(1));
        let Some(largest) = self.inputs.iter().max_by_key(|input| input.size_bytes()).filter(|_| count > 1) else {
            return Ok(vec![MetricRange::default()]);
        };
        let (mut ranges, mut from, mut before_samples) = (Vec::new(), String::new(), 0);
        let share = largest.sample_count().div_ceil(count);
        let uncached = PageCache::without_metrics(0);
        for file in largest.files(&MetricRange::default()) {
            let source = BlockRanges::new(bucket.clone(), uncached.clone(), &file.key, file.size_bytes);
            let reader = BlockReader::open(&file.key, Arc::new(source.at(file.offset_bytes))).await?;
            for (metric, samples) in reader.stripes() {
                if before_samples >= share && *metric > *from {
                    let from = std::mem::replace(&mut from, metric.to_owned());
                    ranges.push(MetricRange { from, before: Some(metric.to_owned()) });
                    before_samples = 0;
                }
                before_samples += samples;
            }
        }
        ranges.push(MetricRange { from, before: None });
        Ok(ranges)
    }

    /// The change of the catalog, given the results of all tasks in the order of their metrics. The error is for a person.
    pub(crate) fn edit(&self, results: Vec<wire::Done>, new_id: impl Fn() -> BlockId) -> Result<Edit, String> {
        let read: u64 = results.iter().map(|done| done.input_samples).sum();
        let expected: u64 = self.inputs.iter().map(Input::sample_count).sum();
        if read != expected {
            return Err(format!("its inputs have {expected} samples, but {read} were read"));
        }
        let files = results.into_iter().flat_map(|done| done.files).map(|file| RunFile::from_proto(file).map(Arc::new));
        let mut files = files.collect::<Result<Vec<_>, _>>().map_err(|error| error.to_string())?;
        let day = |file: &Arc<RunFile>| day_of(file.range.start());
        files.sort_by_key(day);
        let run = |files: &[Arc<RunFile>]| {
            let times = day_range(day(&files[0]));
            let inputs = self.inputs.iter().filter(|input| input.range().overlaps(times));
            let backfilled = inputs.clone().filter_map(Input::backfilled).map(|range| range.intersection(times));
            Arc::new(Run {
                id: new_id(),
                files: files.to_vec(),
                content: inputs.map(Input::content).fold(0, u128::wrapping_add),
                backfilled: backfilled.reduce(TimeRange::union),
            })
        };
        let added = files.chunk_by(|a, b| day(a) == day(b)).map(run).collect();
        let mut edit = Edit { tenant: self.tenant.clone(), added, ..Edit::default() };
        for input in &self.inputs {
            match input {
                Input::Block(id, _) => edit.merged_blocks.push(*id),
                Input::Run(run) => edit.removed.push(run.clone()),
            }
        }
        Ok(edit)
    }
}

impl fmt::Display for Job {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let kind = if matches!(self.inputs.first(), Some(Input::Run(_))) { "runs" } else { "blocks" };
        write!(f, "{} {kind} of tenant {}", self.inputs.len(), self.tenant)?;
        let start_ms = self.inputs.iter().map(|input| input.range().start().as_ms()).min();
        let start = start_ms.and_then(|start_ms| jiff::Timestamp::from_millisecond(start_ms).ok());
        start.map_or(Ok(()), |start| write!(f, " from {start:.0}"))
    }
}
