//! What the labels of a series say about its HA pair. Requests have thousands of series, so each label set is read once.

use model::{LabelsList, LabelsRef, METRIC_NAME};
use record::{PushedBatch, PushedRef};
use ring::{Origin, SITE_LABEL};
use series_filter::SENT_PAIR_LABEL;

/// The series besides `up` that Prometheus and vmagent send for each scrape, even a failed one.
const REPORT_METRICS: [&str; 13] = [
    "scrape_body_size_bytes",
    "scrape_duration_seconds",
    "scrape_labels_limit",
    "scrape_response_size_bytes",
    "scrape_sample_limit",
    "scrape_samples_limit",
    "scrape_samples_post_metric_relabeling",
    "scrape_samples_scraped",
    "scrape_series_added",
    "scrape_series_current",
    "scrape_series_limit",
    "scrape_series_limit_samples_dropped",
    "scrape_timeout_seconds",
];

/// The label by which kube-prometheus-stack tells the scrapes of a kubelet apart. Its three paths have one `job` and one `instance`,
/// but their own intervals and failures.
pub(crate) const PATH_LABEL: &str = "metrics_path";

/// The names of the labels by which series belong to an HA pair. A series needs both, but [`SENT_PAIR_LABEL`] replaces the first.
#[derive(Clone, Copy, Debug)]
pub struct PairLabels<'a> {
    /// Names the pair.
    pub cluster: &'a str,
    /// Names the replica.
    pub replica: &'a str,
}

impl PairLabels<'_> {
    /// The labels of all series without those that only the election needs; `None` if no series belongs to a pair.
    pub(crate) fn without_replicas(self, series: &PushedBatch) -> Option<LabelsList> {
        series.iter().find(|one| one.labels.get(self.replica).is_some() && self.pair_of(one.labels).is_some())?;
        let mut all = LabelsList::default();
        all.reserve(series.iter().len(), series.label_bytes());
        for one in series.iter() {
            match one.labels.get(SENT_PAIR_LABEL) {
                None => all.push_without(one.labels, self.replica),
                Some(_) => all.push(one.labels.to_labels().without(&[SENT_PAIR_LABEL, self.replica]).borrowed()),
            }
        }
        Some(all)
    }

    /// The name of the pair that has sent a series.
    pub(crate) fn pair_of<'a>(self, labels: LabelsRef<'a>) -> Option<&'a str> {
        labels.get(SENT_PAIR_LABEL).or_else(|| labels.get(self.cluster))
    }
}

/// What a metric shows about the scrapes of its target.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    Up,
    Report,
    /// The result of a rule shows nothing.
    Rule,
    Scraped,
}

impl Kind {
    fn of(metric: &str) -> Self {
        match metric {
            "up" => Self::Up,
            // OpenTelemetry derives this series from the labels of the target.
            "target_info" => Self::Report,
            _ if metric.starts_with("scrape_") && REPORT_METRICS.contains(&metric) => Self::Report,
            _ if metric.starts_with("ALERTS") || metric.bytes().fold(false, |has, byte| has | (byte == b':')) => {
                Self::Rule
            }
            _ => Self::Scraped,
        }
    }
}

/// The sender and the target of a series. Missing labels are empty.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Source<'a> {
    pair: &'a str,
    /// The name of the pair before the tenant's relabelling, if that has changed the name.
    sent_pair: &'a str,
    pub(crate) replica: &'a str,
    cluster: &'a str,
    origin: Origin<'a>,
    path: &'a str,
}

/// A series of a pair.
pub(crate) struct Member<'a> {
    /// Its labels without that of the replica, and their hash.
    pub(crate) labels: LabelsRef<'a>,
    pub(crate) hash: u64,
    pub(crate) sent: PushedRef<'a>,
    pub(crate) kind: Kind,
    /// Whether it shares the election of its target. Other series may come from several pairs that divide the targets of a cluster.
    pub(crate) is_of_target: bool,
}

impl<'a> Member<'a> {
    /// `None` if the series belongs to no pair. `labels` are those without the replica.
    #[inline]
    pub(crate) fn new(
        sent: PushedRef<'a>,
        labels: LabelsRef<'a>,
        names: PairLabels<'_>,
        site_label: &str,
    ) -> Option<(Self, Source<'a>)> {
        let initial = |name: &str| name.as_bytes().first().copied();
        let last_initial =
            initial(names.cluster).max(initial(names.replica)).max(initial(site_label)).max(initial(PATH_LABEL));
        let mut source = Source::default();
        let mut metric = "";
        for (name, value) in sent.labels.iter().take_while(|(name, _)| initial(name) <= last_initial) {
            let is = |other: &str| initial(name) == initial(other) && name == other;
            if is(names.cluster) {
                source.pair = value;
            }
            if is(site_label) {
                source.origin.site = value;
            }
            match name {
                _ if is(names.replica) => source.replica = value,
                METRIC_NAME => metric = value,
                SENT_PAIR_LABEL => source.sent_pair = value,
                SITE_LABEL => source.cluster = value,
                "instance" => source.origin.instance = value,
                "job" => source.origin.job = value,
                PATH_LABEL => source.path = value,
                _ => {}
            }
        }
        if (source.pair.is_empty() && source.sent_pair.is_empty()) || source.replica.is_empty() {
            return None;
        }
        let kind = Kind::of(metric);
        let is_of_target = source.origin.is_target() && kind != Kind::Rule;
        Some((Self { labels, hash: labels.series_hash().0, sent, kind, is_of_target }, source))
    }

    /// The series as it is stored.
    pub(crate) fn stored(&self) -> PushedRef<'a> {
        PushedRef { labels: self.labels, ..self.sent }
    }
}
