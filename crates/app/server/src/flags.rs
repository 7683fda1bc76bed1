//! The command line flags and environment variables.

mod kubernetes;
mod listen;
mod prometheus;
mod rules;
mod shown;

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use clap::Parser;
use model::{RingName, TenantId};
use rocks_device::Durability;
use shared_flags::{ClusterTlsFlags, duration, scrape_ring, setting, tenant};
use stdx::ByteSize;

use self::listen::listen_address;
use self::prometheus::count;
use crate::roles::Role;

pub(crate) use kubernetes::KubernetesFlags;
pub(crate) use rules::RuleFlags;
pub use shown::read_command_line;

/// Server flags. Each can also be set by an environment variable: `--storage.path` by `RINGWOOD_STORAGE_PATH`.
#[derive(Clone, Debug, Parser)]
pub struct ServerFlags {
    /// Prometheus configuration file. By default, the process scrapes itself, and a node_exporter at localhost:9100 if one is
    /// running.
    #[arg(long = "config.file", env = "RINGWOOD_CONFIG_FILE")]
    pub(crate) config_file: Option<PathBuf>,
    /// Address to listen on for the HTTP API, the web page and metrics. Can be specified multiple times; other processes use
    /// the first one.
    #[arg(long = "web.listen-address", env = "RINGWOOD_WEB_LISTEN_ADDRESS", default_value = "0.0.0.0:9090", value_parser = listen_address)]
    pub(crate) web_listen_addresses: Vec<SocketAddr>,
    /// Web configuration file, as in Prometheus: TLS, client certificates, users, headers. It is read again when it changes.
    #[arg(long = "web.config.file", env = "RINGWOOD_WEB_CONFIG_FILE")]
    pub(crate) web_config_file: Option<PathBuf>,
    /// HTTP client configuration file for requests to the HTTP servers of other scrapers, as `promtool` takes it: credentials and
    /// TLS settings, if these have a web configuration file.
    #[arg(long = "http.config.file", env = "RINGWOOD_HTTP_CONFIG_FILE")]
    pub(crate) http_config_file: Option<PathBuf>,
    /// URL under which this process is reachable from outside, for links; or only its path. Default: `http://`, the host name and the port.
    #[arg(long = "web.external-url", env = "RINGWOOD_WEB_EXTERNAL_URL")]
    pub(crate) web_external_url: Option<String>,
    /// Prefix of all HTTP paths.
    #[arg(long = "web.route-prefix", env = "RINGWOOD_WEB_ROUTE_PREFIX", default_value = "")]
    pub(crate) web_route_prefix: String,
    /// Regular expression for the origins that cross-origin requests may come from.
    #[arg(long = "web.cors.origin", env = "RINGWOOD_WEB_CORS_ORIGIN", default_value = ".*")]
    pub(crate) web_cors_origin: String,
    /// Enable reload via HTTP request to `/-/reload`. SIGHUP always reloads.
    #[arg(
        long = "web.enable-lifecycle",
        env = "RINGWOOD_WEB_ENABLE_LIFECYCLE",
        default_value_t = true,
        num_args = 0..=1,
        default_missing_value = "true",
        action = clap::ArgAction::Set
    )]
    pub(crate) web_enable_lifecycle: bool,
    /// Accept samples by remote write, 1.0 and 2.0, at `/api/v1/write`.
    #[arg(long = "web.enable-remote-write-receiver", env = "RINGWOOD_WEB_ENABLE_REMOTE_WRITE_RECEIVER")]
    pub(crate) web_enable_remote_write_receiver: bool,
    /// Accept metrics of OpenTelemetry (OTLP over HTTP) at `/api/v1/otlp/v1/metrics`.
    #[arg(long = "web.enable-otlp-receiver", env = "RINGWOOD_WEB_ENABLE_OTLP_RECEIVER")]
    pub(crate) web_enable_otlp_receiver: bool,
    /// Accept metrics of OpenTelemetry by gRPC at this address, with the TLS settings and users of `--web.config.file`. Without a value:
    /// 0.0.0.0:4317.
    #[arg(
        long = "otlp.grpc.listen-address",
        env = "RINGWOOD_OTLP_GRPC_LISTEN_ADDRESS",
        num_args = 0..=1,
        default_missing_value = "0.0.0.0:4317",
        value_parser = listen_address
    )]
    pub(crate) otlp_grpc_listen_address: Option<SocketAddr>,
    /// Accept metrics of batch jobs at `/metrics/job/…`, as Pushgateway does, and store their last values in every scrape interval.
    #[arg(long = "web.enable-pushgateway", env = "RINGWOOD_WEB_ENABLE_PUSHGATEWAY")]
    pub(crate) web_enable_pushgateway: bool,
    /// Accept Influx line protocol at `/write` and `/api/v2/write`, as Telegraf sends it.
    #[arg(long = "web.enable-influx-receiver", env = "RINGWOOD_WEB_ENABLE_INFLUX_RECEIVER")]
    pub(crate) web_enable_influx_receiver: bool,
    /// The label that names the replica of an HA pair in pushed series. One replica is stored for each target, without this label.
    /// Empty: all series are stored as they are.
    #[arg(long = "receiver.replica-label", env = "RINGWOOD_RECEIVER_REPLICA_LABEL", default_value = "__replica__")]
    pub(crate) receiver_replica_label: String,
    /// The label that names the HA pair. Series without it are stored as they are.
    #[arg(long = "receiver.cluster-label", env = "RINGWOOD_RECEIVER_CLUSTER_LABEL", default_value = "cluster")]
    pub(crate) receiver_cluster_label: String,
    /// Maximum number of connections.
    #[arg(long = "web.max-connections", env = "RINGWOOD_WEB_MAX_CONNECTIONS", default_value_t = 512)]
    pub(crate) web_max_connections: usize,
    /// Maximum `limit` of a search (`--enable-feature=search-api`). 0: no limit.
    #[arg(long = "web.search.max-limit", env = "RINGWOOD_WEB_SEARCH_MAX_LIMIT", default_value_t = 10_000)]
    pub(crate) web_search_max_limit: usize,
    /// Base path for the data of this process.
    #[arg(
        long = "storage.path",
        visible_alias = "storage.tsdb.path",
        env = "RINGWOOD_STORAGE_PATH",
        default_value = "data"
    )]
    pub(crate) storage_path: PathBuf,
    /// How long samples stay on local disks after their block is in the bucket.
    #[arg(long = "storage.local-retention", env = "RINGWOOD_STORAGE_LOCAL_RETENTION", default_value = "6h", value_parser = duration)]
    pub(crate) storage_local_retention: Duration,
    /// How long blocks are kept in the bucket, as in Prometheus. Older ones are deleted. The value of all ingesters should be the same.
    /// Default: for ever.
    #[arg(long = "storage.tsdb.retention.time", env = "RINGWOOD_STORAGE_TSDB_RETENTION_TIME", value_parser = duration)]
    pub(crate) storage_retention_time: Option<Duration>,
    /// Maximum size of the blocks of a tenant in the bucket. The oldest ones are deleted. Default: no limit.
    #[arg(long = "storage.tsdb.retention.size", env = "RINGWOOD_STORAGE_TSDB_RETENTION_SIZE")]
    pub(crate) storage_retention_size: Option<ByteSize>,
    /// Maximum memory for recent samples. Above it, new series are refused.
    #[arg(long = "storage.memory-limit", env = "RINGWOOD_STORAGE_MEMORY_LIMIT", default_value = "8GiB")]
    pub(crate) storage_memory_limit: ByteSize,
    /// Size of an ingester's files above which new series are refused. Default: no limit.
    #[arg(long = "storage.disk-limit", env = "RINGWOOD_STORAGE_DISK_LIMIT")]
    pub(crate) storage_disk_limit: Option<ByteSize>,
    /// Maximum bytes of log entries that all shards of this process replay when it starts: snapshots are taken accordingly.
    /// Meta replays 4 MiB at most.
    #[arg(
        long = "storage.max-replay-bytes",
        visible_alias = "storage.snapshot-bytes",
        env = "RINGWOOD_STORAGE_MAX_REPLAY_BYTES",
        default_value = "128MiB"
    )]
    pub(crate) storage_max_replay_bytes: ByteSize,
    /// When a write is acknowledged: fsync (it survives a power loss) or memory (it survives the end of the process).
    #[arg(long = "durability", env = "RINGWOOD_DURABILITY", default_value = "fsync")]
    pub(crate) durability: Durability,
    /// Only log messages with this severity or above: debug, info, warn or error.
    #[arg(long = "log.level", env = "RINGWOOD_LOG_LEVEL", default_value = "info")]
    pub(crate) log_level: String,
    /// Format of log messages: logfmt or json.
    #[arg(long = "log.format", env = "RINGWOOD_LOG_FORMAT", default_value = "logfmt")]
    pub(crate) log_format: String,
    /// Maximum time a query may take before being aborted.
    #[arg(long = "query.timeout", env = "RINGWOOD_QUERY_TIMEOUT", default_value = "2m", value_parser = duration)]
    pub(crate) query_timeout: Duration,
    /// Maximum number of queries executed concurrently.
    #[arg(long = "query.max-concurrency", env = "RINGWOOD_QUERY_MAX_CONCURRENCY", default_value_t = 20)]
    pub(crate) query_max_concurrency: usize,
    /// Maximum number of samples a single query can load into memory.
    #[arg(long = "query.max-samples", env = "RINGWOOD_QUERY_MAX_SAMPLES", default_value_t = 50_000_000, value_parser = count)]
    pub(crate) query_max_samples: u64,
    /// Evaluate aggregations on the ingesters where the result is the same.
    #[arg(
        long = "query.push-down",
        env = "RINGWOOD_QUERY_PUSH_DOWN",
        default_value_t = true,
        action = clap::ArgAction::Set
    )]
    pub(crate) query_push_down: bool,
    /// Maximum number of concurrent remote read calls.
    #[arg(
        long = "storage.remote.read-concurrent-limit",
        env = "RINGWOOD_STORAGE_REMOTE_READ_CONCURRENT_LIMIT",
        default_value_t = 10
    )]
    pub(crate) storage_remote_read_concurrent_limit: usize,
    /// Maximum number of samples returned for one query of a remote read, unless it is streamed. 0: no limit.
    #[arg(
        long = "storage.remote.read-sample-limit",
        env = "RINGWOOD_STORAGE_REMOTE_READ_SAMPLE_LIMIT",
        default_value_t = 50_000_000,
        value_parser = count
    )]
    pub(crate) storage_remote_read_sample_limit: u64,
    /// Maximum number of bytes in a frame of a streamed remote read; a frame has at least one chunk.
    #[arg(
        long = "storage.remote.read-max-bytes-in-frame",
        env = "RINGWOOD_STORAGE_REMOTE_READ_MAX_BYTES_IN_FRAME",
        default_value_t = 1 << 20
    )]
    pub(crate) storage_remote_read_max_bytes_in_frame: usize,
    /// How long after its timestamp a sample may be stored, and still be sent by `remote_write`. Outages of the endpoint may be longer.
    #[arg(long = "storage.remote.write-late-window", env = "RINGWOOD_STORAGE_REMOTE_WRITE_LATE_WINDOW", default_value = "6h", value_parser = duration)]
    pub(crate) storage_remote_write_late_window: Duration,
    /// Maximum memory of a single query.
    #[arg(long = "query.memory-limit", env = "RINGWOOD_QUERY_MEMORY_LIMIT", default_value = "512MiB")]
    pub(crate) query_memory_limit: ByteSize,
    /// Maximum lookback for instant vector selectors.
    #[arg(long = "query.lookback-delta", env = "RINGWOOD_QUERY_LOOKBACK_DELTA", default_value = "5m", value_parser = duration)]
    pub(crate) query_lookback_delta: Duration,
    /// Size of the cache for block pages (unused if the bucket is a local directory, which the operating system caches). The
    /// index cache gets half as much in addition.
    #[arg(long = "query.cache-bytes", env = "RINGWOOD_QUERY_CACHE_BYTES", default_value = "256MiB")]
    pub(crate) query_cache_bytes: ByteSize,
    /// Comma separated feature names to enable, as in Prometheus: those for queries, exemplar-storage (ingesters), st-storage,
    /// openmetrics2 and zstd-scrape (scrapers), otlp-deltatocumulative or otlp-native-delta-ingestion (receivers).
    #[arg(long = "enable-feature", env = "RINGWOOD_ENABLE_FEATURE", value_delimiter = ',')]
    pub(crate) enable_feature: Vec<String>,
    /// Comma separated roles of this process: scraper, ingester, querier, ruler, receiver, gateway, or all but gateway.
    #[arg(long = "role", env = "RINGWOOD_ROLE", default_value = "all", value_delimiter = ',')]
    pub(crate) role: Vec<Role>,
    /// gRPC addresses of ingesters to join the cluster through, separated by commas.
    #[arg(long = "cluster.peers", env = "RINGWOOD_CLUSTER_PEERS", value_delimiter = ',')]
    pub(crate) cluster_peers: Vec<String>,
    /// Address of a gateway, for a scraper in another network than the ingesters; instead of --cluster.peers.
    #[arg(long = "cluster.gateway", env = "RINGWOOD_CLUSTER_GATEWAY", conflicts_with = "cluster_peers")]
    pub(crate) cluster_gateway: Option<String>,
    #[command(flatten)]
    pub(crate) tls: ClusterTlsFlags,
    /// Number of new ingesters that form a new cluster together. 0: join an existing one.
    #[arg(long = "cluster.bootstrap-expect", env = "RINGWOOD_CLUSTER_BOOTSTRAP_EXPECT")]
    pub(crate) cluster_bootstrap_expect: Option<u32>,
    /// Raise the cluster's feature level once all processes have supported the next one for this long. Until then, all of them
    /// can return to the previous version. `ctl finalize` raises it at once.
    #[arg(long = "cluster.finalize-after", env = "RINGWOOD_CLUSTER_FINALIZE_AFTER", default_value = "1d", value_parser = duration)]
    pub(crate) cluster_finalize_after: Duration,
    /// Availability zone of this process. The replicas of a shard are spread over zones.
    #[arg(long = "cluster.zone", env = "RINGWOOD_CLUSTER_ZONE", default_value = "")]
    pub(crate) cluster_zone: String,
    /// gRPC address that other processes connect to, if it is not that of `--grpc.listen-address`.
    #[arg(long = "cluster.advertise-address", env = "RINGWOOD_CLUSTER_ADVERTISE_ADDRESS")]
    pub(crate) cluster_advertise_address: Option<String>,
    /// HTTP address that other processes connect to, if it is not that of `--web.listen-address`.
    #[arg(long = "web.advertise-address", env = "RINGWOOD_WEB_ADVERTISE_ADDRESS")]
    pub(crate) web_advertise_address: Option<String>,
    /// Name of the scraper, which must be the same after a restart. Default: its HTTP address.
    #[arg(long = "scrape.name", env = "RINGWOOD_SCRAPE_NAME")]
    pub(crate) scrape_name: Option<String>,
    /// Ring of the scraper: the scrapers with the same configuration and network, such as those of one Kubernetes cluster, share
    /// its targets. Each ring needs a name, except for one.
    #[arg(long = "scrape.ring", env = "RINGWOOD_SCRAPE_RING", default_value = "", hide_default_value = true, value_parser = scrape_ring)]
    pub(crate) scrape_ring: RingName,
    /// Tenant of the scraped samples, unless a target has the label `__tenant_id__` after relabelling.
    #[arg(long = "scrape.tenant", env = "RINGWOOD_SCRAPE_TENANT", default_value = TenantId::DEFAULT, value_parser = tenant)]
    pub(crate) scrape_tenant: TenantId,
    /// File to which each acknowledged scrape is written, for tests.
    #[arg(long = "scrape.journal", env = "RINGWOOD_SCRAPE_JOURNAL", hide = true)]
    pub(crate) scrape_journal: Option<PathBuf>,
    /// Maximum memory for scrapes that are not yet delivered to ingesters.
    #[arg(long = "scrape.buffer", env = "RINGWOOD_SCRAPE_BUFFER", default_value = "256MiB")]
    pub(crate) scrape_buffer: ByteSize,
    /// Directory in which a scraper keeps scrapes that are not delivered within five seconds. After a restart they are delivered,
    /// and the scraper continues with its last targets even if the cluster is not reachable.
    #[arg(long = "scrape.buffer-path", env = "RINGWOOD_SCRAPE_BUFFER_PATH")]
    pub(crate) scrape_buffer_path: Option<PathBuf>,
    /// Maximum size of the files in `--scrape.buffer-path`.
    #[arg(long = "scrape.buffer-path-size", env = "RINGWOOD_SCRAPE_BUFFER_PATH_SIZE", default_value = "8GiB")]
    pub(crate) scrape_buffer_path_size: ByteSize,
    #[command(flatten)]
    pub(crate) kubernetes: KubernetesFlags,
    #[command(flatten)]
    pub(crate) rules: RuleFlags,
    /// Address to listen on for the other processes of the cluster.
    #[arg(long = "grpc.listen-address", env = "RINGWOOD_GRPC_LISTEN_ADDRESS", default_value = "0.0.0.0:9095", value_parser = listen_address)]
    pub(crate) grpc_listen_address: SocketAddr,
    /// Object storage for blocks: file:///directory, s3://bucket/prefix, gs://…, az://…. Default: the directory `bucket` in
    /// `--storage.path`.
    #[arg(long = "bucket.url", env = "RINGWOOD_BUCKET_URL")]
    pub(crate) bucket_url: Option<String>,
    /// Setting of the object storage client, such as aws_endpoint=http://localhost:9000. Defaults come from the usual
    /// environment variables AWS_…, GOOGLE_… and AZURE_….
    #[arg(long = "bucket.setting", env = "RINGWOOD_BUCKET_SETTING", value_delimiter = ',', value_parser = setting)]
    pub(crate) bucket_setting: Vec<(String, String)>,
    /// Number of shards of a new cluster, which can't be changed later. Default: 64, or 4 for a single-process cluster.
    #[arg(long = "shards", env = "RINGWOOD_SHARDS")]
    pub(crate) shards: Option<u32>,
    /// Number of replicas of each shard of a new cluster, limited by the number of nodes.
    #[arg(
        long = "replication-factor",
        visible_alias = "replication",
        env = "RINGWOOD_REPLICATION_FACTOR",
        default_value_t = 3
    )]
    pub replication_factor: u32,
    /// Time range of a block in a new cluster.
    #[arg(
        long = "block.duration",
        visible_alias = "block.window",
        env = "RINGWOOD_BLOCK_DURATION",
        default_value = "2h",
        value_parser = duration
    )]
    pub(crate) block_duration: Duration,
    /// Replace the replicas of an ingester that has sent no heartbeat for this long, if other nodes can hold them. 0: never.
    #[arg(long = "placement.replace-after", env = "RINGWOOD_PLACEMENT_REPLACE_AFTER", default_value = "10m", value_parser = duration)]
    pub(crate) placement_replace_after: Duration,
    /// Move a slot from a shard that has received far more samples than the others for this long to the one that receives
    /// fewest. 0: only `ctl move-slot` moves slots. All nodes must run a version that supports it.
    #[arg(long = "placement.move-slots-after", env = "RINGWOOD_PLACEMENT_MOVE_SLOTS_AFTER", default_value = "0s", value_parser = duration)]
    pub(crate) placement_move_slots_after: Duration,
    /// Give a tenant one slot for this many series, so that a small tenant is in few shards. 0: all tenants use all slots, as the
    /// default tenant always does.
    #[arg(
        long = "placement.tenant-series-per-slot",
        env = "RINGWOOD_PLACEMENT_TENANT_SERIES_PER_SLOT",
        default_value_t = 100_000
    )]
    pub(crate) placement_tenant_series_per_slot: u64,
    /// Take slots from a tenant that has had too many for this long.
    #[arg(long = "placement.shrink-tenants-after", env = "RINGWOOD_PLACEMENT_SHRINK_TENANTS_AFTER", default_value = "5m", value_parser = duration)]
    pub(crate) placement_shrink_tenants_after: Duration,
    /// Maximum bytes per second of copies of shards that an ingester receives. 0: no limit.
    #[arg(
        long = "placement.copy-rate-limit",
        visible_alias = "placement.move-bytes-per-second",
        env = "RINGWOOD_PLACEMENT_COPY_RATE_LIMIT",
        default_value = "50MB"
    )]
    pub(crate) placement_copy_rate_limit: ByteSize,
    /// Maximum time for an orderly shutdown after SIGTERM.
    #[arg(long = "shutdown.deadline", env = "RINGWOOD_SHUTDOWN_DEADLINE", default_value = "30s", value_parser = duration)]
    pub(crate) shutdown_deadline: Duration,
    /// All flags by name, as `/api/v1/status/flags` shows them.
    #[arg(skip)]
    pub(crate) shown: BTreeMap<String, String>,
    /// What is logged about flags of Prometheus that have no effect.
    #[arg(skip)]
    pub(crate) warnings: Vec<String>,
}

