//! Jobs: what is merged, and how the result changes the catalog.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::ops::Range;
use std::sync::Arc;

use block::{BlockReader, MetricRange};
use bucket::{BlockRanges, Bucket, BucketError, PageCache};
use cluster_state::wire::{WireError, range_to_proto};
use cluster_state::{Block, NO_SHARD, day_of, day_range};
use model::{BlockId, TenantId, TimeRange};
use proto::compaction as wire;
use runs::{AggregatedDay, Aggregates, AggregatesChange, Edit, Filter, Run, RunFile, RunsError};
use series::QueryError;

/// What a job reads.
#[derive(Clone, Debug)]
pub(crate) enum Input {
    Block(BlockId, Arc<Block>),
    Run(Arc<Run>),
    Aggregates(Arc<Aggregates>),
}

impl Input {
    pub(crate) fn id(&self) -> BlockId {
        match self {
            Self::Block(id, _) => *id,
            Self::Run(run) => run.id,
            Self::Aggregates(aggregates) => aggregates.id,
        }
    }

    pub(crate) fn range(&self) -> TimeRange {
        match self {
            Self::Block(_, block) => block.range,
            Self::Run(run) => run.range(),
            Self::Aggregates(aggregates) => aggregates.range().unwrap_or(TimeRange::ALL),
        }
    }

    pub(crate) fn size_bytes(&self) -> u64 {
        match self {
            Self::Block(_, block) => block.size_bytes,
            Self::Run(run) => run.size_bytes(),
            Self::Aggregates(aggregates) => aggregates.size_bytes(),
        }
    }

    fn sample_count(&self) -> u64 {
        match self {
            Self::Block(_, block) => block.sample_count,
            Self::Run(run) => run.sample_count(),
            Self::Aggregates(aggregates) => aggregates.files.iter().map(|file| file.sample_count).sum(),
        }
    }

    /// Its share of [`Run::content`].
    fn content(&self) -> u128 {
        match self {
            Self::Block(_, block) => block.hash,
            Self::Run(run) => run.content,
            Self::Aggregates(_) => 0,
        }
    }

    fn backfilled(&self) -> Option<TimeRange> {
        match self {
            Self::Block(_, block) => (block.shard == NO_SHARD).then_some(block.range),
            Self::Run(run) => run.backfilled,
            Self::Aggregates(_) => None,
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
        let files = match self {
            Self::Block(_, block) => return vec![file(&block.key, block.offset_bytes, block.size_bytes, block.range)],
            Self::Run(run) => &run.files,
            Self::Aggregates(aggregates) => &aggregates.files,
        };
        let files = files.iter().filter(|it| metrics.overlaps(&it.first_metric, &it.last_metric));
        files.map(|it| file(&it.key, 0, it.size_bytes, it.range)).collect()
    }
}

/// Inputs of one tenant, and what becomes of them.
#[derive(Clone, Debug)]
pub(crate) struct Job {
    pub(crate) tenant: TenantId,
    /// Of two samples of a series at the same time, that of the earlier input is used.
    pub(crate) inputs: Vec<Input>,
    /// What the new files leave out.
    pub(crate) filter: Filter,
    pub(crate) kind: Kind,
    pub(crate) origin: Origin,
}

/// What lists the inputs of a job.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Origin {
    Catalog,
    /// A record of removed data. Its undo period may end before the job does.
    Removed,
}

#[derive(Clone, Debug)]
pub(crate) enum Kind {
    /// The inputs become one run for each day in which they have samples.
    Merge,
    /// The input is these files of a run. Its other files stay.
    Rewrite { whole: Arc<Run>, files: Range<usize> },
    /// The inputs become the aggregates of a period.
    Aggregate {
        period: i64,
        former: Option<Arc<Aggregates>>,
        /// The days of the new aggregates.
        days: BTreeMap<i64, AggregatedDay>,
        /// The days whose aggregates are taken from the former ones.
        kept_days: Vec<i64>,
        /// The kept days to which the floats of their runs are added, with their versions.
        late_days: BTreeMap<i64, u128>,
    },
    /// The inputs are all runs of the days that the filter names, and lose their floats, which `former` has. It then has these `days`.
    DropFloats { period: i64, former: Arc<Aggregates>, days: BTreeMap<i64, AggregatedDay> },
}

