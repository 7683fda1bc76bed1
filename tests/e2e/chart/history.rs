//! The import of a history, the admin routes, and downsampling.

use serde_json::{Value, json};

use crate::accepted::check;
use crate::release::{Release, UPGRADE, items, with};

const CLAIM: &str = "import: {prometheus: {existingClaim: prometheus-k8s-db-prometheus-k8s-0}}";
/// The ending of the name of that Job. If a version of the chart changed it, the upgrade would import again.
const JOB: &str = "-import-c85ee27c";

fn flags<'a>(release: &'a Release, ending: &str) -> Vec<&'a str> {
    items(&release.container(ending)["args"]).map(|flag| flag.as_str().unwrap()).collect()
}

/// The ending of the name of the Job that imports.
fn job(release: &Release) -> &str {
    release.object("ConfigMap", "-import")["data"]["job"].as_str().unwrap().strip_prefix("r-ringwood").unwrap()
}

#[test]
fn a_claim_is_read_as_its_owner_beside_its_prometheus() {
    let Some(release) = Release::new(&format!("{CLAIM}\nnetworkPolicy: {{enabled: true}}")) else { return };
    assert_eq!(check(&release), 9);
    assert_eq!(flags(&release, JOB)[..3], ["tool", "import", "/source"]);
    let mount = with(&release.container(JOB)["volumeMounts"], "mountPath", "/source");
    assert_eq!(json!([mount["subPath"], mount["readOnly"]]), json!(["prometheus-db", true]));
    assert_eq!(release.volume_at(JOB, "/source")["persistentVolumeClaim"]["readOnly"], true);

    // An fsGroup could change the files of Prometheus. Without it, a Secret must be readable by all.
    let security = &release.pod(JOB)["securityContext"];
    assert_eq!(json!([security["runAsUser"], security["runAsGroup"], security["fsGroup"]]), json!([1000, 2000, null]));
    let certificate = json!({"secretName": "r-ringwood-tls-ingester", "defaultMode": 0o444});
    assert_eq!(release.volume_at(JOB, "/tls")["secret"], certificate);

    let preferred = &release.pod(JOB)["affinity"]["podAffinity"]["preferredDuringSchedulingIgnoredDuringExecution"];
    let pods = &preferred[0]["podAffinityTerm"]["labelSelector"]["matchExpressions"][0]["values"];
    assert!(items(pods).any(|pod| pod == "prometheus-k8s-0"), "{pods}");

    let labels = &release.object("Job", JOB)["spec"]["template"]["metadata"]["labels"];
    let allowed = &release.object("NetworkPolicy", "")["spec"]["ingress"][1]["from"][0]["podSelector"]["matchLabels"];
    assert!(allowed.as_object().unwrap().iter().all(|(name, value)| labels[name] == *value), "{labels}");
    assert!(release.notes.contains(&format!("job/r-ringwood{JOB}")) && !release.notes.contains("no effect"));
}

#[test]
fn only_the_values_of_the_import_start_another_one() {
    let Some(first) = Release::new(CLAIM) else { return };
    let object = first.object("Job", JOB);
    assert!(object["metadata"]["annotations"]["helm.sh/hook"].is_null());
    assert!(object["spec"]["ttlSecondsAfterFinished"].is_null(), "Argo CD would create it again");
    let recorded = object["metadata"]["annotations"]["ringwood/spec"].as_str().unwrap();
    assert_eq!(serde_json::from_str::<Value>(recorded).unwrap(), object["spec"]);

    let later = Release::render(CLAIM, &[], "0.9.0").unwrap().unwrap();
    assert_eq!(later.object("Job", JOB)["spec"], object["spec"]);
    assert_eq!(job(&Release::with(CLAIM, &["--is-upgrade", "--set", "image.tag=2,ingester.replicas=1"]).unwrap()), JOB);

    assert_ne!(job(&Release::with(CLAIM, &["--set", "import.attempt=2"]).unwrap()), JOB);
    let whole = Release::with(CLAIM, &["--set", "import.prometheus.subPath="]).unwrap();
    assert_ne!(job(&whole), JOB);
    assert_eq!(with(&whole.container(job(&whole))["volumeMounts"], "mountPath", "/source")["subPath"], "");
}

