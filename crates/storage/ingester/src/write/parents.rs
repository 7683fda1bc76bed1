//! Finds the series that a part of a split target continues, because no limit may refuse those series.
//!
//! For example, a target that has grown is split into the parts 0 and 1. Half of its series go on in part 1, which another shard
//! stores. These series are new to the head of that shard, so its leader asks the shard of part 0, the *parent*, for their hashes.

use std::collections::BTreeSet;
use std::time::Duration;

use futures::future::join_all;
use model::{ShardId, TargetId, TenantId};
use proto::entry::record::Record as Body;
use proto::{entry, quota};
use transport::{ErrorKind, RpcError};

use crate::replica::Replica;
use crate::replicas::Replicas;
use crate::rpc::rejected;

/// The timeout for asking about a part that this shard does not have yet. Such a part can't begin without the answer.
const NEW_PART_LIMIT: Duration = Duration::from_secs(3);
/// The timeout for asking about a part that has begun. The other records of the request wait meanwhile.
const KNOWN_PART_LIMIT: Duration = Duration::from_secs(1);

/// The shard of a parent has not answered, or no longer has the parent, so the sender must repeat the record later.
pub(super) struct AwaitsParent;

/// Why a parent has not named its series.
struct Unanswered {
    /// `None` if the shard of the parent is unknown.
    shard: Option<ShardId>,
    error: RpcError,
}

/// A part of a target that was split off from another part.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Part {
    tenant: TenantId,
    target: TargetId,
    number: u32,
}

impl Part {
    /// The part that a record belongs to, with the record's scrape. `None` for any other record, and for an invalid record.
    fn of(record: &entry::Record) -> Option<(Self, &entry::Scrape)> {
        let Some(Body::Scrape(scrape @ entry::Scrape { part: 1.., .. })) = &record.record else { return None };
        let target = record::decode_target(&scrape.target_id, &record.ring).ok()?;
        Some((Self { tenant: TenantId::new(&record.tenant)?, target, number: scrape.part }, scrape))
    }
}

/// Asks the parents for the records of one request.
pub(super) struct Parents<'a> {
    replicas: &'a Replicas,
    replica: &'a Replica,
    /// The parts that have a waiting record in this request.
    waiting: BTreeSet<Part>,
    /// The shards that have not answered during this request. Asking them for each further part would add up the timeouts.
    down: BTreeSet<ShardId>,
}

impl<'a> Parents<'a> {
    pub(super) fn new(replicas: &'a Replicas, replica: &'a Replica) -> Self {
        Self { replicas, replica, waiting: BTreeSet::new(), down: BTreeSet::new() }
    }

    /// Fails for a record that would overtake a waiting record of its part.
    pub(super) fn keep_order(&self, record: &entry::Record) -> Result<(), AwaitsParent> {
        let overtakes = !self.waiting.is_empty() && Part::of(record).is_some_and(|(it, _)| self.waiting.contains(&it));
        if overtakes { Err(AwaitsParent) } else { Ok(()) }
    }

    /// The hashes of the series that a record continues.
    ///
    /// The first record of a part brings nearly all continued series, so that record waits for a parent that does not answer. A later
    /// record does not wait: the part has its series, and must get their samples while the shard of the parent is down.
    pub(super) async fn continued_series(&mut self, record: &entry::Record) -> Result<Vec<u64>, AwaitsParent> {
        let Some((part, scrape)) = Part::of(record).filter(|_| may_continue_series(record)) else {
            return Ok(Vec::new());
        };
        let (_, view) = self.replica.group.view().await;
        let needs_answer = !view.has_part(&part.tenant, part.target, part.number);
        drop(view);
        let limit = if needs_answer { NEW_PART_LIMIT } else { KNOWN_PART_LIMIT };
        let without_highest_bit = |number: &u32| number.checked_ilog2().map(|bit| number ^ (1 << bit));
        let parents = std::iter::successors(without_highest_bit(&part.number), without_highest_bit);
        let asked = join_all(parents.map(|parent| self.ask(record, scrape, part.target, parent, limit))).await;
        let mut continued = Vec::new();
        for answer in asked {
            match answer {
                Ok(series) => continued.extend(series),
                Err(Unanswered { shard: parent_shard, error }) => {
                    let is_down = error.kind != ErrorKind::Rejected;
                    self.down.extend(parent_shard.filter(|_| is_down));
                    let parent_shard = parent_shard.map(|shard| shard.0);
                    if needs_answer && is_down {
                        let shard = self.replica.shard;
                        tracing::info!(%shard, parent_shard, %error, "a new part of a split target waits for the shard of its former part");
                        self.waiting.insert(part);
                        return Err(AwaitsParent);
                    }
                    tracing::info!(parent_shard, %error, "series that return to a split target count as new ones");
                }
            }
        }
        Ok(continued)
    }

    /// Asks the shard of the part `parent` for the hashes of its series that belong to the part of a scrape.
    async fn ask(
        &self,
        record: &entry::Record,
        scrape: &entry::Scrape,
        target: TargetId,
        parent: u32,
        limit: Duration,
    ) -> Result<Vec<u64>, Unanswered> {
        let client = self.replicas.client();
        let unavailable = |shard, why: &str| Unanswered { shard, error: RpcError::new(ErrorKind::Unavailable, why) };
        let map =
            client.state().shard_map.clone().ok_or_else(|| unavailable(None, "this ingester has no shard map yet"))?;
        // This ingester's shard map may be older than the sender's, so the slots of the tenant and of the site are those in the record.
        let routing = record::decode_routing(record)
            .map_err(|why| Unanswered { shard: None, error: rejected(why.to_string()) })?;
        let site = record::site_of(record);
        let slot = routing.slot(&record.tenant, ring::Key::of_target(target, parent, site));
        let shard = map.shard_of(slot);
        if self.down.contains(&shard) {
            return Err(unavailable(Some(shard), "the shard has just failed to answer for another part"));
        }
        let request = &quota::ContinuedRequest {
            shard: shard.0,
            tenant: record.tenant.clone(),
            target_id: target.0.to_be_bytes().to_vec().into(),
            parent,
            part: scrape.part,
            parts: scrape.parts,
            route: Some(quota::ParentRoute {
                slot: slot.0.into(),
                resize: routing.tenant.resize(),
                sites_version: routing.sites.version,
                site: site.map(|site| site.0),
            }),
        };
        let asked =
            client.ask_quotas(shard, limit, |mut leader| async move { leader.continued_series(request.clone()).await });
        Ok(asked.await.map_err(|error| Unanswered { shard: Some(shard), error })?.series)
    }
}

/// Whether a record defines series for a part that was split off from another part.
pub(super) fn may_continue_series(record: &entry::Record) -> bool {
    let Some(Body::Scrape(scrape)) = &record.record else { return false };
    let defines_series = scrape.definition.is_some() || scrape.delta.is_some();
    scrape.part > 0 && defines_series && scrape.kind() != entry::ScrapeKind::Final
}
