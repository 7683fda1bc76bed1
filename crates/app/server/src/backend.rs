//! The backend of the HTTP API.

mod alertmanager;
mod backfill;
mod links;
mod notices;
mod pools;
mod rules;
mod write;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use api::{
    ActiveTarget, AlertmanagerRequest, Alertmanagers, Backend, Backfilled, BlockSize, Features, HeadStats, Health,
    MetadataByMetric, NotReady, Notice, QueryCeilings, QueryLog, RuleGroups, RuntimeInfo, Scope, TargetMetadata,
    TargetStates, Targets, WriteError,
};
use bucket::Bucket;
use bytes::Bytes;
use cluster_state::ScraperId;
use cluster_status::ClusterStatus;
use futures::future::{BoxFuture, join_all};
use futures::{FutureExt, TryFutureExt};
use gateway::Gateway;
use ingester::Ingester;
use model::{TenantId, TimeRange, Timestamp};
use peers::{PeerError, Peers};
use pushgateway::Pushgateway;
use querier::Querier;
use receiver::{GroupChange, GroupLabels, OtlpSettings, PushedGroup, Rejection, Written};
use scraper::PoolTargets;
use series::{Consistency, QueryError, Queryable};
use telemetry::Registry;
use transport::{RULERS, is_reserved, without_tenant};

use crate::external_url::ExternalUrl;
use crate::features::features;
use crate::flags::{ServerFlags, span};
use crate::queries::ActiveQueries;
use crate::reload::Settings;
use crate::sources::{no_storage, not_a_querier};

/// The timeout of a status request to meta.
const STATUS_LIMIT: Duration = Duration::from_secs(5);
/// How long pages and `ctl` wait for the leader of meta, before they get what is known without it.
const LEADER_LIMIT: Duration = Duration::from_secs(2);

/// What the HTTP API reads and changes in this process. Roles that it does not have are `None`.
pub(crate) struct ProcessBackend {
    pub(crate) flags: ServerFlags,
    pub(crate) settings: Arc<Settings>,
    pub(crate) client: cluster_state::Client,
    pub(crate) ingester: Option<Arc<Ingester>>,
    pub(crate) querier: Option<Querier>,
    pub(crate) gateway: Option<Arc<Gateway>>,
    /// Delivers samples that clients write.
    pub(crate) writer: Option<Arc<push_writer::Writer>>,
    /// Keeps the metrics of batch jobs.
    pub(crate) pushgateway: Option<Arc<Pushgateway>>,
    pub(crate) bucket: Bucket,
    pub(crate) peers: Peers,
    pub(crate) external_url: ExternalUrl,
    pub(crate) active_queries: Option<ActiveQueries>,
    /// The scraper of this process, if it has one.
    pub(crate) scraper: ScraperId,
    pub(crate) registry: Registry,
    pub(crate) clock: stdx::Clock,
    pub(crate) started: Timestamp,
    /// Whether the process is shutting down.
    pub(crate) is_stopping: Arc<AtomicBool>,
    pub(crate) was_ready: AtomicBool,
}

impl Backend for ProcessBackend {
    fn queryable(&self, tenant: &TenantId, consistency: Consistency) -> Arc<dyn Queryable> {
        self.querier.as_ref().map_or_else(no_storage, |querier| querier.storage(tenant, consistency))
    }

    fn queryable_with_remote(&self, tenant: &TenantId, consistency: Consistency) -> Arc<dyn Queryable> {
        let local = self.queryable(tenant, consistency);
        match self.settings.remote() {
            Some(remote) => remote.beside(tenant, local),
            None => local,
        }
    }

    fn cluster_id(&self) -> Option<u128> {
        Some(self.client.state().cluster_id).filter(|id| *id != 0)
    }

    fn readiness(&self) -> Result<(), NotReady> {
        if self.is_stopping.load(Ordering::Relaxed) {
            return Err(NotReady::Stopping);
        }
        if self.client.state().shard_map.is_none() {
            return Err(NotReady::Starting("the state of the cluster is not loaded yet".to_owned()));
        }
        let ingester = self.ingester.as_ref().map_or(Ok(()), |ingester| ingester.readiness());
        let querier = self.querier.as_ref().map_or(Ok(()), Querier::readiness);
        let readiness = ingester.and(querier);
        let was_ready = self.was_ready.fetch_or(readiness.is_ok(), Ordering::Relaxed);
        readiness.map_err(if was_ready { NotReady::Degraded } else { NotReady::Starting })
    }

