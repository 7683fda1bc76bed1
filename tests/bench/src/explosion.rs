//! A label explodes at one site of a fleet whose processes have memory limits, and is rolled back.

mod limits;
mod pods;

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, ensure};
use clap::value_parser;
use serde_json::json;
use stdx::Clock;

use self::limits::Limits;
use self::pods::{EXPLODING_SITE, PODS_PER_SITE, Pods, Sizes, Stage, name_of};
use crate::harness::{Client, Layout, Polling, Programs, Setup, System, Table};

const ROLES: &[&str] = &["querier,ruler", "ingester", "ingester", "ingester"];
/// The memory of a querier in `docs/operate/sizing.md`.
const QUERIER_MIB: u64 = 2048;
/// The memory of the gateway, and of the scraper of a site that does not explode.
const EDGE_MIB: u64 = 512;
/// What ingesters charge for each series.
const SERIES_BYTES: f64 = 600.0;
/// How long the benchmark waits for room after the rollback.
const ROOM: Polling = Polling { pause: Duration::from_secs(2), timeout: Duration::from_secs(120) };
/// How long the last scrapes may take to be stored.
const DELIVERY_LIMIT: Duration = Duration::from_secs(20);
/// The first group gets new series with each new pod. The second group reads the exploding metric.
const RULES: &str = r#"groups:
- name: pods
  rules:
  - {record: "instance:requests:rate1m", expr: "sum by (cluster, instance) (rate(app_0_total[1m]))"}
  - {record: "cluster:up:count", expr: "count by (cluster) (up)"}
  - {alert: PodDown, expr: "up == 0"}
- name: logins
  rules:
  - {record: "cluster:logins:rate1m", expr: "sum by (cluster) (rate(logins_total[1m]))"}
"#;

/// Lets a label explode at one edge site, while the other sites get new pods and rules run. It fails if a process exceeds its memory
/// limit, if the other sites lose anything, or if there is no room two minutes after the rollback.
#[derive(clap::Args)]
pub(crate) struct Flags {
    /// The number of sites, including the one that explodes.
    #[arg(long, default_value_t = 10, value_parser = value_parser!(u64).range(2..))]
    sites: u64,
    /// The number of series of all sites before the explosion.
    #[arg(long, default_value_t = 300_000)]
    series: u64,
    /// How many more series the exploding site offers.
    #[arg(long, default_value_t = 5_000_000)]
    exploding_series: u64,
    /// The interval of scrapes and rules, in seconds.
    #[arg(long, default_value_t = 15, value_parser = value_parser!(u64).range(1..))]
    interval: u64,
    /// For how many intervals the explosion lasts.
    #[arg(long, default_value_t = 8, value_parser = value_parser!(u32).range(2..))]
    intervals: u32,
    /// The memory of each ingester, in MiB. By default what docs/operate/sizing.md gives for --series.
    #[arg(long)]
    ingester_mib: Option<u64>,
    /// The memory of the exploding site's scraper, in MiB. By default that of other scrapers, and 1,500 bytes for each exploding series.
    #[arg(long)]
    exploding_scraper_mib: Option<u64>,
    /// An absolute path of an empty folder, in which the data and the logs are kept. By default they are removed.
    #[arg(long)]
    folder: Option<PathBuf>,
}

/// Numbers of series and samples.
#[derive(Clone, Copy, Default, PartialEq)]
struct Amount {
    series: f64,
    samples: f64,
}

pub(crate) async fn run(programs: &Programs, flags: &Flags) -> anyhow::Result<()> {
    let series_per_pod = flags.series / (flags.sites * PODS_PER_SITE);
    ensure!(series_per_pod > 0, "--series must be at least {PODS_PER_SITE} for each site");
    let files = tempfile::tempdir()?;
    let sizes = Sizes { sites: flags.sites, series_per_pod, exploding_series: flags.exploding_series };
    let pods = Pods::serve(sizes, files.path())?;
    let mut limits = Limits::default();
    let system = start(programs, flags, &pods, files.path(), &mut limits).await?;
    let outcome = tokio::select! {
        outcome = explode(flags, &system, &pods) => outcome,
        // The processes are killed when the system is dropped.
        exceeded = limits.watch(&system.servers) => Err(exceeded),
    };
    limits.print();
    outcome
}

