//! Deletes series, and lists, cancels and begins deletions.

mod future;
mod time;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use anyhow::{Context, Result, bail};
use clap::{Args, Subcommand};
use cluster_state::{Deletion, LifecycleChange};
use model::{Labels, Matcher, Selector, TenantId, TimeRange, Timestamp};
use querier::Querier;
use runs::RemovedRecords;
use serde_json::json;
use stdx::{ByteSize, Rng};

use self::future::FutureSamples;
use self::time::shown;
use crate::cluster::{Cluster, failed};
use crate::flags::{BucketChoice, tenant};
use crate::matching::matching;
use crate::output::{CommandOutput, Consent, Output, confirm, progress};
use crate::table::Table;

/// How many metrics a preview lists.
const SHOWN_METRICS: usize = 10;

/// The arguments of `ctl delete-series`.
#[derive(Debug, Args)]
pub(crate) struct DeleteSeries {
    /// Selectors of the series, such as '{job="old"}'.
    #[arg(value_name = "SELECTOR", required = true, value_parser = selector)]
    selectors: Vec<Selector>,
    /// Tenant of the series.
    #[arg(long, default_value = TenantId::DEFAULT, value_parser = tenant)]
    tenant: TenantId,
    /// Time of the first sample to delete, as a date, RFC 3339 or Unix seconds. Default: no limit.
    #[arg(long, value_parser = shared_flags::time)]
    start: Option<Timestamp>,
    /// Time of the last sample to delete. Default: no limit. Samples that are scraped or pushed later stay.
    #[arg(long, value_parser = shared_flags::time)]
    end: Option<Timestamp>,
    #[command(flatten)]
    consent: Consent,
    #[command(flatten)]
    bucket: BucketChoice,
}

/// The commands of `ctl deletions`.
#[derive(Debug, Subcommand)]
pub(crate) enum DeletionsCommand {
    /// List the deletions that are not completed, with their progress.
    List {
        #[command(flatten)]
        bucket: BucketChoice,
    },
    /// Take back a deletion that has not begun. Its samples appear again.
    Cancel {
        /// Id of the deletion, as listed by `ctl deletions list`.
        #[arg(value_parser = |text: &str| u64::from_str_radix(text, 16))]
        id: u64,
        #[command(flatten)]
        bucket: BucketChoice,
    },
    /// Begin to remove the samples of a tenant's deletions from the bucket now. They can't be taken back afterwards.
    Clean {
        /// The tenant.
        #[arg(long, default_value = TenantId::DEFAULT, value_parser = tenant)]
        tenant: TenantId,
        /// Do not ask for confirmation.
        #[arg(long)]
        yes: bool,
        #[command(flatten)]
        bucket: BucketChoice,
    },
}

pub(crate) fn selector(text: &str) -> Result<Selector> {
    let matchers = promql::parse_selector(text, &promql::ParseOptions::default())?;
    if matchers.iter().all(Matcher::matches_empty) {
        bail!("a selector must have a matcher that does not match the empty string");
    }
    Ok(Selector(matchers.into()))
}

/// Shows what matches, and deletes it after a confirmation.
pub(crate) async fn delete_series(cluster: &Cluster, options: DeleteSeries, output: Output) -> Result<CommandOutput> {
    let DeleteSeries { selectors, tenant, start, end, consent: Consent { dry_run, yes }, bucket } = options;
    let asked = TimeRange::inclusive(start.unwrap_or(Timestamp::MIN), end.unwrap_or(Timestamp::MAX));
    if asked.is_empty() {
        bail!("--start is after --end");
    }
    let now_ms = cluster.clock.wall_ms();
    let range = asked.intersection(TimeRange::inclusive(Timestamp::MIN, Timestamp(now_ms)));
    let bucket = cluster.bucket(&bucket).await?;
    let querier = cluster.querier(bucket.clone()).await?;
    let future = FutureSamples::find(&querier, &tenant, &selectors, asked, now_ms).await?;
    if range.is_empty() && future.series.is_empty() {
        bail!("--start is after the present, {}, and no sample is more than ten minutes ahead of it", shown(now_ms));
    }
    let mut metrics: BTreeMap<String, (u64, Labels)> = BTreeMap::new();
    for (at, selector) in selectors.iter().enumerate().filter(|_| !range.is_empty()) {
        for (metric, (count, example)) in matching(&querier, &tenant, selector, &selectors[..at], range).await? {
            metrics.entry(metric).or_insert((0, example)).0 += count;
        }
    }
    let count: u64 = metrics.values().map(|(count, _)| count).sum();
    let mut report = json!({"series": count});
    let mut deletions = Vec::new();
    if count > 0 {
        let from = start.map(|start| format!("from {} ", shown(start.as_ms()))).unwrap_or_default();
        let until = shown(range.end().as_ms() - 1);
        let series = format!("{count} series of {} metrics of tenant {tenant}", metrics.len());
        progress(output, &format!("{}{series} have samples {from}up to {until}.", largest(metrics).to_text()));
    }
    let past = Arc::new(Deletion::request(Rng::from_entropy().u64(), tenant.clone(), selectors.clone(), range));
    let state = cluster.state().await?;
    let removed = RemovedRecords::read(&bucket, &state).await?;
    // No query finds these series, but an undo would bring them back.
    let reaches_removed = removed.of_tenant(&tenant).iter().any(|record| record.removed.may_have(&past));
    if reaches_removed {
        progress(output, "Data that retention has removed may have such samples, and lose them too.");
    }
    deletions.extend((count > 0 || reaches_removed).then(|| Arc::unwrap_or_clone(past)));
    if !future.series.is_empty() {
        progress(output, &future.preview());
        report["futureSeries"] = json!(future.series.len());
        deletions.extend(future.deletions(&tenant, &selectors, now_ms));
    }
    if deletions.is_empty() {
        return Ok(CommandOutput::good(report, format!("no series of tenant {tenant} matches\n")));
    }
    if dry_run {
        return Ok(CommandOutput::good(report, ""));
    }
    confirm(yes, "Delete these samples?")?;
    let ids: Vec<String> = deletions.iter().map(|deletion| format!("{:016x}", deletion.id)).collect();
    for (id, deletion) in ids.iter().zip(deletions) {
        let made = querier.change_deletions(&tenant, LifecycleChange::Delete(deletion)).await;
        made.map_err(|error| failed(&format!("make the deletion {id}"), &error))?;
    }
    report["id"] = json!(ids[0]);
    report["ids"] = json!(ids);
    let cancel: Vec<String> = ids.iter().map(|id| format!("`ringwood ctl deletions cancel {id}`")).collect();
    let text = format!("the samples are deleted; for 24 hours, {} brings them back\n", cancel.join(" with "));
    Ok(CommandOutput::good(report, text))
}

