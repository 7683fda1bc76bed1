//! The custom metrics API: metrics that describe objects.

use serde_json::{Value, json};

use crate::catalog::{Catalog, CustomMetric};
use crate::path::ValuesRequest;
use crate::quantity::quantity;
use crate::query_template::Arguments;
use crate::resources::ResourceName;
use crate::selector::{self, Condition};
use crate::service::{Service, listed};
use crate::status::Status;

/// The name that stands for all objects that the label selector finds.
const ALL: &str = "*";

/// The entries for discovery.
pub(crate) fn resources(catalog: &Catalog) -> Vec<Value> {
    let entries = catalog.custom.iter().flat_map(|(resource, metrics)| {
        let prefix = resource.full_name();
        metrics
            .keys()
            .map(move |name| listed(&format!("{prefix}/{name}"), "MetricValueList", resource.is_namespaced, &["get"]))
    });
    entries.collect()
}

pub(crate) async fn values(service: &Service, request: &ValuesRequest) -> Result<Value, Status> {
    let ValuesRequest { namespace, resource, name, subresource, .. } = request;
    let (namespace, resource, name, metric_name) = match (resource.as_str(), subresource.as_str()) {
        // A metric of the namespace itself. Its name is never a wildcard, because access was checked for this one.
        ("metrics", "") if !matches!(namespace.as_str(), "" | ALL) => ("", "namespaces", namespace, name),
        (_, "") => return Err(Status::not_found("the path must end with RESOURCE/NAME/METRIC")),
        (resource, _) => (namespace.as_str(), resource, name, subresource),
    };
    let catalog = service.catalog()?;
    let (plural, group) = resource.split_once('.').unwrap_or((resource, ""));
    let wanted = ResourceName { group: group.to_owned(), resource: plural.to_owned() };
    let found = catalog.custom.iter().find(|(known, _)| known.has_name(&wanted));
    let found = found.and_then(|(resource, metrics)| Some((resource, metrics.get(metric_name)?)));
    let Some((resource, CustomMetric { metric, label })) = found else {
        return Err(Status::not_found(format!("no rule finds series for the metric {metric_name} of {resource}")));
    };
    if resource.is_namespaced == namespace.is_empty() {
        let needs = if resource.is_namespaced { "needs a" } else { "must have no" };
        return Err(Status::not_found(format!("the path for {} {needs} namespace", resource.full_name())));
    }

    let mut conditions = selector::parse(request.parameter("metricLabelSelector"))?;
    let expressions: Vec<Value> = conditions.iter().map(Condition::to_json).collect();
    let selector = (!expressions.is_empty()).then(|| json!({"matchExpressions": expressions}));
    if resource.is_namespaced {
        conditions.extend(metric.rule.in_namespace(namespace)?);
    }
    let names = if name == ALL {
        let objects = resource.list(&service.requests, namespace, request.parameter("labelSelector"), "").await?;
        objects.into_iter().map(|object| object.name).collect()
    } else {
        vec![name.clone()]
    };
    let arguments = Arguments { series: &metric.series, conditions: &conditions, group_by: &[label] };
    let found = service.source.evaluate_for(&metric.rule.query, &arguments, &names).await?;
    if found.is_empty() && name != ALL {
        return Err(Status::not_found(format!("the metric {metric_name} has no value for {} {name}", resource.kind)));
    }

    let timestamp = service.timestamp();
    let mut items = Vec::new();
    for (labels, value) in found {
        let object = json!({
            "apiVersion": resource.api_version, "kind": resource.kind, "namespace": namespace, "name": labels.value(label),
        });
        let mut item = json!({"describedObject": object, "timestamp": timestamp, "value": quantity(value)?});
        if request.version == "v1beta1" {
            item["metricName"] = json!(metric_name);
            item["selector"] = json!(selector);
        } else {
            item["metric"] = json!({"name": metric_name, "selector": selector});
        }
        items.push(item);
    }
    Ok(json!({"kind": "MetricValueList", "apiVersion": request.api_version(), "metadata": {}, "items": items}))
}
