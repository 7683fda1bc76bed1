//! The periodic evaluation of one rule group.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use model::{Matcher, RingName, TargetId, TenantId};
use notifier::Notifiers;
use parking_lot::Mutex;
use row_writer::Sink;
use rules::{Context, Group, Restoring, Rule};
use series::Consistency;
use shared_state::SharedState;
use stdx::Clock;
use telemetry::Span;
use tokio::sync::{Semaphore, mpsc, watch};

use crate::catch_up::{self, CaughtUp, Request, at};
use crate::configured::Configured;
use crate::ending::Ending;
use crate::lint;
use crate::metrics::Metrics;
use crate::outage::Outage;
use crate::plan::Plan;
use crate::progress::Progress;
use crate::queries::with_scope;
use crate::restore;
use crate::rule_state::{RuleState, Tick, group_id};
use crate::schedule::Schedule;
use crate::status::GroupStatus;
use crate::tenant::{Permits, Storage};

/// After this many slow evaluations in a row, the group itself is too slow. Fewer may have waited for the election of a shard's leader.
const TOO_SLOW: u32 = 4;

/// What the groups of a tenant share in a ruler.
pub(crate) struct Shared {
    /// The name of this ruler.
    pub(crate) name: String,
    /// Identifies this process in its results; not 0.
    pub(crate) writer: u64,
    pub(crate) ring: RingName,
    pub(crate) tenant: TenantId,
    /// See [`crate::Config::has_other_tenants`].
    pub(crate) has_other_tenants: bool,
    pub(crate) clock: Clock,
    pub(crate) sink: Arc<dyn Sink>,
    pub(crate) storage: Storage,
    /// Has the states of alerts.
    pub(crate) state: SharedState,
    pub(crate) notifiers: Notifiers,
    pub(crate) metrics: Metrics,
    pub(crate) outage: Arc<Outage>,
    /// Limits how many expressions are evaluated at once.
    pub(crate) permits: Permits,
    /// How many of these permits the tenant has.
    pub(crate) max_concurrency: usize,
    /// Limits how many expressions are evaluated at once for times that have passed.
    pub(crate) late_permits: Permits,
    /// Lets backfills take turns.
    pub(crate) backfill_permit: Semaphore,
    /// How far back missed evaluations are made up for; zero: not at all.
    pub(crate) max_catch_up: Duration,
    pub(crate) resend_delay: Duration,
    pub(crate) outage_tolerance: Duration,
    pub(crate) grace_period: Duration,
    pub(crate) optional_metrics: Option<Matcher>,
    pub(crate) optional_metrics_in: Option<Matcher>,
    pub(crate) context: Mutex<Context>,
}

impl Shared {
    /// What the templates of a group can use.
    pub(crate) fn context_of(&self, group: &Group) -> Context {
        let context = self.context.lock().clone();
        Context { external_labels: with_scope(context.external_labels, &group.scope), ..context }
    }
}

/// An order of the ruler to the loop of a group.
#[derive(Clone)]
pub(crate) struct Order {
    pub(crate) work: Work,
    /// The version of the membership in which this ruler owns the group, or owned it last.
    pub(crate) owner_epoch: u64,
    pub(crate) group: Arc<Group>,
    pub(crate) configured: Arc<Configured>,
}

