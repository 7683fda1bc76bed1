//! Merged partial aggregates equal the aggregation over all series.

mod by_site;

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use engine::{Engine, EngineOptions, Features, PushDown, QueryRequest, QueryResult, Value};
use futures::future::try_join_all;
use futures::{StreamExt, TryStreamExt};
use model::{Histogram, Labels, Matcher, STALE_NAN, Sample, TimeRange, Timestamp, is_stale};
use promqltest::MemoryStorage;
use proptest::prelude::*;
use series::{
    Aggregated, Budget, CountPart, CountParts, CountedSeries, DivideRequest, Division, ExemplarQuery, GroupOrder,
    History, HistoryEnd, IDENTITY_LABEL, LabelQuery, PartialAggregates, PushDownQuery, QueryError, QueryFuture,
    Queryable, Restricted, Samples, Select, SeriesExemplars, SeriesSource, SeriesStream, ShardResult, ShardWork,
    SiteQuery, SiteResults, Texts, merge, unsupported,
};
use stdx::{Clock, CpuPool};

/// A storage that projects its series, and then reverses their order.
struct Projecting(Arc<MemoryStorage>);

impl SeriesSource for Projecting {
    fn series(&self, select: Select, budget: &Budget) -> QueryFuture<'_, SeriesStream> {
        let Some(needed) = select.hints.projection.clone() else { return self.0.select(select, budget) };
        let selecting = self.0.select(select, budget);
        Box::pin(async move {
            let mut all = selecting.await?.try_concat().await?;
            for series in &mut all {
                let identity = series.labels.to_string();
                let identity =
                    matches!(needed, series::NeededLabels::WithIdentity(_)).then_some((IDENTITY_LABEL, &*identity));
                series.labels =
                    Labels::from_pairs(series.labels.iter().filter(|(name, _)| needed.has(name)).chain(identity));
            }
            all.reverse();
            Ok(futures::stream::iter([Ok(all)]).boxed())
        })
    }
}

/// Several storages combined into one that aggregates in each.
#[derive(Default)]
struct Parts {
    parts: Vec<Arc<MemoryStorage>>,
    /// The number of push-downs.
    pushed: AtomicUsize,
    /// Whether it answers requests for counts, and how many it has answered.
    counted: Option<AtomicUsize>,
    /// Whether the first part is that of a release which knows only one order of groups.
    has_older_part: bool,
    first_request: OnceLock<(Select, PushDownQuery)>,
    /// Set once it has evaluated a whole query.
    shared_sites: OnceLock<BTreeSet<String>>,
}

impl Parts {
    async fn aggregate(
        &self,
        select: Select,
        query: PushDownQuery,
        budget: Budget,
    ) -> Result<Option<ShardResult>, QueryError> {
        self.first_request.get_or_init(|| (select.clone(), query.clone()));
        let charge = budget.charge(0, String::new)?;
        let mut parts = Vec::new();
        for part in &self.parts {
            let order = if self.has_older_part && parts.is_empty() { GroupOrder::FirstSeries } else { query.order };
            let query = PushDownQuery { order, ..query.clone() };
            let own = engine::evaluate_push_down(
                &select,
                &query,
                Arc::new(Projecting(part.clone())),
                budget.clone(),
                Clock::system(),
                CpuPool::inline(),
            );
            match own.await {
                Ok(Some(partial)) => parts.push(partial),
                Ok(None) | Err(_) => return Ok(None),
            }
        }
        self.pushed.fetch_add(1, Ordering::Relaxed);
        Ok(Some(ShardResult::Aggregate(PartialAggregates::new(parts, charge))))
    }

    async fn by_site(
        &self,
        select: Select,
        query: SiteQuery,
        budget: Budget,
    ) -> Result<Option<ShardResult>, QueryError> {
        let restriction: Arc<[Matcher]> = select.matchers[..query.query.restricting_matchers as usize].into();
        let mut parts = Vec::new();
        for part in &self.parts {
            // A shard is skipped unless the covering selection has series there.
            let covered = part.select(select.clone(), &budget).await?.try_concat().await?;
            if covered.is_empty() && !parts.is_empty() {
                continue;
            }
            let storage = Arc::new(Restricted::new(Arc::new(Projecting(part.clone())), restriction.clone()));
            match engine::evaluate_sites(&query, storage, budget.clone(), Clock::system(), CpuPool::inline()).await {
                Ok(Some(part)) => parts.push(part),
                Ok(None) | Err(_) => return Ok(None),
            }
        }
        let results = SiteResults::new(parts, budget.empty_charge());
        self.shared_sites.get_or_init(|| results.shared.clone());
        Ok(Some(ShardResult::BySite(results)))
    }

