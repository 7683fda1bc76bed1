//! The targets of all scrapers.

mod pools;

use std::collections::BTreeSet;

use api::{
    ActiveTarget, DroppedTarget, Health, PoolSource, Scope, ScrapePool, ScraperPageError, TargetDrop, TargetMetadata,
    TargetOwner, TargetStates, Targets, TargetsBackend,
};
use bytes::Bytes;
use cluster_state::ScraperId;
use futures::future::BoxFuture;
use futures::{FutureExt, TryFutureExt};
use membership::WorkerRing;
use model::{TenantId, Timestamp};
use peers::Callee;
use scraper::PoolTargets;
use series::QueryError;

use super::ProcessBackend;
use crate::external_url::ExternalUrl;
use crate::flags::span;

impl TargetsBackend for ProcessBackend {
    fn targets<'a>(
        &'a self,
        tenant: &'a TenantId,
        states: TargetStates,
        scrape_pool: Option<&'a str>,
        scope: Scope,
    ) -> BoxFuture<'a, Result<Targets, QueryError>> {
        async move {
            let mut all = self.own_targets(tenant, states);
            if scope == Scope::Cluster {
                let ask = |scraper: Callee| {
                    let ring = scraper.ring.clone();
                    self.peers.targets(scraper, tenant, states).map_ok(|targets| (ring, targets))
                };
                let (answers, silent) = self.ask_others(|id| self.is_other_scraper(id), ask).await;
                all.silent_scrapers.extend(silent);
                let state = self.client.state();
                let silent_rings =
                    state.scrapers.rings().filter(|(name, ring)| name.is_named() && ring.members.is_empty());
                let silent_rings = silent_rings.filter(|(name, _)| WorkerRing::of(name.as_str()).is_none());
                all.silent_scrapers
                    .extend(silent_rings.map(|(name, _)| format!("ring {name} has no scraper in contact")));
                let own_ring = self.settings.scraper().map(|_| self.scraper.ring.clone());
                let mut listed_rings = BTreeSet::from_iter(own_ring);
                for (ring, others) in answers {
                    all.active.extend(others.active);
                    all.warnings.extend(others.warnings);
                    // Every scraper discovers all targets of its ring, so the scrapers of a ring drop the same ones.
                    if !others.dropped_counts.is_empty() && listed_rings.insert(ring.clone()) {
                        let of_ring = |target| DroppedTarget { ring: Some(ring.as_str().to_owned()), ..target };
                        all.dropped.extend(others.dropped.into_iter().map(of_ring));
                        all.add_dropped_counts(ring.as_str(), others.dropped_counts);
                    }
                }
            }
            // All scrapers of a ring follow the same monitors.
            all.warnings.sort();
            all.warnings.dedup();
            if let Some(pool) = scrape_pool {
                all.active.retain(|target| target.scrape_pool == pool);
                all.dropped.retain(|target| target.scrape_pool == pool);
            }
            all.active.sort_by(|a, b| (&a.scrape_pool, &a.labels).cmp(&(&b.scrape_pool, &b.labels)));
            all.dropped.sort_by(|a, b| a.scrape_pool.cmp(&b.scrape_pool));
            Ok(all)
        }
        .boxed()
    }

    fn target_metadata<'a>(
        &'a self,
        tenant: &'a TenantId,
        metric: Option<&'a str>,
        scope: Scope,
    ) -> BoxFuture<'a, Result<Vec<TargetMetadata>, QueryError>> {
        async move {
            let mut all = self.own_target_metadata(tenant, metric);
            if scope == Scope::Cluster {
                let ask = |scraper| self.peers.target_metadata(scraper, tenant, metric);
                let (answers, silent) = self.ask_others(|id| self.is_other_scraper(id), ask).await;
                silent.iter().for_each(|why| tracing::warn!(why, "the metadata of some targets are missing"));
                all.extend(answers.into_iter().flatten());
            }
            Ok(all)
        }
        .boxed()
    }

    fn scrape_pools<'a>(&'a self, tenant: Option<&'a TenantId>) -> BoxFuture<'a, Result<Vec<String>, QueryError>> {
        self.pool_names(tenant).boxed()
    }

    fn scrape_pool<'a>(
        &'a self,
        tenant: Option<&'a TenantId>,
        name: &'a str,
        source: PoolSource<'a>,
    ) -> BoxFuture<'a, Result<Option<ScrapePool>, QueryError>> {
        self.find_pool(tenant, name, source).boxed()
    }

    fn scraper_page<'a>(
        &'a self,
        key: &'a str,
        path: &'a str,
    ) -> BoxFuture<'a, Result<(u16, Bytes), ScraperPageError>> {
        async move {
            let gateway = self.gateway.as_ref().ok_or(ScraperPageError::NoGateway)?;
            gateway.pages().get(key, path).await.map_err(|error| ScraperPageError::NoAnswer(error.to_string()))
        }
        .boxed()
    }
}

