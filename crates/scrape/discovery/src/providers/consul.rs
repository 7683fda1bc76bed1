//! Targets in Consul.

mod api;
mod service;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures::future::BoxFuture;
use futures::{FutureExt, StreamExt, stream};
use http_client::HttpClientConfig;
use http_client::rest::RestError;
use stdx::{Clock, Tasks};

use super::{Provider, Settings};
use crate::discoverer::{Context, Mechanism};
use crate::error::BuildError;
use crate::group::TargetGroup;
use crate::metrics::Metrics;
use crate::updates::Updates;
use api::Api;
use service::Instance;

/// How long to wait after a failed request.
const RETRY_TIME: Duration = Duration::from_secs(15);
/// How many services are requested at the same time at the start. Later, each service has a request that waits for changes.
const CONCURRENCY: usize = 32;

/// Settings of Consul discovery.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct ConsulConfig {
    /// The URL of the server, with the path in front of `/v1`.
    url: String,
    /// The datacenter; empty for that of the server.
    datacenter: String,
    /// The namespace; empty for the default one.
    namespace: String,
    /// The admin partition; empty for the default one.
    partition: String,
    /// What separates tags in the label `__meta_consul_tags`.
    tag_separator: String,
    /// Whether any server may answer, not only the leader.
    allow_stale: bool,
    /// The minimum time between two requests for the same thing.
    refresh_interval: Duration,
    /// The names of the services; all if it is empty.
    services: Vec<String>,
    /// Tags that an instance must have.
    tags: Vec<String>,
    /// Metadata that the node of an instance must have.
    node_meta: Vec<(String, String)>,
    /// An expression that selects services.
    filter: String,
    /// An expression that selects instances.
    health_filter: String,
    /// The HTTP client settings, with the token as a header.
    client: HttpClientConfig,
}

impl Provider for ConsulConfig {
    const NAME: &'static str = "consul";

    fn read(settings: &dyn Settings) -> Self {
        let server = settings.text("server");
        let url =
            if server.contains("://") { server.to_owned() } else { format!("{}://{server}", settings.text("scheme")) };
        let prefix = settings.text("path_prefix").trim_matches('/');
        let mut client = settings.client();
        let token = settings.secret("token");
        if !token.is_empty() {
            client.headers.push(("X-Consul-Token".to_owned(), vec![http_client::Source::Text(token.to_owned())]));
        }
        let text = |key| settings.text(key).to_owned();
        Self {
            url: if prefix.is_empty() { url } else { format!("{url}/{prefix}") },
            datacenter: text("datacenter"),
            namespace: text("namespace"),
            partition: text("partition"),
            tag_separator: text("tag_separator"),
            allow_stale: settings.flag("allow_stale"),
            refresh_interval: settings.duration("refresh_interval"),
            services: settings.texts("services").to_vec(),
            tags: settings.texts("tags").to_vec(),
            node_meta: settings.text_map("node_meta").clone().into_iter().collect(),
            filter: text("filter"),
            health_filter: text("health_filter"),
            client,
        }
    }

    fn build(&self, context: &Context) -> Result<Box<dyn Mechanism>, BuildError> {
        Ok(Box::new(Services::new(self, context)?))
    }
}

/// Follows the services of a Consul server.
struct Services {
    config: ConsulConfig,
    api: Api,
    clock: Clock,
    metrics: Metrics,
    tasks: Tasks,
}

/// The task that follows one service.
struct Follower(Tasks);

impl Drop for Follower {
    fn drop(&mut self) {
        self.0.stop();
    }
}

impl Services {
    fn new(config: &ConsulConfig, context: &Context) -> Result<Self, BuildError> {
        let client = context.client(&config.client)?;
        Ok(Self {
            api: Api::new(config, client)?,
            config: config.clone(),
            clock: context.clock.clone(),
            metrics: context.metrics.clone(),
            tasks: context.tasks.clone(),
        })
    }

