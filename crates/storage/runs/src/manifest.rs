//! Runs, their files, and the list of them.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::sync::Arc;

use block::{BlockSummary, metrics_may_match};
use bytes::Bytes;
use cluster_state::wire::{WireError, id_from_proto, id_to_proto, range_from_proto, range_to_proto};
use cluster_state::{ManifestRef, day_of, day_range};
use model::{BlockId, Matcher, TenantId, TimeRange, Timestamp};
use proto::runs as wire;
use simd::xxhash::xxh3_128;

use crate::filter::FLOATS_ID;
use crate::{Aggregates, DocumentError, Edges, document};

/// A file of a run, in the format of a block.
#[derive(Clone, Debug)]
pub struct RunFile {
    /// Its key in the bucket.
    pub key: String,
    /// From its first sample to just after its last one.
    pub range: TimeRange,
    /// Its size.
    pub size_bytes: u64,
    /// xxh3 of its bytes.
    pub hash: u128,
    /// The number of series.
    pub series_count: u64,
    /// The number of samples.
    pub sample_count: u64,
    /// The metric name of its first series, or a prefix of a very long one.
    pub first_metric: String,
    /// The metric name of its last series, or a short text that is greater than a very long one.
    pub last_metric: String,
    /// Hints about its series of these two metrics.
    pub edges: Edges,
}

/// Edges do not count: an earlier release drops them when it rewrites a manifest, and the file stays the same.
impl PartialEq for RunFile {
    fn eq(&self, other: &Self) -> bool {
        let Self { key, range, size_bytes, hash, series_count, sample_count, first_metric, last_metric, edges: _ } =
            self;
        (key, range, size_bytes, hash) == (&other.key, &other.range, &other.size_bytes, &other.hash)
            && (series_count, sample_count) == (&other.series_count, &other.sample_count)
            && (first_metric, last_metric) == (&other.first_metric, &other.last_metric)
    }
}

impl Eq for RunFile {}

impl RunFile {
    /// The entry for a file that was just written, without edges.
    pub fn new(key: String, summary: &BlockSummary, metrics: RangeInclusive<String>) -> Self {
        let (first_metric, last_metric) = metrics.into_inner();
        let BlockSummary { range, size_bytes, hash, series_count, sample_count, .. } = *summary;
        let edges = Edges::default();
        Self { key, range, size_bytes, hash, series_count, sample_count, first_metric, last_metric, edges }
    }

    /// An id for caches. It is derived from the key, because a file with the same hash may have been deleted.
    pub fn id(&self) -> BlockId {
        BlockId(xxh3_128(self.key.as_bytes()))
    }

    /// Whether it may have matching series with samples in a range.
    pub fn may_match(&self, matchers: &[Matcher], range: TimeRange) -> bool {
        self.range.overlaps(range)
            && metrics_may_match(&self.first_metric, &self.last_metric, matchers)
            && self.edges.may_match(&self.first_metric, &self.last_metric, matchers)
    }

    /// The message.
    pub fn to_proto(&self) -> wire::File {
        wire::File {
            key: self.key.clone(),
            range: Some(range_to_proto(self.range)),
            size_bytes: self.size_bytes,
            hash: id_to_proto(self.hash),
            series_count: self.series_count,
            sample_count: self.sample_count,
            first_metric: self.first_metric.clone(),
            last_metric: self.last_metric.clone(),
            first_bounds: self.edges.first.clone(),
            last_bounds: self.edges.last.clone(),
        }
    }

    /// The file of a message.
    ///
    /// # Errors
    /// If its range or its hash is invalid.
    pub fn from_proto(message: wire::File) -> Result<Self, WireError> {
        let wire::File { key, range, size_bytes, hash, series_count, sample_count, first_metric, last_metric, .. } =
            message;
        let edges = Edges { first: message.first_bounds, last: message.last_bounds };
        let range = range_from_proto(range)?;
        let hash = id_from_proto(&hash)?;
        Ok(Self { key, range, size_bytes, hash, series_count, sample_count, first_metric, last_metric, edges })
    }
}

