//! The jobs that are planned, and the workers that have their tasks.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use block::MetricRange;
use cluster_state::wire::{id_from_proto, id_to_proto};
use model::BlockId;
use proto::compaction as wire;
use proto::compaction::work_request::Outcome;
use runs::RunKeys;
use stdx::Instant;

use crate::Settings;
use crate::job::{Input, Job, Origin};
use crate::metrics::SchedulerMetrics;

/// A job is given up after this time: files that no manifest lists are deleted when they are a day old.
const JOB_LIMIT: Duration = Duration::from_secs(12 * 3600);
/// A job fails when this many workers have vanished with one of its tasks, because it may be what ends them.
const LOST_WORKERS: u32 = 3;
/// The inputs of a failed job are planned again after this many leases.
const RETRY_LEASES: u32 = 2;
/// A damaged input is tried again after this many leases: it may have been restored.
const DAMAGE_LEASES: u32 = 120;
/// How long the status shows a failure.
const ERROR_SHOWN: Duration = Duration::from_secs(3600);

pub(super) struct Board {
    settings: Settings,
    keys: RunKeys,
    metrics: SchedulerMetrics,
    jobs: Vec<Planned>,
    /// The jobs that have failed, until the scheduler has checked whether they were still needed.
    failed: Vec<(Job, Failure)>,
    /// By their incarnations.
    workers: BTreeMap<u64, Member>,
    /// When a compactor has last sent a request, or else when this node became the leader.
    compactor_seen: Instant,
    /// The inputs of failed jobs, and when they failed.
    postponed: BTreeMap<BlockId, Instant>,
    /// The inputs that can't be read, with the time and the reason.
    damaged: BTreeMap<BlockId, (Instant, String)>,
    /// The removed data that can't be read, until their records are given up.
    unreadable_removed: BTreeSet<BlockId>,
    completed_jobs: u64,
    failed_jobs: u64,
    last_error: Option<(Instant, String)>,
}

/// Why a job has failed.
pub(super) struct Failure {
    /// For a person.
    pub(super) what: String,
    /// What the job needs, and is damaged or missing.
    pub(super) damaged: Option<BlockId>,
}

struct Planned {
    job: Job,
    tasks: Vec<(MetricRange, TaskState)>,
    /// When its first task was handed out.
    begun: Option<Instant>,
    lost_workers: u32,
}

enum TaskState {
    Queued,
    /// Each worker that gets a task gets another id for it, and so writes files of its own.
    Running {
        id: BlockId,
        worker: u64,
    },
    Done(wire::Done),
}

struct Member {
    name: String,
    is_stand_in: bool,
    seen: Instant,
}

impl Board {
    pub(super) fn new(settings: Settings, cluster_id: u128, metrics: SchedulerMetrics, now: Instant) -> Self {
        Self {
            settings,
            keys: RunKeys(cluster_id),
            metrics,
            jobs: Vec::new(),
            failed: Vec::new(),
            workers: BTreeMap::new(),
            compactor_seen: now,
            postponed: BTreeMap::new(),
            damaged: BTreeMap::new(),
            unreadable_removed: BTreeSet::new(),
            completed_jobs: 0,
            failed_jobs: 0,
            last_error: None,
        }
    }

    /// The inputs that a plan must not use: busy ones and damaged ones. `None` while planned jobs wait for a worker.
    pub(super) fn excluded_inputs(&self) -> Option<(BTreeSet<BlockId>, BTreeSet<BlockId>)> {
        let jobs = self.jobs.iter().map(|planned| &planned.job).chain(self.failed.iter().map(|(job, _)| job));
        let busy = || jobs.flat_map(Job::held_ids).chain(self.postponed.keys().copied()).collect();
        self.jobs
            .iter()
            .all(|planned| planned.begun.is_some())
            .then(|| (busy(), self.damaged.keys().copied().collect()))
    }

    /// Adds a job with one task for each range.
    pub(super) fn add(&mut self, job: Job, ranges: Vec<MetricRange>) {
        let tasks = ranges.into_iter().map(|range| (range, TaskState::Queued)).collect();
        self.jobs.push(Planned { job, tasks, begun: None, lost_workers: 0 });
    }

