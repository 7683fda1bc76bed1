//! The buffer of undelivered records.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use stdx::Clock;
use tokio::sync::Notify;
use tokio::time::Instant;

use crate::batch::{Batch, Dropped, MAX_RECORD_BYTES, STALLED_AFTER, Waiting};
use crate::config::Config;
use crate::lane::Lane;
use crate::metrics::Metrics;
use crate::repair::Repairable;

/// The queued and in-flight records of all shards, bounded in bytes.
#[derive(Debug)]
pub(crate) struct Buffer {
    config: Config,
    clock: Clock,
    metrics: Metrics,
    state: Mutex<State>,
    /// Notified when records are removed.
    emptied: Notify,
}

#[derive(Debug, Default)]
struct State {
    lanes: BTreeMap<Lane, Queue>,
    /// The size of all records, including in-flight ones.
    held_bytes: usize,
    records: usize,
    stopped: bool,
}

/// The queued records of one lane.
#[derive(Debug, Default)]
struct Queue {
    /// Those of each tenant that has some, the oldest in front.
    records: BTreeMap<String, VecDeque<Waiting>>,
    /// The tenant whose turn was the last.
    last_tenant: String,
    bytes: usize,
    /// The earliest time at which a record was due since the queue was empty.
    due: Option<Instant>,
    /// When the batch in flight was due.
    in_flight_since: Option<Instant>,
    /// Notified when there may be a new batch.
    changed: Arc<Notify>,
}

/// The result of checking a queue for a batch.
enum NextBatch {
    Ready(Batch),
    /// A batch is due at this time.
    At(Instant),
    None,
}

impl Buffer {
    pub(crate) fn new(config: Config, clock: Clock, metrics: Metrics) -> Self {
        Self { config, clock, metrics, state: Mutex::default(), emptied: Notify::new() }
    }

    /// The used share of the buffer, from 0 to 1.
    pub(crate) fn fill_ratio(&self) -> f64 {
        self.state.lock().held_bytes as f64 / self.config.buffer.bytes().max(1) as f64
    }

    /// How long the oldest record that is being sent has waited for its answer since it was due.
    pub(crate) fn longest_wait(&self) -> Duration {
        let oldest = self.state.lock().lanes.values().filter_map(|queue| queue.in_flight_since).min();
        oldest.map_or(Duration::ZERO, |since| self.clock.now().duration_since(since))
    }

    /// Adds a record, and drops the oldest ones if the buffer is full. Returns whether this is the first record of its lane.
    pub(crate) fn push(&self, lane: Lane, waiting: Waiting) -> bool {
        let mut state = self.state.lock();
        if state.stopped {
            self.drop_record(waiting, Dropped::Stopped);
            return false;
        }
        if waiting.bytes > MAX_RECORD_BYTES {
            self.drop_record(waiting, Dropped::TooLarge);
            return false;
        }
        if waiting.is_of_push() && self.refuses_pushes(&mut state, lane, &waiting.record.tenant) {
            // Nothing is lost, so the record does not count as dropped.
            waiting.finish(Err(Dropped::ShardStalled));
            return false;
        }
        let capacity = self.config.buffer.bytes() as usize;
        while state.held_bytes + waiting.held_bytes() > capacity {
            match state.remove_oldest() {
                Some(oldest) => {
                    self.metrics.count_out(oldest.held_bytes(), 1);
                    self.drop_record(oldest, Dropped::BufferFull);
                }
                // All remaining records are in flight.
                None => {
                    self.drop_record(waiting, Dropped::BufferFull);
                    return false;
                }
            }
        }
        state.held_bytes += waiting.held_bytes();
        state.records += 1;
        self.metrics.count_in(&waiting);
        let is_new = !state.lanes.contains_key(&lane);
        let queue = state.lanes.entry(lane).or_default();
        queue.insert_by_age(waiting, &self.config);
        is_new
    }

    /// Whether a tenant has a full batch waiting for a shard that does not answer. Further requests would only take the memory that
    /// the sites of other shards need.
    fn refuses_pushes(&self, state: &mut State, lane: Lane, tenant: &str) -> bool {
        let since = state.lanes.get(&lane).and_then(|queue| queue.in_flight_since);
        if since.is_none_or(|since| self.clock.now() < since + STALLED_AFTER) {
            return false;
        }
        self.remove_abandoned(state);
        let queued = state.lanes[&lane].records.get(tenant).into_iter().flatten();
        queued.map(Waiting::held_bytes).sum::<usize>() >= self.config.batch.bytes() as usize
    }

