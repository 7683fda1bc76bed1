//! The tasks of a cluster, and their labels.

use std::collections::{BTreeMap, BTreeSet};

use http_client::rest::Json;
use model::Labels;
use serde_json::Value;

use super::EcsConfig;
use super::api::{CONTAINER_INSTANCES, SERVICES, Session, TASKS};
use crate::error::RefreshError;
use crate::providers::Provider;
use crate::providers::ec2::Instance;
use crate::target::Target;

const CLUSTER_FIELDS: &[(&str, &str)] = &[("cluster", "clusterName"), ("cluster_arn", "clusterArn")];

const SERVICE_FIELDS: &[(&str, &str)] =
    &[("service", "serviceName"), ("service_arn", "serviceArn"), ("service_status", "status")];

const TASK_FIELDS: &[(&str, &str)] = &[
    ("task_arn", "taskArn"),
    ("task_group", "group"),
    ("task_definition", "taskDefinitionArn"),
    ("availability_zone", "availabilityZone"),
    ("launch_type", "launchType"),
    ("desired_status", "desiredStatus"),
    ("last_status", "lastStatus"),
    ("health_status", "healthStatus"),
    ("platform_family", "platformFamily"),
    ("platform_version", "platformVersion"),
    ("container_instance_arn", "containerInstanceArn"),
];

/// A cluster with its tasks and everything that they refer to.
pub(super) struct Cluster<'a> {
    cluster: &'a Value,
    tasks: Vec<Value>,
    /// By name.
    services: BTreeMap<String, Value>,
    /// The ID of the EC2 instance of each container instance, by the ARN of the latter.
    instance_ids: BTreeMap<String, String>,
    /// By ID.
    instances: BTreeMap<String, Instance>,
    /// By the ID of the network interface.
    public_ips: BTreeMap<String, String>,
}

impl<'a> Cluster<'a> {
    pub(super) async fn read(session: &Session<'_>, cluster: &'a Value) -> Result<Self, RefreshError> {
        let arn = cluster.text("clusterArn");
        let tasks = session.describe(&TASKS, arn, &session.list("ListTasks", arn, "taskArns").await?).await?;
        let services =
            if tasks.is_empty() { Vec::new() } else { session.list("ListServices", arn, "serviceArns").await? };
        let services = session.describe(&SERVICES, arn, &services).await?;
        let services = services.into_iter().map(|service| (service.text("serviceName").to_owned(), service)).collect();

        let hosts = distinct(tasks.iter().map(|task| task.text("containerInstanceArn")).collect());
        let mut instance_ids = BTreeMap::new();
        for host in session.describe(&CONTAINER_INSTANCES, arn, &hosts).await? {
            instance_ids.insert(host.text("containerInstanceArn").to_owned(), host.text("ec2InstanceId").to_owned());
        }
        let instances = session.instances(&distinct(instance_ids.values().map(String::as_str).collect())).await?;
        let interfaces = tasks.iter().filter_map(interface).map(|interface| detail(interface, "networkInterfaceId"));
        let interfaces = distinct(interfaces.collect());
        let public_ips = session.public_ips(&interfaces).await?;
        Ok(Self { cluster, tasks, services, instance_ids, instances, public_ips })
    }

    /// A target for each task that has an address.
    pub(super) fn targets(&self, region: &str, port: u16) -> Vec<Labels> {
        let mut common = Target::new(EcsConfig::NAME);
        add_tags(common.set("region", region).copy(self.cluster, CLUSTER_FIELDS), "tag_cluster", self.cluster);
        self.tasks.iter().filter_map(|task| self.target(task, common.clone(), port)).collect()
    }

    fn target(&self, task: &Value, mut target: Target, port: u16) -> Option<Labels> {
        let instance_id = self.instance_ids.get(task.text("containerInstanceArn")).map_or("", String::as_str);
        let instance = self.instances.get(instance_id).filter(|instance| instance.private_ip_address.is_some());
        let (mode, address, subnet, public_ip) = match interface(task) {
            Some(interface) => {
                let public_ip = self.public_ips.get(detail(interface, "networkInterfaceId")).map(String::as_str);
                ("awsvpc", detail(interface, "privateIPv4Address"), detail(interface, "subnetId"), public_ip)
            }
            // A task in the network of its host has this mode too, as in Prometheus.
            None => {
                let Instance { private_ip_address, subnet_id, ip_address, .. } = instance?;
                ("bridge", private_ip_address.as_deref()?, subnet_id.as_str(), ip_address.as_deref())
            }
        };
        if address.is_empty() {
            return None;
        }
        target.set("network_mode", mode).set("ip_address", address).set("subnet_id", subnet);
        target.set("public_ip", public_ip.unwrap_or_default()).set("ec2_instance_id", instance_id);
        add_tags(target.copy(task, TASK_FIELDS), "tag_task", task);
        if let Some(service) = task.text("group").strip_prefix("service:").and_then(|name| self.services.get(name)) {
            add_tags(target.copy(service, SERVICE_FIELDS), "tag_service", service);
        }
        if let Some(instance) = instance {
            target.set("ec2_instance_type", &instance.instance_type);
            target.set("ec2_instance_private_ip", instance.private_ip_address.as_deref().unwrap_or_default());
            target.set("ec2_instance_public_ip", instance.ip_address.as_deref().unwrap_or_default());
            for tag in &instance.tag_set.item {
                target.set_keyed("tag_ec2", &tag.key, &tag.value);
            }
        }
        Some(target.build(address, port))
    }
}

/// The task's own network interface, which it has in the mode `awsvpc`.
fn interface(task: &Value) -> Option<&Value> {
    task.items("attachments").iter().find(|attachment| attachment.text("type") == "ElasticNetworkInterface")
}

fn detail<'a>(attachment: &'a Value, name: &str) -> &'a str {
    let found = attachment.items("details").iter().find(|detail| detail.text("name") == name);
    found.map_or("", |detail| detail.text("value"))
}

fn add_tags(target: &mut Target, prefix: &str, object: &Value) {
    for tag in object.items("tags") {
        target.set_keyed(prefix, tag.text("key"), tag.text("value"));
    }
}

fn distinct(ids: BTreeSet<&str>) -> Vec<String> {
    ids.into_iter().filter(|id| !id.is_empty()).map(str::to_owned).collect()
}
