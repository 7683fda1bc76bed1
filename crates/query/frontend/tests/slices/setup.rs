//! Storage for tests, and a frontend over it.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use engine::{Engine, EngineOptions, Features, QueryRequest, QueryResult, Statistics, Value};
use frontend::{Frontend, FrontendConfig};
use futures::{StreamExt, TryStreamExt};
use model::{Labels, TenantId, TimeRange};
use promqltest::{MemoryBackend, MemoryStorage, Script};
use series::{
    Aggregated, Budget, Changes, Consistency, DataVersion, DivideRequest, Division, ExemplarQuery, History, HistoryEnd,
    KeyRange, KeySample, LabelQuery, QueryError, QueryFuture, Queryable, Samples, Select, SeriesExemplars,
    SeriesStream, ShardResult, ShardWork, Texts, Work, unsupported,
};
use stdx::{Clock, CpuPool};
use telemetry::Registry;

pub(crate) const HOUR: i64 = 3_600_000;
pub(crate) const DAY: i64 = 24 * HOUR;

/// Series in memory, of which those before some time count as history.
#[derive(Clone, Default)]
pub(crate) struct Storage {
    pub(crate) series: Arc<MemoryStorage>,
    pub(crate) tenant: TenantId,
    pub(crate) history_end_ms: Option<i64>,
    /// The times of changes, each of which alters the fingerprint of its day.
    pub(crate) changes: Arc<Mutex<Vec<i64>>>,
    /// A change that happens during the next selection.
    pub(crate) next_change: Arc<Mutex<Option<i64>>>,
    /// How long a selection takes.
    pub(crate) latency: Duration,
    /// The memory of a selection for each day that it touches, if it begins before a time.
    pub(crate) day_bytes: (u64, i64),
    pub(crate) selections: Arc<AtomicUsize>,
    /// The length of the last selection.
    pub(crate) selected_ms: Arc<Mutex<i64>>,
    pub(crate) is_unavailable: bool,
}

impl Storage {
    /// The series of `load` commands.
    pub(crate) async fn of(script: &str) -> Self {
        let mut backend = MemoryBackend::default();
        assert_eq!(Script::parse(script).unwrap().run(&mut backend).await.failures.len(), 0);
        Self { series: backend.storage(), ..Self::default() }
    }

    pub(crate) fn with_history(&self, end_ms: i64) -> Self {
        Self { history_end_ms: Some(end_ms), ..self.clone() }
    }
}

impl Queryable for Storage {
    fn select(&self, select: Select, budget: &Budget) -> QueryFuture<'_, SeriesStream> {
        let budget = budget.clone();
        Box::pin(async move {
            self.selections.fetch_add(1, Ordering::Relaxed);
            if self.is_unavailable {
                return Err(QueryError::Unavailable("the bucket does not answer".to_owned()));
            }
            let start_ms = select.range.start().as_ms();
            let end_ms = select.range.end().as_ms();
            *self.selected_ms.lock().unwrap() = end_ms.saturating_sub(start_ms);
            let days = if start_ms < self.day_bytes.1 { end_ms.abs_diff(start_ms).div_ceil(DAY as u64) } else { 0 };
            let charge = budget.charge(days * self.day_bytes.0, || "blocks".to_owned())?;
            Clock::system().sleep(self.latency).await;
            self.changes.lock().unwrap().extend(self.next_change.lock().unwrap().take());
            let series = self.series.select(select, &budget).await?;
            Ok(series.inspect_ok(move |_| _ = charge.bytes()).boxed())
        })
    }

    /// Divides by the exact numbers of samples. Selections ignore the key range, which is only a hint.
    fn divide(&self, request: DivideRequest, _: &Budget) -> QueryFuture<'_, Option<Division>> {
        Box::pin(async move {
            let range = request.select.range;
            let mut keys = Vec::new();
            let mut samples = Samples::new();
            for series in self.series.select(request.select, &Budget::unlimited()).await?.try_concat().await? {
                series.read(range, &mut samples)?;
                keys.push(KeySample { labels: series.labels, sample_count: samples.iter().count() as u64 });
            }
            let count = keys.iter().map(|key| key.sample_count).sum::<u64>() / request.least_samples;
            let ranges = KeyRange::divide(keys, request.most_ranges.min(count as usize));
            Ok((ranges.len() > 1).then_some(Division {
                ranges,
                cluster_id: 1,
                tenant: self.tenant.clone(),
                restriction: Vec::new(),
                consistency: Consistency::Strong,
            }))
        })
    }

    fn history(&self, known: Option<HistoryEnd>) -> QueryFuture<'_, Option<Arc<dyn History>>> {
        let end_ms = known.map(|end| end.time_ms).or(self.history_end_ms);
        Box::pin(async move { Ok(end_ms.map(|end_ms| Arc::new(self.with_history(end_ms)) as _)) })
    }

    fn labels(&self, name: Option<&str>, query: LabelQuery) -> QueryFuture<'_, Texts> {
        self.series.labels(name, query)
    }

    fn exemplars(&self, _: ExemplarQuery, _: &Budget) -> QueryFuture<'_, Vec<SeriesExemplars>> {
        unsupported()
    }

    fn shard_work(&self, _: Select, _: ShardWork, _: &Budget) -> QueryFuture<'_, Option<ShardResult>> {
        unsupported()
    }

    fn aggregated(&self, _: TimeRange) -> Aggregated {
        Aggregated::No
    }
}

