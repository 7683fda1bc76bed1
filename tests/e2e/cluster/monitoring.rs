//! The alerts and dashboards about Ringwood itself, in `deploy/monitoring`.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::process::Command;

use promql::ParseOptions;
use serde_json::Value;

use crate::cluster::{Cluster, TIMEOUT, wait_until};
use crate::http::get;

fn rules() -> String {
    fs::read_to_string(testkit::workspace_root().join("deploy/monitoring/rules.yml")).unwrap()
}

/// The queries of the rules: behind `expr:`, or on the lines after it, up to the next key.
fn rule_queries() -> Vec<String> {
    let text = rules();
    let blocks = text.split("expr: ").skip(1).map(|block| block.split(" for:").next().unwrap());
    let blocks = blocks.map(|block| block.split("- record:").next().unwrap());
    blocks.map(|block| block.trim_start_matches('|').trim().to_owned()).collect()
}

/// The queries of all dashboards, as sent by Grafana, each with its dashboard and panel.
fn dashboard_queries() -> Vec<(String, String)> {
    let mut queries = Vec::new();
    for file in fs::read_dir(testkit::workspace_root().join("deploy/monitoring/dashboards")).unwrap() {
        let dashboard: Value = serde_json::from_slice(&fs::read(file.unwrap().path()).unwrap()).unwrap();
        for panel in dashboard["panels"].as_array().unwrap() {
            let place = format!("{}, {}", dashboard["title"], panel["title"]);
            if panel["type"] == "row" {
                continue;
            }
            for target in panel["targets"].as_array().unwrap() {
                let query = target["expr"].as_str().unwrap();
                let query = query.replace("$__rate_interval", "1m").replace("$job", "ringwood");
                let query = query.replace("$__range", "3600s").replace("$__interval", "15s");
                queries.push((place.clone(), query));
            }
        }
    }
    queries
}

/// The values of a key, on lines of their own.
fn values<'a>(text: &'a str, key: &str) -> BTreeSet<&'a str> {
    text.lines().filter_map(|line| line.trim().strip_prefix(key)).map(str::trim).collect()
}

/// The prefix of the metrics about tenants, most of which exist only with settings of tenants.
pub(crate) const OF_TENANTS: &str = "ringwood_tenant";

fn is_name(c: char) -> bool {
    c.is_ascii_alphanumeric() || c == '_'
}

/// Ringwood's metrics in the alerts and dashboards.
pub(crate) fn used_metrics() -> BTreeSet<String> {
    let queries: Vec<String> =
        rule_queries().into_iter().chain(dashboard_queries().into_iter().map(|(_, query)| query)).collect();
    let words = queries.iter().flat_map(|query| query.split(|c| !is_name(c)));
    words.filter(|word| word.starts_with("ringwood_") || word.starts_with("process_")).map(str::to_owned).collect()
}

/// Checks that some process exposes each of these metrics, except for those about tenants: those about rules if there are
/// rulers, the others otherwise.
pub(crate) fn check_metrics(cluster: &Cluster, has_rulers: bool) {
    let load = || -> Vec<String> {
        cluster.ports().map(|port| get(port, "/metrics").expect("it answers /metrics").1).collect()
    };
    let mut pages = load();
    let is_about_rules = |word: &str| word.starts_with("ringwood_rule_") || word.starts_with("ringwood_notifications_");
    let mut names = used_metrics();
    names.retain(|name| !name.starts_with(OF_TENANTS) && is_about_rules(name) == has_rulers);
    // These need pushes, an endpoint or a flag. The tests in `deploy/dashboards` have them.
    let optional = [
        "ringwood_api_received_samples_",
        "ringwood_api_rejected_samples_",
        "ringwood_bucket_disk_cache_",
        "ringwood_remote_storage_",
    ];
    names.retain(|name| !optional.iter().any(|prefix| name.starts_with(*prefix)));
    // These have series only for named rings, as in the tests of `joining`, ...
    let of_rings = [
        "delivered_bytes_per_second",
        "lateness_seconds",
        "losing_samples",
        "needed_bytes_per_second",
        "renewal_overdue",
        "scrapers_differ",
    ];
    // ... or in the incidents of `doctor::restarts` and `alerts::explosion`, which make their alerts fire.
    let of_incidents = [
        "api_queries_over_cost_limit_total",
        "api_queries_too_large_total",
        "ingester_culprit_refused_series",
        "ingester_refused_series",
        "receiver_interleaved_samples_total",
        "receiver_unmatched_samples_total",
        "work_missing",
    ];
    let of_rings = of_rings.map(|name| format!("ringwood_ring_{name}"));
    // The reference lists what processes register.
    let reference = std::fs::read_to_string(testkit::workspace_root().join("docs/reference/metrics.md")).unwrap();
    for name in of_rings.into_iter().chain(of_incidents.map(|name| format!("ringwood_{name}"))) {
        assert!(reference.contains(&format!("`{name}`")), "{name}");
        names.remove(&name);
    }
    assert!(names.len() > if has_rulers { 2 } else { 50 }, "{names:?}");
    for name in names {
        let has = |page: &String| {
            page.lines().any(|line| line.strip_prefix(&name).is_some_and(|rest| !rest.starts_with(is_name)))
        };
        // A metric with labels appears with its first series.
        wait_until(&format!("a process exposes {name}, which an alert or a dashboard uses"), TIMEOUT, || {
            if pages.iter().any(has) {
                return Some(());
            }
            pages = load();
            None
        });
    }
}

