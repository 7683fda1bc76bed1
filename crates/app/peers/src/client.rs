//! The client, and the requests that it makes.

use std::path::Path;
use std::time::Duration;

use api::{RuleGroups, TargetMetadata, TargetStates, Targets};
use bytes::Bytes;
use cluster_status::ClusterStatus;
use config::RealFiles;
use http::{HeaderValue, Method, StatusCode};
use http_body_util::{BodyExt, Limited};
use http_client::{HttpClient, HttpClientConfig, Request};
use model::TenantId;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use stdx::Clock;

/// The timeout of a request.
const LIMIT: Duration = Duration::from_secs(5);
/// The largest response: the targets of a large scraper.
const ANSWER_BYTES: u64 = 256 << 20;

/// The client for other processes. Cheap to clone.
#[derive(Clone)]
pub struct Peers {
    client: HttpClient,
}

/// Why a request to another process failed.
#[derive(Debug, thiserror::Error)]
pub enum PeerError {
    /// There was no complete response.
    #[error("{0}")]
    NoAnswer(String),
    /// The process answered with this status and body.
    #[error("{0}: {1}")]
    Status(StatusCode, String),
    /// The response is not the expected message.
    #[error("invalid response: {0}")]
    Invalid(serde_json::Error),
}

/// A successful response of the API.
#[derive(Deserialize)]
struct Response<T> {
    data: T,
    #[serde(default)]
    warnings: Vec<String>,
}

impl Peers {
    /// A client with the settings of `--http.config.file`.
    ///
    /// # Errors
    /// If the configuration file or the settings in it are invalid.
    pub fn new(http_config: Option<&Path>, clock: Clock) -> Result<Self, String> {
        let client = HttpClient::new(http_settings(http_config)?, clock).map_err(|error| error.to_string())?;
        Ok(Self { client })
    }

    /// The targets that another scraper has for a tenant. The address may be a URL with a path.
    ///
    /// # Errors
    /// If the request fails, or the response is invalid.
    pub async fn targets(&self, address: &str, tenant: &TenantId, states: TargetStates) -> Result<Targets, PeerError> {
        let state = match states {
            TargetStates::Active => "active",
            TargetStates::Dropped => "dropped",
            TargetStates::Any => "any",
        };
        let url = format!("{}/api/v1/targets?scope=process&owners=true&state={state}", url_of(address));
        let Response { data, warnings } = self.get(&url, Some(tenant)).await?;
        Ok(Targets { warnings, ..data })
    }

    /// The metadata of one metric or of all, from the targets of another scraper.
    ///
    /// # Errors
    /// If the request fails, or the response is invalid.
    pub async fn target_metadata(
        &self,
        address: &str,
        tenant: &TenantId,
        metric: Option<&str>,
    ) -> Result<Vec<TargetMetadata>, PeerError> {
        // A request for all metrics returns the metric with each item, and needs no escaping of the name.
        let url = format!("{}/api/v1/targets/metadata?scope=process", url_of(address));
        let mut all: Vec<TargetMetadata> = self.get(&url, Some(tenant)).await?.data;
        all.retain(|found| metric.is_none_or(|metric| metric == &*found.metric));
        Ok(all)
    }

    /// The rule groups of another ruler.
    ///
    /// # Errors
    /// If the request fails, or the response is invalid.
    pub async fn rule_groups(&self, address: &str, tenant: &TenantId) -> Result<RuleGroups, PeerError> {
        let url = format!("{}/api/v1/rules?scope=process&lint=true", url_of(address));
        let Response { data, warnings } = self.get(&url, Some(tenant)).await?;
        Ok(RuleGroups { warnings, ..data })
    }

    /// The PrometheusRule objects that a scraper offers, unless they have the hash `known`. The default, if it has no such route.
    ///
    /// # Errors
    /// If the request fails, or the response is invalid.
    pub async fn rule_objects<Offer: DeserializeOwned + Default>(
        &self,
        address: &str,
        known: &str,
    ) -> Result<Offer, PeerError> {
        match self.get(&format!("{}/api/v1/rules/objects?known={known}", url_of(address)), None).await {
            // The scraper or its gateway has an older version.
            Err(PeerError::Status(StatusCode::NOT_FOUND, _)) => Ok(Offer::default()),
            response => response.map(|response| response.data),
        }
    }

