//! What the leader of a shard does for rounds, and for the parts of a target that is split.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::future::BoxFuture;
use head::{Census, Demand, EarlierSeries};
use model::{METRIC_NAME, Matcher, ShardId, TargetId, TenantId};
use proto::entry::entry::Entry as Command;
use proto::{entry, quota};
use record::SeriesLimits;
use ring::TenantSlots;
use transport::RpcError;

use super::usage::{Activity, OwnSlots, Usage};
use crate::quotas::settings::series_limits;
use crate::replica::Consistency;
use crate::replicas::Replicas;
use crate::rpc::{rejected, unavailable};

/// How long room is kept for scraped series that have found none, in ms. They come again after up to four intervals.
const RESERVED_MS: i64 = 300_000;
/// For how many of a shard's largest metrics the label with the most values is named.
const EXPLAINED_METRICS: usize = 20;

pub(super) fn tenant_of(name: &str) -> Result<TenantId, RpcError> {
    TenantId::new(name).ok_or_else(|| rejected(format!("{name:?} is not a valid tenant name")))
}

/// Releases the series that are not active any more, stops admitting others, and counts the rest.
///
/// # Errors
/// If this node does not lead, or the shard has taken part in a move that the coordinator does not know.
pub(super) fn collect<'a>(
    replicas: &'a Replicas,
    usage: &'a Usage,
    request: quota::CollectRequest,
) -> BoxFuture<'a, Result<quota::CollectReply, RpcError>> {
    Box::pin(async move {
        let collect = request.collect.clone().ok_or_else(|| rejected("the request has no round".to_owned()))?;
        let tenant = tenant_of(&collect.tenant)?;
        let round = collect.round;
        let replica = replicas.require_leader(ShardId(request.shard))?;
        let slots = TenantSlots::new(0, request.slots)
            .ok_or_else(|| rejected(format!("{} slots are invalid", request.slots)))?;
        let selectors = request.selectors.iter().map(|selector| head::matchers_from_proto(&selector.matchers));
        let selectors: Vec<Vec<Matcher>> =
            selectors.collect::<Result<_, _>>().map_err(|error| rejected(error.to_string()))?;
        let now_ms = replicas.clock().wall_ms();
        let (_, view) = replica.group.view().await;
        let idle = Duration::from_millis(request.idle_ms.unsigned_abs());
        let (has_moved, earlier) = usage.history(replica.shard, &tenant, &view, idle, replicas.clock().now());
        let map = replicas.client().state().shard_map.clone().filter(|map| map.last_move >= view.last_move_of_all());
        let map = map.ok_or_else(|| unavailable(format!("shard {} lacks the newest shard map", replica.shard)))?;
        let own = has_moved.then(|| OwnSlots::new(&map, slots, request.own_slots.iter().copied().collect()));
        let activity = Activity { tenant: tenant.clone(), since_ms: now_ms.saturating_sub(request.idle_ms), own };
        let (_, last_shipped) = view.last_cuts();
        let released =
            replicas.reading().run(move || activity.census(&view).map(|active| active.to_release(request.share))).await;
        let released = released.map_err(|error| unavailable(error.to_string()))?;
        replica.propose(Command::Collect(quota::Collect { released, last_shipped, ..collect })).await?;
        let (_, view) = replica.group.view().await;
        let Some(demand) = view.demand(&tenant, round) else {
            return match view.last_round(&tenant) {
                later_round if later_round >= round => Ok(quota::CollectReply { later_round, ..Default::default() }),
                _ => Err(rejected(format!("shard {} has taken part in a later move of slots", replica.shard))),
            };
        };
        let counting = Counting { demand, earlier, now_ms };
        Ok(replicas
            .reading()
            .run(move || counting.reply(&view.counted_series(&tenant), &selectors, request.by_metric))
            .await)
    })
}

/// What the counts of a shard are made of, beside its series.
struct Counting {
    demand: Demand,
    earlier: EarlierSeries,
    now_ms: i64,
}

impl Counting {
    fn reply(&self, counted: &Census, selectors: &[Vec<Matcher>], by_metric: bool) -> quota::CollectReply {
        let Demand { waiting, rooms, .. } = &self.demand;
        let explained = |series: &Census, room| quota::Count {
            growth: series.growth(&self.earlier),
            ..self.count(series.count(), room)
        };
        let mut total = explained(counted, rooms.total.as_ref());
        *(if self.has_scrapes() { &mut total.reserved } else { &mut total.wanted }) += waiting;
        let of_selector = |matchers: &Vec<Matcher>| {
            let written: Vec<_> = matchers.iter().map(head::matcher_to_proto).collect();
            explained(&counted.matching(matchers), rooms.selectors.iter().find(|room| room.matchers == written))
        };
        let selectors = selectors.iter().map(of_selector).collect();
        let metrics = if by_metric { self.metrics(counted) } else { Vec::new() };
        quota::CollectReply { later_round: 0, total: Some(total), selectors, metrics, rooms: Some(rooms.clone()) }
    }

