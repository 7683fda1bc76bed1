//! Targets at a URL.

use http_client::rest::{RestError, get};
use http_client::{HttpClient, Request, StatusCode};

use crate::config::HttpConfig;
use crate::discoverer::Context;
use crate::error::{BuildError, RefreshError};
use crate::group::{TargetGroup, groups_from_json};
use crate::poller::{Poller, Source};

/// The label with the URL that returned a target.
const URL_LABEL: &str = "__meta_url";

/// The maximum size of a response, uncompressed: about a million targets with some labels.
const MAX_BYTES: u64 = 256 << 20;

/// Polls a server for targets.
pub(crate) struct Urls {
    url: String,
    request: Request,
    client: HttpClient,
    /// The number of groups in the last response.
    group_count: usize,
}

impl Urls {
    pub(crate) fn mechanism(config: &HttpConfig, context: &Context) -> Result<Poller<Self>, BuildError> {
        let mut request = Request { timeout: config.refresh_interval, ..get(&config.url)? };
        for (name, value) in [
            ("accept", "application/json".to_owned()),
            ("accept-encoding", "gzip".to_owned()),
            ("user-agent", concat!("Ringwood/", env!("CARGO_PKG_VERSION")).to_owned()),
            ("x-prometheus-refresh-interval-seconds", config.refresh_interval.as_secs_f64().to_string()),
        ] {
            let value = value.parse().map_err(|_| RestError::Header(name))?;
            request.headers.insert(name, value);
        }
        request.max_bytes = MAX_BYTES;
        let client = context.client(&config.client)?;
        let urls = Self { client, url: config.url.clone(), request, group_count: 0 };
        Ok(Poller::new(urls, config.refresh_interval, context))
    }

    async fn request(&self) -> Result<Vec<TargetGroup>, RefreshError> {
        let response = self.client.send(self.request.clone()).await?;
        if response.status != StatusCode::OK {
            return Err(RefreshError::Status(response.status));
        }
        if !is_json(response.content_type()) {
            return Err(RefreshError::ContentType(response.content_type().to_owned()));
        }
        let url = self.url.clone();
        let read = move || {
            let mut groups = groups_from_json(&url, &response.decoded(MAX_BYTES)?)?;
            groups.iter_mut().for_each(|group| group.set_label(URL_LABEL, &url));
            Ok(groups)
        };
        tokio::task::spawn_blocking(read).await.map_err(|_| RefreshError::Stopping)?
    }
}

impl Source for Urls {
    const NAME: &'static str = "http";

    fn name(&self) -> &str {
        &self.url
    }

    async fn refresh(&mut self) -> Result<Vec<TargetGroup>, RefreshError> {
        let mut groups = self.request().await?;
        let new_count = groups.len();
        let gone = new_count..self.group_count;
        groups.extend(gone.map(|index| TargetGroup::gone(format!("{}:{index}", self.url))));
        self.group_count = new_count;
        Ok(groups)
    }
}

/// Whether a `Content-Type` is JSON, with a charset of UTF-8 if any.
fn is_json(content_type: &str) -> bool {
    let mut parts = content_type.split(';');
    let is_json = parts.next().is_some_and(|kind| kind.eq_ignore_ascii_case("application/json"));
    let is_utf8 = match (parts.next(), parts.next()) {
        (None, _) => true,
        (Some(charset), None) => {
            let charset = charset.trim_start().to_ascii_lowercase();
            matches!(charset.as_str(), "charset=utf-8" | "charset=\"utf-8\"")
        }
        _ => false,
    };
    is_json && is_utf8
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn content_type_must_be_json() {
        for content_type in
            ["application/json", "Application/JSON; charset=utf-8", "application/json;charset=\"UTF-8\""]
        {
            assert!(is_json(content_type), "{content_type}");
        }
        for content_type in ["", "text/plain", "application/json; charset=latin1", "application/jsonx"] {
            assert!(!is_json(content_type), "{content_type}");
        }
    }
}
