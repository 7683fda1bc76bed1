//! The chart under Argo CD, which renders it without the cluster, runs its hooks before each sync, and applies on the client's side.

use testkit::{Page, workspace_root};

use crate::accepted::check;
use crate::release::{Release, chart, parse};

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
