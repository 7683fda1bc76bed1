//! Which rules of a late site wait for its samples, and which are on time: docs/adr/0023-rules-by-site.md.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use model::{Labels, METRIC_NAME, Matcher, Selector};
use promql::preserves;
use xxhash_rust::xxh3::xxh3_64;

use crate::alerts::{ALERTS, ALERTS_FOR_STATE, KEEP_FIRING_SINCE};
use crate::graph::{Graph, RuleId, only_metric, reached};
use crate::group::Group;
use crate::silence::{Effect, Silence};

/// What a rule does while its site is late.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Class {
    /// Each tick is evaluated when its input is complete.
    Waits,
    /// It is evaluated at the present, over whatever has arrived.
    OnTime {
        /// Whether it reads series of the late ring, so that alerts from before the outage are kept.
        keeps_alerts: bool,
    },
}

/// Identifies a selector of series that senders deliver, by the hash of its text. It is the same in all rulers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Source(pub u64);

/// Who delivers the series of a late site. By default, the late ring delivers all.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Senders {
    /// The selectors that match series of another sender.
    pub with_others: BTreeSet<Source>,
    /// Those that are known to match no series of the late ring.
    pub without_ring: BTreeSet<Source>,
}

/// Another group whose results a group reads.
#[derive(Clone, Debug)]
pub struct InputGroup {
    /// That group.
    pub group: Arc<Group>,
    /// Whether it has a part for each site.
    pub is_divided: bool,
    /// Whether it depends on its reader in turn.
    pub is_mutual: bool,
}

/// The rules that see the series of one site: the central ones, and those of its rings.
#[derive(Debug)]
pub struct SiteRules {
    graph: Graph,
    /// The position of each group, by its file and name.
    positions: BTreeMap<(String, String), usize>,
    divided_groups: BTreeSet<usize>,
    /// For each group, those whose results it reads.
    input_groups: Vec<BTreeSet<usize>>,
    /// The alerts that the silence of the whole site can start.
    about_silence: BTreeSet<RuleId>,
    /// The rules that read `ALERTS`, also through recordings.
    reading_alerts: BTreeSet<RuleId>,
    /// The rules that read what an undivided group records for each site, whose gaps no replay fills.
    reading_undivided: BTreeSet<RuleId>,
    /// See [`Self::input_delays`].
    input_delays: Vec<Duration>,
    /// See [`Self::recorded_past`].
    recorded_past: Vec<i64>,
    /// For each rule; empty unless its group is divided.
    sources: Vec<BTreeSet<Source>>,
    /// All of these by their metric, which is empty for those that allow several.
    selectors: BTreeMap<String, BTreeMap<Source, Arc<[Matcher]>>>,
}

impl SiteRules {
    /// `label` names the site of a series, and `lookback` is that of instant selectors.
    pub fn new(groups: Vec<Arc<Group>>, label: &str, lookback: Duration) -> Self {
        let graph = Graph::new(groups);
        let is_divided = |group: &Group| group.scope.is_empty() && group.check_divisible(label).is_ok();
        let divided_groups: BTreeSet<usize> =
            (0..graph.groups.len()).filter(|at| is_divided(&graph.groups[*at])).collect();
        let mut input_groups = vec![BTreeSet::new(); graph.groups.len()];
        for (inputs, group) in graph.inputs.iter().zip(&graph.owners) {
            input_groups[*group].extend(inputs.iter().map(|input| graph.owners[*input]));
        }
        let mut sources = vec![BTreeSet::new(); graph.ids().len()];
        let mut selectors: BTreeMap<String, BTreeMap<_, _>> = BTreeMap::new();
        for id in divided_groups.iter().flat_map(|group| graph.members[*group].clone()) {
            for matchers in graph.sources(id).into_iter().map(Arc::<[Matcher]>::from) {
                let source = Source(xxh3_64(Selector(matchers.clone()).to_string().as_bytes()));
                let metric = only_metric(&matchers).unwrap_or_default().to_owned();
                selectors.entry(metric).or_default().insert(source, matchers);
                sources[id].insert(source);
            }
        }
        let selects_alerts = |id: &RuleId| graph.inputs[*id].iter().any(|input| graph.is_alert(*input));
        Self {
            reading_undivided: reading_undivided(&graph, &divided_groups, label),
            input_delays: graph.input_delays(lookback),
            recorded_past: graph.recorded_past(),
            positions: graph.groups.iter().map(|it| (it.file.clone(), it.name.clone())).zip(0..).collect(),
            about_silence: about_silence(&graph, lookback),
            reading_alerts: reached(graph.ids().filter(selects_alerts), &graph.readers),
            divided_groups,
            input_groups,
            sources,
            selectors,
            graph,
        }
    }

    /// The class of each rule of a group. `is_late` tells whether the ring with some external labels is among the late ones.
    pub fn classes(&self, group: &Group, senders: &Senders, is_late: &dyn Fn(&Labels) -> bool) -> Vec<Class> {
        let class_of = |id: RuleId| {
            let served = if self.graph.is_alert(id) { [id].into() } else { self.served_by(id) };
            let is_needed = served.into_iter().any(|id| self.needs_present(id, senders, is_late));
            match is_needed && !self.reading_alerts.contains(&id) {
                true => Class::OnTime { keeps_alerts: !self.reads_only_others(id, senders) },
                false => Class::Waits,
            }
        };
        self.members(group).map(class_of).collect()
    }

    /// For each rule of a group, how long it takes until the recordings that it reads have had a tick, one after the other. Each counts
    /// for at most the lookback, after which its old results are gone.
    pub fn input_delays(&self, group: &Group) -> &[Duration] {
        &self.input_delays[self.members(group)]
    }