    fn metrics(&self, counted: &Census) -> Vec<quota::Count> {
        let mut metrics: BTreeMap<&str, (u64, Option<&quota::Room>)> =
            counted.by_value(METRIC_NAME).map(|(metric, count)| (metric, (count, None))).collect();
        for room in self.demand.rooms.metrics.iter().filter(|room| room.wanted + room.reserved > 0) {
            metrics.entry(&room.metric).or_default().1 = Some(room);
        }
        let count = |(metric, (active, room)): (&str, _)| quota::Count {
            metric: metric.to_owned(),
            ..self.count(active, room)
        };
        let mut counts: Vec<quota::Count> = metrics.into_iter().map(count).collect();
        counts.sort_by_key(|count| std::cmp::Reverse(count.active));
        for count in counts.iter_mut().take(EXPLAINED_METRICS) {
            count.growth = counted.matching(&[Matcher::equal(METRIC_NAME, &count.metric)]).growth(&self.earlier);
        }
        counts
    }

    fn count(&self, active: u64, room: Option<&quota::Room>) -> quota::Count {
        let (wanted, reserved) =
            room.map_or((0, 0), |room| (room.wanted, if self.has_scrapes() { room.reserved } else { 0 }));
        quota::Count { active, wanted, reserved, ..quota::Count::default() }
    }

    /// Whether scraped series that have found no room may still come again.
    fn has_scrapes(&self) -> bool {
        self.demand.last_scrape_wait_ms > self.now_ms.saturating_sub(RESERVED_MS)
    }
}

/// Stores the rooms of a round. A grant that comes after a later round has no effect.
///
/// # Errors
/// If this node does not lead, or the rooms are invalid.
pub(super) fn grant(replicas: &Replicas, request: quota::GrantRequest) -> BoxFuture<'_, Result<(), RpcError>> {
    Box::pin(async move {
        let grant = request.grant.ok_or_else(|| rejected("the request has no grant".to_owned()))?;
        let answer = replicas.require_leader(ShardId(request.shard))?.propose(Command::Grant(grant)).await?;
        if answer.outcome() == entry::Outcome::Malformed { Err(rejected(answer.reason)) } else { Ok(()) }
    })
}

/// The messages of the limits that a recent round has found reached.
///
/// # Errors
/// If this node does not lead.
pub(super) fn reached(
    replicas: &Replicas,
    request: quota::ReachedRequest,
) -> BoxFuture<'_, Result<Vec<String>, RpcError>> {
    Box::pin(async move {
        let tenant = tenant_of(&request.tenant)?;
        let (_, view) = replicas.require_leader(ShardId(request.shard))?.group.view().await;
        let limits = series_limits(&replicas.quotas().tenants().of(&tenant));
        let is_current = |rooms: &&quota::Rooms| {
            limits == SeriesLimits::Hashed(rooms.limits)
                && rooms.final_until_ms > replicas.clock().wall_ms() - RESERVED_MS
        };
        let rooms = view.rooms(&tenant).filter(is_current).into_iter();
        let all = rooms.flat_map(|rooms| rooms.total.iter().chain(&rooms.selectors).chain(&rooms.metrics));
        Ok(all.map(|room| room.refusal.clone()).filter(|refusal| !refusal.is_empty()).collect())
    })
}

/// The series of a part that belong to a part that was split off.
///
/// # Errors
/// If this node does not lead or lags, or if the request is invalid.
pub(super) fn continued(
    replicas: &Replicas,
    request: quota::ContinuedRequest,
) -> BoxFuture<'_, Result<Vec<u64>, RpcError>> {
    Box::pin(async move {
        let quota::ContinuedRequest { shard, tenant, target_id, parent, part, parts, route } = request;
        let id = match <[u8; 16]>::try_from(&target_id[..]) {
            Ok(id) if parts.is_power_of_two() => TargetId(u128::from_be_bytes(id)),
            _ => return Err(rejected("the target is invalid".to_owned())),
        };
        let tenant = tenant_of(&tenant)?;
        // A new leader may not have applied the scrape that has split the target.
        let (_, view) = replicas.require_leader(ShardId(shard))?.view(Consistency::Strong).await?;
        if route.is_some_and(|route| view.is_fenced(&tenant, &route)) {
            return Err(unavailable(format!("part {parent} of the target has left shard {shard}")));
        }
        let series = replicas.reading().run(move || view.continued_series(&tenant, id, parent, part, parts)).await;
        Ok(series.into_iter().map(|hash| hash.0).collect())
    })
}
