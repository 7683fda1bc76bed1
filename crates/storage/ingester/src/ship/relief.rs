//! Frees the memory of ended series before their local retention is over, while the heads are under pressure.
//!
//! The shard first drops windows that are shipped already, the oldest first. If ended series are a large share of the head even then,
//! the shard cuts early, ships that cut as any other, and drops it.

use std::time::Duration;

use capacity::{Fill, Line};
use cluster_state::ClusterState;
use head::HeadView;
use model::{ShardId, Timestamp};
use proto::entry::entry::Entry as Command;
use proto::entry::{Cut, EarlyDrop, EndedSeries, Shipped};
use stdx::{Instant, event};

use super::env::{CATALOG_LIMIT, ShipEnv, ShipError, propose};
use crate::memory::budget::Resource;
use crate::memory::survey::{AFTERMATH, ShardSize, TenantEndings};
use crate::placement::nodes_of;
use crate::replica::Replica;

/// How many early cuts may follow each other, and the least time between them.
const BURST: u32 = 5;
const PAUSE: Duration = Duration::from_secs(30);
/// After a burst, a shard makes this many early cuts during a window.
const CUTS_PER_WINDOW: u32 = 12;
/// An early cut ends this long after the newest sample, so that it also has the rows that are being committed.
const MARGIN: Duration = Duration::from_secs(2);
/// Samples that are further ahead of the cluster's time are left to a later cut. Shards reject scrapes that are.
const MOST_AHEAD: Duration = Duration::from_secs(30);

/// What a shard does to free memory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Step {
    /// The shard drops the shipped samples before a time.
    Drop(Timestamp),
    Cut,
}

/// What the leader of a shard knows when it chooses a step.
#[derive(Clone, Copy)]
struct Situation {
    /// The fullest node among the replicas of the shard.
    fill: Fill,
    /// Whether the process is short of memory, whatever its heads need.
    is_process_full: bool,
    size: ShardSize,
    surveyed_at: Instant,
    /// The number of shards on the node.
    shards: u64,
    /// Whether a scope was lately refused because it has used up its share.
    is_exploding: bool,
    /// The end of the oldest shipped window that the head still has.
    oldest_window_end: Option<Timestamp>,
    window: Duration,
    now: Instant,
}

/// What the leader of a shard remembers between two checks.
#[derive(Debug, Default)]
pub(super) struct Relief {
    last_pressure: Option<Instant>,
    /// When the shard has last dropped samples early. Only a later survey shows what is left.
    last_drop: Option<Instant>,
    last_cut: Option<Instant>,
    /// When the shard may make a whole burst of early cuts again.
    rested_at: Option<Instant>,
    /// The end of the early cut whose samples are not dropped yet.
    undropped_end: Option<Timestamp>,
}

impl Relief {
    fn next_step(&mut self, situation: Situation) -> Option<Step> {
        let Situation { fill, size, now, .. } = situation;
        let is_pressed = fill.free_bytes(Line::Pressure) == 0 || situation.is_process_full;
        if is_pressed {
            self.last_pressure = Some(now);
        }
        if self.last_pressure.is_none_or(|last| now >= last + AFTERMATH) {
            self.undropped_end = None;
            return None;
        }
        if let Some(end) = self.undropped_end {
            return Some(Step::Drop(end));
        }
        // The ended series of a tiny shard make no difference to the node.
        let is_notable = 100 * size.ended_bytes * situation.shards >= fill.limit_bytes;
        if !is_notable || self.last_drop.is_some_and(|last| situation.surveyed_at <= last) {
            return None;
        }
        if let Some(end) = situation.oldest_window_end {
            return is_pressed.then_some(Step::Drop(end));
        }
        // Before senders that did not grow are refused, even a little memory is worth a block. An explosion keeps the heads in
        // their reserve all the time.
        let is_urgent = fill.has_reached(if situation.is_exploding { Line::Urgent } else { Line::Reserve });
        let least_percent = if is_urgent { 1 } else { 10 };
        (100 * size.ended_bytes >= least_percent * size.all_bytes && self.may_cut(situation)).then_some(Step::Cut)
    }

    fn may_cut(&self, situation: Situation) -> bool {
        let Situation { fill, now, window, .. } = situation;
        // An explosion takes the freed memory again at once. So one cut of a burst is kept for the time after its rollback, and
        // another for the case that the other senders use up the reserve before.
        let kept = if situation.is_exploding { 2 - u32::from(fill.has_reached(Line::Limit)) } else { 0 };
        let is_rested = self.rested_at.is_none_or(|at| at <= now + window / CUTS_PER_WINDOW * (BURST - 1 - kept));
        is_rested && self.last_cut.is_none_or(|last| now >= last + PAUSE)
    }

    fn note_cut(&mut self, end: Timestamp, window: Duration, now: Instant) {
        self.last_cut = Some(now);
        self.rested_at = Some(self.rested_at.map_or(now, |at| at.max(now)) + window / CUTS_PER_WINDOW);
        self.undropped_end = Some(end);
    }

    fn note_drop(&mut self, now: Instant) {
        self.last_drop = Some(now);
        self.undropped_end = None;
    }
}

