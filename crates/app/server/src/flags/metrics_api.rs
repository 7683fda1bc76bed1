//! The flags for the metrics APIs of Kubernetes.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use metrics_api::Api;
use model::{RingName, Selector};
use shared_flags::{duration, ring};

use super::listen::listen_address;

/// Whether and how a querier serves the metrics APIs.
#[derive(Clone, Debug, Args)]
pub(crate) struct MetricsApiFlags {
    /// Address on which a querier serves the metrics APIs of Kubernetes to the API server, with TLS. By default they are not served.
    #[arg(
        id = "metrics_api_address",
        value_name = "ADDRESS",
        long = "metrics-api.listen-address",
        env = "RINGWOOD_METRICS_API_LISTEN_ADDRESS",
        value_parser = listen_address,
        requires_all = ["metrics_api_certificate", "metrics_api_key"]
    )]
    pub(crate) address: Option<SocketAddr>,
    /// File with the certificate for that address. It is read for each connection.
    #[arg(
        id = "metrics_api_certificate",
        value_name = "FILE",
        long = "metrics-api.tls-cert",
        env = "RINGWOOD_METRICS_API_TLS_CERT"
    )]
    pub(crate) certificate: Option<PathBuf>,
    /// File with its key.
    #[arg(
        id = "metrics_api_key",
        value_name = "FILE",
        long = "metrics-api.tls-key",
        env = "RINGWOOD_METRICS_API_TLS_KEY"
    )]
    pub(crate) key: Option<PathBuf>,
    /// Comma separated APIs to serve: custom, external, resource.
    #[arg(
        long = "metrics-api.apis",
        env = "RINGWOOD_METRICS_API_APIS",
        default_value = "custom,external,resource",
        value_delimiter = ','
    )]
    pub(crate) apis: Vec<Api>,
    /// File with rules in the format of prometheus-adapter. It is read whenever the metrics are listed.
    #[arg(
        id = "metrics_api_rules",
        value_name = "FILE",
        long = "metrics-api.rules-file",
        env = "RINGWOOD_METRICS_API_RULES_FILE"
    )]
    pub(crate) rules: Option<PathBuf>,
    /// Whether custom and external metrics have the default rules in addition to those of the file.
    #[arg(
        long = "metrics-api.default-rules",
        env = "RINGWOOD_METRICS_API_DEFAULT_RULES",
        default_value_t = true,
        action = clap::ArgAction::Set
    )]
    pub(crate) default_rules: bool,
    /// How often the custom and external metrics are listed. A new one is served from the next time on.
    #[arg(
        long = "metrics-api.relist-interval",
        env = "RINGWOOD_METRICS_API_RELIST_INTERVAL",
        default_value = "1m",
        value_parser = duration
    )]
    pub(crate) relist_interval: Duration,
    /// Ring of this cluster's scrapers: only series of `--scrape.tenant` with its external labels are read. If the ring has no name,
    /// those without the label `cluster` are. Default: `--scrape.ring`.
    #[arg(
        id = "metrics_api_ring",
        value_name = "RING",
        long = "metrics-api.ring",
        env = "RINGWOOD_METRICS_API_RING",
        value_parser = ring
    )]
    pub(crate) ring: Option<RingName>,
    /// Selector for the series of this cluster, such as {cluster=~"eu-1|"}, instead of the labels of the ring.
    #[arg(long = "metrics-api.selector", env = "RINGWOOD_METRICS_API_SELECTOR", value_parser = selector)]
    pub(crate) selector: Option<Selector>,
}

fn selector(text: &str) -> Result<Selector, promql::ParseError> {
    promql::parse_selector(text, &promql::ParseOptions::default()).map(Selector::from)
}