    async fn count(
        &self,
        select: Select,
        by: Arc<[String]>,
        budget: Budget,
    ) -> Result<Option<ShardResult>, QueryError> {
        let Some(counted) = &self.counted else { return Ok(None) };
        counted.fetch_add(1, Ordering::Relaxed);
        let by: Vec<&str> = by.iter().map(String::as_str).collect();
        let mut all = CountPart::default();
        let mut samples = Samples::new();
        for part in &self.parts {
            for series in part.select(select.clone(), &budget).await?.try_concat().await? {
                series.read(select.range, &mut samples)?;
                let Some(newest) = samples.iter().last() else { continue };
                all.series.push(CountedSeries {
                    identity: series.labels.series_hash().0.into(),
                    time_ms: newest.timestamp.as_ms(),
                    group: all.groups.len() as u32,
                    is_stale: matches!(newest.value, model::Value::Float(value) if is_stale(value)),
                });
                all.groups.push(series.labels.only(&by));
            }
        }
        Ok(Some(ShardResult::Count(CountParts { parts: vec![all], charge: budget.charge(0, String::new)? })))
    }
}

impl Queryable for Parts {
    fn select(&self, select: Select, budget: &Budget) -> QueryFuture<'_, SeriesStream> {
        let budget = budget.clone();
        Box::pin(async move {
            let streams = self.parts.iter().map(|part| part.select(select.clone(), &budget));
            Ok(merge(try_join_all(streams).await?))
        })
    }

    fn shard_work(&self, select: Select, work: ShardWork, budget: &Budget) -> QueryFuture<'_, Option<ShardResult>> {
        let budget = budget.clone();
        match work {
            ShardWork::Aggregate(query) => Box::pin(self.aggregate(select, query, budget)),
            ShardWork::Count { by } => Box::pin(self.count(select, by, budget)),
            ShardWork::BySite(query) => Box::pin(self.by_site(select, query, budget)),
            ShardWork::Pairs { .. } => unsupported(),
        }
    }

    fn labels(&self, _: Option<&str>, _: LabelQuery) -> QueryFuture<'_, Texts> {
        unsupported()
    }

    fn exemplars(&self, _: ExemplarQuery, _: &Budget) -> QueryFuture<'_, Vec<SeriesExemplars>> {
        unsupported()
    }

    fn divide(&self, _: DivideRequest, _: &Budget) -> QueryFuture<'_, Option<Division>> {
        unsupported()
    }

    fn history(&self, _: Option<HistoryEnd>) -> QueryFuture<'_, Option<Arc<dyn History>>> {
        unsupported()
    }

    fn aggregated(&self, _: TimeRange) -> Aggregated {
        Aggregated::No
    }
}

/// The sample of a series at a tick.
#[derive(Clone, Copy, Debug)]
enum At {
    Nothing,
    Marker,
    Value(f64),
    Histogram(u8),
}

/// A series: name, two labels, the index of its part, and its samples.
type Made = (usize, usize, usize, usize, Vec<At>);

fn at() -> impl Strategy<Value = At> {
    let special = prop::sample::select(vec![f64::NAN, f64::INFINITY, f64::NEG_INFINITY, -0.0, 1e300, -1e300, 1e-300]);
    prop_oneof![
        3 => Just(At::Nothing),
        1 => Just(At::Marker),
        20 => (0u32..1000).prop_map(|value| At::Value(f64::from(value) * 0.1)),
        4 => (-1e6..1e6f64).prop_map(At::Value),
        1 => special.prop_map(At::Value),
    ]
}

fn series(has_histograms: bool) -> impl Strategy<Value = Vec<Made>> {
    let histogram = (0u8..9).prop_map(At::Histogram).boxed();
    let one = if has_histograms { prop_oneof![9 => at(), 1 => histogram].boxed() } else { at().boxed() };
    let one = (0..2usize, 0..3usize, 0..6usize, 0..3usize, prop::collection::vec(one, 0..60));
    prop::collection::vec(one, 0..24)
}

const NAMES: [&str; 2] = ["requests_total", "level"];

