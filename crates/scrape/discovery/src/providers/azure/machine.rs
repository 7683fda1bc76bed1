//! The labels of virtual machines.

use http_client::rest::{Json, encoded};
use serde_json::Value;

use super::AzureConfig;
use crate::error::RefreshError;
use crate::providers::Provider;
use crate::target::Target;

/// The versions of the network API that Prometheus 3.17 requests. Interfaces in scale sets have no later one.
const NETWORK_VERSION: &str = "2026-05-01";
const SCALE_SET_NETWORK_VERSION: &str = "2018-10-01";

const FIELDS: &[(&str, &str)] = &[
    ("machine_id", "id"),
    ("machine_name", "name"),
    ("machine_location", "location"),
    ("machine_computer_name", "properties.osProfile.computerName"),
    ("machine_os_type", "properties.storageProfile.osDisk.osType"),
    ("machine_size", "properties.hardwareProfile.vmSize"),
];

/// A virtual machine whose addresses are not known yet.
pub(super) struct Machine {
    pub(super) name: String,
    /// The ID in lower case, because lists differ in its spelling.
    pub(super) id: String,
    /// The power state, if the list of the machine has it.
    pub(super) state: Option<String>,
    pub(super) target: Target,
    /// The path and query of each network interface, below the subscription.
    pub(super) interfaces: Vec<String>,
}

impl Machine {
    /// `scale_set` is empty for a machine outside of scale sets.
    pub(super) fn read(machine: &Value, scale_set: &str, config: &AzureConfig) -> Result<Self, RefreshError> {
        let mut target = Target::new(AzureConfig::NAME);
        target.set("subscription_id", &config.subscription_id).set("tenant_id", &config.tenant_id);
        target.set("machine_resource_group", resource_group(machine.text("id"))?).set("machine_scale_set", scale_set);
        target.copy(machine, FIELDS).copy_map("machine_tag", machine.at("tags"));
        let (parent, version) = if scale_set.is_empty() {
            ("Microsoft.Network".to_owned(), NETWORK_VERSION)
        } else {
            let set = encoded(scale_set);
            let instance = encoded(machine.text("instanceId"));
            let parent = format!("Microsoft.Compute/virtualMachineScaleSets/{set}/virtualMachines/{instance}");
            (parent, SCALE_SET_NETWORK_VERSION)
        };
        let mut interfaces = Vec::new();
        for interface in machine.items("properties.networkProfile.networkInterfaces") {
            let id = interface.text("id");
            let group = encoded(resource_group(id)?);
            let name = encoded(id.rsplit('/').next().unwrap_or(id));
            interfaces.push(format!(
                "/resourceGroups/{group}/providers/{parent}/networkInterfaces/{name}\
                 ?api-version={version}&$expand=IPConfigurations/PublicIPAddress"
            ));
        }
        let id = machine.text("id").to_lowercase();
        Ok(Self { name: machine.text("name").to_owned(), id, state: power_state(machine), target, interfaces })
    }
}

/// The power state in the instance view of a machine, such as `running`.
pub(super) fn power_state(machine: &Value) -> Option<String> {
    let mut statuses = machine.items("properties.instanceView.statuses").iter();
    statuses.find_map(|status| status.text("code").strip_prefix("PowerState/")).map(str::to_owned)
}

/// The resource group in an ID of the form `/subscriptions/<id>/resourceGroups/<name>/…`.
pub(super) fn resource_group(id: &str) -> Result<&str, RefreshError> {
    let mut parts = id.split('/').skip(3);
    match (parts.next(), parts.next()) {
        (Some(key), Some(name)) if key.eq_ignore_ascii_case("resourceGroups") => Ok(name),
        _ => Err(RefreshError::NoResourceGroup(id.to_owned())),
    }
}
