//! The periodic evaluation of one rule group.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use model::{Matcher, RingName, TenantId};
use notifier::Notifiers;
use parking_lot::Mutex;
use row_writer::Sink;
use rules::{Context, Group, Restoring, Rule};
use shared_state::SharedState;
use stdx::{Clock, Instant};
use tokio::sync::{Semaphore, watch};

use crate::catch_up::{self, CaughtUp, Requests, Wanted, at};
use crate::configured::Configured;
use crate::division::{Division, Part};
use crate::evaluation::{Timings, evaluate};
use crate::lint;
use crate::metrics::Metrics;
use crate::outage::Outage;
use crate::parts::{PartOutage, Parts};
use crate::progress::Progress;
use crate::queries::with_scope;
use crate::restore::Continuity;
use crate::rule_state::{Tick, group_id};
use crate::schedule::Schedule;
use crate::sites::{Pace, SiteWatch};
use crate::status::GroupStatus;
use crate::tenant::{Permits, Storage};
use crate::timing::{LONGEST_WAIT, Timing, after_return, timings};

/// Rulers learn of a new site within this time of each other, in ms. At a tick in between, none may have evaluated it.
const NEW_SITE_MS: i64 = 3_000;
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
    /// See [`crate::Config::site_label`].
    pub(crate) site_label: String,
    pub(crate) late_site_limit: Duration,
    pub(crate) sites: SiteWatch,
}

impl Shared {
    /// What the templates of a group can use.
    pub(crate) fn context_of(&self, group: &Group, part: &Part) -> Context {
        let context = self.context.lock().clone();
        let of_site = part.site().and_then(|site| self.sites.get()?.labels_of(site).cloned());
        let own = of_site.as_ref().unwrap_or(&group.scope);
        Context { external_labels: with_scope(context.external_labels, own), ..context }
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
    pub(crate) is_divisible: bool,
    pub(crate) division: Arc<Division>,
    /// The parts that this ruler evaluates.
    pub(crate) parts: Arc<BTreeSet<Part>>,
    /// Whether another ruler may have evaluated new ones of them until now.
    pub(crate) takes_over: bool,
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
}

/// What a group's loop keeps between two ticks.
struct State<'a> {
    parts: Parts,
    progress: Progress,
    requests: &'a Requests,
    /// How many evaluations in a row took longer than an interval.
    slow_in_a_row: u32,
}

impl GroupLoop {
    /// Evaluates the group until it is ordered to stop.
    pub(crate) async fn run(self) {
        let requests = Requests::default();
        let catching_up = catch_up::run(self.shared.clone(), self.orders.clone(), &requests);
        let linting = lint::run(self.shared.clone(), self.orders.clone(), self.status.clone());
        tokio::select! {
            () = self.evaluate_ticks(&requests) => {}
            () = catching_up => {}
            () = linting => {}
        }
    }

