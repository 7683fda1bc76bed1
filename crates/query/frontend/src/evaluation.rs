//! Obtains the results of a query's slices, and merges them.

use std::sync::Arc;

use engine::{QueryResult, SliceResult, SlicedQuery, Steps};
use futures::StreamExt;
use futures::future::try_join_all;
use futures::stream::FuturesUnordered;
use series::{Budget, Charge, History, QueryError, Queryable, Trace, Work};

use crate::cache::Key;
use crate::lanes::{Lane, lanes, ranking};
use crate::messages::{Reply, SliceRequest};
use crate::pace::Pace;
use crate::sharing::MAX_REQUESTS;
use crate::split::Slice;
use crate::{Frontend, Member};

/// Results up to this size are merged in the task of the query.
pub(crate) const SHORT_BYTES: u64 = 256 << 10;

/// A query that is evaluated in slices.
pub(crate) struct Evaluation<'a> {
    pub(crate) frontend: &'a Frontend,
    pub(crate) query: &'a SlicedQuery,
    pub(crate) storage: Arc<dyn Queryable>,
    pub(crate) history: Option<Arc<dyn History>>,
}

/// The result of a slice.
pub(crate) struct Obtained {
    pub(crate) result: Arc<SliceResult>,
    /// The peak memory of its evaluation; `None` if it came from a cache.
    pub(crate) peak_bytes: Option<u64>,
    /// What is not in the trace of the query yet.
    pub(crate) work: Work,
    /// The charge of a result that the cache of this process does not hold.
    pub(crate) _charge: Option<Charge>,
}

