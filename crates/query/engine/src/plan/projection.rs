//! The labels that a query needs of the series of a stage.

use std::collections::BTreeSet;
use std::sync::Arc;

use series::{IDENTITY_LABEL, NeededLabels};

use super::{Plan, SinkPlan, Source, Stage};
use crate::aggregate::Aggregate;
use crate::identity::METADATA_LABELS;
use crate::join::Side;
use crate::query::Extent;
use crate::scalar::StageId;

impl Plan {
    /// The labels that are read of the series of a stage, in any order; `None` if any may be read, or if the order matters.
    pub(crate) fn needed_labels(&self, id: StageId) -> Option<NeededLabels> {
        let stage = &self.stages[id];
        if !stage.needs.is_empty() || stage.operations.iter().any(|it| it.op.sets_label()) {
            return None;
        }
        match &stage.sink {
            SinkPlan::Aggregate(aggregate, _) if stage.can_be_pushed_down() => grouped_labels(aggregate, self.extent),
            // The error about duplicates in a join has all their labels, but a shard reports no errors.
            SinkPlan::Collect if self.extent == Extent::Shard => {
                self.stages.iter().find_map(|it| looked_up_labels(it, id))
            }
            _ => None,
        }
    }
}

/// A shard that evaluates a whole query need not tell its series from those of others.
fn grouped_labels(aggregate: &Aggregate, extent: Extent) -> Option<NeededLabels> {
    let grouping = || aggregate.grouping.labels.iter().map(String::as_str);
    let left_out = || grouping().filter(|name| !METADATA_LABELS.contains(name)).map(str::to_owned).collect();
    match (extent == Extent::Shard, aggregate.grouping.without) {
        (true, true) => Some(NeededLabels::Without(left_out())),
        (true, false) => Some(NeededLabels::Only(with_metadata(grouping()))),
        (false, true) => None,
        (false, false) => {
            grouping().all(|name| name != IDENTITY_LABEL).then(|| NeededLabels::WithIdentity(with_metadata(grouping())))
        }
    }
}

/// The labels that a stage reads of `operand`, if it is a join that only looks up these series.
fn looked_up_labels(stage: &Stage, operand: StageId) -> Option<NeededLabels> {
    let Source::Join { left, right, join } = &stage.source else { return None };
    let (side, names) = join.lookup()?;
    let looked_up = match side {
        Side::Left => *left,
        Side::Right => *right,
    };
    (looked_up == operand).then(|| NeededLabels::Only(with_metadata(names)))
}

fn with_metadata<'a>(names: impl Iterator<Item = &'a str>) -> Arc<[String]> {
    BTreeSet::from_iter(names.chain(METADATA_LABELS)).into_iter().map(str::to_owned).collect()
}