    /// Removes the queued records of pushes that have failed. Each retry of a client would add another copy.
    pub(crate) fn withdraw_abandoned(&self) {
        self.remove_abandoned(&mut self.state.lock());
    }

    fn remove_abandoned(&self, state: &mut State) {
        let abandoned: Vec<Waiting> = state.lanes.values_mut().flat_map(Queue::take_abandoned).collect();
        for waiting in abandoned {
            state.remove_size(&waiting);
            self.metrics.count_out(waiting.held_bytes(), 1);
        }
    }

    /// Counts a dropped record, and notifies the caller.
    pub(crate) fn drop_record(&self, waiting: Waiting, dropped: Dropped) {
        self.metrics.count_dropped(&waiting, dropped);
        waiting.finish(Err(dropped));
    }

    /// Waits for the next batch of a lane, of about `limit_bytes` at most. The caller hands it to [`Self::finish`] or
    /// [`Self::give_back`].
    pub(crate) async fn next_batch(&self, lane: Lane, limit_bytes: usize) -> Batch {
        let changed = self.state.lock().lanes.entry(lane).or_default().changed.clone();
        loop {
            // Registered before the check, so that no change in between is missed.
            let change = changed.notified();
            let next = self.state.lock().lanes.entry(lane).or_default().next_batch(
                self.clock.now(),
                &self.config,
                limit_bytes,
            );
            match next {
                NextBatch::Ready(batch) => return batch,
                NextBatch::At(time) => {
                    tokio::select! {
                        () = change => {}
                        () = self.clock.sleep_until(time) => {}
                    }
                }
                NextBatch::None => change.await,
            }
        }
    }

    /// Removes a batch that was answered.
    pub(crate) fn finish(&self, batch: Batch, answers: Vec<proto::entry::RecordAnswer>) {
        {
            let mut state = self.state.lock();
            state.held_bytes -= batch.held_bytes();
            state.records -= batch.records.len();
        }
        self.metrics.count_batch_out(&batch);
        answers.iter().for_each(|answer| self.metrics.count_outcome(answer.outcome()));
        batch.finish(answers);
        self.emptied.notify_waiters();
    }

    /// Queues a record again whose slot was moved to another shard, or drops it if the distributor has stopped. Returns whether
    /// this is the first record of its lane.
    pub(crate) fn push_again(&self, lane: Lane, waiting: Waiting) -> bool {
        let mut state = self.state.lock();
        if state.stopped {
            state.remove_size(&waiting);
            self.metrics.count_out(waiting.held_bytes(), 1);
            self.drop_record(waiting, Dropped::Stopped);
            return false;
        }
        let is_new = !state.lanes.contains_key(&lane);
        let queue = state.lanes.entry(lane).or_default();
        queue.insert_by_age(waiting, &self.config);
        is_new
    }

    /// Removes a record that is replaced by others.
    pub(crate) fn replace(&self, waiting: &Waiting) {
        self.state.lock().remove_size(waiting);
        self.metrics.count_out(waiting.held_bytes(), 1);
        self.emptied.notify_waiters();
    }

    /// Returns records of a batch to the front of their queue: they were repaired, or the distributor stops.
    pub(crate) fn give_back(&self, lane: Lane, records: Vec<Waiting>) {
        let mut state = self.state.lock();
        let queue = state.lanes.entry(lane).or_default();
        records.into_iter().rev().for_each(|waiting| queue.insert(|_| 0, waiting, &self.config));
    }

    /// Waits until every record has its answer.
    pub(crate) async fn emptied(&self) {
        loop {
            let emptied = self.emptied.notified();
            if self.state.lock().records == 0 {
                return;
            }
            emptied.await;
        }
    }

    /// Drops all queued records, and all that are added later.
    pub(crate) fn stop(&self) {
        let mut state = self.state.lock();
        state.stopped = true;
        while let Some(waiting) = state.remove_oldest() {
            self.metrics.count_out(waiting.held_bytes(), 1);
            self.drop_record(waiting, Dropped::Stopped);
        }
    }
}

impl State {
    fn remove_size(&mut self, waiting: &Waiting) {
        self.held_bytes -= waiting.held_bytes();
        self.records -= 1;
    }

