//! The state of a rule between two evaluations.

mod notifying;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use model::{Labels, TargetId, Timestamp, Value};
use parking_lot::Mutex;
use rules::{Alerts, At, Class, Group, Rule};
use series::Charge;
use shared_state::StateError;
use stdx::Instant;
use tokio::sync::Semaphore;

use super::former_sites;
use crate::failure::Failure;
use crate::groups::division::Subgroup;
use crate::groups::order::Order;
use crate::groups::schedule::Tick;
use crate::output::results::{ResultTarget, ResultWriter, ending};
use crate::output::saved::{AlertStore, Loaded, Saved};
use crate::reading::rule_queries::RuleQueries;
use crate::reading::sets::{Found, SetQueries};
use crate::services::Services;
use crate::status::{Health, RuleStatus};
use crate::time::milliseconds;
use crate::waits::outage::Outage;

/// A rule with its alerts and its stored series.
#[derive(Debug)]
pub(crate) struct RuleState {
    subgroup: Subgroup,
    series: ResultTarget,
    /// Whether a former owner may have written rows for sites that `series` does not know.
    lacks_former_sites: bool,
    /// The id under which the previous tick was stored, if that was another one.
    predecessor: Option<TargetId>,
    /// The series of the replay that present queries see. Those that the next result lacks end with it.
    replayed: BTreeSet<Labels>,
    /// The class of the rule while its site is late. If the rule waits, the replay evaluates it, and `alerts` are only what is sent and
    /// saved.
    class: Option<Class>,
    /// When the rule has begun to run without the samples of a site, if no alert is kept for that site.
    pub(crate) lacks_samples_since: Option<Timestamp>,
    alerts: Alerts,
    knowledge: Knowledge,
    saved: Saved,
    /// The memory of its series and alerts.
    charge: Arc<Mutex<Charge>>,
    /// Why meta has refused to save the alerts of the last tick.
    save_refusal: Option<StateError>,
    /// The tick that the alerts are of; earlier ones are not evaluated.
    alerts_tick_ms: i64,
    /// A tick that the former owner has evaluated. More samples for it may have arrived since, so its alerts could change twice.
    skipped_ms: Option<i64>,
    /// The time of the samples of the last result, unless that was empty.
    last_result_ms: Option<i64>,
    result_count: usize,
    notified: Notified,
    /// The tick after which a former ruler has saved the alerts that this ruler has begun with.
    predecessor_tick: Option<Timestamp>,
    /// When the last evaluation ended, without the wait for the entries of scrapes.
    pub(crate) ended: Option<Instant>,
    pub(crate) status: RuleStatus,
}

/// What is known of the alerts that another ruler, or a former process, has had.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Knowledge {
    Missing,
    /// The former owner may have changed them after they were read, so they are read again.
    Provisional,
    Complete,
}

/// Whether this ruler has sent the alerts of a rule.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Notified {
    Never,
    /// This ruler has left one tick to the former owner.
    AtNextTick,
    Before,
}

/// What the evaluation of a rule for a subgroup reads.
pub(crate) struct Input<'a> {
    pub(crate) queries: &'a SetQueries,
    /// The result of its expression, if that was evaluated together with other subgroups.
    pub(crate) found: Option<Found>,
}

/// How a rule is evaluated for a subgroup at the present tick.
#[derive(Clone, Copy)]
pub(crate) struct Turn<'a> {
    pub(crate) order: &'a Order,
    pub(crate) tick: Tick,
    /// When the evaluation of the rule began.
    pub(crate) started: Instant,
    /// Limits how many rules of the group queue for the tenant's permits.
    pub(crate) places: &'a Semaphore,
}

impl RuleState {
    /// `id` is that of the rule in its group. The results are stored with the site of the subgroup, or else with that of the group's
    /// `scope`, or else each with the site that it names.
    pub(crate) fn new(services: &Services, id: TargetId, subgroup: &Subgroup, scope: &Labels) -> Self {
        let mut series = services.writer.target(subgroup.id(id)).written_by(services.writer.process);
        if *subgroup != Subgroup::Rest || !scope.is_empty() || services.sites.label.is_empty() {
            series = series.in_one_row(subgroup.site_within(scope, &services.sites.label));
        }
        Self {
            subgroup: subgroup.clone(),
            series,
            lacks_former_sites: false,
            predecessor: None,
            replayed: BTreeSet::new(),
            class: None,
            lacks_samples_since: None,
            alerts: Alerts::default(),
            knowledge: Knowledge::Complete,
            saved: Saved::unsaved(subgroup),
            charge: Arc::new(Mutex::new(services.storage.results.empty_charge())),
            save_refusal: None,
            alerts_tick_ms: i64::MIN,
            skipped_ms: None,
            last_result_ms: None,
            result_count: 0,
            notified: Notified::Never,
            predecessor_tick: None,
            ended: None,
            status: RuleStatus::default(),
        }
    }

