//! The settings of all tenants, as a process knows them.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use model::TenantId;
use parking_lot::RwLock;
use shared_state::{Listing, SharedState, Space, StateError};
use stdx::Clock;
use tokio::sync::watch;

use crate::accounts::Accounts;
use crate::document::Layer;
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
}

#[derive(Debug)]
struct Resolved {
    defaults: Arc<Settings>,
    overrides: BTreeMap<TenantId, Arc<Settings>>,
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
            Arc::new(all.settings())
        };
        let tenants = stored.file.tenants().chain(stored.command.tenants());
        let overrides = tenants.map(|tenant| (tenant.clone(), resolve(Some(tenant)))).collect();
        *self.0.resolved.write() = Some(Resolved { defaults: resolve(None), overrides });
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
        if state.is_replicated().await? && state.list(Space::TenantSettings, None, &mut current).await? {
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
