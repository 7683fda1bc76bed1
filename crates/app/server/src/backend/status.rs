//! The status of this process and of its cluster.

mod drops;
mod heads;
mod notices;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::Ordering;
use std::time::Duration;

use api::{
    BackendError, BlockSize, Drops, Features, Heads, Intervals, NotReady, Notice, Profile, RuntimeInfo, StatusBackend,
    Stored, StoredMetric,
};
use cluster_state::{ClusterState, day_of};
use cluster_status::ClusterStatus;
use futures::FutureExt;
use futures::future::BoxFuture;
use model::{TenantId, TimeRange, Timestamp};
use querier::Querier;
use runs::Manifests;
use series::QueryError;

use super::ProcessBackend;
use crate::features::features;
use crate::flags::effective::ShownRetention;

/// The timeout of a status request to meta.
const STATUS_LIMIT: Duration = Duration::from_secs(5);
/// How long pages and `ctl` wait for the leader of meta, before they get what is known without it.
pub(super) const LEADER_LIMIT: Duration = Duration::from_secs(2);

impl StatusBackend for ProcessBackend {
    fn readiness(&self) -> Result<(), NotReady> {
        if self.is_stopping.load(Ordering::Relaxed) {
            return Err(NotReady::Stopping);
        }
        if let Some(outdated) = self.client.outdated() {
            return Err(NotReady::Starting(outdated.to_string()));
        }
        if self.client.state().shard_map.is_none() {
            return Err(NotReady::Starting("the state of the cluster is not loaded yet".to_owned()));
        }
        if self.cut_off.get() {
            return Err(NotReady::Degraded("this process reaches no ingester".to_owned()));
        }
        // A querier in the same process decides by itself whether it is of use without ingesters.
        if self.querier.is_none() && self.gateway.as_ref().is_some_and(|gateway| gateway.is_cut_off()) {
            return Err(NotReady::Degraded("the gateway reaches no ingester".to_owned()));
        }
        let ingester =
            self.ingester.as_ref().map_or(Ok(()), |ingester| ingester.readiness()).map_err(|error| error.to_string());
        let querier = self.querier.as_ref().map_or(Ok(()), Querier::readiness).map_err(|error| error.to_string());
        let readiness = ingester.and(querier);
        let was_ready = self.was_ready.fetch_or(readiness.is_ok(), Ordering::Relaxed);
        readiness.map_err(if was_ready { NotReady::Degraded } else { NotReady::Starting })
    }

