//! Which rules read the results of which others, across groups and files.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use model::{Labels, METRIC_NAME, MatchOp, Matcher};
use promql::{Descend, Expr, preserves};

use crate::alerts::{ALERTS, ALERTS_FOR_STATE};
use crate::dependencies::needs;
use crate::group::{Group, Rule};
use crate::silence::duration_ms;

/// The position of a rule among those of all groups of a graph.
pub(crate) type RuleId = usize;

/// Some groups, which are named by their positions.
#[derive(Debug, Default)]
pub(crate) struct Graph {
    pub(crate) groups: Vec<Arc<Group>>,
    /// The rules of each group.
    pub(crate) members: Vec<Range<RuleId>>,
    /// The group of each rule.
    pub(crate) owners: Vec<usize>,
    /// For each rule, those whose recorded series or `ALERTS` it selects, ...
    pub(crate) inputs: Vec<BTreeSet<RuleId>>,
    /// ... and those that select its own.
    pub(crate) readers: Vec<BTreeSet<RuleId>>,
    by_metric: BTreeMap<String, Vec<RuleId>>,
}

impl Graph {
    pub(crate) fn new(groups: Vec<Arc<Group>>) -> Self {
        let mut graph = Self { groups, ..Self::default() };
        for (at, group) in graph.groups.iter().enumerate() {
            let members = graph.owners.len()..graph.owners.len() + group.rules.len();
            for (id, rule) in members.clone().zip(&group.rules).filter(|(_, rule)| rule.alerting().is_none()) {
                graph.by_metric.entry(rule.name.clone()).or_default().push(id);
            }
            graph.owners.resize(members.end, at);
            graph.members.push(members);
        }
        graph.inputs = graph.ids().map(|id| graph.find_inputs(id)).collect();
        graph.readers = vec![BTreeSet::new(); graph.inputs.len()];
        for (reader, inputs) in graph.inputs.iter().enumerate() {
            for input in inputs {
                graph.readers[*input].insert(reader);
            }
        }
        graph
    }

    pub(crate) fn ids(&self) -> Range<RuleId> {
        0..self.owners.len()
    }

    pub(crate) fn rule(&self, id: RuleId) -> &Rule {
        let group = self.owners[id];
        &self.groups[group].rules[id - self.members[group].start]
    }

    pub(crate) fn scope(&self, id: RuleId) -> &Labels {
        &self.groups[self.owners[id]].scope
    }

    pub(crate) fn is_alert(&self, id: RuleId) -> bool {
        self.rule(id).alerting().is_some()
    }

    /// Whether a rule is evaluated for each site by itself. A ring's own rules are not: they see only one site.
    pub(crate) fn is_divided(&self, id: RuleId) -> bool {
        self.scope(id).is_empty() && self.rule(id).undivided.is_none()
    }

    /// The recordings that a rule selects.
    pub(crate) fn recorded_inputs(&self, id: RuleId) -> impl Iterator<Item = RuleId> {
        self.inputs[id].iter().copied().filter(|input| !self.is_alert(*input))
    }

    /// Whether a rule selects series that no rule records.
    pub(crate) fn selects_unrecorded(&self, id: RuleId) -> bool {
        selectors(self.rule(id)).into_iter().any(|it| !only_metric(it).is_some_and(|metric| self.is_recorded(metric)))
    }

    pub(crate) fn is_recorded(&self, metric: &str) -> bool {
        self.by_metric.contains_key(metric)
    }

    /// The recordings that a selector of a rule reads. One that names no metric is taken to read none.
    pub(crate) fn recordings(&self, reader: RuleId, selector: &[Matcher]) -> Vec<RuleId> {
        let named: Vec<&Vec<RuleId>> = match only_metric(selector) {
            Some(metric) => self.by_metric.get(metric).into_iter().collect(),
            None => self.by_metric.iter().filter(|(metric, _)| names(selector, metric)).map(|(_, ids)| ids).collect(),
        };
        let allows_labels = |id: RuleId| {
            let mut visible = selector.iter().filter(|it| self.scope(reader).get(it.name()).is_none());
            visible.all(|it| self.rule(id).labels.get(it.name()).is_none_or(|value| it.matches(value)))
        };
        named.into_iter().flatten().copied().filter(|id| self.sees(reader, *id) && allows_labels(*id)).collect()
    }

