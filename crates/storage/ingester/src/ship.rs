//! Cuts and ships blocks: each window becomes a block per tenant in the bucket, exactly once.
//!
//! The leader does this, and the next leader can repeat every step: a cut has a number and is made once, the ids of its blocks
//! derive from it, the store keeps the first upload of an id, the catalog accepts a cut once, and `Shipped` drops only data
//! that are in both.

pub(crate) mod build;
mod cuts;
pub(crate) mod env;
mod relief;
mod rewind;
#[cfg(test)]
mod tests;
mod uploads;

use std::sync::Arc;
use std::time::Duration;

use block::{BlockMeta, BlockOrigin};
use bucket::{Scratch, Uploaded};
use bytes::Bytes;
use model::Timestamp;
use proto::entry::entry::Entry as Command;
use proto::{entry, meta as wire};
use shard::ShardView;

use self::build::build_blocks_in;
use self::cuts::CutSchedule;
use self::env::{CATALOG_LIMIT, ShipEnv, ShipError, propose};
use self::relief::Relief;
use self::rewind::Rewinds;
use self::uploads::Uploads;
use crate::replica::Replica;

/// How often to check whether a step is due.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// The longest pause after failures.
const LONGEST_PAUSE: Duration = Duration::from_secs(60);

/// Cuts and ships blocks when they are due and this node leads. Never returns.
pub(crate) async fn run(env: ShipEnv, replica: Arc<Replica>) {
    let mut backoff = stdx::Backoff::new(CHECK_INTERVAL, LONGEST_PAUSE, env.rng.fork());
    let mut schedule = CutSchedule::default();
    let mut rewinds = Rewinds::default();
    let mut relief = Relief::default();
    loop {
        env.clock.sleep_about(env.rng.duration(CHECK_INTERVAL / 2, CHECK_INTERVAL)).await;
        if !replica.leads() {
            schedule.note_follower();
            continue;
        }
        match step(&env, &replica, &mut schedule, &mut rewinds, &mut relief).await {
            Ok(()) => backoff.reset(),
            Err(error) => {
                if let ShipError::Segment(damaged) = &error {
                    replica.damage.report(&damaged.to_string());
                }
                env.metrics.ship_failures.inc();
                let pause = backoff.next_pause();
                tracing::warn!(shard = %replica.shard, %error, ?pause, "shipping has to wait");
                env.clock.sleep(pause).await;
            }
        }
    }
}

/// Takes all steps that are due now.
async fn step(
    env: &ShipEnv,
    replica: &Replica,
    schedule: &mut CutSchedule,
    rewinds: &mut Rewinds,
    relief: &mut Relief,
) -> Result<(), ShipError> {
    // A window that is cut too early can't be reopened.
    if env.time.known_ms().is_none() {
        return Ok(());
    }
    rewinds.step(env, replica).await?;
    let (_, view) = replica.group.view().await;
    let (wall_ms, now) = (env.clock.wall_ms(), env.clock.now());
    if let Some(cut) = schedule.due(&view, wall_ms, now)
        && !schedule.awaits_backlogs(now)
    {
        propose(replica, Command::Cut(entry::Cut { shares_granules: true, ..cut })).await?;
        schedule.note_cut(env.clock.now());
        env.metrics.cuts.inc();
    }
    let (_, view) = replica.group.view().await;
    let unshipped: Vec<(u64, i64)> = view.unshipped_cuts().collect();
    for (cut, end_ms) in unshipped {
        ship(env, replica, &view, cut, end_ms).await?;
    }
    // The view would keep the memory that the next steps free.
    drop(view);
    defer_to_catalog(env, replica).await?;
    drop_old(env, replica).await?;
    relief.step(env, replica).await
}

/// A shard that never dropped data reports that it holds the complete history. If the shard was reset, older data are only in
/// the catalog: this records it in the shard's state.
async fn defer_to_catalog(env: &ShipEnv, replica: &Replica) -> Result<(), ShipError> {
    let (_, view) = replica.group.view().await;
    let (held_from_ms, _) = view.held_from();
    let (last_cut, cut) = view.last_cuts();
    if held_from_ms != i64::MIN {
        return Ok(());
    }
    let state = env.client.state();
    // If the shard has cut nothing yet, the blocks with its number are from before its reset.
    let earlier_ms = (last_cut == 0).then(|| state.shipped_until_ms(replica.shard)).flatten();
    let Some(drop_before_ms) = earlier_ms else { return Ok(()) };
    let catalog_version = state.version;
    propose(replica, Command::Shipped(env.shipped(cut, catalog_version, drop_before_ms))).await
}

