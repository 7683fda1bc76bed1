//! `ringwood tool check-cluster`.

use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Result, anyhow, bail};
use api::Health;
use bucket::Usability;
use clap::Args;
use cluster_status::{ClusterStatus, ScraperStatus};
use ctl::BucketSettings;
use model::TenantId;
use serde::Deserialize;
use shared_flags::duration;
use stdx::{Backoff, Clock, Rng, error_chain};

use crate::client::Client;

/// The longest pause before failed checks are repeated.
const LONGEST_PAUSE: Duration = Duration::from_secs(3);

/// The arguments.
#[derive(Debug, Args)]
pub(crate) struct Options {
    /// HTTP URL of a process with the role querier.
    #[arg(long, env = "RINGWOOD_URL", hide_env_values = true, default_value = "http://localhost:9090")]
    url: String,
    /// The same as --url, which it overrides.
    #[arg(long, env = "RINGWOOD_SERVER", hide_env_values = true)]
    server: Option<String>,
    /// HTTP client configuration file, as `promtool` takes it: credentials and TLS settings.
    #[arg(long = "http.config.file", env = "RINGWOOD_HTTP_CONFIG_FILE")]
    http_config: Option<PathBuf>,
    /// Tenant whose targets and samples are checked. Default: that of the user, or `anonymous`.
    #[arg(long, value_parser = shared_flags::tenant)]
    tenant: Option<TenantId>,
    /// Name of a scrape configuration that must have a target that is up. Can be specified multiple times.
    #[arg(long = "job")]
    jobs: Vec<String>,
    /// How long to wait for the first scrapes.
    #[arg(long, default_value = "90s", value_parser = duration)]
    wait: Duration,
    /// Object storage in which an object is written, read and deleted.
    #[arg(long = "bucket.url", env = "RINGWOOD_BUCKET_URL", hide_env_values = true)]
    bucket_url: Option<String>,
    #[command(flatten)]
    settings: BucketSettings,
}

/// What the checks read of a target in `/api/v1/targets`.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct ActiveTarget {
    scrape_pool: String,
    scrape_url: String,
    health: Health,
    last_error: String,
}

/// What a check has found, whether it has passed or failed.
type Finding = Result<String>;

