//! Scrape classes: the default one, and those that an object names.

use serde_json::{Value, json};

use super::objects::labelled;
use super::{Case, case, merge, object, pod, secret, service};

/// The group that the monitors select.
fn group() -> Value {
    json!({"selector": {"matchLabels": {"group": "group1"}}})
}

/// An object of a kind that names a class, or none.
fn member(kind: &str, class: Option<&str>) -> Value {
    let class = json!({"scrapeClass": class});
    match kind {
        "ServiceMonitor" => service("defaultServiceMonitor", merge(group(), class), json!({})),
        "PodMonitor" => pod("defaultPodMonitor", merge(group(), class), json!({})),
        "Probe" => object("Probe", "defaultProbe", merge(labelled(), class)),
        _ => {
            let proxy = json!({"proxyUrl": "http://no-proxy.com", "noProxy": "0.0.0.0", "proxyFromEnvironment": false});
            let http = merge(json!({"url": "http://localhost:9100/sd.json", "refreshInterval": "5m"}), proxy);
            object("ScrapeConfig", "defaultScrapeConfig", merge(json!({"httpSDConfigs": [http]}), class))
        }
    }
}

const KINDS: [&str; 4] = ["ServiceMonitor", "PodMonitor", "Probe", "ScrapeConfig"];

/// A resource whose default class has some settings, beside another class.
fn default_class(settings: &Value) -> Value {
    let default = merge(json!({"name": "a", "default": true}), settings.clone());
    json!({"enforcedNamespaceLabel": "namespace", "scrapeClasses": [{"name": "b", "attachMetadata": {}}, default]})
}

/// A resource with a class that objects have to name.
fn named_class(settings: &Value) -> Value {
    let named = merge(json!({"name": "a"}), settings.clone());
    json!({"enforcedNamespaceLabel": "namespace", "scrapeClasses": [named]})
}

fn without_enforcement(mut resource: Value) -> Value {
    resource["enforcedNamespaceLabel"] = json!(null);
    resource
}

