//! Heads admit series by the memory that these will take, and an early drop keeps their exemplars.

use std::collections::BTreeSet;
use std::num::NonZeroU64;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use cluster_state::{ClusterParams, Deletion, LifecycleChange};
use distributor::{Config, Distributor, PushedSeries};
use futures::future::join_all;
use model::{
    Exemplar, Histogram, Labels, Matcher, RingName, SLOT_COUNT, STALE_NAN, Sample, Selector, Span, TenantId, TimeRange,
    Timestamp, Value,
};
use ring::SiteId;
use series::{Budget, Consistency, ExemplarQuery, Samples};
use sim::{Node, Outsider, World, virtual_clock};
use stdx::{Clock, Rng, Tasks};
use telemetry::Registry;

/// The heads of each ingester have room for this many ordinary series.
const CAPACITY: u32 = 10_000;
const LIMIT_BYTES: u64 = CAPACITY as u64 * 600;

/// Three ingesters, and a client that pushes.
struct Bench {
    nodes: Vec<Node>,
    outsider: Outsider,
    distributor: Distributor,
    clock: Clock,
    tasks: Tasks,
}

impl Bench {
    /// Starts a cluster in which a site with dozens of series gets all slots.
    async fn start() -> Self {
        Self::start_with(|_| {}).await
    }

    async fn start_with(adjust: impl FnOnce(&mut World)) -> Self {
        let (clock, tasks) = (virtual_clock(1_790_000_000_000), Tasks::new());
        let params = ClusterParams { shards: 4, replication: 3, block_window_ms: 7_200_000 };
        let mut world = World::new(&["a", "b", "c"], params, clock.clone());
        world.memory_limit_bytes = LIMIT_BYTES;
        world.has_compaction = true;
        adjust(&mut world);
        let nodes = world.start_all().await;
        let outsider = world.outsider();
        outsider.client.watch().wait_for(|state| state.shard_map.is_some()).await.unwrap();
        let (routes, peers) = (Arc::new(outsider.client.clone()), outsider.nodes().clone());
        let rng = Rng::from_seed(1);
        let distributor =
            Distributor::new(Config::default(), peers, routes, clock.clone(), rng, &Registry::new(), &tasks);
        let bench = Self { nodes, outsider, distributor, clock, tasks };
        assert!(bench.push("old", "up", 0..100, Value::Float(1.0)).await.is_empty());
        // The ingesters learn with their heartbeats how many shards they lead.
        bench.clock.sleep(Duration::from_secs(3)).await;
        bench
    }

    /// Pushes a sample of some series. Returns the reasons for which the receiver answers 400.
    async fn push(&self, site: &str, metric: &str, users: Range<u32>, value: Value) -> BTreeSet<String> {
        let mut samples = Samples::default();
        samples.push(&Sample { timestamp: Timestamp(self.clock.wall_ms()), value }, 0);
        let series_of = |user: u32| PushedSeries {
            labels: Labels::from_pairs([("__name__", metric), ("cluster", site), ("user", &user.to_string())]),
            samples: samples.clone(),
            exemplars: Vec::new(),
        };
        let series: Vec<PushedSeries> = users.map(series_of).collect();
        let answers = self.distributor.push(&TenantId::default(), &RingName::default(), &series).unwrap().await;
        answers.into_iter().flat_map(|answer| answer.unwrap().rejected).map(|rejected| rejected.reason).collect()
    }

    /// Pushes a sample with an exemplar.
    async fn push_exemplar(&self, metric: &str) {
        let timestamp = Timestamp(self.clock.wall_ms());
        let mut samples = Samples::default();
        samples.push(&Sample { timestamp, value: Value::Float(1.0) }, 0);
        let exemplars = vec![Exemplar { labels: Labels::from_pairs([("trace", "a")]), value: 1.0, timestamp }];
        let labels = Labels::from_pairs([("__name__", metric), ("cluster", "eu")]);
        let series = [PushedSeries { labels, samples, exemplars }];
        let answers = self.distributor.push(&TenantId::default(), &RingName::default(), &series).unwrap().await;
        assert!(answers.into_iter().all(|answer| answer.unwrap().rejected.is_empty()));
    }

