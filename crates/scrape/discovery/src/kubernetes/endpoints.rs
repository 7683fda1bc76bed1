//! The role `endpoints`.

use ::kubernetes::ObjectKey;

use super::backing::BackingPods;
use super::labels::LabelList;
use super::objects::{EndpointAddress, Endpoints, ServicePort};
use super::related::Related;
use super::service::service_labels;
use super::{KubernetesRole, Role, Targets};
use crate::text::host_and_port;

pub(super) struct AllEndpoints;

impl Role for AllEndpoints {
    type Object = Endpoints;

    const ROLE: KubernetesRole = KubernetesRole::Endpoints;
    const NAME: &'static str = "endpoints";
    const HAS_POD_LABELS: bool = true;
    const REFERS_TO_PODS: bool = true;

    fn source(key: &ObjectKey) -> String {
        format!("endpoints/{key}")
    }

    /// One target per address and port, and one per other port of their pods.
    fn targets(endpoints: &Endpoints, related: &mut Related<'_>) -> Option<Targets> {
        let metadata = &endpoints.metadata;
        let service = related.service(&metadata.namespace, &metadata.name);
        let mut labels = service.map(|service| service_labels(&service)).unwrap_or_default();
        labels.set("namespace", &metadata.namespace);
        labels.set_metadata("endpoints", metadata);
        related.add_namespace(&metadata.namespace, &mut labels);
        let mut pods = BackingPods::default();
        let mut targets = Vec::new();
        for subset in &endpoints.subsets {
            for port in &subset.ports {
                let ready = subset.addresses.iter().map(|address| (address, true));
                let others = subset.not_ready_addresses.iter().map(|address| (address, false));
                for (address, is_ready) in ready.chain(others) {
                    let mut target = endpoint_labels(address, port, related);
                    target.set("endpoint_ready", is_ready);
                    let protocol = Some(port.protocol.as_str());
                    pods.add_labels(address.target_ref.as_ref(), Some(port.port), protocol, related, &mut target);
                    targets.push(target.build());
                }
            }
        }
        targets.extend(pods.other_ports());
        Some(Targets { labels: labels.build(), targets })
    }
}

fn endpoint_labels(address: &EndpointAddress, port: &ServicePort, related: &mut Related<'_>) -> LabelList {
    let mut labels = LabelList::with_address(host_and_port(&address.ip, port.port));
    labels.set("endpoint_port_name", &port.name);
    labels.set("endpoint_port_protocol", &port.protocol);
    labels.set_some("endpoint_node_name", address.node_name.as_ref());
    labels.set("endpoint_hostname", &address.hostname);
    let reference = address.target_ref.as_ref();
    labels.set_some("endpoint_address_target_kind", reference.map(|reference| &reference.kind));
    labels.set_some("endpoint_address_target_name", reference.map(|reference| &reference.name));
    let referred_node = reference.filter(|reference| reference.kind == "Node").map(|reference| &reference.name);
    if let Some(node) = address.node_name.as_ref().or(referred_node) {
        related.add_node(node, &mut labels);
    }
    labels
}
