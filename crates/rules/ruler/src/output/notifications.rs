//! Sends the alerts of rules to Alertmanagers.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use model::{Labels, LabelsBuilder, TenantId, Timestamp};
use notifier::{FormerDelivery, Notifiers, Precedence};
use parking_lot::Mutex;
use rules::{Alert, Alerts, Context, Group, Rule};

use super::links::graph_link;
use crate::groups::division::Subgroup;
use crate::groups::schedule::Schedule;
use crate::sites::{KnownSites, Sites};
use crate::time::milliseconds;

/// More alerts than this are sent from another one on each time, so that a full queue does not always drop the same ones.
const MANY_ALERTS: usize = 1000;

/// Sends the alerts of one tenant.
pub(crate) struct Notifications {
    pub(crate) tenant: TenantId,
    /// See [`crate::Config::has_other_tenants`].
    pub(crate) has_other_tenants: bool,
    pub(crate) notifiers: Notifiers,
    pub(crate) resend_delay: Duration,
    pub(crate) context: Mutex<Context>,
    pub(crate) sites: Arc<KnownSites>,
}

/// The alerts of a rule that fire without present samples. They do not revive what an Alertmanager has resolved.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Kept {
    /// The alerts that have fired by this time are kept; `None`: no alert is.
    pub(crate) fired_by: Option<Timestamp>,
    /// A tick at which a former ruler was still sending the alerts.
    pub(crate) predecessor_tick: Option<Timestamp>,
}

impl Notifications {
    /// What the templates of a group can use.
    pub(crate) fn context_of(&self, group: &Group, subgroup: &Subgroup) -> Context {
        let context = self.context.lock().clone();
        let of_site = subgroup.site().and_then(|site| self.sites.get()?.labels_of(site).cloned());
        let own = of_site.as_ref().unwrap_or(&group.scope);
        Context { external_labels: with_scope(context.external_labels, own), ..context }
    }

    /// The alerts that are due at a tick. They count as sent from then on.
    pub(crate) fn take_due(&self, alerts: &mut Alerts, group: &Group, tick_ms: i64) -> Vec<Alert> {
        let mut due = alerts.take_due(tick_ms, self.resend_delay, group.interval);
        // The time for which an alert is valid begins when it is sent, which is after the wait of its tick.
        let wait_ms = milliseconds(Schedule::for_group(group).wait);
        for alert in &mut due {
            alert.valid_until_ms = alert.valid_until_ms.saturating_add(wait_ms);
        }
        if due.len() > MANY_ALERTS {
            let first = stdx::Rng::from_seed(tick_ms.unsigned_abs()).below(due.len() as u64);
            due.rotate_left(first as usize);
        }
        due
    }

    pub(crate) fn send(&self, due: &[Alert], rule: &Rule, group: &Group, kept: Kept) {
        if due.is_empty() {
            return;
        }
        let generator_url = self.context.lock().external_url.clone() + &graph_link(&rule.query);
        let sites = self.sites.now();
        let labels_of = |alert: &Alert| {
            let labels = sites.complete(alert.labels.clone());
            // Only the notifier says whose alert it is.
            if self.has_other_tenants { labels.without(&[notifier::TENANT_LABEL]) } else { labels }
        };
        let alerts = due.iter().map(|alert| notifier::Alert {
            annotations: Labels::from_pairs(alert.annotations.iter().map(|(name, value)| (&**name, &**value))),
            starts_at_ms: alert.fired_at_ms.unwrap_or(alert.active_at_ms),
            ends_at_ms: alert.resolved_at_ms.unwrap_or(alert.valid_until_ms),
            is_firing: alert.resolved_at_ms.is_none(),
            precedence: self.precedence_of(alert, group, kept, &sites),
            generator_url: generator_url.clone(),
            labels: labels_of(alert),
        });
        self.notifiers.of(&self.tenant).send(alerts.collect());
    }

    /// Whether an Alertmanager has not accepted the last request.
    pub(crate) fn are_failing(&self) -> bool {
        !self.notifiers.of(&self.tenant).problems().is_empty()
    }

    fn precedence_of(&self, alert: &Alert, group: &Group, kept: Kept, sites: &Sites) -> Precedence {
        // A second centre shares sites with this one. Without sites, no Alertmanager has to be asked before an end is repeated.
        if alert.resolved_at_ms.is_some() && !sites.division.sites.is_empty() {
            return Precedence::Yields { delivered_by_predecessor: None };
        }
        let fired_at = Timestamp(alert.fired_at_ms.unwrap_or(alert.active_at_ms));
        if alert.resolved_at_ms.is_some() || Some(fired_at) > kept.fired_by {
            return Precedence::Overrides;
        }
        // The former ruler may have ended before the alerts that began at its last tick had left its queue.
        let predecessor_tick = kept.predecessor_tick.filter(|tick| fired_at < *tick);
        let delivery =
            |tick| FormerDelivery { valid: self.last_delivery(tick, group), own_labels: alert.labels.clone() };
        Precedence::Yields { delivered_by_predecessor: predecessor_tick.map(delivery) }
    }

    /// The earliest time at which a ruler that has had a tick has last sent a firing alert, and until when the alert is then valid.
    fn last_delivery(&self, tick: Timestamp, group: &Group) -> Range<Timestamp> {
        let sent_at = tick.saturating_sub(self.resend_delay);
        sent_at..sent_at.saturating_add(self.resend_delay.max(group.interval).saturating_mul(Alerts::VALID_DELAYS))
    }
}

/// Adds the labels of a scope to others.
fn with_scope(labels: Labels, scope: &Labels) -> Labels {
    if scope.is_empty() {
        return labels;
    }
    let mut all = LabelsBuilder::from(labels);
    for (name, value) in scope.iter() {
        all.set(name, value);
    }
    all.build()
}
