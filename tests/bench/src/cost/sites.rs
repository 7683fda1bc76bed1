//! Compares what a fleet of Kubernetes clusters costs in one Ringwood, with its edge sites, and in one Prometheus.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::{Context, ensure};
use clap::value_parser;
use serde_json::{Value, json};
use stdx::Clock;

use super::corpus::Rules;
use super::targets::{Targets, Workload};
use crate::harness::{
    LIFECYCLE, Layout, MIB, Memory, NO_RESULTS_CACHE, Programs, Server, Setup, System, Table, Traffic,
    bytes_between_zones, escaped, percentile,
};

/// One site in this many is large, and has this many times the nodes.
const LARGE: usize = 10;
const GATEWAYS: usize = 2;
/// How often each query is asked.
const REPETITIONS: usize = 15;
const CPU: &str = r#"rate(container_cpu_usage_seconds_total{container!="",SITES}[5m])"#;
const JOIN: &str = "sum by (cluster, node) (sum by (cluster, namespace, pod) (CPU) * on (cluster, namespace, pod) group_left (node) kube_pod_info{SITES})";

/// Compares the costs of many Kubernetes clusters of two sizes, which send through gateways with mutual TLS. This needs the program `ss`.
#[derive(clap::Args)]
#[command(mut_arg("nodes", |nodes| nodes.default_value("3").help("The number of nodes of a small site. Every tenth site has ten times as many")))]
pub(crate) struct Flags {
    /// The number of sites.
    #[arg(long, default_value_t = 20, value_parser = value_parser!(u16).range(1..))]
    sites: u16,
    #[command(flatten)]
    workload: Workload,
    /// The number of ingesters.
    #[arg(long, default_value_t = 6, value_parser = value_parser!(u16).range(1..))]
    ingesters: u16,
    /// The number of queriers, which are rulers too.
    #[arg(long, default_value_t = 3, value_parser = value_parser!(u16).range(1..))]
    queriers: u16,
    /// For how many intervals scraping is measured, and then scraping with rules.
    #[arg(long, default_value_t = 6, value_parser = value_parser!(u32).range(1..))]
    intervals: u32,
    /// One more flag for the central processes of Ringwood, such as --shards=64. It can be repeated.
    #[arg(long, allow_hyphen_values = true)]
    flag: Vec<String>,
}

/// The scrapers of all sites, and what they send to the gateways.
struct Edges<'a> {
    servers: &'a [Server],
    traffic: Traffic,
}

