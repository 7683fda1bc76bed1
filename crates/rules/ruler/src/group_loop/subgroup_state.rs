//! The rules of a group in one of its subgroups, and what the state of its site means for them.

use std::cell::LazyCell;
use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use futures::future::join_all;
use model::{Labels, TargetId, Timestamp};
use rules::{Class, Senders};

use super::site_state::{Action, EndedOutage, Expiry, Observation, SiteOutage, SiteState};
use crate::catch_up::Lag;
use crate::groups::division::Subgroup;
use crate::groups::ids::late_id;
use crate::groups::order::Order;
use crate::groups::plan::Plan;
use crate::groups::schedule::{Schedule, Tick};
use crate::services::Services;
use crate::sites::{LateRings, Lateness, Sites};
use crate::state::requests::{Finding, OnTime, PastRule, PastTick};
use crate::state::rule_state::RuleState;
use crate::time::{LATE_AFTER, between, just_before};

/// The rules of a group in one subgroup, and how far they and their replay have come.
#[derive(Default)]
pub(crate) struct SubgroupState {
    /// The states of the rules, by their ids in the group.
    pub(crate) rules: BTreeMap<TargetId, RuleState>,
    site: SiteState,
    /// The last tick of the replay whose alerts the rules have taken over.
    last_replayed: Option<Timestamp>,
    /// How far the groups that this group reads were behind, when that was last checked.
    input_lag: Option<Lag>,
    /// The last tick at which this ruler has evaluated all rules at the present.
    last_evaluated: Option<Timestamp>,
    /// For each rule, the last consecutive ticks of this outage for which it has waited. The range ends at [`Timestamp::MAX`] for as
    /// long as the rule waits.
    waited: BTreeMap<TargetId, Range<Timestamp>>,
}

impl SubgroupState {
    /// Advances the state of the site, and tells each rule what it does at this tick. `unfinished_from` is the first tick that the
    /// replay of a former ruler has left missing.
    pub(crate) fn begin_tick(
        &mut self,
        subgroup: &Subgroup,
        plan: &Plan,
        order: &Order,
        tick: Tick,
        unfinished_from: Option<Timestamp>,
        services: &Services,
    ) -> Action {
        let sites = services.sites.now();
        let rings = sites.late_rings(&order.group, subgroup);
        let has_replay = !services.max_catch_up.is_zero();
        let ended = if has_replay { self.outage_to_replay(rings, unfinished_from, order, tick) } else { None };
        // What an undivided rule records is never replayed. So its readers wait until it has had a tick after the site's return.
        let are_inputs_back = || {
            let delay = order.configured.rules_beside(&order.group, subgroup).undivided_delay(&order.group);
            delay.is_zero() || ended.as_ref().is_none_or(|ended| tick.planned() >= ended.end.saturating_add(delay))
        };
        // The first tick that runs after the end of an outage is planned one wait before that end.
        let wait = Schedule::for_group(&order.group).wait;
        let (next, action) = self.site.next(Observation {
            tick: tick.planned(),
            late_limit: services.sites.late_limit,
            late: outage_at(&rings.awaited, tick),
            ended: ended.as_ref().map(|ended| EndedOutage {
                outage: site_outage(ended.start, ended.start, tick),
                returned_at: ended.end.saturating_sub(wait),
            }),
            expired: expiry_at(&rings.expired, tick),
            is_replayed: !has_replay || self.is_replayed(tick) && are_inputs_back(),
        });
        self.site = next;
        let (classes, keep_alerts_fired_by) = match action {
            Action::Wait { missing_since, keep_alerts_fired_by, .. } => {
                (classes(subgroup, order, &sites, missing_since, tick), keep_alerts_fired_by)
            }
            // All rules run at the present, and so have no class.
            _ => {
                self.last_evaluated = Some(tick.planned());
                self.waited.clear();
                self.input_lag = None;
                (Vec::new(), None)
            }
        };
        for (id, rule) in &mut self.rules {
            // Without a replay, nothing would evaluate the ticks of a rule that waits.
            let class = classes.get(plan.positions[id]).copied().filter(|class| has_replay || *class != Class::Waits);
            rule.set_class(class, keep_alerts_fired_by);
            if action == Action::Resume && has_replay {
                rule.continue_series_of(late_id(*id));
            }
        }
        self.note_missing_samples(rings, &sites, plan, tick);
        if matches!(action, Action::Wait { .. }) {
            let rules = order.configured.rules_beside(&order.group, subgroup);
            let inputs = rules.recorded_past(&order.group).iter().zip(rules.input_delays(&order.group));
            // The samples of a clock that is ahead are current for longer, and so are recorded ones.
            let ahead = rings
                .slowest_awaited()
                .map_or(Duration::ZERO, |ring| between(ring.delivered_until, ring.newest_scrape));
            for (id, (past_ms, delay)) in plan.ids.iter().zip(inputs) {
                let reads_back = Duration::from_millis(u64::try_from(*past_ms).unwrap_or(0));
                self.follow_class(*id, reads_back, services.storage.lookback() + *delay + ahead, tick);
            }
        }
        action
    }

