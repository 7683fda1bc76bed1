//! Plans jobs, hands their tasks to workers, and commits the results.

mod board;
mod failures;
mod periods;
mod read_back;
mod removed;

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use block::MetricRange;
use cluster_state::{ClusterState, period_of};
use futures::FutureExt;
use futures::future::BoxFuture;
use model::{BlockId, TimeRange};
use parking_lot::Mutex;
use proto::compaction as wire;
use runs::{Editor, LeaderCatalog, Manifest, RemovedRecords, RunsError};
use stdx::{Clock, CpuPool, Instant, Rng, event};
use telemetry::Registry;
use tokio::sync::{Notify, watch};
use transport::{ErrorKind, RpcError};

use self::board::{Board, Failure};
use self::periods::{IdlePeriods, interval_of};
use crate::job::{Input, Job, ResultsError};
use crate::metrics::SchedulerMetrics;
use crate::plan::Planner;
use crate::{RunLimits, Settings, WorkSource};

/// The dependencies of a scheduler.
pub struct SchedulerEnv {
    /// The catalog.
    pub catalog: Arc<dyn LeaderCatalog>,
    /// Reads and writes manifests.
    pub editor: Editor,
    /// The current limits of runs.
    pub limits: Box<dyn Fn() -> RunLimits + Send + Sync>,
    /// The time by which retention judges the ages of days, in ms.
    pub expiry_ms: watch::Receiver<i64>,
    /// The pool that plans.
    pub cpu: CpuPool,
    /// The clock.
    pub clock: Clock,
    /// The source of randomness.
    pub rng: Rng,
}

/// Every ingester has one, but only that of the leader of meta works.
///
/// It keeps its jobs in memory only. The next leader plans them again, and the files of unfinished ones are deleted after a day.
pub struct Scheduler {
    settings: Settings,
    env: SchedulerEnv,
    metrics: SchedulerMetrics,
    /// `None` while this node does not lead.
    board: Mutex<Option<Board>>,
    /// Notified when a task has ended.
    progress: Notify,
}

/// What the scheduler remembers of its plans while it leads.
#[derive(Default)]
struct Planning {
    /// When each version of the state was first seen, oldest first.
    versions: VecDeque<(Instant, u64)>,
    /// The version that the state had [`Settings::wait_for_shards`] ago.
    settled_version: u64,
    /// The versions of the last plan that found nothing, and when it was made.
    fruitless: Option<((u64, u64), Instant)>,
    idle: IdlePeriods,
    /// The interval of the time of retention for which `fruitless` and `idle` hold.
    expiry_interval: i64,
    /// The removed data, while there are deletions that have begun.
    removed: RemovedRecords,
}

impl Scheduler {
    /// A scheduler that does nothing until it is [run](Self::run).
    pub fn new(settings: Settings, env: SchedulerEnv, registry: &Registry) -> Self {
        let metrics = SchedulerMetrics::register(registry);
        Self { settings, env, metrics, board: Mutex::new(None), progress: Notify::new() }
    }

