//! Where pods run, what they get, and how they are reached.

use serde_json::{Value, json};

use crate::release::{Release, items, with};

#[test]
fn the_values_for_the_pod_of_prometheus_reach_those_of_ringwood() {
    let values = "
prometheus:
  prometheusSpec:
    resources: {limits: {memory: 4Gi}}
    nodeSelector: {pool: monitoring}
    tolerations: [{key: monitoring, operator: Exists}]
    podAntiAffinity: hard
alertmanager: {alertmanagerSpec: {tolerations: [{key: alerts, operator: Exists}]}}";
    let Some(release) = Release::new(values) else { return };
    for pod in ["-ingester", "-scraper", "", "-compactor", "-store", "-certificates", "-upgrade"]
        .map(|ending| release.pod(ending))
    {
        assert_eq!(
            json!([pod["nodeSelector"]["pool"], pod["tolerations"][0]["key"]]),
            json!(["monitoring", "monitoring"])
        );
    }
    assert_eq!(release.pod("-alertmanager")["tolerations"], json!([{"key": "alerts", "operator": "Exists"}]));
    assert_eq!(release.container("-ingester")["resources"], json!({"limits": {"memory": "4Gi"}}));
    assert!(release.variable("-ingester", "RINGWOOD_STORAGE_MEMORY_LIMIT").is_null(), "it follows a resize");
    let required =
        &release.pod("-ingester")["affinity"]["podAntiAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"];
    assert_eq!(required[0]["labelSelector"]["matchLabels"]["app.kubernetes.io/component"], "ingester");
}

#[test]
fn ingesters_are_spread_without_zones_and_killed_soon_when_they_hang() {
    let Some(release) = Release::new("") else { return };
    let pod = release.pod("-ingester");
    let keys: Vec<_> = items(&pod["topologySpreadConstraints"]).map(|constraint| &constraint["topologyKey"]).collect();
    assert_eq!(keys, ["kubernetes.io/hostname"]);
    let preferred = &pod["affinity"]["podAntiAffinity"]["preferredDuringSchedulingIgnoredDuringExecution"];
    let keys: Vec<_> = items(preferred).map(|term| &term["podAffinityTerm"]["topologyKey"]).collect();
    assert_eq!(keys, ["kubernetes.io/hostname", "topology.kubernetes.io/zone"]);
    for probe in ["startupProbe", "livenessProbe"] {
        assert_eq!(release.container("-ingester")[probe]["terminationGracePeriodSeconds"], 60);
    }
    assert_eq!(with(&release.object("Service", "-ingester")["spec"]["ports"], "name", "grpc")["appProtocol"], "tls");
}

/// The label of the node and the field of the pod from which a process takes its zone.
fn zone_sources(release: &Release, ending: &str) -> Value {
    let own = items(&release.container(ending)["env"]).find(|variable| variable["name"] == "RINGWOOD_CLUSTER_ZONE");
    let field = own.map(|variable| &variable["valueFrom"]["fieldRef"]["fieldPath"]);
    json!([release.variable(ending, "RINGWOOD_KUBERNETES_ZONE_LABEL"), field])
}

#[test]
fn every_role_learns_its_zone() {
    let label = "topology.kubernetes.io/zone";
    let Some(release) = Release::new("gateway: {enabled: true}") else { return };
    let flag = format!("--kubernetes.zone-label={label}");
    assert!(items(&release.container("-ingester")["args"]).any(|argument| argument == flag.as_str()));
    for ending in ["", "-scraper", "-compactor"] {
        assert_eq!(zone_sources(&release, ending), json!([label, null]), "{ending}");
        let account = &release.pod(ending)["serviceAccountName"];
        let of_kind = |kind: &'static str| release.objects.iter().filter(move |object| object["kind"] == kind);
        let binding = of_kind("ClusterRoleBinding").find(|binding| binding["subjects"][0]["name"] == *account).unwrap();
        let role = of_kind("ClusterRole").find(|role| role["metadata"]["name"] == binding["roleRef"]["name"]).unwrap();
        let has = |list: &Value, wanted: &str| items(list).any(|item| item == wanted);
        assert!(items(&role["rules"]).any(|rule| has(&rule["resources"], "nodes") && has(&rule["verbs"], "get")));
    }
    assert_eq!(zone_sources(&release, "-gateway"), json!([null, format!("metadata.labels['{label}']")]));
    assert_eq!(release.pod("-gateway")["automountServiceAccountToken"], false);
    let apart = &release.pod("")["affinity"]["podAntiAffinity"]["preferredDuringSchedulingIgnoredDuringExecution"];
    assert!(items(apart).any(|term| term["podAffinityTerm"]["topologyKey"] == label));
}

#[test]
fn zones_follow_the_values() {
    let Some(by_pod) = Release::new("{ingester: {zoneLabel: rack}, gateway: {enabled: true}}") else { return };
    for ending in ["", "-scraper", "-compactor", "-gateway"] {
        assert_eq!(zone_sources(&by_pod, ending), json!([null, "metadata.labels['rack']"]), "{ending}");
    }
    for (values, ending) in [
        ("ingester: {nodeZoneLabel: ''}", ""),
        ("querier: {extraArgs: [--cluster.zone=a]}", ""),
        ("scraper: {extraEnv: [{name: RINGWOOD_CLUSTER_ZONE, value: a}]}", "-scraper"),
    ] {
        assert_eq!(zone_sources(&Release::new(values).unwrap(), ending), json!([null, null]), "{values}");
    }
    let edge = Release::new("{mode: edge, clusterName: east, edge: {gateway: 'metrics.example.org:9095'}}").unwrap();
    assert!(!edge.manifest.contains("RINGWOOD_KUBERNETES_ZONE_LABEL"));
}

