//! A group at a time that has passed.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use futures::future::join_all;
use model::{Labels, STALE_NAN, TargetId, Value};
use rules::{Alerts, At};
use series::Consistency;

use crate::division::{Division, Part};
use crate::failure::Failure;
use crate::group_loop::{Order, Shared, tick_of};
use crate::plan::Plan;
use crate::rule_state::{Input, RuleState, Tick, derived_id, group_id, late_id};
use crate::sets::{SetQueries, Sizing};
use crate::{from_series, progress};

type Series = Vec<(Labels, Value)>;

/// What is known about a part at one of its missing ticks.
#[derive(Clone, Copy)]
pub(super) struct Step {
    /// Whether its gap grows.
    pub(super) is_open: bool,
    /// The tick from which present queries must not see the results of earlier ones; `None` while these are the newest knowledge.
    pub(super) fence_ms: Option<i64>,
}

/// The parts of a group that are within a gap.
pub(super) struct LateGroup {
    plan: Plan,
    division: Arc<Division>,
    sizings: Vec<Sizing>,
    parts: BTreeMap<Part, LatePart>,
}

struct LatePart {
    /// In the order of the plan.
    rules: Vec<LateRule>,
    progress: RuleState,
    /// The tick with which it can continue.
    next_ms: i64,
    /// Why shards refused a result first, such as that it is older than what they keep.
    refused: Option<Failure>,
}

struct LateRule {
    id: TargetId,
    state: RuleState,
    /// The series of the evaluation before the gap, which end if the first one in it lacks them.
    before: Vec<Labels>,
    /// The series that have a staleness marker at the end of the gap, with the tick of the last one.
    fenced: BTreeMap<Labels, i64>,
    /// The result of the tick, until it is stored.
    result: Option<Series>,
}

impl LateGroup {
    pub(super) fn new(order: &Order) -> Self {
        let sizings = order.group.rules.iter().map(|_| Sizing::default()).collect();
        Self { plan: Plan::new(order.group.clone()), division: order.division.clone(), sizings, parts: BTreeMap::new() }
    }

    /// Whether an order has the same rules, and the same series in the rest.
    pub(super) fn is_for(&self, order: &Order) -> bool {
        Arc::ptr_eq(&self.plan.group, &order.group) && Arc::ptr_eq(&self.division, &order.division)
    }

    /// Forgets the parts that other rulers evaluate.
    pub(super) fn keep(&mut self, parts: &BTreeSet<Part>) {
        self.parts.retain(|part, _| parts.contains(part));
    }

    /// The tick after the last one that was evaluated for a part, if its gap has not ended.
    pub(super) fn next_ms(&self, part: &Part) -> Option<i64> {
        self.parts.get(part).map(|late| late.next_ms).filter(|next_ms| *next_ms > i64::MIN)
    }

    pub(super) fn alerts_of(&self, part: &Part) -> HashMap<TargetId, Alerts> {
        self.parts[part].rules.iter().map(|late| (late.id, late.state.alerts().clone())).collect()
    }