fn storage(all: &[Made]) -> Parts {
    let mut parts: Vec<MemoryStorage> = (0..3).map(|_| MemoryStorage::default()).collect();
    for (number, (name, group, other, part, ticks)) in all.iter().enumerate() {
        // Few distinct labels, so that some series are in two parts; but none twice in the same part.
        let taken = all[..number]
            .iter()
            .any(|earlier| (earlier.0, earlier.1, earlier.2, earlier.3) == (*name, *group, *other, *part));
        if taken {
            continue;
        }
        let labels = [("__name__", NAMES[*name]), ("group", &*group.to_string()), ("other", &*other.to_string())];
        let mut samples = Samples::new();
        for (tick, at) in ticks.iter().enumerate() {
            let timestamp = Timestamp(tick as i64 * 15_000);
            let value = match at {
                At::Nothing => continue,
                At::Marker => model::Value::Float(STALE_NAN),
                At::Value(value) => model::Value::Float(*value),
                At::Histogram(count) => model::Value::Histogram(Arc::new(Histogram {
                    count: f64::from(*count),
                    zero_count: f64::from(*count),
                    ..Histogram::default()
                })),
            };
            samples.push(&Sample { timestamp, value }, 0);
        }
        parts[*part].add(Labels::from_pairs(labels), samples);
    }
    Parts { parts: parts.into_iter().map(Arc::new).collect(), ..Parts::default() }
}

const QUERIES: &[&str] = &[
    "sum by (group) (requests_total)",
    "sum without (other) (rate(requests_total[2m]))",
    "avg by (other) (requests_total)",
    "min(requests_total offset 1m)",
    "max by (group) (delta(level[90s]))",
    "count by (group, other) (requests_total)",
    "count by (__name__) ({__name__=~\"requests_total|level\"})",
    "group by (other) (level @ 300)",
    "avg by (group) (avg_over_time(level[3m]))",
    "sum(rate(level[2m]))",
    "sum by (group) (rate({__name__=~\"requests_total|level\"}[2m]))",
    "sum(requests_total > 50)",
    "sum by (group) (-requests_total)",
    "count(label_replace(level, \"group\", \"x\", \"\", \"\"))",
    "sum by (group) (rate(requests_total[1m])) / sum by (group) (requests_total)",
    "max_over_time(sum by (group) (rate(requests_total[1m]))[5m:30s])",
    "topk(2, sum by (group, other) (requests_total))",
    "topk(2, group by (other) (requests_total) * 2)",
    "sort_desc(group by (other) (level))",
    "sum by (__name__, other) (last_over_time(level[2m]))",
    "max by (__name__, other) (rate(requests_total[2m]))",
    "sum(quantile_over_time(0.5, level[2m]))",
    "sum(quantile_over_time(2, level[2m]))",
    "sum(count_over_time(level[2m]))",
    "sum by (group) (timestamp(level))",
];

/// Instant queries, and whether storage counts their series.
const COUNTS: &[(&str, bool)] = &[
    ("count(level)", true),
    ("count by (other, missing) (requests_total offset 1m)", true),
    ("label_replace(count by (__name__) ({group=~\".+\"}), \"name\", \"$1\", \"__name__\", \"(.+)\") > 2", true),
    ("group by (group) (level @ 300)", true),
    ("count without (other) (level)", false),
    ("count(level > 50)", false),
    ("count(timestamp(level))", false),
    ("count(last_over_time(level[2m]))", false),
    ("max_over_time(count(level)[2m:30s])", false),
];

fn block_on<T>(work: impl Future<Output = T>) -> T {
    tokio::runtime::Builder::new_current_thread()
        .enable_time()
        .build()
        .expect("the runtime can be built")
        .block_on(work)
}

async fn run(storage: Arc<Parts>, options: EngineOptions, request: QueryRequest) -> Result<QueryResult, QueryError> {
    let engine = Engine::new(options, Clock::system(), CpuPool::inline());
    engine.run(engine.prepare(request).expect("the query is valid"), storage).await
}

/// Labels, floats with their times, and how many histograms there are.
type Row = (Labels, Vec<(i64, f64)>, usize);

fn floats(value: &Value) -> Vec<Row> {
    match value {
        Value::Vector(samples) => samples
            .iter()
            .map(|sample| match &sample.value {
                model::Value::Float(value) => (sample.labels.clone(), vec![(0, *value)], 0),
                model::Value::Histogram(_) => (sample.labels.clone(), Vec::new(), 1),
            })
            .collect(),
        Value::Matrix(all) => {
            all.iter().map(|series| (series.labels, series.floats, series.histograms.len())).collect()
        }
        other => panic!("{other:?} is not a vector"),
    }
}

