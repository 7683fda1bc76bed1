//! Applies the limits of tenants: docs/adr/0014-series-limits.md.
//!
//! The leader of a shard writes the limits into its entries. When a shard lacks room, its leader asks the leader of the tenant's home
//! shard for a [`round`], which takes the [`steps`] in all shards of the tenant.

mod counters;
mod divide;
mod lower;
mod rate;
mod round;
mod scrapes;
mod service;
mod steps;
pub(crate) mod usage;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use cluster_state::{Client, TENANT_LIMITS};
use model::{TenantId, Timestamp};
use parking_lot::Mutex;
use proto::entry::record::Record as Body;
use proto::{entry, quota};
use record::SeriesLimits;
use stdx::{Account, Clock, Tasks};
use telemetry::{Counter, Family, Registry};
use tenant_settings::{Activity, Settings, Tenants};
use xxhash_rust::xxh3::Xxh3;

pub(crate) use self::round::slots_by_shard;
pub(crate) use self::service::QuotaService;

use self::counters::{Counters, Counts};
use self::rate::{Rates, Samples};
use self::round::Coordinators;
use self::scrapes::Scrapes;
use self::usage::Usage;
use crate::growth::TenantEndings;

/// How long a node waits for a round that it has asked for.
const ROUND_LIMIT: Duration = Duration::from_secs(30);
/// The pause before a node asks again after a failed round.
const RETRY_PAUSE: Duration = Duration::from_millis(250);
/// The timeout for asking another shard for continued series, while the records of this one wait.
const PARENT_LIMIT: Duration = Duration::from_secs(1);

/// The limits of tenants on one node. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Quotas(Arc<Inner>);

struct Inner {
    tenants: Tenants,
    client: Client,
    clock: Clock,
    tasks: Tasks,
    /// The tenants for which this node waits for a round.
    asking: Mutex<BTreeMap<TenantId, Asking>>,
    coordinators: Coordinators,
    rates: Rates,
    usage: Usage,
    scrapes: Scrapes,
    counters: Counters,
    rounds: Family<[(&'static str, &'static str); 1], Counter>,
}

/// Whether a shard has lacked room again since the node has asked.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Asking {
    Once,
    Again,
}

impl Quotas {
    pub(crate) fn new(tenants: Tenants, client: Client, clock: Clock, tasks: Tasks, registry: &Registry) -> Self {
        let help = "Rounds in which this node has divided the series limits of a tenant among its shards, by outcome.";
        let rounds = registry.register_family("tenant_limit_rounds", help, ["outcome"], Family::default());
        let (asking, coordinators, rates, scrapes) = Default::default();
        let usage = Usage::register(registry);
        let counters = Counters::register(registry);
        Self(Arc::new(Inner {
            tenants,
            client,
            clock,
            tasks,
            asking,
            coordinators,
            rates,
            usage,
            scrapes,
            counters,
            rounds,
        }))
    }

    /// The limits for the verdicts of a tenant's records; `None` if it has none.
    pub(crate) fn limits_of(&self, tenant: &str, feature_level: u32) -> Option<quota::Limits> {
        if feature_level < TENANT_LIMITS {
            return None;
        }
        let limits = match self.0.tenants.if_loaded(tenant) {
            None => quota::Limits { series: SeriesLimits::Unknown.to_proto(), ..quota::Limits::default() },
            Some(settings) => quota::Limits {
                series: series_limits(&settings).to_proto(),
                max_labels: settings.max_label_names_per_series,
                max_name_bytes: settings.max_label_name_length,
                max_value_bytes: settings.max_label_value_length,
                continued: Vec::new(),
                idle_ms: if settings.limits_series() { idle_ms(&settings) } else { 0 },
            },
        };
        (limits != quota::Limits::default()).then_some(limits)
    }

    /// Counts the answers to records of a tenant, and asks for a round if the shard needs room.
    pub(crate) fn note(&self, tenant: &str, answers: &[entry::RecordAnswer]) {
        self.count(tenant, |counts| {
            for answer in answers {
                counts.stored_samples += u64::from(answer.stored);
                if !answer.limit.is_empty() {
                    *counts.refused_series.entry(answer.limit.clone()).or_default() += u64::from(answer.refused_series);
                }
            }
        });
        if let Some(tenant) = answers.iter().any(|answer| answer.needs_room).then(|| TenantId::new(tenant)).flatten() {
            let mut asking = self.0.asking.lock();
            if let Some(known) = asking.get_mut(&tenant) {
                *known = Asking::Again;
            } else {
                asking.insert(tenant.clone(), Asking::Once);
                self.0.tasks.spawn_until_stopped("tenant-limits", self.clone().ask_for_rounds(tenant));
            }
        }
    }

