//! Calls over the HTTP API, with the credentials of `--http.config.file`.
//!
//! They are for the cases in SECURITY.md in which a process takes no gRPC calls.

pub(crate) mod json;

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use api::{RuleGroups, TargetMetadata, TargetStates, Targets};
use bytes::Bytes;
use futures::future::BoxFuture;
use http::{HeaderValue, Method};
use http_client::Request;
use model::TenantId;
use parking_lot::Mutex;
use proto::gateway::PageReply;
use ruler::Offer;
use stdx::{Clock, Instant};
use transport::RpcError;

use crate::api_client::{ApiClient, Response, url_of};
use crate::error::PeerError;

/// How long a process that has answered only over HTTP is asked that way, before gRPC is tried again.
const PREFERRED_FOR: Duration = Duration::from_secs(60);

/// Answers a GET request to the HTTP API of this process, for a path with its query: the status code and the body.
pub type HttpPages = Box<dyn Fn(String) -> BoxFuture<'static, (u16, Bytes)> + Send + Sync>;

/// The reply of a scraper to an HTTP request that its gateway passes on.
pub(crate) async fn page(pages: &HttpPages, path: String) -> PageReply {
    let (status, body) = pages(path).await;
    PageReply { status: status.into(), body, ..PageReply::default() }
}

/// The HTTP client, and the processes that need it. Clones share these.
#[derive(Clone)]
pub(crate) struct HttpFallback {
    client: ApiClient,
    /// Their addresses, and until when gRPC is not tried.
    preferred: Arc<Mutex<HashMap<String, Instant>>>,
    clock: Clock,
}

/// One request to a process.
pub(crate) struct HttpCall<'a> {
    fallback: &'a HttpFallback,
    address: &'a str,
    limit: Duration,
    /// `None` if gRPC was not tried.
    grpc_error: Option<RpcError>,
}

impl HttpFallback {
    pub(crate) fn new(client: ApiClient, clock: Clock) -> Self {
        Self { client, preferred: Arc::default(), clock }
    }

    pub(crate) fn is_preferred(&self, address: &str) -> bool {
        self.preferred.lock().get(address).is_some_and(|until| *until > self.clock.now())
    }

    pub(crate) fn call<'a>(&'a self, address: &'a str, limit: Duration, grpc_error: Option<RpcError>) -> HttpCall<'a> {
        HttpCall { fallback: self, address, limit, grpc_error }
    }
}

impl HttpCall<'_> {
    pub(crate) async fn targets(self, tenant: &TenantId, states: TargetStates) -> Result<Targets, PeerError> {
        let state = match states {
            TargetStates::Active => "active",
            TargetStates::Dropped => "dropped",
            TargetStates::Any => "any",
        };
        json::targets(&self.get(&format!("/api/v1/targets?scope=process&owners=true&state={state}"), tenant).await?)
    }

    pub(crate) async fn target_metadata(
        self,
        tenant: &TenantId,
        metric: Option<&str>,
    ) -> Result<Vec<TargetMetadata>, PeerError> {
        // A request for all metrics returns the metric with each item, and needs no escaping of the name.
        let mut all = json::target_metadata(&self.get("/api/v1/targets/metadata?scope=process", tenant).await?)?;
        all.retain(|found| metric.is_none_or(|metric| metric == &*found.metric));
        Ok(all)
    }

    pub(crate) async fn rule_groups(self, tenant: &TenantId) -> Result<RuleGroups, PeerError> {
        json::rule_groups(&self.get("/api/v1/rules?scope=process&lint=true", tenant).await?)
    }

    pub(crate) async fn rule_objects(self, known: &str) -> Result<Offer, PeerError> {
        let request = Request::get(url_of(self.address, &format!("/api/v1/rules/objects?known={known}"))?, self.limit);
        let outcome = self.fallback.client.send(request).await;
        Ok(serde_json::from_slice::<Response<Offer>>(&self.conclude(outcome)?)?.data)
    }

    pub(crate) async fn evaluate(self, tenant: &TenantId, body: Bytes, max_bytes: usize) -> Result<Bytes, PeerError> {
        let request = Request { method: Method::POST, body, ..self.request("/api/v1/query_slice", tenant)? };
        let outcome = self.fallback.client.send_patiently(request, max_bytes).await;
        self.conclude(outcome)
    }

    async fn get(self, path: &str, tenant: &TenantId) -> Result<Bytes, PeerError> {
        let outcome = self.fallback.client.send(self.request(path, tenant)?).await;
        self.conclude(outcome)
    }

    fn request(&self, path: &str, tenant: &TenantId) -> Result<Request, PeerError> {
        let mut request = Request::get(url_of(self.address, path)?, self.limit);
        let tenant = HeaderValue::from_str(tenant.as_str()).expect("the name of a tenant is valid in a header");
        request.headers.insert("x-scope-orgid", tenant);
        Ok(request)
    }

    /// Records how to ask the process next time, and adds the error of gRPC to that of HTTP.
    fn conclude(self, outcome: Result<Bytes, PeerError>) -> Result<Bytes, PeerError> {
        let mut preferred = self.fallback.preferred.lock();
        match (outcome, self.grpc_error) {
            (Ok(body), None) => Ok(body),
            (Ok(body), Some(error)) => {
                tracing::debug!(address = self.address, %error, "a process answers over HTTP, but not over gRPC");
                let now = self.fallback.clock.now();
                preferred.retain(|_, until| *until > now);
                preferred.insert(self.address.to_owned(), now + PREFERRED_FOR);
                Ok(body)
            }
            (Err(error), None) => {
                preferred.remove(self.address);
                Err(error)
            }
            (Err(error), Some(grpc)) => Err(PeerError::Both { http: Box::new(error), grpc }),
        }
    }
}
