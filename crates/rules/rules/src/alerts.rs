//! The states of alerts.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use model::{Labels, LabelsBuilder, METRIC_NAME, Value};

use crate::evaluate::{At, RuleError};
use crate::group::{AlertingRule, Rule};

mod late;
mod missing;
mod restore;
#[cfg(test)]
mod tests;

pub use restore::{Restoring, SavedAlerts, StoredAlert};

/// The metric of active alerts.
pub const ALERTS: &str = "ALERTS";
/// The metric with the times since which alerts are active.
pub const ALERTS_FOR_STATE: &str = "ALERTS_FOR_STATE";
/// The metric with the times since which alerts fire only because of `keep_firing_for`. Prometheus has no such series.
pub const KEEP_FIRING_SINCE: &str = "RULE_KEEP_FIRING_SINCE";
/// The label with the name of an alert's rule.
pub const ALERTNAME: &str = "alertname";
const ALERTSTATE: &str = "alertstate";
/// How long resolved alerts are sent again, in case that an Alertmanager has lost them.
pub const RESOLVED_RETENTION_MS: i64 = 15 * 60 * 1000;
/// A time of an alert that is further ahead of an evaluation than this, in ms, is from a wrong clock.
pub const WRONG_CLOCK_MS: i64 = 10 * 60 * 1000;

/// The state of an alert.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum AlertState {
    /// It was firing, and is resolved.
    Inactive,
    /// It is active, but not for long enough.
    Pending,
    /// It is firing.
    Firing,
}

impl AlertState {
    /// The state as text.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Inactive => "inactive",
            Self::Pending => "pending",
            Self::Firing => "firing",
        }
    }
}

/// An alert of a rule. All times are in ms.
#[derive(Clone, Debug, PartialEq)]
pub struct Alert {
    /// Its state.
    pub state: AlertState,
    /// Its labels, which identify it.
    pub labels: Labels,
    /// Its annotations.
    pub annotations: BTreeMap<String, String>,
    /// The last value of the expression.
    pub value: f64,
    /// When it became active.
    pub active_at_ms: i64,
    /// When it began to fire.
    pub fired_at_ms: Option<i64>,
    /// When it was resolved; `None` while it is active.
    pub resolved_at_ms: Option<i64>,
    /// Since when it has only been firing because of `keep_firing_for`.
    pub keep_firing_since_ms: Option<i64>,
    /// When it was sent last.
    pub last_sent_ms: Option<i64>,
    /// The time up to which it was sent as firing.
    pub valid_until_ms: i64,
    /// Whether it was restored from a series that may be of another rule or server. It only counts once the expression has a result
    /// for it.
    pub(crate) is_assumed: bool,
    /// Since when the left side of its comparison has had no sample, if the rule looks at that.
    pub no_data_since_ms: Option<i64>,
}

/// The alerts of a rule: active ones, and those that were resolved recently.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Alerts {
    alerts: BTreeMap<Labels, Alert>,
    /// Resumed alerts of which only the times are known, by [`Alert::key`]. The next evaluation gives them their labels.
    unnamed: BTreeMap<u64, Alert>,
    /// See [`Self::keep_those_fired_by`].
    kept_ms: Option<i64>,
}

/// A result of an alerting rule's expression.
#[derive(Debug)]
pub(crate) struct Found {
    pub(crate) labels: Labels,
    pub(crate) annotations: BTreeMap<String, String>,
    pub(crate) value: f64,
}

impl Alerts {
    /// A firing alert is valid for this many resend delays, or intervals if these are longer.
    pub const VALID_DELAYS: u32 = 4;

    /// All alerts, by their labels.
    pub fn iter(&self) -> impl Iterator<Item = &Alert> {
        self.alerts.values()
    }

    /// All alerts that are known to be of this rule.
    pub fn confirmed(&self) -> impl Iterator<Item = &Alert> {
        self.iter().filter(|alert| !alert.is_assumed)
    }

    /// The pending and firing alerts.
    pub fn active(&self) -> impl Iterator<Item = &Alert> {
        self.iter().filter(|alert| alert.resolved_at_ms.is_none())
    }

    /// The highest state of any alert.
    pub fn state(&self) -> AlertState {
        self.iter().map(|alert| alert.state).max().unwrap_or(AlertState::Inactive)
    }

