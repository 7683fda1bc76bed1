//! `docs/start/cluster.md`: from one process to a cluster. A machine is a folder with ports of its own.

use processes::{free_ports, free_range, is_settled, list, node_at};
use serde_json::Value;
use testkit::Page;

use super::shell::{Server, Shell};
use crate::cluster::{TIMEOUT, wait_until};
use crate::http::{get_json, query};

const PAGE: &str = "docs/start/cluster.md";
/// Fewer shards than by default, for a debug build on a busy machine, and more than a single process has.
const FEW_SHARDS: &str = "export RINGWOOD_SHARDS=6";

#[test]
fn make_cluster_starts_and_stops_a_cluster() {
    /// The script starts its processes in the background, so they would outlast a test that fails.
    struct Stopping(Shell);
    impl Drop for Stopping {
        fn drop(&mut self) {
            if let Err(output) = self.0.try_run("make cluster-down") {
                eprintln!("processes may be left:\n{output}");
            }
        }
    }

    let [commands, _, _, _, _, _] = Page::read(PAGE).blocks();
    let [up, status, down] = lines(&commands);
    let mut shell = Shell::new();
    let port = free_range(503);
    // The script's own file names an exporter on a port that does not belong to this test.
    shell.save("prometheus.yml", &configuration(&[port]));
    shell.source(FEW_SHARDS);
    shell.source("export RINGWOOD_CONFIG_FILE=$PWD/prometheus.yml");
    shell.source(&format!("export LISTEN_HOST=127.0.0.1 PORT={port} RINGWOOD_URL=http://127.0.0.1:{port}"));
    let Stopping(shell) = &Stopping(shell);

    shell.run(up);
    wait_for_healthy_status(shell, status);
    wait_until_up(port, 1);
    let certificate = Page::read(PAGE).quote(". data/cluster/tls.env");
    shell.run(&format!("{certificate}; target/debug/ringwood ctl retention show"));
    shell.run(down);
    assert!(shell.try_run(status).is_err());
}

#[test]
fn three_machines_form_a_cluster_and_an_ingester_joins_and_leaves() {
    let mut site = Site::new();
    let _processes = site.form_cluster(str::to_owned);
    let port = site.machines[0].querier_port;
    wait_until_up(port, 5);
    site.wait_until_settled(3, 0);
    wait_until("the number of shards follows the flag", TIMEOUT, || (site.shard_count() == 6).then_some(()));
    let has_alerts = || get_json(port, "/api/v1/rules")?.to_string().contains("RingwoodDown").then_some(());
    wait_until("the alerts about Ringwood are loaded", TIMEOUT, has_alerts);

    let added = &site.machines[3];
    let shell = &site.machines[0].shell;
    let command = format!("ringwood --role=ingester --cluster.zone=d --cluster.advertise-address={}", added.address);
    let ingester = added.shell.start("ingester", &command);
    let node = wait_until("the new ingester has replicas", TIMEOUT, || {
        let status = site.status();
        let node = node_at(&status, &added.address)?;
        list(&status["shards"]).iter().any(|shard| list(&shard["replicas"]).contains(&node.into())).then_some(node)
    });
    let [drain, remove] = ["ringwood ctl drain NODE", "ringwood ctl remove NODE"]
        .map(|command| site.page.quote(command).replace("NODE", &node.to_string()));
    shell.run(&drain);
    ingester.interrupt();
    shell.run(&remove);
    site.wait_until_settled(3, 1);
}

#[test]
fn a_single_process_becomes_a_cluster_with_all_its_samples() {
    let mut site = Site::new();
    let Machine { shell, port, querier_port, .. } = &site.machines[0];
    // Short blocks that are not kept on disk make the copy of the bucket necessary.
    let single = shell.start("single", "ringwood --block.duration=10s --storage.local-retention=0s");
    wait_until("a block is shipped", TIMEOUT, || (site.status()["blocks"]["count"].as_u64()? > 0).then_some(()));
    let selector = format!("up{{instance=\"127.0.0.1:{port}\"}}[1h]");
    let samples = |port| list(&query(port, &selector)["data"]["result"][0]["values"]).to_vec();
    let before = wait_until("there are samples", TIMEOUT, || Some(samples(*port)).filter(|samples| samples.len() > 5));
    let querier_port = *querier_port;
    single.interrupt();
    let former_bucket = site.page.quote("data/bucket");
    shell.run(&format!("cp -R {former_bucket}/. {0} && rm -r {former_bucket}", site.bucket.path().display()));

    let flag = site.page.quote("--cluster.bootstrap-expect=3");
    let _processes = site.form_cluster(|command| command.replace(flag, ""));
    wait_until("the number of shards follows the flag", TIMEOUT, || (site.shard_count() == 6).then_some(()));
    site.wait_until_settled(3, 0);
    wait_until_up(querier_port, 5);
    let after =
        wait_until("the query is answered", TIMEOUT, || Some(samples(querier_port)).filter(|all| !all.is_empty()));
    assert!(after.starts_with(&before), "{before:?} became {after:?}");
}

