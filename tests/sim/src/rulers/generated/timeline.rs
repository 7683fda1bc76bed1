//! When the site was late, and when rulers changed. All times that the oracles allow are derived here.

use std::fmt;
use std::ops::Range;

use super::plan::{LinkFault, OtherSender, Plan, RULERS_START_MS, RulerFault, SHORT_RETURN_MS, Sender, SiteKind};
use super::rule_set::{Rule, Schedule};
use crate::{Coverage, Event};

/// The time between two measurements of the delivered time.
pub(super) const STEP_MS: i64 = 250;
/// A scrape, a result or an alert is under way for at most this long if nothing is late.
pub(super) const UNDER_WAY_MS: i64 = 1_000;
/// How long after the time that a tick reads it is evaluated, unless the interval of its group is shorter.
const WAIT_MS: i64 = 8_000;
/// A site is late after five seconds. Leases carry that to the rulers, so these see it begin somewhere in this range of lateness.
const LATE_MS: Range<i64> = 3_500..7_000;
/// A pushing site is late when its newest `up` is older than its interval and ten seconds. Rulers know it at this lateness, which counts
/// from the oldest of the last scrapes of its targets.
const PUSHES_LATE_MS: i64 = 15_000;
/// How long a ring stays late after its backlog has arrived: three seconds, and the leases.
const RETURN_MS: i64 = 5_000;
/// How long a replay takes to notice that an input has advanced: at first, and while groups take turns at each tick.
const POLL_MS: i64 = 1_000;
const TURN_MS: i64 = 150;
/// How long rulers measure the speed of a ring that has returned.
const SPEED_MEASURED_MS: i64 = 10_000;
/// How long a ring counts as catching up until its speed is known: that measurement, and the leases.
const SPEED_KNOWN_MS: i64 = SPEED_MEASURED_MS + 2_000;
/// How long rulers take to learn that a ring is silent: its lease, and theirs.
const SILENCE_KNOWN_MS: i64 = 3_000;
/// How long groups may have no ruler when one starts or ends.
const TAKE_OVER_MS: i64 = 5_000;
/// The age of the newest sample of a sender that is on time: a scrape interval, and the way.
const SAMPLE_AGE_MS: i64 = 3_000;
/// By how much the samples of another sender must be newer than those of a silent ring, and of one that delivers.
const NEWER_THAN_SILENT_MS: i64 = 3_000;
const NEWER_THAN_DELIVERED_MS: i64 = 7_000;
/// How long a ruler takes to confirm another sender.
const CONFIRMED_MS: i64 = 13_000;

impl Schedule {
    /// The time from a tick to its evaluation.
    pub(super) fn wait_ms(self) -> i64 {
        (WAIT_MS - self.offset_ms).clamp(0, self.interval_ms)
    }

    /// When a tick is evaluated if nothing is late.
    pub(super) fn start_ms(self, tick_ms: i64) -> i64 {
        tick_ms + self.wait_ms()
    }

    /// How far before the present its evaluations read.
    pub(super) fn read_delay_ms(self) -> i64 {
        self.offset_ms + self.wait_ms()
    }
}

pub(super) struct Timeline<'a> {
    pub(super) plan: &'a Plan,
    /// For each step, the time before which all scrapes of the ring were stored.
    delivered_ms: Vec<i64>,
    /// When the ring was so far behind that it may have counted as late.
    pub(super) late: Vec<Range<i64>>,
}

impl<'a> Timeline<'a> {
    pub(super) fn new(plan: &'a Plan, delivered_ms: Vec<i64>) -> Self {
        let mut late: Vec<Range<i64>> = Vec::new();
        let measured = steps(0..plan.end_ms).zip(&delivered_ms);
        for (now_ms, _) in measured.filter(|(now_ms, delivered_ms)| now_ms - *delivered_ms > LATE_MS.start) {
            match late.last_mut().filter(|period| period.end == now_ms) {
                Some(period) => period.end += STEP_MS,
                None => late.push(now_ms..now_ms + STEP_MS),
            }
        }
        Self { plan, delivered_ms, late }
    }

    /// The end of the ticks whose results have arrived when the run ends.
    pub(super) fn end_ms(&self) -> i64 {
        self.plan.end_ms - WAIT_MS - 2 * UNDER_WAY_MS
    }

