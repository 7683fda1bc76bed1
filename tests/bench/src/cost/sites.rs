//! Compares what a fleet of Kubernetes clusters costs in one Ringwood, with its edge sites, and in one Prometheus.

use std::collections::BTreeSet;
use std::ops::Range;
use std::time::Duration;

use anyhow::{Context, ensure};
use clap::value_parser;
use serde_json::{Value, json};
use stdx::Clock;

use super::corpus::Rules;
use super::targets::{Targets, Workload};
use super::usage::{Meter, sample_for};
use crate::harness::{
    LIFECYCLE, Layout, NO_RESULTS_CACHE, Programs, Setup, System, Table, Traffic, bytes_between_zones, escaped,
    percentile,
};

/// One site in this many is large, and has this many times the nodes.
const LARGE: usize = 10;
const GATEWAYS: usize = 2;
/// By default, meta waits for five minutes before each move that only evens out the load.
const BALANCE_SOON: &str = "--placement.shrink-tenants-after=1m";
/// Meta plans a move when the number of series has been steady for a minute, and orders the move after the minute of [`BALANCE_SOON`].
const LONGEST_PAUSE_BETWEEN_MOVES: Duration = Duration::from_secs(125);
/// The benchmark fails if sites still move this long after the start.
const SETTLING_LIMIT: Duration = Duration::from_mins(30);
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

/// The processes of Ringwood that share a row of the table.
struct Role {
    name: &'static str,
    /// The positions of the processes among Ringwood's servers.
    servers: Range<usize>,
}

/// The systems that are compared, and what is measured of Ringwood alone.
struct Comparison<'a> {
    /// Prometheus and Ringwood.
    systems: &'a [System<'a>; 2],
    roles: [Role; 4],
    /// What the scrapers of all sites send to the gateways.
    from_edges: Traffic,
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
        ingester_flags: &[BALANCE_SOON],
        querier_flags: &[LIFECYCLE, NO_RESULTS_CACHE],
        has_tls: true,
        is_like_chart: true,
        ..Setup::default()
    };
    let roles = [vec!["querier,ruler"; flags.queriers.into()], vec!["ingester"; flags.ingesters.into()]].concat();
    let [of_prometheus, of_centre] = configurations.each_ref().map(|configuration| format!("{configuration:#}"));
    let mut ringwood =
        System::start(programs, Layout::Cluster(roles.leak()), Setup { configuration: &of_centre, ..setup }).await?;
    let first_gateway = ringwood.servers.len();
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

    let servers = &systems[1].servers;
    let first_ingester = flags.queriers.into();
    let mut comparison = Comparison {
        systems: &systems,
        roles: [
            Role { name: "queriers", servers: 0..first_ingester },
            Role { name: "ingesters", servers: first_ingester..first_gateway },
            Role { name: "gateways", servers: first_gateway..first_edge },
            Role { name: "edges", servers: first_edge..servers.len() },
        ],
        from_edges: Traffic::new(servers[first_edge..].iter().map(|it| it.process.id()).collect(), gateways),
    };
    let seconds = u64::from(flags.intervals) * interval;
    let interval = Duration::from_secs(interval);
    let table = Table::new(&format!("{} sites", flags.sites), &["Prometheus", "Ringwood", "ratio"]);
    wait_until_sites_stay(&systems[1], interval).await?;
    comparison.measure("scraping", seconds, &table).await?;
    let series = systems[1].client().number("sum(scrape_samples_post_metric_relabeling)").await?;
    table.row("scraped series", [String::new(), series.to_string()]);
    let rules = Rules::load()?;
    for (system, configuration) in systems.iter().zip(&mut configurations) {
        configuration["rule_files"] = serde_json::to_value(&rules.files)?;
        for at in system.with_role("ruler") {
            system.servers[at].reload(&format!("{configuration:#}")).await?;
        }
    }
    // The first evaluations of rules define their series.
    Clock::system().sleep(3 * interval + Duration::from_secs(5)).await;
    comparison.measure("with rules", seconds, &table).await?;
    let held = series_of_ingesters(&systems[1]).await?;
    let in_all: f64 = held.iter().sum();
    let fullest = held.iter().copied().fold(0.0, f64::max) * held.len() as f64 / in_all;
    // Beside the replicas, this counts the copies that moved sites have left in their former shards.
    table.row("series in all ingesters", [String::new(), in_all.to_string()]);
    table.row("fullest ingester, multiple of the mean", [String::new(), format!("{fullest:.2}")]);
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

