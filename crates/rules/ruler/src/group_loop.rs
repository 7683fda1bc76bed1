//! The periodic evaluation of one rule group.
//!
//! # Which tick is evaluated when
//!
//! The loop only ever evaluates the *present* tick: the next one in the group's [`Schedule`], once its wait for samples is over. It does so
//! for each *subgroup* of the group: one for each site, and the rest. A site is fed by *rings* of scrapers, and meta reports up to when
//! each ring has delivered.
//!
//! 1. [`crate::sites`] follows these reports, and knows which rings are late, and how fast they deliver.
//! 2. At each tick, [`subgroup_state`] compares the time that the tick reads with what the site's rings have delivered. The state machine
//!    in [`site_state`] turns that into an [`Action`].
//! 3. While the site is late, the action is to wait. The loop evaluates only the rules that must be on time, and asks the catch-up for all
//!    ticks up to the present one.
//! 4. [`crate::catch_up`] runs beside the loop, and *replays* those ticks for the waiting rules: the oldest missing tick first, once its
//!    samples are delivered and the groups that it reads have come as far.
//! 5. When the site is back, and the replay has evaluated the tick before the present one, all rules resume at the present. They also do so
//!    if a ring delivers nothing for the configured limit, or if the replay takes too long.
//!
//! A ruler that gets a group learns from the stored progress with which tick to begin ([`predecessor`]).

mod ending;
mod evaluation;
mod held;
mod predecessor;
mod restore;
mod site_state;
mod subgroup_state;
mod subgroups;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use model::Timestamp;
use parking_lot::Mutex;
use rules::Group;
use stdx::Instant;
use tokio::sync::watch;

use self::evaluation::evaluate;
use self::predecessor::{FirstTick, LeftBehind, Replays};
use self::restore::Continuity;
use self::site_state::Action;
use self::subgroups::Subgroups;
use crate::catch_up;
use crate::groups::division::Subgroup;
use crate::groups::ids::group_id;
use crate::groups::order::{Order, Work};
use crate::groups::schedule::{Schedule, Tick};
use crate::lint::{self, OptionalMetrics};
use crate::services::Services;
use crate::state::progress::Progress;
use crate::state::requests::{Requests, Wanted};
use crate::status::{GroupStatus, Health};
use crate::time::{between, wall_time};

/// Rulers learn of a new site within this time of each other. At a tick in between, none may have evaluated it.
const NEW_SITE_DELAY: Duration = Duration::from_secs(3);
/// How long a tick waits for the first search for the recorded series that sites push.
const SEARCH_LIMIT: Duration = Duration::from_secs(2);
/// After this many slow evaluations in a row, the group itself is too slow. Fewer may have waited for the election of a shard's leader.
const TOO_SLOW: u32 = 4;

pub(crate) struct GroupLoop {
    pub(crate) services: Arc<Services>,
    pub(crate) orders: watch::Receiver<Order>,
    pub(crate) status: Arc<Mutex<GroupStatus>>,
}

/// What a group's loop keeps between two ticks.
struct State<'a> {
    subgroups: Subgroups,
    progress: Progress,
    requests: &'a Requests,
    replays: Replays,
    /// How many evaluations in a row took longer than an interval.
    slow_in_a_row: u32,
}

impl GroupLoop {
    /// Evaluates the group until it is ordered to stop.
    pub(crate) async fn run(self, optional: Arc<OptionalMetrics>) {
        let requests = Requests::default();
        let services = self.services.clone();
        let id = group_id(&self.orders.borrow().group);
        let catching_up = catch_up::run(self.services.clone(), self.orders.clone(), &requests);
        let linting = lint::run(self.services.clone(), optional, self.orders.clone(), self.status.clone());
        tokio::select! {
            () = self.evaluate_ticks(&requests) => {}
            () = catching_up => {}
            () = linting => {}
        }
        services.unrecorded.forget(id);
    }