    /// Removes the oldest record that is not in flight.
    fn remove_oldest(&mut self) -> Option<Waiting> {
        // This scans the tenants of all shards, but only when the buffer is full.
        let all = self.lanes.iter().flat_map(|(lane, queue)| queue.records.values().map(move |it| (*lane, &it[0])));
        let (lane, oldest) = all.min_by_key(|(_, waiting)| waiting.since)?;
        let tenant = oldest.record.tenant.clone();
        let queue = self.lanes.get_mut(&lane)?;
        let records = queue.records.get_mut(&tenant)?;
        let waiting = records.pop_front()?;
        if records.is_empty() {
            queue.records.remove(&tenant);
        }
        queue.bytes -= waiting.bytes;
        self.remove_size(&waiting);
        Some(waiting)
    }
}

impl Queue {
    /// Adds a record behind all that were not appended later.
    fn insert_by_age(&mut self, waiting: Waiting, config: &Config) {
        let since = waiting.since;
        self.insert(|records| records.partition_point(|other| other.since <= since), waiting, config);
    }

    /// Adds a record, and wakes the sender if the next batch is due earlier now.
    fn insert(&mut self, place: impl FnOnce(&VecDeque<Waiting>) -> usize, waiting: Waiting, config: &Config) {
        self.bytes += waiting.bytes;
        let is_earlier = self.due.is_none_or(|due| waiting.due < due);
        if is_earlier {
            self.due = Some(waiting.due);
        }
        match self.records.get_mut(&waiting.record.tenant) {
            Some(records) => records.insert(place(records), waiting),
            None => drop(self.records.insert(waiting.record.tenant.clone(), VecDeque::from([waiting]))),
        }
        if is_earlier || self.bytes >= config.batch.bytes() as usize {
            self.changed.notify_waiters();
        }
    }

    fn take_abandoned(&mut self) -> Vec<Waiting> {
        let mut taken = Vec::new();
        for records in self.records.values_mut().filter(|records| records.iter().any(Waiting::is_abandoned)) {
            let (abandoned, kept): (VecDeque<_>, _) = records.drain(..).partition(Waiting::is_abandoned);
            *records = kept;
            taken.extend(abandoned);
        }
        self.records.retain(|_, records| !records.is_empty());
        self.bytes -= taken.iter().map(|waiting| waiting.bytes).sum::<usize>();
        taken
    }

    /// The next batch. It is requested when the one before is answered.
    fn next_batch(&mut self, now: Instant, config: &Config, limit_bytes: usize) -> NextBatch {
        self.in_flight_since = None;
        let Some(due) = self.due.filter(|_| !self.records.is_empty()) else {
            self.due = None;
            return NextBatch::None;
        };
        if self.bytes < config.batch.bytes() as usize && now < due {
            return NextBatch::At(due);
        }
        let batch = self.take_batch(limit_bytes);
        self.in_flight_since = batch.records.iter().map(|waiting| waiting.due.min(now)).min();
        if self.records.is_empty() {
            self.due = None;
        }
        NextBatch::Ready(batch)
    }

    /// Fills a batch from the tenants in turn, so that the backlog of one does not delay the others.
    fn take_batch(&mut self, limit_bytes: usize) -> Batch {
        let mut batch = Batch::default();
        let mut repairable = Repairable::default();
        let mut turns: Vec<_> = self.records.iter_mut().collect();
        let served = turns.partition_point(|(tenant, _)| **tenant <= self.last_tenant);
        turns.rotate_left(served);
        'filling: for (tenant, records) in turns {
            let before = batch.records.len();
            while let Some(next) = records.front() {
                if !batch.records.is_empty() && batch.bytes + next.bytes > limit_bytes {
                    break 'filling;
                }
                if let Some(scrape) = next.scrape() {
                    if repairable.could_be_overtaken_by(scrape) {
                        break;
                    }
                    if next.supplement.is_some() {
                        repairable.add(scrape);
                    }
                }
                if batch.records.len() == before {
                    self.last_tenant.clone_from(tenant);
                    batch.records.reserve(records.len().min(64));
                }
                self.bytes -= next.bytes;
                batch.push(records.pop_front().expect("the queue has a front"));
            }
        }
        self.records.retain(|_, records| !records.is_empty());
        batch
    }
}