/// Samples of one tenant within one UTC day, sorted by metric name and labels.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Run {
    /// Its id.
    pub id: BlockId,
    /// At least one file, in the order of their series. A series is in one of them.
    pub files: Vec<Arc<RunFile>>,
    /// The wrapping sum of the hashes of the blocks that were merged into it. Merging runs does not change the sum over a day,
    /// and removing samples does.
    pub content: u128,
    /// Where it may have samples that no shard has.
    pub backfilled: Option<TimeRange>,
    /// The [ids](crate::DayFilter::ids) of the deletions and retention rules whose samples it does not have.
    pub applied: BTreeSet<u64>,
}

impl Run {
    /// From its first sample to just after its last one.
    pub fn range(&self) -> TimeRange {
        let none = TimeRange::new(Timestamp(0), Timestamp(0));
        self.files.iter().map(|file| file.range).fold(none, TimeRange::union)
    }

    /// The number of its UTC day.
    pub fn day(&self) -> i64 {
        day_of(self.range().start())
    }

    /// The size of its files.
    pub fn size_bytes(&self) -> u64 {
        self.files.iter().map(|file| file.size_bytes).sum()
    }

    /// The number of samples.
    pub fn sample_count(&self) -> u64 {
        self.files.iter().map(|file| file.sample_count).sum()
    }

    /// Whether it may have floats: these were not dropped from it.
    pub fn has_floats(&self) -> bool {
        !self.applied.contains(&FLOATS_ID)
    }

    /// Records that it has no floats.
    pub fn note_no_floats(&mut self) {
        self.applied.insert(FLOATS_ID);
    }

    /// The sum of the contents of some runs.
    pub fn content_of(runs: &[Arc<Self>]) -> u128 {
        runs.iter().map(|run| run.content).fold(0, u128::wrapping_add)
    }

    /// The message.
    pub fn to_proto(&self) -> wire::Run {
        wire::Run {
            id: id_to_proto(self.id.0),
            files: self.files.iter().map(|file| file.to_proto()).collect(),
            content: id_to_proto(self.content),
            backfilled: self.backfilled.map(range_to_proto),
            applied: self.applied.iter().copied().collect(),
        }
    }

    /// The run of a message.
    ///
    /// # Errors
    /// If an id or a range is invalid.
    pub fn from_proto(message: wire::Run) -> Result<Self, WireError> {
        let files = message.files.into_iter().map(|file| RunFile::from_proto(file).map(Arc::new));
        Ok(Self {
            id: BlockId(id_from_proto(&message.id)?),
            files: files.collect::<Result<_, _>>()?,
            content: id_from_proto(&message.content)?,
            backfilled: message.backfilled.map(|range| range_from_proto(Some(range))).transpose()?,
            applied: message.applied.into_iter().collect(),
        })
    }
}

/// The runs of one tenant and period.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Manifest {
    /// Of two samples of a series at the same time, that of the earlier run is used.
    pub runs: Vec<Arc<Run>>,
    /// The hourly aggregates of some of its days.
    pub aggregates: Option<Arc<Aggregates>>,
    /// The keys of what was imported, with their days.
    pub imports: BTreeSet<(i64, u128)>,
}

impl Manifest {
    /// The message.
    pub fn to_proto(&self) -> wire::Manifest {
        wire::Manifest {
            runs: self.runs.iter().map(|run| run.to_proto()).collect(),
            aggregates: self.aggregates.as_deref().map(Aggregates::to_proto),
            imports: self.imports.iter().map(|(day, key)| wire::Import { day: *day, key: id_to_proto(*key) }).collect(),
        }
    }

    /// The manifest of a message.
    ///
    /// # Errors
    /// If an id or a range is invalid.
    pub fn from_proto(message: wire::Manifest) -> Result<Self, WireError> {
        let import = |import: &wire::Import| Ok((import.day, id_from_proto(&import.key)?));
        Ok(Self {
            runs: message.runs.into_iter().map(|run| Run::from_proto(run).map(Arc::new)).collect::<Result<_, _>>()?,
            aggregates: message.aggregates.map(Aggregates::from_proto).transpose()?.map(Arc::new),
            imports: message.imports.iter().map(import).collect::<Result<_, _>>()?,
        })
    }

    /// The document.
    pub fn encode(&self) -> Bytes {
        document::encode(&self.to_proto())
    }

