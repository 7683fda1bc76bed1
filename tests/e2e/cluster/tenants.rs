//! No route shows a tenant anything of other tenants. The routes are those that the router declares.

mod default_tenant;

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use api::endpoint::{Endpoint, RouteScope, subjects};
use processes::free_ports;

use crate::cluster::{TIMEOUT, wait_until};
use crate::fleet::Fleet;
use crate::http::{get, get_json, request};
use crate::running::Running;

/// Part of the name of everything that the owners have.
const MARK: &str = "zq7mark";
const OWNERS: [&str; 2] = ["anonymous", "zq7mark-team"];
/// Parameters for all routes, which select everything.
const EVERYTHING: &str =
    "query=%7B__name__%3D~%22.%2B%22%7D&match[]=%7B__name__%3D~%22.%2B%22%7D&label=job&owners=true";
/// Routes that must show the owners their data, or the test would pass with empty tenants.
const FILLED: [&str; 19] = [
    "/api/v1/query",
    "/api/v1/query_range",
    "/api/v1/series",
    "/api/v1/label/{name}/values",
    "/api/v1/search/metric_names",
    "/api/v1/metadata",
    "/api/v1/metrics",
    "/api/v1/targets",
    "/api/v1/scrape_pools",
    "/api/v1/scrape_pools/config",
    "/api/v1/rules",
    "/api/v1/alerts",
    "/api/v1/alertmanagers",
    "/api/v1/status/queries",
    "/api/v1/status/metric_usage",
    "/api/v1/status/tsdb",
    "/federate",
    "/gateway/{scraper}/api/v1/targets",
    "/gateway/{scraper}/api/v1/targets/metadata",
];

/// Starts a process that scrapes a target for each owner, if it is a scraper.
fn start(folder: &Path, fleet: &Fleet, name: &str, port: u16, flags: &str) -> Running {
    let folder = folder.join(format!("{MARK}-{name}"));
    fs::create_dir(&folder).unwrap();
    let target = |labels: &str| format!("{{targets: ['127.0.0.1:{}'], labels: {{{labels}}}}}", fleet.port);
    let of_team = target(&format!("__tenant_id__: {}", OWNERS[1]));
    let of_rulers = format!(
        "rule_files: [rules.yml]
alerting: {{alertmanagers: [{{path_prefix: /{MARK}, static_configs: [{{targets: ['127.0.0.1:{port}']}}]}}]}}"
    );
    let of_rulers = if flags.contains("--cluster.gateway") { "" } else { &of_rulers };
    let config = format!(
        "global: {{scrape_interval: 1s, evaluation_interval: 1s}}
{of_rulers}
scrape_configs:
- {{job_name: {MARK}-default, metrics_path: /0, static_configs: [{}]}}
- {{job_name: {MARK}-team-{name}, metrics_path: /0, static_configs: [{of_team}]}}
- job_name: {MARK}-with-metadata
  static_configs: [{{targets: ['127.0.0.1:{port}']}}]
  metric_relabel_configs: [{{source_labels: [__name__], regex: process_open_fds, action: keep}}]
- {{job_name: {MARK}-dropped, static_configs: [{of_team}], relabel_configs: [{{action: drop}}]}}
",
        target("")
    );
    fs::write(folder.join("prometheus.yml"), config).unwrap();
    let rules = format!("groups: [{{name: {MARK}, rules: [{{alert: {MARK}, expr: 'vector(1)'}}]}}]");
    fs::write(folder.join("rules.yml"), rules).unwrap();
    let flags = format!(
        "{flags} --config.file={}/prometheus.yml --web.listen-address=127.0.0.1:{port} --web.enable-lifecycle \
         --enable-feature=query-cost,search-api",
        folder.display()
    );
    let running = Running::ringwood(&folder, &flags.split_whitespace().map(str::to_owned).collect::<Vec<_>>());
    wait_until("the process is ready", TIMEOUT, || get(port, "/-/ready").filter(|(status, _)| *status == 200));
    running
}

fn ask(port: u16, tenant: &str, method: &str, path: &str) -> (u16, String) {
    let answer = request(port, method, path, &[("X-Scope-OrgID", tenant)], b"");
    answer.unwrap_or_else(|| panic!("{method} {path} has no answer"))
}

