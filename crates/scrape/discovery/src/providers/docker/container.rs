//! Containers and their networks.

use std::collections::BTreeMap;

use ::kubernetes::or_default;
use model::Labels;
use serde::Deserialize;

use super::DockerConfig;
use crate::text::{host_and_port, sanitized};

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub(super) struct Container {
    id: String,
    #[serde(deserialize_with = "or_default")]
    names: Vec<String>,
    image: String,
    #[serde(rename = "ImageID")]
    image_id: String,
    #[serde(deserialize_with = "or_default")]
    labels: BTreeMap<String, String>,
    #[serde(deserialize_with = "or_default")]
    ports: Vec<Port>,
    host_config: HostConfig,
    #[serde(deserialize_with = "or_default")]
    network_settings: NetworkSettings,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Port {
    #[serde(rename = "IP")]
    ip: String,
    private_port: u16,
    public_port: u16,
    r#type: String,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct HostConfig {
    network_mode: String,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct NetworkSettings {
    /// By name.
    #[serde(deserialize_with = "or_default")]
    networks: BTreeMap<String, Option<Endpoint>>,
}

/// A container's place in a network.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Endpoint {
    #[serde(rename = "NetworkID")]
    network_id: String,
    #[serde(rename = "IPAddress")]
    ip_address: String,
    #[serde(rename = "GlobalIPv6Address")]
    global_ipv6_address: String,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub(super) struct Network {
    id: String,
    name: String,
    scope: String,
    internal: bool,
    ingress: bool,
    #[serde(deserialize_with = "or_default")]
    labels: BTreeMap<String, String>,
}

/// Labels with their full names.
type Pairs = Vec<(String, String)>;

/// One target per TCP port of a container in each of its networks; one with the usual port if it has none.
pub(super) fn targets(config: &DockerConfig, containers: &[Container], networks: &[Network]) -> Vec<Labels> {
    let network_labels: BTreeMap<_, _> = networks.iter().map(|network| (&network.id, network.pairs())).collect();
    let mut targets = Vec::new();
    for container in containers.iter().filter(|container| !container.names.is_empty()) {
        let mut endpoints = container.endpoints(containers);
        if config.match_first_network {
            endpoints.truncate(1);
        }
        let common = container.pairs();
        for endpoint in endpoints {
            let network = network_labels.get(&endpoint.network_id).map_or(&[][..], Vec::as_slice);
            let ip = endpoint.ip();
            let mut add = |address: String, port: Option<&Port>| {
                let mut pairs = vec![("__address__".to_owned(), address), pair("network_ip", ip)];
                if let Some(port) = port {
                    pairs.push(pair("port_private", port.private_port));
                }
                if let Some(port) = port.filter(|port| port.public_port > 0) {
                    pairs.push(pair("port_public", port.public_port));
                    pairs.push(pair("port_public_ip", &port.ip));
                }
                let all = pairs.iter().chain(&common).chain(network);
                targets.push(Labels::from_pairs(all.map(|(name, value)| (name.as_str(), value.as_str()))));
            };
            let ports: Vec<_> = container.ports.iter().filter(|port| port.r#type == "tcp").collect();
            for port in &ports {
                add(host_and_port(ip, port.private_port), Some(port));
            }
            if ports.is_empty() {
                let is_on_host = container.host_config.network_mode == "host";
                add(
                    if is_on_host { config.host_networking_host.clone() } else { host_and_port(ip, config.port) },
                    None,
                );
            }
        }
    }
    targets
}

fn pair(name: &str, value: impl ToString) -> (String, String) {
    (format!("__meta_docker_{name}"), value.to_string())
}

fn maps(prefix: &str, labels: &BTreeMap<String, String>) -> impl Iterator<Item = (String, String)> {
    labels.iter().map(move |(name, value)| pair(&format!("{prefix}_label_{}", sanitized(name)), value))
}

impl Container {
    fn pairs(&self) -> Pairs {
        let mut pairs = vec![
            pair("container_id", &self.id),
            pair("container_name", self.names.first().map_or("", String::as_str)),
            pair("container_network_mode", &self.host_config.network_mode),
            pair("container_image", &self.image),
            pair("container_image_id", &self.image_id),
        ];
        pairs.extend(maps("container", &self.labels));
        pairs
    }

    /// The places in networks, in order of the networks' names. A container may share those of another one.
    fn endpoints<'a>(&'a self, containers: &'a [Self]) -> Vec<&'a Endpoint> {
        let mut owner = self;
        // No longer than a chain of all containers, since a chain could be a ring.
        for _ in containers {
            let shared = owner.host_config.network_mode.strip_prefix("container:");
            let other = shared.and_then(|id| containers.iter().find(|container| container.id == id));
            match other {
                Some(other) if owner.network_settings.networks.is_empty() => owner = other,
                _ => break,
            }
        }
        owner.network_settings.networks.values().flatten().collect()
    }
}

impl Endpoint {
    fn ip(&self) -> &str {
        if self.ip_address.is_empty() { &self.global_ipv6_address } else { &self.ip_address }
    }
}

impl Network {
    fn pairs(&self) -> Pairs {
        let mut pairs = vec![
            pair("network_id", &self.id),
            pair("network_name", &self.name),
            pair("network_scope", &self.scope),
            pair("network_internal", self.internal),
            pair("network_ingress", self.ingress),
        ];
        pairs.extend(maps("network", &self.labels));
        pairs
    }
}