    async fn evaluate_ticks(mut self, requests: &Requests) {
        let clock = self.services.clock.clone();
        let mut order = self.orders.borrow_and_update().clone();
        let schedule = Schedule::for_group(&order.group);
        let began = wall_time(&clock);
        let last_due = schedule.last_due(began);
        // The loop goes on with the tick after `last_tick`.
        let mut last_tick = match self.first_tick(&order, &order.subgroups, last_due).await {
            FirstTick::LastDue => last_due.saturating_sub(schedule.interval),
            FirstTick::NextDue => last_due,
            FirstTick::NextNew => schedule.at_or_before(began),
        };
        let progress = Progress::new(&self.services.writer, group_id(&order.group));
        let mut state = State {
            subgroups: Subgroups::new(&order),
            progress,
            requests,
            replays: Replays::default(),
            slow_in_a_row: 0,
        };
        loop {
            let schedule = Schedule::for_group(&order.group);
            let (planned, missed) = schedule.next(last_tick, wall_time(&clock));
            let start = schedule.start_of(planned);
            let pause = between(wall_time(&clock), start);
            let mut is_over = order.work == Work::Stop;
            if !is_over {
                tokio::select! {
                    () = clock.sleep(pause) => {}
                    () = requests.found() => self.follow_at_once(&order, &mut state, last_tick).await,
                    changed = self.orders.changed() => is_over = changed.is_err(),
                }
                let before = std::mem::replace(&mut order, self.orders.borrow_and_update().clone());
                let has_changed = before.work != order.work || !Arc::ptr_eq(&before.group, &order.group);
                is_over |= order.work == Work::Stop;
                // The sleep has ended early, because of new subgroups or a finding of the replay. The tick is not due yet.
                if !is_over && !has_changed && wall_time(&clock) < start {
                    self.take_over(&before, &order, &mut state, last_tick).await;
                    continue;
                }
                // The group may have another schedule now.
                if !is_over && has_changed {
                    continue;
                }
            }
            if is_over {
                self.services.metrics.stopped(&self.services.metrics.labels_of(&order.group));
                self.status.lock().stop();
                return;
            }
            last_tick = planned;
            let tick = Tick { may_be_repeated: planned == last_due, ..order.tick(planned) };
            if order.work == Work::End {
                self.end(&mut state, tick).await;
                if state.subgroups.end_removed(&order, tick, &self.services).await {
                    return;
                }
                continue;
            }
            self.note_missed(&order.group, &mut state, missed);
            let started = clock.now();
            let complete = self.evaluate(&order, &mut state, &order.subgroups, tick).await;
            state.subgroups.end_removed(&order, tick, &self.services).await;
            self.record(&order, &mut state, complete, tick).await;
            // All waits for the cluster count. Otherwise an outage would look like a pause of this process, which forgets alerts.
            let was_slow = clock.now().duration_since(started) > order.group.interval;
            state.slow_in_a_row = if was_slow { state.slow_in_a_row.saturating_add(1) } else { 0 };
        }
    }

    /// Decides with which tick some new subgroups begin. `last_tick` is the last tick that is due.
    async fn first_tick(&self, order: &Order, new: &BTreeSet<Subgroup>, last_tick: Timestamp) -> FirstTick {
        if order.takes_over {
            // The former owner may have ended before it evaluated the last tick.
            return FirstTick::LastDue;
        }
        if order.group.rules.iter().any(|rule| rule.alerting().is_some()) {
            // The first evaluation may be an interval away. It reads the saved alerts again, because the former owner may still
            // change them.
            let mut saved = Subgroups::new(order);
            saved.prepare(order, order.tick(last_tick), &self.services).await;
            self.show_restored(&mut saved);
        }
        predecessor::first_tick(new, last_tick, &order.group, &self.services).await
    }

