//! The rules of the centre, while the link of one site is cut or slow.

use std::time::Duration;

use processes::free_ports;
use serde_json::json;

use super::HOUR_S;
use super::centre::{Centre, succeeded};
use super::link::Link;
use crate::alerts::Monitor;
use crate::cluster::{TIMEOUT, wait_until};
use crate::http::{get, get_json};
use crate::pages::Pages;

#[test]
fn a_cut_link_resolves_no_alert_and_leaves_no_gap() {
    let mut centre = Centre::start(HOUR_S);
    let pages = Pages::start(1, 3);
    let target = json!({"targets": [format!("127.0.0.1:{}", pages.port)], "labels": {"__metrics_path__": "/0"}});
    let job = json!({"job_name": "app", "scrape_interval": "500ms", "static_configs": [target]});
    centre.write("scrape.yml", &json!({"scrape_configs": [job]}).to_string());
    let rules = json!([{"record": "seen", "expr": "max_over_time(up[10s])"}, {"alert": "Seen", "expr": "seen"}]);
    centre.write("rules.yml", &json!({"groups": [{"name": "all", "interval": "2s", "rules": rules}]}).to_string());
    centre.restart_store(|centre| centre.write("store.yml", "rule_files: [rules.yml]"));
    for ring in ["cut", "whole"] {
        succeeded(centre.join(ring, &centre.invite(ring), &format!("--ring={ring}")));
    }
    let _whole = centre.scraper("whole", "a", "");
    let (gateway, port) = (centre.gateway, free_ports(1)[0]);
    let open = Link::open(port, gateway);
    centre.gateway = port;
    let _cut = centre.scraper("cut", "a", "");

    let group = || Some(get_json(centre.web, "/api/v1/rules?lint=true")?["data"]["groups"][0].clone());
    let start_of_alert = || {
        let group = group()?;
        let alerts = group["rules"][1]["alerts"].as_array()?;
        Some(alerts.iter().find(|alert| alert["labels"]["cluster"] == "cut")?["activeAt"].clone())
    };
    let ticks = |site: &str, range: &str| centre.value(&format!("count_over_time(seen{{cluster='{site}'}}{range})"));
    wait_until("both sites have results", TIMEOUT, || {
        (ticks("cut", "[1m]")?.min(ticks("whole", "[1m]")?) >= 3.0).then_some(())
    });
    let started = start_of_alert().unwrap();

    drop(open);
    let cut_s = centre.value("vector(time())").unwrap();
    wait_until("the site is late", TIMEOUT, || (group()?["siteSets"][0]["late"] == json!(["cut"])).then_some(()));
    wait_until("its range is empty", TIMEOUT, || centre.value(&format!("vector(time()) > {cut_s} + 20")));
    assert_eq!(start_of_alert(), Some(started.clone()));
    let (_, metrics) = get(centre.web, "/metrics").unwrap();
    let lateness = metrics.lines().find_map(|line| line.strip_prefix("ringwood_ring_lateness_seconds{ring=\"cut\"} "));
    assert!(lateness.unwrap().parse::<f64>().unwrap() > 15.0, "{lateness:?}");

    let _open = Link::open(port, gateway);
    let outage = format!("[20s] @ {}", cut_s + 20.0);
    wait_until("the results are filled in", TIMEOUT, || (ticks("cut", &outage)? == 10.0).then_some(()));
    assert_eq!(ticks("whole", &outage), Some(10.0));
    assert_eq!(start_of_alert(), Some(started));
}

#[test]
fn a_link_that_is_too_slow_raises_an_alert() {
    let mut centre = Centre::start(HOUR_S);
    let pages = Pages::start(1, 3);
    let target = json!({"targets": [format!("127.0.0.1:{}", pages.port)]});
    let job = json!({"job_name": "app", "scrape_interval": "20ms", "static_configs": [target]});
    centre.write("scrape.yml", &json!({"scrape_configs": [job]}).to_string());
    succeeded(centre.join("slow", &centre.invite("slow"), "--ring=slow"));
    let port = free_ports(1)[0];
    let link = Link::open(port, centre.gateway);
    centre.gateway = port;
    let _scraper = centre.scraper("slow", "a", "");
    wait_until("the site delivers", TIMEOUT, || centre.value("up"));
    link.slow_to(Duration::from_millis(250));
    pages.set(0, 1000);
    Monitor::of_ports(&[centre.web]).wait_for_alerts(&["RingwoodRingFallsBehind"]);
}
