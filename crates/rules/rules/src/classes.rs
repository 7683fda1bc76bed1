//! Which rules of a late site wait for its samples, and which are on time: docs/adr/0023-rules-by-site.md.

mod reason;
mod spreading;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use model::{Labels, METRIC_NAME, Matcher, Selector};
use promql::preserves;
use simd::xxhash::xxh3_64;

pub use self::reason::Reason;
use self::spreading::Spreading;
use crate::alerts::{ALERTS, ALERTS_FOR_STATE, KEEP_FIRING_SINCE};
use crate::graph::{Graph, RuleId, only_metric, reached};
use crate::group::Group;
use crate::settings::ChosenClass;
use crate::silence::{Effect, Silence, Verdict};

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
    /// Whether the rules that are read have a part for each site.
    pub is_divided: bool,
    /// Whether it depends on its reader in turn.
    pub is_mutual: bool,
}

/// The settings of a ruler on which the classes of rules depend.
#[derive(Clone, Copy, Debug, Default)]
pub struct ClassSettings {
    /// The lookback of instant selectors.
    pub lookback: Duration,
    /// How long rules wait for a site that delivers nothing.
    pub late_site_limit: Duration,
}

/// The rules that see the series of one site: the central ones, and those of its rings.
#[derive(Debug)]
pub struct SiteRules {
    graph: Graph,
    /// The position of each group, by its file and name.
    positions: BTreeMap<(String, String), usize>,
    /// For each [`section`], the sections whose results it reads.
    input_sections: Vec<BTreeSet<usize>>,
    /// What the silence of the whole site means for each alert.
    verdicts: BTreeMap<RuleId, Verdict>,
    /// The rules that wait because they read `ALERTS`, also through recordings.
    reading_alerts: BTreeSet<RuleId>,
    /// The undivided recordings that have results for each site. No replay fills their gaps.
    undivided_by_site: BTreeSet<RuleId>,
    /// The rules that read these undivided recordings, also through other recordings.
    reading_undivided: BTreeSet<RuleId>,
    spreading: Spreading,
    /// The reason for the class of each rule while all rings of the site are late, and the site has no other sender.
    usual_reasons: Vec<Reason>,
    /// See [`Self::input_delays`].
    input_delays: Vec<Duration>,
    /// See [`Self::recorded_past`].
    recorded_past: Vec<i64>,
    /// For each rule; empty unless the rule is divided.
    sources: Vec<BTreeSet<Source>>,
    /// All of these by their metric, which is empty for those that allow several.
    selectors: BTreeMap<String, BTreeMap<Source, Arc<[Matcher]>>>,
}

impl SiteRules {
    /// The groups have been [divided](Group::divided) by `label`.
    pub fn new(groups: Vec<Arc<Group>>, label: &str, settings: ClassSettings) -> Self {
        let ClassSettings { lookback, late_site_limit } = settings;
        let graph = Graph::new(groups);
        let mut input_sections = vec![BTreeSet::new(); 2 * graph.groups.len()];
        for (id, inputs) in graph.inputs.iter().enumerate() {
            input_sections[section(&graph, id)].extend(inputs.iter().map(|input| section(&graph, *input)));
        }
        let mut sources = vec![BTreeSet::new(); graph.ids().len()];
        let mut selectors: BTreeMap<String, BTreeMap<_, _>> = BTreeMap::new();
        for id in graph.ids().filter(|id| graph.is_divided(*id)) {
            for matchers in graph.sources(id).into_iter().map(Arc::<[Matcher]>::from) {
                let source = Source(xxh3_64(Selector(matchers.clone()).to_string().as_bytes()));
                let metric = only_metric(&matchers).unwrap_or_default().to_owned();
                selectors.entry(metric).or_default().insert(source, matchers);
                sources[id].insert(source);
            }
        }
        let effects = effects_of_silence(&graph, lookback);
        let verdict = |id: RuleId| Some((id, effects[id].verdict(graph.rule(id).alerting()?.hold, late_site_limit)));
        let is_undivided = |id: &RuleId| graph.rule(*id).undivided.is_some();
        let records_by_site = |id: &RuleId| !graph.is_alert(*id) && preserves(&graph.rule(*id).expr, label);
        let undivided_by_site: BTreeSet<RuleId> = graph.ids().filter(is_undivided).filter(records_by_site).collect();
        let mut reading_undivided = reached(undivided_by_site.iter().copied(), &graph.readers);
        reading_undivided.retain(|id| !is_undivided(id));
        let mut rules = Self {
            input_delays: graph.input_delays(lookback),
            recorded_past: graph.recorded_past(),
            positions: graph.groups.iter().map(|it| (it.file.clone(), it.name.clone())).zip(0..).collect(),
            verdicts: graph.ids().filter_map(verdict).collect(),
            reading_alerts: reading_alerts(&graph),
            spreading: Spreading::new(&graph, &effects),
            usual_reasons: Vec::new(),
            undivided_by_site,
            reading_undivided,
            input_sections,
            sources,
            selectors,
            graph,
        };
        rules.usual_reasons = rules.find_reasons(&Senders::default(), &|_| true);
        rules
    }

