//! Shards evaluate whole queries for the sites that only they have.

use std::time::Duration;

use cluster_state::ClusterParams;
use engine::{Engine, EngineOptions, PushDown, QueryRequest};
use model::{Labels, METRIC_NAME};
use proto::entry::record::Record as Body;
use proto::entry::{Outcome, Record};
use record::LayoutDefinition;
use ring::SITE_LABEL;
use series::Consistency;
use sim::{FakeTarget, Outsider, World, virtual_clock};
use stdx::{Clock, CpuPool};

use super::START_MS;

const JOIN: &str = "sum by (cluster) (used * on (cluster) group_left max by (cluster) (weight))";

/// A scrape with the label of a site, which a ring sends.
fn scrape(target: u32, site: &str, ring: &str, tick_ms: i64) -> Record {
    let definition = LayoutDefinition {
        common: Labels::from_pairs([(SITE_LABEL, site), ("instance", &target.to_string())]),
        series: ["used", "weight"].map(|metric| Labels::from_pairs([(METRIC_NAME, metric)])).into(),
        families: Vec::new(),
    };
    let mut record = FakeTarget::new(target, 1).scrape(tick_ms, &[f64::from(target + 1); 2]);
    let Some(Body::Scrape(scrape)) = &mut record.record else { panic!("the record is a scrape") };
    scrape.layout = definition.hash().0.to_be_bytes().to_vec().into();
    scrape.definition = Some(record::encode_definition(&definition));
    Record { ring: ring.to_owned(), ..record }
}

async fn store(outsider: &Outsider, record: &Record) {
    assert_eq!(outsider.append(record::key_slot(record).unwrap(), record).await.outcome(), Outcome::Stored);
}

async fn cost_of_join(outsider: &Outsider, clock: &Clock) -> [u64; 3] {
    let (result, cost) = cost_of(JOIN, outsider, clock).await;
    assert_eq!(result.matches("site-").count(), 8);
    cost
}

/// The result of a query, which must be that without push-down. Also returns how many push-downs were used and declined, and how many
/// requests nodes have answered.
async fn cost_of(text: &str, outsider: &Outsider, clock: &Clock) -> (String, [u64; 3]) {
    let counts = || {
        let page = outsider.registry.encode().unwrap();
        ["pushdowns_total", "pushdowns_declined_total", "shard_first_answer_seconds_count"].map(|name| {
            let value = page.lines().find_map(|line| line.strip_prefix(&format!("ringwood_querier_{name} ")));
            value.unwrap().parse::<u64>().unwrap()
        })
    };
    let engine = Engine::new(EngineOptions::default(), clock.clone(), CpuPool::inline());
    let run = async |push_down| {
        let query = engine.prepare(QueryRequest { push_down, ..QueryRequest::instant(text, clock.wall_ms()) }).unwrap();
        format!("{:?}", engine.run(query, outsider.storage(Consistency::Strong)).await.unwrap().value)
    };
    let plain = run(PushDown::Never).await;
    let before = counts();
    assert_eq!(run(PushDown::Uncounted).await, plain);
    let after = counts();
    (plain, [0, 1, 2].map(|at| after[at] - before[at]))
}

#[tokio::test(start_paused = true)]
async fn a_query_takes_one_request_and_a_site_in_two_shards_is_evaluated_twice_only_the_first_time() {
    let clock = virtual_clock(START_MS);
    let params = ClusterParams { shards: 4, replication: 1, block_window_ms: 7_200_000 };
    let mut world = World::new(&["a"], params, clock.clone());
    world.sizing.shrink_after = Duration::from_secs(3600);
    let nodes = world.start_all().await;
    let outsider = world.outsider();
    clock.sleep(Duration::from_secs(10)).await;
    for target in 0..8 {
        let site = format!("site-{target}");
        store(&outsider, &scrape(target, &site, &site, clock.wall_ms())).await;
    }
    clock.sleep(Duration::from_secs(10)).await;
    assert_eq!(cost_of_join(&outsider, &clock).await, [1, 0, 1]);

    let map = outsider.client.state().shard_map.clone().unwrap();
    let of_ring = |number: u32| scrape(100, "site-0", &format!("site-{number}"), clock.wall_ms());
    let shard_of = |mut record: Record| {
        let key = record::key_slot(&record).unwrap();
        record::route(&mut record, key, &map)
    };
    let elsewhere = (1..8).find(|number| shard_of(of_ring(*number)) != shard_of(of_ring(0))).unwrap();
    store(&outsider, &of_ring(elsewhere)).await;
    // The querier evaluates that site with one request for each selector, of which one is an aggregation.
    assert_eq!(cost_of_join(&outsider, &clock).await, [1, 1, 3]);
    assert_eq!(cost_of_join(&outsider, &clock).await, [2, 0, 3]);

    // The same series is in two shards now, as after a move. Only its site is selected.
    clock.sleep(Duration::from_secs(1)).await;
    store(&outsider, &of_ring(0)).await;
    for (text, value) in [("sum(used)", 137), ("min(weight)", 1), ("sum(count_over_time(used[1h]))", 10)] {
        for expected in [[1, 1, 3], [1, 0, 2]] {
            let (result, cost) = cost_of(text, &outsider, &clock).await;
            assert!(result.contains(&format!("Float({value}.0)")), "{text}: {result}");
            assert_eq!(cost, expected, "{text}");
        }
    }
    for node in nodes {
        node.kill().await;
    }
    outsider.stop().await;
}
