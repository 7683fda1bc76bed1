use capacity::{NameHash, Scope};
use consensus::Notes;

use super::*;

const NEIGHBOUR: NodeId = NodeId(2);
const SCOPE: Scope = Scope { tenant: NameHash(1), site: None, job: Some(NameHash(2)), metric: Some(NameHash::NEW) };

/// A budget for some series, and the counter of its only replica.
fn budget(limit_series: u64) -> (MemoryBudget, Arc<AtomicU64>) {
    let budget = MemoryBudget::new(limit_series * SERIES_BYTES, &HeadPressure::default(), Clock::system());
    let series = Arc::default();
    budget.count(ShardId(1), &series);
    budget.end_loading();
    (budget, series)
}

fn reserve(budget: &MemoryBudget, series: std::ops::Range<u64>) -> Reservation {
    let bytes = (series.end - series.start) * SERIES_BYTES;
    budget.reserve(series.collect(), bytes, &Growth::default())
}

fn needed_series(budget: &MemoryBudget, nodes: &[NodeId]) -> u64 {
    budget.fullest(nodes, 0).needed_bytes / SERIES_BYTES
}

#[tokio::test]
async fn series_count_once_from_their_admission_on() {
    let (budget, series) = budget(1000);
    let first = reserve(&budget, 0..300);
    let mut offered = vec![299, 300];
    budget.remove_pending(&mut offered, |hash| *hash);
    assert_eq!((needed_series(&budget, &[]), offered), (300, vec![300]));
    series.store(300, Ordering::Relaxed);
    let second = reserve(&budget, 300..400);
    assert_eq!(needed_series(&budget, &[]), 400, "the first record is applied, but not answered yet");
    drop((first, second));
    assert_eq!(needed_series(&budget, &[]), 300, "the second record has failed");
    drop(series);
    assert_eq!(needed_series(&budget, &[]), 0, "the replica was closed");
}

#[tokio::test]
async fn the_heads_need_the_larger_of_their_charges_and_their_measurement() {
    let (budget, series) = budget(1000);
    series.store(500, Ordering::Relaxed);
    budget.set_measured(20 * SERIES_BYTES, 500);
    assert_eq!(needed_series(&budget, &[]), 500, "new histograms have yet to grow");
    budget.set_measured(800 * SERIES_BYTES, 500);
    assert_eq!(needed_series(&budget, &[]), 800);
    series.store(125, Ordering::Relaxed);
    assert_eq!(needed_series(&budget, &[]), 200);
}

#[tokio::test]
async fn rough_estimates_get_only_a_part_of_the_free_memory_at_once() {
    let (budget, _series) = budget(1000);
    let estimate =
        |count: u64| budget.reserve_estimate(&[], Estimate { new_bytes: count * SERIES_BYTES, rise_bytes: 0 });
    let first = estimate(60).unwrap();
    assert!(estimate(40).is_none() && estimate(30).is_some());
    drop(first);
    assert!(estimate(100).is_some());
}

#[tokio::test]
async fn histograms_that_could_overrun_the_heads_together_are_decoded() {
    let (budget, series) = budget(1000);
    series.store(850, Ordering::Relaxed);
    let estimate = |count| budget.reserve_estimate(&[], Estimate { new_bytes: 0, rise_bytes: count * SERIES_BYTES });
    let first = estimate(150).unwrap();
    assert!(estimate(51).is_none() && estimate(50).is_some());
    assert_eq!(needed_series(&budget, &[]), 850, "most histograms raise no charge");
    drop(first);
    assert!(estimate(200).is_some());
}

#[tokio::test]
async fn a_restart_changes_neither_the_fill_nor_the_growth() {
    let (before, _series) = budget(1000);
    let growth = Growth::from_iter([(SCOPE, 50 * SERIES_BYTES)]);
    let _pending = before.reserve(Vec::new(), 900 * SERIES_BYTES, &growth);
    let after = MemoryBudget::new(1000 * SERIES_BYTES, &before.to_save(), Clock::system());
    drop(reserve(&after, 0..10));
    assert_eq!((needed_series(&after, &[]), after.growths().own), (910, growth));
    assert!(after.forget_freed(Variety::default()) && after.own_note().is_empty());
    after.end_loading();
    assert!(!after.forget_freed(Variety::default()), "the replicas had no series after all");
}

