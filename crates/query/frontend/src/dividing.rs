//! Divides the large aggregations of a query among queriers, by key range.
//!
//! To the engine this is push-down: it gets one partial aggregate for each range, and checks and merges them like those of shards.

use std::sync::Arc;

use engine::{QueryRequest, QueryTimes};
use futures::TryStreamExt;
use futures::stream::FuturesUnordered;
use model::{METRIC_NAME, MatchOp, TimeRange};
use series::{
    Aggregated, Budget, Charge, DivideRequest, Division, ExemplarQuery, History, HistoryEnd, LabelQuery,
    PartialAggregates, PushDownQuery, QueryError, QueryFuture, Queryable, Select, SeriesExemplars, SeriesStream,
    ShardResult, ShardWork, Texts, Work,
};
use simd::xxhash::xxh3_64_with_seed;

use crate::key_range::RangeAggregate;
use crate::lanes::ranking_by;
use crate::messages::{Reply, SliceRequest};
use crate::sharing::Sharing;
use crate::{Frontend, Member};

/// The storage of one query, which lets queriers aggregate what shards can't.
pub(crate) struct Dividing {
    frontend: Frontend,
    sharing: Sharing,
    request: QueryRequest,
    storage: Arc<dyn Queryable>,
}

/// An aggregation that is divided.
struct Divided<'a> {
    dividing: &'a Dividing,
    /// The query, or the slice of it that has the aggregation.
    request: QueryRequest,
    stage: u32,
    division: Division,
    /// This process, and then the others.
    members: Vec<Member>,
    /// The positions of the members, in the order of the ranges that they get.
    ranking: Vec<usize>,
}

impl Dividing {
    /// `None` if this frontend divides nothing.
    pub(crate) fn new(frontend: &Frontend, request: &QueryRequest, storage: &Arc<dyn Queryable>) -> Option<Self> {
        let sharing = frontend.sharing.clone().filter(|_| frontend.key_range_samples > 0)?;
        Some(Self { frontend: frontend.clone(), sharing, request: request.clone(), storage: storage.clone() })
    }

    /// Whether an aggregation over a selection would be divided.
    pub(crate) async fn divides(&self, select: Select, budget: &Budget) -> Result<bool, QueryError> {
        Ok(self.division(select, &self.sharing.members(), budget).await?.is_some())
    }

    async fn division(
        &self,
        select: Select,
        members: &[Member],
        budget: &Budget,
    ) -> Result<Option<Division>, QueryError> {
        if members.len() < 2 {
            return Ok(None);
        }
        let request =
            DivideRequest { select, most_ranges: members.len(), least_samples: self.frontend.key_range_samples };
        self.storage.divide(request, budget).await
    }

    async fn aggregate(
        &self,
        select: Select,
        query: &PushDownQuery,
        budget: Budget,
    ) -> Result<Option<PartialAggregates>, QueryError> {
        let matchers = select.matchers.clone();
        let members = self.sharing.members();
        let Some(division) = self.division(select, &members, &budget).await? else { return Ok(None) };
        // A querier gets the same range of a selector from every other one, so that it has those pages in its cache.
        let selector = matchers.iter().fold(0, |seed, matcher| xxh3_64_with_seed(matcher.value().as_bytes(), seed));
        let ranking = ranking_by(selector, &division.tenant, &members);
        let budget = budget.part();
        let request = QueryRequest { times: times_of(query), budget: budget.clone(), ..self.request.clone() };
        let divided = Divided { dividing: self, request, stage: query.stage, division, members, ranking };
        match divided.run().await {
            Ok(Some((all, charge))) => {
                let is_one_metric = matchers.iter().any(|it| it.name() == METRIC_NAME && it.op() == MatchOp::Equal);
                let are_in_order = is_one_metric || all.iter().all(|range| range.has_names_first);
                let parts = all.into_iter().map(|range| range.partial).collect();
                Ok(Some(PartialAggregates { are_in_order, ..PartialAggregates::new(parts, charge) }))
            }
            // Partial aggregates may need more memory than series that are streamed.
            Ok(None) | Err(QueryError::OverBudget { .. } | QueryError::OutOfMemory { .. }) => {
                self.frontend.metrics.repeated.inc();
                self.frontend.released(&budget).await;
                Ok(None)
            }
            Err(error) => Err(error),
        }
    }
}

