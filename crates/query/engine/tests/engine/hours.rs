//! Queries that read hourly aggregates, beside the same ones over raw samples.

#![expect(clippy::unwrap_used, reason = "a test stops where something fails")]

use std::collections::BTreeMap;
use std::sync::Arc;

use engine::{Engine, EngineOptions, QueryRequest, QueryResult, Resolution, Value};
use model::{Histogram, Labels, STALE_NAN, Sample, TimeRange, Timestamp};
use parking_lot::Mutex;
use promqltest::MemoryStorage;
use series::{
    Aggregated, Budget, DivideRequest, Division, ExemplarQuery, HOUR_MS, History, HistoryEnd, LabelQuery, QueryFuture,
    Queryable, Samples, Select, SeriesExemplars, SeriesStream, ShardResult, ShardWork, Texts, unsupported,
};
use stdx::{Clock, CpuPool, Rng};

const HOURS: i64 = 60;
/// From this hour on, every storage has raw samples.
const FIRST_RAW_HOUR: i64 = 48;
const FUNCTIONS: [&str; 13] = [
    "rate",
    "increase",
    "delta",
    "sum_over_time",
    "count_over_time",
    "avg_over_time",
    "min_over_time",
    "max_over_time",
    "first_over_time",
    "last_over_time",
    "ts_of_first_over_time",
    "ts_of_last_over_time",
    "present_over_time",
];

/// Storage that reports aggregates, and notes whether each selection asks for them.
struct Storage(MemoryStorage, Aggregated, Mutex<Vec<bool>>);

impl Queryable for Storage {
    fn select(&self, select: Select, budget: &Budget) -> QueryFuture<'_, SeriesStream> {
        self.2.lock().push(select.hints.hourly);
        self.0.select(select, budget)
    }

    fn aggregated(&self, range: TimeRange) -> Aggregated {
        if range.start().as_ms() < FIRST_RAW_HOUR * HOUR_MS { self.1 } else { self.1.min(Aggregated::Yes) }
    }

    fn labels(&self, _: Option<&str>, _: LabelQuery) -> QueryFuture<'_, Texts> {
        unsupported()
    }

    fn exemplars(&self, _: ExemplarQuery, _: &Budget) -> QueryFuture<'_, Vec<SeriesExemplars>> {
        unsupported()
    }

    fn shard_work(&self, _: Select, _: ShardWork, _: &Budget) -> QueryFuture<'_, Option<ShardResult>> {
        unsupported()
    }

    fn divide(&self, _: DivideRequest, _: &Budget) -> QueryFuture<'_, Option<Division>> {
        unsupported()
    }

    fn history(&self, _: Option<HistoryEnd>) -> QueryFuture<'_, Option<Arc<dyn History>>> {
        unsupported()
    }
}

/// Counters with resets, start timestamps, gaps, staleness markers and NaN, some of which become histograms for a while.
fn irregular(aggregated: Aggregated) -> Arc<Storage> {
    let rng = Rng::from_seed(1);
    let mut storage = MemoryStorage::default();
    for number in 0..12 {
        let mut samples = Samples::new();
        let mut time_ms = 0;
        let mut value = 0.0;
        let mut start_ms = 0;
        let mut is_histogram = false;
        while time_ms < HOURS * HOUR_MS {
            time_ms += if rng.below(40) == 0 { 5 * HOUR_MS / 2 } else { [240_000, 1_800_000, 77_777][number % 3] };
            is_histogram ^= number >= 9 && rng.below(30) == 0;
            match rng.below(25) {
                0 => value = 0.0,
                1 if number % 2 == 0 => start_ms = time_ms - 1000,
                _ => value += rng.below(100) as f64 / 4.0,
            }
            let value = match rng.below(30) {
                _ if is_histogram => model::Value::Histogram(Arc::new(Histogram {
                    count: value,
                    zero_count: value,
                    ..Histogram::default()
                })),
                0 => model::Value::Float(STALE_NAN),
                1 if number == 4 => model::Value::Float(f64::NAN),
                _ => model::Value::Float(value),
            };
            samples.push(&Sample { timestamp: Timestamp(time_ms), value }, start_ms);
        }
        storage.add(Labels::from_pairs([("__name__", "x_total"), ("n", &number.to_string())]), samples);
    }
    Arc::new(Storage(storage, aggregated, Mutex::default()))
}