    /// The class of each rule of a group. `is_late` tells whether the ring with some external labels is among the late ones.
    ///
    /// An undivided rule runs at the present in any case. Its class tells only whether it needs its recordings on time.
    pub fn classes(&self, group: &Group, senders: &Senders, is_late: &dyn Fn(&Labels) -> bool) -> Vec<Class> {
        let are_all_late = self.graph.groups.iter().all(|group| group.scope.is_empty() || is_late(&group.scope));
        let reasons = match are_all_late && senders.with_others.is_empty() {
            true => &self.usual_reasons,
            false => &self.find_reasons(senders, is_late),
        };
        let class_of = |id: RuleId| match reasons[id].is_on_time() {
            true => Class::OnTime { keeps_alerts: !self.reads_only_others(id, senders) },
            false => Class::Waits,
        };
        self.members(group).map(class_of).collect()
    }

    /// The reason for the class of each rule of a group, while the whole site is late and has no other sender.
    pub fn reasons(&self, group: &Group) -> Vec<Reason> {
        let reason_of = |id: RuleId| match &self.graph.rule(id).undivided {
            Some(undivided) => Reason::Undivided(undivided.clone()),
            None => self.usual_reasons[id].clone(),
        };
        self.members(group).map(reason_of).collect()
    }

    /// The positions of those alerts of a group that would fire for a silent site, if they or their recordings did not wait. An alert
    /// whose annotation chooses its class is not among them.
    pub fn quiet_during_silence(&self, group: &Group) -> Vec<usize> {
        let waits = |id: RuleId| self.graph.is_divided(id) && !self.usual_reasons[id].is_on_time();
        let is_quiet = |id: RuleId| {
            self.usual_reasons[id] == Reason::AboutValues
                && self.graph.rule(id).alerting().is_some_and(|it| it.chosen_class.is_none())
                && reached([id], &self.graph.inputs).into_iter().any(waits)
        };
        self.members(group).enumerate().filter(|(_, id)| is_quiet(*id)).map(|(at, _)| at).collect()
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

    /// The other groups whose results a group reads for one site. A group is listed twice if both its divided rules and its
    /// undivided rules are read.
    pub fn inputs_of(&self, group: &Group) -> Vec<InputGroup> {
        let Some(first) = self.members(group).find(|id| self.graph.rule(*id).undivided.is_none()) else {
            return Vec::new();
        };
        let own = section(&self.graph, first);
        let input = |at: &usize| InputGroup {
            group: self.graph.groups[at / 2].clone(),
            is_divided: at % 2 == 1,
            is_mutual: reached([*at], &self.input_sections).contains(&own),
        };
        self.input_sections[own].iter().filter(|at| **at != own).map(input).collect()
    }

    /// The positions of those rules of a group whose previous result is read at the time of their next one.
    pub fn read_before_their_turn(&self, group: &Group) -> BTreeSet<usize> {
        let section_of = |id: RuleId| section(&self.graph, id);
        let sections: BTreeSet<usize> = self.members(group).map(section_of).collect();
        let earlier: BTreeMap<usize, BTreeSet<usize>> =
            sections.into_iter().map(|own| (own, reached([own], &self.input_sections))).collect();
        let is_earlier = |reader: RuleId, id: RuleId| match section_of(reader) == section_of(id) {
            true => reader <= id,
            false => earlier[&section_of(id)].contains(&section_of(reader)),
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

    /// For each rule of a group, the selectors of the series that senders deliver for it, also through recordings.
    pub fn selectors_of(&self, group: &Group) -> Vec<Vec<Vec<Matcher>>> {
        self.members(group).map(|id| self.graph.sources(id)).collect()
    }

    /// The reason for the class of each rule of the graph: see [`Self::classes`].
    fn find_reasons(&self, senders: &Senders, is_late: &dyn Fn(&Labels) -> bool) -> Vec<Reason> {
        let mut reasons: Vec<Reason> = self.graph.ids().map(|id| self.own_reason(id, senders, is_late)).collect();
        let stores_incomplete = |id: RuleId, reason: &Reason| match self.graph.rule(id).undivided {
            Some(_) => self.undivided_by_site.contains(&id),
            None => reason.is_on_time() && *reason != Reason::RingOnTime && !self.reads_only_others(id, senders),
        };
        self.spreading.spread(&self.graph, &mut reasons, stores_incomplete);
        reasons
    }

    /// The reason that a rule has for its class, whatever the classes of other rules are.
    fn own_reason(&self, id: RuleId, senders: &Senders, is_late: &dyn Fn(&Labels) -> bool) -> Reason {
        let (rule, scope) = (self.graph.rule(id), self.graph.scope(id));
        if !scope.is_empty() && !is_late(scope) {
            return Reason::RingOnTime;
        }
        let Some(alerting) = rule.alerting() else {
            return if self.reading_alerts.contains(&id) {
                Reason::ReadsAlerts
            } else if self.reads_only_others(id, senders) {
                Reason::OtherSender
            } else {
                Reason::NotNeeded
            };
        };
        let can_wait = rule.undivided.is_none();
        match alerting.chosen_class {
            Some(ChosenClass::OnTime) => Reason::ChosenOnTime,
            Some(ChosenClass::Waits) if can_wait => Reason::ChosenWaits,
            _ if !scope.is_empty() => Reason::OwnAlert,
            _ if can_wait && self.reading_alerts.contains(&id) => Reason::ReadsAlerts,
            _ if self.verdicts[&id] == Verdict::AboutSilence => Reason::Silence,
            _ if self.reading_undivided.contains(&id) => Reason::UndividedInput,
            _ if !self.sources[id].is_disjoint(&senders.with_others) => Reason::OtherSender,
            _ if self.verdicts[&id] == Verdict::AboutValues => Reason::AboutValues,
            _ => Reason::NotAboutSilence,
        }
    }

    fn reads_only_others(&self, id: RuleId, senders: &Senders) -> bool {
        !self.sources[id].is_disjoint(&senders.with_others) && self.sources[id].is_subset(&senders.without_ring)
    }

    fn position(&self, group: &Group) -> Option<usize> {
        self.positions.get(&(group.file.clone(), group.name.clone())).copied()
    }

    fn members(&self, group: &Group) -> std::ops::Range<RuleId> {
        self.position(group).map(|at| self.graph.members[at].clone()).unwrap_or_default()
    }
}

/// The number of a rule's section. A group has two sections, which progress independently and read nothing of each other: the rules
/// that have a part for each site, with an odd number, and all other rules.
fn section(graph: &Graph, id: RuleId) -> usize {
    2 * graph.owners[id] + usize::from(graph.is_divided(id))
}

/// The rules that read `ALERTS`, also through recordings, except for the recordings that an annotation needs on time.
fn reading_alerts(graph: &Graph) -> BTreeSet<RuleId> {
    let selects_alerts = |id: &RuleId| graph.inputs[*id].iter().any(|input| graph.is_alert(*input));
    let is_chosen =
        |id: &RuleId| graph.rule(*id).alerting().is_some_and(|it| it.chosen_class == Some(ChosenClass::OnTime));
    let recorded_inputs: Vec<BTreeSet<RuleId>> = graph.ids().map(|id| graph.recorded_inputs(id).collect()).collect();
    &reached(graph.ids().filter(selects_alerts), &graph.readers)
        - &reached(graph.ids().filter(is_chosen), &recorded_inputs)
}

/// The effect of the silence of the whole site on each rule.
fn effects_of_silence(graph: &Graph, lookback: Duration) -> Vec<Effect> {
    let mut effects = vec![Effect::NONE; graph.ids().len()];
    for id in graph.inputs_first() {
        let recorded = |selector: &[Matcher]| {
            graph.recordings(id, selector).into_iter().map(|input| effects[input]).reduce(Effect::union)
        };
        effects[id] = Silence { lookback, recorded: &recorded }.effect_on(&graph.rule(id).expr);
    }
    effects
}