    /// Updates the alerts with the results of an evaluation. Returns the series that tell about them.
    pub(crate) fn update(
        &mut self,
        rule: &Rule,
        settings: &AlertingRule,
        found: Vec<Found>,
        at: At,
        limit: usize,
    ) -> Result<Vec<(Labels, Value)>, RuleError> {
        let now_ms = at.tick_ms;
        let mut present = BTreeSet::new();
        let mut unnamed = std::mem::take(&mut self.unnamed);
        for Found { labels, annotations, value } in found {
            if !unnamed.is_empty()
                && let Some(alert) = unnamed.remove(&Alert::key(&labels))
            {
                self.alerts.insert(labels.clone(), Alert { labels: labels.clone(), ..alert });
            }
            match self.alerts.get_mut(&labels).filter(|alert| alert.state != AlertState::Inactive) {
                Some(alert) => (alert.value, alert.annotations) = (value, annotations),
                None => {
                    drop(self.alerts.insert(labels.clone(), Alert::pending(labels.clone(), annotations, value, now_ms)))
                }
            }
            present.insert(labels);
        }
        let mut active = 0;
        let mut series = Vec::new();
        self.alerts.retain(|labels, alert| {
            let hold = settings.hold_of(labels);
            alert.rewind(hold, now_ms);
            if !present.contains(labels) && self.kept_ms.is_some_and(|time_ms| alert.fires_since(time_ms)) {
                active += 1;
                series.extend(alert.series(rule));
                return true;
            }
            let is_kept = if present.contains(labels) {
                alert.keep_firing_since_ms = None;
                alert.is_assumed = false;
                true
            } else {
                match alert.absent(settings.keep_firing_for, now_ms) {
                    Absent::Firing => true,
                    Absent::Resolved => return true,
                    Absent::Forgotten => return false,
                }
            };
            active += usize::from(is_kept);
            alert.apply_hold(hold, now_ms);
            series.extend(alert.series(rule));
            true
        });
        if limit > 0 && active > limit {
            self.alerts.clear();
            return Err(RuleError::TooManyAlerts { limit, count: active });
        }
        Ok(series)
    }

    /// The alerts to send at a time in ms: those that fire or were resolved, and were not sent for `resend_delay` or since they were
    /// resolved. They count as sent from then on.
    pub fn take_due(&mut self, now_ms: i64, resend_delay: Duration, interval: Duration) -> Vec<Alert> {
        let delay_ms = milliseconds(resend_delay);
        let valid_ms = milliseconds(interval.max(resend_delay).saturating_mul(Self::VALID_DELAYS));
        let due = self.alerts.values_mut().filter(|alert| alert.is_due(now_ms, delay_ms));
        due.map(|alert| {
            alert.last_sent_ms = Some(now_ms);
            alert.valid_until_ms = now_ms.saturating_add(valid_ms);
            alert.clone()
        })
        .collect()
    }
}

impl FromIterator<Alert> for Alerts {
    fn from_iter<I: IntoIterator<Item = Alert>>(alerts: I) -> Self {
        Self { alerts: alerts.into_iter().map(|alert| (alert.labels.clone(), alert)).collect(), ..Self::default() }
    }
}

/// What happens to an alert for which the expression has no result.
enum Absent {
    /// It keeps firing for a while.
    Firing,
    /// It is resolved, and kept to be sent again.
    Resolved,
    /// It is removed.
    Forgotten,
}

impl Alert {
    /// The size of its labels and annotations.
    pub fn text_bytes(&self) -> usize {
        self.labels.size_bytes() + self.annotations.iter().map(|(name, text)| name.len() + text.len()).sum::<usize>()
    }

    /// What stands for the labels of an alert that is saved without them: their hash.
    pub fn key(labels: &Labels) -> u64 {
        labels.series_hash().0
    }

    /// An alert that becomes active at a time in ms.
    pub fn pending(labels: Labels, annotations: BTreeMap<String, String>, value: f64, now_ms: i64) -> Self {
        Self {
            state: AlertState::Pending,
            labels,
            annotations,
            value,
            active_at_ms: now_ms,
            fired_at_ms: None,
            resolved_at_ms: None,
            keep_firing_since_ms: None,
            last_sent_ms: None,
            valid_until_ms: 0,
            is_assumed: false,
            no_data_since_ms: None,
        }
    }

