//! Every route answers the same with no tenant and with the default tenant, apart from the fields about the whole cluster.
//!
//! The cluster has no other tenant, so an operator has nothing more to see. Its only scraper is in a named ring behind a gateway.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use api::endpoint::{Endpoint, RouteScope, subjects};
use processes::free_ports;
use serde_json::{Value, json};

use super::{EVERYTHING, FILLED, MARK};
use crate::backup::order;
use crate::cluster::{TIMEOUT, wait_until};
use crate::http::{get, get_json, post_with, query, request};
use crate::pages::Pages;
use crate::running::Running;

/// What only an operator gets, by route and JSON pointer.
const OF_WHOLE_CLUSTER: [(&str, &str); 5] = [
    ("/api/v1/status/config", "/data/yaml"),
    ("/api/v1/status/runtimeinfo", "/data/CWD"),
    ("/api/v1/status/runtimeinfo", "/data/goroutineCount"),
    ("/api/v1/status/runtimeinfo", "/data/hostname"),
    ("/api/v1/status/storage", "/data/tenants"),
];
/// What differs between any two requests.
const OF_THE_MOMENT: [(&str, &str); 1] = [("/api/v1/status/runtimeinfo", "/data/serverTime")];
/// The routes that must have data, beside [`FILLED`].
const ALSO_FILLED: [&str; 3] = ["/api/v1/status/sites", "/api/v1/status/drops", "/api/v1/targets/metadata"];

fn start(root: &Path, name: &str, port: u16, config: &Value, flags: &str) -> Running {
    let folder = root.join(name);
    fs::create_dir(&folder).unwrap();
    fs::write(folder.join("prometheus.yml"), config.to_string()).unwrap();
    let flags = format!(
        "{flags} --config.file=prometheus.yml --web.listen-address=127.0.0.1:{port} --enable-feature=query-cost,search-api"
    );
    let running = Running::ringwood(&folder, &flags.split_whitespace().map(str::to_owned).collect::<Vec<_>>());
    wait_until("the process is ready", TIMEOUT, || get(port, "/-/ready").filter(|(status, _)| *status == 200));
    running
}

/// The status and the body of a response, without the fields that may differ. A body that is no JSON becomes a string.
fn comparable(route: &str, (status, body): (u16, String)) -> (u16, Value) {
    let mut body: Value = serde_json::from_str(&body).unwrap_or(Value::String(body));
    for (_, pointer) in OF_WHOLE_CLUSTER.iter().chain(&OF_THE_MOMENT).filter(|(of_route, _)| *of_route == route) {
        let (parent, field) = pointer.rsplit_once('/').unwrap();
        if let Some(fields) = body.pointer_mut(parent).and_then(Value::as_object_mut) {
            fields.remove(field);
        }
    }
    // A tenant gets the flags that say what a client can do, of which those of queries stand for all.
    if let Some(flags) = body.get_mut("data").and_then(Value::as_object_mut).filter(|_| route == "/api/v1/status/flags")
    {
        flags.retain(|name, _| name.starts_with("query."));
    }
    // Only an operator is told why reports are missing, since the cause may have the addresses of nodes.
    if let Some(Value::String(warning)) = body.pointer_mut("/warnings/0").filter(|_| route == "/api/v1/status/sites") {
        warning.truncate(warning.find(": ").unwrap_or(warning.len()));
    }
    (status, body)
}

/// Returns the body that both callers get. Scrapes and rules go on, so a difference counts only if the operator's answer stands still.
fn same_answer(port: u16, route: &str, path: &str) -> String {
    let ask = |headers: &[(&str, &str)]| Some(comparable(route, request(port, "GET", path, headers, b"")?));
    wait_until(&format!("{route} at {port} stands still"), TIMEOUT, || {
        let (before, of_tenant, after) = (ask(&[])?, ask(&[("X-Scope-OrgID", "anonymous")])?, ask(&[])?);
        (before == after).then(|| {
            assert_eq!(before, of_tenant, "{path} at {port}: without a tenant, and with the default tenant");
            before.1.to_string()
        })
    })
}

