//! Sends work to shards in other processes, and reads their partial results.
//!
//! There is one rule for retries. Each node is asked once for all its shards. A shard whose result has not arrived whole is then
//! asked by itself, at any replica, and starts from the beginning. As soon as one shard declines, all requests are canceled.

use std::collections::{BTreeMap, BTreeSet};

use futures::future::try_join_all;
use futures::{StreamExt, TryStreamExt, stream};
use model::ShardId;
use select_wire::with_work;
use series::{Budget, Merge, PairCounts, QueryError, ShardResult, ShardWork, Source};
use tokio::sync::Mutex;

use super::collector::Collector;
use super::exact::Exact;
use super::parts::{ReadError, UnfinishedResults};
use super::stop::Stop;
use crate::held::held_from_header;
use crate::replicas::error::Fault;
use crate::replicas::frames::Frames;
use crate::replicas::node_stream::{NodeResponse, ask_nodes};
use crate::replicas::shards::ShardClient;
use crate::selection::ShardSelection;
use crate::timer::Timer;

/// The number of attempts per shard, if replicas fail in the middle of a response.
const ATTEMPTS: usize = 3;
/// The most series that a request names, which keeps it below the limit of 4 MiB.
const REQUEST_SERIES: usize = 400_000;
/// How many requests for repeated series run at once.
const CONCURRENCY: usize = 16;

/// The result of work in the shards of some selections, which differ only in their shards.
pub(crate) async fn run(
    shards: &ShardClient,
    selections: &[ShardSelection],
    work: &ShardWork,
    exact: &Exact<'_>,
) -> Result<ShardResult, Stop> {
    let budget = &selections.first().ok_or(Stop::Declined)?.budget;
    let mut result = Reader { shards, work, exact, budget }.result(selections).await;
    count_outcome(shards, result.as_mut(), work);
    result
}

/// Updates the metrics of push-downs.
pub(crate) fn count_outcome(shards: &ShardClient, result: Result<&mut ShardResult, &mut Stop>, work: &ShardWork) {
    let used = shards.metrics.pushdowns.clone();
    let declined = shards.metrics.pushdowns_declined.clone();
    let count = move |is_used| _ = if is_used { used.inc() } else { declined.inc() };
    match result {
        // Only the engine can tell whether the parts can be merged.
        Ok(ShardResult::Aggregate(partials)) => partials.feedback.listen(move |merge| count(*merge == Merge::Done)),
        Ok(ShardResult::BySite(results)) => count(results.shared.is_empty()),
        Ok(_) => count(true),
        // A count that is declined is tried again as an aggregation.
        Err(Stop::Declined) if work.is_query() => count(false),
        Err(_) => {}
    }
}

/// Requests work, and reads the responses.
#[derive(Clone, Copy)]
struct Reader<'a> {
    shards: &'a ShardClient,
    work: &'a ShardWork,
    exact: &'a Exact<'a>,
    budget: &'a Budget,
}

/// What the concurrent responses to one request have delivered.
struct Received {
    collector: Collector,
    /// The shards that need not be asked again.
    complete: BTreeSet<ShardId>,
}

impl Reader<'_> {
    async fn result(self, selections: &[ShardSelection]) -> Result<ShardResult, Stop> {
        let mut all = self.collect(selections).await?;
        // The label pairs of a series that several shards have are counted again in all but one of them, and subtracted.
        let repeated = all.take_repeated().await;
        let mut requests = Vec::new();
        for selection in selections {
            let Some(series) = repeated.get(&selection.shard) else { continue };
            requests.extend(series.chunks(REQUEST_SERIES).map(|only| self.count_again(selection, only)));
        }
        let mut responses = stream::iter(requests).buffer_unordered(CONCURRENCY);
        while let Some(twice) = responses.try_next().await? {
            all.subtract(&twice).await?;
        }
        Ok(all.finish(self.work))
    }

    async fn count_again(self, selection: &ShardSelection, only: &[u64]) -> Result<PairCounts, Stop> {
        let work = &ShardWork::Pairs { only: only.into() };
        let counted = Reader { work, ..self }.collect(std::slice::from_ref(selection)).await?;
        match counted.finish(work) {
            ShardResult::Pairs(counts) if counts.series == only.len() as u64 => Ok(counts),
            // Another replica may not have the newest series yet.
            _ => Err(Stop::Declined),
        }
    }

    async fn collect(self, selections: &[ShardSelection]) -> Result<Collector, Stop> {
        let received = Mutex::new(Received { collector: Collector::new(self.budget)?, complete: BTreeSet::new() });
        let nodes = ask_nodes(self.shards, selections, |any| with_work(any.to_wire(), self.work)).await;
        try_join_all(nodes.into_iter().map(|response| self.read(response, &received))).await?;
        let complete = received.lock().await.complete.clone();
        let others = selections.iter().filter(|it| !complete.contains(&it.shard)).map(|selection| async {
            let timer = Timer::new(&self.shards.clock, self.budget, Source::PushDown(selection.shard));
            timer.wait(self.ask_shard(selection, &received)).await
        });
        try_join_all(others.collect::<Vec<_>>()).await?;
        Ok(received.into_inner().collector)
    }

    async fn ask_shard(self, selection: &ShardSelection, received: &Mutex<Received>) -> Result<(), Stop> {
        let shard = selection.shard;
        let mut attempts = 0;
        loop {
            let request = with_work(selection.to_wire(), self.work);
            let (header, frames) = Frames::begin(self.shards, selection, &request).await?;
            let response = NodeResponse { headers: [(shard, header)].into(), frames };
            let Some(why) = self.read(response, received).await? else { return Ok(()) };
            attempts += 1;
            if attempts == ATTEMPTS {
                return Err(Stop::Failed(QueryError::Unavailable(format!("shard {shard} can't be read: {why}"))));
            }
        }
    }

    /// Collects the parts of a response. If it is interrupted, it keeps those that are whole, and returns the fault.
    async fn read(self, response: NodeResponse, received: &Mutex<Received>) -> Result<Option<Fault>, Stop> {
        let NodeResponse { headers, mut frames } = response;
        let mut pending = BTreeMap::new();
        for (shard, header) in headers {
            pending.insert(shard, self.exact.admit(shard, held_from_header(&header))?);
        }
        let mut parts = UnfinishedResults::new(self.work, self.budget);
        let why = loop {
            if parts.are_over() {
                // Shards without series may have no part.
                received.lock().await.complete.extend(pending.into_keys());
                return Ok(None);
            }
            let next = frames.next_with_shard(self.shards).await.map_err(ReadError::from);
            let (shard, part) = match next.and_then(|(shard, frame)| parts.add(shard, frame)) {
                Ok(Some(whole)) => whole,
                Ok(None) => continue,
                // Nothing is missing: all parts have arrived, or the node has no replica that has caught up.
                Err(_) if pending.is_empty() => return Ok(None),
                Err(ReadError::Declined) => return Err(Stop::Declined),
                Err(ReadError::Replica(why)) => break why,
            };
            // A second part would mean that the first one was not whole.
            let admitted = pending.remove(&shard).ok_or(Stop::Declined)?;
            let mut received = received.lock().await;
            received.collector.add(admitted, part).await?;
            received.complete.insert(shard);
        };
        tracing::info!(shards = ?pending.keys(), %why, "a node failed in the middle of its work for a query");
        self.shards.metrics.failovers.inc();
        Ok(Some(why))
    }
}
