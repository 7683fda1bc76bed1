//! Settings, already valid.

use std::time::Duration;

use http_client::HttpClientConfig;
use model::Labels;
use relabel::Rule;

/// Settings for all Alertmanagers.
#[derive(Clone, Debug)]
pub struct Settings {
    /// Labels that are added to alerts without a label of that name.
    pub external_labels: Labels,
    /// Rules for the labels of all alerts.
    pub alert_relabel: Vec<Rule>,
    /// The maximum number of alerts that wait for one Alertmanager.
    pub queue_capacity: usize,
    /// The maximum number of alerts in one request; 0 is treated as 1.
    pub batch_size: usize,
}

impl Default for Settings {
    /// Prometheus' defaults.
    fn default() -> Self {
        Self { external_labels: Labels::empty(), alert_relabel: Vec::new(), queue_capacity: 10_000, batch_size: 256 }
    }
}

/// Alertmanagers with common settings: an entry of `alerting.alertmanagers`.
#[derive(Clone, Debug)]
pub struct AlertmanagerSet {
    /// The name by which discovery refers to the set: `config-0` for the first one, as in Prometheus.
    pub name: String,
    /// The HTTP client settings.
    pub client: HttpClientConfig,
    /// The timeout of a request.
    pub timeout: Duration,
    /// The scheme of URLs: `http` or `https`. A target's label `__scheme__` overrides it.
    pub scheme: String,
    /// What precedes `/api/v2/alerts` in the path of URLs. A target's label `__alerts_path__` overrides the whole path.
    pub path_prefix: String,
    /// Rules for the labels of targets.
    pub relabel: Vec<Rule>,
    /// Rules for the labels of alerts to these Alertmanagers, after those of [`Settings`].
    pub alert_relabel: Vec<Rule>,
}