#[test]
fn the_keys_of_a_thanos_bucket_stay_in_their_secret() {
    let values = "
import: {tenant: a, thanos: {url: 's3://thanos/eu', settings: {aws_region: eu-west-1}, existingSecret: old}}";
    let Some(release) = Release::new(values) else { return };
    assert_eq!(check(&release), 9);
    let name = job(&release);
    let given = flags(&release, job(&release));
    assert_eq!(given[2], "s3://thanos/eu");
    for flag in ["--tenant=a", "--source.setting=aws_region=eu-west-1", "--source.setting=credentials_path=/etc/source"]
    {
        assert!(given.contains(&flag), "{flag} in {given:?}");
    }
    assert_eq!(release.volume_at(name, "/etc/source")["secret"]["secretName"], "old");
    assert!(release.variable(name, "AWS_ACCESS_KEY_ID").is_null(), "the source would get the keys of the stand-in");
}

#[test]
fn an_import_that_can_not_work_is_refused() {
    for (values, reason) in [
        ("import: {thanos: {url: 's3://a'}, prometheus: {existingClaim: b}}", "not both"),
        ("import: {thanos: {url: 's3://a', settings: {aws_secret_access_key: b}}}", "import.thanos.existingSecret"),
        ("{import: {thanos: {url: 's3://a'}}, objectStorage: {url: 'file:///b'}}", "can't write to file:///b"),
        (
            "{import: {thanos: {url: 's3://a'}}, mode: edge, clusterName: b, edge: {gateway: 'c:1'}}",
            "stores no samples",
        ),
    ] {
        let Some(result) = Release::render(values, &[], "0.1.0") else { return };
        let error = result.err().unwrap_or_else(|| panic!("{values} is accepted"));
        assert!(error.contains(reason), "{error}");
    }
}

#[test]
fn the_admin_routes_need_a_value_of_this_chart() {
    let theirs = "prometheus: {prometheusSpec: {enableAdminAPI: true}}";
    let Some(upgraded) = Release::with(theirs, UPGRADE) else { return };
    assert!(!upgraded.manifest.contains("--web.enable-admin-api"));
    assert!(upgraded.notes.contains("prometheusSpec.enableAdminAPI: alone it does nothing"), "{}", upgraded.notes);

    let opened = Release::new("querier: {enableAdminAPI: true}").unwrap();
    assert!(flags(&opened, "").contains(&"--web.enable-admin-api") && opened.notes.contains("can delete series"));
}

#[test]
fn rules_of_tenants_are_flags_of_the_queriers() {
    let rules = "{configAPI: true, ofRings: true, byNamespace: [{namespaces: 'team-.*', tenant: '{namespace}'}]}";
    let Some(release) = Release::new(&format!("querier: {{tenantRules: {rules}}}")) else { return };
    for flag in ["enable-config-api", "rings-of-all-tenants", "namespace-tenant=team-.*={namespace}"] {
        assert!(flags(&release, "").contains(&&*format!("--rules.{flag}")), "{flag}");
    }
}

#[test]
fn the_sites_that_rules_never_wait_for_are_flags_of_the_queriers() {
    let Some(release) = Release::new("querier: {neverWaitFor: ['{env=~`dev|test`}']}") else { return };
    assert!(flags(&release, "").contains(&"--rules.never-wait-for={env=~`dev|test`}"));
}

#[test]
fn the_approximate_mode_turns_on_downsampling() {
    let Some(exact) = Release::new("downsampling: {enabled: true}") else { return };
    assert!(flags(&exact, "-ingester").contains(&"--compaction.downsample"));
    assert!(!exact.manifest.contains("resolution=auto"));

    let values = "{downsampling: {approximate: true}, grafana: {sidecar: {datasources: {customQueryParameters: a=b}}}}";
    let approximate = Release::new(values).unwrap();
    assert_eq!(check(&approximate), 8);
    assert!(flags(&approximate, "-ingester").contains(&"--compaction.downsample"));
    assert!(approximate.manifest.contains("customQueryParameters: a=b&resolution=auto"));
}
