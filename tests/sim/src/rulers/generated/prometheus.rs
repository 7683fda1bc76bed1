//! A Prometheus at the site: it evaluates each tick of each rule over all scrapes, and over its own results.
//!
//! Some ticks of a ruler may lack the newest samples: see [`Timeline::scraped_until`] and [`Timeline::recorded_until`]. Such a tick
//! has one possible result for each sample at which its input may end. The stored result must be one of these, and the oracle continues
//! with it. So the readers of an incomplete result are still compared exactly.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use anyhow::{Result, anyhow};
use engine::{Engine, PushDown, QueryRequest, Value};
use model::{Labels, LabelsBuilder, METRIC_NAME};
use stdx::{Clock, CpuPool};

use super::alert_state::{Durations, State};
use super::memory::{Stored, Vector, View, Written, id_of};
use super::plan::Sender;
use super::rule_set::{Class, Rule, RuleSet, Source};
use super::sent::Histories;
use super::timeline::Timeline;
use crate::rulers::fleet::START_MS;
use crate::{Coverage, Event};

/// The active alerts of a rule.
type Alerts = BTreeMap<Labels, State>;

/// Takes the rules in their order.
pub(super) struct Prometheus<'a> {
    rules: &'a RuleSet,
    timeline: &'a Timeline<'a>,
    coverage: &'a Coverage,
    engine: Engine,
    /// The series of the cluster, in which it replaces those of each rule that waits by its own.
    series: Stored,
    /// The scraped series of each sender, by target.
    targets: BTreeMap<Sender, Vec<Arc<Written>>>,
}

impl<'a> Prometheus<'a> {
    pub(super) fn new(rules: &'a RuleSet, timeline: &'a Timeline<'a>, stored: &Stored, coverage: &'a Coverage) -> Self {
        let engine = Engine::new(timeline.plan.engine_options(), Clock::system(), CpuPool::inline());
        let targets = [Sender::Ring, Sender::Other].map(|it| (it, stored.of(&Source::Scraped(it)).by_target())).into();
        Self { rules, timeline, coverage, engine, series: stored.clone(), targets }
    }

    /// Evaluates a recording, and returns the first difference from its stored series.
    pub(super) async fn record(&mut self, rule: &Rule) -> Result<()> {
        let (stored, mut own, mut outcome) = (self.series.of_rule(&rule.name), Written::default(), Ok(()));
        for tick_ms in rule.schedule.ticks(self.timeline.end_of_ticks_ms(rule)) {
            let time_ms = tick_ms - rule.schedule.offset_ms;
            let mut results = self.results(rule, tick_ms).await;
            if rule.class != Class::Waits && self.timeline.may_wait(rule, rule.schedule.start_ms(tick_ms)) {
                // It keeps what it got from incomplete input, staleness markers too. The catch-up adds the rest, unless the
                // recording is undivided.
                let has_sample = |labels| stored.0.get(labels).is_some_and(|samples| samples.contains_key(&time_ms));
                if !rule.is_undivided && !results.iter().any(|result| result.keys().all(has_sample)) {
                    outcome = outcome.and(Err(difference(time_ms, &stored.at(time_ms), &results).context("gap")));
                }
                continue;
            }
            let chosen = self.choose(rule, tick_ms, &stored, &results);
            own.append(time_ms, results.swap_remove(*chosen.as_ref().unwrap_or(&0)));
            outcome = outcome.and(chosen.map(drop));
        }
        if rule.class == Class::Waits {
            self.series.0.insert(rule.source(), Arc::new(own));
        }
        outcome
    }

    /// Evaluates an alerting rule. Returns when its alerts fire, and the first difference from its stored `ALERTS`.
    pub(super) async fn alert(&mut self, rule: &Rule, durations: Durations) -> (Histories, Result<()>) {
        let (stored, mut own, mut outcome) = (self.series.of_rule(&rule.name), Written::default(), Ok(()));
        let mut histories = Histories::new();
        // `ALERTS` does not show when `keep_firing_for` began, so several states may fit it.
        let mut possible = BTreeSet::from([Alerts::new()]);
        for tick_ms in rule.schedule.ticks(self.timeline.end_of_ticks_ms(rule)) {
            let mut next = Vec::new();
            for result in self.results(rule, tick_ms).await {
                next.extend(possible.iter().map(|alerts| advance(alerts, &result, tick_ms, durations)));
            }
            let series: Vec<Vector> = next.iter().map(|alerts| series_of(rule, alerts)).collect();
            let chosen = self.choose(rule, tick_ms, &stored, &series);
            let at = *chosen.as_ref().unwrap_or(&0);
            outcome = outcome.and(chosen.map(drop));
            for labels in possible.iter().flat_map(Alerts::keys).chain(next[at].keys()) {
                let starts_ms = next[at].get(labels).and_then(|state| state.starts_ms());
                histories.entry(id_of(labels).to_owned()).or_default().note(tick_ms, starts_ms);
            }
            own.append(tick_ms - rule.schedule.offset_ms, series[at].clone());
            possible = next.into_iter().zip(&series).filter(|(_, it)| **it == series[at]).map(|(it, _)| it).collect();
        }
        self.series.0.insert(rule.source(), Arc::new(own));
        (histories, outcome)
    }

