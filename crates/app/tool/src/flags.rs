//! The flags and commands of `ringwood tool`.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Parser, Subcommand};
use ctl::Output;
use shared_flags::{duration, name_in_namespace, ring, scrape_ring, setting, tenant};

use crate::client::Client;

/// The arguments of `ringwood tool`.
#[derive(Debug, Parser)]
pub struct Tool {
    #[command(subcommand)]
    pub(crate) command: crate::commands::Command,
}

/// The commands of `ringwood tool`.
#[derive(Debug, Subcommand)]
pub(crate) enum ToolCommand {
    /// Run PromQL test scripts, and report which commands failed.
    Promqltest(Promqltest),
    /// Check a file for --tenants.file.
    CheckTenants {
        /// File to check.
        file: PathBuf,
        /// Label that names sites, as in the ingesters' --rules.site-label.
        #[arg(long, value_name = "LABEL", default_value = tenant_settings::USUAL_SITE_LABEL)]
        site_label: String,
    },
    /// Check a file for --access.file, and the files that it names.
    CheckAccess {
        /// File to check.
        file: PathBuf,
    },
    /// Hash a password for the basic_auth_users of a web configuration file, or check such a file.
    WebConfig {
        /// Web configuration file to check. Without it, a password is read from stdin.
        file: Option<PathBuf>,
    },
    /// Make a certificate for a process of the cluster, for --cluster.tls-cert, -key and -ca. The authority is made first, if it does
    /// not exist.
    Certificate(Certificate),
    /// Make the certificates and passwords of a cluster in Kubernetes, and renew the certificates. Runs in a pod until it is stopped.
    KubernetesCertificates(KubernetesCertificates),
    /// Register queriers as metrics APIs of Kubernetes, except for APIs that something else serves, and keep a certificate for them.
    /// Runs in a pod until it is stopped.
    KubernetesMetricsApi(KubernetesMetricsApi),
    /// Format a PromQL expression.
    FormatQuery {
        /// PromQL expression.
        expression: String,
    },
    /// Run an instant query.
    Query {
        /// PromQL expression.
        expression: String,
        /// Query evaluation time (a date, RFC3339 or Unix timestamp). Default: now.
        #[arg(long, value_parser = api_time)]
        time: Option<String>,
        #[command(flatten)]
        server: Server,
    },
    /// Run a range query.
    QueryRange {
        /// PromQL expression.
        expression: String,
        #[command(flatten)]
        span: Span,
        /// Query step size, such as 15s. Default: about 250 steps.
        #[arg(long)]
        step: Option<String>,
        #[command(flatten)]
        server: Server,
    },
    /// Run a series query.
    Series {
        /// Series selector, such as up or '{job="api"}'. Can be specified multiple times.
        #[arg(value_name = "SELECTOR")]
        selectors: Vec<String>,
        /// Series selector, as with promtool. Can be specified multiple times.
        #[arg(long = "match", value_name = "SELECTOR")]
        matches: Vec<String>,
        #[command(flatten)]
        span: Span,
        #[command(flatten)]
        server: Server,
    },
    /// List the label names, or the values of one label.
    Labels {
        /// Label whose values are listed.
        name: Option<String>,
        /// Series selector. Can be specified multiple times.
        #[arg(long = "match", value_name = "SELECTOR")]
        matches: Vec<String>,
        #[command(flatten)]
        span: Span,
        #[command(flatten)]
        server: Server,
    },
}

/// The arguments of `ringwood tool certificate`.
#[derive(Clone, Debug, Args)]
pub(crate) struct Certificate {
    /// Roles of the process: ingester, querier, scraper, receiver, ruler, compactor, gateway or operator (for `ringwood ctl`).
    #[arg(required = true, value_parser = clap::value_parser!(transport::Role))]
    pub(crate) roles: Vec<transport::Role>,
    /// Ring of a scraper.
    #[arg(long, default_value = "", hide_default_value = true, value_parser = ring)]
    pub(crate) ring: model::RingName,
    /// Tenant that a scraper, receiver or ruler may write for. Can be specified multiple times. Default: all.
    #[arg(long = "tenant", value_parser = tenant)]
    pub(crate) tenants: Vec<model::TenantId>,
    /// Also allow storing the results of rules. With the role querier, this equals the role ruler.
    #[arg(long)]
    pub(crate) ruler: bool,
    /// Directory of the authority: ca.pem, which all processes need, and ca-key.pem, which must stay secret.
    #[arg(long, default_value = "tls")]
    pub(crate) authority: PathBuf,
    /// Path of the new files without their ending: .pem and -key.pem. Default: the first role, in the directory of the authority.
    #[arg(long)]
    pub(crate) out: Option<PathBuf>,
    /// Days until the certificate expires.
    #[arg(long, default_value_t = 365)]
    pub(crate) days: u32,
    /// Replace an existing key. Without this, an existing certificate is only renewed, with its key and its permissions.
    #[arg(long)]
    pub(crate) force: bool,
}