    fn notices(&self) -> BoxFuture<'_, Vec<Notice>> {
        self.all_notices().boxed()
    }

    fn limit_notices<'a>(&'a self, tenant: &'a TenantId) -> BoxFuture<'a, Vec<Notice>> {
        self.reached_limits(tenant).boxed()
    }

    fn head_stats<'a>(&'a self, tenants: &'a [TenantId]) -> BoxFuture<'a, Result<Option<Heads>, QueryError>> {
        async move {
            let status = self.client.status(STATUS_LIMIT).await;
            let status = status.map_err(|error| QueryError::Unavailable(error.message))?;
            let replicas = || status.nodes.iter().flat_map(|node| &node.replicas);
            Ok(Some(Heads { own: heads::sum(replicas(), Some(tenants)), all: heads::sum(replicas(), None) }))
        }
        .boxed()
    }

    fn drops<'a>(&'a self, tenant: &'a TenantId, site: Option<&'a str>) -> BoxFuture<'a, Result<Drops, QueryError>> {
        self.drops_of(tenant, site).boxed()
    }

    fn blocks<'a>(&'a self, tenant: &'a TenantId) -> BoxFuture<'a, Result<Vec<BlockSize>, QueryError>> {
        async move {
            let state = self.client.state();
            let manifests =
                self.querier.as_ref().map_or_else(|| Manifests::new(self.bucket.clone()), Querier::manifests);
            let runs = manifests.runs(&state, tenant, TimeRange::ALL).await?;
            let size = |range: TimeRange, bytes, samples| BlockSize {
                last_ms: range.end().as_ms() - 1,
                length_ms: range.end().as_ms().saturating_sub(range.start().as_ms()) - 1,
                bytes,
                samples,
            };
            let files = runs.iter().flat_map(|run| &run.files).map(|it| size(it.range, it.size_bytes, it.sample_count));
            let blocks = state.blocks.overlapping(tenant, TimeRange::ALL);
            Ok(files.chain(blocks.map(|(_, it)| size(it.range, it.size_bytes, it.sample_count))).collect())
        }
        .boxed()
    }

    fn stored<'a>(&'a self, tenant: &'a TenantId) -> BoxFuture<'a, Result<Stored, QueryError>> {
        async move {
            let querier = self.querier.as_ref().ok_or_else(crate::sources::not_a_querier)?;
            let querier::StoredSizes { bytes, days, sampled_days, metrics } = querier.stored_sizes(tenant).await?;
            let days = days + days_of_aggregates_alone(&querier.manifests(), &self.client.state(), tenant).await?;
            let metrics = metrics.into_iter().map(|(name, size)| {
                (name, StoredMetric { bytes: size.bytes.round() as u64, samples: size.samples.round() as u64 })
            });
            Ok(Stored { bytes, days, sampled_days, metrics: metrics.collect() })
        }
        .boxed()
    }

    fn bytes_by_tenant(&self) -> BTreeMap<TenantId, u64> {
        self.client.state().bytes_by_tenant()
    }

    fn config_yaml(&self) -> String {
        self.settings.current().config.to_yaml()
    }

    fn intervals(&self) -> Intervals {
        let current = self.settings.current();
        let global = &current.config.global;
        Intervals { scrape: global.scrape_interval, evaluation: global.evaluation_interval }
    }

    fn flags(&self) -> BTreeMap<String, String> {
        let block_duration =
            self.client.state().params.map(|it| Duration::from_millis(it.block_window_ms.unsigned_abs()));
        let mut flags = self.flags.effective(self.retention(), block_duration);
        crate::agreement::show(&self.agreed_settings.borrow(), &self.flags, &mut flags);
        flags
    }

    fn features(&self) -> Features {
        features(&self.flags)
    }

    fn runtime_info(&self) -> RuntimeInfo {
        let (config_is_loaded, config_time) = self.settings.last_load();
        let metrics = tokio::runtime::Handle::current().metrics();
        // Prometheus' syntax has one size, and a cluster never has both size limits.
        let limits = self.retention();
        let limits = retention::Limits { size: limits.size.or(limits.total), ..limits };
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
            storage_retention: ShownRetention::of(limits).to_string(),
        }
    }

    fn reload(&self) -> BoxFuture<'_, Result<(), BackendError>> {
        async { self.settings.reload().map_err(BackendError::setup) }.boxed()
    }

    fn metrics_text(&self) -> String {
        self.registry.encode().expect("writing into a string can't fail")
    }

    fn events(&self) -> BoxFuture<'_, Result<String, QueryError>> {
        async {
            // The cause of a failure must reach `ctl` before its own timeout.
            let events = cluster_status::Event::load(&self.client, LEADER_LIMIT).await;
            let events = events.map_err(|error| QueryError::Unavailable(format!("meta: {error}")))?;
            Ok(serde_json::json!(events).to_string())
        }
        .boxed()
    }

    fn recent_log(&self) -> String {
        telemetry::recent_log()
    }

    fn profile(&self, kind: Profile) -> BoxFuture<'_, Result<Vec<u8>, BackendError>> {
        async move {
            let profile = match kind {
                Profile::Cpu(duration) => self.profiler.cpu(duration).await,
                Profile::Heap => self.profiler.heap().await,
            };
            profile.map_err(BackendError::setup)
        }
        .boxed()
    }

    fn cluster_status(&self) -> BoxFuture<'_, Result<String, QueryError>> {
        async {
            let status = ClusterStatus::load(&self.client, LEADER_LIMIT).await;
            let mut status = status.map_err(|error| QueryError::Unavailable(format!("meta: {error}")))?;
            if let Some(warning) = crate::cluster_port::plain_text_warning(&self.flags) {
                status.warnings.push(format!("{warning}: see SECURITY.md"));
            }
            Ok(stdx::without_url_secrets(&status.to_json().to_string()))
        }
        .boxed()
    }
}

impl ProcessBackend {
    /// The limits that are in effect. Until meta has them, those of this process stand in.
    fn retention(&self) -> retention::Limits {
        // Only meta knows whether the default size limit applies to this cluster.
        let own = || retention::Limits { total: None, ..self.settings.retention() };
        self.client.state().retention_limits.unwrap_or_else(own)
    }
}

/// The number of days of which a tenant has aggregates, but neither runs nor blocks.
async fn days_of_aggregates_alone(
    manifests: &Manifests,
    state: &ClusterState,
    tenant: &TenantId,
) -> Result<u64, QueryError> {
    let manifests = manifests.overlapping(state, tenant, TimeRange::ALL).await?;
    let mut days: BTreeSet<i64> = manifests.iter().flat_map(|manifest| manifest.raw_gone_days()).collect();
    // Histograms stay in runs, and late samples arrive in blocks.
    let runs = manifests.iter().flat_map(|manifest| &manifest.runs).map(|run| run.day());
    let blocks = state.blocks.overlapping(tenant, TimeRange::ALL);
    for day in runs.chain(blocks.map(|(_, block)| day_of(Timestamp(block.range.end().as_ms() - 1)))) {
        days.remove(&day);
    }
    Ok(days.len() as u64)
}