    /// Tells each rule since when it runs without the samples of a site. A divided rule does so only for an expired ring.
    fn note_missing_samples(&mut self, own: &LateRings, sites: &Sites, plan: &Plan, tick: Tick) {
        let noticed_at = |rings| outage_at(rings, tick).map(|it| it.last_ring_since.saturating_add(LATE_AFTER));
        let of_divided = noticed_at(&own.expired);
        let of_undivided = LazyCell::new(|| {
            let all = sites.late.values().chain(sites.late_scopes.values());
            all.flat_map(|rings| [&rings.awaited, &rings.expired]).filter_map(noticed_at).max()
        });
        for (id, state) in &mut self.rules {
            let is_divided = plan.group.rules[plan.positions[id]].undivided.is_none();
            state.lacks_samples_since = if is_divided { of_divided } else { *of_undivided };
        }
    }

    /// The period of an outage that may need a replay even if this tick has all its samples. An outage that has no known end counts as
    /// ending now, when this tick is due.
    fn outage_to_replay(
        &self,
        rings: &LateRings,
        unfinished_from: Option<Timestamp>,
        order: &Order,
        tick: Tick,
    ) -> Option<Range<Timestamp>> {
        let now = tick.planned().saturating_add(Schedule::for_group(&order.group).wait);
        // The query offset may cover the lateness of a ring. Ticks are missing nevertheless if the former owner has waited for that
        // ring, or if a group that this one reads is behind.
        let is_new_owner = self.site == SiteState::default();
        if (is_new_owner || self.input_lag.is_some())
            && let Some(ring) = rings.slowest_awaited()
        {
            return Some(ring.missing_since..now);
        }
        match rings.ended {
            Some(period) => Some(Timestamp(period.since_ms)..Timestamp(period.until_ms)),
            // After a restart of meta, only the stored progress shows that a replay was left unfinished.
            None => unfinished_from.map(|first_missing| first_missing..now),
        }
    }

    /// Lets the alerts skip a tick that the former owner has finished. A late site's tick leaves no trace, so the alerts that read the
    /// late ring skip the tick in any case.
    pub(crate) fn repeat_tick(&mut self, plan: &Plan, tick: Tick, is_finished: bool) {
        for (id, state) in &mut self.rules {
            let is_alert = plan.group.rules[plan.positions[id]].alerting().is_some();
            let has_had_it = is_finished || state.reads_late_ring() || state.alerts_tick_ms() == tick.at.tick_ms;
            if is_alert && has_had_it {
                state.skip(tick);
            }
        }
    }

    /// Notes that a rule waits at this tick. If the rule is on time, but has waited before, corrects its alerts for the skipped ticks.
    ///
    /// `reads_back` is how far back the rule reads recordings, which have skipped the same ticks. `current_for` is for how long the rule
    /// sees the last sample of a series.
    fn follow_class(&mut self, id: TargetId, reads_back: Duration, current_for: Duration, tick: Tick) {
        let Some(rule) = self.rules.get_mut(&id) else { return };
        let tick = tick.planned();
        if rule.waits() {
            let first = self.waited.get(&id).filter(|it| it.end == Timestamp::MAX).map_or(tick, |it| it.start);
            self.waited.insert(id, first..Timestamp::MAX);
            return;
        }
        let Some(waited) = self.waited.get_mut(&id) else { return };
        waited.end = waited.end.min(tick);
        // Had the rule run all the time, the series of its pending alerts would have ended during so long a wait.
        let frozen_since = waited.start.max(self.last_replayed.unwrap_or_default());
        if waited.end == tick && between(frozen_since, tick) > current_for {
            rule.alerts_mut().forget_pending();
        }
        // The gap in the recordings must not resolve an alert. After as many ticks again, a range has at least half of its samples.
        if between(waited.end, tick) < reads_back.min(between(waited.start, waited.end)) {
            rule.alerts_mut().keep_those_fired_by(Some(just_before(waited.end).as_ms()));
        }
    }

    /// Whether the replay has evaluated all ticks before this one.
    fn is_replayed(&self, tick: Tick) -> bool {
        self.last_replayed >= Some(tick.previous())
    }

    /// Whether only the groups that this group reads can keep a tick from running at the present: the replay has reached the tick, or
    /// the query offset covers the lateness of the ring.
    pub(crate) fn may_lack_only_inputs(&self, rings: &LateRings, tick: Tick) -> bool {
        let is_covered = |ring: Lateness| (ring.missing_since..ring.delivered_until).contains(&tick.sample_time());
        self.is_replayed(tick)
            || matches!(self.site, SiteState::OnTime { .. }) && rings.slowest_awaited().is_some_and(is_covered)
    }

