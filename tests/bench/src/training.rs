//! The work of a fleet, for the profile of `deploy/optimize`: edge sites, a gateway, and rules by site.
//!
//! The compiler takes code that the profile lacks for rarely used. `cost::sites` is no substitute, because it needs the shared data.

use std::time::Duration;

use anyhow::ensure;
use serde_json::json;
use stdx::Clock;

use crate::harness::{Exporters, Layout, Pages, Polling, Programs, Setup, System};

const SITES: usize = 8;
const TARGETS_PER_SITE: usize = 30;
const INTERVAL_MS: u64 = 3000;
const DURATION: Duration = Duration::from_secs(60);
const CENTRE: Layout = Layout::Cluster(&["querier,ruler", "ingester", "ingester", "ingester", "ingester"]);
/// The forms that the rules for Kubernetes have most often.
const RULES: &str = include_str!("training/rules.yml");

pub(crate) async fn run(programs: &Programs) -> anyhow::Result<()> {
    let pages = Pages { targets: TARGETS_PER_SITE, series: 200, are_nodes: true, churn_seconds: Some(600) };
    let exporters = Exporters::start(programs, pages, None).await?;
    let folder = tempfile::tempdir()?;
    let rules = folder.path().join("rules.yml");
    std::fs::write(&rules, RULES)?;
    let configuration = json!({"global": {"evaluation_interval": format!("{INTERVAL_MS}ms")}, "rule_files": [rules]});
    let configuration = &configuration.to_string();
    let setup = Setup { configuration, has_tls: true, is_like_chart: true, ..Setup::default() };
    let mut system = System::start(programs, CENTRE, setup).await?;
    let gateway = system.add_gateway(0, &[]).await?;
    for site in 0..SITES {
        system.add_edge(&format!("site-{site}"), &exporters.configuration(INTERVAL_MS, ""), &gateway, &[]).await?;
    }

    let client = system.client();
    let has_all = async || Ok(client.number("count(cluster:node_cpu:ratio)").await? == SITES as f64);
    Polling::each_second_for(120).until("all sites have recorded series", has_all).await?;
    Clock::system().sleep(DURATION).await;
    let failures = client.metrics().await?.sum("prometheus_rule_evaluation_failures_total")?;
    ensure!(failures == 0.0, "{failures} evaluations of rules have failed");
    // A scraper waits for its gateway when it ends.
    system.servers.reverse();
    system.end()
}
