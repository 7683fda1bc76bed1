//! Stages that storage runs.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use model::{Labels, Matcher, ShardId};
use series::{
    CountParts, GroupOrder, Merge, PartialAggregate, PartialAggregates, PartialCounts, PartialGroup, PartialName,
    PushDownQuery, QueryError, Queryable, Restricted, ShardResult, ShardWork, count_series,
};

use super::Run;
use super::outputs::Outputs;
use super::stage::{Done, ReadyStage};
use crate::PushDown;
use crate::engine::depends_on_series;
use crate::plan::Plan;
use crate::purpose::Purpose;
use crate::scalar::StageId;
use crate::tally::Uniformity;

/// How storage may aggregate.
pub(crate) struct Pushing {
    /// The request to send to storage.
    pub(crate) query: PushDownQuery,
    pub(crate) allowed: PushDown,
    /// See [`QueryRequest::reads_order`](crate::QueryRequest::reads_order).
    pub(crate) reads_order: bool,
}

impl Run {
    /// Lets storage run the only stage of a selection, if both sides support it.
    pub(super) async fn push_down(
        &self,
        selection: usize,
        storage: &Arc<dyn Queryable>,
    ) -> Result<Option<PartialAggregates>, QueryError> {
        let Some(Pushing { query, allowed, .. }) = &self.pushing else { return Ok(None) };
        let Some(stage) = self.plan.pushable_stage(selection) else { return Ok(None) };
        let select = self.plan.selections[selection].question();
        if *allowed == PushDown::Uncounted
            && self.meter.is_none()
            && let Some(work) = self.plan.count_work(stage)
            && let Some(ShardResult::Count(CountParts { parts, charge })) =
                storage.shard_work(select.clone(), work, &self.budget).await?
        {
            self.workload.add_inputs(parts.iter().map(|part| part.groups.len() + part.series.len() / 32).sum());
            let counted = self.workload.run(move || partial_of_counts(count_series(parts))).await;
            self.pushed.store(true, Ordering::Relaxed);
            return Ok(Some(PartialAggregates::new(vec![counted], charge)));
        }
        let order = self.group_order(stage);
        // After an overlap, storage may leave out the sites that have moved.
        let attempts = if order == GroupOrder::Any { 2 } else { 1 };
        for _ in 0..attempts {
            let work = ShardWork::Aggregate(PushDownQuery { stage: stage as u32, order, ..query.clone() });
            let answer = storage.shard_work(select.clone(), work, &self.budget).await?;
            let Some(ShardResult::Aggregate(mut partials)) = answer else { break };
            if let Some(left_out) = partials.left_out.take()
                && !Box::pin(self.add_left_out(stage, left_out, storage, &mut partials)).await?
            {
                partials.feedback.report(&Merge::Impossible);
                break;
            }
            // The hashes of series are only sorted.
            self.workload
                .add_inputs(partials.parts.iter().map(|part| part.groups.len() + part.series.len() / 32).sum());
            let plan = self.plan.clone();
            let allowed = *allowed;
            let (merge, mut partials) =
                self.workload.run(move || (check(&plan, stage, &partials, allowed), partials)).await;
            partials.feedback.report(&merge);
            match merge {
                Merge::Done => {
                    self.pushed.store(true, Ordering::Relaxed);
                    return Ok(Some(partials));
                }
                Merge::Overlapping(_) => {}
                Merge::Impossible => break,
            }
        }
        Ok(None)
    }

    /// Aggregates the series that storage has left out, as a further part. Returns false if that is not possible.
    async fn add_left_out(
        &self,
        stage: StageId,
        left_out: Matcher,
        storage: &Arc<dyn Queryable>,
        partials: &mut PartialAggregates,
    ) -> Result<bool, QueryError> {
        let storage = Restricted::new(storage.clone(), [left_out].into());
        // The samples of a series are merged by all its labels, so it must not be projected.
        let mut part = match self.aggregate_here(stage, GroupOrder::FirstSeries, &storage).await {
            Ok(Some(part)) => part,
            Ok(None) => return Ok(false),
            Err(error) if depends_on_series(&error) => return Ok(false),
            Err(error) => return Err(error),
        };
        // No other part has one of its series, so its hashes need not be comparable with theirs.
        part.is_projected = partials.parts.iter().any(|other| other.is_projected && !other.series.is_empty());
        partials.charge.grow(part.size_bytes() as u64, String::new)?;
        partials.parts.push(part);
        Ok(true)
    }

    /// The order that the groups of a stage must have if storage runs it. PromQL defines none for a result that is not sorted.
    pub(super) fn group_order(&self, stage: StageId) -> GroupOrder {
        let is_read = self.pushing.as_ref().is_some_and(|it| it.reads_order) || self.plan.reads_order_of(stage);
        if self.is_uncounted() && !is_read { GroupOrder::Any } else { GroupOrder::FirstSeries }
    }

    /// Merges the partial aggregates of a stage.
    pub(super) async fn merge_parts(
        &self,
        stage: ReadyStage,
        partials: PartialAggregates,
    ) -> Result<Vec<Done>, QueryError> {
        let mut accumulator = stage.start_accumulator(Purpose::Result, &self.budget, &self.watch, self.max_samples)?;
        let kind = stage.source_kind();
        let meter = self.meter.clone();
        let done = self.workload.run(move || {
            let PartialAggregates { parts, are_in_order, charge, .. } = partials;
            accumulator.merge_parts(parts, are_in_order)?;
            if let Some(meter) = meter {
                meter.read_by(kind, accumulator.source_record())?;
            }
            drop(charge);
            accumulator.finish()
        });
        Ok(vec![done.await?])
    }

