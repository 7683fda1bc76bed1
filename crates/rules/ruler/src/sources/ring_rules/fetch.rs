//! A ruler's requests for the rules of all rings.

use std::collections::BTreeMap;
use std::error::Error;
use std::sync::Arc;
use std::time::Duration;

use cluster_state::Client;
use cluster_status::ClusterStatus;
use futures::future::{BoxFuture, join_all};
use membership::{Rings, WorkerRing};
use model::{RingName, TenantId};
use rules::AlertChange;
use serde::{Deserialize, Serialize};
use shared_state::{Key, SharedState, Space, StateError};
use stdx::Clock;
use tokio::sync::{OnceCell, watch};
use transport::RpcError;

use super::offer::{ALERT_CHANGES, Offer, RingRules};

/// The time between two rounds. A ring is asked in a round unless its leases show that its rules are the same.
const INTERVAL: Duration = Duration::from_secs(5);
/// The timeout of a status request to meta.
const STATUS_LIMIT: Duration = Duration::from_secs(5);
/// After so many rounds without an answer, a scraper is not just restarting or moving to another gateway.
const TOLERATED_ROUNDS: u32 = 5;
const ALL_TENANTS_FLAG: &str = "--rules.rings-of-all-tenants";

/// The client for scrapers.
pub trait Scrapers: Send + Sync + 'static {
    /// The offer of the scraper at an address, for a ruler that has the rules with the hash `known`. The error is shown to users.
    fn offer<'a>(
        &'a self,
        ring: &'a RingName,
        address: &'a str,
        known: &'a str,
    ) -> BoxFuture<'a, Result<Offer, Box<dyn Error + Send + Sync>>>;

    /// Whether an address is that of a scraper behind a gateway.
    fn is_behind_gateway(&self, address: &str) -> bool;
}

/// The rules of the rings of one tenant at one time.
#[derive(Debug, Default)]
pub struct FetchedRules {
    /// The rules of each ring that has some.
    pub rings: BTreeMap<RingName, Arc<RingRules>>,
    /// What each site changes in the central alerts, by the name of the alert.
    pub alert_changes: BTreeMap<RingName, BTreeMap<String, AlertChange>>,
    /// For users: why the rules of a ring may be outdated, or are not evaluated.
    pub warnings: Vec<String>,
    /// For users and operators: the rings that deliver samples, but whose rules this ruler keeps failing to fetch.
    pub unreachable: Vec<String>,
}

/// The saved rules of a ring with another tenant than the ruler's. They have a key of their own.
#[derive(Serialize, Deserialize)]
struct OfOtherTenant {
    tenant: String,
    rules: RingRules,
}

/// What a ruler has of a ring.
#[derive(Default)]
struct Known {
    rules: Arc<RingRules>,
    /// The tenant of the rules, unless it is that of the ruler.
    tenant: Option<TenantId>,
    /// The scrapers at the last request. Only a new process can have another tenant.
    incarnations: Vec<u64>,
    /// The hash of the last offer that was taken.
    hash: String,
    /// The digest of the ring's offers that meta had reported before the last answer; 0: none.
    digest: u64,
    /// Whether a scraper or the shared state was read.
    is_loaded: bool,
    needs_saving: bool,
    /// In how many rounds in a row its scrapers have not answered.
    unanswered_rounds: u32,
    /// Why the offered rules are not evaluated.
    refusal: Option<Refusal>,
    /// The offered objects that need a join token with global rules.
    forbidden: Vec<String>,
}

/// Why the rules of a ring are not evaluated by a ruler of this tenant.
#[derive(Debug, thiserror::Error)]
#[error("they are not evaluated, because the ring has another tenant than {tenant}, which needs {ALL_TENANTS_FLAG}")]
struct Refusal {
    tenant: TenantId,
}

