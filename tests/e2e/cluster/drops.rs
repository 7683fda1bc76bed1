//! `ctl drop` stops scraped and pushed series of one tenant, in a single process.

mod explosion;

use std::fs;
use std::path::Path;

use serde_json::{Value, json};

use crate::alerts::Monitor;
use crate::backup::{ctl, order};
use crate::cluster::{TIMEOUT, wait_until};
use crate::http::{get_json, post_with, query};
use crate::pages::Pages;
use crate::running::Running;

const FLAGS: [&str; 4] = [
    "--config.file=prometheus.yml",
    "--tenants.file=tenants.yml",
    "--web.enable-influx-receiver",
    "--web.enable-pushgateway",
];

fn start(folder: &Path, pages: &Pages, tenants: &str) -> (Running, u16) {
    let targets = json!([{"targets": [format!("127.0.0.1:{}", pages.port)], "labels": {"cluster": "eu"}}]);
    let config = json!({
        "global": {"scrape_interval": "1s", "evaluation_interval": "1s"}, "rule_files": ["rules.yml"],
        "scrape_configs": [{"job_name": "app", "static_configs": targets}],
    });
    let rules = "[{alert: Busy, expr: 'sum by (n) (page_total) < 0'}, {alert: Down, expr: up == 0}]";
    fs::write(folder.join("prometheus.yml"), config.to_string()).unwrap();
    fs::write(folder.join("rules.yml"), format!("groups: [{{name: a, rules: {rules}}}]")).unwrap();
    fs::write(folder.join("tenants.yml"), tenants).unwrap();
    Running::single(folder, &FLAGS)
}

#[track_caller]
fn wait_for(port: u16, expression: &str) {
    wait_until(expression, TIMEOUT, || query(port, expression)["data"]["result"].get(0).cloned());
}

fn entries(folder: &Path, port: u16) -> Value {
    order(folder, port, &["drop", "list"])["entries"].clone()
}

