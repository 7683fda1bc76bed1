//! Rules over several rulers, while rulers or ingesters are away.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::Write;

use processes::free_ports;
use serde_json::Value;

use crate::chaos::number;
use crate::cluster::{Cluster, Options, TIMEOUT, wait_until};
use crate::fleet::Fleet;
use crate::http::{get_json, query};
use crate::monitoring;
use crate::receiver::Receiver;

const GROUPS: usize = 24;
/// The interval of the groups in seconds: longer than it takes until a killed ruler is replaced.
const INTERVAL: usize = 5;

fn rules() -> String {
    let group = |number: usize| {
        format!(
            "- name: group-{number}\n  interval: {INTERVAL}s\n  rules:\n  \
             - {{record: fleet:up:count, expr: 'count(up{{job=\"fleet\"}})', labels: {{group: '{number}'}}}}\n  \
             - {{record: fleet:up:double, expr: 'fleet:up:count{{group=\"{number}\"}} * 2'}}\n  \
             - {{alert: FleetIsUp, expr: 'fleet:up:count{{group=\"{number}\"}} > 0', for: {INTERVAL}s, \
             annotations: {{summary: '{{{{ $value }}}} targets'}}}}\n"
        )
    };
    format!("groups:\n{}", (0..GROUPS).map(group).collect::<String>())
}

/// When each firing alert became active, by its labels.
fn firing(cluster: &Cluster) -> BTreeSet<(String, String)> {
    let answer = get_json(cluster.querier_port, "/api/v1/alerts").unwrap_or_default();
    let alerts = answer["data"]["alerts"].as_array().cloned().unwrap_or_default();
    let firing = alerts.iter().filter(|alert| alert["state"] == "firing");
    firing.map(|alert| (alert["labels"].to_string(), alert["activeAt"].as_str().unwrap()[..19].to_owned())).collect()
}

/// Whether all series of a metric have a sample for each interval from their first one until now.
fn is_complete(cluster: &Cluster, metric: &str) -> bool {
    let answer = get_json(cluster.querier_port, &format!("/api/v1/query?query={metric}%5B1h%5D")).unwrap_or_default();
    let series = answer["data"]["result"].as_array().cloned().unwrap_or_default();
    let interval = INTERVAL as f64;
    let now = cluster.newest_scrape().unwrap() as f64 / 1000.0;
    let has_no_gap = |series: &Value| {
        let times = series["values"].as_array().unwrap().iter().map(|sample| sample[0].as_f64().unwrap());
        let times: Vec<f64> = times.collect();
        let is_recent = times.last().is_some_and(|last| now - last < 2.0 * interval);
        is_recent && times.windows(2).all(|pair| (pair[1] - pair[0] - interval).abs() < 0.01)
    };
    series.len() == GROUPS && series.iter().all(has_no_gap)
}

/// Starts two rulers, which send alerts to `receiver`.
fn add_rulers(cluster: &mut Cluster, receiver: &Receiver, flags: &[&str]) {
    // The alerts have the number of targets in their summary.
    wait_until("all targets are scraped", TIMEOUT, || {
        (query(cluster.querier_port, "count(up{job='fleet'})")["data"]["result"][0]["value"][1] == "4").then_some(())
    });
    cluster.wait_for_scrapes(1);
    std::fs::write(cluster.path("rules.yml"), rules()).unwrap();
    let mut config = File::options().append(true).open(cluster.path("prometheus.yml")).unwrap();
    let alertmanager = format!("{{static_configs: [{{targets: ['127.0.0.1:{}']}}]}}", receiver.port);
    writeln!(config, "rule_files: [rules.yml]\nalerting: {{alertmanagers: [{alertmanager}]}}").unwrap();
    for (name, port) in ["ruler-1", "ruler-2"].into_iter().zip(free_ports(2)) {
        let flags = ["--role=ruler"].iter().chain(flags);
        cluster.add(name, port, flags.map(|flag| (*flag).to_owned()).collect());
    }
}

/// Waits until the recorded series have no gaps.
fn wait_until_complete(cluster: &Cluster) {
    wait_until("no evaluation is missing", TIMEOUT, || {
        (is_complete(cluster, "fleet:up:count") && is_complete(cluster, "fleet:up:double")).then_some(())
    });
}

