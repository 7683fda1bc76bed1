//! Targets in Docker: containers.

mod container;
mod daemon;

use std::time::Duration;

use http_client::HttpClientConfig;
use http_client::rest::from_json;
use model::Labels;

use super::{Provider, Settings};
use crate::discoverer::{Context, Mechanism};
use crate::error::{BuildError, RefreshError};
use crate::group::TargetGroup;
use crate::poller::{Poller, Source};
use container::{Container, Network, targets};
pub(super) use daemon::Daemon;

/// Settings of Docker discovery.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct DockerConfig {
    /// The address of the daemon: `unix://<path>`, `tcp://<host>` or a URL.
    host: String,
    /// The port of targets without a public port.
    port: u16,
    /// The address of containers that use the network of their host.
    host_networking_host: String,
    /// Whether a container in several networks has targets only for the first one.
    match_first_network: bool,
    /// Which containers to list: names of filters with their values.
    filters: Vec<(String, Vec<String>)>,
    /// The refresh interval.
    refresh_interval: Duration,
    /// The HTTP client settings, used only with a URL.
    client: HttpClientConfig,
}

impl Provider for DockerConfig {
    const NAME: &'static str = "docker";

    fn read(settings: &dyn Settings) -> Self {
        Self {
            host: settings.text("host").to_owned(),
            port: settings.port(),
            host_networking_host: settings.text("host_networking_host").to_owned(),
            match_first_network: settings.flag("match_first_network"),
            filters: settings.filters("filters"),
            refresh_interval: settings.duration("refresh_interval"),
            client: settings.client(),
        }
    }

    fn build(&self, context: &Context) -> Result<Box<dyn Mechanism>, BuildError> {
        let daemon = Daemon::new(&self.host, &self.client, self.refresh_interval, context)?;
        Ok(Box::new(Poller::new(Containers { config: self.clone(), daemon }, self.refresh_interval, context)))
    }
}

/// Lists the containers of a daemon.
struct Containers {
    config: DockerConfig,
    daemon: Daemon,
}

impl Source for Containers {
    const NAME: &'static str = DockerConfig::NAME;

    fn name(&self) -> &str {
        &self.config.host
    }

    async fn refresh(&mut self) -> Result<Vec<TargetGroup>, RefreshError> {
        let containers: Vec<Container> = from_json(&self.daemon.list("/containers/json", &self.config.filters).await?)?;
        let networks: Vec<Network> = from_json(&self.daemon.list("/networks", &[]).await?)?;
        let targets = targets(&self.config, &containers, &networks);
        Ok(vec![TargetGroup { source: "Docker".to_owned(), targets, labels: Labels::empty() }])
    }
}
