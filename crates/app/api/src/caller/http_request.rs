//! Where a request comes from.

use std::net::IpAddr;

use axum::extract::MatchedPath;
use http::Method;
use http::request::Parts;

/// The names in the headers of Grafana are cut to this length.
const MAX_NAME_CHARS: usize = 100;

/// Where a request comes from.
#[derive(Clone, Debug, Default)]
pub struct HttpRequest {
    pub(crate) client: Option<IpAddr>,
    pub(crate) method: Method,
    pub(crate) path: Option<MatchedPath>,
    /// Unchecked, so it counts only without access control.
    pub(crate) grafana_user: String,
    /// The uid of a dashboard in Grafana.
    pub(crate) dashboard: String,
}

impl HttpRequest {
    pub(super) fn of(parts: &Parts) -> Self {
        let name = |header| {
            let value = parts.headers.get(header).map(|value| String::from_utf8_lossy(value.as_bytes()));
            value.unwrap_or_default().chars().take(MAX_NAME_CHARS).collect()
        };
        Self {
            client: parts.extensions.get().copied(),
            method: parts.method.clone(),
            path: parts.extensions.get().cloned(),
            grafana_user: name("x-grafana-user"),
            dashboard: name("x-dashboard-uid"),
        }
    }
}
