//! Binary operators between vectors.

mod element;
mod match_labels;
mod matching;
mod overlaps;
mod set;

use promql::ast::{Binary, Cardinality, VectorMatching};
use promql::{BinaryOp, Span};
use series::QueryError;

use crate::annotation::AnnotationKind;
use crate::grid::Grid;
use crate::identity::Naming;
use crate::ledger::Record;
use crate::table::Table;
use crate::watch::Watch;

/// A parsed binary operator between vectors.
#[derive(Clone, Debug)]
pub(crate) struct Join {
    op: BinaryOp,
    matching: VectorMatching,
    returns_bool: bool,
    span: Span,
}

/// An operand of a binary operator.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Side {
    Left,
    Right,
}

/// The properties of the query that binary operators depend on.
#[derive(Clone, Copy, Debug)]
pub(crate) struct JoinContext<'a> {
    pub(crate) grid: Grid,
    pub(crate) naming: Naming,
    /// Whether the operands may have samples that are estimated from hourly aggregates.
    pub(crate) is_approximate: bool,
    /// Whether an operand with two equal label sets at a step has failed the query before.
    pub(crate) has_no_duplicates: bool,
    /// Whether the query has other series elsewhere. Duplicates then fail it also where the other operand is empty here.
    pub(crate) is_partial: bool,
    pub(crate) watch: &'a Watch,
}

impl Join {
    pub(crate) fn new(binary: &Binary) -> Self {
        let mut matching = binary.matching.as_deref().cloned().unwrap_or_default();
        if binary.op.is_set() {
            matching.cardinality = Cardinality::ManyToMany;
        }
        Self { op: binary.op, matching, returns_bool: binary.returns_bool, span: binary.span }
    }

    /// Applies the operator to two vectors, at each step separately.
    ///
    /// # Errors
    /// If the matching is ambiguous. Results with duplicate labels are not detected here.
    pub(crate) fn apply(
        &self,
        mut left: Table,
        mut right: Table,
        context: JoinContext<'_>,
        record: &mut Record,
    ) -> Result<Table, QueryError> {
        if self.op.is_set() {
            return Ok(set::combine(self, left, right, context));
        }
        let exact = JoinContext { is_approximate: false, ..context };
        let result = matching::combine(self, &left, &right, exact, &mut record.last_annotations);
        if !context.is_approximate || !matches!(result, Err(QueryError::Execution(_))) {
            return result;
        }
        overlaps::remove(&self.matching, &mut left, &mut right, context.grid);
        record.annotations.add(self.span, AnnotationKind::OverlappingEstimates, "");
        matching::combine(self, &left, &right, context, &mut record.last_annotations)
    }

    /// The operand whose series are only looked up by some labels, and all labels that are read of them. The results have the order
    /// and the other labels of the other operand.
    pub(crate) fn lookup(&self) -> Option<(Side, impl Iterator<Item = &str>)> {
        let VectorMatching { cardinality, labels, on, include, fill, .. } = &self.matching;
        let side = if *cardinality == Cardinality::OneToMany { Side::Left } else { Side::Right };
        let is_lookup = *on && !fill.is_some() && self.op != BinaryOp::Or;
        is_lookup.then(|| (side, labels.iter().chain(include).map(String::as_str)))
    }

    /// Whether the results lose the metric name.
    pub(crate) fn drops_name(&self) -> bool {
        crate::arithmetic::changes_meaning(self.op) || self.returns_bool
    }
}
