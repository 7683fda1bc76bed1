//! Storage, the limits and logs of queries, and short links.

pub(super) mod links;
pub(super) mod snapshots;

use std::sync::Arc;

use api::{BackendError, MetadataByMetric, QueryBackend, QueryCeilings, QueryLog, Snapshot, SnapshotError};
use cluster_state::ScraperId;
use futures::FutureExt;
use futures::future::BoxFuture;
use membership::WorkerRing;
use model::TenantId;
use proto::peer::{QueriesReply, QueriesRequest};
use series::{Consistency, QueryError, Queryable};

use super::ProcessBackend;
use crate::sources::{no_storage, not_a_querier};

impl QueryBackend for ProcessBackend {
    fn queryable(&self, tenant: &TenantId, consistency: Consistency) -> Arc<dyn Queryable> {
        self.querier.as_ref().map_or_else(no_storage, |querier| querier.storage_for_clients(tenant, consistency))
    }

    fn queryable_with_remote(&self, tenant: &TenantId, consistency: Consistency) -> Arc<dyn Queryable> {
        let local = self.queryable(tenant, consistency);
        match self.settings.remote() {
            Some(remote) => remote.beside(tenant, local),
            None => local,
        }
    }

    fn storage_warnings(&self, trace: &series::Trace) -> Vec<String> {
        let warning = "this cluster is new, and may lack the samples of one that it has replaced: an operator should run `ringwood ctl doctor`";
        let lacks_history = self.standing.borrow().lacks_history(&self.client);
        lacks_history.then(|| warning.to_owned()).into_iter().chain(trace.warnings()).collect()
    }

    fn series_filter(&self, tenant: &TenantId) -> Option<Arc<series_filter::SeriesFilter>> {
        self.tenants.filter(tenant)
    }

    fn tenant_settings(&self, tenant: &TenantId) -> Arc<tenant_settings::Settings> {
        self.tenants.of(tenant)
    }

    fn account(&self, tenant: &TenantId, activity: tenant_settings::Activity) -> stdx::Account {
        self.tenants.accounts().of(tenant, activity)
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

    fn query_began(&self, text: &str, tenant: &TenantId) -> Box<dyn Send> {
        match &self.active_queries {
            Some(active) => active.began(text, tenant),
            None => Box::new(()),
        }
    }

    fn queries_of_others<'a>(&'a self, request: &'a QueriesRequest) -> BoxFuture<'a, (Vec<QueriesReply>, Vec<String>)> {
        let is_other = |id: &ScraperId| id.ring == WorkerRing::Queriers.name() && id.name != self.scraper.name;
        self.ask_members(is_other, |querier, incarnation| self.peers.queries(querier, incarnation, request.clone()))
            .boxed()
    }

    fn usage(&self) -> Option<usage::Usage> {
        self.usage.clone()
    }

    fn query_log(&self) -> Option<Arc<dyn QueryLog>> {
        self.settings.query_log().map(|log| log as Arc<dyn QueryLog>)
    }

    fn snapshot<'a>(
        &'a self,
        tenant: &'a TenantId,
        skips_head: bool,
    ) -> BoxFuture<'a, Result<Snapshot, SnapshotError>> {
        match &self.snapshots {
            Some(snapshots) => snapshots.create(tenant, skips_head).boxed(),
            None => async { Err(BackendError::setup(not_a_querier()).into()) }.boxed(),
        }
    }

    fn save_link<'a>(&'a self, id: &'a str, target: &'a str) -> BoxFuture<'a, Result<(), BackendError>> {
        self.links.save(id, target).boxed()
    }

    fn link<'a>(&'a self, id: &'a str) -> BoxFuture<'a, Result<Option<String>, BackendError>> {
        self.links.load(id).boxed()
    }
}
