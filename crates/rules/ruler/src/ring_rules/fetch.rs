//! A ruler's requests for the rules of all rings.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use cluster_state::Client;
use cluster_status::ClusterStatus;
use futures::future::{BoxFuture, join_all};
use membership::WorkerRing;
use model::{RingName, TenantId};
use shared_state::{Key, SharedState, Space};
use stdx::Clock;

use super::{Offer, RingRules};

/// The time between two requests to a ring.
const INTERVAL: Duration = Duration::from_secs(5);
/// The timeout of a status request to meta.
const STATUS_LIMIT: Duration = Duration::from_secs(5);

/// The HTTP API of scrapers.
pub trait Scrapers: Send + Sync + 'static {
    /// The offer of the scraper at an address, for a ruler that has the rules with the hash `known`. The error is shown to users.
    fn offer<'a>(&'a self, address: &'a str, known: &'a str) -> BoxFuture<'a, Result<Offer, String>>;
}

/// The rules of all rings at one time.
#[derive(Debug)]
pub struct FetchedRules {
    /// The rules of each ring that has some.
    pub rings: BTreeMap<RingName, Arc<RingRules>>,
    /// For users: why the rules of a ring may be outdated, or are not evaluated.
    pub warnings: Vec<String>,
}

/// What a ruler has of a ring.
#[derive(Default)]
struct Known {
    rules: Arc<RingRules>,
    /// The hash of the last offer that was taken.
    hash: String,
    /// Whether a scraper or the shared state was read.
    is_loaded: bool,
    needs_saving: bool,
    /// Why the offered rules are not evaluated.
    refusal: Option<String>,
}

/// Fetches the rules that the scrapers of named rings offer.
pub struct RingRulesFetcher {
    /// The connection to meta, which has the rings.
    pub client: Client,
    /// Offer the rules.
    pub scrapers: Box<dyn Scrapers>,
    /// Has the last rules of each ring, for rulers that start while the ring can't be reached.
    pub state: SharedState,
    /// The tenant of the ruler. Rules of rings with another tenant are refused.
    pub tenant: TenantId,
}

impl RingRulesFetcher {
    /// Passes the rules of all rings to `apply` every few seconds, whether or not they have changed. Never returns.
    pub async fn run<F: Future<Output = ()>>(self, clock: Clock, apply: impl Fn(FetchedRules) -> F) {
        let mut known = BTreeMap::new();
        self.client.reached(1).await;
        loop {
            let warnings = self.update_all(&mut known).await;
            let rules = known.iter().map(|(name, known)| (name.clone(), known.rules.clone()));
            let rings = rules.filter(|(_, rules)| !rules.files.is_empty()).collect();
            apply(FetchedRules { rings, warnings }).await;
            clock.sleep(INTERVAL).await;
        }
    }

    /// Returns warnings for users.
    async fn update_all(&self, rings: &mut BTreeMap<RingName, Known>) -> Vec<String> {
        let state = self.client.state();
        for (name, _) in
            state.scrapers.rings().filter(|(name, _)| name.is_named() && WorkerRing::of(name.as_str()).is_none())
        {
            rings.entry(name.clone()).or_default();
        }
        let updates = rings.iter_mut().map(|(name, known)| async move {
            let why = self.update(name, known).await.err().or_else(|| known.refusal.clone())?;
            Some(format!("PrometheusRule objects of ring {name}: {why}"))
        });
        let warnings = join_all(updates).await.into_iter().flatten().collect();
        rings.retain(|name, known| state.scrapers.ring(name).is_some() || known.needs_saving);
        warnings
    }

    async fn update(&self, name: &RingName, known: &mut Known) -> Result<(), String> {
        let key = Key { space: Space::RingRules, tenant: self.tenant.clone(), name: format!("ring-{name}") };
        let fetched = self.fetch(name, known).await;
        if !known.is_loaded {
            if let Some(saved) = self.state.get(&key).await.map_err(|error| format!("read the last ones: {error}"))? {
                let rules = serde_json::from_slice(&saved.value).map_err(|error| format!("{key}: {error}"))?;
                known.rules = Arc::new(rules);
            }
            known.is_loaded = true;
        }
        if known.needs_saving {
            let json = (!known.rules.files.is_empty()).then(|| known.rules.to_json().into());
            self.state.put(&key, json).await.map_err(|error| format!("they are evaluated, but not saved: {error}"))?;
            known.needs_saving = false;
        }
        fetched
    }

    async fn fetch(&self, name: &RingName, known: &mut Known) -> Result<(), String> {
        let state = self.client.state();
        let mut rules = match state.scrapers.ring(name) {
            // An operator has removed the ring.
            None => RingRules::default(),
            Some(ring) => {
                let addresses: Vec<&str> = ring.members.values().map(|member| member.address.as_str()).collect();
                // The tenant of a refused ring may change while its rules do not.
                if known.refusal.is_some() && !addresses.is_empty() && self.refusal(name).await?.is_none() {
                    known.hash.clear();
                }
                let Some(rules) = self.ask(&addresses, &known.hash).await? else { return Ok(()) };
                rules
            }
        };
        known.refusal = if rules.files.is_empty() { None } else { self.refusal(name).await? };
        known.hash = rules.hash();
        if known.refusal.is_some() {
            rules = RingRules::default();
        }
        known.needs_saving |= !known.is_loaded || *known.rules != rules;
        (known.rules, known.is_loaded) = (Arc::new(rules), true);
        Ok(())
    }

    /// The rules of the first scraper that has some; `None` if the known ones stay. They are removed only if no scraper follows objects.
    async fn ask(&self, addresses: &[&str], hash: &str) -> Result<Option<RingRules>, String> {
        let mut outcome = Ok((!addresses.is_empty()).then(RingRules::default));
        for address in addresses {
            match self.scrapers.offer(address, hash).await {
                Ok(Offer::Loaded(rules)) => return Ok(Some(rules)),
                Ok(Offer::Unchanged) => return Ok(None),
                Ok(Offer::Off) => {}
                Ok(Offer::Loading) => outcome = Err(format!("the scraper at {address} has not read them yet")),
                Err(why) => outcome = Err(format!("the scraper at {address} did not answer: {why}")),
            }
        }
        outcome
    }

    /// Rules read and write the tenant of the ruler. The tenant of a ring is taken from its leases, which certificates limit.
    async fn refusal(&self, ring: &RingName) -> Result<Option<String>, String> {
        let status = self.client.status(STATUS_LIMIT).await.map_err(|error| format!("meta: {error}"))?;
        let scrapers =
            ClusterStatus::from(&status).scrapers.into_iter().filter(|scraper| scraper.ring == ring.as_str());
        let tenants: Vec<String> = scrapers.map(|scraper| scraper.tenant).collect();
        if tenants.is_empty() || tenants.iter().any(String::is_empty) {
            return Err("the tenant of the ring is not known yet".to_owned());
        }
        let other = tenants.iter().find(|tenant| *tenant != self.tenant.as_str());
        Ok(other.map(|_| format!("they are not evaluated, because the ring has another tenant than {}", self.tenant)))
    }
}
