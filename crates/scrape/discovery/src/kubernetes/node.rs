//! The role `node`.

use ::kubernetes::ObjectKey;

use super::labels::LabelList;
use super::objects::Node;
use super::related::Related;
use super::{KubernetesRole, Role, Targets};
use crate::text::{host_and_port, sanitized};

/// The types of addresses, most preferred first.
const ADDRESS_TYPES: [&str; 6] = ["InternalIP", "InternalDNS", "ExternalIP", "ExternalDNS", "LegacyHostIP", "Hostname"];

pub(super) struct Nodes;

impl Role for Nodes {
    type Object = Node;

    const ROLE: KubernetesRole = KubernetesRole::Node;
    const NAME: &'static str = "node";

    fn source(key: &ObjectKey) -> String {
        format!("node/{key}")
    }

    /// One target: the kubelet.
    fn targets(node: &Node, _: &mut Related<'_>) -> Option<Targets> {
        let mut labels = LabelList::default();
        labels.set("node_provider_id", &node.spec.provider_id);
        for condition in &node.status.conditions {
            let name = sanitized(&condition.r#type.to_lowercase());
            labels.set(&format!("node_condition_{name}"), condition.status.to_lowercase());
        }
        labels.set_metadata("node", &node.metadata);

        let addresses = &node.status.addresses;
        let best = ADDRESS_TYPES.iter().find_map(|wanted| addresses.iter().find(|address| address.r#type == *wanted));
        let Some(best) = best else {
            tracing::warn!(node = node.metadata.name, "the node has no address, keeping the last one");
            return None;
        };
        let port = node.status.daemon_endpoints.kubelet_endpoint.port;
        let mut target = LabelList::with_address(host_and_port(&best.address, port));
        target.set_plain("instance", &node.metadata.name);
        // The first address of a type wins, so it is added last.
        for address in addresses.iter().rev() {
            target.set(&format!("node_address_{}", sanitized(&address.r#type)), &address.address);
        }
        Some(Targets { labels: labels.build(), targets: vec![target.build()] })
    }
}
