//! The alerts of a site whose samples are late, and of a site that is evaluated apart from the others.

use model::{Labels, Timestamp};

use super::{Alert, AlertState, Alerts, RESOLVED_RETENTION_MS};
use crate::group::Rule;

impl Alerts {
    /// In the next evaluations, the alerts that have fired by a time in ms keep firing without a result. `None` ends that.
    pub fn keep_those_fired_by(&mut self, time_ms: Option<i64>) {
        self.kept_ms = time_ms;
    }

    /// The time that [`Self::keep_those_fired_by`] has set.
    pub fn kept_ms(&self) -> Option<i64> {
        self.kept_ms
    }

    /// Forgets the alerts that had fired by one time and were resolved at another, so that their end is never sent.
    pub fn forget_ended(&mut self, fired_by: Timestamp, resolved_at: Timestamp) {
        self.alerts.retain(|_, alert| {
            alert.resolved_at_ms != Some(resolved_at.as_ms()) || alert.fired_at_ms > Some(fired_by.as_ms())
        });
    }

    /// Lets the pending alerts begin again.
    pub fn forget_pending(&mut self) {
        self.alerts.retain(|_, alert| alert.state != AlertState::Pending);
    }

    /// Whether an alert has changed its state after one time, and up to another. Later times are from a wrong clock.
    pub fn has_changed_between(&self, after_ms: i64, now_ms: i64) -> bool {
        let mut times = self.iter().flat_map(|alert| [alert.fired_at_ms, alert.resolved_at_ms]).flatten();
        times.any(|time_ms| after_ms < time_ms && time_ms <= now_ms)
    }

    /// Replaces the alerts that were sent last by those after a later tick. Alerts that have started and ended in between are
    /// left out. Returns those that have ended and are pending again: they have to be sent as resolved once.
    pub fn replace(&mut self, later: &Self, tick_ms: i64) -> Vec<Alert> {
        let active = later.active().filter(|alert| !alert.is_assumed);
        let sent = std::mem::replace(self, active.map(|it| Alert { last_sent_ms: None, ..it.clone() }).collect());
        let mut paused = Vec::new();
        for (labels, sent) in sent.alerts.into_iter().filter(|(_, alert)| !alert.is_assumed) {
            match (sent.state, self.alerts.get_mut(&labels)) {
                (AlertState::Firing, Some(alert)) if alert.state == AlertState::Pending => {
                    paused.push(sent.resolved_at(alert.active_at_ms));
                }
                // The time at which an alert has fired is an estimate if it was restored from its series.
                (AlertState::Firing, Some(alert))
                    if alert.fired_at_ms == sent.fired_at_ms || alert.active_at_ms == sent.active_at_ms =>
                {
                    alert.fired_at_ms = sent.fired_at_ms;
                    alert.last_sent_ms = sent.last_sent_ms;
                    alert.valid_until_ms = sent.valid_until_ms;
                }
                (AlertState::Firing, None) => {
                    let last = later.alerts.get(&labels).filter(|alert| !alert.is_assumed).unwrap_or(&sent);
                    let ended = Alert { fired_at_ms: sent.fired_at_ms, ..last.clone() };
                    self.alerts.insert(labels, ended.resolved_at(last.resolved_at_ms.unwrap_or(tick_ms)));
                }
                (AlertState::Inactive, None) if sent.resolved_at_ms >= Some(tick_ms - RESOLVED_RETENTION_MS) => {
                    self.alerts.insert(labels, sent);
                }
                _ => {}
            }
        }
        paused
    }

    /// The series that tell about the active alerts.
    pub fn series_labels(&self, rule: &Rule) -> Vec<Labels> {
        let series = self.active().flat_map(|alert| alert.series(rule)).chain(self.keep_firing_series(rule));
        series.map(|(labels, _)| labels).collect()
    }

    /// Removes the alerts with some labels, without resolving them.
    pub fn take_if(&mut self, is_taken: impl Fn(&Labels) -> bool) -> Vec<Alert> {
        self.alerts.extract_if(.., |labels, _| is_taken(labels)).map(|(_, alert)| alert).collect()
    }

    /// Adds the alerts of others that these lack.
    pub fn absorb(&mut self, others: Self) {
        for (labels, alert) in others.alerts {
            self.alerts.entry(labels).or_insert(alert);
        }
        self.unnamed.extend(others.unnamed);
    }
}

impl Alert {
    /// Alertmanager refuses an alert that ends before its start.
    fn resolved_at(self, time_ms: i64) -> Self {
        let resolved_at_ms = Some(time_ms).max(self.fired_at_ms);
        Self { state: AlertState::Inactive, resolved_at_ms, last_sent_ms: None, ..self }
    }
}
