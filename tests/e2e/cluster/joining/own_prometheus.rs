//! Each site gets from the chart's rules what a Prometheus of its own gets, through outages of links and of rulers.
//!
//! All durations of the rules are divided by `RULES_SPEED`. Both systems load the same files, so their ticks are the same.

mod agents;
mod comparison;
mod exporters;

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::time::Duration;

use processes::free_ports;
use serde_json::{Value, json};

use self::agents::{Agent, start_receiver};
use self::comparison::{Results, Span};
use self::exporters::{Exporters, JOBS, Time};
use super::HOUR_S;
use super::centre::{Centre, succeeded};
use super::link::Link;
use crate::cluster::{TIMEOUT, wait_until};
use crate::http::{get, get_json};
use crate::receiver::Receiver;
use crate::running::Running;

const SITES: [&str; 5] = ["cut", "slow", "twice", "agent", "vmagent"];
/// The sites with a ring. The others push.
const SCRAPED_SITES: [&str; 3] = ["cut", "slow", "twice"];
const CUT_SITES: [&str; 3] = ["cut", "agent", "vmagent"];
/// The minutes of the rules in which the links of [`CUT_SITES`] are cut, and the last one.
const OUTAGE: (i64, i64) = (11, 19);
const END: i64 = 31;
/// Ticks before a site is known to be late keep the values of the samples that had arrived, unless they look back so far: the time
/// until a pushing site is late, and that until a stamped sample is scraped.
const QUERY_OFFSET_MS: i64 = 14_000;
const CATCH_UP_LIMIT_MS: i64 = 75_000;
/// `KubeClusterSilent` needs this series on time, so it keeps the values that it had during an outage.
const READ_BY_SILENCE_ALERTS: &str = "cluster_job:up:last_success_timestamp_seconds";
/// It fails while a site has two instances of kube-state-metrics.
const OWN_RULE: &str =
    "{record: 'pod:owner:info', expr: 'kube_pod_info * on (cluster, pod) group_left (owner_kind) kube_pod_owner'}";

/// Divides each duration in a text: a number with a unit, after a bracket or a space.
fn shortened(text: &str, speed: i64) -> String {
    let piece = |piece: &str| {
        let digits = piece.bytes().take_while(u8::is_ascii_digit).count();
        let is_word_end = |rest: &str| !rest.starts_with(char::is_alphanumeric);
        match piece.split_at_checked(digits + 1).filter(|(_, rest)| is_word_end(rest)) {
            Some((duration, rest))
                if let Ok(ms) = model::parse_duration(duration)
                    && digits > 0 =>
            {
                format!("{}ms{rest}", ms / speed)
            }
            _ => piece.to_owned(),
        }
    };
    text.split_inclusive(['[', ' ']).map(piece).collect()
}

/// Writes the rules, and returns what the configurations of both systems have in common.
fn write_rules(centre: &Centre, time: Time) -> Value {
    let folder = centre.folder_of("rules");
    for file in fs::read_dir(testkit::workspace_root().join("deploy/helm/ringwood/rules/kubernetes")).unwrap() {
        let file = file.unwrap();
        fs::write(folder.join(file.file_name()), shortened(&fs::read_to_string(file.path()).unwrap(), time.speed))
            .unwrap();
    }
    fs::write(folder.join("own.yml"), format!("groups: [{{name: own, rules: [{OWN_RULE}]}}]")).unwrap();
    let global = json!({
        "scrape_interval": "1s",
        "evaluation_interval": format!("{}ms", time.minute_ms()),
        "rule_query_offset": format!("{QUERY_OFFSET_MS}ms"),
    });
    json!({"global": global, "rule_files": [folder.join("*.yml")]})
}

fn scrape_configs(exporters: &Exporters, site: &str, labels: &Value) -> Value {
    let config = |(page, job): &(&str, &str)| {
        let mut labels = labels.clone();
        labels["job"] = json!(job);
        labels["instance"] = json!(page);
        if *job == "kubelet" {
            labels["metrics_path"] = json!(if *page == "cadvisor" { "/metrics/cadvisor" } else { "/metrics" });
        }
        let target = json!({"targets": [format!("127.0.0.1:{}", exporters.port)], "labels": labels});
        json!({"job_name": page, "metrics_path": format!("/{site}/{page}"), "static_configs": [target]})
    };
    JOBS.iter().map(config).collect()
}

