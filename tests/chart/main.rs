//! The Helm chart: what it makes of values files, and whether Ringwood accepts that.
#![expect(clippy::unwrap_used, reason = "a test stops where something fails")]

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use testkit::{shared_files, skip};
use yaml::Node;

/// The largest object, well below the limit of annotations and of etcd.
const MAX_OBJECT_BYTES: usize = 200 << 10;

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")
}

/// Renders the chart; `None` if there is no Helm.
fn render(arguments: &[&str]) -> Option<Output> {
    let helm = root().join("target/tools/helm");
    if !helm.try_exists().unwrap() {
        skip("the Helm chart", "target/tools/helm is missing: make tools");
        return None;
    }
    let chart = root().join("deploy/helm/ringwood");
    Some(Command::new(helm).args(["template", "r"]).arg(chart).args(arguments).output().unwrap())
}

fn text<'a>(node: &'a Node, path: &[&str]) -> Option<&'a str> {
    path.iter().try_fold(node, |node, key| node.get(key))?.text()
}

/// Checks the objects of a rendered chart. Returns how many containers run Ringwood.
fn check(manifest: &str) -> usize {
    let mut containers = 0;
    for document in manifest.split("\n---\n") {
        assert!(document.len() < MAX_OBJECT_BYTES, "{}", &document[..200]);
        let object = yaml::parse(document).unwrap_or_else(|error| panic!("{error}:\n{document}"));
        let Some(object) = object.filter(|object| !object.is_null()) else { continue };
        let kind = text(&object, &["kind"]).unwrap();
        let name = text(&object, &["metadata", "name"]).unwrap();
        let files = ["prometheus.yml", "querier.yml"].map(|file| text(&object, &["data", file]));
        files.into_iter().flatten().for_each(check_configuration);
        let pod = object.get("spec").and_then(|spec| spec.get("template").map_or(Some(spec), |pod| pod.get("spec")));
        for container in pod.and_then(|pod| pod.get("containers")).into_iter().flat_map(Node::items) {
            if text(container, &["name"]) == Some("ringwood") {
                check_arguments(&format!("{kind} {name}"), container);
                containers += 1;
            }
        }
    }
    containers
}

fn check_configuration(config: &str) {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("prometheus.yml");
    std::fs::write(&file, config).unwrap();
    let checked = Command::new(env!("CARGO_BIN_EXE_ringwood"))
        .args(["check-config", "--syntax-only"])
        .arg(&file)
        .output()
        .unwrap();
    let said = [checked.stdout, checked.stderr].concat();
    assert!(checked.status.success(), "{}\n{config}", String::from_utf8_lossy(&said));
}

/// Ringwood knows all flags. With `--help`, it only reads them.
fn check_arguments(object: &str, container: &Node) {
    let arguments = container.get("args").unwrap().items().map(|argument| argument.text().unwrap());
    let run = Command::new(env!("CARGO_BIN_EXE_ringwood")).args(arguments).arg("--help").output().unwrap();
    assert!(run.status.success(), "{object}: {}", String::from_utf8_lossy(&run.stderr));
}

#[test]
fn values_files_are_accepted() {
    let presets = ["edge", "migrate", "small", "medium", "large"]
        .map(|name| root().join(format!("deploy/helm/ringwood/presets/{name}.yaml")));
    let files: Vec<PathBuf> = shared_files("corpus/helm-values", ".yaml").into_iter().chain(presets).collect();
    for file in files {
        let mut arguments = vec!["--values", file.to_str().unwrap()];
        if file.ends_with("edge.yaml") {
            arguments.extend(["--set", "clusterName=east,edge.gateway=metrics.example.org:9095"]);
        }
        let Some(rendered) = render(&arguments) else { return };
        assert!(rendered.status.success(), "{}: {}", file.display(), String::from_utf8_lossy(&rendered.stderr));
        let containers = check(&String::from_utf8(rendered.stdout).unwrap());
        assert_eq!(containers, if file.ends_with("edge.yaml") { 3 } else { 7 }, "{}", file.display());
    }
}

