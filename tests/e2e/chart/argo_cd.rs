//! The chart under Argo CD, which renders it without the cluster, runs its hooks before each sync, and applies on the client's side.

use std::collections::BTreeSet;

use serde_json::{Value, json};
use testkit::{Page, workspace_root};

use crate::accepted::check;
use crate::api_server::upgrade;
use crate::release::{Release, chart, items, parse, with};

#[test]
fn the_application_of_the_manual_installs_a_new_release() {
    let [application, _for_imports] = Page::read("docs/operate/kubernetes.md").blocks();
    let spec = &parse(&application)["spec"];
    assert_eq!(workspace_root().join(spec["source"]["path"].as_str().unwrap()), chart());
    let values = spec["source"]["helm"]["valuesObject"].to_string();
    let namespace = spec["destination"]["namespace"].as_str().unwrap();
    let Some(release) = Release::with(&values, &["--namespace", namespace]) else { return };
    check(&release);
    assert!(!release.notes.contains("no effect"), "{}", release.notes);
    assert_eq!(release.container("-ingester")["image"], "registry.example.org/ringwood:1");
    assert_eq!(parse(&release.file("querier.yml"))["global"]["external_labels"]["cluster"], "production");
    for part in ["alert: InfoInhibitor", "name: config-objects", "name: ringwood-datasources"] {
        assert!(release.manifest.contains(part), "{part}");
    }
}

#[test]
fn hooks_get_copies_of_the_objects_that_come_later() {
    let values = r#"
objectStorage: {url: "s3://metrics", existingSecret: keys}
global: {imagePullSecrets: [registry]}
ingester:
  extraEnv:
    - {name: A, valueFrom: {configMapKeyRef: {name: r-settings, key: a}}}
    - {name: B, valueFrom: {secretKeyRef: {name: extra, key: b}}}
prometheus:
  extraSecret: {name: extra, data: {b: c}}
  prometheusSpec: {priorityClassName: high}
extraManifests:
  - {apiVersion: v1, kind: Secret, metadata: {name: keys}, stringData: {AWS_ACCESS_KEY_ID: a}}
  - {apiVersion: scheduling.k8s.io/v1, kind: PriorityClass, metadata: {name: high}, value: 1}
  - |
    {apiVersion: v1, kind: ConfigMap, metadata: {name: "{{ .Release.Name }}-settings"}, data: {a: b}}
    ---
    apiVersion: v1
    kind: Secret
    metadata: {name: registry, annotations: {argocd.argoproj.io/sync-wave: "1"}}
    type: kubernetes.io/dockerconfigjson
    data: {.dockerconfigjson: e30=}"#;
    let Some(release) = Release::new(values) else { return };
    for job in ["-upgrade", "-rollback"] {
        let container = release.container(job);
        assert!(release.pod(job)["priorityClassName"].is_null());
        assert_eq!(items(&container["args"]).any(|flag| flag == "--rollback"), job == "-rollback");
        for (kind, name, reference) in [
            ("Secret", "keys", &container["envFrom"][0]["secretRef"]),
            ("Secret", "registry", &release.pod(job)["imagePullSecrets"][0]),
            ("ConfigMap", "r-settings", &with(&container["env"], "name", "A")["valueFrom"]["configMapKeyRef"]),
            ("Secret", "extra", &with(&container["env"], "name", "B")["valueFrom"]["secretKeyRef"]),
        ] {
            let copy = release.object(kind, &format!("-upgrade-{name}"));
            let original = release.objects.iter().find(|object| object["metadata"]["name"] == name).unwrap();
            assert_eq!(reference["name"], copy["metadata"]["name"]);
            assert!(["type", "data", "stringData"].iter().all(|field| copy[field] == original[field]), "{copy}");
            assert_eq!(copy["metadata"]["annotations"], release.object("Role", "-upgrade")["metadata"]["annotations"]);
        }
    }
    assert_eq!(release.container("-ingester")["envFrom"], json!([{"secretRef": {"name": "keys"}}]));
    assert_eq!(release.pod("-ingester")["priorityClassName"], "high");
}