    /// Parses a document.
    ///
    /// # Errors
    /// What is wrong with it, for a person.
    pub fn decode(bytes: &[u8]) -> Result<Self, DocumentError> {
        let message = document::decode::<wire::Manifest>(bytes)?;
        if message.runs.iter().any(|run| run.files.is_empty()) {
            return Err(DocumentError::EmptyRun);
        }
        Self::from_proto(message).map_err(DocumentError::from)
    }

    /// The files of all runs, and of the aggregates.
    pub fn files(&self) -> impl Iterator<Item = &Arc<RunFile>> {
        self.runs.iter().flat_map(|run| &run.files).chain(self.aggregates.iter().flat_map(|it| &it.files))
    }

    /// The runs of each day, in their order.
    pub fn days(&self) -> BTreeMap<i64, Vec<Arc<Run>>> {
        let mut days: BTreeMap<i64, Vec<Arc<Run>>> = BTreeMap::new();
        self.runs.iter().for_each(|run| days.entry(run.day()).or_default().push(run.clone()));
        days
    }

    /// The days whose floats are kept only as aggregates.
    pub fn raw_gone_days(&self) -> BTreeSet<i64> {
        self.aggregates.as_deref().map(Aggregates::raw_gone_days).unwrap_or_default()
    }

    /// The days whose aggregates were computed from the runs that they have now.
    pub fn current_days(&self) -> BTreeSet<i64> {
        let Some(aggregates) = &self.aggregates else { return BTreeSet::new() };
        let is_current = |(day, runs): &(i64, Vec<Arc<Run>>)| {
            aggregates.days.get(day).is_some_and(|it| !it.raw_is_gone && it.content == Run::content_of(runs))
        };
        self.days().into_iter().filter(is_current).map(|(day, _)| day).collect()
    }

    /// The days whose aggregates have all floats of the runs that they have now, so that these may be dropped.
    pub fn aggregated_days(&self) -> BTreeSet<i64> {
        let Some(aggregates) = &self.aggregates else { return BTreeSet::new() };
        let has_late = |(day, runs): &(i64, Vec<Arc<Run>>)| {
            aggregates.days.get(day).is_some_and(|it| it.raw_is_gone && it.late_content == Some(Run::content_of(runs)))
        };
        self.days().into_iter().filter(has_late).map(|(day, _)| day).chain(self.current_days()).collect()
    }

    /// A number that changes when a day gets further samples, in runs or as aggregates. Merging runs does not change it.
    pub fn version_of(&self, day: i64) -> u128 {
        let aggregated = self.aggregates.as_ref().and_then(|it| it.days.get(&day)).filter(|it| it.raw_is_gone);
        let of_aggregates = aggregated.into_iter().flat_map(|it| [1, it.content, it.late_content.unwrap_or(0)]);
        let of_runs = self.runs.iter().filter(|run| run.day() == day).map(|run| run.content);
        of_runs.chain(of_aggregates).fold(0, u128::wrapping_add)
    }

    /// The reference that meta keeps; `None` if there are no files.
    pub(crate) fn reference(&self, tenant: &TenantId, key: String) -> Option<ManifestRef> {
        let aggregated = self.aggregates.as_ref().and_then(|aggregates| aggregates.range());
        self.files().next()?;
        Some(ManifestRef {
            tenant: tenant.clone(),
            key,
            range: self.runs.iter().map(|run| run.range()).chain(aggregated).reduce(TimeRange::union)?,
            backfilled: self.runs.iter().filter_map(|run| run.backfilled).reduce(TimeRange::union),
            day_count: self.runs.iter().map(|run| run.day()).collect::<BTreeSet<_>>().len() as u64,
            run_count: self.runs.len() as u64,
            file_count: self.files().count() as u64,
            size_bytes: self.files().map(|file| file.size_bytes).sum(),
            aggregated,
            raw_gone: self.raw_gone_days().into_iter().map(day_range).reduce(TimeRange::union),
        })
    }

    /// The approximate size in memory.
    pub(crate) fn memory_bytes(&self) -> usize {
        let texts = |file: &Arc<RunFile>| {
            file.key.len() + file.first_metric.len() + file.last_metric.len() + file.edges.memory_bytes()
        };
        self.files().map(|file| size_of::<RunFile>() + texts(file)).sum::<usize>() + self.runs.len() * size_of::<Run>()
    }
}