#[track_caller]
fn assert_same(pushed: &Value, whole: &Value, order: GroupOrder) {
    let [mut pushed, mut whole] = [pushed, whole].map(floats);
    if order == GroupOrder::Any {
        pushed.sort_by(|one, other| one.0.cmp(&other.0));
        whole.sort_by(|one, other| one.0.cmp(&other.0));
    }
    assert_eq!(pushed.len(), whole.len());
    for (one, other) in pushed.iter().zip(&whole) {
        assert_eq!((&one.0, one.2, one.1.len()), (&other.0, other.2, other.1.len()));
        for ((time, value), (other_time, other_value)) in one.1.iter().zip(&other.1) {
            assert_eq!(time, other_time);
            let difference = (value - other_value).abs();
            let is_same = value.to_bits() == other_value.to_bits()
                || value.is_nan() && other_value.is_nan()
                || value == other_value
                || difference <= 1e-12 * value.abs().max(other_value.abs())
                // If values nearly cancel out, rounding errors differ.
                || difference <= 1e-9 && value.abs() < 1e-3;
            assert!(is_same, "{value} is not {other_value}");
        }
    }
}

fn check(all: &[Made], query: &str, delayed: bool, instant: bool) -> bool {
    let storage = Arc::new(storage(all));
    let request = match instant {
        true => QueryRequest::instant(query, 600_000),
        false => QueryRequest::range(query, 0, 900_000, 30_000),
    };
    let features = Features { delayed_name_removal: delayed, ..Features::default() };
    let options = EngineOptions { features, lookback: Duration::from_secs(60), ..EngineOptions::default() };
    let run = |push_down| {
        let request = QueryRequest { push_down, ..request.clone() };
        block_on(run(storage.clone(), options.clone(), request))
    };
    let whole = run(PushDown::Never);
    assert_eq!(storage.pushed.load(Ordering::Relaxed), 0);
    for push_down in [PushDown::Counted, PushDown::Uncounted] {
        match (run(push_down), &whole) {
            (Ok(pushed), Ok(whole)) => {
                let is_sorted = !instant || ["topk", "sort"].iter().any(|name| query.starts_with(name));
                let is_ordered = is_sorted || push_down == PushDown::Counted;
                assert_same(
                    &pushed.value,
                    &whole.value,
                    if is_ordered { GroupOrder::FirstSeries } else { GroupOrder::Any },
                );
                assert_eq!(pushed.annotations, whole.annotations);
                let pushed = &pushed.statistics;
                let whole = &whole.statistics;
                assert_eq!(pushed.queryable_samples_by_step, whole.queryable_samples_by_step);
                assert_eq!(pushed.samples_read_by_step, whole.samples_read_by_step);
                assert!(pushed.peak_samples >= whole.peak_samples);
                if push_down == PushDown::Counted {
                    assert_eq!(pushed.peak_samples, whole.peak_samples);
                }
            }
            (pushed, whole) => assert_eq!(pushed.map(drop).err(), whole.as_ref().map(drop).err().cloned()),
        }
    }
    storage.pushed.load(Ordering::Relaxed) > 0
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::with_cases(400) })]

    #[test]
    fn merged_parts_equal_the_whole(
        all in prop_oneof![series(false), series(true)],
        query in prop::sample::select(QUERIES),
        delayed: bool,
        instant: bool,
    ) {
        check(&all, query, delayed, instant);
    }

    #[test]
    fn counts_of_storage_equal_those_of_the_engine(
        all in series(true),
        (query, is_counted) in prop::sample::select(COUNTS),
        delayed_name_removal: bool,
    ) {
        let storage = Arc::new(Parts { counted: Some(AtomicUsize::new(0)), ..storage(&all) });
        let features = Features { delayed_name_removal, ..Features::default() };
        let options = EngineOptions { features, lookback: Duration::from_secs(60), ..EngineOptions::default() };
        let [counted, whole] = [PushDown::Uncounted, PushDown::Never].map(|push_down| {
            let request = QueryRequest { push_down, ..QueryRequest::instant(query, 400_000) };
            let result = block_on(run(storage.clone(), options.clone(), request)).unwrap();
            let mut rows = floats(&result.value);
            rows.sort_by(|one, other| one.0.cmp(&other.0));
            (rows, result.statistics.queryable_samples > 0)
        });
        prop_assert_eq!(counted, whole);
        prop_assert_eq!(storage.counted.as_ref().unwrap().load(Ordering::Relaxed), usize::from(is_counted));
    }
}

/// Five series in three parts, two of which share a group.
fn few(value: At) -> Vec<Made> {
    (0..5).map(|number| (0, number % 2, number, number % 3, vec![value; 40])).collect()
}

#[test]
fn supported_aggregations_are_pushed_down() {
    let all = few(At::Value(7.0));
    for query in ["sum by (group) (rate(requests_total[2m]))", "avg(requests_total)", "count(requests_total > 3)"] {
        assert!(check(&all, query, false, false), "{query}");
    }
    for query in ["stddev(requests_total)", "requests_total", "sum(requests_total) / count(requests_total)"] {
        assert!(!check(&all, query, false, false), "{query}");
    }
    // Overflow depends on the order of the series, and so do histograms.
    assert!(!check(&few(At::Value(1e300)), "sum(requests_total)", false, false));
    assert!(check(&few(At::Value(1e300)), "max(requests_total)", false, false));
    assert!(!check(&few(At::Histogram(3)), "sum(requests_total)", false, false));
}

