//! Finds the alerts that would undo what another sender has told an Alertmanager.
//!
//! Two centres can share Alertmanagers, which take the state of an alert from its last message. Both centres repeat their states, so
//! an alert on which they disagree would fire and resolve with each repetition.
//!
//! - A centre that has lost its samples repeats the alerts that fired before, while the other one sees them end. Alertmanager does not
//!   list resolved alerts. So a kept alert counts as resolved if it is missing although the same Alertmanager process has accepted it,
//!   and it has not expired. A ruler that has taken the alert over counts the last delivery of the former ruler as its own.
//! - A centre repeats its resolved alerts for 15 minutes, while the other one may find that they fire. Alertmanager then lists them.
//!
//! In any doubt an alert is sent.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;

use model::{Labels, Timestamp};
use serde::Deserialize;
use serde_json::Value;
use stdx::{Clock, Instant};

use crate::alert::{Alert, FormerDelivery, Precedence};
use crate::request::{Endpoint, RequestError};

/// How long the alerts in the queue wait for a listing.
const LISTING_LIMIT: Duration = Duration::from_secs(2);
/// A listing is used for this long, ...
const SHORTEST_REUSE: Duration = Duration::from_secs(1);
/// ... or for this many times as long as it took, so that a large or slow Alertmanager is asked less often.
const REUSE_FACTOR: u32 = 10;
/// How far the clock of an Alertmanager may be behind.
const CLOCK_TOLERANCE: Duration = Duration::from_secs(60);
/// The time between two removals of expired alerts.
const CLEANING_PAUSE: Duration = Duration::from_secs(60);
/// For how long it is remembered that the end of an alert was repeated against another sender. No ruler repeats an end for so long.
const INSISTENCE_MEMORY: Duration = Duration::from_secs(3600);

/// The firing alerts that one Alertmanager has accepted.
pub(crate) struct Deliveries {
    clock: Clock,
    /// By the hash of their labels.
    alerts: HashMap<u64, Delivery>,
    /// When the end of an alert was repeated although the alert was listed, by the hash of its labels and the time of that end.
    insisted: HashMap<(u64, Timestamp), Instant>,
    /// `None` if the last request for it has failed.
    listing: Option<Listing>,
    next_listing: Instant,
    next_cleaning: Instant,
}

/// The last time that an alert was accepted.
struct Delivery {
    starts_at_ms: i64,
    /// Until when the alert is valid. That goes on while its rule keeps a resolved alert.
    ends_at_ms: i64,
    /// `None` if another process has delivered the alert.
    accepted: Option<Instant>,
    /// The alert was accepted at this time by the wall clock, or later.
    accepted_at: Timestamp,
    /// The process that is known to have had the alert.
    holder: Option<Process>,
    is_resolved: bool,
}

/// The active alerts of an Alertmanager.
struct Listing {
    asked: Instant,
    process: Process,
    /// By the hash of their labels.
    alerts: HashMap<u64, Active>,
}

/// An alert in a listing.
struct Active {
    labels: Labels,
    /// `None` if the receiver does not tell.
    start: Option<Timestamp>,
}

/// One run of an Alertmanager, which loses its alerts when it ends.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Process {
    /// By its own clock; `None` if it does not tell.
    started_ms: Option<i64>,
}

#[derive(Deserialize)]
struct ListedAlert {
    labels: BTreeMap<String, String>,
    #[serde(rename = "startsAt")]
    starts_at: Option<String>,
}