impl History for Storage {
    fn owner(&self) -> (u128, &TenantId) {
        (1, &self.tenant)
    }

    fn end(&self) -> HistoryEnd {
        HistoryEnd { time_ms: self.history_end_ms.unwrap(), catalog_version: 1 }
    }

    fn storage(&self) -> Arc<dyn Queryable> {
        Arc::new(self.clone())
    }

    fn fingerprint(&self, range: TimeRange) -> QueryFuture<'_, u128> {
        let days = range.start().as_ms().div_euclid(DAY)..=(range.end().as_ms() - 1).div_euclid(DAY);
        let changes = self.changes.lock().unwrap().iter().filter(|time| days.contains(&time.div_euclid(DAY))).count();
        Box::pin(async move { Ok(changes as u128) })
    }

    fn changes<'a>(&'a self, since: &'a DataVersion) -> QueryFuture<'a, Option<Changes>> {
        let all = self.changes.lock().unwrap().clone();
        let unchanged_before_ms = all[since.state as usize..].iter().copied().min().unwrap_or(i64::MAX);
        let version = DataVersion { state: all.len() as u64, ..DataVersion::default() };
        Box::pin(async move { Ok(Some(Changes { version, unchanged_before_ms })) })
    }
}

/// A frontend and its engine.
pub(crate) struct Setup {
    pub(crate) engine: Engine,
    pub(crate) frontend: Frontend,
    pub(crate) registry: Registry,
}

/// The values, the annotations and the samples of each step.
pub(crate) type Answer = (Vec<(Labels, String)>, Vec<String>, Vec<(i64, u64)>);

pub(crate) fn options() -> EngineOptions {
    let features = Features { delayed_name_removal: false, ..promqltest::settings().features };
    EngineOptions { features, ..EngineOptions::default() }
}

impl Setup {
    pub(crate) fn new() -> Self {
        Self::with(FrontendConfig::default(), options())
    }

    pub(crate) fn with(config: FrontendConfig, options: EngineOptions) -> Self {
        let engine = Engine::new(options, Clock::system(), CpuPool::inline());
        let registry = Registry::new();
        let frontend = Frontend::new(config, engine.clone(), Clock::system(), CpuPool::inline(), &registry);
        Self { engine, frontend, registry }
    }

    pub(crate) async fn run(&self, request: QueryRequest, storage: &Storage) -> Result<QueryResult, QueryError> {
        self.frontend.run(self.engine.prepare(request).unwrap(), Arc::new(storage.clone())).await
    }

    /// Checks that the frontend answers as the engine does. Returns its work, or the error of both.
    pub(crate) async fn compare(&self, request: QueryRequest, storage: &Storage) -> Result<Work, QueryError> {
        let whole = self.engine.run(self.engine.prepare(request.clone()).unwrap(), storage.series.clone()).await;
        let budget = Budget::new(request.budget.limit());
        let sliced = self.run(QueryRequest { budget: budget.clone(), ..request.clone() }, storage).await;
        assert_eq!(sliced.as_ref().map(answer), whole.as_ref().map(answer), "{}", request.text);
        if let (Ok(shared), Ok(whole), 0) = (&sliced, &whole, budget.trace().work().slices) {
            let counts = |it: &Statistics| (it.peak_samples, it.samples_read, it.series_touched);
            assert_eq!(counts(&shared.statistics), counts(&whole.statistics), "{}", request.text);
        }
        sliced.map(|_| budget.trace().work())
    }

    pub(crate) fn metric(&self, name: &str) -> u64 {
        let page = self.registry.encode().unwrap();
        page.lines().find_map(|line| line.strip_prefix(name)?.trim().parse().ok()).unwrap()
    }
}

pub(crate) fn answer(result: &QueryResult) -> Answer {
    let series = match &result.value {
        Value::Matrix(all) => {
            all.iter().map(|it| (it.labels, format!("{:?} {:?}", it.floats, it.histograms))).collect()
        }
        Value::Vector(all) => all.iter().map(|it| (it.labels.clone(), format!("{:?}", it.value))).collect(),
        other => panic!("{other:?} has no series"),
    };
    let mut annotations: Vec<String> = result.annotations.iter().map(|annotation| annotation.text.clone()).collect();
    annotations.sort_unstable();
    (series, annotations, result.statistics.queryable_samples_by_step.clone())
}
