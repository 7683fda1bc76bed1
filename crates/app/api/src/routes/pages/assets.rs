//! The files of the web application.

use std::sync::Arc;

use axum::extract::{Path, State};
use axum::response::{IntoResponse, Response};
use http::{HeaderMap, HeaderValue, header};

use crate::app::App;
use crate::config::Asset;
use crate::error::not_found;

/// Nothing is loaded from elsewhere, and text in a page can't become code.
const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; connect-src 'self'; \
                      base-uri 'none'; form-action 'self'";

/// `/assets/{name}`
pub(super) async fn asset(State(app): State<Arc<App>>, headers: HeaderMap, Path(name): Path<String>) -> Response {
    let found = app.config.assets.iter().find(|asset| asset.path.strip_prefix("assets/") == Some(name.as_str()));
    match found {
        Some(asset) => asset.answer(&headers),
        None => not_found().await,
    }
}

impl Asset {
    /// The response for a client with these headers.
    pub(super) fn answer(&self, headers: &HeaderMap) -> Response {
        let accepted = headers.get(header::ACCEPT_ENCODING).and_then(|value| value.to_str().ok()).unwrap_or_default();
        let accepts = |name: &str| accepted.split([',', ';']).any(|each| each.trim() == name);
        let (encoding, body) = match () {
            () if accepts("br") => (Some("br"), self.brotli),
            () if accepts("gzip") => (Some("gzip"), self.gzip),
            () => (None, self.plain),
        };
        // A page names its assets, so that it must be fresh.
        let age = if self.path == "index.html" { "no-cache" } else { "public, max-age=31536000, immutable" };
        let headers = [
            (header::CONTENT_TYPE, self.content_type()),
            (header::VARY, "accept-encoding"),
            (header::CACHE_CONTROL, age),
            (header::CONTENT_SECURITY_POLICY, POLICY),
            (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
            (header::REFERRER_POLICY, "same-origin"),
        ];
        let encoding = encoding.map(|encoding| (header::CONTENT_ENCODING, encoding));
        let headers = headers.into_iter().chain(encoding);
        let headers: HeaderMap = headers.map(|(name, value)| (name, HeaderValue::from_static(value))).collect();
        (headers, body).into_response()
    }

    fn content_type(&self) -> &'static str {
        match self.path.rsplit('.').next() {
            Some("html") => "text/html; charset=utf-8",
            Some("js") => "text/javascript; charset=utf-8",
            Some("css") => "text/css; charset=utf-8",
            _ => "text/plain; charset=utf-8",
        }
    }
}