    /// Brings times back that a wrong clock has put into the future. Until then, the alert would neither fire nor be sent.
    fn rewind(&mut self, hold: Duration, now_ms: i64) {
        let is_ahead = |time_ms: &mut i64| *time_ms > now_ms.saturating_add(WRONG_CLOCK_MS);
        if is_ahead(&mut self.active_at_ms) {
            let held_ms = if self.state == AlertState::Pending { 0 } else { milliseconds(hold) };
            self.active_at_ms = now_ms.saturating_sub(held_ms);
        }
        self.last_sent_ms.take_if(is_ahead);
        let times = [
            &mut self.fired_at_ms,
            &mut self.resolved_at_ms,
            &mut self.keep_firing_since_ms,
            &mut self.no_data_since_ms,
        ];
        for time_ms in times.into_iter().flatten() {
            if is_ahead(time_ms) {
                *time_ms = now_ms;
            }
        }
    }

    fn absent(&mut self, keep_firing_for: Duration, now_ms: i64) -> Absent {
        if self.is_assumed {
            return Absent::Forgotten;
        }
        if self.state == AlertState::Firing && !keep_firing_for.is_zero() {
            let since = *self.keep_firing_since_ms.get_or_insert(now_ms);
            if now_ms - since < milliseconds(keep_firing_for) {
                return Absent::Firing;
            }
        }
        let is_old = self.resolved_at_ms.is_some_and(|resolved| now_ms - resolved > RESOLVED_RETENTION_MS);
        if self.state == AlertState::Pending || is_old {
            return Absent::Forgotten;
        }
        if self.state != AlertState::Inactive {
            self.state = AlertState::Inactive;
            self.resolved_at_ms = Some(now_ms);
        }
        Absent::Resolved
    }

    /// Lets the alert fire once it is active for long enough. `for` may have changed since the last evaluation.
    fn apply_hold(&mut self, hold: Duration, now_ms: i64) {
        let is_long_enough = now_ms - self.active_at_ms >= milliseconds(hold);
        match self.state {
            AlertState::Pending if is_long_enough => {
                self.state = AlertState::Firing;
                self.fired_at_ms = Some(now_ms);
            }
            AlertState::Firing if !is_long_enough => {
                self.state = AlertState::Pending;
                self.fired_at_ms = None;
                self.last_sent_ms = None;
                self.keep_firing_since_ms = None;
            }
            _ => {}
        }
    }

    /// Whether it fires, and has begun to at or before a time.
    fn fires_since(&self, time_ms: i64) -> bool {
        self.state == AlertState::Firing && self.fired_at_ms.is_some_and(|fired_ms| fired_ms <= time_ms)
    }

    fn is_due(&self, now_ms: i64, resend_delay_ms: i64) -> bool {
        let sent_ms = self.last_sent_ms.unwrap_or(i64::MIN);
        let is_news = self.resolved_at_ms.is_some_and(|resolved| resolved > sent_ms);
        self.state != AlertState::Pending
            && !self.is_assumed
            && (is_news || sent_ms.saturating_add(resend_delay_ms) < now_ms)
    }

    /// The series that tell about an active alert.
    fn series(&self, rule: &Rule) -> [(Labels, Value); 2] {
        let labels = |metric: &str, state: &str| {
            let mut labels = LabelsBuilder::new();
            // As in Prometheus, a label whose template expands to nothing has the text of the template here.
            let of_rule = rule.labels.iter().map(|(name, value)| (name.as_str(), value.as_str()));
            for (name, value) in of_rule.chain(self.labels.iter()) {
                labels.set(name, value);
            }
            labels.set(METRIC_NAME, metric).set(ALERTNAME, &rule.name);
            if !state.is_empty() {
                labels.set(ALERTSTATE, state);
            }
            labels.build()
        };
        let since = self.active_at_ms.div_euclid(1000) as f64;
        [(labels(ALERTS, self.state.as_str()), Value::Float(1.0)), (labels(ALERTS_FOR_STATE, ""), Value::Float(since))]
    }
}

pub(crate) fn milliseconds(duration: Duration) -> i64 {
    i64::try_from(duration.as_millis()).unwrap_or(i64::MAX)
}