    /// The end of the ticks of one rule whose results have arrived. The last tick of a reader with a longer wait can see them.
    pub(super) fn end_of_ticks_ms(&self, rule: &Rule) -> i64 {
        self.end_ms() + WAIT_MS - rule.schedule.wait_ms()
    }

    pub(super) fn delivered_at(&self, time_ms: i64) -> i64 {
        self.delivered_ms[(time_ms.clamp(0, self.plan.end_ms) / STEP_MS) as usize]
    }

    /// The lateness at which rulers must know that the site is late.
    fn known_late_ms(&self) -> i64 {
        if self.plan.site == SiteKind::Pushing { PUSHES_LATE_MS } else { LATE_MS.end }
    }

    /// The first time of a period at which the site is more than some ms behind.
    pub(super) fn first_behind(&self, period: &Range<i64>, by_ms: i64) -> Option<i64> {
        steps(period.clone()).find(|time_ms| time_ms - self.delivered_at(time_ms + STEP_MS) > by_ms)
    }

    /// The last tick of a period whose new alerts may count as having fired before the outage.
    pub(super) fn kept_until_ms(&self, rule: &Rule, period: &Range<i64>) -> Option<i64> {
        self.first_behind(period, self.known_late_ms().max(rule.schedule.offset_ms + UNDER_WAY_MS))
    }

    /// Whether rulers must know that the site is late for an evaluation of a rule that starts at a time.
    pub(super) fn is_known_late(&self, rule: &Rule, time_ms: i64) -> bool {
        time_ms - self.delivered_at(time_ms + STEP_MS)
            > self.known_late_ms().max(rule.schedule.read_delay_ms() + UNDER_WAY_MS)
    }

    /// When the replay of a rule must have reached the present after a late period. A new ruler begins it again.
    pub(super) fn replayed_ms(&self, rule: &Rule, period: &Range<i64>) -> i64 {
        let ticks =
            |until_ms: i64| rule.awaited.iter().map(|it| (until_ms - period.start) / it.interval_ms).sum::<i64>();
        let after =
            |time_ms: i64| time_ms + delay_ms(rule) + if rule.awaits_cycle { ticks(time_ms) * TURN_MS } else { 0 };
        let mut interruptions: Vec<_> = self.late.iter().cloned().chain(self.take_overs()).collect();
        interruptions.sort_by_key(|range| range.start);
        let prolong =
            |end_ms: i64, range: Range<i64>| if range.start < end_ms { end_ms.max(after(range.end)) } else { end_ms };
        interruptions.into_iter().fold(after(period.end), prolong)
    }

    /// Whether the site may be late, or the replay of a rule may not have reached the present.
    pub(super) fn may_wait(&self, rule: &Rule, time_ms: i64) -> bool {
        self.late.iter().any(|period| (period.start..self.replayed_ms(rule, period)).contains(&time_ms))
    }

    /// When groups may have had no ruler. A tick just before the end of a ruler may be unfinished.
    pub(super) fn take_overs(&self) -> impl Iterator<Item = Range<i64>> {
        let changes = self.plan.ruler_faults.iter().map(|(time_ms, _)| time_ms - UNDER_WAY_MS..time_ms + TAKE_OVER_MS);
        std::iter::once(i64::MIN / 2..RULERS_START_MS + TAKE_OVER_MS).chain(changes)
    }

    pub(super) fn take_over_at(&self, time_ms: i64) -> Option<Range<i64>> {
        self.take_overs().find(|range| range.contains(&time_ms))
    }

    pub(super) fn is_start_up(time_ms: i64) -> bool {
        time_ms < RULERS_START_MS + TAKE_OVER_MS
    }

    /// The timestamp up to which a tick that waits must see the samples of a sender.
    pub(super) fn scraped_until(&self, sender: Sender, rule: &Rule, tick_ms: i64) -> i64 {
        let start_ms = rule.schedule.start_ms(tick_ms);
        let delivered_ms = self.delivered_at(start_ms) - STEP_MS;
        let arrived_ms = match sender {
            Sender::Other => start_ms - UNDER_WAY_MS,
            Sender::Ring if start_ms - self.delivered_at(start_ms + STEP_MS) > self.known_late_ms() => {
                delivered_ms.max(tick_ms - rule.schedule.offset_ms - UNDER_WAY_MS)
            }
            Sender::Ring => delivered_ms,
        };
        arrived_ms + self.plan.ahead_ms(sender)
    }

