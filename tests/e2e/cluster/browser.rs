//! The web pages in a real browser, with real exporters and a real Alertmanager.

use std::fs;
use std::path::{Path, PathBuf};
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

/// Whether the browser and some further programs of Debian are installed. Otherwise the test is skipped.
pub(crate) fn has_browser_and(programs: &[&str]) -> bool {
    let driver = testkit::workspace_root().join("web/node_modules/playwright-core");
    let chromium = std::env::var_os("CHROMIUM").unwrap_or_else(|| "/usr/bin/chromium".into());
    let of_debian = programs.iter().map(Path::new).chain([Path::new(&chromium)]);
    let mut needed = of_debian
        .map(|path| (path, "Debian's package has it"))
        .chain([(driver.as_path(), "`npm ci` in web/ installs it")]);
    let missing = needed.find(|(path, _)| !path.try_exists().unwrap_or_default());
    if let Some((path, advice)) = missing {
        testkit::skip("the web pages in a browser", &format!("there is no {}: {advice}", path.display()));
    }
    missing.is_none()
}

/// Returns Alertmanager's program if it, the browser and the exporter are installed. Otherwise the test is skipped.
fn installed_alertmanager() -> Option<PathBuf> {
    let alertmanager = testkit::tool("alertmanager");
    if alertmanager.is_none() {
        testkit::skip("the web pages in a browser", "there is no Alertmanager: `make real-parts` builds it");
    }
    alertmanager.filter(|_| has_browser_and(&[EXPORTER]))
}

/// Runs a file of tests in `web/` with its arguments and these environment variables.
pub(crate) fn run_in_browser(arguments: &[&str], variables: &[(&str, String)]) {
    let web = testkit::workspace_root().join("web");
    let tests = Command::new("node").args(arguments).current_dir(web).envs(variables.iter().cloned()).output().unwrap();
    let [output, errors] = [tests.stdout, tests.stderr].map(|text| String::from_utf8_lossy(&text).into_owned());
    assert!(tests.status.success(), "{arguments:?}:\n{output}\n{errors}");
}

#[test]
fn people_find_what_they_look_for() {
    let Some(alertmanager) = installed_alertmanager() else { return };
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

    run_in_browser(&["tests/browser.js"], &[("RINGWOOD_URL", format!("http://127.0.0.1:{port}/below/"))]);
}

/// The tests run a proxy in front of Alertmanager, with which they make it slow or fail.
#[test]
fn the_pages_agree_with_alertmanager() {
    let Some(alertmanager) = installed_alertmanager() else { return };
    let folders = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let [own, alerts] = folders.each_ref().map(|folder| folder.path());
    let [alerting, proxy] = free_ports(2)[..] else { unreachable!("two ports") };
    for (folder, name) in [(alerts, "alertmanager.yml"), (own, "prometheus.yml"), (own, "rules.yml")] {
        let text = fs::read_to_string(testkit::workspace_root().join("web/tests/alertmanager").join(name)).unwrap();
        fs::write(folder.join(name), text.replace("PROXY", &format!("127.0.0.1:{proxy}"))).unwrap();
    }
    let _alertmanager = Running::start(&alertmanager, alerts, &alertmanager_flags(alerting));
    let (_ringwood, port) = Running::single(own, &["--config.file=prometheus.yml", "--storage.path=data"]);
    wait_until("Alertmanager is ready", TIMEOUT, || get(alerting, "/-/ready").filter(|(status, _)| *status == 200));
    wait_until("Ringwood has discovered Alertmanager", TIMEOUT, || {
        get_json(port, "/api/v1/alertmanagers")?["data"]["activeAlertmanagers"].get(0).cloned()
    });

    let variables = [
        ("RINGWOOD_URL", format!("http://127.0.0.1:{port}/")),
        ("ALERTMANAGER_URL", format!("http://127.0.0.1:{alerting}/")),
        ("PROXY_PORT", proxy.to_string()),
    ];
    run_in_browser(&["tests/alertmanager.ts"], &variables);
}
