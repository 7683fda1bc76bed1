//! What the server-side apply of Helm 4 needs. `tests/e2e/kubernetes` runs these upgrades on a control plane.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};

use crate::api_server::upgrade;
use crate::release::{Release, items, parse};

/// Values that repeat keys of the chart and keys of their own, in each list that they reach.
const REPEATS: &str = "
access: {secret: tokens}
import: {thanos: {url: 's3://old'}, extraEnv: [{name: RINGWOOD_CLUSTER_TLS, value: optional}]}
ingester:
  extraEnv: &env
    - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
    - {name: RINGWOOD_PROCESS_TOKEN, value: a}
    - {name: AWS_ACCESS_KEY_ID, value: a}
    - {name: TZ, value: UTC}
    - {name: TZ, value: CET}
scraper: {extraEnv: *env}
querier: {extraEnv: *env}
compactor: {extraEnv: *env}
gateway: {enabled: true, extraEnv: *env}
prometheus-node-exporter: {env: {POD_IP: a}, kubeRBACProxy: {enabled: true, env: {POD_IP: b}}}
prometheus:
  prometheusSpec:
    hostAliases: &aliases [{ip: 192.0.2.1, hostnames: [a]}, {ip: 192.0.2.2, hostnames: [b]}, {ip: 192.0.2.1, hostnames: [c]}]
    volumes: [{name: revoked, emptyDir: {}}]
    volumeMounts: [{name: revoked, mountPath: /mine}]
alertmanager: {alertmanagerSpec: {hostAliases: *aliases}}
";

/// The lists that Kubernetes merges by a key, with that key.
const KEYS: [(&str, &str); 7] = [
    ("containers", "name"),
    ("env", "name"),
    ("hostAliases", "ip"),
    ("imagePullSecrets", "name"),
    ("ports", "name"),
    ("volumeMounts", "mountPath"),
    ("volumes", "name"),
];

fn check_keys(value: &Value) {
    items(value).for_each(check_keys);
    for (name, field) in value.as_object().into_iter().flatten() {
        if let Some((_, key)) = KEYS.iter().find(|(list, _)| list == name) {
            let mut seen = BTreeSet::new();
            assert!(items(field).filter_map(|item| item[key].as_str()).all(|key| seen.insert(key)), "{field}");
        }
        check_keys(field);
    }
}

#[test]
fn no_key_of_a_list_repeats() {
    let Some(release) = Release::new(REPEATS) else { return };
    release.objects.iter().for_each(check_keys);
    assert_eq!(release.variable("-ingester", "TZ"), "CET");
    assert_eq!(
        release.pod("-alertmanager")["hostAliases"],
        parse("[{ip: 192.0.2.1, hostnames: [a, c]}, {ip: 192.0.2.2, hostnames: [b]}]")
    );
}

#[test]
fn a_workload_with_repeats_keeps_them_because_a_client_side_apply_would_remove_both() {
    let Some(installed) = Release::new("") else { return };
    let mut present = installed.object("Deployment", "").clone();
    present["spec"]["template"]["spec"]["containers"][0]["env"] =
        parse("[{name: TZ, value: UTC}, {name: TZ, value: CET}]");
    let upgraded = upgrade(&[present], REPEATS).unwrap();
    let count = |ending| items(&upgraded.container(ending)["env"]).filter(|variable| variable["name"] == "TZ").count();
    assert_eq!([count(""), count("-scraper")], [2, 1]);
}

/// The values that a kubelet gives the variables A, B and C. It resolves `$(NAME)` from the variables before.
fn resolve(env: &Value) -> [Option<String>; 3] {
    let mut known = BTreeMap::<&str, String>::new();
    for variable in items(env) {
        let given = variable["value"].as_str().unwrap_or_default().to_owned();
        let value = known.iter().fold(given, |text, (name, value)| text.replace(&format!("$({name})"), value));
        known.insert(variable["name"].as_str().unwrap(), value);
    }
    ["A", "B", "C"].map(|name| known.remove(name))
}

#[test]
fn variables_keep_their_values_without_the_repeats() {
    for seed in 0..4 {
        let rng = stdx::Rng::from_seed(seed);
        let name = || ["A", "B", "C"][rng.below(3) as usize];
        let env = || -> Value {
            let defined = ["A", "B", "C"].map(|name| json!({"name": name, "value": name.to_lowercase()}));
            let more = (0..6).map(|index| json!({"name": name(), "value": format!("{index}$({})", name())}));
            defined.into_iter().chain(more).collect()
        };
        let values =
            json!({"ingester": {"extraEnv": env()}, "scraper": {"extraEnv": env()}, "querier": {"extraEnv": env()}});
        let Some(release) = Release::new(&values.to_string()) else { return };
        release.objects.iter().for_each(check_keys);
        for (component, ending) in [("ingester", "-ingester"), ("scraper", "-scraper"), ("querier", "")] {
            let given = &values[component]["extraEnv"];
            assert_eq!(resolve(&release.container(ending)["env"]), resolve(given), "seed {seed}: {given}");
        }
    }
}

#[test]
fn keep_replicas_ends_when_helm_has_lost_the_field_to_the_autoscaler() {
    let values = "querier: {autoscaling: {enabled: true, keepReplicas: true}}";
    let Some(installed) = Release::new(values) else { return };
    for (operation, field, has_replicas) in
        [("Apply", "f:replicas", true), ("Apply", "f:template", false), ("Update", "f:template", true)]
    {
        let mut present = installed.object("Deployment", "").clone();
        present["metadata"]["managedFields"] =
            json!([{"manager": "helm", "operation": operation, "fieldsV1": {"f:spec": {field: {}}}}]);
        let upgraded = upgrade(&[present], values).unwrap();
        assert_eq!(upgraded.object("Deployment", "")["spec"]["replicas"] == 2, has_replicas, "{operation} {field}");
    }
}

#[test]
fn the_job_returns_to_helm_exactly_the_replicas_that_the_manifest_has() {
    for more in ["", "scraper: {autoscaling: {enabled: true}}", "scraper: {buffer: {persistentVolume: true}}"] {
        let values = format!(
            "metricsApi: {{custom: {{enabled: true}}}}\ngateway: {{enabled: true}}\nquerier: {{autoscaling: {{enabled: true}}}}\n{more}"
        );
        let Some(release) = Release::new(&values) else { return };
        let with_replicas = release.objects.iter().filter(|object| !object["spec"]["replicas"].is_null());
        let path = |object: &Value| {
            format!(
                "{}s/{}",
                object["kind"].as_str().unwrap().to_lowercase(),
                object["metadata"]["name"].as_str().unwrap()
            )
        };
        let flags = items(&release.container("-upgrade")["args"]);
        let returned = flags.filter_map(|flag| Some(flag.as_str()?.strip_prefix("--replicas-of=")?.to_owned()));
        assert_eq!(returned.collect::<BTreeSet<_>>(), with_replicas.map(path).collect(), "{more}");
    }
}