#[test]
fn every_route_answers_the_same_with_no_tenant_and_with_the_default_tenant() {
    let (folder, pages) = (tempfile::tempdir().unwrap(), Pages::start(1, 3));
    let folder = folder.path();
    let [centre, gateway, scraper, centre_grpc, gateway_grpc] = free_ports(5)[..] else { unreachable!("five ports") };
    let rules = json!({"groups": [{"name": MARK, "rules": [{"alert": MARK, "expr": "vector(1)"}]}]});
    fs::write(folder.join("rules.yml"), rules.to_string()).unwrap();
    let targets = |port: u16| json!([{"targets": [format!("127.0.0.1:{port}")]}]);
    let config_of_centre = json!({
        "global": {"evaluation_interval": "2s"}, "rule_files": ["../rules.yml"],
        "alerting": {"alertmanagers": [{"path_prefix": format!("/{MARK}"), "static_configs": targets(centre)}]},
    });
    let only_one_metric = json!([{"source_labels": ["__name__"], "regex": "process_open_fds", "action": "keep"}]);
    let config_of_site = json!({"global": {"scrape_interval": "2s"}, "scrape_configs": [
        {"job_name": MARK, "static_configs": targets(pages.port)},
        {"job_name": "with-metadata", "static_configs": targets(scraper), "metric_relabel_configs": only_one_metric},
        {"job_name": "dropped", "static_configs": targets(pages.port), "relabel_configs": [{"action": "drop"}]},
    ]});
    let peers = format!("--cluster.peers=127.0.0.1:{centre_grpc}");
    let of_centre = format!(
        "--role=ingester,querier,ruler {peers} --grpc.listen-address=127.0.0.1:{centre_grpc} --shards=2 \
         --cluster.bootstrap-expect=1 --replication-factor=1 --web.enable-pushgateway"
    );
    let of_gateway = format!("--role=gateway {peers} --grpc.listen-address=127.0.0.1:{gateway_grpc}");
    let of_scraper = format!("--role=scraper --scrape.ring={MARK} --cluster.gateway=127.0.0.1:{gateway_grpc}");
    let _centre = start(folder, "centre", centre, &config_of_centre, &of_centre);
    let _gateway = start(folder, "gateway", gateway, &json!({}), &of_gateway);
    let _scraper = start(folder, "site", scraper, &config_of_site, &of_scraper);

    wait_until("a push is stored", TIMEOUT, || {
        let page = format!("# HELP {MARK} {MARK}\n{MARK} 1\n");
        post_with(centre, &format!("/metrics/job/{MARK}"), &[], page.as_bytes()).filter(|(status, _)| *status == 200)
    });
    order(folder, centre, &["drop", "add", &format!("{MARK}_unwanted"), "--yes"]);
    wait_until("the site is scraped, and the alert fires", TIMEOUT, || {
        query(centre, &format!("count(up == 1) == 2 and on () ALERTS and on () {MARK}"))["data"]["result"]
            .get(0)
            .cloned()
    });
    let status = get_json(centre, "/api/v1/status/cluster").unwrap();
    let mut addresses = status["data"]["scrapers"].as_array().unwrap().iter().filter_map(|it| it["address"].as_str());
    let key = addresses.find_map(|address| Some(address.split_once("/gateway/")?.1)).unwrap();

    let now = stdx::Clock::system().wall_ms() / 1000 + 1;
    let everything = format!("{EVERYTHING}&start={}&end={now}&step=5", now - 60);
    let of_pool = format!("{everything}&time={now}&scrapePool={MARK}&labels=%7B%7D");
    let mut filled = BTreeSet::new();
    for Endpoint { path: route, scope, .. } in subjects().into_iter().flat_map(|subject| subject.endpoints) {
        // The parent module checks that these refuse every tenant.
        if scope == RouteScope::Cluster {
            continue;
        }
        let parameters = [("{scraper}", key), ("{name}", "job"), ("{id}", "0"), ("{*group}", "job/own")];
        let path = parameters.iter().fold(route.clone(), |path, (name, value)| path.replace(name, value));
        // Without a time, an instant query has that of its request. With one, `status/tsdb` does not ask the heads.
        let plain = if route == "/api/v1/status/tsdb" { String::new() } else { format!("{everything}&time={now}") };
        for port in [centre, gateway, scraper] {
            for query in [&plain, &of_pool] {
                let body = same_answer(port, &route, &format!("{path}?{query}"));
                if body.contains(MARK) || body.contains("process_open_fds") {
                    filled.insert(route.clone());
                }
            }
        }
    }
    let empty: Vec<&str> = FILLED.into_iter().chain(ALSO_FILLED).filter(|route| !filled.contains(*route)).collect();
    assert_eq!(empty, [""; 0], "equal answers prove nothing without data");
}