    async fn ask_for_rounds(self, tenant: TenantId) {
        let Inner { client, clock, asking, .. } = &*self.0;
        loop {
            if let Some(shard) = round::coordinating_shard(client, &tenant).await {
                let request = || quota::DivideRequest { shard: shard.0, tenant: tenant.to_string() };
                let asked = client
                    .ask_quotas(shard, ROUND_LIMIT, |mut leader| async move { leader.divide_limits(request()).await });
                if let Err(error) = asked.await {
                    tracing::debug!(%tenant, %error, "the series limits could not be divided yet");
                    clock.sleep(RETRY_PAUSE).await;
                }
            }
            let mut asking = asking.lock();
            if asking.insert(tenant.clone(), Asking::Once) != Some(Asking::Again) {
                asking.remove(&tenant);
                return;
            }
        }
    }

    /// Replaces the verdicts that a client has sent by the series that each record continues.
    pub(crate) async fn prepare(&self, records: &mut [entry::Record]) {
        for record in records {
            record.verdict = None;
            if split_off_part(record).is_some()
                && self.0.tenants.if_loaded(&record.tenant).is_some_and(|it| it.limits_series())
            {
                let continued = self.continued_series(record, PARENT_LIMIT).await;
                let limits = Some(quota::Limits { continued, ..quota::Limits::default() });
                record.verdict = Some(entry::Verdict { limits, ..entry::Verdict::default() });
            }
        }
    }

    /// The hashes of the series that a record takes over from the parts from which its own was split off. Their shards have `limit`
    /// to answer.
    pub(crate) async fn continued_series(&self, record: &entry::Record, limit: Duration) -> Vec<u64> {
        match split_off_part(record) {
            Some(scrape) => steps::ask_parents(&self.0.client, record, scrape, limit).await,
            None => Vec::new(),
        }
    }

    /// What ends the series of tenants now: their idle timeouts, their deletions, and moves.
    pub(crate) fn endings(&self) -> TenantEndings {
        let Inner { client, tenants, clock, .. } = &*self.0;
        TenantEndings { state: client.state(), tenants: tenants.clone(), now: Timestamp(clock.wall_ms()) }
    }

    /// Counts samples of a tenant. Returns how long it is above its rate; zero: pushed samples may be stored.
    fn take_rate(&self, tenant: &TenantId, samples: Samples) -> Duration {
        let wait = self.0.rates.take(tenant, &self.0.tenants.of(tenant), samples, self.0.clock.now());
        let is_refused = matches!(samples, Samples::Pushed(_)) && !wait.is_zero();
        self.count(tenant.as_str(), |counts| counts.rate_limited_pushes += u64::from(is_refused));
        wait
    }

    fn count(&self, tenant: &str, change: impl FnOnce(&mut Counts)) {
        self.0.tenants.accounts().note_active(tenant);
        self.0.counters.change(tenant, change);
    }

    /// The account for the reads of a tenant.
    pub(crate) fn account(&self, tenant: &TenantId) -> Account {
        self.0.tenants.accounts().of(tenant, Activity::Queries)
    }

    /// Forgets the tenants that are no longer active.
    fn forget_idle_tenants(&self) {
        let is_active = |tenant: &str| self.0.tenants.accounts().is_active(tenant);
        self.0.counters.retain(is_active);
        self.0.rates.retain(is_active);
        self.0.scrapes.retain(is_active);
    }
}

/// The scrape of a record, if it defines series for a part that was split off from another one.
fn split_off_part(record: &entry::Record) -> Option<&entry::Scrape> {
    let Some(Body::Scrape(scrape)) = &record.record else { return None };
    let defines_series = scrape.definition.is_some() || scrape.delta.is_some();
    (scrape.part > 0 && defines_series && scrape.kind() != entry::ScrapeKind::Final).then_some(scrape)
}

/// For how long a series of a tenant stays active, in ms.
fn idle_ms(settings: &Settings) -> i64 {
    i64::try_from(settings.active_series_idle_timeout.as_millis()).unwrap_or(i64::MAX)
}

/// Identifies the series limits of a tenant.
fn series_limits(settings: &Settings) -> SeriesLimits {
    if !settings.limits_series() {
        return SeriesLimits::None;
    }
    let mut hash = Xxh3::new();
    hash.update(&settings.max_global_series_per_user.to_le_bytes());
    hash.update(&settings.max_global_series_per_metric.to_le_bytes());
    for (selector, limit) in &settings.max_global_series_per_selector {
        hash.update(selector.text.as_bytes());
        hash.update(&limit.to_le_bytes());
    }
    SeriesLimits::Hashed(hash.digest().max(2))
}