    fn metadata<'a>(
        &'a self,
        tenant: &'a TenantId,
        metric: Option<&'a str>,
    ) -> BoxFuture<'a, Result<MetadataByMetric, QueryError>> {
        match &self.querier {
            Some(querier) => querier.metadata(tenant, metric).boxed(),
            None => async { Err(not_a_querier()) }.boxed(),
        }
    }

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
                let ask = |address: String| async move { self.peers.targets(&address, tenant, states).await };
                let (answers, silent) = self.ask_others(|id| self.is_other_scraper(id), ask).await;
                all.silent_scrapers.extend(silent);
                let state = self.client.state();
                let silent_rings =
                    state.scrapers.rings().filter(|(name, ring)| name.is_named() && ring.members.is_empty());
                let silent_rings = silent_rings.filter(|(name, _)| !is_reserved(name.as_str()));
                all.silent_scrapers.extend(silent_rings.map(|(name, _)| format!("ring {name} has no scraper")));
                for others in answers {
                    all.active.extend(others.active);
                    all.warnings.extend(others.warnings);
                    // Every scraper discovers all targets, so all drop the same ones.
                    if self.settings.scraper().is_none() && all.dropped_counts.is_empty() {
                        all.dropped = others.dropped;
                        all.dropped_counts = others.dropped_counts;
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
            Ok(all)
        }
        .boxed()
    }

    fn rule_groups<'a>(&'a self, tenant: &'a TenantId, scope: Scope) -> BoxFuture<'a, Result<RuleGroups, QueryError>> {
        self.all_rule_groups(tenant, scope).map(Ok).boxed()
    }

    fn rule_objects(&self, known: &str) -> String {
        self.settings.offering.answer(known)
    }

    fn alertmanagers(&self, tenant: Option<&TenantId>) -> Alertmanagers {
        let ruler = tenant.map_or(self.settings.ruler(), |tenant| self.ruler_of(tenant).ok());
        let found = ruler.map(|ruler| ruler.notifier.alertmanagers());
        found
            .map_or_else(Alertmanagers::default, |found| Alertmanagers { active: found.active, dropped: found.dropped })
    }

    fn backfill<'a>(
        &'a self,
        tenant: &'a TenantId,
        metric: &'a str,
        range: TimeRange,
    ) -> BoxFuture<'a, Result<Backfilled, WriteError>> {
        self.backfill_rules(tenant, metric, range).boxed()
    }

    fn alertmanager<'a>(
        &'a self,
        tenant: &'a TenantId,
        request: AlertmanagerRequest<'a>,
    ) -> BoxFuture<'a, Result<(u16, Bytes), String>> {
        self.ask_alertmanager(tenant, request).boxed()
    }

    fn notices(&self) -> BoxFuture<'_, Vec<Notice>> {
        self.all_notices().boxed()
    }

    fn write<'a>(
        &'a self,
        tenant: &'a TenantId,
        written: Written,
    ) -> BoxFuture<'a, Result<Vec<Rejection>, WriteError>> {
        self.write_series(tenant, written).boxed()
    }

    fn change_group<'a>(
        &'a self,
        tenant: &'a TenantId,
        group: &'a GroupLabels,
        change: GroupChange,
    ) -> BoxFuture<'a, Result<(), WriteError>> {
        self.change_pushed_group(tenant, group, change).boxed()
    }

    fn pushed_groups(&self, tenant: &TenantId) -> Vec<Arc<PushedGroup>> {
        self.pushgateway.as_ref().map_or_else(Vec::new, |pushgateway| pushgateway.groups(tenant))
    }

    fn otlp_settings(&self) -> OtlpSettings {
        self.settings_of_otlp()
    }

    fn scraper_page<'a>(&'a self, key: &'a str, path: &'a str) -> BoxFuture<'a, Option<Result<(u16, Bytes), String>>> {
        async move { Some(self.gateway.as_ref()?.pages().get(key, path).await) }.boxed()
    }

    fn scrape_pools<'a>(&'a self, tenant: Option<&'a TenantId>) -> BoxFuture<'a, Result<Vec<String>, QueryError>> {
        self.pool_names(tenant).boxed()
    }

    fn scrape_pool_config(&self, tenant: Option<&TenantId>, scrape_pool: &str) -> Option<String> {
        Some(self.pool_config(tenant, scrape_pool)?.to_yaml())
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
                let ask = |address: String| async move { self.peers.target_metadata(&address, tenant, metric).await };
                let (answers, silent) = self.ask_others(|id| self.is_other_scraper(id), ask).await;
                silent.iter().for_each(|why| tracing::warn!(why, "the metadata of some targets are missing"));
                all.extend(answers.into_iter().flatten());
            }
            Ok(all)
        }
        .boxed()
    }

    fn relabel_rules(&self, tenant: Option<&TenantId>, scrape_pool: &str) -> Option<Vec<relabel::Rule>> {
        let config = self.pool_config(tenant, scrape_pool)?;
        let rules = config::relabel::compile(&config.relabel_configs, config.names());
        Some(rules.expect("the configuration was checked when it was loaded"))
    }

    fn features(&self) -> Features {
        features(&self.flags)
    }

    fn head_stats(&self) -> BoxFuture<'_, Result<Option<HeadStats>, QueryError>> {
        async move {
            let status = self.client.status(STATUS_LIMIT).await;
            let status = status.map_err(|error| QueryError::Unavailable(error.message))?;
            let status = ClusterStatus::from(&status);
            let replicas = status.nodes.iter().flat_map(|node| &node.replicas);
            let series = replicas.filter(|replica| replica.is_leader).map(|replica| replica.series).sum();
            Ok(Some(HeadStats { series, ..HeadStats::default() }))
        }
        .boxed()
    }

    fn blocks(&self, tenant: &TenantId) -> Vec<BlockSize> {
        let state = self.client.state();
        let sizes = state.blocks.overlapping(tenant, TimeRange::ALL).map(|(_, block)| BlockSize {
            last_ms: block.range.end().as_ms() - 1,
            bytes: block.size_bytes,
            samples: block.sample_count,
        });
        sizes.collect()
    }

    fn save_link<'a>(&'a self, id: &'a str, target: &'a str) -> BoxFuture<'a, Result<(), String>> {
        links::save(&self.bucket, id, target).boxed()
    }

    fn link<'a>(&'a self, id: &'a str) -> BoxFuture<'a, Result<Option<String>, String>> {
        links::load(&self.bucket, id).boxed()
    }

    fn config_yaml(&self) -> String {
        self.settings.current().config.to_yaml()
    }

    fn flags(&self) -> BTreeMap<String, String> {
        self.flags.shown.clone()
    }

    fn runtime_info(&self) -> RuntimeInfo {
        let (config_is_loaded, config_time) = self.settings.last_load();
        let metrics = tokio::runtime::Handle::current().metrics();
        RuntimeInfo {
            start_time: self.started,
            working_directory: std::env::current_dir()
                .map_or_else(|_| String::new(), |path| path.display().to_string()),
            hostname: std::fs::read_to_string("/proc/sys/kernel/hostname").unwrap_or_default().trim().to_owned(),
            config_is_loaded,
            config_time,
            corruption_count: 0,
            task_count: metrics.num_alive_tasks() as u64,
            thread_count: metrics.num_workers() as u64,
            storage_retention: self.settings.retention().to_string(),
        }
    }

    fn reload(&self) -> BoxFuture<'_, Result<(), String>> {
        async { self.settings.reload() }.boxed()
    }

    fn query_began(&self, text: &str, tenant: &TenantId) -> Box<dyn Send> {
        match &self.active_queries {
            Some(active) => active.began(text, tenant),
            None => Box::new(()),
        }
    }

    fn query_ceilings(&self) -> QueryCeilings {
        let loaded = self.settings.current();
        let global = &loaded.config.global;
        QueryCeilings {
            series: global.query_max_series,
            samples: global.query_max_samples_read,
            duration: Some(global.query_max_duration).filter(|duration| !duration.is_zero()),
            scrape_interval: global.scrape_interval,
        }
    }

    fn query_log(&self) -> Option<Arc<dyn QueryLog>> {
        self.settings.query_log().map(|log| log as Arc<dyn QueryLog>)
    }

    fn metrics_text(&self) -> String {
        self.registry.encode().expect("writing into a string can't fail")
    }

    fn cluster_status(&self) -> BoxFuture<'_, Result<String, QueryError>> {
        async {
            let status = ClusterStatus::load(&self.client, LEADER_LIMIT).await;
            let mut status = status.map_err(|error| QueryError::Unavailable(format!("meta: {error}")))?;
            if !self.flags.tls.is_on() && !self.flags.is_single_process() {
                let warning = "this process has no certificate, so its connections to other processes are plain text";
                status.warnings.push(format!("{warning}: see SECURITY.md"));
            }
            Ok(status.to_json().to_string())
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
            if states.has_dropped() {
                pools::add_dropped(pool, tenant, &self.flags.scrape.tenant, &mut targets);
            }
        }
        targets
    }

    /// The metadata of one metric or of all, from the targets that this process scrapes.
    fn own_target_metadata(&self, tenant: &TenantId, metric: Option<&str>) -> Vec<TargetMetadata> {
        let mut all = Vec::new();
        let Some(scraper) = self.settings.scraper() else { return all };
        let pools = scraper.targets();
        let is_wanted = |active: &&scraper::ActiveTarget| active.is_owned && active.target.tenant == *tenant;
        for active in pools.iter().flat_map(|pool| &pool.active).filter(is_wanted) {
            let families = active.status.families.iter();
            let wanted = families.filter(|(family, _)| metric.is_none_or(|metric| metric == &**family));
            all.extend(wanted.map(|(family, metadata)| TargetMetadata {
                target: active.target.labels.clone(),
                metric: family.clone(),
                metadata: metadata.clone(),
            }));
        }
        all
    }

    fn is_other_scraper(&self, id: &ScraperId) -> bool {
        !is_reserved(id.ring.as_str()) && (self.settings.scraper().is_none() || *id != self.scraper)
    }

    /// Queries other scrapers or rulers. Returns the answers, and which did not answer and why.
    async fn ask_others<T, F>(
        &self,
        is_other: impl Fn(&ScraperId) -> bool,
        ask: impl Fn(String) -> F,
    ) -> (Vec<T>, Vec<String>)
    where
        F: Future<Output = Result<T, PeerError>>,
    {
        let state = self.client.state();
        let others = state.scrapers.iter().filter(|(id, _)| is_other(id)).map(|(id, member)| {
            let what = if without_tenant(id.ring.as_str()) == RULERS {
                format!("ruler {}", id.name)
            } else {
                format!("scraper {id}")
            };
            let silent = move |error| format!("{what} at {} did not answer: {error}", member.address);
            ask(member.address.clone()).map_err(silent)
        });
        let (mut answers, mut silent) = (Vec::new(), Vec::new());
        for answer in join_all(others).await {
            match answer {
                Ok(answer) => answers.push(answer),
                Err(why) => silent.push(why),
            }
        }
        (answers, silent)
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
        let (target, status) = (&active.target, &active.status);
        ActiveTarget {
            discovered_labels: target.discovered.clone(),
            labels: target.labels.clone(),
            scrape_pool: pool.scrape_pool.clone(),
            scrape_url: target.url.clone(),
            global_url: external_url.global_url(&target.url),
            last_error: status.last_error.clone(),
            last_scrape: status.last_scrape_ms.map(Timestamp),
            last_scrape_duration: status.last_duration,
            health: match status.health {
                scraper::Health::Up => Health::Up,
                scraper::Health::Down => Health::Down,
                scraper::Health::Unknown => Health::Unknown,
            },
            scrape_interval: span(target.interval),
            scrape_timeout: span(target.timeout),
            owner: Some((owner.ring.as_str().to_owned(), owner.name.clone())),
        }
    })
}
