//! Targets in Docker Swarm: nodes, services and tasks.

mod objects;

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use http_client::HttpClientConfig;
use http_client::rest::{Json, RestError};
use model::Labels;
use serde::Deserializer;
use serde::de::{SeqAccess, Visitor};
use serde_json::Value;

use self::objects::{ById, node_target, service_targets, task_targets};
use super::docker::Daemon;
use super::{Provider, Settings};
use crate::discoverer::{Context, Mechanism};
use crate::error::{BuildError, RefreshError};
use crate::group::TargetGroup;
use crate::poller::{Poller, Source};

/// Settings of Docker Swarm discovery.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct SwarmConfig {
    /// The address of a manager's daemon: `unix://<path>`, `tcp://<host>` or a URL.
    host: String,
    /// `nodes`, `services` or `tasks`.
    role: String,
    /// The port of nodes, and of services and tasks that publish none.
    port: u16,
    /// Which objects of the role to list: names of filters with their values.
    filters: Vec<(String, Vec<String>)>,
    /// The refresh interval.
    refresh_interval: Duration,
    /// The HTTP client settings, used only with a URL.
    client: HttpClientConfig,
}

impl Provider for SwarmConfig {
    const NAME: &'static str = "dockerswarm";

    fn read(settings: &dyn Settings) -> Self {
        Self {
            host: settings.text("host").to_owned(),
            role: settings.text("role").to_owned(),
            port: settings.port(),
            filters: settings.filters("filters"),
            refresh_interval: settings.duration("refresh_interval"),
            client: settings.client(),
        }
    }

    fn build(&self, context: &Context) -> Result<Box<dyn Mechanism>, BuildError> {
        let daemon = Daemon::new(&self.host, &self.client, self.refresh_interval, context)?;
        Ok(Box::new(Poller::new(Swarm { config: self.clone(), daemon }, self.refresh_interval, context)))
    }
}

/// Lists the objects of a swarm.
struct Swarm {
    config: SwarmConfig,
    daemon: Daemon,
}

impl Swarm {
    /// All objects of a kind, by the value of their field `id_key`.
    async fn by_id(&self, kind: &str, id_key: &str) -> Result<ById, RefreshError> {
        let response =
            self.daemon.list(&format!("/{kind}"), &[]).await.map_err(|error| error.in_call(format!("list {kind}")))?;
        let mut objects = BTreeMap::new();
        for_each(&response.body, &mut |object| drop(objects.insert(object.text(id_key).to_owned(), object)))?;
        Ok(objects)
    }
}

impl Source for Swarm {
    const NAME: &'static str = SwarmConfig::NAME;

    fn name(&self) -> &str {
        &self.config.host
    }

    async fn refresh(&mut self) -> Result<Vec<TargetGroup>, RefreshError> {
        let SwarmConfig { role, port, filters, .. } = &self.config;
        let listed = self
            .daemon
            .list(&format!("/{role}"), filters)
            .await
            .map_err(|error| error.in_call(format!("list {role}")))?;
        let mut targets = Vec::new();
        match role.as_str() {
            "nodes" => for_each(&listed.body, &mut |node| targets.push(node_target(&node, *port)))?,
            "services" => {
                let networks = self.by_id("networks", "Id").await?;
                for_each(&listed.body, &mut |service| targets.extend(service_targets(&service, &networks, *port)))?;
            }
            _ => {
                let services = self.by_id("services", "ID").await?;
                let nodes = self.by_id("nodes", "ID").await?;
                let networks = self.by_id("networks", "Id").await?;
                for_each(&listed.body, &mut |task| {
                    targets.extend(task_targets(&task, &services, &nodes, &networks, *port));
                })?;
            }
        }
        Ok(vec![TargetGroup { source: "DockerSwarm".to_owned(), targets, labels: Labels::empty() }])
    }
}

/// Decodes a list one object at a time. Docker has no pages, and thousands of tasks take far more memory decoded than as text.
fn for_each(list: &[u8], visit: &mut dyn FnMut(Value)) -> Result<(), RestError> {
    let mut decoder = serde_json::Deserializer::from_slice(list);
    let decoded = decoder.deserialize_any(Each(visit)).and_then(|()| decoder.end());
    decoded.map_err(|error| RestError::Decode(error.into()))
}

struct Each<'a>(&'a mut dyn FnMut(Value));

impl<'de> Visitor<'de> for Each<'_> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a list")
    }

    /// Go encodes an empty list as null.
    fn visit_unit<E>(self) -> Result<(), E> {
        Ok(())
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<(), A::Error> {
        while let Some(object) = list.next_element()? {
            self.0(object);
        }
        Ok(())
    }
}
