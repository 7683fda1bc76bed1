//! Sample counts and annotations of a query's operations.

use series::QueryError;

use crate::annotation::{Annotations, LastAnnotations};
use crate::grid::Grid;
use crate::plan::Plan;
use crate::read::Reference;
use crate::tally::{MemoryUse, Reads, Tally, Uniformity};

/// The position of an operation in Prometheus' evaluation order: operands first, left to right.
pub(crate) type NodeId = usize;
/// The position of a scope; enclosing scopes come before it.
pub(crate) type ScopeId = usize;

/// An operation, as far as counting is concerned.
#[derive(Debug)]
pub(crate) struct Node {
    pub(crate) kind: NodeKind,
    /// Its operands, in evaluation order.
    pub(crate) operands: Vec<NodeId>,
    pub(crate) scope: ScopeId,
}

/// How Prometheus would evaluate an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum NodeKind {
    /// Series by series, from storage, with one sample per value.
    Selector,
    /// Series by series, from storage, without being counted: `smoothed`.
    Smoothed,
    /// Series by series, over windows of samples.
    Windows,
    /// Like [`Self::Windows`], but the first operand is a subquery, whose series are kept until the end.
    SubqueryWindows,
    /// Step by step, from the vectors of its operands.
    Vector,
    /// Like [`Self::Vector`], from samples of storage, with one sample per value.
    SampleTimes,
    /// All steps at once, from all series of its operands, which are then released.
    Aggregation,
    /// The absent steps of its operand, which stays in memory.
    Absence,
    /// Once for all steps.
    Invariant,
}

/// A set of operations that are evaluated at the same steps.
#[derive(Debug)]
pub(crate) struct Scope {
    pub(crate) grid: Grid,
    /// Whether it is a range, even one with a single step.
    pub(crate) is_range: bool,
    /// The enclosing scope that uses its results; `None` for the query itself.
    pub(crate) outer: Option<(ScopeId, Relation)>,
}

/// How the enclosing scope uses a scope.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Relation {
    /// Its single step serves all steps.
    Invariant,
    /// A function reads a range of it, which ends at the reference time of each step.
    Subquery { reference: Reference, range: i64 },
    /// It is the result of the query.
    Result,
}

/// The counts and annotations of an operation.
#[derive(Debug, Default)]
pub(crate) struct Record {
    /// The values it produced.
    pub(crate) tally: Tally,
    /// The memory it used from series to series.
    pub(crate) memory_use: MemoryUse,
    /// Whether all series used the same amount.
    pub(crate) alike: Uniformity,
    /// The most samples that one series had in memory in addition to those that it left.
    pub(crate) transient: u64,
    /// The samples it read, if these are not the values it produced.
    pub(crate) reads: Reads,
    /// The number of series it read from storage.
    pub(crate) series: u64,
    /// The samples read by `smoothed`, which only cost limits count.
    pub(crate) smoothed: u64,
    pub(crate) annotations: Annotations,
    pub(crate) last_annotations: LastAnnotations,
    /// Whether the order of its input decided which series it selected.
    pub(crate) has_ties: bool,
}

impl Record {
    /// Adds the counts and annotations of further series.
    pub(crate) fn absorb(&mut self, other: Self) {
        self.tally.absorb(&other.tally);
        self.memory_use.then(other.memory_use);
        self.alike.absorb(other.alike);
        self.transient = self.transient.max(other.transient);
        self.reads.absorb(&other.reads);
        self.series += other.series;
        self.smoothed += other.smoothed;
        self.annotations.absorb(other.annotations);
        self.last_annotations.absorb(other.last_annotations);
        self.has_ties |= other.has_ties;
    }

    /// # Errors
    /// If this operation alone exceeds the sample limit.
    pub(crate) fn check(&self, max_samples: u64) -> Result<(), QueryError> {
        if self.tally.size().max(self.memory_use.peak) > max_samples { Err(QueryError::TooManySamples) } else { Ok(()) }
    }
}

/// Which samples read by a subquery are counted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Counted {
    /// The samples of steps that are in some window.
    Used,
    /// All samples.
    All,
}

/// The counts and annotations of all operations of a query.
#[derive(Debug)]
pub(crate) struct Ledger {
    records: Vec<Record>,
}

/// The totals of a [`Ledger`].
#[derive(Debug)]
pub(crate) struct Totals {
    pub(crate) peak_samples: u64,
    pub(crate) reads: Reads,
    /// The number of series read from storage, counted once per selector.
    pub(crate) series: u64,
    pub(crate) annotations: Annotations,
    /// Whether the same steps may have another result or other annotations as a part of a longer range.
    pub(crate) depends_on_range: bool,
}

impl Ledger {
    pub(crate) fn new(plan: &Plan) -> Self {
        let mut records: Vec<Record> = plan.nodes.iter().map(|_| Record::default()).collect();
        for node in &plan.scalar_nodes {
            records[*node].tally = Tally::of_scalar(plan.scopes[plan.nodes[*node].scope].grid);
        }
        Self { records }
    }

    /// Adds the counts and annotations of operations.
    pub(crate) fn absorb(&mut self, records: Vec<(NodeId, Record)>) {
        for (node, record) in records {
            self.records[node].absorb(record);
        }
    }

