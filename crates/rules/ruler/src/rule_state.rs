//! The state of a rule between two evaluations.

use std::collections::HashMap;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use model::{Labels, TargetId, Value};
use parking_lot::Mutex;
use row_writer::{ComputedSeries, ComputedTick, Stored};
use rules::{Alerts, At, Group, Restriction, Rule};
use series::Charge;
use shared_state::StateError;
use stdx::Instant;
use tokio::sync::Semaphore;
use xxhash_rust::xxh3::Xxh3;

use crate::division::Part;
use crate::failure::Failure;
use crate::group_loop::{Order, Shared};
use crate::links::graph_link;
use crate::queries::RuleQueries;
use crate::saved::{Loaded, Saved};
use crate::sets::{Found, SetQueries};
use crate::status::{Health, RuleStatus};
use crate::timing::Timing;

/// How long alerts wait for the answer that tells whether another ruler has stored their tick, and sends them.
const ANSWER_LIMIT: Duration = Duration::from_millis(250);

/// A rule with its alerts and its stored series.
#[derive(Debug)]
pub(crate) struct RuleState {
    part: Part,
    series: ComputedSeries,
    alerts: Alerts,
    /// Whether another ruler, or a former process, may have had alerts that are not known yet.
    needs_restoring: bool,
    saved: Saved,
    /// The memory of its series and alerts.
    charge: Arc<Mutex<Charge>>,
    /// Why meta has refused to save the alerts of the last tick.
    save_refusal: Option<StateError>,
    /// The tick that the alerts are of; earlier ones are not evaluated.
    alerts_tick_ms: i64,
    /// The time of the samples of the last result, unless that was empty.
    last_result_ms: Option<i64>,
    /// Whether this ruler has sent the rule's alerts before.
    has_notified: bool,
    /// When the last evaluation ended, without the wait for the entries of scrapes.
    pub(crate) ended: Option<Instant>,
    pub(crate) status: RuleStatus,
}

/// What the evaluation of a rule for a part reads.
pub(crate) struct Input<'a> {
    pub(crate) queries: &'a SetQueries,
    /// The result of its expression, if that was evaluated together with other parts.
    pub(crate) found: Option<Found>,
}

/// How a rule is evaluated for a part at the present tick.
#[derive(Clone, Copy)]
pub(crate) struct Turn<'a> {
    pub(crate) tick: Tick,
    pub(crate) timing: Timing,
    /// When the evaluation of the rule began.
    pub(crate) started: Instant,
    /// Limits how many rules of the group queue for the tenant's permits.
    pub(crate) places: &'a Semaphore,
}

/// One evaluation of a group.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Tick {
    pub(crate) at: At,
    pub(crate) interval_ms: i64,
    pub(crate) owner_epoch: u64,
    /// How long its results may wait for other records.
    pub(crate) may_wait: Duration,
}

impl Tick {
    /// The same for results that nothing waits for. They share the log entries of scrapes.
    pub(crate) fn with_scrapes(self) -> Self {
        Self {
            may_wait: Duration::from_millis(self.interval_ms.unsigned_abs() / 16).min(distributor::Config::PERIOD),
            ..self
        }
    }

    /// The same for samples with the time of the tick itself.
    pub(crate) fn without_offset(self) -> Self {
        Self { at: At { time_ms: self.at.tick_ms, ..self.at }, ..self }
    }
}

/// The ids of a group's rules. A rule keeps its id while its group, its name and its labels stay the same.
pub(crate) fn ids_of(group: &Group) -> Vec<TargetId> {
    let mut repeated: HashMap<u128, u32> = HashMap::new();
    let id_of = |rule: &Rule| {
        let mut hash = group_hash(group);
        let kind = if rule.alerting().is_some() { "alert" } else { "record" };
        add(&mut hash, kind);
        add(&mut hash, &rule.name);
        for (name, value) in &rule.labels {
            add(&mut hash, name);
            add(&mut hash, value);
        }
        let count = repeated.entry(hash.digest128()).or_default();
        hash.update(&count.to_le_bytes());
        *count += 1;
        TargetId(hash.digest128())
    };
    group.rules.iter().map(id_of).collect()
}

/// The id of a group.
pub(crate) fn group_id(group: &Group) -> TargetId {
    TargetId(group_hash(group).digest128())
}

/// The id under which late results are stored.
pub(crate) fn late_id(id: TargetId) -> TargetId {
    derived_id(id, "late")
}