#[test]
fn hooks_start_without_the_secrets_that_controllers_make() {
    let values = "
objectStorage: {url: 's3://metrics', existingSecret: keys}
ingester: {extraEnv: [{name: A, valueFrom: {secretKeyRef: {name: keys, key: a}}}]}
extraManifests: [{apiVersion: external-secrets.io/v1, kind: ExternalSecret, metadata: {name: keys}}]";
    let Some(release) = Release::new(values) else { return };
    let container = release.container("-upgrade");
    assert_eq!(container["envFrom"][0]["secretRef"], json!({"name": "keys", "optional": true}));
    assert_eq!(container["env"][0]["valueFrom"]["secretKeyRef"]["optional"], true);
    assert!(!release.pod("-ingester").to_string().contains("optional"));
}

fn external_secret(name: &str, spec: &Value) -> Value {
    json!({"apiVersion": "external-secrets.io/v1", "kind": "ExternalSecret", "metadata": {"name": name}, "spec": spec})
}

fn with_bucket_keys(manifests: &[Value]) -> String {
    let bucket = json!({"url": "s3://metrics", "existingSecret": "keys"});
    json!({"objectStorage": bucket, "global": {"imagePullSecrets": ["registry"]}, "extraManifests": manifests})
        .to_string()
}

#[test]
fn hooks_wait_for_copies_of_external_secrets() {
    let store = json!({"kind": "ClusterSecretStore", "name": "vault"});
    let data = json!([{"extract": {"key": "a"}}]);
    let template = json!({"type": "kubernetes.io/dockerconfigjson"});
    let target = json!({"name": "registry", "creationPolicy": "Orphan", "template": template});
    let values = with_bucket_keys(&[
        external_secret("keys", &json!({"secretStoreRef": store, "dataFrom": data})),
        external_secret("pull", &json!({"secretStoreRef": store, "dataFrom": data, "target": target})),
    ]);
    let Some(release) = Release::new(&values) else { return };
    assert_eq!(release.container("-upgrade")["envFrom"], json!([{"secretRef": {"name": "r-ringwood-upgrade-keys"}}]));
    assert_eq!(release.pod("-upgrade")["imagePullSecrets"], json!([{"name": "r-ringwood-upgrade-registry"}]));
    assert_eq!(release.container("-ingester")["envFrom"], json!([{"secretRef": {"name": "keys"}}]));
    for (ending, target) in [
        ("-upgrade-keys", json!({"name": "r-ringwood-upgrade-keys", "creationPolicy": "Owner"})),
        (
            "-upgrade-registry",
            json!({"name": "r-ringwood-upgrade-registry", "creationPolicy": "Owner", "template": template}),
        ),
    ] {
        let copy = release.object("ExternalSecret", ending);
        assert_eq!(copy["spec"], json!({"secretStoreRef": store, "dataFrom": data, "target": target}));
        assert_eq!(copy["metadata"]["annotations"], release.object("Role", "-upgrade")["metadata"]["annotations"]);
    }

    let existing = json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "keys"}});
    let upgraded = upgrade(&[existing], &values).unwrap();
    assert_eq!(upgraded.container("-upgrade")["envFrom"][0]["secretRef"], json!({"name": "keys", "optional": true}));
}

#[test]
fn hooks_do_not_wait_for_external_secrets_that_may_need_the_release() {
    let store = |kind: &str, name: &str| json!({"kind": kind, "name": name});
    let own =
        json!({"apiVersion": "external-secrets.io/v1", "kind": "ClusterSecretStore", "metadata": {"name": "own"}});
    let vault = store("ClusterSecretStore", "vault");
    for spec in [
        json!({"secretStoreRef": store("SecretStore", "vault")}),
        json!({"secretStoreRef": store("ClusterSecretStore", "own")}),
        json!({"secretStoreRef": vault, "target": {"creationPolicy": "Merge"}}),
        json!({"secretStoreRef": vault, "dataFrom": [{"sourceRef": {"generatorRef": {"name": "a"}}}]}),
    ] {
        let values = with_bucket_keys(&[external_secret("keys", &spec), own.clone()]);
        let Some(release) = Release::new(&values) else { return };
        let reference = &release.container("-upgrade")["envFrom"][0]["secretRef"];
        assert_eq!(*reference, json!({"name": "keys", "optional": true}), "{spec}");
        assert!(release.find("ExternalSecret", "-upgrade-keys").is_none(), "{spec}");
    }
}

