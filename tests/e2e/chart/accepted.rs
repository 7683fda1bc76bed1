//! Values files render, and Ringwood accepts the flags and the configuration that come out.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::Command;

use config::{Mode, RealFiles};
use testkit::shared_files;

use crate::release::{Release, chart, items};

/// The largest object, well below the limit of annotations and of etcd.
const MAX_OBJECT_BYTES: usize = 200 << 10;

/// Checks the objects of a release. Returns how many containers run Ringwood.
pub(crate) fn check(release: &Release) -> usize {
    for file in ["prometheus.yml", "querier.yml"] {
        check_configuration(&release.file(file));
    }
    let mut containers = 0;
    for object in &release.objects {
        let name = format!("{} {}", object["kind"], object["metadata"]["name"]);
        assert!(object.to_string().len() < MAX_OBJECT_BYTES, "{name}");
        let pod = object["spec"].pointer("/template/spec").unwrap_or(&object["spec"]);
        for container in items(&pod["containers"]).filter(|container| container["name"] == "ringwood") {
            // With `--help`, Ringwood only reads its flags.
            let arguments = items(&container["args"]).map(|argument| argument.as_str().unwrap());
            let run = Command::new(env!("CARGO_BIN_EXE_ringwood")).args(arguments).arg("--help").output().unwrap();
            assert!(run.status.success(), "{name}: {}", String::from_utf8_lossy(&run.stderr));
            containers += 1;
        }
    }
    containers
}

fn check_configuration(text: &str) {
    if let Err(errors) = config::parse(text, Path::new("prometheus.yml"), Mode::Server, &RealFiles) {
        panic!("{errors}\n{text}");
    }
}

#[test]
fn values_files_are_accepted() {
    let presets = ["edge", "migrate", "small", "medium", "large", "xlarge", "xxlarge"]
        .map(|name| chart().join(format!("presets/{name}.yaml")));
    let upstream = chart().join("known/kube-prometheus-stack.yaml");
    let files: Vec<PathBuf> =
        shared_files("corpus/helm-values", ".yaml").into_iter().chain(presets).chain([upstream]).collect();
    for file in files {
        let mut arguments = vec!["--values", file.to_str().unwrap()];
        if file.ends_with("edge.yaml") {
            arguments.extend(["--set", "clusterName=east,edge.gateway=metrics.example.org:9095"]);
        }
        let Some(release) = Release::with("", &arguments) else { return };
        assert_eq!(check(&release), if file.ends_with("edge.yaml") { 3 } else { 8 }, "{}", file.display());
    }
}

#[test]
fn every_option_renders() {
    let options = "gateway.enabled=true,tls.provider=cert-manager,clusterName=a,gateway.rings={east},grafana.enabled=true,\
                   grafana.persistence.enabled=true,grafana.adminPassword=b,networkPolicy.enabled=true,openshift.enabled=true,\
                   kubeEtcd.enabled=true,kubeProxy.enabled=true,kubeScheduler.enabled=true,kubeControllerManager.enabled=true,\
                   querier.autoscaling.enabled=true,ingester.zoneLabel=zone,prometheus.service.aliases={prometheus-operated},\
                   objectStorage.url=s3://b,objectStorage.existingSecret=c,prometheus.prometheusSpec.query.maxSamples=5000000";
    let Some(release) = Release::with("", &["--set", options]) else { return };
    let manifest = &release.manifest;
    assert!(manifest.contains("ringwood:scraper?ring=east\n") && manifest.contains("ring=_receivers\n"));
    assert!(manifest.contains("ring=_rulers\n") && manifest.contains("- ringwood:ruler\n"));
    assert_eq!(check(&release), 8);
    assert!(manifest.contains("ringwood:scraper?ring=a\n") && manifest.contains("name: prometheus-operated"));
}

fn images(manifest: &str) -> BTreeSet<&str> {
    manifest.lines().filter_map(|line| line.trim().strip_prefix("image: ")).collect()
}

#[test]
fn values_are_converted() {
    let values = testkit::workspace_root().join("tests/e2e/chart/options.yaml");
    let Some(release) = Release::with("", &["--values", values.to_str().unwrap()]) else { return };
    let manifest = format!("{}{}", release.manifest, release.file("querier.yml"));
    assert_eq!(check(&release), 9);
    for expected in [
        "password_file: /etc/prometheus/secrets/cloud/password",
        "mountPath: /etc/prometheus/secrets/cloud\n",
        "mountPath: /etc/prometheus/configmaps/roots\n",
        "protobuf_message: io.prometheus.write.v2.Request",
        "read_recent: true",
        "out_of_order_time_window: 30m",
        "memory: 1.5Gi\n",
        "averageValue: \"2000000\"",
        "kcm/metrics, ksh/metrics",
    ] {
        assert_eq!(manifest.matches(expected).count(), 1, "{expected}");
    }
    let rules = release.object("ConfigMap", "-rules")["data"]["alert-workloads.yml"].as_str().unwrap();
    assert_eq!([rules.matches("for: 47m").count(), rules.matches("severity: ticket").count()], [1, 1]);
    assert!(!rules.contains("alert: KubeJobFailed") && !manifest.contains("=$(POD_IP):"));
    assert!(images(&manifest).iter().all(|image| image.starts_with("mirror.example.org/")));
}

#[test]
fn all_images_are_listed() {
    let Some(release) = Release::new("prometheus-node-exporter: {kubeRBACProxy: {enabled: true}}") else { return };
    assert_eq!(images(&release.manifest), include_str!("../../../deploy/helm/ringwood/images.txt").lines().collect());
}