/// The id of another target that writes the series of a rule for a purpose.
pub(crate) fn derived_id(id: TargetId, purpose: &str) -> TargetId {
    let mut hash = Xxh3::new();
    hash.update(&id.0.to_le_bytes());
    add(&mut hash, purpose);
    TargetId(hash.digest128())
}

fn group_hash(group: &Group) -> Xxh3 {
    let mut hash = Xxh3::new();
    add(&mut hash, &group.file);
    add(&mut hash, &group.name);
    add_restriction(&mut hash, &group.restriction);
    hash
}

/// Users with different matchers must not continue each other's alerts. No matchers leave the hash as it is.
pub(crate) fn add_restriction(hash: &mut Xxh3, restriction: &Restriction) {
    if !restriction.is_empty() {
        // No text has this length.
        hash.update(&u64::MAX.to_le_bytes());
        add(hash, &restriction.to_string());
    }
}

pub(crate) fn add(hash: &mut Xxh3, text: &str) {
    hash.update(&(text.len() as u64).to_le_bytes());
    hash.update(text.as_bytes());
}

impl RuleState {
    /// `id` is that of the rule in its group. The results are stored with the site of the part, or else with that of the group's `scope`.
    pub(crate) fn new(shared: &Shared, id: TargetId, part: &Part, scope: &Labels) -> Self {
        Self::of_site(shared, id, part, part.site().or(scope.get(&shared.site_label)))
    }

    /// Another target that writes series of the same part.
    pub(crate) fn sibling(&self, shared: &Shared, id: TargetId) -> Self {
        Self::of_site(shared, id, &self.part, self.series.site())
    }

    fn of_site(shared: &Shared, id: TargetId, part: &Part, site: Option<&str>) -> Self {
        let target = part.id(id);
        let series = ComputedSeries::new(shared.ring.clone(), shared.tenant.clone(), target);
        let series = series.written_by(shared.writer).of_site(site);
        Self {
            part: part.clone(),
            series,
            alerts: Alerts::default(),
            needs_restoring: false,
            saved: Saved::of(part),
            charge: Arc::new(Mutex::new(shared.storage.results.empty_charge())),
            save_refusal: None,
            alerts_tick_ms: i64::MIN,
            last_result_ms: None,
            has_notified: false,
            ended: None,
            status: RuleStatus::default(),
        }
    }

    /// The same for a rule that may have been evaluated before: by another ruler, by a former process, or in another group.
    pub(crate) fn taken_over(shared: &Shared, id: TargetId, rule: &Rule, part: &Part, scope: &Labels) -> Self {
        Self { needs_restoring: rule.alerting().is_some(), ..Self::new(shared, id, part, scope) }
    }

    pub(crate) fn part(&self) -> &Part {
        &self.part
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
        self.needs_restoring
    }

    /// Continues with saved alerts.
    pub(crate) fn resume(&mut self, Loaded { saved, alerts, tick_ms }: Loaded) {
        self.saved = saved;
        self.alerts = alerts;
        self.alerts_tick_ms = tick_ms;
        self.needs_restoring = false;
    }

    /// Begins with alerts that are not saved for this part.
    pub(crate) fn begin_with(&mut self, alerts: Alerts) {
        self.alerts = alerts;
        self.needs_restoring = false;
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
        shared: &Shared,
    ) -> Result<(), StateError> {
        if self.alerts_tick_ms != tick.at.tick_ms {
            return Ok(());
        }
        let outcome = self.saved.save(rule, &self.alerts, tick.at.tick_ms, order, shared).await;
        self.save_refusal = outcome.clone().err().filter(|error| matches!(error, StateError::Refused(_)));
        outcome
    }

    pub(crate) fn saved(&self) -> &Saved {
        &self.saved
    }

    pub(crate) fn last_result_ms(&self) -> Option<i64> {
        self.last_result_ms
    }

    /// Whether the rule has had no results for several ticks.
    pub(crate) fn is_idle(&self) -> bool {
        self.series.has_ended()
    }

    /// Whether [`Self::evaluate`] needs the result of the expression.
    pub(crate) fn needs_result(&self, tick: Tick, timing: Timing) -> bool {
        timing != Timing::Waiting && !self.needs_restoring && !self.is_ahead_of(tick)
    }

    /// A group that has taken a rule over may have an earlier tick than the last one of that rule.
    fn is_ahead_of(&self, tick: Tick) -> bool {
        (1..=tick.interval_ms).contains(&self.alerts_tick_ms.saturating_sub(tick.at.tick_ms))
    }