    /// Computes the totals.
    pub(crate) fn settle(self, nodes: &[Node], scopes: &[Scope], counted: Counted) -> Totals {
        let mut passages: Vec<MemoryUse> = Vec::with_capacity(nodes.len());
        let mut reads: Vec<Reads> = scopes.iter().map(|scope| Reads::none(scope.grid)).collect();
        for (node, record) in nodes.iter().zip(&self.records) {
            passages.push(self.memory_use(node, record, &passages, scopes));
            match node.kind {
                NodeKind::Selector | NodeKind::SampleTimes => {
                    reads[node.scope].absorb(&Reads::of_values(&record.tally));
                }
                _ => reads[node.scope].absorb(&record.reads),
            }
        }
        for (id, scope) in scopes.iter().enumerate().rev() {
            let Some((outer, relation)) = scope.outer else { continue };
            let inner = std::mem::take(&mut reads[id]);
            hand_over(&inner, scope.grid, relation, counted, &mut reads[outer], scopes[outer].grid);
        }
        let series = self.records.iter().map(|record| record.series).sum();
        // Neighbouring ranges share steps of subqueries, and each evaluates what is invariant.
        let depends_on_range = nodes.iter().zip(&self.records).any(|(node, record)| {
            let is_repeated = scopes[node.scope].outer.is_some() && record.annotations.has_counted();
            is_repeated || record.has_ties || record.last_annotations.had_choice
        });
        let mut annotations = Annotations::default();
        for record in self.records {
            annotations.absorb(record.annotations);
            annotations.add_last(record.last_annotations);
        }
        let peak_samples = passages.last().map_or(0, |memory_use| memory_use.peak);
        Totals { peak_samples, reads: reads.swap_remove(0), series, annotations, depends_on_range }
    }

    /// The samples in memory while a node is evaluated, and those that remain afterwards.
    fn memory_use(&self, node: &Node, record: &Record, passages: &[MemoryUse], scopes: &[Scope]) -> MemoryUse {
        let mut memory_use = MemoryUse::default();
        for operand in &node.operands {
            memory_use.then(passages[*operand]);
        }
        let size = record.tally.size();
        match node.kind {
            NodeKind::Selector => memory_use.then(MemoryUse { peak: size, rest: size }),
            NodeKind::Smoothed | NodeKind::Windows => memory_use.then(record.memory_use),
            NodeKind::SubqueryWindows => {
                memory_use.then(record.memory_use);
                let subquery = node.operands.first().map_or(0, |operand| self.records[*operand].tally.size());
                memory_use.rest = memory_use.rest.saturating_sub(subquery);
            }
            NodeKind::Vector | NodeKind::SampleTimes => {
                let peak = memory_use.rest + self.vector_peak(node, record);
                memory_use = MemoryUse { peak: memory_use.peak.max(peak), rest: size };
            }
            NodeKind::Aggregation => memory_use = MemoryUse { peak: memory_use.peak.max(size), rest: size },
            NodeKind::Absence => {}
            NodeKind::Invariant => {
                let more_steps = scopes[node.scope].grid.len().saturating_sub(1) as u64;
                let once = node.operands.last().map_or(0, |operand| self.records[*operand].tally.size());
                memory_use.rest += once * more_steps;
                memory_use.peak = memory_use.peak.max(memory_use.rest);
            }
        }
        memory_use
    }

    /// The largest sum of a step's vectors and the results of that step and all earlier ones.
    fn vector_peak(&self, node: &Node, record: &Record) -> u64 {
        let mut inputs: Vec<u64> = Vec::new();
        let operands = node.operands.iter().map(|operand| &self.records[*operand]);
        let own_input = (node.kind == NodeKind::SampleTimes).then_some(record);
        for operand in operands.chain(own_input) {
            for (step, count) in operand.tally.counts().enumerate() {
                inputs.resize(inputs.len().max(step + 1), 0);
                inputs[step] += count;
            }
        }
        let mut outputs = record.tally.vector_sizes();
        let mut before = 0;
        let mut peak = 0;
        let steps = inputs.len().max(record.tally.counts().count());
        for step in 0..steps {
            let input = inputs.get(step).copied().unwrap_or_default();
            let output = outputs.next().unwrap_or_default();
            peak = peak.max(before + input + output);
            before += output;
        }
        peak
    }
}

/// The prefix sums, beginning with 0.
fn sums(counts: &[u64]) -> Vec<u64> {
    let mut sum = 0;
    let each = counts.iter().map(|count| {
        sum += count;
        sum
    });
    std::iter::once(0).chain(each).collect()
}

/// Adds the samples read by a scope to those of the enclosing scope.
fn hand_over(
    inner: &Reads,
    inner_grid: Grid,
    relation: Relation,
    counted: Counted,
    outer: &mut Reads,
    outer_grid: Grid,
) {
    let total = |counts: &[u64]| counts.iter().sum::<u64>();
    if outer_grid.is_empty() {
        return;
    }
    match relation {
        Relation::Invariant => {
            let queryable = total(&inner.queryable);
            outer.queryable.iter_mut().for_each(|count| *count += queryable);
            outer.new[0] += total(&inner.new);
        }
        Relation::Result => {
            outer.queryable[0] += total(&inner.queryable);
            outer.new[0] += total(&inner.new);
        }
        Relation::Subquery { .. } if outer_grid.len() == 1 => {
            outer.queryable[0] += total(&inner.queryable);
            outer.new[0] += total(&inner.new);
        }
        Relation::Subquery { reference, range } => {
            let queryable = sums(&inner.queryable);
            let new = sums(&inner.new);
            let mut last_to = 0;
            for (step, time) in outer_grid.times().enumerate() {
                let end = reference.time(time);
                let from = inner_grid.count_until(end.saturating_sub(range));
                let to = inner_grid.count_until(end);
                // Each window contains all of its samples, but reads only those that are in no earlier window.
                outer.queryable[step] += queryable[to] - queryable[from];
                let from = if counted == Counted::All { last_to } else { from.clamp(last_to, to) };
                outer.new[step] += new[to] - new[from];
                last_to = to;
            }
        }
    }
}
