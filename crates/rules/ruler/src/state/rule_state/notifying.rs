//! When the alerts of a rule are sent.
//!
//! A ruler may be killed at any time, and the next one continues with the saved alerts. So the start of an alert is sent before it is
//! saved, and its end is saved before it is sent. The saved alerts then never fire while Alertmanager has them as resolved.

use std::pin::pin;
use std::time::Duration;

use model::{Labels, Timestamp, Value};
use rules::{Alert, AlertState, Alerts, Group, Rule};

use super::{Knowledge, Notified, RuleState};
use crate::failure::Failure;
use crate::groups::division::Subgroup;
use crate::groups::order::Order;
use crate::groups::schedule::Tick;
use crate::output::notifications::Kept;
use crate::output::saved::Saved;
use crate::reading::late_sites::reads_any;
use crate::services::Services;
use crate::state::requests::PastRule;

/// How long alerts wait for the answer that tells whether another ruler has stored their tick, and sends them.
const ANSWER_LIMIT: Duration = Duration::from_millis(250);
/// How long the end of an alert waits for meta to save it, but at most a quarter of an interval.
const SAVE_LIMIT: Duration = Duration::from_secs(1);
/// How long the end of an alert waits for the search among the series of late sites, but at most a quarter of an interval.
const SEARCH_LIMIT: Duration = Duration::from_secs(1);

impl RuleState {
    /// Passes a tick without an evaluation.
    pub(super) fn keep_alerts(&mut self, rule: &Rule, group: &Group, tick: Tick, services: &Services) {
        let tick_ms = tick.at.tick_ms;
        let is_first = self.notified == Notified::Never && !tick.may_be_repeated && !self.needs_restoring();
        if is_first && self.waits() && rule.alerting().is_some() {
            // A rule that waits stores nothing, so it can't tell whether the former owner evaluates this tick, too.
            self.knowledge = Knowledge::Provisional;
            self.notified = Notified::AtNextTick;
        } else if !self.skips(tick) || self.alerts_tick_ms == tick_ms {
            // The former owner may have ended before it sent the alerts of this tick. Older ones may lack a change that it has not saved.
            self.send_kept(rule, group, tick, services);
        } else if self.waits() && rule.alerting().is_some() && !self.needs_restoring() {
            // The alerts are not saved for this tick, because the next ruler would take them for sent.
            self.knowledge = Knowledge::Provisional;
        }
        if self.waits() && !self.is_ahead_of(tick) {
            self.alerts_tick_ms = tick_ms;
        }
        self.show_alerts(rule);
    }

    /// Takes the state of the replay after a tick. If the rule waits, it sends these alerts instead of the frozen ones.
    pub(crate) async fn follow(
        &mut self,
        replayed: &PastRule,
        tick_ms: i64,
        rule: &Rule,
        order: &Order,
        services: &Services,
    ) {
        self.replayed.clone_from(&replayed.unhidden);
        let now_ms = self.alerts_tick_ms;
        // Alertmanagers know of later ticks if the rule was on time before a restart, an upgrade or the return of its ring.
        if !self.waits() || self.needs_restoring() || self.alerts.has_changed_between(tick_ms, now_ms) {
            return;
        }
        let mut due = self.alerts.replace(&replayed.alerts, tick_ms);
        due.extend(services.notifications.take_due(&mut self.alerts, &order.group, now_ms));
        self.knowledge = Knowledge::Complete;
        let (tick, kept) = (Timestamp(now_ms), Kept::default());
        Evaluated { alerts: &self.alerts, saved: &mut self.saved, tick, kept }.send(due, rule, order, services).await;
        self.notified = Notified::Before;
        self.status.last_evaluation_ms = Some(tick_ms);
        self.show_alerts(rule);
        self.show_health(replayed.failure.as_ref());
    }

