//! Decides whether the cluster's time is good enough to remove data by it.
//!
//! The leader notes the time in the bucket. A time far from the noted one is a jump, which may be a wrong clock or the end of a
//! downtime. It is believed if another clock agrees, if an operator confirms it, or once the cluster has run with it for a while.

use std::time::Duration;

use bucket::{Bucket, BucketError};
use cluster_state::{ClusterState, NodeState, UpgradeStep};
use runs::RunKeys;
use stdx::Instant;

use crate::records::{self, NotedTime, Records};

/// How often the time is noted.
const INTERVAL: Duration = Duration::from_secs(3600);
/// Times with at most this difference agree: the interval, and an hour for a restart.
pub(crate) const TOLERANCE_MS: u64 = 2 * 3_600_000;
/// The catalog of a cluster that gets samples changes at least this often.
const UNCHANGED_MS: i64 = 86_400_000;
/// A jump is believed after the cluster has run for this fraction of it: an hour for each day.
const WAITED_FRACTION: u64 = 24;

/// What this leader knows about the time.
#[derive(Debug, Default)]
pub(crate) struct TimeCheck {
    /// The last time that it has believed.
    believed: Option<Reading>,
    /// During a jump: the clock of the store, when the time was last noted.
    store: Option<Reading>,
}

/// A reading of a wall clock.
#[derive(Clone, Copy, Debug)]
struct Reading {
    at: Instant,
    wall_ms: i64,
}

/// The cluster's time, and what it is checked against.
#[derive(Clone, Copy)]
pub(crate) struct Observation<'a> {
    pub(crate) bucket: &'a Bucket,
    pub(crate) state: &'a ClusterState,
    pub(crate) noted: &'a [NotedTime],
    pub(crate) now: Instant,
    pub(crate) now_ms: i64,
}

impl Reading {
    fn elapsed_ms(self, now: Instant) -> u64 {
        now.duration_since(self.at).as_millis() as u64
    }

    fn agrees(self, seen: Observation<'_>) -> bool {
        self.wall_ms.saturating_add_unsigned(self.elapsed_ms(seen.now)).abs_diff(seen.now_ms) <= TOLERANCE_MS
    }
}

impl Observation<'_> {
    fn nearest(&self) -> Option<&NotedTime> {
        self.noted.iter().min_by_key(|it| (it.believed_ms.abs_diff(self.now_ms), std::cmp::Reverse(it.waited_ms)))
    }

    /// No time is noted before the first check, so the last change of the catalog stands for it, if that was long ago.
    fn time_before_first_check(&self) -> Option<i64> {
        let ClusterState { blocks, runs, lifecycle, .. } = self.state;
        let last_change_ms = if self.state.upgrade_step() == Some(UpgradeStep::StoreRetention) {
            // The upgraded cluster may have dated a cut or a manifest by a wrong clock already, so only samples count.
            let ranges =
                runs.manifests().map(|manifest| manifest.range).chain(blocks.values().map(|block| block.range));
            ranges.map(|range| range.end().as_ms()).max()
        } else {
            // The samples of a block may be much older than its cut.
            let manifests = runs.manifests().filter_map(|manifest| RunKeys::time_of_manifest(&manifest.key));
            manifests.chain(blocks.iter().next_back().map(|(id, _)| id.time_ms())).max()
        };
        let is_first_check = lifecycle.retention.is_none();
        last_change_ms.filter(|time_ms| is_first_check && self.now_ms.saturating_sub(*time_ms) > UNCHANGED_MS)
    }

    /// Notes a time instead of the earlier ones, and returns its key.
    async fn note(&self, believed_ms: i64, waited_ms: u64) -> Result<String, BucketError> {
        let key = records::note_time(self.bucket, self.state.cluster_id, believed_ms, waited_ms, self.now_ms).await?;
        for earlier in self.noted.iter().filter(|earlier| earlier.key != key) {
            self.bucket.delete(&earlier.key).await?;
        }
        Ok(key)
    }
}

impl TimeCheck {
    /// Whether the time continues the last one that was believed, or its jump is confirmed.
    pub(crate) async fn is_credible(&mut self, seen: Observation<'_>) -> Result<bool, BucketError> {
        let nearest = seen.nearest();
        let believed_ms = nearest.map(|it| it.believed_ms).or(self.believed.map(|it| it.wall_ms));
        let Some(believed_ms) = believed_ms.or_else(|| seen.time_before_first_check()) else { return Ok(true) };
        let jump_ms = believed_ms.abs_diff(seen.now_ms);
        if jump_ms <= TOLERANCE_MS || self.believed.is_some_and(|believed| believed.agrees(seen)) {
            return Ok(true);
        }
        let since_noted_ms =
            self.store.filter(|store| store.agrees(seen)).map_or(0, |store| store.elapsed_ms(seen.now));
        let waited_ms = nearest.map_or(0, |it| it.waited_ms).saturating_add(since_noted_ms);
        if self.store.is_none_or(|store| seen.now.duration_since(store.at) >= INTERVAL) {
            let key = seen.note(believed_ms, waited_ms).await?;
            let written =
                Records::read(seen.bucket, seen.state.cluster_id).await?.times.into_iter().find(|it| it.key == key);
            self.store = written.map(|it| Reading { at: seen.now, wall_ms: it.modified_ms });
        }
        // A folder has the clock of its machine, and the time of several ingesters is that of their majority.
        let ingesters = seen.state.nodes.values().filter(|node| node.state != NodeState::Gone).count();
        let has_other_clock = !seen.bucket.is_folder() || ingesters > 1;
        let has_waited = jump_ms - TOLERANCE_MS <= waited_ms.saturating_mul(WAITED_FRACTION);
        Ok(self.store.is_some_and(|store| store.agrees(seen)) && (has_other_clock || has_waited))
    }

    /// Takes the time for the right one, and notes it if that is due.
    pub(crate) async fn believe(&mut self, seen: Observation<'_>) -> Result<(), BucketError> {
        *self = Self { believed: Some(Reading { at: seen.now, wall_ms: seen.now_ms }), store: None };
        let is_recent = |it: &NotedTime| u128::from(it.believed_ms.abs_diff(seen.now_ms)) < INTERVAL.as_millis();
        if seen.noted.is_empty() || !seen.noted.iter().all(is_recent) {
            seen.note(seen.now_ms, 0).await?;
        }
        Ok(())
    }
}

/// Tells a cluster that the time is `now_ms`, which ends a hold after a jump to about that time.
///
/// # Errors
/// If the store can't be asked, or refuses.
pub async fn confirm_time(bucket: &Bucket, cluster_id: u128, now_ms: i64) -> Result<(), BucketError> {
    records::note_time(bucket, cluster_id, now_ms, 0, now_ms).await.map(drop)
}

/// The last time that the leader of a cluster has believed, in ms. It is at most about an hour old while that runs.
///
/// # Errors
/// If the store can't be asked.
pub async fn believed_ms(bucket: &Bucket, cluster_id: u128) -> Result<Option<i64>, BucketError> {
    Ok(Records::read(bucket, cluster_id).await?.times.iter().map(|it| it.believed_ms).min())
}
