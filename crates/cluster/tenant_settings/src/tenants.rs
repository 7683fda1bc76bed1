//! The settings of all tenants, as a process knows them.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use model::TenantId;
use parking_lot::RwLock;
use series_filter::{DroppedPushes, SeriesFilter};
use shared_state::{Listing, SharedState, Space, StateError};
use stdx::Clock;
use tokio::sync::watch;

use crate::accounts::Accounts;
use crate::document::Layer;
use crate::drops::DROP_SERIES;
use crate::settings::Settings;
use crate::store::{Source, Stored};

/// How often meta is asked whether the settings have changed.
const INTERVAL: Duration = Duration::from_secs(2);
/// How often the accounts of idle tenants are removed.
const EXPIRY_INTERVAL: Duration = Duration::from_secs(15);

/// The settings of all tenants. Cheap to clone. Until they are loaded, all tenants have the built-in defaults.
#[derive(Clone, Debug, Default)]
pub struct Tenants(Arc<Inner>);

#[derive(Debug, Default)]
struct Inner {
    /// `None` until they are loaded.
    resolved: RwLock<Option<Resolved>>,
    built_in: Arc<Settings>,
    changes: watch::Sender<()>,
    accounts: Arc<Accounts>,
    dropped_pushes: DroppedPushes,
}

#[derive(Debug)]
struct Resolved {
    defaults: Arc<Settings>,
    overrides: BTreeMap<TenantId, Arc<Settings>>,
    default_filter: Option<Arc<SeriesFilter>>,
    /// The filters of the tenants that have settings of their own for them.
    filters: BTreeMap<TenantId, Option<Arc<SeriesFilter>>>,
}

impl Tenants {
    /// The settings of a tenant.
    pub fn of(&self, tenant: &TenantId) -> Arc<Settings> {
        self.if_loaded(tenant.as_str()).unwrap_or_else(|| self.0.built_in.clone())
    }

    /// The same; `None` until the settings are loaded.
    pub fn if_loaded(&self, tenant: &str) -> Option<Arc<Settings>> {
        let resolved = self.0.resolved.read();
        resolved.as_ref().map(|resolved| resolved.overrides.get(tenant).unwrap_or(&resolved.defaults).clone())
    }

    /// What drops, relabels and sums the series of a tenant; `None` if the tenant has no such settings.
    pub fn filter(&self, tenant: &TenantId) -> Option<Arc<SeriesFilter>> {
        let resolved = self.0.resolved.read();
        resolved.as_ref().and_then(|resolved| resolved.filters.get(tenant).unwrap_or(&resolved.default_filter).clone())
    }

    /// The pushed series that the filters have dropped in this process.
    pub fn dropped_pushes(&self) -> &DroppedPushes {
        &self.0.dropped_pushes
    }

    /// The accounts of tenants in this process.
    pub fn accounts(&self) -> &Arc<Accounts> {
        &self.0.accounts
    }

    /// Removes the accounts of idle tenants. Never returns.
    pub async fn expire_accounts(self, clock: Clock) {
        let timeout = |tenant: &str| self.if_loaded(tenant).unwrap_or_default().active_series_idle_timeout;
        loop {
            clock.sleep_about(EXPIRY_INTERVAL).await;
            self.0.accounts.age(EXPIRY_INTERVAL, timeout);
        }
    }

    /// Is notified when the settings are loaded, and when they change.
    pub fn changes(&self) -> watch::Receiver<()> {
        self.0.changes.subscribe()
    }

    /// Replaces all settings.
    pub fn set(&self, stored: &Stored) {
        let resolve = |tenant: Option<&TenantId>| {
            let mut all = Layer::default();
            stored.layers(tenant).for_each(|(.., layer)| all.extend(layer));
            // The entries of all layers are in the filter.
            all.remove(DROP_SERIES);
            Arc::new(all.settings())
        };
        let tenants = stored.file.tenants().chain(stored.command.tenants());
        let overrides: BTreeMap<_, _> = tenants.map(|tenant| (tenant.clone(), resolve(Some(tenant)))).collect();
        let with_own_filter = overrides.iter().filter(|(tenant, _)| stored.overrides_filter(tenant));
        let filters = with_own_filter.map(|(tenant, it)| (tenant.clone(), stored.filter(Some(tenant), it))).collect();
        let defaults = resolve(None);
        let default_filter = stored.filter(None, &defaults);
        *self.0.resolved.write() = Some(Resolved { defaults, overrides, default_filter, filters });
        self.0.changes.send_replace(());
    }

    /// Follows the settings in meta. While that does not answer, the known ones stay. Never returns.
    pub async fn follow(self, state: SharedState, clock: Clock) {
        let mut listing = Listing::default();
        let mut known = None;
        let mut has_failed = false;
        let mut read_at = None;
        loop {
            let mark = state.settings_mark();
            if mark.is_none() || mark != read_at {
                let outcome = self.update(&state, &mut listing, &mut known).await;
                read_at = mark.filter(|_| outcome.is_ok() && known.is_some());
                if let (Err(error), false) = (&outcome, std::mem::replace(&mut has_failed, outcome.is_err())) {
                    tracing::warn!(%error, "can't read the settings of tenants; the known ones stay");
                }
            }
            clock.sleep_about(INTERVAL).await;
        }
    }

    async fn update(
        &self,
        state: &SharedState,
        listing: &mut Listing,
        known: &mut Option<Stored>,
    ) -> Result<(), StateError> {
        let mut current = listing.clone();
        if state.list(Space::TenantSettings, None, &mut current).await? {
            let stored = Stored::read(state).await?;
            self.set(&stored);
            if let Some(before) = known {
                log_changes(before, &stored);
            }
            *known = Some(stored);
            *listing = current;
        }
        Ok(())
    }
}

fn log_changes(before: &Stored, after: &Stored) {
    for (source, before, after) in
        [(Source::File, &before.file, &after.file), (Source::Command, &before.command, &after.command)]
    {
        let keys = before.changed_keys(after).join(" ");
        if !keys.is_empty() {
            tracing::info!(source = source.name(), keys, "settings of tenants have changed");
        }
    }
}
