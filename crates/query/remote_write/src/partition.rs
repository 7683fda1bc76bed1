//! The task of one partition: decides what is read when, and saves the progress.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use series::QueryError;
use shared_state::StateError;
use stdx::{Instant, Tasks};

use crate::checkpoint::{Checkpoint, Claim, Detail, encode};
use crate::endpoint::Endpoint;
use crate::metadata::send_periodically;
use crate::progress::{Progress, SLICE_MS, slice_of};
use crate::reader::Reader;
use crate::rebuild::rebuild;
use crate::selection::of_partition;

/// How long a sender that loses a partition may take to finish its requests, and how long the next one waits for that.
pub(crate) const RELEASE_LIMIT: Duration = Duration::from_secs(5);
/// The shortest time between two reads, and between two looks at a checkpoint.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The pause after storage has returned. Scrapers deliver their backlog after their newest samples, which must not be sent first.
const RECOVERY_PAUSE: Duration = Duration::from_secs(15);
/// How often the past is searched for late samples.
const AUDIT_INTERVAL: Duration = Duration::from_secs(60);
/// The age from which samples are read. Younger ones may have overtaken others.
const SETTLE_MS: i64 = 2_000;
/// How far before the position a read begins: more than usual scrape intervals, so that it sees the last sent sample of a series.
const OVERLAP_MS: i64 = 90_000;
/// The most that the position advances at once.
const STEP_MS: i64 = 5 * 60_000;
/// How far a checkpoint claims ahead, which decides how often one is saved.
const CLAIM_MS: i64 = 8_000;
/// How far a partition may be ahead of the others after an outage. Receivers reject samples that are an hour older than their newest.
const MAX_LEAD_MS: i64 = 20 * 60_000;

/// Sends a partition until `stop` is stopped.
pub(crate) async fn run(endpoint: Arc<Endpoint>, number: u32, stop: Tasks) {
    let shared = &endpoint.shared;
    // A partition without a checkpoint is new, or was removed by a sender with a newer configuration.
    let start_ms = endpoint.created_ms.max(endpoint.clock().wall_ms() - STEP_MS);
    let sending = async {
        while let Some(partition) = Partition::take_over(&endpoint, number, start_ms, &stop).await {
            partition.send(&stop).await;
        }
    };
    let overdue = async {
        stop.stopped().await;
        endpoint.clock().sleep(RELEASE_LIMIT).await;
    };
    let sends_metadata = number == 0 && endpoint.remote().metadata_config.send && !endpoint.remote().is_version_2();
    tokio::select! {
        () = sending => {}
        () = overdue => {}
        () = send_periodically(&endpoint), if sends_metadata => {}
    }
    shared.metrics.set_position(&endpoint.labels, number, None);
    if endpoint.is_removed()
        && let Err(error) = Checkpoint::new(&endpoint, number).delete().await
    {
        endpoint.warn(format!("delete the progress: {error}"));
    }
}

async fn pause(endpoint: &Endpoint, duration: Duration, stop: &Tasks) {
    endpoint.clock().timeout(duration, stop.stopped()).await;
}

struct Partition {
    endpoint: Arc<Endpoint>,
    number: u32,
    reader: Reader,
    checkpoint: Checkpoint,
    /// No later sample is sent before the next checkpoint.
    claimed_until_ms: i64,
    /// No later sample has been read. That is after the position if a read has failed.
    read_until_ms: i64,
    /// Whether the last checkpoint was saved.
    is_saved: bool,
    last_audit: Instant,
    audited_slice: i64,
    /// The slice of the position at the last audit of the periods before the late window.
    settled_audit_slice: i64,
}

