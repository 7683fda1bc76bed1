//! The samples of a cluster as they are once its damaged files are replaced or left out. A query fails on such files.

use std::sync::Arc;

use bucket::Bucket;
use cluster_state::day_range;
use futures::{StreamExt, stream};
use model::{TenantId, TimeRange};
use querier::Querier;
use read_back::{Content, Expected, SortedSeries};
use runs::{Manifest, RunFile};
use series::{Budget, Consistency, Hints, QueryFuture, Queryable, Select, SeriesSource, SeriesStream, merge};

use crate::{Damage, Env, Repository};

/// Which floats of a day without raw ones are read.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Floats {
    RawOrAggregated,
    /// Only those of its runs.
    Raw,
}

/// Files, and the samples that are in no run. It returns all series of the files, whatever the matchers are, and those of deletions too.
pub(crate) struct View {
    parts: Vec<Part>,
    recent: Option<(Querier, TenantId)>,
}

struct Part {
    bucket: Bucket,
    file: Arc<RunFile>,
    /// The days that are read from it, if it has aggregates.
    aggregated_days: Option<Vec<TimeRange>>,
}

impl View {
    /// The storage of queries, unless the manifest of a period lists damaged files or its aggregates are to be left out.
    pub(crate) fn of_cluster(
        env: &Env,
        repository: &Repository,
        tenant: &TenantId,
        manifest: &Manifest,
        damage: &[Damage],
        floats: Floats,
    ) -> Arc<dyn Queryable> {
        let damage_of = |file: &Arc<RunFile>| damage.iter().find(|it| it.file == *file);
        if floats == Floats::RawOrAggregated && manifest.files().all(|file| damage_of(file).is_none()) {
            return env.querier.storage(tenant, Consistency::Strong);
        }
        let part = |file: &Arc<RunFile>, aggregated_days| {
            Some(match damage_of(file) {
                Some(damage) => {
                    Part { bucket: repository.bucket.clone(), file: damage.copy()?.clone(), aggregated_days }
                }
                None => Part { bucket: env.bucket.clone(), file: file.clone(), aggregated_days },
            })
        };
        let mut parts: Vec<_> =
            manifest.runs.iter().flat_map(|run| &run.files).filter_map(|it| part(it, None)).collect();
        if let Some(aggregates) = manifest.aggregates.as_ref().filter(|_| floats == Floats::RawOrAggregated) {
            let days: Vec<_> = manifest.raw_gone_days().into_iter().map(day_range).collect();
            parts.extend(aggregates.files.iter().filter_map(|file| part(file, Some(days.clone()))));
        }
        Arc::new(Self { parts, recent: Some((env.querier.clone(), tenant.clone())) })
    }

    /// Only some files of runs.
    pub(crate) fn of_files(bucket: &Bucket, files: Vec<Arc<RunFile>>) -> Self {
        let part = |file| Part { bucket: bucket.clone(), file, aggregated_days: None };
        Self { parts: files.into_iter().map(part).collect(), recent: None }
    }
}

impl SeriesSource for View {
    fn series(&self, select: Select, budget: &Budget) -> QueryFuture<'_, SeriesStream> {
        let budget = budget.clone();
        Box::pin(async move {
            let mut streams = Vec::new();
            for part in &self.parts {
                let Some(content) = part.content_in(select.range) else { continue };
                let expected = Expected { bucket: &part.bucket, files: std::slice::from_ref(&part.file), content };
                streams.push(stream_of(expected.series().await?));
            }
            if let Some((querier, tenant)) = &self.recent {
                streams.push(querier.recent(tenant, Select { hints: Hints::default(), ..select }, &budget).await?);
            }
            Ok(merge(streams))
        })
    }
}

impl Part {
    /// What it has in a range.
    fn content_in(&self, range: TimeRange) -> Option<Content> {
        let Some(days) = &self.aggregated_days else {
            return self.file.range.overlaps(range).then_some(Content::Samples);
        };
        let days: Arc<[_]> = days.iter().copied().filter(|day| day.overlaps(range)).collect();
        (!days.is_empty()).then_some(Content::Aggregates(days))
    }
}

fn stream_of(series: SortedSeries) -> SeriesStream {
    let batches =
        stream::try_unfold(
            series,
            |mut all| async move { Ok(all.next_series().await?.map(|series| (vec![series], all))) },
        );
    batches.boxed()
}
