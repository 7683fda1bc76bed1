//! Several processes with one meta.

use std::sync::Arc;

use model::{MatchOp, Matcher, TenantId, Timestamp};
use shared_state::{MemoryMeta, SharedState};
use stdx::{Clock, CpuPool, Rng};

use crate::{Counts, Owner, Usage, Used};

fn process(meta: &Arc<MemoryMeta>) -> Usage {
    let clock = Clock::system();
    let rng = Rng::from_entropy();
    Usage::new(Some(SharedState::new(meta.clone(), CpuPool::inline(), clock.clone())), clock, rng)
}

fn owner(tenant: &str) -> Owner {
    Owner::One(TenantId::new(tenant).unwrap())
}

fn query(usage: &Usage, tenant: &str, metric: &str) {
    usage.count(&owner(tenant), [&[Matcher::equal("__name__", metric)][..]]);
}

async fn queries(usage: &Usage, tenant: &str) -> String {
    let counts = usage.of(&owner(tenant)).await.unwrap();
    counts.metrics.iter().chain(&counts.patterns).map(|(text, used)| format!("{text}={} ", used.queries)).collect()
}

#[tokio::test(start_paused = true)]
async fn the_counts_of_all_processes_add_up_and_outlive_them() {
    let meta = Arc::new(MemoryMeta::new(Clock::system()));
    let first = process(&meta);
    let second = process(&meta);
    let pattern = Matcher::new(MatchOp::Regex, "__name__", "go_.*").unwrap();
    let named = [Matcher::equal("__name__", "up"), Matcher::new(MatchOp::Regex, "__name__", ".+").unwrap()];
    first.count(&owner("a"), [&named[..], &named[..], &[pattern], &[Matcher::equal("job", "x")]]);
    query(&second, "a", "up");
    query(&second, "b", "other");
    assert_eq!(queries(&second, "a").await, "up=1 ");
    let since = first.of(&owner("a")).await.unwrap().since;
    for usage in [&first, &second, &first] {
        usage.save().await.unwrap();
    }
    let later = process(&meta);
    for usage in [&first, &second, &later] {
        assert_eq!([queries(usage, "a").await, queries(usage, "b").await], ["up=2 go_.*=1 ", "other=1 "]);
    }
    assert_eq!(later.of(&owner("a")).await.unwrap().since, since);
}

#[tokio::test(start_paused = true)]
async fn counts_wait_for_meta() {
    let meta = Arc::new(MemoryMeta::new(Clock::system()));
    let usage = process(&meta);
    query(&usage, "a", "up");
    meta.set_away(true);
    assert!(usage.save().await.is_err() && usage.of(&owner("a")).await.is_err());
    query(&usage, "a", "up");
    meta.set_away(false);
    assert_eq!(queries(&usage, "a").await, "up=2 ");
    usage.save().await.unwrap();
    assert_eq!(queries(&process(&meta), "a").await, "up=2 ");
}

#[tokio::test(start_paused = true)]
async fn a_flood_of_names_is_bounded_and_costs_other_tenants_nothing() {
    let meta = Arc::new(MemoryMeta::new(Clock::system()));
    let usage = process(&meta);
    query(&usage, "a", "up");
    (0..2000).for_each(|number| query(&usage, "b", &format!("{number:010000}")));
    assert!(usage.of(&owner("b")).await.unwrap().size_bytes() < 16 << 20);
    usage.save().await.unwrap();
    assert!(usage.of(&owner("b")).await.unwrap().size_bytes() <= 3 << 20);
    assert_eq!(queries(&usage, "a").await, "up=1 ");
}

#[test]
fn forgetting_a_metric_moves_the_start_past_its_last_query() {
    let mut counts = Counts::new(Timestamp(0));
    let used = |(name, last): (&str, i64)| (name.to_owned(), Used { queries: 1, last: Timestamp(last) });
    counts.metrics.extend([("a", 30), ("b", 10), ("c", 20)].map(used));
    counts.shrink_to(counts.size_bytes());
    assert_eq!((counts.since, counts.metrics.len()), (Timestamp(0), 3));
    counts.shrink_to(counts.size_bytes() - 1);
    assert_eq!((counts.since, counts.metrics.into_keys().collect::<String>()), (Timestamp(10), "ac".to_owned()));
}

#[tokio::test]
async fn a_pattern_for_all_names_is_not_counted() {
    let usage = Usage::new(None, Clock::system(), Rng::from_seed(1));
    let owner = Owner::One(TenantId::default());
    for pattern in [".+", ".*", "..*", "[a-z].*", "node_.*", ".*_total"] {
        let matcher = model::Matcher::new(model::MatchOp::Regex, model::METRIC_NAME, pattern).unwrap();
        usage.count(&owner, [&[matcher][..]]);
    }
    assert_eq!(Vec::from_iter(usage.of(&owner).await.unwrap().patterns.into_keys()), [".*_total", "node_.*"]);
}
