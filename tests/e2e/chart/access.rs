//! The values for access control.

use serde_json::json;

use crate::release::{Release, items, parse, with};

const VALUES: &str = r#"
grafana: {enabled: true}
access:
  secret: tokens
  oidc: {issuer: 'https://login.example.org', client_id: ringwood, client_secret_file: secrets/oidc}
  users:
    - {name: grafana, token_files: [secrets/grafana], tenants: [anonymous], rights: [read]}
    - {name: shop, oidc_groups: [shop], tenants: [anonymous], rights: [read], matchers: '{namespace="shop"}'}
"#;

#[test]
fn each_process_loads_its_file_with_the_keys_that_it_gets() {
    let Some(release) = Release::new(VALUES) else { return };
    for (ending, key_count) in [("", 3), ("-ingester", 1), ("-scraper", 1), ("-compactor", 1)] {
        let folder = tempfile::tempdir().unwrap();
        let volume = release.volume_at(ending, "/etc/access");
        std::fs::create_dir(folder.path().join("secrets")).unwrap();
        for (name, text) in release.object("ConfigMap", "-access")["data"].as_object().unwrap() {
            std::fs::write(folder.path().join(name), text.as_str().unwrap()).unwrap();
        }
        let keys = &volume["projected"]["sources"][1]["secret"]["items"];
        assert_eq!(items(keys).count(), key_count, "{ending}");
        for path in items(keys).map(|key| key["path"].as_str().unwrap()) {
            std::fs::write(folder.path().join(path), format!("the-token-in-{path}")).unwrap();
        }
        let file = |name| {
            folder.path().join(release.variable(ending, name).as_str().unwrap().strip_prefix("/etc/access/").unwrap())
        };
        access::Access::load(&file("RINGWOOD_ACCESS_FILE"), stdx::Clock::system()).unwrap();
        config::load_http(&file("RINGWOOD_HTTP_CONFIG_FILE"), &config::RealFiles).unwrap();
    }
    let config = parse(&release.file("prometheus.yml"));
    let job = with(&config["scrape_configs"], "job_name", "ringwood");
    assert_eq!(job["authorization"], json!({"credentials_file": "/etc/access/secrets/ringwood"}));
    let token = with(&release.container("-grafana")["env"], "name", "RINGWOOD_TOKEN");
    assert_eq!(token["valueFrom"]["secretKeyRef"], json!({"name": "tokens", "key": "grafana"}));
    assert!(
        release.manifest.contains("httpHeaderValue1: Bearer $RINGWOOD_TOKEN")
            && !release.manifest.contains("tokenreviews")
    );
    assert_eq!(release.object("Pod", "-test")["spec"]["containers"][0]["volumeMounts"][0]["mountPath"], "/etc/access");

    let changed = Release::new(&VALUES.replace("oidc_groups: [shop]", "service_accounts: [shop/app]")).unwrap();
    assert!(changed.manifest.contains("resources: [tokenreviews]"));
    let is_replaced = |kind, ending| release.object(kind, ending) != changed.object(kind, ending);
    assert!(is_replaced("Deployment", "") && !is_replaced("StatefulSet", "-ingester"));
}
