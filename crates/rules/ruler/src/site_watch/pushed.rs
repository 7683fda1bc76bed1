//! The list of the sites that no ring announces. It is shared state, so that all rulers divide their groups alike.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use cluster_state::{ClusterState, SITES};
use model::{METRIC_NAME, Matcher, TimeRange, Timestamp};
use series::{Budget, Consistency, LabelQuery, QueryError};
use shared_state::{Key, Space, StateError, Version};
use tokio::sync::watch;

use crate::services::Services;
use crate::sites::is_site;

/// The range of the period at which the list is read. Within it, that is the shortest interval of a divisible group.
const SHORTEST_PERIOD: Duration = Duration::from_secs(2);
const LONGEST_PERIOD: Duration = Duration::from_secs(60);
/// After how many periods storage is searched again for sites.
const SEARCH_PERIODS: u32 = 4;
/// A site without series for this long is removed.
const ACTIVE_FOR: Duration = Duration::from_secs(3600);
/// The most sites in the list. The series of others are evaluated together.
const MOST_SITES: usize = 1000;
/// A label with more values in the series of a failing rule may mean something else than a site.
const MOST_SUSPECTS: usize = 200;
/// How long the first reading may delay the start of groups.
const READ_LIMIT: Duration = Duration::from_secs(2);

type Names = BTreeSet<Arc<str>>;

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
    listed: watch::Sender<Option<Names>>,
) {
    let key = Key { space: Space::Alerts, tenant: services.storage.tenant.clone(), name: "sites".to_owned() };
    let mut intervals = services.sites.interval.subscribe();
    drop(states.wait_for(|state| state.version > 0 || state.feature_level > 0).await);
    for round in 0u32.. {
        let interval = *intervals.borrow_and_update();
        let can_divide = states.borrow_and_update().feature_level >= SITES;
        // The first reading does not wait for groups, which may be loaded at any moment.
        let is_needed = can_divide && (round == 0 || interval.is_some());
        let stored = if is_needed { read(services, &key).await } else { None };
        listed.send_if_modified(|known| {
            let names = stored.as_ref().map(|(_, names)| names.clone()).or_else(|| known.clone()).unwrap_or_default();
            known.replace(names) != *known
        });
        let suspects = std::mem::take(&mut *services.sites.suspects.lock());
        let is_due = interval.is_some() && (round % SEARCH_PERIODS == 1 || !suspects.is_empty());
        if let Some((version, names)) = stored.filter(|_| is_due)
            && let Err(error) = update(services, &key, version, &names, suspects).await
        {
            tracing::debug!(%error, "can't update the list of sites");
        }
        // All rulers read it at the same times, and write it in between.
        let period_ms = interval.unwrap_or(LONGEST_PERIOD).clamp(SHORTEST_PERIOD, LONGEST_PERIOD).as_millis() as i64;
        let pause_ms = period_ms - services.clock.wall_ms().rem_euclid(period_ms);
        services.clock.timeout(Duration::from_millis(pause_ms.unsigned_abs()), intervals.changed()).await;
    }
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

/// A site is a value of the label in `up`, or in the metrics of a rule that fails.
async fn update(
    services: &Services,
    key: &Key,
    version: Version,
    listed: &Names,
    suspects: BTreeSet<String>,
) -> Result<(), SearchError> {
    services.clock.sleep(SHORTEST_PERIOD / 4).await;
    let mut names = values(services, Matcher::equal(METRIC_NAME, "up"), MOST_SITES).await?;
    for site in listed.difference(&names.clone()) {
        names.extend(values(services, Matcher::equal(&services.sites.label, site), 1).await?);
    }
    for metric in suspects {
        let found = values(services, Matcher::equal(METRIC_NAME, &metric), MOST_SUSPECTS + 1).await?;
        names.extend(Some(found).filter(|found| found.len() <= MOST_SUSPECTS).into_iter().flatten());
    }
    let sites = services.sites.now();
    names.retain(|name| sites.labels_of(name).is_none());
    // One site alone gains nothing.
    if names.len() + sites.labels.len() < 2 {
        names.clear();
    }
    let (kept, new): (Vec<_>, Vec<_>) = names.into_iter().partition(|name| listed.contains(name));
    let names: Names = kept.into_iter().chain(new).take(MOST_SITES).collect();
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

async fn values(services: &Services, matcher: Matcher, limit: usize) -> Result<Names, QueryError> {
    let now = Timestamp(services.clock.wall_ms());
    let range = TimeRange::inclusive(now.saturating_sub(ACTIVE_FOR), now);
    let query = LabelQuery { matchers: [matcher].into(), range, limit, budget: Budget::unlimited() };
    let storage = services.storage.queries(Consistency::Bounded).storage;
    let found = storage.label_values(&services.sites.label, query).await?;
    Ok(found.iter().filter(|name| is_site(name)).map(Arc::from).collect())
}
