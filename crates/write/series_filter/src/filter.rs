//! The compiled settings of a tenant, which decide on each series.

use model::{Labels, LabelsBuilder, LabelsRef, METRIC_NAME, TenantId, Timestamp};
use relabel::{Keep, Rule};

use crate::entry::{Entry, EntryId};
use crate::index::Index;
use crate::merging::common_value;

/// If the relabelling changes or removes the label that names an HA pair, this label carries the name to the election of a replica.
/// The series is stored without this label, and receivers refuse it from senders.
pub const SENT_PAIR_LABEL: &str = "__meta_ha_pair";

/// Relabelling rules find the name of the tenant in this label, as in Mimir.
pub(crate) const TENANT_LABEL: &str = "__meta_tenant_id";

/// Mimir's settings for changing the series of a tenant.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Relabelling {
    /// The setting `metric_relabel_configs`.
    pub rules: Vec<Rule>,
    /// The setting `drop_labels`, which applies after the rules.
    pub dropped_labels: Vec<String>,
}

/// The relabelling and the entries of a tenant. The relabelling comes first, so entries see the labels that queries see.
#[derive(Debug)]
pub struct SeriesFilter {
    relabelling: Relabelling,
    /// The labels that a rule gives one value for all series, each with that value.
    constants: Vec<(String, String)>,
    entries: Vec<Entry>,
    index: Index,
}

/// What a decision depends on, beside the series.
#[derive(Clone, Copy, Debug)]
pub struct Context<'a> {
    /// The tenant of the series.
    pub tenant: &'a TenantId,
    /// The label of sites. Relabelling can set and change that label, but a series that has a site keeps one.
    pub site_label: &'a str,
    /// The labels for the cluster and the replica of an HA pair. The election of a replica follows the filter, so a series that
    /// has both keeps its replica, and the name of its pair in one label or in [`SENT_PAIR_LABEL`].
    pub pair_labels: Option<[&'a str; 2]>,
    /// The present time, by which entries expire.
    pub now: Timestamp,
}

/// What becomes of a series.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// The series is stored as it is.
    Keep,
    /// The series is stored with these labels.
    Relabel(Labels),
    /// The series is dropped by this entry, or by [`EntryId::RELABELLING`].
    Drop(EntryId),
}

impl SeriesFilter {
    /// Compiles the settings of a tenant; `None` if they change no series.
    pub fn new(relabelling: Relabelling, entries: Vec<Entry>) -> Option<Self> {
        let is_empty = entries.is_empty() && relabelling == Relabelling::default();
        let constant = |rule: &Rule| {
            let label = &rule.config().target_label;
            if label.is_empty() { None } else { Some((label.clone(), common_value(rule, label)?)) }
        };
        let constants = relabelling.rules.iter().filter_map(constant).collect();
        (!is_empty).then(|| Self { relabelling, constants, index: Index::new(&entries), entries })
    }

    /// The entries that have not expired at a time.
    pub fn active_entries(&self, now: Timestamp) -> impl Iterator<Item = &Entry> {
        self.entries.iter().filter(move |entry| entry.is_active(now))
    }

    /// The settings that change the labels of series.
    pub fn relabelling(&self) -> &Relabelling {
        &self.relabelling
    }

    /// Whether the relabelling can give a series other labels.
    pub fn changes_labels(&self) -> bool {
        self.relabelling != Relabelling::default()
    }

    /// What an entry does and why, as the continuation of a sentence that names the entry.
    pub fn describe(&self, id: EntryId) -> Option<String> {
        if id == EntryId::RELABELLING {
            return Some("stands for the metric_relabel_configs of the tenant".to_owned());
        }
        self.entries.iter().find(|entry| entry.id == id).map(Entry::description)
    }

    /// Relabels a series, and tries the entries that drop series. Of several matching entries, the verdict names the first.
    #[inline]
    pub fn decide(&self, labels: LabelsRef<'_>, context: &Context<'_>) -> Verdict {
        let verdict = self.relabel(labels, context);
        let labels = match &verdict {
            Verdict::Keep => labels,
            Verdict::Relabel(changed) => changed.borrowed(),
            Verdict::Drop(_) => return verdict,
        };
        let mut first: Option<usize> = None;
        self.index.visit_candidates(labels, |position| {
            let entry = &self.entries[position];
            if !entry.is_sum() && first.is_none_or(|first| position < first) && applies(entry, labels, context) {
                first = Some(position);
            }
        });
        first.map_or(verdict, |position| Verdict::Drop(self.entries[position].id))
    }

