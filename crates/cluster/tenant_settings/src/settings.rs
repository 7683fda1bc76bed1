//! The settings of one tenant.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cluster_state::{FOREVER_MS, Policy};
use relabel_config::RelabelRule;
use yaml::{At, Node};

use crate::drops::DropEntry;
use crate::policy::{InvalidEntry, PolicyEntry, WrittenEntry};
use crate::values::{Bytes, SelectorKey};

/// The most selectors with a limit: each new series is compared with all of them.
const MAX_SELECTORS: usize = 1000;

yaml::record! {
    /// The settings of one tenant. A limit of 0 is none.
    pub struct Settings: "tenant settings", check = check_all {
        /// The most active series in the whole cluster.
        pub max_global_series_per_user: u64,
        /// The most active series of each metric.
        pub max_global_series_per_metric: u64,
        /// The most active series that match a selector.
        pub max_global_series_per_selector: BTreeMap<SelectorKey, u64>,
        /// How long a series stays active after its last sample.
        pub active_series_idle_timeout: Duration = Duration::from_secs(20 * 60),
        /// The most labels of a new series, its name included. A series with all labels of a Kubernetes node has a few hundred.
        pub max_label_names_per_series: u64 = 1000,
        /// The most bytes of a label name of a new series. The longest key of a Kubernetes label has 317.
        pub max_label_name_length: u64 = 1 << 10,
        /// The most bytes of a label value of a new series. Kubernetes allows as many for all annotations of an object.
        pub max_label_value_length: u64 = 256 << 10,
        /// The most pushed and scraped samples per second.
        pub ingestion_rate: f64,
        /// How many samples may come at once above that rate; 0: those of ten seconds.
        pub ingestion_burst_size: u64,
        /// The series that are dropped, or summed without some labels. [`Tenants::filter`](crate::Tenants::filter) has the entries
        /// of all layers.
        pub drop_series: Vec<DropEntry>,
        /// The relabelling rules for scraped and pushed series.
        pub metric_relabel_configs: Vec<RelabelRule>,
        /// Whether these rules apply; `None`: they do.
        pub metric_relabeling_enabled: Option<bool>,
        /// The labels that are removed from scraped and pushed series.
        pub drop_labels: Vec<String>,
        /// The most memory of a query.
        pub max_estimated_memory_consumption_per_query: Bytes,
        /// The most series that a query reads.
        pub max_fetched_series_per_query: u64,
        /// The most bytes that a query reads from the bucket.
        pub max_bucket_bytes_per_query: Bytes,
        /// The longest range of a query, with the ranges of its selectors.
        pub max_total_query_length: Duration,
        /// The most queries that a querier runs at once.
        pub max_concurrent_queries: u64,
        /// Queries that are refused.
        pub blocked_queries: Vec<BlockedQuery>,
        /// The most rule groups.
        pub ruler_max_rule_groups_per_tenant: u64,
        /// The most rules of a group.
        pub ruler_max_rules_per_rule_group: u64,
        /// The shortest interval of a rule group.
        pub ruler_min_rule_evaluation_interval: Duration,
        /// Where alerts are sent.
        pub ruler_alertmanager_client_config: AlertmanagerClient,
        /// The labels by whose values active series are reported.
        pub cost_attribution_labels: Vec<String>,
        /// Further such labels, which may be reported under another name.
        pub cost_attribution_labels_structured: Vec<AttributedLabel>,
        /// The entries of the retention policy. What is in effect is in the state of the cluster.
        pub retention_policy: Vec<WrittenEntry>,
        /// Mimir's name for the entry `raw`; 0: for ever.
        pub compactor_blocks_retention_period: Option<Duration>,
    }
}

yaml::record! {
    /// The Alertmanagers of a tenant.
    pub struct AlertmanagerClient: "Alertmanager settings" {
        /// Their URLs, separated by commas.
        pub alertmanager_url: String,
    }
}

yaml::record! {
    /// A query that is refused.
    pub struct BlockedQuery: "blocked query", check = compile {
        /// The query, or a regular expression that matches the whole of it.
        pub pattern: String,
        /// Whether the pattern is a regular expression.
        pub regex: bool,
        /// What the client is told.
        pub reason: String,
        /// Unless it is 0, only range queries with more time from their start to their end are refused.
        pub time_range_longer_than: Duration,
    }
}

yaml::record! {
    /// A label by whose values active series are reported.
    pub struct AttributedLabel: "cost attribution label", check = check_input {
        /// Its name in the series.
        pub input: String,
        /// Its name in the report; empty: the same.
        pub output: String,
    }
}

impl Settings {
    /// The keys that make a retention policy.
    pub const RETENTION_KEYS: [&str; 2] = ["retention_policy", "compactor_blocks_retention_period"];

