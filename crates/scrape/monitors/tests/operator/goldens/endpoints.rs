//! Settings of endpoints, selectors, and the sharding of their targets.

use serde_json::{Value, json};

use super::{Case, case, pod, service};

const SERVICE: &str = "testservicemonitor1";
const POD: &str = "testpodmonitor1";

pub(super) fn cases() -> Vec<Case> {
    let mut cases = Vec::new();
    add_connections(&mut cases);
    add_labels(&mut cases);
    add_enforcement(&mut cases);
    add_selectors(&mut cases);
    add_discovery(&mut cases);
    add_sharding(&mut cases);
    cases
}

fn add_connections(cases: &mut Vec<Case>) {
    let on = |value: bool| if value { "True" } else { "False" };
    for (value, version) in [(false, "v2.34.0"), (true, "v2.34.0"), (true, "v2.35.0")] {
        let spec = json!({"version": version});
        let endpoint = json!({"enableHttp2": value});
        let on = on(value);
        let pods = [pod("pod-monitor-ns/testpodmonitor1", json!({}), endpoint.clone())];
        let services = [service(SERVICE, json!({}), endpoint)];
        cases.push(case(format!("PodMonitorEndpointEnableHttp2_EnableHTTP2{on}_{version}"), spec.clone(), pods));
        cases.push(case(format!("ServiceMonitorEndpointEnableHttp2_EnableHTTP2{on}_{version}"), spec, services));
    }
    for (value, version) in [(false, "v2.25.0"), (false, "v2.28.0"), (true, "v2.25.0"), (true, "v2.28.0")] {
        let spec = json!({"version": version});
        let endpoint = json!({"followRedirects": value});
        let on = on(value);
        let pods = [pod("pod-monitor-ns/testpodmonitor1", json!({}), endpoint.clone())];
        let services = [service(SERVICE, json!({}), endpoint)];
        let golden = format!("PodMonitorEndpointFollowRedirects_FollowRedirects{on}_{version}");
        cases.push(case(golden, spec.clone(), pods));
        let golden = format!("ServiceMonitorEndpointFollowRedirects_FollowRedirect{on}_{version}");
        cases.push(case(golden, spec, services));
    }
}

fn add_labels(cases: &mut Vec<Case>) {
    let labels = || json!({"targetLabels": ["example", "env"]});
    let honors = || [service(SERVICE, labels(), json!({"honorLabels": true}))];
    cases.push(case("SettingHonorLabels", json!({}), honors()));
    cases.push(case("HonorLabelsOverriding", json!({"overrideHonorLabels": true}), honors()));
    cases.push(case("TargetLabels", json!({}), [service(SERVICE, labels(), json!({}))]));
    let pod_labels = |labels: Value| json!({"podTargetLabels": labels});
    cases.push(case(
        "PodTargetLabels",
        json!({}),
        [service(SERVICE, pod_labels(json!(["example", "env"])), json!({}))],
    ));
    let local = pod(POD, pod_labels(json!(["local"])), json!({}));
    cases.push(case("PodTargetLabelsFromPodMonitorAndGlobal", pod_labels(json!(["global"])), [local]));

    let honor = json!({"honorTimestamps": false});
    let track = json!({"trackTimestampsStaleness": false});
    let honoring = [service(SERVICE, labels(), honor.clone())];
    cases.push(case("SettingHonorTimestampsInServiceMonitor", json!({}), honoring));
    let tracking = [service(SERVICE, labels(), track.clone())];
    cases.push(case("SettingTrackTimestampsStalenessInServiceMonitor", json!({}), tracking));
    for (golden, version, field, value) in [
        ("SettingTrackTimestampsStalenessInPodMonitor", "", "scrapeProtocols", json!([])),
        ("SettingScrapeProtocolsInPodMonitor_OldVersion", "2.48.0", "scrapeProtocols", json!(["OpenMetricsText1.0.0"])),
        (
            "SettingScrapeFallbackProtocolInPodMonitor_NewVersion",
            "3.0.0",
            "fallbackScrapeProtocol",
            json!("OpenMetricsText1.0.0"),
        ),
        (
            "SettingScrapeFallbackProtocolInPodMonitor_OldVersion",
            "2.55.0",
            "fallbackScrapeProtocol",
            json!("OpenMetricsText0.0.1"),
        ),
    ] {
        let spec = json!({"podTargetLabels": ["example", "env"], field: value});
        cases.push(case(golden, json!({"version": version}), [pod(POD, spec, track.clone())]));
    }
    for (golden, version, field, value) in [
        (
            "SettingScrapeProtocolsInServiceMonitor_OldVersion",
            "2.48.0",
            "scrapeProtocols",
            json!(["OpenMetricsText1.0.0"]),
        ),
        (
            "SettingScrapeFallbackProtocolInServiceMonitor_NewVersion",
            "3.0.0",
            "fallbackScrapeProtocol",
            json!("OpenMetricsText0.0.1"),
        ),
    ] {
        let spec = json!({"targetLabels": ["example", "env"], field: value});
        cases.push(case(golden, json!({"version": version}), [service(SERVICE, spec, honor.clone())]));
    }
}

