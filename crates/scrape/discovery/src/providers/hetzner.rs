//! Targets at Hetzner: servers of Hetzner Cloud, and dedicated servers of Robot.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::time::Duration;

use http::HeaderMap;
use http_client::HttpClientConfig;
use http_client::rest::{CloudClient, Json, encoded};
use model::Labels;
use serde_json::Value;

use super::{Provider, Settings};
use crate::discoverer::{Context, Mechanism};
use crate::error::{BuildError, RefreshError};
use crate::group::TargetGroup;
use crate::pages::Pages;
use crate::poller::{Poller, Source};
use crate::target::Target;

const CLOUD_URL: &str = "https://api.hetzner.cloud/v1";
const ROBOT_URL: &str = "https://robot-ws.your-server.de/server";

const CLOUD_FIELDS: &[(&str, &str)] = &[
    ("server_id", "id"),
    ("server_name", "name"),
    ("server_status", "status"),
    ("public_ipv4", "public_net.ipv4.ip"),
    ("public_ipv6_network", "public_net.ipv6.ip"),
    ("hcloud_location", "location.name"),
    ("hcloud_location_network_zone", "location.network_zone"),
    ("hcloud_datacenter_location", "location.name"),
    ("hcloud_datacenter_location_network_zone", "location.network_zone"),
    ("hcloud_server_type", "server_type.name"),
    ("hcloud_cpu_type", "server_type.cpu_type"),
    ("hcloud_image_name", "image.name"),
    ("hcloud_image_description", "image.description"),
    ("hcloud_image_os_flavor", "image.os_flavor"),
    ("hcloud_image_os_version", "image.os_version"),
];

const ROBOT_FIELDS: &[(&str, &str)] = &[
    ("server_id", "server_number"),
    ("server_name", "server_name"),
    ("server_status", "status"),
    ("public_ipv4", "server_ip"),
    ("robot_product", "product"),
];

/// Settings of Hetzner discovery.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct HetznerConfig {
    /// `hcloud` or `robot`.
    role: String,
    /// Which cloud servers to list; all if it is empty.
    label_selector: String,
    /// The port of targets.
    port: u16,
    /// The refresh interval.
    refresh_interval: Duration,
    /// The HTTP client settings, with the credentials.
    client: HttpClientConfig,
}

impl Provider for HetznerConfig {
    const NAME: &'static str = "hetzner";

    fn read(settings: &dyn Settings) -> Self {
        Self {
            role: settings.text("role").to_owned(),
            label_selector: settings.text("label_selector").to_owned(),
            port: settings.port(),
            refresh_interval: settings.duration("refresh_interval"),
            client: settings.client(),
        }
    }

    fn build(&self, context: &Context) -> Result<Box<dyn Mechanism>, BuildError> {
        let servers = Servers { config: self.clone(), client: context.cloud_client(&self.client)? };
        Ok(Box::new(Poller::new(servers, self.refresh_interval, context)))
    }
}

/// Lists the servers of a project or an account.
struct Servers {
    config: HetznerConfig,
    client: CloudClient,
}

impl Servers {
    async fn cloud_targets(&self) -> Result<Vec<Labels>, RefreshError> {
        let servers = self.list("servers", &self.config.label_selector).await?;
        let networks = self.list("networks", "").await?;
        let names = networks.iter().map(|network| (network.number("id"), network.text("name"))).collect();
        Ok(servers.iter().map(|server| cloud_target(server, &names, self.config.port)).collect())
    }

    async fn robot_targets(&self) -> Result<Vec<Labels>, RefreshError> {
        let response = self.client.get(ROBOT_URL, &HeaderMap::new()).await?;
        let entries = response.as_array().ok_or(RefreshError::NoServers)?;
        Ok(entries.iter().map(|entry| robot_target(entry.at("server"), self.config.port)).collect())
    }

    /// The cloud's resources of a kind.
    async fn list(&self, kind: &str, selector: &str) -> Result<Vec<Value>, RefreshError> {
        let filter = if selector.is_empty() { String::new() } else { format!("&label_selector={}", encoded(selector)) };
        let mut pages = Pages::new("1");
        let mut all = Vec::new();
        while let Some(number) = pages.next() {
            let url = format!("{CLOUD_URL}/{kind}?page={number}&per_page=50{filter}");
            let page = self.client.get(&url, &HeaderMap::new()).await?;
            all.extend_from_slice(page.list(kind)?);
            match page.number("meta.pagination.next_page") {
                0 => break,
                next => pages.follow(&next.to_string())?,
            }
        }
        Ok(all)
    }
}

impl Source for Servers {
    const NAME: &'static str = HetznerConfig::NAME;
    const IS_CLOUD: bool = true;

    fn name(&self) -> &str {
        &self.config.role
    }

    async fn refresh(&mut self) -> Result<Vec<TargetGroup>, RefreshError> {
        let targets = match self.config.role.as_str() {
            "robot" => self.robot_targets().await?,
            _ => self.cloud_targets().await?,
        };
        Ok(vec![TargetGroup { source: "hetzner".to_owned(), targets, labels: Labels::empty() }])
    }
}

fn cloud_target(server: &Value, network_names: &BTreeMap<u64, &str>, port: u16) -> Labels {
    let mut target = Target::new(HetznerConfig::NAME);
    target.set("role", "hcloud");
    target.copy(server, CLOUD_FIELDS).copy_map("hcloud_label", server.at("labels"));
    for (name, key) in
        [("hcloud_cpu_cores", "cores"), ("hcloud_memory_size_gb", "memory"), ("hcloud_disk_size_gb", "disk")]
    {
        target.set(name, &server.at("server_type").number(key).to_string());
    }
    for (key, _) in server.at("labels").as_object().into_iter().flatten() {
        target.set_keyed("hcloud_labelpresent", key, "true");
    }
    for attachment in server.items("private_net") {
        if let Some(name) = network_names.get(&attachment.number("network")) {
            target.set_keyed("hcloud_private_ipv4", name, attachment.text("ip"));
        }
    }
    match server.at("public_net.ipv4.ip").as_str() {
        Some(address) => target.build(address, port),
        None => target.build_without_address(),
    }
}

fn robot_target(server: &Value, port: u16) -> Labels {
    let mut target = Target::new(HetznerConfig::NAME);
    let datacenter = server.text("dc").to_lowercase();
    target.set("role", "robot").copy(server, ROBOT_FIELDS);
    target.set("datacenter", &datacenter).set("robot_datacenter", &datacenter);
    target.set("robot_cancelled", &server.flag("cancelled").to_string());
    if let Some(subnet) = server.items("subnet").iter().find(|subnet| subnet.text("ip").parse::<Ipv4Addr>().is_err()) {
        target.set("public_ipv6_network", &format!("{}/{}", subnet.text("ip"), subnet.text("mask")));
    }
    target.build(server.text("server_ip"), port)
}