/// A counter that rises by one each second.
fn steady(aggregated: Aggregated) -> Arc<Storage> {
    let mut storage = MemoryStorage::default();
    let float_times = Vec::from_iter((0..HOURS * 60).map(|at| at * 60_000));
    let floats = float_times.iter().map(|time| *time as f64 / 1000.0).collect();
    storage.add(Labels::from_pairs([("__name__", "x_total")]), Samples { float_times, floats, ..Samples::new() });
    Arc::new(Storage(storage, aggregated, Mutex::default()))
}

async fn evaluate(storage: &Arc<Storage>, resolution: Resolution, request: QueryRequest) -> QueryResult {
    let mut options = EngineOptions::default();
    options.features.parse = promql::ParseOptions::ALL;
    let engine = Engine::new(options, Clock::system(), CpuPool::inline());
    engine.run(engine.prepare(QueryRequest { resolution, ..request }).unwrap(), storage.clone()).await.unwrap()
}

/// The result, and whether all selections have asked for aggregates.
async fn run(storage: &Arc<Storage>, resolution: Resolution, request: QueryRequest) -> (QueryResult, bool) {
    let result = evaluate(storage, resolution, request).await;
    (result, storage.2.lock().drain(..).all(|is_hourly| is_hourly))
}

/// The floats, and the counts of histograms, by labels and time.
fn points(result: &QueryResult) -> BTreeMap<(String, i64), f64> {
    let Value::Matrix(matrix) = &result.value else { panic!("a range query returns a matrix") };
    let mut points = BTreeMap::new();
    for series in matrix.iter() {
        let values = series.floats.iter().copied().chain(series.histograms.iter().map(|(time, it)| (*time, -it.count)));
        points.extend(values.map(|(time, value)| ((series.labels.to_string(), time), value)));
    }
    points
}

fn is_approximate(result: &QueryResult) -> bool {
    result.annotations.iter().any(|annotation| annotation.text.starts_with("approximate"))
}

#[tokio::test]
async fn whole_hours_give_the_results_of_raw_samples() {
    let storage = irregular(Aggregated::Yes);
    let windows = ["[1h]", "[5h] offset 2h", "[1d] @ 180000"];
    let calls = FUNCTIONS.into_iter().flat_map(|name| windows.map(|window| format!("{name}(x_total{window})")));
    for text in
        calls.chain(["x_total", "timestamp(x_total)", "max_over_time(rate(x_total[2h])[6h:1h])"].map(str::to_owned))
    {
        for start_timestamps in [Some(false), Some(true)] {
            let request = QueryRequest { start_timestamps, ..QueryRequest::range(&text, 0, HOURS * HOUR_MS, HOUR_MS) };
            let (raw, _) = run(&storage, Resolution::Raw, request.clone()).await;
            let (hourly, is_hourly) = run(&storage, Resolution::Exact, request).await;
            assert!(is_hourly && !is_approximate(&hourly), "{text}");
            let raw = points(&raw);
            let hourly = points(&hourly);
            assert!(raw.len() > 100 && raw.keys().eq(hourly.keys()), "{text}");
            for ((key, raw), hourly) in raw.iter().zip(hourly.values()) {
                let is_equal = (raw - hourly).abs() <= 1e-12 * raw.abs() || raw.is_nan() && hourly.is_nan();
                assert!(is_equal, "{text} at {key:?}: {raw} and {hourly}");
            }
        }
    }
}