fn add_enforcement(cases: &mut Vec<Case>) {
    let ready = json!({
        "sourceLabels": ["__meta_kubernetes_pod_ready"], "regex": "(.*)", "replacement": "$1", "targetLabel": "pod_ready",
        "action": "replace",
    });
    let endpoint = |label: &str| {
        let dropped =
            json!({"sourceLabels": ["pod_name"], "regex": "my-job-pod-.+", "targetLabel": label, "action": "drop"});
        json!({"relabelings": [ready], "metricRelabelings": [dropped]})
    };
    let excluded = |resource: &str, namespace: &str| json!({"enforcedNamespaceLabel": "ns", "excludedFromEnforcement": [{"resource": resource, "namespace": namespace}]});
    let enforced = json!({"enforcedNamespaceLabel": "ns-key"});
    let id = "pod-monitor-ns/testpodmonitor1";
    let pods = || [pod(id, json!({"podTargetLabels": ["example", "env"]}), endpoint("my-ns"))];
    cases.push(case("EnforcedNamespaceLabelPodMonitor_Expected", enforced.clone(), pods()));
    let spec = excluded("podmonitors", "pod-monitor-ns");
    cases.push(case("EnforcedNamespaceLabelOnExcludedPodMonitor_Expected", spec, pods()));
    let monitor = service("test", selector("foo", "bar", &["beta", "gamma"]), endpoint("ns-key"));
    cases.push(case("EnforcedNamespaceLabelServiceMonitor_Expected", enforced, [monitor]));
    let selected = || json!({"selector": {"matchLabels": {"foo": "bar"}}});
    let monitor = service("service-monitor-ns/servicemonitor1", selected(), endpoint("ns-key"));
    let spec = excluded("servicemonitors", "service-monitor-ns");
    cases.push(case("EnforcedNamespaceLabelOnExcludedServiceMonitor_Expected", spec, [monitor]));

    let address = |action: &str| json!({"sourceLabels": ["__address__"], "regex": "(.+)(?::d+)", "replacement": "$1:9537", "targetLabel": "__address__", "action": action});
    let job = |name: &str, action: &str| json!({"targetLabel": "job", "replacement": name, "action": action});
    let samples = "container_(network_tcp_usage_total|network_udp_usage_total|tasks_state|cpu_load_average_10s)";
    let crio = json!({
        "port": "https-metrics", "honorLabels": true, "relabelings": [address("replace"), job("crio", "replace")],
        "metricRelabelings": [{"sourceLabels": ["__name__"], "regex": samples, "action": "drop"}],
    });
    cases.push(case("NoEnforcedNamespaceLabelServiceMonitor_Expected", json!({}), [service("test", selected(), crio)]));
    let instance = json!({"sourceLabels": ["instance"], "targetLabel": "instance", "action": "Uppercase"});
    let rules = json!({
        "port": "https-metrics",
        "relabelings": [instance, address("Replace"), job("crio", "Replace"), job("", "Replace")],
        "metricRelabelings": [{"sourceLabels": ["__name__"], "regex": "container_fs*", "action": "Drop"}, job("", "Replace")],
    });
    cases.push(case("GenerateRelabelConfig", json!({}), [service("test", selected(), rules)]));
}

