//! A round: collects the counts of a tenant from all its shards, and grants them what is left of its limits.
//!
//! Any number of nodes may coordinate rounds of a tenant at once: a shard takes part only in rounds with rising numbers.
//! While some shards do not answer, the others divide the room that they have.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use cluster_state::Client;
use futures::future::{BoxFuture, join_all};
use model::{ShardId, TenantId};
use parking_lot::Mutex;
use proto::ingest::ingest_client::IngestClient;
use proto::{ingest, quota};
use record::SeriesLimits;
use ring::ShardMap;
use stdx::Clock;
use telemetry::{Counter, Family, Registry};
use tenant_settings::{Settings, Tenants};
use tokio::time::Instant;
use transport::RpcError;

use super::divide::{limited_selectors, rooms};
use super::lower::lowered;
use super::settings::{idle_ms, series_limits};
use crate::placement::slots_by_shard;
use crate::rpc::unavailable;

/// The shortest time between two rounds of a tenant. Shards admit nothing during one, so the pause is also twice as long as that.
const PAUSE: Duration = Duration::from_millis(100);
/// The timeout of a step in one shard.
const STEP_LIMIT: Duration = Duration::from_secs(5);
/// A shard that does not answer within this time is left out.
const PROBE_LIMIT: Duration = Duration::from_secs(2);
/// For how long a round's finding that a limit is reached holds, in ms.
const FINAL_MS: i64 = 10_000;

/// Runs the rounds that this node coordinates.
pub(crate) struct Coordinator {
    tenants: Tenants,
    client: Client,
    clock: Clock,
    /// The last round of each tenant.
    last: Mutex<BTreeMap<TenantId, Arc<tokio::sync::Mutex<Last>>>>,
    rounds: Family<[(&'static str, &'static str); 1], Counter>,
}

#[derive(Default)]
struct Last {
    began: Option<Instant>,
    /// When the next one may begin.
    next: Option<Instant>,
    /// The highest number of a round that is known.
    number: u64,
    failure: Option<RpcError>,
}

impl Coordinator {
    pub(crate) fn new(tenants: Tenants, client: Client, clock: Clock, registry: &Registry) -> Self {
        let help = "Rounds in which this node has divided the series limits of a tenant among its shards, by outcome.";
        let rounds = registry.register_family("tenant_limit_rounds", help, ["outcome"], Family::default());
        Self { tenants, client, clock, last: Mutex::default(), rounds }
    }

    /// Returns after a round that has begun after this call. Concurrent calls share one.
    ///
    /// # Errors
    /// If that round has failed.
    pub(crate) fn run<'a>(&'a self, tenant: &'a TenantId) -> BoxFuture<'a, Result<(), RpcError>> {
        Box::pin(async move {
            let asked = self.clock.now();
            let last = self.last.lock().entry(tenant.clone()).or_default().clone();
            let mut last = last.lock().await;
            if last.began.is_none_or(|began| began < asked) {
                self.clock.sleep_until(last.next.unwrap_or(asked)).await;
                let began = self.clock.now();
                let failure = coordinate(self, tenant, &mut last).await.err();
                self.rounds.get_or_create(&[("outcome", if failure.is_some() { "failed" } else { "granted" })]).inc();
                let ended = self.clock.now();
                let is_granted = failure.is_none();
                let pause = if is_granted { PAUSE.max(2 * (ended - began)) } else { PAUSE };
                last.began = Some(began);
                last.next = Some(ended + pause);
                last.failure = failure;
            }
            last.failure.clone().map_or(Ok(()), Err)
        })
    }
}

async fn coordinate(coordinator: &Coordinator, tenant: &TenantId, last: &mut Last) -> Result<(), RpcError> {
    let Coordinator { client, clock, tenants, .. } = coordinator;
    let settings =
        tenants.if_loaded(tenant.as_str()).ok_or_else(|| unavailable("the limits are not loaded".to_owned()))?;
    let SeriesLimits::Hashed(limits) = series_limits(&settings) else { return Ok(()) };
    let map = client.state().shard_map.clone().filter(|map| map.resizing.as_ref().is_none_or(|(it, _)| it != tenant));
    let map = map.ok_or_else(|| unavailable("the tenant is being resized".to_owned()))?;
    let mut shards = slots_by_shard(&map, tenant);
    // While a round waits for a shard without a leader, the others can't use the room that they have.
    let probes = join_all(shards.keys().map(|shard| probe(client, *shard))).await;
    let shard_count = shards.len();
    let mut answers = probes.iter();
    shards.retain(|_, _| answers.next().is_some_and(Result::is_ok));
    let are_all: Result<(), RpcError> = probes.into_iter().collect();
    last.number = (last.number + 1).max(clock.wall_ms().unsigned_abs());
    let round = last.number;
    let request = collect_request(&map, tenant, &settings, round);
    let collect = async |(shard, slots): (&ShardId, &BTreeSet<u32>)| {
        let request =
            &quota::CollectRequest { shard: shard.0, own_slots: slots.iter().copied().collect(), ..request.clone() };
        client
            .ask_quotas(*shard, STEP_LIMIT, |mut leader| async move { leader.collect_quota(request.clone()).await })
            .await
    };
    let collecting: Vec<_> = shards.iter().map(collect).collect();
    let replies = join_all(collecting).await;
    last.number = replies.iter().flatten().map(|reply| reply.later_round).fold(round, u64::max);
    let is_collected =
        |reply: &Result<quota::CollectReply, RpcError>| reply.as_ref().is_ok_and(|it| it.later_round == 0);
    let collected: Vec<ShardId> =
        shards.keys().zip(&replies).filter(|(_, reply)| is_collected(reply)).map(|(shard, _)| *shard).collect();
    let counted =
        replies.into_iter().collect::<Result<Vec<_>, _>>().and_then(|replies| match collected.len() == replies.len() {
            true => Ok(replies),
            false => Err(unavailable("a shard has taken part in a later round".to_owned())),
        });
    let common =
        quota::Rooms { limits, slots: request.slots, final_until_ms: clock.wall_ms() + FINAL_MS, ..Default::default() };
    let grants = Grants { client, tenant, round, shards: &collected };
    let granted = async {
        let counted = counted?;
        let granted = rooms(&settings, &counted, shard_count, &common);
        grants.lower(&counted, &granted).await?;
        Ok(granted)
    };
    let granted: Result<Vec<quota::Rooms>, RpcError> = granted.await;
    let ended = grants.end(granted.as_deref().unwrap_or_default()).await;
    granted.and(ended).and(are_all)
}