#[derive(Debug, thiserror::Error)]
enum ListingError {
    #[error(transparent)]
    Request(#[from] RequestError),
    #[error("bad response status {0}")]
    Status(u16),
    #[error(transparent)]
    Json(#[from] serde_json::Error),
    #[error("no answer within {LISTING_LIMIT:?}")]
    Timeout,
}

impl Deliveries {
    pub(crate) fn new(clock: Clock) -> Self {
        let now = clock.now();
        Self {
            clock,
            alerts: HashMap::new(),
            insisted: HashMap::new(),
            listing: None,
            next_listing: now,
            next_cleaning: now,
        }
    }

    /// Removes the alerts that yield to another sender. The Alertmanager is asked only if there are alerts that may have to.
    pub(crate) async fn remove_contradicted(&mut self, alerts: &mut Vec<Arc<Alert>>, endpoint: &Endpoint) {
        alerts.iter().for_each(|alert| self.inherit(alert));
        let was_delivered = |alert: &Alert| self.alerts.contains_key(&key_of(&alert.labels));
        if alerts.iter().any(|alert| is_kept(alert) && was_delivered(alert) || self.is_repeated_end(alert)) {
            self.update_listing(endpoint).await;
            self.remove_resolved(alerts, endpoint);
            alerts.retain(|alert| !self.is_repeated_end(alert) || self.repeats_end(alert));
        }
    }

    /// Whether an alert that yields is resolved, and the last message of this process has not had it as firing.
    fn is_repeated_end(&self, alert: &Alert) -> bool {
        let yields = alert.precedence != Precedence::Overrides;
        yields && !alert.is_firing && !self.alerts.contains_key(&key_of(&alert.labels))
    }

    /// Decides whether the end of an alert is sent again.
    fn repeats_end(&mut self, alert: &Alert) -> bool {
        let (key, end) = (key_of(&alert.labels), Timestamp(alert.ends_at_ms));
        match self.listing.as_ref().and_then(|listing| listing.alerts.get(&key)?.start) {
            None => true,
            Some(start) if start > end => false,
            // The other sender may only keep the alert, and have sent it at the moment of its end. That sender yields to one more
            // end, and a sender whose rule still finds the alert does not.
            Some(_) => self.insisted.insert((key, end), self.clock.now()).is_none(),
        }
    }

    /// Removes the kept alerts that the Alertmanager has resolved.
    fn remove_resolved(&mut self, alerts: &mut Vec<Arc<Alert>>, endpoint: &Endpoint) {
        let Some(listing) = &self.listing else { return };
        let now_ms = self.clock.wall_ms();
        let mut newly_resolved = 0;
        alerts.retain(|alert| {
            let Some(delivery) = self.alerts.get_mut(&key_of(&alert.labels)) else { return true };
            let is_same = alert.starts_at_ms == delivery.starts_at_ms;
            let is_newer = delivery.accepted.is_some_and(|accepted| listing.asked <= accepted);
            if !is_kept(alert) || !is_same || delivery.ends_at_ms <= now_ms || is_newer {
                return true;
            }
            let is_inherited = delivery.accepted.is_none() && !delivery.is_resolved;
            if is_inherited && former_delivery(alert).is_some_and(|former| listing.has_delivery(alert, former)) {
                return true;
            }
            let is_listed = listing.alerts.contains_key(&key_of(&alert.labels));
            let accepted_ms = delivery.accepted_at.saturating_sub(CLOCK_TOLERANCE).as_ms();
            let was_running = listing.process.started_ms.is_some_and(|started_ms| started_ms < accepted_ms);
            if !is_listed && (was_running || delivery.holder == Some(listing.process)) {
                newly_resolved += usize::from(!std::mem::replace(&mut delivery.is_resolved, true));
                delivery.ends_at_ms = alert.ends_at_ms;
                return false;
            }
            // A receiver that tells neither its alerts nor its start may not keep alerts at all.
            if is_listed || listing.process.started_ms.is_some() {
                delivery.holder = Some(listing.process);
            }
            true
        });
        if newly_resolved > 0 {
            tracing::info!(
                alertmanager = endpoint.url,
                alerts = newly_resolved,
                "another sender has resolved kept alerts, so they are not sent again"
            );
        }
    }

    /// Notes the delivery of a kept alert by a former ruler, unless this process has delivered the alert since.
    fn inherit(&mut self, alert: &Alert) {
        let Some(FormerDelivery { valid, .. }) = former_delivery(alert) else { return };
        if valid.end.as_ms() > self.clock.wall_ms() {
            self.alerts.entry(key_of(&alert.labels)).or_insert(Delivery {
                starts_at_ms: alert.starts_at_ms,
                ends_at_ms: valid.end.as_ms(),
                accepted: None,
                accepted_at: valid.start,
                holder: None,
                is_resolved: false,
            });
        }
    }

    /// Notes that the Alertmanager has accepted alerts.
    pub(crate) fn note_accepted(&mut self, alerts: &[Arc<Alert>]) {
        let (now, accepted_at) = (self.clock.now(), Timestamp(self.clock.wall_ms()));
        for alert in alerts {
            let key = key_of(&alert.labels);
            let holder = self.alerts.remove(&key).and_then(|before| before.holder);
            if alert.is_firing {
                let Alert { starts_at_ms, ends_at_ms, .. } = **alert;
                let accepted = Some(now);
                let delivery = Delivery { starts_at_ms, ends_at_ms, accepted, accepted_at, holder, is_resolved: false };
                self.alerts.insert(key, delivery);
            }
        }
        if now >= self.next_cleaning {
            self.next_cleaning = now + CLEANING_PAUSE;
            self.alerts.retain(|_, delivery| delivery.ends_at_ms > accepted_at.as_ms());
            self.insisted.retain(|_, at| now - *at < INSISTENCE_MEMORY);
        }
    }

    /// Notes that a request with alerts has failed, so that their absence proves nothing.
    pub(crate) fn note_failed(&mut self, alerts: &[Arc<Alert>]) {
        for alert in alerts {
            self.alerts.remove(&key_of(&alert.labels));
        }
    }

    async fn update_listing(&mut self, endpoint: &Endpoint) {
        let asked = self.clock.now();
        if asked < self.next_listing {
            return;
        }
        let listing = self.clock.timeout(LISTING_LIMIT, Listing::of(endpoint, asked)).await;
        self.next_listing = asked + SHORTEST_REUSE.max((self.clock.now() - asked) * REUSE_FACTOR);
        self.listing = match listing.unwrap_or(Err(ListingError::Timeout)) {
            Ok(listing) => Some(listing),
            Err(error) => {
                tracing::debug!(alertmanager = endpoint.url, %error, "can't list alerts, so all alerts are sent");
                None
            }
        };
    }
}

impl Listing {
    /// Whether an alert is listed as a former process has sent it: with the same labels, or with other external ones.
    fn has_delivery(&self, alert: &Alert, former: &FormerDelivery) -> bool {
        // Relabelling may have removed or replaced some of the labels from its rule.
        let is_sent = |(name, value): &(&str, &str)| alert.labels.value(name) == *value;
        let own: Vec<(&str, &str)> = former.own_labels.iter().filter(is_sent).collect();
        let has_own_labels = |active: &Active| own.iter().all(|(name, value)| active.labels.value(name) == *value);
        self.alerts.contains_key(&key_of(&alert.labels)) || self.alerts.values().any(has_own_labels)
    }

    async fn of(endpoint: &Endpoint, asked: Instant) -> Result<Self, ListingError> {
        let get = async |path| match endpoint.get(path).await? {
            answer if answer.status == 200 => Ok(answer.body),
            answer => Err(ListingError::Status(answer.status)),
        };
        let listed: Vec<ListedAlert> = serde_json::from_slice(&get("alerts").await?)?;
        // In this order, a restart between the two requests is noticed.
        let status: Value = serde_json::from_slice(&get("status").await?)?;
        // Despite its name, this field has the time of the start.
        let started_ms = status["uptime"].as_str().and_then(go_compat::parse_rfc3339);
        let active = |alert: &ListedAlert| {
            let labels = Labels::from_pairs(alert.labels.iter().map(|(name, value)| (name.as_str(), value.as_str())));
            let start = alert.starts_at.as_deref().and_then(go_compat::parse_rfc3339).map(Timestamp);
            (key_of(&labels), Active { labels, start })
        };
        let alerts = listed.iter().map(active).collect();
        Ok(Self { asked, process: Process { started_ms }, alerts })
    }
}

fn former_delivery(alert: &Alert) -> Option<&FormerDelivery> {
    match &alert.precedence {
        Precedence::Yields { delivered_by_predecessor } => delivered_by_predecessor.as_ref(),
        Precedence::Overrides => None,
    }
}

fn is_kept(alert: &Alert) -> bool {
    alert.is_firing && alert.precedence != Precedence::Overrides
}

fn key_of(labels: &Labels) -> u64 {
    labels.series_hash().0
}