    /// Evaluates and stores one tick of some parts.
    pub(super) async fn evaluate(
        &mut self,
        steps: &BTreeMap<Part, Step>,
        tick_ms: i64,
        order: &Order,
        shared: &Arc<Shared>,
    ) -> Result<(), Failure> {
        let queries = SetQueries::new(shared.storage.queries(Consistency::Strong), &self.division, None);
        let tick = tick_of(order, tick_ms);
        let is_new = |part: &&Part| self.parts.get(part).is_none_or(|late| late.next_ms != tick_ms);
        let new: Vec<Part> = steps.keys().filter(is_new).cloned().collect();
        if !new.is_empty() {
            self.begin(&new, tick_of(order, tick_ms - tick.interval_ms).at, order, shared, &queries).await?;
        }
        let parts: Vec<Part> = steps.keys().cloned().collect();
        let group = &order.group;
        let labels = shared.metrics.labels_of(group);
        for stage in self.plan.stages.clone() {
            // All groups take turns, so that none waits for another with a longer gap, nor while another one's results are stored.
            let permit = shared.late_permits.acquire().await;
            for at in &stage {
                if let Some(error) = self.find_results(*at, &parts, tick.at, shared, &queries).await? {
                    shared.metrics.failures.get_or_create(&labels).inc();
                    let rule = &group.rules[*at].name;
                    tracing::debug!(file = group.file, group = group.name, rule, %error, tick_ms, "evaluating a rule failed");
                }
            }
            drop(permit);
            let evaluated = self.parts.iter_mut().filter_map(|(part, late)| Some((late, steps.get(part)?)));
            let storing = evaluated.map(|(late, step)| {
                late.store(tick, step.fence_ms.filter(|ms| *ms > tick_ms).map(|ms| tick_of(order, ms)), shared)
            });
            join_all(storing.collect::<Vec<_>>()).await.into_iter().collect::<Result<(), Failure>>()?;
        }
        let evaluated = self.parts.iter_mut().filter(|(part, _)| steps.contains_key(part));
        let recording =
            evaluated.map(|(part, late)| late.record(progress::sample(group, part, group.interval), tick, shared));
        join_all(recording.collect::<Vec<_>>()).await.into_iter().collect::<Result<(), Failure>>()?;
        shared.metrics.evaluations.get_or_create(&labels).inc_by(group.rules.len() as u64);
        shared.metrics.caught_up.get_or_create(&labels).inc();
        Ok(())
    }

    /// Adds a part without alerts and results.
    pub(super) fn add(&mut self, part: &Part, shared: &Shared) {
        let group = &self.plan.group;
        let late_rule = |id: &TargetId| LateRule {
            id: *id,
            state: RuleState::new(shared, late_id(*id), part, &group.scope),
            before: Vec::new(),
            fenced: BTreeMap::new(),
            result: None,
        };
        let rules = self.plan.ids.iter().map(late_rule).collect();
        let progress = RuleState::new(shared, late_id(group_id(group)), part, &group.scope);
        self.parts.insert(part.clone(), LatePart { rules, progress, next_ms: i64::MIN, refused: None });
    }

    /// Makes some parts as they were at the tick before their gap.
    async fn begin(
        &mut self,
        parts: &[Part],
        before: At,
        order: &Order,
        shared: &Shared,
        queries: &SetQueries,
    ) -> Result<(), Failure> {
        for part in parts {
            self.add(part, shared);
        }
        for (at, rule) in order.group.rules.iter().enumerate() {
            let _permit = shared.late_permits.acquire().await;
            let mut alerts = Alerts::default();
            if rule.alerting().is_some() {
                alerts = from_series::restore(rule, order, before, shared, &queries.of(parts)?).await?;
            }
            for (part, late) in self.parts.iter_mut().filter(|(part, _)| parts.binary_search(part).is_ok()) {
                let own = alerts.take_if(|labels| self.division.part_of(labels) == *part);
                late.rules[at].state.begin_with(Alerts::from_iter(own));
            }
            self.find_results(at, parts, before, shared, queries).await?;
            for late in self.parts.values_mut().map(|late| &mut late.rules[at]) {
                late.before.extend(late.result.take().into_iter().flatten().map(|(labels, _)| labels));
            }
        }
        Ok(())
    }

    /// Evaluates a rule for some parts. Returns why it has failed for one of them, unless another attempt may succeed.
    async fn find_results(
        &mut self,
        position: usize,
        parts: &[Part],
        at: At,
        shared: &Shared,
        queries: &SetQueries,
    ) -> Result<Option<Failure>, Failure> {
        let group = &self.plan.group;
        let rule = &group.rules[position];
        let mut found = BTreeMap::new();
        if parts.len() > 1 {
            found = queries.evaluate(rule, group, at, parts, &mut self.sizings[position]).await;
        }
        let mut failure = None;
        for (part, late) in self.parts.iter_mut().filter(|(part, _)| parts.binary_search(part).is_ok()) {
            let late = &mut late.rules[position];
            let outcome =
                late.state.results(rule, group, at, shared, Input { queries, found: found.remove(part) }).await;
            keep_permanent(outcome.map(|series| late.result = Some(series)), &mut failure)?;
        }
        Ok(failure)
    }

