//! Keeps the records of a target in order while its slot moves, or its site or tenant gets other slots.
//!
//! A shard refuses a sample with its own timestamp if its series has a newer one. So new records must not reach the new owner
//! before a backlog that is still queued for the old one. Therefore only the first record of a queue is routed by the shard map.
//! Each other one takes the route of the record before it, when it is new and each time that it is refused.
//!
//! A shard may also accept a record that it has just refused, as when it registers a site. So no record is sent to a shard while
//! the one before it waits to be repeated there.

use std::collections::BTreeMap;
use std::sync::Arc;

use model::{ShardId, Slot};
use parking_lot::Mutex;
use proto::entry::Record;
use ring::ShardMap;
use tokio::time::Instant;

use crate::lane::{LaneNumber, Lanes};

/// Where a record goes.
#[derive(Clone, Debug)]
pub(crate) struct Route {
    pub(crate) to: record::Route,
    /// The version of a shard map that has this route.
    pub(crate) map_epoch: u64,
}

impl Route {
    fn of((key, tenant): &Key, map: &ShardMap) -> Self {
        Self { to: record::Route::of(tenant, *key, map), map_epoch: map.epoch }
    }

    /// This route, unless the record before has another.
    fn behind(self, before: Option<&Self>) -> Self {
        before.filter(|it| it.to != self.to).cloned().unwrap_or(self)
    }
}

/// The key and the tenant of a record. Neither a move nor a resize changes them.
type Key = (ring::Key, Arc<str>);

/// The records with one key that have no final answer. It exists as long as one of them does.
#[derive(Debug)]
struct Queue {
    /// The routes of the records by their numbers, which ascend with their order.
    routes: BTreeMap<u64, Route>,
    /// When the last record was appended.
    last_since: Instant,
    lane: LaneNumber,
}

/// The place of a record in its queue.
#[derive(Debug)]
pub(crate) struct Queued {
    /// When the record was appended. The buffer sorts by it, so it is never before that of an earlier record of the queue.
    pub(crate) since: Instant,
    /// The lane of its queue, in any shard.
    pub(crate) lane: LaneNumber,
    order: SlotOrder,
    key: Key,
    number: u64,
    /// The next shard may refuse the record before its route is stored. The older route must not be stored last.
    rerouting: Mutex<()>,
}

impl Queued {
    /// Calls `send` with the next route of a record that was refused.
    pub(crate) fn reroute(&self, map: &ShardMap, send: impl FnOnce(&Route)) {
        let _rerouting = self.rerouting.lock();
        let before = self.order.0.lock().queues[&self.key]
            .routes
            .range(..self.number)
            .next_back()
            .map(|(_, route)| route.clone());
        let route = Route::of(&self.key, map).behind(before.as_ref());
        send(&route);
        // Only now may later records take this route.
        self.order.0.lock().queues.get_mut(&self.key).expect(QUEUE_EXISTS).routes.insert(self.number, route);
    }
}

/// The number of the last record of each queue in a batch.
#[derive(Default)]
pub(crate) struct BatchOrder(BTreeMap<Key, u64>);

impl BatchOrder {
    /// Adds a record, unless the one before it is routed to the same shard and is not in the batch. Returns whether it was added.
    pub(crate) fn admit(&mut self, queued: &Queued, shard: ShardId) -> bool {
        let state = queued.order.0.lock();
        let before = state.queues[&queued.key].routes.range(..queued.number).next_back();
        let is_next =
            before.is_none_or(|(number, route)| route.to.shard != shard || self.0.get(&queued.key) == Some(number));
        if is_next {
            self.0.insert(queued.key.clone(), queued.number);
        }
        is_next
    }
}

const QUEUE_EXISTS: &str = "a queue exists as long as it has a record";

impl Drop for Queued {
    fn drop(&mut self) {
        let queues = &mut self.order.0.lock().queues;
        let queue = queues.get_mut(&self.key).expect(QUEUE_EXISTS);
        queue.routes.remove(&self.number);
        if queue.routes.is_empty() {
            queues.remove(&self.key);
        }
    }
}

/// The queues of all records that wait.
#[derive(Clone, Debug)]
pub(crate) struct SlotOrder(Arc<Mutex<State>>);

#[derive(Debug)]
struct State {
    queues: BTreeMap<Key, Queue>,
    lanes: Lanes,
}

impl SlotOrder {
    pub(crate) fn new(lanes: Lanes) -> Self {
        Self(Arc::new(Mutex::new(State { queues: BTreeMap::new(), lanes })))
    }

    /// Adds a new record to the end of its queue.
    pub(crate) fn join(&self, record: &Record, slot: Slot, map: &ShardMap, now: Instant) -> (Arc<Queued>, Route) {
        let key = (record::key_of(record, slot), Arc::from(&*record.tenant));
        let current = Route::of(&key, map);
        let State { queues, lanes } = &mut *self.0.lock();
        let queue = queues.entry(key.clone()).or_insert_with(|| Queue {
            routes: BTreeMap::new(),
            last_since: now,
            lane: lanes.choose(current.to.shard, map.epoch),
        });
        let (last_number, last_route) = queue.routes.last_key_value().unzip();
        let number = last_number.map_or(0, |last| last + 1);
        let route = current.behind(last_route);
        queue.routes.insert(number, route.clone());
        queue.last_since = queue.last_since.max(now);
        let Queue { last_since: since, lane, .. } = *queue;
        let queued = Queued { since, lane, order: self.clone(), key, number, rerouting: Mutex::default() };
        (Arc::new(queued), route)
    }
}
