//! Aggregations that are pushed down to shards give the same results as over raw series, whatever happens to the shards.

#![expect(clippy::unwrap_used, reason = "a test stops where something fails")]

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use cluster_state::ClusterParams;
use engine::{Engine, EngineOptions, PushDown, QueryRequest, QueryResult, Value};
use futures::TryStreamExt;
use futures::future::BoxFuture;
use model::{Labels, Matcher, STALE_NAN, TimeRange, Timestamp};
use proto::entry::Outcome;
use series::{
    Budget, Consistency, CountParts, CountRequest, Hints, LabelQuery, PairCounts, PartialAggregates, PushDownRequest,
    QueryError, Queryable, Scoped, Select, SeriesStream, Texts,
};
use sim::{FakeTarget, Outsider, World, virtual_clock};
use stdx::{Clock, CpuPool, Rng};

/// The wall time at which the tests begin: some time in 2026.
const START_MS: i64 = 1_790_000_000_000;
const SERIES: u32 = 4;

/// Storage that counts the aggregations done by shards.
struct Counting(Arc<dyn Queryable>, AtomicUsize);

impl Queryable for Counting {
    fn select(&self, select: Select, budget: &Budget) -> BoxFuture<'_, Result<SeriesStream, QueryError>> {
        self.0.select(select, budget)
    }

    fn push_down(
        &self,
        request: PushDownRequest,
        budget: &Budget,
    ) -> BoxFuture<'_, Result<Option<PartialAggregates>, QueryError>> {
        let budget = budget.clone();
        Box::pin(async move {
            let partials = self.0.push_down(request, &budget).await?;
            self.1.fetch_add(usize::from(partials.is_some()), Ordering::Relaxed);
            Ok(partials)
        })
    }

    fn count(&self, request: CountRequest, budget: &Budget) -> BoxFuture<'_, Result<Option<CountParts>, QueryError>> {
        let budget = budget.clone();
        Box::pin(async move {
            let parts = self.0.count(request, &budget).await?;
            self.1.fetch_add(usize::from(parts.is_some()), Ordering::Relaxed);
            Ok(parts)
        })
    }

    fn label_names(&self, query: LabelQuery) -> BoxFuture<'_, Result<Texts, QueryError>> {
        self.0.label_names(query)
    }

    fn label_values(&self, name: &str, query: LabelQuery) -> BoxFuture<'_, Result<Texts, QueryError>> {
        self.0.label_values(name, query)
    }
}

const QUERIES: [&str; 8] = [
    "sum by (instance) (rate(m0[20s]))",
    "avg without (instance) ({__name__=~\"m[01]\"})",
    "count by (__name__) ({job=\"fake\"})",
    "max(increase(m1[30s] offset 5s))",
    "min by (job) (m2)",
    "sum(m0 > 50)",
    "group by (instance) (last_over_time(m3[10s]))",
    "max_over_time(sum(rate(m2[20s]))[1m:5s])",
];

const COUNTS: [&str; 4] =
    ["count({job=\"fake\"})", "count by (__name__) ({job=\"fake\"})", "group by (instance) (m1)", "count(missing)"];

const SCOPED: [&str; 3] =
    ["count by (instance, job) ({job=\"fake\"})", "max by (instance, job) (m1)", "max without (job) (rate(m0[1m]))"];

async fn ask(storage: Arc<dyn Queryable>, clock: &Clock, request: QueryRequest) -> QueryResult {
    let engine = Engine::new(EngineOptions::default(), clock.clone(), CpuPool::inline());
    engine.run(engine.prepare(request).unwrap(), storage).await.unwrap()
}

type Floats = Vec<(Labels, Vec<(i64, f64)>)>;

fn floats(value: Value) -> Floats {
    match value {
        Value::Matrix(series) => series.iter().map(|series| (series.labels, series.floats)).collect(),
        other => panic!("{other:?} is not a matrix"),
    }
}

#[track_caller]
fn assert_same(query: &str, pushed: Floats, whole: Floats) {
    assert_eq!(pushed.len(), whole.len(), "{query}");
    for ((labels, values), (other_labels, others)) in pushed.iter().zip(&whole) {
        assert_eq!((labels, values.len()), (other_labels, others.len()), "{query}");
        for ((time, value), (other_time, other)) in values.iter().zip(others) {
            let is_near = value == other || (value - other).abs() <= 1e-12 * value.abs().max(other.abs());
            assert!(time == other_time && is_near, "{query}: {value} at {time}, {other} at {other_time}");
        }
    }
}

