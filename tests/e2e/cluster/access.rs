//! `--access.file` in real processes: a querier in front of a store, and a scraper behind a gateway.
//!
//! The tests of the crate `api` try all kinds of credentials. Here data come from shards and from other processes.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use api::endpoint::subjects;
use processes::free_ports;
use serde_json::Value;
use tonic::Code;

use crate::cluster::{TIMEOUT, wait_until};
use crate::http::{get, request};
use crate::otlp_grpc::{METRICS, call_with, gauges};
use crate::running::Running;

/// The namespace of the user `part`, and the other one of its tenant.
const OWN: &str = "zq7own";
const HIDDEN: &str = "zq7hidden";
/// Part of all tokens.
const SECRET: &str = "a-secret-token-of";
const USERS: &str = r#"users:
- {name: process, token_files: [../process], tenants: ['*'], rights: [read]}
- {name: operator, token_files: [../operator], tenants: ['*'], rights: [read, admin]}
- {name: team, token_files: [../team], tenants: [anonymous], rights: [read, write]}
- {name: stranger, token_files: [../stranger], tenants: [other], rights: [read, write, rules, silences, admin]}
- name: part
  token_files: [../part]
  basic_auth_users: [ann]
  tenants: [anonymous]
  rights: [read, write, admin]
  matchers: '{namespace=~"zq7own|unused"}'
"#;
const EVERYTHING: &str =
    "query=%7Bnamespace%3D~%22.%2B%22%7D&match[]=%7Bnamespace%3D~%22.%2B%22%7D&label=namespace&step=5&seconds=1";
/// Routes that must show the data of both namespaces to their tenant.
const FILLED: [&str; 13] = [
    "/api/v1/query",
    "/api/v1/query_range",
    "/api/v1/query_exemplars",
    "/api/v1/series",
    "/api/v1/label/{name}/values",
    "/api/v1/metadata",
    "/api/v1/targets",
    "/api/v1/targets/metadata",
    "/api/v1/scrape_pools",
    "/api/v1/rules",
    "/api/v1/alerts",
    "/api/v1/status/tsdb",
    "/federate",
];

/// Starts a process that scrapes a page for each namespace and has an alert for each, if it has these roles.
fn start(root: &Path, name: &str, port: u16, pages: u16, flags: &str) -> Running {
    let folder = root.join(format!("{name}.d"));
    fs::create_dir(&folder).unwrap();
    let job = |namespace: &str| {
        let targets = format!("[{{targets: ['127.0.0.1:{pages}'], labels: {{namespace: {namespace}}}}}]");
        format!("{{job_name: {namespace}-{name}, metrics_path: /{namespace}, static_configs: {targets}}}")
    };
    let rule =
        |namespace: &str| format!("{{alert: {namespace}, expr: 'vector(1)', labels: {{namespace: {namespace}}}}}");
    let rule_files = if flags.contains("--cluster.gateway") { "[]" } else { "[rules.yml]" };
    let global = format!("global: {{scrape_interval: 1s, evaluation_interval: 1s}}\nrule_files: {rule_files}");
    for (file, text) in [
        ("prometheus.yml", format!("{global}\nscrape_configs: [{}, {}]", job(OWN), job(HIDDEN))),
        ("rules.yml", format!("groups: [{{name: all, rules: [{}, {}]}}]", rule(OWN), rule(HIDDEN))),
        ("access.yml", USERS.to_owned()),
        ("client.yml", "authorization: {credentials_file: ../process}".to_owned()),
    ] {
        fs::write(folder.join(file), text).unwrap();
    }
    let flags = format!(
        "{flags} --config.file=prometheus.yml --web.listen-address=127.0.0.1:{port} --access.file=access.yml \
         --http.config.file=client.yml --enable-feature=exemplar-storage,search-api"
    );
    Running::ringwood(&folder, &flags.split_whitespace().map(str::to_owned).collect::<Vec<_>>())
}