#[test]
fn every_query_of_alerts_and_dashboards_parses() {
    let alerts = rule_queries().into_iter().map(|query| ("an alert".to_owned(), query));
    let queries: Vec<_> = alerts.chain(dashboard_queries()).collect();
    assert!(queries.len() > 60, "{}", queries.len());
    for (place, query) in queries {
        if let Err(error) = promql::parse(&query, &ParseOptions::default()) {
            panic!("{place}: {query}: {error}");
        }
    }
}

#[test]
fn every_alert_has_a_runbook_and_every_runbook_an_alert() {
    let text = rules();
    let alerts = values(&text, "- alert:");
    let pages = fs::read_dir(testkit::workspace_root().join("docs/runbooks")).unwrap();
    let pages: BTreeSet<String> = pages.map(|page| page.unwrap().file_name().into_string().unwrap()).collect();
    // Rulers send the first of these by themselves, and `ctl doctor` names the others.
    let others = [
        "RingwoodRulesNotEvaluated",
        "RingwoodBackupFailing",
        "RingwoodExternalLabelsOverridden",
        "RingwoodVersionsDiffer",
        "KubeClusterSilent",
        "RingwoodDiscoveryFailing",
        "RingwoodSamplesRejected",
        "RingwoodScrapeLimitHit",
    ];
    let with_pages = alerts.iter().copied().chain(others);
    assert_eq!(pages, with_pages.map(|alert| format!("{alert}.md")).collect());
    for runbook in values(&text, "runbook:") {
        let page = fs::read_to_string(testkit::workspace_root().join(runbook)).unwrap();
        let alert = Path::new(runbook).file_stem().unwrap().to_str().unwrap();
        assert!(page.starts_with(&format!("# {alert}\n")), "{runbook}");
    }
    assert_eq!(["runbook:", "runbook_url:"].map(|key| values(&text, key).len()), [alerts.len(); 2]);
}

#[test]
fn promtool_passes_the_alerts_and_their_tests() {
    let Some(promtool) = testkit::tool("promtool") else {
        return testkit::skip("the alerts", "there is no promtool: `make real-parts` builds it");
    };
    for arguments in [["check", "rules", "rules.yml"], ["test", "rules", "rules_test.yml"]] {
        let checked = Command::new(&promtool)
            .args(arguments)
            .current_dir(testkit::workspace_root().join("deploy/monitoring"))
            .output();
        let checked = checked.unwrap();
        let said = [checked.stdout, checked.stderr].concat();
        assert!(checked.status.success(), "{arguments:?}: {}", String::from_utf8_lossy(&said));
    }
    let read = |file: &str| fs::read_to_string(testkit::workspace_root().join("deploy/monitoring").join(file)).unwrap();
    let text = read("rules.yml");
    let tests = read("rules_test.yml");
    let tested: BTreeSet<&str> = values(&tests, "alertname:");
    let untested: Vec<&str> = values(&text, "- alert:").into_iter().filter(|alert| !tested.contains(alert)).collect();
    assert!(untested.is_empty(), "no test fires {untested:?}");
}