    /// Answers a worker.
    pub(super) fn work(
        &mut self,
        request: wire::WorkRequest,
        now: Instant,
        new_id: impl FnOnce() -> BlockId,
    ) -> wire::WorkReply {
        let wire::WorkRequest { name, incarnation: worker, is_stand_in, task, outcome } = request;
        self.workers.insert(worker, Member { name, is_stand_in, seen: now });
        if !is_stand_in {
            self.compactor_seen = now;
        }
        let own = id_from_proto(&task).ok().and_then(|task| self.find(|id, _| id == BlockId(task)));
        let mut reply = wire::WorkReply { wait_ms: (self.settings.lease / 6).as_millis() as u32, ..Default::default() };
        match (own, outcome) {
            (_, None) if !task.is_empty() => return wire::WorkReply { continues: own.is_some(), ..reply },
            (Some((job, task)), Some(Outcome::Done(done))) => self.jobs[job].tasks[task].1 = TaskState::Done(done),
            (Some((job, _)), Some(Outcome::Failed(failed))) => self.fail_task(job, failed),
            _ => {}
        }
        // The worker is idle, so the reply that gave it such a task was lost.
        if let Some((job, task)) = self.find(|_, of| of == worker) {
            self.jobs[job].tasks[task].1 = TaskState::Queued;
        }
        if !is_stand_in || now.duration_since(self.compactor_seen) >= self.settings.lease {
            reply.task = self.assign(worker, now, new_id);
            // The jobs under way often make others possible.
            if reply.task.is_none() && !self.jobs.is_empty() {
                reply.wait_ms /= 5;
            }
        }
        reply
    }

    /// The job and the place in it of a running task, by its id and its worker.
    fn find(&self, is_wanted: impl Fn(BlockId, u64) -> bool) -> Option<(usize, usize)> {
        let is_it =
            |(_, state): &(_, TaskState)| matches!(*state, TaskState::Running { id, worker } if is_wanted(id, worker));
        self.jobs.iter().enumerate().find_map(|(job, planned)| Some((job, planned.tasks.iter().position(is_it)?)))
    }

    fn assign(&mut self, worker: u64, now: Instant, new_id: impl FnOnce() -> BlockId) -> Option<wire::Task> {
        let queued = |planned: &Planned| planned.tasks.iter().position(|(_, state)| matches!(state, TaskState::Queued));
        let (at, planned) = self.jobs.iter_mut().find_map(|planned| Some((queued(planned)?, planned)))?;
        let (metrics, state) = &mut planned.tasks[at];
        let id = new_id();
        *state = TaskState::Running { id, worker };
        planned.begun.get_or_insert(now);
        Some(wire::Task {
            id: id_to_proto(id.0),
            folder: self.keys.task(&planned.job.tenant, id),
            file_bytes: self.settings.file_bytes,
            ..planned.job.task(metrics)
        })
    }

    fn fail_task(&mut self, job: usize, failed: wire::Failed) {
        let job = self.jobs.remove(job).job;
        let damaged = failed.damaged_input.and_then(|input| job.inputs.get(input as usize)).map(Input::id);
        self.failed.push((job, Failure { what: failed.message, damaged }));
    }

    /// Removes a job of which a worker has reported a failure.
    pub(super) fn take_failed(&mut self) -> Option<(Job, Failure)> {
        self.failed.pop()
    }

    /// The removed data that jobs have failed to read since the last call.
    pub(super) fn take_unreadable_removed(&mut self) -> BTreeSet<BlockId> {
        std::mem::take(&mut self.unreadable_removed)
    }

