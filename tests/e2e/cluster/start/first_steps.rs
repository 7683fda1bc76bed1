//! `docs/start/first-steps.md`: a graph and an alert with one process.

use processes::{free_ports, list};
use serde_json::Value;
use testkit::Page;
use tokio::net::TcpSocket;

use super::shell::{Shell, transcript};
use crate::cluster::{TIMEOUT, wait_until};
use crate::http::{get_json, query};
use crate::running::{Running, alertmanager_flags};

#[test]
fn the_first_steps_lead_to_a_graph_an_alert_and_a_notification() {
    let [port, app_port, alertmanager_port] = free_ports(3)[..] else { unreachable!() };
    // A socket that does not listen refuses connections, and keeps other processes from its port.
    let app = TcpSocket::new_v4().unwrap();
    app.bind(([127, 0, 0, 1], app_port).into()).unwrap();
    let page = Page::read("docs/start/first-steps.md")
        .replace("localhost:9090", &format!("127.0.0.1:{port}"))
        .replace("localhost:8080", &format!("127.0.0.1:{app_port}"))
        .replace("localhost:9093", &format!("127.0.0.1:{alertmanager_port}"));
    let [make_run, configuration, rules, check_and_start, show_alerts, alerting, reload] = page.blocks();
    let mut shell = Shell::new();
    // Without a file, the process would look for an exporter on a port that does not belong to this test.
    let itself =
        format!("{{job_name: ringwood, scrape_interval: 1s, static_configs: [{{targets: ['127.0.0.1:{port}']}}]}}");
    shell.save("itself.yml", &format!("scrape_configs: [{itself}]"));
    shell.source("export RINGWOOD_CONFIG_FILE=itself.yml RINGWOOD_RULES_ALERT_RESEND_DELAY=1s");
    shell.source(&format!(
        "export RINGWOOD_WEB_LISTEN_ADDRESS=127.0.0.1:{port} RINGWOOD_SERVER=http://127.0.0.1:{port}"
    ));

    let first = shell.start("first", &make_run);
    first.wait_for_log(page.quote("serving"));
    let graph = format!("{}{{job=\"ringwood\"}}[5m]", page.quote("scrape_duration_seconds"));
    let points = || list(&query(port, &graph)["data"]["result"][0]["values"]).to_vec();
    let first_points = wait_until("the graph has a line", TIMEOUT, || Some(points()).filter(|points| points.len() > 1));
    first.interrupt();

    shell.save(page.quote("prometheus.yml"), &configuration);
    shell.save(page.quote("alerts.yml"), &rules);
    let [(check, expected), (start, _)] = transcript(&check_and_start);
    assert_eq!(shell.run(check).trim_end(), expected);
    let _second = shell.start("second", start);
    wait_until("the graph is kept", TIMEOUT, || points().starts_with(&first_points).then_some(()));
    wait_until("ringwood is up, and the target app says why it is down", TIMEOUT, || {
        let targets = get_json(port, "/api/v1/targets")?;
        let of = |job: &str| list(&targets["data"]["activeTargets"]).iter().find(|target| target["scrapePool"] == job);
        (of("ringwood")?["health"] == "up" && of("app")?["lastError"].as_str()?.contains("refused")).then_some(())
    });
    let [(show, expected)] = transcript(&show_alerts);
    wait_until(&format!("{show} prints {expected}"), TIMEOUT, || {
        shell.run(show).split_whitespace().eq(expected.split_whitespace()).then_some(())
    });

    let Some(program) = testkit::tool("alertmanager") else {
        return testkit::skip("the notification", "there is no Alertmanager: `make real-parts` builds it");
    };
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("alertmanager.yml"), "{route: {receiver: team}, receivers: [{name: team}]}")
        .unwrap();
    let _alertmanager = Running::start(&program, folder.path(), &alertmanager_flags(alertmanager_port));
    shell.save("prometheus.yml", &(configuration + &alerting));
    shell.run(&reload);
    let alert: Value = wait_until("Alertmanager has the alert", TIMEOUT, || {
        list(&get_json(port, "/api/v1/alertmanagers/alerts")?["data"]).first().cloned()
    });
    assert_eq!(alert["receivers"][0]["name"], "team");
    assert_eq!(alert["annotations"]["summary"], format!("127.0.0.1:{app_port} does not answer."));
}