    /// The policy that these keys make; `None` if they are not set.
    pub(crate) fn policy(&self) -> Result<Option<Policy>, InvalidEntry> {
        let mut entries: Vec<_> = self.retention_policy.iter().filter_map(|entry| entry.parsed.clone()).collect();
        entries.extend(self.compactor_blocks_retention_period.map(|period| match period.as_millis() {
            0 => PolicyEntry::Raw(FOREVER_MS),
            period_ms => PolicyEntry::Raw(i64::try_from(period_ms).unwrap_or(FOREVER_MS)),
        }));
        (!entries.is_empty()).then(|| PolicyEntry::add_to(Policy::empty(), &entries)).transpose()
    }

    /// Whether the number of series has a limit of any kind.
    pub fn limits_series(&self) -> bool {
        self.max_global_series_per_user > 0
            || self.max_global_series_per_metric > 0
            || self.max_global_series_per_selector.values().any(|limit| *limit > 0)
    }

    /// The labels by whose values active series are reported: the name of each in the series, by its name in the report.
    pub fn attributed_labels(&self) -> BTreeMap<&str, &str> {
        let plain = self.cost_attribution_labels.iter().map(|name| (name.as_str(), name.as_str()));
        let structured = self.cost_attribution_labels_structured.iter().map(|it| (it.reported(), it.input.as_str()));
        plain.chain(structured).collect()
    }

    /// The URLs of the tenant's own Alertmanagers.
    pub fn ruler_alertmanager_urls(&self) -> Vec<String> {
        let urls = self.ruler_alertmanager_client_config.alertmanager_url.split(',').map(str::trim);
        urls.filter(|url| !url.is_empty()).map(str::to_owned).collect()
    }

    fn check_all(&mut self, at: &mut At<'_>) {
        self.check_filter(at);
        if !(self.ingestion_rate.is_finite() && self.ingestion_rate >= 0.0) {
            at.invalid_key("ingestion_rate", "the rate must be a number of samples per second, or 0 for no limit");
        }
        // The message has no URL: in a malformed one, a password can be anywhere.
        if let Some(index) = self.ruler_alertmanager_urls().iter().position(|url| !is_alertmanager_url(url)) {
            let expected = "http(s)://[user:password@]host[:port][/path]; percent-encode / , # and ? in a password";
            at.invalid_key("ruler_alertmanager_client_config", format!("URL {} is not {expected}", index + 1));
        }
        let key = Self::RETENTION_KEYS[usize::from(self.compactor_blocks_retention_period.is_some())];
        match self.policy().map(|policy| policy.unwrap_or_default().check()) {
            Ok(Ok(())) => {}
            Ok(Err(error)) => at.invalid_key(key, error),
            Err(error) => at.invalid_key(key, error),
        }
        let node = at.node();
        let is_fraction =
            |value: &Node| value.text().and_then(|it| it.parse().ok()).is_some_and(|it: f64| it > 0.0 && it < 1.0);
        for key in node.keys().into_iter().filter(|key| *key != "ingestion_rate") {
            // It would be rounded down to 0, which is no limit.
            if node.get(key).is_some_and(|value| is_fraction(value) || value.entries().any(|(_, it)| is_fraction(it))) {
                at.invalid_key(key, "a limit must be at least 1, or 0 for no limit");
            }
        }
        if self.active_series_idle_timeout < Duration::from_secs(1) {
            at.invalid_key("active_series_idle_timeout", "the timeout must be at least 1s");
        }
        let mut reported = BTreeSet::new();
        let mut names = self.cost_attribution_labels_structured.iter().map(AttributedLabel::reported);
        if let Some(name) = names.find(|name| !reported.insert(*name)) {
            at.invalid_key("cost_attribution_labels_structured", format!("two labels have the output {name:?}"));
        }
        if self.max_global_series_per_selector.len() > MAX_SELECTORS {
            at.invalid_key("max_global_series_per_selector", format!("there are more than {MAX_SELECTORS} selectors"));
        }
    }
}

impl AttributedLabel {
    fn check_input(&mut self, at: &mut At<'_>) {
        if self.input.is_empty() {
            at.invalid("a cost attribution label needs an input");
        }
    }

    fn reported(&self) -> &str {
        if self.output.is_empty() { &self.input } else { &self.output }
    }
}

impl BlockedQuery {
    fn compile(&mut self, at: &mut At<'_>) {
        if self.pattern.trim().is_empty() {
            at.invalid("a blocked query needs a pattern");
        } else if let Some(Err(error)) = self.regex.then(|| self.expression()) {
            at.invalid_key("pattern", error);
        }
    }

    /// The pattern as a regular expression for whole queries.
    ///
    /// # Errors
    /// If it is none.
    pub fn expression(&self) -> Result<re2::Regex, re2::Error> {
        re2::Regex::anchored(self.pattern.trim())
    }
}

fn is_alertmanager_url(text: &str) -> bool {
    url::Url::parse(text).is_ok_and(|url| {
        let is_plain = !url.path().contains('@') && url.query().is_none() && url.fragment().is_none();
        is_plain && matches!(url.scheme(), "http" | "https")
    })
}
