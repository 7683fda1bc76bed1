//! What a rule has in common with the other rules of the configuration.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use model::Labels;
use rules::{ChosenClass, ClassSettings, Group, Rule, SiteRules};
use simd::xxhash::Xxh3_128;

use super::division::Subgroup;
use super::ids::{add, add_restriction};
use super::schedule::Schedule;

/// The rules of all groups.
#[derive(Debug, Default)]
pub(crate) struct Configured {
    by_name: BTreeMap<String, Vec<Namesake>>,
    /// The label that names the site of a series.
    site_label: String,
    class_settings: ClassSettings,
    /// See [`Self::longest_read_delay`].
    longest_read_delay: Duration,
    central: Groups,
    /// The groups of rings, by their site; empty: they have none.
    of_sites: BTreeMap<String, Groups>,
}

#[derive(Debug, Default)]
struct Groups {
    groups: Vec<Arc<Group>>,
    /// The rules of `groups` together with the central rules. Only the status, and a site that is late or has a gap, need them.
    rules: OnceLock<SiteRules>,
}

#[derive(Debug)]
struct Namesake {
    identity: Identity,
    scope: Labels,
    interval: Duration,
    is_alerting: bool,
}

/// Identifies a rule whatever its group and its file are called.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Identity {
    /// The hash of the rule's name and labels. As in Prometheus, a rule keeps its alerts while these stay the same.
    pub(crate) general: u128,
    /// The hash of the rule's name, labels, expression and durations, which tells rules with the same name and labels apart.
    pub(crate) exact: u128,
}

/// Whether another rule goes on writing the series of one that was removed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Successor {
    /// No rule has its name.
    None,
    /// Some have its name. The longest of their intervals.
    Possible(Duration),
    /// One is the same rule. The longest interval of all with its name.
    Certain(Duration),
}

impl Identity {
    pub(crate) fn for_rule(rule: &Rule) -> Self {
        let mut hash = Xxh3_128::new();
        add(&mut hash, &rule.name);
        rule.labels.iter().flat_map(|(name, value)| [name, value]).for_each(|text| add(&mut hash, text));
        add_restriction(&mut hash, &rule.restriction);
        let general = hash.digest128();
        add(&mut hash, &rule.query);
        for duration in rule.alerting().into_iter().flat_map(|alerting| [alerting.hold, alerting.keep_firing_for]) {
            hash.update(&duration.as_millis().to_le_bytes());
        }
        Self { general, exact: hash.digest128() }
    }
}

impl Configured {
    pub(crate) fn new(groups: &[Arc<Group>], site_label: &str, class_settings: ClassSettings) -> Self {
        let mut all = Self { site_label: site_label.to_owned(), class_settings, ..Self::default() };
        for group in groups {
            for rule in &group.rules {
                all.by_name.entry(rule.name.clone()).or_default().push(Namesake {
                    identity: Identity::for_rule(rule),
                    scope: group.scope.clone(),
                    interval: group.interval,
                    is_alerting: rule.alerting().is_some(),
                });
            }
            // The alerts of a ring wait unless their annotation says otherwise.
            let is_chosen =
                |rule: &Rule| rule.alerting().is_some_and(|it| it.chosen_class == Some(ChosenClass::OnTime));
            if group.scope.is_empty() || group.rules.iter().any(is_chosen) {
                all.longest_read_delay =
                    all.longest_read_delay.max(group.query_offset + Schedule::for_group(group).wait);
            }
            let owner = match group.scope.is_empty() {
                true => &mut all.central,
                false => all.of_sites.entry(group.scope.value(site_label).to_owned()).or_default(),
            };
            owner.groups.push(group.clone());
        }
        all
    }

    /// The longest query offset plus wait of a group that can have alerts which are on time.
    pub(crate) fn longest_read_delay(&self) -> Duration {
        self.longest_read_delay
    }

