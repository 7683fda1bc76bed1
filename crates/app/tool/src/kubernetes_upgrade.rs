//! `ringwood tool kubernetes-upgrade`: the steps of an upgrade that Helm can't take.

mod left_behind;
mod level;
mod memory;
mod release;
mod replicas;
mod stand_in;
mod volumes;

use std::process::ExitCode;

use anyhow::{Context, Result, anyhow, bail};
use clap::Args;
use ctl::BucketSettings;
use kubernetes::Requests;
use serde_json::Value;
use shared_flags::setting;
use stdx::Clock;

use self::release::Release;
use self::volumes::{Change, Claims};
use crate::kubernetes_certificates::Secrets;

/// The default of `--replication-factor`.
const REPLICATION_FACTOR: u64 = 3;
/// How many ingesters can drain within `--drain-seconds`: a cluster moves only a few shards at a time.
const DRAINED_AT_ONCE: u64 = 3;

/// The arguments.
#[derive(Debug, Args)]
pub(crate) struct Options {
    /// Namespace of the release.
    #[arg(long)]
    namespace: String,
    /// Prefix of the names of its StatefulSets, which are PREFIX-COMPONENT.
    #[arg(long)]
    prefix: String,
    /// Number of ingesters after the upgrade.
    #[arg(long)]
    ingesters: Option<u64>,
    /// Time in which three ingesters can drain. Removing more is refused, unless their pods have a longer grace period.
    #[arg(long)]
    drain_seconds: Option<u64>,
    /// Label that all pods of the release have. Can be specified multiple times.
    #[arg(long = "label", required = true, value_name = "NAME=VALUE", value_parser = setting)]
    labels: Vec<(String, String)>,
    /// Service account of a component after the upgrade. A change is refused. Can be specified multiple times.
    #[arg(long = "account", value_name = "COMPONENT=NAME", value_parser = setting)]
    accounts: Vec<(String, String)>,
    /// Memory limit of a component after the upgrade. One that falls below what a pod uses is refused. Can be specified multiple times.
    #[arg(long = "memory-limit", value_name = "COMPONENT=SIZE", value_parser = setting)]
    memory_limits: Vec<(String, String)>,
    /// Claim of Grafana's database after the upgrade.
    #[arg(long)]
    grafana_claim: Option<String>,
    /// Folder of the database on that claim.
    #[arg(long)]
    grafana_sub_path: Option<String>,
    /// Claim or service account that the release may stop using, as pvc/NAME or serviceaccount/NAME. Can be specified multiple times.
    #[arg(long, value_name = "OBJECT")]
    leave_behind: Vec<String>,
    /// Token for the HTTP API of the release's processes, if they have access control.
    #[arg(long, env = "RINGWOOD_PROCESS_TOKEN", hide_env_values = true)]
    process_token: Option<String>,
    /// Spec of the claims of a component after the upgrade as JSON, or {} for none. Pending claims that differ from it are replaced.
    /// Can be specified multiple times.
    #[arg(long = "claim", value_name = "COMPONENT=SPEC", value_parser = claim)]
    claims: Vec<(String, Value)>,
    /// Workload whose number of pods Helm sets, even after `kubectl scale`. Can be specified multiple times.
    #[arg(long, value_name = "RESOURCE/NAME")]
    replicas_of: Vec<String>,
    /// Accept smaller sizes, which apply only to new volumes. Do not check the feature level, accounts, memory limits and unused claims.
    #[arg(long)]
    rollback: bool,
    /// Object storage after the upgrade. If the release has a stand-in for it, its objects are copied there.
    #[arg(long = "bucket.url")]
    bucket_url: Option<String>,
    #[command(flatten)]
    settings: BucketSettings,
}

fn claim(text: &str) -> Result<(String, Value)> {
    let (component, spec) = setting(text)?;
    let spec = serde_json::from_str(&spec).map_err(|error| anyhow!("the spec is not a JSON object: {error}"))?;
    Ok((component, Value::Object(spec)))
}

/// A StatefulSet before the upgrade.
struct StatefulSet {
    requests: Requests,
    namespace: String,
    name: String,
    path: String,
    spec: Value,
}

impl StatefulSet {
    /// `None` if it does not exist: Argo CD runs this command before the first installation, too.
    async fn read(requests: &Requests, options: &Options, component: &str) -> Result<Option<Self>> {
        let namespace = options.namespace.clone();
        let name = format!("{}-{component}", options.prefix);
        let path = format!("/apis/apps/v1/namespaces/{namespace}/statefulsets/{name}");
        let object = requests.get(&path).await.with_context(|| format!("read StatefulSet {name}"))?;
        Ok(object.map(|object| Self {
            requests: requests.clone(),
            namespace,
            name,
            path,
            spec: object["spec"].clone(),
        }))
    }
}

