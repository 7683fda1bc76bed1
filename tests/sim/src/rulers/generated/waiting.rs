//! Judges the alerts that wait. Alertmanager must see the states of the site's Prometheus in their order, each with its `startsAt`,
//! never early, and never later than [`Timeline::due_at`]. So it can miss only a state that ends before it is due.

use std::collections::BTreeSet;

use anyhow::{Result, anyhow, bail, ensure};

use super::rule_set::Rule;
use super::sent::{Histories, History, Sent, describe};
use super::timeline::{Timeline, steps};
use crate::{Coverage, Event};

pub(super) fn check(
    rule: &Rule,
    expected: &Histories,
    sent: &Sent,
    timeline: &Timeline<'_>,
    coverage: &Coverage,
) -> Result<()> {
    let due: Vec<_> =
        steps(0..timeline.end_ms()).filter_map(|now_ms| Some((now_ms, timeline.due_at(rule, now_ms)?))).collect();
    for id in expected.keys().map(String::as_str).chain(sent.ids(&rule.name)).collect::<BTreeSet<_>>() {
        let (expected, sent) = (expected.get(id).cloned().unwrap_or_default(), sent.of(&rule.name, id));
        check_changes(rule, &expected, &sent, timeline, coverage)
            .and_then(|()| check_delay(&expected, &sent, &due))
            .map_err(|error| anyhow!("alert {id:?} {error}\n    expected {expected}\n    sent     {sent}"))?;
    }
    Ok(())
}

/// Checks that each change that was sent is a later one of the site's Prometheus.
fn check_changes(
    rule: &Rule,
    expected: &History,
    sent: &History,
    timeline: &Timeline<'_>,
    coverage: &Coverage,
) -> Result<()> {
    let mut reached = 0;
    for &(now_ms, state) in sent.0.iter().filter(|(now_ms, _)| *now_ms < timeline.end_ms()) {
        let first = expected.count_until(timeline.oldest_news_at(rule, now_ms)).max(reached + 1);
        let last = expected.count_until(now_ms - rule.schedule.wait_ms());
        let Some(count) = (first..=last).find(|count| expected.after(*count) == state) else {
            bail!("must not change to {} at {now_ms}", describe(state));
        };
        reached = count;
        coverage.note(Event::WaitingChangeJudged);
        coverage.add(
            Event::DelayedChangeJudged,
            timeline.is_known_late(rule, rule.schedule.start_ms(expected.0[count - 1].0)).into(),
        );
        coverage.add(Event::OwnChangeJudged, rule.schedule.is_own.into());
        coverage.add(Event::AlertsReaderChangeJudged, rule.expression.reads_alerts.into());
    }
    Ok(())
}

/// Checks that at each time, Alertmanager has the state that is due then, or a later one.
fn check_delay(expected: &History, sent: &History, due: &[(i64, i64)]) -> Result<()> {
    for &(now_ms, due_ms) in due {
        let (state, mut allowed) = (sent.at(now_ms), expected.count_until(due_ms)..=expected.count_until(now_ms));
        let is_current = allowed.any(|count| expected.after(count) == state);
        ensure!(is_current, "is still {} at {now_ms}, when the ticks up to {due_ms} are due", describe(state));
    }
    Ok(())
}
