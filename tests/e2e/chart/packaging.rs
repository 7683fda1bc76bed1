//! The chart under Flux and Argo CD, and the Compose file.

use crate::release::{Release, chart, items, parse};

#[test]
fn a_version_of_flux_is_a_valid_label_and_restarts_no_pod() {
    let Some(plain) = Release::new("") else { return };
    let release = Release::render("", &[], "0.1.0+0123456789ab").unwrap().unwrap();
    assert!(release.file("rules-ringwood.yml").contains("alert: RingwoodDown"));
    let dashboard = release.object("ConfigMap", "-dashboard-overview");
    assert_eq!(dashboard["metadata"]["labels"]["helm.sh/chart"], "ringwood-0.1.0_0123456789ab");
    for (one, other) in plain.objects.iter().zip(&release.objects).filter(|(object, _)| object["kind"] != "Job") {
        assert_eq!(one["spec"]["template"], other["spec"]["template"]);
    }
}

#[test]
fn rendering_is_stable() {
    let values = chart().join("known/kube-prometheus-stack.yaml");
    let render =
        || Release::with("", &["--values", values.to_str().unwrap()]).map(|release| release.manifest + &release.notes);
    let first = render();
    assert!((0..3).all(|_| render() == first));
}

#[test]
fn compose_builds_one_image_and_has_the_images_of_the_chart() {
    let text = include_str!("../../../docker-compose.yml");
    assert_eq!(text.matches("dockerfile:").count(), 1);
    let compose = parse(text);
    let listed = include_str!("../../../deploy/helm/ringwood/images.txt");
    assert!(compose["x-ringwood"]["build"].is_null());
    for service in ["store", "alertmanager-1", "node-exporter", "grafana"] {
        let image = &compose["services"][service]["image"];
        assert!(listed.lines().any(|line| image == line), "{image}");
    }
    for service in ["scraper-1", "scraper-2"].map(|name| &compose["services"][name]) {
        assert!(items(&service["command"]).any(|flag| flag == "--scrape.buffer-path=/data/buffer"));
        assert!(items(&service["volumes"]).any(|volume| volume.as_str().unwrap().ends_with(":/data")));
    }
}

#[test]
fn compose_has_a_certificate_and_a_target_for_each_process() {
    let compose = parse(include_str!("../../../docker-compose.yml"));
    let config = parse(include_str!("../../../deploy/prometheus.yml"));
    let targets = &config["scrape_configs"][0]["static_configs"][0]["targets"];
    for name in ["ingester-1", "ingester-2", "ingester-3", "scraper-1", "scraper-2", "querier", "compactor"] {
        let role = name.split('-').next().unwrap();
        assert!(compose["services"][name]["command"][0].as_str().unwrap().starts_with(&format!("--role={role}")));
        assert!(items(&compose["services"]["certificates"]["command"]).any(|argument| argument == role), "{name}");
        assert!(items(targets).any(|target| *target == format!("{name}:9090")), "{name}");
    }
}

#[test]
fn the_images_have_the_versions_that_the_tests_build() {
    let listed = include_str!("../../../deploy/helm/ringwood/images.txt");
    let tag = |image: &str| listed.lines().find_map(|line| Some(line.split_once(image)?.1)).unwrap();
    let modules = include_str!("../../support/tools/go.mod");
    assert!(modules.contains(&format!("prometheus/alertmanager {} ", tag("/alertmanager:"))));
    let recipes = include_str!("../../support/tools/parts.mk");
    assert!(recipes.contains(&format!("kube-state-metrics/v2@{}", tag("/kube-state-metrics:"))));
}

#[test]
fn grafana_does_not_update_the_plugins_of_its_read_only_image() {
    for (values, expected) in [("{}", false), ("{grafana.ini: {plugins: {preinstall_auto_update: true}}}", true)] {
        let Some(release) = Release::new(&format!("grafana: {values}")) else { return };
        let settings = release.secret_file("-grafana", "grafana.ini");
        assert!(settings.contains(&format!("[plugins]\npreinstall_auto_update = {expected}\n")), "{settings}");
    }
}

#[test]
fn values_for_older_images_keep_their_effect() {
    let values = "alertmanager: {enableFeatures: [auto-gomaxprocs, classic-mode]}";
    let Some(release) = Release::new(values) else { return };
    assert!(items(&release.container("-alertmanager")["args"]).any(|flag| flag == "--enable-feature=classic-mode"));
    let kinds = release.container("-kube-state-metrics")["args"][0].as_str().unwrap();
    assert!(kinds.starts_with("--resources=") && kinds.contains(",endpoints,"), "{kinds}");

    let own = Release::new("kube-state-metrics: {extraArgs: [--resources=pods]}").unwrap();
    assert_eq!(items(&own.container("-kube-state-metrics")["args"]).collect::<Vec<_>>(), ["--resources=pods"]);
}
