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

/// Checks that a string is a valid HTTP URL.
pub(super) fn check_http_url(text: &str) -> Result<(), String> {
    if text.is_empty() {
        return Err("URL is missing".to_owned());
    }
    let url = Url::parse(text)?;
    if !matches!(url.scheme(), "http" | "https") {
        return Err("URL scheme must be 'http' or 'https'".to_owned());
    }
    if url.host().is_empty() {
        return Err("host is missing in URL".to_owned());
    }
    Ok(())
}
