//! The metrics with the names of Prometheus, and the size of the heads.

use std::collections::BTreeSet;
use std::fs;

use processes::free_ports;
use serde_json::{Value, json};

use crate::cluster::{Cluster, Options, TIMEOUT, wait_until};
use crate::fleet::Fleet;
use crate::http::{get, get_json, get_with, post_with};
use crate::running::Running;

/// The dashboards and alerts in the corpus that are about Prometheus itself.
const MIXIN: [&str; 4] = [
    "dashboards/kube-prometheus-stack/prometheus.json",
    "dashboards/kube-prometheus-stack/prometheus-remote-write.json",
    "dashboards/dotdc/k8s-addons-prometheus.json",
    "rules/kube-prometheus-stack/prometheus.yaml",
];

fn metric_names(text: &str) -> BTreeSet<&str> {
    let words = text.split(|c: char| !c.is_ascii_alphanumeric() && c != '_');
    words.filter(|word| word.starts_with("prometheus_")).collect()
}

#[test]
fn dashboards_of_prometheus_find_their_metrics_or_the_manual_lists_them() {
    let Some(mixin) =
        MIXIN.iter().map(|file| testkit::read_shared(&format!("corpus/{file}"))).collect::<Option<String>>()
    else {
        return;
    };
    let folder = tempfile::tempdir().unwrap();
    let ports = free_ports(2);
    // Nothing listens on the second port.
    let port = ports[0];
    let absent = format!("127.0.0.1:{}", ports[1]);
    let config = format!(
        "global: {{scrape_interval: 1s, evaluation_interval: 1s}}\nrule_files: [rules.yml]\n\
         alerting: {{alertmanagers: [{{static_configs: [{{targets: ['{absent}']}}]}}]}}\nremote_write: [{{url: 'http://{absent}/'}}]\n\
         scrape_configs:\n- {{job_name: prometheus, static_configs: [{{targets: ['127.0.0.1:{port}']}}]}}\n\
         - {{job_name: failing, http_sd_configs: [{{url: 'http://{absent}/'}}]}}\n"
    );
    fs::write(folder.path().join("prometheus.yml"), config).unwrap();
    fs::write(folder.path().join("rules.yml"), "groups: [{name: g, rules: [{record: r, expr: up}]}]").unwrap();
    let flags = ["--config.file=prometheus.yml", "--shards=1", &format!("--web.listen-address=127.0.0.1:{port}")];
    let _running = Running::ringwood(folder.path(), &flags.map(str::to_owned));

    let manual = fs::read_to_string(testkit::workspace_root().join("docs/operate/prometheus-metrics.md")).unwrap();
    let (_, without_meaning) = manual.split_once("## Metrics that do not exist").unwrap();
    let listed: Vec<&str> = without_meaning.split('`').filter_map(|word| word.strip_prefix('_')).collect();
    let is_listed = |name: &str| listed.iter().any(|end| name.strip_prefix("prometheus_") == Some(end));
    let (absent, expected): (BTreeSet<&str>, BTreeSet<&str>) =
        metric_names(&mixin).into_iter().partition(|name| is_listed(name));
    assert!(expected.len() > 40, "{expected:?}");
    // The process has scraped them from itself.
    let stored = || {
        get(port, "/api/v1/query?query=1");
        get(port, "/api/v1/label/__name__/values").unwrap_or_default().1
    };
    for name in expected {
        wait_until(&format!("{name} is stored"), TIMEOUT, || metric_names(&stored()).contains(name).then_some(()));
    }
    assert!(metric_names(&stored()).is_disjoint(&absent));
}

#[test]
fn three_replicas_count_once() {
    const SERIES: usize = 200;
    let fleet = Fleet::start(4);
    let mut cluster = Cluster::start(&fleet, Options::default());
    let port = free_ports(1)[0];
    cluster.add("receiver-1", port, vec!["--role=receiver".to_owned()]);
    cluster.wait_until_ready("receiver-1");
    cluster.wait_for_scrapes(1);
    cluster.wait_for_scraping(2);
    let now_ms = stdx::Clock::system().wall_ms();
    let first_ms = now_ms - 60_000;
    let last_ms = now_ms - 30_000;
    let lines: String = (0..SERIES).map(|at| format!("m,i={at} v=1 {first_ms}\nm,i={at} v=2 {last_ms}\n")).collect();
    let tenant = [("X-Scope-OrgID", "shop")];
    assert_eq!(post_with(port, "/write?precision=ms", &tenant, lines.as_bytes()).unwrap().0, 204);

    let expected = json!({"numSeries": SERIES, "numLabelPairs": SERIES + 1, "chunkCount": SERIES, "minTime": first_ms, "maxTime": last_ms});
    wait_until("the tenant sees its own samples", TIMEOUT, || {
        let (_, answer) = get_with(([127, 0, 0, 1], cluster.querier_port).into(), "/api/v1/status/tsdb", &tenant)?;
        let mut head = serde_json::from_str::<Value>(&answer).ok()?["data"]["headStats"].take();
        // The two samples of a series are in two chunks if a block ends between them.
        head["chunkCount"] =
            json!(head["chunkCount"].as_u64().filter(|count| *count != 2 * SERIES as u64).unwrap_or(SERIES as u64));
        (head == expected).then_some(())
    });
    wait_until("the sums over the ingesters are those of the cluster", TIMEOUT, || {
        let head = get_json(cluster.querier_port, "/api/v1/status/tsdb")?["data"]["headStats"].take();
        let scraped =
            get_json(cluster.querier_port, "/api/v1/series?match[]=%7B__name__!=%22%22%7D")?["data"].as_array()?.len();
        let series = (scraped + SERIES) as f64;
        let sum = |metric| cluster.sum("ingester", metric);
        let agree = head["numSeries"].as_f64() == Some(series)
            && sum("prometheus_tsdb_head_series") == series
            && sum("ringwood_ingester_series") == 3.0 * series
            && head["chunkCount"].as_f64() == Some(sum("prometheus_tsdb_head_chunks"))
            && sum("prometheus_tsdb_head_chunks") >= series
            && (SERIES as f64..=series).contains(&sum("prometheus_tsdb_head_series_created_total"))
            && head["minTime"].as_i64()? <= first_ms
            && head["maxTime"].as_i64()? > now_ms;
        agree.then_some(())
    });
}