pub(crate) async fn run(programs: &Programs, flags: &Flags) -> anyhow::Result<()> {
    let Workload { nodes, interval, .. } = flags.workload;
    let large = Workload { nodes: nodes * LARGE as u64, ..flags.workload };
    let pages = [Targets::serve(flags.workload)?, Targets::serve(large)?];
    let jobs_of = |site: usize| jobs_of_site(&pages[usize::from(site % LARGE == LARGE - 1)], site);
    let jobs: Vec<Vec<Value>> = (0..flags.sites.into()).map(jobs_of).collect();
    let period = format!("{interval}s");
    let global = json!({"scrape_interval": period, "scrape_timeout": period, "evaluation_interval": period});
    let mut configurations = [json!({"global": global, "scrape_configs": joined(&jobs)}), json!({"global": global})];

    let ringwood_flags: Vec<&str> = flags.flag.iter().map(String::as_str).collect();
    let setup = Setup {
        prometheus_flags: &[LIFECYCLE],
        ringwood_flags: &ringwood_flags,
        querier_flags: &[LIFECYCLE, NO_RESULTS_CACHE],
        has_tls: true,
        is_like_chart: true,
        ..Setup::default()
    };
    let roles = [vec!["querier,ruler"; flags.queriers.into()], vec!["ingester"; flags.ingesters.into()]].concat();
    let [of_prometheus, of_centre] = configurations.each_ref().map(|configuration| format!("{configuration:#}"));
    let mut ringwood =
        System::start(programs, Layout::Cluster(roles.leak()), Setup { configuration: &of_centre, ..setup }).await?;
    let mut gateways = Vec::new();
    for number in 0..GATEWAYS {
        gateways.push(ringwood.add_gateway(number, &[]).await?);
    }
    let first_edge = ringwood.servers.len();
    for (site, jobs) in jobs.iter().enumerate() {
        let configuration = format!("{:#}", json!({"global": global, "scrape_configs": jobs}));
        ringwood.add_edge(&name_of(site), &configuration, &gateways[site % GATEWAYS], &[]).await?;
    }
    let prometheus =
        System::start(programs, Layout::Prometheus, Setup { configuration: &of_prometheus, ..setup }).await?;
    let systems = [prometheus, ringwood];

    let table = Table::new(&format!("{} sites", flags.sites), &["Prometheus", "Ringwood", "ratio"]);
    let servers = &systems[1].servers[first_edge..];
    let mut edges =
        Edges { servers, traffic: Traffic::new(servers.iter().map(|it| it.process.id()).collect(), gateways) };
    measure("scraping", flags, &systems, &mut edges, &table).await?;
    let series = systems[1].client().number("sum(scrape_samples_post_metric_relabeling)").await?;
    table.row("scraped series", [String::new(), series.to_string()]);
    let rules = Rules::load()?;
    for (system, configuration) in systems.iter().zip(&mut configurations) {
        configuration["rule_files"] = serde_json::to_value(&rules.files)?;
        for at in system.with_role("ruler") {
            system.servers[at].reload(&format!("{configuration:#}")).await?;
        }
    }
    measure("with rules", flags, &systems, &mut edges, &table).await?;
    table.row("fullest ingester, multiple of the mean", [String::new(), format!("{:.2}", fullest(&systems[1]).await?)]);
    compare_queries(&systems, &table).await
}

fn name_of(site: usize) -> String {
    format!("site-{site}")
}

fn jobs_of_site(pages: &Targets, site: usize) -> Vec<Value> {
    let mut jobs = pages.scrape_configs.clone();
    for group in jobs.iter_mut().filter_map(|job| job["static_configs"].as_array_mut()).flatten() {
        group["labels"]["cluster"] = json!(name_of(site));
    }
    jobs
}

/// One job of each name, with the targets of all sites.
fn joined(sites: &[Vec<Value>]) -> Vec<Value> {
    let of_all = |(at, first): (usize, &Value)| {
        let groups = sites.iter().filter_map(|jobs| jobs[at]["static_configs"].as_array()).flatten();
        let mut job = first.clone();
        job["static_configs"] = groups.cloned().collect();
        job
    };
    sites[0].iter().enumerate().map(of_all).collect()
}

fn compare(table: &Table, name: &str, [base, own]: [f64; 2]) {
    table.row(name, [format!("{base:.1}"), format!("{own:.1}"), format!("{:.2}", own / base)]);
}

