//! Which tenants see a scrape pool. Its targets may belong to several.

use std::collections::BTreeSet;

use api::{DroppedTarget, Scope, TargetStates, Targets, TargetsBackend};
use config::scrape::ScrapeConfig;
use model::{Labels, TenantId};
use scraper::PoolTargets;
use series::QueryError;

use crate::backend::ProcessBackend;

/// The label with the tenant of a target.
const TENANT: &str = "__tenant_id__";

impl ProcessBackend {
    /// The pools that have targets of a tenant, or are configured for it alone. Without a tenant: all pools of this process.
    pub(super) async fn pool_names(&self, tenant: Option<&TenantId>) -> Result<Vec<String>, QueryError> {
        let loaded = self.settings.current();
        let pools = self.pools_for(tenant);
        let configs = loaded.scrape_configs.iter().filter(|config| self.may_see(tenant, config, &pools));
        let mut names: BTreeSet<String> = configs.map(|config| config.job_name.clone()).collect();
        if let Some(tenant) = tenant {
            let targets = self.targets(tenant, TargetStates::Active, None, Scope::Cluster).await?;
            names.extend(targets.active.into_iter().map(|target| target.scrape_pool));
        }
        Ok(names.into_iter().collect())
    }

    /// The configuration of a pool, unless it may have addresses of other tenants.
    pub(super) fn pool_config(&self, tenant: Option<&TenantId>, name: &str) -> Option<ScrapeConfig> {
        let loaded = self.settings.current();
        let config = loaded.scrape_configs.iter().find(|config| config.job_name == name)?;
        self.may_see(tenant, config, &self.pools_for(tenant)).then(|| config.clone())
    }

    /// The discovered targets, which are only needed to limit a tenant.
    fn pools_for(&self, tenant: Option<&TenantId>) -> Vec<PoolTargets> {
        tenant.and(self.settings.scraper()).map_or_else(Vec::new, |scraper| scraper.targets())
    }

    fn may_see(&self, tenant: Option<&TenantId>, config: &ScrapeConfig, pools: &[PoolTargets]) -> bool {
        let Some(tenant) = tenant else { return true };
        let default = &self.flags.scrape.tenant;
        match pools.iter().find(|pool| pool.scrape_pool == config.job_name && !pool.active.is_empty()) {
            Some(pool) => {
                pool.active.iter().all(|active| active.target.tenant == *tenant)
                    && pool.dropped.iter().all(|labels| labels.get(TENANT).is_none_or(|name| name == tenant.as_str()))
            }
            // Without targets, it is not known whom a configuration names that sets the label.
            None => tenant == default && !config.to_yaml().contains(TENANT),
        }
    }
}

/// Adds the dropped targets of a tenant. Their relabelling was not finished, so they belong to `default`, the tenant of the
/// scraper, unless they were discovered with another one.
pub(super) fn add_dropped(pool: PoolTargets, tenant: &TenantId, default: &TenantId, targets: &mut Targets) {
    let PoolTargets { scrape_pool, active, dropped, dropped_count, .. } = pool;
    let is_own = |labels: &Labels| labels.get(TENANT).unwrap_or(default.as_str()) == tenant.as_str();
    let (own, others): (Vec<Labels>, Vec<Labels>) = dropped.into_iter().partition(is_own);
    // The labels of some dropped targets may not have been kept.
    let count = if tenant == default { dropped_count.saturating_sub(others.len()) } else { own.len() };
    let is_empty = active.is_empty() && others.is_empty();
    if count > 0 || active.iter().any(|active| active.target.tenant == *tenant) || is_empty && tenant == default {
        targets.dropped_counts.insert(scrape_pool.clone(), count as u64);
    }
    let shown = |discovered_labels| DroppedTarget { discovered_labels, scrape_pool: scrape_pool.clone() };
    targets.dropped.extend(own.into_iter().map(shown));
}
