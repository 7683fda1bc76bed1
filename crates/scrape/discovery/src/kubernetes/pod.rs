//! The role `pod`.

use ::kubernetes::ObjectKey;

use super::labels::LabelList;
use super::objects::{Container, ContainerPort, Pod};
use super::related::Related;
use super::{KubernetesRole, Role, Targets};
use crate::text::host_and_port;

pub(super) struct Pods;

impl Role for Pods {
    type Object = Pod;

    const ROLE: KubernetesRole = KubernetesRole::Pod;
    const NAME: &'static str = "pod";
    const HAS_POD_LABELS: bool = true;

    fn source(key: &ObjectKey) -> String {
        format!("pod/{key}")
    }

    /// One target per port of a container; one without a port if a container declares none.
    fn targets(pod: &Pod, related: &mut Related<'_>) -> Option<Targets> {
        let ip = &pod.status.pod_ip;
        if ip.is_empty() || related.is_node_excluded(&pod.spec.node_name) {
            return Some(Targets::default());
        }
        let mut labels = pod_labels(pod, related);
        labels.set("namespace", &pod.metadata.namespace);
        related.add_node(&pod.spec.node_name, &mut labels);
        related.add_namespace(&pod.metadata.namespace, &mut labels);
        let mut targets = Vec::new();
        for (container, is_init) in containers(pod) {
            let statuses = if is_init { &pod.status.init_container_statuses } else { &pod.status.container_statuses };
            let status = statuses.iter().find(|status| status.name == container.name);
            let id = status.map(|status| &status.container_id);
            if container.ports.is_empty() {
                let mut target = LabelList::with_address(ip.clone());
                set_container(&mut target, container, is_init);
                target.set_some("pod_container_id", id);
                targets.push(target.build());
            }
            for port in &container.ports {
                let mut target = LabelList::with_address(host_and_port(ip, port.container_port));
                set_container(&mut target, container, is_init);
                set_port(&mut target, port, &port.protocol);
                target.set_some("pod_container_id", id);
                targets.push(target.build());
            }
        }
        Some(Targets { labels: labels.build(), targets })
    }
}

/// The labels that everything about a pod has, except for the namespace.
pub(super) fn pod_labels(pod: &Pod, related: &mut Related<'_>) -> LabelList {
    let metadata = &pod.metadata;
    let status = &pod.status;
    let ready = status.conditions.iter().find(|condition| condition.r#type == "Ready");
    let mut labels = LabelList::default();
    labels.set("pod_ip", &status.pod_ip);
    labels.set("pod_ready", ready.map_or("unknown".to_owned(), |condition| condition.status.to_lowercase()));
    labels.set("pod_phase", &status.phase);
    labels.set("pod_node_name", &pod.spec.node_name);
    labels.set("pod_host_ip", &status.host_ip);
    labels.set("pod_uid", &metadata.uid);
    labels.set_metadata("pod", metadata);
    if let Some(owner) = metadata.controller() {
        labels.set("pod_controller_kind", &owner.kind);
        labels.set("pod_controller_name", &owner.name);
    }
    related.add_owners(pod, &mut labels);
    labels
}

/// All containers of a pod, and whether each is an init container.
pub(super) fn containers(pod: &Pod) -> impl Iterator<Item = (&Container, bool)> {
    let usual = pod.spec.containers.iter().map(|container| (container, false));
    usual.chain(pod.spec.init_containers.iter().map(|container| (container, true)))
}

pub(super) fn set_container(labels: &mut LabelList, container: &Container, is_init: bool) {
    labels.set("pod_container_name", &container.name);
    labels.set("pod_container_image", &container.image);
    labels.set("pod_container_init", is_init);
}

pub(super) fn set_port(labels: &mut LabelList, port: &ContainerPort, protocol: &str) {
    labels.set("pod_container_port_name", &port.name);
    labels.set("pod_container_port_number", port.container_port);
    labels.set("pod_container_port_protocol", protocol);
}
