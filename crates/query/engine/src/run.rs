//! Executes plans.

mod finish;
mod outputs;
mod push_down;
mod raw;
mod scan;
mod shared;
mod stage;
mod workload;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use futures::future::{BoxFuture, try_join_all};
use futures::stream::FuturesUnordered;
use futures::{FutureExt, StreamExt, TryStreamExt, stream};
use model::Matcher;
use series::{Budget, Charge, HistoryEnd, PartialAggregates, QueryError, Queryable, Restricted, Series, SeriesStream};

use crate::PushDown;
use crate::cost::Meter;
use crate::ledger::Ledger;
use crate::plan::{Plan, RawSamples, Root, Selection, Source};
use crate::purpose::Purpose;
use crate::query::Extent;
use crate::result::MatrixSeries;
use crate::scalar::StageId;
use crate::tally::Reads;
use crate::watch::Watch;
use outputs::{Charged, Outputs};
use stage::{Done, ReadyStage};

pub(crate) use finish::{QueryOutput, into_output, size_bytes};
pub(crate) use push_down::{Pushing, is_sound};
pub use shared::{Repeated, SharedOperands};
pub(crate) use workload::Workload;

/// A plan that is being executed.
pub(crate) struct Run {
    pub(crate) plan: Arc<Plan>,
    pub(crate) storage: Arc<dyn Queryable>,
    pub(crate) workload: Workload,
    pub(crate) watch: Watch,
    pub(crate) budget: Budget,
    pub(crate) max_samples: u64,
    /// Counts what is read from storage, if that is limited or reported.
    pub(crate) meter: Option<Arc<Meter>>,
    /// How storage may aggregate; `None` if it may not.
    pub(crate) pushing: Option<Pushing>,
    /// Whether storage aggregated a stage.
    pub(crate) pushed: AtomicBool,
    /// The operands that it has in common with other queries.
    pub(crate) shared: Option<Arc<SharedOperands>>,
}

/// The value of the plan's root.
pub(crate) enum RootOutput {
    Table(Charged),
    Scalar(Vec<f64>),
    String(String),
    Samples(Vec<MatrixSeries>),
}

/// The outcome of executing a plan.
pub(crate) struct Executed {
    pub(crate) output: RootOutput,
    pub(crate) ledger: Ledger,
    /// The samples read outside of all stages, and the number of their series.
    pub(crate) raw_reads: Option<(Reads, u64)>,
}

/// Stages being executed, with the index of the first one.
type Running<'a> = BoxFuture<'a, (StageId, Result<Vec<Done>, QueryError>)>;

/// Tags work with the index of its stage.
fn under<'a>(id: StageId, work: impl Future<Output = Result<Vec<Done>, QueryError>> + Send + 'a) -> Running<'a> {
    work.map(move |outcome| (id, outcome)).boxed()
}

/// An evaluation error and its stage.
struct Failure {
    stage: StageId,
    error: QueryError,
}

impl Failure {
    /// The error that Prometheus, which evaluates from left to right, would have met first.
    ///
    /// # Errors
    /// Errors that the query did not cause, at once.
    fn first(known: Option<Self>, stage: StageId, error: QueryError) -> Result<Self, QueryError> {
        if !matches!(error, QueryError::Execution(_)) {
            return Err(error);
        }
        let new = Self { stage, error };
        Ok(known.filter(|known| known.stage < new.stage).unwrap_or(new))
    }
}

/// The series of a selection.
enum Selected {
    /// A stream for a single pass.
    Stream(SeriesStream),
    /// The partial aggregates from storage.
    Partials(Option<PartialAggregates>),
    /// Series kept for several passes.
    Kept(Arc<Kept>),
    /// The result of their only stage.
    Done(Vec<Done>),
}

/// Series that are kept for several passes, with their budget charge.
struct Kept {
    batches: Vec<Vec<Series>>,
    _charge: Charge,
}

