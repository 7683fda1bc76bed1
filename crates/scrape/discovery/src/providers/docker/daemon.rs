//! The API of a Docker daemon.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use http_client::rest::{RestError, encoded, fetch, get};
use http_client::{HttpClient, HttpClientConfig, Request, Response, parse_url};

use crate::discoverer::Context;
use crate::error::BuildError;

/// A client of one daemon.
pub(crate) struct Daemon {
    client: HttpClient,
    url: String,
    unix_socket: Option<PathBuf>,
    timeout: Duration,
}

impl Daemon {
    /// `host` is `unix://<path>`, `tcp://<host>` or a URL. `settings` are used only with a URL.
    pub(crate) fn new(
        host: &str,
        settings: &HttpClientConfig,
        timeout: Duration,
        context: &Context,
    ) -> Result<Self, BuildError> {
        let (scheme, rest) = host.split_once("://").ok_or_else(|| BuildError::NoScheme(host.to_owned()))?;
        let (url, unix_socket, settings) = match scheme {
            "http" | "https" => (host.to_owned(), None, settings.clone()),
            "tcp" => (format!("http://{rest}"), None, HttpClientConfig::default()),
            "unix" => ("http://docker".to_owned(), Some(PathBuf::from(rest)), HttpClientConfig::default()),
            _ => return Err(BuildError::UnsupportedScheme(host.to_owned())),
        };
        parse_url(&url).map_err(|error| BuildError::Host(host.to_owned(), error))?;
        let client = context.client(&settings)?;
        Ok(Self { client, url: url.trim_end_matches('/').to_owned(), unix_socket, timeout })
    }

    /// Requests a list. `filters` has the names of filters with their values.
    pub(crate) async fn list(&self, path: &str, filters: &[(String, Vec<String>)]) -> Result<Response, RestError> {
        let request = get(&format!("{}{path}{}", self.url, query(filters)))?;
        fetch(&self.client, Request { unix_socket: self.unix_socket.clone(), timeout: self.timeout, ..request }).await
    }
}

/// The parameter with the filters: a JSON object of objects whose keys are the values.
fn query(filters: &[(String, Vec<String>)]) -> String {
    let mut object = BTreeMap::<_, BTreeMap<_, bool>>::new();
    for (name, values) in filters {
        object.entry(name).or_default().extend(values.iter().map(|value| (value, true)));
    }
    if object.is_empty() {
        return String::new();
    }
    format!("?filters={}", encoded(&serde_json::json!(object).to_string()))
}
