//! One tenant overloads a cluster with TLS and 1 GiB per process, while DNS and the bucket hang. No process may pass its memory or
//! fail a probe, and a second tenant may miss no scrape and no alert.

mod loads;
mod site;

use std::collections::BTreeSet;
use std::time::Duration;

use serde_json::{Value, json};
use stdx::Clock;

use self::loads::Loads;
use self::site::{MEMORY_MIB, QUIET_TARGETS, Site, interval_seconds};
use crate::chaos::number;
use crate::cluster::{TIMEOUT, wait_until};
use crate::http::{get, post_with};
use crate::store::{Store, StoreFault};

const LOUD: &str = "loud";
const QUIET: &str = "quiet";
/// The shortest timeout of a probe in the chart.
const PROBE_LIMIT: Duration = Duration::from_secs(5);

/// `make overload` sets the variables. The short form has a twentieth of each load.
#[test]
fn one_tenant_takes_no_process_down_and_costs_another_no_scrape_and_no_alert() {
    let Some(store) = Store::start() else { return };
    let seconds = number("OVERLOAD_SECONDS").unwrap_or(10) as i64;
    let percent = number("OVERLOAD_PERCENT").unwrap_or(5) as usize;
    let interval = interval_seconds();
    let site = Site::start(&store, percent);
    // Each evaluation fires an alert of its own.
    let expr = format!("count_values('tick', floor(vector(time() / {interval}))) and on () page_total");
    store_group(site.port, QUIET, &json!({"name": "ticks", "rules": [{"alert": "Tick", "expr": expr}]}));
    store_group(site.port, LOUD, &loads::rule_group());
    wait_until("the quiet tenant has all targets, and an alert", TIMEOUT, || {
        (quiet_value(site.port, "sum(up)") == Some(QUIET_TARGETS) && !ticks(&site).is_empty()).then_some(())
    });
    site.wait_for_preferred_leaders();

    store.set(StoreFault::HangsSomeReads);
    let first = now_seconds() / interval + 1;
    let end = first + seconds / interval;
    let loads = Loads::new(site.port, percent);
    let loading = std::thread::spawn(move || loads.run_until(end * interval));
    let slowest_probe = probe_until(&site, || loading.is_finished());
    eprintln!("responses to the loud tenant: {:?}", loading.join().unwrap());
    eprintln!("hanging reads: {}; slowest probe: {slowest_probe:?}", store.set(StoreFault::Nothing));
    for process in &site.processes {
        eprintln!("peak of {}: {} MiB", process.name, process.peak_mib());
    }

    let length = (end - first) * interval;
    let scrapes = format!("sum(sum_over_time(up[{length}s] @ {}))", end * interval);
    let due = (end - first) * QUIET_TARGETS;
    wait_until("no scrape is missing", TIMEOUT, || quiet_value(site.port, &scrapes).filter(|count| *count >= due));
    wait_until("no alert is missing", TIMEOUT, || ticks(&site).is_superset(&(first..end).collect()).then_some(()));
    eprintln!("the quiet tenant has all {due} scrapes and {} alerts", end - first);
}

/// Checks all processes and a query of the quiet tenant every second. Returns the time of the slowest probe.
fn probe_until(site: &Site, is_over: impl Fn() -> bool) -> Duration {
    let mut slowest = Duration::ZERO;
    while !is_over() {
        sleep_until(now_seconds() + 1);
        for process in &site.processes {
            let name = &process.name;
            assert!(process.peak_mib() <= MEMORY_MIB, "{name} has taken {} MiB", process.peak_mib());
            for path in ["/-/healthy", "/-/ready"] {
                let began = Clock::system().now();
                let answer = get(process.port, path);
                slowest = slowest.max(began.elapsed());
                assert!(
                    matches!(answer, Some((200, _))) && slowest < PROBE_LIMIT,
                    "{name}{path}: {answer:?}, {slowest:?}"
                );
            }
        }
        assert_eq!(quiet_value(site.port, "sum(up)"), Some(QUIET_TARGETS));
    }
    slowest
}

fn now_seconds() -> i64 {
    Clock::system().wall_ms() / 1000
}

fn sleep_until(seconds: i64) {
    wait_until("the time has come", TIMEOUT, || (now_seconds() >= seconds).then_some(()));
}

fn store_group(port: u16, tenant: &str, group: &Value) {
    wait_until("the rules are stored", TIMEOUT, || {
        post_with(port, "/config/v1/rules/test", &[("X-Scope-OrgID", tenant)], group.to_string().as_bytes())
            .filter(|(status, _)| *status == 202)
    });
}

fn query(port: u16, tenant: &str, expression: &str) -> Option<(u16, String)> {
    let encoded: String = expression.bytes().map(|byte| format!("%{byte:02X}")).collect();
    let headers = [("X-Scope-OrgID", tenant), ("Content-Type", "application/x-www-form-urlencoded")];
    post_with(port, "/api/v1/query", &headers, format!("timeout=30s&query={encoded}").as_bytes())
}

fn quiet_value(port: u16, expression: &str) -> Option<i64> {
    let (status, body) = query(port, QUIET, expression)?;
    if status != 200 {
        eprintln!("{expression}: {body}");
    }
    serde_json::from_str::<Value>(&body).ok()?["data"]["result"][0]["value"][1].as_str()?.parse().ok()
}

/// The ticks whose alerts have arrived.
fn ticks(site: &Site) -> BTreeSet<i64> {
    let requests = site.alertmanager.documents();
    let alerts = requests.iter().flat_map(|alerts| alerts.as_array().unwrap());
    alerts.filter_map(|alert| alert["labels"]["tick"].as_str()?.parse().ok()).collect()
}