/// Compares all queries with and without push-down, up to now. Returns how many were pushed down.
async fn compare(outsider: &Outsider, clock: &Clock, length_ms: i64) -> usize {
    let storage = Arc::new(Counting(outsider.storage(Consistency::Strong), AtomicUsize::new(0)));
    for query in QUERIES {
        let now = clock.wall_ms();
        let request = QueryRequest::range(query, now - length_ms, now, 5_000);
        let never = QueryRequest { push_down: PushDown::Never, ..request.clone() };
        let pushed = ask(storage.clone(), clock, request).await;
        let whole = ask(storage.clone(), clock, never).await;
        assert_same(query, floats(pushed.value), floats(whole.value));
        assert_eq!(pushed.annotations, whole.annotations, "{query}");
        let pushed = pushed.statistics;
        let whole = whole.statistics;
        assert_eq!(pushed.queryable_samples_by_step, whole.queryable_samples_by_step, "{query}");
        assert_eq!(pushed.samples_read_by_step, whole.samples_read_by_step, "{query}");
        assert_eq!(pushed.peak_samples, whole.peak_samples, "{query}");
    }
    storage.1.load(Ordering::Relaxed)
}

async fn assert_same_vector(storage: Arc<dyn Queryable>, clock: &Clock, request: QueryRequest) {
    let mut answers = Vec::new();
    for push_down in [PushDown::Uncounted, PushDown::Never] {
        let result = ask(storage.clone(), clock, QueryRequest { push_down, ..request.clone() }).await;
        let Value::Vector(mut samples) = result.value else { panic!("{request:?} is not a vector") };
        samples.sort_by(|one, other| one.labels.cmp(&other.labels));
        answers.push(format!("{samples:?}"));
    }
    assert_eq!(answers[0], answers[1], "{request:?}");
}

/// Compares counts at one time with and without the help of shards. Returns how many had that help.
async fn compare_counts(outsider: &Outsider, clock: &Clock, age_ms: i64) -> usize {
    let storage = Arc::new(Counting(outsider.storage(Consistency::Strong), AtomicUsize::new(0)));
    for query in COUNTS {
        // The default lookback would soon reach samples that the shards have dropped.
        let lookback = Some(Duration::from_secs(20));
        let request = QueryRequest { lookback, ..QueryRequest::instant(query, clock.wall_ms() - age_ms) };
        assert_same_vector(storage.clone(), clock, request).await;
    }
    storage.1.load(Ordering::Relaxed)
}

/// Compares queries over the series of one instance without that label, as the rules of a ring see theirs. Returns how many of them
/// were pushed down.
async fn compare_in_scope(outsider: &Outsider, clock: &Clock) -> usize {
    let counting = Arc::new(Counting(outsider.storage(Consistency::Strong), AtomicUsize::new(0)));
    let storage = Arc::new(Scoped { all: counting.clone(), scope: Labels::from_pairs([("instance", "3")]) });
    for query in SCOPED {
        let request = QueryRequest::instant(query, clock.wall_ms());
        assert_same_vector(storage.clone(), clock, request).await;
    }
    counting.1.load(Ordering::Relaxed)
}

/// Compares the counts of shards by label pair with those of the selected series. Returns whether the shards have counted.
async fn compare_pairs(outsider: &Outsider, clock: &Clock) -> bool {
    let storage = outsider.storage(Consistency::Strong);
    let budget = Budget::unlimited();
    let select = Select {
        matchers: [Matcher::equal("job", "fake")].into(),
        range: TimeRange::inclusive(Timestamp(clock.wall_ms() - 20_000), Timestamp::MAX),
        hints: Hints { labels_only: true, ..Hints::default() },
    };
    let Some(counted) = storage.count_pairs(select.clone(), &budget).await.unwrap() else { return false };
    let mut selected = PairCounts::new(&budget).unwrap();
    for series in storage.select(select, &budget).await.unwrap().try_concat().await.unwrap() {
        selected.add_series(&series.labels).unwrap();
    }
    assert_eq!((counted.series, counted.by_name()), (selected.series, selected.by_name()));
    counted.series > 0
}

