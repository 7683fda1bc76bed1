//! Returns the number of pods to Helm after another client has changed it.
//!
//! `kubectl scale` makes kubectl the manager of `spec.replicas`, and Helm 4 refuses to change a field that has another manager.
//! Without that manager, an upgrade sets the number from the values, as under Helm 3 and Argo CD.

use anyhow::{Context, Result};
use kubernetes::Requests;
use serde_json::{Value, json};

use super::release::{items, text};

/// Helm's name in `metadata.managedFields`.
const HELM: &str = "helm";

/// Removes the other managers of a workload's `spec.replicas`, if the workload exists. `workload` is such as `deployments/NAME`.
///
/// The number itself stays, so that stopped pods start only with the template of the upgrade.
pub(super) async fn return_to_helm(requests: &Requests, namespace: &str, workload: &str) -> Result<()> {
    let path = format!("/apis/apps/v1/namespaces/{namespace}/{workload}");
    let Some(object) = requests.get(&path).await.with_context(|| format!("read {workload}"))? else { return Ok(()) };
    let mut entries: Vec<_> = items(&object["metadata"]["managedFields"]).cloned().collect();
    let managers = remove_other_managers(&mut entries);
    if !managers.is_empty() {
        let patch = json!({"metadata": {"managedFields": entries}});
        requests.patch(&path, &patch).await.with_context(|| format!("change the field managers of {workload}"))?;
        println!("the values replace the number of pods that {} has set for {workload}", managers.join(" and "));
    }
    Ok(())
}

/// Removes `spec.replicas` from the entries of all managers but Helm, and returns their names.
///
/// The entries of an object that Helm has not written stay: Argo CD and Flux override other managers, or are set up to respect them.
fn remove_other_managers(entries: &mut [Value]) -> Vec<String> {
    let mut managers = Vec::new();
    if entries.iter().all(|entry| entry["manager"] != HELM) {
        return managers;
    }
    for entry in entries.iter_mut().filter(|entry| entry["manager"] != HELM) {
        let Some(Value::Object(fields)) = entry.get_mut("fieldsV1") else { continue };
        let Some(Value::Object(spec)) = fields.get_mut("f:spec") else { continue };
        if spec.remove("f:replicas").is_none() {
            continue;
        }
        // An empty set would stand for the field `spec` itself.
        if spec.is_empty() {
            fields.remove("f:spec");
        }
        managers.push(text(&entry["manager"]).to_owned());
    }
    managers
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry(manager: &str, fields: &Value) -> Value {
        json!({"manager": manager, "fieldsV1": fields})
    }

    #[test]
    fn other_managers_lose_only_the_replicas_and_only_to_helm() {
        let replicas = json!({"f:spec": {"f:replicas": {}}});
        let status = entry("kube-controller-manager", &json!({"f:status": {"f:replicas": {}}}));
        let edited = entry("kubectl-edit", &json!({"f:spec": {"f:paused": {}, "f:replicas": {}}}));
        let mut entries = [entry("helm", &replicas), entry("kubectl", &replicas), edited, status.clone()];

        assert!(remove_other_managers(&mut entries[1..]).is_empty());
        assert_eq!(remove_other_managers(&mut entries), ["kubectl", "kubectl-edit"]);
        let paused = entry("kubectl-edit", &json!({"f:spec": {"f:paused": {}}}));
        assert_eq!(entries, [entry("helm", &replicas), entry("kubectl", &json!({})), paused, status]);
    }
}
