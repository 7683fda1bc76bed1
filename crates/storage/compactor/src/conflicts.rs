//! Compares pushed floats with the aggregates of days without raw floats.

use std::sync::Arc;

use block::BlockReader;
use bucket::{BlockRanges, PageCache};
use cluster_state::wire::range_to_proto;
use cluster_state::{ClusterState, day_range};
use futures::TryStreamExt;
use model::{Labels, Matcher, TenantId, TimeRange, Timestamp};
use proto::compaction as wire;
use runs::Manifests;
use series::{Budget, Chunk, Hints, Hour, QueryError, Samples, Select, Series};

/// The memory for the pages that the series of one request share.
const CACHE_BYTES: u64 = 32 << 20;

/// The times at which some floats can't be stored, because aggregates of other floats cover them.
///
/// # Errors
/// If a series is invalid, or a manifest or a file can't be read.
pub async fn conflicts(
    manifests: &Manifests,
    state: &ClusterState,
    tenant: &TenantId,
    series: Vec<wire::Floats>,
) -> Result<Vec<wire::Conflict>, QueryError> {
    let invalid = || QueryError::Execution("a series of floats is invalid".to_owned());
    let series = series.into_iter().map(Pushed::from_proto).collect::<Option<Vec<_>>>().ok_or_else(invalid)?;
    let Some(range) = series.iter().map(|pushed| pushed.range).reduce(TimeRange::union) else { return Ok(Vec::new()) };
    let cache = PageCache::without_metrics(CACHE_BYTES);
    let mut conflicts = Vec::new();
    for manifest in manifests.overlapping(state, tenant, range).await? {
        let Some(aggregates) = &manifest.aggregates else { continue };
        let days: Arc<[TimeRange]> = manifest.raw_gone_days().into_iter().map(day_range).collect();
        for file in &aggregates.files {
            let is_in_file = |(_, pushed): &(u32, &Pushed)| {
                days.iter().any(|day| day.overlaps(pushed.range)) && file.may_match(&pushed.matchers, pushed.range)
            };
            let candidates: Vec<_> = (0..).zip(&series).filter(is_in_file).collect();
            if candidates.is_empty() {
                continue;
            }
            let source = BlockRanges::new(manifests.bucket().clone(), cache.clone(), &file.key, file.size_bytes);
            let reader = BlockReader::open(&file.key, Arc::new(source)).await?;
            for (at, pushed) in candidates {
                let conflict = |range| wire::Conflict { series: at, range: Some(range_to_proto(range)) };
                conflicts.extend(pushed.conflicts(&reader, &days).await?.into_iter().map(conflict));
            }
        }
    }
    Ok(conflicts)
}

/// The floats of one series.
struct Pushed {
    labels: Labels,
    matchers: Arc<[Matcher]>,
    range: TimeRange,
    samples: Arc<Samples>,
}

impl Pushed {
    fn from_proto(wire::Floats { labels, times_ms, values }: wire::Floats) -> Option<Self> {
        let labels = Labels::from_canonical_bytes(&labels)?;
        if times_ms.len() != values.len() || !times_ms.is_sorted_by(|earlier, later| earlier < later) {
            return None;
        }
        Some(Self {
            matchers: labels.iter().map(|(name, value)| Matcher::equal(name, value)).collect(),
            labels,
            range: TimeRange::inclusive(Timestamp(*times_ms.first()?), Timestamp(*times_ms.last()?)),
            samples: Arc::new(Samples { float_times: times_ms, floats: values, ..Samples::new() }),
        })
    }

    /// Its conflicts with some days of a file of aggregates.
    async fn conflicts(&self, reader: &BlockReader, days: &Arc<[TimeRange]>) -> Result<Vec<TimeRange>, QueryError> {
        let select =
            Select { matchers: self.matchers.clone(), range: Hour::around(self.range), hints: Hints::default() };
        let mut batches = reader.select(select, &Budget::unlimited()).await?;
        while let Some(batch) = batches.try_next().await? {
            // The matchers also select series with further labels.
            if let Some(Series { labels, chunks }) = batch.into_iter().find(|series| series.labels == self.labels) {
                let mut both = Series::of_aggregates(labels, chunks, days.clone());
                both.chunks.push(Chunk::Samples(self.samples.clone()));
                let covered = both.read_covered(&mut Samples::new())?;
                return Ok(covered.into_iter().filter(|it| !it.is_known).map(|it| it.range).collect());
            }
        }
        Ok(Vec::new())
    }
}