    /// Works whenever this node leads meta. Never returns.
    pub fn run(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let mut planning = Planning::default();
            loop {
                let interval = self.settings.lease / 10;
                self.env.clock.timeout(interval, self.progress.notified()).await;
                let Some((state, _)) = self.env.catalog.leading().await else {
                    *self.board.lock() = None;
                    planning = Planning::default();
                    self.report(&ClusterState::default());
                    continue;
                };
                let now = self.env.clock.now();
                let new = || Board::new(self.settings, state.cluster_id, self.metrics.clone(), now);
                self.board.lock().get_or_insert_with(new).expire(now);
                while let Some((job, failure)) = self.with_board(Board::take_failed).flatten() {
                    self.fail(&job, failure, &mut planning.removed).await;
                }
                while let Some((job, results)) = self.with_board(Board::take_finished).flatten() {
                    if let Err(failure) = self.commit(&job, results, &mut planning.removed).await {
                        self.fail(&job, failure, &mut planning.removed).await;
                    }
                }
                // Plans must see what was just committed.
                let Some((state, now_ms)) = self.env.catalog.leading().await else { continue };
                planning.note_expiry(self.expiry_ms(&state));
                if self.why_paused().is_none() && planning.is_due(&state, &self.settings, self.env.clock.now()) {
                    let has_planned = self.plan(&state, now_ms, &mut planning).await;
                    let versions = (state.version, planning.settled_version);
                    planning.fruitless = (!has_planned).then(|| (versions, self.env.clock.now()));
                }
                self.report(&state);
            }
        })
    }

    /// The status for operators, given the state of the leader of meta.
    pub fn status(&self, state: &ClusterState) -> wire::StatusReply {
        let now = self.env.clock.now();
        wire::StatusReply {
            paused: self.why_paused().unwrap_or_default(),
            block_count: state.blocks.len() as u64,
            block_bytes: state.blocks.size_bytes(),
            run_count: state.runs.manifests().map(|manifest| manifest.run_count).sum(),
            run_bytes: state.runs.size_bytes(),
            ..self.with_board(|board| board.status(now)).unwrap_or_default()
        }
    }

    fn with_board<T>(&self, work: impl FnOnce(&mut Board) -> T) -> Option<T> {
        self.board.lock().as_mut().map(work)
    }

    fn why_paused(&self) -> Option<String> {
        (!self.settings.is_enabled).then(|| "it is turned off on the leader of meta".to_owned())
    }

    /// Plans further jobs once workers have begun the earlier ones. Returns false if there is nothing to do.
    async fn plan(&self, state: &ClusterState, now_ms: i64, planning: &mut Planning) -> bool {
        let Some((busy, damaged)) = self.with_board(|board| board.excluded_inputs()).flatten() else { return true };
        let settled_version = planning.settled_version;
        let mut planner = Planner { settled_version, busy, damaged, ..self.planner(state, now_ms) };
        let (mut jobs, planner) = self.env.cpu.run(move || (planner.block_jobs(), planner)).await;
        jobs.extend(self.plan_removed(&planner, &mut planning.removed).await);
        let mut has_planned = self.plan_periods(planner, &mut planning.idle, &mut jobs).await;
        for job in jobs {
            // The job could not be committed, and each attempt would leave its files behind.
            if let Err(error @ RunsError::Damaged { .. }) = self.load_manifests(state, &job).await {
                self.fail(&job, Failure { what: error.to_string(), damaged: None }, &mut planning.removed).await;
                continue;
            }
            // If the largest input can't be read, a single task finds out why.
            let ranges = job.split(self.env.editor.manifests().bucket(), self.settings.task_bytes).await;
            self.with_board(|board| board.add(job, ranges.unwrap_or_else(|_| vec![MetricRange::default()])));
            has_planned = true;
        }
        has_planned
    }

    /// A planner to which all inputs are available.
    fn planner(&self, state: &ClusterState, now_ms: i64) -> Planner {
        Planner {
            state: state.clone(),
            now_ms,
            expiry_ms: self.expiry_ms(state),
            limits: (self.env.limits)().within(state.lifecycle.default_limit()),
            open_day_runs: self.settings.open_day_runs,
            downsamples: self.settings.downsamples,
            settled_version: 0,
            busy: BTreeSet::new(),
            damaged: BTreeSet::new(),
        }
    }

    /// Loads the manifests that a job may change.
    async fn load_manifests(&self, state: &ClusterState, job: &Job) -> Result<Vec<Arc<Manifest>>, RunsError> {
        let periods = period_of(job.range().start())..=period_of(job.range().end());
        let all = state.runs.overlapping(&job.tenant, TimeRange::ALL);
        let references: Vec<_> = all.filter(|reference| periods.contains(&reference.period())).cloned().collect();
        let mut manifests = Vec::new();
        for reference in references {
            manifests.push(self.env.editor.manifests().load(&reference).await?);
        }
        Ok(manifests)
    }

    async fn commit(&self, job: &Job, results: Vec<wire::Done>, removed: &mut RemovedRecords) -> Result<(), Failure> {
        let edit = match self.checked_edit(job, results).await {
            Ok(Some(edit)) => edit,
            Ok(None) => return Ok(()),
            Err(error @ ResultsError::DamagedAggregates { id, .. }) => {
                return Err(Failure { what: error.to_string(), damaged: Some(id) });
            }
            Err(error) => return Err(Failure { what: stdx::error_chain(&error), damaged: None }),
        };
        match self.commit_edit(job, edit.clone(), removed).await {
            Ok(()) => {
                tracing::info!(%job, "merged into runs");
                if let Some(change) = edit.aggregates.as_ref().filter(|change| !change.dropped_days.is_empty()) {
                    let raw_days = change.dropped_days.len();
                    tracing::info!(name: event::REMOVAL, tenant = %job.tenant, raw_days, "removed what the retention policy does not keep");
                }
                let blocks = job.inputs.iter().filter(|input| matches!(input, Input::Block(..)));
                self.metrics.merged_blocks.inc_by(blocks.count() as u64);
                self.with_board(Board::note_completion);
            }
            // Retention or a deletion has intervened. The remaining inputs are planned again.
            Err(RunsError::Gone(_) | RunsError::Held | RunsError::Abandoned) => {}
            Err(error) => return Err(Failure { what: stdx::error_chain(&error), damaged: None }),
        }
        Ok(())
    }

    fn new_id(&self) -> BlockId {
        BlockId::new(self.env.clock.wall_ms(), self.env.rng.u128())
    }

    fn report(&self, state: &ClusterState) {
        let status = self.with_board(|board| board.status(self.env.clock.now())).unwrap_or_default();
        self.metrics.planned_jobs.set((status.queued_jobs + status.running_jobs).into());
        self.metrics.damaged_inputs.set(status.damaged.len() as i64);
        self.metrics.compactors.set(status.workers.iter().filter(|worker| !worker.is_stand_in).count() as i64);
        self.metrics.unmerged_blocks.set(state.blocks.len() as i64);
        self.metrics.unmerged_bytes.set(state.blocks.size_bytes().cast_signed());
        self.metrics.run_bytes.set(state.runs.size_bytes().cast_signed());
    }
}

