//! Selectors and subqueries.

use model::{TimeRange, Timestamp};
use promql::Span;
use promql::ast::{DurationArg, Extension, MatrixSelector, Subquery, TimeShift, VectorSelector};
use series::{Hints, Hour, QueryError};

use super::builder::{Builder, Pipe};
use super::{RawSamples, Selection, SinkPlan, Source};
use crate::grid::Grid;
use crate::ledger::{NodeId, NodeKind, Relation, ScopeId};
use crate::range::{RangeCall, RangeFunction};
use crate::read::{Reader, Reading, Reference};
use crate::resolution::Detail;
use crate::scalar::{ScalarExpr, StageId};

impl Builder {
    pub(super) fn instant_selector(&mut self, selector: &VectorSelector, scope: ScopeId) -> Result<Pipe, QueryError> {
        let reference = self.reference(&selector.shift);
        let lookback = self.settings.lookback;
        if selector.extension == Some(Extension::Smoothed) {
            let node = self.node(NodeKind::Smoothed, Vec::new(), scope);
            let reader = Reader::Smoothed { reference, lookback, span: selector.span };
            return Ok(self.select(selector, reader, Vec::new(), node, scope));
        }
        let node = self.node(NodeKind::Selector, Vec::new(), scope);
        let reader = Reader::Instant { reference, lookback, what: Reading::Value };
        Ok(self.select(selector, reader, Vec::new(), node, scope))
    }

    /// The timestamps of samples, or their start timestamps.
    pub(super) fn sample_times(&mut self, selector: &VectorSelector, what: Reading, scope: ScopeId) -> Pipe {
        let lookback = self.settings.lookback;
        // Prometheus selects samples for the shifted time, but then ignores the offset and reads at the time of the
        // `@`.
        let unshifted = TimeShift { at: selector.shift.at, ..TimeShift::default() };
        let reference = match selector.shift.at {
            Some(_) => self.written_reference(&unshifted),
            None => self.reference(&selector.shift),
        };
        let node = self.node(NodeKind::SampleTimes, Vec::new(), scope);
        self.select(selector, Reader::Instant { reference, lookback, what }, Vec::new(), node, scope)
    }

    pub(super) fn select(
        &mut self,
        selector: &VectorSelector,
        reader: Reader,
        args: Vec<ScalarExpr>,
        node: NodeId,
        scope: ScopeId,
    ) -> Pipe {
        let grid = self.grid(scope);
        let reference = self.written_reference(&selector.shift);
        let (start, end) = self.context.times;
        let first_of = |start, end| reader.time_range(reference, start, end).0;
        let first = first_of(grid.start(), grid.end()).max(first_of(start, end));
        let recent = self.settings.recent.filter(|(after_ms, _)| first > *after_ms);
        let resolution = recent.map_or(self.settings.resolution, |(_, resolution)| resolution);
        let detail = if selector.extension.is_none() { resolution.detail(&reader, grid) } else { Detail::Raw };
        self.plan.is_approximate |= detail == Detail::Estimates;
        let selection = self.selection(selector, &reader, grid, reference, detail);
        let only_statistics = self.context.wants_statistics && !self.context.is_in_subquery;
        let source = Source::Select { selection, reader, only_statistics, args };
        Pipe::new(source, grid, node)
    }

    /// The index of a selection, reusing an equal one.
    fn selection(
        &mut self,
        selector: &VectorSelector,
        reader: &Reader,
        grid: Grid,
        reference: Reference,
        detail: Detail,
    ) -> usize {
        let (first, last) = reader.time_range(reference, grid.start(), grid.end());
        let (start, end) = self.context.times;
        let (earliest, latest) = reader.time_range(reference, start, end);
        let first = first.max(earliest);
        let last = last.min(latest);
        let last = last.saturating_add(self.reach_behind(selector, reader));
        let range = TimeRange::inclusive(Timestamp(first), Timestamp(last));
        // Days without stored aggregates must give the same ones, so their hours are read completely.
        let range = if detail == Detail::Estimates && !range.is_empty() { Hour::around(range) } else { range };
        let hourly = detail != Detail::Raw;
        let known =
            |it: &Selection| *it.matchers == *selector.matchers && it.range == range && it.hints.hourly == hourly;
        // At its only step an instant selector reads the newest sample up to then.
        let newest_only = grid.len() == 1
            && !hourly
            && matches!(reader, Reader::Instant { reference, .. } if reference.time(grid.start()) >= last);
        if let Some(known) = self.plan.selections.iter().position(known) {
            self.plan.selections[known].hints.newest_only &= newest_only;
            return known;
        }
        let step_ms = self.settings.times.step_ms();
        let range_ms = if let Reader::Range(call) = reader { call.range } else { 0 };
        let hints =
            Hints { step_ms, range_ms, function: self.context.function, newest_only, hourly, ..Hints::default() };
        let matchers = selector.matchers.clone().into();
        self.plan.selections.push(Selection { matchers, range, hints, text: selector.to_string() });
        self.plan.selections.len() - 1
    }