    /// Leaves the next tick to the replay, too, if a group that this group reads is behind.
    pub(crate) fn wait_for_inputs(&mut self, lag: Option<Lag>) {
        let before = std::mem::replace(&mut self.input_lag, lag);
        let must_wait = match lag {
            None => false,
            Some(Lag::OlderTick) => true,
            // Such an input delays the end of the replay only once, because it may lack its newest tick each time.
            Some(Lag::NewestTick) => before != lag,
        };
        if must_wait {
            // Without a replayed tick, `is_replayed` is false, and the rules go on waiting.
            self.last_replayed = None;
        }
    }

    /// Takes over what the catch-up has found.
    pub(crate) async fn follow(&mut self, finding: &Finding, plan: &Plan, order: &Order, services: &Services) {
        let (Finding::Replayed(past) | Finding::Filled(past)) = finding;
        let mut following = Vec::new();
        for (id, state) in &mut self.rules {
            let Some(found) = past.rules.get(id) else { continue };
            match finding {
                Finding::Replayed(_) => {
                    let rule = &plan.group.rules[plan.positions[id]];
                    following.push(state.follow(found, past.tick.as_ms(), rule, order, services));
                }
                Finding::Filled(_) => {
                    state.alerts_mut().correct(&found.alerts, past.tick.saturating_add(plan.group.interval).as_ms());
                }
            }
        }
        join_all(following).await;
        if matches!(finding, Finding::Replayed(_)) {
            self.last_replayed = Some(past.tick);
        }
    }

    /// The rules that have just begun to wait. The alerts that another ruler has saved are of no known tick: they may be frozen.
    pub(crate) fn waiting_rules(&self) -> PastTick {
        let known = self.rules.iter().filter(|(_, rule)| rule.waits() && !rule.needs_restoring());
        let rules = known.map(|(id, rule)| (*id, PastRule { alerts: rule.alerts().clone(), ..PastRule::default() }));
        PastTick { tick: self.last_evaluated.unwrap_or(Timestamp::MIN), rules: rules.collect() }
    }

    /// The rules that do not wait, each with the ticks for which it has waited before.
    pub(crate) fn rules_on_time(&self) -> OnTime {
        let on_time = self.rules.iter().filter(|(_, rule)| !rule.waits());
        on_time.map(|(id, _)| (*id, self.waited.get(id).cloned().unwrap_or_default())).collect()
    }
}

/// The outage of those rings that have not delivered what a tick reads. `None` if all rings have.
fn outage_at(rings: &BTreeMap<String, Lateness>, tick: Tick) -> Option<SiteOutage> {
    let behind = || rings.values().filter(|ring| ring.delivered_until <= tick.sample_time());
    let starts = || behind().map(|ring| ring.missing_since);
    Some(site_outage(starts().min()?, starts().max()?, tick))
}

/// What a tick lacks of some expired rings. `None` if they have all delivered what the tick reads.
fn expiry_at(rings: &BTreeMap<String, Lateness>, tick: Tick) -> Option<Expiry> {
    let missing_since = outage_at(rings, tick)?.missing_since;
    Some(Expiry { missing_since, expired_at: rings.values().map(|ring| ring.expires_at).max()? })
}

/// An outage as the group of a tick sees it.
fn site_outage(missing_since: Timestamp, last_ring_since: Timestamp, tick: Tick) -> SiteOutage {
    // For a group with a long query offset, a site becomes late only when it is behind by more than that offset.
    let query_offset = between(tick.sample_time(), tick.planned());
    SiteOutage {
        missing_since,
        last_ring_since: last_ring_since.saturating_add(query_offset.saturating_sub(LATE_AFTER)),
    }
}

/// For each rule of a subgroup whose samples are missing since a time: whether the rule waits, or is on time.
fn classes(subgroup: &Subgroup, order: &Order, sites: &Sites, missing_since: Timestamp, tick: Tick) -> Vec<Class> {
    let group = &order.group;
    let site = subgroup.site_within(&group.scope, &sites.division.label);
    let history = site.and_then(|site| sites.senders.get(site)).cloned().unwrap_or_default();
    let is_late = |scope: &Labels| {
        *scope == group.scope
            || sites.late_scopes.get(scope).is_some_and(|rings| rings.was_awaited_after(missing_since))
    };
    let rules = order.configured.rules_beside(group, subgroup);
    let mut by_finding = BTreeMap::new();
    // Another sender counts for a rule once its recordings have run for that sender. It would read their old results before.
    let class_of = |(at, delay): (usize, &Duration)| {
        let (found_ms, senders) = history.range(..=tick.planned().saturating_sub(*delay).as_ms()).next_back().unzip();
        let find = || rules.classes(group, senders.unwrap_or(&Senders::default()), &is_late);
        by_finding.entry(found_ms.copied()).or_insert_with(find)[at]
    };
    rules.input_delays(group).iter().enumerate().map(class_of).collect()
}