/// Gives the owners pushed groups and past queries, and waits for their targets. Returns the name of the scraper at its gateway.
fn fill(store: u16, shows_owners: impl Fn(&str) -> bool) -> String {
    for owner in OWNERS {
        let pushed = format!("# HELP {MARK}_pushed {MARK}\n{MARK}_pushed 1\n");
        let group = format!("/metrics/job/{MARK}");
        wait_until("a push is stored", TIMEOUT, || {
            request(store, "PUT", &group, &[("X-Scope-OrgID", owner)], pushed.as_bytes())
                .filter(|(status, _)| *status == 200)
        });
        let has = |path: &str, text: &str| ask(store, owner, "GET", path).1.contains(text);
        wait_until("the tenant has series, and targets behind the gateway", TIMEOUT, || {
            let is_scraped = has("/api/v1/query?query=up", "-east") && has("/api/v1/targets?owners=true", "-east");
            (is_scraped && has(&format!("/api/v1/query?query={MARK}_pushed"), MARK)).then_some(())
        });
    }
    for route in ["rules", "alerts", "alertmanagers", "metadata", "status/tsdb", "status/metric_usage"] {
        wait_until(&format!("{route} shows the data of the default tenant"), TIMEOUT, || {
            shows_owners(&ask(store, OWNERS[0], "GET", &format!("/api/v1/{route}?{EVERYTHING}")).1).then_some(())
        });
    }
    let status = get_json(store, "/api/v1/status/cluster").unwrap();
    let mut addresses = status["data"]["scrapers"].as_array().unwrap().iter().filter_map(|it| it["address"].as_str());
    addresses.find_map(|address| Some(address.split_once("/gateway/")?.1.to_owned())).unwrap()
}

#[test]
fn no_route_shows_the_data_of_other_tenants() {
    let fleet = Fleet::start(1);
    let folder = tempfile::tempdir().unwrap();
    let [store, gateway, scraper, store_grpc, gateway_grpc] = free_ports(5)[..] else { unreachable!("five ports") };
    let peers = format!("--cluster.peers=127.0.0.1:{store_grpc}");
    let of_store = format!(
        "--role=ingester,querier,scraper,ruler {peers} --grpc.listen-address=127.0.0.1:{store_grpc} --shards=2 \
         --cluster.bootstrap-expect=1 --replication-factor=1 --web.enable-pushgateway --web.enable-influx-receiver \
         --web.enable-remote-write-receiver --web.enable-otlp-receiver"
    );
    let of_gateway = format!("--role=gateway {peers} --grpc.listen-address=127.0.0.1:{gateway_grpc}");
    let of_scraper = format!("--role=scraper --scrape.ring={MARK}-east --cluster.gateway=127.0.0.1:{gateway_grpc}");
    let _processes = [("store", store, of_store), ("gateway", gateway, of_gateway), ("east", scraper, of_scraper)]
        .map(|(name, port, flags)| start(folder.path(), &fleet, name, port, &flags));

    let now_seconds = stdx::Clock::system().wall_ms() / 1000;
    let everything = format!("{EVERYTHING}&start={}&end={}&step=5&seconds=1", now_seconds - 60, now_seconds + 60);
    let of_pool = format!("{everything}&scrapePool={MARK}-default&labels=%7B%7D");
    let shows_owners = |body: &str| {
        let body = body.replace(&format!("scrape pool \\\"{MARK}-default\\\" not found"), "");
        [MARK, "fleet_0", "process_open_fds", &format!("127.0.0.1:{}", fleet.port)]
            .iter()
            .any(|sign| body.contains(sign))
    };
    let key = fill(store, shows_owners);
    // This comes first, because the pushes below give the stranger series of its own.
    assert!(ask(store, "stranger", "GET", "/api/v1/status/tsdb").1.contains(r#""numSeries":0,"#));
    let mut filled = BTreeSet::new();
    for Endpoint { path: route, scope, .. } in subjects().into_iter().flat_map(|subject| subject.endpoints) {
        let parameters = [("{scraper}", &*key), ("{name}", "job"), ("{id}", "0"), ("{*group}", "job/own")];
        let path = parameters.iter().fold(route.clone(), |path, (name, value)| path.replace(name, value));
        for (port, query) in
            [store, gateway, scraper].into_iter().flat_map(|port| [(port, &everything), (port, &of_pool)])
        {
            let path = format!("{path}?{query}");
            for method in ["GET", "POST", "PUT", "DELETE"] {
                let (status, body) = ask(port, "stranger", method, &path);
                // The redirect of `/graph` repeats its query.
                assert!(status == 302 || !shows_owners(&body), "{method} {route} at {port} shows a stranger: {body}");
                assert!(
                    scope != RouteScope::Cluster || [403, 405].contains(&status),
                    "{method} {route}: {status} {body}"
                );
            }
            if scope == RouteScope::Tenant && shows_owners(&ask(port, OWNERS[0], "GET", &path).1) {
                filled.insert(route.clone());
            }
            // The default tenant is no operator either.
            let (status, body) = ask(port, OWNERS[0], "GET", &path);
            assert!(status == 302 || !body.contains(OWNERS[1]), "{route} at {port} shows the default tenant: {body}");
        }
    }
    assert_eq!(FILLED.iter().filter(|route| !filled.contains(**route)).collect::<Vec<_>>(), Vec::<&&str>::new());
    for route in
        ["/api/v1/status/cluster", "/api/v1/status/config", "/api/v1/status/flags", "/api/v1/scrape_pools", "/metrics"]
    {
        assert!(
            get(store, route).is_some_and(|(status, body)| status == 200 && body.contains(MARK)),
            "{route} for operators"
        );
    }
}