    async fn evaluate_ticks(mut self, requests: &Requests) {
        let clock = self.shared.clock.clone();
        let mut order = self.orders.borrow_and_update().clone();
        let schedule = Schedule::of(&order.group);
        let last = schedule.at_or_before(clock.wall_ms());
        // The former owner may have ended before it evaluated the last tick. If it did, the result is a duplicate.
        let mut last_tick = if order.takes_over { last - schedule.interval_ms } else { last };
        let progress = Progress::new(&self.shared, group_id(&order.group));
        let mut state = State { parts: Parts::new(&order), progress, requests, slow_in_a_row: 0 };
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
                let before = std::mem::replace(&mut order, self.orders.borrow_and_update().clone());
                let has_changed = before.work != order.work || !Arc::ptr_eq(&before.group, &order.group);
                is_over |= order.work == Work::Stop;
                if !is_over && !has_changed && clock.wall_ms() < start_ms {
                    self.take_over(&before, &order, &mut state, last_tick).await;
                    continue;
                }
                if !is_over && has_changed {
                    continue;
                }
            }
            if is_over {
                self.shared.metrics.stopped(&self.shared.metrics.labels_of(&order.group));
                self.status.lock().stop();
                return;
            }
            last_tick = tick_ms;
            let tick = tick_of(&order, tick_ms);
            if order.work == Work::End {
                self.end(&mut state, tick).await;
                if state.parts.end_removed(&order, tick, &self.shared).await {
                    return;
                }
                continue;
            }
            self.note_missed(&order.group, &mut state, missed);
            let started = clock.now();
            let complete = self.evaluate(&order, &mut state, &order.parts, tick).await;
            state.parts.end_removed(&order, tick, &self.shared).await;
            self.record(&order, &mut state, complete, tick).await;
            // All waits for the cluster count. Otherwise an outage would look like a pause of this process, which forgets alerts.
            let was_slow = clock.now().duration_since(started) > order.group.interval;
            state.slow_in_a_row = if was_slow { state.slow_in_a_row.saturating_add(1) } else { 0 };
        }
    }

    /// Evaluates the last tick for the parts that are new to this ruler, as a loop does that has just begun.
    async fn take_over(&self, before: &Order, order: &Order, state: &mut State<'_>, last_ms: i64) {
        let was_missable = self.shared.clock.wall_ms() - last_ms < NEW_SITE_MS && !before.parts.contains(&Part::Rest);
        let new = order.parts.difference(&before.parts).filter(|part| was_missable || before.division.has(part));
        let new: BTreeSet<Part> = new.cloned().collect();
        // The series of a former site end at the next tick.
        let has_former_site = state.parts.states.keys().any(|part| !order.division.has(part));
        if order.takes_over && order.work == Work::Evaluate && !new.is_empty() && !has_former_site {
            self.evaluate(order, state, &new, tick_of(order, last_ms)).await;
        }
    }

    /// Begins to end a group that was removed.
    async fn end(&self, state: &mut State<'_>, tick: Tick) {
        state.parts.remove_all(tick);
        if !self.shared.max_catch_up.is_zero()
            && let Err(error) = state.progress.end(tick.without_offset(), &self.shared).await
        {
            tracing::warn!(%error, "can't end the series of a removed rule group");
        }
    }

    /// Handles ticks that have passed since the last one.
    fn note_missed(&self, group: &Group, state: &mut State<'_>, missed: u64) {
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
            state.parts.states.values_mut().for_each(|part| part.rules.clear());
            state.progress.note_gaps(|_| true);
            return;
        }
        if state.slow_in_a_row < TOO_SLOW {
            state.progress.note_gaps(|_| true);
        } else {
            state.progress.skip(missed);
        }
        self.shared.metrics.count_missed(&labels, missed);
        tracing::warn!(file = group.file, group = group.name, missed, "evaluations of a rule group were missed");
    }

    /// Evaluates all rules for some parts. Returns those for which nothing has to be made up for.
    async fn evaluate(
        &self,
        order: &Order,
        state: &mut State<'_>,
        chosen: &BTreeSet<Part>,
        tick: Tick,
    ) -> BTreeSet<Part> {
        let shared = &self.shared;
        state.parts.prepare(order, tick, shared).await;
        self.note_returns(order, state, chosen, tick).await;
        let (started, started_ms) = (shared.clock.now(), shared.clock.wall_ms());
        let timings = self.timings(order, state, chosen, tick);
        let incomplete = evaluate(&mut state.parts, &timings, order, tick, shared).await;
        self.show(order, &state.parts, started, started_ms);
        Continuity { plan: &state.parts.plan, order, tick, shared }.save(&mut state.parts.states).await;
        let on_time = timings.into_iter().filter(|(_, timings)| timings.is_none()).map(|(part, _)| part);
        on_time.filter(|part| !incomplete.contains(part)).collect()
    }

    fn waits_for_sites(&self) -> bool {
        !self.shared.max_catch_up.is_zero() && !self.shared.late_site_limit.is_zero()
    }

    /// Finds out which of the parts that are on time again have a gap.
    async fn note_returns(&self, order: &Order, state: &mut State<'_>, chosen: &BTreeSet<Part>, tick: Tick) {
        let sites = self.shared.sites.get().unwrap_or_default();
        let mut returned = BTreeMap::new();
        for (part, kept) in state.parts.states.iter_mut().filter(|(part, _)| chosen.contains(part)) {
            // The former owner of the part may not have filled the gap of its last outage.
            if !std::mem::replace(&mut kept.is_known, true)
                && let Some(period) = sites.late_period(&order.group, part)
                && self.waits_for_sites()
                && period.until_ms - period.since_ms >= tick.interval_ms
            {
                (kept.outage, kept.late_since_ms) = (Some(PartOutage::Lasts), Some(period.since_ms));
            }
            if matches!(kept.outage, Some(PartOutage::Lasts)) && sites.lateness(&order.group, part).is_none() {
                returned.insert(part.clone(), kept.late_since_ms.unwrap_or(tick.at.tick_ms));
            }
        }
        match state.progress.new_among(&order.group, returned, tick, &self.shared).await {
            Ok(new) => {
                for (_, kept) in state.parts.states.iter_mut().filter(|(part, _)| new.contains(part)) {
                    (kept.outage, kept.late_since_ms) = (None, None);
                }
            }
            Err(error) => tracing::debug!(%error, "can't tell whether a group is new, so its gap is filled"),
        }
    }

    /// Decides what waits for late samples, and takes over what the evaluations of earlier ticks have found.
    fn timings(&self, order: &Order, state: &mut State<'_>, chosen: &BTreeSet<Part>, tick: Tick) -> Timings {
        let sites = self.shared.sites.get().unwrap_or_default();
        let Parts { plan, states, .. } = &mut state.parts;
        let mut all = Timings::new();
        for (part, kept) in states.iter_mut().filter(|(part, _)| chosen.contains(part)) {
            let lateness = sites.lateness(&order.group, part);
            let is_trailing = lateness.is_some_and(|lateness| lateness.pace == Pace::Trailing);
            let caught_up = state.requests.take_result(part);
            kept.is_followed = is_trailing && (kept.is_followed || caught_up.as_ref().is_some_and(|it| it.is_open));
            let mut of_rules =
                lateness.map(|lateness| timings(plan, order, part, lateness, kept.is_followed, &self.shared));
            let is_filled = lateness.is_none() && caught_up.as_ref().is_some_and(|it| it.until_ms >= tick.at.tick_ms);
            if let Some(CaughtUp { until_ms, alerts, is_open }) = caught_up {
                for (id, behind) in alerts {
                    let (Some(rule), Some(at)) = (kept.rules.get_mut(&id), plan.positions.get(&id)) else { continue };
                    let (last_ms, now_ms) = (until_ms - tick.interval_ms, tick.at.tick_ms);
                    match of_rules.as_ref().filter(|_| is_trailing).map(|timings| timings[*at]) {
                        _ if is_filled => rule.alerts_mut().continue_from(&behind, last_ms, now_ms),
                        _ if !is_open || lateness.is_none() => rule.alerts_mut().correct(&behind, until_ms),
                        Some(Timing::Waiting) => rule.alerts_mut().follow(&behind, last_ms, now_ms),
                        Some(Timing::Watching(_)) => rule.alerts_mut().follow_beside_present(&behind, last_ms, now_ms),
                        _ => {}
                    }
                }
            }
            if let Some(outage) = kept.outage.filter(|_| lateness.is_none()) {
                let ended_ms = if let PartOutage::Ended(tick_ms) = outage { tick_ms } else { tick.at.tick_ms };
                let since = Duration::from_millis(tick.at.tick_ms.abs_diff(ended_ms));
                of_rules =
                    (!is_filled && since < LONGEST_WAIT).then(|| after_return(plan, order, part, since)).flatten();
                kept.outage = of_rules.as_ref().map(|_| PartOutage::Ended(ended_ms));
                if let Some(since_ms) = kept.late_since_ms.filter(|_| of_rules.is_some()) {
                    state.requests.add(part, Wanted::up_to_present(since_ms, tick.at.tick_ms, &self.shared));
                }
            }
            if let Some(lateness) = lateness {
                if self.waits_for_sites() && tick.at.tick_ms - lateness.delivered_ms >= tick.interval_ms {
                    kept.outage = Some(PartOutage::Lasts);
                }
                let since_ms = kept.late_since_ms.get_or_insert(lateness.delivered_ms);
                *since_ms = lateness.delivered_ms.min(*since_ms);
                if is_trailing && !self.shared.max_catch_up.is_zero() {
                    state.requests.add(part, Wanted::of_late_part(*since_ms, tick.at.tick_ms, &self.shared));
                }
            }
            all.insert(part.clone(), of_rules);
        }
        all
    }

    /// Records for which parts a tick was evaluated, and asks for what they have missed.
    async fn record(&self, order: &Order, state: &mut State<'_>, complete: BTreeSet<Part>, tick: Tick) {
        let (shared, group) = (&self.shared, &order.group);
        if shared.max_catch_up.is_zero() {
            return;
        }
        state.progress.keep(&order.parts);
        state.progress.note_gaps(|part| !complete.contains(part));
        match state.progress.record(group, &complete, tick, shared).await {
            Ok(with_gaps) => {
                for part in with_gaps {
                    let late_since_ms = state.parts.states.get_mut(&part).and_then(|kept| kept.late_since_ms.take());
                    let wanted = match late_since_ms {
                        Some(since_ms) => Wanted::of_late_part(since_ms, tick.at.tick_ms, shared),
                        None => Wanted::after_outage(tick.at.tick_ms, shared),
                    };
                    state.requests.add(&part, wanted);
                }
            }
            Err(error) => {
                tracing::warn!(file = group.file, group = group.name, %error, "can't record the evaluation of a rule group");
                state.progress.note_gaps(|_| true);
            }
        }
    }

    /// Updates the metrics and the status after an evaluation.
    fn show(&self, order: &Order, parts: &Parts, started: Instant, started_ms: i64) {
        let metrics = &self.shared.metrics;
        let ended = parts.states.values().flat_map(|part| part.rules.values()).filter_map(|rule| rule.ended).max();
        let took = ended.map_or(Duration::ZERO, |ended| ended.saturating_duration_since(started));
        let sites = self.shared.sites.get().unwrap_or_default();
        let evaluated = GroupStatus::of(parts, &order.division, &sites, started_ms, took);
        let labels = metrics.labels_of(&order.group);
        let failures = evaluated.rules.iter().filter(|rule| !rule.last_error.is_empty()).count();
        metrics.evaluations.get_or_create(&labels).inc_by(evaluated.rules.len() as u64);
        metrics.failures.get_or_create(&labels).inc_by(failures as u64);
        metrics.evaluated(&order.group, started_ms, took);
        let mut status = self.status.lock();
        *status = GroupStatus { findings: status.findings.clone(), ..evaluated };
    }
}

pub(crate) fn tick_of(order: &Order, tick_ms: i64) -> Tick {
    Tick {
        at: at(&order.group, tick_ms),
        interval_ms: Schedule::of(&order.group).interval_ms,
        owner_epoch: order.owner_epoch,
        may_wait: Duration::ZERO,
    }
}
