//! The limits of tenants, from their file and from `ctl tenant`, for scrapes, pushes and queries.

use std::fs;
use std::process::Command;

use model::TenantId;
use serde_json::Value;

use crate::alerts::Monitor;
use crate::churn::BUCKET_BYTES;
use crate::cluster::{TIMEOUT, binary, wait_until};
use crate::http::{get, request};
use crate::monitoring::{OF_TENANTS, used_metrics};
use crate::pages::Pages;
use crate::running::Running;

const TENANTS: &str = "
defaults: {max_global_series_per_user: 50, max_label_value_length: 20}
overrides:
  scraped: {max_global_series_per_user: 300, max_global_series_per_metric: 320, cost_attribution_labels: [job],
    cost_attribution_labels_structured: [{input: job, output: service}]}
";

/// A process, asked as a tenant.
#[derive(Clone, Copy)]
struct Tenant(u16, &'static str);

impl Tenant {
    fn ask(self, method: &str, path: &str, body: &str) -> (u16, String) {
        request(self.0, method, path, &[("X-Scope-OrgID", self.1)], body.as_bytes()).unwrap()
    }

    fn push(self, users: std::ops::Range<u32>) -> (u16, String) {
        self.ask(
            "POST",
            "/api/v2/write",
            &users.map(|user| format!("web,app=a,user={user} logins=1\n")).collect::<String>(),
        )
    }

    fn query(self, query: &str) -> (u16, String) {
        let encoded: String = query.bytes().map(|byte| format!("%{byte:02X}")).collect();
        self.ask("GET", &format!("/api/v1/query?query={encoded}"), "")
    }

    fn number(self, query: &str) -> Option<u32> {
        serde_json::from_str::<Value>(&self.query(query).1).ok()?["data"]["result"][0]["value"][1]
            .as_str()?
            .parse()
            .ok()
    }

    fn set(self, settings: &[&str]) {
        let mut command = Command::new(binary());
        command.args(["ctl", "tenant", "set", "--tenant", self.1, &format!("--url=http://127.0.0.1:{}", self.0)]);
        let output = command.args(settings).output().unwrap();
        let shown = String::from_utf8_lossy(&output.stdout);
        assert!(
            output.status.success() && shown.contains("defaults of file") && !shown.contains("hunter2"),
            "{output:?}"
        );
    }
}

#[track_caller]
fn assert_refused(response: (u16, String), expected: u16, why: &str) {
    let (status, body) = response;
    assert!(status == expected && body.contains(why), "{status} {body}");
}

#[test]
fn limits_of_tenants_apply_to_scrapes_pushes_and_queries() {
    let pages = Pages::start(1, 0);
    let folder = tempfile::tempdir().unwrap();
    let target = format!("{{targets: ['127.0.0.1:{}'], labels: {{__tenant_id__: scraped}}}}", pages.port);
    let config = format!(
        "rule_files: [rules*.yml]\nscrape_configs: [{{job_name: j, scrape_interval: 1s, static_configs: [{target}]}}]"
    );
    fs::write(folder.path().join("prometheus.yml"), config).unwrap();
    fs::write(folder.path().join("tenants.yml"), TENANTS).unwrap();
    let deepest = format!("{}up{}{}", "abs(".repeat(198), "+up".repeat(999), ")".repeat(198));
    let verbose = r#"'{{range 3}}{{printf "%1000000s" "x"}}{{end}}'"#;
    let rules = format!(
        "groups:
- {{name: refused, interval: 1s, rules: [{{record: r, expr: 'vector(1)', labels: {{long: too-long-for-the-limit}}}}]}}
- {{name: deep, interval: 1s, rules: [{{record: d, expr: '{deepest}'}}]}}
- {{name: verbose, interval: 1s, rules: [{{alert: v, expr: 'vector(1)', annotations: {{a: &t {verbose}, b: *t, c: *t}}}}]}}"
    );
    let flags = [
        "--config.file=prometheus.yml",
        "--tenants.file=tenants.yml",
        "--web.enable-influx-receiver",
        "--web.enable-lifecycle",
    ];
    let (_process, port) = Running::single(folder.path(), &flags);
    let [scraped, pushing, other] = ["scraped", "pushing", "other"].map(|name| Tenant(port, name));
    let is_applied = || other.ask("POST", "/api/v2/write", &format!("m,long={} value=1", free_text())).0 == 400;
    wait_until("the file applies", TIMEOUT, || is_applied().then_some(()));

    fs::write(folder.path().join("rules.yml"), rules).unwrap();
    assert_eq!(request(port, "POST", "/-/reload", &[], b"").unwrap().0, 200);
    pages.set(0, 300);
    wait_until("the tenant uses its limit", TIMEOUT, || {
        scraped.number("count(page_total)").filter(|count| *count == 300)
    });
    // The target is split into four parts, three of which continue most of its series.
    pages.set(0, 17_000);
    let why = "max_global_series_per_user is 300, and";
    let targets = wait_until("the target shows the limit", TIMEOUT, || {
        Some(scraped.ask("GET", "/api/v1/targets", "").1).filter(|targets| targets.contains(why))
    });
    assert!(targets.contains(r#""health":"up""#) && targets.contains("metric page_total grew most"), "{targets}");
    wait_until("large scrapes are stored", TIMEOUT, || {
        scraped.number("count_over_time((scrape_samples_scraped > 300)[1m:1s])").filter(|count| *count > 2)
    });
    assert_eq!(scraped.number("count(page_total)"), Some(300));
    assert_eq!(scraped.number(r#"count(page_total{n=~"[12]?.?."})"#), Some(300));
    assert_eq!(scraped.number("max(timestamp(page_total)) - min(timestamp(page_total)) <= bool 1.5"), Some(1));
    assert_eq!(scraped.number("min_over_time(up[1m])"), Some(1));

    assert_eq!(pushing.push(0..40).0, 204);
    assert_refused(pushing.push(0..70), 400, "is 50, and 50 series are active; the metric web_logins grew most");
    assert_refused(pushing.push(0..70), 400, "(err-ringwood-push-limit)");
    assert_eq!(pushing.push(0..40).0, 204);
    let notices = |tenant: Tenant| tenant.ask("GET", "/api/v1/notifications", "").1;
    assert!(notices(pushing).contains("web_logins grew most") && !notices(other).contains("limit"));
    let monitor = Monitor::of_ports(&[port]);
    assert_eq!(pushing.push(100..110).0, 400);
    wait_until("the pushes are readable", TIMEOUT, || pushing.number("count(web_logins)").filter(|count| *count == 50));

    pushing.set(&[
        "max_global_series_per_user: 70",
        "ruler_alertmanager_client_config: {alertmanager_url: 'http://a:hunter2@127.0.0.1:1,http://b:hunter2@127.0.0.1:2/x'}",
        "{max_fetched_series_per_query: 60, max_total_query_length: 1h}",
        "blocked_queries: [{pattern: 'sum(web_logins)', reason: ask the team}, {pattern: '.*topk.*', regex: true}, \
         {pattern: long, time_range_longer_than: 10m}]",
    ]);
    wait_until("the limit is raised", TIMEOUT, || (pushing.push(0..70).0 == 204).then_some(()));
    let refused = wait_until("all series are readable", TIMEOUT, || {
        Some(pushing.query("count(web_logins)")).filter(|it| it.0 != 200)
    });
    assert_refused(refused, 422, "max_fetched_series_per_query is 60");
    assert_refused(pushing.query("max_over_time(rate(x[31m])[30m:])"), 422, "is 1h, but the query covers 1h1m");
    assert_refused(pushing.query("(sum( web_logins ))"), 422, "blocks this query: ask the team");
    assert_refused(pushing.ask("GET", "/api/v1/query?query=x&lookback_delta=2h", ""), 422, "covers 2h");
    assert_refused(pushing.query("topk(1,\nx)"), 422, "blocked_queries");
    let until = |end: u32| pushing.ask("GET", &format!("/api/v1/query_range?query=long&start=0&end={end}&step=60"), "");
    assert_refused(until(601), 422, "blocked_queries");
    assert_eq!([until(600).0, pushing.query("long").0], [200; 2]);
    assert_eq!(other.query("topk(1, sum(rate(web_logins[2h])))").0, 200);

    pushing.set(&["ingestion_rate: 1", "max_estimated_memory_consumption_per_query: 100"]);
    let delayed = wait_until("the rate applies", TIMEOUT, || Some(pushing.push(0..70)).filter(|it| it.0 != 204));
    assert_refused(delayed, 429, "ingestion_rate is 1 samples per second");
    assert_refused(pushing.query(r#"web_logins{user="1"}"#), 422, "max_estimated_memory_consumption_per_query is 100");

    // A refused series is tried again only after a minute, and its rule fails meanwhile too.
    let (_, rules) = get(port, "/api/v1/rules").unwrap();
    assert!(rules.contains("max_label_value_length is 20") && rules.contains("alerts have more than"), "{rules}");

    pages.set(0, 300);
    scraped.set(&["ingestion_rate: 100", "ingestion_burst_size: 1"]);
    let age = "time() - timestamp(up)";
    wait_until("scrapes are delayed", TIMEOUT, || scraped.number(&format!("ceil({age})")).filter(|age| *age > 5));
    let targets = scraped.ask("GET", "/api/v1/targets", "").1;
    assert!(targets.contains(r#""health":"up""#) && targets.contains("ingestion_rate is 100 samples"), "{targets}");
    wait_until("the status names the delay", TIMEOUT, || {
        get(port, "/api/v1/status/cluster").filter(|(_, status)| status.contains("delays scrapes at the rate limit"))
    });

    fs::write(folder.path().join("tenants.yml"), "defaults: {max_series: 1}").unwrap();
    let has = |line: &str| get(port, "/metrics").filter(|(_, page)| page.lines().any(|it| it == line));
    wait_until("the mistake is reported", TIMEOUT, || has("ringwood_tenants_file_valid 0"));
    assert!(is_applied());
    monitor.wait_for_alerts(&[
        "RingwoodRulesFailing",
        "RingwoodTenantNearLimit",
        "RingwoodTenantLimitReached",
        "RingwoodTenantsFileInvalid",
        "RingwoodTenantRateLimited",
    ]);
    wait_until("the usage is reported", TIMEOUT, || {
        has(r#"ringwood_tenant_attributed_series{tenant="scraped",label="job",value="j"} 300.0"#)?;
        has(r#"ringwood_tenant_attributed_series{tenant="scraped",label="service",value="j"} 300.0"#)
    });
    let (_, page) = get(port, "/metrics").unwrap();
    // Nothing is in the bucket yet.
    for name in used_metrics().iter().filter(|name| name.starts_with(OF_TENANTS) && *name != BUCKET_BYTES) {
        assert!(page.lines().any(|line| line.starts_with(name)), "an alert or a dashboard uses {name}");
    }
    assert!(page.contains(r#"limit="max_global_series_per_metric",selector="page_total"} 3"#), "{page}");

    scraped.set(&["ingestion_rate: 0"]);
    wait_until("the backlog is delivered", TIMEOUT, || scraped.number(&format!("ceil({age})")).filter(|age| *age <= 2));
    assert_eq!(scraped.number(&format!("max_over_time(({age})[30s:1s]) <= bool 3")), Some(1), "no scrape is lost");
}

/// A label value that is too long, and differs from all earlier ones.
fn free_text() -> String {
    format!("{:030}", stdx::Rng::from_entropy().u64())
}

#[test]
fn replaced_pods_make_room_and_the_limit_outlasts_an_invalid_file() {
    let pages = Pages::start(1, 0);
    pages.set(0, 70);
    let folder = tempfile::tempdir().unwrap();
    let write = |name: &str, text: &str| fs::write(folder.path().join(name), text).unwrap();
    write("prometheus.yml", "");
    write("tenants.yml", "defaults: {max_global_series_per_user: 100, max_label_value_length: 20, ha_max_clusters: 1}");
    let flags = [
        "--config.file=prometheus.yml",
        "--tenants.file=tenants.yml",
        "--web.enable-influx-receiver",
        "--web.enable-lifecycle",
    ];
    let start = || {
        let (process, port) = Running::single(folder.path(), &flags);
        let push = || Tenant(port, "other").ask("POST", "/api/v2/write", &format!("m,long={} value=1", free_text()));
        wait_until("the limits apply", TIMEOUT, || (push().0 == 400).then_some(()));
        (process, port)
    };
    let (process, port) = start();
    for pod in ["a", "b", "c"] {
        let target = format!("{{targets: ['127.0.0.1:{}'], labels: {{pod: {pod}}}}}", pages.port);
        write(
            "prometheus.yml",
            &format!("scrape_configs: [{{job_name: j, scrape_interval: 1s, static_configs: [{target}]}}]"),
        );
        assert_eq!(request(port, "POST", "/-/reload", &[], b"").unwrap().0, 200);
        let stored = || Tenant(port, "anonymous").number(&format!("count(page_total{{pod='{pod}'}})"));
        wait_until("all series of the new pod are stored", TIMEOUT, || stored().filter(|count| *count == 70));
    }

    drop(process);
    write("tenants.yml", "defaults: {max_series: 1}");
    let (_process, port) = start();
    assert!(get(port, "/metrics").unwrap().1.contains("ringwood_tenants_file_valid 0"));
}

#[test]
fn the_labels_of_scrapes_pushes_and_rules_are_limited_by_default() {
    let pages = Pages::start(1, 3);
    let folder = tempfile::tempdir().unwrap();
    let long = "x".repeat((256 << 10) + 1);
    let config = format!(
        "rule_files: [rules.yml]
scrape_configs:
- {{job_name: j, scrape_interval: 1s, static_configs: [{{targets: ['127.0.0.1:{}']}}],
   metric_relabel_configs: [{{source_labels: [n], regex: '1', target_label: long, replacement: {long}}}]}}",
        pages.port
    );
    let rules = format!(
        "groups: [{{name: g, interval: 1s, rules: [{{record: r, expr: 'vector(1)', labels: {{long: {long}}}}},
  {{alert: A, expr: 'vector(1)', labels: {{long: {long}}}}}]}}]"
    );
    fs::write(folder.path().join("prometheus.yml"), config).unwrap();
    fs::write(folder.path().join("rules.yml"), rules).unwrap();
    let flags = ["--config.file=prometheus.yml", "--web.enable-influx-receiver", "--web.enable-pushgateway"];
    let (_process, port) = Running::single(folder.path(), &flags);
    let send = |path: &str, body: &str| request(port, "POST", path, &[], body.as_bytes()).unwrap();
    let push = |metric: &str, tags: &str| send("/api/v2/write", &format!("{metric},{tags} v=1\n{metric} v=1\n"));
    let why = "max_label_value_length is 262144";
    let (status, body) = push("pushed", &format!("long={long}"));
    assert!(status == 400 && body.contains(why) && body.contains("for series pushed_v") && body.len() < 2000, "{body}");
    let tags = Vec::from_iter((0..1000).map(|number| format!("l{number}=1"))).join(",");
    assert_refused(push("wide", &tags), 400, "max_label_names_per_series is 1000");
    assert_refused(push("named", &format!("{}=1", &long[..1025])), 400, "max_label_name_length is 1024");
    assert_refused(send("/metrics/job/batch", &format!("m{{long=\"{long}\"}} 1\n")), 400, why);
    assert_eq!(push("annotated", &format!("long={}", &long[1..])).0, 204);

    let tenant = Tenant(port, TenantId::DEFAULT);
    for (path, part) in [
        ("/api/v1/targets", "in the series page_total{"),
        ("/api/v1/rules?type=record", "in the series r{"),
        ("/api/v1/rules?type=alert", "in the series ALERTS"),
    ] {
        wait_until(path, TIMEOUT, || get(port, path).filter(|(_, body)| body.contains(why) && body.contains(part)));
    }
    wait_until("the other series are stored", TIMEOUT, || {
        tenant.number(r#"count({__name__=~"page_total|(pushed|wide|named)_v"})"#).filter(|count| *count == 5)
    });

    let mut lift = Command::new(binary());
    lift.args(["ctl", "tenant", "set", &format!("--url=http://127.0.0.1:{port}"), "max_label_value_length: 0"]);
    assert!(lift.output().unwrap().status.success());
    wait_until("the limit is lifted", TIMEOUT, || (push("pushed", &format!("long={long}")).0 == 204).then_some(()));
    assert_refused(push("huge", &format!("long={}", "x".repeat(3 << 20))), 400, "the fixed limit for all labels");
}
