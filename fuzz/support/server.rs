//! A server over some series in memory, asked without a network.

use std::collections::BTreeMap;
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use api::{
    ApiConfig, BackendError, LifecycleBackend, MetadataByMetric, NotReady, QueryBackend, RulesBackend, RuntimeInfo,
    Scope, StatusBackend, TargetStates, Targets, TargetsBackend, WriteBackend,
};
use bytes::Bytes;
use engine::{Engine, EngineOptions};
use futures::future::BoxFuture;
use http::{Request, StatusCode};
use http_body_util::{BodyExt, Full};
use model::{Labels, TenantId};
use promqltest::MemoryStorage;
use series::{Consistency, QueryError, Queryable, Samples};
use stdx::{Clock, CpuPool};
use telemetry::Registry;
use tower::ServiceExt;

type Server = Box<dyn Fn(Request<Vec<u8>>) -> (StatusCode, Vec<u8>) + Send + Sync>;

static SERVER: LazyLock<Server> = LazyLock::new(|| {
    let mut storage = MemoryStorage::default();
    for job in ["a", "b"] {
        let labels = Labels::from_pairs([("__name__", "up"), ("job", job)]);
        let float_times = (0..100).map(|at| at * 60_000).collect();
        let floats = (0..100).map(f64::from).collect();
        storage.add(labels, Samples { float_times, floats, ..Samples::default() });
    }
    // No input may look like a hang, or like a leak.
    let options = EngineOptions { timeout: Duration::from_secs(1), max_samples: 100_000, ..EngineOptions::default() };
    let engine = Engine::new(options, Clock::system(), CpuPool::inline());
    let config = ApiConfig {
        search_is_enabled: true,
        rule_config_is_enabled: true,
        remote_write_is_enabled: true,
        otlp_is_enabled: true,
        pushgateway_is_enabled: true,
        influx_is_enabled: true,
        ..ApiConfig::default()
    };
    let process = Arc::new(Process(Arc::new(storage)));
    let router = api::router(config, process, engine, Clock::system(), CpuPool::inline(), &Registry::new());
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime = runtime.expect("a runtime can be had");
    let router = router.expect("the defaults make sense");
    Box::new(move |request| {
        runtime.block_on(async {
            let request = request.map(Full::<Bytes>::from);
            let response = router.clone().oneshot(request).await.expect("a router always answers");
            let status = response.status();
            let body = response.into_body().collect().await.expect("nothing breaks an answer off");
            (status, body.to_bytes().to_vec())
        })
    })
});

/// Sends a request, and reads the whole answer.
pub(crate) fn ask(request: Request<Vec<u8>>) -> (StatusCode, Vec<u8>) {
    SERVER(request)
}

struct Process(Arc<MemoryStorage>);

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

impl LifecycleBackend for Process {}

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
        "# EOF\n".to_owned()
    }

    fn cluster_status(&self) -> BoxFuture<'_, Result<String, QueryError>> {
        Box::pin(async { Ok("{}".to_owned()) })
    }
}