    /// The same for the results of another rule. Groups of a site that is on time do not wait for each other.
    pub(super) fn recorded_until(&self, input: &Rule, rule: &Rule, tick_ms: i64) -> i64 {
        let start_ms = rule.schedule.start_ms(tick_ms);
        if input.schedule == rule.schedule {
            // A new ruler may add a result of a recording to the tick that it repeats, while the alerts skip that tick.
            let is_repeated = self
                .take_overs()
                .any(|it| (it.start - rule.schedule.interval_ms..it.start + UNDER_WAY_MS).contains(&start_ms));
            return tick_ms - i64::from(is_repeated && rule.alert.is_some());
        }
        let finished_ms = match self.take_over_at(start_ms) {
            _ if self.is_known_late(rule, start_ms) => start_ms,
            Some(take_over) => take_over.start,
            // The input may still evaluate its newest tick in its replay.
            None if self.may_wait(input, start_ms) => start_ms - UNDER_WAY_MS - POLL_MS,
            None => start_ms,
        };
        finished_ms - input.schedule.read_delay_ms()
    }

    /// The time up to which the ticks of a waiting alert must have been sent; `None` while it may stand still.
    pub(super) fn due_at(&self, rule: &Rule, now_ms: i64) -> Option<i64> {
        if !self.may_wait(rule, now_ms) {
            return self.take_over_at(now_ms).is_none().then_some(now_ms - rule.schedule.wait_ms() - UNDER_WAY_MS);
        }
        let before_ms = now_ms - delay_ms(rule);
        self.is_speed_known(before_ms..now_ms)
            .then(|| self.delivered_at(before_ms).min(before_ms - rule.schedule.wait_ms()))
    }

    /// Whether the ring delivers throughout a time, and its rulers have had the time to measure its speed.
    fn is_speed_known(&self, range: Range<i64>) -> bool {
        let mut pauses = self.plan.cuts().cloned().chain(self.take_overs());
        // When a paused queue of an agent goes on, the site catches up for a moment, and its speed is measured again.
        let has_leapt = |time_ms: i64| {
            self.delivered_at(time_ms) - self.delivered_at(time_ms - SPEED_MEASURED_MS) >= 2 * SPEED_MEASURED_MS
        };
        let has_caught_up =
            self.plan.site == SiteKind::Pushing && steps(range.start - SPEED_MEASURED_MS..range.end).any(has_leapt);
        !has_caught_up && !pauses.any(|pause| pause.start <= range.end && range.start < pause.end + SPEED_KNOWN_MS)
    }

    /// The oldest state to which a waiting alert may change. A quick replay sends only its last state.
    pub(super) fn oldest_news_at(&self, rule: &Rule, now_ms: i64) -> i64 {
        let before_ms = now_ms - delay_ms(rule);
        let mut trailing = self.plan.link_faults.iter().filter(|(_, fault)| *fault != LinkFault::Cut);
        let has_trailed = trailing.any(|(range, _)| range.start < now_ms && before_ms < range.end + SPEED_KNOWN_MS);
        let has_paused = steps(before_ms - SPEED_KNOWN_MS..now_ms).any(|time_ms| self.trails_by_paused_queue(time_ms));
        if has_trailed || has_paused { i64::MIN } else { before_ms - rule.schedule.wait_ms() }
    }

    /// Whether a pushing site is still late although its link has been up for as long as rulers measure its speed.
    fn trails_by_paused_queue(&self, time_ms: i64) -> bool {
        let was_cut = self.plan.cuts().any(|cut| (cut.start..cut.end + SPEED_MEASURED_MS).contains(&time_ms));
        self.plan.site == SiteKind::Pushing && !was_cut && time_ms - self.delivered_at(time_ms) > PUSHES_LATE_MS
    }

