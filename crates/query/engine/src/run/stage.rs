//! Stages whose dependencies are done.

mod partial;

use std::sync::Arc;

use model::{CounterReset, Histogram, METRIC_NAME, MatchOp, Matcher};
use promql::Span;
use series::{Budget, Charge, Hour, HourFields, QueryError, Samples};

use super::outputs::Outputs;
use crate::aggregate::Parameter;
use crate::annotation::AnnotationKind;
use crate::buckets::BucketsSink;
use crate::grid::Grid;
use crate::identity::{Identity, Naming};
use crate::join::JoinContext;
use crate::ledger::{NodeId, NodeKind, Record};
use crate::plan::{Plan, SinkPlan, Source, Stage};
use crate::purpose::Purpose;
use crate::query::Extent;
use crate::range::{Frames, RangeCall, RangeFunction};
use crate::read::{ReadContext, Reader, Reading, statistics_of};
use crate::scalar::{Scalar, StageId};
use crate::sink::{Absent, Collect, Output, Sink, Sort, ToScalar};
use crate::table::{Row, Table};
use crate::tally::Tally;
use crate::unique::{FirstOfDuplicates, Unique};
use crate::vector::VectorContext;
use crate::watch::{INTERMEDIATE, Reservation, Watch};

/// The most memory of the first columns of new groups, before the budget is asked again.
const UNCHARGED_BYTES: usize = 4 << 20;

/// A stage with the values of all scalars that it depends on.
pub(super) struct ReadyStage {
    plan: Arc<Plan>,
    pub(super) id: StageId,
    source_scalars: Vec<Scalar>,
    /// The scalars of each operation.
    operation_scalars: Vec<Vec<Scalar>>,
    sink_scalars: Vec<Scalar>,
    /// The budget charge of the rows in progress.
    _charge: Charge,
}

/// Some series of a stage, before they reach the sink.
pub(super) struct Piece {
    pub(super) table: Table,
    /// The counts of the source, and of each operation.
    pub(super) records: Vec<Record>,
    uniques: Vec<Unique>,
    /// The positions of windows, which many series share.
    frames: Frames,
    /// What the stage has added to the series that it has read.
    memory: Reservation,
}

impl Piece {
    /// The approximate size in memory.
    pub(super) fn size_bytes(&self) -> usize {
        self.table.size_bytes() + self.frames.size_bytes()
    }
}

/// The sink of a stage, with its counts.
pub(super) struct Accumulator {
    plan: Arc<Plan>,
    stage: StageId,
    sink: Box<dyn Sink>,
    sink_record: Record,
    records: Vec<Record>,
    uniques: Vec<Unique>,
    /// Takes the place of the checks of `uniques` where labels of estimated samples are changed.
    duplicates: Option<FirstOfDuplicates>,
    charge: Charge,
    max_samples: u64,
}

/// The output of a stage.
pub(super) struct Done {
    pub(super) stage: StageId,
    pub(super) output: Output,
    pub(super) charge: Charge,
    pub(super) records: Vec<(NodeId, Record)>,
}

impl ReadyStage {
    /// # Errors
    /// If not even a single row fits into the budget.
    pub(super) fn new(plan: &Arc<Plan>, id: StageId, outputs: &Outputs, budget: &Budget) -> Result<Self, QueryError> {
        let stage = &plan.stages[id];
        let steps = stage.grid.len().max(stage.sink_grid.len());
        let charge = budget.charge(2 * steps as u64 * size_of::<f64>() as u64, || subject(plan, stage))?;
        let evaluate = |scalar: &crate::scalar::ScalarExpr, grid: Grid| scalar.evaluate(grid, &|id| outputs.scalar(id));
        let source_scalars = match &stage.source {
            Source::Select { args, .. } | Source::Subquery { args, .. } => {
                args.iter().map(|arg| evaluate(arg, stage.grid)).collect()
            }
            Source::Vector(value) => vec![evaluate(value, stage.grid)],
            _ => Vec::new(),
        };
        let operation_scalars = stage.operations.iter().map(|operation| {
            operation.op.scalars().into_iter().map(|scalar| evaluate(scalar, operation.grid)).collect()
        });
        let sink_scalars = match &stage.sink {
            SinkPlan::Aggregate(_, parameter) => {
                parameter.iter().map(|scalar| evaluate(scalar, stage.sink_grid)).collect()
            }
            SinkPlan::Buckets(_, scalars) => scalars.iter().map(|scalar| evaluate(scalar, stage.sink_grid)).collect(),
            _ => Vec::new(),
        };
        let operation_scalars = operation_scalars.collect();
        Ok(Self { plan: plan.clone(), id, source_scalars, operation_scalars, sink_scalars, _charge: charge })
    }