/// Prints a line for each check.
pub(crate) async fn run(options: &Options) -> Result<ExitCode> {
    let url = options.server.as_ref().unwrap_or(&options.url);
    let header = options.tenant.as_ref().map(|tenant| ("X-Scope-OrgID".to_owned(), tenant.to_string()));
    let client = Client::new(url, header.as_slice(), options.http_config.as_deref())?;
    // A request for a tenant gets no status of the cluster.
    let operator = Client::new(url, &[], options.http_config.as_deref())?;
    let clock = Clock::system();
    let deadline = clock.now() + options.wait;
    let mut backoff = Backoff::up_to(LONGEST_PAUSE);
    let mut findings = loop {
        let mut findings = check_targets(&client, &options.jobs).await.unwrap_or_else(|why| vec![Err(why)]);
        findings.push(check_query(&client).await);
        findings.push(cluster_status(&operator).await.and_then(|status| check_owners(&status)));
        if findings.iter().all(Result::is_ok) || clock.now() >= deadline {
            break findings;
        }
        clock.sleep(backoff.next_pause()).await;
    };
    if let Some(url) = &options.bucket_url {
        let probe = ctl::open(url, &options.settings)?.probe(&Rng::from_entropy().u64().to_string()).await;
        let text = format!("bucket {url}: {}", probe.message);
        findings.push(if probe.usability == Usability::Good { Ok(text) } else { Err(anyhow!(text)) });
    }
    for finding in &findings {
        match finding {
            Ok(text) => println!("ok      {text}"),
            Err(error) => println!("FAILED  {}", error_chain(error.as_ref())),
        }
    }
    Ok(if findings.iter().all(Result::is_ok) { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

async fn check_targets(client: &Client, jobs: &[String]) -> Result<Vec<Finding>> {
    let answer = client.get("/api/v1/targets?state=active").await?;
    let targets = Vec::<ActiveTarget>::deserialize(&answer["data"]["activeTargets"]);
    let targets = targets.map_err(|error| anyhow!("targets: {error} in {answer}"))?;
    Ok(jobs.iter().map(|job| check_job(job, &targets)).collect())
}

fn check_job(job: &str, targets: &[ActiveTarget]) -> Finding {
    let own: Vec<_> = targets.iter().filter(|target| target.scrape_pool == job).collect();
    if own.is_empty() {
        bail!("job {job}: no targets");
    }
    let up = own.iter().filter(|target| target.health == Health::Up).count();
    let mut text = format!("job {job}: {up} of {} targets are up", own.len());
    // Only the scraper that owns the target may lack the credentials.
    let is_denied = |error: &str| ["status 401", "status 403"].iter().any(|status| error.contains(status));
    let denied = own.iter().find(|target| is_denied(&target.last_error));
    if let Some(down) = denied.or_else(|| own.iter().find(|target| target.health == Health::Down)) {
        text += &format!("; {:?} fails with {:?}", down.scrape_url, down.last_error);
    }
    if up > 0 && denied.is_none() { Ok(text) } else { Err(anyhow!(text)) }
}

async fn cluster_status(client: &Client) -> Result<ClusterStatus> {
    let answer = client.get("/api/v1/status/cluster").await?;
    ClusterStatus::from_json(answer["data"].clone()).map_err(|error| anyhow!("cluster status: {error} in {answer}"))
}

/// The scrapers of each ring must own as many targets together as each of them has discovered.
fn check_owners(status: &ClusterStatus) -> Finding {
    if status.is_stale {
        bail!("meta has no leader: see `ringwood ctl status`");
    }
    for ScraperStatus { ring, name, discovered, .. } in &status.scrapers {
        let owned: u32 = status.scrapers.iter().filter(|other| other.ring == *ring).map(|other| other.targets).sum();
        if *discovered != owned {
            bail!("scraper {name:?} has discovered {discovered} targets, but its ring scrapes {owned}");
        }
    }
    Ok("each target has one scraper".to_owned())
}

async fn check_query(client: &Client) -> Finding {
    let answer = client.get_with("/api/v1/query", &[("query", "count(up)")]).await?;
    match answer["data"]["result"][0]["value"][1].as_str() {
        Some(count) => Ok(format!("a query finds samples of {count} targets")),
        None => Err(anyhow!("the query count(up) finds no samples: {answer}")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn target(pool: &str, health: Health, error: &str) -> ActiveTarget {
        let scrape_pool = pool.to_owned();
        let scrape_url = format!("http://{pool}");
        ActiveTarget { scrape_pool, scrape_url, health, last_error: error.to_owned() }
    }

    #[test]
    fn a_target_needs_one_owner_with_its_credentials() {
        let scraper = |targets| ScraperStatus { targets, discovered: 5, ..ScraperStatus::default() };
        let status =
            |owned: [u32; 2]| ClusterStatus { scrapers: owned.map(scraper).into(), ..ClusterStatus::default() };
        assert_eq!([[2, 3], [3, 3], [2, 2]].map(|owned| check_owners(&status(owned)).is_ok()), [true, false, false]);
        let denied = target("a", Health::Unknown, "server returned HTTP status 401 Unauthorized");
        assert!(check_job("a", &[target("a", Health::Up, ""), denied]).is_err());
    }

    #[test]
    fn a_job_needs_a_target_that_is_up() {
        let targets = [target("a", Health::Up, ""), target("b", Health::Down, "401")];
        assert_eq!(check_job("a", &targets).unwrap(), "job a: 1 of 1 targets are up");
        assert!(check_job("b", &targets).unwrap_err().to_string().ends_with(r#""http://b" fails with "401""#));
        assert_eq!(check_job("c", &targets).unwrap_err().to_string(), "job c: no targets");
    }
}
