//! Query requests.

use std::sync::Arc;
use std::time::Duration;

use promql::ast::{DurationError, NumberLiteral};
use promql::{Descend, Expr, ParseError, ValueType};
use series::{Budget, Cancel, Charge, QueryError};

use crate::scalar::seconds;
use crate::{CostLimits, Resolution, SharedOperands};

/// A request to evaluate a query.
#[derive(Clone, Debug)]
pub struct QueryRequest {
    /// The expression.
    pub text: String,
    /// The evaluation times.
    pub times: QueryTimes,
    /// Overrides [`EngineOptions::lookback`](crate::EngineOptions::lookback).
    pub lookback: Option<Duration>,
    /// Overrides [`EngineOptions::timeout`](crate::EngineOptions::timeout).
    pub timeout: Option<Duration>,
    /// Overrides [`Features::start_timestamps`](crate::Features::start_timestamps).
    pub start_timestamps: Option<bool>,
    /// Limits on everything read from storage, including samples that no step uses.
    pub cost_limits: Option<CostLimits>,
    /// The memory budget of the query.
    pub budget: Budget,
    /// Cancels the query.
    pub cancel: Cancel,
    /// Whether storage may run aggregations itself.
    pub push_down: PushDown,
    /// Whether the caller selects series of the result by their order. Push-down then keeps that of their first series.
    pub reads_order: bool,
    /// Whether the caller reads the annotations. Otherwise push-down may drop them.
    pub reads_annotations: bool,
    /// When it reads hourly aggregates.
    pub resolution: Resolution,
    /// The operands that it has in common with other queries.
    pub shared: Option<Arc<SharedOperands>>,
    /// Whether results of earlier queries may answer a part of it.
    pub uses_cache: bool,
}

/// Whether storage may run aggregations itself. Results are equal bit by bit, except that sums of floats in another
/// order may differ by rounding.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum PushDown {
    /// Never.
    Never,
    /// Only if all statistics stay the same.
    #[default]
    Counted,
    /// Even if series have different numbers of samples: then the peak of samples in memory is not known exactly, and
    /// its upper bound is reported. Series that can't match in a join may not be read, and groups may have another
    /// order where PromQL defines none.
    Uncounted,
}

/// The evaluation times, in ms since the Unix epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum QueryTimes {
    /// Once.
    Instant(i64),
    /// From `start` to `end`, both inclusive, every `step`.
    Range {
        /// The first time.
        start: i64,
        /// The end of the range, inclusive; it is evaluated only if it is on a step.
        end: i64,
        /// The interval between two evaluations, at least 1.
        step: i64,
    },
}

/// A valid query, ready to be [run](crate::Engine::run).
#[derive(Clone, Debug)]
pub struct Query {
    pub(crate) request: QueryRequest,
    /// The expression, with all duration expressions evaluated.
    pub(crate) expr: Expr,
    /// The resolution for its storage; raw until it is [resolved](crate::Engine::resolve).
    pub(crate) reads: Resolution,
    /// In an instant query that reaches into days without raw samples, the time in ms after which the other selections begin.
    pub(crate) raw_after_ms: Option<i64>,
    pub(crate) extent: Extent,
}

/// The series over which a query is evaluated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Extent {
    All,
    /// Those of some sites. The result is combined with those of others.
    Sites,
    /// The same in a shard, whose series are in this process.
    Shard,
}

/// Why a query is invalid. Retrying can't help.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidQuery {
    /// The text is not a valid expression.
    #[error(transparent)]
    Parse(#[from] ParseError),
    /// A range, a step or an offset is invalid.
    #[error(transparent)]
    Duration(#[from] DurationError),
    /// The expression can't be evaluated over a range.
    #[error("invalid expression type \"{0}\" for range query, must be Scalar or instant Vector")]
    NotForRange(ValueType),
}

impl QueryRequest {
    /// Evaluates an expression once, with the default options.
    pub fn instant(text: impl Into<String>, at_ms: i64) -> Self {
        Self::new(text.into(), QueryTimes::Instant(at_ms))
    }

    /// Evaluates an expression over a range, with the default options.
    pub fn range(text: impl Into<String>, start_ms: i64, end_ms: i64, step_ms: i64) -> Self {
        Self::new(text.into(), QueryTimes::Range { start: start_ms, end: end_ms, step: step_ms })
    }

    pub(crate) fn new(text: String, times: QueryTimes) -> Self {
        Self {
            text,
            times,
            lookback: None,
            shared: None,
            uses_cache: true,
            timeout: None,
            start_timestamps: None,
            cost_limits: None,
            budget: Budget::unlimited(),
            cancel: Cancel::new(),
            push_down: PushDown::default(),
            reads_order: false,
            reads_annotations: true,
            resolution: Resolution::default(),
        }
    }
}

impl QueryTimes {
    /// The first and the last time.
    pub fn bounds(self) -> (i64, i64) {
        match self {
            Self::Instant(at) => (at, at),
            Self::Range { start, end, .. } => (start, end),
        }
    }

    /// Whether the first and the last time differ.
    pub(crate) fn is_range(self) -> bool {
        let (start, end) = self.bounds();
        start != end
    }

    /// The interval between two evaluations; 0 if there is only one.
    pub fn step_ms(self) -> i64 {
        match self {
            Self::Instant(_) => 0,
            Self::Range { step, .. } => step,
        }
    }
}

/// Replaces `start()`, `end()`, `range()` and `step()`, which are the same at every step, with numbers.
pub(crate) fn fold_bounds(expr: &mut Expr, times: QueryTimes) {
    let (start, end) = times.bounds();
    let range = match times {
        QueryTimes::Instant(_) => 0,
        QueryTimes::Range { .. } => end.saturating_sub(start),
    };
    expr.walk_mut(&mut |expr| {
        if let Expr::Call(call) = &*expr
            && let Some(ms) = match call.function.name {
                "start" => Some(start),
                "end" => Some(end),
                "range" => Some(range),
                "step" => Some(times.step_ms()),
                _ => None,
            }
        {
            let number = NumberLiteral { value: seconds(ms), is_duration: false, span: call.span };
            *expr = Expr::Number(number);
        }
        Descend::Into
    });
}

impl Query {
    /// Charges the matchers of the expression to a budget. A few bytes of a regular expression can take megabytes.
    ///
    /// # Errors
    /// If they exceed it.
    pub fn charge_matchers(&self, budget: &Budget) -> Result<Charge, QueryError> {
        let mut size_bytes = 0;
        self.expr.walk(&mut |expr, _| {
            let Some(selector) = expr.selector() else { return promql::Descend::Into };
            size_bytes += selector.matchers.iter().map(model::Matcher::size_bytes).sum::<usize>();
            promql::Descend::Over
        });
        budget.charge(size_bytes as u64, || "the matchers of the query".to_owned())
    }

    /// The request.
    pub fn request(&self) -> &QueryRequest {
        &self.request
    }

    /// The expression, with all duration expressions evaluated.
    pub fn expr(&self) -> &Expr {
        &self.expr
    }

    /// The resolution that it reads, once it is [resolved](crate::Engine::resolve).
    pub fn resolution(&self) -> Resolution {
        self.reads
    }

    /// The same query with the resolution that another process has [resolved](crate::Engine::resolve).
    #[must_use]
    pub fn reading(mut self, reads: Resolution) -> Self {
        if reads != Resolution::Raw {
            self.request.push_down = PushDown::Never;
        }
        Self { reads, ..self }
    }
}
