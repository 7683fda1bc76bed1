//! Reads series from storage, for all stages that need them.

use std::sync::Arc;

use futures::{StreamExt, TryStreamExt, stream};
use model::TimeRange;
use series::{
    Budget, Charge, GroupOrder, Hour, HourFields, PartialAggregate, QueryError, Queryable, Samples, Series,
    SeriesStream,
};

use super::Run;
use super::outputs::{Charged, Outputs};
use super::stage::{Accumulator, Done, Piece, ReadyStage};
use super::workload::SHORT;
use crate::grid::Grid;
use crate::identity::{Identity, Naming};
use crate::info::Info;
use crate::ledger::{NodeId, NodeKind, Record};
use crate::plan::Selection;
use crate::purpose::Purpose;
use crate::range::Frames;
use crate::read::{ReadContext, add_last_values, remove_stale};
use crate::table::Table;
use crate::tally::Tally;
use crate::watch::Watch;

/// The number of series per batch: some milliseconds of work.
const PIECE_SERIES: usize = 256;
/// The same if only the newest sample of each series is read.
const PIECE_NEWEST: usize = 1024;
/// A group of one step is not much larger than a series, so it takes this many series to show that groups don't pay.
const TRIAL_SERIES_AT_ONE_STEP: usize = 16_384;
/// The deadline and the memory are checked after this many series with few samples.
const SAMPLES_PER_CHECK: usize = 64;
/// The number of batches that may be in progress or waiting to be merged.
const PIECES_AHEAD: usize = 8;

/// Stages over the same series.
struct Scan {
    stages: Vec<ReadyStage>,
    selection: Selection,
    watch: Watch,
    budget: Budget,
    purpose: Purpose,
}

/// The results of all stages for some series, with their budget charge.
struct Evaluated {
    pieces: Vec<Piece>,
    /// The hashes of the series, if the result is partial.
    hashes: Vec<u64>,
    /// Whether the values can be aggregated in parts with the same result.
    is_mergeable: bool,
    _charge: Charge,
}

/// The results of all stages for all series.
pub(super) struct Gathered {
    accumulators: Vec<Accumulator>,
    /// The hashes of the series, if the result is partial.
    hashes: Vec<u64>,
    /// The budget charge of the hashes.
    charge: Charge,
}

impl Gathered {
    /// The result of the only stage as a partial aggregate. `None` if that is not possible.
    pub(super) fn into_partial(mut self, is_projected: bool) -> Option<PartialAggregate> {
        self.hashes.sort_unstable();
        let partial = self.accumulators.pop()?.into_partial(self.hashes, is_projected);
        drop(self.charge);
        partial
    }
}

impl Run {
    /// Reads each series once for all stages. Batches are evaluated concurrently but merged in order, so that results
    /// do not depend on the number of threads.
    pub(super) async fn scan(
        &self,
        selection: usize,
        stages: Vec<ReadyStage>,
        series: SeriesStream,
    ) -> Result<Vec<Done>, QueryError> {
        match self.gather(selection, stages, series, Purpose::Result).await? {
            Some(Gathered { accumulators, .. }) => {
                self.workload.run(move || accumulators.into_iter().map(Accumulator::finish).collect()).await
            }
            None => Ok(Vec::new()),
        }
    }

    /// Runs the only stage of a selection over series with only the labels that it needs. `None` if the result could then differ.
    pub(super) async fn scan_projected(
        &self,
        selection: usize,
        storage: &dyn Queryable,
    ) -> Result<Option<Done>, QueryError> {
        let Some(id) = self.plan.only_user(selection).filter(|id| self.group_order(*id) == GroupOrder::Any) else {
            return Ok(None);
        };
        let Some(needed) = self.plan.needed_labels(id) else { return Ok(None) };
        let stage = ReadyStage::new(&self.plan, id, &Outputs::new(self.plan.stages.len()), &self.budget)?;
        let mut select = self.plan.selections[selection].question();
        select.hints.projection = Some(needed);
        let series = storage.select(select, &self.budget).await?;
        let gathered = self.gather(selection, vec![stage], series, Purpose::Projected).await?;
        let accumulator = gathered.and_then(|mut gathered| gathered.accumulators.pop());
        let Some(accumulator) = accumulator.filter(|it| !it.may_have_merged_series()) else { return Ok(None) };
        self.workload.run(move || accumulator.finish()).await.map(Some)
    }

