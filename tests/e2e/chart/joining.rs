//! The values for join tokens.

use serde_json::json;

use crate::release::{Release, items};

fn edge(values: &str) -> String {
    format!("{{mode: edge, clusterName: east, edge: {{gateway: 'a:1', {values}}}}}")
}

#[test]
fn only_ingesters_get_the_key_of_the_authority() {
    for (values, has_key) in [
        ("gateway: {enabled: false}", false),
        ("gateway: {enabled: true}", true),
        ("gateway: {enabled: true, joinTokens: false}", false),
        ("gateway: {enabled: true}, tls: {provider: cert-manager}", true),
        ("gateway: {enabled: true}, tls: {provider: secrets}", false),
        ("gateway: {enabled: true, joinTokens: true}, tls: {provider: secrets}", true),
    ] {
        let Some(release) = Release::new(&format!("{{image: {{registry: r, tag: t}}, {values}}}")) else { return };
        let mounts_key = |ending| release.pod(ending).to_string().contains("-authority");
        assert_eq!(mounts_key("-ingester"), has_key, "{values}");
        if has_key {
            assert!(!["", "-gateway", "-scraper", "-compactor"].into_iter().any(mounts_key), "{values}");
            let image = release.variable("-ingester", "RINGWOOD_INVITE_SET_STRING");
            assert_eq!(image, "image.registry=r,image.repository=ringwood,image.tag=t");
        }
    }
}

#[test]
fn an_edge_cluster_makes_its_own_secrets_and_another_token_restarts_no_scraper() {
    let Some(release) = Release::new(&edge("tenant: team, joinToken: ringwood-join-1.abc")) else { return };
    let certificate = &release.volume_at("-scraper", "/tls")["secret"]["secretName"];
    assert_eq!(release.object("Role", "-certificates")["rules"][1]["resourceNames"][1], *certificate);
    assert!(release.find("Secret", "-tls-edge").is_none() && release.find("Secret", "-ring-key").is_none());
    assert_eq!(release.variable("-scraper", "RINGWOOD_SCRAPE_TENANT"), "team");
    assert!(items(&release.container("-certificates")["args"]).any(|flag| flag == "--tenant=team"));

    let of_git = Release::new(&edge("tenant: team, joinTokenSecret: sealed")).unwrap();
    let token = &of_git.volume_at("-certificates", "/join")["secret"];
    assert_eq!(*token, json!({"secretName": "sealed", "optional": true, "defaultMode": 288}));
    assert_eq!(of_git.object("StatefulSet", "-scraper"), release.object("StatefulSet", "-scraper"));

    let copied = Release::new(&edge("tlsSecret: copied")).unwrap();
    assert_eq!(copied.volume_at("-scraper", "/tls")["secret"]["secretName"], "copied");
    assert!(copied.find("Deployment", "-certificates").is_none());
}

#[test]
fn a_gateway_has_no_token_of_a_service_account() {
    let values = "{gateway: {enabled: true}, serviceAccount: {create: false, name: shared}}";
    let Some(release) = Release::new(values) else { return };
    let pod = &release.object("Deployment", "-gateway")["spec"]["template"]["spec"];
    assert_eq!(pod["serviceAccountName"], "shared");
    assert_eq!(pod["automountServiceAccountToken"], false);
}

#[test]
fn the_scrapers_and_the_pod_that_joins_get_the_proxy() {
    const VARIABLE: &str = "RINGWOOD_CLUSTER_PROXY_URL";
    let Some(plain) = Release::new(&edge("joinTokenSecret: a, proxyUrl: 'http://proxy:3128'")) else { return };
    let secret = Release::new(&edge("joinTokenSecret: a, proxyUrlSecret: proxy")).unwrap();
    for pod in ["-scraper", "-certificates"] {
        assert_eq!(plain.variable(pod, VARIABLE), "http://proxy:3128");
        let variable = items(&secret.container(pod)["env"]).find(|it| it["name"] == VARIABLE).unwrap();
        assert_eq!(variable["valueFrom"], json!({"secretKeyRef": {"name": "proxy", "key": "url"}}));
    }
}

#[test]
fn a_release_for_a_second_centre_scrapes_the_exporters_of_the_first() {
    let Some(first) = Release::new(&edge("joinTokenSecret: a")) else { return };
    let second = Release::new(&edge("joinTokenSecret: a, exportersOf: first")).unwrap();
    for (kind, component) in [("DaemonSet", "node-exporter"), ("Deployment", "kube-state-metrics")] {
        let selects = |release: &Release, name: &str| {
            // YAML folds long lines.
            let words = release.manifest.split_whitespace().collect::<Vec<_>>().join(" ");
            words.contains(&format!("instance={name},app.kubernetes.io/component in ({component})"))
        };
        let ending = format!("-{component}");
        assert!(first.find(kind, &ending).is_some() && selects(&first, "r"), "{component}");
        assert!(second.find(kind, &ending).is_none() && selects(&second, "first"), "{component}");
        assert!(!selects(&second, "r"), "{component}");
    }
    let by_release = "prometheus.prometheusSpec.serviceMonitorSelectorNilUsesHelmValues=true,\
                      prometheus.prometheusSpec.ruleSelectorNilUsesHelmValues=true";
    let selecting = Release::with(&edge("joinTokenSecret: a, exportersOf: first"), &["--set", by_release]).unwrap();
    assert!(selecting.manifest.contains("release: first") && selecting.manifest.contains("release=first"));
    for values in [edge("joinTokenSecret: a, exportersOf: r"), "{edge: {exportersOf: first}}".to_owned()] {
        let refusal = Release::render(&values, &[], "0.1.0").unwrap().err().unwrap();
        assert!(refusal.contains("edge.exportersOf needs"), "{refusal}");
    }
}