    /// The state of a rule that may have been evaluated before: by another ruler, by a former process, or in another group.
    pub(crate) fn taken_over(
        services: &Services,
        id: TargetId,
        rule: &Rule,
        subgroup: &Subgroup,
        scope: &Labels,
    ) -> Self {
        let knowledge = if rule.alerting().is_some() { Knowledge::Missing } else { Knowledge::Complete };
        let new = Self::new(services, id, subgroup, scope);
        Self { knowledge, lacks_former_sites: new.series.is_split(), ..new }
    }

    /// Another target that writes series of the same subgroup.
    pub(crate) fn sibling(&self, id: TargetId, writer: &ResultWriter) -> ResultTarget {
        writer.target(self.subgroup.id(id)).written_by(writer.process).placed_like(&self.series)
    }

    /// Continues the series that were stored under another id: those that the next result lacks end with it.
    pub(crate) fn continue_series_of(&mut self, id: TargetId) {
        self.predecessor = Some(id);
        self.series.forget();
    }

    /// Sets what the rule does at the next tick. Unless its class keeps no alerts, it keeps those that have fired by
    /// `keep_alerts_fired_by`.
    pub(crate) fn set_class(&mut self, class: Option<Class>, keep_alerts_fired_by: Option<Timestamp>) {
        self.predecessor = None;
        self.class = class;
        let keeps_alerts = matches!(class, None | Some(Class::OnTime { keeps_alerts: true }));
        self.alerts.keep_those_fired_by(if keeps_alerts { keep_alerts_fired_by.map(Timestamp::as_ms) } else { None });
    }

    pub(crate) fn waits(&self) -> bool {
        self.class == Some(Class::Waits)
    }

    /// Whether its site is late, and it does not read only other senders.
    pub(crate) fn reads_late_ring(&self) -> bool {
        matches!(self.class, Some(Class::Waits | Class::OnTime { keeps_alerts: true }))
    }

    /// Leaves its alerts as they were saved at a tick.
    pub(crate) fn skip(&mut self, tick: Tick) {
        self.skipped_ms = Some(tick.at.tick_ms);
    }

    pub(crate) fn subgroup(&self) -> &Subgroup {
        &self.subgroup
    }

    pub(crate) fn alerts(&self) -> &Alerts {
        &self.alerts
    }

    pub(crate) fn alerts_mut(&mut self) -> &mut Alerts {
        &mut self.alerts
    }

    /// The tick that the alerts are of.
    pub(crate) fn alerts_tick_ms(&self) -> i64 {
        self.alerts_tick_ms
    }

    /// Whether alerts have to be restored before the next evaluation.
    pub(crate) fn needs_restoring(&self) -> bool {
        self.knowledge == Knowledge::Missing
    }

    /// Whether the saved alerts are read before the next tick.
    pub(crate) fn reads_saved_alerts(&self) -> bool {
        self.knowledge != Knowledge::Complete
    }

    /// Continues with saved alerts.
    pub(crate) fn resume(&mut self, Loaded { saved, alerts, tick_ms }: Loaded) {
        self.saved = saved;
        self.alerts = alerts;
        // Alerts are saved when they change. Sent as of that tick, they could have expired.
        self.alerts_tick_ms = self.alerts_tick_ms.max(tick_ms);
        self.predecessor_tick = Some(Timestamp(tick_ms));
        self.knowledge = Knowledge::Complete;
    }

    /// Begins with alerts that are not saved for this subgroup.
    pub(crate) fn begin_with(&mut self, alerts: Alerts) {
        self.alerts = alerts;
        self.knowledge = Knowledge::Complete;
    }

    /// Whether the rule has alerts, or had some when it was saved.
    pub(crate) fn has_something_to_save(&self) -> bool {
        self.saved.exists() || self.alerts.iter().next().is_some()
    }

    /// Saves the alerts, if they are those of this tick.
    pub(crate) async fn save(
        &mut self,
        rule: &Rule,
        tick: Tick,
        order: &Order,
        store: &AlertStore,
    ) -> Result<(), StateError> {
        if self.alerts_tick_ms != tick.at.tick_ms || self.reads_saved_alerts() {
            return Ok(());
        }
        let outcome = self.saved.save(rule, &self.alerts, tick.at.tick_ms, order, store).await;
        self.save_refusal = outcome.clone().err().filter(|error| matches!(error, StateError::Refused(_)));
        outcome
    }

    pub(crate) fn saved(&self) -> &Saved {
        &self.saved
    }

