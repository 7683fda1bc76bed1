//! The external metrics API: metrics that describe no object, such as the length of a queue.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use crate::catalog::Catalog;
use crate::path::ValuesRequest;
use crate::quantity::quantity;
use crate::query_template::Arguments;
use crate::selector;
use crate::service::{Service, listed};
use crate::status::Status;

const KIND: &str = "ExternalMetricValueList";

/// The entries for discovery.
pub(crate) fn resources(catalog: &Catalog) -> Vec<Value> {
    catalog.external.keys().map(|name| listed(name, KIND, true, &["get"])).collect()
}

pub(crate) async fn values(service: &Service, request: &ValuesRequest) -> Result<Value, Status> {
    if request.namespace.is_empty() || !request.name.is_empty() {
        return Err(Status::not_found("the path must end with namespaces/NAMESPACE/METRIC"));
    }
    let name = &request.resource;
    let catalog = service.catalog()?;
    // Autoscalers send the name in lower case.
    let similar = || catalog.external.iter().find(|(known, _)| known.eq_ignore_ascii_case(name)).map(|(_, it)| it);
    let Some(metric) = catalog.external.get(name).or_else(similar) else {
        return Err(Status::not_found(format!("no rule finds series for the external metric {name}")));
    };
    let mut conditions = selector::parse(request.parameter("labelSelector"))?;
    conditions.extend(metric.rule.in_namespace(&request.namespace)?);
    let arguments = Arguments { series: &metric.series, conditions: &conditions, group_by: &[] };
    let timestamp = service.timestamp();
    let mut items = Vec::new();
    for (labels, value) in service.source.evaluate(&metric.rule.query, &arguments).await? {
        let labels: BTreeMap<&str, &str> = labels.iter().collect();
        items.push(
            json!({"metricName": name, "metricLabels": labels, "timestamp": timestamp, "value": quantity(value)?}),
        );
    }
    Ok(json!({"kind": KIND, "apiVersion": request.api_version(), "metadata": {}, "items": items}))
}
