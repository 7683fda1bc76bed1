//! Aggregations over groups of series.

mod count_values;
mod extreme;
mod groups;
mod limit;
mod mean;
mod quantile;
mod spread;
mod sum;
mod top;

use go_compat::format_float_g;
use promql::ast::Grouping;
use promql::{AggregateOp, Span};
use series::{GroupOrder, QueryError};

use crate::annotation::AnnotationKind;
use crate::arithmetic::{max, min};
use crate::grid::Grid;
use crate::ledger::Record;
use crate::purpose::Purpose;
use crate::scalar::Scalar;
use crate::sink::{Output, Sink};
use crate::table::Table;
use crate::watch::Watch;

pub(crate) use groups::Groups;

/// A parsed aggregation.
#[derive(Clone, Debug)]
pub(crate) struct Aggregate {
    pub(crate) op: AggregateOp,
    pub(crate) grouping: Grouping,
    /// The label that `count_values` sets.
    pub(crate) label: String,
    /// The positions of the aggregation, its operand and its parameter in the query.
    pub(crate) span: Span,
    pub(crate) operand_span: Span,
    pub(crate) param_span: Span,
}

/// The parameter of an aggregation, for all steps.
#[derive(Clone, Debug)]
pub(crate) struct Parameter {
    values: Scalar,
    least: f64,
    largest: f64,
    has_nan: bool,
}

impl Parameter {
    pub(crate) fn new(values: Scalar, grid: Grid) -> Self {
        let (mut least, mut largest, mut has_nan) = match values {
            Scalar::Constant(value) if !grid.is_empty() => (value, value, value.is_nan()),
            Scalar::Constant(_) | Scalar::Steps(_) => (f64::MAX, f64::MIN, false),
        };
        if let Scalar::Steps(_) = values {
            for value in values.values(grid.len()) {
                least = min(least, value);
                largest = max(largest, value);
                has_nan |= value.is_nan();
            }
        }
        Self { values, least, largest, has_nan }
    }

    fn at(&self, step: usize) -> f64 {
        self.values.at(step)
    }

    /// The number of series wanted per group at each step; `None` if it is below 1 at every step.
    fn counts(&self, grid: Grid) -> Result<Option<Vec<usize>>, QueryError> {
        // The exclusive limits of a signed 64-bit integer.
        const LEAST: f64 = i64::MIN as f64;
        const LARGEST: f64 = 9_223_372_036_854_774_784.0;
        if self.largest < 1.0 {
            return Ok(None);
        }
        let refused = if self.has_nan {
            Some("Parameter value is NaN".to_owned())
        } else if self.least <= LEAST {
            Some(format!("Scalar value {} underflows int64", format_float_g(self.least)))
        } else if self.largest >= LARGEST {
            Some(format!("Scalar value {} overflows int64", format_float_g(self.largest)))
        } else {
            None
        };
        match refused {
            Some(message) => Err(QueryError::Execution(message)),
            None => Ok(Some(self.values.values(grid.len()).map(|count| count as usize).collect())),
        }
    }
}

impl Aggregate {
    /// Whether partial aggregates over disjoint sets of series can be merged. For the other operators the result
    /// depends on the order of the series or on every sample.
    pub(crate) fn is_mergeable(&self) -> bool {
        use AggregateOp as A;
        matches!(self.op, A::Sum | A::Avg | A::Min | A::Max | A::Count | A::Group)
    }

    /// Whether it selects series by their order, at least among those with equal values.
    pub(crate) fn selects_by_order(&self) -> bool {
        matches!(self.op, AggregateOp::Topk | AggregateOp::Bottomk | AggregateOp::Limitk)
    }

    /// Whether merging partial aggregates of these values gives the same result in any order of the series.
    pub(crate) fn allows(&self, purpose: Purpose, table: &Table) -> bool {
        let sums = matches!(self.op, AggregateOp::Sum | AggregateOp::Avg);
        purpose == Purpose::Result
            || table.has_only_floats() && (!sums || table.all_floats().all(|floats| purpose.allows(floats)))
    }

