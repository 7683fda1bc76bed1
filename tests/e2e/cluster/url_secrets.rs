//! No log line and no error has the password or the token of a URL.

use std::fs;
use std::process::Command;

use crate::cluster::{TIMEOUT, binary, wait_until};
use crate::http::get_json;
use crate::running::Running;

/// A URL without its scheme, at which nothing listens.
fn place() -> String {
    format!("hush1:hush2@127.0.0.1:{}/a?token=hush3", processes::free_ports(1)[0])
}

#[test]
fn the_log_and_the_errors_of_the_api_hide_the_secrets_of_settings() {
    let folder = tempfile::tempdir().unwrap();
    let place = place();
    let closed = processes::free_ports(1)[0];
    let config = format!(
        "global: {{scrape_interval: 1s}}
remote_write: [{{url: 'http://{place}', queue_config: {{batch_send_deadline: 1s}}}}]
remote_read: [{{url: 'http://{place}', read_recent: true}}]
scrape_configs:
- {{job_name: static, params: {{token: [hush4]}}, static_configs: [{{targets: ['127.0.0.1:{closed}']}}]}}
- {{job_name: http, http_sd_configs: [{{url: 'http://{place}'}}]}}
- {{job_name: consul, consul_sd_configs: [{{server: 'hush1:hush2@127.0.0.1:{closed}'}}]}}"
    );
    fs::write(folder.path().join("prometheus.yml"), config).unwrap();
    let flags = ["--config.file=prometheus.yml", "--log.level=debug", "--log.format=json"];
    let (_server, port) = Running::single(folder.path(), &flags);

    let log = wait_until("each failure is logged", TIMEOUT, || {
        let failures = ["remote write failed", "cannot refresh targets,", "cannot refresh targets from Consul"];
        let log = fs::read_to_string(folder.path().join("log")).ok()?;
        failures.iter().all(|failure| log.contains(failure)).then_some(log)
    });
    let scrape_error = wait_until("the scrape has failed", TIMEOUT, || {
        let targets = get_json(port, "/api/v1/targets")?;
        targets["data"]["activeTargets"][0]["lastError"].as_str().filter(|it| !it.is_empty()).map(str::to_owned)
    });
    let read_warnings = get_json(port, "/api/v1/query?query=up").unwrap()["warnings"].to_string();
    for text in [log, scrape_error, read_warnings] {
        assert!(text.contains("?<secret>") && !text.contains("hush"), "{text}");
    }
}

#[test]
fn commands_hide_the_secrets_of_their_input() {
    let folder = tempfile::tempdir().unwrap();
    let place = place();
    let config = "remote_write: [{url: 'http://ann:hush/hush@db'}, {url: 'http://ann:hush hush@db'}]";
    fs::write(folder.path().join("invalid.yml"), config).unwrap();
    for command in [
        "check-config invalid.yml",
        &format!("--query.timeout=http://{place}"),
        &format!("--web.listen-address=127.0.0.1:0 --bucket.url=ftp://{place}"),
        &format!("ctl status --url={place}"),
        "ctl status --url=ann:hush@in^valid",
        &format!("ctl status --output=json --url=http://{place}"),
    ] {
        let output = Command::new(binary()).args(command.split(' ')).current_dir(folder.path()).output().unwrap();
        assert!(!output.status.success(), "{command}");
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert!(text.contains("<secret>@") && !text.contains("hush"), "{command}: {text}");
    }
}
