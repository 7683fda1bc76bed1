//! The heads of the shards, as one query or one batch of queries reads them.

use std::borrow::Cow;
use std::collections::BTreeSet;

use futures::future::try_join_all;
use futures::{FutureExt, StreamExt, stream};
use model::{METRIC_NAME, Matcher, ShardId, TenantId};
use series::{
    Budget, Consistency, GroupOrder, LabelQuery, LocalSelection, LocalShard, QueryError, Select, SeriesStream,
    ShardResult, ShardWork, Source,
};

use crate::Querier;
use crate::divide::Dropped;
use crate::labels::{Answered, LabelSource};
use crate::local::{LocalReplicas, Replica, open_all};
use crate::metric_locations::MetricLocations;
use crate::node_stream::{NodeStream, ask_nodes};
use crate::resharding::last_move;
use crate::shard_stream::{Held, ShardSelection, ShardStream};
use crate::site_shards::Selected;
use crate::tenant_shards::Asked;
use crate::timer::Timer;
use crate::work::{self, Collector, Done, Exact, Stop};

/// How many replicas in this process work for a query at once.
const LOCAL_SHARDS: usize = 8;

/// The response of the shards to a selection.
pub(crate) struct Opened {
    pub(crate) held: Vec<(ShardId, Held)>,
    pub(crate) streams: Vec<SeriesStream>,
}

/// The recent samples of a tenant. Its series and labels include those of deletions.
pub(crate) struct Heads {
    pub(crate) querier: Querier,
    pub(crate) tenant: TenantId,
    pub(crate) consistency: Consistency,
    locations: MetricLocations,
    /// Only for a batch of queries.
    local: Option<LocalReplicas>,
    pub(crate) dropped: Dropped,
}

impl Heads {
    pub(crate) fn new(querier: &Querier, tenant: &TenantId, consistency: Consistency) -> Self {
        let mut querier = querier.clone();
        querier.shards.turn = Some(querier.shards.rng.u64());
        Self {
            querier,
            tenant: tenant.clone(),
            consistency,
            locations: MetricLocations::new(BTreeSet::new()),
            local: None,
            dropped: Dropped::default(),
        }
    }

    /// See [`Querier::storage_for`].
    pub(crate) fn for_batch(self, metrics: BTreeSet<String>) -> Self {
        let local = self.querier.local.clone().map(|shards| LocalReplicas::new(shards, self.consistency));
        Self { locations: MetricLocations::new(metrics), local, ..self }
    }

    pub(crate) fn selected<'a>(&'a self, matchers: &'a [Matcher]) -> Selected<'a> {
        Selected { tenant: &self.tenant, matchers }
    }

    fn label_source<'a>(&'a self, name: Option<&'a str>) -> LabelSource<'a> {
        LabelSource { shards: &self.querier.shards, tenant: &self.tenant, consistency: self.consistency, name }
    }

    /// The request to each shard that may have series, and the other shards.
    pub(crate) async fn selections(
        &self,
        Asked { mut shards, others }: Asked,
        select: &Select,
        budget: &Budget,
    ) -> Result<(Vec<ShardSelection>, Vec<(ShardId, Held)>), QueryError> {
        let mut skipped =
            self.locations.without(&select.matchers, &shards, self.label_source(Some(METRIC_NAME))).await?;
        shards.retain(|shard| skipped.binary_search_by_key(shard, |(shard, _)| *shard).is_err());
        skipped.extend(others);
        Ok((shards.into_iter().map(|shard| self.selection(shard, select, budget)).collect(), skipped))
    }

    fn selection(&self, shard: ShardId, select: &Select, budget: &Budget) -> ShardSelection {
        ShardSelection {
            shard,
            tenant: self.tenant.clone(),
            matchers: select.matchers.clone(),
            range: select.range,
            keys: select.hints.keys.clone(),
            labels_only: select.hints.labels_only,
            newest_only: select.hints.newest_only,
            pushed_only: select.hints.pushed_only,
            consistency: self.consistency,
            budget: budget.clone(),
        }
    }