#[test]
fn every_option_renders() {
    let options = "gateway.enabled=true,tls.provider=cert-manager,clusterName=a,gateway.rings={east},grafana.enabled=true,\
                   grafana.persistence.enabled=true,grafana.adminPassword=b,networkPolicy.enabled=true,openshift.enabled=true,\
                   kubeEtcd.enabled=true,kubeProxy.enabled=true,kubeScheduler.enabled=true,kubeControllerManager.enabled=true,\
                   querier.autoscaling.enabled=true,ingester.zoneLabel=zone,prometheus.service.aliases={prometheus-operated},\
                   objectStorage.url=s3://b,objectStorage.existingSecret=c,prometheus.prometheusSpec.query.maxSamples=5000000";
    let Some(manifest) = manifest(&["--set", options]) else { return };
    assert!(manifest.contains("ringwood:scraper?ring=east\n") && manifest.contains("ring=_receivers\n"));
    assert_eq!(check(&manifest), 7);
    assert!(manifest.contains("ringwood:scraper?ring=a\n") && manifest.contains("name: prometheus-operated"));
}

/// The manifest for valid values.
fn manifest(arguments: &[&str]) -> Option<String> {
    let rendered = render(arguments)?;
    assert!(rendered.status.success(), "{}", String::from_utf8_lossy(&rendered.stderr));
    Some(String::from_utf8(rendered.stdout).unwrap())
}

fn images(manifest: &str) -> BTreeSet<&str> {
    manifest.lines().filter_map(|line| line.trim().strip_prefix("image: ")).collect()
}

#[test]
fn values_are_converted() {
    let values = root().join("tests/chart/options.yaml");
    let Some(manifest) = manifest(&["--values", values.to_str().unwrap()]) else { return };
    assert_eq!(check(&manifest), 8);
    for expected in [
        "password_file: /etc/prometheus/secrets/cloud/password",
        "mountPath: /etc/prometheus/secrets/cloud\n",
        "mountPath: /etc/prometheus/configmaps/roots\n",
        "protobuf_message: io.prometheus.write.v2.Request",
        "read_recent: true",
        "out_of_order_time_window: 30m",
        "RINGWOOD_STORAGE_MEMORY_LIMIT, value: \"768MiB\"",
        "averageValue: \"2000000\"",
        "kcm/metrics, ksh/metrics",
        "for: 47m",
        "severity: ticket",
    ] {
        assert_eq!(manifest.matches(expected).count(), 1, "{expected}");
    }
    assert!(!manifest.contains("alert: JobFailed") && !manifest.contains("=$(POD_IP):"));
    assert!(images(&manifest).iter().all(|image| image.starts_with("mirror.example.org/")));
}

#[test]
fn all_images_are_listed() {
    let Some(manifest) = manifest(&["--set", "grafana.enabled=true"]) else { return };
    assert_eq!(images(&manifest), include_str!("../../deploy/helm/ringwood/images.txt").lines().collect());
}

#[test]
fn mistakes_in_values_are_named() {
    for (values, message) in [
        ("ingester.replica=3", "'replica' not allowed"),
        ("prometheus.prometheusSpec.scrapeIntervall=5s", "'scrapeIntervall' not allowed"),
        ("server.retention=5d", "this is a value of the chart `prometheus`"),
        ("ingester.replicas=2", "the loss of one stops the cluster"),
        ("prometheus.prometheusSpec.remoteWrite[0].uri=a", "'uri' not allowed"),
        (
            "prometheus.prometheusSpec.additionalRemoteWrite[0].basicAuth.password=a",
            "[0].basicAuth.password: must have",
        ),
        ("prometheus.prometheusSpec.listenLocal=true", "the API would be open"),
        ("prometheus.prometheusSpec.thanos.objectStorageConfig.name=a", "Set objectStorage.url"),
        ("ingester.resources.limits.memory=4GB", "4GB is not a size"),
        ("mode=edge", "mode: edge needs edge.gateway"),
        ("prometheus.prometheusSpec.additionalScrapeConfigs=a: [", "not valid YAML"),
    ] {
        let Some(rendered) = render(&["--set", values]) else { return };
        let said = String::from_utf8(rendered.stderr).unwrap();
        assert!(!rendered.status.success() && said.contains(message), "{values}: {said}");
    }
}
