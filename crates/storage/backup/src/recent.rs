//! The samples that are in no run yet: those of shards, and of blocks that are not merged.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use cluster_state::{ClusterState, day_range, tenants_in_shards};
use futures::TryStreamExt;
use go_compat::{Decimals, format_rfc3339};
use model::{METRIC_NAME, MatchOp, Matcher, TenantId, TimeRange, Timestamp};
use proto::meta::{NodeStatus, ReplicaStatus};
use runs::Run;
use series::{Budget, Hints, Samples, Select};
use stdx::Instant;

use crate::env::META_LIMIT;
use crate::{BackupError, Env};

/// A report that meta has received this long after a time was made after that time: heartbeats time out sooner.
const REPORT_DELAY: Duration = Duration::from_millis(2_500);
/// How long each shard may take to have a leader that reports.
const LEADERS_LIMIT: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// Ranges of times by tenant. One may span any number of days without samples.
pub(crate) type Extents = BTreeMap<TenantId, Vec<TimeRange>>;

/// The newest state, and the times of the samples that were acknowledged before `since` and are in none of its runs.
pub(crate) async fn extents(env: &Env, since: Instant) -> Result<(Arc<ClusterState>, Extents), BackupError> {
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
            let mut extents = Extents::new();
            for (tenant, range) in reports().flat_map(heads).chain(blocks).filter(|(_, range)| !range.is_empty()) {
                extents.entry(tenant).or_default().push(range);
            }
            return Ok((state, extents));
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

/// Writes the samples of a tenant and day as a run in [`Env::spills`].
pub(crate) async fn write_day(env: &Env, tenant: &TenantId, day: i64) -> Result<Option<Run>, BackupError> {
    let select = all_series(day_range(day));
    let mut batches = env.querier.recent(tenant, select, &Budget::unlimited()).await?;
    let mut sorter = env.sorter();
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
    let folder = format!("recent-{:016x}", env.rng.u64());
    Ok(env.new_run(sorter.finish_day(day, &env.spills, &folder).await?.files))
}

/// The selection of all series.
fn all_series(range: TimeRange) -> Select {
    let all = Matcher::new(MatchOp::NotEqual, METRIC_NAME, "").expect("an inequality always compiles");
    Select { matchers: [all].into(), range, hints: Hints::default() }
}

/// A UTC day as `2026-08-21`.
pub fn date_of(day: i64) -> String {
    let time = format_rfc3339(day_range(day).start().as_ms(), Decimals::Shortest);
    time.trim_end_matches("T00:00:00Z").to_owned()
}
