//! Gives Ringwood in one process and then Prometheus the same monitors and pods, and compares their costs.
//!
//! The pods exist only in the API server. `TestScale` in `tests/e2e/kubernetes` provides that server, and answers scrapes on port
//! 8080 of their addresses, 10.200.0.0/16.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, ensure};
use futures::future::try_join_all;
use http_client::Method;
use serde_json::{Value, json};
use stdx::Clock;

use crate::harness::{Client, Layout, MIB, Memory, Polling, Programs, Setup, System, Table};

/// Compares CPU time and memory for 100 monitors, in the control plane of `make bench-kubernetes`.
#[derive(clap::Args)]
pub(crate) struct Flags {
    /// The number of pods.
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..=64_000))]
    pods: u32,
    /// The URL of a `kubectl proxy`, through which the pods are created and changed.
    #[arg(long)]
    api_url: String,
    /// The absolute path of the credentials with which the systems discover the pods.
    #[arg(long)]
    kubeconfig: PathBuf,
    /// The absolute path of a folder for the data and the logs of the systems.
    #[arg(long)]
    folder: PathBuf,
}

/// Each monitor discovers all pods of its namespace, and keeps a fifth of them.
const MONITORS: u32 = 100;
const NAMESPACES: u32 = 20;
/// Five pods change every second, for two minutes.
const CHANGE_INTERVAL: Duration = Duration::from_millis(200);
const CHANGES: u32 = 600;
const POLLING: Polling = Polling::each_second_for(360);

/// What a system takes while pods change.
struct Usage {
    cpu_ms: f64,
    resident_bytes: f64,
}

pub(crate) async fn run(programs: &Programs, flags: &Flags) -> anyhow::Result<()> {
    let api = Client::new(&flags.api_url)?;
    POLLING.until("the API server answers", async || api.get("/readyz").await.map(|_| true)).await?;
    try_join_all((0..NAMESPACES).map(|team| create_namespace(&api, team, flags.pods))).await?;
    write_monitors(&flags.folder)?;
    let kubeconfig = flags.kubeconfig.display();
    let ringwood_flags: &[&str] = &[
        &format!("--kubernetes.kubeconfig={kubeconfig}"),
        &format!("--kubernetes.prometheus-file={}/resource.yaml", flags.folder.display()),
        &format!("--kubernetes.monitors-path={}/monitors", flags.folder.display()),
    ];
    let setup = Setup { folder: Some(&flags.folder), ringwood_flags, ..Setup::default() };
    let table = Table::new("", &["CPU s until all targets are up", "CPU s in two minutes", "resident MiB"]);

    let ringwood = System::start(programs, Layout::OneProcess, setup).await?;
    let ours = measure("Ringwood", &ringwood, &api, flags.pods, &table).await?;
    let generated = ringwood.client().data("/api/v1/status/config").await?;
    drop(ringwood);

    let generated = generated["yaml"].as_str().context("Ringwood reports no configuration")?;
    let configuration = &generated.replace("kubeconfig_file: \"\"", &format!("kubeconfig_file: '{kubeconfig}'"));
    let prometheus = System::start(programs, Layout::Prometheus, Setup { configuration, ..setup }).await?;
    let theirs = measure("Prometheus", &prometheus, &api, flags.pods, &table).await?;
    ensure!(ours.cpu_ms <= theirs.cpu_ms, "Ringwood takes more CPU time than Prometheus");
    ensure!(ours.resident_bytes <= theirs.resident_bytes, "Ringwood takes more memory than Prometheus");
    Ok(())
}

/// Waits until all pods are scraped, and then changes them.
async fn measure(name: &str, system: &System<'_>, api: &Client, pods: u32, table: &Table) -> anyhow::Result<Usage> {
    let counts_all = async |query| anyhow::Ok(system.client().number(query).await? == f64::from(pods));
    POLLING.until("all pods are scraped", async || counts_all("sum(up)").await).await?;
    let start_cpu_ms = system.cpu_ms()?;
    let clock = Clock::system();
    let start = clock.now();
    for change in 0..CHANGES {
        clock.sleep_until(start + CHANGE_INTERVAL * (change + 1)).await;
        let annotation = json!({"metadata": {"annotations": {"changed": clock.wall_ms().to_string()}}});
        send(api, Method::PATCH, &pod_path(change % pods), &annotation).await?;
    }
    let usage = Usage { cpu_ms: system.cpu_ms()? - start_cpu_ms, resident_bytes: system.bytes(Memory::Resident)? };
    POLLING.until("all pods have a recent scrape", async || counts_all("sum(last_over_time(up[45s]))").await).await?;
    let cells = [start_cpu_ms / 1000.0, usage.cpu_ms / 1000.0, usage.resident_bytes / MIB];
    table.row(name, cells.map(|value| format!("{value:.1}")));
    Ok(usage)
}

fn write_monitors(folder: &Path) -> std::io::Result<()> {
    fs::create_dir(folder.join("monitors"))?;
    for app in 0..MONITORS {
        let monitor = format!(
            "kind: PodMonitor\nmetadata: {{name: app-{app}, namespace: team-{}}}\n\
             spec: {{selector: {{matchLabels: {{app: app-{app}}}}}, podMetricsEndpoints: [{{port: http}}]}}",
            app % NAMESPACES
        );
        fs::write(folder.join(format!("monitors/{app}.yaml")), monitor)?;
    }
    let resource = "{kind: Prometheus, metadata: {namespace: default, name: main}, spec: {scrapeInterval: 30s}}";
    fs::write(folder.join("resource.yaml"), resource)
}

/// Creates a namespace with its share of the pods.
async fn create_namespace(api: &Client, team: u32, pods: u32) -> anyhow::Result<()> {
    let path = format!("/api/v1/namespaces/team-{team}");
    send(api, Method::POST, "/api/v1/namespaces", &json!({"metadata": {"name": format!("team-{team}")}})).await?;
    send(api, Method::POST, &format!("{path}/serviceaccounts"), &json!({"metadata": {"name": "default"}})).await?;
    for number in (team..pods).step_by(NAMESPACES as usize) {
        let app = format!("app-{}", number % MONITORS);
        let labels = json!({"app": app, "version": "1.2.3", "pod-template-hash": "6d4cf56db6"});
        let port = json!({"name": "http", "containerPort": 8080});
        let container = json!({"name": app, "image": format!("example.org/{app}:1.2.3"), "ports": [port]});
        let pod = json!({
            "metadata": {"name": format!("pod-{number}"), "labels": labels},
            "spec": {"nodeName": format!("node-{}", number / 30), "containers": [container]},
        });
        send(api, Method::POST, &format!("{path}/pods"), &pod).await?;
        let status = json!({"phase": "Running", "podIP": format!("10.200.{}.{}", number / 250, 1 + number % 250)});
        send(api, Method::PATCH, &format!("{}/status", pod_path(number)), &json!({"status": status})).await?;
    }
    Ok(())
}

fn pod_path(number: u32) -> String {
    format!("/api/v1/namespaces/team-{}/pods/pod-{number}", number % NAMESPACES)
}

async fn send(api: &Client, method: Method, path: &str, body: &Value) -> anyhow::Result<()> {
    let format = if method == Method::PATCH { "application/strategic-merge-patch+json" } else { "application/json" };
    api.with_header("content-type", format)?.send(method, path, body.to_string().into()).await.map(drop)
}
