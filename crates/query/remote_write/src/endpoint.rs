//! One entry of `remote_write`, for one of its tenants.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use config::remote_write::RemoteWrite;
use config::tenants;
use http::HeaderValue;
use http_client::{HttpClient, HttpClientConfig, Method, Request, parse_headers, parse_url};
use model::{Labels, NameScheme, TargetId, TenantId};
use parking_lot::Mutex;
use simd::xxhash::xxh3_128;
use stdx::{Clock, Instant};
use tokio::sync::Semaphore;

use crate::cloud::Cloud;
use crate::combiner::Combiner;
use crate::error::SettingsError;
use crate::metadata::MetadataCache;
use crate::metrics::{EndpointLabels, EndpointMetrics};
use crate::sender::Shared;

/// The shortest time between two warnings about an endpoint.
const WARNING_INTERVAL: Duration = Duration::from_secs(10);
/// How long a failure is shown to users.
const PROBLEM_LIFETIME: Duration = Duration::from_secs(60);
/// How much of a response is read.
const MAX_RESPONSE_BYTES: u64 = 1 << 20;

/// Everything in a configuration that concerns an endpoint.
#[derive(Clone, PartialEq)]
pub(crate) struct Settings {
    /// Names the progress: see `docs/formats/remote-write.md`.
    pub(crate) id: u128,
    pub(crate) tenant: TenantId,
    pub(crate) remote: RemoteWrite,
    pub(crate) external_labels: Labels,
    names: NameScheme,
}

impl Settings {
    /// Each with the position of its entry. `own` is the tenant of entries that name none.
    pub(crate) fn all(config: &config::Config, external_labels: &Labels, own: &TenantId) -> Vec<(usize, Self)> {
        let mut all = Vec::new();
        let mut seen = BTreeMap::<(TenantId, String), u32>::new();
        for (index, written) in config.remote_write.iter().enumerate() {
            let key = if written.name.is_empty() { shown_url(written) } else { written.name.clone() };
            for tenant in tenants::named_or(&written.tenants, own) {
                let count = seen.entry((tenant.clone(), key.clone())).or_default();
                *count += 1;
                // Without the list, a further tenant interrupts no other.
                let mut remote = RemoteWrite { tenants: Vec::new(), ..written.clone() };
                if !written.tenants.is_empty() {
                    tenants::add_header(&mut remote.headers, &remote.http, &tenant);
                }
                let id = xxh3_128(format!("{count} {key}").as_bytes());
                let names = config.global.names();
                all.push((index, Self { id, tenant, remote, external_labels: external_labels.clone(), names }));
            }
        }
        all
    }

    /// Whether both have the same progress.
    pub(crate) fn continues(&self, other: &Self) -> bool {
        self.id == other.id && self.tenant == other.tenant
    }
}

/// The URL without its password.
fn shown_url(remote: &RemoteWrite) -> String {
    remote.url.as_ref().map(|url| url.redacted()).unwrap_or_default()
}

/// An endpoint, with what its partitions in this process share.
pub(crate) struct Endpoint {
    pub(crate) settings: Settings,
    pub(crate) shared: Arc<Shared>,
    /// When it was configured.
    pub(crate) created_ms: i64,
    pub(crate) relabel: Vec<relabel::Rule>,
    pub(crate) client: HttpClient,
    pub(crate) cloud: Cloud,
    /// A request without a body.
    pub(crate) request: Request,
    /// Limits the number of concurrent requests.
    pub(crate) permits: Semaphore,
    pub(crate) combiner: Combiner,
    pub(crate) metadata: MetadataCache,
    pub(crate) labels: EndpointLabels,
    pub(crate) metrics: EndpointMetrics,
    last_warning: Mutex<Option<(Instant, String)>>,
    is_removed: AtomicBool,
}