    /// Evaluates the last tick for the subgroups that are new to this ruler, as a loop does that has just begun.
    async fn take_over(&self, before: &Order, order: &Order, state: &mut State<'_>, last_tick: Timestamp) {
        let since_start =
            between(Schedule::for_group(&order.group).start_of(last_tick), wall_time(&self.services.clock));
        let was_missable = since_start < NEW_SITE_DELAY && !before.subgroups.contains(&Subgroup::Rest);
        let new = order
            .subgroups
            .difference(&before.subgroups)
            .filter(|subgroup| was_missable || before.division.has(subgroup));
        let new: BTreeSet<Subgroup> = new.cloned().collect();
        // The series of a former site end at the next tick.
        let has_former_site = state.subgroups.states.keys().any(|subgroup| !order.division.has(subgroup));
        if order.work != Work::Evaluate || new.is_empty() || has_former_site {
            return;
        }
        if self.first_tick(order, &new, last_tick).await == FirstTick::LastDue {
            self.evaluate(order, state, &new, Tick { may_be_repeated: true, ..order.tick(last_tick) }).await;
        }
    }

    /// Begins to end a group that was removed.
    async fn end(&self, state: &mut State<'_>, tick: Tick) {
        state.subgroups.remove_all(tick);
        if !self.services.max_catch_up.is_zero()
            && let Err(error) = state.progress.end(tick.without_offset(), &self.services.writer).await
        {
            tracing::warn!(%error, "can't end the series of a removed rule group");
        }
    }

    /// Handles ticks that have passed since the last one.
    fn note_missed(&self, group: &Group, state: &mut State<'_>, missed: u64) {
        let labels = self.services.metrics.labels_of(group);
        if missed == 0 {
            // The counter must exist before its first increase.
            self.services.metrics.count_missed(&labels, 0);
            return;
        }
        if state.slow_in_a_row == 0 && !self.services.max_catch_up.is_zero() {
            // The process was paused. Another ruler may have evaluated the group meanwhile: the states of alerts are restored, and
            // what is missing is made up for.
            tracing::info!(file = group.file, group = group.name, missed, "this process did not run for a while");
            state.subgroups.states.values_mut().for_each(|subgroup| subgroup.rules.clear());
            state.progress.note_gaps(|_| true);
            return;
        }
        // The catch-up fills in the missed ticks, unless the group itself is too slow: more evaluations would make that worse.
        if state.slow_in_a_row < TOO_SLOW {
            state.progress.note_gaps(|_| true);
        } else {
            state.progress.skip(missed);
        }
        self.services.metrics.count_missed(&labels, missed);
        tracing::warn!(file = group.file, group = group.name, missed, "evaluations of a rule group were missed");
    }

    /// Evaluates the present tick for the chosen subgroups. Returns the subgroups for which the tick is finished, so that the catch-up
    /// need not repeat it.
    async fn evaluate(
        &self,
        order: &Order,
        state: &mut State<'_>,
        chosen: &BTreeSet<Subgroup>,
        tick: Tick,
    ) -> BTreeSet<Subgroup> {
        let services = &self.services;
        state.subgroups.prepare(order, tick, services).await;
        if tick.may_be_repeated {
            // The former owner stops showing the alerts, however long this evaluation takes.
            self.show_restored(&mut state.subgroups);
        }
        // The wait for backlogs also ends when a ring that has not returned becomes late. The states of the sites must show that.
        if services.storage.outage.backlog.wait_for_delivery().await {
            services.sites.wait_for_last_report().await;
        }
        // After a start or a reload, the tick would otherwise record those series a second time.
        if services.storage.outage.cause().is_none() {
            services.clock.timeout(SEARCH_LIMIT, services.sites.wait_for_searched_recordings()).await;
        }
        self.follow_catch_up(order, state).await;
        self.wait_for_inputs(order, state, tick).await;
        let unfinished = state.replays.unfinished(order, chosen, tick, services).await;
        let finished = predecessor::finished(chosen, tick, &order.group, services).await;
        let (started, started_ms) = (services.clock.now(), services.clock.wall_ms());
        let Subgroups { plan, states, .. } = &mut state.subgroups;
        let mut actions = BTreeMap::new();
        for (subgroup, subgroup_state) in states.iter_mut().filter(|(subgroup, _)| chosen.contains(subgroup)) {
            let unfinished_from = unfinished.get(subgroup).and_then(|it| it.unfinished_from);
            let action = subgroup_state.begin_tick(subgroup, plan, order, tick, unfinished_from, services);
            if tick.may_be_repeated {
                subgroup_state.repeat_tick(plan, tick, finished.contains(subgroup));
            }
            actions.insert(subgroup.clone(), action);
        }
        let incomplete = evaluate(&mut state.subgroups, chosen, order, tick, services).await;
        self.show(order, &state.subgroups, started, started_ms);
        if !services.max_catch_up.is_zero() {
            self.ask_catch_up(order, state, &actions, &unfinished, tick).await;
        }
        Continuity { plan: &state.subgroups.plan, order, tick, services }.save(&mut state.subgroups.states).await;
        actions.retain(|subgroup, action| action.has_whole_input() && !incomplete.contains(subgroup));
        state.replays.note_complete(actions.keys());
        actions.into_keys().collect()
    }