/// Starts the centre, a gateway, and a scraper for each site. `limits` gets the limit of each process, in the order of the system.
async fn start<'a>(
    programs: &'a Programs,
    flags: &Flags,
    pods: &Pods,
    files: &Path,
    limits: &mut Limits,
) -> anyhow::Result<System<'a>> {
    let period = format!("{}s", flags.interval);
    let global = json!({"scrape_interval": period, "scrape_timeout": period, "evaluation_interval": period});
    let rules = files.join("rules.yml");
    std::fs::write(&rules, RULES)?;
    // Each of three ingesters has all series, and needs 2 GiB for a million, rounded up.
    let ingester_mib = flags.ingester_mib.unwrap_or((2 * flags.series).div_ceil(1_000_000) * 1024);
    let querier_flag = limits.add("querier and ruler", 1, QUERIER_MIB);
    let ingester_flag = limits.add("ingesters", 3, ingester_mib);
    let setup = Setup {
        configuration: &json!({"global": global, "rule_files": [rules]}).to_string(),
        folder: flags.folder.as_deref(),
        querier_flags: &[&querier_flag],
        ingester_flags: &[&ingester_flag],
        has_tls: true,
        is_like_chart: true,
        ..Setup::default()
    };
    let mut system = System::start(programs, Layout::Cluster(ROLES), setup).await?;
    let gateway = system.add_gateway(0, &[&limits.add("gateway", 1, EDGE_MIB)]).await?;
    let exploding_mib = flags.exploding_scraper_mib.unwrap_or(EDGE_MIB + ((flags.exploding_series * 1500) >> 20));
    let exploding_flag = limits.add("scraper of the exploding site", 1, exploding_mib);
    let other_flag = limits.add("scrapers of the other sites", flags.sites - 1, EDGE_MIB);
    for site in 0..flags.sites {
        let mut global = global.clone();
        global["external_labels"] = json!({"cluster": name_of(site)});
        let discovery = json!({"files": [pods.file_of(site)], "refresh_interval": "1s"});
        let configuration =
            json!({"global": global, "scrape_configs": [{"job_name": "app", "file_sd_configs": [discovery]}]});
        let flag = if site == EXPLODING_SITE { &exploding_flag } else { &other_flag };
        system.add_edge(&name_of(site), &configuration.to_string(), &gateway, &[flag]).await?;
    }
    Ok(system)
}