impl Relief {
    /// Takes the next step that frees memory, if one is due.
    pub(super) async fn step(&mut self, env: &ShipEnv, replica: &Replica) -> Result<(), ShipError> {
        let state = env.client.state();
        let Some(survey) = env.reports.survey() else { return Ok(()) };
        let Some(mut size) = survey.shards.get(&replica.shard).copied() else { return Ok(()) };
        // A job whose scrapes fail for a minute needs its memory again afterwards, so that memory is not freed for an explosion.
        if env.reports.has_culprit() {
            size.ended_bytes -= size.returning_bytes;
        }
        let view = HeadView::clone(&replica.group.view().await.1);
        if view.unshipped_cuts().next().is_some() {
            return Ok(());
        }
        let (now, window) = (env.clock.now(), Duration::from_millis(view.limits().window_ms.unsigned_abs()));
        let situation = Situation {
            fill: env.budget.fullest(&nodes_of(&state, replica.shard), 0),
            is_process_full: env.budget.lacks(Resource::Memory),
            size,
            surveyed_at: survey.taken_at,
            shards: survey.shards.len() as u64,
            is_exploding: env.reports.is_exploding(now),
            oldest_window_end: oldest_window_end(&view),
            window,
            now,
        };
        match self.next_step(situation) {
            None => {}
            Some(Step::Cut) => {
                let end = early_cut_end(&view, Timestamp(env.clock.wall_ms()));
                let cut =
                    Cut { cut: view.last_cuts().0 + 1, end_ms: end.as_ms(), shares_granules: true, is_early: true };
                drop(view);
                propose(replica, Command::Cut(cut)).await?;
                self.note_cut(end, window, now);
                env.metrics.cuts.inc();
                env.metrics.early_cuts.inc();
                tracing::info!(name: event::LIMIT, shard = %replica.shard, ended_bytes = size.ended_bytes, "a shard is cut early to free the memory of ended series");
            }
            Some(Step::Drop(before)) => {
                drop_early(env, replica, view, before).await?;
                self.note_drop(env.clock.now());
            }
        }
        Ok(())
    }
}

/// Drops the shipped samples before a time, and the ended series that have no others.
async fn drop_early(env: &ShipEnv, replica: &Replica, view: HeadView, before: Timestamp) -> Result<(), ShipError> {
    let (_, last_shipped) = view.last_cuts();
    let catalog_version = match stdx::bug_injected("drop early by an old catalog") {
        true => view.held_from().1,
        false => env.version_with_cut(replica.shard, last_shipped).await?,
    };
    try_reading(env, replica.shard, catalog_version).await?;
    let regular = env.shipped(last_shipped, catalog_version, view.retained_from_ms());
    let last_move = view.last_handover();
    let (shard, endings) = (replica.shard, env.quotas.endings());
    let ended = env.building.run(move || ended_series(shard, &view, &endings)).await;
    let early = Some(EarlyDrop { before_ms: before.as_ms(), ended, last_move });
    propose(replica, Command::Shipped(Shipped { early, ..regular })).await
}

/// Reads from the bucket as a query would. After an early drop, even alerts on fresh samples depend on such reads.
async fn try_reading(env: &ShipEnv, shard: ShardId, catalog_version: u64) -> Result<(), ShipError> {
    let state = env.clock.timeout(CATALOG_LIMIT, env.client.reached(catalog_version)).await;
    let state = state.unwrap_or_else(|| env.client.state());
    if let Some(key) = newest_key(&state, shard) {
        env.bucket.read_range(&key, 0..1).await?;
    }
    Ok(())
}

/// The key of the newest block of a shard, or of a manifest if compaction has merged all its blocks.
fn newest_key(state: &ClusterState, shard: ShardId) -> Option<String> {
    let block = state.blocks.values().filter(|block| block.shard == shard).max_by_key(|block| block.cut);
    block.map(|block| block.key.clone()).or_else(|| Some(state.runs.manifests().last()?.key.to_string()))
}

fn ended_series(shard: ShardId, view: &HeadView, endings: &TenantEndings) -> Vec<EndedSeries> {
    let lists = view.tenants().map(|tenant| {
        let series = endings.apply(shard, view, tenant, |endings| view.ended_series(tenant, endings));
        EndedSeries { tenant: tenant.to_string(), series }
    });
    lists.filter(|list| !list.series.is_empty()).collect()
}

/// The end of the oldest window that a head has, if a regular cut has closed that window.
fn oldest_window_end(view: &HeadView) -> Option<Timestamp> {
    let window_ms = view.limits().window_ms;
    // A backlog may be older than what the head has dropped.
    let oldest_ms = view.tenants().filter_map(|tenant| view.oldest_ms(tenant)).min()?.max(view.held_from().0);
    let end_ms = (oldest_ms.div_euclid(window_ms) + 1).saturating_mul(window_ms);
    (end_ms <= view.cut_end_ms()?).then_some(Timestamp(end_ms))
}

/// The end of an early cut. A granule that reached beyond it would keep all series of its target in the head.
fn early_cut_end(view: &HeadView, now: Timestamp) -> Timestamp {
    view.time_range().end().clamp(now, now.saturating_add(MOST_AHEAD)).saturating_add(MARGIN)
}

#[cfg(test)]
mod tests;
