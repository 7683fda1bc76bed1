//! The labels of EC2 instances.

use std::collections::{BTreeMap, BTreeSet};

use model::Labels;
use serde::Deserialize;

use crate::providers::amazon::List;
use crate::text::{host_and_port, sanitized, surrounded, target};

/// Declares elements of the answer, all of whose fields are optional.
macro_rules! elements {
    ($($name:ident { $($field:ident: $kind:ty),* $(,)? })*) => {
        $(#[derive(Default, Deserialize)]
        #[serde(default, rename_all = "camelCase")]
        pub(crate) struct $name { $(pub(crate) $field: $kind),* })*
    };
}

elements! {
    Reservation { owner_id: String, instances_set: List<Instance> }
    Instance {
        instance_id: String,
        image_id: String,
        instance_state: State,
        instance_type: String,
        instance_lifecycle: String,
        architecture: String,
        platform: String,
        placement: Placement,
        private_ip_address: Option<String>,
        private_dns_name: String,
        ip_address: Option<String>,
        dns_name: String,
        vpc_id: Option<String>,
        subnet_id: String,
        network_interface_set: List<Interface>,
        tag_set: List<Tag>,
    }
    State { name: String }
    Placement { availability_zone: String }
    Interface { subnet_id: String, attachment: Attachment, ipv6_addresses_set: List<Ipv6> }
    Attachment { device_index: Option<u16> }
    Ipv6 { ipv6_address: String, is_primary_ipv6: bool }
    Tag { key: String, value: String }
}

impl Reservation {
    /// A target for each instance that has an address.
    pub(super) fn targets(&self, port: u16, zone_ids: Option<&BTreeMap<String, String>>) -> Vec<Labels> {
        let targets = self.instances_set.item.iter().filter_map(|instance| {
            let zone_id = zone_ids.and_then(|ids| ids.get(&instance.placement.availability_zone));
            instance.target(port, &self.owner_id, zone_id.map_or("", String::as_str))
        });
        targets.collect()
    }
}

impl Instance {
    fn target(&self, port: u16, owner: &str, zone_id: &str) -> Option<Labels> {
        let (primary, all) = self.ipv6_addresses();
        let default_ipv6 = primary.iter().chain(&all).copied().find(|address| !address.is_empty());
        let host = self.private_ip_address.as_deref().or(default_ipv6)?;
        let primary = surrounded(&primary, ",");
        let all = surrounded(&all, ",");
        let subnets = self.subnets();
        let mut labels = vec![
            ("owner_id", owner),
            ("instance_id", &self.instance_id),
            ("ami", &self.image_id),
            ("instance_state", &self.instance_state.name),
            ("instance_type", &self.instance_type),
            ("instance_lifecycle", &self.instance_lifecycle),
            ("architecture", &self.architecture),
            ("platform", &self.platform),
            ("availability_zone", &self.placement.availability_zone),
            ("availability_zone_id", zone_id),
            ("private_ip", self.private_ip_address.as_deref().unwrap_or_default()),
            ("private_dns_name", &self.private_dns_name),
            ("default_ipv6_address", default_ipv6.unwrap_or_default()),
            ("primary_ipv6_addresses", &primary),
            ("ipv6_addresses", &all),
        ];
        if let Some(address) = self.ip_address.as_deref() {
            labels.extend([("public_ip", address), ("public_dns_name", &self.dns_name)]);
        }
        if let Some(vpc) = self.vpc_id.as_deref() {
            labels.extend([("vpc_id", vpc), ("primary_subnet_id", &self.subnet_id), ("subnet_id", &subnets)]);
        }
        let mut target = target(&host_and_port(host, port), "ec2", &labels);
        for tag in &self.tag_set.item {
            target.set(&format!("__meta_ec2_tag_{}", sanitized(&tag.key)), &tag.value);
        }
        Some(target.build())
    }

    fn interfaces(&self) -> impl Iterator<Item = &Interface> {
        let all = self.network_interface_set.item.iter();
        all.filter(|interface| self.vpc_id.is_some() && !interface.subnet_id.is_empty())
    }

    fn subnets(&self) -> String {
        let mut seen = BTreeSet::new();
        let subnets = self.interfaces().map(|interface| interface.subnet_id.as_str()).filter(|id| seen.insert(*id));
        format!(",{},", subnets.collect::<Vec<_>>().join(","))
    }

    /// The primary addresses, each at the index of its device, and all addresses.
    fn ipv6_addresses(&self) -> (Vec<&str>, Vec<&str>) {
        let mut primary = Vec::new();
        let mut all = Vec::new();
        for interface in self.interfaces() {
            for Ipv6 { ipv6_address, is_primary_ipv6 } in &interface.ipv6_addresses_set.item {
                all.push(ipv6_address.as_str());
                if let Some(index) = interface.attachment.device_index.filter(|_| *is_primary_ipv6).map(usize::from) {
                    primary.resize(primary.len().max(index + 1), "");
                    primary[index] = ipv6_address;
                }
            }
        }
        (primary, all)
    }
}