    /// How far beyond the time of a `smoothed` selector Prometheus selects samples, in ms, if their timestamps are
    /// wanted: where it ignores an offset, it finds those samples.
    fn reach_behind(&self, selector: &VectorSelector, reader: &Reader) -> i64 {
        let is_smoothed = selector.extension == Some(Extension::Smoothed);
        if is_smoothed && matches!(reader, Reader::Instant { .. }) { self.settings.lookback } else { 0 }
    }

    /// Plans a range selector outside of any function.
    pub(super) fn raw_samples(&mut self, matrix: &MatrixSelector, scope: ScopeId) -> Result<RawSamples, QueryError> {
        let call = self.range_call(RangeFunction::LastOverTime, matrix, matrix.span, matrix.span);
        let reader = Reader::Range(call.clone());
        let reference = self.written_reference(&matrix.selector.shift);
        let selection = self.selection(&matrix.selector, &reader, self.grid(scope), reference, Detail::Raw);
        Ok(RawSamples { selection, call })
    }

    /// A function of a range selector. Its annotations point at `span`, or, if they are about a scalar argument, at
    /// `scalar_span`.
    pub(super) fn range_call(
        &self,
        function: RangeFunction,
        matrix: &MatrixSelector,
        span: Span,
        scalar_span: Span,
    ) -> RangeCall {
        RangeCall {
            function,
            reference: self.reference(&matrix.selector.shift),
            range: matrix.range.fixed().unwrap_or_default(),
            extension: matrix.selector.extension,
            lookback: self.settings.lookback,
            span,
            scalar_span,
            use_start_times: self.uses_start_times(function),
            use_types: self.settings.use_types,
        }
    }

    /// Plans a subquery. Returns its stage, the node that counts its values, and its steps.
    pub(super) fn subquery(
        &mut self,
        subquery: &Subquery,
        scope: ScopeId,
        relation: Relation,
    ) -> Result<(StageId, NodeId, Grid), QueryError> {
        let outer = self.grid(scope);
        let offset = match self.reference(&subquery.shift) {
            Reference::Offset(offset) => offset,
            Reference::At(time) => outer.start().saturating_sub(time),
        };
        let range = subquery.range.fixed().unwrap_or_default();
        let step = subquery.step.as_ref().and_then(DurationArg::fixed).unwrap_or(self.settings.subquery_step).max(1);
        let after = outer.start().saturating_sub(offset).saturating_sub(range);
        // The first multiple of the step after the start of the range.
        let start = after.div_euclid(step).saturating_add(1).saturating_mul(step);
        // If the enclosing expression has no steps, the subquery has none.
        let end = match subquery.shift.at {
            _ if outer.is_empty() => start.saturating_sub(1),
            // All steps read the same range.
            Some(_) => outer.start().saturating_sub(offset),
            None => outer.end().saturating_sub(offset),
        };
        let grid = Grid::range(start, end, step);
        let inner = self.scope(grid, start < end, scope, relation);
        let context = self.context;
        self.context.is_in_subquery = true;
        self.context.times = self.times_within(subquery);
        self.context.drift = self.drift_within(subquery, outer.start(), start);
        let pipe = self.vector(&subquery.expr, inner);
        self.context = context;
        let pipe = pipe?;
        let node = pipe.node;
        Ok((self.close(pipe, SinkPlan::Collect, None), node, grid))
    }

    /// The first and last time at which values within a subquery are needed.
    fn times_within(&self, subquery: &Subquery) -> (i64, i64) {
        let reference = self.written_reference(&subquery.shift);
        let range = subquery.range.fixed().unwrap_or_default();
        let (first, last) = self.context.times;
        (reference.time(first).saturating_sub(range), reference.time(last))
    }

    /// The offset of an `@` within a subquery, in ms.
    ///
    /// Prometheus turns an `@` into an offset from the first step, which includes the offsets of enclosing subqueries.
    /// It recomputes that offset, without them, for a subquery that starts at another time than the enclosing
    /// expression. A subquery that starts at the same time keeps the outer offset.
    fn drift_within(&self, subquery: &Subquery, outer_start: i64, start: i64) -> i64 {
        if start != outer_start {
            return 0;
        }
        match self.written_reference(&subquery.shift) {
            Reference::Offset(offset) => self.context.drift.saturating_add(offset),
            Reference::At(time) => outer_start.saturating_sub(time),
        }
    }
}
