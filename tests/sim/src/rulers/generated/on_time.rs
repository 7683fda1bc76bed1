//! Judges the alerts that are on time, by the site's Prometheus. While samples are missing, their undivided twin has the condition
//! of each tick.
//!
//! It follows all states that an alert may have. Usually that is one, and an allowance adds others. After each tick, only those remain
//! that agree with Alertmanager, and there must be one.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

use anyhow::{Result, anyhow, ensure};

use super::alert_state::{Durations, State};
use super::memory::{Vector, Written, id_of};
use super::plan::Sender;
use super::rule_set::{Class, Rule, RuleSet};
use super::run::RESEND_DELAY;
use super::sent::{History, Sent, describe};
use super::timeline::{Timeline, UNDER_WAY_MS, steps};
use crate::{Coverage, Event};

pub(super) struct OnTime<'a> {
    pub(super) rules: &'a RuleSet,
    pub(super) rule: &'a Rule,
    pub(super) durations: Durations,
    /// The results of its twin.
    pub(super) undivided: Arc<Written>,
    /// The possible results of each tick once the gaps of its inputs are filled.
    pub(super) filled: BTreeMap<i64, Vec<Vector>>,
    pub(super) timeline: &'a Timeline<'a>,
    pub(super) coverage: &'a Coverage,
}

/// Whether an alert that fires is kept at a tick.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Kept {
    No,
    /// Rulers may or may not know that the site is late, or the alert has fired just when it became so.
    Maybe,
    /// The site is back. The alert may end, but only over inputs whose gaps are filled.
    UntilFilled,
    Yes,
}

