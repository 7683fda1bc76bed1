//! A process that has only storage.

use std::collections::BTreeMap;
use std::sync::Arc;

use api::{
    BackendError, MetadataByMetric, NotReady, QueryBackend, RulesBackend, RuntimeInfo, Scope, StatusBackend,
    TargetStates, Targets, TargetsBackend, WriteBackend,
};
use futures::future::BoxFuture;
use model::TenantId;
use series::{Consistency, QueryError, Queryable};

pub(crate) struct Process(pub(crate) Arc<dyn Queryable>);

impl QueryBackend for Process {
    fn queryable(&self, _: &TenantId, _: Consistency) -> Arc<dyn Queryable> {
        self.0.clone()
    }

    fn metadata<'a>(
        &'a self,
        _: &'a TenantId,
        _: Option<&'a str>,
    ) -> BoxFuture<'a, Result<MetadataByMetric, QueryError>> {
        Box::pin(async { Ok(MetadataByMetric::new()) })
    }
}

impl WriteBackend for Process {}

impl TargetsBackend for Process {
    fn targets<'a>(
        &'a self,
        _: &'a TenantId,
        _: TargetStates,
        _: Option<&'a str>,
        _: Scope,
    ) -> BoxFuture<'a, Result<Targets, QueryError>> {
        Box::pin(async { Ok(Targets::default()) })
    }

    fn scrape_pools<'a>(&'a self, _: Option<&'a TenantId>) -> BoxFuture<'a, Result<Vec<String>, QueryError>> {
        Box::pin(async { Ok(Vec::new()) })
    }
}

impl RulesBackend for Process {}

impl api::SitesBackend for Process {}

impl api::LifecycleBackend for Process {}

impl StatusBackend for Process {
    fn readiness(&self) -> Result<(), NotReady> {
        Ok(())
    }

    fn config_yaml(&self) -> String {
        String::new()
    }

    fn intervals(&self) -> api::Intervals {
        api::Intervals::default()
    }

    fn flags(&self) -> BTreeMap<String, String> {
        BTreeMap::new()
    }

    fn runtime_info(&self) -> RuntimeInfo {
        RuntimeInfo::default()
    }

    fn reload(&self) -> BoxFuture<'_, Result<(), BackendError>> {
        Box::pin(async { Ok(()) })
    }

    fn metrics_text(&self) -> String {
        String::new()
    }

    fn cluster_status(&self) -> BoxFuture<'_, Result<String, QueryError>> {
        Box::pin(async { Ok("{}".to_owned()) })
    }
}