/// Serves a metric with an exemplar, both named as the path.
fn serve_pages() -> u16 {
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    let answer = |mut stream: std::net::TcpStream| {
        let lines = std::io::BufRead::lines(std::io::BufReader::new(&stream));
        let head: Vec<String> = lines.map_while(Result::ok).take_while(|line| !line.is_empty()).collect();
        let name = head.first()?.split(['/', ' ']).nth(2)?;
        let page =
            format!("# HELP {name} {name}\n# TYPE {name} counter\n{name}_total 1 # {{id=\"{name}\"}} 1\n# EOF\n");
        let answer = format!("HTTP/1.0 200 OK\r\nContent-Type: application/openmetrics-text\r\n\r\n{page}");
        std::io::Write::write_all(&mut stream, answer.as_bytes()).ok()
    };
    // A scrape that fails is repeated.
    std::thread::spawn(move || listener.incoming().flatten().for_each(|stream| _ = answer(stream)));
    port
}

fn ask(port: u16, user: &str, method: &str, path: &str) -> (u16, String) {
    let answer = request(port, method, path, &[("Authorization", &format!("Bearer {SECRET}-{user}"))], b"");
    let (status, body) = answer.unwrap_or_else(|| panic!("{method} {path} has no answer"));
    assert!(!body.contains(SECRET), "{method} {path}: {body}");
    (status, body)
}

fn check_routes(querier: u16, others: [u16; 2]) {
    let now_seconds = stdx::Clock::system().wall_ms() / 1000;
    let mut filled = BTreeSet::new();
    for endpoint in subjects().into_iter().flat_map(|subject| subject.endpoints) {
        let parameters = [("{scraper}", "0"), ("{name}", "namespace"), ("{id}", "0"), ("{*group}", "job/own")];
        let path = parameters.iter().fold(endpoint.path.clone(), |path, (name, value)| path.replace(name, value));
        let path = format!("{path}?{EVERYTHING}&start={}&end={}", now_seconds - 60, now_seconds + 60);
        if FILLED.contains(&&*endpoint.path) {
            wait_until(&format!("{path} shows both namespaces, and the user its own"), TIMEOUT, || {
                let [all, own] = ["team", "part"].map(|user| ask(querier, user, "GET", &path).1);
                (all.contains(HIDDEN) && own.contains(OWN)).then(|| filled.insert(endpoint.path.clone()))
            });
        }
        let methods = endpoint.methods.iter().filter(|method| method.is_safe() || !endpoint.is_changing());
        for method in methods.map(|method| method.as_str()) {
            for port in others.into_iter().chain([querier]) {
                let [of_part, of_stranger] = ["part", "stranger"].map(|user| ask(port, user, method, &path).1);
                assert!(!of_part.contains(HIDDEN), "{method} {path} at {port}: {of_part}");
                assert!(!of_stranger.contains("zq7"), "{method} {path} at {port}: {of_stranger}");
                ask(port, "operator", method, &path);
            }
        }
    }
    assert_eq!(filled.len(), FILLED.len());
}

fn check_push_down(querier: u16) {
    let pushed_down = || {
        let page = ask(querier, "process", "GET", "/metrics").1;
        page.lines()
            .find_map(|line| line.strip_prefix("ringwood_querier_pushdowns_total ")?.parse::<u64>().ok())
            .unwrap()
    };
    let sum = |user: &str| {
        let answer: Value = serde_json::from_str(&ask(querier, user, "GET", "/api/v1/query?query=sum(up)").1).unwrap();
        answer["data"]["result"][0]["value"][1].clone()
    };
    wait_until("both scrapers have scraped both pages", TIMEOUT, || (sum("team") == "4").then_some(()));
    wait_until("the shards evaluate the query of a user with matchers", TIMEOUT, || {
        let before = pushed_down();
        assert_eq!(sum("part"), "2");
        (pushed_down() > before).then_some(())
    });
}

fn check_grpc(otlp: u16, querier: u16) {
    let content = gauges(&[("over.grpc", (stdx::Clock::system().wall_ms() / 1000) as u64)]);
    let send =
        |user: &str| call_with(otlp, METRICS, ("authorization", &format!("Bearer {SECRET}-{user}")), content.clone());
    for (user, code) in
        [("nobody", Code::Unauthenticated), ("operator", Code::PermissionDenied), ("part", Code::InvalidArgument)]
    {
        assert_eq!(send(user).unwrap_err().code(), code, "{user}");
    }
    send("stranger").unwrap();
    let has_it = |user| ask(querier, user, "GET", "/api/v1/query?query=over_grpc").1.contains("over_grpc");
    wait_until("the sample is in the tenant of its user", TIMEOUT, || has_it("stranger").then_some(()));
    assert!(!has_it("team"));
}

