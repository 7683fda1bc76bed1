//! The sites that push series of metrics which divided rules record too: docs/adr/0023-rules-by-site.md.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use model::{Labels, METRIC_NAME};
use rules::{Group, SiteLabeled};

/// What the central rules of a tenant record.
#[derive(Debug, Default)]
pub(crate) struct Recordings {
    /// The label that names the site of a series.
    pub(crate) site_label: String,
    /// The metrics of the divided recording rules.
    pub(crate) metrics: BTreeSet<String>,
    /// Which labels the rules of each metric can't give it.
    pub(crate) labels: SiteLabeled,
}

/// The result of a search for pushed series of the recorded metrics.
#[derive(Debug, Default)]
pub(crate) struct PushedRecordings {
    /// What was searched for.
    pub(crate) recordings: Arc<Recordings>,
    pub(crate) sites: BTreeMap<String, SiteRecordings>,
    /// The metrics in which some site has a [hidden](Self::hidden_labels) label.
    pub(crate) metrics_with_hidden: BTreeSet<String>,
    /// The names of these labels.
    pub(crate) hidden_names: BTreeSet<String>,
}

/// The recorded series that one site pushes.
#[derive(Clone, Debug)]
pub(crate) struct SiteRecordings {
    pub(crate) metrics: BTreeSet<String>,
    /// The external labels of the site's senders, apart from the label of the site. A label has several values if senders differ in it.
    pub(crate) external: BTreeMap<String, BTreeSet<String>>,
}

impl Recordings {
    pub(crate) fn new(groups: &[Arc<Group>], site_label: &str) -> Self {
        if site_label.is_empty() {
            return Self::default();
        }
        let central = || groups.iter().filter(|group| group.scope.is_empty()).flat_map(|group| &group.rules);
        let divided = central().filter(|rule| rule.alerting().is_none() && rule.undivided.is_none());
        Self {
            site_label: site_label.to_owned(),
            metrics: divided.map(|rule| rule.name.clone()).collect(),
            labels: SiteLabeled::of_rules(central(), site_label),
        }
    }

    /// Whether a series is known to have only labels that the central rules can give it, as the series of a backfill have.
    pub(crate) fn has_only_own_labels(&self, series: &Labels) -> bool {
        let metric = series.metric();
        let is_further = |(name, _): (&str, &str)| name != METRIC_NAME && self.labels.gets(metric, name);
        self.labels.contains(metric) && !series.iter().any(is_further)
    }
}

impl PushedRecordings {
    pub(crate) fn new(recordings: Arc<Recordings>, sites: BTreeMap<String, SiteRecordings>) -> Self {
        let (mut metrics_with_hidden, mut hidden_names) = (BTreeSet::new(), BTreeSet::new());
        for site in sites.values() {
            for metric in &site.metrics {
                for name in site.hidden_labels(metric, &recordings) {
                    metrics_with_hidden.insert(metric.clone());
                    hidden_names.insert(name.to_owned());
                }
            }
        }
        Self { recordings, sites, metrics_with_hidden, hidden_names }
    }

    /// The site of a series, if that site pushes `metric`.
    pub(crate) fn site_with(&self, metric: &str, series: &Labels) -> Option<&SiteRecordings> {
        self.sites.get(series.value(&self.recordings.site_label)).filter(|site| site.metrics.contains(metric))
    }

    /// The labels that a series must lose to look like a result of the central rules.
    pub(crate) fn hidden_labels(&self, series: &Labels) -> Vec<&str> {
        let site = self.site_with(series.metric(), series);
        site.map_or_else(Vec::new, |site| site.hidden_labels(series.metric(), &self.recordings))
    }
}

impl SiteRecordings {
    pub(crate) fn is_external(&self, name: &str, value: &str) -> bool {
        self.external.get(name).is_some_and(|values| values.contains(value))
    }

    /// A label with several values stays, because it tells the series of the senders apart.
    fn hidden_labels(&self, metric: &str, recordings: &Recordings) -> Vec<&str> {
        let constant = self.external.iter().filter(|(_, values)| values.len() == 1).map(|(name, _)| name.as_str());
        constant.filter(|name| recordings.labels.gets(metric, name)).collect()
    }
}