/// A selector for a label, and for some values of the label `alpha`.
fn selector(label: &str, value: &str, alpha: &[&str]) -> Value {
    let expressions = json!([{"key": "alpha", "operator": "In", "values": alpha}]);
    json!({"selector": {"matchLabels": {label: value}, "matchExpressions": expressions}})
}

fn add_selectors(cases: &mut Vec<Case>) {
    let group = json!({"group": "group1"});
    let of_group = |name: &str| json!([{"key": "group", "operator": "In", "values": [name]}]);
    let by_role = |selector: Value| json!({"selector": selector, "selectorMechanism": "RoleSelector"});
    let labels = by_role(json!({"matchLabels": group}));
    let expressions = by_role(json!({"matchExpressions": of_group("group1")}));
    let mut other = of_group("group2");
    let both = by_role(json!({"matchLabels": group, "matchExpressions": other}));
    other.as_array_mut().unwrap().push(json!({"key": "groupb", "operator": "DoesNotExist"}));
    let all = by_role(json!({"matchLabels": group, "matchExpressions": other}));
    for (golden, spec) in [
        ("WithEndpointSliceSelectorAndMatchLabelSelector", &labels),
        ("WithMatchLabelSelector", &labels),
        ("WithMatchExpressionSelector", &expressions),
        ("WithSelectorAndMatchExpressionSelector", &all),
    ] {
        let monitor = pod("defaultPodMonitor", spec.clone(), json!({}));
        cases.push(case(format!("PodMonitorObject{golden}"), json!({}), [monitor]));
    }
    for (golden, spec, role) in [
        ("WithMatchLabelSelector", &labels, "Endpoints"),
        ("WithMatchExpressionSelector", &expressions, "Endpoints"),
        ("WithSelectorAndMatchExpressionSelector", &both, "EndpointSlice"),
    ] {
        let monitor = service("defaultServiceMonitor", spec.clone(), json!({}));
        let spec = json!({"serviceDiscoveryRole": role});
        cases.push(case(format!("ServiceMonitorObject{golden}"), spec, [monitor]).with(["endpoint slices"]));
    }
    for (golden, port) in [
        ("PodName", json!({"port": "podname"})),
        ("PortNumber", json!({"port": null, "portNumber": 1024, "targetPort": "10240"})),
        ("TargetPortInt", json!({"port": null, "targetPort": 10240})),
        ("TargetPortString", json!({"port": null, "targetPort": "10240"})),
    ] {
        let monitor = pod("defaultPodMonitor", json!({"selector": {"matchLabels": group}}), port);
        cases.push(case(format!("podMonitorObjectWith{golden}"), json!({}), [monitor]));
    }
}