/// The last steps of a round, in the shards that have taken part in it.
struct Grants<'a> {
    client: &'a Client,
    tenant: &'a TenantId,
    round: u64,
    shards: &'a [ShardId],
}

impl Grants<'_> {
    /// Takes from each shard what others are about to get. If this node fails afterwards, every shard may keep what it has.
    async fn lower(&self, counted: &[quota::CollectReply], granted: &[quota::Rooms]) -> Result<(), RpcError> {
        let mut sending = Vec::new();
        for ((shard, reply), granted) in self.shards.iter().zip(counted).zip(granted) {
            if let Some(rooms) = reply.rooms.as_ref().and_then(|held| lowered(held, granted)) {
                sending.push(self.send(*shard, quota::Grant { is_preliminary: true, ..self.grant(Some(rooms)) }));
            }
        }
        join_all(sending).await.into_iter().collect()
    }

    /// Ends the round. Without rooms, the shards keep theirs.
    async fn end(&self, granted: &[quota::Rooms]) -> Result<(), RpcError> {
        let mut granted = granted.iter().cloned();
        let sending: Vec<_> = self.shards.iter().map(|shard| self.send(*shard, self.grant(granted.next()))).collect();
        join_all(sending).await.into_iter().collect()
    }

    fn grant(&self, rooms: Option<quota::Rooms>) -> quota::Grant {
        quota::Grant { tenant: self.tenant.to_string(), round: self.round, rooms, is_preliminary: false }
    }

    async fn send(&self, shard: ShardId, grant: quota::Grant) -> Result<(), RpcError> {
        let request = &quota::GrantRequest { shard: shard.0, grant: Some(grant) };
        let sent = self
            .client
            .ask_quotas(shard, STEP_LIMIT, |mut leader| async move { leader.grant_quota(request.clone()).await });
        sent.await.map(drop)
    }
}

/// Returns once a shard has shown that it has a leader.
async fn probe(client: &Client, shard: ShardId) -> Result<(), RpcError> {
    let read = move |leader| async move {
        IngestClient::new(leader).read_index(ingest::ReadIndexRequest { shard: shard.0 }).await
    };
    client.ask_shard(shard, PROBE_LIMIT, read).await.map(drop)
}

/// The shard whose leader coordinates the rounds of a tenant: its home shard, or else the first one that answers.
pub(super) async fn coordinating_shard(client: &Client, tenant: &TenantId) -> Option<ShardId> {
    let map = client.state().shard_map.clone()?;
    let home = map.home_shard_of(tenant);
    let others = slots_by_shard(&map, tenant).into_keys().filter(|shard| *shard != home);
    for shard in std::iter::once(home).chain(others) {
        if probe(client, shard).await.is_ok() {
            return Some(shard);
        }
    }
    None
}

/// The fields of a request that are the same for all shards.
fn collect_request(map: &ShardMap, tenant: &TenantId, settings: &Settings, round: u64) -> quota::CollectRequest {
    let selector = |(selector, _): (&tenant_settings::SelectorKey, u64)| quota::Selector {
        matchers: selector.parsed.0.iter().map(head::matcher_to_proto).collect(),
    };
    let of_selectors = limited_selectors(settings).map(|(_, limit)| limit);
    let largest =
        of_selectors.fold(settings.max_global_series_per_user.max(settings.max_global_series_per_metric), u64::max);
    quota::CollectRequest {
        share: largest.div_ceil(slots_by_shard(map, tenant).len().max(1) as u64),
        collect: Some(quota::Collect {
            tenant: tenant.to_string(),
            round,
            last_move: map.last_move,
            keeps_rooms: true,
            ..Default::default()
        }),
        slots: map.slots_of(tenant.as_str()).count().into(),
        idle_ms: idle_ms(settings),
        selectors: limited_selectors(settings).map(selector).collect(),
        by_metric: settings.max_global_series_per_metric > 0,
        ..Default::default()
    }
}
