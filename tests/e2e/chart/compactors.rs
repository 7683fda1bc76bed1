//! The Deployment of compactors.

use serde_json::{Value, json};

use crate::release::{Release, items, parse, with};

fn replicas(release: &Release) -> &Value {
    &release.object("Deployment", "-compactor")["spec"]["replicas"]
}

fn flags<'a>(release: &'a Release, ending: &str) -> Vec<&'a str> {
    items(&release.container(ending)["args"]).map(|flag| flag.as_str().unwrap()).collect()
}

#[test]
fn a_compactor_has_a_scratch_folder_and_a_certificate_and_is_scraped() {
    let Some(release) = Release::new("networkPolicy: {enabled: true}") else { return };
    assert_eq!(*replicas(&release), 1);
    assert_eq!(flags(&release, "-compactor")[..2], ["--role=compactor", "--storage.path=/tmp/ringwood"]);
    assert!(release.volume_at("-compactor", "/tmp")["emptyDir"].is_object());
    assert_eq!(release.volume_at("-compactor", "/etc/bucket")["secret"]["secretName"], "r-ringwood-store-keys");
    assert_eq!(release.container("-compactor")["ports"], json!([{"name": "http-web", "containerPort": 9090}]));

    let secret = &release.volume_at("-compactor", "/tls")["secret"]["secretName"];
    assert!(flags(&release, "-certificates").contains(&"compactor"));
    assert!(items(&release.object("Role", "-certificates")["rules"][1]["resourceNames"]).any(|name| name == secret));
    let managed = Release::new("tls: {provider: cert-manager}").unwrap();
    let certificate = &managed.object("Certificate", "-tls-compactor")["spec"];
    assert_eq!(json!([certificate["secretName"], certificate["uris"]]), json!([secret, ["ringwood:compactor"]]));

    let protected = &release.object("NetworkPolicy", "")["spec"]["podSelector"]["matchExpressions"][0]["values"];
    assert!(items(protected).any(|component| component == "compactor"));
    let config = parse(&release.file("prometheus.yml"));
    let job = with(&config["scrape_configs"], "job_name", "ringwood");
    assert!(job["kubernetes_sd_configs"].to_string().contains("compactor"), "{job}");
}

#[test]
fn compactors_have_the_access_of_ingesters_to_the_bucket() {
    let values = "
objectStorage: {url: 's3://metrics', existingSecret: keys, podLabels: {identity: bucket}}
ingester:
  extraArgs: [--bucket.setting=aws_region=a, --shards=6, --bucket.setting, aws_endpoint=b]
  extraEnv: [{name: HTTPS_PROXY, value: c}, {name: AWS_PROFILE, value: d}, {name: RINGWOOD_CLUSTER_ZONE, value: e}]
compactor:
  extraEnv: [{name: AWS_PROFILE, value: own}]";
    let Some(release) = Release::new(values) else { return };
    assert_eq!(release.pod("-compactor")["serviceAccountName"], release.pod("-ingester")["serviceAccountName"]);
    assert_eq!(
        release.object("Deployment", "-compactor")["spec"]["template"]["metadata"]["labels"]["identity"],
        "bucket"
    );
    assert_eq!(release.volume_at("-compactor", "/etc/bucket")["secret"]["secretName"], "keys");
    let expected = [
        "--bucket.url=s3://metrics",
        "--bucket.setting=aws_region=a",
        "--bucket.setting",
        "aws_endpoint=b",
        "--bucket.setting=credentials_path=/etc/bucket",
    ];
    assert_eq!(flags(&release, "-compactor")[4..], expected);
    let variables =
        ["HTTPS_PROXY", "AWS_PROFILE", "RINGWOOD_CLUSTER_ZONE"].map(|name| release.variable("-compactor", name));
    assert_eq!(json!(variables), json!(["c", "own", null]));

    let own = Release::new(&format!("{values}\n  extraArgs: [--bucket.setting=aws_region=own]")).unwrap();
    assert!(!flags(&own, "-compactor").contains(&"--bucket.setting=aws_region=a"));
}

#[test]
fn compactors_are_scaled_or_left_out() {
    let Some(none) = Release::new("compactor: {replicas: 0, podDisruptionBudget: {enabled: false}}") else { return };
    assert_eq!(*replicas(&none), 0);
    assert!(none.find("PodDisruptionBudget", "-compactor").is_none());

    let scaled = Release::new("compactor: {autoscaling: {enabled: true}}").unwrap();
    assert!(replicas(&scaled).is_null());
    let target = &scaled.object("HorizontalPodAutoscaler", "-compactor")["spec"]["scaleTargetRef"];
    assert_eq!(json!([target["kind"], target["name"]]), json!(["Deployment", "r-ringwood-compactor"]));

    let edge = Release::new("{mode: edge, clusterName: a, edge: {gateway: 'b:9095'}}").unwrap();
    assert!(edge.find("Deployment", "-compactor").is_none());
}

#[test]
fn a_compactor_that_could_not_work_runs_only_on_request() {
    let (values, lacking) = ("objectStorage: {url: 'file:///shared'}", "the folder file:///shared");
    let Some(release) = Release::new(values) else { return };
    assert_eq!(*replicas(&release), 0);
    assert!(release.notes.contains(lacking), "{}", release.notes);

    let asked = Release::new(&format!("{values}\ncompactor: {{replicas: 1}}")).unwrap();
    assert_eq!(*replicas(&asked), 1);
    assert!(!asked.notes.contains(lacking), "{}", asked.notes);
    assert_eq!(*replicas(&Release::new("tls: {provider: secrets}").unwrap()), 1);
}
