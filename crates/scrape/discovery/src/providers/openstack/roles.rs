//! The targets of each role.

use std::collections::{BTreeMap, BTreeSet};

use http_client::rest::Json;
use model::Labels;
use serde_json::Value;

use super::OpenStackConfig;
use super::session::Session;
use crate::error::RefreshError;
use crate::providers::Provider;
use crate::target::Target;

const HYPERVISOR_FIELDS: &[(&str, &str)] = &[
    ("hypervisor_id", "id"),
    ("hypervisor_hostname", "hypervisor_hostname"),
    ("hypervisor_host_ip", "host_ip"),
    ("hypervisor_status", "status"),
    ("hypervisor_state", "state"),
    ("hypervisor_type", "hypervisor_type"),
];

const INSTANCE_FIELDS: &[(&str, &str)] = &[
    ("instance_id", "id"),
    ("instance_name", "name"),
    ("instance_status", "status"),
    ("instance_image", "image.id"),
    ("project_id", "tenant_id"),
    ("user_id", "user_id"),
];

const LOAD_BALANCER_FIELDS: &[(&str, &str)] = &[
    ("loadbalancer_id", "id"),
    ("loadbalancer_name", "name"),
    ("loadbalancer_operating_status", "operating_status"),
    ("loadbalancer_provisioning_status", "provisioning_status"),
    ("loadbalancer_availability_zone", "availability_zone"),
    ("loadbalancer_vip", "vip_address"),
    ("loadbalancer_provider", "provider"),
    ("project_id", "project_id"),
];

/// A floating IP address that is attached to a port.
struct FloatingIp {
    address: String,
    fixed_address: String,
    port: String,
}

pub(super) async fn hypervisors(session: &Session<'_>, port: u16) -> Result<Vec<Labels>, RefreshError> {
    let mut targets = Vec::new();
    let mut add = |hypervisor: &Value| {
        let mut target = Target::new(OpenStackConfig::NAME);
        targets.push(target.copy(hypervisor, HYPERVISOR_FIELDS).build(hypervisor.text("host_ip"), port));
    };
    session.list("compute", "os-hypervisors/detail", "hypervisors", &mut add).await?;
    Ok(targets)
}

/// A target for each fixed address of each instance.
pub(super) async fn instances(session: &Session<'_>, config: &OpenStackConfig) -> Result<Vec<Labels>, RefreshError> {
    let mut devices = BTreeMap::new();
    let mut add = |port: &Value| drop(devices.insert(port.text("id").to_owned(), port.text("device_id").to_owned()));
    session.list("network", "v2.0/ports?fields=id&fields=device_id", "ports", &mut add).await?;
    let floating_ips = floating_ips(session).await?;
    // The floating address for each instance and fixed address.
    let mut public = BTreeMap::new();
    for FloatingIp { address, fixed_address, port } in floating_ips.iter().filter(|ip| !ip.fixed_address.is_empty()) {
        public.extend(devices.get(port).map(|device| ((device.as_str(), fixed_address.as_str()), address.as_str())));
    }
    let floating: BTreeSet<_> = public.values().copied().collect();

    let mut targets = Vec::new();
    let mut add = |server: &Value| {
        let Some(flavor) = server.at("flavor.original_name").as_str().or(server.at("flavor.id").as_str()) else {
            return tracing::warn!(instance = server.text("id"), "an instance in OpenStack has no flavor, skipping it");
        };
        let mut target = Target::new(OpenStackConfig::NAME);
        target.copy(server, INSTANCE_FIELDS).set("instance_flavor", flavor).copy_map("tag", server.at("metadata"));
        for (pool, entries) in server.at("addresses").as_object().into_iter().flatten() {
            let addresses = entries.as_array().into_iter().flatten().filter_map(|entry| entry.at("addr").as_str());
            for address in addresses.filter(|address| !floating.contains(address)) {
                target.set("address_pool", pool).set("private_ip", address);
                target.set("public_ip", public.get(&(server.text("id"), address)).unwrap_or(&""));
                targets.push(target.build(address, config.port));
            }
        }
    };
    let path = if config.all_tenants { "servers/detail?all_tenants=true" } else { "servers/detail" };
    session.list("compute", path, "servers", &mut add).await?;
    Ok(targets)
}

/// A target for each load balancer that has a listener for metrics, at the port of the first such listener.
pub(super) async fn load_balancers(session: &Session<'_>) -> Result<Vec<Labels>, RefreshError> {
    let mut ports = BTreeMap::new();
    let mut add = |listener: &Value| {
        if listener.text("protocol") == "PROMETHEUS" {
            for balancer in listener.items("loadbalancers") {
                ports.entry(balancer.text("id").to_owned()).or_insert(listener.number("protocol_port"));
            }
        }
    };
    session.list("load-balancer", "v2.0/lbaas/listeners", "listeners", &mut add).await?;
    let floating: BTreeMap<_, _> = floating_ips(session).await?.into_iter().map(|ip| (ip.port, ip.address)).collect();

    let mut targets = Vec::new();
    let mut add = |balancer: &Value| {
        let Some(port) = ports.get(balancer.text("id")) else { return };
        let mut target = Target::new(OpenStackConfig::NAME);
        target.copy(balancer, LOAD_BALANCER_FIELDS).set("loadbalancer_tags", &balancer.texts("tags").join(","));
        target.set("loadbalancer_floating_ip", floating.get(balancer.text("vip_port_id")).map_or("", String::as_str));
        targets.push(target.build(balancer.text("vip_address"), port));
    };
    session.list("load-balancer", "v2.0/lbaas/loadbalancers", "loadbalancers", &mut add).await?;
    Ok(targets)
}

async fn floating_ips(session: &Session<'_>) -> Result<Vec<FloatingIp>, RefreshError> {
    let mut all = Vec::new();
    let mut add = |ip: &Value| {
        let text = |key| ip.text(key).to_owned();
        all.push(FloatingIp {
            address: text("floating_ip_address"),
            fixed_address: text("fixed_ip_address"),
            port: text("port_id"),
        });
    };
    session.list("network", "v2.0/floatingips", "floatingips", &mut add).await?;
    all.retain(|ip| !ip.port.is_empty());
    Ok(all)
}
