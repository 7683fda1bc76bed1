//! Targets in PuppetDB: the nodes of the resources that a query finds.

use std::time::Duration;

use http::HeaderValue;
use http::header::{ACCEPT, CONTENT_TYPE};
use http_client::rest::{fetch_json, get};
use http_client::{HttpClient, HttpClientConfig, Method, Request};
use model::{Labels, LabelsBuilder};
use serde_json::{Map, Value, json};

use super::{Provider, Settings};
use crate::discoverer::{Context, Mechanism};
use crate::error::{BuildError, RefreshError};
use crate::group::TargetGroup;
use crate::poller::{Poller, Source};
use crate::text::{host_and_port, sanitized, surrounded, target};

/// Settings of PuppetDB discovery.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct PuppetDbConfig {
    /// The URL of the server.
    url: String,
    /// A query for resources, in the Puppet Query Language.
    query: String,
    /// Whether the parameters of resources, which may be secrets, become labels.
    include_parameters: bool,
    /// The port of targets.
    port: u16,
    /// The refresh interval.
    refresh_interval: Duration,
    /// The HTTP client settings.
    client: HttpClientConfig,
}

impl Provider for PuppetDbConfig {
    const NAME: &'static str = "puppetdb";

    fn read(settings: &dyn Settings) -> Self {
        Self {
            url: settings.text("url").to_owned(),
            query: settings.text("query").to_owned(),
            include_parameters: settings.flag("include_parameters"),
            port: settings.port(),
            refresh_interval: settings.duration("refresh_interval"),
            client: settings.client(),
        }
    }

    fn build(&self, context: &Context) -> Result<Box<dyn Mechanism>, BuildError> {
        Ok(Box::new(Resources::mechanism(self, context)?))
    }
}

/// Runs the query.
struct Resources {
    config: PuppetDbConfig,
    client: HttpClient,
}

impl Resources {
    fn mechanism(config: &PuppetDbConfig, context: &Context) -> Result<Poller<Self>, BuildError> {
        let client = context.client(&config.client)?;
        Ok(Poller::new(Self { config: config.clone(), client }, config.refresh_interval, context))
    }

    fn target(&self, resource: &Value) -> Labels {
        let text = |name: &str| resource[name].as_str().unwrap_or_default();
        let tags: Vec<_> = resource["tags"].as_array().into_iter().flatten().map(scalar).collect();
        let tags = surrounded(&tags, ",");
        let exported = (resource["exported"] == true).to_string();
        let mut labels = vec![("query", self.config.query.as_str()), ("tags", &tags), ("exported", &exported)];
        labels.extend(["certname", "resource", "type", "title", "file", "environment"].map(|name| (name, text(name))));
        let mut target = target(&host_and_port(text("certname"), self.config.port), "puppetdb", &labels);
        if let Some(parameters) = resource["parameters"].as_object().filter(|_| self.config.include_parameters) {
            add_parameters("__meta_puppetdb_parameter", parameters, &mut target);
        }
        target.build()
    }
}

fn add_parameters(prefix: &str, parameters: &Map<String, Value>, labels: &mut LabelsBuilder) {
    for (key, value) in parameters {
        let name = format!("{prefix}_{}", sanitized(key));
        if let Some(nested) = value.as_object() {
            add_parameters(&name, nested, labels);
        } else {
            let items = value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice);
            labels.set(&name, &items.iter().map(scalar).collect::<Vec<_>>().join(","));
        }
    }
}

/// A value as Prometheus writes it; empty unless it is a text, a boolean or a number.
fn scalar(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        Value::Bool(flag) => flag.to_string(),
        _ => value.as_f64().map(go_compat::format_float_g).unwrap_or_default(),
    }
}

impl Source for Resources {
    const NAME: &'static str = PuppetDbConfig::NAME;

    fn name(&self) -> &str {
        &self.config.url
    }

    async fn refresh(&mut self) -> Result<Vec<TargetGroup>, RefreshError> {
        let url = format!("{}/pdb/query/v4", self.config.url.trim_end_matches('/'));
        let body = json!({"query": self.config.query}).to_string().into();
        let mut request = Request { method: Method::POST, body, ..get(&url)? };
        request.headers.extend([ACCEPT, CONTENT_TYPE].map(|name| (name, HeaderValue::from_static("application/json"))));
        let resources: Vec<Value> = fetch_json(&self.client, request).await?;
        let targets = resources.iter().map(|resource| self.target(resource)).collect();
        Ok(vec![TargetGroup { source: url, targets, labels: Labels::empty() }])
    }
}