    /// The selectors of the series that senders deliver for a rule, also through recordings.
    pub(crate) fn sources(&self, first: RuleId) -> Vec<Vec<Matcher>> {
        let mut sources = Vec::new();
        let mut visited: BTreeMap<RuleId, Vec<Matcher>> = BTreeMap::new();
        let mut next = vec![(first, Vec::new())];
        while let Some((id, mut inherited)) = next.pop() {
            match visited.get(&id) {
                Some(known) if known.is_empty() || *known == inherited => continue,
                // A recording that is read in several ways counts whole, so that none is visited more than twice.
                Some(_) => inherited.clear(),
                None => {}
            }
            let rule = self.rule(id);
            let scope = self.scope(id);
            for selector in selectors(rule) {
                let all = selector.iter().chain(&inherited).chain(rule.restriction.matchers().iter());
                let mut matchers: Vec<Matcher> = all.filter(|it| scope.get(it.name()).is_none()).cloned().collect();
                matchers.extend(scope.iter().map(|(name, value)| Matcher::equal(name, value)));
                let inputs = self.recordings(id, selector).into_iter();
                next.extend(inputs.map(|input| (input, passed_on(&matchers, self.rule(input)))));
                if !only_metric(selector).is_some_and(|metric| self.is_recorded(metric)) {
                    sources.push(matchers);
                }
            }
            visited.insert(id, inherited);
        }
        sources
    }

    /// All rules, each after its inputs unless these depend on it.
    pub(crate) fn inputs_first(&self) -> Vec<RuleId> {
        let mut ordered = Vec::new();
        let mut entered = BTreeSet::new();
        let mut next: Vec<(RuleId, bool)> = self.ids().map(|id| (id, false)).collect();
        while let Some((id, has_inputs_done)) = next.pop() {
            if has_inputs_done {
                ordered.push(id);
            } else if entered.insert(id) {
                next.push((id, true));
                next.extend(self.recorded_inputs(id).map(|input| (input, false)));
            }
        }
        ordered
    }

    /// For each rule, the longest time that a sample takes through the recordings that it reads.
    pub(crate) fn input_delays(&self, longest_interval: Duration) -> Vec<Duration> {
        let mut delays = vec![Duration::ZERO; self.ids().len()];
        for id in self.inputs_first() {
            let own = &self.groups[self.owners[id]];
            let delay_by = |input: &RuleId| {
                if self.owners[*input] == self.owners[id] && *input <= id {
                    return delays[*input];
                }
                let group = &self.groups[self.owners[*input]];
                // A result can be read once its time is within the reader's offset, and once its own tick has ended its wait.
                let behind =
                    own.query_offset.saturating_sub(group.query_offset).max(group.wait().saturating_sub(own.wait()));
                delays[*input] + group.interval.min(longest_interval) + behind
            };
            delays[id] =
                self.inputs[id].iter().filter(|it| !self.is_alert(**it)).map(delay_by).max().unwrap_or_default();
        }
        delays
    }

    /// For each rule, how far back it reads recorded series, in ms. The ranges and offsets of a chain add up.
    pub(crate) fn recorded_past(&self) -> Vec<i64> {
        let mut past = vec![0; self.ids().len()];
        for id in self.inputs_first() {
            past[id] = self.past_of(id, &self.rule(id).expr, &past).unwrap_or(0);
        }
        past
    }

