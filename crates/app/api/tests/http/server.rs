//! A server over in-memory series, called without a network.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};

use api::{
    ApiConfig, BackendError, MetadataByMetric, NotReady, Notice, PoolSource, QueryBackend, QueryCeilings, QueryLog,
    RuleGroup, RuleGroups, RulesBackend, RuntimeInfo, Scope, ScrapePool, StatusBackend, TargetMetadata, TargetStates,
    Targets, TargetsBackend, WriteBackend, WriteError,
};
use axum::Router;
use axum::body::Body;
use axum::response::Response;
use bytes::Bytes;
use engine::{Engine, EngineOptions};
use futures::future::BoxFuture;
use http::{Request, StatusCode, header};
use http_body_util::BodyExt;
use model::{Labels, TenantId};
use promqltest::MemoryStorage;
use receiver::{GroupChange, GroupLabels, OtlpSettings, PushedGroup, Rejection};
use series::{Budget, Consistency, QueryError, QueryFuture, Queryable, Samples, Select, SeriesSource, SeriesStream};
use stdx::{Clock, CpuPool};
use telemetry::Registry;
use tower::ServiceExt;

/// The current time of the server.
pub(crate) const NOW_MS: i64 = 600_000;

/// A server over series in memory.
pub(crate) struct Server {
    router: Router,
    pub(crate) registry: Registry,
}

/// A response.
#[derive(Debug)]
pub(crate) struct Answer {
    pub(crate) status: StatusCode,
    pub(crate) headers: http::HeaderMap,
    pub(crate) body: String,
}

/// The configurable state of the process behind the server.
#[derive(Default)]
pub(crate) struct Process {
    pub(crate) storage: Arc<MemoryStorage>,
    pub(crate) targets: Targets,
    pub(crate) metadata: MetadataByMetric,
    pub(crate) target_metadata: Vec<TargetMetadata>,
    pub(crate) rule_groups: Vec<RuleGroup>,
    pub(crate) site_reports: api::SiteReports,
    /// How long a request for the reports of sites takes.
    pub(crate) site_report_time: std::time::Duration,
    pub(crate) site_report_requests: Arc<AtomicUsize>,
    /// The relabelling rules of the scrape pool `p`.
    pub(crate) relabel_rules: Vec<relabel::Rule>,
    pub(crate) not_ready: Option<NotReady>,
    pub(crate) reload_fault: Option<String>,
    pub(crate) cluster: Option<String>,
    /// The cost limits of queries.
    pub(crate) ceilings: QueryCeilings,
    /// Records queries.
    pub(crate) watch: Option<Arc<Watch>>,
    /// What an Alertmanager answers, and the requests that it got.
    pub(crate) alertmanager: Option<(u16, &'static str)>,
    pub(crate) asked: Arc<Mutex<Vec<String>>>,
    pub(crate) notices: Vec<Notice>,
    /// Takes written series.
    pub(crate) writes: Option<Arc<Writes>>,
    /// Whether selecting series blocks forever.
    pub(crate) answers_never: bool,
}

/// The written series, by tenant, and the answers to them.
#[derive(Default)]
pub(crate) struct Writes {
    pub(crate) series: Mutex<Vec<(TenantId, record::PushedSeries)>>,
    pub(crate) rejections: Mutex<Vec<Rejection>>,
    pub(crate) error: Mutex<Option<WriteError>>,
    pub(crate) groups: Mutex<BTreeMap<GroupLabels, PushedGroup>>,
}

/// The recorded queries.
#[derive(Default)]
pub(crate) struct Watch {
    pub(crate) began: Mutex<Vec<String>>,
    pub(crate) running: AtomicUsize,
    pub(crate) lines: Mutex<Vec<Vec<u8>>>,
}

impl QueryLog for Watch {
    fn write(&self, line: &[u8]) {
        self.lines.lock().unwrap().push(line.to_owned());
    }
}

/// A running query.
struct Watched(Arc<Watch>);

impl Drop for Watched {
    fn drop(&mut self) {
        self.0.running.fetch_sub(1, Ordering::Relaxed);
    }
}

struct FixedTime;

impl stdx::TimeSource for FixedTime {
    fn wall_ms(&self) -> i64 {
        NOW_MS
    }
}

struct Silent;

impl SeriesSource for Silent {
    fn series(&self, _: Select, _: &Budget) -> QueryFuture<'_, SeriesStream> {
        Box::pin(futures::future::pending())
    }
}