/// Waits until the sites of a new fleet have stopped moving to other slots. A site that has moved sends all its labels again, so
/// a measurement before that time would depend on how many moves happen to fall into it.
async fn wait_until_sites_stay(ringwood: &System<'_>, interval: Duration) -> anyhow::Result<()> {
    let clock = Clock::system();
    let start = clock.now();
    let (mut moves, mut last_move_at) = (0, start);
    // A site has all its series only after an interval, and sends its first full rows in the intervals after a move.
    while clock.now() - last_move_at < (LONGEST_PAUSE_BETWEEN_MOVES + interval).max(3 * interval) {
        ensure!(last_move_at - start < SETTLING_LIMIT, "sites still move {SETTLING_LIMIT:?} after the start");
        clock.sleep(Duration::from_secs(5)).await;
        let ordered = moves_ordered(ringwood).await?;
        if ordered != moves {
            (moves, last_move_at) = (ordered, clock.now());
        }
    }
    Ok(())
}

/// How often meta has moved slots or sites since the start.
async fn moves_ordered(ringwood: &System<'_>) -> anyhow::Result<u64> {
    let status = ringwood.client().cluster_status().await?;
    status["slotMovesOrdered"].as_u64().context("the status lacks the number of moves")
}

impl Comparison<'_> {
    /// Measures both systems for some seconds, and prints the rows of this phase.
    async fn measure(&mut self, phase: &str, seconds: u64, table: &Table) -> anyhow::Result<()> {
        let [prometheus, ringwood] = self.systems;
        let mut sent_bytes = || anyhow::Ok([bytes_between_zones(&ringwood.zones)?, self.from_edges.poll()?]);
        let moves_before = moves_ordered(ringwood).await?;
        let sent_before = sent_bytes()?;
        let mut meters = [Meter::start(prometheus, None)?, Meter::start(ringwood, None)?];
        sample_for(seconds, &mut meters).await?;
        let sent_after = sent_bytes()?;
        let moves = moves_ordered(ringwood).await? - moves_before;

        let alone = |name: &str, value: String| table.row(&format!("{phase}, {name}"), [String::new(), value]);
        let by_role = |unit: &str, of: &dyn Fn(&Meter<'_>, Range<usize>) -> f64| {
            let totals = [0, 1].map(|at| of(&meters[at], 0..self.systems[at].servers.len()));
            compare(table, &format!("{phase}, {unit}"), totals);
            for Role { name, servers } in &self.roles {
                table.row(&format!("- {name}"), [String::new(), format!("{:.1}", of(&meters[1], servers.clone()))]);
            }
        };
        by_role("millicores", &|meter, processes| meter.millicores(processes));
        by_role("anonymous MiB", &|meter, processes| meter.mebibytes(processes));
        for (at, name) in ["kB/s between zones", "kB/s from the edges"].into_iter().enumerate() {
            let bytes = sent_after[at] as f64 - sent_before[at] as f64;
            alone(name, format!("{:.0}", bytes / 1e3 / seconds as f64));
        }
        alone("moves of sites", moves.to_string());
        let targets = [prometheus.client().number("sum(up)").await?, ringwood.client().number("sum(up)").await?];
        ensure!(
            targets[0] > 0.0 && targets[0] == targets[1],
            "{phase}: the systems have {targets:?} targets that are up"
        );
        Ok(())
    }
}

/// The number of series in all replicas of each ingester.
async fn series_of_ingesters(ringwood: &System<'_>) -> anyhow::Result<Vec<f64>> {
    let status = ringwood.client().cluster_status().await?;
    let of_node = |node: &Value| {
        node["replicas"].as_array()?.iter().map(|replica| replica["series"].as_f64()).sum::<Option<f64>>()
    };
    let series: Option<Vec<f64>> = status["nodes"].as_array().and_then(|nodes| nodes.iter().map(of_node).collect());
    series.context("the status lacks the series of a replica")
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
