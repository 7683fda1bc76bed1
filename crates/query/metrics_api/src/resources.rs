//! The kinds of objects that the cluster has, and the labels that stand for them.

use std::collections::BTreeMap;

use futures::StreamExt;
use kubernetes::{Failure, Metadata, Requests};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::Value;

use crate::Api;
use crate::query_template::RuleTemplate;
use crate::status::Status;

/// How many API groups are asked for their resources at once.
const GROUPS_AT_ONCE: usize = 8;

/// A kind of objects.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Resource {
    pub(crate) group: String,
    /// Group and version, such as `apps/v1`.
    pub(crate) api_version: String,
    pub(crate) kind: String,
    pub(crate) plural: String,
    pub(crate) is_namespaced: bool,
}

yaml::record! {
    /// A resource as rules and requests name it: in the singular or the plural, and with or without its group.
    pub(crate) struct ResourceName: "config.GroupResource" {
        pub(crate) group: String,
        pub(crate) resource: String,
    }
}

impl Resource {
    fn core(kind: &str, plural: &str, is_namespaced: bool) -> Self {
        Self { group: String::new(), api_version: "v1".into(), kind: kind.into(), plural: plural.into(), is_namespaced }
    }

    pub(crate) fn namespaces() -> Self {
        Self::core("Namespace", "namespaces", false)
    }

    pub(crate) fn nodes() -> Self {
        Self::core("Node", "nodes", false)
    }

    pub(crate) fn pods() -> Self {
        Self::core("Pod", "pods", true)
    }

    /// Its name in the paths of custom metrics, such as `deployments.apps`.
    pub(crate) fn full_name(&self) -> String {
        if self.group.is_empty() { self.plural.clone() } else { format!("{}.{}", self.plural, self.group) }
    }

    pub(crate) fn has_name(&self, name: &ResourceName) -> bool {
        (name.group.is_empty() || name.group == self.group)
            && (name.resource.eq_ignore_ascii_case(&self.plural) || name.resource.eq_ignore_ascii_case(&self.kind))
    }

    /// The objects that a label selector and a field selector find, in one namespace or, if that is empty, in all.
    pub(crate) async fn list(
        &self,
        requests: &Requests,
        namespace: &str,
        labels: &str,
        fields: &str,
    ) -> Result<Vec<Metadata>, Status> {
        let encode = |text| utf8_percent_encode(text, NON_ALPHANUMERIC);
        let namespace = if namespace.is_empty() { String::new() } else { format!("/namespaces/{}", encode(namespace)) };
        // With this version, the API server answers from its cache.
        let query = format!("resourceVersion=0&labelSelector={}&fieldSelector={}", encode(labels), encode(fields));
        let path = format!("{}{namespace}/{}?{query}", root(&self.api_version), self.plural);
        requests.list_metadata(&path).await.map_err(|failure| {
            let message = format!("list {}: {failure}", self.full_name());
            if failure.status == Some(http::StatusCode::BAD_REQUEST) {
                Status::bad_request(message)
            } else {
                Status::unavailable(message)
            }
        })
    }
}

fn root(api_version: &str) -> String {
    format!("/{}/{api_version}", if api_version.contains('/') { "apis" } else { "api" })
}

/// All resources of the cluster, in the API server's order of preference. A group that does not answer keeps its `known` ones.
pub(crate) async fn discover(requests: &Requests, known: &[Resource]) -> Result<Vec<Resource>, Failure> {
    let groups = requests.get("/apis").await?.unwrap_or_default();
    let groups = items(&groups["groups"]).filter(|group| Api::ALL.iter().all(|api| group["name"] != api.group()));
    let versions: Vec<String> = groups.map(|group| text(&group["preferredVersion"]["groupVersion"])).collect();
    let mut all = resources_of(requests, "v1").await?;
    let ask = |version: String| async move { (resources_of(requests, &version).await, version) };
    let mut answers = futures::stream::iter(versions).map(ask).buffered(GROUPS_AT_ONCE);
    while let Some((answer, version)) = answers.next().await {
        all.extend(answer.unwrap_or_else(|failure| {
            tracing::warn!(api = version, %failure, "can't list the resources of an API for custom metrics");
            known.iter().filter(|resource| resource.api_version == version).cloned().collect()
        }));
    }
    Ok(all)
}

async fn resources_of(requests: &Requests, api_version: &str) -> Result<Vec<Resource>, Failure> {
    let list = requests.get(&root(api_version)).await?.unwrap_or_default();
    let resources = items(&list["resources"]).map(|resource| Resource {
        group: api_version.split_once('/').map_or("", |(group, _)| group).to_owned(),
        api_version: api_version.to_owned(),
        kind: text(&resource["kind"]),
        plural: text(&resource["name"]),
        is_namespaced: resource["namespaced"] == true,
    });
    // The others are subresources.
    Ok(resources.filter(|resource| !resource.plural.contains('/')).collect())
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

fn text(value: &Value) -> String {
    value.as_str().unwrap_or_default().to_owned()
}

/// Which labels of a rule's series name objects.
pub(crate) struct Association {
    pub(crate) template: Option<RuleTemplate>,
    /// Resources by label. They take precedence over the template.
    pub(crate) overrides: BTreeMap<String, ResourceName>,
}

impl Association {
    /// The label that has the names of a resource's objects.
    pub(crate) fn label(&self, resource: &Resource) -> Option<String> {
        if let Some((label, _)) = self.overrides.iter().find(|(_, name)| resource.has_name(name)) {
            return Some(label.clone());
        }
        // The template was tried when the rule was read.
        let label = self.template.as_ref()?.label(&resource.group, &resource.kind.to_lowercase()).ok()?;
        Some(label).filter(|label| !self.overrides.contains_key(label))
    }

    /// Resources by label. If a label fits several, it stands for the first one.
    pub(crate) fn resources<'a>(&self, all: &'a [Resource]) -> BTreeMap<String, &'a Resource> {
        all.iter().rev().filter_map(|resource| Some((self.label(resource)?, resource))).collect()
    }
}
