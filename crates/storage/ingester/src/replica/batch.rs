//! Batches the records that a leader receives into Raft entries.
//!
//! The task of each shard collects requests for up to one period, completes the verdicts of their records, and submits one entry. It does
//! not wait for the commit, so several entries can be under way. When an entry is applied, each request gets the answers to its records.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use bytes::Bytes;
use consensus::{Group, ProposeError, RaftRole};
use model::{NodeId, Slot, Timestamp};
use parking_lot::Mutex;
use prost::Message;
use proto::entry::entry::Entry as Command;
use proto::entry::record::Record as Body;
use proto::{entry, quota};
use shard::ShardMachine;
use stdx::{Clock, Tasks};
use tokio::sync::{mpsc, oneshot};
use tokio::time::Instant;
use transport::{RECEIVERS, RULERS, without_tenant};

use super::limits::ConfiguredLimits;
use super::loads::{Loads, slot_of};
use crate::memory::budget::MemoryBudget;
use crate::metrics::Metrics;
use crate::quotas::Quotas;
use crate::time::ClusterTime;

/// Entries are proposed at multiples of this time, so that records share an entry, and all shards of a node share a sync of the log.
const PERIOD: Duration = Duration::from_millis(20);
/// An entry of this size is proposed without waiting longer.
const ENTRY_BYTES: usize = 256 << 10;
/// The most bytes of records that may be pending in one shard.
const QUEUE_BYTES: usize = 64 << 20;
/// The most records that wait for an entry which others cause.
const DEFERRED_RECORDS: usize = 1024;
/// How far a scrape may be ahead of the cluster's time.
const MOST_AHEAD: Duration = Duration::from_secs(30);

/// The outcome of an append request.
#[derive(Debug)]
pub(crate) enum Outcome {
    /// The records are committed and applied.
    Answered(Vec<entry::RecordAnswer>),
    /// The records were not accepted: this node does not lead the shard. The leader, if known.
    NotLeader(Option<NodeId>),
    /// The records may or may not be committed later.
    Unknown,
    /// The shard's queue is full.
    Busy,
}

/// The admitted records of one append request.
struct Request {
    records: Vec<entry::Record>,
    map_epoch: u64,
    bytes: usize,
    reply: oneshot::Sender<Outcome>,
}

/// For each request in an entry: how many records it has, and where its outcome goes.
type WaitingRequests = Vec<(usize, oneshot::Sender<Outcome>)>;

/// Records that go first into the next entry, and whose outcome nobody needs.
type Deferred = Arc<Mutex<Vec<entry::Record>>>;

/// Gathers records into entries and proposes them. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Batcher {
    requests: mpsc::UnboundedSender<Request>,
    queued: Arc<AtomicUsize>,
    deferred: Deferred,
    /// The ingestion rates while this node leads.
    pub(crate) loads: Arc<Loads>,
}

impl Batcher {
    pub(crate) fn start(
        group: Group<ShardMachine>,
        budget: MemoryBudget,
        quotas: Quotas,
        metrics: Metrics,
        time: ClusterTime,
        limits: ConfiguredLimits,
        tasks: &Tasks,
    ) -> Self {
        let (sender, requests) = mpsc::unbounded_channel();
        let queued = Arc::new(AtomicUsize::new(0));
        let loads = Arc::<Loads>::default();
        let deferred = Deferred::default();
        let clock = time.clock();
        let tasks = tasks.clone();
        let batching = Batching {
            group,
            budget,
            quotas,
            metrics,
            clock,
            time,
            meta: limits.client.clone(),
            limits,
            tasks: tasks.clone(),
            loads: loads.clone(),
            deferred: deferred.clone(),
        };
        tasks.spawn_until_stopped("shard-batches", batching.run(requests));
        Self { requests: sender, queued, deferred, loads }
    }

    /// Logs a record with the next entry, without causing one. The record is lost if this node stops leading before.
    ///
    /// Returns false, and logs nothing, if too many records wait, or if `depends_on` is true for one of them.
    pub(crate) fn add_to_next_entry(&self, record: entry::Record, depends_on: impl Fn(&entry::Record) -> bool) -> bool {
        let mut deferred = self.deferred.lock();
        let may_wait = deferred.len() < DEFERRED_RECORDS && !deferred.iter().any(depends_on);
        if may_wait {
            deferred.push(record);
        }
        may_wait
    }

    /// Proposes records, and returns their outcome once it is known.
    pub(crate) async fn append(&self, records: Vec<entry::Record>, map_epoch: u64, bytes: usize) -> Outcome {
        let before = self.queued.fetch_add(bytes, Ordering::Relaxed);
        let _pending = PendingBytes(self, bytes);
        if before + bytes > QUEUE_BYTES {
            return Outcome::Busy;
        }
        let (reply, outcome) = oneshot::channel();
        // Both channels close only when the shard leaves this node.
        match self.requests.send(Request { records, map_epoch, bytes, reply }) {
            Ok(()) => outcome.await.unwrap_or(Outcome::Unknown),
            Err(_) => Outcome::NotLeader(None),
        }
    }
}

