//! The web pages of a centre whose scrapers are behind a gateway, in a real browser. `web/tests/fleet` has the configurations of
//! the sites, and the tests of each stage.

use std::fs;
use std::path::Path;
use std::process::Command;

use processes::free_ports;

use crate::browser::{has_browser_and, run_in_browser};
use crate::cluster::{TIMEOUT, binary, wait_until};
use crate::http::{get, get_json};
use crate::pages::Pages;
use crate::running::Running;

const CONFIG: &str = "{global: {evaluation_interval: 1s}, rule_files: [rules.yml]}";
const RULES: &str = "groups: [{name: availability, rules: [{alert: TargetDown, expr: up == 0}]}]";

/// Starts a process in a new folder with these files.
fn start(folder: &Path, files: &[(&str, &str)], flags: &str) -> Running {
    fs::create_dir(folder).unwrap();
    files.iter().for_each(|(name, text)| fs::write(folder.join(name), text).unwrap());
    Running::ringwood(folder, &flags.split_whitespace().map(str::to_owned).collect::<Vec<_>>())
}

/// Waits until the answer of a route below `/api/v1` contains a text so many times.
fn wait_for(port: u16, route: &str, text: &str, times: usize) {
    wait_until(&format!("{route} has {text} {times} times"), TIMEOUT, || {
        let answer = get_json(port, &format!("/api/v1/{route}"))?;
        (answer.to_string().matches(text).count() == times).then_some(())
    });
}

fn run_stage(port: u16, stage: &str) {
    run_in_browser(&["tests/fleet.ts", stage], &[("RINGWOOD_URL", format!("http://127.0.0.1:{port}/"))]);
}

#[test]
fn the_pages_follow_a_silent_site_its_removal_and_a_stopped_gateway() {
    let web = testkit::workspace_root().join("web");
    if !has_browser_and(&[]) {
        return;
    }
    let temporary = tempfile::tempdir().unwrap();
    let folder = temporary.path();
    let [port, ingester, gateway_web, gateway_grpc] = free_ports(4)[..] else { unreachable!("four ports") };
    let peers = format!("--cluster.peers=127.0.0.1:{ingester}");
    let listening =
        |web: u16, grpc: u16| format!("--web.listen-address=127.0.0.1:{web} --grpc.listen-address=127.0.0.1:{grpc}");
    let flags = format!(
        "--role=ingester,querier,ruler --config.file=centre.yml --shards=1 --replication-factor=1 --cluster.bootstrap-expect=1 \
         --bucket.url=memory:// {peers} {}",
        listening(port, ingester)
    );
    let _centre = start(&folder.join("centre"), &[("centre.yml", CONFIG), ("rules.yml", RULES)], &flags);
    let gateway = start(
        &folder.join("gateway"),
        &[],
        &format!("--role=gateway {peers} {}", listening(gateway_web, gateway_grpc)),
    );
    for port in [port, gateway_web] {
        wait_until("the centre is ready", TIMEOUT, || get(port, "/-/ready").filter(|(status, _)| *status == 200));
    }
    let exporter = Pages::start(1, 5);
    let [_east, _west, north] = [("east", "east-1"), ("west", "west"), ("north", "north")].map(|(site, ring)| {
        let config = fs::read_to_string(web.join(format!("tests/fleet/{site}.yml")))
            .unwrap()
            .replace("EXPORTER", &format!("'127.0.0.1:{}'", exporter.port))
            .replace("CENTRE", &format!("'127.0.0.1:{port}'"));
        let flags = format!(
            "--role=scraper --scrape.ring={ring} --cluster.gateway=127.0.0.1:{gateway_grpc} --config.file=site.yml \
             --web.listen-address=127.0.0.1:{}",
            free_ports(1)[0]
        );
        start(&folder.join(site), &[("site.yml", &config)], &flags)
    });
    wait_for(port, "targets", r#""health":"up""#, 2);
    wait_for(port, "alerts", r#""state":"firing""#, 2);

    drop(north);
    wait_for(port, "status/sites", r#""state":"silent""#, 1);
    run_stage(port, "silent-site");

    let removal = Command::new(binary()).args(["ctl", &peers, "remove-ring", "north"]).output().unwrap();
    assert!(removal.status.success(), "{removal:?}");
    wait_for(port, "status/sites", "removedMs", 1);
    run_stage(port, "removed-ring");

    drop(gateway);
    wait_for(port, "status/sites", r#""state":"silent""#, 2);
    wait_until("the gateway is missed", TIMEOUT, || {
        get(port, "/api/v1/status/cluster").filter(|(_, status)| status.contains("No gateway runs any more"))
    });
    run_stage(port, "stopped-gateway");
}
