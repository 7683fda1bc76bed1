//! Targets in Nomad: the instances of its services.

use std::time::Duration;

use http_client::rest::{RestError, encoded, fetch_json, get};
use http_client::{HttpClient, HttpClientConfig};
use kubernetes::or_default;
use model::Labels;
use serde::Deserialize;
use serde::de::DeserializeOwned;

use super::{Provider, Settings};
use crate::discoverer::{Context, Mechanism};
use crate::error::{BuildError, RefreshError};
use crate::group::TargetGroup;
use crate::poller::{Poller, Source};
use crate::text::{host_and_port, surrounded, target};

/// Settings of Nomad discovery.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct NomadConfig {
    /// The URL of an agent.
    server: String,
    /// The namespace, or `*` for all.
    namespace: String,
    /// The region.
    region: String,
    /// Whether servers other than the leader may answer.
    allow_stale: bool,
    /// The text between and around the tags in their label.
    tag_separator: String,
    /// The refresh interval.
    refresh_interval: Duration,
    /// The HTTP client settings.
    client: HttpClientConfig,
}

impl Provider for NomadConfig {
    const NAME: &'static str = "nomad";

    fn read(settings: &dyn Settings) -> Self {
        let text = |key| settings.text(key).to_owned();
        Self {
            server: text("server"),
            namespace: text("namespace"),
            region: text("region"),
            allow_stale: settings.flag("allow_stale"),
            tag_separator: text("tag_separator"),
            refresh_interval: settings.duration("refresh_interval"),
            client: settings.client(),
        }
    }

    fn build(&self, context: &Context) -> Result<Box<dyn Mechanism>, BuildError> {
        Ok(Box::new(Registrations::mechanism(self, context)?))
    }
}

/// Lists the registered services.
struct Registrations {
    config: NomadConfig,
    client: HttpClient,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Namespace {
    namespace: String,
    #[serde(deserialize_with = "or_default")]
    services: Vec<Service>,
}

/// An instance of a service. In the list of a namespace, it has only the name and tags.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Service {
    #[serde(rename = "ID")]
    id: String,
    #[serde(rename = "NodeID")]
    node_id: String,
    service_name: String,
    namespace: String,
    datacenter: String,
    address: String,
    port: u16,
    #[serde(deserialize_with = "or_default")]
    tags: Vec<String>,
}

impl Registrations {
    fn mechanism(config: &NomadConfig, context: &Context) -> Result<Poller<Self>, BuildError> {
        let client = context.client(&config.client)?;
        Ok(Poller::new(Self { config: config.clone(), client }, config.refresh_interval, context))
    }

    async fn list<T: DeserializeOwned>(&self, path: &str, namespace: &str) -> Result<Vec<T>, RestError> {
        let server = self.config.server.trim_end_matches('/');
        let region = encoded(&self.config.region);
        let stale = if self.config.allow_stale { "&stale=" } else { "" };
        let url = format!("{server}/v1/{path}?namespace={}&region={region}{stale}", encoded(namespace));
        Ok(fetch_json::<Option<_>>(&self.client, get(&url)?).await?.unwrap_or_default())
    }

    fn target(&self, service: &Service) -> Labels {
        let labels = [
            ("address", service.address.as_str()),
            ("dc", &service.datacenter),
            ("namespace", &service.namespace),
            ("node_id", &service.node_id),
            ("service", &service.service_name),
            ("service_address", &service.address),
            ("service_id", &service.id),
            ("service_port", &service.port.to_string()),
            ("tags", &surrounded(&service.tags, &self.config.tag_separator)),
        ];
        target(&host_and_port(&service.address, service.port), "nomad", &labels).build()
    }
}

impl Source for Registrations {
    const NAME: &'static str = NomadConfig::NAME;

    fn name(&self) -> &str {
        &self.config.server
    }

    async fn refresh(&mut self) -> Result<Vec<TargetGroup>, RefreshError> {
        let mut targets = Vec::new();
        for Namespace { namespace, services } in self.list("services", &self.config.namespace).await? {
            for service in services {
                let instances = self.list(&format!("service/{}", encoded(&service.service_name)), &namespace).await?;
                targets.extend(instances.iter().map(|instance| self.target(instance)));
            }
        }
        Ok(vec![TargetGroup { source: "Nomad".to_owned(), targets, labels: Labels::empty() }])
    }
}