#[tokio::test]
async fn other_windows_are_estimated_only_on_request_or_without_raw_samples() {
    let request = |text: &str, step_ms| QueryRequest::range(text, 30 * HOUR_MS + 1234, 50 * HOUR_MS, step_ms);
    for (aggregated, resolution, text, step_ms, is_estimated, expected) in [
        (Aggregated::Yes, Resolution::Exact, "rate(x_total[2h15s])", 2 * HOUR_MS, false, 1.0),
        (Aggregated::Yes, Resolution::Auto, "rate(x_total[2h15s])", 2 * HOUR_MS, true, 1.0),
        (Aggregated::Yes, Resolution::Auto, "increase(x_total[5m])", HOUR_MS, true, 300.0),
        (Aggregated::Yes, Resolution::Auto, "count_over_time(x_total[100m])", HOUR_MS, true, 100.0),
        (Aggregated::Yes, Resolution::Auto, "irate(x_total[5m])", HOUR_MS, true, 1.0),
        (Aggregated::Yes, Resolution::Auto, "rate(x_total[5m])", 60_000, false, 1.0),
        (Aggregated::Yes, Resolution::Auto, "rate(x_total[1d])", 60_000, true, 1.0),
        (Aggregated::Yes, Resolution::Auto, "deriv(x_total[2h])", HOUR_MS, false, 1.0),
        (Aggregated::No, Resolution::Hours, "rate(x_total[5m])", HOUR_MS, false, 1.0),
        (Aggregated::Only, Resolution::Exact, "rate(x_total[5m])", 60_000, true, 1.0),
        (Aggregated::Only, Resolution::Raw, "rate(x_total[5m])", 60_000, false, 1.0),
    ] {
        let (result, is_hourly) = run(&steady(aggregated), resolution, request(text, step_ms)).await;
        assert_eq!((is_hourly, is_approximate(&result)), (is_estimated, is_estimated), "{text}, {resolution:?}");
        let points = points(&result);
        assert_eq!(points.len() as i64, (20 * HOUR_MS - 1234) / step_ms + 1, "{text}");
        assert!(points.values().all(|value| (value - expected).abs() < 1e-9), "{text}: {points:?}");
    }
}

#[tokio::test]
async fn an_instant_query_estimates_only_the_selectors_that_lack_raw_samples() {
    for (text, expected_selections, expected_hours) in [
        ("x_total - x_total offset 1d", [false, true], 24.0),
        ("max_over_time(x_total[5m]) - max_over_time(x_total[5m] offset 1d)", [false, true], 24.0),
        ("x_total - x_total offset 1h", [false, false], 1.0),
    ] {
        let storage = steady(Aggregated::Only);
        let result =
            evaluate(&storage, Resolution::Exact, QueryRequest::instant(text, 50 * HOUR_MS + HOUR_MS / 2)).await;
        let mut selections = storage.2.lock().clone();
        selections.sort_unstable();
        assert_eq!(
            (&selections[..], is_approximate(&result)),
            (&expected_selections[..], expected_selections[1]),
            "{text}"
        );
        let Value::Vector(vector) = &result.value else { panic!("{text} is a vector") };
        let model::Value::Float(seconds) = vector[0].value else { panic!("{text} is a float") };
        assert_eq!(seconds / 3600.0, expected_hours, "{text}");
    }
}

/// A pod starts in each of the first 40 minutes of an hour, and runs for 2 to 20 minutes. Its memory grows, with noise. A node changes
/// its kernel for good at 11:58, and its leader for ten minutes in each hour.
fn churn() -> Arc<Storage> {
    const MINUTE_MS: i64 = 60_000;
    let rng = Rng::from_seed(2);
    let mut storage = MemoryStorage::default();
    let mut add = |labels: &[(&str, &str)], times: Vec<i64>, value: &dyn Fn(i64) -> f64| {
        let mut samples = Samples::new();
        for (at, time_ms) in times.iter().enumerate() {
            let mut push = |time_ms, value| {
                samples.push(&Sample { timestamp: Timestamp(time_ms), value: model::Value::Float(value) }, 0);
            };
            push(*time_ms, value(time_ms - times[0]));
            if times.get(at + 1) != Some(&(time_ms + 30_000)) {
                push(time_ms + 30_000, STALE_NAN);
            }
        }
        storage.add(Labels::from_pairs(labels.iter().copied()), samples);
    };
    let scrapes = |from_ms: i64, to_ms: i64| Vec::from_iter((from_ms + 7000..to_ms).step_by(30_000));
    for minute in (0..26 * 60).filter(|minute| minute % 60 < 40) {
        let pod = minute.to_string();
        let times = scrapes(minute * MINUTE_MS, (minute + 2 + rng.below(19) as i64) * MINUTE_MS);
        let memory = |age_ms: i64| 100.0 + age_ms as f64 / 10_000.0 + rng.below(100) as f64 / 10.0;
        add(&[("__name__", "memory"), ("pod", &pod)], times.clone(), &memory);
        add(&[("__name__", "cpu_total"), ("pod", &pod)], times.clone(), &|age_ms| age_ms as f64 / 2000.0);
        add(&[("__name__", "running"), ("pod", &pod)], times.clone(), &|age_ms| f64::from(age_ms >= MINUTE_MS));
        add(&[("__name__", "pod_info"), ("pod", &pod), ("team", "ci")], times, &|_| 1.0);
    }
    let all = scrapes(0, 26 * HOUR_MS);
    let upgrade_ms = 12 * HOUR_MS - 2 * MINUTE_MS;
    add(&[("__name__", "load"), ("node", "a")], all.clone(), &|_| 2.0);
    add(&[("__name__", "node_info"), ("node", "a"), ("kernel", "1")], scrapes(0, upgrade_ms - 6 * MINUTE_MS), &|_| 1.0);
    add(&[("__name__", "node_info"), ("node", "a"), ("kernel", "2")], scrapes(upgrade_ms, 26 * HOUR_MS), &|_| 1.0);
    let (deputy, usual) = all.iter().partition(|time_ms| (20..30).contains(&(*time_ms / MINUTE_MS % 60)));
    add(&[("__name__", "leader"), ("node", "a"), ("name", "deputy")], deputy, &|_| 1.0);
    add(&[("__name__", "leader"), ("node", "a"), ("name", "usual")], usual, &|_| 1.0);
    Arc::new(Storage(storage, Aggregated::Yes, Mutex::default()))
}