    /// The entries that sum labels of a series away. `labels` are those after [`Self::decide`].
    pub fn sums_for(&self, labels: LabelsRef<'_>, context: &Context<'_>) -> Vec<&Entry> {
        let mut sums = Vec::new();
        self.index.visit_candidates(labels, |position| {
            let entry = &self.entries[position];
            if entry.is_sum() && applies(entry, labels, context) {
                sums.push(entry);
            }
        });
        sums
    }

    /// Applies only the relabelling, and no entry.
    #[inline]
    pub fn relabel(&self, labels: LabelsRef<'_>, context: &Context<'_>) -> Verdict {
        let Relabelling { rules, dropped_labels } = &self.relabelling;
        if rules.is_empty() && dropped_labels.iter().all(|name| labels.get(name).is_none()) {
            return Verdict::Keep;
        }
        let mut changed = LabelsBuilder::from(labels.to_labels());
        // Mimir elects a replica first, so its rules do not see the label of the replica.
        let pair_labels = context.pair_labels.filter(|_| context.replica_label(labels).is_some());
        if let Some([_, replica]) = pair_labels {
            changed.remove(replica);
        }
        if !rules.is_empty() {
            changed.set(TENANT_LABEL, context.tenant.as_str());
            if relabel::apply(rules, &mut changed) == Keep::No {
                return Verdict::Drop(EntryId::RELABELLING);
            }
            changed.remove(TENANT_LABEL);
        }
        changed.retain(|name, _| !dropped_labels.iter().any(|dropped| dropped == name));
        if changed.get(METRIC_NAME).is_none() {
            return Verdict::Drop(EntryId::RELABELLING);
        }
        // New settings that would merge sites are refused, but stored ones may have such rules.
        if let Some(site) = labels.get(context.site_label)
            && self.merges_sites(context.site_label, changed.get(context.site_label))
        {
            changed.set(context.site_label, site);
        }
        if let Some([cluster, replica]) = pair_labels {
            if let Some(pair) = labels.get(cluster).filter(|pair| changed.get(cluster) != Some(*pair)) {
                changed.set(SENT_PAIR_LABEL, pair);
            }
            changed.set(replica, labels.get(replica).unwrap_or_default());
        }
        let changed = changed.build();
        if changed.canonical_bytes() == labels.canonical_bytes() { Verdict::Keep } else { Verdict::Relabel(changed) }
    }

    /// Whether a value that the relabelling has given to the label of sites would be the same for the series of all sites.
    fn merges_sites(&self, site_label: &str, site: Option<&str>) -> bool {
        site.is_none_or(|site| self.constants.iter().any(|(label, value)| label == site_label && value == site))
    }
}

fn applies(entry: &Entry, labels: LabelsRef<'_>, context: &Context<'_>) -> bool {
    let replica_label = context.replica_label(labels);
    let stored = |name: &str| if replica_label == Some(name) { None } else { labels.get(name) };
    let mut matchers = entry.selector.0.iter();
    entry.is_active(context.now) && matchers.all(|it| it.matches(stored(it.name()).unwrap_or_default()))
}

impl<'a> Context<'a> {
    /// The name of the label for the replica, if a series belongs to an HA pair. The series is stored without that label.
    pub fn replica_label(&self, labels: LabelsRef<'_>) -> Option<&'a str> {
        let [cluster, replica] = self.pair_labels?;
        (labels.get(replica).is_some() && labels.get(cluster).or_else(|| labels.get(SENT_PAIR_LABEL)).is_some())
            .then_some(replica)
    }
}

impl PartialEq for SeriesFilter {
    fn eq(&self, other: &Self) -> bool {
        self.relabelling == other.relabelling && self.entries == other.entries
    }
}

#[cfg(test)]
mod tests {
    use model::NameScheme;
    use relabel::{Action, RuleConfig};

    use super::*;
    use crate::entry::tests::{entry, selector};

    fn labels(text: &str) -> Labels {
        Labels::from_pairs(selector(text).0.iter().map(|matcher| (matcher.name(), matcher.value())))
    }

    fn decide(filter: &SeriesFilter, series: &str, now_ms: i64) -> Verdict {
        let tenant = TenantId::new("team").unwrap();
        let pair_labels = Some(["cluster", "replica"]);
        let context = Context { tenant: &tenant, site_label: "cluster", pair_labels, now: Timestamp(now_ms) };
        filter.decide(labels(series).borrowed(), &context)
    }

    fn rule(action: Action, source: &str, regex: &str, target: &str) -> Rule {
        let config = RuleConfig {
            action: Some(action),
            source_labels: Some(vec![source.to_owned()]),
            regex: Some(regex.to_owned()),
            target_label: target.to_owned(),
            ..RuleConfig::default()
        };
        Rule::new(config, NameScheme::Utf8).unwrap()
    }

