//! Deletes series, and lists, cancels and begins deletions.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context, Result, bail};
use clap::{Args, Subcommand};
use cluster_state::{Deletion, LifecycleChange};
use futures::TryStreamExt;
use go_compat::{Decimals, format_rfc3339};
use model::{Labels, Matcher, Selector, TenantId, TimeRange, Timestamp};
use querier::Querier;
use serde_json::json;
use series::{Budget, Consistency, Hints, Select};
use stdx::{ByteSize, Rng};

use crate::cluster::failed;
use crate::output::{CommandOutput, Consent, confirm, progress};
use crate::{BucketChoice, Cluster, Output, Table};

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
    /// Time of the first sample to delete, as RFC 3339 or Unix seconds. Default: no limit.
    #[arg(long, value_parser = api::parse_time)]
    start: Option<Timestamp>,
    /// Time of the last sample to delete. Default, and at the latest: now.
    #[arg(long, value_parser = api::parse_time)]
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

pub(crate) fn tenant(text: &str) -> Result<TenantId> {
    TenantId::new(text).context("this is no valid name of a tenant")
}

fn shown(time_ms: i64) -> String {
    format_rfc3339(time_ms, Decimals::Shortest)
}

/// The series of a selector that pass none of the earlier ones and have samples in a range, by metric: their number, and the first one.
pub(crate) async fn matching(
    querier: &Querier,
    tenant: &TenantId,
    selector: &Selector,
    earlier: &[Selector],
    range: TimeRange,
) -> Result<BTreeMap<String, (u64, Labels)>> {
    let storage = querier.storage(tenant, Consistency::Strong);
    let mut metrics = BTreeMap::new();
    let select = Select { matchers: selector.0.clone(), range, hints: Hints { labels_only: true, ..Hints::default() } };
    let unread = || format!("look for the series of {selector}");
    let mut series = storage.select(select, &Budget::unlimited()).await.with_context(unread)?;
    while let Some(batch) = series.try_next().await.with_context(unread)? {
        for series in batch.into_iter().filter(|it| !earlier.iter().any(|earlier| earlier.matches(&it.labels))) {
            metrics.entry(series.labels.metric().to_owned()).or_insert((0, series.labels)).0 += 1;
        }
    }
    Ok(metrics)
}

/// Shows what matches, and deletes it after a confirmation.
pub(crate) async fn delete_series(cluster: &Cluster, options: DeleteSeries, output: Output) -> Result<CommandOutput> {
    let DeleteSeries { selectors, tenant, start, end, consent: Consent { dry_run, yes }, bucket } = options;
    let end = end.unwrap_or(Timestamp::MAX).min(Timestamp(cluster.clock.wall_ms()));
    let range = TimeRange::inclusive(start.unwrap_or(Timestamp::MIN), end);
    if range.is_empty() {
        bail!("--start is after the end of the deletion, which is {}", shown(end.as_ms()));
    }
    let querier = cluster.querier(cluster.bucket(&bucket).await?).await?;
    let mut metrics: BTreeMap<String, (u64, Labels)> = BTreeMap::new();
    for (at, selector) in selectors.iter().enumerate() {
        for (metric, (count, example)) in matching(&querier, &tenant, selector, &selectors[..at], range).await? {
            metrics.entry(metric).or_insert((0, example)).0 += count;
        }
    }
    let mut metrics: Vec<_> = metrics.into_iter().collect();
    metrics.sort_by_key(|(_, (count, _))| std::cmp::Reverse(*count));
    let count: u64 = metrics.iter().map(|(_, (count, _))| count).sum();
    if count == 0 {
        return Ok(CommandOutput::good(json!({"series": 0}), format!("no series of tenant {tenant} matches\n")));
    }
    let mut table = Table::new(&["METRIC", "SERIES", "EXAMPLE"]);
    for (metric, (count, example)) in metrics.iter().take(SHOWN_METRICS) {
        table.row(vec![metric.clone(), count.to_string(), example.to_string()]);
    }
    let from = start.map(|start| format!("from {} ", shown(start.as_ms()))).unwrap_or_default();
    let names = metrics.len();
    let until = shown(end.as_ms());
    progress(
        output,
        &format!(
            "{}{count} series of {names} metrics of tenant {tenant} have samples {from}up to {until}.",
            table.to_text()
        ),
    );
    if dry_run {
        return Ok(CommandOutput::good(json!({"series": count}), ""));
    }
    confirm(yes, "Delete these samples?")?;
    let id = Rng::from_entropy().u64();
    let change = LifecycleChange::Delete(Deletion::request(id, tenant.clone(), selectors, range));
    querier
        .change_deletions(&tenant, change)
        .await
        .map_err(|error| failed(&format!("make the deletion {id:016x}"), &error))?;
    let text =
        format!("the samples are deleted; for 24 hours, `ringwood ctl deletions cancel {id:016x}` brings them back\n");
    Ok(CommandOutput::good(json!({"series": count, "id": format!("{id:016x}")}), text))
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
