//! The labels of the nodes, services and tasks of a swarm.

use std::collections::BTreeMap;

use http_client::rest::Json;
use model::Labels;
use serde_json::Value;

use super::SwarmConfig;
use crate::providers::Provider;
use crate::target::Target;

/// Objects of one kind, by their IDs.
pub(super) type ById = BTreeMap<String, Value>;

/// The fields of a node that its tasks have too.
const NODE_FIELDS: &[(&str, &str)] = &[
    ("node_id", "ID"),
    ("node_role", "Spec.Role"),
    ("node_availability", "Spec.Availability"),
    ("node_hostname", "Description.Hostname"),
    ("node_platform_architecture", "Description.Platform.Architecture"),
    ("node_platform_os", "Description.Platform.OS"),
    ("node_status", "Status.State"),
    ("node_address", "Status.Addr"),
];

const NODE_DETAILS: &[(&str, &str)] = &[
    ("node_engine_version", "Description.Engine.EngineVersion"),
    ("node_manager_address", "ManagerStatus.Addr"),
    ("node_manager_reachability", "ManagerStatus.Reachability"),
];

const SERVICE_DETAILS: &[(&str, &str)] = &[
    ("service_task_container_hostname", "Spec.TaskTemplate.ContainerSpec.Hostname"),
    ("service_task_container_image", "Spec.TaskTemplate.ContainerSpec.Image"),
    ("service_updating_status", "UpdateStatus.State"),
];

const SERVICE_PORT_FIELDS: &[(&str, &str)] =
    &[("service_endpoint_port_name", "Name"), ("service_endpoint_port_publish_mode", "PublishMode")];

const TASK_FIELDS: &[(&str, &str)] = &[
    ("task_id", "ID"),
    ("task_desired_state", "DesiredState"),
    ("task_state", "Status.State"),
    ("task_container_id", "Status.ContainerStatus.ContainerID"),
];

const TASK_PORT_FIELDS: &[(&str, &str)] = &[("task_port_publish_mode", "PublishMode")];

pub(super) fn node_target(node: &Value, port: u16) -> Labels {
    let mut target = Target::new(SwarmConfig::NAME);
    add_node(&mut target, node);
    if node.has("ManagerStatus") {
        target.set("node_manager_leader", &node.flag("ManagerStatus.Leader").to_string());
    }
    target.copy(node, NODE_DETAILS).build(node.text("Status.Addr"), port)
}

/// The targets at each virtual IP address of a service.
pub(super) fn service_targets(service: &Value, networks: &ById, port: u16) -> Vec<Labels> {
    let mut common = Target::new(SwarmConfig::NAME);
    add_service(common.copy(service, SERVICE_DETAILS), service);
    let mut targets = Vec::new();
    for address in service.items("Endpoint.VirtualIPs") {
        let target = with_network(&common, networks.get(address.text("NetworkID")));
        let ports = service.items("Endpoint.Ports");
        targets.extend(in_network(&target, address.text("Addr"), ports, SERVICE_PORT_FIELDS, port));
    }
    targets
}

/// The targets for the ports that a task publishes on its node, and those at each of its own addresses.
pub(super) fn task_targets(task: &Value, services: &ById, nodes: &ById, networks: &ById, port: u16) -> Vec<Labels> {
    let service = services.get(task.text("ServiceID")).unwrap_or(&Value::Null);
    let node = nodes.get(task.text("NodeID")).unwrap_or(&Value::Null);
    let mut common = Target::new(SwarmConfig::NAME);
    common.copy(task, TASK_FIELDS).set("task_slot", &task.number("Slot").to_string());
    common.copy_map("container_label", task.at("Spec.ContainerSpec.Labels"));
    add_service(&mut common, service);
    add_node(&mut common, node);
    let on_node = task.items("Status.PortStatus.Ports");
    let mut targets = published(&common, node.text("Status.Addr"), on_node, TASK_PORT_FIELDS);
    for attachment in task.items("NetworksAttachments") {
        let target = with_network(&common, networks.get(attachment.text("Network.ID")));
        for address in attachment.texts("Addresses") {
            targets.extend(in_network(&target, address, service.items("Endpoint.Ports"), TASK_PORT_FIELDS, port));
        }
    }
    targets
}

/// A target for each published TCP port, or else one with `usual_port`. `address` is in CIDR notation, or empty in the host's network.
fn in_network(
    target: &Target,
    address: &str,
    ports: &[Value],
    fields: &[(&str, &str)],
    usual_port: u16,
) -> Vec<Labels> {
    let Some((ip, _)) = address.split_once('/') else { return Vec::new() };
    let targets = published(target, ip, ports, fields);
    if targets.is_empty() { vec![target.build(ip, usual_port)] } else { targets }
}

fn published(target: &Target, host: &str, ports: &[Value], fields: &[(&str, &str)]) -> Vec<Labels> {
    let tcp = ports.iter().filter(|port| port.text("Protocol") == "tcp");
    tcp.map(|port| target.clone().copy(port, fields).build(host, port.number("PublishedPort"))).collect()
}

fn add_node(target: &mut Target, node: &Value) {
    target.copy(node, NODE_FIELDS).copy_map("node_label", node.at("Spec.Labels"));
}

fn add_service(target: &mut Target, service: &Value) {
    target.copy(service, &[("service_id", "ID"), ("service_name", "Spec.Name")]);
    target.copy_map("service_label", service.at("Spec.Labels"));
    if service.has("Spec.Mode.Global") {
        target.set("service_mode", "global");
    } else if service.has("Spec.Mode.Replicated") {
        target.set("service_mode", "replicated");
    }
}

fn with_network(common: &Target, network: Option<&Value>) -> Target {
    let mut target = common.clone();
    if let Some(network) = network {
        target.copy(network, &[("network_id", "Id"), ("network_name", "Name"), ("network_scope", "Scope")]);
        target.set("network_internal", &network.flag("Internal").to_string());
        target.set("network_ingress", &network.flag("Ingress").to_string());
        target.copy_map("network_label", network.at("Labels"));
    }
    target
}