    /// Reads each series once, up to the stages' sinks. `None` if the values do not allow the purpose.
    pub(super) async fn gather(
        &self,
        selection: usize,
        stages: Vec<ReadyStage>,
        series: SeriesStream,
        purpose: Purpose,
    ) -> Result<Option<Gathered>, QueryError> {
        let mut accumulators: Vec<Accumulator> = Vec::with_capacity(stages.len());
        for stage in &stages {
            accumulators.push(stage.start_accumulator(purpose, &self.budget, &self.watch, self.max_samples)?);
        }
        let selection = self.plan.selections[selection].clone();
        let text = selection.text.clone();
        let piece_series = if selection.hints.newest_only { PIECE_NEWEST } else { PIECE_SERIES };
        let trial_series = if selection.hints.step_ms == 0 { TRIAL_SERIES_AT_ONE_STEP } else { PIECE_SERIES };
        let scan = Scan { stages, selection, watch: self.watch.clone(), budget: self.budget.clone(), purpose };
        let scan = Arc::new(scan);
        let mut hashes = Vec::new();
        let mut charge = self.budget.charge(0, String::new)?;
        let pieces = series.map_ok(|batch| stream::iter(split(batch, piece_series).into_iter().map(Ok))).try_flatten();
        let mut evaluated = pieces
            .map(|piece: Result<Vec<Series>, QueryError>| {
                let scan = scan.clone();
                async move {
                    let piece = piece?;
                    let cost = self.workload.add_series(&piece);
                    self.workload
                        .run_costing(cost, move || scan.evaluate(&piece, cost <= SHORT))
                        .await
                        .map(|done| (done, cost))
                }
            })
            .buffered(PIECES_AHEAD);
        while let Some(evaluated) = evaluated.next().await {
            let (mut evaluated, cost) = evaluated?;
            if !evaluated.is_mergeable {
                return Ok(None);
            }
            if let Some(meter) = &self.meter {
                let kinds = scan.stages.iter().map(ReadyStage::source_kind);
                kinds.zip(&evaluated.pieces).try_for_each(|(kind, piece)| meter.read_by(kind, &piece.records[0]))?;
            }
            hashes.append(&mut evaluated.hashes);
            charge.resize(hashes.capacity() as u64 * size_of::<u64>() as u64, || text.clone())?;
            accumulators = self.workload.run_costing(cost, move || accumulate(accumulators, evaluated)).await?;
            let is_told = hashes.len() >= trial_series;
            if is_told && !accumulators.iter().all(|accumulator| accumulator.pays(hashes.len())) {
                return Ok(None);
            }
        }
        Ok(Some(Gathered { accumulators, hashes, charge }))
    }

    /// Computes a stage that adds labels of info metrics, whose selection depends on the stage's input.
    pub(super) async fn compute_info(
        &self,
        stage: ReadyStage,
        base: Charged,
        info: Arc<Info>,
        node: NodeId,
    ) -> Result<Vec<Done>, QueryError> {
        let grid = self.plan.stages[stage.id].grid;
        let mut table = Table::new();
        let mut count = 0;
        let mut charge = self.budget.charge(0, String::new)?;
        for selection in info.selections(&base.table, grid) {
            let mut series = self.select(&selection).await?;
            let read = InfoRead { info: info.clone(), range: selection.range, grid, watch: self.watch.clone() };
            let read = Arc::new(read);
            while let Some(batch) = series.try_next().await? {
                let read = read.clone();
                self.workload.add_series(&batch);
                let read_series;
                (table, read_series) = self.workload.run(move || read.add(table, &batch)).await?;
                count += read_series;
                charge.resize(table.size_bytes() as u64, || selection.text.clone())?;
            }
        }
        let counted = Record { tally: Tally::of(&table, grid), series: count, ..Record::default() };
        if let Some(meter) = &self.meter {
            meter.read_by(NodeKind::Selector, &counted)?;
        }
        let mut done = self.compute(stage, base, Some(Charged { table, _charge: Some(charge) })).await?;
        if let Some(done) = done.first_mut() {
            done.records.push((node, counted));
        }
        Ok(done)
    }
}