    /// Leaves a tick to the replay while the groups that it reads have not caught up, because ticks at the present wait for no input.
    async fn wait_for_inputs(&self, order: &Order, state: &mut State<'_>, tick: Tick) {
        let sites = self.services.sites.now();
        let states = state.subgroups.states.iter_mut();
        let ready: Vec<_> = states
            .filter(|(subgroup, subgroup_state)| {
                subgroup_state.may_lack_only_inputs(sites.late_rings(&order.group, subgroup), tick)
            })
            .collect();
        let subgroups = ready.iter().map(|(subgroup, _)| Subgroup::clone(subgroup)).collect();
        let lags = catch_up::lags_of_inputs(subgroups, tick.planned(), order, &self.services).await;
        for (subgroup, subgroup_state) in ready {
            subgroup_state.wait_for_inputs(lags.get(subgroup).copied());
        }
    }

    /// Takes over what the evaluations of past ticks have found.
    async fn follow_catch_up(&self, order: &Order, state: &mut State<'_>) {
        let Subgroups { plan, states, .. } = &mut state.subgroups;
        let (plan, mut findings) = (&*plan, state.requests.take_findings());
        let following = states.iter_mut().filter_map(|(subgroup, subgroup_state)| {
            let findings = findings.remove(subgroup)?;
            Some(async move {
                for finding in findings {
                    subgroup_state.follow(&finding, plan, order, &self.services).await;
                }
            })
        });
        let following: Vec<_> = following.collect();
        join_all(following).await;
    }

    /// Takes over what the catch-up has found between two ticks, so that a late site's alerts do not also wait for the next tick.
    async fn follow_at_once(&self, order: &Order, state: &mut State<'_>, last_tick: Timestamp) {
        let services = &self.services;
        self.follow_catch_up(order, state).await;
        self.status.lock().rules = state.subgroups.rule_statuses();
        Continuity { plan: &state.subgroups.plan, order, tick: order.tick(last_tick), services }
            .save(&mut state.subgroups.states)
            .await;
    }

