//! Passes batches of other processes on to the leaders of their shards.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::future::{OptionFuture, join_all};
use model::ShardId;
use prost::Message;
use proto::entry::record::Record as Body;
use proto::entry::{Answer, Outcome, Record, RecordAnswer};
use proto::ingest::append_reply::Reply;
use proto::ingest::{AppendRequest, Unknown};
use ring::ShardMap;
use stdx::{Backoff, Clock, Rng, Tasks};
use transport::Nodes;

use crate::config::Config;
use crate::link::{Failure, Links};
use crate::moved::{malformed, merge, moved_answers};
use crate::pushed;
use crate::route::{Round, Routes};
use crate::turns::{Turns, backlog_ring};
use crate::unreached::Unreached;

/// For how long further rounds look for the leader of a shard.
const LIMIT: Duration = Duration::from_millis(1500);
/// The writer of a record of this feature level or a later one keeps the later records of a target behind a record that was refused as
/// moved.
const ORDERED_REPEATS: u32 = 8;

/// Passes batches on. It has no buffer: a batch is kept by its sender until a shard has answered. Cheap to clone.
#[derive(Clone)]
pub struct Relay {
    links: Arc<Links>,
    unreached: Arc<Unreached>,
    routes: Arc<dyn Routes>,
    turns: Arc<Turns>,
    clock: Clock,
    rng: Rng,
}

impl Relay {
    /// A relay that uses the connections of this process.
    pub fn new(nodes: Nodes, routes: Arc<dyn Routes>, clock: Clock, rng: Rng, tasks: &Tasks) -> Self {
        let config = Config { deadline: LIMIT, ..Config::default() };
        let links = Links::new(nodes, clock.clone(), config, tasks.clone());
        let unreached = Unreached::new(links.clone(), routes.clone(), clock.clone(), tasks.clone());
        Self { links, unreached, routes, turns: Arc::new(Turns::new()), clock, rng }
    }

    /// Passes a batch on to the leader of its shard, and returns the answer. [`Reply::Unknown`] if no leader answered in time: the
    /// batch may be stored nevertheless.
    pub async fn append(&self, shard: ShardId, map_epoch: u64, records: Vec<Record>) -> Reply {
        let needs_routing = |map: &Arc<ShardMap>| {
            map.sites.version.is_some()
                || map.site_change.is_some()
                || records.iter().any(|record| is_resized(map, &record.tenant) || is_misrouted(record, shard, map))
        };
        match self.routes.shard_map().filter(needs_routing) {
            Some(map) => self.route(&map, records).await,
            None => self.append_to(shard, map_epoch, records).await,
        }
    }

    /// Passes each record on to its own shard: senders do not know the slots of sites and tenants, and may have the map of a
    /// former cluster.
    async fn route(&self, map: &ShardMap, records: Vec<Record>) -> Reply {
        let mut answers: Vec<Option<RecordAnswer>> = vec![None; records.len()];
        let repeats_alone: Vec<bool> = records.iter().map(is_repeated_alone).collect();
        // The records for each shard, with their positions in the batch.
        let mut by_shard: BTreeMap<ShardId, (Vec<usize>, Vec<Record>)> = BTreeMap::new();
        for (at, record) in records.into_iter().enumerate() {
            match parts_of(record, map) {
                Ok(parts) => {
                    parts.into_iter().for_each(|(shard, part)| by_shard.entry(shard).or_default().extend([(at, part)]))
                }
                Err(reason) => answers[at] = Some(malformed(reason.to_string())),
            }
        }
        let append =
            |(shard, (positions, records))| async move { (positions, self.append_to(shard, map.epoch, records).await) };
        for (positions, reply) in join_all(by_shard.into_iter().map(append)).await {
            let Reply::Answer(Answer { records }) = reply else { return reply };
            let fails_batch =
                |(at, answer): (&usize, &RecordAnswer)| answer.outcome() == Outcome::Moved && !repeats_alone[*at];
            if records.len() != positions.len() || positions.iter().zip(&records).any(fails_batch) {
                // The sender repeats the whole batch, which keeps its order.
                return Reply::Unknown(Unknown {});
            }
            for (at, answer) in positions.into_iter().zip(records) {
                answers[at] = answers[at].take().into_iter().chain([answer]).reduce(merge);
            }
        }
        Reply::Answer(Answer { records: answers.into_iter().map(Option::unwrap_or_default).collect() })
    }