    /// The metrics that have exemplars.
    async fn metrics_with_exemplars(&self) -> Vec<String> {
        let selectors = [vec![Matcher::equal("cluster", "eu")]].into();
        let query = ExemplarQuery { selectors, start: Timestamp(0), end: Timestamp::MAX };
        let found = self.outsider.storage(Consistency::Strong).exemplars(query, &Budget::unlimited()).await.unwrap();
        found.iter().map(|series| series.labels.metric().to_owned()).collect()
    }

    fn has_all_slots(&self, site: &str) -> bool {
        let (state, site) = (self.outsider.client.state(), SiteId::of(TenantId::DEFAULT, site).unwrap());
        state.shard_map.as_ref().is_some_and(|map| map.sites.slots_of(site).count() == SLOT_COUNT)
    }

    /// Requests the deletion of a metric.
    async fn delete(&self, id: u64, metric: &str) {
        let selectors = vec![Selector([Matcher::equal("__name__", metric)].into())];
        let deletion = Deletion::request(id, TenantId::default(), selectors, TimeRange::ALL);
        self.change(LifecycleChange::Delete(deletion)).await;
    }

    async fn change(&self, change: LifecycleChange) {
        self.outsider.querier.change_deletions(&TenantId::default(), change).await.unwrap();
    }

    /// Waits until a condition holds, for at most some minutes.
    async fn wait_until(&self, what: &str, holds: impl AsyncFn() -> bool) {
        for _ in 0..120 {
            if holds().await {
                return;
            }
            self.clock.sleep(Duration::from_secs(5)).await;
        }
        panic!("it never happens that {what}");
    }

    async fn stop(self) {
        self.tasks.stop();
        self.tasks.wait().await;
        join_all(self.nodes.into_iter().map(Node::kill)).await;
        self.outsider.stop().await;
    }
}

#[tokio::test(start_paused = true)]
async fn sites_that_start_together_are_not_refused_while_there_is_room() {
    for (sites, series_of_each) in [(1, 8_000), (3, 2_500), (8, 1_000)] {
        // With the default size of a slot, these sites do not move. The copies of a move would take the room.
        let bench = Bench::start_with(|world| world.sizing.series_per_slot = NonZeroU64::new(100_000)).await;
        let start = async |site: u32| {
            let mut reasons = BTreeSet::new();
            for first in (0..series_of_each).step_by(500) {
                let users = first..first + 500;
                reasons.extend(bench.push(&format!("site-{site}"), "orders", users, Value::Float(1.0)).await);
            }
            reasons
        };
        let reasons = join_all((0..sites).map(start)).await;
        assert!(reasons.iter().all(BTreeSet::is_empty), "{sites} sites: {reasons:?}");
        bench.stop().await;
    }
}

fn histogram(buckets: u32, count_of_each: u32) -> Value {
    Value::Histogram(Arc::new(Histogram {
        count: (buckets * count_of_each).into(),
        positive_spans: vec![Span { offset: 0, length: buckets }],
        positive_buckets: vec![count_of_each.into(); buckets as usize],
        ..Histogram::default()
    }))
}

#[tokio::test(start_paused = true)]
async fn an_exploding_histogram_stays_within_the_limit_and_leaves_the_reserve_to_others() {
    let bench = Bench::start().await;
    let mut reasons = BTreeSet::new();
    for step in 1..=31 {
        reasons = bench.push("eu", "latency", 0..20 * step, histogram(150, step)).await;
        bench.clock.sleep(Duration::from_secs(1)).await;
    }
    assert!(!reasons.is_empty() && reasons.iter().all(|it| it.contains("the metric latency")), "{reasons:?}");
    assert_eq!(bench.push("us", "orders", 0..200, Value::Float(1.0)).await, BTreeSet::new());
    // The heads are measured every five seconds.
    bench.clock.sleep(Duration::from_secs(10)).await;
    let status = bench.outsider.client.status(Duration::from_secs(10)).await.unwrap();
    let measured = Vec::from_iter(status.nodes.iter().map(|node| node.memory_bytes));
    assert!(measured.iter().all(|bytes| (LIMIT_BYTES / 3..LIMIT_BYTES).contains(bytes)), "{measured:?}");
    bench.stop().await;
}

