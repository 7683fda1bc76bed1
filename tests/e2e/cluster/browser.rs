//! The web pages in a real browser, with real exporters and a real Alertmanager.

use std::fs;
use std::path::Path;
use std::process::Command;

use processes::free_ports;

use crate::cluster::{TIMEOUT, wait_until};
use crate::http::{get, get_json};
use crate::running::{Running, alertmanager_flags};

const EXPORTER: &str = "/usr/bin/prometheus-node-exporter";

const RULES: &str = r#"
groups:
- name: availability
  rules:
  - {record: 'job:up:avg', expr: avg by (job) (up)}
  - alert: TargetDown
    expr: up == 0
    labels: {severity: critical}
    annotations: {summary: 'Target {{ $labels.instance }} is down', runbook_url: 'https://example.org/runbook'}
- name: wrong
  rules:
  - {record: 'broken:rule', expr: sum(up) by (job) * on (team) up}
  - {record: 'mistyped:rule', expr: node_laod1}
"#;

#[test]
fn people_find_what_they_look_for() {
    let root = testkit::workspace_root();
    let Some(alertmanager) = testkit::tool("alertmanager") else {
        return testkit::skip("the web pages in a browser", "there is no Alertmanager: `make real-parts` builds it");
    };
    let browser = root.join("web/node_modules/playwright-core");
    let chromium = std::env::var_os("CHROMIUM").unwrap_or_else(|| "/usr/bin/chromium".into());
    let needed = [
        (browser.as_path(), "`npm ci` in web/ installs it"),
        (Path::new(&chromium), "Debian's package has it"),
        (Path::new(EXPORTER), "Debian's package has it"),
    ];
    if let Some((path, advice)) = needed.iter().find(|(path, _)| !path.try_exists().unwrap_or_default()) {
        return testkit::skip("the web pages in a browser", &format!("there is no {}: {advice}", path.display()));
    }
    let folders = [(); 3].map(|()| tempfile::tempdir().unwrap());
    let [own, alerts, exports] = folders.each_ref().map(|folder| folder.path());
    let [port, alerting, exporting] = free_ports(3)[..] else { unreachable!("three ports") };
    fs::write(alerts.join("alertmanager.yml"), "route: {receiver: none}\nreceivers: [{name: none}]\n").unwrap();
    let _alertmanager = Running::start(&alertmanager, alerts, &alertmanager_flags(alerting));
    let listening = format!("--web.listen-address=127.0.0.1:{exporting}");
    let _exporter = Running::start(Path::new(EXPORTER), exports, &[listening]);

    let config = format!(
        r"
global: {{scrape_interval: 1s, evaluation_interval: 1s}}
rule_files: [rules.yml]
alerting: {{alertmanagers: [{{static_configs: [{{targets: ['127.0.0.1:{alerting}']}}]}}]}}
scrape_configs:
- job_name: ringwood
  metrics_path: /below/metrics
  static_configs: [{{targets: ['127.0.0.1:{port}']}}]
- job_name: node
  static_configs: [{{targets: ['127.0.0.1:{exporting}']}}]
  relabel_configs: [{{source_labels: [__address__], regex: '(.*):.*', target_label: instance, replacement: node-$1}}]
- job_name: broken
  static_configs: [{{targets: ['127.0.0.1:1', 'dropped:1'], labels: {{team: '<b>x</b>'}}}}]
  relabel_configs: [{{source_labels: [__address__], regex: 'dropped:.*', action: drop}}]
"
    );
    fs::write(own.join("prometheus.yml"), config).unwrap();
    fs::write(own.join("rules.yml"), RULES).unwrap();
    let flags = [
        "--config.file=prometheus.yml",
        "--storage.path=data",
        "--web.route-prefix=/below",
        "--scrape.name=first-scraper",
        "--alertmanager.renew-silences",
        "--rules.enable-backfill",
    ];
    let listening = format!("--web.listen-address=127.0.0.1:{port}");
    let flags: Vec<String> = flags.map(str::to_owned).into_iter().chain([listening]).collect();
    let _ringwood = Running::ringwood(own, &flags);
    wait_until("a firing alert and metrics of all targets", TIMEOUT, || {
        let query = "count(ALERTS{alertstate=%22firing%22})%2Bcount(node_load1)%2Bcount(up{job=%22ringwood%22}==1)";
        let answer = get_json(port, &format!("/below/api/v1/query?query={query}"))?;
        (answer["data"]["result"][0]["value"][1] == "3").then_some(())
    });
    wait_until("Alertmanager is ready", TIMEOUT, || get(alerting, "/-/ready").filter(|(status, _)| *status == 200));

    let tests = Command::new("node")
        .arg("tests/browser.js")
        .current_dir(root.join("web"))
        .env("RINGWOOD_URL", format!("http://127.0.0.1:{port}/below/"))
        .output()
        .unwrap();
    let [output, errors] = [tests.stdout, tests.stderr].map(|text| String::from_utf8_lossy(&text).into_owned());
    assert!(tests.status.success(), "{output}\n{errors}");
}