async fn ship(env: &ShipEnv, replica: &Replica, view: &ShardView, cut: u64, end_ms: i64) -> Result<(), ShipError> {
    let turn = env.turns.acquire().await.expect("the semaphore is never closed");
    let state = env.client.state();
    let mut uploads = Uploads::new(&env.bucket, &state.blocks);
    for contents in view.cut_contents(cut)? {
        let origin =
            BlockOrigin { cluster_id: env.cluster_id, tenant: contents.tenant.clone(), shard: replica.shard, cut };
        let (cut_end, feature_level) = (Timestamp(contents.end_ms), state.feature_level);
        let disk = env.disk.clone();
        let path = env.folder.join(format!("block-{}.tmp", replica.shard));
        let build = move || {
            let new_scratch = || Scratch::new(disk.clone(), path.clone());
            Ok::<_, ShipError>(build_blocks_in(contents.series()?, feature_level, new_scratch, Scratch::finish)?)
        };
        uploads.add_all(&origin, cut_end, env.building.run(build).await?).await?;
    }
    let mut blocks = Vec::new();
    for uploaded in uploads.finish().await? {
        let bytes = uploaded.meta.summary.size_bytes;
        env.metrics.shipped_blocks.inc();
        env.metrics.shipped_bytes.inc_by(bytes);
        tracing::info!(shard = %replica.shard, cut, block = %uploaded.meta.id, bytes, "block shipped");
        blocks.push(catalog_entry(&uploaded));
    }
    drop(turn);
    if stdx::bug_injected("drop before the catalog knows") {
        let catalog_version = env.client.state().version;
        let drop_before_ms = drop_before(env, view).min(end_ms);
        propose(replica, Command::Shipped(env.shipped(cut, catalog_version, drop_before_ms))).await?;
    }
    let request = wire::AddBlocksRequest { shard: replica.shard.0, cut, blocks };
    let catalog_version = env.client.add_blocks(request, CATALOG_LIMIT).await?;
    let drop_before_ms = drop_before(env, view).min(end_ms);
    propose(replica, Command::Shipped(env.shipped(cut, catalog_version, drop_before_ms))).await?;
    Ok(())
}

/// Drops shipped data at the end of the local retention. Shipping a cut does that too, but a shard may have no cuts for
/// long.
async fn drop_old(env: &ShipEnv, replica: &Replica) -> Result<(), ShipError> {
    let (_, view) = replica.group.view().await;
    let (_, last_shipped) = view.last_cuts();
    let window_ms = view.limits().window_ms;
    let drop_before_ms = drop_before(env, &view).min(view.cut_end_ms().unwrap_or(i64::MIN));
    let retained_from_ms = view.retained_from_ms();
    let waits = view.unshipped_cuts().next().is_some();
    let is_due = retained_from_ms == i64::MIN || drop_before_ms.saturating_sub(retained_from_ms) >= window_ms;
    if last_shipped == 0 || waits || !is_due || !view.has_closed_before(drop_before_ms) {
        return Ok(());
    }
    let catalog_version = match stdx::bug_injected("drop by an old catalog") {
        true => env.client.state().version,
        false => env.version_with_cut(replica.shard, last_shipped).await?,
    };
    propose(replica, Command::Shipped(env.shipped(last_shipped, catalog_version, drop_before_ms))).await
}

/// The time in ms before which data are dropped from this node once they are in the bucket: the start of a window.
fn drop_before(env: &ShipEnv, view: &ShardView) -> i64 {
    let window_ms = view.limits().window_ms;
    (env.clock.wall_ms() - env.retention_ms).div_euclid(window_ms) * window_ms
}

fn catalog_entry(uploaded: &Uploaded) -> wire::Block {
    let BlockMeta { id, origin, summary, .. } = &uploaded.meta;
    wire::Block {
        id: Bytes::copy_from_slice(&id.0.to_be_bytes()),
        tenant: origin.tenant.as_str().to_owned(),
        shard: origin.shard.0,
        cut: origin.cut,
        min_time_ms: summary.range.start().as_ms(),
        max_time_ms: summary.range.end().as_ms() - 1,
        key: uploaded.key.clone(),
        offset_bytes: uploaded.offset_bytes,
        size_bytes: summary.size_bytes,
        hash: Bytes::copy_from_slice(&summary.hash.to_be_bytes()),
        series_count: summary.series_count,
        sample_count: summary.sample_count,
        added_version: 0,
    }
}
