//! The defaults that only a new release gets, and how the chart recognizes one.

use serde_json::{Value, json};

use crate::api_server::{in_cluster, upgrade};
use crate::release::{NEW, Release, UPGRADE};

/// The objects by which the chart recognizes a release that 0.3.0 installed.
fn release_of_0_3() -> [Value; 1] {
    let annotations = json!({"ringwood/installed-by-generation": "2", "ringwood/origin": "current"});
    let metadata = json!({"name": "r-ringwood-monitors", "annotations": annotations});
    [json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata})]
}

#[test]
fn one_value_gives_the_release_that_helm_installs_and_upgrades() {
    let values = "clusterName: a";
    let Some(installed) = in_cluster(&[], |arguments| Release::with(values, arguments)) else { return };
    assert_eq!(Release::with(values, NEW).unwrap().manifest, installed.manifest);
    assert_eq!(Release::with(values, &[NEW, UPGRADE].concat()).unwrap().manifest, installed.manifest);
    assert_eq!(upgrade(&installed.objects, values).unwrap().objects, installed.objects);
}

#[test]
fn the_value_does_not_make_an_existing_release_new() {
    let Some(release) = upgrade(&release_of_0_3(), "installedWith: 0.4") else { return };
    assert!(release.notes.contains("installedWith: an earlier chart installed this release"), "{}", release.notes);
    assert_eq!(release.manifest, upgrade(&release_of_0_3(), "").unwrap().manifest);
}