pub(super) fn cases() -> Vec<Case> {
    let mut cases = Vec::new();
    let all = |class| KINDS.map(|kind| member(kind, class));
    let files = |folder: &str| {
        let file = |name: &str| format!("/etc/prometheus/secrets/{folder}{name}");
        json!({"tlsConfig": {"caFile": file("ca.crt"), "certFile": file("tls.crt"), "keyFile": file("tls.key")}})
    };
    let openmetrics = json!({"fallbackScrapeProtocol": "OpenMetricsText1.0.0"});
    let resource = without_enforcement(default_class(&files("default/")));
    cases.push(case("monitorObjectWithDefaultScrapeClassAndTLSConfig", resource, all(None)));
    let resource = without_enforcement(named_class(&files("")));
    cases.push(case("monitorObjectWithNonDefaultScrapeClassAndTLSConfig", resource, all(Some("a"))));
    cases.push(case("monitorObjectWithoutScrapeClass", json!({}), all(None)));
    let resource = without_enforcement(default_class(&openmetrics));
    cases.push(case("monitorObjectWithDefaultScrapeClassAndFallbackScrapeProtocol", resource, all(None)));

    let text = json!({"fallbackScrapeProtocol": "PrometheusText0.0.4"});
    let extra = json!({"metricRelabelings": [{"targetLabel": "extra", "replacement": "value1"}]});
    let tenant = |name: &str| json!({"sourceLabels": ["namespace"], "regex": format!("{name}-.*"), "replacement": name, "targetLabel": "tenant"});
    let tenants = json!({"metricRelabelings": [tenant("tenant1"), tenant("tenant2")]});
    let copied = |from: &str, to: &str| json!({"relabelings": [{"sourceLabels": [from], "targetLabel": to, "action": "replace"}]});
    let app = copied("__meta_kubernetes_pod_app_name", "app");
    let node = copied("__meta_kubernetes_pod_node_name", "node");
    let attached = json!({"attachMetadata": {"node": true}});
    let credentials = |file: &str| json!({"authorization": {"credentialsFile": file}});
    let of_default = credentials("/etc/secret/credentials/default");
    let of_named = credentials("/etc/secret/credentials");
    let services = "ServiceMonitor";
    let pods = "PodMonitor";
    let probes = "Probe";
    for (golden, kind, resource) in [
        ("ProbeWithDefaultScrapeClassAuthz", probes, default_class(&of_default)),
        ("podMonitorObjectWithDefaultScrapeClassAuthz", pods, default_class(&of_default)),
        ("podMonitorObjectWithDefaultScrapeClassWithAttachMetadata", pods, default_class(&attached)),
        ("podMonitorObjectWithDefaultScrapeClassWithFallbackScrapeProtocol", pods, default_class(&openmetrics)),
        ("podMonitorObjectWithDefaultScrapeClassWithMetricRelabelings", pods, default_class(&tenants)),
        ("podMonitorObjectWithDefaultScrapeClassWithRelabelings", pods, without_enforcement(default_class(&app))),
        ("probeObjectWithDefaultScrapeClassWithFallbackScrapeProtocol", probes, default_class(&openmetrics)),
        ("serviceMonitorObjectWithDefaultScrapeClassWithFallbackScrapeProtocol", services, default_class(&openmetrics)),
        ("serviceMonitorObjectWithDefaultScrapeClassWithMetricRelabelings", services, default_class(&tenants)),
    ] {
        cases.push(case(golden, resource, [member(kind, None)]));
    }
    for (golden, kind, resource) in [
        ("ProbeWithNonDefaultScrapeClassAuthz", probes, named_class(&of_named)),
        ("podMonitorObjectWithNonDefaultScrapeClassAuthz", pods, named_class(&of_named)),
        ("podMonitorObjectWithNonDefaultScrapeClassWithFallbackScrapeProtocol", pods, named_class(&text)),
        ("podMonitorObjectWithNonDefaultScrapeClassWithMetricRelabelings", pods, named_class(&extra)),
        ("probeObjectWithNonDefaultScrapeClassWithFallbackScrapeProtocol", probes, named_class(&text)),
        ("serviceMonitorObjectWithNonDefaultScrapeClassAuthz", services, named_class(&of_named)),
        ("serviceMonitorObjectWithNonDefaultScrapeClassWithAttachMetadata", services, named_class(&attached)),
        ("serviceMonitorObjectWithNonDefaultScrapeClassWithFallbackScrapeProtocol", services, named_class(&text)),
        ("serviceMonitorObjectWithNonDefaultScrapeClassWithMetricRelabelings", services, named_class(&extra)),
        (
            "serviceMonitorObjectWithNonDefaultScrapeClassWithRelabelings",
            services,
            without_enforcement(named_class(&node)),
        ),
    ] {
        cases.push(case(golden, resource, [member(kind, Some("a"))]));
    }
    add_own_settings(&mut cases, &without_enforcement(named_class(&files(""))), &named_class(&of_named));
    cases
}

/// Adds objects that have what the class would give them.
fn add_own_settings(cases: &mut Vec<Case>, with_files: &Value, with_credentials: &Value) {
    let key = |name: &str, key: &str| json!({"name": name, "key": key});
    let spec = || merge(group(), json!({"scrapeClass": "a"}));
    let tls = json!({"tlsConfig": {
        "ca": {"secret": key("tls", "ca")}, "cert": {"secret": key("tls", "cert")}, "keySecret": key("tls", "private-key"),
    }});
    let without_ca =
        json!({"tlsConfig": {"cert": {"secret": key("secret-cert", "")}, "keySecret": key("secret", "key")}});
    let token = json!({"authorization": {"type": "Bearer", "credentials": key("secret", "token")}});
    let pods = |golden: &str, endpoint: &Value| {
        let golden = format!("podMonitorObjectWithNonDefaultScrapeClass{golden}");
        (golden, pod("defaultPodMonitor", spec(), endpoint.clone()))
    };
    let services = |golden: &str, endpoint: &Value| {
        let golden = format!("serviceMonitorObjectWithNonDefaultScrapeClass{golden}");
        (golden, service("defaultServiceMonitor", spec(), endpoint.clone()))
    };
    for ((golden, monitor), resource) in [
        (pods("AndExistingTLSConfig", &tls), with_files),
        (services("AndExistingTLSConfig", &tls), with_files),
        (services("AndExistingTLSConfigMissingCA", &without_ca), with_files),
        (pods("UserDefinedAuthz", &token), with_credentials),
        (services("UserDefinedAuthz", &token), with_credentials),
    ] {
        cases.push(case(golden, resource.clone(), [monitor, secret("secret", json!({"token": "token"}))]));
    }
}