impl ProcessBackend {
    /// The targets that this process scrapes.
    fn own_targets(&self, tenant: &TenantId, states: TargetStates) -> Targets {
        let mut targets = Targets::default();
        if *tenant == self.flags.scrape.tenant {
            targets.warnings = self.settings.rejected_monitors();
        }
        let Some(scraper) = self.settings.scraper() else { return targets };
        for pool in scraper.targets() {
            if states.has_active() {
                targets.active.extend(active_of(&pool, tenant, &self.external_url, &self.scraper));
            }
            pools::add_dropped(pool, &self.scraper.ring, tenant, &self.flags.scrape.tenant, &mut targets);
        }
        // Their numbers stay, because these also name the pools that have no active target.
        if !states.has_dropped() {
            targets.dropped = Vec::new();
        }
        targets
    }

    /// The metadata of one metric or of all, from the targets that this process scrapes.
    fn own_target_metadata(&self, tenant: &TenantId, metric: Option<&str>) -> Vec<TargetMetadata> {
        let mut all = Vec::new();
        let Some(scraper) = self.settings.scraper() else { return all };
        let pools = scraper.targets();
        let is_wanted = |active: &&scraper::ActiveTarget| active.is_owned && active.target.tenant == *tenant;
        for (pool, active) in
            pools.iter().flat_map(|pool| pool.active.iter().filter(is_wanted).map(move |it| (pool, it)))
        {
            let families = active.status.families.iter();
            let wanted = families.filter(|(family, _)| metric.is_none_or(|metric| metric == &**family));
            all.extend(wanted.map(|(family, metadata)| TargetMetadata {
                target: active.target.labels.clone(),
                ring_labels: pool.ring_labels.clone(),
                metric: family.clone(),
                metadata: metadata.clone(),
            }));
        }
        all
    }

    fn is_other_scraper(&self, id: &ScraperId) -> bool {
        WorkerRing::of(id.ring.as_str()).is_none() && (self.settings.scraper().is_none() || *id != self.scraper)
    }
}

/// The targets of a pool that this process scrapes.
fn active_of<'a>(
    pool: &'a PoolTargets,
    tenant: &'a TenantId,
    external_url: &'a ExternalUrl,
    owner: &'a ScraperId,
) -> impl Iterator<Item = ActiveTarget> + 'a {
    pool.active.iter().filter(|active| active.is_owned && active.target.tenant == *tenant).map(move |active| {
        let target = &active.target;
        let status = &active.status;
        ActiveTarget {
            discovered_labels: target.discovered.clone(),
            labels: target.labels.clone(),
            ring_labels: pool.ring_labels.clone(),
            scrape_pool: pool.scrape_pool.clone(),
            scrape_url: target.url.clone(),
            global_url: external_url.global_url(&target.url),
            last_error: status.problem(),
            drops: status
                .filtered_series
                .iter()
                .map(|it| TargetDrop {
                    entry: it.entry.to_string(),
                    series: it.count,
                    description: it.description.clone(),
                })
                .collect(),
            last_scrape: status.last_scrape_ms.map(Timestamp),
            last_scrape_duration: status.last_duration,
            health: match status.health {
                scraper::Health::Up => Health::Up,
                scraper::Health::Down => Health::Down,
                scraper::Health::Unknown => Health::Unknown,
            },
            scrape_interval: span(target.interval),
            scrape_timeout: span(target.timeout),
            owner: Some(TargetOwner { ring: owner.ring.as_str().to_owned(), scraper: owner.name.clone() }),
        }
    })
}