fn start_prometheus(program: &Path, folder: &Path, config: &Value, lookback: &str) -> (Running, u16) {
    let port = free_ports(1)[0];
    fs::write(folder.join("prometheus.yml"), config.to_string()).unwrap();
    let flags = [format!("--web.listen-address=127.0.0.1:{port}"), lookback.to_owned()];
    (Running::start(program, folder, &flags), port)
}

fn start_ruler(centre: &Centre, name: &str) -> Running {
    let port = free_ports(1)[0];
    let flags = format!(
        "--role=ruler --scrape.name={name} --web.listen-address=127.0.0.1:{port} --config.file=../store.yml --bucket.url=file://{} {} {}",
        centre.folder_of("bucket").display(),
        centre.more_flags,
        centre.flags_of("store")
    );
    centre.spawn(name, &flags)
}

/// Starts a Prometheus agent and a vmagent, which push to a port.
fn start_agents(centre: &Centre, exporters: &Exporters, programs: [&Path; 2], port: u16) -> [Running; 2] {
    let start = |site: &str, start: &dyn Fn(Agent<'_>) -> Running| {
        let scrape_configs = scrape_configs(exporters, site, &json!({}));
        start(Agent { folder: &centre.folder_of(site), site, scrape_configs, port })
    };
    [
        start("agent", &|agent| agent.start_prometheus(programs[0])),
        start("vmagent", &|agent| agent.start_vmagent(programs[1])),
    ]
}

#[test]
fn each_site_gets_the_results_of_its_own_prometheus() {
    let Some((program, vmagent)) = testkit::tool("prometheus").zip(testkit::tool("vmagent")) else {
        return testkit::skip("the rules of sites", "prometheus or vmagent is missing: `make site-rules` gets them");
    };
    let speed = std::env::var("RULES_SPEED").map_or(20, |speed| speed.parse().unwrap());
    let exporters = Exporters::start(speed);
    let alertmanager = Receiver::start();
    let mut centre = Centre::start(HOUR_S);
    let common = write_rules(&centre, exporters.time());
    let lookback = format!("--query.lookback-delta={}ms", 5 * exporters.time().minute_ms());

    let prometheuses = SITES.map(|site| {
        let mut config = common.clone();
        config["scrape_configs"] = scrape_configs(&exporters, site, &json!({"cluster": site}));
        start_prometheus(&program, &centre.folder_of(&format!("prometheus-{site}")), &config, &lookback)
    });
    let mut config = common.clone();
    config["alerting"] =
        json!({"alertmanagers": [{"static_configs": [{"targets": [format!("127.0.0.1:{}", alertmanager.port)]}]}]});
    centre.more_flags = lookback;
    centre.restart_store(|centre| centre.write("store.yml", &config.to_string()));
    let first_ruler = start_ruler(&centre, "ruler-1");
    let (_receiver, receiver_port) = start_receiver(&centre);
    let push_port = free_ports(1)[0];
    let pushes = Link::open(push_port, receiver_port);
    let _agents = start_agents(&centre, &exporters, [&program, &vmagent], push_port);
    for site in SCRAPED_SITES {
        succeeded(centre.join(site, &centre.invite(site), &format!("--ring={site}")));
    }
    let gateway = centre.gateway;
    let [(cut, cut_port, _cut), (slow, _, _slow), _twice] = SCRAPED_SITES.map(|site| {
        let port = free_ports(1)[0];
        let link = Link::open(port, gateway);
        let config =
            json!({"global": common["global"], "scrape_configs": scrape_configs(&exporters, site, &json!({}))});
        centre.write("scrape.yml", &config.to_string());
        centre.gateway = port;
        let (scraper, web) = centre.scraper(site, "a", "");
        // It must have read the file before that is written for the next site.
        wait_until("the scraper runs", TIMEOUT, || get(web, "/-/healthy").filter(|(status, _)| *status == 200));
        (link, port, scraper)
    });
    let targets = JOBS.len() as f64;
    wait_until("Ringwood scrapes", TIMEOUT, || {
        centre.value("sum(up)").filter(|up| *up == targets * SITES.len() as f64)
    });
    for (_, port) in &prometheuses {
        wait_until("Prometheus scrapes", TIMEOUT, || {
            let answer = get_json(*port, "/api/v1/query?query=sum(up)")?;
            (answer["data"]["result"][0]["value"][1].as_str()?.parse() == Ok(targets)).then_some(())
        });
    }

    let time = exporters.begin();
    let wait_for = |time_ms: i64| {
        let left = Duration::from_millis((time_ms - exporters::now_ms()).unsigned_abs());
        wait_until("the next event", left + TIMEOUT, || (exporters::now_ms() >= time_ms).then_some(()));
    };
    let results = |port: u16, site: &str, span: Span| Results::read(port, site, span, time.minute_ms());
    wait_for(time.at(OUTAGE.0));
    drop((cut, pushes));
    wait_for(time.at(OUTAGE.0 + 4));
    drop(first_ruler);
    wait_for(time.at(OUTAGE.0 + 6));
    let _second_ruler = start_ruler(&centre, "ruler-2");
    wait_for(time.at(OUTAGE.1));
    // Nothing has been filled in for the other sites: their ticks were on time.
    let meanwhile = Span { start_ms: time.at(3), end_ms: time.at(OUTAGE.1 - 3) - QUERY_OFFSET_MS };
    let on_time = SITES.map(|site| results(centre.web, site, meanwhile));
    let _restored = [Link::open(cut_port, gateway), Link::open(push_port, receiver_port)];
    slow.slow_to(Duration::from_millis(400));
    wait_for(time.at(OUTAGE.1 + 6));
    slow.slow_to(Duration::ZERO);
    wait_for(time.at(END + 2) + QUERY_OFFSET_MS);

    let whole = Span { start_ms: time.at(3), end_ms: time.at(END) };
    let outage = Span { start_ms: time.at(OUTAGE.0), end_ms: time.at(OUTAGE.1 + 2) };
    let differences_of = |site: &str, expected: &Results| {
        let is_exempt = |name: &str, time_ms: i64| {
            CUT_SITES.contains(&site)
                && (name == "KubeClusterSilent" || name == READ_BY_SILENCE_ALERTS && outage.contains(time_ms))
        };
        let mut differences = results(centre.web, site, whole).differences(expected, whole, &is_exempt);
        differences.extend(expected.differences_of_notifications(
            &sent_about(site, &alertmanager),
            whole,
            QUERY_OFFSET_MS,
        ));
        differences
    };
    let mut differences = Vec::new();
    for ((site, (_, port)), on_time) in SITES.into_iter().zip(&prometheuses).zip(on_time) {
        let expected = results(*port, site, Span { start_ms: time.at(0), end_ms: time.at(END + 2) });
        assert_is_eventful(&expected, site);
        if !CUT_SITES.contains(&site) {
            let late = on_time.differences(&expected, meanwhile, &|_, _| false);
            differences.extend(late.into_iter().map(|it| format!("on time: {it}")));
        }
        // On a busy machine the catch-up may still be running.
        let mut found = differences_of(site, &expected);
        while !found.is_empty() && exporters::now_ms() < time.at(END) + CATCH_UP_LIMIT_MS {
            wait_for(exporters::now_ms() + 5_000);
            found = differences_of(site, &expected);
        }
        differences.extend(found);
    }
    assert!(differences.is_empty(), "minute 0 is at {}:\n{}", time.at(0), differences.join("\n"));
}