impl Endpoint {
    pub(crate) fn new(settings: Settings, shared: Arc<Shared>) -> Result<Self, SettingsError> {
        let remote = &settings.remote;
        let clock = &shared.env.clock;
        let relabel = config::relabel::compile(&remote.write_relabel_configs, settings.names)?;
        let http = HttpClientConfig { round_robin_dns: remote.round_robin_dns, ..remote.http.client() };
        let name = if remote.name.is_empty() { format!("{:06x}", settings.id >> 104) } else { remote.name.clone() };
        let name = if settings.tenant == shared.config.tenant { name } else { format!("{}:{name}", settings.tenant) };
        let labels = [("remote_name", name), ("url", shown_url(remote))];
        Ok(Self {
            created_ms: clock.wall_ms(),
            relabel,
            client: HttpClient::new(http, clock.clone())?,
            cloud: Cloud::new(cloud_auth::Environment::of_process(clock.clone())),
            request: request_of(remote)?,
            permits: Semaphore::new((remote.queue_config.max_shards as usize).min(Semaphore::MAX_PERMITS)),
            combiner: Combiner::default(),
            metadata: MetadataCache::default(),
            metrics: shared.metrics.of(&labels),
            labels,
            last_warning: Mutex::default(),
            is_removed: AtomicBool::new(false),
            settings,
            shared,
        })
    }

    pub(crate) fn remote(&self) -> &RemoteWrite {
        &self.settings.remote
    }

    pub(crate) fn clock(&self) -> &Clock {
        &self.shared.env.clock
    }

    /// The id of a partition, which decides its owner.
    pub(crate) fn item(&self, partition: u32) -> TargetId {
        TargetId(xxh3_128(format!("{} {} {partition}", self.settings.tenant, self.settings.id).as_bytes()))
    }

    /// Records that the configuration does not have the endpoint any more.
    pub(crate) fn set_removed(&self) {
        self.is_removed.store(true, Ordering::Relaxed);
    }

    pub(crate) fn is_removed(&self) -> bool {
        self.is_removed.load(Ordering::Relaxed)
    }

    /// Logs a failure, and keeps it for [`Self::problem`], unless there has just been another one.
    pub(crate) fn warn(&self, error: String) {
        let now = self.clock().now();
        let mut last = self.last_warning.lock();
        if last.as_ref().is_none_or(|(at, _)| now - *at >= WARNING_INTERVAL) {
            let [(_, remote_name), (_, url)] = &self.labels;
            tracing::warn!(remote_name, url, error, "remote write failed");
            *last = Some((now, error));
        }
    }

    /// A recent failure.
    pub(crate) fn problem(&self) -> Option<String> {
        let (at, error) = self.last_warning.lock().clone()?;
        let is_recent = self.clock().now() - at < PROBLEM_LIFETIME;
        let tenant = &self.settings.tenant;
        let of = if *tenant == self.shared.config.tenant { String::new() } else { format!(" of tenant {tenant}") };
        is_recent.then(|| format!("Remote write{of} to {} failed: {error}", shown_url(self.remote())))
    }
}

fn request_of(remote: &RemoteWrite) -> Result<Request, SettingsError> {
    let uri = parse_url(remote.url.as_ref().map_or("", |url| url.as_str()))?;
    let mut headers = parse_headers(&remote.headers)?;
    let (content_type, version) = match remote.is_version_2() {
        true => ("application/x-protobuf;proto=io.prometheus.write.v2.Request", "2.0.0"),
        false => ("application/x-protobuf", "0.1.0"),
    };
    for (name, value) in [
        ("content-encoding", "snappy"),
        ("content-type", content_type),
        ("user-agent", concat!("Ringwood/", env!("CARGO_PKG_VERSION"))),
        ("x-prometheus-remote-write-version", version),
    ] {
        headers.insert(name, HeaderValue::from_static(value));
    }
    let request = Request::get(uri, remote.remote_timeout);
    Ok(Request { method: Method::POST, headers, max_bytes: MAX_RESPONSE_BYTES, ..request })
}