    pub(super) fn id(&self) -> StageId {
        self.id
    }

    /// How Prometheus would evaluate the source.
    pub(super) fn source_kind(&self) -> NodeKind {
        self.stage().node.map_or(NodeKind::Vector, |node| self.plan.nodes[node].kind)
    }

    fn stage(&self) -> &Stage {
        &self.plan.stages[self.id]
    }

    /// Whether staleness markers affect what is read from storage.
    pub(super) fn sees_staleness(&self) -> bool {
        match &self.stage().source {
            Source::Select { reader, .. } => reader.sees_staleness(),
            _ => false,
        }
    }

    /// What it reads of aggregates.
    pub(super) fn hour_fields(&self) -> HourFields {
        let fields = match &self.stage().source {
            Source::Select { reader, .. } => reader.hour_fields(self.plan.is_approximate),
            _ => None,
        };
        fields.unwrap_or(HourFields::LAST)
    }

    /// The samples without unused parts, if more than the counts and sums of histograms is used.
    pub(super) fn reduced(&self, samples: &Samples) -> Option<Samples> {
        match &self.stage().source {
            Source::Select { only_statistics: true, reader, .. } if !samples.histograms.is_empty() => {
                Some(statistics_of(samples, reader, self.stage().grid))
            }
            _ => None,
        }
    }

    /// Whether the values of a piece can be aggregated in parts with the same result.
    pub(super) fn allows(&self, purpose: Purpose, piece: &Piece) -> bool {
        match &self.stage().sink {
            SinkPlan::Aggregate(aggregate, _) => aggregate.allows(purpose, &piece.table),
            _ => !matches!(purpose, Purpose::Part(_)),
        }
    }

    pub(super) fn start_piece(&self, watch: &Watch) -> Piece {
        let count = self.stage().operations.len() + 1;
        let mut records = Vec::new();
        let mut uniques = Vec::new();
        records.resize_with(count, Record::default);
        uniques.resize_with(count, Unique::default);
        Piece { table: Table::new(), records, uniques, frames: Frames::default(), memory: watch.reservation() }
    }