    /// Runs a stage over some of its series, whose result is merged with others. `None` if that is not possible.
    ///
    /// # Errors
    /// As [`Run::execute`].
    pub(crate) async fn aggregate_here(
        &self,
        id: StageId,
        order: GroupOrder,
        storage: &dyn Queryable,
    ) -> Result<Option<PartialAggregate>, QueryError> {
        self.check_steps()?;
        let Some(selection) = self.plan.stages[id].selection() else { return Ok(None) };
        let stage = ReadyStage::new(&self.plan, id, &Outputs::new(self.plan.stages.len()), &self.budget)?;
        let mut select = self.plan.selections[selection].question();
        if order == GroupOrder::Any {
            select.hints.projection = self.plan.needed_labels(id);
        }
        let is_projected = select.hints.projection.is_some();
        let series = storage.select(select, &self.budget).await?;
        let Some(gathered) = self.gather(selection, vec![stage], series, Purpose::Part(order)).await? else {
            return Ok(None);
        };
        Ok(self.workload.run(move || gathered.into_partial(is_projected)).await)
    }
}

/// The numbers of series of groups, as the partial aggregate of a count at one step.
fn partial_of_counts(counts: Vec<(Labels, u64)>) -> PartialAggregate {
    let size: u64 = counts.iter().map(|(_, count)| count).sum();
    let group = |(labels, count): (Labels, u64)| PartialGroup {
        labels,
        name: PartialName::Kept,
        first_step: 0,
        columns: vec![vec![count as f64]],
    };
    PartialAggregate {
        groups: counts.into_iter().map(group).collect(),
        series: Vec::new(),
        is_projected: false,
        metadata: None,
        counts: vec![PartialCounts { changes: vec![size as i64, -(size as i64)], size, ..PartialCounts::default() }],
        remark: None,
        sites: Vec::new(),
    }
}

/// Whether the parts can be merged, with the same result as over all series together.
fn check(plan: &Plan, id: StageId, partials: &PartialAggregates, allowed: PushDown) -> Merge {
    let stage = &plan.stages[id];
    let parts = &partials.parts;
    let steps = stage.grid.len().max(stage.sink_grid.len());
    let operations = stage.operations.len();
    let fit =
        parts.iter().all(|part| is_sound(part, stage.sink_grid.len(), steps) && part.counts.len() == operations + 1)
            && are_alike(parts.iter().filter_map(|part| part.metadata.as_ref()))
            && are_alike(parts.iter().filter_map(|part| part.remark.as_ref()))
            && are_alike(parts.iter().filter(|part| !part.series.is_empty()).map(|part| &part.is_projected))
            && (allowed == PushDown::Uncounted || partials.are_in_order || have_exact_peaks(parts, operations + 1));
    if !fit {
        return Merge::Impossible;
    }
    let repeated = repeated_series(parts);
    if repeated.is_empty() {
        return Merge::Done;
    }
    let overlaps = |part: &PartialAggregate| part.series.iter().any(|hash| repeated.binary_search(hash).is_ok());
    let shards = partials.shards.iter().zip(parts).filter(|(_, part)| overlaps(part));
    let shards: BTreeSet<ShardId> = shards.map(|(shard, _)| *shard).collect();
    if shards.len() < 2 { Merge::Impossible } else { Merge::Overlapping(shards) }
}

/// More samples than any query has: larger counts are invalid, and their sums might overflow.
const MOST_SAMPLES: u64 = 1 << 48;

/// Whether a part has the expected number of steps and valid counts: it comes from another node.
pub(crate) fn is_sound(part: &PartialAggregate, sink_steps: usize, steps: usize) -> bool {
    let groups = part.groups.iter().all(|group| {
        let len = group.columns.first().map_or(0, Vec::len);
        let end = (group.first_step as usize).saturating_add(len);
        end <= sink_steps && group.columns.iter().all(|column| column.len() == len || column.is_empty())
    });
    let counts = part.counts.iter().all(|counts| {
        let [size, peak, rest, alike] = [counts.size, counts.peak, counts.rest, counts.alike];
        let changes = counts.changes.iter().map(|change| change.unsigned_abs());
        let reads = counts.queryable.iter().chain(&counts.new).copied();
        counts.changes.len() <= steps + 1
            && counts.queryable.len() <= steps
            && counts.new.len() <= steps
            && [size, peak, rest, alike].into_iter().chain(changes).chain(reads).all(|count| count < MOST_SAMPLES)
    });
    groups && counts
}

fn are_alike<'a, T: PartialEq + 'a>(mut all: impl Iterator<Item = &'a T>) -> bool {
    let first = all.next();
    all.all(|other| Some(other) == first)
}

/// The hashes, ascending, of the series that are in two parts, whose samples would have to be merged first. Two series with the
/// same hash are treated as one.
fn repeated_series(parts: &[PartialAggregate]) -> Vec<u64> {
    let mut all: Vec<u64> = parts.iter().flat_map(|part| part.series.iter().copied()).collect();
    // The stable sort detects these ascending runs.
    all.sort();
    all.windows(2).filter(|pair| pair[0] == pair[1]).map(|pair| pair[0]).collect()
}

/// Whether the peak of samples in memory does not depend on the order of the series.
fn have_exact_peaks(parts: &[PartialAggregate], operations: usize) -> bool {
    (0..operations).all(|at| {
        let mut alike = Uniformity::None;
        parts.iter().for_each(|part| alike.absorb(Uniformity::of(&part.counts[at])));
        alike != Uniformity::Not
    })
}
