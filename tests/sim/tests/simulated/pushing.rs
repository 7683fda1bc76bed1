//! Aggregations that are pushed down to shards give the same results as over raw series, whatever happens to the shards.

use std::sync::Arc;
use std::time::Duration;

use cluster_state::{ClusterParams, Deletion, LifecycleChange};
use engine::{Engine, EngineOptions, PushDown, QueryRequest, QueryResult, Value};
use futures::TryStreamExt;
use model::{Labels, Matcher, STALE_NAN, Selector, TenantId, TimeRange, Timestamp};
use proto::entry::Outcome;
use series::{
    Budget, Consistency, GroupOrder, Hints, LabelQuery, PairCounts, PushDownQuery, QueryError, Queryable, Restricted,
    Scoped, Select, ShardResult, ShardWork, count_series,
};
use sim::{FakeTarget, Outsider, World, virtual_clock};
use stdx::{Clock, CpuPool, Rng};

/// The wall time at which the tests begin: some time in 2026.
const START_MS: i64 = 1_790_000_000_000;
const SERIES: u32 = 4;

fn querier_counter(outsider: &Outsider, name: &str) -> usize {
    let metrics = outsider.registry.encode().unwrap();
    let name = format!("ringwood_querier_{name}_total ");
    metrics.lines().find_map(|line| line.strip_prefix(&name)).unwrap().parse().unwrap()
}

/// How often shards have done work for a client.
fn pushdowns(outsider: &Outsider) -> usize {
    querier_counter(outsider, "pushdowns")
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
    let storage = outsider.storage(Consistency::Strong);
    let mut count = 0;
    for query in QUERIES {
        let now = clock.wall_ms();
        let request = QueryRequest::range(query, now - length_ms, now, 5_000);
        let [uncounted, never] =
            [PushDown::Uncounted, PushDown::Never].map(|push_down| QueryRequest { push_down, ..request.clone() });
        let before = pushdowns(outsider);
        let pushed = ask(storage.clone(), clock, request).await;
        count += pushdowns(outsider) - before;
        let projected = ask(storage.clone(), clock, uncounted).await;
        let whole = ask(storage.clone(), clock, never).await;
        let expected = floats(whole.value);
        assert_same(query, floats(projected.value), expected.clone());
        assert_same(query, floats(pushed.value), expected);
        assert_eq!(pushed.annotations, whole.annotations, "{query}");
        let pushed = pushed.statistics;
        let whole = whole.statistics;
        assert_eq!(pushed.queryable_samples_by_step, whole.queryable_samples_by_step, "{query}");
        assert_eq!(pushed.samples_read_by_step, whole.samples_read_by_step, "{query}");
        assert_eq!(pushed.peak_samples, whole.peak_samples, "{query}");
    }
    count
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
    let storage = outsider.storage(Consistency::Strong);
    let before = pushdowns(outsider);
    for query in COUNTS {
        // The default lookback would soon reach samples that the shards have dropped.
        let lookback = Some(Duration::from_secs(20));
        let request = QueryRequest { lookback, ..QueryRequest::instant(query, clock.wall_ms() - age_ms) };
        assert_same_vector(storage.clone(), clock, request).await;
    }
    pushdowns(outsider) - before
}

