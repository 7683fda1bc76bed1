//! Selects the plans that shards can run for their sites.

use std::collections::BTreeSet;

use model::{METRIC_NAME, MatchOp, Matcher, TimeRange};
use series::{Hints, Select, matcher_of_values};

use super::{Plan, Root, SinkPlan, Stage};

impl Plan {
    /// The selection that covers all those of a plan that preserves a label. `None` unless shards should run that plan.
    pub(crate) fn covering_selection(&self, label: &str) -> Option<Select> {
        let sorts = self.stages.iter().any(|stage| matches!(stage.sink, SinkPlan::Sort(_)));
        if !matches!(self.root, Root::Vector(_)) || sorts || !self.gains_in_shards() {
            return None;
        }
        let all = || self.selections.iter().enumerate().map(|(at, it)| it.matchers.iter().chain(self.narrowing(at)));
        let is_common = |matcher: &&Matcher| all().all(|mut own| own.any(|it| it == *matcher));
        // Otherwise it would need the shards of sites that no selector has.
        if !all().any(|own| own.filter(|it| it.name() == label).all(|it| is_common(&it))) {
            return None;
        }
        let mut matchers: Vec<Matcher> = all().next()?.filter(is_common).cloned().collect();
        let is_metric = |it: &&Matcher| it.name() == METRIC_NAME && it.op() == MatchOp::Equal;
        let metrics: Option<BTreeSet<&str>> = all().map(|mut own| own.find(is_metric).map(Matcher::value)).collect();
        if let Some(metrics) = metrics.filter(|metrics| metrics.len() > 1) {
            matchers.push(matcher_of_values(MatchOp::Regex, METRIC_NAME, metrics)?);
        }
        let range = self.selections.iter().map(|selection| selection.range).reduce(TimeRange::union)?;
        let selects_some = !matchers.iter().all(Matcher::matches_empty);
        selects_some.then(|| Select { matchers: matchers.into(), range, hints: Hints::default() })
    }

    /// Whether the series of one site have an order that PromQL defines, as after `topk`.
    pub(crate) fn orders_series(&self) -> bool {
        self.stages.iter().any(Stage::reads_order)
    }

    pub(crate) fn aggregates(&self) -> bool {
        self.stages.iter().any(|stage| matches!(stage.sink, SinkPlan::Aggregate(..)))
    }

    fn gains_in_shards(&self) -> bool {
        // Columns of many steps are larger than chunks.
        if self.scopes[0].grid.len() > 1 {
            return self.aggregates();
        }
        // Shards count series without reading their labels.
        let only_counts =
            self.selections.len() == 1 && self.pushable_stage(0).is_some_and(|stage| self.count_work(stage).is_some());
        let only_selects = |stage: &Stage| {
            stage.operations.is_empty() && matches!(stage.sink, SinkPlan::Collect) && stage.selection().is_some()
        };
        !only_counts && !self.stages.iter().all(only_selects)
    }
}