impl Server {
    /// A server with the series `x{i="…"}`, from 0 to the given count, each with the values 0, 1, 2… every minute for
    /// ten minutes.
    pub(crate) fn with_series(count: usize) -> Self {
        let mut storage = MemoryStorage::default();
        for number in 0..count {
            let times: Vec<i64> = (0..=10).map(|minute| minute * 60_000).collect();
            let floats = (0..=10).map(f64::from).collect();
            let samples = Samples { float_times: times, floats, ..Samples::default() };
            storage.add(Labels::from_pairs([("__name__", "x"), ("i", number.to_string().as_str())]), samples);
        }
        Self::over(storage)
    }

    /// A server over these series.
    pub(crate) fn over(storage: MemoryStorage) -> Self {
        Self::new(Process { storage: Arc::new(storage), ..Process::default() }, ApiConfig::default())
    }

    /// A server for a process.
    pub(crate) fn new(process: Process, config: ApiConfig) -> Self {
        let clock = Clock::new(FixedTime);
        let engine = Engine::new(EngineOptions::default(), clock, CpuPool::inline());
        Self::with_engine(process, config, engine)
    }

    /// A server for a process with its own engine.
    pub(crate) fn with_engine(process: Process, config: ApiConfig, engine: Engine) -> Self {
        let registry = Registry::new();
        let router =
            api::router(config, Arc::new(process), engine, Clock::new(FixedTime), CpuPool::inline(), &registry)
                .unwrap();
        Self { router, registry }
    }

    /// Sends a request, without reading the body of the response.
    pub(crate) async fn response(&self, request: Request<Body>) -> Response {
        self.router.clone().oneshot(request).await.unwrap()
    }

    /// Sends a request.
    pub(crate) async fn ask(&self, request: Request<Body>) -> Answer {
        let response = self.response(request).await;
        let (parts, body) = response.into_parts();
        let body = body.collect().await.unwrap().to_bytes();
        let body = String::from_utf8_lossy(&body).into_owned();
        Answer { status: parts.status, headers: parts.headers, body }
    }

    /// Sends a GET request.
    pub(crate) async fn get(&self, path: &str) -> Answer {
        self.ask(Request::get(path).body(Body::empty()).unwrap()).await
    }

    /// Sends a form.
    pub(crate) async fn post(&self, path: &str, form: &str) -> Answer {
        let content_type = "application/x-www-form-urlencoded; charset=utf-8";
        let request = Request::post(path).header(header::CONTENT_TYPE, content_type);
        self.ask(request.body(Body::from(form.to_owned())).unwrap()).await
    }

    /// Checks the body of a successful response to a GET request.
    #[track_caller]
    pub(crate) fn check(&self, path: &str, expected: &str) {
        let answer = block_on(self.get(path));
        assert_eq!((answer.status, answer.body.as_str()), (StatusCode::OK, expected), "{path}");
    }

    /// Checks the data in the response to a GET request.
    #[track_caller]
    pub(crate) fn check_data(&self, path: &str, expected: &str) {
        self.check(path, &format!(r#"{{"status":"success","data":{expected}}}"#));
    }

    /// Checks the error in the response to a GET request.
    #[track_caller]
    pub(crate) fn check_error(&self, path: &str, status: u16, error_type: &str, message: &str) {
        let answer = block_on(self.get(path));
        let read: serde_json::Value = serde_json::from_str(&answer.body).unwrap();
        let found = (answer.status.as_u16(), read["errorType"].as_str(), read["error"].as_str());
        assert_eq!(found, (status, Some(error_type), Some(message)), "{path}");
        assert_eq!(read["status"], "error", "{path}");
    }
}

/// Runs a future to completion.
pub(crate) fn block_on<T>(work: impl Future<Output = T>) -> T {
    tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(work)
}

impl QueryBackend for Process {
    fn queryable(&self, _: &TenantId, _: Consistency) -> Arc<dyn Queryable> {
        if self.answers_never { Arc::new(Silent) } else { self.storage.clone() }
    }

    fn metadata<'a>(
        &'a self,
        _: &'a TenantId,
        metric: Option<&'a str>,
    ) -> BoxFuture<'a, Result<MetadataByMetric, QueryError>> {
        let wanted = |name: &str| metric.is_none_or(|metric| metric == name);
        let all = self.metadata.iter().filter(|(name, _)| wanted(name));
        let all = all.map(|(name, metadata)| (name.clone(), metadata.clone())).collect();
        Box::pin(async move { Ok(all) })
    }