    #[test]
    fn the_first_entry_that_has_not_expired_drops_a_series() {
        let early = Entry { until: Some(Timestamp(10)), ..entry(r#"{user=~".+"}"#, &[]) };
        let late = entry(r#"a{cluster="eu"}"#, &[]);
        let entries = vec![entry("a", &["user"]), early.clone(), late.clone()];
        let filter = SeriesFilter::new(Relabelling::default(), entries).unwrap();
        assert_eq!(decide(&filter, r#"a{cluster="eu",user="x"}"#, 9), Verdict::Drop(early.id));
        assert_eq!(decide(&filter, r#"a{cluster="eu",user="x"}"#, 10), Verdict::Drop(late.id));
        assert_eq!(decide(&filter, r#"a{cluster="us",user="x"}"#, 10), Verdict::Keep);
    }

    #[test]
    fn entries_see_the_result_of_the_relabelling() {
        let rules = vec![rule(Action::Drop, "job", "old", ""), rule(Action::Replace, TENANT_LABEL, "(.*)", "owner")];
        let relabelling = Relabelling { rules, dropped_labels: vec!["pod".to_owned()] };
        let dropping = entry(r#"b{owner="team"}"#, &[]);
        let filter = SeriesFilter::new(relabelling, vec![dropping.clone()]).unwrap();
        assert_eq!(decide(&filter, r#"a{pod="1"}"#, 0), Verdict::Relabel(labels(r#"a{owner="team"}"#)));
        assert_eq!(decide(&filter, r#"a{owner="team"}"#, 0), Verdict::Keep);
        assert_eq!(decide(&filter, r#"a{job="old"}"#, 0), Verdict::Drop(EntryId::RELABELLING));
        assert_eq!(decide(&filter, "b", 0), Verdict::Drop(dropping.id));
    }

    #[test]
    fn entries_do_not_see_the_replica_of_a_pair() {
        let of_replica = entry(r#"{replica="1"}"#, &[]);
        let filter = SeriesFilter::new(Relabelling::default(), vec![of_replica.clone()]).unwrap();
        assert_eq!(decide(&filter, r#"a{cluster="eu",replica="1"}"#, 0), Verdict::Keep);
        assert_eq!(decide(&filter, r#"a{replica="1"}"#, 0), Verdict::Drop(of_replica.id));
    }

    fn relabelling(rules: Vec<Rule>, dropped: &[&str]) -> SeriesFilter {
        let dropped_labels = dropped.iter().map(|name| (*name).to_owned()).collect();
        SeriesFilter::new(Relabelling { rules, dropped_labels }, Vec::new()).unwrap()
    }

    #[test]
    fn rules_set_and_change_the_site() {
        let filter = relabelling(vec![rule(Action::Replace, "k8s", "(.+)", "cluster")], &["k8s"]);
        for series in [r#"a{k8s="eu"}"#, r#"a{cluster="all",k8s="eu"}"#] {
            assert_eq!(decide(&filter, series, 0), Verdict::Relabel(labels(r#"a{cluster="eu"}"#)));
        }
    }

    #[test]
    fn stored_rules_do_not_merge_sites() {
        let config =
            RuleConfig { target_label: "cluster".to_owned(), replacement: "all".to_owned(), ..RuleConfig::default() };
        let constant = relabelling(vec![Rule::new(config, NameScheme::Utf8).unwrap()], &["pod"]);
        for filter in [&constant, &relabelling(Vec::new(), &["cluster", "pod"])] {
            assert_eq!(decide(filter, r#"a{cluster="eu",pod="1"}"#, 0), Verdict::Relabel(labels(r#"a{cluster="eu"}"#)));
        }
        assert_eq!(decide(&constant, "a", 0), Verdict::Relabel(labels(r#"a{cluster="all"}"#)));
    }

    #[test]
    fn rules_do_not_see_the_replica_and_the_election_gets_the_pair_as_it_was_sent() {
        let rules =
            vec![rule(Action::Replace, "replica", "(.+)", "copy"), rule(Action::Replace, "job", "(.+)", "cluster")];
        let filter = relabelling(rules, &["replica"]);
        let for_election = labels(r#"a{__meta_ha_pair="eu",cluster="us",job="us",replica="1"}"#);
        assert_eq!(decide(&filter, r#"a{cluster="eu",job="us",replica="1"}"#, 0), Verdict::Relabel(for_election));
        assert_eq!(decide(&filter, r#"a{cluster="eu",replica="1"}"#, 0), Verdict::Keep);
        assert_eq!(decide(&filter, r#"a{replica="1"}"#, 0), Verdict::Relabel(labels(r#"a{copy="1"}"#)));
    }
}
