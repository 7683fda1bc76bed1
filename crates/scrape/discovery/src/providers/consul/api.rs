//! Consul's HTTP API.

use std::collections::BTreeMap;
use std::time::Duration;

use http_client::rest::{RestError, fetch, from_json, get};
use http_client::{HttpClient, Request};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde::Deserialize;
use serde::de::DeserializeOwned;

use super::ConsulConfig;
use super::service::Instance;
use crate::error::BuildError;

/// How long the server may wait for a change, and the timeout of the request.
const WAIT_TIME: Duration = Duration::from_secs(2 * 60);
const TIMEOUT: Duration = Duration::from_secs(2 * 60 + 15);

/// The header with the version of an answer.
const INDEX: &str = "x-consul-index";

/// Sends requests to a server.
#[derive(Clone)]
pub(super) struct Api {
    client: HttpClient,
    url: String,
    /// The parameters of each request.
    parameters: String,
    filter: String,
    /// The parameters of requests for instances: their tags and a filter.
    instance_parameters: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Agent {
    config: AgentConfig,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct AgentConfig {
    datacenter: String,
}

impl Api {
    pub(super) fn new(config: &ConsulConfig, client: HttpClient) -> Result<Self, BuildError> {
        let url = config.url.trim_end_matches('/').to_owned();
        get(&url)?;
        let mut parameters = format!("wait={}ms", WAIT_TIME.as_millis());
        for (name, value) in [("dc", &config.datacenter), ("ns", &config.namespace), ("partition", &config.partition)] {
            parameters += &parameter(name, value);
        }
        for (name, value) in &config.node_meta {
            parameters += &parameter("node-meta", &format!("{name}:{value}"));
        }
        if config.allow_stale {
            parameters += "&stale=";
        }
        let tags: String = config.tags.iter().map(|tag| parameter("tag", tag)).collect();
        let instance_parameters = tags + &parameter("filter", &config.health_filter);
        Ok(Self { client, url, parameters, filter: parameter("filter", &config.filter), instance_parameters })
    }

    /// The datacenter of the server.
    pub(super) async fn datacenter(&self) -> Result<String, RestError> {
        let (agent, _) = self.get::<Agent>("agent/self?").await?;
        Ok(agent.config.datacenter)
    }

    /// All services with their tags, as soon as the version is another than `index`, and the version.
    pub(super) async fn services(&self, index: u64) -> Result<(BTreeMap<String, Vec<String>>, u64), RestError> {
        self.get(&format!("catalog/services?index={index}&{}{}", self.parameters, self.filter)).await
    }

    /// The instances of a service, as soon as the version is another than `index`, and the version.
    pub(super) async fn instances(&self, name: &str, index: u64) -> Result<(Vec<Instance>, u64), RestError> {
        let name = utf8_percent_encode(name, NON_ALPHANUMERIC);
        let parameters = format!("{}{}", self.parameters, self.instance_parameters);
        self.get(&format!("health/service/{name}?index={index}&{parameters}")).await
    }

    async fn get<T: DeserializeOwned>(&self, path: &str) -> Result<(T, u64), RestError> {
        let url = format!("{}/v1/{path}", self.url);
        let response = fetch(&self.client, Request { timeout: TIMEOUT, ..get(&url)? }).await?;
        let index = response.headers.get(INDEX).and_then(|index| index.to_str().ok()?.parse().ok());
        Ok((from_json(&response)?, index.unwrap_or_default()))
    }
}

/// A parameter with the ampersand before it; nothing if it has no value.
fn parameter(name: &str, value: &str) -> String {
    if value.is_empty() { String::new() } else { format!("&{name}={}", utf8_percent_encode(value, NON_ALPHANUMERIC)) }
}
