//! Series that have their own label `cluster`.

use fake_kubernetes::FakeKubernetes;
use serde_json::json;

use super::HOUR_S;
use super::centre::{Centre, succeeded};
use crate::cluster::{TIMEOUT, wait_until};
use crate::http::get_json;
use crate::pages::Pages;
use crate::rule_objects::{RESOURCE, kubeconfig};

#[test]
fn a_ring_that_enforces_its_labels_has_all_its_series_and_the_doctor_names_the_others() {
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let server = runtime.block_on(FakeKubernetes::start()).unwrap();
    let own = json!({"own": "{{ $labels.cluster }}"});
    let rules = json!([
        {"record": "by_cluster", "expr": "count by (cluster) (page_total{cluster=~'r.+'})"},
        {"alert": "Plain", "expr": "page_total", "labels": own},
        {"alert": "Joined", "expr": "by_cluster{cluster='rook'} * on (cluster) page_total", "labels": own},
        {"alert": "Stored", "expr": "page_total{exported_cluster='rook'}"},
        {"alert": "Other", "expr": "page_total{cluster!='rook'} or absent(page_total)"},
    ]);
    let spec = json!({"groups": [{"name": "g", "interval": "1s", "rules": rules}]});
    server.put(RESOURCE, json!({"metadata": {"namespace": "rook", "name": "ceph"}, "spec": spec}));
    let centre = Centre::start(HOUR_S);
    centre.write("kubeconfig", &kubeconfig(&server));
    let pages = Pages::start(1, 1);
    let jobs = [("/metrics", "rook"), ("/federate", "far")].map(|(path, cluster)| {
        json!({
            "job_name": cluster, "scrape_interval": "500ms", "metrics_path": path, "honor_labels": true,
            "static_configs": [{"targets": [format!("127.0.0.1:{}", pages.port)]}],
            "metric_relabel_configs": [{"target_label": "cluster", "replacement": cluster}],
        })
    });
    centre.write("scrape.yml", &json!({"scrape_configs": jobs}).to_string());
    let enforcing = "--scrape.enforce-external-labels --kubernetes.rules --kubernetes.kubeconfig=../../kubeconfig";
    let _scrapers = [("new", enforcing), ("old", "")].map(|(ring, flags)| {
        succeeded(centre.join(ring, &centre.invite(ring), &format!("--ring={ring}")));
        centre.scraper(ring, "a", flags)
    });

    for expected in [
        "count(page_total) == 3 and count(page_total{cluster=~'rook|far', exported_cluster=''}) == 2",
        "by_cluster{cluster='new', exported_cluster='rook'} == 1",
        "count(ALERTS) == 3 and count(ALERTS{cluster='new', exported_cluster='rook', alertname!='Other'}) == 3",
        "count(ALERTS{own='rook'}) == 2",
    ] {
        wait_until(expected, TIMEOUT, || centre.value(expected));
    }
    let problems = wait_until("the doctor names the flag", TIMEOUT, || {
        let problems = get_json(centre.web, "/api/v1/status/cluster")?["data"]["problems"].to_string();
        problems.contains("ring old needs --scrape.enforce-external-labels").then_some(problems)
    });
    assert!(
        problems.contains("label cluster, such as page_total") && !problems.contains("ring new needs"),
        "{problems}"
    );
}
