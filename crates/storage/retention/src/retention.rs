//! The work of the leader of meta on retention.

mod deciding;
mod default_limit;
mod deleting;
mod full_store;
mod purging;
mod removing;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bucket::{Bucket, BucketError, Operation};
use cluster_state::{ClusterState, Configured, FOREVER_MS, Lifecycle, LifecycleChange, Limits, Policies};
use futures::future::BoxFuture;
use model::BlockId;
use runs::{Editor, Filter, LeaderCatalog, RunsError, SavedCatalog};
use series::QueryError;
use stdx::{ByteSize, Classified, Clock, ErrorClass, Instant};
use telemetry::Registry;
use tokio::sync::watch;
use transport::RpcError;

use self::deciding::Decision;
use self::purging::Purge;
use crate::default_limit::{history_bytes, wanted_retention};
use crate::deletions::begin_due;
use crate::metrics::Metrics;
use crate::pause::Renewals;
use crate::records::Records;
use crate::replaced::Removals;
use crate::time::{Observation, TimeCheck};

/// The longest pause between two checks.
const LONGEST_PAUSE: Duration = Duration::from_secs(300);
/// How soon a change of the configuration or of the state in meta is noticed.
const SHORTEST_PAUSE: Duration = Duration::from_secs(1);
/// How soon a change of runs is saved in the bucket. A saved version also shows if meta loses changes.
const SAVE_INTERVAL: Duration = Duration::from_secs(10);
/// How many requests are sent to the bucket at once.
pub(crate) const REQUESTS: usize = 16;
/// How many blocks are removed from the catalog in one change.
pub(crate) const BLOCKS_PER_CHANGE: usize = 1000;
/// How often the whole bucket is listed, to find files of interrupted uploads.
const SWEEP_INTERVAL: Duration = Duration::from_secs(24 * 3600);