#[tokio::test]
async fn estimates_keep_the_series_of_the_window_when_pods_come_and_go() {
    let storage = churn();
    for text in [
        "sum(memory)",
        "sum(avg_over_time(memory[5m]))",
        "sum(max_over_time(memory[5m]))",
        "sum(min_over_time(memory[90m]))",
        "sum(last_over_time(memory[5m] offset 10m))",
        "sum(sum_over_time(memory[2h15s]))",
        "sum(count_over_time(memory[7m]))",
        "count(present_over_time(memory[15m]))",
        "sum(max_over_time(rate(cpu_total[5m])[10m:1m]))",
        "avg(rate(cpu_total[5m]))",
        "sum(irate(cpu_total[5m]))",
        "sum(increase(cpu_total[20m]))",
        "count(running == 1)",
        "sum by (team) (rate(cpu_total[5m]) * on (pod) group_left (team) pod_info)",
        "load * on (node) group_left (kernel) last_over_time(node_info[5m])",
    ] {
        for (start_ms, step_ms) in [(3 * HOUR_MS + 1_234_567, HOUR_MS), (3 * HOUR_MS, 17 * 60_000)] {
            let request = QueryRequest::range(text, start_ms, 25 * HOUR_MS, step_ms);
            let (raw, _) = run(&storage, Resolution::Raw, request.clone()).await;
            let (estimated, is_hourly) = run(&storage, Resolution::Hours, request).await;
            assert!(is_hourly && is_approximate(&estimated), "{text}");
            let raw = points(&raw);
            let estimated = points(&estimated);
            assert!(raw.len() > 20 && raw.keys().eq(estimated.keys()), "{text}");
            for ((key, raw), estimated) in raw.iter().zip(estimated.values()) {
                assert!((estimated / raw - 1.0).abs() <= 0.1, "{text} at {key:?}: {estimated} instead of {raw}");
            }
        }
    }
}

#[tokio::test]
async fn joins_and_label_functions_do_not_fail_on_a_gap_within_an_hour() {
    let storage = churn();
    for text in [
        "sum(load * on (node) group_left (name) leader)",
        "sum(leader * on (node) load)",
        "leader * on (node) group_left (name) load",
        r#"label_replace(leader, "name", "", "", "")"#,
        r#"sum(label_join(leader, "name", "", "node") * 2)"#,
    ] {
        let request = QueryRequest::range(text, 25 * 60_000, 20 * HOUR_MS, HOUR_MS);
        let (raw, _) = run(&storage, Resolution::Raw, request.clone()).await;
        let (estimated, _) = run(&storage, Resolution::Auto, request).await;
        assert_eq!(points(&estimated), points(&raw), "{text}");
        assert!(estimated.annotations.iter().any(|it| it.text.contains("only one of them was used")), "{text}");
    }
}