/// Checks the new values, and then changes what they need. Each step can be repeated.
pub(crate) async fn run(options: &Options) -> Result<ExitCode> {
    let clock = Clock::system();
    let requests = Requests::in_cluster(&clock)?;
    if !options.rollback {
        check_release(&requests, options, &clock).await?;
    }
    if let Some(wanted) = options.ingesters
        && let Some(set) = StatefulSet::read(&requests, options, "ingester").await?
    {
        check_ingesters(&set.spec, wanted)?;
        if let Some(drain_seconds) = options.drain_seconds {
            check_grace_period(&set.spec, wanted, drain_seconds)?;
        }
    }
    let mut changes = Vec::new();
    for (component, wanted) in &options.claims {
        if let Some(set) = StatefulSet::read(&requests, options, component).await? {
            changes.extend(Change::plan(set, wanted, options.rollback).await?);
        }
    }
    for change in &changes {
        change.enlarge_claims().await?;
    }
    if let Some(store) = StatefulSet::read(&requests, options, "store").await? {
        let secrets = Secrets::new(requests.clone(), &options.namespace, &options.prefix);
        match &options.bucket_url {
            Some(_) if Claims::list(&store).await?.are_all_pending() => {
                println!("{} has never had a volume", store.name)
            }
            Some(url) => stand_in::move_to(&ctl::open(url, &options.settings)?, &store, &secrets, &clock).await?,
            None => {
                // An upgrade that named a bucket may have been given up.
                stand_in::set_read_only(&store, false).await?;
                stand_in::accept_generated_key(&store, &secrets).await?;
            }
        }
    }
    for workload in &options.replicas_of {
        replicas::return_to_helm(&requests, &options.namespace, workload).await?;
    }
    // This is last, because pods have no controller until Helm goes on.
    for change in &changes {
        change.release_pods(&clock).await?;
        change.delete_pending_claims().await?;
    }
    println!("the release is ready for the new values");
    Ok(ExitCode::SUCCESS)
}

/// Refuses an upgrade that would stall or lose something.
///
/// The error has all reasons at once, because the memory of pods can't be measured after they are stopped for the first reason.
async fn check_release(requests: &Requests, options: &Options, clock: &Clock) -> Result<()> {
    let release = Release::read(requests, options, clock).await?;
    let mut reasons = Vec::from_iter(level::check(&release, &options.namespace).await);
    reasons.extend(left_behind::check(&release, options));
    reasons.extend(memory::check(&release, &options.memory_limits).await?);
    if !reasons.is_empty() {
        bail!("the upgrade is refused, and nothing has changed.\n\n{}", reasons.join("\n\n"));
    }
    Ok(())
}

/// Refuses to remove ingesters whose replicas have no other place. 0 only stops the cluster.
fn check_ingesters(spec: &Value, wanted: u64) -> Result<()> {
    let arguments = spec["template"]["spec"]["containers"][0]["args"].as_array().into_iter().flatten();
    let mut factors = arguments.filter_map(|flag| flag.as_str()?.strip_prefix("--replication-factor=")?.parse().ok());
    let needed = factors.next().unwrap_or(REPLICATION_FACTOR).min(spec["replicas"].as_u64().unwrap_or(1));
    if (1..needed).contains(&wanted) {
        bail!("ingester.replicas: {wanted} is too few for the {needed} replicas of each shard");
    }
    Ok(())
}

/// Refuses to remove more ingesters than can drain before their pods are killed.
fn check_grace_period(spec: &Value, wanted: u64, drain_seconds: u64) -> Result<()> {
    let present = spec["replicas"].as_u64().unwrap_or(1);
    let fewest = present.saturating_sub(DRAINED_AT_ONCE);
    let period = spec["template"]["spec"]["terminationGracePeriodSeconds"].as_u64().unwrap_or(0);
    if (1..fewest).contains(&wanted) && period <= drain_seconds {
        bail!(
            "ingester.replicas: the grace period of {period} seconds suffices to drain three ingesters at a time. Go from \
             {present} to {fewest} first, or raise ingester.terminationGracePeriodSeconds in an upgrade before this one"
        );
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn every_replica_of_a_shard_needs_an_ingester() {
        let allows = |now: u64, wanted, flag: &str| {
            let spec = json!({"replicas": now, "template": {"spec": {"containers": [{"args": [flag]}]}}});
            check_ingesters(&spec, wanted).is_ok()
        };
        assert!(allows(6, 3, "") && allows(3, 0, "") && allows(1, 1, "") && allows(3, 1, "--replication-factor=1"));
        assert!(!allows(3, 1, "") && !allows(6, 4, "--replication-factor=5"));
    }

    #[test]
    fn more_than_three_ingesters_need_a_longer_grace_period() {
        let check = |wanted, period: u64| {
            let spec = json!({"replicas": 9, "template": {"spec": {"terminationGracePeriodSeconds": period}}});
            check_grace_period(&spec, wanted, 1320)
        };
        for (wanted, period) in [(6, 1320), (12, 1320), (0, 1320), (3, 7200)] {
            check(wanted, period).unwrap();
        }
        assert!(check(5, 1320).unwrap_err().to_string().contains("Go from 9 to 6 first"));
    }
}