#[test]
fn users_keep_their_restrictions_in_all_processes() {
    let root = tempfile::tempdir().unwrap();
    let pages = serve_pages();
    let root = root.path();
    for user in ["process", "operator", "team", "stranger", "part"] {
        fs::write(root.join(user), format!("{SECRET}-{user}\n")).unwrap();
    }
    let hash = http_security::hash_password("s3cret").unwrap();
    fs::write(root.join("web.yml"), format!("basic_auth_users: {{ann: '{hash}', bob: '{hash}'}}")).unwrap();
    let [store, querier, gateway, scraper, store_grpc, gateway_grpc, otlp] = free_ports(7)[..] else {
        unreachable!("seven ports")
    };
    let peers = format!("--cluster.peers=127.0.0.1:{store_grpc}");
    let of_store = format!(
        "--role=ingester,scraper,ruler {peers} --grpc.listen-address=127.0.0.1:{store_grpc} --shards=2 \
         --cluster.bootstrap-expect=1 --replication-factor=1 --bucket.url=file://{0}/bucket",
        root.display()
    );
    let of_querier = format!(
        "--role=querier {peers} --bucket.url=file://{}/bucket --web.config.file=../web.yml --web.enable-admin-api \
         --otlp.grpc.listen-address=127.0.0.1:{otlp}",
        root.display()
    );
    let processes = [
        ("store", store, of_store),
        ("querier", querier, of_querier),
        ("gateway", gateway, format!("--role=gateway {peers} --grpc.listen-address=127.0.0.1:{gateway_grpc}")),
        ("east", scraper, format!("--role=scraper --scrape.ring=east --cluster.gateway=127.0.0.1:{gateway_grpc}")),
    ];
    let _running = processes.map(|(name, port, flags)| start(root, name, port, pages, &flags));
    for port in [store, querier, gateway, scraper] {
        wait_until("the process is ready", TIMEOUT, || get(port, "/-/ready").filter(|(status, _)| *status == 200));
    }
    wait_until("the user has the target behind the gateway", TIMEOUT, || {
        ask(querier, "part", "GET", "/api/v1/targets").1.contains("zq7own-east").then_some(())
    });
    check_push_down(querier);
    check_routes(querier, [store, gateway]);
    check_grpc(otlp, querier);
    assert!(ask(querier, "operator", "GET", "/api/v1/notifications").1.contains("--cluster.tls=required"));

    let before_seconds = stdx::Clock::system().wall_ms() as f64 / 1000.0;
    // `ann:secret`, `bob:s3cret` and `ann:s3cret`.
    for (credentials, expected) in [("YW5uOnNlY3JldA==", 401), ("Ym9iOnMzY3JldA==", 403), ("YW5uOnMzY3JldA==", 204)] {
        let path = "/api/v1/admin/tsdb/delete_series?match[]=up";
        assert_eq!(
            request(querier, "POST", path, &[("Authorization", &format!("Basic {credentials}"))], b"").unwrap().0,
            expected
        );
    }
    let left = ask(querier, "team", "GET", &format!("/api/v1/query?query=up&time={before_seconds}")).1;
    assert!(left.contains(HIDDEN) && !left.contains(OWN), "{left}");
    let log = fs::read_to_string(root.join("querier.d/log")).unwrap();
    let has_line = |parts: &[&str]| log.lines().any(|line| parts.iter().all(|part| line.contains(part)));
    assert!(has_line(&["WARN", "Access control can be bypassed"]), "{log}");
    assert!(
        has_line(&[
            "audit",
            r#"user="ann""#,
            r#"tenant="anonymous""#,
            "/api/v1/admin/tsdb/delete_series",
            "status=204"
        ]),
        "{log}"
    );
    assert!(has_line(&[r#"user="ann""#, "deleting series", "zq7own|unused"]), "{log}");
    assert!(!log.contains(SECRET) && !log.contains("s3cret"), "{log}");

    let reload = |users: &str| {
        fs::write(root.join("querier.d/access.yml"), users).unwrap();
        ask(querier, "operator", "POST", "/-/reload")
    };
    assert!(reload("users: [{name: a}]").1.contains("--access.file: access.yml: line 1: users[0]"));
    assert_eq!(ask(querier, "part", "GET", "/api/v1/labels").0, 200);
    assert_eq!(reload(&USERS.replace("  token_files: [../part]\n", "")).0, 200);
    assert_eq!(ask(querier, "part", "GET", "/api/v1/labels").0, 401);
}