/// Pending bytes; released when dropped.
struct PendingBytes<'a>(&'a Batcher, usize);

impl Drop for PendingBytes<'_> {
    fn drop(&mut self) {
        self.0.queued.fetch_sub(self.1, Ordering::Relaxed);
    }
}

/// The task that turns the requests of one shard into entries.
struct Batching {
    group: Group<ShardMachine>,
    budget: MemoryBudget,
    quotas: Quotas,
    metrics: Metrics,
    clock: Clock,
    time: ClusterTime,
    meta: cluster_state::Client,
    limits: ConfiguredLimits,
    tasks: Tasks,
    loads: Arc<Loads>,
    deferred: Deferred,
}

impl Batching {
    async fn run(self, mut requests: mpsc::UnboundedReceiver<Request>) {
        let mut led = false;
        let mut limits_term = None;
        while let Some(first) = requests.recv().await {
            let leads = self.group.role() == RaftRole::Leader;
            // The first records for a new leader have waited already, and a replica that does not lead rejects at once.
            let wait = if led && leads { rest_of_period(Timestamp(self.clock.wall_ms())) } else { Duration::ZERO };
            let due = self.clock.now() + wait;
            led = leads;
            let mut bytes = first.bytes;
            let mut batch = vec![first];
            while bytes < ENTRY_BYTES
                && let Some(next) = self.next_before(due, &mut requests).await
            {
                bytes += next.bytes;
                batch.push(next);
            }
            self.propose(batch, &mut limits_term).await;
        }
    }

    async fn next_before(&self, due: Instant, requests: &mut mpsc::UnboundedReceiver<Request>) -> Option<Request> {
        tokio::select! {
            biased;
            next = requests.recv() => next,
            () = self.clock.sleep_until(due) => None,
        }
    }

    /// Submits an entry to the log, and returns before it is committed. `limits_term` is the last term whose log has the limits.
    async fn propose(&self, mut batch: Vec<Request>, limits_term: &mut Option<u64>) {
        let status = self.group.status();
        if status.role != RaftRole::Leader {
            answer_all(batch, || Outcome::NotLeader(status.leader));
            return;
        }
        // The configured limits of a new leader go into the log before its first records.
        if limits_term.replace(status.term) != Some(status.term) {
            self.limits.submit(&self.group).await;
        }
        // A request whose sender has given up will be sent again.
        batch.retain(|request| !request.reply.is_closed());
        if batch.is_empty() {
            return;
        }
        // The deferred records go first, as a request whose reply nobody receives.
        let records = std::mem::take(&mut *self.deferred.lock());
        batch.insert(0, Request { records, map_epoch: 0, bytes: 0, reply: oneshot::channel().0 });
        let slots: Vec<Option<Slot>> = batch.iter().flat_map(|request| &request.records).map(slot_of).collect();
        let tenants = runs_of_tenants(batch.iter().flat_map(|request| &request.records));
        let (mut waiting, command) = self.build_entry(batch);
        if stdx::bug_injected("acknowledge before the commit") {
            for (count, reply) in std::mem::take(&mut waiting) {
                drop(reply.send(Outcome::Answered(vec![entry::RecordAnswer::default(); count])));
            }
        }
        self.metrics.entries.inc();
        self.metrics.entry_bytes.inc_by(command.len() as u64);
        match self.group.submit(command).await {
            Ok(outcome) => {
                let loads = self.loads.clone();
                let quotas = self.quotas.clone();
                self.tasks.spawn("shard-entry", async move {
                    let answers = outcome.await.map(|done| {
                        let mut answers = decode_answers(done.answer);
                        loads.count(&slots, &answers);
                        let mut rest = &mut answers[..];
                        for TenantRun { tenant, is_scraped, records } in &tenants {
                            let answers = rest.split_off_mut(..*records).unwrap_or_default();
                            // A shard that lacks room under the series limits of a tenant asks for a round, which divides the limits
                            // anew.
                            quotas.note(tenant, answers);
                            if *is_scraped {
                                quotas.pace_scrapes(tenant, answers);
                            }
                        }
                        answers
                    });
                    send_answers(waiting, answers);
                });
            }
            Err(error) => send_answers(waiting, Err(error)),
        }
    }

