//! Settings of HTTP discovery.

use std::time::Duration;

use yaml::{At, Text, record};

use crate::http::HttpSettings;
use crate::url::Url;

record! {
    /// Settings of HTTP discovery: a URL that is polled for targets.
    pub struct HttpSd: plain "*http.SDConfig", check = validate {
        /// The HTTP client settings.
        pub http: HttpSettings => inline,
        /// The refresh interval.
        pub refresh_interval: Duration = Duration::from_secs(60),
        /// The URL.
        pub url: String => always,
    }
}

impl HttpSd {
    fn validate(&mut self, at: &mut At<'_>) {
        if let Err(problem) = check_http_url(&self.url) {
            at.invalid_key("url", problem);
        }
        self.http.validate(at);
    }
}

/// Why a text is not the URL of an HTTP server.
#[derive(Debug, thiserror::Error)]
pub(super) enum HttpUrlError {
    #[error("URL is missing")]
    Missing,
    #[error(transparent)]
    Syntax(#[from] yaml::UrlError),
    #[error("URL scheme must be 'http' or 'https'")]
    Scheme,
    #[error("host is missing in URL")]
    NoHost,
}

/// Checks that a string is a valid HTTP URL.
pub(super) fn check_http_url(text: &str) -> Result<(), HttpUrlError> {
    if text.is_empty() {
        return Err(HttpUrlError::Missing);
    }
    let url = Url::parse(text)?;
    if !matches!(url.scheme(), "http" | "https") {
        return Err(HttpUrlError::Scheme);
    }
    if url.host().is_empty() {
        return Err(HttpUrlError::NoHost);
    }
    Ok(())
}