/// Compares queries over the series of one instance without that label, as the rules of a ring see theirs. Returns how many of them
/// were pushed down.
async fn compare_in_scope(outsider: &Outsider, clock: &Clock) -> usize {
    let before = pushdowns(outsider);
    let storage = Arc::new(Scoped {
        all: outsider.storage(Consistency::Strong),
        scope: Labels::from_pairs([("instance", "3")]),
        partly_labeled: Arc::default(),
    });
    for query in SCOPED {
        let request = QueryRequest::instant(query, clock.wall_ms());
        assert_same_vector(storage.clone(), clock, request).await;
    }
    pushdowns(outsider) - before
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
    let result = storage.shard_work(select.clone(), ShardWork::Pairs { only: [].into() }, &budget).await.unwrap();
    let Some(ShardResult::Pairs(counted)) = result else { return false };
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

#[tokio::test(start_paused = true)]
async fn queries_share_one_stream_which_is_replaced_when_it_is_abandoned_or_its_node_restarts() {
    let clock = virtual_clock(START_MS);
    let params = ClusterParams { shards: 4, replication: 1, block_window_ms: 7_200_000 };
    let world = World::new(&["a"], params, clock.clone());
    let mut node = world.start("a").await;
    let outsider = world.outsider();
    let targets: Vec<_> = (0..9).map(|number| FakeTarget::new(number, SERIES)).collect();
    scrape(&outsider, &targets, &clock, &Rng::from_seed(7)).await;
    let streams_after_queries = async || {
        assert_eq!(compare(&outsider, &clock, 60_000).await, QUERIES.len());
        querier_counter(&outsider, "streams_opened")
    };
    assert_eq!(streams_after_queries().await, 1);
    assert_eq!(streams_after_queries().await, 1);

    // The rest of this response must not become the beginning of the next one.
    let all =
        Select { matchers: [Matcher::equal("job", "fake")].into(), range: TimeRange::ALL, hints: Hints::default() };
    drop(outsider.storage(Consistency::Strong).select(all, &Budget::unlimited()).await.unwrap());
    assert_eq!(streams_after_queries().await, 2);

    node.kill().await;
    node = world.start("a").await;
    clock.sleep(Duration::from_secs(10)).await;
    assert_eq!(streams_after_queries().await, 3);
    assert_eq!(querier_counter(&outsider, "failovers"), 0);
    node.kill().await;
    outsider.stop().await;
}

/// The selection of `m0` in an instant query with a lookback of one minute.
fn instant_selection(time_ms: i64) -> Select {
    let range = TimeRange::inclusive(Timestamp(time_ms - 59_999), Timestamp(time_ms));
    Select { matchers: [Matcher::equal("__name__", "m0")].into(), range, hints: Hints::default() }
}

/// How many series of `m0` each kind of work finds; `None` if it is declined.
async fn found_by_work(storage: &dyn Queryable, time_ms: i64, budget: &Budget) -> Vec<Option<u64>> {
    let sum = PushDownQuery {
        text: "sum(m0)".to_owned(),
        start_ms: time_ms,
        end_ms: time_ms,
        step_ms: 0,
        lookback_ms: 60_000,
        subquery_step_ms: 60_000,
        timeout_ms: 60_000,
        max_samples: 1000,
        features: Vec::new(),
        stage: 0,
        scope_matchers: 0,
        restricting_matchers: 0,
        order: GroupOrder::Any,
    };
    let mut found = Vec::new();
    for work in [ShardWork::Aggregate(sum), ShardWork::Count { by: [].into() }, ShardWork::Pairs { only: [].into() }] {
        let result = storage.shard_work(instant_selection(time_ms), work, budget).await.unwrap();
        found.push(result.map(|result| {
            assert!(budget.used() > 0, "{result:?} is not charged");
            match result {
                ShardResult::Aggregate(all) => all.parts.iter().map(|part| part.series.len() as u64).sum(),
                ShardResult::Count(all) => count_series(all.parts).iter().map(|(_, count)| count).sum(),
                ShardResult::Pairs(all) => all.series,
                ShardResult::BySite(all) => all.parts.iter().map(|part| part.groups.len() as u64).sum(),
            }
        }));
        assert_eq!(budget.used(), 0);
    }
    found
}

/// How many series of `m0` a selection with samples, one without, and a request for label values find; `None` if that exceeds the budget.
async fn found_by_reads(storage: &dyn Queryable, time_ms: i64, budget: &Budget) -> Vec<Option<usize>> {
    let select = instant_selection(time_ms);
    let mut found = Vec::new();
    for labels_only in [false, true] {
        let select = Select { hints: Hints { labels_only, ..Hints::default() }, ..select.clone() };
        let series = async { storage.select(select, budget).await?.try_concat().await };
        found.push(series.await.map(|series| series.len()));
    }
    let query =
        LabelQuery { matchers: select.matchers, range: select.range, limit: 0, budget: Budget::new(budget.limit()) };
    found.push(storage.label_values("instance", query).await.map(|values| values.len()));
    assert!(found.iter().all(|it| matches!(it, Ok(_) | Err(QueryError::OverBudget { .. }))), "{found:?}");
    found.into_iter().map(Result::ok).collect()
}

#[tokio::test(start_paused = true)]
async fn deletions_matchers_and_the_budget_apply_to_every_kind_of_request() {
    let clock = virtual_clock(START_MS);
    let world =
        World::new(&["a"], ClusterParams { shards: 4, replication: 1, block_window_ms: 7_200_000 }, clock.clone());
    let nodes = world.start_all().await;
    let outsiders = [world.outsider(), world.outsider_with(&nodes[0])];
    for target in (0..9).map(|number| FakeTarget::new(number, 1)) {
        let answer = outsiders[0].append(target.slot(), &target.scrape(clock.wall_ms(), &[1.0])).await;
        assert!(matches!(answer.outcome(), Outcome::Stored | Outcome::Duplicate), "{answer:?}");
    }
    clock.sleep(Duration::from_secs(5)).await;
    let time_ms = clock.wall_ms();
    let instance = |name: &str| [Matcher::equal("instance", name)];
    let check = async |matchers: &[Matcher], limit_bytes: u64, by_work: Option<u64>, by_reads: Option<usize>| {
        for outsider in &outsiders {
            let storage = Restricted::new(outsider.storage(Consistency::Strong), matchers.into());
            let budget = Budget::new(limit_bytes);
            assert_eq!(found_by_work(&storage, time_ms, &budget).await, [by_work; 3], "{matchers:?}, {budget:?}");
            assert_eq!(found_by_reads(&storage, time_ms, &budget).await, [by_reads; 3], "{matchers:?}, {budget:?}");
        }
    };
    let enough = 64 << 20;
    check(&[], enough, Some(9), Some(9)).await;
    check(&instance("3"), enough, Some(1), Some(1)).await;
    check(&[], 8, None, None).await;

    let tenant = TenantId::default();
    let deletion = Deletion::request(1, tenant.clone(), vec![Selector(instance("3").into())], TimeRange::ALL);
    outsiders[0].querier.change_deletions(&tenant, LifecycleChange::Delete(deletion)).await.unwrap();
    check(&[], enough, None, Some(8)).await;
    check(&instance("3"), enough, None, Some(0)).await;
    for node in nodes {
        node.kill().await;
    }
    for outsider in outsiders {
        outsider.stop().await;
    }
}