    fn read_context(&self, is_storage: bool) -> ReadContext<'_> {
        ReadContext {
            grid: self.stage().grid,
            naming: self.plan.naming,
            args: &self.source_scalars,
            is_storage,
            hours: None,
            is_approximate: self.plan.is_approximate,
        }
    }

    /// Reads a series from storage.
    ///
    /// # Errors
    /// If the function does not support the samples.
    pub(super) fn read(
        &self,
        id: Identity,
        samples: &Samples,
        hours: Option<&[Hour]>,
        piece: &mut Piece,
    ) -> Result<(), QueryError> {
        match &self.stage().source {
            Source::Select { reader, .. } => {
                let Piece { table, records, frames, .. } = piece;
                reader.read(
                    id,
                    samples,
                    ReadContext { hours, ..self.read_context(true) },
                    frames,
                    table,
                    &mut records[0],
                )
            }
            _ => Ok(()),
        }
    }

    /// A piece with all series, computed from tables.
    ///
    /// # Errors
    /// If the tables are invalid input for the stage.
    pub(super) fn piece_of_tables(&self, first: Table, second: Table, watch: &Watch) -> Result<Piece, QueryError> {
        let mut piece = self.start_piece(watch);
        let stage = self.stage();
        match &stage.source {
            Source::Subquery { steps, call, .. } => self.read_subquery(first, *steps, call, &mut piece, watch)?,
            Source::Join { join, .. } => {
                let record = &mut piece.records[0];
                let unique = &mut piece.uniques[0];
                let context = JoinContext {
                    grid: stage.grid,
                    naming: self.plan.naming,
                    is_approximate: self.plan.is_approximate,
                    has_no_duplicates: self.plan.naming == Naming::Eager && !self.plan.is_approximate,
                    is_partial: self.plan.extent != Extent::All,
                    watch,
                };
                piece.table = join.apply(first, second, context, record)?;
                if join.drops_name() && checks_changed_labels(&self.plan, stage.grid) {
                    unique.see_changed(&piece.table);
                }
            }
            Source::Vector(_) => {
                let mut row = piece.table.start_row(stage.grid.len());
                for (to, value) in row.floats().iter_mut().zip(self.source_scalars[0].values(stage.grid.len())) {
                    *to = value;
                }
                row.finish(Identity::new(model::Labels::empty()));
            }
            Source::Info { info, .. } => {
                piece.table = info.combine(&first, &second, stage.grid, watch)?;
                piece.uniques[0].see_changed(&piece.table);
            }
            Source::Stage(_) | Source::Select { .. } => piece.table = first,
        }
        self.operate(&mut piece)?;
        Ok(piece)
    }

    fn read_subquery(
        &self,
        table: Table,
        steps: Grid,
        call: &RangeCall,
        piece: &mut Piece,
        watch: &Watch,
    ) -> Result<(), QueryError> {
        let table = table.merged()?;
        let mut samples = Samples::new();
        let Piece { table: results, records, frames, memory, .. } = piece;
        for row in table.rows() {
            watch.check()?;
            memory.set(results.size_bytes() + frames.size_bytes())?;
            to_samples(row, steps, &mut samples);
            call.read(row.id.clone(), &samples, self.read_context(false), frames, results, &mut records[0])?;
        }
        Ok(())
    }

    /// Applies all operations to the series of a piece, and counts their values.
    ///
    /// # Errors
    /// If the budget is exhausted.
    pub(super) fn operate(&self, piece: &mut Piece) -> Result<(), QueryError> {
        let stage = self.stage();
        if stage.node.is_some() {
            piece.records[0].tally = Tally::of(&piece.table, stage.grid);
        }
        let is_read = matches!(stage.source, Source::Select { .. } | Source::Subquery { .. });
        if is_read && may_merge_series(stage, self.plan.naming) {
            piece.uniques[0].see(&piece.table);
        }
        for (at, operation) in stage.operations.iter().enumerate() {
            let scalars = &self.operation_scalars[at];
            let context = VectorContext { grid: operation.grid, naming: self.plan.naming, scalars };
            let record = &mut piece.records[at + 1];
            let unique = &mut piece.uniques[at + 1];
            operation.op.apply(&mut piece.table, context, record, unique, &mut piece.memory)?;
            piece.memory.add(unique.size_bytes())?;
            if operation.node.is_some() {
                record.tally = Tally::of(&piece.table, operation.grid);
            }
        }
        Ok(())
    }

    /// Whether two series may get the same labels: these are changed, or series of several metrics lose their names.
    fn may_have_duplicates(&self) -> bool {
        let stage = self.stage();
        let naming = self.plan.naming;
        let is_name = |matcher: &Matcher| matcher.name() == METRIC_NAME && matcher.op() == MatchOp::Equal;
        let has_one_name = stage.selection().is_some_and(|at| self.plan.selections[at].matchers.iter().any(is_name));
        let may_merge =
            may_merge_series(stage, naming) || stage.operations.iter().any(|it| it.op.may_merge_series(naming));
        stage.operations.iter().any(|it| it.op.sets_label()) || may_merge && !has_one_name
    }

    /// The sink of the stage.
    ///
    /// # Errors
    /// If the budget is exhausted.
    pub(super) fn start_accumulator(
        &self,
        purpose: Purpose,
        budget: &Budget,
        watch: &Watch,
        max_samples: u64,
    ) -> Result<Accumulator, QueryError> {
        let stage = self.stage();
        let mut sink_record = Record::default();
        let mut scalars = self.sink_scalars.clone();
        let steps = stage.sink_grid.len();
        let sink: Box<dyn Sink> = match &stage.sink {
            SinkPlan::Collect => Box::new(Collect::default()),
            SinkPlan::Scalar => Box::new(ToScalar::new(steps)),
            SinkPlan::Absent(id) => Box::new(Absent::new(id.clone(), steps)),
            SinkPlan::Sort(by) => Box::new(Sort::new(by.clone())),
            SinkPlan::Aggregate(aggregate, _) => {
                let parameter = Parameter::new(scalars.pop().unwrap_or(Scalar::Constant(0.0)), stage.sink_grid);
                aggregate.sink(parameter, stage.sink_grid, purpose, watch, &mut sink_record)
            }
            SinkPlan::Buckets(call, _) => {
                Box::new(BucketsSink::new((**call).clone(), scalars, stage.sink_grid, watch.clone()))
            }
        };
        let Piece { mut records, uniques, .. } = self.start_piece(watch);
        for (operation, record) in stage.operations.iter().zip(&mut records[1..]) {
            if let Some((span, annotation)) = operation.op.annotation() {
                record.annotations.add(span, annotation.clone(), "");
            }
        }
        let duplicates =
            (self.plan.is_approximate && self.may_have_duplicates()).then(|| FirstOfDuplicates::new(steps));
        let charge = budget.charge(0, String::new)?;
        let plan = self.plan.clone();
        let stage = self.id;
        Ok(Accumulator { plan, stage, sink, sink_record, records, uniques, duplicates, charge, max_samples })
    }
}

