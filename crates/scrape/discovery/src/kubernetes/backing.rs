//! The pods behind endpoints.

use std::collections::BTreeMap;
use std::sync::Arc;

use ::kubernetes::ObjectKey;
use model::Labels;

use super::labels::LabelList;
use super::objects::{Pod, Reference};
use super::pod::{containers, pod_labels, set_container, set_port};
use super::related::Related;
use crate::text::host_and_port;

/// The pods of one target group, and which of their ports are endpoints.
#[derive(Default)]
pub(super) struct BackingPods(BTreeMap<ObjectKey, BackingPod>);

struct BackingPod {
    pod: Arc<Pod>,
    labels: LabelList,
    ports: Vec<i32>,
}

impl BackingPods {
    /// Adds the labels of the pod behind an endpoint, and of the container with this port. `protocol` is that of the endpoint if it
    /// takes precedence over the container's.
    pub(super) fn add_labels(
        &mut self,
        reference: Option<&Reference>,
        port: Option<i32>,
        protocol: Option<&str>,
        related: &mut Related<'_>,
        target: &mut LabelList,
    ) {
        let Some(reference) = reference.filter(|reference| reference.kind == "Pod") else { return };
        let Some(pod) = related.pod(&reference.namespace, &reference.name) else { return };
        let known = self.0.entry(pod.metadata.key()).or_insert_with(|| {
            let labels = pod_labels(&pod, related);
            BackingPod { pod, labels, ports: Vec::new() }
        });
        target.extend(&known.labels);
        known.ports.extend(port);
        // The last container with this port wins.
        for (container, is_init) in containers(&known.pod) {
            if let Some(port) = container.ports.iter().find(|candidate| Some(candidate.container_port) == port) {
                set_container(target, container, is_init);
                set_port(target, port, protocol.unwrap_or(&port.protocol));
            }
        }
    }

    /// Targets for all container ports that are no endpoints.
    pub(super) fn other_ports(self) -> Vec<Labels> {
        let mut targets = Vec::new();
        for BackingPod { pod, labels, ports } in self.0.into_values() {
            // A pod that starts or was evicted may have no address.
            if pod.status.pod_ip.is_empty() {
                continue;
            }
            for (container, is_init) in containers(&pod) {
                for port in container.ports.iter().filter(|port| !ports.contains(&port.container_port)) {
                    let mut target = LabelList::with_address(host_and_port(&pod.status.pod_ip, port.container_port));
                    set_container(&mut target, container, is_init);
                    set_port(&mut target, port, &port.protocol);
                    target.extend(&labels);
                    targets.push(target.build());
                }
            }
        }
        targets
    }
}