    /// The possible results of a rule's expression at each tick.
    pub(super) async fn conditions(&self, rule: &Rule) -> BTreeMap<i64, Vec<Vector>> {
        let mut conditions = BTreeMap::new();
        for tick_ms in rule.schedule.ticks(self.timeline.end_ms()) {
            conditions.insert(tick_ms, self.results(rule, tick_ms).await);
        }
        conditions
    }

    /// The position of the stored result among the possible ones.
    fn choose(&self, rule: &Rule, tick_ms: i64, stored: &Written, results: &[Vector]) -> Result<usize> {
        let time_ms = tick_ms - rule.schedule.offset_ms;
        let found = stored.at(time_ms);
        let is_same = |result: &Vector| {
            result.keys().eq(found.keys()) && result.values().zip(found.values()).all(|(a, b)| (a - b).abs() < 1e-9)
        };
        let at = results.iter().position(is_same).ok_or_else(|| difference(time_ms, &found, results))?;
        self.coverage
            .add(Event::LateTickCompared, self.timeline.is_known_late(rule, rule.schedule.start_ms(tick_ms)).into());
        self.coverage.add(Event::IncompleteTickAccepted, (at > 0 && !Timeline::is_start_up(tick_ms)).into());
        Ok(at)
    }

    /// The possible results of a tick. The first is that of complete input.
    async fn results(&self, rule: &Rule, tick_ms: i64) -> Vec<Vector> {
        let mut results = Vec::new();
        for view in self.views(rule, tick_ms) {
            results.push(self.query(rule, tick_ms - rule.schedule.offset_ms, view).await);
        }
        results.extend(Timeline::is_start_up(tick_ms).then(Vector::new));
        results.dedup();
        results
    }

    fn views(&self, rule: &Rule, tick_ms: i64) -> Vec<View> {
        let time_ms = tick_ms - rule.schedule.offset_ms;
        let mut views = vec![View::default()];
        let parts_of = |source| match source {
            &Source::Scraped(sender) => self.targets[&sender].clone(),
            Source::Rule(_) => vec![self.series.of(source)],
        };
        let inputs = rule.expression.inputs.iter();
        for (source, written) in inputs.flat_map(|source| parts_of(source).into_iter().map(move |it| (source, it))) {
            let certain_ms = time_ms.min(match source {
                Source::Scraped(sender) => self.timeline.scraped_until(*sender, rule, tick_ms),
                Source::Rule(name) => self.timeline.recorded_until(self.rules.named(name), rule, tick_ms),
            });
            let uncertain = written.0.values().flat_map(|samples| samples.range(certain_ms..=time_ms));
            let ends_ms: BTreeSet<i64> = uncertain.map(|(end_ms, _)| *end_ms).chain([certain_ms]).collect();
            let mut choices: Vec<_> = ends_ms.iter().rev().map(|end_ms| (written.clone(), *end_ms)).collect();
            if let Source::Rule(name) = source
                && let input = self.rules.named(name)
                && input.class != Class::Waits
                && input.alert.is_none()
                && ends_ms.len() > 1
            {
                let unfilled = Arc::new(written.unfilled_after(certain_ms, &self.series.of_rule(&input.twin_name())));
                choices.extend(ends_ms.iter().skip(1).map(|end_ms| (unfilled.clone(), *end_ms)));
            }
            for view in std::mem::take(&mut views) {
                views.extend(choices.iter().map(|choice| View(view.0.iter().chain([choice]).cloned().collect())));
            }
        }
        views
    }

    async fn query(&self, rule: &Rule, time_ms: i64, view: View) -> Vector {
        let mut request = QueryRequest::instant(&rule.expression.text, START_MS + time_ms);
        request.push_down = PushDown::Never;
        let result = self.engine.run(self.engine.prepare(request).unwrap(), Arc::new(view)).await.unwrap();
        let Value::Vector(samples) = result.value else { unreachable!("all expressions are vectors") };
        let named = samples.into_iter().map(|sample| {
            let model::Value::Float(value) = sample.value else { unreachable!("there are no histograms") };
            (LabelsBuilder::from(sample.labels).set(METRIC_NAME, &rule.name).build(), value)
        });
        named.collect()
    }
}

fn advance(alerts: &Alerts, result: &Vector, tick_ms: i64, durations: Durations) -> Alerts {
    let next = |labels: &Labels| {
        let state = alerts.get(labels).copied().unwrap_or_default();
        (labels.clone(), state.next(result.contains_key(labels), tick_ms, durations))
    };
    alerts.keys().chain(result.keys()).map(next).filter(|(_, state)| *state != State::Inactive).collect()
}

fn series_of(rule: &Rule, alerts: &Alerts) -> Vector {
    let series = alerts.iter().map(|(labels, state)| {
        let mut labels = LabelsBuilder::from(labels.clone());
        labels.set("alertstate", if state.starts_ms().is_some() { "firing" } else { "pending" });
        (labels.set(METRIC_NAME, "ALERTS").set("alertname", &rule.name).build(), 1.0)
    });
    series.collect()
}

fn difference(time_ms: i64, found: &Vector, expected: &[Vector]) -> anyhow::Error {
    let show = |vector: &Vector| {
        let samples = vector.iter().map(|(labels, value)| {
            format!("{}={}", id_of(labels), labels.get("alertstate").map_or_else(|| value.to_string(), str::to_owned))
        });
        format!("[{}]", samples.collect::<Vec<_>>().join(" "))
    };
    anyhow!(
        "at {time_ms} it has stored {} instead of {}",
        show(found),
        expected.iter().map(show).collect::<Vec<_>>().join(" or ")
    )
}