impl WorkSource for Scheduler {
    fn work(&self, request: wire::WorkRequest) -> BoxFuture<'_, Result<wire::WorkReply, RpcError>> {
        if request.outcome.is_some() {
            self.progress.notify_one();
        }
        let reply = self.with_board(|board| board.work(request, self.env.clock.now(), || self.new_id()));
        std::future::ready(
            reply.ok_or_else(|| RpcError::new(ErrorKind::Unavailable, "this node does not schedule compaction yet")),
        )
        .boxed()
    }
}

impl Planning {
    /// Retention may have new work when its time has advanced, or a hold has ended.
    fn note_expiry(&mut self, expiry_ms: i64) {
        if self.expiry_interval != interval_of(expiry_ms) {
            self.expiry_interval = interval_of(expiry_ms);
            self.fruitless = None;
            self.idle = IdlePeriods::default();
        }
    }

    /// Whether a plan may find something new: the state has changed, blocks have waited long enough, or some time has passed.
    fn is_due(&mut self, state: &ClusterState, settings: &Settings, now: Instant) -> bool {
        if self.versions.back().map_or(self.settled_version, |(_, version)| *version) != state.version {
            self.versions.push_back((now, state.version));
        }
        while let Some((_, version)) =
            self.versions.pop_front_if(|(at, _)| now.duration_since(*at) >= settings.wait_for_shards)
        {
            self.settled_version = version;
        }
        let pause: Duration = settings.lease * 2;
        self.fruitless.is_none_or(|(versions, at)| {
            versions != (state.version, self.settled_version) || now.duration_since(at) >= pause
        })
    }
}