#[tokio::test(start_paused = true)]
async fn stored_series_that_become_large_histograms_stop_growing_and_leave_the_reserve_to_others() {
    for (series, first_value) in [(200, histogram(1, 1)), (2_000, Value::Float(1.0))] {
        let bench = Bench::start().await;
        assert_eq!(bench.push("us", "steady", 0..10, histogram(60, 1)).await, BTreeSet::new());
        assert_eq!(bench.push("eu", "latency", 0..series, first_value).await, BTreeSet::new());
        // The series take the most memory with 31 samples, because the next one makes the head compress them.
        for step in 1..=30 {
            bench.clock.sleep(Duration::from_secs(1)).await;
            let reasons = bench.push("eu", "latency", 0..series, histogram(160, step)).await;
            assert!(!reasons.is_empty() && reasons.iter().all(|it| it.contains("the metric latency")), "{reasons:?}");
            assert_eq!(bench.push("us", "steady", 0..10, histogram(60, step)).await, BTreeSet::new());
        }
        assert_eq!(bench.push("us", "orders", 0..200, Value::Float(1.0)).await, BTreeSet::new());
        // The heads are measured every five seconds.
        bench.clock.sleep(Duration::from_secs(10)).await;
        let status = bench.outsider.client.status(Duration::from_secs(10)).await.unwrap();
        let measured = Vec::from_iter(status.nodes.iter().map(|node| node.memory_bytes));
        assert!(measured.iter().all(|bytes| (LIMIT_BYTES / 5..LIMIT_BYTES).contains(bytes)), "{measured:?}");
        bench.stop().await;
    }
}

#[tokio::test(start_paused = true)]
async fn an_early_drop_loses_only_the_exemplars_that_were_deleted() {
    let bench = Bench::start().await;
    // Both sites get all slots while they are small. The copies of a later move would fill the heads.
    assert_eq!(bench.push("eu", "up", 0..100, Value::Float(1.0)).await, BTreeSet::new());
    let are_spread = async || ["eu", "old"].iter().all(|site| bench.has_all_slots(site));
    bench.wait_until("the sites have all slots", are_spread).await;
    for metric in ["canceled", "deleted_after", "deleted_before", "kept"] {
        bench.push_exemplar(metric).await;
    }
    bench.clock.sleep(Duration::from_secs(1)).await;
    bench.delete(1, "canceled").await;
    bench.delete(2, "deleted_before").await;
    bench.change(LifecycleChange::Begin(vec![2])).await;
    // The series of all shards end, so that all shards drop early, and the deletions can be completed.
    let series_of_each = CAPACITY * 42 / 100;
    for site in ["eu", "old"] {
        assert_eq!(bench.push(site, "logins", 0..series_of_each, Value::Float(1.0)).await, BTreeSet::new());
    }
    // Each ingester looks at its heads every five seconds, and must see the pressure before the first drop ends it.
    bench.clock.sleep(Duration::from_secs(10)).await;
    for site in ["eu", "old"] {
        bench.push(site, "logins", 0..series_of_each, Value::Float(STALE_NAN)).await;
    }
    let has_dropped = async || {
        let status = bench.outsider.client.status(Duration::from_secs(10)).await.unwrap();
        status.nodes.iter().flat_map(|node| &node.replicas).all(|replica| replica.series_count < 200)
    };
    bench.wait_until("the ended series are dropped", has_dropped).await;
    bench.change(LifecycleChange::Cancel(1)).await;
    bench.delete(3, "deleted_after").await;
    bench.change(LifecycleChange::Begin(vec![3])).await;
    assert_eq!(bench.metrics_with_exemplars().await, ["canceled", "kept"]);
    let are_completed = async || bench.outsider.client.state().lifecycle.deletions.is_empty();
    bench.wait_until("the deletions are completed", are_completed).await;
    assert_eq!(bench.metrics_with_exemplars().await, ["canceled", "kept"]);
    bench.stop().await;
}
