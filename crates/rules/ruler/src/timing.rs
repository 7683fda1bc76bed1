//! What each rule does at a tick at which the samples of its site are late.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use rules::{Group, Holding, Rule};

use crate::configured::Configured;
use crate::division::Part;
use crate::group_loop::{Order, Shared};
use crate::plan::Plan;
use crate::sites::{Lateness, Pace, Senders};

/// How long the results of a tick may take to become readable.
const STORING: Duration = Duration::from_secs(2);
/// The longest wait after the return of a site, for the results of other groups and for those that are filled in.
pub(crate) const LONGEST_WAIT: Duration = Duration::from_secs(600);

/// How a rule is evaluated for a part.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Timing {
    OnTime,
    /// The same, but the series of the alerts are filled in later, when it is known since when these are active.
    Provisional,
    /// Like [`Self::OnTime`], but alerts without a result keep their state.
    Holding,
    /// Like [`Self::Holding`], but the series of the alerts are filled in later.
    Unstored,
    /// Like [`Self::Unstored`], for an alert that missing samples can start. The late samples will not show the alerts that do start
    /// after them, so these are stored once they fire.
    Watching(Lateness),
    /// It is evaluated later. Alerts that fire are sent again.
    Waiting,
}

impl Timing {
    pub(crate) fn holding(self) -> Holding {
        match self {
            Self::OnTime | Self::Provisional => Holding::No,
            // Fewer samples are missing from tick to tick, so a new result can only come from the middle of the backlog.
            Self::Watching(Lateness { pace: Pace::CatchingUp, .. }) => Holding::WithoutNew,
            _ => Holding::Yes,
        }
    }
}

/// The timing of each rule of a plan. `is_followed`: the alerts come from evaluations at the delivered time.
pub(crate) fn timings(
    plan: &Plan,
    order: &Order,
    part: &Part,
    lateness: Lateness,
    is_followed: bool,
    shared: &Shared,
) -> Vec<Timing> {
    let rules = &plan.group.rules;
    let silent_ms = shared.clock.wall_ms() - lateness.advanced_ms;
    if silent_ms >= i64::try_from(shared.late_site_limit.as_millis()).unwrap_or(i64::MAX) {
        return vec![Timing::OnTime; rules.len()];
    }
    // Nothing would be filled in.
    if shared.max_catch_up.is_zero() {
        return vec![Timing::Holding; rules.len()];
    }
    // The rules of a ring wait altogether: the alert about its silence speaks for them.
    let Some(site) = part.site() else { return vec![Timing::Waiting; rules.len()] };
    let others = shared.sites.other_senders(site);
    let may_start_alerts = lateness.pace == Pace::Silent || lateness.pace == Pace::Trailing && !is_followed;
    let timing_of = |rule| match others.senders_of(rule, lateness.pace, &order.configured) {
        Senders::Others => Timing::OnTime,
        Senders::Both => Timing::Holding,
        Senders::LateRing if order.configured.reacts_to_silence(rule) => {
            rule.alerting().map_or(Timing::Holding, |_| Timing::Watching(lateness))
        }
        Senders::LateRing if rule.alerting().is_some() && may_start_alerts => Timing::Unstored,
        Senders::LateRing => Timing::Waiting,
    };
    rules.iter().map(timing_of).collect()
}

/// The timing of each rule when a part has been on time again for a while; `None` once all are. Until other groups have had their
/// ticks, the series that they record are missing, or are those from before the outage. And until the gap is filled, nothing is
/// stored that depends on it: stored results can't be replaced.
pub(crate) fn after_return(plan: &Plan, order: &Order, part: &Part, since: Duration) -> Option<Vec<Timing>> {
    let mut waits = Waits { configured: &order.configured, known: BTreeMap::new() };
    let timing_of = |rule| match part {
        _ if waits.of(rule, &plan.group) <= since && !needs_gap(rule, &plan.group, &order.configured) => {
            rule.alerting().map_or(Timing::OnTime, |_| Timing::Provisional)
        }
        Part::Site(_) if rule.alerting().is_some() => Timing::Unstored,
        Part::Site(_) if order.configured.reacts_to_silence(rule) => Timing::Holding,
        _ => Timing::Waiting,
    };
    let timings: Vec<Timing> = plan.group.rules.iter().map(timing_of).collect();
    timings.iter().any(|timing| *timing != Timing::OnTime).then_some(timings)
}

/// Whether a rule is, or reads, a recording of earlier results, or reads the series of alerts. What reacts to silence does not wait.
fn needs_gap(rule: &Rule, group: &Group, configured: &Configured) -> bool {
    let mut seen = BTreeSet::new();
    let mut next = vec![(group, rule)];
    while let Some((group, rule)) = next.pop() {
        let is_recording = rule.alerting().is_none();
        if !seen.insert(std::ptr::from_ref(rule).addr()) || is_recording && configured.reacts_to_silence(rule) {
            continue;
        }
        let is_recorded = |metric: &String| !configured.recordings(metric, &group.scope).is_empty();
        let writers = configured.writers_for(rule, &group.scope);
        if is_recording && rules::metrics_read_in_the_past(rule).iter().any(is_recorded)
            || writers.iter().any(|(_, writer)| writer.alerting().is_some())
        {
            return true;
        }
        next.extend(writers);
    }
    false
}

/// How long after the return of a site the recorded series that rules read are current.
struct Waits<'a> {
    configured: &'a Configured,
    /// By the address of a rule whose series are read. It is zero while it is being computed, which ends cycles.
    known: BTreeMap<usize, Duration>,
}

impl Waits<'_> {
    fn of(&mut self, rule: &Rule, group: &Group) -> Duration {
        let inputs = self.configured.writers_for(rule, &group.scope).into_iter();
        let wait_for = |(other, recording): (&Group, &Rule)| {
            let own = self.of_recording(recording, other);
            match (other.file == group.file && other.name == group.name, own.is_zero()) {
                (true, _) => own,
                (false, true) => other.interval + STORING,
                // That group learns of the return at one tick, and ends its own wait at another.
                (false, false) => own + 2 * other.interval + STORING,
            }
        };
        inputs.map(wait_for).max().unwrap_or_default()
    }

    fn of_recording(&mut self, rule: &Rule, group: &Group) -> Duration {
        let key = std::ptr::from_ref(rule).addr();
        if let Some(known) = self.known.get(&key) {
            return *known;
        }
        self.known.insert(key, Duration::ZERO);
        let wait = self.of(rule, group).min(LONGEST_WAIT);
        self.known.insert(key, wait);
        wait
    }
}
