//! Reads of this node's replicas by other parts of the same process.

use std::sync::Arc;

use futures::future::BoxFuture;
use futures::{FutureExt, StreamExt, TryStreamExt, stream};
use head::{Projection, Selection};
use model::{Labels, ShardId, TenantId};
use series::{LocalSelection, LocalShard, LocalShards, QueryError, Select, Series, SeriesStream, ShardPart, ShardWork};
use shard::ShardView;
use stdx::{Clock, CpuPool};

use crate::replica::{BOUND, Consistency, Replica};
use crate::replicas::Replicas;
use crate::select_service::{CancelGuard, Job};

/// The stage of a query while its series are being found, for error messages.
const FINDING: &str = "finding series";
/// How many series are read at a time: with all samples in a range, and with only the newest one.
const BATCH_SERIES: usize = 512;
const BATCH_NEWEST: usize = 2048;

pub(crate) struct LocalReads(pub(crate) Arc<Replicas>);

impl LocalShards for LocalReads {
    fn has(&self, shard: ShardId) -> bool {
        self.0.get(shard).is_some() && self.0.damage().of(shard).is_none()
    }

    fn open(&self, shard: ShardId, consistency: series::Consistency) -> BoxFuture<'_, Option<Arc<dyn LocalShard>>> {
        let consistency = match consistency {
            series::Consistency::Bounded => Consistency::Bounded(BOUND),
            series::Consistency::Strong => Consistency::Strong,
            series::Consistency::StaleOk => Consistency::StaleOk,
        };
        async move {
            let replica = self.0.get(shard)?;
            let caught_up = replica.catch_up(consistency).await;
            caught_up.inspect_err(|error| tracing::debug!(%shard, %error, "can't read the local replica")).ok()?;
            let (_, view) = replica.group.view().await;
            let opened = Opened {
                replica,
                clock: self.0.clock().clone(),
                reading: self.0.reading().clone(),
                memory: self.0.query_memory().clone(),
                deletions_version: view.deletions_version(),
                last_move: view.last_move_of_all(),
            };
            Some(Arc::new(opened) as Arc<dyn LocalShard>)
        }
        .boxed()
    }
}

/// A replica that has caught up. It holds no view, because appends would have to copy what a view has.
struct Opened {
    replica: Arc<Replica>,
    clock: Clock,
    memory: series::MemoryPool,
    reading: CpuPool,
    deletions_version: u64,
    last_move: u64,
}

impl LocalShard for Opened {
    fn deletions_version(&self) -> u64 {
        self.deletions_version
    }

    fn last_move(&self) -> u64 {
        self.last_move
    }

    fn select<'a>(&'a self, tenant: &'a TenantId, select: &'a Select) -> BoxFuture<'a, LocalSelection> {
        async move {
            let (_, view) = self.replica.group.view().await;
            let (held_from_ms, catalog_version) = view.held_from();
            let series = view.may_have_series(tenant, &select.matchers).then(|| {
                let damage = self.replica.damage.clone();
                let series = series_of(view, tenant.clone(), select.clone(), self.reading.clone());
                let report = move |error: &QueryError| {
                    if let QueryError::Corrupt(what) = error {
                        damage.report(what);
                    }
                };
                series.inspect_err(report).boxed()
            });
            LocalSelection { held_from_ms, catalog_version, series }
        }
        .boxed()
    }

    fn work<'a>(
        &'a self,
        tenant: &'a TenantId,
        select: &'a Select,
        work: &'a ShardWork,
        limit_bytes: u64,
    ) -> BoxFuture<'a, Option<ShardPart>> {
        async move {
            let (_, view) = self.replica.group.view().await;
            let job = Job {
                tenant,
                select,
                work,
                limit_bytes,
                memory: &self.memory,
                clock: &self.clock,
                reading: &self.reading,
            };
            // After damage the reader selects the series, meets the same damage, and fails over.
            job.run(&self.replica, view).await.ok()
        }
        .boxed()
    }
}

/// The series of a view, which are found and read as the stream is polled.
pub(crate) fn series_of(view: ShardView, tenant: TenantId, select: Select, reading: CpuPool) -> SeriesStream {
    let is_short = view.is_small_selection(&tenant, &select.matchers, select.range);
    let count = if select.hints.newest_only { BATCH_NEWEST } else { BATCH_SERIES };
    let beginning = async move {
        let guard = CancelGuard::default();
        let is_wanted = guard.is_wanted();
        let begin = move || {
            let mut found = Found::of(&view, &tenant, &select, &is_wanted)?;
            Some((found.next_batch(count), found))
        };
        let (first, found) =
            reading.run_unless(is_short, begin).await.ok_or(QueryError::Canceled { during: FINDING })?;
        let rest = stream::unfold(found, move |mut found| {
            let reading = reading.clone();
            async move {
                if found.is_over() {
                    return None;
                }
                Some(reading.run(move || (found.next_batch(count), found)).await)
            }
        });
        Ok::<_, QueryError>(stream::iter([first]).chain(rest))
    };
    stream::once(beginning).try_flatten().try_filter(|batch| std::future::ready(!batch.is_empty())).boxed()
}

enum Found {
    Labels(std::vec::IntoIter<Labels>),
    Series(Box<Selection>),
    Projected(Box<Projection>),
}

impl Found {
    /// `None` if the query was cancelled.
    fn of(view: &ShardView, tenant: &TenantId, select: &Select, is_wanted: head::IsWanted<'_>) -> Option<Self> {
        let Select { matchers, range, hints } = select;
        if hints.labels_only {
            return Some(Self::Labels(view.select_labels(tenant, matchers, *range, is_wanted)?.into_iter()));
        }
        if let Some(needed) = &hints.projection {
            return Some(Self::Projected(Box::new(view.project(tenant, select, needed, is_wanted)?)));
        }
        let selection = view.select_while(tenant, matchers, *range, is_wanted)?;
        let selection = if hints.pushed_only { selection.pushed_only() } else { selection };
        Some(Self::Series(Box::new(if hints.newest_only { selection.newest_only() } else { selection })))
    }

    fn next_batch(&mut self, count: usize) -> Result<Vec<Series>, QueryError> {
        let batch = match self {
            Self::Labels(labels) => {
                Ok(labels.take(count).map(|labels| Series { labels, chunks: Vec::new() }).collect())
            }
            Self::Series(selection) => selection.next_batch(count),
            Self::Projected(projection) => projection.next_batch(count),
        };
        batch.map_err(|error| QueryError::Corrupt(error.to_string()))
    }

    fn is_over(&self) -> bool {
        match self {
            Self::Labels(labels) => labels.len() == 0,
            Self::Series(selection) => selection.is_over(),
            Self::Projected(projection) => projection.is_over(),
        }
    }
}