    /// Takes tasks from workers whose leases have ended, and ends the pauses of inputs.
    pub(super) fn expire(&mut self, now: Instant) {
        let lease = self.settings.lease;
        self.workers.retain(|_, member| now.duration_since(member.seen) < lease);
        self.postponed.retain(|_, since| now.duration_since(*since) < lease * RETRY_LEASES);
        self.damaged.retain(|_, (since, _)| now.duration_since(*since) < lease * DAMAGE_LEASES);
        while let Some((job, task)) = self.find(|_, worker| !self.workers.contains_key(&worker)) {
            self.jobs[job].tasks[task].1 = TaskState::Queued;
            self.jobs[job].lost_workers += 1;
        }
        while let Some((at, why)) =
            self.jobs.iter().enumerate().find_map(|(at, job)| Some((at, job.why_given_up(now)?)))
        {
            let job = self.jobs.remove(at).job;
            self.fail(&job, Failure { what: why.to_owned(), damaged: None }, now);
        }
    }

    /// Removes a job whose tasks are all done, and returns it with their results.
    pub(super) fn take_finished(&mut self) -> Option<(Job, Vec<wire::Done>)> {
        let is_done = |planned: &Planned| planned.tasks.iter().all(|(_, state)| matches!(state, TaskState::Done(_)));
        let Planned { job, tasks, .. } = self.jobs.remove(self.jobs.iter().position(is_done)?);
        let results = tasks
            .into_iter()
            .filter_map(|(_, state)| if let TaskState::Done(done) = state { Some(done) } else { None });
        Some((job, results.collect()))
    }

    pub(super) fn note_completion(&mut self) {
        self.completed_jobs += 1;
        self.metrics.completed_jobs.inc();
    }

    /// Records that a job has failed, and keeps the next plans from repeating it at once.
    pub(super) fn fail(&mut self, job: &Job, Failure { what, damaged }: Failure, now: Instant) {
        self.note_failure(format!("merge {job}: {what}"), now);
        match (damaged, job.origin) {
            (None, _) => self.postponed.extend(job.inputs.iter().map(|input| (input.id(), now))),
            (Some(id), Origin::Catalog) => drop(self.damaged.insert(id, (now, what))),
            (Some(id), Origin::Removed) => self.unreadable_removed.extend([id]),
        }
    }

    pub(super) fn note_failure(&mut self, message: String, now: Instant) {
        tracing::warn!(error = message, "a compaction job failed, and will be repeated");
        self.failed_jobs += 1;
        self.metrics.failed_jobs.inc();
        self.last_error = Some((now, message));
    }

    /// The status, without what the catalog knows.
    pub(super) fn status(&self, now: Instant) -> wire::StatusReply {
        let worker = |(incarnation, member): (&u64, &Member)| {
            let task = self.find(|_, worker| worker == *incarnation).map(|(job, task)| match &self.jobs[job] {
                Planned { job, tasks, .. } if tasks.len() > 1 => format!("{job}, part {} of {}", task + 1, tasks.len()),
                Planned { job, .. } => job.to_string(),
            });
            wire::WorkerStatus {
                name: member.name.clone(),
                is_stand_in: member.is_stand_in,
                task: task.unwrap_or_default(),
            }
        };
        let mut workers: Vec<_> = self.workers.iter().map(worker).collect();
        workers.sort_by(|a, b| (a.is_stand_in, &a.name).cmp(&(b.is_stand_in, &b.name)));
        let running = self.jobs.iter().filter(|planned| planned.begun.is_some()).count();
        let last_error = self.last_error.as_ref().filter(|(at, _)| now.duration_since(*at) < ERROR_SHOWN);
        wire::StatusReply {
            queued_jobs: (self.jobs.len() - running) as u32,
            running_jobs: running as u32,
            completed_jobs: self.completed_jobs,
            failed_jobs: self.failed_jobs,
            last_error: last_error.map(|(_, message)| message.clone()).unwrap_or_default(),
            damaged: self.damaged.values().map(|(_, why)| why.clone()).collect(),
            workers,
            ..wire::StatusReply::default()
        }
    }
}

impl Planned {
    fn why_given_up(&self, now: Instant) -> Option<&'static str> {
        if self.lost_workers >= LOST_WORKERS {
            return Some("three workers have stopped while they ran it");
        }
        self.begun.is_some_and(|begun| now.duration_since(begun) >= JOB_LIMIT).then_some("it took more than 12 hours")
    }
}
