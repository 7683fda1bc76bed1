//! A site sends to two centres, which share an Alertmanager. One of them is lost for a while.

use std::fs;
use std::path::Path;

use processes::free_ports;
use serde_json::{Value, json};
use stdx::Clock;

use super::HOUR_S;
use super::centre::{Centre, succeeded};
use crate::cluster::{TIMEOUT, wait_until};
use crate::pages::Pages;
use crate::receiver::Receiver;
use crate::running::{Running, alertmanager_flags};

/// The interval of scrapes and of rules, in seconds.
const INTERVAL_S: i64 = 2;
/// The targets, by when their alerts fire: into the outage, within it, and beyond it.
const TARGETS: [&str; 3] = ["before", "within", "beyond"];
const FINE: usize = 1;
const FIRING: usize = 9;

fn now_s() -> i64 {
    Clock::system().wall_ms() / 1000
}

/// The notifications about a target: their times in ms, and their states.
fn notifications(pager: &Receiver, target: &str) -> Vec<(i64, String)> {
    let all = pager.timed_documents().into_iter().filter(|(_, it)| it["groupLabels"]["target"] == target);
    all.map(|(time_ms, it)| (time_ms, it["status"].as_str().unwrap().to_owned())).collect()
}

/// Starts an Alertmanager that notifies a pager about each target. Returns its port, too.
fn start_alertmanager(program: &Path, folder: &Path, pager: &Receiver) -> (Running, u16) {
    let route = json!({"receiver": "pager", "group_by": ["target"], "group_wait": "1s", "group_interval": "3s"});
    let hook = json!({"url": format!("http://127.0.0.1:{}/hook", pager.port)});
    let config = json!({"route": route, "receivers": [{"name": "pager", "webhook_configs": [hook]}]});
    fs::write(folder.join("alertmanager.yml"), config.to_string()).unwrap();
    let port = free_ports(1)[0];
    (Running::start(program, folder, &alertmanager_flags(port)), port)
}

fn start_centre(pages: &Pages, alerting: u16, rules: &Value, flags: &str) -> (Centre, Running) {
    let mut centre = Centre::start(HOUR_S);
    flags.clone_into(&mut centre.more_flags);
    let target = |(at, name): (usize, &str)| {
        let labels = json!({"__metrics_path__": format!("/{at}"), "target": name});
        json!({"targets": [format!("127.0.0.1:{}", pages.port)], "labels": labels})
    };
    let interval = format!("{INTERVAL_S}s");
    let targets: Vec<_> = TARGETS.into_iter().enumerate().map(target).collect();
    let job = json!({"job_name": "app", "scrape_interval": interval, "static_configs": targets});
    centre.write("scrape.yml", &json!({"scrape_configs": [job]}).to_string());
    centre.write("rules.yml", &json!({"groups": [{"name": "all", "interval": interval, "rules": rules}]}).to_string());
    let alertmanagers = json!([{"static_configs": [{"targets": [format!("127.0.0.1:{alerting}")]}]}]);
    let config = json!({"rule_files": ["rules.yml"], "alerting": {"alertmanagers": alertmanagers}});
    centre.restart_store(|centre| centre.write("store.yml", &config.to_string()));
    succeeded(centre.join("shop", &centre.invite("shop"), "--ring=shop"));
    let (scraper, _) = centre.scraper("shop", "a", "");
    (centre, scraper)
}