/// Runs the explosion and the rollback, and prints their figures.
async fn explode(flags: &Flags, system: &System<'_>, pods: &Pods) -> anyhow::Result<()> {
    let clock = Clock::system();
    let interval = Duration::from_secs(flags.interval);
    let client = system.client();
    let all_pods = (flags.sites * PODS_PER_SITE) as f64;
    let are_up = async || Ok(client.number("sum(up)").await? == all_pods);
    Polling::each_second_for(60 + 2 * flags.interval).until("all pods are up", are_up).await?;
    clock.sleep(interval).await;
    let rules_before = count_evaluations(client).await?;

    eprintln!("bench: the label explodes");
    pods.set_stage(Stage::Exploding);
    for number in 0..flags.intervals {
        clock.sleep(interval).await;
        // The last pods must be scraped before the rollback.
        if number % 2 == 0 && number + 2 <= flags.intervals {
            pods.add_to_other_sites()?;
        }
    }

    eprintln!("bench: the label is rolled back");
    let rolled_back = clock.now();
    let are_stored = roll_back(system, pods).await?;
    let room =
        ROOM.until("new series of the exploding site are stored", are_stored).await.map(|()| clock.now() - rolled_back);
    pods.set_stage(Stage::Closed);
    let rules_after = count_evaluations(client).await?;

    let table = Table::new("a label explosion", &["number"]);
    let row = |name: &str, value: f64| table.row(name, [format!("{value:.0}")]);
    let first_pods = format!(r#"{{cluster="{}", instance=~"pod-.*"}}"#, name_of(EXPLODING_SITE));
    let offered = client.number(&format!("sum(max_over_time(scrape_samples_scraped{first_pods}[1d]))")).await?;
    row("series that the exploding site scraped", offered);
    let (sent, lost) = count_losses(flags, system, pods).await?;
    row("series of the other sites", sent.series);
    row("- lost", lost.series);
    row("samples of the other sites", sent.samples);
    row("- lost", lost.samples);
    let names =
        ["evaluations of rules", "- failed", "missed evaluations of groups", "evaluations of groups that ran late"];
    for (name, (after, before)) in names.into_iter().zip(rules_after.into_iter().zip(rules_before)) {
        row(name, after - before);
    }
    let seconds =
        room.as_ref().map_or_else(|_| format!("over {}", ROOM.timeout.as_secs()), |it| it.as_secs().to_string());
    table.row("seconds until room is back", [seconds]);

    ensure!(lost == Amount::default(), "the other sites lost {} series and {} samples", lost.series, lost.samples);
    ensure!(offered >= flags.exploding_series as f64, "the exploding site scraped only {offered} series");
    room.map(drop)
}

/// Ends the explosion, and deploys new pods of the same metric at that site. They need a fifth of the heads, which is twice the
/// reserve. Returns the check of whether all their series are stored.
async fn roll_back(system: &System<'_>, pods: &Pods) -> anyhow::Result<impl AsyncFn() -> anyhow::Result<bool>> {
    let ingester = &system.servers[system.with_role("ingester")[0]];
    let limit_bytes = ingester.client.metrics().await?.sum("ringwood_ingester_head_memory_limit_bytes")?;
    let series = pods.roll_back((limit_bytes / SERIES_BYTES / 5.0) as u64)?;
    let client = system.client().clone();
    Ok(async move || Ok(client.number(r#"count(logins_total{instance=~"next-.*"})"#).await? == series as f64))
}

/// The numbers of all evaluations of rules, of those that failed, and of the missed and the late evaluations of groups.
async fn count_evaluations(ruler: &Client) -> anyhow::Result<[f64; 4]> {
    let metrics = ruler.metrics().await?;
    Ok([
        metrics.sum("ringwood_rule_evaluations_total")?,
        metrics.sum("ringwood_rule_evaluation_failures_total")?,
        metrics.sum("ringwood_rule_group_iterations_missed_total")?,
        // A group gets this series with its first late evaluation.
        metrics.sum("ringwood_rule_group_iterations_caught_up_total").unwrap_or(0.0),
    ])
}

/// What the sites that did not explode have offered, and how much of that is not stored.
async fn count_losses(flags: &Flags, system: &System<'_>, pods: &Pods) -> anyhow::Result<(Amount, Amount)> {
    let clock = Clock::system();
    let deadline = clock.now() + DELIVERY_LIMIT;
    let mut sent = Amount::default();
    let mut lost = Amount::default();
    for site in (0..flags.sites).filter(|site| *site != EXPLODING_SITE) {
        let name = name_of(site);
        let scraper =
            system.servers.iter().find(|server| server.name() == name).context("find the scraper of a site")?;
        let missed_scrapes = scraper.client.metrics().await?.sum("ringwood_scraper_missed_scrapes_total")?;
        let expected = pods.offered_by(site, missed_scrapes);
        let mut stored = count_stored(system.client(), &name).await?;
        while stored != expected && clock.now() < deadline {
            clock.sleep(Duration::from_secs(2)).await;
            stored = count_stored(system.client(), &name).await?;
        }
        ensure!(stored.samples <= expected.samples, "{name} has {} samples of {}", stored.samples, expected.samples);
        sent.series += expected.series;
        sent.samples += expected.samples;
        lost.series += expected.series - stored.series;
        lost.samples += expected.samples - stored.samples;
    }
    Ok((sent, lost))
}

/// The series of a site's pages and its series `up`, and the samples of its pages.
async fn count_stored(client: &Client, site: &str) -> anyhow::Result<Amount> {
    let samples = format!(r#"count_over_time({{__name__=~"app_.*", cluster="{site}"}}[1d])"#);
    let pods = client.number(&format!(r#"count(count_over_time(up{{cluster="{site}"}}[1d]))"#)).await?;
    Ok(Amount {
        series: pods + client.number(&format!("count({samples})")).await?,
        samples: client.number(&format!("sum({samples})")).await?,
    })
}