    fn query_ceilings(&self) -> QueryCeilings {
        self.ceilings
    }

    fn query_began(&self, text: &str, _: &TenantId) -> Box<dyn Send> {
        let Some(watch) = &self.watch else { return Box::new(()) };
        watch.began.lock().unwrap().push(text.to_owned());
        watch.running.fetch_add(1, Ordering::Relaxed);
        Box::new(Watched(watch.clone()))
    }

    fn query_log(&self) -> Option<Arc<dyn QueryLog>> {
        self.watch.clone().map(|watch| watch as Arc<dyn QueryLog>)
    }
}

impl WriteBackend for Process {
    fn write<'a>(
        &'a self,
        tenant: &'a TenantId,
        receiver::Written { series, .. }: receiver::Written,
    ) -> BoxFuture<'a, Result<Vec<Rejection>, WriteError>> {
        let writes = self.writes.as_ref().unwrap();
        writes.series.lock().unwrap().extend(series.iter().map(|series| (tenant.clone(), series.to_series())));
        let error = writes.error.lock().unwrap().clone();
        let answer = error.map_or_else(|| Ok(writes.rejections.lock().unwrap().clone()), Err);
        Box::pin(async move { answer })
    }

    fn change_group<'a>(
        &'a self,
        _: &'a TenantId,
        labels: &'a GroupLabels,
        change: GroupChange,
    ) -> BoxFuture<'a, Result<(), WriteError>> {
        let mut groups = self.writes.as_ref().unwrap().groups.lock().unwrap();
        let group = groups.remove(labels).unwrap_or(PushedGroup { labels: labels.clone(), ..PushedGroup::default() });
        groups.insert(labels.clone(), group.changed(&change, NOW_MS).unwrap());
        Box::pin(async { Ok(()) })
    }

    fn pushed_groups(&self, _: &TenantId) -> Vec<Arc<PushedGroup>> {
        let groups = self.writes.as_ref().unwrap().groups.lock().unwrap();
        groups.values().map(|group| Arc::new(group.clone())).collect()
    }

    fn otlp_settings(&self) -> OtlpSettings {
        OtlpSettings { adds_suffixes: true, ..OtlpSettings::default() }
    }
}

impl TargetsBackend for Process {
    fn targets<'a>(
        &'a self,
        _: &'a TenantId,
        states: TargetStates,
        scrape_pool: Option<&'a str>,
        _: api::Scope,
    ) -> BoxFuture<'a, Result<Targets, QueryError>> {
        let mut targets = self.targets.clone();
        let is_wanted = |pool: &str| scrape_pool.is_none_or(|wanted| wanted == pool);
        targets.active.retain(|target| states.has_active() && is_wanted(&target.scrape_pool));
        targets.dropped.retain(|target| states.has_dropped() && is_wanted(&target.scrape_pool));
        Box::pin(async move { Ok(targets) })
    }

    fn target_metadata<'a>(
        &'a self,
        _: &'a TenantId,
        metric: Option<&'a str>,
        _: api::Scope,
    ) -> BoxFuture<'a, Result<Vec<TargetMetadata>, QueryError>> {
        let mut found = self.target_metadata.clone();
        found.retain(|found| metric.is_none_or(|metric| metric == &*found.metric));
        Box::pin(async move { Ok(found) })
    }

    fn scrape_pools<'a>(&'a self, _: Option<&'a TenantId>) -> BoxFuture<'a, Result<Vec<String>, QueryError>> {
        let pools = self.targets.active.iter().map(|target| target.scrape_pool.clone()).collect();
        Box::pin(async move { Ok(pools) })
    }

    fn scrape_pool<'a>(
        &'a self,
        _: Option<&'a TenantId>,
        name: &'a str,
        _: PoolSource<'a>,
    ) -> BoxFuture<'a, Result<Option<ScrapePool>, QueryError>> {
        let pool = ScrapePool { yaml: String::new(), relabel_rules: self.relabel_rules.clone() };
        Box::pin(async move { Ok((name == "p").then_some(pool)) })
    }
}

