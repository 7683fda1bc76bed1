//! The role `endpointslice`.

use ::kubernetes::ObjectKey;

use super::backing::BackingPods;
use super::labels::LabelList;
use super::objects::{Endpoint, EndpointPort, EndpointSlice, Service};
use super::related::Related;
use super::service::service_labels;
use super::{KubernetesRole, Role, Targets};
use crate::text::{host_and_port, sanitized};

/// The label of a slice with the name of its service.
const SERVICE_NAME: &str = "kubernetes.io/service-name";

pub(super) struct EndpointSlices;

impl Role for EndpointSlices {
    type Object = EndpointSlice;

    const ROLE: KubernetesRole = KubernetesRole::EndpointSlice;
    const NAME: &'static str = "endpointslice";
    const HAS_POD_LABELS: bool = true;
    const REFERS_TO_PODS: bool = true;

    fn source(key: &ObjectKey) -> String {
        format!("endpointslice/{key}")
    }

    /// One target per address and port, and one per other port of their pods.
    fn targets(slice: &EndpointSlice, related: &mut Related<'_>) -> Option<Targets> {
        let metadata = &slice.metadata;
        let mut labels = LabelList::default();
        labels.set("namespace", &metadata.namespace);
        labels.set("endpointslice_address_type", &slice.address_type);
        labels.set_metadata("endpointslice", metadata);
        if let Some(name) = metadata.labels.get(SERVICE_NAME)
            && let Some(service) = related.service(&metadata.namespace, name)
        {
            if is_secondary(slice, &service) {
                return Some(Targets::default());
            }
            labels.extend(&service_labels(&service));
        }
        related.add_namespace(&metadata.namespace, &mut labels);
        let mut pods = BackingPods::default();
        let mut targets = Vec::new();
        for endpoint in &slice.endpoints {
            for port in &slice.ports {
                let mut shared = endpoint_labels(endpoint, port, related);
                pods.add_labels(endpoint.target_ref.as_ref(), port.port, None, related, &mut shared);
                for address in &endpoint.addresses {
                    let address = port.port.map_or_else(|| address.clone(), |port| host_and_port(address, port));
                    let mut target = LabelList::with_address(address);
                    target.extend(&shared);
                    targets.push(target.build());
                }
            }
        }
        targets.extend(pods.other_ports());
        Some(Targets { labels: labels.build(), targets })
    }
}

/// Whether a slice has the second addresses of a dual-stack service, whose targets would be there twice.
fn is_secondary(slice: &EndpointSlice, service: &Service) -> bool {
    let is_dual = matches!(service.spec.ip_family_policy.as_deref(), Some("PreferDualStack" | "RequireDualStack"));
    is_dual && service.spec.ip_families.first().is_some_and(|first| *first != slice.address_type)
}

fn endpoint_labels(endpoint: &Endpoint, port: &EndpointPort, related: &mut Related<'_>) -> LabelList {
    let mut labels = LabelList::default();
    labels.set_some("endpointslice_port_name", port.name.as_ref());
    labels.set_some("endpointslice_port_protocol", port.protocol.as_ref());
    labels.set_some("endpointslice_port", port.port);
    labels.set_some("endpointslice_port_app_protocol", port.app_protocol.as_ref());
    labels.set_some("endpointslice_endpoint_conditions_ready", endpoint.conditions.ready);
    labels.set_some("endpointslice_endpoint_conditions_serving", endpoint.conditions.serving);
    labels.set_some("endpointslice_endpoint_conditions_terminating", endpoint.conditions.terminating);
    labels.set_some("endpointslice_endpoint_hostname", endpoint.hostname.as_ref());
    labels.set_some("endpointslice_endpoint_node_name", endpoint.node_name.as_ref());
    labels.set_some("endpointslice_endpoint_zone", endpoint.zone.as_ref());
    let reference = endpoint.target_ref.as_ref();
    labels.set_some("endpointslice_address_target_kind", reference.map(|reference| &reference.kind));
    labels.set_some("endpointslice_address_target_name", reference.map(|reference| &reference.name));
    for (name, value) in &endpoint.deprecated_topology {
        let name = sanitized(name);
        labels.set(&format!("endpointslice_endpoint_topology_{name}"), value);
        labels.set(&format!("endpointslice_endpoint_topology_present_{name}"), true);
    }
    let referred_node = reference.filter(|reference| reference.kind == "Node").map(|reference| &reference.name);
    if let Some(node) = referred_node.or(endpoint.node_name.as_ref()) {
        related.add_node(node, &mut labels);
    }
    labels
}
