//! Instances of services.

use std::collections::BTreeMap;

use ::kubernetes::or_default;
use model::Labels;
use serde::Deserialize;

use crate::text::{host_and_port, sanitized};

/// An instance of a service, its node, and the checks of both.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub(super) struct Instance {
    node: Node,
    service: Service,
    #[serde(deserialize_with = "or_default")]
    checks: Vec<Check>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Node {
    node: String,
    address: String,
    #[serde(deserialize_with = "or_default")]
    tagged_addresses: BTreeMap<String, String>,
    #[serde(deserialize_with = "or_default")]
    meta: BTreeMap<String, String>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Service {
    #[serde(rename = "ID")]
    id: String,
    #[serde(deserialize_with = "or_default")]
    tags: Vec<String>,
    #[serde(deserialize_with = "or_default")]
    meta: BTreeMap<String, String>,
    address: String,
    port: i64,
    namespace: String,
    partition: String,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Check {
    #[serde(rename = "CheckID")]
    id: String,
    status: String,
}

impl Instance {
    pub(super) fn target(&self, tag_separator: &str) -> Labels {
        let Self { node, service, .. } = self;
        // A service may run on a host that is no node.
        let host = if service.address.is_empty() { &node.address } else { &service.address };
        // Also around the list, so that relabelling rules need not know the position of a tag.
        let tags = format!("{tag_separator}{}{tag_separator}", service.tags.join(tag_separator));
        let mut pairs = vec![("__address__".to_owned(), host_and_port(host, service.port))];
        let mut add = |name: &str, value: &str| pairs.push((format!("__meta_consul_{name}"), value.to_owned()));
        for (prefix, map) in
            [("metadata", &node.meta), ("service_metadata", &service.meta), ("tagged_address", &node.tagged_addresses)]
        {
            map.iter().for_each(|(name, value)| add(&format!("{prefix}_{}", sanitized(name)), value));
        }
        add("address", &node.address);
        add("node", &node.node);
        add("namespace", &service.namespace);
        add("partition", &service.partition);
        add("tags", &tags);
        add("service_address", &service.address);
        add("service_port", &service.port.to_string());
        add("service_id", &service.id);
        add("health", self.health());
        Labels::from_pairs(pairs.iter().map(|(name, value)| (name.as_str(), value.as_str())))
    }

    /// The worst state of the checks.
    fn health(&self) -> &'static str {
        const STATES: [&str; 4] = ["passing", "warning", "critical", "maintenance"];
        let mut worst = 0;
        for check in &self.checks {
            let is_maintenance = check.id == "_node_maintenance" || check.id.starts_with("_service_maintenance:");
            let state = if is_maintenance { "maintenance" } else { &check.status };
            match STATES.iter().position(|known| *known == state) {
                Some(state) => worst = worst.max(state),
                None => return "",
            }
        }
        STATES[worst]
    }
}
