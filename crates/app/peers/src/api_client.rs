//! A client of the HTTP API, with the credentials of `--http.config.file`.

use std::path::{Path, PathBuf};
use std::time::Duration;

use bytes::Bytes;
use cluster_status::{ClusterStatus, Event};
use config::RealFiles;
use http::{HeaderValue, StatusCode, Uri};
use http_body_util::{BodyExt, Limited};
use http_client::{HttpClient, HttpClientConfig, Request};
use model::TenantId;
use serde::Deserialize;
use serde_json::Value;
use stdx::Clock;

use crate::error::{PeerError, SettingsError};

/// The timeout of a request.
pub(crate) const LIMIT: Duration = Duration::from_secs(5);
/// The largest response: the targets of a large scraper.
pub(crate) const ANSWER_BYTES: usize = 256 << 20;

/// A client of the HTTP API of a cluster's processes. Cheap to clone.
#[derive(Clone)]
pub struct ApiClient(HttpClient);

/// A successful response of the API.
#[derive(Deserialize)]
pub(crate) struct Response<T> {
    pub(crate) data: T,
    #[serde(default)]
    pub(crate) warnings: Vec<String>,
}

impl ApiClient {
    /// A client with the settings of `--http.config.file`.
    ///
    /// # Errors
    /// If the file or the settings in it are invalid.
    pub fn new(http_config: Option<&Path>, clock: Clock) -> Result<Self, SettingsError> {
        Ok(Self(HttpClient::new(http_settings(http_config)?, clock)?))
    }

    /// The status of the cluster that a process belongs to.
    ///
    /// # Errors
    /// If the request fails, or the response is invalid.
    pub async fn cluster_status(&self, address: &str) -> Result<ClusterStatus, PeerError> {
        ClusterStatus::from_json(self.status(address, "cluster").await?).map_err(PeerError::Json)
    }

    /// The `--storage.path` of a process, on its machine.
    ///
    /// # Errors
    /// If the process does not answer, or does not show it.
    pub async fn data_directory(&self, address: &str) -> Result<PathBuf, PeerError> {
        let shown = |value: &Value| value.as_str().map(PathBuf::from).ok_or(PeerError::NotAdmin);
        let working_directory = shown(&self.status(address, "runtimeinfo").await?["CWD"])?;
        let path = shown(&self.status(address, "flags").await?["storage.path"])?;
        Ok(working_directory.join(path))
    }

    /// The events of the cluster that a process belongs to.
    ///
    /// # Errors
    /// If the request fails, or the response is invalid.
    pub async fn events(&self, address: &str) -> Result<Vec<Event>, PeerError> {
        Ok(serde_json::from_value(self.status(address, "events").await?)?)
    }

    /// The rule groups of a tenant, from all rulers of the cluster that a process belongs to.
    ///
    /// # Errors
    /// If the request fails, or the response is invalid.
    pub async fn rule_groups(&self, address: &str, tenant: &TenantId) -> Result<api::RuleGroups, PeerError> {
        // The process waits for rulers that do not answer, and then names them.
        let mut request = Request::get(url_of(address, "/api/v1/rules")?, 3 * LIMIT);
        let tenant = HeaderValue::from_str(tenant.as_str()).expect("the name of a tenant is printable ASCII");
        request.headers.insert("x-scope-orgid", tenant);
        crate::over_http::json::rule_groups(&self.send(request).await?)
    }

    /// The content at a path of a process.
    ///
    /// # Errors
    /// If the request fails.
    pub async fn get(&self, address: &str, path: &str) -> Result<Bytes, PeerError> {
        self.send(Request::get(url_of(address, path)?, LIMIT)).await
    }

    async fn status(&self, address: &str, page: &str) -> Result<Value, PeerError> {
        let response: Response<Value> =
            serde_json::from_slice(&self.get(address, &format!("/api/v1/status/{page}")).await?)?;
        Ok(response.data)
    }

    /// The body of a successful response.
    pub(crate) async fn send(&self, request: Request) -> Result<Bytes, PeerError> {
        let max_bytes = ANSWER_BYTES as u64;
        let response = self.0.send(Request { max_bytes, ..request }).await?;
        successful(response.status, response.decoded(max_bytes)?)
    }

    /// Like [`Self::send`], but only the head of the response has a timeout.
    pub(crate) async fn send_patiently(&self, request: Request, max_bytes: usize) -> Result<Bytes, PeerError> {
        let response = self.0.open(request).await?;
        let status = response.status();
        let body = Limited::new(response.into_body(), max_bytes).collect().await;
        successful(status, body.map_err(PeerError::Body)?.to_bytes())
    }
}

/// The settings of `--http.config.file`.
///
/// # Errors
/// The mistakes in the file.
pub fn http_settings(file: Option<&Path>) -> Result<HttpClientConfig, SettingsError> {
    let Some(file) = file else { return Ok(HttpClientConfig::default()) };
    Ok(config::load_http(file, &RealFiles)?.client())
}

/// The URL of a path at a process. Its address has a scheme if its server speaks TLS, and may have a path.
pub(crate) fn url_of(address: &str, path: &str) -> Result<Uri, PeerError> {
    let scheme = if address.contains("://") { "" } else { "http://" };
    let url = format!("{scheme}{address}{path}");
    url.parse().map_err(|source| PeerError::Address { url, source })
}

/// The body of a response, if its status reports success.
fn successful(status: StatusCode, body: Bytes) -> Result<Bytes, PeerError> {
    if status.is_success() {
        Ok(body)
    } else {
        Err(PeerError::Status(status, String::from_utf8_lossy(&body).trim().to_owned()))
    }
}
