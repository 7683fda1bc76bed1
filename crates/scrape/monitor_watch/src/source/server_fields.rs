//! The fields of the Prometheus resource that only a Prometheus server would apply.
//!
//! Ringwood reads the resource for scraping. A field that delivers alerts, selects rules, authenticates or changes results is
//! refused alone: none of them restricts scraping, and skipping the whole resource would stop the scrapes of all monitors.

use serde_json::Value;

use crate::source::Rejected;

/// Each refused field below `spec`, with the setting that replaces it.
const REFUSED: [(&str, &str); 18] = [
    ("additionalAlertManagerConfigs", "alerting.alertmanagers in --config.file"),
    ("additionalAlertRelabelConfigs", "alerting.alert_relabel_configs in --config.file"),
    ("additionalArgs", "the flags of the processes"),
    ("alerting.alertmanagers", "alerting.alertmanagers in --config.file"),
    ("enableFeatures", "--enable-feature"),
    ("listenLocal", "--web.listen-address"),
    ("otlp", "otlp in --config.file"),
    ("query.lookbackDelta", "--query.lookback-delta"),
    ("remoteRead", "remote_read in --config.file"),
    ("remoteWrite", "remote_write in --config.file"),
    ("ruleNamespaceSelector", "--kubernetes.rules"),
    ("ruleQueryOffset", "global.rule_query_offset in --config.file"),
    ("ruleSelector", "--kubernetes.rules"),
    ("rules.alert", "--rules.alert.for-outage-tolerance and the other flags for alerts"),
    ("thanos.objectStorageConfig", "--bucket.url"),
    ("thanos.objectStorageConfigFile", "--bucket.url"),
    ("tsdb.outOfOrderTimeWindow", "storage.tsdb.out_of_order_time_window in --config.file"),
    ("web.tlsConfig", "--web.config.file"),
];

/// The refused fields of a Prometheus resource.
pub(super) fn refused_fields(prometheus: &Value) -> impl Iterator<Item = Rejected> {
    REFUSED.into_iter().filter_map(|(field, replacement)| {
        let value = field.split('.').fold(&prometheus["spec"], |object, key| &object[key]);
        if is_unset(value) || is_default(field, value) {
            return None;
        }
        let reason = format!(
            "spec.{field}: Ringwood does not support this field, and goes on scraping without it: \
             remove the field, and use {replacement}"
        );
        Some(Rejected::new("Prometheus", reason))
    })
}

fn is_unset(value: &Value) -> bool {
    match value {
        Value::Null | Value::Bool(false) => true,
        Value::String(text) => text.is_empty(),
        Value::Array(items) => items.is_empty(),
        Value::Object(fields) => fields.values().all(is_unset),
        Value::Bool(true) | Value::Number(_) => false,
    }
}

/// Whether a field has the default of Prometheus, or the value that kube-prometheus-stack writes by default.
fn is_default(field: &str, value: &Value) -> bool {
    match field {
        "query.lookbackDelta" => value == "5m",
        "ruleQueryOffset" | "tsdb.outOfOrderTimeWindow" => value == "0s" || value == "0",
        "ruleSelector" => has_only(value, &["matchLabels"]) && has_only(&value["matchLabels"], &["release"]),
        "alerting.alertmanagers" => value.as_array().is_some_and(|all| matches!(&all[..], [only] if is_bundled(only))),
        _ => false,
    }
}

/// Whether an endpoint is that of the Alertmanager that kube-prometheus-stack installs.
fn is_bundled(endpoint: &Value) -> bool {
    has_only(endpoint, &["namespace", "name", "port", "pathPrefix", "apiVersion"])
        && endpoint["name"].as_str().is_some_and(|name| name.ends_with("-alertmanager"))
        && endpoint["port"] == "http-web"
}

fn has_only(object: &Value, keys: &[&str]) -> bool {
    object.as_object().is_some_and(|fields| fields.keys().all(|key| keys.contains(&key.as_str())))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn refused(spec: &Value) -> Vec<String> {
        let field = |rejected: Rejected| rejected.reason.split(':').next().unwrap().to_owned();
        refused_fields(&json!({"spec": spec})).map(field).collect()
    }

    #[test]
    fn the_defaults_of_kube_prometheus_stack_are_accepted() {
        let alertmanager = json!({
            "namespace": "monitoring", "name": "r-kube-prometheus-stack-alertmanager", "port": "http-web",
            "pathPrefix": "/", "apiVersion": "v2",
        });
        let spec = json!({
            "alerting": {"alertmanagers": [alertmanager]}, "listenLocal": false, "replicas": 1, "retention": "10d",
            "ruleNamespaceSelector": {}, "ruleSelector": {"matchLabels": {"release": "r"}},
            "tsdb": {"outOfOrderTimeWindow": "0s"}, "enableFeatures": [],
        });
        assert_eq!(refused(&spec), [""; 0]);
    }

    #[test]
    fn fields_that_deliver_alerts_or_select_rules_are_refused() {
        let spec = json!({
            "alerting": {"alertmanagers": [{"name": "pager", "port": "web"}]},
            "remoteWrite": [{"url": "http://a"}],
            "ruleSelector": {"matchLabels": {"team": "a"}},
            "rules": {"alert": {"forGracePeriod": "1m"}},
            "enforcedNamespaceLabel": "namespace",
        });
        let expected = ["spec.alerting.alertmanagers", "spec.remoteWrite", "spec.ruleSelector", "spec.rules.alert"];
        assert_eq!(refused(&spec), expected);
    }
}