/// A duration as Prometheus writes it.
pub(crate) fn span(duration: Duration) -> String {
    model::format_duration(duration.as_millis() as i64)
}

impl ServerFlags {
    /// The same flags without those that name another cluster.
    #[must_use]
    pub fn without_peers(self) -> Self {
        Self { cluster_peers: Vec::new(), cluster_bootstrap_expect: None, ..self }
    }

    /// The first address of the HTTP server.
    pub(crate) fn web_listen_address(&self) -> SocketAddr {
        self.web_listen_addresses[0]
    }

    /// Whether the process has a role. The flag of a protocol makes any process a receiver.
    pub(crate) fn has(&self, role: Role) -> bool {
        self.role.iter().any(|own| *own == role || *own == Role::All && role != Role::Gateway)
            || role == Role::Receiver && self.receives()
    }

    /// Whether the process stores samples that clients write.
    fn receives(&self) -> bool {
        self.web_enable_remote_write_receiver
            || self.web_enable_otlp_receiver
            || self.otlp_grpc_listen_address.is_some()
            || self.web_enable_pushgateway
            || self.web_enable_influx_receiver
    }

    /// The retention of blocks. 0 means no limit.
    pub(crate) fn retention(&self) -> retention::Limits {
        retention::Limits {
            time: self.storage_retention_time.filter(|time| !time.is_zero()),
            size: self.storage_retention_size.filter(|size| size.bytes() > 0),
        }
    }

    /// Whether a feature flag of Prometheus is set.
    pub(crate) fn enables(&self, feature: &str) -> bool {
        self.enable_feature.iter().any(|enabled| enabled == feature)
    }

    /// Whether the process is a whole cluster: its roles are then connected in memory.
    pub(crate) fn is_single_process(&self) -> bool {
        self.cluster_peers.is_empty()
            && self.cluster_gateway.is_none()
            && [Role::Scraper, Role::Ingester, Role::Querier].iter().all(|role| self.has(*role))
    }
}
