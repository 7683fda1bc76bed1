//! What the operator sees of a label explosion: the alerts, the doctor, and the sites.

use std::fs;

use serde_json::{Value, json};

use super::{Monitor, alerts};
use crate::backup::ctl;
use crate::cluster::{TIMEOUT, wait_until};
use crate::http::{get_json, post_with, query};
use crate::pages::Pages;
use crate::running::Running;

/// Heads with room for about 10,000 series.
const LIMIT: &str = "--storage.memory-limit=6MiB";
const EXPLODED_SERIES: usize = 15_000;
/// The series of a tenant that is far too small to be a culprit.
const SERIES_OF_TENANT: usize = 100;

#[test]
fn only_the_culprit_is_reported_until_the_reserve_is_used_up() {
    let folder = tempfile::tempdir().unwrap();
    let pages = Pages::start(2, 10);
    let address = format!("127.0.0.1:{}", pages.port);
    let target =
        |path: &str, site: &str| json!({"targets": [address], "labels": {"__metrics_path__": path, "cluster": site}});
    let targets = [target("/0", "eu"), target("/1", "us")];
    let job = json!({"job_name": "app", "scrape_interval": "2s", "static_configs": targets});
    fs::write(folder.path().join("prometheus.yml"), json!({"scrape_configs": [job]}).to_string()).unwrap();
    let flags = ["--config.file=prometheus.yml", "--shards=1", "--web.enable-influx-receiver", LIMIT];
    let (_process, port) = Running::single(folder.path(), &flags);
    wait_until("both sites are scraped", TIMEOUT, || query(port, "count(up) == 2")["data"]["result"].get(0).cloned());
    let monitor = Monitor::of_ports(&[port]);

    pages.set(0, EXPLODED_SERIES);
    monitor.wait_for_alerts(&["RingwoodSeriesExploding"]);
    monitor.wait_for_series("increase(ringwood_target_scrapes_refused_series_total[5m]) > 0");
    let active = |name: &str| monitor.series(&alerts()[name]).unwrap();
    let labels =
        json!({"tenant": "anonymous", "site": "eu", "culprit_job": "app", "metric": "page_total", "label": "n"});
    assert_eq!(Vec::from_iter(active("RingwoodSeriesExploding").iter().map(|it| &it["metric"])), [&labels]);
    assert_eq!(active("RingwoodSeriesRefused"), [Value::Null; 0]);

    let problem = wait_until("the doctor finds the explosion", TIMEOUT, || {
        let (_, found) = ctl(folder.path(), port, &["doctor"]);
        found["problems"].as_array()?.iter().find(|problem| problem["id"] == "RingwoodSeriesExploding").cloned()
    });
    let text = problem["text"].as_str().unwrap();
    assert!(["page_total", "app", "eu", "n"].iter().all(|name| text.contains(&format!("{name:?}"))), "{text}");
    let refused = &get_json(port, "/api/v1/status/sites").unwrap()["data"]["refused"];
    assert_eq!(Vec::from_iter(refused.as_array().unwrap().iter().map(|it| &it["site"])), ["eu"]);

    let lines: String = (0..SERIES_OF_TENANT).map(|number| format!("queue,cluster=us,n={number} value=1\n")).collect();
    let mut tenants = (0..).map(|number| format!("tenant-{number}"));
    wait_until("new tenants have used up their share", TIMEOUT, || {
        let (status, _) = post_with(port, "/write", &[("X-Scope-OrgID", &tenants.next()?)], lines.as_bytes())?;
        (status == 400).then_some(())
    });
    monitor.wait_for_alerts(&["RingwoodSeriesRefused", "RingwoodMemoryBudgetReached"]);
}
