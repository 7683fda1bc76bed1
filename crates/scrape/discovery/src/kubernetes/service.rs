//! The role `service`.

use ::kubernetes::ObjectKey;

use super::labels::LabelList;
use super::objects::Service;
use super::related::Related;
use super::{KubernetesRole, Role, Targets};
use crate::text::host_and_port;

pub(super) struct Services;

impl Role for Services {
    type Object = Service;

    const ROLE: KubernetesRole = KubernetesRole::Service;
    const NAME: &'static str = "service";

    fn source(key: &ObjectKey) -> String {
        format!("svc/{key}")
    }

    /// One target per port.
    fn targets(service: &Service, related: &mut Related<'_>) -> Option<Targets> {
        let metadata = &service.metadata;
        let spec = &service.spec;
        let mut labels = service_labels(service);
        related.add_namespace(&metadata.namespace, &mut labels);
        let host = format!("{}.{}.svc", metadata.name, metadata.namespace);
        let targets = spec.ports.iter().map(|port| {
            let mut target = LabelList::with_address(host_and_port(&host, port.port));
            target.set("service_port_name", &port.name);
            target.set("service_port_number", port.port);
            target.set("service_port_protocol", &port.protocol);
            target.set("service_type", &spec.r#type);
            if spec.r#type == "ExternalName" {
                target.set("service_external_name", &spec.external_name);
            } else {
                target.set("service_cluster_ip", &spec.cluster_ip);
            }
            if spec.r#type == "LoadBalancer" {
                set_load_balancer(service, &mut target);
            }
            target.build()
        });
        Some(Targets { labels: labels.build(), targets: targets.collect() })
    }
}

/// The labels that everything about a service has.
pub(super) fn service_labels(service: &Service) -> LabelList {
    let mut labels = LabelList::default();
    labels.set("namespace", &service.metadata.namespace);
    labels.set_metadata("service", &service.metadata);
    labels
}

/// Adds the addresses of the load balancer.
fn set_load_balancer(service: &Service, target: &mut LabelList) {
    let addresses = service.status.load_balancer.ingress.iter().map(|address| address.ip.as_str());
    let addresses = addresses.filter(|ip| !ip.is_empty()).collect::<Vec<_>>().join(",");
    if addresses.is_empty() {
        target.set("service_loadbalancer_ip", &service.spec.load_balancer_ip);
    } else {
        // Prometheus 3.17 has only the requested address in this label, but rules for 3.16 expect the assigned ones.
        target.set("service_loadbalancer_ip", &addresses);
        target.set("service_loadbalancer_ips", format!(",{addresses},"));
    }
}