    async fn append_to(&self, shard: ShardId, map_epoch: u64, records: Vec<Record>) -> Reply {
        let bytes = records.iter().map(Message::encoded_len).sum();
        let backlog = backlog_ring(&records, self.clock.wall_ms());
        let mut until = self.clock.now() + LIMIT;
        let mut backoff = Backoff::new(Duration::from_millis(20), Duration::from_millis(200), self.rng.fork());
        let mut round = Round::default();
        // Each replica is asked, or a silent first one would hide the leader from every attempt.
        while self.clock.now() < until || round.is_under_way() {
            if self.routes.shard_map().is_some_and(|map| map.has_removed(shard)) {
                return Reply::Answer(Answer { records: moved_answers(records.len()) });
            }
            let Some(node) = round.next(&*self.routes, shard) else {
                self.clock.sleep(backoff.next_pause()).await;
                continue;
            };
            let is_hint = self.routes.leader_hint(shard) == Some(node);
            let queued = self.clock.now();
            let _credit = OptionFuture::from(backlog.map(|ring| self.turns.take(ring, bytes))).await;
            until += self.clock.now() - queued;
            let records = records.clone();
            let request = AppendRequest {
                shard: shard.0,
                map_epoch,
                records,
                is_relayed: true,
                lost_node: round.lost_node(),
                ..AppendRequest::default()
            };
            let appended = self.links.append(node, bytes, request, &*self.routes).await;
            if appended == Err(Failure::Lost) {
                round.note_lost(node);
                self.unreached.add(node, shard);
            }
            match appended {
                Ok(records) => {
                    if !is_hint {
                        self.routes.set_leader_hint(shard, Some(node));
                    }
                    return Reply::Answer(Answer { records });
                }
                Err(Failure::Busy(busy)) => return Reply::Busy(busy),
                Err(Failure::NotLeader(leader)) if leader.is_some() || is_hint => {
                    self.routes.set_leader_hint(shard, leader);
                }
                Err(Failure::Lost | Failure::Deadline) if is_hint => self.routes.set_leader_hint(shard, None),
                Err(Failure::NotLeader(_) | Failure::Lost | Failure::Deadline | Failure::Unknown) => {}
            }
        }
        Reply::Unknown(Unknown {})
    }
}

/// Whether the sender gets the answer [`Outcome::Moved`] for a record, and then repeats only that record.
///
/// A new part of a split target gets this answer for as long as the shard of its former part is down. The other targets of its batch
/// must not wait for that shard.
fn is_repeated_alone(record: &Record) -> bool {
    record.feature_level >= ORDERED_REPEATS && matches!(&record.record, Some(Body::Scrape(scrape)) if scrape.part > 0)
}

fn is_resized(map: &ShardMap, tenant: &str) -> bool {
    map.slots_of(tenant).resize() > 0 || map.resizing.as_ref().is_some_and(|(resizing, _)| resizing.as_str() == tenant)
}

fn is_misrouted(record: &Record, shard: ShardId, map: &ShardMap) -> bool {
    record::key_slot(record).map_or_else(|| !map.shards.contains_key(&shard), |key| map.shard_of(key) != shard)
}

/// The record with its shard, or its parts if it has pushed series.
fn parts_of(mut record: Record, map: &ShardMap) -> Result<Vec<(ShardId, Record)>, pushed::SplitError> {
    Ok(match record::key_slot(&record) {
        Some(key) => vec![(record::route(&mut record, key, map), record)],
        None => pushed::split(&record, map)?.into_iter().map(|(shard, part)| (shard, part.record)).collect(),
    })
}