    /// The rules that see the series of a site.
    pub(crate) fn rules_of(&self, site: &str) -> &SiteRules {
        let own = self.of_sites.get(site);
        own.unwrap_or(&self.central).rules.get_or_init(|| {
            let groups = self.central.groups.iter().chain(own.into_iter().flat_map(|own| &own.groups));
            SiteRules::new(groups.cloned().collect(), &self.site_label, self.class_settings)
        })
    }

    /// The rules that see the series of the site to which a subgroup of a group belongs.
    pub(crate) fn rules_beside(&self, group: &Group, subgroup: &Subgroup) -> &SiteRules {
        self.rules_of(subgroup.site_within(&group.scope, &self.site_label).unwrap_or_default())
    }

    /// The metrics that are recorded for all sites, and by no ring's own rules.
    pub(crate) fn recorded_centrally(&self) -> BTreeSet<String> {
        let is_central = |rules: &[Namesake]| rules.iter().all(|rule| !rule.is_alerting && rule.scope.is_empty());
        self.by_name.iter().filter(|(_, rules)| is_central(rules)).map(|(name, _)| name.clone()).collect()
    }

    /// The hash under which the alerts of a rule are saved: the general one, unless a different rule has that too.
    pub(crate) fn key_of(&self, rule: &Rule, own: Identity) -> u128 {
        if self.has_twin(rule) { own.exact } else { own.general }
    }

    /// Whether a different rule has the same name and labels.
    pub(crate) fn has_twin(&self, rule: &Rule) -> bool {
        let own = Identity::for_rule(rule);
        self.namesakes(rule).any(|it| it.identity.general == own.general && it.identity != own)
    }

    /// Whether a configured rule with the name of this one may read the alerts that are saved under a hash.
    pub(crate) fn reads_key(&self, rule: &Rule, hash: u128) -> bool {
        self.namesakes(rule).any(|it| [it.identity.general, it.identity.exact].contains(&hash))
    }

    /// Whether the series of a rule's alerts can't be told from those of another rule by their name and scope.
    pub(crate) fn is_ambiguous(&self, rule: &Rule, scope: &Labels) -> bool {
        self.namesakes(rule).filter(|other| may_overlap(&other.scope, scope)).count() > 1
    }

    /// The successor of a rule that is not configured any more.
    pub(crate) fn successor_of(&self, rule: &Rule, scope: &Labels) -> Successor {
        let own = Identity::for_rule(rule);
        let others = || self.namesakes(rule).filter(|other| may_overlap(&other.scope, scope));
        match others().map(|other| other.interval).max() {
            None => Successor::None,
            Some(interval) if others().any(|other| other.identity == own) => Successor::Certain(interval),
            Some(interval) => Successor::Possible(interval),
        }
    }

    fn namesakes(&self, rule: &Rule) -> impl Iterator<Item = &Namesake> {
        let is_alerting = rule.alerting().is_some();
        self.by_name.get(&rule.name).into_iter().flatten().filter(move |other| other.is_alerting == is_alerting)
    }
}

/// Tells each new group which group it replaces, if one with the same rules is gone.
pub(crate) fn note_renames<'a>(groups: &mut [Group], before: impl Iterator<Item = &'a Group>) {
    let name_of = |group: &Group| (group.file.clone(), group.name.clone());
    let rules_of =
        |group: &Group| -> Vec<u128> { group.rules.iter().map(|rule| Identity::for_rule(rule).exact).collect() };
    let mut gone: BTreeMap<_, _> = before.map(|group| (name_of(group), group)).collect();
    let mut added = Vec::new();
    for group in groups {
        match gone.remove(&name_of(group)) {
            Some(known) => group.renamed_from.clone_from(&known.renamed_from),
            None => added.push(group),
        }
    }
    let mut by_rules: BTreeMap<_, _> = gone.into_iter().map(|(name, group)| (rules_of(group), name)).collect();
    added.into_iter().for_each(|group| group.renamed_from = by_rules.remove(&rules_of(group)));
}

fn may_overlap(scope: &Labels, other: &Labels) -> bool {
    scope == other || scope.is_empty() || other.is_empty()
}