#[test]
fn queriers_do_not_sign_with_the_keys_of_the_stand_in() {
    let Some(release) = Release::new("") else { return };
    assert!(!release.container("")["env"].to_string().contains("AWS_") && release.container("")["envFrom"].is_null());
    assert_eq!(release.volume_at("", "/etc/bucket")["secret"]["secretName"], "r-ringwood-store-keys");
}

#[test]
fn services_and_routes_are_applied() {
    let values = "
prometheus:
  service: {type: LoadBalancer, loadBalancerIP: 192.0.2.7, clusterIP: 10.96.0.9}
  route: {main: {enabled: true, hostnames: [metrics.example.org], parentRefs: [{name: internal}]}}
alertmanager:
  service: {type: NodePort}
  route: {plain: {enabled: true, httpsRedirect: true}}
grafana:
  service: {port: 3000}
  route: {main: {enabled: true}}";
    let Some(release) = Release::new(values) else { return };
    let spec = |kind, ending| &release.object(kind, ending)["spec"];
    assert_eq!(
        json!([spec("Service", "")["loadBalancerIP"], spec("Service", "")["clusterIP"]]),
        json!(["192.0.2.7", "10.96.0.9"])
    );
    assert_eq!(spec("Service", "-alertmanager-web")["ports"][0]["nodePort"], 30903);
    assert_eq!(spec("HTTPRoute", "")["hostnames"], json!(["metrics.example.org"]));
    assert_eq!(spec("HTTPRoute", "")["rules"][0]["backendRefs"][0]["name"], "r-ringwood");
    assert_eq!(spec("HTTPRoute", "-grafana")["rules"][0]["backendRefs"][0]["port"], 3000);
    assert_eq!(spec("HTTPRoute", "-alertmanager-plain")["rules"][0]["filters"][0]["type"], "RequestRedirect");
}

#[test]
fn ingresses_of_one_host_have_the_paths_of_their_route_prefixes() {
    let values = "
prometheus: {ingress: {enabled: true, hosts: [example.org]}, prometheusSpec: {routePrefix: /a}}
alertmanager: {ingress: {enabled: true, hosts: [example.org]}, alertmanagerSpec: {routePrefix: /b}}
grafana: {ingress: {enabled: true, hosts: [example.org]}}";
    let Some(release) = Release::new(values) else { return };
    for (ending, path) in [("", "/a"), ("-alertmanager", "/b"), ("-grafana", "/")] {
        assert_eq!(release.object("Ingress", ending)["spec"]["rules"][0]["http"]["paths"][0]["path"], path);
    }
}

#[test]
fn volumes_of_the_values_may_have_the_names_and_paths_of_those_of_the_chart() {
    let values = "
prometheus:
  prometheusSpec:
    volumes: [{name: tls, secret: {secretName: mine}}, {name: tmp, emptyDir: {}}]
    volumeMounts: [{name: tls, mountPath: /mine}, {name: tmp, mountPath: /tmp}]
alertmanager:
  alertmanagerSpec: {volumes: [{name: config, secret: {secretName: mine}}], volumeMounts: [{name: config, mountPath: /mine}]}
grafana:
  extraSecretMounts: [{name: data, secretName: mine, mountPath: /mine}]
  extraEmptyDirMounts: [{name: tmp, mountPath: /tmp}]";
    let Some(release) = Release::new(values) else { return };
    for ending in ["", "-scraper", "-alertmanager", "-grafana"] {
        assert_eq!(release.volume_at(ending, "/mine")["secret"]["secretName"], "mine", "{ending}");
        let mounts = &release.container(ending)["volumeMounts"];
        for (list, field) in [(&release.pod(ending)["volumes"], "name"), (mounts, "mountPath")] {
            let is_unique = items(list).all(|one| items(list).filter(|other| other[field] == one[field]).count() == 1);
            assert!(is_unique, "{list}");
        }
    }
}

#[test]
fn pods_with_ipv6_addresses_need_no_value() {
    let Some(release) = Release::new("") else { return };
    assert!(release.manifest.contains("--cluster.listen-address=[$(POD_IP)]:9094"));
    assert_eq!(release.manifest.matches("$(POD_IP)").count(), release.manifest.matches("[$(POD_IP)]").count());
    assert_eq!(release.variable("-ingester", "RINGWOOD_GRPC_LISTEN_ADDRESS"), ":9095");
    assert_eq!(release.variable("-scraper", "RINGWOOD_WEB_LISTEN_ADDRESS"), ":9090");
}

#[test]
fn on_openshift_node_exporter_has_no_fixed_user_and_a_free_port() {
    for (values, port) in [("", 9110), ("nodeExporter: {port: 9200}", 9200)] {
        let Some(release) = Release::new(&format!("openshift: {{enabled: true}}\n{values}")) else { return };
        assert_eq!(release.pod("-node-exporter")["securityContext"], json!({"runAsNonRoot": true}));
        assert_eq!(release.container("-node-exporter")["ports"][0]["containerPort"], port);
    }
}

#[test]
fn the_port_for_otlp_over_grpc_is_opened_on_the_whole_way() {
    let Some(release) = Release::new("{querier: {enableOTLPOverGRPC: true}, networkPolicy: {enabled: true}}") else {
        return;
    };
    let container = release.container("");
    assert!(items(&container["args"]).any(|argument| argument == "--otlp.grpc.listen-address=:4317"));
    assert_eq!(with(&container["ports"], "name", "otlp-grpc")["containerPort"], 4317);
    assert_eq!(with(&release.object("Service", "")["spec"]["ports"], "targetPort", "otlp-grpc")["port"], 4317);
    assert!(
        items(&release.object("NetworkPolicy", "")["spec"]["ingress"])
            .any(|rule| rule["ports"][0]["port"] == "otlp-grpc")
    );
}