impl Divided<'_> {
    /// The aggregates of all ranges in their order, with their charge. `None` as soon as one has none, which cancels the others.
    async fn run(&self) -> Result<Option<(Vec<RangeAggregate>, Charge)>, QueryError> {
        let budget = &self.request.budget;
        let count = self.division.ranges.len();
        let obtain = |number| async move { self.obtain(number).await.map(|obtained| (number, obtained)) };
        let mut running: FuturesUnordered<_> = (0..count).map(obtain).collect();
        let mut all = Vec::with_capacity(count);
        let mut charge = budget.charge(0, String::new)?;
        let mut shared = 0;
        while let Some((number, obtained)) = running.try_next().await? {
            let Some((aggregate, member)) = obtained else { return Ok(None) };
            charge.grow(aggregate.partial.size_bytes() as u64, || "groups".to_owned())?;
            shared += u64::from(member != 0);
            all.push((number, aggregate));
        }
        budget.trace().add_work(Work { key_ranges: count as u64, shared_key_ranges: shared, ..Work::default() });
        all.sort_unstable_by_key(|(number, _)| *number);
        Ok(Some((all.into_iter().map(|(_, aggregate)| aggregate).collect(), charge)))
    }

    /// The aggregate of a range, and the position of the member that has evaluated it: its own, or else one of the next.
    async fn obtain(&self, number: usize) -> Result<Option<(RangeAggregate, usize)>, QueryError> {
        let Dividing { frontend, sharing, storage, .. } = self.dividing;
        let budget = &self.request.budget;
        let keys = &self.division.ranges[number];
        let tenant = &self.division.tenant;
        let asked = SliceRequest::for_keys(frontend.engine.options(), &self.request, self.stage, keys, &self.division);
        // The ranking has this process, which ends the cycle.
        for at in self.ranking.iter().copied().cycle().skip(number).take_while(|at| *at != 0) {
            match sharing.ask(&self.members[at], tenant, &asked, budget.limit()).await {
                Some(Reply::Partial { aggregate, work }) => {
                    budget.trace().add_work(work);
                    budget.trace().check_bucket_bytes(0)?;
                    return Ok(Some((*aggregate, at)));
                }
                Some(Reply::NeedsWhole) => return Ok(None),
                Some(Reply::Failed | Reply::Result { .. }) => break,
                None => {}
            }
        }
        let Ok(query) = frontend.engine.prepare(self.request.clone()) else { return Ok(None) };
        let aggregate = frontend.aggregate_range(&query, self.stage, keys.clone(), storage.clone()).await?;
        Ok(aggregate.map(|aggregate| (aggregate, 0)))
    }
}

fn times_of(query: &PushDownQuery) -> QueryTimes {
    match query.step_ms {
        0 => QueryTimes::Instant(query.start_ms),
        step => QueryTimes::Range { start: query.start_ms, end: query.end_ms, step },
    }
}

impl Queryable for Dividing {
    fn select(&self, select: Select, budget: &Budget) -> QueryFuture<'_, SeriesStream> {
        self.storage.select(select, budget)
    }

    fn shard_work(&self, select: Select, work: ShardWork, budget: &Budget) -> QueryFuture<'_, Option<ShardResult>> {
        let budget = budget.clone();
        Box::pin(async move {
            let of_shards = self.storage.shard_work(select.clone(), work.clone(), &budget).await?;
            match (of_shards, work) {
                (None, ShardWork::Aggregate(query)) => {
                    Ok(self.aggregate(select, &query, budget).await?.map(ShardResult::Aggregate))
                }
                (of_shards, _) => Ok(of_shards),
            }
        })
    }

    fn history(&self, known: Option<HistoryEnd>) -> QueryFuture<'_, Option<Arc<dyn History>>> {
        self.storage.history(known)
    }

    fn aggregated(&self, range: TimeRange) -> Aggregated {
        self.storage.aggregated(range)
    }

    fn labels(&self, name: Option<&str>, query: LabelQuery) -> QueryFuture<'_, Texts> {
        self.storage.labels(name, query)
    }

    fn exemplars(&self, query: ExemplarQuery, budget: &Budget) -> QueryFuture<'_, Vec<SeriesExemplars>> {
        self.storage.exemplars(query, budget)
    }

    fn divide(&self, request: DivideRequest, budget: &Budget) -> QueryFuture<'_, Option<Division>> {
        self.storage.divide(request, budget)
    }
}