/// The alerts of a site, each with the time of its arrival.
fn sent_about(site: &str, alertmanager: &Receiver) -> Vec<(i64, Value)> {
    let mut sent = Vec::new();
    for (time_ms, alerts) in alertmanager.timed_documents() {
        let of_site = alerts.as_array().unwrap().iter().filter(|alert| alert["labels"]["cluster"] == site);
        sent.extend(of_site.map(|alert| (time_ms, alert.clone())));
    }
    sent
}

/// The comparison must not pass for lack of results.
fn assert_is_eventful(expected: &Results, site: &str) {
    let firing: BTreeSet<&str> = expected.firing_names().collect();
    for name in [
        "KubePodCrashLooping",
        "KubePodNotReady",
        "NodeSystemdServiceFailed",
        "NodeRAIDDiskFailure",
        "KubeAPIErrorBudgetBurn",
    ] {
        assert!(firing.contains(name), "{name} has not fired for {site}: {firing:?}");
    }
    assert!(expected.metric_count() > 60, "{site} has only {} metrics", expected.metric_count());
}

#[test]
fn only_durations_are_shortened() {
    let text = "for: 15m\n  expr: rate(a:rate5m{b=~\"5..\"}[1h] offset 2m) > 5 max\n";
    assert_eq!(
        shortened(text, 20),
        "for: 45000ms\n  expr: rate(a:rate5m{b=~\"5..\"}[180000ms] offset 6000ms) > 5 max\n"
    );
}