impl Order {
    /// How the alerts of a rule are restored.
    pub(crate) fn restoring(&self, rule: &Rule, shared: &Shared) -> Restoring {
        Restoring {
            outage_tolerance: shared.outage_tolerance,
            grace_period: shared.grace_period,
            interval: self.group.interval,
            is_ambiguous: self.configured.is_ambiguous(rule, &self.group.scope),
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Work {
    /// Evaluate it.
    Evaluate,
    /// It was removed: end its series, and stop.
    End,
    /// Stop.
    Stop,
}

pub(crate) struct GroupLoop {
    pub(crate) shared: Arc<Shared>,
    pub(crate) orders: watch::Receiver<Order>,
    pub(crate) status: Arc<Mutex<GroupStatus>>,
    /// Whether another ruler may have evaluated the group until now.
    pub(crate) takes_over: bool,
}

/// What a group's loop keeps between two ticks.
struct State {
    rules: BTreeMap<TargetId, RuleState>,
    /// The rules that were removed, until their series have ended.
    ending: Vec<Ending>,
    progress: Progress,
    /// How many evaluations in a row took longer than an interval.
    slow_in_a_row: u32,
}

impl State {
    /// Begins to end the rules of a former plan that the current one lacks; all of them if the group was removed.
    fn remove_rules(&mut self, former: &Plan, current: Option<&Plan>, tick: Tick) {
        let kept: BTreeSet<&TargetId> = current.iter().flat_map(|plan| &plan.ids).collect();
        for (id, rule) in former.ids.iter().zip(&former.group.rules).filter(|(id, _)| !kept.contains(id)) {
            let Some(state) = self.rules.remove(id) else { continue };
            let rule = rule.clone();
            let scope = former.group.scope.clone();
            self.ending.push(Ending { id: *id, rule, scope, state, tick, is_of_removed_group: current.is_none() });
        }
    }
}

impl GroupLoop {
    /// Evaluates the group until it is ordered to stop.
    pub(crate) async fn run(self) {
        let (requests, requested) = watch::channel(None);
        let (sender, caught_up) = mpsc::channel(1);
        let catching_up = catch_up::run(self.shared.clone(), requested, sender);
        let linting = lint::run(self.shared.clone(), self.orders.clone(), self.status.clone());
        tokio::select! {
            () = self.evaluate_ticks(requests, caught_up) => {}
            () = catching_up => {}
            () = linting => {}
        }
    }

    async fn evaluate_ticks(
        mut self,
        requests: watch::Sender<Option<Request>>,
        mut caught_up: mpsc::Receiver<CaughtUp>,
    ) {
        let clock = self.shared.clock.clone();
        let mut order = self.orders.borrow_and_update().clone();
        let schedule = Schedule::of(&order.group);
        let last = schedule.at_or_before(clock.wall_ms());
        // The former owner may have ended before it evaluated the last tick. If it did, the result is a duplicate.
        let mut last_tick = if self.takes_over { last - schedule.interval_ms } else { last };
        let progress = Progress::new(&self.shared, group_id(&order.group));
        let mut state = State { rules: BTreeMap::new(), ending: Vec::new(), progress, slow_in_a_row: 0 };
        let mut plan = Plan::new(order.group.clone());
        loop {
            let schedule = Schedule::of(&order.group);
            let (tick_ms, missed) = schedule.next(last_tick, clock.wall_ms());
            let start_ms = schedule.start_of(tick_ms);
            let pause = Duration::from_millis((start_ms - clock.wall_ms()).max(0).unsigned_abs());
            let mut is_over = order.work == Work::Stop;
            if !is_over {
                tokio::select! {
                    () = clock.sleep(pause) => {}
                    changed = self.orders.changed() => is_over = changed.is_err(),
                }
                let next = self.orders.borrow_and_update().clone();
                let has_changed = next.work != order.work || !Arc::ptr_eq(&next.group, &order.group);
                order = next;
                is_over |= order.work == Work::Stop;
                if !is_over && (has_changed || clock.wall_ms() < start_ms) {
                    continue;
                }
            }
            if is_over {
                self.shared.metrics.stopped(&self.shared.metrics.labels_of(&order.group));
                return;
            }
            last_tick = tick_ms;
            let tick = Tick {
                at: at(&order.group, tick_ms),
                interval_ms: schedule.interval_ms,
                owner_epoch: order.owner_epoch,
                may_wait: Duration::ZERO,
            };
            if order.work == Work::End {
                self.end(&plan, &mut state, tick).await;
                if self.end_removed(&order, &mut state, tick).await {
                    return;
                }
                continue;
            }
            self.note_missed(&order.group, &mut state, missed);
            if let Ok(CaughtUp { until_ms, alerts }) = caught_up.try_recv() {
                for (id, before) in alerts {
                    state.rules.entry(id).and_modify(|rule| rule.correct(&before, until_ms));
                }
            }
            if !Arc::ptr_eq(&plan.group, &order.group) {
                let former = std::mem::replace(&mut plan, Plan::new(order.group.clone()));
                state.remove_rules(&former, Some(&plan), tick);
            }
            for (id, rule) in plan.ids.iter().zip(&plan.group.rules) {
                state.rules.entry(*id).or_insert_with(|| RuleState::taken_over(&self.shared, *id, rule));
            }
            let started = clock.now();
            restore::restore(&plan, &order, &mut state.rules, tick, &self.shared).await;
            let is_complete = self.evaluate(&plan, &mut state.rules, tick).await;
            restore::save(&plan, &order, &mut state.rules, tick, &self.shared).await;
            self.end_removed(&order, &mut state, tick).await;
            if self.may_have_gaps(&order.group, &mut state.progress, is_complete, tick).await {
                requests.send_replace(Some(Request { order: order.clone(), until_ms: tick_ms }));
            }
            // All waits for the cluster count. Otherwise an outage would look like a pause of this process, which forgets alerts.
            let was_slow = clock.now().duration_since(started) > order.group.interval;
            state.slow_in_a_row = if was_slow { state.slow_in_a_row.saturating_add(1) } else { 0 };
        }
    }

    /// Ends the series of removed rules, as far as it is time for that. Returns whether all have ended.
    async fn end_removed(&self, order: &Order, state: &mut State, tick: Tick) -> bool {
        for mut ending in std::mem::take(&mut state.ending) {
            // A rule that is back writes the same target again.
            if !state.rules.contains_key(&ending.id) && !ending.advance(&order.configured, tick, &self.shared).await {
                state.ending.push(ending);
            }
        }
        state.ending.is_empty()
    }

    /// Begins to end a group that was removed.
    async fn end(&self, plan: &Plan, state: &mut State, tick: Tick) {
        state.remove_rules(plan, None, tick);
        if !self.shared.max_catch_up.is_zero()
            && let Err(error) = state.progress.end(tick.without_offset(), &self.shared).await
        {
            tracing::warn!(%error, "can't end the series of a removed rule group");
        }
    }

    /// Handles ticks that have passed since the last one.
    fn note_missed(&self, group: &Group, state: &mut State, missed: u64) {
        let labels = self.shared.metrics.labels_of(group);
        if missed == 0 {
            // The counter must exist before its first increase.
            self.shared.metrics.count_missed(&labels, 0);
            return;
        }
        if state.slow_in_a_row == 0 && !self.shared.max_catch_up.is_zero() {
            // The process was paused. Another ruler may have evaluated the group meanwhile: the states of alerts are restored, and
            // what is missing is made up for.
            tracing::info!(file = group.file, group = group.name, missed, "this process did not run for a while");
            state.rules.clear();
            state.progress.note_gap();
            return;
        }
        if state.slow_in_a_row < TOO_SLOW {
            state.progress.note_gap();
        } else {
            state.progress.skip(missed);
        }
        self.shared.metrics.count_missed(&labels, missed);
        tracing::warn!(file = group.file, group = group.name, missed, "evaluations of a rule group were missed");
    }

    /// Records that a tick was evaluated. Returns whether there is something to make up for.
    async fn may_have_gaps(&self, group: &Group, progress: &mut Progress, is_complete: bool, tick: Tick) -> bool {
        if self.shared.max_catch_up.is_zero() {
            return false;
        }
        let recorded = if is_complete { progress.record(group, tick, &self.shared).await } else { Ok(false) };
        if let Err(error) = &recorded {
            tracing::warn!(file = group.file, group = group.name, %error, "can't record the evaluation of a rule group");
        }
        if !is_complete || recorded.is_err() {
            progress.note_gap();
        }
        recorded.unwrap_or(false)
    }

    /// Evaluates all rules. Returns false if storage was unavailable for one of them.
    async fn evaluate(&self, plan: &Plan, states: &mut BTreeMap<TargetId, RuleState>, tick: Tick) -> bool {
        let shared = &self.shared;
        let started = self.shared.clock.now();
        let started_ms = shared.clock.wall_ms();
        let Plan { group, ids, .. } = plan;
        let mut current: Vec<RuleState> =
            ids.iter().map(|id| states.remove(id).expect("each rule of the plan has a state")).collect();
        let is_complete = self.evaluate_stages(plan, &mut current, tick).await;
        let labels = shared.metrics.labels_of(group);
        let failures = current.iter().filter(|state| !state.status.last_error.is_empty()).count();
        shared.metrics.evaluations.get_or_create(&labels).inc_by(current.len() as u64);
        shared.metrics.failures.get_or_create(&labels).inc_by(failures as u64);
        let ended = current.iter().filter_map(|state| state.ended).max();
        let took = ended.map_or(Duration::ZERO, |ended| ended.duration_since(started));
        shared.metrics.evaluated(group, started_ms, took);
        let mut status = self.status.lock();
        *status = GroupStatus {
            findings: status.findings.clone(),
            group: group.clone(),
            evaluation_time: took,
            last_evaluation_ms: Some(started_ms),
            rules: current.iter().map(|state| state.status.clone()).collect(),
        };
        states.extend(ids.iter().copied().zip(current));
        is_complete
    }

    async fn evaluate_stages(&self, plan: &Plan, states: &mut [RuleState], tick: Tick) -> bool {
        let shared = &self.shared;
        let group = &plan.group;
        let mut is_complete = true;
        let mut bounded =
            shared.storage.queries_of_group(group, Consistency::Bounded, plan.metrics.clone()).sharing(&plan.repeated);
        // Only a few rules of a group queue for the tenant's permits, so that a small group does not wait for all of a large one.
        let turns = Semaphore::new(shared.max_concurrency);
        for (number, stage) in plan.stages.iter().enumerate() {
            // The next stage waits for these results.
            let is_last = number + 1 == plan.stages.len();
            let tick = if is_last { tick.with_scrapes() } else { tick };
            // A strong read costs a round trip between replicas. Only rules that read results of this tick need one.
            let reads_results = |at: &usize| plan.inputs[*at].iter().any(|input| !states[*input].is_idle());
            let readers: BTreeSet<usize> = stage.iter().copied().filter(reads_results).collect();
            let metrics = rules::selected_metrics(readers.iter().map(|at| &group.rules[*at]));
            let mut strong =
                shared.storage.queries_of_group(group, Consistency::Strong, metrics).sharing(&plan.repeated);
            if !is_complete && shared.outage.cause().is_none() {
                // These rules would store results that are based on those of the previous tick.
                strong.outage =
                    Arc::new(shared.outage.because("storage was unavailable for an earlier rule of the group"));
                bounded.outage = strong.outage.clone();
            }
            let work = states.iter_mut().enumerate().filter(|(at, _)| stage.binary_search(at).is_ok());
            let work = work.map(|(at, state)| {
                let queries = if readers.contains(&at) { &strong } else { &bounded };
                let rule = &group.rules[at];
                let span = Span::root("rule", None).with("name", &rule.name).with("group", &group.name);
                span.with("tenant", &shared.tenant).run(state.evaluate(rule, group, tick, shared, queries, &turns))
            });
            is_complete &= join_all(work).await.into_iter().all(|is_complete| is_complete);
        }
        is_complete
    }
}
