//! The resource metrics API: CPU and memory of nodes and pods.

use std::collections::BTreeMap;

use kubernetes::Metadata;
use serde_json::{Value, json};

use crate::path::ValuesRequest;
use crate::quantity::quantity;
use crate::query_template::Arguments;
use crate::resources::Resource;
use crate::rules::{UsageRule, UsageRules};
use crate::selector::Condition;
use crate::service::{Service, listed};
use crate::status::Status;

/// The values of each object, by container. A node has one, without a name.
type Values = BTreeMap<String, BTreeMap<String, f64>>;

/// The entries for discovery.
pub(crate) fn resources() -> Vec<Value> {
    vec![listed("nodes", "NodeMetrics", false, &["get", "list"]), listed("pods", "PodMetrics", true, &["get", "list"])]
}

pub(crate) async fn values(service: &Service, request: &ValuesRequest) -> Result<Value, Status> {
    let ValuesRequest { namespace, name, .. } = request;
    let resource = match (request.resource.as_str(), request.subresource.as_str()) {
        ("nodes", "") if namespace.is_empty() => Resource::nodes(),
        ("pods", "") if name.is_empty() || !namespace.is_empty() => Resource::pods(),
        _ => return Err(Status::not_found("this API has nodes, and pods in namespaces")),
    };
    let escaped = name.replace('\\', r"\\").replace(',', r"\,").replace('=', r"\=");
    let fields = [
        Some(request.parameter("fieldSelector").to_owned()).filter(|fields| !fields.is_empty()),
        resource.is_namespaced.then(|| "status.phase=Running".to_owned()),
        (!name.is_empty()).then(|| format!("metadata.name={escaped}")),
    ];
    let fields = fields.into_iter().flatten().collect::<Vec<_>>().join(",");
    let mut by_namespace: BTreeMap<String, Vec<Metadata>> = BTreeMap::new();
    for object in resource.list(&service.requests, namespace, request.parameter("labelSelector"), &fields).await? {
        by_namespace.entry(object.namespace.clone()).or_default().push(object);
    }

    let rules = service.rules.lock().clone();
    let kind = format!("{}Metrics", resource.kind);
    let UsageRules { cpu, memory, window } = &rules.usage;
    let window = go_compat::format_nanoseconds(i64::try_from(window.as_nanos()).unwrap_or(i64::MAX));
    let timestamp = service.timestamp();
    let mut items = Vec::new();
    for (namespace, objects) in by_namespace {
        let names: Vec<String> = objects.iter().map(|object| object.name.clone()).collect();
        let (cpu, memory) =
            tokio::try_join!(measure(service, cpu, &namespace, &names), measure(service, memory, &namespace, &names))?;
        for object in objects {
            let Some(mut containers) = containers(cpu.get(&object.name), memory.get(&object.name))? else { continue };
            let mut item = json!({
                "kind": kind, "apiVersion": request.api_version(), "timestamp": timestamp, "window": window,
                "metadata": {"name": object.name, "labels": object.labels, "creationTimestamp": timestamp},
            });
            if resource.is_namespaced {
                item["metadata"]["namespace"] = json!(namespace);
                item["containers"] = Value::Array(containers);
            } else {
                item["usage"] = containers[0]["usage"].take();
            }
            items.push(item);
        }
    }
    if name.is_empty() {
        let kind = format!("{kind}List");
        return Ok(json!({"kind": kind, "apiVersion": request.api_version(), "metadata": {}, "items": items}));
    }
    items.pop().ok_or_else(|| Status::not_found(format!("there is no running {} {name} with metrics", resource.kind)))
}

/// The values of pods in a namespace, or of nodes if the namespace is empty.
async fn measure(service: &Service, rule: &UsageRule, namespace: &str, names: &[String]) -> Result<Values, Status> {
    let (template, conditions, group_by): (_, _, Vec<&str>) = if namespace.is_empty() {
        (&rule.nodes, Vec::new(), vec![&rule.node_label])
    } else {
        let in_namespace = Condition::one_of(&rule.namespace_label, &[namespace.to_owned()]);
        (&rule.containers, vec![in_namespace], vec![&rule.pod_label, &rule.container_label])
    };
    let arguments = Arguments { series: "", conditions: &conditions, group_by: &group_by };
    let mut values = Values::new();
    for (labels, value) in service.source.evaluate_for(template, &arguments, names).await? {
        let container = group_by.get(1).map_or("", |label| labels.value(label));
        values.entry(labels.value(group_by[0]).to_owned()).or_default().insert(container.to_owned(), value.max(0.0));
    }
    Ok(values)
}

/// The containers of an object, at least one. `None` if a value is missing: an autoscaler would take a part of the usage for all of it.
fn containers(
    cpu: Option<&BTreeMap<String, f64>>,
    memory: Option<&BTreeMap<String, f64>>,
) -> Result<Option<Vec<Value>>, Status> {
    let Some((cpu, memory)) = cpu.zip(memory).filter(|(cpu, memory)| cpu.keys().eq(memory.keys())) else {
        return Ok(None);
    };
    let container = |((name, cpu), memory): ((&String, &f64), &f64)| {
        Ok(json!({"name": name, "usage": {"cpu": quantity(*cpu)?, "memory": quantity(memory.round())?}}))
    };
    cpu.iter().zip(memory.values()).map(container).collect::<Result<_, _>>().map(Some)
}
