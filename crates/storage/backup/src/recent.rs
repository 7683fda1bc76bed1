//! The samples that are in no run yet: those of shards, and of blocks that are not merged.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use bucket::Bucket;
use cluster_state::{ClusterState, day_of, day_range, tenants_in_shards};
use compactor::Sorter;
use futures::TryStreamExt;
use go_compat::{Decimals, format_rfc3339};
use model::{BlockId, METRIC_NAME, MatchOp, Matcher, TenantId, TimeRange, Timestamp};
use proto::meta::{NodeStatus, ReplicaStatus};
use querier::Querier;
use runs::Run;
use series::{Budget, Hints, Samples, Select};
use stdx::Instant;

use crate::env::META_LIMIT;
use crate::repository::folder_of;
use crate::{BackupError, Env, Repository};

/// A report that meta has received this long after a time was made after that time: heartbeats time out sooner.
const REPORT_DELAY: Duration = Duration::from_millis(2_500);
/// How long each shard may take to have a leader that reports.
const LEADERS_LIMIT: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// UTC days by tenant.
pub(crate) type Days = BTreeMap<TenantId, BTreeSet<i64>>;

/// The newest state, and the days that may have samples which were acknowledged before `since` and are in none of its runs.
pub(crate) async fn days(env: &Env, since: Instant) -> Result<(Arc<ClusterState>, Days), BackupError> {
    let end = env.clock.now() + LEADERS_LIMIT;
    let fresh_from = since + REPORT_DELAY;
    loop {
        let fresh_ms = env.clock.now().saturating_duration_since(fresh_from).as_millis() as i64;
        let status = env.client.status(META_LIMIT).await?;
        // The state is read after the reports, so it has the blocks of the samples that shards had dropped by then.
        let state = env.state().await?;
        let is_fresh = |node: &&NodeStatus| (0..fresh_ms).contains(&node.silent_ms);
        let reports = || status.nodes.iter().filter(is_fresh).flat_map(|node| &node.replicas);
        if tenants_in_shards(&state, reports()).is_some() {
            let blocks = state.blocks.values().map(|block| (block.tenant.clone(), block.range));
            let mut days = Days::new();
            for (tenant, range) in reports().flat_map(heads).chain(blocks).filter(|(_, range)| !range.is_empty()) {
                let last = day_of(Timestamp(range.end().as_ms() - 1));
                days.entry(tenant).or_default().extend(day_of(range.start())..=last);
            }
            return Ok((state, days));
        }
        if env.clock.now() >= end {
            return Err(BackupError::NoLeader);
        }
        env.clock.sleep(POLL_INTERVAL).await;
    }
}

/// The times of the samples of each tenant in a shard. Only leaders report them.
fn heads(report: &ReplicaStatus) -> impl Iterator<Item = (TenantId, TimeRange)> {
    let named = report.tenants.iter().filter_map(|it| TenantId::new(&it.tenant).zip(it.extent));
    let extents = named.chain(report.default_extent.map(|extent| (TenantId::default(), extent)));
    extents.map(|(tenant, it)| (tenant, TimeRange::inclusive(Timestamp(it.oldest_ms), Timestamp(it.newest_ms))))
}

/// Writes these samples to the repository, as one run for each tenant and day.
pub(crate) async fn write(
    env: &Env,
    querier: &Querier,
    repository: &Repository,
    days: Days,
) -> Result<Vec<(TenantId, Run)>, BackupError> {
    let mut runs = Vec::new();
    for (tenant, days) in days {
        for day in days {
            let Some(run) = write_day(env, querier, &repository.bucket, &tenant, day).await? else { continue };
            (env.progress)(&format!("Wrote {} recent samples of {} for {tenant}.", run.sample_count(), date_of(day)));
            runs.push((tenant.clone(), run));
        }
    }
    Ok(runs)
}

async fn write_day(
    env: &Env,
    querier: &Querier,
    target: &Bucket,
    tenant: &TenantId,
    day: i64,
) -> Result<Option<Run>, BackupError> {
    let all = Matcher::new(MatchOp::NotEqual, METRIC_NAME, "").expect("an inequality always compiles");
    let select = Select { matchers: [all].into(), range: day_range(day), hints: Hints::default() };
    let mut batches = querier.recent(tenant, select, &Budget::unlimited()).await?;
    let mut sorter = Sorter::new(env.spills.clone(), env.cpu.clone(), env.disk.clone(), env.scratch_path());
    let mut samples = Samples::new();
    while let Some(batch) = batches.try_next().await? {
        for series in batch {
            series.read_stored(day_range(day), &mut samples)?;
            sorter.add(&series.labels, &samples);
            if sorter.is_full() {
                sorter.spill().await?;
            }
        }
    }
    let files = sorter.finish_day(day, target, &folder_of(tenant)).await?.files;
    let content = files.iter().map(|file| file.hash).fold(0, u128::wrapping_add);
    let id = BlockId::new(env.clock.wall_ms(), env.rng.u128());
    Ok((!files.is_empty()).then(|| Run { id, files, content, backfilled: None, applied: BTreeSet::new() }))
}

/// A UTC day as `2026-08-21`.
pub fn date_of(day: i64) -> String {
    let time = format_rfc3339(day_range(day).start().as_ms(), Decimals::Shortest);
    time.trim_end_matches("T00:00:00Z").to_owned()
}