/// Why the results that workers report for a job can't be committed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ResultsError {
    #[error(transparent)]
    Malformed(#[from] WireError),
    #[error("its inputs have {expected} samples, but {read} were read")]
    Samples { expected: u64, read: u64 },
    #[error("look for a new file in the bucket of the ingesters: {0}")]
    Bucket(#[from] BucketError),
    #[error("{key} has {found} bytes instead of {expected}")]
    Size { key: String, found: u64, expected: u64 },
    #[error("the raw samples stay, because {what}")]
    DamagedAggregates { id: BlockId, what: String },
    #[error(transparent)]
    Runs(#[from] RunsError),
}

impl Job {
    /// Its task for some metrics, without an id, a folder and a file size.
    pub(crate) fn task(&self, metrics: &MetricRange) -> wire::Task {
        wire::Task {
            inputs: self.inputs.iter().map(|input| wire::Input { files: input.files(metrics) }).collect(),
            from_metric: metrics.from.clone(),
            before_metric: metrics.before.clone(),
            filter: Some(self.filter.to_proto()),
            aggregation: match &self.kind {
                Kind::Aggregate { kept_days, .. } => Some(wire::Aggregation { kept_days: kept_days.clone() }),
                _ => None,
            },
            ..wire::Task::default()
        }
    }

    /// The ids of what no other job may change meanwhile.
    pub(crate) fn held_ids(&self) -> impl Iterator<Item = BlockId> {
        let aggregates = if let Kind::DropFloats { former, .. } = &self.kind { Some(former.id) } else { None };
        self.inputs.iter().map(Input::id).chain(aggregates)
    }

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
        let mut ranges = Vec::new();
        let mut from = String::new();
        let mut before_samples = 0;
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
    pub(crate) fn edit(&self, results: Vec<wire::Done>, new_id: impl Fn() -> BlockId) -> Result<Edit, ResultsError> {
        let files = results.iter().flat_map(|done| &done.files).map(|it| RunFile::from_proto(it.clone()).map(Arc::new));
        let mut files = files.collect::<Result<Vec<_>, _>>()?;
        let mut edit = Edit { tenant: self.tenant.clone(), ..Edit::default() };
        if let Kind::Aggregate { period, former, days, late_days, .. } = &self.kind {
            let mut histogram_metrics: BTreeSet<_> = results.into_iter().flat_map(|it| it.histogram_metrics).collect();
            histogram_metrics.extend(former.iter().flat_map(|former| former.histogram_metrics.iter().cloned()));
            let new = Some(Arc::new(Aggregates { id: new_id(), files, days: days.clone(), histogram_metrics }));
            let period = *period;
            let expected = former.clone();
            let dropped_days = BTreeSet::new();
            let aggregates = Some(AggregatesChange { period, expected, new, dropped_days });
            return Ok(Edit { aggregates, compared_days: late_days.clone(), ..edit });
        }
        let read: u64 = results.iter().map(|done| done.input_samples).sum();
        let expected: u64 = self.inputs.iter().map(Input::sample_count).sum();
        if read != expected {
            return Err(ResultsError::Samples { expected, read });
        }
        for input in &self.inputs {
            match input {
                Input::Block(id, _) => edit.merged_blocks.push(*id),
                Input::Run(run) => edit.removed.push(run.clone()),
                Input::Aggregates(_) => {}
            }
        }
        if let Kind::Rewrite { whole, files: replaced } = &self.kind {
            edit.removed = vec![whole.clone()];
            files = [&whole.files[..replaced.start], &files, &whole.files[replaced.end..]].concat();
        }
        if let Kind::DropFloats { period, former, days } = &self.kind {
            let new = Some(Arc::new(Aggregates { id: new_id(), days: days.clone(), ..Aggregates::clone(former) }));
            let dropped_days = self.filter.raw_gone_days.clone();
            edit.aggregates =
                Some(AggregatesChange { period: *period, expected: Some(former.clone()), new, dropped_days });
        }
        let has_dropped = results.iter().any(|done| done.dropped_samples > 0);
        let day = |file: &Arc<RunFile>| day_of(file.range.start());
        files.sort_by_key(day);
        let run = |files: &[Arc<RunFile>]| {
            let id = new_id();
            let times = day_range(day(&files[0]));
            let inputs = self.inputs.iter().filter(|input| input.range().overlaps(times));
            let backfilled = inputs.clone().filter_map(Input::backfilled).map(|range| range.intersection(times));
            let has_floats = inputs.clone().any(|input| !matches!(input, Input::Run(run) if !run.has_floats()));
            let mut run = Run {
                id,
                files: files.to_vec(),
                content: inputs.map(Input::content).fold(if has_dropped { id.0 } else { 0 }, u128::wrapping_add),
                backfilled: backfilled.reduce(TimeRange::union),
                applied: self.filter.of_day(day(&files[0])).ids(),
            };
            if !has_floats {
                run.note_no_floats();
            }
            Arc::new(run)
        };
        Ok(Edit { added: files.chunk_by(|a, b| day(a) == day(b)).map(run).collect(), ..edit })
    }
}

impl fmt::Display for Job {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (&self.kind, self.inputs.first()) {
            (Kind::Merge, Some(Input::Run(_))) => write!(f, "{} runs", self.inputs.len())?,
            (Kind::Merge, _) => write!(f, "{} blocks", self.inputs.len())?,
            (Kind::Rewrite { files, .. }, _) => write!(f, "{} files with deleted or expired samples", files.len())?,
            (Kind::Aggregate { days, .. }, _) => write!(f, "the aggregates of {} days", days.len())?,
            (Kind::DropFloats { .. }, _) => write!(f, "the histograms of {} days", self.filter.raw_gone_days.len())?,
        }
        write!(f, " of tenant {}", self.tenant)?;
        let start_ms = self.inputs.iter().map(|input| input.range().start().as_ms()).min();
        let start = start_ms.and_then(|start_ms| jiff::Timestamp::from_millisecond(start_ms).ok());
        start.map_or(Ok(()), |start| write!(f, " from {start:.0}"))
    }
}