    /// The ticks at which a rule may wait because its ruler has not confirmed the other sender, or its recordings have had no tick since.
    pub(super) fn searches(&self, rule: &Rule) -> Vec<Range<i64>> {
        let reads_other_groups = rule.chain_ms > rule.schedule.interval_ms + rule.schedule.offset_ms;
        let inputs_ms = if reads_other_groups { rule.chain_ms - rule.schedule.interval_ms } else { 0 };
        let mut searches = Vec::new();
        for period in &self.late {
            let replayed_ms = self.replayed_ms(rule, period);
            let new_rulers = self.take_overs().filter(|range| period.start < range.end && range.start < replayed_ms);
            for begin in new_rulers.chain(std::iter::once(period.start..period.start)) {
                let is_confirmed =
                    |time_ms: &i64| steps(time_ms - CONFIRMED_MS..*time_ms).all(|it| self.shows_other_sender(it));
                let confirmed_ms = steps(begin.end + CONFIRMED_MS..period.end).find(is_confirmed);
                searches.push(
                    begin.start - rule.schedule.wait_ms()
                        ..confirmed_ms.map_or(replayed_ms, |time_ms| time_ms + inputs_ms),
                );
            }
        }
        searches
    }

    fn shows_other_sender(&self, now_ms: i64) -> bool {
        let newest_ms = now_ms - SAMPLE_AGE_MS + self.plan.ahead_ms(Sender::Other) - self.plan.ahead_ms(Sender::Ring);
        let delivered_ms = self.delivered_at(now_ms);
        let needed_ms = match self.plan.cut_at(now_ms) {
            // Until its lease has expired, the ring counts as delivering.
            Some(cut) if now_ms < cut.start + SILENCE_KNOWN_MS => return false,
            Some(cut) => cut.start + NEWER_THAN_SILENT_MS,
            // The samples of a ring that may be catching up look like those of another sender.
            None if !self.is_speed_known(now_ms..now_ms) => return false,
            None => delivered_ms + NEWER_THAN_DELIVERED_MS.max((now_ms - delivered_ms) / 2),
        };
        now_ms - delivered_ms > LATE_MS.end && newest_ms > needed_ms
    }

    pub(super) fn count_faults(&self, coverage: &Coverage) {
        let plan = self.plan;
        let ahead_ms = plan.wrong_clock.map_or(0, |(_, ahead_ms)| ahead_ms);
        let is_late = |time_ms: i64| time_ms - self.delivered_at(time_ms) > self.known_late_ms();
        let was_late = plan.cuts().any(|cut| is_late(cut.end - STEP_MS));
        let is_cut_again =
            plan.cuts().zip(plan.cuts().skip(1)).any(|(cut, next)| next.start - cut.end <= SHORT_RETURN_MS);
        let events = [
            (Event::SecondRing, plan.other == Some(OtherSender::SecondRing)),
            (Event::CentralSender, plan.other == Some(OtherSender::Centre)),
            (Event::ScraperClockAhead, ahead_ms > 0),
            (Event::ScraperClockBehind, ahead_ms < 0),
            (Event::TwoScrapersLate, was_late && plan.site == SiteKind::TwoScrapers),
            (Event::PushingSiteLate, was_late && plan.site == SiteKind::Pushing),
            (Event::RingCutAgain, is_cut_again),
        ];
        events.into_iter().for_each(|(event, has_happened)| coverage.add(event, has_happened.into()));
        for (_, fault) in plan.link_faults.iter().filter(|(range, _)| is_late(range.end - STEP_MS)) {
            coverage.note(if *fault == LinkFault::Cut { Event::RingCut } else { Event::RingTrailed });
        }
        for (time_ms, fault) in &plan.ruler_faults {
            coverage.note(if *fault == RulerFault::HandOver { Event::RulerReplaced } else { Event::RulerKilled });
            coverage.add(Event::RulerChangedWhileLate, is_late(*time_ms).into());
        }
    }
}

impl fmt::Display for Timeline<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for period in &self.late {
            let lateness: Vec<_> =
                period.clone().step_by(5_000).map(|it| (it - self.delivered_at(it)) / 1_000).collect();
            writeln!(f, "late: {period:?}; seconds behind, every 5 s: {lateness:?}")?;
        }
        Ok(())
    }
}

/// How long after its delivery a tick that waits may be sent.
fn delay_ms(rule: &Rule) -> i64 {
    RETURN_MS + rule.chain_ms + rule.awaited.iter().map(|group| POLL_MS + group.offset_ms).sum::<i64>()
}

pub(super) fn steps(range: Range<i64>) -> impl Iterator<Item = i64> {
    range.step_by(STEP_MS as usize)
}
