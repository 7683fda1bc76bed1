//! Applies the limits of tenants: docs/adr/0014-series-limits.md.
//!
//! The leader of a shard writes the limits into its entries. When a shard lacks room, its leader asks the leader of the tenant's home
//! shard for a [`round`], in which all shards of the tenant take part. [`crate::quota_service`] answers these calls.

mod counters;
pub(crate) mod divide;
mod lower;
pub(crate) mod rate;
pub(crate) mod round;
mod scrapes;
pub(crate) mod settings;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use cluster_state::Client;
use model::{TenantId, Timestamp};
use parking_lot::Mutex;
use proto::{entry, quota};
use record::SeriesLimits;
use stdx::{Account, Backoff, Clock, Tasks};
use telemetry::Registry;
use tenant_settings::{Activity, Tenants};

use self::counters::{Counters, Counts};
use self::rate::{Rates, Samples};
use self::scrapes::Scrapes;
use self::settings::{idle_ms, series_limits};
use crate::memory::survey::TenantEndings;

/// How long a node waits for a round that it has asked for.
const ROUND_LIMIT: Duration = Duration::from_secs(30);
/// The longest pause before a failed request is repeated.
const LONGEST_PAUSE: Duration = Duration::from_millis(250);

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
    rates: Rates,
    scrapes: Arc<Scrapes>,
    counters: Counters,
}

/// Whether a shard has lacked room again since the node has asked.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Asking {
    Once,
    Again,
}

impl Quotas {
    pub(crate) fn new(tenants: Tenants, client: Client, clock: Clock, tasks: Tasks, registry: &Registry) -> Self {
        let scrapes = Scrapes::new(tenants.clone(), client.clone(), clock.clone(), tasks.clone());
        let (asking, rates) = Default::default();
        let counters = Counters::register(registry);
        Self(Arc::new(Inner { tenants, client, clock, tasks, asking, rates, scrapes, counters }))
    }

    /// The settings of all tenants.
    pub(crate) fn tenants(&self) -> &Tenants {
        &self.0.tenants
    }

    /// The limits for the verdicts of a tenant's records; `None` if it has none. Until the settings of tenants are loaded, labels have
    /// their default limits.
    pub(crate) fn limits_of(&self, tenant: &str) -> Option<quota::Limits> {
        let loaded = self.0.tenants.if_loaded(tenant);
        let series = loaded.as_deref().map_or(SeriesLimits::Unknown, series_limits);
        let settings = loaded.unwrap_or_default();
        let limits = quota::Limits {
            series: series.to_proto(),
            max_labels: settings.max_label_names_per_series,
            max_name_bytes: settings.max_label_name_length,
            max_value_bytes: settings.max_label_value_length,
            continued: Vec::new(),
            idle_ms: if settings.limits_series() { idle_ms(&settings) } else { 0 },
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

    /// Counts the stored scrapes of a tenant, and adds to their answers how long the next scrapes should wait.
    pub(crate) fn pace_scrapes(&self, tenant: &str, answers: &mut [entry::RecordAnswer]) {
        if self.0.scrapes.pace(tenant, answers) {
            self.count(tenant, |counts| counts.rate_limited_scrapes += answers.len() as u64);
        }
    }

    async fn ask_for_rounds(self, tenant: TenantId) {
        let Inner { client, clock, asking, .. } = &*self.0;
        let mut backoff = Backoff::up_to(LONGEST_PAUSE);
        loop {
            if let Some(shard) = round::coordinating_shard(client, &tenant).await {
                let request = || quota::DivideRequest { shard: shard.0, tenant: tenant.to_string() };
                let asked = client
                    .ask_quotas(shard, ROUND_LIMIT, |mut leader| async move { leader.divide_limits(request()).await });
                if let Err(error) = asked.await {
                    tracing::debug!(%tenant, %error, "the series limits could not be divided yet");
                    clock.sleep(backoff.next_pause()).await;
                }
            }
            let mut asking = asking.lock();
            if asking.insert(tenant.clone(), Asking::Once) != Some(Asking::Again) {
                asking.remove(&tenant);
                return;
            }
        }
    }

    /// Whether a tenant has limits for its series.
    pub(crate) fn limits_series(&self, tenant: &str) -> bool {
        self.0.tenants.if_loaded(tenant).is_some_and(|settings| settings.limits_series())
    }

    /// What ends the series of tenants now: their idle timeouts, their deletions, and moves.
    pub(crate) fn endings(&self) -> TenantEndings {
        let Inner { client, tenants, clock, .. } = &*self.0;
        TenantEndings { state: client.state(), tenants: tenants.clone(), now: Timestamp(clock.wall_ms()) }
    }

    /// Counts samples of a tenant. Returns how long it is above its rate; zero: pushed samples may be stored.
    pub(crate) fn take_rate(&self, tenant: &TenantId, samples: Samples) -> Duration {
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
    pub(crate) fn forget_idle_tenants(&self) {
        let is_active = |tenant: &str| self.0.tenants.accounts().is_active(tenant);
        self.0.counters.retain(is_active);
        self.0.rates.retain(is_active);
        self.0.scrapes.retain(is_active);
    }
}