/// Why blocks could not be removed or deleted.
#[derive(Debug, thiserror::Error)]
pub enum RetentionError {
    /// A request to the bucket failed.
    #[error(transparent)]
    Bucket(#[from] BucketError),
    /// The catalog could not be changed.
    #[error("remove blocks from the catalog: {0}")]
    Catalog(#[source] RpcError),
    /// A deletion could not be begun or completed.
    #[error("change a deletion: {0}")]
    Deletion(#[source] RpcError),
    /// The state of retention could not be changed.
    #[error("store the retention in meta: {0}")]
    Store(#[source] RpcError),
    /// The free space of the bucket's disk is not known.
    #[error("measure the disk of the bucket: {0}")]
    Disk(#[source] std::io::Error),
    /// A file that no manifest lists could not be read.
    #[error("look for deleted samples in the file of an interrupted job: {0}")]
    Unlisted(#[source] QueryError),
    /// Removed data are on their way back.
    #[error("`ringwood ctl retention undo` is running")]
    Undoing,
    /// A plan was made for another retention.
    #[error("the retention has changed meanwhile")]
    Changed,
    /// Runs could not be read or changed.
    #[error(transparent)]
    Runs(#[from] RunsError),
}

impl RetentionError {
    fn failed_write(&self) -> Option<&BucketError> {
        let (Self::Bucket(error) | Self::Runs(RunsError::Bucket(error))) = self else { return None };
        (error.operation() == Operation::Create).then_some(error)
    }

    pub(crate) fn is_failed_write(&self) -> bool {
        self.failed_write().is_some()
    }

    fn is_full_store(&self) -> bool {
        self.failed_write().is_some_and(BucketError::is_full)
    }
}

impl Classified for RetentionError {
    fn class(&self) -> ErrorClass {
        match self {
            Self::Bucket(error) => error.class(),
            Self::Catalog(error) | Self::Deletion(error) | Self::Store(error) => error.class(),
            Self::Disk(_) => ErrorClass::Setup,
            Self::Undoing | Self::Changed => ErrorClass::Unavailable,
            Self::Unlisted(error) => error.class(),
            Self::Runs(error) => error.class(),
        }
    }
}

/// The settings of retention. Those of the leader of meta apply.
#[derive(Clone, Debug)]
pub struct Settings {
    /// The limits of the flags and of `prometheus.yml`; `None` until that is loaded.
    pub limits: watch::Receiver<Option<Limits>>,
    /// The policies of the tenants' file.
    /// `None` while that file is invalid since the start: those in meta then stay.
    pub policies: watch::Receiver<Option<Policies>>,
    /// How long files are kept after they have left the catalog, for queries that read an earlier version of it.
    pub deletion_delay: Duration,
    /// How long removed data can be brought back.
    pub undo_period: Duration,
}

/// Keeps blocks and runs within the retention, and deletes those that have left the catalog.
pub struct Retention {
    catalog: Arc<dyn LeaderCatalog>,
    bucket: Bucket,
    editor: Editor,
    settings: Settings,
    clock: Clock,
    metrics: Metrics,
    expiry_ms: watch::Sender<i64>,
    removals: Removals,
    term: Term,
}

/// What this node has learned since it leads meta.
#[derive(Default)]
struct Term {
    /// What the last check has seen, and when it began.
    checked: Option<(Inputs, Instant)>,
    /// Whether meta has what the last check has decided.
    is_settled: bool,
    /// Whether no removed files exist.
    is_clean: bool,
    /// The sequence number of the catalog of runs that was saved last.
    saved_sequence: Option<u64>,
    /// By the ids of their deletions.
    purges: BTreeMap<u64, Purge>,
    renewals: Renewals,
    time: TimeCheck,
    warned: Option<(deciding::Waiting, Instant)>,
    /// The default size limit that this leader has logged.
    logged_limit: Option<ByteSize>,
    swept: Option<Instant>,
    /// The blocks, runs and aggregates that are due, and since when a full store has kept them from being removed.
    stuck: BTreeMap<BlockId, Instant>,
}

/// What is checked at once when it changes.
#[derive(PartialEq)]
struct Inputs {
    configured: Configured,
    lifecycle: Arc<Lifecycle>,
    adopted_before_ms: Option<i64>,
}

impl Retention {
    /// Keeps `catalog` within its retention, and deletes files from the bucket of `editor`.
    pub fn new(
        catalog: Arc<dyn LeaderCatalog>,
        editor: Editor,
        settings: Settings,
        clock: Clock,
        registry: &Registry,
    ) -> Self {
        Self {
            catalog,
            bucket: editor.manifests().bucket().clone(),
            editor,
            settings,
            clock,
            metrics: Metrics::register(registry),
            expiry_ms: watch::Sender::new(Filter::HELD_MS),
            removals: Removals::default(),
            term: Term::default(),
        }
    }

    /// The time by which compaction may judge the ages of days, in ms; [`Filter::HELD_MS`] while it may remove nothing.
    pub fn expiry_ms(&self) -> watch::Receiver<i64> {
        self.expiry_ms.subscribe()
    }

    /// Checks the retention again and again while this node is the leader of meta. Never returns.
    pub fn run(mut self) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            let mut worked = self.clock.now();
            loop {
                self.clock.sleep_about(SHORTEST_PAUSE).await;
                let Some((state, now_ms)) = self.catalog.leading().await else {
                    // The next leader has its own figures.
                    self.metrics.clear();
                    self.expiry_ms.send_replace(Filter::HELD_MS);
                    self.term = Term::default();
                    continue;
                };
                let may_save = self.clock.now().duration_since(worked) >= SAVE_INTERVAL;
                if may_save {
                    worked = self.clock.now();
                }
                if let Err(error) = self.work(&state, now_ms, may_save).await {
                    self.metrics.failures.inc();
                    tracing::warn!(
                        error = stdx::error_chain(&error),
                        "can't save the catalog or delete blocks; trying again"
                    );
                }
            }
        })
    }

    async fn work(&mut self, state: &ClusterState, now_ms: i64, may_save: bool) -> Result<(), RetentionError> {
        let Some(inputs) = self.inputs(state) else { return Ok(()) };
        let now = self.clock.now();
        for id in self.term.renewals.expired(state, now) {
            self.catalog.change_lifecycle(LifecycleChange::Resume(id)).await.map_err(RetentionError::Store)?;
            tracing::warn!("a restore or an undo has stopped without ending its pause; retention goes on");
        }
        let pause = inputs.configured.limits.time.map_or(LONGEST_PAUSE, |time| time / 10);
        let pause = pause.min(self.settings.deletion_delay / 4).min(LONGEST_PAUSE);
        let is_due =
            self.term.checked.as_ref().is_none_or(|(seen, at)| *seen != inputs || now.duration_since(*at) >= pause);
        let is_unsaved = self.term.saved_sequence != Some(state.runs.history.sequence);
        // New runs may be beyond the retention, and the disk may be filling.
        let is_urgent = || {
            !self.term.is_settled
                || is_unsaved
                    && (has_retention(state, inputs.configured.limits) || state.lifecycle.default_limit().is_some())
                || exceeds_default_limit(state)
                || !self.removals.removed.is_empty() && self.lacking_bytes().is_ok_and(|bytes| bytes > 0)
        };
        if is_due || may_save && is_urgent() {
            self.check(state, now_ms).await
        } else if may_save && state.runs.history.sequence > 0 {
            self.save(state).await
        } else {
            Ok(())
        }
    }

    fn inputs(&self, state: &ClusterState) -> Option<Inputs> {
        let limits = (*self.settings.limits.borrow())?;
        let stored = state.lifecycle.retention.as_ref().map(|it| it.waiting.as_ref().unwrap_or(&it.configured));
        let policies = self.settings.policies.borrow().clone().or_else(|| Some(stored?.policies.clone()))?;
        Some(Inputs {
            configured: wanted_retention(state, Configured { limits, policies }),
            lifecycle: state.lifecycle.clone(),
            adopted_before_ms: state.adopted_before_ms,
        })
    }

    /// Saves the references to runs in the bucket, if they have changed.
    async fn save(&mut self, state: &ClusterState) -> Result<(), RetentionError> {
        let sequence = Some(state.runs.history.sequence);
        if self.term.saved_sequence != sequence {
            SavedCatalog::save(&self.bucket, state).await?;
            self.term.is_clean = false;
            self.term.saved_sequence = sequence;
        }
        Ok(())
    }

    /// Stores what is configured, removes what is due, and deletes what was removed long enough ago.
    ///
    /// # Errors
    /// If a request fails. The next call continues.
    pub async fn check(&mut self, state: &ClusterState, now_ms: i64) -> Result<(), RetentionError> {
        let outcome = self.take_steps(state, now_ms).await;
        if outcome.as_ref().is_err_and(RetentionError::is_failed_write) {
            self.make_room(state, now_ms).await?;
        }
        outcome
    }

    async fn take_steps(&mut self, state: &ClusterState, now_ms: i64) -> Result<(), RetentionError> {
        let Some(inputs) = self.inputs(state) else { return Ok(()) };
        let now = self.clock.now();
        let wanted = inputs.configured.clone();
        let is_unchanged = self.term.checked.as_ref().is_some_and(|(seen, _)| *seen == inputs);
        self.term.checked = Some((inputs, now));
        let sequence = state.runs.history.sequence;
        let has_retention = has_retention(state, wanted.limits);
        let sweeps = (has_retention || sequence > 0)
            && self.term.swept.is_none_or(|swept| now.duration_since(swept) >= SWEEP_INTERVAL);
        let is_unlimited = !has_retention && state.lifecycle.default_limit().is_none();
        let is_idle = is_unlimited && self.term.is_clean && state.lifecycle.deletions.is_empty() && !sweeps;
        if is_idle && is_unchanged && self.term.is_settled && self.term.saved_sequence == Some(sequence) {
            return Ok(());
        }
        self.term.is_settled = false;
        // Nothing is deleted before the bucket alone has all samples without it.
        let saved = match self.save(state).await {
            // A full store needs the retention most, so that is still decided and applied.
            Err(error) if !error.is_full_store() => return Err(error),
            saved => saved,
        };
        let records = Records::read(&self.bucket, state.cluster_id).await?;
        self.removals.update(&self.bucket, state).await?;
        self.term.is_clean = records.removed.is_empty() && self.removals.is_empty();
        // Retention applies even if some files can't be deleted.
        let is_saved = saved.is_ok();
        let deleted = if is_saved { self.delete_removed(&records, state, now_ms).await } else { saved };
        let freed = if is_saved { self.free_disk(state, now_ms).await } else { Ok(()) };

        let bucket = self.bucket.clone();
        let seen = Observation { bucket: &bucket, state, noted: &records.times, now, now_ms };
        let needs_time = removes_by_time(state, wanted.limits) || !self.removals.removed.is_empty();
        let is_credible = !needs_time && state.lifecycle.deletions.iter().all(|deletion| deletion.has_begun)
            || self.term.time.is_credible(seen).await?;
        let mut noted = Ok(());
        if is_credible {
            noted = self.term.time.believe(seen).await;
            self.removals.correct_times(now_ms);
        }
        if is_credible && is_saved {
            begin_due(&*self.catalog, state, now_ms).await?;
        }

        let decision = self.decide(state, &records, &wanted, is_credible, now_ms).await?;
        self.report_default_limit(state, &records, now_ms);
        let may_remove = decision == Decision::Remove;
        self.expiry_ms.send_replace(if may_remove && has_retention { now_ms } else { Filter::HELD_MS });
        let mut ended = Ok(());
        match decision {
            Decision::Remove => {
                match self.remove_due(state, now_ms).await {
                    Err(error) if error.is_full_store() => {
                        return self.discard_stuck(state, now_ms).await.and(Err(error));
                    }
                    removed => removed?,
                }
                self.term.stuck.clear();
                ended = self.end_undo(state, now_ms, self.clock.now().duration_since(now)).await;
            }
            Decision::Hold => self.term.stuck.clear(),
            Decision::Repeat => self.term.checked = None,
        }
        if !is_saved {
            return deleted;
        }
        self.term.is_settled = true;
        // `state` lacks the manifests that were written just now.
        if sweeps && is_credible && self.term.saved_sequence == Some(sequence) {
            self.sweep(state, &records, may_remove && has_retention, now_ms).await?;
        }
        self.complete_deletions(state, &records).await?;
        deleted.and(freed).and(ended).and(noted.map_err(RetentionError::from))
    }
}

/// Whether the default size limit has history to remove, and is not on hold.
fn exceeds_default_limit(state: &ClusterState) -> bool {
    let is_held = state.lifecycle.retention.as_ref().is_some_and(|retention| retention.is_held());
    !is_held && state.lifecycle.default_limit().is_some_and(|limit| history_bytes(state) > limit.bytes())
}

/// Whether a setting limits some period or size, or is about to. `own` are the limits of this node.
fn has_retention(state: &ClusterState, own: Limits) -> bool {
    let stored = state.lifecycle.retention.as_ref();
    own.is_set()
        || removes_by_time(state, own)
        || stored.is_some_and(|stored| stored.configured.limits.is_set() || stored.waiting.is_some())
}

/// Whether a period that ends is in effect, or waits for a confirmation. The operator who confirms must hear of a jump of the clock.
fn removes_by_time(state: &ClusterState, own: Limits) -> bool {
    let lifecycle = &state.lifecycle;
    let ends = |policies: &Policies| policies.values().any(|policy| policy.shortest_ms() != FOREVER_MS);
    let is_limited = |configured: &Configured| configured.limits.time.is_some() || ends(&configured.policies);
    let is_configured = match &lifecycle.retention {
        Some(stored) => is_limited(&stored.configured) || stored.waiting.as_ref().is_some_and(is_limited),
        None => own.time.is_some(),
    };
    is_configured || ends(&lifecycle.policies)
}