    /// The number of series in the last result.
    pub(crate) fn result_count(&self) -> usize {
        self.result_count
    }

    pub(crate) fn last_result_ms(&self) -> Option<i64> {
        self.last_result_ms
    }

    /// Whether the rule has had no results for several ticks.
    pub(crate) fn is_idle(&self) -> bool {
        self.series.has_ended()
    }

    /// Whether [`Self::evaluate`] needs the result of the expression.
    pub(crate) fn needs_result(&self, tick: Tick) -> bool {
        !self.waits() && !self.needs_restoring() && (!self.skips(tick) || self.status.health == Health::Unknown)
    }

    fn skips(&self, tick: Tick) -> bool {
        self.is_ahead_of(tick) || self.skipped_ms == Some(tick.at.tick_ms)
    }

    /// A group that has taken a rule over may have an earlier tick than the last one of that rule.
    fn is_ahead_of(&self, tick: Tick) -> bool {
        (1..=milliseconds(tick.interval)).contains(&self.alerts_tick_ms.saturating_sub(tick.at.tick_ms))
    }

    /// Passes a tick without an evaluation, because the history that the rule reads is not imported yet.
    pub(crate) fn wait_for_import(&mut self, rule: &Rule, group: &Group, tick: Tick, services: &Services) {
        self.send_kept(rule, group, tick, services);
        self.show_alerts(rule);
        self.status.waits_for_import = true;
        "the rule is not evaluated until the history that it reads is imported".clone_into(&mut self.status.last_error);
    }

    /// Evaluates the rule, stores the result, and notifies Alertmanagers. Returns false if storage was unavailable.
    pub(crate) async fn evaluate(
        &mut self,
        rule: &Rule,
        turn: Turn<'_>,
        services: &Arc<Services>,
        input: Input<'_>,
    ) -> bool {
        let Turn { order, tick, started, places } = turn;
        let group = &*order.group;
        if self.waits() || self.skips(tick) {
            self.keep_alerts(rule, group, tick, services);
            if self.needs_result(tick) {
                Box::pin(self.find_health(rule, group, turn, services, input)).await;
            }
            return true;
        }
        let replayed = std::mem::take(&mut self.replayed);
        self.status.last_evaluation_ms = Some(services.clock.wall_ms());
        let evaluated = if self.needs_restoring() {
            // An evaluation would take alerts that fire for new ones.
            Err(Failure::temporary("the state of the alerts is not restored yet"))
        } else {
            let _place = places.acquire().await.expect("the semaphore is never closed");
            let _permit = services.permits.present.acquire().await;
            Box::pin(self.results(rule, group, tick.at, services, input)).await
        };
        if evaluated.is_ok() && std::mem::take(&mut self.lacks_former_sites) {
            Box::pin(former_sites::add(&mut self.series, rule, tick, services)).await;
        }
        if !evaluated.as_ref().is_err_and(|error| error.is_temporary) {
            self.alerts_tick_ms = tick.at.tick_ms;
        }
        let is_known = || self.notified == Notified::Before && self.saved.has_states_of(&self.alerts);
        let is_urgent = rule.alerting().is_some() && !is_known();
        let tick = if is_urgent { Tick { may_wait: Duration::ZERO, ..tick } } else { tick };
        self.ended = (!tick.may_wait.is_zero()).then(|| services.clock.now());
        let outcome = match evaluated {
            Ok(series) => {
                self.last_result_ms = (!series.is_empty()).then_some(tick.at.time_ms);
                self.result_count = series.len();
                match rule.alerting() {
                    Some(_) => {
                        let stored = self.store_and_notify(series, rule, order, tick, services).await;
                        self.end_predecessor(stored, tick, &services.writer).await
                    }
                    None => self.store(ending(replayed, series), tick, &services.writer).await,
                }
            }
            Err(error) => {
                // What has fired goes on, as far as anyone knows: its Alertmanagers would otherwise resolve it.
                if error.is_temporary && rule.alerting().is_some() {
                    self.send_kept(rule, group, tick, services);
                }
                Err(error)
            }
        };
        let not_saved =
            |why| Failure::permanent(format!("the alerts are sent, but would not survive a restart: {why}"));
        let outcome = outcome.and(self.save_refusal.take().map(not_saved).map_or(Ok(()), Err));
        self.status.evaluation_time = self.ended.get_or_insert(services.clock.now()).duration_since(started);
        services.metrics.evaluation_seconds.observe(self.status.evaluation_time.as_secs_f64());
        self.show_alerts(rule);
        self.show_health(outcome.as_ref().err());
        if let Err(error) = &outcome {
            self.report(error, rule, group, &services.storage.outage);
        }
        !outcome.is_err_and(|error| error.is_temporary)
    }