impl RulesBackend for Process {
    fn rule_groups<'a>(&'a self, _: &'a TenantId, _: Scope) -> BoxFuture<'a, Result<RuleGroups, QueryError>> {
        Box::pin(async { Ok(RuleGroups { groups: self.rule_groups.clone(), warnings: Vec::new() }) })
    }

    fn shares_alertmanagers(&self, tenant: &TenantId) -> bool {
        tenant.as_str() == "other"
    }

    fn alertmanager<'a>(
        &'a self,
        _: &'a TenantId,
        request: api::AlertmanagerRequest<'a>,
    ) -> BoxFuture<'a, Result<(u16, Bytes), api::AlertmanagerError>> {
        let absent = || api::AlertmanagerError::Absent(BackendError::setup("there is no Alertmanager"));
        let (method, path, body) = match request {
            api::AlertmanagerRequest::Forward(method, path, body) => (method, path, body),
            api::AlertmanagerRequest::Statuses(_) => (http::Method::GET, "alerts", Bytes::new()),
            _ => return Box::pin(async move { Err(absent()) }),
        };
        self.asked.lock().unwrap().push(format!("{method} {path} {}", String::from_utf8_lossy(&body)));
        let answer = self.alertmanager.map(|(status, body)| (status, Bytes::from(body)));
        Box::pin(async move { answer.ok_or_else(absent) })
    }
}

impl api::SitesBackend for Process {
    fn site_reports(&self, _: Vec<model::TenantId>) -> BoxFuture<'_, Result<api::SiteReports, BackendError>> {
        self.site_report_requests.fetch_add(1, Ordering::Relaxed);
        Box::pin(async {
            Clock::system().sleep(self.site_report_time).await;
            Ok(self.site_reports.clone())
        })
    }
}

impl api::LifecycleBackend for Process {}

impl StatusBackend for Process {
    fn readiness(&self) -> Result<(), NotReady> {
        self.not_ready.clone().map_or(Ok(()), Err)
    }

    fn notices(&self) -> BoxFuture<'_, Vec<Notice>> {
        Box::pin(async { self.notices.clone() })
    }

    fn config_yaml(&self) -> String {
        "global:\n  scrape_interval: 1m\n".to_owned()
    }

    fn intervals(&self) -> api::Intervals {
        api::Intervals { scrape: std::time::Duration::from_secs(60), evaluation: std::time::Duration::from_secs(90) }
    }

    fn flags(&self) -> BTreeMap<String, String> {
        BTreeMap::from([("log.level".to_owned(), "info".to_owned())])
    }

    fn runtime_info(&self) -> RuntimeInfo {
        RuntimeInfo { storage_retention: "15d".to_owned(), config_is_loaded: true, ..RuntimeInfo::default() }
    }

    fn reload(&self) -> BoxFuture<'_, Result<(), BackendError>> {
        let result = self.reload_fault.clone().map(BackendError::setup).map_or(Ok(()), Err);
        Box::pin(async move { result })
    }

    fn metrics_text(&self) -> String {
        // Long enough to be compressed.
        "# HELP asked Questions that were asked.\n# TYPE asked counter\nasked_total 1\n# EOF\n".to_owned()
    }

    fn cluster_status(&self) -> BoxFuture<'_, Result<String, QueryError>> {
        let cluster = self.cluster.clone();
        Box::pin(async move { cluster.ok_or_else(|| QueryError::Unavailable("meta: no leader".to_owned())) })
    }
}
