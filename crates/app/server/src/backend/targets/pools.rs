//! Finds the configuration of a scrape pool, and decides which tenants see it. The targets of a pool may belong to several.

use std::collections::BTreeSet;

use api::{DroppedTarget, PoolSource, Scope, ScrapePool, TargetStates, Targets, TargetsBackend};
use cluster_state::ScraperId;
use config::relabel::RelabelRule;
use config::scrape::ScrapeConfig;
use model::{Labels, NameScheme, RingName, TenantId};
use scraper::PoolTargets;
use series::QueryError;

use crate::backend::ProcessBackend;

/// The label with the tenant of a target.
const TENANT: &str = "__tenant_id__";

impl ProcessBackend {
    /// The pools that have targets of a tenant, or are configured for it alone. Without a tenant: those of the default tenant, and
    /// all pools of this process.
    pub(super) async fn pool_names(&self, tenant: Option<&TenantId>) -> Result<Vec<String>, QueryError> {
        let loaded = self.settings.current();
        let pools = self.pools_for(tenant);
        let configs = loaded.scrape_configs.iter().filter(|config| self.may_see(tenant, config, &pools));
        let mut names: BTreeSet<String> = configs.map(|config| config.job_name.clone()).collect();
        let tenant = tenant.cloned().unwrap_or_default();
        let targets = self.targets(&tenant, TargetStates::Active, None, Scope::Cluster).await?;
        names.extend(targets.active.into_iter().map(|target| target.scrape_pool));
        names.extend(targets.dropped_counts.into_keys());
        Ok(names.into_iter().collect())
    }

    /// The configuration of a pool. Only scrapers read monitors, and each site has its own jobs, so other processes ask them.
    pub(super) async fn find_pool(
        &self,
        tenant: Option<&TenantId>,
        name: &str,
        source: PoolSource<'_>,
    ) -> Result<Option<ScrapePool>, QueryError> {
        let own = self.own_pool(tenant, name);
        let ring = match source {
            PoolSource::Process => return Ok(own),
            PoolSource::Any if own.is_some() => return Ok(own),
            PoolSource::Ring(ring) if self.settings.scraper().is_some() && ring == self.scraper.ring.as_str() => {
                return Ok(own);
            }
            PoolSource::Ring(ring) => Some(ring),
            PoolSource::Any => None,
        };
        let is_asked = |id: &ScraperId| self.is_other_scraper(id) && ring.is_none_or(|ring| ring == id.ring.as_str());
        let (answers, silent) =
            self.ask_others(is_asked, |scraper| self.peers.scrape_pool(scraper, tenant, name)).await;
        if answers.is_empty() && !silent.is_empty() {
            // The message for the user must not have the names and addresses of scrapers, which may be those of other tenants.
            silent
                .iter()
                .for_each(|why| tracing::warn!(why, pool = name, "can't read the configuration of a scrape pool"));
            let why = "no scraper has answered with the configuration of the pool";
            // The file of a querier may have the jobs of the default ring too.
            return if ring == Some("") && own.is_some() {
                Ok(own)
            } else {
                Err(QueryError::Unavailable(why.to_owned()))
            };
        }
        answers.into_iter().flatten().next().map(read_pool).transpose()
    }

    /// The configuration of a pool of this process, unless it may have addresses of other tenants.
    fn own_pool(&self, tenant: Option<&TenantId>, name: &str) -> Option<ScrapePool> {
        let loaded = self.settings.current();
        let config = loaded.scrape_configs.iter().find(|config| config.job_name == name)?;
        if !self.may_see(tenant, config, &self.pools_for(tenant)) {
            return None;
        }
        let rules = config::relabel::compile(&config.relabel_configs, config.names());
        Some(ScrapePool {
            yaml: config.to_yaml(),
            relabel_rules: rules.expect("the configuration was checked when it was loaded"),
        })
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

/// Reads the relabelling rules from the configuration that a scraper has sent.
fn read_pool(yaml: String) -> Result<ScrapePool, QueryError> {
    let invalid = |why: String| {
        QueryError::Unavailable(format!("a scraper has sent an invalid configuration of the pool: {why}"))
    };
    let root = yaml::parse(&yaml).map_err(|error| invalid(yaml::Mistakes::from(error).to_string()))?;
    let mut reader = yaml::Reader::default();
    let mut rules: Vec<RelabelRule> = Vec::new();
    if let Some(node) = root.as_ref().and_then(|root| root.get("relabel_configs")) {
        reader.read(node, &mut rules);
    }
    let rules = reader.finish(rules).map_err(|mistakes| invalid(mistakes.to_string()))?;
    let relabel_rules =
        config::relabel::compile(&rules, NameScheme::Utf8).map_err(|error| invalid(error.to_string()))?;
    Ok(ScrapePool { yaml, relabel_rules })
}

/// Adds the dropped targets of a tenant. Their relabelling was not finished, so they belong to `default`, the tenant of the
/// scraper, unless they were discovered with another one.
pub(super) fn add_dropped(
    pool: PoolTargets,
    ring: &RingName,
    tenant: &TenantId,
    default: &TenantId,
    targets: &mut Targets,
) {
    let PoolTargets { scrape_pool, active, dropped, dropped_count, .. } = pool;
    let is_own = |labels: &Labels| labels.get(TENANT).unwrap_or(default.as_str()) == tenant.as_str();
    let (own, others): (Vec<Labels>, Vec<Labels>) = dropped.into_iter().partition(is_own);
    // The labels of some dropped targets may not have been kept.
    let count = if tenant == default { dropped_count.saturating_sub(others.len()) } else { own.len() };
    let is_empty = active.is_empty() && others.is_empty();
    if count > 0 || active.iter().any(|active| active.target.tenant == *tenant) || is_empty && tenant == default {
        targets.add_dropped_counts(ring.as_str(), [(scrape_pool.clone(), count as u64)].into());
    }
    let shown = |discovered_labels| DroppedTarget {
        discovered_labels,
        scrape_pool: scrape_pool.clone(),
        ring: Some(ring.as_str().to_owned()),
    };
    targets.dropped.extend(own.into_iter().map(shown));
}