    /// Evaluates a tick that the former owner has finished only to learn the health of the rule, which is not saved.
    async fn find_health(&mut self, rule: &Rule, group: &Group, turn: Turn<'_>, services: &Services, input: Input<'_>) {
        let _place = turn.places.acquire().await.expect("the semaphore is never closed");
        let _permit = services.permits.present.acquire().await;
        let alerts = self.alerts.clone();
        let outcome = self.results(rule, group, turn.tick.at, services, input).await;
        self.alerts = alerts;
        self.status.last_evaluation_ms = Some(services.clock.wall_ms());
        self.show_health(outcome.as_ref().err());
    }

    fn report(&self, error: &Failure, rule: &Rule, group: &Group, outage: &Outage) {
        // The outage is logged, which all rules have in common.
        if error.is_temporary && (outage.cause().is_some() || outage.backlog.is_waiting()) {
            return;
        }
        let site = self.subgroup.site();
        tracing::warn!(file = group.file, group = group.name, rule = rule.name, site, %error, "evaluating a rule failed");
        if error.is_temporary {
            outage.suspect();
        }
    }

    fn show_health(&mut self, failure: Option<&Failure>) {
        self.status.waits_for_import = false;
        self.status.health = if failure.is_none() { Health::Good } else { Health::Bad };
        self.status.last_error = failure.map_or_else(String::new, ToString::to_string);
    }

    /// Puts the active alerts into the status.
    pub(crate) fn show_alerts(&mut self, rule: &Rule) {
        self.status.state = rule.alerting().map(|_| self.alerts.state());
        self.status.alerts = self.alerts.active().cloned().collect();
    }

    /// Evaluates the rule. Returns the series to store, and updates the alerts.
    pub(crate) async fn results(
        &mut self,
        rule: &Rule,
        group: &Group,
        at: At,
        services: &Services,
        input: Input<'_>,
    ) -> Result<Vec<(Labels, Value)>, Failure> {
        let context = services.notifications.context_of(group, &self.subgroup);
        let queries = RuleQueries::for_set(input.queries, std::slice::from_ref(&self.subgroup), rule, &group.scope);
        let queries = queries.with_result(input.found).charging(self.charge.clone());
        let evaluated = queries.expanding(rule.evaluate(at, group.limit, &mut self.alerts, &context, &queries)).await;
        self.status.omitted = queries.take_omitted();
        let kept_bytes: usize = match &evaluated {
            Ok(series) if rule.alerting().is_none() => series.iter().map(|(labels, _)| labels.size_bytes()).sum(),
            _ => self.alerts.iter().map(rules::Alert::text_bytes).sum(),
        };
        let mut charge = self.charge.lock();
        let unused_bytes = charge.bytes().saturating_sub(kept_bytes as u64);
        charge.shrink(unused_bytes);
        let mut series = evaluated.map_err(|error| match queries.storage_failed() {
            true => Failure::temporary(error.to_string()),
            false => Failure::permanent(error.to_string()),
        })?;
        series.extend(self.alerts.keep_firing_series(rule));
        Ok(series)
    }

    /// Stores the result of an evaluation.
    pub(crate) async fn store(
        &mut self,
        series: Vec<(Labels, Value)>,
        tick: Tick,
        writer: &ResultWriter,
    ) -> Result<(), Failure> {
        self.store_first(series, tick, writer).await.map(drop)
    }

    /// Stores the result of an evaluation. Returns false if another ruler has stored the tick before.
    pub(crate) async fn store_first(
        &mut self,
        series: Vec<(Labels, Value)>,
        tick: Tick,
        writer: &ResultWriter,
    ) -> Result<bool, Failure> {
        let stored = writer.store(&mut self.series, series, tick).await;
        let is_first = stored.as_ref().is_ok_and(|stored| !stored.is_of_other_writer);
        self.end_predecessor(stored.map(drop), tick, writer).await.map(|()| is_first)
    }

    /// The series that have a sample at this tick go on. Shards ignore the end of a target that has newer rows.
    async fn end_predecessor(
        &mut self,
        stored: Result<(), Failure>,
        tick: Tick,
        writer: &ResultWriter,
    ) -> Result<(), Failure> {
        // The predecessor may have to fill in this tick, and takes no row at the time of its end.
        let is_missing = stored.as_ref().is_err_and(|failure| failure.is_temporary);
        let Some(id) = self.predecessor.take() else { return stored };
        if is_missing {
            return stored;
        }
        let mut target = Box::new(self.sibling(id, writer));
        writer.store(&mut target, Vec::new(), Tick { may_wait: Duration::ZERO, ..tick }).await.and(stored)
    }
}
