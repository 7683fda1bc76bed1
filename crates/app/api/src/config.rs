//! The configuration of the API.

use std::time::Duration;

use access::Access;
use frontend::FrontendConfig;
use model::Labels;
use stdx::ByteSize;
use tokio::sync::watch;

use crate::backend::BuildInfo;
use crate::description::Control;

/// The configuration of the API. The defaults are those of a Prometheus server.
#[derive(Clone, Debug)]
pub struct ApiConfig {
    /// The prefix of all paths, such as `/prometheus`; empty or `/` for none.
    pub route_prefix: String,
    /// The path of the external URL. Without a route prefix, all routes also exist below it, and redirects lead there.
    pub external_path: String,
    /// The allowed CORS origins: a regular expression for the whole origin.
    pub cors_origin: String,
    /// Who may do what. Without it, every request may read, and flags decide about changes.
    pub access: Option<Access>,
    /// The maximum number of concurrent queries. Others are queued.
    pub max_concurrent_queries: usize,
    /// The memory limit of a query.
    pub query_memory: ByteSize,
    /// The memory for all requests that are being received.
    pub receiving_memory: ByteSize,
    /// How long queries are sliced and cached.
    pub frontend: FrontendConfig,
    /// The controls whose flag is set, so that requests need not be local.
    pub open_controls: Vec<Control>,
    /// Whether local requests and users may reload the configuration and change the log level without the flags for that.
    pub lifecycle_is_enabled: bool,
    /// Whether the routes that delete series and write snapshots are enabled.
    pub admin_is_enabled: bool,
    /// Whether the configuration API of Mimir's ruler is served.
    pub rule_config_is_enabled: bool,
    /// Whether per-step statistics are available: `promql-per-step-stats`.
    pub per_step_stats: bool,
    /// Whether query costs are estimated and limited: `query-cost`.
    pub query_cost_is_enabled: bool,
    /// Whether `/search/*` is enabled: `search-api`.
    pub search_is_enabled: bool,
    /// The maximum `limit` of a search; 0 means no maximum.
    pub search_max_limit: usize,
    /// The maximum number of concurrent remote reads. Others are queued.
    pub max_concurrent_remote_reads: usize,
    /// The maximum number of samples per query of a remote read that is not streamed; 0 means no limit.
    pub remote_read_sample_limit: u64,
    /// The approximate maximum size of the frames of a streamed remote read, which may exceed it by one chunk.
    pub remote_read_frame_bytes: usize,
    /// The web application; without it, there is a small page for queries.
    pub assets: &'static [Asset],
    /// The id of the first query. Those of two queriers must not overlap.
    pub first_query_id: u64,
    /// The pages of the manual.
    pub manual: &'static [ManualPage],
    /// Whether `/write` accepts samples.
    pub remote_write_is_enabled: bool,
    /// Whether `/otlp/v1/metrics` accepts samples.
    pub otlp_is_enabled: bool,
    /// Whether the API of Pushgateway is served.
    pub pushgateway_is_enabled: bool,
    /// Whether `/write` and `/api/v2/write` accept Influx line protocol.
    pub influx_is_enabled: bool,
    /// Whether start timestamps of received samples are passed to storage: `st-storage` or `created-timestamp-zero-ingestion`.
    pub start_timestamps_are_stored: bool,
    /// The labels added to series that are sent to other servers. A reload may change them.
    pub external_labels: watch::Receiver<Labels>,
    /// Build information.
    pub build: BuildInfo,
}

/// The connection limits and timeouts of a server.
#[derive(Clone, Copy, Debug)]
pub struct ServeConfig {
    /// The maximum number of open connections. For a further one, the one that has been idle longest is closed.
    pub max_connections: usize,
    /// The timeout for reading the head of a request, and for each further part of its body.
    pub read_timeout: Duration,
    /// How long a client may stop reading a streamed response before it is aborted.
    pub stall_timeout: Duration,
    /// How long requests may continue when the server stops.
    pub grace: Duration,
}

/// A page of the manual.
#[derive(Clone, Copy, Debug)]
pub struct ManualPage {
    /// Its path below `docs`.
    pub path: &'static str,
    /// Its content.
    pub html: &'static str,
}

impl Default for ApiConfig {
    fn default() -> Self {
        Self {
            route_prefix: String::new(),
            external_path: String::new(),
            cors_origin: ".*".to_owned(),
            access: None,
            max_concurrent_queries: 20,
            // A matrix of thirty million values; twenty such queries at a time take ten gigabytes.
            query_memory: ByteSize::mib(512),
            receiving_memory: ByteSize::mib(512),
            frontend: FrontendConfig::default(),
            open_controls: Vec::new(),
            lifecycle_is_enabled: false,
            admin_is_enabled: false,
            rule_config_is_enabled: false,
            per_step_stats: false,
            query_cost_is_enabled: false,
            search_is_enabled: false,
            search_max_limit: 10_000,
            max_concurrent_remote_reads: 10,
            remote_read_sample_limit: 50_000_000,
            remote_read_frame_bytes: 1 << 20,
            assets: &[],
            first_query_id: 0,
            manual: &[],
            remote_write_is_enabled: false,
            otlp_is_enabled: false,
            pushgateway_is_enabled: false,
            influx_is_enabled: false,
            start_timestamps_are_stored: false,
            external_labels: watch::channel(Labels::empty()).1,
            build: BuildInfo::default(),
        }
    }
}

impl Default for ServeConfig {
    fn default() -> Self {
        Self {
            max_connections: 512,
            read_timeout: Duration::from_secs(5 * 60),
            // As long as a query may take.
            stall_timeout: Duration::from_secs(2 * 60),
            // As long as a dashboard's query usually takes; clients ask another server again.
            grace: Duration::from_secs(5),
        }
    }
}

impl ApiConfig {
    /// The prefix under which users see the pages, without slashes at its ends.
    pub(crate) fn public_prefix(&self) -> &str {
        match [&self.route_prefix, &self.external_path].map(|path| path.trim_matches('/')) {
            ["", external] if is_valid_prefix(external) => external,
            [prefix, _] => prefix,
        }
    }
}

pub(crate) fn is_valid_prefix(prefix: &str) -> bool {
    prefix.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-._~/".contains(&byte)) && !prefix.contains("//")
}

/// A file of the web application. The name of each but `index.html` contains a hash of its content.
#[derive(Clone, Copy, Debug)]
pub struct Asset {
    /// The path, such as `assets/main.js`.
    pub path: &'static str,
    /// The content.
    pub plain: &'static [u8],
    /// The same, compressed with gzip.
    pub gzip: &'static [u8],
    /// The same, compressed with Brotli.
    pub brotli: &'static [u8],
}