#[test]
fn groups_have_only_their_own_labels_unless_their_order_is_read() {
    let names_sent = |text: &str, push_down| {
        let storage = Arc::new(storage(&few(At::Value(7.0))));
        let request = QueryRequest { push_down, ..QueryRequest::instant(text, 400_000) };
        block_on(run(storage.clone(), EngineOptions::default(), request)).unwrap();
        let (select, query) = storage.first_request.get().cloned().unwrap();
        let Ok(Some(ShardResult::Aggregate(all))) = block_on(storage.aggregate(select, query, Budget::unlimited()))
        else {
            panic!("{text} is not pushed down");
        };
        let names: Vec<_> = all.parts[0].groups[0].labels.iter().map(|(name, _)| name.to_owned()).collect();
        names.join(" ")
    };
    let sum = "sum by (other) (requests_total)";
    for text in [sum, &format!("abs({sum}) * on (other) topk(1, level)"), &format!("quantile(0.5, {sum})")] {
        assert_eq!(names_sent(text, PushDown::Uncounted), "other", "{text}");
        assert_eq!(names_sent(text, PushDown::Counted), "__name__ group other", "{text}");
    }
    for text in [format!("bottomk(1, {sum})"), format!("sort(max_over_time({sum}[1m:10s]) + on (other) level)")] {
        assert_eq!(names_sent(&text, PushDown::Uncounted), "__name__ group other", "{text}");
    }
}

#[test]
fn a_caller_that_reads_the_order_gets_that_of_the_first_series() {
    let others = |reads_order, push_down| {
        let request = QueryRequest::instant("sum by (other) (requests_total)", 400_000);
        let request = QueryRequest { reads_order, push_down, ..request };
        let result = block_on(run(Arc::new(storage(&few(At::Value(7.0)))), EngineOptions::default(), request)).unwrap();
        floats(&result.value).iter().map(|row| row.0.value("other")).collect::<String>()
    };
    assert_eq!(others(false, PushDown::Never), "02413");
    assert_eq!(others(true, PushDown::Uncounted), "02413");
    assert_eq!(others(false, PushDown::Uncounted), "01234");
}

#[test]
fn a_series_in_an_older_and_a_newer_part_counts_once() {
    let all: Vec<Made> = (0..2).map(|part| (0, 0, 0, part, vec![At::Value(7.0); 40])).collect();
    let storage = Arc::new(Parts { has_older_part: true, ..storage(&all) });
    let request =
        QueryRequest { push_down: PushDown::Uncounted, ..QueryRequest::instant("sum(requests_total)", 400_000) };
    let result = block_on(run(storage, EngineOptions::default(), request)).unwrap();
    assert_eq!(floats(&result.value), [(Labels::empty(), vec![(0, 7.0)], 0)]);
}

#[test]
fn invalid_requests_are_declined() {
    let storage: Arc<MemoryStorage> = Arc::default();
    let parts = Arc::new(Parts { parts: vec![storage.clone()], ..Parts::default() });
    let engine = Engine::new(EngineOptions::default(), Clock::system(), CpuPool::inline());
    let query = engine.prepare(QueryRequest::range("sum(rate(x_total[5m]))", 0, 60_000, 15_000)).unwrap();
    block_on(engine.run(query, parts.clone())).unwrap();
    let (select, request) = parts.first_request.get().cloned().unwrap();
    let answer = |query: PushDownQuery| {
        let partial = engine::evaluate_push_down(
            &select,
            &query,
            storage.clone(),
            Budget::unlimited(),
            Clock::system(),
            CpuPool::inline(),
        );
        block_on(partial).unwrap().is_some()
    };
    assert!(answer(request.clone()));
    let with = |change: fn(&mut PushDownQuery)| {
        let mut request = request.clone();
        change(&mut request);
        answer(request)
    };
    assert!(!with(|request| request.stage = 7));
    assert!(!with(|request| request.text = "sum(rate(y_total[5m]))".to_owned()));
    assert!(!with(|request| request.text = "stddev(rate(x_total[5m]))".to_owned()));
    assert!(!with(|request| request.text = "sum(".to_owned()));
    assert!(!with(|request| request.features.push("time-travel".to_owned())));
    assert!(!with(|request| request.start_ms = 15_000));
}