    /// Ends the series of some parts at the tick after their gap. Those that have a sample there go on.
    pub(super) async fn end(
        &mut self,
        parts: &[Part],
        next_ms: i64,
        order: &Order,
        shared: &Shared,
    ) -> Result<(), Failure> {
        let tick = tick_of(order, next_ms);
        let ending: Vec<_> =
            parts.iter().filter_map(|part| self.parts.remove(part)).map(|late| late.end(tick, shared)).collect();
        for outcome in join_all(ending).await {
            if let Some(error) = outcome? {
                let group = &order.group;
                tracing::warn!(file = group.file, group = group.name, %error, "some late evaluations of a rule group could not be stored");
            }
        }
        Ok(())
    }
}

impl LatePart {
    /// Stores the results that were found. `end` is the tick after the gap.
    async fn store(&mut self, tick: Tick, end: Option<Tick>, shared: &Shared) -> Result<(), Failure> {
        let storing: Vec<_> =
            self.rules.iter_mut().filter(|it| it.result.is_some()).map(|it| it.store(tick, end, shared)).collect();
        join_all(storing).await.into_iter().try_for_each(|outcome| keep_permanent(outcome, &mut self.refused))
    }

    async fn record(&mut self, sample: (Labels, Value), tick: Tick, shared: &Shared) -> Result<(), Failure> {
        self.next_ms = tick.at.tick_ms + tick.interval_ms;
        keep_permanent(self.progress.store(vec![sample], tick.without_offset(), shared).await, &mut self.refused)
    }

    /// Returns why shards have refused a result of the gap.
    async fn end(mut self, tick: Tick, shared: &Shared) -> Result<Option<Failure>, Failure> {
        let ending: Vec<_> = self.rules.iter_mut().map(|late| late.state.store(Vec::new(), tick, shared)).collect();
        join_all(ending).await.into_iter().try_for_each(|outcome| keep_permanent(outcome, &mut self.refused))?;
        keep_permanent(self.progress.store(Vec::new(), tick.without_offset(), shared).await, &mut self.refused)?;
        Ok(self.refused)
    }
}

impl LateRule {
    async fn store(&mut self, tick: Tick, end: Option<Tick>, shared: &Shared) -> Result<(), Failure> {
        let mut series = self.result.take().unwrap_or_default();
        if let Some(end) = end {
            self.fence(&series, tick, end, shared).await?;
        }
        let present: BTreeSet<Labels> = series.iter().map(|(labels, _)| labels.clone()).collect();
        let ended = std::mem::take(&mut self.before).into_iter().filter(|labels| !present.contains(labels));
        series.extend(ended.map(marker));
        self.state.store(series, tick, shared).await
    }

    /// Ends series at the end of the gap before they get a sample in it. Otherwise present queries would take that sample for the
    /// newest one, until the catch-up reaches the tick at which the series ends.
    async fn fence(&mut self, series: &Series, tick: Tick, end: Tick, shared: &Shared) -> Result<(), Failure> {
        let age_ms = shared.clock.wall_ms() - tick.at.tick_ms;
        if age_ms > i64::try_from(shared.storage.lookback().as_millis()).unwrap_or(i64::MAX) {
            return Ok(());
        }
        let is_new = |labels: &Labels| self.fenced.insert(labels.clone(), end.at.tick_ms) != Some(end.at.tick_ms);
        let new = series.iter().map(|(labels, _)| labels.clone()).filter(is_new);
        let markers: Series = new.map(marker).collect();
        if markers.is_empty() {
            return Ok(());
        }
        // A target has one row for each tick.
        let id = derived_id(self.id, &format!("ends of {}", tick.at.tick_ms));
        let stored = self.state.sibling(shared, id).store(markers, end, shared).await;
        // A series that goes on has a sample there.
        keep_permanent(stored, &mut None)
    }
}

fn marker(labels: Labels) -> (Labels, Value) {
    (labels, Value::Float(STALE_NAN))
}

/// Keeps the first failure that another attempt would not avoid, instead of returning it.
fn keep_permanent(outcome: Result<(), Failure>, refused: &mut Option<Failure>) -> Result<(), Failure> {
    match outcome {
        Err(failure) if !failure.is_temporary => {
            refused.get_or_insert(failure);
            Ok(())
        }
        outcome => outcome,
    }
}
