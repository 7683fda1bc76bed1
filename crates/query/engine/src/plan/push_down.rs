//! Selects the stages that storage can aggregate.

use promql::AggregateOp;
use series::{Select, ShardWork};

use super::{Plan, Selection, SinkPlan, Source, Stage};
use crate::read::{Reader, Reading};
use crate::scalar::StageId;

impl Plan {
    /// The stage that storage can run over a selection's series: it must be the only user of the selection, and its
    /// partial results must be mergeable.
    pub(crate) fn pushable_stage(&self, selection: usize) -> Option<StageId> {
        self.only_user(selection).filter(|id| self.stages[*id].can_be_pushed_down())
    }

    /// The stage that reads a selection, unless several do.
    pub(crate) fn only_user(&self, selection: usize) -> Option<StageId> {
        let of_selection = |stage: &&Stage| stage.selection() == Some(selection);
        let mut users = self.stages.iter().enumerate().filter(|(_, stage)| of_selection(stage));
        match (users.next(), users.next()) {
            (Some((id, _)), None) => Some(id),
            _ => None,
        }
    }

    /// The work for a stage that can be pushed down, if it only counts the series of an instant selector at one step.
    pub(crate) fn count_work(&self, id: StageId) -> Option<ShardWork> {
        let Stage { source, operations, sink: SinkPlan::Aggregate(aggregate, _), grid, sink_grid, .. } =
            &self.stages[id]
        else {
            return None;
        };
        let Source::Select { selection, reader: Reader::Instant { what: Reading::Value, .. }, .. } = source else {
            return None;
        };
        let selection = &self.selections[*selection];
        let counts = matches!(aggregate.op, AggregateOp::Count | AggregateOp::Group) && !aggregate.grouping.without;
        // At one step, the range of a selection is its lookback window.
        let is_one_step = selection.hints.newest_only && grid.len() == 1 && sink_grid.len() == 1;
        (counts && is_one_step && operations.is_empty())
            .then(|| ShardWork::Count { by: aggregate.grouping.labels.as_slice().into() })
    }

    /// Whether the order of a stage's series reaches a stage that sorts or selects by it.
    pub(crate) fn reads_order_of(&self, id: StageId) -> bool {
        let mut is_reached = vec![false; self.stages.len()];
        is_reached[id] = true;
        self.stages.iter().enumerate().skip(id + 1).any(|(later, stage)| {
            is_reached[later] = stage.needs.iter().any(|need| is_reached[*need]);
            is_reached[later] && stage.reads_order()
        })
    }

    /// Whether this is the stage that the other engine pushed down.
    pub(crate) fn is_push_down(&self, id: StageId, select: &Select) -> bool {
        self.pushed_selection(id)
            .is_some_and(|Selection { matchers, range, .. }| *matchers == select.matchers && *range == select.range)
    }

    /// The selection of a stage, if there is such a stage and storage can run it.
    pub(crate) fn pushed_selection(&self, id: StageId) -> Option<&Selection> {
        let selection = self.stages.get(id)?.selection()?;
        (self.pushable_stage(selection) == Some(id)).then(|| &self.selections[selection])
    }
}

impl Stage {
    /// The selection that it reads.
    pub(crate) fn selection(&self) -> Option<usize> {
        match self.source {
            Source::Select { selection, .. } => Some(selection),
            _ => None,
        }
    }

    pub(super) fn reads_order(&self) -> bool {
        match &self.sink {
            SinkPlan::Sort(_) => true,
            SinkPlan::Aggregate(aggregate, _) => aggregate.selects_by_order(),
            SinkPlan::Collect | SinkPlan::Scalar | SinkPlan::Absent(_) | SinkPlan::Buckets(..) => false,
        }
    }

    pub(super) fn can_be_pushed_down(&self) -> bool {
        let is_read = match &self.source {
            // The memory use of `smoothed` can only be counted series by series.
            Source::Select { reader, .. } => !matches!(reader, Reader::Smoothed { .. }),
            _ => false,
        };
        let is_mergeable = match &self.sink {
            SinkPlan::Aggregate(aggregate, _) => aggregate.is_mergeable(),
            _ => false,
        };
        // Each part would add the annotation.
        let is_annotated = self.operations.iter().any(|operation| operation.op.annotation().is_some());
        is_read && is_mergeable && !is_annotated && self.needs.is_empty() && !self.grid.is_empty()
    }
}