impl Run {
    /// Executes all stages, each as soon as its dependencies are done.
    ///
    /// # Errors
    /// If storage fails, a limit is reached, or the evaluation fails.
    pub(crate) async fn execute(&self) -> Result<Executed, QueryError> {
        self.check_steps()?;
        let mut ledger = Ledger::new(&self.plan);
        let all = (0..self.plan.selections.len()).map(|selection| self.obtain_or_share(selection));
        let selected = try_join_all(all).await?;
        if let Root::Samples(raw) = &self.plan.root {
            return self.execute_raw(raw, selected, ledger).await;
        }
        let mut selected = self.keep_shared(selected).await?;
        let mut outputs = Outputs::new(self.plan.stages.len());
        let mut waiting: Vec<StageId> = (0..self.plan.stages.len()).collect();
        let mut failure: Option<Failure> = None;
        while !waiting.is_empty() {
            let is_ready = |stage: &StageId| self.plan.stages[*stage].needs.iter().all(|need| outputs.has(*need));
            let (ready, rest): (Vec<StageId>, Vec<StageId>) = waiting.into_iter().partition(is_ready);
            waiting = rest;
            let mut running = self.start_stages(&ready, &mut outputs, &mut selected)?;
            while let Some((stage, outcome)) = running.next().await {
                match outcome {
                    Ok(all_done) => {
                        for done in all_done {
                            ledger.absorb(done.records);
                            outputs.set(done.stage, done.output, done.charge);
                        }
                    }
                    Err(error) => failure = Some(Failure::first(failure, stage, error)?),
                }
            }
            if let Some(failure) = &failure {
                // A stage further to the left would have failed first in Prometheus, so those are awaited.
                waiting.retain(|stage| *stage < failure.stage);
            }
        }
        if let Some(failure) = failure {
            return Err(failure.error);
        }
        let output = self.root_output(&mut outputs);
        Ok(Executed { output, ledger, raw_reads: None })
    }

    fn root_output(&self, outputs: &mut Outputs) -> RootOutput {
        match &self.plan.root {
            Root::Vector(stage) | Root::Subquery(stage, _) => RootOutput::Table(outputs.take_table(*stage)),
            Root::String(text) => RootOutput::String(text.clone()),
            Root::Scalar(scalar) => {
                let grid = self.plan.scopes[0].grid;
                let values = scalar.evaluate(grid, &|stage| outputs.scalar(stage));
                RootOutput::Scalar(values.values(grid.len()).collect())
            }
            Root::Samples(_) => RootOutput::Samples(Vec::new()),
        }
    }

    async fn execute_raw(
        &self,
        raw: &RawSamples,
        selected: Vec<Selected>,
        ledger: Ledger,
    ) -> Result<Executed, QueryError> {
        let Some(Selected::Stream(stream)) = selected.into_iter().nth(raw.selection) else {
            return Err(QueryError::Execution("the samples of a range selector were not read".to_owned()));
        };
        let (series, reads, count) = self.raw_samples(raw, stream).await?;
        Ok(Executed { output: RootOutput::Samples(series), ledger, raw_reads: Some((reads, count)) })
    }