/// Scrapes most of the targets, with random counter resets and missing series.
async fn scrape(outsider: &Outsider, targets: &[FakeTarget], clock: &Clock, rng: &Rng) {
    for target in targets {
        if rng.below(10) == 0 {
            continue;
        }
        let value = |_| match rng.below(20) {
            0 => STALE_NAN,
            1 => 0.0,
            _ => (clock.wall_ms() - START_MS) as f64 / 1000.0 + rng.below(100) as f64 / 8.0,
        };
        let values: Vec<f64> = (0..SERIES).map(value).collect();
        let answer = outsider.append(target.slot(), &target.scrape(clock.wall_ms(), &values)).await;
        assert!(matches!(answer.outcome(), Outcome::Stored | Outcome::Duplicate), "{answer:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn push_down_is_correct_while_blocks_are_cut_shipped_and_dropped() {
    let clock = virtual_clock(START_MS);
    let world = World::new(&["a"], ClusterParams { shards: 4, replication: 1, block_window_ms: 60_000 }, clock.clone());
    let nodes = world.start_all().await;
    let outsider = world.outsider();
    let rng = Rng::from_seed(7);
    let mut targets: Vec<_> = (0..9).map(|number| FakeTarget::new(number, SERIES)).collect();
    let mut short = 0;
    let mut long = 0;
    for round in 0..80 {
        scrape(&outsider, &targets, &clock, &rng).await;
        clock.sleep(Duration::from_secs(5)).await;
        if round % 8 == 7 {
            short += compare(&outsider, &clock, 20_000).await;
            long += compare(&outsider, &clock, 400_000).await;
            compare_counts(&outsider, &clock, 0).await;
            compare_counts(&outsider, &clock, 200_000).await;
        }
        if round == 60 {
            assert!(short > 0 && long > 0, "{short} of the newest, {long} of all");
            assert!(!outsider.client.state().blocks.is_empty());
            // Add targets with the labels of existing ones: their series are now in two shards.
            targets.extend((0..4).map(|number| FakeTarget::alike(100 + number, SERIES, number)));
        }
    }
    // No aggregation can be pushed down any more.
    assert_eq!(compare(&outsider, &clock, 20_000).await, 0);
    // Counts can, because they find series that are in two shards. Just after a cut these lack a part of the range, so a whole
    // window is tried.
    let mut counts = 0;
    let mut pairs = false;
    for _ in 0..6 {
        scrape(&outsider, &targets, &clock, &rng).await;
        clock.sleep(Duration::from_secs(10)).await;
        counts = counts.max(compare_counts(&outsider, &clock, 0).await);
        pairs |= compare_pairs(&outsider, &clock).await;
    }
    assert_eq!((counts, pairs), (COUNTS.len(), true));
    for node in nodes {
        node.kill().await;
    }
    outsider.stop().await;
}

#[tokio::test(start_paused = true)]
async fn push_down_is_correct_while_replicas_crash() {
    let clock = virtual_clock(START_MS);
    let params = ClusterParams { shards: 3, replication: 3, block_window_ms: 7_200_000 };
    let world = World::new(&["a", "b", "c"], params, clock.clone());
    let mut nodes = world.start_all().await;
    let outsider = world.outsider();
    let rng = Rng::from_seed(11);
    let targets: Vec<_> = (0..9).map(|number| FakeTarget::new(number, SERIES)).collect();
    for _ in 0..3 {
        for _ in 0..10 {
            scrape(&outsider, &targets, &clock, &rng).await;
            clock.sleep(Duration::from_secs(5)).await;
        }
        let lost = nodes.remove(0);
        let name = lost.name.clone();
        lost.kill().await;
        assert!(compare(&outsider, &clock, 60_000).await > 0);
        assert_eq!(compare_counts(&outsider, &clock, 0).await, COUNTS.len());
        assert!(compare_pairs(&outsider, &clock).await);
        assert_eq!(compare_in_scope(&outsider, &clock).await, SCOPED.len());
        nodes.push(world.start(&name).await);
    }
    for node in nodes {
        node.kill().await;
    }
    outsider.stop().await;
}