    /// Stores the result of an alerting rule, and sends its alerts unless another ruler has stored the tick first.
    pub(super) async fn store_and_notify(
        &mut self,
        series: Vec<(Labels, Value)>,
        rule: &Rule,
        order: &Order,
        tick: Tick,
        services: &Services,
    ) -> Result<(), Failure> {
        if let Some(since) = self.lacks_samples_since
            && self.alerts.iter().any(|alert| alert.resolved_at_ms == Some(tick.at.tick_ms))
            && Box::pin(may_read_late_site(rule, order, tick, services)).await
        {
            // Such an alert may have ended only for lack of samples. It expires in Alertmanager, unless a second centre still sends it.
            self.alerts.forget_ended(since, tick.planned());
        }
        // An undivided rule may find its alerts only in the last samples of a late site, while a second centre has seen them end.
        let is_awaited = |since: &Timestamp| tick.planned() < since.saturating_add(services.sites.late_limit);
        let fired_by = self.alerts.kept_ms().map(Timestamp).or(self.lacks_samples_since.filter(is_awaited));
        let kept = self.kept(fired_by, services);
        let mut storing = pin!(services.writer.store(&mut self.series, series, tick));
        let answer = services.clock.timeout(ANSWER_LIMIT + tick.may_wait, storing.as_mut()).await;
        let is_second = matches!(&answer, Some(Ok(stored)) if stored.is_of_other_writer);
        match self.notified {
            Notified::Before if is_second => {}
            // The former owner still runs, and may have sent other alerts. The next tick continues with those that it saves.
            Notified::Never if is_second && !tick.may_be_repeated => {
                self.knowledge = Knowledge::Missing;
                self.notified = Notified::AtNextTick;
            }
            // A ruler that takes over sends once in any case: the former one may have ended between storing and sending.
            _ => {
                let due = services.notifications.take_due(&mut self.alerts, &order.group, tick.at.tick_ms);
                let evaluated = Evaluated { alerts: &self.alerts, saved: &mut self.saved, tick: tick.planned(), kept };
                evaluated.send(due, rule, order, services).await;
                self.notified = Notified::Before;
            }
        }
        match answer {
            Some(answer) => answer.map(drop),
            None => storing.await.map(drop),
        }
    }

    /// Sends the alerts that are due at a tick without an evaluation. All firing ones count as kept.
    pub(super) fn send_kept(&mut self, rule: &Rule, group: &Group, tick: Tick, services: &Services) {
        let due = services.notifications.take_due(&mut self.alerts, group, tick.at.tick_ms);
        services.notifications.send(&due, rule, group, self.kept(Some(Timestamp::MAX), services));
    }

    /// Describes the alerts that are kept at this tick, and has them saved often enough for the next ruler.
    fn kept(&mut self, fired_by: Option<Timestamp>, services: &Services) -> Kept {
        if !self.reads_late_ring() || self.alerts.state() != AlertState::Firing {
            self.saved.hold_tick(false);
            return Kept { fired_by, predecessor_tick: None };
        }
        // The next ruler tells from the saved tick whether an alert that Alertmanager lacks has expired or was resolved.
        let is_undelivered = services.notifications.are_failing();
        self.saved.hold_tick(is_undelivered);
        if !is_undelivered {
            self.saved.shorten_pause(services.notifications.resend_delay);
        }
        Kept { fired_by, predecessor_tick: self.predecessor_tick }
    }
}

/// Whether a rule that runs while a site is late reads series of such a site. In any doubt, it does.
async fn may_read_late_site(rule: &Rule, order: &Order, tick: Tick, services: &Services) -> bool {
    let (group, sites) = (&order.group, services.sites.now());
    let of_scopes = sites.late_scopes.iter().map(|(scope, rings)| (scope.value(&services.sites.label), rings));
    let late = sites.late.iter().map(|(site, rings)| (&**site, rings)).chain(of_scopes);
    let (names, starts): (Vec<&str>, Vec<Timestamp>) = late
        .flat_map(|(site, rings)| {
            rings.awaited.values().chain(rings.expired.values()).map(move |ring| (site, ring.missing_since))
        })
        .unzip();
    let position = group.rules.iter().position(|other| other.undivided.is_some() && other.query == rule.query);
    let Some((position, missing_since)) = position.zip(starts.into_iter().min()) else { return true };
    let mut selectors = order.configured.rules_beside(group, &Subgroup::Rest).selectors_of(group).into_iter();
    let Some(selectors) = selectors.nth(position) else { return true };
    let reading = reads_any(selectors, &names, missing_since..tick.planned(), &services.storage);
    !matches!(services.clock.timeout(SEARCH_LIMIT.min(group.interval / 4), reading).await, Some(Ok(false)))
}

/// The alerts of a rule after an evaluation, which may have changed them.
struct Evaluated<'a> {
    alerts: &'a Alerts,
    saved: &'a mut Saved,
    tick: Timestamp,
    kept: Kept,
}

impl Evaluated<'_> {
    /// Sends the firing alerts among those that are due at once, and the resolved ones when they are saved.
    async fn send(self, due: Vec<Alert>, rule: &Rule, order: &Order, services: &Services) {
        let Self { alerts, saved, tick, kept } = self;
        let (resolved, firing): (Vec<_>, Vec<_>) = due.into_iter().partition(|alert| alert.resolved_at_ms.is_some());
        services.notifications.send(&firing, rule, &order.group, kept);
        if !resolved.is_empty() && !saved.has_states_of(alerts) {
            let saving = Box::pin(saved.save(rule, alerts, tick.as_ms(), order, &services.alert_store));
            // The group saves its alerts again after the tick, and warns if that fails too.
            if services
                .clock
                .timeout(SAVE_LIMIT.min(order.group.interval / 4), saving)
                .await
                .is_none_or(|it| it.is_err())
            {
                tracing::debug!(rule = rule.name, "resolved alerts are sent before they are saved");
            }
        }
        services.notifications.send(&resolved, rule, &order.group, kept);
    }
}