    /// Evaluates the rule, stores the result, and notifies Alertmanagers. Returns false if storage was unavailable.
    pub(crate) async fn evaluate(
        &mut self,
        rule: &Rule,
        group: &Group,
        turn: Turn<'_>,
        shared: &Arc<Shared>,
        input: Input<'_>,
    ) -> bool {
        let Turn { tick, timing, started, places } = turn;
        if self.is_ahead_of(tick) {
            self.show_alerts(rule);
            return true;
        }
        if timing == Timing::Waiting {
            self.alerts_tick_ms = tick.at.tick_ms;
            notify(&mut self.alerts, rule, group, tick.at.tick_ms, shared);
            self.show_alerts(rule);
            return true;
        }
        self.status.last_evaluation_ms = Some(shared.clock.wall_ms());
        self.alerts.set_holding(timing.holding());
        let evaluated = if self.needs_restoring {
            // An evaluation would take alerts that fire for new ones.
            Err(Failure::temporary("the state of the alerts is not restored yet"))
        } else {
            let _place = places.acquire().await.expect("the semaphore is never closed");
            let _permit = shared.permits.acquire().await;
            Box::pin(self.results(rule, group, tick.at, shared, input)).await
        };
        if !evaluated.as_ref().is_err_and(|error| error.is_temporary) {
            self.alerts_tick_ms = tick.at.tick_ms;
        }
        let is_urgent = rule.alerting().is_some() && !(self.has_notified && self.saved.has_states_of(&self.alerts));
        let tick = if is_urgent { Tick { may_wait: Duration::ZERO, ..tick } } else { tick };
        self.ended = (!tick.may_wait.is_zero()).then(|| shared.clock.now());
        let outcome = match evaluated.map(|series| self.to_store(series, rule, timing)) {
            Ok(None) => {
                notify(&mut self.alerts, rule, group, tick.at.tick_ms, shared);
                Ok(())
            }
            Ok(Some(series)) => {
                self.last_result_ms = (!series.is_empty()).then_some(tick.at.time_ms);
                match rule.alerting() {
                    Some(_) => self.store_and_notify(series, rule, group, tick, shared).await,
                    None => self.store(series, tick, shared).await,
                }
            }
            Err(error) => {
                // What has fired goes on, as far as anyone knows: its Alertmanagers would otherwise resolve it.
                if error.is_temporary && rule.alerting().is_some() {
                    notify(&mut self.alerts, rule, group, tick.at.tick_ms, shared);
                }
                Err(error)
            }
        };
        let not_saved =
            |why| Failure::permanent(format!("the alerts are sent, but would not survive a restart: {why}"));
        let outcome = outcome.and(self.save_refusal.take().map(not_saved).map_or(Ok(()), Err));
        self.status.evaluation_time = self.ended.get_or_insert(shared.clock.now()).duration_since(started);
        shared.metrics.evaluation_seconds.observe(self.status.evaluation_time.as_secs_f64());
        self.show_alerts(rule);
        self.status.health = if outcome.is_ok() { Health::Good } else { Health::Bad };
        match &outcome {
            Ok(()) => {}
            // The outage is logged, which all rules have in common.
            Err(error)
                if error.is_temporary && (shared.outage.cause().is_some() || shared.outage.backlog.is_waiting()) => {}
            Err(error) => {
                let site = self.part.site();
                tracing::warn!(file = group.file, group = group.name, rule = rule.name, site, %error, "evaluating a rule failed");
                if error.is_temporary {
                    shared.outage.suspect();
                }
            }
        }
        self.status.last_error = outcome.as_ref().err().map_or_else(String::new, ToString::to_string);
        !outcome.is_err_and(|error| error.is_temporary)
    }

    /// What is stored of the series of an evaluation. `None`: no row, so that the series of the last one do not end.
    fn to_store(&self, series: Vec<(Labels, Value)>, rule: &Rule, timing: Timing) -> Option<Vec<(Labels, Value)>> {
        match timing {
            Timing::Unstored | Timing::Provisional => None,
            Timing::Watching(lateness) => {
                Some(self.alerts.series_of_new(rule, lateness.delivered_ms)).filter(|series| !series.is_empty())
            }
            _ => Some(series),
        }
    }

    fn show_alerts(&mut self, rule: &Rule) {
        self.status.state = rule.alerting().map(|_| self.alerts.state());
        self.status.alerts = self.alerts.active().cloned().collect();
    }