#[tokio::test]
async fn the_fullest_replica_decides_and_is_assumed_to_follow_this_node_between_its_reports() {
    let ((large, series), (small, series_of_small)) = (budget(1000), budget(500));
    let growth = Growth::from_iter([(SCOPE, SERIES_BYTES)]);
    drop(small.reserve(Vec::new(), SERIES_BYTES, &growth));
    series.store(600, Ordering::Relaxed);
    series_of_small.store(450, Ordering::Relaxed);
    large.set_neighbours([NEIGHBOUR].into(), 1);
    large.receive_note(NEIGHBOUR, small.own_note());
    assert_eq!([&[][..], &[NEIGHBOUR]].map(|nodes| needed_series(&large, nodes)), [600, 450]);
    assert!(large.is_pressed() && large.growths().of_others == growth);
    series.store(620, Ordering::Relaxed);
    assert_eq!(needed_series(&large, &[NEIGHBOUR]), 470);
    series.store(500, Ordering::Relaxed);
    assert_eq!(needed_series(&large, &[NEIGHBOUR]), 350);
    let restarted = MemoryBudget::new(1000 * SERIES_BYTES, &large.to_save(), Clock::system());
    assert_eq!(needed_series(&restarted, &[NEIGHBOUR]), 350, "the neighbour may be down");
    large.set_neighbours(BTreeSet::new(), 1);
    assert_eq!((needed_series(&large, &[NEIGHBOUR]), large.growths().own), (500, growth));
}

#[tokio::test]
async fn a_neighbour_that_is_down_follows_only_the_shards_that_it_has() {
    let ((own, shared), (small, series_of_small)) = (budget(10_000), budget(500));
    let other = Arc::new(AtomicU64::new(300));
    own.count(ShardId(2), &other);
    [&shared, &series_of_small].iter().for_each(|series| series.store(400, Ordering::Relaxed));
    own.set_neighbours([NEIGHBOUR].into(), 2);
    own.receive_note(NEIGHBOUR, small.own_note());
    for (in_shared, in_other, needed) in [(400, 900, 400), (400, 0, 400), (450, 0, 450)] {
        shared.store(in_shared, Ordering::Relaxed);
        other.store(in_other, Ordering::Relaxed);
        assert_eq!(needed_series(&own, &[NEIGHBOUR]), needed, "with {in_shared} and {in_other} series");
    }
    let restarted = MemoryBudget::new(10_000 * SERIES_BYTES, &own.to_save(), Clock::system());
    restarted.count(ShardId(1), &shared);
    restarted.end_loading();
    shared.store(470, Ordering::Relaxed);
    assert_eq!(needed_series(&restarted, &[NEIGHBOUR]), 470);
}

#[tokio::test]
async fn series_that_a_neighbour_reports_before_this_node_stores_them_count_once() {
    let ((follower, series), (leader, series_of_leader)) = (budget(1000), budget(1000));
    let _unstored = reserve(&leader, 0..700);
    series_of_leader.store(500, Ordering::Relaxed);
    series.store(100, Ordering::Relaxed);
    follower.set_neighbours([NEIGHBOUR].into(), 1);
    follower.receive_note(NEIGHBOUR, leader.own_note());
    for (stored, needed) in [(100, 700), (500, 700), (700, 700), (750, 750)] {
        series.store(stored, Ordering::Relaxed);
        assert_eq!(needed_series(&follower, &[NEIGHBOUR]), needed, "with {stored} series");
    }
}

#[tokio::test(start_paused = true)]
async fn a_leader_pauses_after_its_part_until_the_others_can_know_of_it() {
    let (budget, _series) = budget(1000);
    budget.set_neighbours([NEIGHBOUR, NodeId(3)].into(), 4);
    let _first = reserve(&budget, 0..300);
    assert_eq!(budget.pause(&[]), None);
    let _second = reserve(&budget, 300..301);
    budget.clock.sleep_until(budget.pause(&[]).unwrap()).await;
    assert_eq!(budget.pause(&[]), None);
}

#[tokio::test]
async fn refused_series_are_asked_for_when_memory_is_freed_or_added() {
    for (series_after, limit_after, is_relieved) in [(895, 1000, false), (880, 1000, true), (900, 2000, true)] {
        let (budget, series) = budget(1000);
        series.store(900, Ordering::Relaxed);
        budget.await_room(&[]);
        series.store(series_after, Ordering::Relaxed);
        budget.set_limit(limit_after * SERIES_BYTES);
        budget.check_relief();
        assert_eq!(budget.relieved_at().is_some(), is_relieved, "{series_after} of {limit_after}");
    }
}