    /// Tells the catch-up what follows from the actions of a tick, whose results are stored.
    async fn ask_catch_up(
        &self,
        order: &Order,
        state: &mut State<'_>,
        actions: &BTreeMap<Subgroup, Action>,
        unfinished: &BTreeMap<Subgroup, LeftBehind>,
        tick: Tick,
    ) {
        let services = &self.services;
        unfinished.keys().for_each(|subgroup| state.progress.note_left_behind(subgroup));
        let late_since =
            actions.iter().filter_map(|(subgroup, action)| Some((subgroup.clone(), action.missing_since()?)));
        if let Err(error) = state.progress.prepare_replay(&order.group, &late_since.collect(), tick, services).await {
            tracing::debug!(%error, "can't tell whether a group is new, so its whole gap is filled");
        }
        // Meta may know only the end of that outage. Each later request includes this one.
        for (subgroup, left_behind) in unfinished {
            state.requests.add(subgroup, Wanted::gap_of_site(left_behind.missing_since, tick.planned(), services));
        }
        for (subgroup, action) in actions {
            let subgroup_state = &state.subgroups.states[subgroup];
            let wanted = match *action {
                // An open gap ends once a complete tick is recorded after it.
                Action::Evaluate => continue,
                Action::Resume => {
                    state.requests.forget_handed_over(subgroup);
                    continue;
                }
                Action::Wait { missing_since, is_first, .. } => {
                    if is_first {
                        state.requests.hand_over(subgroup, subgroup_state.waiting_rules());
                    }
                    Wanted::replay(missing_since, tick.planned(), subgroup_state.rules_on_time(), services)
                }
                Action::GiveUp { missing_since } | Action::EvaluateIncomplete { missing_since } => {
                    Wanted::gap_of_site(missing_since, tick.planned(), services)
                }
            };
            state.requests.add(subgroup, wanted);
        }
    }

    /// Records for which subgroups a tick was evaluated, and asks for what they have missed.
    async fn record(&self, order: &Order, state: &mut State<'_>, complete: BTreeSet<Subgroup>, tick: Tick) {
        let (services, group) = (&self.services, &order.group);
        if services.max_catch_up.is_zero() {
            return;
        }
        state.progress.keep(&order.subgroups);
        state.progress.note_gaps(|subgroup| !complete.contains(subgroup));
        match state.progress.record(group, &complete, tick, services).await {
            Ok(with_gaps) => {
                for subgroup in with_gaps {
                    state.requests.add(&subgroup, Wanted::after_outage(tick.planned(), services));
                }
            }
            Err(error) => {
                tracing::warn!(file = group.file, group = group.name, %error, "can't record the evaluation of a rule group");
                state.progress.note_gaps(|_| true);
            }
        }
    }

    /// Shows the alerts of subgroups that this ruler has not evaluated yet.
    fn show_restored(&self, subgroups: &mut Subgroups) {
        let Some(saved_ms) = subgroups.show_alerts() else { return };
        let restored = subgroups.status(&self.services.sites.now(), saved_ms, Duration::ZERO);
        let mut status = self.status.lock();
        if status.last_evaluation_ms.is_none() || !Arc::ptr_eq(&status.group, &restored.group) {
            *status = GroupStatus { findings: status.findings.clone(), ..restored };
            return;
        }
        // The health of the other subgroups is still that of their last evaluation.
        status.sites = restored.sites;
        for (shown, restored) in status.rules.iter_mut().zip(restored.rules) {
            shown.state = restored.state;
            shown.alerts = restored.alerts;
        }
    }

    /// Updates the metrics and the status after an evaluation.
    fn show(&self, order: &Order, subgroups: &Subgroups, started: Instant, started_ms: i64) {
        let metrics = &self.services.metrics;
        let ended =
            subgroups.states.values().flat_map(|subgroup| subgroup.rules.values()).filter_map(|rule| rule.ended).max();
        let took = ended.map_or(Duration::ZERO, |ended| ended.saturating_duration_since(started));
        let evaluated = subgroups.status(&self.services.sites.now(), started_ms, took);
        let labels = metrics.labels_of(&order.group);
        let failures = evaluated.rules.iter().filter(|rule| rule.health == Health::Bad).count();
        metrics.evaluations.get_or_create(&labels).inc_by(evaluated.rules.len() as u64);
        metrics.failures.get_or_create(&labels).inc_by(failures as u64);
        metrics.evaluated(&order.group, started_ms, took);
        let mut status = self.status.lock();
        *status = GroupStatus { findings: status.findings.clone(), ..evaluated };
    }
}