impl Accumulator {
    /// Adds further series.
    ///
    /// # Errors
    /// If there are too many series, or they make the query fail.
    pub(super) fn fold(&mut self, mut piece: Piece) -> Result<(), QueryError> {
        for (own, other) in self.records.iter_mut().zip(piece.records) {
            own.absorb(other);
            own.check(self.max_samples)?;
        }
        for (own, other) in self.uniques.iter_mut().zip(piece.uniques) {
            own.absorb(other);
        }
        if self.duplicates.as_mut().is_some_and(|duplicates| duplicates.keep(&mut piece.table)) {
            self.sink_record.annotations.add(Span::default(), AnnotationKind::OverlappingEstimates, "");
        }
        drop(piece.memory);
        let stage = &self.plan.stages[self.stage];
        // Each series may begin a group, which has columns for all steps, however few the series has.
        let rows = (UNCHARGED_BYTES / (stage.sink_grid.len().max(1) * size_of::<f64>())).max(1);
        if matches!(stage.sink, SinkPlan::Aggregate(..)) && piece.table.len() > rows {
            return piece.table.chunks(rows).try_for_each(|chunk| self.fold_table(chunk));
        }
        self.fold_table(piece.table)
    }

    fn fold_table(&mut self, table: Table) -> Result<(), QueryError> {
        self.sink.fold(table, &mut self.sink_record)?;
        let bytes = self.sink.size_bytes()
            + self.uniques.iter().map(Unique::size_bytes).sum::<usize>()
            + self.duplicates.as_ref().map_or(0, FirstOfDuplicates::size_bytes);
        self.charge.resize(bytes as u64, || subject(&self.plan, &self.plan.stages[self.stage]))
    }