    /// Evaluates the rule. Returns the series to store, and updates the alerts.
    pub(crate) async fn results(
        &mut self,
        rule: &Rule,
        group: &Group,
        at: At,
        shared: &Shared,
        input: Input<'_>,
    ) -> Result<Vec<(Labels, Value)>, Failure> {
        let context = shared.context_of(group, &self.part);
        let queries = RuleQueries::of_set(input.queries, std::slice::from_ref(&self.part), rule, &group.scope);
        let queries = queries.having(input.found).charging(self.charge.clone());
        let evaluated = queries.expanding(rule.evaluate(at, group.limit, &mut self.alerts, &context, &queries)).await;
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

    /// Stores the result of an alerting rule, and sends its alerts unless another ruler has stored the tick first.
    async fn store_and_notify(
        &mut self,
        series: Vec<(Labels, Value)>,
        rule: &Rule,
        group: &Group,
        tick: Tick,
        shared: &Shared,
    ) -> Result<(), Failure> {
        let mut storing = pin!(store(&mut self.series, series, tick, shared));
        let answer = shared.clock.timeout(ANSWER_LIMIT + tick.may_wait, storing.as_mut()).await;
        // A ruler that takes over sends in any case: the former one may have ended between storing and sending.
        if !self.has_notified || !matches!(&answer, Some(Ok(stored)) if stored.is_of_other_writer) {
            notify(&mut self.alerts, rule, group, tick.at.tick_ms, shared);
            self.has_notified = true;
        }
        match answer {
            Some(answer) => answer.map(drop),
            None => storing.await.map(drop),
        }
    }

    /// Stores the result of an evaluation.
    pub(crate) async fn store(
        &mut self,
        series: Vec<(Labels, Value)>,
        tick: Tick,
        shared: &Shared,
    ) -> Result<(), Failure> {
        store(&mut self.series, series, tick, shared).await.map(drop)
    }
}

/// More alerts than this are sent from another one on each time, so that a full queue does not always drop the same ones.
const MANY_ALERTS: usize = 1000;

/// Sends the alerts that are due.
fn notify(alerts: &mut Alerts, rule: &Rule, group: &Group, now_ms: i64, shared: &Shared) {
    let mut due = alerts.take_due(now_ms, shared.resend_delay, group.interval);
    if due.is_empty() {
        return;
    }
    if due.len() > MANY_ALERTS {
        let first = stdx::Rng::from_seed(now_ms.unsigned_abs()).below(due.len() as u64);
        due.rotate_left(first as usize);
    }
    let generator_url = shared.context.lock().external_url.clone() + &graph_link(&rule.query);
    let sites = shared.sites.get().unwrap_or_default();
    for alert in &mut due {
        alert.labels = sites.complete(std::mem::take(&mut alert.labels));
    }
    let alerts = due.into_iter().map(|alert| notifier::Alert {
        annotations: Labels::from_pairs(alert.annotations.iter().map(|(name, value)| (&**name, &**value))),
        starts_at_ms: alert.fired_at_ms.unwrap_or(alert.active_at_ms),
        ends_at_ms: alert.resolved_at_ms.unwrap_or(alert.valid_until_ms),
        is_firing: alert.resolved_at_ms.is_none(),
        generator_url: generator_url.clone(),
        // Only the notifier says whose alert it is.
        labels: if shared.has_other_tenants { alert.labels.without(&[notifier::TENANT_LABEL]) } else { alert.labels },
    });
    shared.notifiers.of(&shared.tenant).send(alerts.collect());
}

/// Stores the series of one tick.
pub(crate) async fn store(
    target: &mut ComputedSeries,
    series: Vec<(Labels, Value)>,
    tick: Tick,
    shared: &Shared,
) -> Result<Stored, Failure> {
    let at = ComputedTick {
        tick_ms: tick.at.tick_ms,
        timestamp_ms: tick.at.time_ms,
        interval_ms: tick.interval_ms,
        owner_epoch: tick.owner_epoch,
    };
    // During an outage, a shard without a leader must not take the time of the sites that can be evaluated.
    let share = if shared.outage.cause().is_some() { 4 } else { 1 };
    let limit = Duration::from_millis(tick.interval_ms.unsigned_abs() / share);
    // A rule has a future for each site, which would otherwise have room for this one several times.
    let storing = Box::pin(target.store_within(&shared.sink, at, series, tick.may_wait));
    let Some(stored) = shared.clock.timeout(limit, storing).await else {
        target.forget();
        return Err(Failure::temporary(format!("storing the result took longer than {limit:?}")));
    };
    let stored = stored?;
    match &stored.refused {
        Some((count, why)) => Err(Failure::permanent(format!("{count} series were refused: {why}"))),
        None if stored.rejected > 0 => {
            let what = format!("{} samples were rejected: out of order, too old or duplicate", stored.rejected);
            Err(Failure::permanent(what))
        }
        None => Ok(stored),
    }
}