    async fn find(mut self, updates: Updates) {
        if self.config.datacenter.is_empty() {
            self.config.datacenter = self.datacenter().await;
        }
        let has_fixed_services =
            !self.config.services.is_empty() && self.config.tags.is_empty() && self.config.filter.is_empty();
        if has_fixed_services {
            let _followers = self.start(self.config.services.clone(), &updates).await;
            return std::future::pending().await;
        }
        let (names, mut index) = self.services(0).await;
        let mut followers = self.start(names, &updates).await;
        loop {
            let started = self.clock.now();
            let (names, newest) = self.services(index).await;
            if newest != index {
                index = newest;
                let gone: Vec<_> = followers.extract_if(.., |name, _| !names.contains(name)).collect();
                for (name, follower) in gone {
                    // It could still report targets.
                    follower.0.stop();
                    follower.0.wait().await;
                    updates.send(vec![TargetGroup::gone(name)]);
                }
                for name in names {
                    followers.entry(name.clone()).or_insert_with(|| self.follow(name, 0, &updates));
                }
            }
            self.clock.sleep_until(started + self.config.refresh_interval).await;
        }
    }

    /// The datacenter of the server, asked for until there is an answer.
    async fn datacenter(&self) -> String {
        loop {
            match self.api.datacenter().await {
                Ok(datacenter) => return datacenter,
                Err(error) => self.fail(error).await,
            }
        }
    }

    /// The names of the wanted services after a change, and the version of the catalog. Asks until there is an answer.
    async fn services(&self, index: u64) -> (BTreeSet<String>, u64) {
        let ConsulConfig { services: wanted, tags, .. } = &self.config;
        loop {
            match self.api.services(index).await {
                Ok((services, index)) => {
                    let services = services.into_iter().filter(|(name, has)| {
                        (wanted.is_empty() || wanted.contains(name)) && tags.iter().all(|tag| has.contains(tag))
                    });
                    return (services.map(|(name, _)| name).collect(), index);
                }
                Err(error) => self.fail(error).await,
            }
        }
    }

    async fn fail(&self, error: RestError) {
        report(&self.metrics, &self.config.url, &error);
        self.clock.sleep(RETRY_TIME).await;
    }

    /// Finds the targets of all services, reports them together, and follows each service from there.
    async fn start(&self, names: impl IntoIterator<Item = String>, updates: &Updates) -> BTreeMap<String, Follower> {
        let requests: Vec<_> = names
            .into_iter()
            .map(|name| {
                let api = self.api.clone();
                async move {
                    let found = api.instances(&name, 0).await;
                    (name, found)
                }
            })
            .collect();
        let found: Vec<_> = stream::iter(requests).buffer_unordered(CONCURRENCY).collect().await;
        let mut groups = Vec::new();
        let mut followers = BTreeMap::new();
        for (name, found) in found {
            let index = match found {
                Ok((instances, index)) => {
                    groups.push(group(&self.config, &name, &instances));
                    index
                }
                Err(error) => {
                    report(&self.metrics, &self.config.url, &error);
                    0
                }
            };
            followers.insert(name.clone(), self.follow(name, index, updates));
        }
        updates.send(groups);
        followers
    }

    /// Reports the targets of a service after each change.
    fn follow(&self, name: String, mut index: u64, updates: &Updates) -> Follower {
        let config = self.config.clone();
        let api = self.api.clone();
        let updates = updates.clone();
        let clock = self.clock.clone();
        let metrics = self.metrics.clone();
        let tasks = self.tasks.child();
        tasks.spawn_until_stopped("consul service", async move {
            loop {
                let started = clock.now();
                match api.instances(&name, index).await {
                    Ok((_, newest)) if newest == index => {}
                    Ok((instances, newest)) => {
                        updates.send(vec![group(&config, &name, &instances)]);
                        index = newest;
                    }
                    Err(error) => {
                        report(&metrics, &config.url, &error);
                        clock.sleep(RETRY_TIME).await;
                    }
                }
                clock.sleep_until(started + config.refresh_interval).await;
            }
        });
        Follower(tasks)
    }
}

fn report(metrics: &Metrics, url: &str, error: &RestError) {
    metrics.consul_failures.inc();
    tracing::warn!(url, %error, "cannot refresh targets from Consul, keeping the last ones");
}

fn group(config: &ConsulConfig, name: &str, instances: &[Instance]) -> TargetGroup {
    let pairs = [("__meta_consul_service", name), ("__meta_consul_dc", &config.datacenter)];
    TargetGroup {
        source: name.to_owned(),
        targets: instances.iter().map(|instance| instance.target(&config.tag_separator)).collect(),
        labels: model::Labels::from_pairs(pairs),
    }
}

impl Mechanism for Services {
    fn run(self: Box<Self>, updates: Updates) -> BoxFuture<'static, ()> {
        self.find(updates).boxed()
    }
}