/// Waits for the steady state, and measures some intervals.
async fn measure(
    phase: &str,
    flags: &Flags,
    systems: &[System<'_>; 2],
    edges: &mut Edges<'_>,
    table: &Table,
) -> anyhow::Result<()> {
    let clock = Clock::system();
    let interval = Duration::from_secs(flags.workload.interval);
    clock.sleep(3 * interval + Duration::from_secs(5)).await;
    let mut read = || {
        let of_edges = edges.servers.iter().map(Server::cpu_ms).sum::<anyhow::Result<f64>>()?;
        let [between_zones, sent] = [bytes_between_zones(&systems[1].zones)?, edges.traffic.poll()?];
        anyhow::Ok([systems[0].cpu_ms()?, systems[1].cpu_ms()?, of_edges, between_zones as f64, sent as f64])
    };
    let before = read()?;
    let length = flags.intervals * interval;
    clock.sleep(length).await;
    let after = read()?;
    let [base, own, of_edges, between_zones, sent] =
        std::array::from_fn(|at| (after[at] - before[at]) / length.as_secs_f64());
    compare(table, &format!("{phase}, millicores"), [base, own]);
    let alone = |name: &str, value: f64| table.row(&format!("{phase}, {name}"), [String::new(), format!("{value:.0}")]);
    alone("millicores of the edges", of_edges);
    alone("kB/s between zones", between_zones / 1e3);
    alone("kB/s from the edges", sent / 1e3);
    let memory = [systems[0].bytes(Memory::Anonymous)?, systems[1].bytes(Memory::Anonymous)?];
    compare(table, &format!("{phase}, anonymous MiB"), memory.map(|bytes| bytes / MIB));
    let targets = [systems[0].client().number("sum(up)").await?, systems[1].client().number("sum(up)").await?];
    ensure!(targets[0] > 0.0 && targets[0] == targets[1], "{phase}: the systems have {targets:?} targets that are up");
    Ok(())
}

/// The series of the ingester that has the most, as a multiple of the mean.
async fn fullest(ringwood: &System<'_>) -> anyhow::Result<f64> {
    let status = ringwood.client().cluster_status().await?;
    let of_node = |node: &Value| {
        node["replicas"].as_array()?.iter().map(|replica| replica["series"].as_f64()).sum::<Option<f64>>()
    };
    let series: Option<Vec<f64>> = status["nodes"].as_array().and_then(|nodes| nodes.iter().map(of_node).collect());
    let series = series.context("the status lacks the series of a replica")?;
    Ok(series.iter().copied().fold(0.0, f64::max) * series.len() as f64 / series.iter().sum::<f64>())
}

async fn compare_queries(systems: &[System<'_>; 2], table: &Table) -> anyhow::Result<()> {
    let one = format!("cluster={:?}", name_of(0));
    let pods = escaped(&format!("topk(1, {})", CPU.replace("SITES", &one)));
    let busiest = systems[0].client().data(&format!("/api/v1/query?query={pods}")).await?;
    let pod = busiest["result"][0]["metric"]["pod"].as_str().context("the first site has no pod")?;
    let of_pod = format!("{one},pod={pod:?}");
    let all = r#"cluster!="""#;
    let time = Clock::system().wall_ms() / 1000 - 10;
    for (name, query, sites) in [
        ("one pod", "sum(CPU)", &*of_pod),
        ("a join within one site", JOIN, &*one),
        ("a sum over all sites", "sum by (cluster) (CPU)", all),
        ("a join over all sites", JOIN, all),
    ] {
        let path =
            format!("/api/v1/query?query={}&time={time}", escaped(&query.replace("CPU", CPU).replace("SITES", sites)));
        let (base, expected) = cpu_ms(&systems[0], &path).await?;
        let (own, series) = cpu_ms(&systems[1], &path).await?;
        ensure!(
            expected > 0 && series == expected,
            "{name}: Prometheus returns {expected} series, and Ringwood {series}"
        );
        compare(table, &format!("{name}, CPU ms"), [base, own]);
    }
    Ok(())
}

/// The CPU time of a query in the processes that answer it, and the number of its series. Scrapes and rules go on meanwhile, so the
/// least time counts.
async fn cpu_ms(system: &System<'_>, path: &str) -> anyhow::Result<(f64, usize)> {
    let answering = [system.with_role("querier"), system.with_role("ingester")].concat();
    let answering: BTreeSet<usize> = answering.into_iter().collect();
    let spent = || answering.iter().map(|at| system.servers[*at].cpu_ms()).sum::<anyhow::Result<f64>>();
    let mut times = Vec::new();
    let mut series = 0;
    for _ in 0..REPETITIONS {
        let before = spent()?;
        series = system.client().data(path).await?["result"].as_array().map_or(0, Vec::len);
        times.push(spent()? - before);
    }
    Ok((percentile(&mut times, 0), series))
}