/// The parameters of reading info series.
struct InfoRead {
    info: Arc<Info>,
    range: TimeRange,
    grid: Grid,
    watch: Watch,
}

impl InfoRead {
    /// Adds info series to a table, and returns the number of series with samples.
    fn add(&self, mut table: Table, batch: &[Series]) -> Result<(Table, u64), QueryError> {
        let mut samples = Samples::new();
        let mut count = 0;
        let mut record = Record::default();
        // Names are kept, since they distinguish info metrics.
        let context = ReadContext {
            grid: self.grid,
            naming: Naming::Delayed,
            args: &[],
            is_storage: true,
            hours: None,
            is_approximate: false,
        };
        let mut frames = Frames::default();
        for series in batch {
            self.watch.check()?;
            series.read(self.range, &mut samples)?;
            count += u64::from(!samples.is_empty());
            let id = Identity::new(series.labels.clone());
            self.info.reader().read(id, &samples, context, &mut frames, &mut table, &mut record)?;
        }
        Ok((table, count))
    }
}

impl Scan {
    /// The results of each stage for these series.
    fn evaluate(&self, piece: &[Series], is_short: bool) -> Result<Evaluated, QueryError> {
        let mut pieces: Vec<Piece> = self.stages.iter().map(|stage| stage.start_piece(&self.watch)).collect();
        let mut samples = Samples::new();
        let mut hours = self.selection.hints.hourly.then(Vec::new);
        let mut charge = self.budget.charge(0, String::new)?;
        let mut hashes = Vec::new();
        let mut is_mergeable = true;
        let hour_range = Hour::around(self.selection.range);
        let hour_fields = self.stages.iter().fold(HourFields::LAST, |fields, stage| fields | stage.hour_fields());
        for (at, series) in piece.iter().enumerate() {
            let is_checked =
                !(is_short || self.selection.hints.newest_only) || at % SAMPLES_PER_CHECK == 0 || at + 1 == piece.len();
            if is_checked {
                self.watch.check()?;
            }
            match &mut hours {
                Some(hours) => {
                    series.read_hour_fields(hour_range, hour_fields, hours, &mut samples)?;
                    add_last_values(hours, &mut samples);
                }
                None => series.read(self.selection.range, &mut samples)?,
            }
            if samples.is_empty() {
                continue;
            }
            if matches!(self.purpose, Purpose::Part(_)) {
                hashes.push(series.labels.series_hash().0);
            }
            for sees_staleness in [true, false] {
                if !sees_staleness {
                    remove_stale(&mut samples);
                }
                for (stage, piece) in self.stages.iter().zip(&mut pieces) {
                    if stage.sees_staleness() != sees_staleness {
                        continue;
                    }
                    piece.records[0].series += 1;
                    let id = Identity::new(series.labels.clone());
                    match stage.reduced(&samples) {
                        Some(reduced) => stage.read(id, &reduced, hours.as_deref(), piece)?,
                        None => stage.read(id, &samples, hours.as_deref(), piece)?,
                    }
                }
            }
            if is_checked {
                let bytes = samples.size_bytes() + pieces.iter().map(Piece::size_bytes).sum::<usize>();
                charge.resize(bytes as u64, || self.selection.text.clone())?;
            }
        }
        for (stage, piece) in self.stages.iter().zip(&mut pieces) {
            self.watch.check()?;
            stage.operate(piece)?;
            is_mergeable &= stage.allows(self.purpose, piece);
        }
        Ok(Evaluated { pieces, hashes, is_mergeable, _charge: charge })
    }
}

fn accumulate(mut accumulators: Vec<Accumulator>, evaluated: Evaluated) -> Result<Vec<Accumulator>, QueryError> {
    for (accumulator, piece) in accumulators.iter_mut().zip(evaluated.pieces) {
        accumulator.fold(piece)?;
    }
    Ok(accumulators)
}

/// Splits a batch for parallel evaluation.
fn split(batch: Vec<Series>, piece_series: usize) -> Vec<Vec<Series>> {
    if (1..=piece_series).contains(&batch.len()) {
        return vec![batch];
    }
    let mut series = batch.into_iter();
    std::iter::from_fn(|| (series.len() > 0).then(|| series.by_ref().take(piece_series).collect())).collect()
}
