//! Rules wait for a site that pushes, and not for a site label that the cluster's own scrapers set.

use std::fs;

use serde_json::{Value, json};
use stdx::Clock;

use crate::cluster::{TIMEOUT, wait_until};
use crate::http::{get_json, query};
use crate::pages::Pages;
use crate::remote_write::write;
use crate::running::Running;

const FLAGS: [&str; 2] = ["--config.file=prometheus.yml", "--web.enable-remote-write-receiver"];

/// What the only rule group says about its sites.
fn sites(port: u16) -> Option<Value> {
    Some(get_json(port, "/api/v1/rules?lint=true")?["data"]["groups"][0]["siteSets"][0].clone())
}

#[test]
fn only_a_pushing_site_is_late_if_all_targets_vanish_during_a_restart() {
    let folder = tempfile::tempdir().unwrap();
    let pages = Pages::start(1, 1);
    let labels = json!({"__metrics_path__": "/0", "cluster": "scraped"});
    let targets = json!([{"targets": [format!("127.0.0.1:{}", pages.port)], "labels": labels}]);
    let configure = |jobs: Value| {
        let global = json!({"scrape_interval": "1s", "evaluation_interval": "1s"});
        let config = json!({"global": global, "rule_files": ["rules.yml"], "scrape_configs": jobs});
        fs::write(folder.path().join("prometheus.yml"), config.to_string()).unwrap();
    };
    configure(json!([{"job_name": "app", "static_configs": targets}]));
    fs::write(folder.path().join("rules.yml"), "groups: [{name: a, rules: [{alert: Up, expr: up == 1}]}]").unwrap();
    let (process, port) = Running::single(folder.path(), &FLAGS);

    // Ten regular scrapes make rulers wait for a site, once the rulers have listed the site and have seen a further scrape.
    wait_until("both sites have had 25 scrapes", TIMEOUT, || {
        let second_ms = Clock::system().wall_ms() / 1000 * 1000;
        assert_eq!(write(port, &[("__name__", "up"), ("cluster", "pushed")], &[(1.0, second_ms)], &[]).0, 204);
        query(port, "count(count_over_time(up[5m]) >= 25) == 2")["data"]["result"].get(0).cloned()
    });
    drop(process);

    configure(json!([]));
    let (_process, port) = Running::single(folder.path(), &FLAGS);
    wait_until("the pushing site is late", TIMEOUT, || sites(port)?["late"].as_array()?.first().cloned());
    // A site with this interval would be late after eleven seconds.
    let silence = "min(time() - timestamp(up)) > 15";
    wait_until("both sites have been silent", TIMEOUT, || query(port, silence)["data"]["result"].get(0).cloned());
    assert_eq!(sites(port).unwrap()["late"], json!(["pushed"]));
}
