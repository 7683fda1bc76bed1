//! The CustomResourceDefinitions for clusters without prometheus-operator.

use std::time::Duration;

use kubernetes::Requests;
use monitors::{PodMonitor, Probe, ScrapeConfig, ServiceMonitor};
use serde_json::{Value, json};
use stdx::{Backoff, Clock};

use crate::resources::{GROUP, Resource};

const COLLECTION: &str = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";
/// The longest pause before a failed request is repeated.
const LONGEST_PAUSE: Duration = Duration::from_secs(10);

/// Creates the definitions that are missing. Existing ones are never changed.
pub(crate) async fn create_missing(requests: Requests, clock: Clock) {
    let all = [
        of::<ServiceMonitor>("smon"),
        of::<PodMonitor>("pmon"),
        of::<Probe>("prb"),
        of::<ScrapeConfig>("scfg"),
        definition("PrometheusRule", "v1", "prometheusrules", "promrule"),
        definition("AlertmanagerConfig", "v1alpha1", "alertmanagerconfigs", "amcfg"),
    ];
    for definition in all {
        let name = definition["metadata"]["name"].as_str();
        let mut backoff = Backoff::up_to(LONGEST_PAUSE);
        loop {
            match requests.create(COLLECTION, &definition).await {
                Ok(true) => break tracing::info!(name, "created a missing CustomResourceDefinition"),
                Ok(false) => break,
                Err(failure) => {
                    tracing::warn!(name, %failure, "cannot create a CustomResourceDefinition");
                    if failure.is_refusal() {
                        break;
                    }
                }
            }
            clock.sleep(backoff.next_pause()).await;
        }
    }
}

fn of<R: Resource>(short_name: &str) -> Value {
    definition(R::KIND, R::VERSION, R::PLURAL, short_name)
}

/// The schema keeps all fields, so that objects lose nothing if the operator's own definition replaces this one.
fn definition(kind: &str, version: &str, plural: &str, short_name: &str) -> Value {
    let open = json!({"type": "object", "x-kubernetes-preserve-unknown-fields": true});
    let schema = json!({"type": "object", "required": ["spec"], "properties": {"spec": open, "status": open}});
    json!({
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": {"name": format!("{plural}.{GROUP}"), "labels": {"app.kubernetes.io/created-by": "ringwood"}},
        "spec": {
            "group": GROUP,
            "scope": "Namespaced",
            "names": {"kind": kind, "plural": plural, "shortNames": [short_name], "categories": ["prometheus-operator"]},
            "versions": [{
                "name": version,
                "served": true,
                "storage": true,
                "schema": {"openAPIV3Schema": schema},
                "subresources": {"status": {}},
            }],
        },
    })
}
