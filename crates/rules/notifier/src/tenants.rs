//! The notifiers of all tenants.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use model::TenantId;
use parking_lot::Mutex;

use crate::notifier::Notifier;
use crate::settings::Settings;
use crate::url::set_of;

/// Finds the Alertmanagers of each tenant. Cheap to clone.
///
/// A tenant without Alertmanagers of its own uses the common ones, of the configuration file. It has its own queues for these,
/// so that its alerts displace those of no other tenant.
#[derive(Clone)]
pub struct Notifiers {
    common: Notifier,
    /// The tenant that the common Alertmanagers belong to.
    owner: TenantId,
    tenants: Arc<Mutex<BTreeMap<TenantId, OfTenant>>>,
}

struct OfTenant {
    notifier: Notifier,
    /// Its own Alertmanagers.
    urls: Vec<String>,
    /// The version of the common notifier that the settings come from; `None` before they are applied.
    version: Option<u64>,
    /// Why some of the URLs are not used.
    mistakes: Vec<String>,
}

impl Notifiers {
    /// The alerts of `owner` go through `common` itself.
    pub fn new(common: Notifier, owner: TenantId) -> Self {
        Self { common, owner, tenants: Arc::default() }
    }

    /// The notifier for the Alertmanagers of the configuration file.
    pub fn common(&self) -> &Notifier {
        &self.common
    }

    /// Sets the URLs of a tenant's own Alertmanagers. Must be called within a runtime.
    pub fn set_urls(&self, tenant: &TenantId, urls: &[String]) {
        let mut tenants = self.tenants.lock();
        // Those who hold the notifier for a tenant's own Alertmanagers must never reach the common ones through it.
        if tenants.get(tenant).is_some_and(|known| known.urls.is_empty() != urls.is_empty())
            && let Some(former) = tenants.remove(tenant)
        {
            former.notifier.clear();
        }
        if !urls.is_empty() {
            let known = self.entry(&mut tenants, tenant);
            if known.urls != urls {
                known.urls = urls.to_vec();
                known.version = None;
            }
            self.update(tenant, known);
        }
    }

    /// The notifier for the alerts of a tenant. Must be called within a runtime.
    pub fn of(&self, tenant: &TenantId) -> Notifier {
        let mut tenants = self.tenants.lock();
        if *tenant == self.owner && !tenants.contains_key(tenant) {
            return self.common.clone();
        }
        let known = self.entry(&mut tenants, tenant);
        self.update(tenant, known);
        known.notifier.clone()
    }

    /// The same if its Alertmanagers belong to the tenant, which may then read their alerts and change their silences.
    pub fn own(&self, tenant: &TenantId) -> Option<Notifier> {
        (*tenant == self.owner || self.has_urls(tenant)).then(|| self.of(tenant))
    }

    /// Whether a tenant has URLs of its own.
    pub fn has_urls(&self, tenant: &TenantId) -> bool {
        self.tenants.lock().get(tenant).is_some_and(|known| !known.urls.is_empty())
    }

    /// Why alerts of a tenant do not arrive.
    pub fn problems(&self, tenant: &TenantId) -> Vec<String> {
        match self.tenants.lock().get(tenant) {
            Some(known) => [known.mistakes.clone(), known.notifier.problems()].concat(),
            None if *tenant == self.owner => self.common.problems(),
            None => Vec::new(),
        }
    }

    /// Forgets a tenant that has no rules. What it has queued is still sent.
    pub fn remove(&self, tenant: &TenantId) {
        if let Some(former) = self.tenants.lock().remove(tenant) {
            former.notifier.clear();
        }
    }

    /// [`Notifier::drain`] for all tenants, within one `limit`. All queues go on sending while it waits for one.
    pub async fn drain(&self, limit: Duration) {
        let mut all: Vec<Notifier> = self.tenants.lock().values().map(|known| known.notifier.clone()).collect();
        // The others stop with this one.
        all.push(self.common.clone());
        let clock = self.common.clock();
        let began = self.common.clock().now();
        for notifier in all {
            notifier.drain(limit.saturating_sub(clock.now() - began)).await;
        }
    }

    fn entry<'a>(&self, tenants: &'a mut BTreeMap<TenantId, OfTenant>, tenant: &TenantId) -> &'a mut OfTenant {
        tenants.entry(tenant.clone()).or_insert_with(|| OfTenant {
            notifier: self.common.for_tenant(tenant),
            urls: Vec::new(),
            version: None,
            mistakes: Vec::new(),
        })
    }

    /// Applies what has changed in the common notifier or in the URLs.
    fn update(&self, tenant: &TenantId, known: &mut OfTenant) {
        let version = self.common.version();
        if known.version.replace(version) == Some(version) {
            return;
        }
        if known.urls.is_empty() {
            return known.notifier.copy(&self.common, tenant);
        }
        let mut sets = Vec::new();
        let mut targets = Vec::new();
        let mut mistakes = Vec::new();
        for (number, url) in (1..).zip(&known.urls) {
            let name = format!("URL {number} of alertmanager_url");
            match set_of(name.clone(), url, tenant) {
                Ok((set, target)) => {
                    sets.push(set);
                    targets.push((name, target));
                }
                Err(why) => mistakes.push(format!("{name} gets no alerts: {why}")),
            }
        }
        match known.notifier.apply(Settings { alert_relabel: Vec::new(), ..self.common.settings() }, sets) {
            Ok(()) => targets.into_iter().for_each(|(name, target)| known.notifier.set_targets(&name, vec![target])),
            Err(why) => mistakes.push(why.to_string()),
        }
        for why in mistakes.iter().filter(|why| !known.mistakes.contains(why)) {
            tracing::warn!(%tenant, why, "an Alertmanager of a tenant can't be used");
        }
        known.mistakes = mistakes;
    }
}
