//! What each rule does at a tick at which the samples of its site are late.

use crate::division::Part;
use crate::group_loop::{Order, Shared};
use crate::plan::Plan;
use crate::sites::{Lateness, Pace, Senders};

/// How a rule is evaluated for a part.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Timing {
    OnTime,
    /// The same, but alerts without a result keep their state.
    Holding,
    /// Like [`Self::Holding`], but the series of the alerts are filled in later.
    Unstored,
    /// It is evaluated later. Alerts that fire are sent again.
    Waiting,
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
    let timing_of = |rule| match others.as_ref().map_or(Senders::LateRing, |others| others.senders_of(rule)) {
        Senders::Others => Timing::OnTime,
        Senders::Both => Timing::Holding,
        Senders::LateRing if order.configured.reacts_to_silence(rule) => Timing::Holding,
        Senders::LateRing if rule.alerting().is_some() && may_start_alerts => Timing::Unstored,
        Senders::LateRing => Timing::Waiting,
    };
    rules.iter().map(timing_of).collect()
}