    /// The replicas of these shards, if they are read in this process.
    async fn local_replicas(&self, shards: &[ShardId]) -> Option<Cow<'_, [Replica]>> {
        let clock = &self.querier.shards.clock;
        match &self.local {
            Some(opened_once) => opened_once.of(shards, clock).await.map(Cow::Borrowed),
            None => open_all(&**self.querier.local.as_ref()?, shards, self.consistency, clock).await.map(Cow::Owned),
        }
    }

    /// What each shard holds, and the series of the shards.
    pub(crate) async fn open(&self, select: &Select, budget: &Budget) -> Result<Opened, QueryError> {
        let open = |asked| self.open_these(asked, select, budget).boxed();
        self.querier
            .read_selected(self.selected(&select.matchers), self.consistency, open, |opened| last_move(&opened.held))
            .await
    }

    async fn open_these(&self, asked: Asked, select: &Select, budget: &Budget) -> Result<Opened, QueryError> {
        // Aggregates are read only up to the oldest sample of the shards, which local replicas do not report.
        let local =
            if select.hints.hourly && self.local.is_none() { None } else { self.local_replicas(&asked.shards).await };
        let Some(replicas) = local else {
            return self.ask_shards(asked, select, budget).boxed().await;
        };
        let mut all_held = asked.others;
        let mut streams = Vec::new();
        for (shard, replica) in replicas.iter() {
            let timer = Timer::new(&self.querier.shards.clock, budget, Source::Shard(*shard));
            let found = timer.wait(replica.select(&self.tenant, select)).await;
            let held = held_by(&**replica, &found);
            all_held.push((*shard, held));
            streams.extend(found.series.map(|series| {
                let selection = self.selection(*shard, select, budget);
                ShardStream::local(self.querier.shards.clone(), selection, held, series).into_series()
            }));
        }
        Ok(Opened { held: all_held, streams })
    }

    async fn ask_shards(&self, asked: Asked, select: &Select, budget: &Budget) -> Result<Opened, QueryError> {
        let (mut selections, mut held) = self.selections(asked, select, budget).await?;
        let shards = &self.querier.shards;
        let mut streams = Vec::new();
        for response in ask_nodes(shards, &selections, ShardSelection::to_wire).await {
            let answered = selections.extract_if(.., |selection| response.headers.contains_key(&selection.shard));
            let Some(any) = answered.last() else { continue };
            let node = NodeStream::new(shards.clone(), any, response);
            held.extend(node.held());
            streams.push(node.into_series());
        }
        let opening = selections.into_iter().map(|selection| async move {
            let shard = selection.shard;
            ShardStream::open(shards.clone(), selection).await.map(|(held, stream)| ((shard, held), stream))
        });
        for (of_shard, stream) in try_join_all(opening).await? {
            held.push(of_shard);
            streams.push(stream.into_series());
        }
        Ok(Opened { held, streams })
    }

    /// What each shard holds, and the label names of the shards or their values of one label.
    pub(crate) async fn texts(
        &self,
        name: Option<&str>,
        query: &LabelQuery,
        budget: &Budget,
    ) -> Result<Answered, QueryError> {
        let ask = |Asked { shards, others }| async move {
            let mut answered = self.label_source(name).charged(&shards, query, budget).await?;
            answered.0.extend(others);
            Ok(answered)
        };
        self.querier
            .read_selected(self.selected(&query.matchers), self.consistency, ask, |(held, ..)| last_move(held))
            .await
    }

    /// See [`series::Queryable::shard_work`].
    pub(crate) async fn work(
        &self,
        select: Select,
        mut work: ShardWork,
        budget: Budget,
    ) -> Result<Option<ShardResult>, QueryError> {
        // The parts of older and newer ingesters could not be merged.
        if let ShardWork::Aggregate(query) = &mut work
            && self.querier.shards.client.state().feature_level < cluster_state::UNORDERED_GROUPS
        {
            query.order = GroupOrder::FirstSeries;
        }
        match work {
            ShardWork::BySite(query) => self.evaluate_by_site(select, query, budget).boxed().await,
            ShardWork::Aggregate(query) if query.order == GroupOrder::Any && query.scope_matchers == 0 => {
                self.aggregate_without_moved_sites(select, query, budget).boxed().await
            }
            work => self.work_in_shards(select, work, budget).await,
        }
    }

    pub(crate) async fn work_in_shards(
        &self,
        select: Select,
        work: ShardWork,
        budget: Budget,
    ) -> Result<Option<ShardResult>, QueryError> {
        let ask = |asked| {
            self.work_in(asked, &select, &work, &budget).boxed().map(|outcome| match outcome {
                Ok(done) => Ok(Some(done)),
                Err(Stop::Declined) => Ok(None),
                Err(Stop::Failed(error)) => Err(error),
            })
        };
        let last_move = |done: &Option<Done>| done.as_ref().map_or(0, |done| done.last_move);
        let done =
            self.querier.read_selected(self.selected(&select.matchers), self.consistency, ask, last_move).await?;
        Ok(done.map(|done| done.result))
    }

    async fn work_in(&self, asked: Asked, select: &Select, work: &ShardWork, budget: &Budget) -> Result<Done, Stop> {
        // A query that reports its reads gets the time of each shard from its request.
        let is_aggregate = matches!(work, ShardWork::Aggregate(_));
        let is_direct = matches!(work, ShardWork::Count { .. }) || is_aggregate && !budget.trace().is_timed();
        if (is_direct || self.local.is_some())
            && let Some(replicas) = self.local_replicas(&asked.shards).await
        {
            // Most rules select so few series that one engine is cheaper than one for each shard.
            if self.local.is_some() && !matches!(work, ShardWork::Count { .. }) {
                return Err(Stop::Declined);
            }
            let mut done = self.work_locally(&replicas, &asked.others, select, work, budget).await;
            if is_aggregate {
                work::count_outcome(&self.querier.shards, done.as_mut().map(|done| &mut done.result), work);
            }
            return done;
        }
        let (selections, skipped) = self.selections(asked, select, budget).await?;
        let exact = Exact::new(&self.querier, &self.tenant, select, &skipped, &self.dropped)?;
        let result = work::run(&self.querier.shards, &selections, work, &exact).await?;
        Ok(exact.done(result))
    }

    async fn work_locally(
        &self,
        replicas: &[Replica],
        skipped: &[(ShardId, Held)],
        select: &Select,
        work: &ShardWork,
        budget: &Budget,
    ) -> Result<Done, Stop> {
        let exact = Exact::new(&self.querier, &self.tenant, select, skipped, &self.dropped)?;
        let mut collector = Collector::new(budget)?;
        let mut parts = Vec::new();
        for (at, (shard, replica)) in replicas.iter().enumerate() {
            let found = replica.select(&self.tenant, select).await;
            let shard = exact.admit(*shard, held_by(&**replica, &found))?;
            // An aggregation needs at least one part.
            if found.series.is_some() || parts.is_empty() && at + 1 == replicas.len() {
                parts.push(replica.work(&self.tenant, select, work, budget.limit()).map(|part| (shard, part)).boxed());
            }
        }
        let mut parts = stream::iter(parts).buffer_unordered(LOCAL_SHARDS).boxed();
        while let Some((shard, part)) = parts.next().await {
            collector.add(shard, part.ok_or(Stop::Declined)?).await?;
        }
        Ok(exact.done(collector.finish(work)))
    }
}

fn held_by(replica: &dyn LocalShard, found: &LocalSelection) -> Held {
    Held {
        from_ms: found.held_from_ms,
        catalog_version: found.catalog_version,
        oldest_ms: None,
        deletions_version: replica.deletions_version(),
        last_move: replica.last_move(),
    }
}