    /// `None` if the expression reads no recording.
    fn past_of(&self, reader: RuleId, expr: &Expr, of_rules: &[i64]) -> Option<i64> {
        let inner_ms = match expr.selector() {
            Some(selector) => self.recordings(reader, &selector.matchers).into_iter().map(|id| of_rules[id]).max(),
            None => expr.children().filter_map(|child| self.past_of(reader, child, of_rules)).max(),
        }?;
        let range_ms = match expr {
            Expr::Matrix(matrix) => duration_ms(&matrix.range),
            Expr::Subquery(subquery) => duration_ms(&subquery.range),
            _ => 0,
        };
        let offset_ms = expr.shift().map_or(0, |shift| duration_ms(&shift.offset));
        Some(inner_ms.saturating_add(range_ms).saturating_add(offset_ms))
    }

    fn find_inputs(&self, reader: RuleId) -> BTreeSet<RuleId> {
        let rule = self.rule(reader);
        let selectors = selectors(rule);
        let mut inputs: BTreeSet<RuleId> = selectors.iter().flat_map(|it| self.recordings(reader, it)).collect();
        if selectors.iter().any(|it| names(it, ALERTS) || names(it, ALERTS_FOR_STATE)) {
            let alerts = self.ids().filter(|id| self.is_alert(*id) && self.sees(reader, *id));
            inputs.extend(alerts.filter(|id| needs(rule, self.rule(*id))));
        }
        inputs
    }

    fn sees(&self, reader: RuleId, writer: RuleId) -> bool {
        let written = self.scope(writer);
        written.is_empty() || self.scope(reader).iter().all(|(name, value)| written.value(name) == value)
    }
}

/// For each rule of a group, the positions of the rules that it reads or that read it.
pub(crate) fn neighbours(group: &Group) -> Vec<BTreeSet<usize>> {
    let graph = Graph::new(vec![Arc::new(group.clone())]);
    graph.inputs.iter().zip(&graph.readers).map(|(inputs, readers)| inputs | readers).collect()
}

/// Some nodes, and all to which `edges` lead from them.
pub(crate) fn reached(first: impl IntoIterator<Item = usize>, edges: &[BTreeSet<usize>]) -> BTreeSet<usize> {
    let mut reached = BTreeSet::new();
    let mut next = Vec::from_iter(first);
    while let Some(node) = next.pop() {
        if reached.insert(node) {
            next.extend(&edges[node]);
        }
    }
    reached
}

/// The metric of a selector that allows only one.
pub(crate) fn only_metric(selector: &[Matcher]) -> Option<&str> {
    selector.iter().find(|it| it.name() == METRIC_NAME && it.op() == MatchOp::Equal).map(Matcher::value)
}

/// Whether a selector asks for a metric, by its name or by a regular expression. An expression for all metrics, as in a rule
/// about cardinality, asks for none: it would tie the class and the division of all other rules to that rule.
fn names(selector: &[Matcher], metric: &str) -> bool {
    let of_name = || selector.iter().filter(|it| it.name() == METRIC_NAME);
    let asks = |it: &Matcher| match it.op() {
        MatchOp::Equal => true,
        MatchOp::Regex => ![".*", ".+"].contains(&it.value()),
        _ => false,
    };
    of_name().any(asks) && of_name().all(|it| it.matches(metric))
}

/// Those matchers for the results of a recording that also hold for the series that these come from.
fn passed_on(matchers: &[Matcher], recording: &Rule) -> Vec<Matcher> {
    let is_passed =
        |name: &str| name != METRIC_NAME && !recording.labels.contains_key(name) && preserves(&recording.expr, name);
    matchers.iter().filter(|it| is_passed(it.name())).cloned().collect()
}

fn selectors(rule: &Rule) -> Vec<&[Matcher]> {
    let mut found = Vec::new();
    rule.expr.walk(&mut |expr, _| {
        let Some(selector) = expr.selector() else { return Descend::Into };
        found.push(selector.matchers.as_slice());
        Descend::Over
    });
    found
}