/// The metrics with the most series.
fn largest(metrics: BTreeMap<String, (u64, Labels)>) -> Table {
    let mut metrics: Vec<_> = metrics.into_iter().collect();
    metrics.sort_by_key(|(_, (count, _))| std::cmp::Reverse(*count));
    let mut table = Table::new(&["METRIC", "SERIES", "EXAMPLE"]);
    for (metric, (count, example)) in metrics.into_iter().take(SHOWN_METRICS) {
        table.row(vec![metric, count.to_string(), example.to_string()]);
    }
    table
}

pub(crate) async fn run(cluster: &Cluster, command: DeletionsCommand) -> Result<CommandOutput> {
    let (DeletionsCommand::List { bucket }
    | DeletionsCommand::Cancel { bucket, .. }
    | DeletionsCommand::Clean { bucket, .. }) = &command;
    let querier = cluster.querier(cluster.bucket(bucket).await?).await?;
    let lifecycle = cluster.state().await?.lifecycle.clone();
    match command {
        DeletionsCommand::List { .. } => list(&querier).await,
        DeletionsCommand::Cancel { id, .. } => {
            let deletion = lifecycle.deletions.iter().find(|deletion| deletion.id == id);
            let deletion = deletion.with_context(|| format!("there is no deletion {id:016x}: it may be completed"))?;
            let canceled = querier.change_deletions(&deletion.tenant, LifecycleChange::Cancel(id)).await;
            canceled.map_err(|error| failed("cancel the deletion", &error))?;
            Ok(CommandOutput::good(json!({"canceled": true}), "the deletion is canceled\n"))
        }
        DeletionsCommand::Clean { tenant, yes, .. } => {
            let pending = lifecycle.deletions_of(&tenant).filter(|deletion| !deletion.has_begun);
            let ids: BTreeSet<u64> = pending.map(|deletion| deletion.id).collect();
            if !ids.is_empty() {
                confirm(yes, &format!("{} deletions of tenant {tenant} can't be taken back afterwards.", ids.len()))?;
                cluster
                    .change_lifecycle("begin the deletions", LifecycleChange::Begin(ids.iter().copied().collect()))
                    .await?;
            }
            let text =
                format!("{} deletions have begun; `ringwood ctl deletions list` shows their progress\n", ids.len());
            Ok(CommandOutput::good(json!({"begun": ids.len()}), text))
        }
    }
}

async fn list(querier: &Querier) -> Result<CommandOutput> {
    let mut table = Table::new(&["ID", "TENANT", "STATE", "FILES LEFT", "FROM", "UP TO", "SERIES"]);
    let mut data = Vec::new();
    for (deletion, progress) in querier.deletions(None).await? {
        let id = format!("{:016x}", deletion.id);
        let end_ms = deletion.range.end().as_ms() - 1;
        let selectors: Vec<String> = deletion.selectors.iter().map(Selector::to_string).collect();
        let until = (!deletion.has_begun).then(|| format!(" until {}", shown(deletion.due_ms / 1000 * 1000)));
        let state = format!("{}{}", progress.stage.name(), until.unwrap_or_default());
        let left = format!("{} ({})", progress.files, ByteSize(progress.size_bytes).rounded());
        let from = deletion.first_ms().map_or_else(|| "-".to_owned(), shown);
        table.row(vec![id.clone(), deletion.tenant.to_string(), state, left, from, shown(end_ms), selectors.join(" ")]);
        data.push(json!({
            "id": id, "tenant": deletion.tenant.as_str(), "selectors": selectors, "startMs": deletion.first_ms(), "endMs": end_ms,
            "requestedMs": deletion.requested_ms, "dueMs": deletion.due_ms, "state": progress.stage.name(),
            "remainingFiles": progress.files, "remainingBytes": progress.size_bytes,
        }));
    }
    let text = if data.is_empty() { "all deletions are completed\n".to_owned() } else { table.to_text() };
    Ok(CommandOutput::good(json!({"deletions": data}), text))
}
