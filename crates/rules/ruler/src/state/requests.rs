//! What the loop of a group and its catch-up tell each other.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use model::{Labels, TargetId, Timestamp};
use parking_lot::Mutex;
use rules::Alerts;
use stdx::Instant;
use tokio::sync::Notify;

use crate::failure::Failure;
use crate::groups::division::Subgroup;
use crate::services::Services;
use crate::sites::LONGEST_BACKLOG;
use crate::time::just_after;

/// The pause before the first attempt: after an outage of storage, scrapers deliver the samples that they have kept.
const SETTLE_TIME: Duration = Duration::from_secs(15);

/// A request of the loop to the catch-up: evaluate the ticks of a subgroup that are missing in a period. The stored progress tells which
/// ticks those are.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Wanted {
    pub(crate) kind: Kind,
    /// The beginning of the period.
    pub(crate) since: Timestamp,
    /// The end of the period, which excludes this time.
    pub(crate) until: Timestamp,
    /// When the catch-up may begin with this request.
    pub(crate) due: Instant,
}

/// What has happened to the rules of a subgroup after the period of a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    /// All rules have gone on after the period, with a complete tick.
    Gap,
    /// All rules have gone on after the period, but that tick may be missing, too.
    OpenGap,
    /// The period includes the present tick, and all rules wait for it except those that are `on_time`. The samples of the site are
    /// missing since `missing_since`.
    Replay { missing_since: Timestamp, on_time: Arc<OnTime> },
}

/// The rules that are on time, each with the ticks of this outage for which it has waited before.
pub(crate) type OnTime = BTreeMap<TargetId, Range<Timestamp>>;

/// What the catch-up reports about a subgroup.
pub(crate) enum Finding {
    /// The waiting rules after a tick whose alerts are to be sent.
    Replayed(PastTick),
    /// All rules after the last tick of a gap.
    Filled(PastTick),
}

/// Some rules of a subgroup after a tick.
pub(crate) struct PastTick {
    pub(crate) tick: Timestamp,
    pub(crate) rules: BTreeMap<TargetId, PastRule>,
}

#[derive(Default)]
pub(crate) struct PastRule {
    pub(crate) alerts: Alerts,
    pub(crate) failure: Option<Failure>,
    /// The series that the replay has stored without hiding them from present queries: for a rule that waits, or at the present tick.
    pub(crate) unhidden: BTreeSet<Labels>,
}

/// The mailbox between the loop of a group and its catch-up.
#[derive(Default)]
pub(crate) struct Requests {
    wanted: Mutex<BTreeMap<Subgroup, Wanted>>,
    added: Notify,
    /// What the replay of each subgroup begins with.
    handed_over: Mutex<BTreeMap<Subgroup, PastTick>>,
    /// In the order of their ticks. The loop takes them as soon as it is between two evaluations.
    findings: Mutex<BTreeMap<Subgroup, Vec<Finding>>>,
    found: Notify,
}

impl Wanted {
    /// The ticks before `until` that no ruler or no storage was there for.
    pub(crate) fn after_outage(until: Timestamp, services: &Services) -> Self {
        Self { kind: Kind::Gap, due: services.clock.now() + SETTLE_TIME, ..Self::gap_of_site(until, until, services) }
    }

    /// The ticks before `until` of a subgroup whose samples have been missing since a time.
    pub(crate) fn gap_of_site(missing_since: Timestamp, until: Timestamp, services: &Services) -> Self {
        // Any request looks back as far as the usual catch-up. The request of a site looks back to the start of its outage, if that is
        // earlier, but no further than shards take a backlog.
        let ordinary = until.saturating_sub(services.max_catch_up);
        let since = missing_since.max(until.saturating_sub(LONGEST_BACKLOG)).min(ordinary).max(Timestamp(0));
        Self { kind: Kind::OpenGap, since, until, due: services.clock.now() }
    }