    /// Builds one entry of all records with their verdicts.
    fn build_entry(&self, batch: Vec<Request>) -> (WaitingRequests, Bytes) {
        let cluster_time = self.time.known_ms().map(Timestamp);
        let map_epoch = batch.iter().map(|request| request.map_epoch).max().unwrap_or(0);
        let mut waiting = Vec::with_capacity(batch.len());
        let mut records = Vec::new();
        let feature_level = self.meta.state().feature_level;
        // The limits of the last record's tenant.
        let mut last: Option<(String, Option<quota::Limits>)> = None;
        for request in batch {
            waiting.push((request.records.len(), request.reply));
            records.extend(request.records.into_iter().map(|mut record| {
                last.take_if(|(tenant, _)| *tenant != record.tenant);
                let (_, limits) =
                    last.get_or_insert_with(|| (record.tenant.clone(), self.quotas.limits_of(&record.tenant)));
                // The admission has removed the verdicts of clients, so this one has only the decisions of this node.
                let mut verdict = record.verdict.take().unwrap_or_default();
                let continued = verdict.limits.take().unwrap_or_default().continued;
                verdict.limits = limits.clone().map(|limits| quota::Limits { continued, ..limits });
                verdict.too_new = is_too_new(&record, cluster_time);
                record.verdict = (verdict != entry::Verdict::default()).then_some(verdict);
                record
            }));
        }
        // This time tells the head to ask again for the series that it has refused before.
        let room_since_ms = self.budget.relieved_at().map_or(0, Timestamp::as_ms);
        let batch = entry::Batch { map_epoch, wall_ms: self.clock.wall_ms(), records, feature_level, room_since_ms };
        (waiting, entry::Entry { entry: Some(Command::Batch(batch)) }.encode_to_vec().into())
    }
}

/// The time until the next multiple of [`PERIOD`].
fn rest_of_period(now: Timestamp) -> Duration {
    PERIOD - Duration::from_millis(now.as_ms().rem_euclid(PERIOD.as_millis() as i64).unsigned_abs())
}

/// Whether a record is a scrape too far ahead of the cluster's time.
fn is_too_new(record: &entry::Record, cluster_time: Option<Timestamp>) -> bool {
    match (&record.record, cluster_time) {
        (Some(Body::Scrape(scrape)), Some(now)) => {
            Timestamp(scrape.tick_ms.max(scrape.timestamp_ms)) > now.saturating_add(MOST_AHEAD)
        }
        // Until the cluster's time is known, this node's clock must not reject a scraper's timestamps.
        _ => false,
    }
}

/// Consecutive records of one tenant.
struct TenantRun {
    tenant: String,
    /// Whether they come from scrapers, and not from receivers or rulers.
    is_scraped: bool,
    records: usize,
}

fn runs_of_tenants<'a>(records: impl Iterator<Item = &'a entry::Record>) -> Vec<TenantRun> {
    let mut runs: Vec<TenantRun> = Vec::new();
    for record in records {
        let is_scraped = ![RECEIVERS, RULERS].contains(&without_tenant(&record.ring));
        match runs.last_mut() {
            Some(run) if run.tenant == record.tenant && run.is_scraped == is_scraped => run.records += 1,
            _ => runs.push(TenantRun { tenant: record.tenant.clone(), is_scraped, records: 1 }),
        }
    }
    runs
}

fn answer_all(batch: Vec<Request>, outcome: impl Fn() -> Outcome) {
    for request in batch {
        // A client that stopped waiting retries or has disconnected.
        drop(request.reply.send(outcome()));
    }
}

/// The answers to the records of an entry; none if they are invalid, which makes all outcomes unknown.
fn decode_answers(bytes: Bytes) -> Vec<entry::RecordAnswer> {
    let answer = entry::Answer::decode(bytes);
    answer
        .inspect_err(|error| tracing::error!(%error, "the answer of a shard does not decode"))
        .unwrap_or_default()
        .records
}

/// Sends each request its share of an entry's answers.
fn send_answers(waiting: WaitingRequests, outcome: Result<Vec<entry::RecordAnswer>, ProposeError>) {
    let mut records = match outcome {
        Ok(answers) => answers.into_iter(),
        Err(ProposeError::NotLeader(_, leader)) => {
            waiting.into_iter().for_each(|(_, reply)| drop(reply.send(Outcome::NotLeader(leader))));
            return;
        }
        Err(_) if stdx::bug_injected("take unknown for stored") => {
            vec![entry::RecordAnswer::default(); waiting.iter().map(|(count, _)| count).sum()].into_iter()
        }
        // The entry may still be committed. Without answers, the outcome of each request is unknown, and its sender repeats it.
        Err(_) => Vec::new().into_iter(),
    };
    for (count, reply) in waiting {
        let share: Vec<_> = records.by_ref().take(count).collect();
        let outcome = if share.len() == count { Outcome::Answered(share) } else { Outcome::Unknown };
        drop(reply.send(outcome));
    }
}
