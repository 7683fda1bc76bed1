//! The requests of one refresh to ECS and EC2.

use std::collections::BTreeMap;

use cloud_auth::aws::AwsCredential;
use futures::future::try_join_all;
use http_client::rest::{Json, RestError};
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::sync::{Semaphore, SemaphorePermit};

use crate::error::RefreshError;
use crate::pages::Pages;
use crate::providers::amazon::{Api, List, field};
use crate::providers::ec2::{Instance, InstancePage};

const ECS_PREFIX: &str = "AmazonEC2ContainerServiceV20141113";
/// The number of IDs in one filter of EC2, which allows 200.
const FILTER_SIZE: usize = 200;

pub(super) const CLUSTERS: Kind = Kind { action: "DescribeClusters", key: "clusters", batch_size: 100, has_tags: true };
pub(super) const SERVICES: Kind = Kind { action: "DescribeServices", key: "services", batch_size: 10, has_tags: true };
pub(super) const TASKS: Kind = Kind { action: "DescribeTasks", key: "tasks", batch_size: 100, has_tags: true };
pub(super) const CONTAINER_INSTANCES: Kind =
    Kind { action: "DescribeContainerInstances", key: "containerInstances", batch_size: 100, has_tags: false };

/// How to describe the objects of one kind.
pub(super) struct Kind {
    action: &'static str,
    /// The key of the ARNs in the request, and of the objects in the response.
    key: &'static str,
    /// The maximum number of ARNs that ECS allows in a request.
    batch_size: usize,
    /// Whether their tags are requested.
    has_tags: bool,
}

/// Sends requests within a limit on their concurrency.
pub(super) struct Session<'a> {
    ecs: &'a Api,
    ec2: &'a Api,
    credential: &'a AwsCredential,
    permits: Semaphore,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct InterfacePage {
    network_interface_set: List<Interface>,
    #[serde(default)]
    next_token: String,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Interface {
    network_interface_id: String,
    association: Association,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Association {
    public_ip: String,
}

impl<'a> Session<'a> {
    pub(super) fn new(ecs: &'a Api, ec2: &'a Api, credential: &'a AwsCredential, concurrency: usize) -> Self {
        Self { ecs, ec2, credential, permits: Semaphore::new(concurrency) }
    }

    /// The ARNs that an action lists under `key`. `cluster` is empty for the list of clusters.
    pub(super) async fn list(&self, action: &str, cluster: &str, key: &str) -> Result<Vec<String>, RefreshError> {
        let mut pages = Pages::new("");
        let mut arns = Vec::new();
        while let Some(token) = pages.next() {
            let mut input = json!({"maxResults": 100});
            if !token.is_empty() {
                input["nextToken"] = token.into();
            }
            let page = self.call(action, cluster, input).await?;
            let listed = page.list(key).map_err(|error| error.in_call(action))?;
            arns.extend(listed.iter().filter_map(Value::as_str).map(str::to_owned));
            pages.follow(page.text("nextToken"))?;
        }
        Ok(arns)
    }

    /// The objects with these ARNs, except those that do not exist.
    pub(super) async fn describe(
        &self,
        kind: &Kind,
        cluster: &str,
        arns: &[String],
    ) -> Result<Vec<Value>, RefreshError> {
        let mut calls = Vec::new();
        for batch in arns.chunks(kind.batch_size) {
            let mut input = json!({kind.key: batch});
            if kind.has_tags {
                input["include"] = json!(["TAGS"]);
            }
            calls.push(self.call(kind.action, cluster, input));
        }
        let mut objects = Vec::new();
        for mut output in try_join_all(calls).await? {
            match output.get_mut(kind.key) {
                Some(Value::Array(batch)) => objects.append(batch),
                _ => return Err(RestError::NoList(kind.key.to_owned()).in_call(kind.action).into()),
            }
        }
        Ok(objects)
    }

    /// The EC2 instances with these IDs, by their IDs.
    pub(super) async fn instances(&self, ids: &[String]) -> Result<BTreeMap<String, Instance>, RefreshError> {
        let mut instances = BTreeMap::new();
        for batch in ids.chunks(FILTER_SIZE) {
            let mut pages = Pages::new("");
            while let Some(token) = pages.next() {
                let form = filter("instance-id", batch, &token);
                let _permit = self.permit().await;
                let page: InstancePage = self.ec2.call("DescribeInstances", &form, self.credential).await?;
                let listed =
                    page.reservation_set.item.into_iter().flat_map(|reservation| reservation.instances_set.item);
                instances.extend(listed.map(|instance| (instance.instance_id.clone(), instance)));
                pages.follow(&page.next_token)?;
            }
        }
        Ok(instances)
    }

    /// The public addresses of the network interfaces with these IDs, by their IDs. An interface without one has an empty address.
    pub(super) async fn public_ips(&self, ids: &[String]) -> Result<BTreeMap<String, String>, RefreshError> {
        let mut addresses = BTreeMap::new();
        for batch in ids.chunks(FILTER_SIZE) {
            let mut pages = Pages::new("");
            while let Some(token) = pages.next() {
                let form = filter("network-interface-id", batch, &token);
                let _permit = self.permit().await;
                let page: InterfacePage = self.ec2.call("DescribeNetworkInterfaces", &form, self.credential).await?;
                for Interface { network_interface_id, association } in page.network_interface_set.item {
                    addresses.insert(network_interface_id, association.public_ip);
                }
                pages.follow(&page.next_token)?;
            }
        }
        Ok(addresses)
    }

    async fn call(&self, action: &str, cluster: &str, mut input: Value) -> Result<Value, RefreshError> {
        if !cluster.is_empty() {
            input["cluster"] = cluster.into();
        }
        let _permit = self.permit().await;
        self.ecs.call_json(ECS_PREFIX, action, &input, self.credential).await
    }

    async fn permit(&self) -> SemaphorePermit<'_> {
        self.permits.acquire().await.expect("the semaphore is never closed")
    }
}

/// The fields that select objects of EC2 by a filter. A list of IDs would fail the request if one of them was just deleted.
fn filter(name: &str, ids: &[String], token: &str) -> String {
    let mut form = field("Filter.1.Name", name);
    form.extend((1..).zip(ids).map(|(number, id)| field(&format!("Filter.1.Value.{number}"), id)));
    if token.is_empty() { form } else { form + &field("NextToken", token) }
}