    /// The ticks of a late site up to and including the present `tick`.
    pub(crate) fn replay(missing_since: Timestamp, tick: Timestamp, on_time: OnTime, services: &Services) -> Self {
        let kind = Kind::Replay { missing_since, on_time: Arc::new(on_time) };
        Self { kind, ..Self::gap_of_site(missing_since, just_after(tick), services) }
    }
}

impl Requests {
    /// A newer request for a subgroup includes the one before, as far back as shards take a backlog.
    pub(crate) fn add(&self, subgroup: &Subgroup, new: Wanted) {
        let mut wanted = self.wanted.lock();
        let earlier_since =
            wanted.get(subgroup).map(|earlier| earlier.since.max(new.until.saturating_sub(LONGEST_BACKLOG)));
        let since = earlier_since.map_or(new.since, |earlier_since| earlier_since.min(new.since));
        wanted.insert(subgroup.clone(), Wanted { since, ..new });
        self.added.notify_one();
    }

    /// Waits for a request that is newer than the last call.
    pub(crate) async fn added(&self) {
        self.added.notified().await;
    }

    /// The requests for some subgroups. Those for others are dropped.
    pub(crate) fn for_subgroups(&self, subgroups: &BTreeSet<Subgroup>) -> BTreeMap<Subgroup, Wanted> {
        self.handed_over.lock().retain(|subgroup, _| subgroups.contains(subgroup));
        let mut wanted = self.wanted.lock();
        wanted.retain(|subgroup, _| subgroups.contains(subgroup));
        wanted.clone()
    }

    /// The end of the newest request for a subgroup.
    pub(crate) fn wanted_until(&self, subgroup: &Subgroup) -> Option<Timestamp> {
        self.wanted.lock().get(subgroup).map(|wanted| wanted.until)
    }

    /// Notes that the request `done` lacks no tick before a time, unless a newer request has replaced it.
    pub(crate) fn advance(&self, subgroup: &Subgroup, done: &Wanted, time: Timestamp) {
        let mut all = self.wanted.lock();
        let Some(wanted) = all.get_mut(subgroup).filter(|wanted| **wanted == *done) else { return };
        wanted.since = time;
        if time >= wanted.until {
            all.remove(subgroup);
            // The first request of a new ruler's replay may lack no tick. The replay then needs the alerts for its next request.
            if done.kind == Kind::Gap {
                self.forget_handed_over(subgroup);
            }
        }
    }

    /// Frees the alerts that the rules of a subgroup have handed over.
    pub(crate) fn forget_handed_over(&self, subgroup: &Subgroup) {
        self.handed_over.lock().remove(subgroup);
    }

    /// Gives the replay the alerts of the rules that begin to wait.
    pub(crate) fn hand_over(&self, subgroup: &Subgroup, rules: PastTick) {
        self.handed_over.lock().insert(subgroup.clone(), rules);
    }

    /// Takes the alerts that the rules of a subgroup have handed over, if they are the alerts after this tick.
    pub(crate) fn take_over(&self, subgroup: &Subgroup, tick: Timestamp) -> BTreeMap<TargetId, PastRule> {
        let mut all = self.handed_over.lock();
        let known = all.get_mut(subgroup).filter(|past| past.tick == tick);
        known.map(|past| std::mem::take(&mut past.rules)).unwrap_or_default()
    }

    /// The alerts that a rule has handed over and that were not taken, because they are of another tick.
    pub(crate) fn known_alerts(&self, subgroup: &Subgroup, id: TargetId) -> Alerts {
        let all = self.handed_over.lock();
        all.get(subgroup).and_then(|past| past.rules.get(&id)).map(|rule| rule.alerts.clone()).unwrap_or_default()
    }

    pub(crate) fn report(&self, subgroup: &Subgroup, finding: Finding) {
        self.findings.lock().entry(subgroup.clone()).or_default().push(finding);
        self.found.notify_one();
    }

    /// Waits for a finding that is newer than the last call.
    pub(crate) async fn found(&self) {
        self.found.notified().await;
    }

    pub(crate) fn take_findings(&self) -> BTreeMap<Subgroup, Vec<Finding>> {
        std::mem::take(&mut self.findings.lock())
    }
}
