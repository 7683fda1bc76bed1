//! Targets at DigitalOcean: droplets, and clusters of managed databases.

use std::collections::BTreeSet;
use std::time::Duration;

use http::HeaderMap;
use http_client::HttpClientConfig;
use http_client::rest::{CloudClient, Json, RestError};
use model::Labels;
use serde_json::Value;

use super::{Provider, Settings};
use crate::discoverer::{Context, Mechanism};
use crate::error::{BuildError, RefreshError};
use crate::group::TargetGroup;
use crate::pages::Pages;
use crate::poller::{Poller, Source};
use crate::target::Target;
use crate::text::surrounded;

const URL: &str = "https://api.digitalocean.com/v2";

const DROPLET_FIELDS: &[(&str, &str)] = &[
    ("droplet_id", "id"),
    ("droplet_name", "name"),
    ("image", "image.slug"),
    ("image_name", "image.name"),
    ("region", "region.slug"),
    ("size", "size_slug"),
    ("status", "status"),
    ("vpc", "vpc_uuid"),
];

const DATABASE_FIELDS: &[(&str, &str)] = &[
    ("db_id", "id"),
    ("db_name", "name"),
    ("db_engine", "engine"),
    ("db_version", "version"),
    ("db_status", "status"),
    ("db_region", "region"),
    ("db_size", "size"),
    ("db_host", "connection.host"),
    ("db_private_host", "private_connection.host"),
];

/// Settings of DigitalOcean discovery.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct DigitalOceanConfig {
    /// `droplets` or `databases`.
    role: String,
    /// The port of targets.
    port: u16,
    /// The refresh interval.
    refresh_interval: Duration,
    /// The HTTP client settings, with the credentials.
    client: HttpClientConfig,
}

impl Provider for DigitalOceanConfig {
    const NAME: &'static str = "digitalocean";

    fn read(settings: &dyn Settings) -> Self {
        Self {
            role: settings.text("role").to_owned(),
            port: settings.port(),
            refresh_interval: settings.duration("refresh_interval"),
            client: settings.client(),
        }
    }

    fn build(&self, context: &Context) -> Result<Box<dyn Mechanism>, BuildError> {
        let resources = Resources { config: self.clone(), client: context.cloud_client(&self.client)? };
        Ok(Box::new(Poller::new(resources, self.refresh_interval, context)))
    }
}

/// Lists the resources of a team.
struct Resources {
    config: DigitalOceanConfig,
    client: CloudClient,
}

impl Resources {
    async fn page(&self, number: &str) -> Result<Value, RestError> {
        self.client.get(&format!("{URL}/{}?page={number}&per_page=100", self.config.role), &HeaderMap::new()).await
    }

    async fn droplets(&self) -> Result<Vec<Labels>, RefreshError> {
        let mut pages = Pages::new("1");
        let mut count = 0;
        let mut targets = Vec::new();
        while let Some(number) = pages.next() {
            let page = self.page(&number).await?;
            count += 1;
            targets.extend(page.list("droplets")?.iter().filter_map(|item| droplet_target(item, self.config.port)));
            if !page.text("links.pages.next").is_empty() {
                pages.follow(&(count + 1).to_string())?;
            }
        }
        Ok(targets)
    }

    /// This list has no links. It ends with a page that has nothing new, so also if the server ignores the page's number.
    async fn databases(&self) -> Result<Vec<Labels>, RefreshError> {
        let mut pages = Pages::new("1");
        let mut count = 0;
        let mut targets = Vec::new();
        let mut ids = BTreeSet::new();
        while let Some(number) = pages.next() {
            let page = self.page(&number).await?;
            count += 1;
            // An empty list is sent as null.
            let databases = if page.get("databases") == Some(&Value::Null) { &[] } else { page.list("databases")? };
            let new: Vec<_> = databases.iter().filter(|database| ids.insert(database.text("id").to_owned())).collect();
            targets.extend(new.iter().filter_map(|database| database_target(database, self.config.port)));
            if !new.is_empty() {
                pages.follow(&(count + 1).to_string())?;
            }
        }
        Ok(targets)
    }
}

impl Source for Resources {
    const NAME: &'static str = DigitalOceanConfig::NAME;
    const IS_CLOUD: bool = true;

    fn name(&self) -> &str {
        &self.config.role
    }

    async fn refresh(&mut self) -> Result<Vec<TargetGroup>, RefreshError> {
        let (source, targets) = match self.config.role.as_str() {
            "databases" => ("DigitalOcean Databases", self.databases().await?),
            _ => ("DigitalOcean", self.droplets().await?),
        };
        Ok(vec![TargetGroup { source: source.to_owned(), targets, labels: Labels::empty() }])
    }
}

/// `None` for a droplet without IPv4 addresses.
fn droplet_target(droplet: &Value, port: u16) -> Option<Labels> {
    if droplet.items("networks.v4").is_empty() {
        return None;
    }
    let address = |path, kind| {
        let network = droplet.items(path).iter().find(|network| network.text("type") == kind);
        network.map_or("", |network| network.text("ip_address"))
    };
    let public = address("networks.v4", "public");
    let mut target = Target::new(DigitalOceanConfig::NAME);
    target.copy(droplet, DROPLET_FIELDS).set("public_ipv4", public);
    target.set("private_ipv4", address("networks.v4", "private")).set("public_ipv6", address("networks.v6", "public"));
    for list in ["features", "tags"] {
        target.set(list, &surrounded(&droplet.texts(list), ","));
    }
    Some(target.build(public, port))
}

/// `None` for a cluster without a host, such as one that is being created.
fn database_target(database: &Value, port: u16) -> Option<Labels> {
    let hosts = [database.text("private_connection.host"), database.text("connection.host")];
    let host = hosts.into_iter().find(|host| !host.is_empty())?;
    let mut target = Target::new(DigitalOceanConfig::NAME);
    target.copy(database, DATABASE_FIELDS).set("db_num_nodes", &database.number("num_nodes").to_string());
    for tag in database.texts("tags") {
        // Prometheus keeps all characters of these tags.
        target.set(&format!("db_tag_{tag}"), "true");
    }
    Some(target.build(host, port))
}