impl Partition {
    /// Loads the progress. `None` once the task is stopped.
    async fn take_over(endpoint: &Arc<Endpoint>, number: u32, start_ms: i64, stop: &Tasks) -> Option<Self> {
        let deadline = endpoint.clock().now() + RELEASE_LIMIT;
        while !stop.is_stopped() {
            let mut checkpoint = Checkpoint::new(endpoint, number);
            match checkpoint.load().await {
                Ok(None) => return Some(Self::new(endpoint, number, checkpoint, Progress::starting_at(start_ms), 0)),
                Ok(Some((progress, claim, detail))) if claim.is_released || endpoint.clock().now() > deadline => {
                    let mut partition = Self::new(endpoint, number, checkpoint, progress, claim.until_ms);
                    match partition.complete(detail).await {
                        Ok(()) => return Some(partition),
                        Err(error) => endpoint.warn(format!("read samples: {error}")),
                    }
                }
                // The former owner is still at work.
                Ok(Some(_)) => {}
                Err(error @ StateError::Damaged(..)) => {
                    endpoint.warn(format!("{error}; partition {number} continues with new samples"));
                    return Some(Self::new(endpoint, number, checkpoint, Progress::starting_at(start_ms), 0));
                }
                Err(error) => endpoint.warn(format!("read the progress: {error}")),
            }
            pause(endpoint, POLL_INTERVAL, stop).await;
        }
        None
    }

    fn new(
        endpoint: &Arc<Endpoint>,
        number: u32,
        checkpoint: Checkpoint,
        progress: Progress,
        uncertain_until_ms: i64,
    ) -> Self {
        let reader = Reader {
            endpoint: endpoint.clone(),
            storage: endpoint.shared.env.storage.series(&endpoint.settings.tenant),
            matchers: of_partition(number).into(),
            progress: Arc::new(Mutex::new(progress)),
            uncertain_until_ms,
        };
        Self {
            endpoint: endpoint.clone(),
            number,
            reader,
            checkpoint,
            claimed_until_ms: i64::MIN,
            read_until_ms: i64::MIN,
            is_saved: true,
            last_audit: endpoint.clock().now(),
            audited_slice: i64::MIN,
            settled_audit_slice: i64::MIN,
        }
    }

    /// Adds the state of each series to the progress of a checkpoint that lacks it.
    async fn complete(&mut self, detail: Detail) -> Result<(), QueryError> {
        if detail == Detail::Census {
            let saved = self.reader.progress.lock().clone();
            self.endpoint.shared.metrics.set_position(&self.endpoint.labels, self.number, Some(saved.position_ms));
            let (progress, has_late) = rebuild(&self.reader, &saved).await?;
            *self.reader.progress.lock() = progress;
            if has_late {
                self.reader.uncertain_until_ms = self.reader.uncertain_until_ms.max(saved.position_ms);
            }
        }
        Ok(())
    }

    /// Sends until the task is stopped, or another sender has saved a checkpoint.
    async fn send(mut self, stop: &Tasks) {
        let endpoint = self.endpoint.clone();
        let uncertain_until_ms = self.reader.uncertain_until_ms;
        let interval = endpoint.remote().queue_config.batch_send_deadline.max(POLL_INTERVAL);
        while !stop.is_stopped() {
            let started = endpoint.clock().now();
            let now_ms = endpoint.clock().wall_ms();
            let position_ms = self.reader.progress.lock().position_ms;
            endpoint.shared.metrics.set_position(&endpoint.labels, self.number, Some(position_ms));
            if now_ms - position_ms > MAX_LEAD_MS && self.is_far_ahead(position_ms).await {
                pause(&endpoint, POLL_INTERVAL, stop).await;
                continue;
            }
            let settled_ms = (now_ms - SETTLE_MS).max(position_ms);
            let mut end_ms = settled_ms.min(position_ms + STEP_MS);
            if position_ms < uncertain_until_ms {
                // What may be repeated is kept apart from what is new.
                end_ms = end_ms.min(uncertain_until_ms);
            }
            let is_behind = end_ms < settled_ms;
            if end_ms > self.claimed_until_ms {
                self.claimed_until_ms = if is_behind { end_ms } else { end_ms + CLAIM_MS };
                let until_ms = self.claimed_until_ms.max(uncertain_until_ms);
                if !self.save(Claim { until_ms, is_released: false }).await {
                    return;
                }
            }
            self.read_until_ms = self.read_until_ms.max(end_ms);
            // The position is in the future if the clock was set back.
            if let Err(error) = self.advance(position_ms.min(now_ms), end_ms.min(now_ms)).await {
                endpoint.warn(format!("read samples: {error}"));
                self.wait_for_storage(position_ms, stop).await;
            } else if !is_behind {
                // All partitions of this process read at the same times, so that they can share requests.
                let phase_ms = now_ms.abs_diff(endpoint.created_ms) % interval.as_millis() as u64;
                let elapsed = Duration::from_millis(phase_ms) + (endpoint.clock().now() - started);
                pause(&endpoint, interval.saturating_sub(elapsed), stop).await;
            }
        }
        let position_ms = self.reader.progress.lock().position_ms;
        let read_beyond_ms = if self.read_until_ms > position_ms { self.read_until_ms } else { 0 };
        self.save(Claim { until_ms: uncertain_until_ms.max(read_beyond_ms), is_released: true }).await;
    }