    /// Returns the sink that aggregates, and annotates an out-of-range parameter.
    ///
    /// An invalid parameter makes the sink fail only when it finishes, so that errors of the operand are reported
    /// first.
    pub(crate) fn sink(
        &self,
        parameter: Parameter,
        grid: Grid,
        purpose: Purpose,
        watch: &Watch,
        record: &mut Record,
    ) -> Box<dyn Sink> {
        self.sink_for(parameter, grid, purpose, watch, record).unwrap_or_else(|error| Box::new(InvalidParameter(error)))
    }

    fn sink_for(
        &self,
        parameter: Parameter,
        grid: Grid,
        purpose: Purpose,
        watch: &Watch,
        record: &mut Record,
    ) -> Result<Box<dyn Sink>, QueryError> {
        let mut groups = Groups::new(&self.grouping, grid.len());
        if purpose == Purpose::Part(GroupOrder::FirstSeries) {
            groups = groups.keep_firsts();
        }
        let operand = self.operand_span;
        Ok(match self.op {
            AggregateOp::Sum => Box::new(sum::Sum::new(groups, operand)),
            AggregateOp::Avg => Box::new(mean::Avg::new(groups, operand)),
            AggregateOp::Min => Box::new(extreme::Extreme::<false>::new(groups, operand)),
            AggregateOp::Max => Box::new(extreme::Extreme::<true>::new(groups, operand)),
            AggregateOp::Count => Box::new(extreme::Count::new(groups, false)),
            AggregateOp::Group => Box::new(extreme::Count::new(groups, true)),
            AggregateOp::Stddev => Box::new(spread::Spread::new(groups, "stddev", operand)),
            AggregateOp::Stdvar => Box::new(spread::Spread::new(groups, "stdvar", operand)),
            AggregateOp::Quantile => {
                self.annotate_quantile(&parameter, record);
                Box::new(quantile::Quantile::new(groups, parameter, operand))
            }
            AggregateOp::Topk | AggregateOp::Bottomk => {
                let counts = parameter.counts(grid)?;
                Box::new(top::Top::new(groups, self.op, counts, self.span))
            }
            AggregateOp::Limitk => Box::new(limit::Limit::new(groups, parameter.counts(grid)?)),
            AggregateOp::CountValues => {
                Box::new(count_values::CountValues::new(&self.grouping, &self.label, grid.len(), watch.clone()))
            }
            AggregateOp::LimitRatio => {
                self.annotate_ratio(&parameter, record)?;
                Box::new(limit::LimitRatio::new(groups, parameter.values))
            }
        })
    }

    fn annotate_quantile(&self, parameter: &Parameter, record: &mut Record) {
        let nan = parameter.has_nan.then_some(f64::NAN);
        let above = (parameter.largest > 1.0).then_some(parameter.largest);
        let below = (parameter.least < 0.0).then_some(parameter.least);
        for quantile in [nan, above, below].into_iter().flatten() {
            record.annotations.add(self.param_span, AnnotationKind::InvalidQuantile(quantile.into()), "");
        }
    }

    fn annotate_ratio(&self, parameter: &Parameter, record: &mut Record) -> Result<(), QueryError> {
        if parameter.has_nan {
            return Err(QueryError::Execution("Ratio value is NaN".to_owned()));
        }
        let above = (parameter.largest > 1.0).then_some((parameter.largest, 1.0));
        let below = (parameter.least < -1.0).then_some((parameter.least, -1.0));
        for (got, cap) in [above, below].into_iter().flatten() {
            let annotation = AnnotationKind::InvalidRatio { got: got.into(), cap: cap.into() };
            record.annotations.add(self.param_span, annotation, "");
        }
        Ok(())
    }
}

/// Stands in for an aggregation with an invalid parameter.
struct InvalidParameter(QueryError);

impl Sink for InvalidParameter {
    fn fold(&mut self, _table: Table, _record: &mut Record) -> Result<(), QueryError> {
        Ok(())
    }

    fn finish(self: Box<Self>, _record: &mut Record) -> Result<Output, QueryError> {
        Err(self.0)
    }

    fn size_bytes(&self) -> usize {
        0
    }
}