    /// Starts the stages whose dependencies are done; those over the same series run together, under the index of the
    /// first one.
    fn start_stages(
        &self,
        ready: &[StageId],
        outputs: &mut Outputs,
        selected: &mut [Selected],
    ) -> Result<FuturesUnordered<Running<'_>>, QueryError> {
        let running = FuturesUnordered::new();
        let mut scans: BTreeMap<usize, Vec<ReadyStage>> = BTreeMap::new();
        for id in ready {
            let stage = ReadyStage::new(&self.plan, *id, outputs, &self.budget)?;
            match &self.plan.stages[*id].source {
                Source::Select { selection, .. } => scans.entry(*selection).or_default().push(stage),
                Source::Subquery { stage: from, .. } | Source::Stage(from) => {
                    running.push(under(*id, self.compute(stage, outputs.take_table(*from), None)));
                }
                Source::Join { left, right, .. } => {
                    let left = outputs.take_table(*left);
                    let right = outputs.take_table(*right);
                    running.push(under(*id, self.compute(stage, left, Some(right))));
                }
                Source::Vector(_) => running.push(under(*id, self.compute(stage, Charged::default(), None))),
                Source::Info { base, info, node } => {
                    let base = outputs.take_table(*base);
                    running.push(under(*id, self.compute_info(stage, base, info.clone(), *node)));
                }
            }
        }
        for (selection, mut stages) in scans {
            if let Selected::Partials(partials) = &mut selected[selection] {
                if let (Some(stage), Some(partials)) = (stages.pop(), partials.take()) {
                    running.push(under(stage.id(), self.merge_parts(stage, partials)));
                }
                continue;
            }
            let stream = match &mut selected[selection] {
                Selected::Stream(stream) => std::mem::replace(stream, stream::empty().boxed()),
                Selected::Kept(kept) => {
                    let kept = kept.clone();
                    stream::iter((0..kept.batches.len()).map(move |at| Ok(kept.batches[at].clone()))).boxed()
                }
                Selected::Partials(_) => continue,
                Selected::Done(done) => {
                    running.push(under(stages[0].id(), std::future::ready(Ok(std::mem::take(done)))));
                    continue;
                }
            };
            let id = stages.iter().map(ReadyStage::id).min().unwrap_or_default();
            running.push(under(id, self.scan(selection, stages, stream)));
        }
        Ok(running)
    }

    /// Computes a stage from the tables of other stages.
    async fn compute(
        &self,
        stage: ReadyStage,
        first: Charged,
        second: Option<Charged>,
    ) -> Result<Vec<Done>, QueryError> {
        let mut accumulator = stage.start_accumulator(Purpose::Result, &self.budget, &self.watch, self.max_samples)?;
        let watch = self.watch.clone();
        let done = self.workload.run(move || {
            watch.check()?;
            let second = second.unwrap_or_default();
            let piece = stage.piece_of_tables(first.table, second.table, &watch)?;
            accumulator.fold(piece)?;
            accumulator.finish()
        });
        Ok(vec![done.await?])
    }

    /// Sends a selection to storage.
    async fn select(&self, selection: &Selection) -> Result<SeriesStream, QueryError> {
        self.storage.select(selection.question(), &self.budget).await
    }

    /// The series of a selection, or the partial aggregates from storage.
    async fn obtain(&self, selection: usize) -> Result<Selected, QueryError> {
        let storage = match self.narrowing(selection) {
            [] => self.storage.clone(),
            // Only the cluster's own storage has a history. With remote read, a further matcher can select more series.
            _ if self.plan.extent != Extent::Shard
                && self.storage.history(Some(HistoryEnd::EMPTY)).await?.is_none() =>
            {
                self.storage.clone()
            }
            matchers => Arc::new(Restricted::new(self.storage.clone(), matchers.into())),
        };
        if self.plan.extent == Extent::Shard {
            if let Some(done) = self.scan_projected(selection, &*storage).await? {
                return Ok(Selected::Done(vec![done]));
            }
        } else if let Some(partials) = self.push_down(selection, &storage).await? {
            return Ok(Selected::Partials(Some(partials)));
        }
        Ok(Selected::Stream(storage.select(self.plan.selections[selection].question(), &self.budget).await?))
    }

    /// Whether the query may read less than Prometheus would, because nobody sees its statistics.
    fn is_uncounted(&self) -> bool {
        self.pushing.as_ref().is_some_and(|pushing| pushing.allowed == PushDown::Uncounted)
    }

    fn narrowing(&self, selection: usize) -> &[Matcher] {
        if self.is_uncounted() { self.plan.narrowing(selection) } else { &[] }
    }

    /// Keeps the series of selections that several stages read at different times.
    async fn keep_shared(&self, all: Vec<Selected>) -> Result<Vec<Selected>, QueryError> {
        let levels = self.levels();
        let mut selected = Vec::with_capacity(all.len());
        for (selection, own) in all.into_iter().enumerate() {
            let Selected::Stream(stream) = own else {
                selected.push(own);
                continue;
            };
            let users = self.plan.stages.iter().enumerate().filter(|(_, stage)| stage.selection() == Some(selection));
            let mut used_at = users.map(|(id, _)| levels[id]);
            let first = used_at.next();
            if used_at.any(|level| Some(level) != first) {
                selected
                    .push(Selected::Kept(Arc::new(self.keep(stream, &self.plan.selections[selection].text).await?)));
            } else {
                selected.push(Selected::Stream(stream));
            }
        }
        Ok(selected)
    }

    async fn keep(&self, mut stream: SeriesStream, text: &str) -> Result<Kept, QueryError> {
        let mut batches = Vec::new();
        let mut charge = self.budget.charge(0, String::new)?;
        while let Some(batch) = stream.try_next().await? {
            let bytes: usize = batch.iter().map(Series::size_bytes).sum();
            charge.grow(bytes as u64, || text.to_owned())?;
            batches.push(batch);
        }
        Ok(Kept { batches, _charge: charge })
    }

    /// The number of levels of stages before each stage.
    fn levels(&self) -> Vec<usize> {
        let mut levels: Vec<usize> = Vec::with_capacity(self.plan.stages.len());
        for stage in &self.plan.stages {
            let level = stage.needs.iter().map(|need| levels[*need] + 1).max().unwrap_or(0);
            levels.push(level);
        }
        levels
    }

    /// # Errors
    /// If a subquery has too many steps.
    fn check_steps(&self) -> Result<(), QueryError> {
        if self.plan.has_too_many_steps(self.max_samples) { Err(QueryError::TooManySamples) } else { Ok(()) }
    }
}
