//! What the upgrade Job is told about the release. `tests/e2e/kubernetes` tests what the Job makes of that.

use serde_json::json;

use crate::accepted::check;
use crate::release::{Release, items, with};

fn has_flag(release: &Release, wanted: &str) -> bool {
    items(&release.container("-upgrade")["args"]).any(|flag| flag == wanted)
}

#[test]
fn the_job_gets_the_accounts_and_memory_limits_that_the_pods_get() {
    for values in [
        "gateway: {enabled: true}",
        "{gateway: {enabled: true}, prometheus: {serviceAccount: {name: a}, prometheusSpec: {resources: {requests: {memory: 8Gi}}}}}",
        "{gateway: {enabled: true}, serviceAccount: {create: false}, scraper: {resources: {limits: {memory: 300Mi}}}}",
    ] {
        let Some(release) = Release::new(values) else { return };
        for component in ["ingester", "scraper", "querier", "compactor", "gateway"] {
            let ending = if component == "querier" { String::new() } else { format!("-{component}") };
            let account = release.pod(&ending)["serviceAccountName"].as_str().unwrap();
            let limit = release.container(&ending)["resources"]["limits"]["memory"].as_str().unwrap();
            for flag in [format!("--account={component}={account}"), format!("--memory-limit={component}={limit}")] {
                assert!(has_flag(&release, &flag), "{values}: {flag}");
            }
        }
    }
}

#[test]
fn the_job_gets_the_volume_of_grafana_and_the_token_of_the_processes() {
    let values = "
grafana: {persistence: {enabled: true, existingClaim: kept, subPath: db}}
access: {secret: tokens}
ingester: {resources: {limits: {memory: 4000000000}}}
upgradeJob: {leaveBehind: [pvc/old]}";
    let Some(release) = Release::new(values) else { return };
    check(&release);
    for flag in [
        "--grafana-claim=kept",
        "--grafana-sub-path=db",
        "--leave-behind=pvc/old",
        "--memory-limit=ingester=4000000000",
    ] {
        assert!(has_flag(&release, flag), "{flag}");
    }
    let token = with(&release.container("-upgrade")["env"], "name", "RINGWOOD_PROCESS_TOKEN");
    assert_eq!(token["valueFrom"]["secretKeyRef"], json!({"name": "tokens", "key": "ringwood", "optional": true}));
}