    /// Sends the samples up to `end_ms`, and from time to time looks for late ones: in the recent past, and in one slice after another.
    async fn advance(&mut self, position_ms: i64, end_ms: i64) -> Result<(), QueryError> {
        self.reader.send_new(position_ms - OVERLAP_MS, end_ms).await?;
        let late_window = self.endpoint.shared.config.late_window.max(Duration::from_millis(OVERLAP_MS as u64));
        self.reader.progress.lock().advance(end_ms, late_window);
        self.audit_settled(end_ms).await;
        let now = self.endpoint.clock().now();
        if now - self.last_audit < AUDIT_INTERVAL {
            return Ok(());
        }
        self.last_audit = now;
        self.reader.send_new(end_ms - SLICE_MS, end_ms).await?;
        let complete = slice_of(self.reader.progress.lock().floor_ms)..slice_of(end_ms);
        if complete.is_empty() {
            return Ok(());
        }
        let next = self.audited_slice + 1;
        self.audited_slice = if complete.contains(&next) { next } else { complete.start };
        self.reader.audit(self.audited_slice).await
    }

    /// Looks for backlogs before the late window, once for each slice. A failure does not hold up current samples.
    async fn audit_settled(&mut self, position_ms: i64) {
        if self.settled_audit_slice == slice_of(position_ms) {
            return;
        }
        self.settled_audit_slice = slice_of(position_ms);
        if let Err(error) = self.reader.audit_settled().await {
            self.endpoint.warn(format!("look for backlogs: {error}"));
        }
        self.reader.progress.lock().settled.expire(position_ms);
    }

    async fn wait_for_storage(&self, position_ms: i64, stop: &Tasks) {
        while !stop.is_stopped()
            && let Err(error) = self.reader.probe(position_ms).await
        {
            self.endpoint.warn(format!("read samples: {error}"));
            pause(&self.endpoint, POLL_INTERVAL, stop).await;
        }
        pause(&self.endpoint, RECOVERY_PAUSE, stop).await;
    }

    async fn is_far_ahead(&self, position_ms: i64) -> bool {
        // While checkpoints can't be saved, their positions are out of date.
        if !self.is_saved {
            return false;
        }
        let slowest_ms = self.checkpoint.slowest_other_ms().await;
        let slowest_ms = slowest_ms.inspect_err(|error| self.endpoint.warn(format!("read the progress: {error}")));
        slowest_ms.is_ok_and(|slowest_ms| position_ms - MAX_LEAD_MS > slowest_ms)
    }

    /// Returns false if another sender has the partition. Another failure does not stop the sending.
    async fn save(&mut self, claim: Claim) -> bool {
        let env = &self.endpoint.shared.env;
        let progress = self.reader.progress.clone();
        let bytes = env.cpu.run(move || encode(&progress.lock(), claim)).await;
        let saved = self.checkpoint.save(bytes.into()).await;
        self.is_saved = saved.is_ok();
        match saved {
            Ok(()) => {}
            Err(StateError::Conflict) => return false,
            Err(error) => self.endpoint.warn(format!("save the progress: {error}")),
        }
        true
    }
}
