//! The alerts of a site whose samples are late, and of a site that is evaluated apart from the others.

use model::Labels;

use super::{Alert, AlertState, Alerts};

impl Alerts {
    /// While this is set, alerts without a result keep their state: their samples may only be late.
    pub fn set_holding(&mut self, is_holding: bool) {
        self.is_holding = is_holding;
    }

    /// Takes over what the evaluations of late samples have found. `behind` are the alerts after their last tick, `tick_ms`. Alerts
    /// that became active later stay as they are.
    pub fn follow(&mut self, behind: &Self, tick_ms: i64, now_ms: i64) {
        let is_active = |alert: &Alert| alert.state != AlertState::Inactive;
        self.alerts.retain(|labels, alert| {
            if !is_active(alert) || alert.active_at_ms > tick_ms || behind.alerts.get(labels).is_some_and(is_active) {
                return true;
            }
            let was_firing = std::mem::replace(&mut alert.state, AlertState::Inactive) == AlertState::Firing;
            alert.resolved_at_ms = Some(now_ms);
            was_firing
        });
        for found in behind.active().filter(|alert| !alert.is_assumed) {
            match self.alerts.get_mut(&found.labels).filter(|alert| alert.state >= found.state) {
                Some(alert) => (alert.value, alert.annotations) = (found.value, found.annotations.clone()),
                None => drop(self.alerts.insert(found.labels.clone(), found.clone())),
            }
        }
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
