//! The list of the sites that no ring announces. It is shared state, so that all rulers divide their groups alike.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use cluster_state::ClusterState;
use model::{METRIC_NAME, Matcher, TimeRange, Timestamp};
use series::{Budget, Consistency, LabelQuery, QueryError};
use shared_state::{Key, Space, StateError, Version};
use tokio::sync::watch;

use super::report::{Names, Pushing};
use crate::services::Services;
use crate::sites::{MOST_SITES, is_site};

/// The range of the period at which the list is read. Within it, that is the shortest interval of a group.
const SHORTEST_PERIOD: Duration = Duration::from_secs(2);
const LONGEST_PERIOD: Duration = Duration::from_secs(60);
/// After how many periods storage is searched again for sites.
const SEARCH_PERIODS: u32 = 4;
/// A site without series for this long is removed, unless it may still return with a backlog.
const ACTIVE_FOR: Duration = Duration::from_secs(3600);
/// A label with more values in the series of a failing rule may mean something else than a site.
const MOST_SUSPECTS: usize = 200;
/// How long the first reading may delay the start of groups.
const READ_LIMIT: Duration = Duration::from_secs(2);

/// What a ruler knows of the list.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Listed {
    /// Meta has not answered. Groups start as if the list were empty.
    Unread,
    Read(Names),
}

impl Listed {
    pub(super) fn into_names(self) -> Names {
        match self {
            Self::Unread => Names::new(),
            Self::Read(names) => names,
        }
    }
}

#[derive(Debug, thiserror::Error)]
enum SearchError {
    #[error(transparent)]
    Query(#[from] QueryError),
    #[error(transparent)]
    State(#[from] StateError),
}

/// Sends the list to `listed` whenever it changes. Never returns.
pub(super) async fn follow(
    services: &Services,
    mut states: watch::Receiver<Arc<ClusterState>>,
    pushing: watch::Receiver<Option<Pushing>>,
    listed: watch::Sender<Option<Listed>>,
) {
    let key = Key { space: Space::Alerts, tenant: services.storage.tenant.clone(), name: "sites".to_owned() };
    let mut intervals = services.sites.interval_of_any_group.subscribe();
    drop(states.wait_for(|state| state.version > 0).await);
    for round in (0..=u32::MAX).cycle() {
        let interval = *intervals.borrow_and_update();
        // Undivided groups need the list too, to wait for pushing sites after an outage of the centre.
        let stored = read(services, &key).await;
        listed.send_if_modified(|known| {
            let read = stored.as_ref().map(|(_, names)| Listed::Read(names.clone()));
            let next = read.or_else(|| known.clone()).unwrap_or(Listed::Unread);
            known.replace(next) != *known
        });
        let has_failed = stored.is_none();
        let suspects = std::mem::take(&mut *services.sites.suspects.lock());
        let is_due = round % SEARCH_PERIODS == 1 || !suspects.is_empty();
        let pushing = pushing.borrow().clone();
        if is_due && let Some(((version, names), pushing)) = stored.zip(pushing) {
            let update = Update { services, listed: names, pushing };
            if let Err(error) = update.run(&key, version, suspects).await {
                tracing::debug!(%error, "can't update the list of sites");
            }
        }
        // All rulers read it at the same times, and write it in between.
        let period = if has_failed { SHORTEST_PERIOD } else { interval.unwrap_or(LONGEST_PERIOD) };
        let period_ms = period.clamp(SHORTEST_PERIOD, LONGEST_PERIOD).as_millis() as i64;
        let pause_ms = period_ms - services.clock.wall_ms().rem_euclid(period_ms);
        services.clock.timeout(Duration::from_millis(pause_ms.unsigned_abs()), intervals.changed()).await;
    }
}

/// Whether the external labels of this process name a site, whose series then come from the scrapers without a ring name.
pub(super) fn is_scraped_centrally(services: &Services, site: &str) -> bool {
    services.notifications.context.lock().external_labels.value(&services.sites.label) == site
}

async fn read(services: &Services, key: &Key) -> Option<(Version, Names)> {
    match services.alert_store.state.with_limit(READ_LIMIT).get(key).await {
        Ok(None) => Some((Version::Absent, Names::new())),
        Ok(Some(entry)) => {
            let text = String::from_utf8_lossy(&entry.value);
            Some((entry.version, text.split('\n').filter(|name| is_site(name)).map(Arc::from).collect()))
        }
        Err(StateError::Damaged(version, _)) => Some((version, Names::new())),
        Err(error) => {
            tracing::debug!(%error, "can't read the list of sites");
            None
        }
    }
}

/// One search for sites.
struct Update<'a> {
    services: &'a Services,
    listed: Names,
    pushing: Pushing,
}

impl Update<'_> {
    /// Replaces the list, which has this version.
    async fn run(&self, key: &Key, version: Version, suspects: BTreeSet<String>) -> Result<(), SearchError> {
        let Self { services, listed, pushing, .. } = self;
        services.clock.sleep(SHORTEST_PERIOD / 4).await;
        let active = self.active_sites(suspects).await?;
        let (kept, new): (Vec<_>, Vec<_>) = active.iter().partition(|name| listed.contains(*name));
        // A site that left the list would lose its alerts, and its backlog would get no replay.
        let silent = pushing.waited_for.difference(&pushing.abandoned).filter(|name| !active.contains(*name));
        let sites = services.sites.now();
        let without_ring = kept.into_iter().chain(new).chain(silent).filter(|name| sites.labels_of(name).is_none());
        let mut names: Names = without_ring.take(MOST_SITES).cloned().collect();
        // One site alone gains nothing unless rules wait for it.
        let is_waiting = !services.sites.late_limit.is_zero();
        if names.len() + sites.labels.len() < 2 {
            names.retain(|name| is_waiting && !is_scraped_centrally(services, name));
        }
        if names == *listed {
            return Ok(());
        }
        let text = names.iter().map(|name| &**name).collect::<Vec<_>>().join("\n");
        match services.alert_store.state.swap(key, version, (!names.is_empty()).then(|| text.into())).await {
            // Another ruler has searched at the same time.
            Ok(_) | Err(StateError::Conflict) => Ok(()),
            Err(error) => Err(error.into()),
        }
    }

    /// A site is a value of the label in `up`, or in the metrics of a rule that fails. It stays one while it has any series.
    async fn active_sites(&self, suspects: BTreeSet<String>) -> Result<Names, QueryError> {
        let services = self.services;
        let mut names = values(services, Matcher::equal(METRIC_NAME, "up"), MOST_SITES).await?;
        for site in self.listed.difference(&names.clone()) {
            names.extend(values(services, Matcher::equal(&services.sites.label, site), 1).await?);
        }
        for metric in suspects {
            let found = values(services, Matcher::equal(METRIC_NAME, &metric), MOST_SUSPECTS + 1).await?;
            names.extend(Some(found).filter(|found| found.len() <= MOST_SUSPECTS).into_iter().flatten());
        }
        Ok(names)
    }
}

async fn values(services: &Services, matcher: Matcher, limit: usize) -> Result<Names, QueryError> {
    let now = Timestamp(services.clock.wall_ms());
    let range = TimeRange::inclusive(now.saturating_sub(ACTIVE_FOR), now);
    let query = LabelQuery { matchers: [matcher].into(), range, limit, budget: Budget::unlimited() };
    let storage = services.storage.queries(Consistency::Bounded).storage;
    let found = storage.label_values(&services.sites.label, query).await?;
    Ok(found.iter().filter(|name| is_site(name)).map(Arc::from).collect())
}