fn add_discovery(cases: &mut Vec<Case>) {
    for (golden, all, own) in [
        ("TestServiceMonitorWithEndpointSliceEnable_Expected", "EndpointSlice", None),
        ("TestServiceMonitorWithEndpointSliceAndPrometheusEndpoints", "Endpoints", Some("EndpointSlice")),
        ("TestServiceMonitorWithEndpointsAndPrometheusEndpointSlice", "EndpointSlice", Some("Endpoints")),
    ] {
        let mut spec = selector("foo", "bar", &["beta", "gamma"]);
        spec["serviceDiscoveryRole"] = json!(own);
        let monitor = service("test", spec, json!({}));
        cases.push(case(golden, json!({"serviceDiscoveryRole": all}), [monitor]).with(["endpoint slices"]));
    }
    let server = |more: Value| json!({"apiserverConfig": super::merge(json!({"host": "example.com"}), more)});
    let tls = json!({"tlsConfig": {
        "ca": {"secret": {"name": "tls", "key": "ca"}}, "cert": {"secret": {"name": "tls", "key": "cert"}},
        "keySecret": {"name": "tls", "key": "private-key"},
    }});
    for (golden, spec, namespaces) in [
        ("K8SSDConfigGenerationFirst", json!({}), json!({"matchNames": ["test"]})),
        (
            "K8SSDConfigGenerationThree",
            json!({"serviceDiscoveryRole": "EndpointSlice"}),
            json!({"matchNames": ["test"]}),
        ),
        (
            "K8SSDConfigGenerationBearerToken",
            server(json!({"bearerToken": "bearer_token"})),
            json!({"matchNames": ["test"]}),
        ),
        ("K8SSDConfigGenerationTLSConfig", server(tls), json!({"matchNames": ["test"]})),
        ("Any_takes_precedence_over_MatchNames", json!({}), json!({"any": true, "matchNames": ["foo"]})),
    ] {
        let monitor = service("a", json!({"namespaceSelector": namespaces}), json!({}));
        cases.push(case(golden, spec, [monitor]).with(["endpoint slices"]));
    }
    let attached = |namespaces: Value| json!({"namespaceSelector": namespaces, "attachMetadata": {"node": true}});
    let named = service("a", attached(json!({"matchNames": ["test1", "test2"]})), json!({}));
    let golden = "namespaces_from_MatchNames_are_returned_instead_of_the_current_namespace";
    cases.push(case(golden, json!({}), [named]));
    let pods = pod("test/a", attached(json!({})), json!({}));
    cases.push(case("NamespaceSetCorrectlyForPodMonitor", json!({}), [pods]));
    let any = service("a", json!({"namespaceSelector": {"any": true, "matchNames": ["foo"]}}), json!({}));
    let golden = "IgnoreNamespaceSelectors_overrides_Any_and_MatchNames";
    cases.push(case(golden, json!({"ignoreNamespaceSelectors": true}), [any]));
}

fn add_sharding(cases: &mut Vec<Case>) {
    let selected = || json!({"selector": {"matchLabels": {"foo": "bar"}}});
    let services = || [service("test", selected(), json!({}))];
    let pods = || [pod("test", selected(), json!({}))];
    let retention = ["shard retention"];
    cases.push(case("ShardingRelabelConfigs_without_retention", json!({"shards": 2}), services()));
    for shards in [2, 3] {
        let golden = format!("ShardingRelabelConfigs_with_retention_{shards}_shards");
        cases.push(case(golden, json!({"shards": shards}), services()).with(retention));
    }
    let zones = |shards: i32, zones: &[&str]| json!({"shards": shards, "shardingStrategy": {"mode": "Topology", "topology": {"values": zones}}});
    let two = zones(4, &["zone-a", "zone-b"]);
    let three = zones(6, &["zone-a", "zone-b", "zone-c"]);
    let sharding = ["topology sharding"];
    let of_pods = ["topology sharding", "zones of pods"];
    let mut add = |golden: &str, case: Case| cases.push(Case { golden: format!("TopologySharding_{golden}"), ..case });
    add("PodMonitor_4shards_2zones", case("", two.clone(), pods()).with(sharding));
    add("PodTopologyLabels_PodMonitor_4shards_2zones", case("", two.clone(), pods()).with(of_pods));
    add("PodTopologyLabels_ServiceMonitor_4shards_2zones", case("", two.clone(), services()).with(of_pods));
    add("ServiceMonitor_4shards_2zones", case("", two.clone(), services()).with(sharding));
    add("ServiceMonitor_6shards_3zones", case("", three, services()).with(sharding));
    add("ServiceMonitor_force_attach_metadata_nil", case("", two.clone(), services()).with(sharding));
    let unattached = service("test", super::merge(selected(), json!({"attachMetadata": {"node": false}})), json!({}));
    add("ServiceMonitor_force_attach_metadata_false", case("", two, [unattached]).with(sharding));
}