/// Why the rules of a ring may be outdated.
#[derive(Debug, thiserror::Error)]
enum FetchError {
    #[error("the scraper at {address} has not read them yet")]
    Loading { address: String },
    #[error("the scraper at {address} did not answer: {source}")]
    NoAnswer { address: String, source: Box<dyn Error + Send + Sync> },
    #[error("the tenant of the ring is not known yet")]
    UnknownTenant,
    #[error("the scrapers of the ring have different tenants")]
    DifferentTenants,
    #[error("meta: {0}")]
    Meta(#[from] RpcError),
    #[error("read the last ones: {0}")]
    Load(#[from] LoadError),
    #[error("they are evaluated, but not saved: {0}")]
    Save(#[source] StateError),
}

/// Why the saved rules of a ring can't be read.
#[derive(Debug, thiserror::Error)]
enum LoadError {
    #[error(transparent)]
    State(#[from] StateError),
    #[error("{0}: {1}")]
    Json(Key, #[source] serde_json::Error),
    #[error("{0}: {1:?} is no tenant")]
    Tenant(Key, String),
}

/// An entry of one of the lists in [`FetchedRules`].
enum Notice {
    Warning(String),
    Unreachable(String),
}

/// The status of the cluster, which all rings of a round share. Meta is asked when the first of them needs it.
type RoundStatus = OnceCell<Result<ClusterStatus, RpcError>>;

/// Fetches the rules that the scrapers of named rings offer.
pub struct RingRulesFetcher {
    /// The connection to meta, which has the rings.
    pub client: Client,
    /// Has the digests of their offers.
    pub rings: watch::Receiver<Option<Rings>>,
    /// Offer the rules.
    pub scrapers: Box<dyn Scrapers>,
    /// Has the last rules of each ring, for rulers that start while the ring can't be reached.
    pub state: SharedState,
    /// The tenant of the ruler.
    pub tenant: TenantId,
    /// Whether the rules of a ring with another tenant are evaluated in that one. Otherwise they are refused.
    pub has_all_tenants: bool,
    /// The label that names a site, if rings may change the central alerts about theirs.
    pub changeable_site_label: Option<String>,
    /// Whether the sites of other tenants have central alerts, too.
    pub has_alerts_for_all_tenants: bool,
}

impl RingRulesFetcher {
    /// Passes the rules of all rings to `apply` every few seconds, whether or not they have changed. Never returns.
    pub async fn run<F: Future<Output = ()>>(
        self,
        clock: Clock,
        apply: impl Fn(BTreeMap<TenantId, FetchedRules>) -> F,
    ) {
        let mut known = BTreeMap::new();
        self.client.reached(1).await;
        loop {
            let mut tenants: BTreeMap<TenantId, FetchedRules> = BTreeMap::new();
            for (tenant, notice) in self.update_all(&mut known).await {
                let fetched = tenants.entry(tenant).or_default();
                match notice {
                    Notice::Warning(text) => fetched.warnings.push(text),
                    Notice::Unreachable(text) => fetched.unreachable.push(text),
                }
            }
            for (name, known) in known.iter().filter(|(_, known)| !known.rules.files.is_empty()) {
                let fetched = tenants.entry(self.tenant_of(known)).or_default();
                fetched.rings.insert(name.clone(), known.rules.clone());
                if let Some(label) = &self.changeable_site_label {
                    let (changes, errors) = known.rules.alert_changes(name, label);
                    fetched.alert_changes.extend((!changes.is_empty()).then(|| (name.clone(), changes)));
                    fetched
                        .warnings
                        .extend(errors.iter().map(|why| format!("changes to alerts by ring {name}: {why}")));
                }
            }
            apply(tenants).await;
            clock.sleep(INTERVAL).await;
        }
    }

    /// Whether anything of a ring with another tenant is used.
    fn follows_other_tenants(&self) -> bool {
        self.has_all_tenants || self.has_alerts_for_all_tenants && self.changeable_site_label.is_some()
    }

    fn refusal(&self) -> Refusal {
        Refusal { tenant: self.tenant.clone() }
    }

    fn tenant_of(&self, known: &Known) -> TenantId {
        known.tenant.as_ref().unwrap_or(&self.tenant).clone()
    }

    /// Returns what the users of tenants are told.
    async fn update_all(&self, rings: &mut BTreeMap<RingName, Known>) -> Vec<(TenantId, Notice)> {
        let state = self.client.state();
        for (name, _) in
            state.scrapers.rings().filter(|(name, _)| name.is_named() && WorkerRing::of(name.as_str()).is_none())
        {
            rings.entry(name.clone()).or_default();
        }
        let status = &RoundStatus::new();
        let reported = self.rings.borrow().as_ref().map(|rings| rings.labels.clone()).unwrap_or_default();
        let digests: &BTreeMap<&str, u64> = &reported.rings.iter().map(|it| (&*it.ring, it.rules_digest)).collect();
        let updates = rings.iter_mut().map(|(name, known)| async move {
            let digest = digests.get(name.as_str()).copied().unwrap_or(0);
            let outcome = self.update(name, known, digest, status).await;
            if let Some(text) = self.if_unreachable(name, known, outcome.as_ref().err(), status).await {
                return Some((self.tenant_of(known), Notice::Unreachable(text)));
            }
            let why = match outcome {
                Ok(()) if !known.forbidden.is_empty() => format!(
                    "its join token allows no global rules, so an object needs the external label cluster=\"{name}\" and must not have \
                     the scope global. These are not evaluated: {}",
                    known.forbidden.join(", ")
                ),
                Ok(()) => known.refusal.as_ref()?.to_string(),
                Err(error) => error.to_string(),
            };
            Some((self.tenant_of(known), Notice::Warning(format!("PrometheusRule objects of ring {name}: {why}"))))
        });
        let notices = join_all(updates).await.into_iter().flatten().collect();
        rings.retain(|name, known| state.scrapers.ring(name).is_some() || known.needs_saving);
        notices
    }

    /// Counts a round. Returns what to repair, if the ring keeps giving no answer.
    async fn if_unreachable(
        &self,
        name: &RingName,
        known: &mut Known,
        error: Option<&FetchError>,
        status: &RoundStatus,
    ) -> Option<String> {
        let Some(error @ FetchError::NoAnswer { address, .. }) = error else {
            known.unanswered_rounds = 0;
            return None;
        };
        known.unanswered_rounds = known.unanswered_rounds.saturating_add(1);
        let whom = match self.scrapers.is_behind_gateway(address) {
            _ if known.unanswered_rounds <= TOLERATED_ROUNDS => return None,
            true => "gateway",
            // A ring in another network may have neither rules nor an open port.
            false if known.rules.files.is_empty() => return None,
            false => "scrapers",
        };
        if known.unanswered_rounds == TOLERATED_ROUNDS + 1 {
            tracing::warn!(ring = %name, %error, "can't fetch the rules of a ring");
        }
        // With a backlog the cause is the site's link, which has its own alerts.
        let has_backlog = self.status(status).await.is_ok_and(|status| {
            let ring = status.rings.iter().find(|ring| ring.name == name.as_str());
            ring.and_then(|ring| ring.last_report.as_ref()).is_some_and(|report| report.has_backlog)
        });
        let advice = format!("rulers must reach the --web.advertise-address of its {whom}");
        (!has_backlog).then(|| format!("PrometheusRule objects of ring {name}: {advice}, but {error}"))
    }

    async fn status<'a>(&self, status: &'a RoundStatus) -> Result<&'a ClusterStatus, RpcError> {
        let ask = || async { self.client.status(STATUS_LIMIT).await.map(|status| ClusterStatus::from(&status)) };
        status.get_or_init(ask).await.as_ref().map_err(RpcError::clone)
    }

    async fn update(
        &self,
        name: &RingName,
        known: &mut Known,
        digest: u64,
        status: &RoundStatus,
    ) -> Result<(), FetchError> {
        let is_unchanged = digest != 0 && known.digest == digest;
        let fetched = self.fetch(name, known, is_unchanged, status).await;
        known.digest = if fetched.is_ok() { digest } else { 0 };
        if !known.is_loaded {
            self.load(name, known).await?;
            known.is_loaded = true;
        }
        if known.needs_saving {
            self.save(name, known).await.map_err(FetchError::Save)?;
            known.needs_saving = false;
        }
        fetched
    }

    /// The key for rules of the ruler's tenant, and that for rules of another one.
    fn keys(&self, ring: &RingName) -> [Key; 2] {
        [format!("ring-{ring}"), format!("tenant-of-ring-{ring}")].map(|name| Key {
            space: Space::RingRules,
            tenant: self.tenant.clone(),
            name,
        })
    }

    async fn load(&self, name: &RingName, known: &mut Known) -> Result<(), LoadError> {
        let [own, other] = self.keys(name);
        if let Some(saved) = self.state.get(&own).await? {
            known.rules = Arc::new(serde_json::from_slice(&saved.value).map_err(|error| LoadError::Json(own, error))?);
        } else if self.follows_other_tenants()
            && let Some(saved) = self.state.get(&other).await?
        {
            let OfOtherTenant { tenant, mut rules } =
                serde_json::from_slice(&saved.value).map_err(|error| LoadError::Json(other.clone(), error))?;
            known.tenant = Some(TenantId::new(&tenant).ok_or(LoadError::Tenant(other, tenant))?);
            if !self.has_all_tenants {
                rules.remove_objects();
            }
            known.rules = Arc::new(rules);
        }
        Ok(())
    }

    async fn save(&self, name: &RingName, known: &Known) -> Result<(), StateError> {
        let [own, other] = self.keys(name);
        let has_rules = !known.rules.files.is_empty();
        if self.follows_other_tenants() {
            let tenant = if has_rules { known.tenant.as_ref() } else { None };
            let json = tenant.map(|tenant| {
                let saved = OfOtherTenant { tenant: tenant.to_string(), rules: RingRules::clone(&known.rules) };
                serde_json::to_string(&saved).expect("maps of strings are valid JSON").into()
            });
            self.state.put(&other, json).await?;
        }
        self.state.put(&own, (has_rules && known.tenant.is_none()).then(|| known.rules.to_json().into())).await
    }

    async fn fetch(
        &self,
        name: &RingName,
        known: &mut Known,
        is_unchanged: bool,
        status: &RoundStatus,
    ) -> Result<(), FetchError> {
        let state = self.client.state();
        let mut rules = match state.scrapers.ring(name) {
            // An operator has removed the ring.
            None => RingRules::default(),
            Some(ring) => {
                let addresses: Vec<&str> = ring.members.values().map(|member| member.address.as_str()).collect();
                // The tenant of a refused ring may change while its rules do not.
                if known.refusal.is_some()
                    && !addresses.is_empty()
                    && self.owner_of(name, status).await?.is_ok_and(|tenant| tenant != known.tenant || tenant.is_none())
                {
                    known.hash.clear();
                }
                let incarnations = ring.members.values().map(|member| member.incarnation).collect();
                if (self.follows_other_tenants() || self.changeable_site_label.is_some())
                    && std::mem::replace(&mut known.incarnations, incarnations) != known.incarnations
                {
                    known.hash.clear();
                }
                if is_unchanged && !known.hash.is_empty() {
                    return Ok(());
                }
                let Some(rules) = self.ask(name, &addresses, &known.hash).await? else { return Ok(()) };
                rules
            }
        };
        let hash = rules.hash();
        if self.changeable_site_label.is_none() {
            rules.files.remove(ALERT_CHANGES);
        }
        let owner = if rules.files.is_empty() { Ok(None) } else { self.owner_of(name, status).await? };
        let tenant = owner.as_ref().ok().cloned().flatten();
        known.hash = hash;
        known.refusal = match owner {
            // A site without central alerts loses nothing with its changes to them.
            Err(refusal) => {
                (std::mem::take(&mut rules).remove_objects() || self.follows_other_tenants()).then_some(refusal)
            }
            Ok(Some(_)) if !self.has_all_tenants => rules.remove_objects().then(|| self.refusal()),
            Ok(_) => None,
        };
        let is_confined = state.edge_rings.joined.get(name.as_str()).is_some_and(|rights| !rights.global_rules);
        known.forbidden = if is_confined { rules.remove_global(name) } else { Vec::new() };
        known.needs_saving |= !known.is_loaded || *known.rules != rules || known.tenant != tenant;
        known.rules = Arc::new(rules);
        known.tenant = tenant;
        known.is_loaded = true;
        Ok(())
    }

    /// The rules of the first scraper that has some; `None` if the known ones stay. They are removed only if no scraper follows objects.
    async fn ask(&self, ring: &RingName, addresses: &[&str], hash: &str) -> Result<Option<RingRules>, FetchError> {
        let mut outcome = Ok((!addresses.is_empty()).then(RingRules::default));
        for &address in addresses {
            match self.scrapers.offer(ring, address, hash).await {
                Ok(Offer::Loaded(rules)) => return Ok(Some(rules)),
                Ok(Offer::Unchanged) => return Ok(None),
                Ok(Offer::Off) => {}
                Ok(Offer::Loading) => outcome = Err(FetchError::Loading { address: address.to_owned() }),
                Err(source) => outcome = Err(FetchError::NoAnswer { address: address.to_owned(), source }),
            }
        }
        outcome
    }

    /// The tenant of a ring's rules, unless it is that of the ruler, or why they are refused. It is taken from the ring's leases,
    /// which certificates limit. The outer error means that it is not known.
    async fn owner_of(
        &self,
        ring: &RingName,
        status: &RoundStatus,
    ) -> Result<Result<Option<TenantId>, Refusal>, FetchError> {
        let status = self.status(status).await?;
        let scrapers = status.scrapers.iter().filter(|scraper| scraper.ring == ring.as_str());
        let tenants: Vec<String> = scrapers.map(|scraper| scraper.tenant.clone()).collect();
        if tenants.is_empty() || tenants.iter().any(String::is_empty) {
            return Err(FetchError::UnknownTenant);
        }
        if tenants.iter().all(|tenant| *tenant == self.tenant.as_str()) {
            return Ok(Ok(None));
        }
        if !self.follows_other_tenants() {
            return Ok(Err(self.refusal()));
        }
        let only = TenantId::new(&tenants[0]).filter(|first| tenants.iter().all(|tenant| tenant == first.as_str()));
        only.map(|tenant| Ok(Some(tenant))).ok_or(FetchError::DifferentTenants)
    }
}