#[test]
fn an_entry_stops_scraped_series_and_is_named_where_they_are_missed() {
    let (folder, pages) = (tempfile::tempdir().unwrap(), Pages::start(1, 30));
    let folder = folder.path();
    let (_process, port) = start(folder, &pages, "");
    wait_for(port, "count(page_total) == 30");

    assert_eq!(order(folder, port, &["drop", "add", "up", "--dry-run"])["remainingSeries"], 1);

    let add = ["drop", "add", r#"page_total{cluster="eu"}"#, "--reason=too many", "--by=ann"];
    let (is_good, refusal) = ctl(folder, port, &add);
    assert!(!is_good && refusal["error"].as_str().unwrap().contains("--yes"), "{refusal}");
    assert_eq!(entries(folder, port), json!([]));
    let added = order(folder, port, &[&add[..], &["--yes"]].concat());
    assert_eq!(added["seriesBySite"], json!({"eu": 30}));
    assert_eq!(
        added["rules"],
        json!([{"group": "a", "name": "Busy", "usesRemovedLabel": false, "hazard": null}]),
        "{added}"
    );
    let id = added["id"].as_str().unwrap();

    wait_for(port, "absent(page_total) and on () up == 1 and on () count(count_over_time(page_total[1h])) == 30");
    wait_until("the list counts the series", TIMEOUT, || {
        (entries(folder, port)[0]["scrapedSeries"] == 30).then_some(())
    });
    let listed = &entries(folder, port)[0];
    assert_eq!([&listed["id"], &listed["addedBy"], &listed["reason"]], [id, "ann", "too many"]);
    let drops = &get_json(port, "/api/v1/targets").unwrap()["data"]["activeTargets"][0]["drops"][0];
    assert_eq!((&drops["entry"], &drops["series"]), (&json!(id), &json!(30)));
    // The querier gets the tenant's settings independently of the scraper.
    let hint = wait_until("the query has a hint", TIMEOUT, || query(port, "page_total")["infos"].get(0).cloned());
    assert!(hint.as_str().unwrap().contains(id), "{hint}");
    assert_eq!(query(port, "other_total")["infos"], Value::Null);

    order(folder, port, &["drop", "remove", id]);
    wait_for(port, "count(page_total) == 30");
    order(folder, port, &[&add[..], &["--yes", "--for=5s"]].concat());
    wait_for(port, "absent(page_total)");
    wait_for(port, "count(page_total) == 30");
}

#[test]
fn a_summed_counter_keeps_its_rate_through_a_restart() {
    let (folder, pages) = (tempfile::tempdir().unwrap(), Pages::start(1, 30));
    let folder = folder.path();
    let (process, port) = start(folder, &pages, "");
    wait_for(port, "count(page_total) == 30");
    let mut add = vec!["drop", "add", "page_total", "--without=n", "--yes"];
    for (reason, remedy) in [("page_total has no type", "--operation=page_total=counter"), ("Busy", "--change-rules")] {
        let (is_good, refusal) = ctl(folder, port, &add);
        assert!(!is_good && refusal["error"].as_str().unwrap().contains(reason), "{refusal}");
        add.push(remedy);
    }
    let added = order(folder, port, &add);
    assert_eq!((&added["remainingSeries"], &added["rules"][0]["usesRemovedLabel"]), (&json!(1), &json!(true)));
    // Each input rises by one with each scrape.
    let rises_evenly =
        r#"idelta(page_total{n="<sum>"}[3s]) == 30 and page_total > 90 and on () count(page_total) == 1"#;
    wait_for(port, rises_evenly);

    drop(process);
    let (_process, port) = Running::single(folder, &FLAGS);
    let before = query(port, r#"max_over_time(page_total{n="<sum>"}[1h])"#)["data"]["result"][0]["value"][1].clone();
    wait_for(port, &format!("{rises_evenly} and on () page_total > {} + 60", before.as_str().unwrap()));
    wait_for(port, r#"resets(page_total{n="<sum>"}[1h]) == 0"#);
}

/// Starts a process that scrapes three pods with four series each.
fn start_with_pods(folder: &Path, pages: &Pages, tenants: &str) -> (Running, u16) {
    let pod = |number: u32| {
        let name = format!("pod-{number}");
        let labels = json!({"pod": name, "instance": name, "__metrics_path__": format!("/{number}")});
        json!({"targets": [format!("127.0.0.1:{}", pages.port)], "labels": labels})
    };
    let jobs = json!([{"job_name": "app", "static_configs": [pod(0), pod(1), pod(2)]}]);
    let config = json!({"global": {"scrape_interval": "1s"}, "scrape_configs": jobs});
    fs::write(folder.join("prometheus.yml"), config.to_string()).unwrap();
    fs::write(folder.join("tenants.yml"), tenants).unwrap();
    Running::single(folder, &FLAGS)
}

fn wait_for_problem(port: u16, text: &str) {
    wait_until(&format!("the doctor says {text:?}"), TIMEOUT, || {
        get_json(port, "/api/v1/status/cluster")?["data"]["problems"].to_string().contains(text).then_some(())
    });
}

#[test]
fn an_entry_sums_over_pods_once_it_has_the_operation_that_the_doctor_asks_for() {
    let (folder, pages) = (tempfile::tempdir().unwrap(), Pages::start(3, 4));
    let folder = folder.path();
    let settings = "defaults: {drop_series: [{selector: page_total, without: [pod, instance]}]}";
    let (_process, port) = start_with_pods(folder, &pages, settings);
    let monitor = Monitor::of_ports(&[port]);
    wait_for_problem(port, "needs an operation for page_total, which has no type");
    monitor.wait_for_alerts(&["RingwoodEntryNotApplied"]);
    wait_for(port, "count(page_total) == 12");
    let judged = get_json(port, "/api/v1/status/sums?metric=page_total&without=pod").unwrap();
    assert_eq!(
        judged["data"],
        json!([{"metric": "page_total", "operation": null, "doubt": "has no type", "unsafeRules": []}])
    );

    let add = ["drop", "add", "page_total", "--without=pod,instance", "--operation=page_total=counter", "--yes"];
    assert_eq!(order(folder, port, &add)["remainingSeries"], 4);
    // Each input rises by one with each scrape.
    wait_for(
        port,
        r#"count(idelta(page_total{pod="<sum>"}[3s]) == 3) == 4 and count(page_total) == 4 and count(up) == 3"#,
    );
    let note = query(port, "sum by (pod) (page_total)")["infos"][0].clone();
    assert!(note.as_str().unwrap().contains("groups by a label that is summed away"), "{note}");
    assert_eq!(query(port, "sum by (pod) (up)")["infos"], Value::Null);
}

#[test]
fn the_doctor_names_a_setting_that_merges_the_series_of_pods() {
    let (folder, pages) = (tempfile::tempdir().unwrap(), Pages::start(3, 4));
    let (_process, port) = start_with_pods(folder.path(), &pages, "defaults: {drop_labels: [pod, instance]}");
    wait_for_problem(
        port,
        "replace the tenant's drop_labels by `ringwood ctl drop add page_total --without=instance,pod`",
    );
}

#[test]
fn relabelling_names_the_sites_and_drops_the_label_of_pairs_after_their_election() {
    let folder = tempfile::tempdir().unwrap();
    let rule = "{source_labels: [k8s], regex: '(.+)', target_label: cluster}";
    let settings = format!("defaults: {{drop_labels: [k8s, pair], metric_relabel_configs: [{rule}]}}");
    fs::write(folder.path().join("prometheus.yml"), "").unwrap();
    fs::write(folder.path().join("tenants.yml"), settings).unwrap();
    let (_process, port) = Running::single(folder.path(), &[&FLAGS[..], &["--receiver.cluster-label=pair"]].concat());
    let push = |lines: &str| assert_eq!(post_with(port, "/write", &[], lines.as_bytes()).unwrap().0, 204);
    wait_until("the file is applied", TIMEOUT, || {
        push("probe,k8s=eu value=1");
        query(port, r#"probe_value{cluster="eu"}"#)["data"]["result"].get(0).cloned()
    });

    // The second replica sends another value for the same time, which is an error unless the election drops that value.
    let time = query(port, "time()")["data"]["result"][0].as_f64().unwrap().floor();
    for (replica, value) in [("a", 1), ("b", 2)] {
        for site in ["eu", "us"] {
            push(&format!(
                "orders,k8s={site},pair=main,__replica__={replica},job=shop,instance=i value={value} {time}"
            ));
        }
    }
    wait_for(port, "count(orders_value == 1) == 2");
    let stored = query(port, "orders_value * 1");
    let mut labels = Vec::from_iter(stored["data"]["result"].as_array().unwrap().iter().map(|it| it["metric"].clone()));
    labels.sort_by_key(Value::to_string);
    assert_eq!(labels, ["eu", "us"].map(|site| json!({"cluster": site, "instance": "i", "job": "shop"})));

    let (status, why) = post_with(port, "/write", &[], b"orders,__meta_ha_pair=a,__replica__=a value=1").unwrap();
    assert!(status == 400 && why.contains("__meta_ha_pair"), "{status}: {why}");
}

#[test]
fn relabelling_does_not_let_a_user_write_to_another_site() {
    let folder = tempfile::tempdir().unwrap();
    let rule = json!({"source_labels": ["k8s"], "regex": "(.+)", "target_label": "cluster"});
    let user = json!({
        "name": "eu", "anonymous": true, "tenants": ["anonymous"], "rights": ["write"], "matchers": r#"{cluster="eu"}"#,
    });
    for (file, content) in [
        ("prometheus.yml", json!({})),
        ("tenants.yml", json!({"defaults": {"metric_relabel_configs": [rule]}})),
        ("access.yml", json!({"users": [user]})),
    ] {
        fs::write(folder.path().join(file), content.to_string()).unwrap();
    }
    let (_process, port) = Running::single(folder.path(), &[&FLAGS[..], &["--access.file=access.yml"]].concat());
    let push = |path: &str, body: &str| post_with(port, path, &[], body.as_bytes()).unwrap();
    let is_refused = |(status, why): (u16, String)| status == 400 && why.contains(r#"cluster="us""#);
    wait_until("the file is applied", TIMEOUT, || is_refused(push("/write", "a,cluster=eu,k8s=us b=1")).then_some(()));
    assert!(is_refused(push("/metrics/job/a/cluster/eu", "a{k8s=\"us\"} 1\n")));
    assert!(is_refused(push("/metrics/job/a/cluster/eu/k8s/us", "")));
    assert_eq!(push("/write", "a,cluster=eu,k8s=eu b=1").0, 204);
}

#[test]
fn pushes_are_filtered_by_the_settings_of_their_own_tenant() {
    let (folder, pages) = (tempfile::tempdir().unwrap(), Pages::start(1, 1));
    let folder = folder.path();
    let settings = "overrides: {anonymous: {drop_labels: [pod], drop_series: [{selector: queue_value}]}}";
    let (_process, port) = start(folder, &pages, settings);
    wait_until("the file is applied", TIMEOUT, || entries(folder, port).get(0).cloned());
    order(folder, port, &["drop", "add", "batch_seconds", "--yes"]);
    // The hint shows that the process has both entries.
    wait_until("the entries apply", TIMEOUT, || query(port, "batch_seconds")["infos"].get(0).cloned());

    let lines = "queue,cluster=eu,n=1 value=1\nqueue,cluster=eu,n=2 value=1\ndepth,cluster=eu,pod=x value=7\n";
    for tenant in ["anonymous", "team"] {
        assert_eq!(post_with(port, "/write", &[("X-Scope-OrgID", tenant)], lines.as_bytes()).unwrap().0, 204);
    }
    assert_eq!(post_with(port, "/metrics/job/batch", &[], b"batch_seconds 3\nbatch_rows 4\n").unwrap().0, 200);
    wait_for(
        port,
        r#"depth_value{cluster="eu", pod=""} and on () batch_rows and on () absent(queue_value) and on () absent(batch_seconds)"#,
    );
    let of_team = order(folder, port, &["drop", "add", "queue_value", "--tenant=team", "--without=n", "--dry-run"]);
    assert_eq!([&of_team["series"], &of_team["unscrapedSeries"], &of_team["remainingSeries"]], [2, 2, 2]);
    wait_until("the list counts the pushed series", TIMEOUT, || {
        let listed = entries(folder, port);
        (listed[0]["pushedSeries"] == 2 && listed[1]["pushedSeries"] == 1).then_some(())
    });

    let in_file = entries(folder, port)[0]["id"].as_str().unwrap().to_owned();
    for (arguments, reason) in [
        (&["drop", "remove", &in_file][..], "is in --tenants.file"),
        (&["drop", "add", r#"{__name__=~".+"}"#, "--yes"], "--all-series"),
        (&["drop", "add", r#"{cluster=~".+"}"#, "--yes"], "--all-series"),
        (&["drop", "add", "a", "--without=cluster", "--yes"], "names sites"),
        (&["drop", "add", "a", "--without=", "--yes"], "can't be summed away"),
        (&["tenant", "set", "drop_labels: [cluster]"], "would merge the series of different sites"),
        (&["tenant", "set", "metric_relabel_configs: [{action: hashmod}]"], "modulus"),
    ] {
        let (is_good, said) = ctl(folder, port, arguments);
        assert!(!is_good && said["error"].as_str().unwrap().contains(reason), "{arguments:?}: {said}");
    }
}