impl OnTime<'_> {
    pub(super) fn check(&self, sent: &Sent) -> Result<()> {
        let searches =
            if self.rule.class == Class::OtherSender { self.timeline.searches(self.rule) } else { Vec::new() };
        for id in self.undivided.0.keys().map(id_of).chain(sent.ids(&self.rule.name)).collect::<BTreeSet<_>>() {
            let sent = sent.of(&self.rule.name, id);
            self.check_alert(id, &sent, &searches).map_err(|error| {
                anyhow!("alert {id:?} {error}\n    undivided {}\n    sent      {sent}", self.undivided_history(id))
            })?;
        }
        Ok(())
    }

    fn check_alert(&self, id: &str, sent: &History, searches: &[Range<i64>]) -> Result<()> {
        let Self { rule, timeline, .. } = *self;
        let is_searching = |time_ms: i64| searches.iter().any(|search| search.contains(&time_ms));
        let starts = sent.0.iter().filter(|(_, starts_ms)| starts_ms.is_some());
        let is_in_order = starts.is_sorted_by(|a, b| a.1 < b.1 || is_searching(b.0 - rule.schedule.wait_ms()));
        ensure!(is_in_order, "has ended, and then fired again without a later start");
        let mut possible = BTreeSet::from([State::Inactive]);
        // The states of its replay at the last tick, and at all ticks. A new ruler replays it from where its group stands.
        let (mut replay, mut replayed) = (BTreeSet::new(), BTreeSet::new());
        // Until when Alertmanager may have an alert that has ended without a message, by its `startsAt`.
        let mut expiring = BTreeMap::new();
        for &tick_ms in self.filled.keys() {
            let start_ms = rule.schedule.start_ms(tick_ms);
            let unsent_ends =
                possible.iter().filter_map(|it| it.starts_ms()).filter(|it| self.may_expire(*it, tick_ms));
            expiring.extend(unsent_ends.map(|since_ms| (since_ms, start_ms + self.validity_ms())));
            let conditions = self.conditions(id, tick_ms, searches);
            let mut next: BTreeSet<_> =
                possible.iter().flat_map(|it| self.next(*it, id, tick_ms, &conditions)).collect();
            if is_searching(tick_ms - rule.schedule.interval_ms) || is_searching(tick_ms) {
                next.extend(replayed.iter().flat_map(|it| self.next(*it, id, tick_ms, &conditions)));
            }
            let lookback_ms = timeline.plan.lookback_ms();
            let has_waited_long = |search: &Range<i64>| {
                (search.start + lookback_ms..search.end + rule.schedule.interval_ms).contains(&tick_ms)
            };
            if searches.iter().any(has_waited_long) && possible.iter().any(|state| state.starts_ms().is_none()) {
                // A pending alert begins again if its rule has waited for longer than the lookback.
                next.extend(self.advance(State::Inactive, tick_ms, &conditions));
            }
            if timeline.may_wait(rule, start_ms) || is_searching(tick_ms) {
                let filled = self.holds_filled(id, tick_ms);
                replay = replay.union(&possible).flat_map(|state| self.advance(*state, tick_ms, &filled)).collect();
                replayed.extend(replay.union(&possible).copied());
                next.extend(replayed.iter().filter(|_| is_searching(tick_ms)));
            } else {
                replay.clear();
                replayed.clear();
            }
            if Timeline::is_start_up(tick_ms) || timeline.take_over_at(start_ms).is_some() {
                // The tick may be evaluated later, or not at all.
                possible.extend(next);
                continue;
            }
            let found = sent.at(start_ms + UNDER_WAY_MS);
            let is_expiring = found.and_then(|it| expiring.get(&it)).is_some_and(|until_ms| start_ms < *until_ms);
            let agrees = |state: &State| state.starts_ms() == found || state.starts_ms().is_none() && is_expiring;
            possible = next.iter().copied().filter(agrees).collect();
            ensure!(!possible.is_empty(), "is {} after the tick {tick_ms}, instead of {next:?}", describe(found));
            if possible == next && found != sent.at(start_ms - 1) && timeline.is_known_late(rule, start_ms) {
                let is_silence = rule.class == Class::Silence;
                self.coverage.note(if is_silence {
                    Event::SilenceChangeJudged
                } else {
                    Event::OtherSenderChangeJudged
                });
            }
        }
        Ok(())
    }

    /// Whether rulers send no end for an alert that ends at a tick: it is undivided, and has fired before its site became late.
    fn may_expire(&self, fired_ms: i64, tick_ms: i64) -> bool {
        self.rule.is_undivided && self.timeline.late.iter().any(|it| self.kept(fired_ms, tick_ms, it) != Kept::No)
    }

    /// For how long after an evaluation a firing alert is valid.
    fn validity_ms(&self) -> i64 {
        4 * self.rule.schedule.interval_ms.max(RESEND_DELAY.as_millis() as i64)
    }

    /// The states that may follow one.
    fn next(&self, state: State, id: &str, tick_ms: i64, conditions: &BTreeSet<bool>) -> Vec<State> {
        let mut next = self.advance(state, tick_ms, conditions);
        let State::Firing { since_ms, missing_since_ms } = state else { return next };
        if self.rule.is_undivided || !self.rule.expression.senders.contains(&Sender::Ring) {
            return next;
        }
        let kept = self.timeline.late.iter().map(|period| self.kept(since_ms, tick_ms, period)).max();
        match kept.unwrap_or(Kept::No) {
            Kept::No => return next,
            Kept::Maybe => {}
            Kept::UntilFilled => next = self.advance(state, tick_ms, &self.holds_filled(id, tick_ms)),
            Kept::Yes => {
                self.coverage.add(Event::AlertKept, (next == [State::Inactive]).into());
                next.clear();
            }
        }
        // The time for which it is kept may count for `keep_firing_for`, or not.
        let missing = [None, missing_since_ms.or(Some(tick_ms))];
        next.extend(missing.map(|missing_since_ms| State::Firing { since_ms, missing_since_ms }));
        next
    }

    fn advance(&self, state: State, tick_ms: i64, conditions: &BTreeSet<bool>) -> Vec<State> {
        conditions.iter().map(|holds| state.next(*holds, tick_ms, self.durations)).collect()
    }

    fn kept(&self, fired_ms: i64, tick_ms: i64, period: &Range<i64>) -> Kept {
        let Self { rule, timeline, .. } = *self;
        let start_ms = rule.schedule.start_ms(tick_ms);
        let known_ms = steps(period.clone()).find(|time_ms| timeline.is_known_late(rule, *time_ms));
        if !(period.start..timeline.replayed_ms(rule, period)).contains(&start_ms) {
            return Kept::No;
        }
        if fired_ms > timeline.kept_until_ms(rule, period).unwrap_or(period.end) {
            // Rulers may have seen the site on time in between.
            let mut later = steps(fired_ms..period.end).map(|time_ms| timeline.is_known_late(rule, time_ms));
            let is_late_again = later.any(|is_late| !is_late) && later.any(|is_late| is_late);
            return if is_late_again { Kept::Maybe } else { Kept::No };
        }
        // A period that begins during a replay may continue the one before.
        let is_continued =
            timeline.may_wait(rule, period.start - 1) && timeline.may_wait(rule, rule.schedule.start_ms(fired_ms));
        if fired_ms >= period.start || is_continued || known_ms.is_none() {
            Kept::Maybe
        } else if timeline.is_known_late(rule, start_ms) {
            Kept::Yes
        } else if start_ms >= period.end {
            Kept::UntilFilled
        } else {
            Kept::Maybe
        }
    }

    /// Whether the condition may hold at a tick, and whether it may not.
    fn conditions(&self, id: &str, tick_ms: i64, searches: &[Range<i64>]) -> BTreeSet<bool> {
        let Self { rule, timeline, .. } = *self;
        let past_ms = rule.expression.past_ms;
        let start_ms = rule.schedule.start_ms(tick_ms);
        if timeline.plan.cuts().any(|cut| (start_ms..start_ms + UNDER_WAY_MS).contains(&cut.end)) {
            // The backlog arrives while the tick is evaluated, so the alert and its twin may read different samples.
            return [false, true].into();
        }
        let after = |range: &Range<i64>| range.start..range.end + past_ms + rule.chain_ms;
        let is_reached_by = |range: &Range<i64>| after(range).contains(&start_ms);
        if past_ms > 0 && searches.iter().any(|search| after(search).contains(&tick_ms)) {
            // It reads ticks that its recordings have skipped until the other sender was confirmed.
            return [false, true].into();
        }
        // A site that is behind by less than the wait of the ticks changes no result.
        let covered_ms = self.rules.schedules.iter().map(|it| it.read_delay_ms()).min().unwrap() - UNDER_WAY_MS;
        let mut outages = timeline
            .late
            .iter()
            .filter_map(|it| Some(timeline.first_behind(it, covered_ms)?..timeline.replayed_ms(rule, it)));
        if !outages.any(|range| is_reached_by(&range)) && !timeline.take_overs().any(|range| is_reached_by(&range)) {
            return self.holds_filled(id, tick_ms);
        }
        let mut conditions = BTreeSet::from([self.holds_undivided(id, tick_ms)]);
        let is_late = timeline.is_known_late(rule, start_ms);
        if timeline.take_overs().any(|range| is_reached_by(&range)) {
            // Its groups and their twins resume in any order.
            let near = self.filled.range(tick_ms - rule.chain_ms..=tick_ms + rule.chain_ms);
            conditions.extend(near.map(|(near_ms, _)| self.holds_undivided(id, *near_ms)));
            conditions.extend(self.holds_filled(id, tick_ms).into_iter().filter(|_| !is_late));
        }
        // The catch-up fills the gaps of its recordings, and not those of their twins. While the site is late, only ranges and
        // offsets may see that.
        let sees_catch_up = timeline.late.iter().any(|period| {
            let delivers_ms = timeline.plan.cut_at(period.start).map_or(period.start, |cut| cut.end);
            is_reached_by(&(if past_ms > 0 { delivers_ms } else { period.end }..timeline.replayed_ms(rule, period)))
        });
        let was_back = || steps(start_ms - rule.chain_ms..start_ms + 1).any(|it| !timeline.is_known_late(rule, it));
        let is_behind = timeline.late.iter().any(|period| period.contains(&start_ms));
        // A new owner of its twin repeats the last tick, and stores a result for it if the former owner had none.
        let is_repeated =
            timeline.take_overs().any(|it| (it.start - rule.schedule.interval_ms..it.start).contains(&start_ms));
        if sees_catch_up && (past_ms > 0 || was_back())
            || is_behind && self.reads_delivered_tick(tick_ms)
            || is_repeated
        {
            conditions.extend(self.holds_filled(id, tick_ms));
        }
        let reads_recordings = rule.chain_ms > rule.schedule.interval_ms + rule.schedule.offset_ms;
        let has_backlog = |time_ms| {
            !timeline.plan.link_faults.iter().any(|(fault, _)| fault.contains(&time_ms))
                && timeline.is_known_late(rule, time_ms)
        };
        if reads_recordings && steps(start_ms - rule.chain_ms..start_ms).any(has_backlog) {
            // While a backlog arrives, the twin of a recording may read a sample that the recording gets only at its next tick.
            conditions.insert(self.holds_undivided(id, tick_ms - rule.schedule.interval_ms));
        }
        if is_repeated && is_late {
            // The result of the twin may be from that repetition, over a backlog that the first evaluation has not seen.
            conditions.insert(false);
        }
        // `count_over_time(…) < 3` has no result for an empty range or a full one, and has one while the range is partly filled.
        if sees_catch_up && past_ms > 0 && rule.class == Class::Silence {
            conditions.insert(true);
        }
        conditions
    }

    /// Whether the newest tick that it reads of a recording is delivered, because of its query offset or a long interval. What the
    /// replay stores there is the whole result, which no fence can hide.
    fn reads_delivered_tick(&self, tick_ms: i64) -> bool {
        let time_ms = tick_ms - self.rule.schedule.offset_ms;
        let start_ms = self.rule.schedule.start_ms(tick_ms);
        let mut inputs = self.rules.rules.iter().filter(|it| self.rule.expression.inputs.contains(&it.source()));
        inputs.any(|input| {
            // A recording with a longer query offset or wait has not evaluated the time that this rule reads.
            let due_ms = start_ms - input.schedule.wait_ms();
            let newest_ms = input.schedule.ticks(due_ms.min(time_ms + input.schedule.offset_ms) + 1).last();
            newest_ms.is_some_and(|it| it - input.schedule.offset_ms < self.timeline.delivered_at(start_ms))
        })
    }

    fn holds_undivided(&self, id: &str, tick_ms: i64) -> bool {
        has(&self.undivided.at(tick_ms - self.rule.schedule.offset_ms), id)
    }

    fn holds_filled(&self, id: &str, tick_ms: i64) -> BTreeSet<bool> {
        self.filled[&tick_ms].iter().map(|result| has(result, id)).collect()
    }

    fn undivided_history(&self, id: &str) -> History {
        let (mut history, mut state) = (History::default(), State::Inactive);
        for &tick_ms in self.filled.keys() {
            state = state.next(self.holds_undivided(id, tick_ms), tick_ms, self.durations);
            history.note(tick_ms, state.starts_ms());
        }
        history
    }
}

fn has(result: &Vector, id: &str) -> bool {
    result.keys().any(|labels| id_of(labels) == id)
}