impl Evaluation<'_> {
    /// The merged result of all slices. `None` if the query must be evaluated as a whole.
    pub(crate) async fn run(&self, slices: &[Slice]) -> Result<Option<QueryResult>, QueryError> {
        let mut pace = Pace::new(self.budget().limit());
        loop {
            let mut widest = 0;
            let outcome = self.attempt(slices, &mut pace, &mut widest).await;
            if outcome.is_err() || matches!(outcome, Ok(None)) {
                self.frontend.released(self.budget()).await;
            }
            match outcome {
                // Only a slice that exceeds the budget by itself fails the query.
                Err(error) if error.is_of_memory() && widest > 1 => pace.reduce(widest),
                outcome => return outcome,
            }
        }
    }

    /// Runs all slices. `widest` is raised to the number that ran at once.
    async fn attempt(
        &self,
        slices: &[Slice],
        pace: &mut Pace,
        widest: &mut usize,
    ) -> Result<Option<QueryResult>, QueryError> {
        let mut merge = self.query.start_merge()?;
        let (members, mut lanes) = self.lanes(slices, pace);
        let members = members.as_slice();
        let counted = Trace::default();
        let mut running = FuturesUnordered::new();
        loop {
            for (at, lane) in lanes.iter_mut().enumerate() {
                let most = if at == 0 { usize::MAX } else { MAX_REQUESTS };
                while let Some(slice) =
                    lane.waiting.pop_front_if(|slice| lane.running < pace.width(slice.is_history).min(most))
                {
                    lane.running += 1;
                    running.push(async move { (at, slice.steps, self.obtain(slice, at, members).await) });
                }
            }
            *widest = running.len().max(*widest);
            let Some((at, steps, obtained)) = running.next().await else { break };
            let Some(obtained) = obtained? else { return Ok(None) };
            lanes[at].running -= 1;
            obtained.peak_bytes.into_iter().for_each(|bytes| pace.measure(bytes));
            counted.add_work(Work { slices: 1, ..obtained.work });
            self.budget().trace().check_bucket_bytes(counted.work().bucket_bytes)?;
            let is_short = obtained.result.size_bytes() as u64 <= SHORT_BYTES;
            let result = obtained.result.clone();
            let added = self.frontend.pool.run_unless(is_short, move || merge.add(steps, &result)).await?;
            let Some(added) = added else { return Ok(None) };
            merge = added;
        }
        let result = self.frontend.pool.run_unless(self.budget().used() <= SHORT_BYTES, move || merge.finish()).await?;
        self.budget().trace().add_work(counted.work());
        Ok(Some(result))
    }

    /// The queriers that get slices, and their lanes. This process is the first one, and the only lane if there are no others.
    fn lanes(&self, slices: &[Slice], pace: &Pace) -> (Vec<Member>, Vec<Lane>) {
        match (&self.frontend.sharing, &self.history) {
            (Some(sharing), Some(history))
                if !pace.is_serial() && self.query.request().uses_cache && slices[0].period_ms > 0 =>
            {
                let members = sharing.members();
                let lanes = lanes(slices, history.owner().1, &members);
                (members, lanes)
            }
            _ => (Vec::new(), vec![Lane { waiting: slices.iter().copied().collect(), running: 0 }]),
        }
    }

    /// The result of a slice, from the member at `owner`, or else from the next one in its ranking.
    async fn obtain(&self, slice: Slice, owner: usize, members: &[Member]) -> Result<Option<Obtained>, QueryError> {
        let (1.., Some(sharing), Some(history)) = (owner, &self.frontend.sharing, &self.history) else {
            return self.obtain_here(slice).await;
        };
        let request = SliceRequest::new(self.frontend.engine.options(), self.query, &**history, &slice);
        let tenant = history.owner().1;
        for at in std::iter::once(owner).chain(ranking(&slice, tenant, members)).take_while(|at| *at != 0) {
            match sharing.ask(&members[at], tenant, &request, self.budget().limit()).await {
                Some(Reply::Result { result, peak_bytes, work }) => {
                    self.frontend.metrics.shared.inc();
                    let charge = self.budget().charge(result.size_bytes() as u64, || "the result".to_owned())?;
                    return Ok(Some(Obtained { result, peak_bytes, work, _charge: Some(charge) }));
                }
                Some(Reply::NeedsWhole) => return Ok(None),
                Some(Reply::Failed | Reply::Partial { .. }) => break,
                None => {}
            }
        }
        self.obtain_here(slice).await
    }

    /// The result of a slice, from the cache of this process if possible.
    pub(crate) async fn obtain_here(&self, slice: Slice) -> Result<Option<Obtained>, QueryError> {
        let Some(history) = self.history.as_deref().filter(|_| slice.is_history) else {
            return self.refresh(slice).await;
        };
        let Some(cache) = self.frontend.cache.as_ref().filter(|_| self.query.request().uses_cache) else {
            return self.evaluate(slice.steps, history.storage()).await;
        };
        let key = Key::new(history, self.query, &slice);
        let reads = self.query.reads(slice.period)?;
        let fingerprints = || try_join_all(reads.iter().map(|range| history.fingerprint(*range)));
        let before = fingerprints().await?;
        if let Some(result) = cache.get(&key, &before, slice.steps).await {
            let work = Work { cached_slices: 1, ..Work::default() };
            return Ok(Some(Obtained { result, peak_bytes: None, work, _charge: None }));
        }
        let Some(obtained) = self.evaluate(slice.steps, history.storage()).await? else { return Ok(None) };
        // If the catalog has changed meanwhile, it is not known which of its versions was read.
        if fingerprints().await? == before {
            cache.insert(key, before, obtained.result.clone()).await;
        }
        Ok(Some(obtained))
    }

    pub(crate) async fn evaluate(
        &self,
        steps: Steps,
        storage: Arc<dyn Queryable>,
    ) -> Result<Option<Obtained>, QueryError> {
        let budget = self.budget().part();
        let evaluated = self.query.evaluate(steps, storage, &budget).await?;
        self.frontend.metrics.slices.inc();
        let peak_bytes = Some(budget.peak());
        Ok(evaluated.map(|(result, charge)| Obtained {
            result: Arc::new(result),
            peak_bytes,
            work: Work::default(),
            _charge: Some(charge),
        }))
    }

    pub(crate) fn budget(&self) -> &Budget {
        &self.query.request().budget
    }
}