    /// Finishes the result of the stage.
    ///
    /// # Errors
    /// If two series have the same labels, or the series make the query fail otherwise.
    pub(super) fn finish(mut self) -> Result<Done, QueryError> {
        let stage = &self.plan.stages[self.stage];
        let mut uniques = self.uniques.into_iter().filter(|_| self.duplicates.is_none());
        if let Some(unique) = uniques.next().filter(|_| may_merge_series(stage, self.plan.naming)) {
            unique.check()?;
        }
        for (operation, unique) in stage.operations.iter().zip(uniques) {
            if operation.op.may_merge_series(self.plan.naming) {
                unique.check()?;
            }
        }
        let output = self.sink.finish(&mut self.sink_record)?;
        // Series from storage have the same order in every range.
        self.sink_record.has_ties &= stage.selection().is_none();
        if let (SinkPlan::Buckets(..), Output::Table(table)) = (&stage.sink, &output)
            && checks_changed_labels(&self.plan, stage.sink_grid)
        {
            let mut unique = Unique::default();
            unique.see_changed(table);
            unique.check()?;
        }
        let bytes = match &output {
            Output::Table(table) => {
                self.sink_record.tally = Tally::of(table, stage.sink_grid);
                table.size_bytes()
            }
            Output::Scalar(values) => values.len() * size_of::<f64>(),
        };
        self.charge.resize(bytes as u64, || subject(&self.plan, stage))?;
        let nodes = std::iter::once(stage.node).chain(stage.operations.iter().map(|operation| operation.node));
        let mut records: Vec<(NodeId, Record)> =
            nodes.zip(self.records).filter_map(|(node, record)| Some((node?, record))).collect();
        match stage.sink_node {
            Some(node) => records.push((node, self.sink_record)),
            // A sink that is not counted may still add annotations.
            None => {
                if let Some((_, record)) = records.last_mut() {
                    record.annotations.absorb(self.sink_record.annotations);
                }
            }
        }
        Ok(Done { stage: self.stage, output, charge: self.charge, records })
    }
}

/// Whether two series of a stage's source may get the same labels, which is an error if both have a value at a step.
fn may_merge_series(stage: &Stage, naming: Naming) -> bool {
    match &stage.source {
        Source::Select { reader: Reader::Range(call), .. } | Source::Subquery { call, .. } => {
            let drops_name = !call.function.keeps_name() && call.function != RangeFunction::AbsentOverTime;
            naming == Naming::Eager && drops_name
        }
        Source::Select { reader: Reader::Instant { what: Reading::Time | Reading::StartTime, .. }, .. } => {
            naming == Naming::Eager
        }
        Source::Join { .. } | Source::Info { .. } => true,
        _ => false,
    }
}

/// Whether duplicates among changed labels are an error at once. If names are dropped at the end of an instant query,
/// only then.
fn checks_changed_labels(plan: &Plan, grid: Grid) -> bool {
    plan.naming == Naming::Eager || !grid.is_instant()
}

/// The subject of the error message if the budget is exceeded.
fn subject(plan: &Plan, stage: &Stage) -> String {
    match &stage.source {
        Source::Select { selection, .. } => plan.selections[*selection].text.clone(),
        _ => INTERMEDIATE.to_owned(),
    }
}

/// The values of a series as samples. Reset hints are removed: between the steps of a subquery there may be samples
/// that it does not read.
fn to_samples(row: Row<'_>, steps: Grid, samples: &mut Samples) {
    samples.clear();
    for (step, value) in row.present_floats() {
        samples.float_times.push(steps.time(step));
        samples.floats.push(value);
    }
    for (step, histogram) in row.histograms {
        samples.histogram_times.push(steps.time(*step as usize));
        samples.histograms.push(match histogram.counter_reset {
            CounterReset::Reset | CounterReset::NotReset => {
                Arc::new(Histogram { counter_reset: CounterReset::Unknown, ..(**histogram).clone() })
            }
            CounterReset::Unknown | CounterReset::Gauge => histogram.clone(),
        });
    }
}
