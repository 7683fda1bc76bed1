//! The chart under Argo CD, which renders it without the cluster, runs its hooks before each sync, and applies on the client's side.

use serde_json::json;
use testkit::{Page, workspace_root};

use crate::accepted::check;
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
    assert!(!release.notes.contains("no effect") && !release.notes.contains("two alerts"), "{}", release.notes);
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
