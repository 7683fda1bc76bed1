//! Targets in Docker: containers.

mod container;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use http_client::{HttpClient, HttpClientConfig, Request, parse_url};
use model::Labels;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde::de::DeserializeOwned;

use super::{Provider, Settings};
use crate::discoverer::{Context, Mechanism};
use crate::fetch::fetch_json;
use crate::group::TargetGroup;
use crate::poller::{Poller, Source};
use container::{Container, Network, targets};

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

    fn build(&self, context: &Context) -> Result<Box<dyn Mechanism>, String> {
        Ok(Box::new(Containers::mechanism(self, context)?))
    }
}

/// Lists the containers of a daemon.
struct Containers {
    config: DockerConfig,
    client: HttpClient,
    url: String,
    unix_socket: Option<PathBuf>,
}

impl Containers {
    fn mechanism(config: &DockerConfig, context: &Context) -> Result<Poller<Self>, String> {
        let (scheme, rest) =
            config.host.split_once("://").ok_or_else(|| format!("no scheme in host {:?}", config.host))?;
        let (url, unix_socket, settings) = match scheme {
            "http" | "https" => (config.host.clone(), None, config.client.clone()),
            "tcp" => (format!("http://{rest}"), None, HttpClientConfig::default()),
            "unix" => ("http://docker".to_owned(), Some(PathBuf::from(rest)), HttpClientConfig::default()),
            _ => return Err(format!("unsupported scheme in host {:?}", config.host)),
        };
        parse_url(&url).map_err(|error| format!("parse host {:?}: {error}", config.host))?;
        let client = context.client(&settings).map_err(|error| error.message())?;
        let url = url.trim_end_matches('/').to_owned();
        Ok(Poller::new(Self { config: config.clone(), client, url, unix_socket }, config.refresh_interval, context))
    }

    async fn get<T: DeserializeOwned>(&self, path: &str) -> Result<T, String> {
        let url = format!("{}{path}", self.url);
        let uri = parse_url(&url).map_err(|error| format!("parse URL {url:?}: {error}"))?;
        let mut request = Request::get(uri, self.config.refresh_interval);
        request.unix_socket.clone_from(&self.unix_socket);
        fetch_json(&self.client, request).await
    }

    /// The parameter with the filters: a JSON object of objects whose keys are the values.
    fn filters(&self) -> String {
        let mut filters = BTreeMap::<_, BTreeMap<_, bool>>::new();
        for (name, values) in &self.config.filters {
            filters.entry(name).or_default().extend(values.iter().map(|value| (value, true)));
        }
        if filters.is_empty() {
            return String::new();
        }
        let filters = serde_json::json!(filters).to_string();
        format!("?filters={}", utf8_percent_encode(&filters, NON_ALPHANUMERIC))
    }
}

impl Source for Containers {
    const NAME: &'static str = DockerConfig::NAME;

    fn name(&self) -> &str {
        &self.config.host
    }

    async fn refresh(&mut self) -> Result<Vec<TargetGroup>, String> {
        let containers: Vec<Container> = self.get(&format!("/containers/json{}", self.filters())).await?;
        let networks: Vec<Network> = self.get("/networks").await?;
        let targets = targets(&self.config, &containers, &networks);
        Ok(vec![TargetGroup { source: "Docker".to_owned(), targets, labels: Labels::empty() }])
    }
}