#[test]
fn no_notification_and_no_sample_is_lost_with_one_of_two_centres() {
    let Some(alertmanager) = testkit::tool("alertmanager") else {
        return testkit::skip("two centres", "there is no Alertmanager: `make real-parts` builds it");
    };
    let outage_s: i64 = std::env::var("OUTAGE_SECONDS").map_or(30, |text| text.parse().unwrap());
    let pager = Receiver::start();
    let folder = tempfile::tempdir().unwrap();
    let (_alertmanager, alerting) = start_alertmanager(&alertmanager, folder.path(), &pager);
    let rules = json!([
        {"record": "size", "expr": "max_over_time(scrape_samples_scraped[5s])"},
        {"alert": "Large", "expr": format!("size > {FINE}")},
    ]);
    let pages = Pages::start(TARGETS.len(), FINE);
    let [(kept, _first_scraper), (mut lost, _second_scraper)] =
        [(); 2].map(|()| start_centre(&pages, alerting, &rules, ""));
    let states = |target| notifications(&pager, target).into_iter().map(|(_, state)| state).collect::<Vec<_>>();
    let change = |target: &'static str, series| {
        let count = states(target).len();
        pages.set(TARGETS.iter().position(|name| *name == target).unwrap(), series);
        wait_until("a notification", TIMEOUT, || (states(target).len() > count).then_some(()));
    };
    let wait_for_firing = |centre: &Centre, count: f64| {
        wait_until("the centre has the alerts", TIMEOUT, || {
            centre.value("count(ALERTS) or vector(0)").filter(|it| *it == count)
        });
    };

    for centre in [&kept, &lost] {
        wait_until("the centre has results", TIMEOUT, || centre.value("min(count_over_time(size[1m])) > 4"));
    }
    change("before", FIRING);
    wait_for_firing(&lost, 1.0);
    lost.kill();
    let lost_s = now_s();
    for (target, series) in [("within", FIRING), ("before", FINE), ("within", FINE), ("beyond", FIRING)] {
        change(target, series);
    }
    wait_until("the outage is over", TIMEOUT * 10, || (now_s() >= lost_s + outage_s).then_some(()));
    lost.resume();

    let range_s = (now_s() - lost_s + 4) / INTERVAL_S * INTERVAL_S;
    let end_s = lost_s - 2 + range_s;
    let whole = |metric, end_s| format!("count_over_time({metric}[{range_s}s] @ {end_s}) == {}", range_s / INTERVAL_S);
    // A scrape that starts late has its real time, and can cross an edge of the range. It is far from the edges of a range that is
    // half an interval later. Both ranges cover the whole outage.
    let scraped = format!("count({} or {})", whole("up", end_s), whole("up", end_s + INTERVAL_S / 2));
    let recorded = format!("count({})", whole("size", end_s));
    for centre in [&kept, &lost] {
        for (metric, count) in [("up", &scraped), ("size", &recorded)] {
            wait_until(&format!("{metric} has no gap"), TIMEOUT, || centre.value(count).filter(|count| *count == 3.0));
        }
    }
    wait_for_firing(&lost, 1.0);
    change("beyond", FINE);
    wait_for_firing(&lost, 0.0);
    let quiet_s = now_s() + 4 * INTERVAL_S;
    wait_until("late notifications have had their time", TIMEOUT, || (now_s() >= quiet_s).then_some(()));
    for target in ["within", "beyond"] {
        assert_eq!(states(target), ["firing", "resolved"], "{target}");
    }
    // The centre returns with the alert that it had, and resolves it when its replay is done.
    let before = notifications(&pager, "before");
    assert_eq!(
        states("before"),
        ["firing", "resolved", "firing", "resolved"][..before.len().max(2).next_multiple_of(2)]
    );
    if let [_, _, (fired_ms, _), (resolved_ms, _)] = before[..] {
        eprintln!("after {outage_s} s, an ended alert was repeated for {} ms", resolved_ms - fired_ms);
    }
}

#[test]
fn a_centre_without_its_gateway_does_not_resolve_an_alert_that_combines_sites() {
    let Some(alertmanager) = testkit::tool("alertmanager") else {
        return testkit::skip("two centres", "there is no Alertmanager: `make real-parts` builds it");
    };
    let pager = Receiver::start();
    let folder = tempfile::tempdir().unwrap();
    let (_alertmanager, alerting) = start_alertmanager(&alertmanager, folder.path(), &pager);
    let expression = format!("max by (target) (max_over_time(scrape_samples_scraped[20s])) > {FINE}");
    let rules = json!([{"alert": "Large", "expr": expression}]);
    let pages = Pages::start(TARGETS.len(), FINE);
    // With equal delays, each wrong message could be corrected before Alertmanager notifies.
    let flags = ["--rules.alert.resend-delay=15s", "--rules.alert.resend-delay=5s"];
    let [(healthy, _first_scraper), (mut blind, _second_scraper)] =
        flags.map(|flags| start_centre(&pages, alerting, &rules, flags));
    let states = || notifications(&pager, TARGETS[0]).into_iter().map(|(_, state)| state).collect::<Vec<_>>();
    let wait_for_firing = |centre: &Centre, count: f64| {
        wait_until("the centre has the alerts", TIMEOUT, || {
            centre.value("count(ALERTS) or vector(0)").filter(|it| *it == count)
        });
    };

    pages.set(0, FIRING);
    wait_for_firing(&healthy, 1.0);
    wait_for_firing(&blind, 1.0);
    blind.kill_gateway();
    wait_for_firing(&blind, 0.0);
    let repeated_s = now_s() + 30;
    wait_until("the centres have repeated their alerts", TIMEOUT, || (now_s() >= repeated_s).then_some(()));
    assert_eq!(states(), ["firing"]);
    pages.set(0, FINE);
    wait_until("the alert is resolved", TIMEOUT, || (states() == ["firing", "resolved"]).then_some(()));
}