    /// The status of the cluster that a process belongs to.
    ///
    /// # Errors
    /// If the request fails, or the response is invalid.
    pub async fn cluster_status(&self, address: &str) -> Result<ClusterStatus, PeerError> {
        let response = self.get(&format!("{}/api/v1/status/cluster", url_of(address)), None).await?;
        ClusterStatus::from_json(response.data).map_err(PeerError::Invalid)
    }

    /// The `--storage.path` of a process, on its machine.
    ///
    /// # Errors
    /// If the process does not answer, or does not show it.
    pub async fn data_directory(&self, address: &str) -> Result<std::path::PathBuf, PeerError> {
        let text = async |route: &str, name: &str| {
            let url = format!("{}/api/v1/status/{route}", url_of(address));
            let mut data: serde_json::Value = self.get(&url, None).await?.data;
            serde_json::from_value::<String>(data.get_mut(name).map(serde_json::Value::take).unwrap_or_default())
                .map_err(PeerError::Invalid)
        };
        Ok(Path::new(&text("runtimeinfo", "CWD").await?).join(text("flags", "storage.path").await?))
    }

    /// The reply of another querier to the request for a slice. Only the head of the response has a timeout.
    ///
    /// # Errors
    /// If the request fails, or the reply exceeds `max_bytes`.
    pub async fn query_slice(
        &self,
        address: &str,
        tenant: &TenantId,
        body: Bytes,
        max_bytes: u64,
    ) -> Result<Bytes, PeerError> {
        let url = format!("{}/api/v1/query_slice", url_of(address));
        let request = Request { method: Method::POST, body, ..request(&url, Some(tenant))? };
        let response = self.client.open(request).await.map_err(|error| PeerError::NoAnswer(error.to_string()))?;
        let status = response.status();
        let body = Limited::new(response.into_body(), usize::try_from(max_bytes).unwrap_or(usize::MAX)).collect().await;
        successful(status, body.map_err(|error| PeerError::NoAnswer(error.to_string()))?.to_bytes())
    }

    async fn get<T: DeserializeOwned>(&self, url: &str, tenant: Option<&TenantId>) -> Result<Response<T>, PeerError> {
        let request = Request { max_bytes: ANSWER_BYTES, ..request(url, tenant)? };
        let response = self.client.send(request).await.map_err(|error| PeerError::NoAnswer(error.to_string()))?;
        let body = response.decoded(ANSWER_BYTES).map_err(|error| PeerError::NoAnswer(error.to_string()))?;
        serde_json::from_slice(&successful(response.status, body)?).map_err(PeerError::Invalid)
    }
}

/// A GET request of a tenant, or of an operator.
fn request(url: &str, tenant: Option<&TenantId>) -> Result<Request, PeerError> {
    let uri = url.parse().map_err(|error| PeerError::NoAnswer(format!("{url}: {error}")))?;
    let mut request = Request::get(uri, LIMIT);
    if let Some(tenant) = tenant.and_then(|tenant| HeaderValue::from_str(tenant.as_str()).ok()) {
        request.headers.insert("x-scope-orgid", tenant);
    }
    Ok(request)
}

/// The body of a response, if its status reports success.
fn successful(status: StatusCode, body: Bytes) -> Result<Bytes, PeerError> {
    if status.is_success() {
        Ok(body)
    } else {
        Err(PeerError::Status(status, String::from_utf8_lossy(&body).trim().to_owned()))
    }
}

/// The settings of `--http.config.file`.
///
/// # Errors
/// The mistakes in the file.
pub fn http_settings(file: Option<&Path>) -> Result<HttpClientConfig, String> {
    let Some(file) = file else { return Ok(HttpClientConfig::default()) };
    let loaded = config::load_http(file, &RealFiles).map_err(|errors| format!("--http.config.file: {errors}"))?;
    Ok(loaded.client())
}

/// The URL of a process with this address, which has a scheme if its server speaks TLS.
fn url_of(address: &str) -> String {
    if address.contains("://") { address.to_owned() } else { format!("http://{address}") }
}