    /// How long after the return of a site the undivided groups that a group reads have results for it again.
    pub fn undivided_delay(&self, group: &Group) -> Duration {
        self.reading_undivided.range(self.members(group)).map(|id| self.input_delays[*id]).max().unwrap_or_default()
    }

    /// For each rule of a group, how far back it reads recorded series, in ms.
    pub fn recorded_past(&self, group: &Group) -> &[i64] {
        &self.recorded_past[self.members(group)]
    }

    /// The other groups whose results a group reads.
    pub fn inputs_of(&self, group: &Group) -> Vec<InputGroup> {
        let Some(own) = self.position(group) else { return Vec::new() };
        let input = |at: &usize| InputGroup {
            group: self.graph.groups[*at].clone(),
            is_divided: self.divided_groups.contains(at),
            is_mutual: reached([*at], &self.input_groups).contains(&own),
        };
        self.input_groups[own].iter().filter(|at| **at != own).map(input).collect()
    }

    /// The positions of those rules of a group whose previous result is read at the time of their next one.
    pub fn read_before_their_turn(&self, group: &Group) -> BTreeSet<usize> {
        let earlier_groups = reached(self.position(group), &self.input_groups);
        let owners = &self.graph.owners;
        let is_earlier = |reader: RuleId, id: RuleId| match owners[reader] == owners[id] {
            true => reader <= id,
            false => earlier_groups.contains(&owners[reader]),
        };
        let is_read = |id: RuleId| self.graph.readers[id].iter().any(|reader| is_earlier(*reader, id));
        self.members(group).enumerate().filter(|(_, id)| is_read(*id)).map(|(at, _)| at).collect()
    }

    /// The selectors that match a series. The results of rules come from no sender, and match none.
    pub fn sources_of(&self, series: &Labels) -> Vec<Source> {
        let metric = series.value(METRIC_NAME);
        if self.graph.is_recorded(metric) || [ALERTS, ALERTS_FOR_STATE, KEEP_FIRING_SINCE].contains(&metric) {
            return Vec::new();
        }
        let candidates = [metric, ""].into_iter().filter_map(|metric| self.selectors.get(metric)).flatten();
        let matching = candidates.filter(|(_, matchers)| matchers.iter().all(|it| it.matches_labels(series)));
        matching.map(|(source, _)| *source).collect()
    }

    /// All selectors of the rules that have one of these, each with its metric; `None` if it allows several.
    pub fn read_together_with(&self, some: &BTreeSet<Source>) -> BTreeMap<Source, Option<&str>> {
        let together: BTreeSet<&Source> = self.sources.iter().filter(|it| !it.is_disjoint(some)).flatten().collect();
        let mut found = BTreeMap::new();
        for (metric, sources) in &self.selectors {
            let metric = Some(metric.as_str()).filter(|metric| !metric.is_empty());
            found.extend(sources.keys().filter(|it| together.contains(it)).map(|source| (*source, metric)));
        }
        found
    }

    /// Whether a rule is on time for a reason of its own, so that the recordings which it reads have to be.
    fn needs_present(&self, id: RuleId, senders: &Senders, is_late: &dyn Fn(&Labels) -> bool) -> bool {
        let scope = self.graph.scope(id);
        if !scope.is_empty() {
            return !is_late(scope);
        }
        if self.reading_alerts.contains(&id) && self.divided_groups.contains(&self.graph.owners[id]) {
            return false;
        }
        if !self.graph.is_alert(id) {
            return self.reads_only_others(id, senders);
        }
        let reads_others = !self.sources[id].is_disjoint(&senders.with_others);
        reads_others || self.about_silence.contains(&id) || self.reading_undivided.contains(&id)
    }

    fn reads_only_others(&self, id: RuleId, senders: &Senders) -> bool {
        !self.sources[id].is_disjoint(&senders.with_others) && self.sources[id].is_subset(&senders.without_ring)
    }

    /// A recording, and the rules that read it directly or through other recordings.
    fn served_by(&self, recording: RuleId) -> BTreeSet<RuleId> {
        let mut served = BTreeSet::new();
        let mut next = vec![recording];
        while let Some(id) = next.pop() {
            if served.insert(id) && !self.graph.is_alert(id) && !self.reading_alerts.contains(&id) {
                next.extend(&self.graph.readers[id]);
            }
        }
        served
    }

    fn position(&self, group: &Group) -> Option<usize> {
        self.positions.get(&(group.file.clone(), group.name.clone())).copied()
    }

    fn members(&self, group: &Group) -> std::ops::Range<RuleId> {
        self.position(group).map(|at| self.graph.members[at].clone()).unwrap_or_default()
    }
}

fn reading_undivided(graph: &Graph, divided_groups: &BTreeSet<usize>, label: &str) -> BTreeSet<RuleId> {
    let is_undivided = |id: &RuleId| graph.scope(*id).is_empty() && !divided_groups.contains(&graph.owners[*id]);
    let records_by_site = |id: &RuleId| !graph.is_alert(*id) && preserves(&graph.rule(*id).expr, label);
    let mut readers = reached(graph.ids().filter(is_undivided).filter(records_by_site), &graph.readers);
    readers.retain(|id| !is_undivided(id));
    readers
}

fn about_silence(graph: &Graph, lookback: Duration) -> BTreeSet<RuleId> {
    let mut effects = vec![Effect::NONE; graph.ids().len()];
    for id in graph.inputs_first() {
        let recorded = |selector: &[Matcher]| {
            graph.recordings(id, selector).into_iter().map(|input| effects[input]).reduce(Effect::union)
        };
        effects[id] = Silence { lookback, recorded: &recorded }.effect_on(&graph.rule(id).expr);
    }
    graph.ids().filter(|id| graph.rule(*id).alerting().is_some_and(|it| effects[*id].can_fire(it.hold))).collect()
}