/// The limit of the annotation in which a client-side apply keeps an object.
const APPLY_LIMIT: usize = 256 << 10;

fn rule_file(kibibytes: usize) -> Value {
    let rule = json!({"alert": "A", "expr": "up", "annotations": {"text": "a".repeat(kibibytes << 10)}});
    json!({"groups": [{"name": "a", "rules": [rule]}]})
}

/// The names of the files that a container has in a folder of several objects.
fn files_at<'a>(release: &'a Release, ending: &str, path: &str) -> BTreeSet<&'a str> {
    let files = items(&release.volume_at(ending, path)["projected"]["sources"]).flat_map(|source| {
        let (kind, field) =
            if source["secret"].is_object() { ("Secret", "secret") } else { ("ConfigMap", "configMap") };
        let ending = source[field]["name"].as_str().unwrap().strip_prefix("r-ringwood").unwrap();
        release.object(kind, ending)["data"].as_object().unwrap().keys()
    });
    files.map(String::as_str).collect()
}

#[test]
fn files_are_divided_among_objects_that_fit_an_apply() {
    let text = |kibibytes: usize| "a".repeat(kibibytes << 10);
    let monitor = |name| json!({"name": name, "jobLabel": text(130)});
    let job = json!({"job_name": "a", "params": {"a": [text(100)]}, "basic_auth": {"username": "a", "password": "b"}});
    let values = json!({
        "additionalPrometheusRulesMap": {"a": rule_file(50), "b": rule_file(220), "c": rule_file(50)},
        "defaultRules": {"additionalRuleAnnotations": {"text": text(2)}},
        "prometheus": {
            "additionalServiceMonitors": [monitor("a"), monitor("b")],
            "prometheusSpec": {"additionalScrapeConfigs": [job]},
        },
    });
    let Some(release) = Release::new(&values.to_string()) else { return };
    for object in &release.objects {
        assert!(object.to_string().len() < APPLY_LIMIT, "{}", object["metadata"]);
        assert!(object["kind"] == "Secret" || !object.to_string().contains("basic_auth:"), "{}", object["metadata"]);
    }
    let files = files_at(&release, "", "/etc/ringwood");
    for name in ["querier.yml", "rules-a.yml", "rules-b.yml", "rules-c.yml", "rules-ringwood.yml"] {
        assert!(files.contains(name), "{name} {files:?}");
    }
    assert_eq!(files_at(&release, "-scraper", "/etc/ringwood"), files);
    assert!(release.file("prometheus.yml").contains("basic_auth:"));
    let monitors = files_at(&release, "-scraper", "/etc/monitors");
    assert_eq!(monitors, BTreeSet::from(["ServiceMonitor-a.yaml", "ServiceMonitor-b.yaml"]));
    let standard = chart().join("rules/kubernetes").read_dir().unwrap().count();
    assert_eq!(files_at(&release, "", "/etc/ringwood-rules").len(), standard);
}

#[test]
fn objects_that_can_not_be_divided_are_applied_on_the_server() {
    let text = "a".repeat(APPLY_LIMIT);
    let values = json!({
        "additionalPrometheusRulesMap": {"a": rule_file(256)},
        "alertmanager": {"templateFiles": {"a.tmpl": text}},
        "grafana": {"envRenderSecret": {"A": text}},
        "tenants": {"defaults": {"blocked_queries": [{"pattern": text}]}},
        "access": {"secret": "a", "users": [{"name": text, "token_files": ["secrets/grafana"]}]},
    });
    let Some(release) = Release::new(&values.to_string()) else { return };
    let mut large = 0;
    for object in &release.objects {
        let options = &object["metadata"]["annotations"]["argocd.argoproj.io/sync-options"];
        let is_large = object.to_string().len() > APPLY_LIMIT;
        assert_eq!(options == "ServerSideApply=true", is_large, "{}", object["metadata"]);
        large += usize::from(is_large);
    }
    assert_eq!(large, 5);
}
