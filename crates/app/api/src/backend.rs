//! The interface between the API and its process.

mod ceilings;
mod rules;
mod status;
mod targets;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use futures::future::BoxFuture;
use model::{Metadata, TenantId, TimeRange};
use receiver::{GroupChange, GroupLabels, OtlpSettings, PushedGroup, Rejection, Written};
use series::{Consistency, QueryError, Queryable};

pub use ceilings::QueryCeilings;
pub use receiver::WriteError;
pub use rules::{Alert, AlertingRule, AlertmanagerRequest, Alertmanagers, Backfilled, Rule, RuleGroup, RuleGroups};
pub use status::{BlockSize, BuildInfo, HeadStats, Notice, RuntimeInfo};
pub use targets::{ActiveTarget, DroppedTarget, Health, TargetMetadata, TargetStates, Targets};

/// Types, help texts and units by metric; a metric may have several.
pub type MetadataByMetric = BTreeMap<Box<str>, BTreeSet<Metadata>>;

/// Whether features are enabled, by category and name.
pub type Features = BTreeMap<String, BTreeMap<String, bool>>;

/// The data that a process provides to the API. Some of it may come from other processes.
///
/// Methods with a default are optional: by default, the API responds like an empty Prometheus. Where a tenant is optional, `None`
/// stands for an operator, who sees what the process has of all tenants.
pub trait Backend: Send + Sync + 'static {
    /// The storage of a tenant.
    fn queryable(&self, tenant: &TenantId, consistency: Consistency) -> Arc<dyn Queryable>;

    /// The same with the series of `remote_read` endpoints. Their failures are warnings in the trace of the query.
    fn queryable_with_remote(&self, tenant: &TenantId, consistency: Consistency) -> Arc<dyn Queryable> {
        self.queryable(tenant, consistency)
    }

    /// The id of the cluster, once it is known.
    fn cluster_id(&self) -> Option<u128> {
        None
    }

    /// Whether requests can be served.
    ///
    /// # Errors
    /// The reason if they can't.
    fn readiness(&self) -> Result<(), NotReady>;

    /// The metadata of a metric, or of all metrics.
    fn metadata<'a>(
        &'a self,
        tenant: &'a TenantId,
        metric: Option<&'a str>,
    ) -> BoxFuture<'a, Result<MetadataByMetric, QueryError>>;

    /// The targets in the given states, of one scrape pool or of all, sorted by pool.
    fn targets<'a>(
        &'a self,
        tenant: &'a TenantId,
        states: TargetStates,
        scrape_pool: Option<&'a str>,
        scope: Scope,
    ) -> BoxFuture<'a, Result<Targets, QueryError>>;

    /// The metadata that active targets expose for a metric, or for all, in any order.
    fn target_metadata<'a>(
        &'a self,
        _tenant: &'a TenantId,
        _metric: Option<&'a str>,
        _scope: Scope,
    ) -> BoxFuture<'a, Result<Vec<TargetMetadata>, QueryError>> {
        Box::pin(async { Ok(Vec::new()) })
    }

    /// The rule groups.
    fn rule_groups<'a>(
        &'a self,
        _tenant: &'a TenantId,
        _scope: Scope,
    ) -> BoxFuture<'a, Result<RuleGroups, QueryError>> {
        Box::pin(async { Ok(RuleGroups::default()) })
    }

    /// The PrometheusRule objects that this process offers to rulers, as JSON. `known` is the hash of those that the ruler has.
    fn rule_objects(&self, _known: &str) -> String {
        r#"{"state":"off"}"#.to_owned()
    }

    /// The Alertmanagers that this process sends the alerts of a tenant to.
    fn alertmanagers(&self, _tenant: Option<&TenantId>) -> Alertmanagers {
        Alertmanagers::default()
    }

    /// Evaluates the rules that record a metric, and those that they need, from the start of a range on, for a limited time.
    fn backfill<'a>(
        &'a self,
        _tenant: &'a TenantId,
        _metric: &'a str,
        _range: TimeRange,
    ) -> BoxFuture<'a, Result<Backfilled, WriteError>> {
        Box::pin(async { Err(WriteError::Invalid("this process evaluates no rules".to_owned())) })
    }

    /// Carries out a request with the Alertmanagers that get alerts of this tenant from this process. Returns the status code, and
    /// the body, which is JSON if the code reports success.
    fn alertmanager<'a>(
        &'a self,
        _tenant: &'a TenantId,
        _request: AlertmanagerRequest<'a>,
    ) -> BoxFuture<'a, Result<(u16, Bytes), String>> {
        Box::pin(async { Err("this process sends no alerts".to_owned()) })
    }

    /// What users of the web pages should know about the process and its cluster.
    fn notices(&self) -> BoxFuture<'_, Vec<Notice>> {
        Box::pin(async { Vec::new() })
    }

    /// Stores samples. Returns what was rejected, once a majority of the replicas has everything else.
    ///
    /// # Errors
    /// If it is not known whether all other samples are stored. Writing them again has no effect on those that are.
    fn write<'a>(
        &'a self,
        _tenant: &'a TenantId,
        _written: Written,
    ) -> BoxFuture<'a, Result<Vec<Rejection>, WriteError>> {
        Box::pin(async { Err(WriteError::Invalid("this process does not store samples".to_owned())) })
    }

    /// Changes a group of pushed metrics. Returns when the change survives any process.
    ///
    /// # Errors
    /// If the change is not known to be stored.
    fn change_group<'a>(
        &'a self,
        _tenant: &'a TenantId,
        _group: &'a GroupLabels,
        _change: GroupChange,
    ) -> BoxFuture<'a, Result<(), WriteError>> {
        Box::pin(async { Err(WriteError::Invalid("this process does not take pushed metrics".to_owned())) })
    }

    /// The groups of pushed metrics.
    fn pushed_groups(&self, _tenant: &TenantId) -> Vec<Arc<PushedGroup>> {
        Vec::new()
    }

    /// How OTLP metrics become series.
    fn otlp_settings(&self) -> OtlpSettings {
        OtlpSettings::default()
    }

    /// The page of a scraper that other processes can't connect to: its status code and body. `key` is the name that this process,
    /// its gateway, has given it, and `path` the path with the query. `None`: this process is no gateway.
    fn scraper_page<'a>(
        &'a self,
        _key: &'a str,
        _path: &'a str,
    ) -> BoxFuture<'a, Option<Result<(u16, Bytes), String>>> {
        Box::pin(async { None })
    }

    /// The names of the scrape pools of a tenant, in any order.
    fn scrape_pools<'a>(&'a self, tenant: Option<&'a TenantId>) -> BoxFuture<'a, Result<Vec<String>, QueryError>>;

    /// The configuration of a scrape pool as YAML, without secrets; `None` if there is no such pool, or if it is also
    /// that of another tenant.
    fn scrape_pool_config(&self, _tenant: Option<&TenantId>, _scrape_pool: &str) -> Option<String> {
        None
    }

    /// The relabelling rules of a scrape pool; `None` as for [`Self::scrape_pool_config`].
    fn relabel_rules(&self, _tenant: Option<&TenantId>, _scrape_pool: &str) -> Option<Vec<relabel::Rule>> {
        None
    }

    /// The combined size of the heads, which have the series of all tenants.
    fn head_stats(&self) -> BoxFuture<'_, Result<Option<HeadStats>, QueryError>> {
        Box::pin(async { Ok(None) })
    }

    /// The blocks of a tenant, in any order.
    fn blocks(&self, _tenant: &TenantId) -> Vec<BlockSize> {
        Vec::new()
    }

    /// Keeps what a short link leads to, for all processes.
    fn save_link<'a>(&'a self, _id: &'a str, _target: &'a str) -> BoxFuture<'a, Result<(), String>> {
        Box::pin(async { Err("this process keeps no links".to_owned()) })
    }

    /// What a short link leads to; `None` if there is no such link.
    fn link<'a>(&'a self, _id: &'a str) -> BoxFuture<'a, Result<Option<String>, String>> {
        Box::pin(async { Ok(None) })
    }

    /// The loaded configuration as YAML, with defaults and without secrets.
    fn config_yaml(&self) -> String;

    /// The command-line flags by name, without dashes.
    fn flags(&self) -> BTreeMap<String, String>;

    /// The features of other parts of the process, such as service discovery mechanisms.
    fn features(&self) -> Features {
        Features::new()
    }

    /// Runtime information about the process.
    fn runtime_info(&self) -> RuntimeInfo;

    /// Reloads the configuration.
    ///
    /// # Errors
    /// What is wrong with it; the previous configuration is then kept.
    fn reload(&self) -> BoxFuture<'_, Result<(), String>>;

    /// The cost limits of queries, if there are any.
    fn query_ceilings(&self) -> QueryCeilings {
        QueryCeilings::default()
    }

    /// Called when the evaluation of a query starts. The returned value is dropped when it ends.
    fn query_began(&self, _text: &str, _tenant: &TenantId) -> Box<dyn Send> {
        Box::new(())
    }

    /// The log for evaluated queries, if it is enabled.
    fn query_log(&self) -> Option<Arc<dyn QueryLog>> {
        None
    }

    /// The metrics of the process in OpenMetrics text format.
    fn metrics_text(&self) -> String;

    /// The state of the cluster for its operators, as JSON.
    ///
    /// # Errors
    /// The nodes that did not respond.
    fn cluster_status(&self) -> BoxFuture<'_, Result<String, QueryError>>;
}

/// The processes whose targets or rules are requested.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Scope {
    /// All processes.
    #[default]
    Cluster,
    /// This process only, as requested by other processes of the cluster.
    Process,
}

/// The log of evaluated queries: Prometheus' `query_log_file`.
pub trait QueryLog: Send + Sync {
    /// Writes a line of JSON, including the line break. Must not block.
    fn write(&self, line: &[u8]);
}

/// Why a process can't serve requests.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NotReady {
    /// The process is starting, and waits for this.
    #[error("{0}")]
    Starting(String),
    /// The process was ready, and a shard is being opened or elects a leader. Requests are served: they wait for the shards that they
    /// need.
    #[error("{0}")]
    Degraded(String),
    /// The process is shutting down.
    #[error("stopping")]
    Stopping,
}