/// The three machines of the page, and one that is added.
struct Site {
    page: Page,
    machines: [Machine; 4],
    bucket: tempfile::TempDir,
}

struct Machine {
    shell: Shell,
    /// Stands for `node-N:9095`.
    address: String,
    /// Stands for 9090.
    port: u16,
    /// Stands for 9091.
    querier_port: u16,
}

impl Site {
    fn new() -> Self {
        let machines = [(); 4].map(|()| {
            let [grpc_port, port, querier_port] = free_ports(3)[..] else { unreachable!() };
            let mut shell = Shell::new();
            let address = format!("127.0.0.1:{grpc_port}");
            shell.source(&format!("export RINGWOOD_GRPC_LISTEN_ADDRESS={address} RINGWOOD_CONFIG_FILE=prometheus.yml"));
            shell.source(&format!("export RINGWOOD_WEB_LISTEN_ADDRESS=127.0.0.1:{port}"));
            Machine { shell, address, port, querier_port }
        });
        let bucket = tempfile::tempdir().unwrap();
        let mut page = Page::read(PAGE).replace("s3://metrics", &format!("file://{}", bucket.path().display()));
        for (number, machine) in (1..=3).zip(&machines) {
            page = page.replace(&format!("node-{number}:9095"), &machine.address);
        }
        let [a, b, c, _] = &machines;
        let targets = configuration(&[a.port, b.port, c.port, a.querier_port, b.querier_port]);
        let rule_files = format!("rule_files: [{}]\n", page.quote("deploy/monitoring/rules.yml"));
        machines.iter().for_each(|machine| machine.shell.save("prometheus.yml", &format!("{targets}{rule_files}")));
        Self { page, machines, bucket }
    }

    /// Follows the steps of "A new cluster", with the ingesters' commands changed by `edit`.
    fn form_cluster(&mut self, edit: impl Fn(&str) -> String) -> Vec<Server> {
        let [_, certificate, variables, ingesters, other_roles, status] = self.page.blocks();
        let workstation = Shell::new();
        workstation.run(&certificate);
        let files = ["tls/process.pem", "tls/process-key.pem", "tls/ca.pem"].map(|file| self.page.quote(file));
        let files = files.map(|file| workstation.path(file).display().to_string()).join(" ");
        for machine in &mut self.machines {
            machine.shell.run(&format!("mkdir tls && cp {files} tls"));
            machine.shell.source(&format!("{variables}{FEW_SHARDS}"));
        }
        let mut servers = Vec::new();
        for (machine, command) in self.machines.iter().zip(lines::<3>(&ingesters)) {
            servers.push(machine.shell.start("ingester", &edit(command)));
        }
        for machine in &self.machines[..2] {
            let command = other_roles.replace(self.page.quote(":9091"), &format!("127.0.0.1:{}", machine.querier_port));
            servers.push(machine.shell.start("querier", &command));
        }
        wait_for_healthy_status(&self.machines[2].shell, &status);
        servers
    }

    fn status(&self) -> Value {
        get_json(self.machines[0].port, "/api/v1/status/cluster").unwrap_or_default()["data"].clone()
    }

    fn wait_until_settled(&self, up: usize, gone: usize) {
        wait_until("each shard has three replicas", TIMEOUT, || is_settled(&self.status(), up, gone).then_some(()));
    }

    /// Without meta.
    fn shard_count(&self) -> usize {
        list(&self.status()["shards"]).len().saturating_sub(1)
    }
}

fn lines<const N: usize>(block: &str) -> [&str; N] {
    block.lines().collect::<Vec<_>>().try_into().unwrap()
}

/// A `prometheus.yml` that scrapes the processes at these ports.
fn configuration(ports: &[u16]) -> String {
    let targets: Vec<String> = ports.iter().map(|port| format!("127.0.0.1:{port}")).collect();
    format!(
        "scrape_configs: [{{job_name: ringwood, scrape_interval: 1s, static_configs: [{{targets: {targets:?}}}]}}]\n"
    )
}

fn wait_until_up(port: u16, count: usize) {
    let up = || query(port, "sum(up)")["data"]["result"][0]["value"][1].as_str()?.parse().ok();
    wait_until(&format!("{count} targets are up"), TIMEOUT, || up().filter(|up: &usize| *up == count));
}

/// Repeats `ringwood ctl status`, which must never fail, until it shows what the page promises.
fn wait_for_healthy_status(shell: &Shell, command: &str) {
    wait_until("three nodes are up, and the bucket works", TIMEOUT, || {
        let status = shell.run(command);
        // The table of scrapers has such a column, too.
        let nodes = status.lines().skip_while(|line| !line.starts_with("NODE")).take_while(|line| !line.is_empty());
        let up = nodes.filter(|line| line.split_whitespace().take(4).any(|word| word == "up")).count();
        (up == 3 && status.contains("blocks can be written, read and deleted")).then_some(())
    });
}