/// The arguments of `ringwood tool kubernetes-certificates`.
#[derive(Clone, Debug, Args)]
pub(crate) struct KubernetesCertificates {
    /// Roles of the processes: each gets a certificate of its own.
    #[arg(required_unless_present_any = ["store_key", "grafana_password"], value_parser = clap::value_parser!(transport::Role))]
    pub(crate) roles: Vec<transport::Role>,
    /// Generate the key of the chart's store, in the Secret PREFIX-store-keys.
    #[arg(long)]
    pub(crate) store_key: bool,
    /// Generate the password of Grafana's admin, in the Secret PREFIX-grafana-admin.
    #[arg(long)]
    pub(crate) grafana_password: bool,
    /// Ring of the scrapers.
    #[arg(long, default_value = "", hide_default_value = true, value_parser = ring)]
    pub(crate) ring: model::RingName,
    /// Ring of scrapers in another cluster, whose certificate is kept in the Secret PREFIX-tls-ring-RING. Can be specified multiple
    /// times.
    #[arg(long = "edge-ring", value_parser = scrape_ring)]
    pub(crate) edge_rings: Vec<model::RingName>,
    /// Where the Secrets are, as NAMESPACE/PREFIX: PREFIX-authority, and PREFIX-tls-ROLE for each role.
    #[arg(long, value_parser = name_in_namespace)]
    pub(crate) secrets: (String, String),
    /// Days until a certificate expires.
    #[arg(long, default_value_t = 365)]
    pub(crate) days: u32,
    /// Make what is missing, and end.
    #[arg(long)]
    pub(crate) once: bool,
}

/// The arguments of `ringwood tool kubernetes-metrics-api`.
#[derive(Clone, Debug, Args)]
pub(crate) struct KubernetesMetricsApi {
    /// APIs to register: custom, external, resource.
    #[arg(required = true)]
    pub(crate) apis: Vec<metrics_api::Api>,
    /// Service whose port 443 leads to --metrics-api.listen-address, as NAMESPACE/NAME. Its certificate is kept in the Secret NAME-tls,
    /// and the authority in NAME-authority.
    #[arg(long, value_parser = name_in_namespace)]
    pub(crate) service: (String, String),
    /// The ClusterRole OWNER-API owns the APIServices of an API: Kubernetes deletes them with it.
    #[arg(long)]
    pub(crate) owner: String,
}

/// The arguments of `ringwood tool promqltest`.
#[derive(Clone, Debug, Args)]
pub(crate) struct Promqltest {
    /// The test scripts.
    #[arg(required = true)]
    pub(crate) files: Vec<PathBuf>,
    /// Run the scripts against a whole cluster in this process: samples are appended to shards, and queries are sent over HTTP.
    /// By default, the engine reads the series from memory.
    #[arg(long)]
    pub(crate) cluster: bool,
    /// Number of shards of the cluster.
    #[arg(long, default_value_t = 4, requires = "cluster")]
    pub(crate) shards: u32,
    /// Cut about two thirds of the loaded samples and ship them to a bucket before running queries.
    #[arg(long, requires = "cluster")]
    pub(crate) ship: bool,
    /// Also merge the shipped blocks into runs before running queries.
    #[arg(long, requires = "ship")]
    pub(crate) compact: bool,
    /// Length of the slices in which the cluster evaluates longer range queries.
    #[arg(long, default_value = "1d", value_parser = duration, requires = "cluster")]
    pub(crate) slice: Duration,
    /// Number of queriers that share these slices.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u8).range(1..), requires = "ship")]
    pub(crate) queriers: u8,
}

/// The server, and the output format.
#[derive(Clone, Debug, Args)]
pub(crate) struct Server {
    /// HTTP URL of a process with the role querier, or of a Prometheus server.
    #[arg(long, env = "RINGWOOD_URL", hide_env_values = true, default_value = "http://localhost:9090")]
    url: String,
    /// The same as --url, which it overrides.
    #[arg(long, env = "RINGWOOD_SERVER", hide_env_values = true)]
    server: Option<String>,
    /// Tenant to query. Default: that of the user, or else anonymous.
    #[arg(long, value_parser = tenant)]
    tenant: Option<model::TenantId>,
    /// HTTP client configuration file, as `promtool` takes it: credentials and TLS settings.
    #[arg(long = "http.config.file", env = "RINGWOOD_HTTP_CONFIG_FILE")]
    pub(crate) http_config: Option<PathBuf>,
    /// Extra header to send, such as X-Scope-OrgID=team-a. Can be specified multiple times.
    #[arg(long = "header", value_name = "NAME=VALUE", value_parser = setting)]
    pub(crate) headers: Vec<(String, String)>,
    /// Output format.
    #[arg(long, short, value_enum, default_value_t)]
    pub(crate) output: Output,
}

impl Server {
    pub(crate) fn client(&self) -> anyhow::Result<Client> {
        let mut headers = self.headers.clone();
        headers.extend(self.tenant.as_ref().map(|tenant| ("X-Scope-OrgID".to_owned(), tenant.to_string())));
        Client::new(self.server.as_ref().unwrap_or(&self.url), &headers, self.http_config.as_deref())
    }
}

/// A time range.
#[derive(Clone, Debug, Args)]
pub(crate) struct Span {
    /// Start time (a date, RFC3339 or Unix timestamp). Default: five minutes before the end for range queries, else no limit.
    #[arg(long, value_parser = api_time)]
    pub(crate) start: Option<String>,
    /// End time (a date, RFC3339 or Unix timestamp). Default: now.
    #[arg(long, value_parser = api_time)]
    pub(crate) end: Option<String>,
}

/// Turns a date into a time that the HTTP API takes.
fn api_time(text: &str) -> anyhow::Result<String> {
    if api::parse_time(text).is_ok() { Ok(text.to_owned()) } else { shared_flags::time(text).map(api::rfc3339) }
}