#[test]
fn a_killed_ruler_misses_no_evaluation_and_resolves_no_alert() {
    let fleet = Fleet::start(4);
    let receiver = Receiver::start();
    let mut cluster = Cluster::start(&fleet, Options::default());
    add_rulers(&mut cluster, &receiver, &[]);
    wait_until("each ruler has some groups", TIMEOUT, || {
        let status = cluster.status();
        let rulers = status["data"]["rulers"].as_array()?;
        (rulers.len() == 2 && rulers.iter().all(|ruler| ruler["targets"].as_u64() > Some(0))).then_some(())
    });
    let before = wait_until("all alerts fire", TIMEOUT, || {
        let firing = firing(&cluster);
        (firing.len() == GROUPS).then_some(firing)
    });

    monitoring::check_metrics(&cluster, true);

    for round in 0..number("CHAOS_ROUNDS").unwrap_or(1) {
        let ruler = format!("ruler-{}", 1 + round / 2 % 2);
        let is_paused = round % 2 == 0;
        if is_paused {
            cluster.signal(&ruler, "STOP")
        } else {
            cluster.kill(&ruler)
        }
        cluster.wait_for_scraping(2 * INTERVAL as i64);
        if is_paused {
            cluster.signal(&ruler, "CONT")
        } else {
            cluster.restart(&ruler)
        }
        wait_until_complete(&cluster);
        wait_until("alerts go on", TIMEOUT, || (firing(&cluster) == before).then_some(()));
    }

    cluster.kill("ruler-1");
    // Three intervals, during which the other ruler takes over.
    cluster.wait_for_scraping(3 * INTERVAL as i64);
    wait_until_complete(&cluster);
    wait_until("alerts go on", TIMEOUT, || (firing(&cluster) == before).then_some(()));

    cluster.kill("ruler-2");
    cluster.wait_for_scraping(4 * INTERVAL as i64);
    cluster.restart("ruler-1");
    cluster.restart("ruler-2");
    wait_until_complete(&cluster);
    wait_until("alerts go on", TIMEOUT, || (firing(&cluster) == before).then_some(()));
    let requests = receiver.documents();
    let alerts: Vec<&Value> = requests.iter().flat_map(|alerts| alerts.as_array().unwrap()).collect();
    let names: BTreeSet<&str> = alerts.iter().map(|alert| alert["labels"]["group"].as_str().unwrap()).collect();
    assert_eq!(names.len(), GROUPS);
    for alert in alerts {
        assert_eq!(alert["annotations"]["summary"], "4 targets");
        let starts = alert["startsAt"].as_str().unwrap();
        let ends = alert["endsAt"].as_str().unwrap();
        // A firing alert is sent with an end that is four minutes ahead, a resolved one with its real end.
        assert!((minute_of(ends) + 1440 - minute_of(starts)) % 1440 >= 4, "it is not resolved: {alert}");
        assert!(alert["generatorURL"].as_str().unwrap().contains("/graph?g0.expr="), "{alert}");
    }

    // The rulers start while the shards can't be read yet.
    cluster.kill_all();
    for name in ["ruler-1", "ruler-2", "querier", "ingester-1", "ingester-2", "ingester-3", "scraper-1", "scraper-2"] {
        cluster.restart(name);
    }
    wait_until("alerts are as before an outage of everything", TIMEOUT, || (firing(&cluster) == before).then_some(()));
}

#[test]
fn alerts_go_on_without_ingesters_and_one_tells_about_it() {
    const ABOUT_IT: &str = "RingwoodRulesNotEvaluated";
    let fleet = Fleet::start(4);
    let receiver = Receiver::start();
    let mut cluster = Cluster::start(&fleet, Options::default());
    add_rulers(&mut cluster, &receiver, &["--rules.alert.resend-delay=2s"]);
    wait_until("all alerts fire", TIMEOUT, || (firing(&cluster).len() == GROUPS).then_some(()));
    // The alerts with a name since some request, and the number of requests.
    let since = |first: usize, name: &str| {
        let requests = receiver.documents();
        let alerts = requests[first..].iter().flat_map(|alerts| alerts.as_array().unwrap().clone());
        (alerts.filter(|alert| alert["labels"]["alertname"] == name).collect::<Vec<Value>>(), requests.len())
    };
    assert!(since(0, ABOUT_IT).0.is_empty());

    let ingesters = ["ingester-1", "ingester-2", "ingester-3"];
    ingesters[1..].iter().for_each(|name| cluster.kill(name));
    wait_until("an alert about the lost majority", TIMEOUT, || since(0, "RingwoodShardWithoutLeader").0.pop());
    cluster.kill(ingesters[0]);
    let first = wait_until("an alert about the outage", TIMEOUT, || since(0, ABOUT_IT).0.first().cloned());
    assert_eq!(first["labels"]["severity"], "critical");
    assert!(!first["annotations"]["description"].as_str().unwrap().is_empty());
    let (_, count) = since(0, ABOUT_IT);
    wait_until("all other alerts are sent again", TIMEOUT, || {
        let groups: BTreeSet<String> =
            since(count, "FleetIsUp").0.iter().map(|alert| alert["labels"]["group"].to_string()).collect();
        (groups.len() == GROUPS).then_some(())
    });

    let (_, mut seen) = since(0, ABOUT_IT);
    ingesters.iter().for_each(|name| cluster.restart(name));
    wait_until("the alert about the outage is resolved", TIMEOUT, || {
        let (alerts, count) = since(seen, ABOUT_IT);
        seen = count;
        // A firing alert arrives with an end that is eight seconds ahead, a resolved one with an end that has passed.
        let now = api::rfc3339(model::Timestamp(stdx::Clock::system().wall_ms()));
        alerts.iter().any(|alert| alert["endsAt"].as_str().unwrap()[..19] <= now[..19]).then_some(())
    });
    wait_until_complete(&cluster);
}

/// The minute of the day in a time such as `2026-01-02T03:04:05Z`.
fn minute_of(time: &str) -> u32 {
    time[11..13].parse::<u32>().unwrap() * 60 + time[14..16].parse::<u32>().unwrap()
}
