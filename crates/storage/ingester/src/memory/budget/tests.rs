use super::*;

const NEIGHBOUR: [NodeId; 1] = [NodeId(2)];

/// A budget for 1,000 series, and the counter of its only replica.
fn budget(former_series: u64) -> (MemoryBudget, Arc<SeriesCounts>) {
    let former = HeadPressure { needed_bytes: former_series * SERIES_BYTES, ..HeadPressure::default() };
    let budget = MemoryBudget::new(1000 * SERIES_BYTES, &former, Clock::system());
    let series = Arc::default();
    budget.count(ShardId(1), &series);
    (budget, series)
}

fn fitting(budget: &MemoryBudget, line: Line, nodes: &[NodeId]) -> u64 {
    budget.room(nodes).share_bytes(line) / SERIES_BYTES
}

#[tokio::test]
async fn series_count_from_their_admission_without_a_measurement() {
    let (budget, series) = budget(0);
    let reserved = budget.reserve_without_pressure(&[], 600, 600 * SERIES_BYTES).unwrap();
    assert!(budget.reserve_without_pressure(&[], 201, 201 * SERIES_BYTES).is_none());
    series.all.store(500, Ordering::Relaxed);
    reserved.applied(500);
    assert_eq!([Line::Pressure, Line::Reserve, Line::Limit].map(|line| fitting(&budget, line, &[])), [300, 400, 500]);
    drop(series);
    assert_eq!(fitting(&budget, Line::Limit, &[]), 1000, "the replica was closed");
}

#[tokio::test]
async fn the_heads_need_the_larger_of_their_charges_and_their_measurement() {
    let (budget, series) = budget(0);
    series.all.store(500, Ordering::Relaxed);
    budget.set_measured(20 * SERIES_BYTES, 500);
    assert_eq!(fitting(&budget, Line::Limit, &[]), 500, "new histograms have yet to grow");
    budget.set_measured(800 * SERIES_BYTES, 500);
    assert_eq!(fitting(&budget, Line::Limit, &[]), 200);
    series.all.store(125, Ordering::Relaxed);
    assert_eq!(fitting(&budget, Line::Limit, &[]), 800);
}

#[tokio::test]
async fn rough_estimates_get_only_a_part_of_the_free_memory_at_once() {
    let (budget, _series) = budget(0);
    let reserve = |count| budget.reserve_estimate(&[], DefinedSeries { count, bytes: count * SERIES_BYTES });
    let first = reserve(60).unwrap();
    assert!(reserve(41).is_none() && reserve(40).is_some());
    assert!(budget.reserve_without_pressure(&[], 740, 740 * SERIES_BYTES).is_some(), "exact charges get all of it");
    drop(first);
    assert!(reserve(100).is_some());
}

#[tokio::test]
async fn the_heads_are_as_full_after_a_restart_as_before_it() {
    let (budget, series) = budget(950);
    series.all.store(100, Ordering::Relaxed);
    assert_eq!(fitting(&budget, Line::Limit, &[]), 50);
    budget.forget_former_heads();
    assert_eq!(fitting(&budget, Line::Limit, &[]), 900);
}

#[tokio::test]
async fn the_copies_of_split_series_leave_the_reserve_to_others_after_a_restart() {
    let limit_bytes = 1000 * SERIES_BYTES;
    let former = HeadPressure { needed_bytes: limit_bytes, copied_bytes: limit_bytes / 5, ..HeadPressure::default() };
    let budget = MemoryBudget::new(limit_bytes, &former, Clock::system());
    assert_eq!(budget.room(&[]).usable_bytes(Line::Limit), 100 * SERIES_BYTES);
}

#[tokio::test]
async fn memory_is_left_for_series_that_other_leaders_admit() {
    let (budget, _series) = budget(0);
    for (shards, led, expected) in [(0, 0, 1000), (1, 1, 1000), (3, 1, 333), (4, 3, 500), (2, 0, 500)] {
        budget.set_shards(shards, led);
        assert_eq!(fitting(&budget, Line::Limit, &[]), expected);
    }
}

#[tokio::test(start_paused = true)]
async fn the_fullest_replica_of_a_shard_decides_for_as_long_as_it_reports() {
    let (budget, series) = budget(0);
    let report = HeadPressure {
        node_id: 2,
        needed_bytes: 150 * SERIES_BYTES,
        limit_bytes: 200 * SERIES_BYTES,
        ..Default::default()
    };
    budget.set_neighbours(vec![report]);
    assert_eq!([&NEIGHBOUR[..], &[]].map(|nodes| fitting(&budget, Line::Limit, nodes)), [50, 1000]);
    series.all.store(30, Ordering::Relaxed);
    assert_eq!(fitting(&budget, Line::Limit, &NEIGHBOUR), 20, "the neighbour has got these series, too");
    budget.set_neighbours(Vec::new());
    assert_eq!(fitting(&budget, Line::Limit, &NEIGHBOUR), 20, "a new leader of meta does not know the neighbour yet");
    tokio::time::advance(NEIGHBOUR_MEMORY).await;
    assert_eq!(fitting(&budget, Line::Limit, &NEIGHBOUR), 970);
}

#[tokio::test(start_paused = true)]
async fn a_neighbour_whose_report_is_overdue_is_assumed_to_grow_in_the_shards_that_this_node_lacks() {
    let (budget, shared) = budget(0);
    let only_here = Arc::new(SeriesCounts::default());
    budget.count(ShardId(2), &only_here);
    budget.set_shards_of_others([(NEIGHBOUR[0], [1, 3, 4].map(ShardId).into())].into());
    let for_culprit = || budget.room(&NEIGHBOUR).cautious_share_bytes(Line::Reserve) / SERIES_BYTES;
    let before_search = || budget.room(&NEIGHBOUR).bytes_before_search() / SERIES_BYTES;
    shared.all.store(100, Ordering::Relaxed);
    only_here.all.store(200, Ordering::Relaxed);
    assert_eq!(for_culprit(), 900 - (100 + 2 * 200), "without a report, each unknown shard is as large as the largest");

    let [needed_bytes, limit_bytes] = [300, 1000].map(|series| series * SERIES_BYTES);
    budget.set_neighbours(vec![HeadPressure { node_id: 2, needed_bytes, limit_bytes, ..HeadPressure::default() }]);
    tokio::time::advance(REPLICATION_DELAY).await;
    assert_eq!(for_culprit(), 600, "while nothing grows, the report holds");
    shared.all.store(250, Ordering::Relaxed);
    assert_eq!((for_culprit(), before_search()), (600 - 3 * 150, 600 - 150));
    tokio::time::advance(NEIGHBOUR_MEMORY).await;
    shared.all.store(300, Ordering::Relaxed);
    assert_eq!((for_culprit(), before_search()), (0, 0));
    let room = budget.room(&NEIGHBOUR);
    assert_eq!(room.usable_bytes(Line::Limit), 500 * SERIES_BYTES, "other senders are not held back");
    assert!(!room.fill.has_reached(Line::Pressure), "no shard frees its memory because of an estimate");

    budget.await_room(Line::Reserve, &NEIGHBOUR);
    budget.check_relief();
    assert_eq!(budget.relieved_at(), None);
    budget.set_neighbours(vec![HeadPressure { node_id: 2, needed_bytes, limit_bytes, ..HeadPressure::default() }]);
    budget.check_relief();
    assert_eq!((for_culprit(), budget.relieved_at().is_some()), (400, true));
}

#[tokio::test]
async fn refused_series_do_not_fill_the_heads_and_are_asked_for_when_there_is_room() {
    let (budget, series) = budget(0);
    series.all.store(900, Ordering::Relaxed);
    budget.await_room(Line::Reserve, &[]);
    budget.check_relief();
    assert_eq!((budget.own_fill().needed_bytes, budget.relieved_at()), (900 * SERIES_BYTES, None));
    series.all.store(300, Ordering::Relaxed);
    budget.check_relief();
    assert!(budget.relieved_at().is_some());
}

#[tokio::test]
async fn the_copies_of_split_series_leave_the_reserve_to_others() {
    let (budget, series) = budget(0);
    let usable = || budget.room(&[]).usable_bytes(Line::Limit) / SERIES_BYTES;
    series.split_off.store(400, Ordering::Relaxed);
    for (all, expected) in [(600, 400), (1000, 100), (1300, 100), (1360, 40), (1400, 0)] {
        series.all.store(all, Ordering::Relaxed);
        assert_eq!(usable(), expected, "{all}");
    }
    assert_eq!(fitting(&budget, Line::Reserve, &[]), 0);
}

#[tokio::test]
async fn moved_series_leave_the_reserve_to_others_until_the_heads_have_left_it() {
    let (budget, series) = budget(0);
    let usable = || budget.room(&[]).usable_bytes(Line::Limit) / SERIES_BYTES;
    series.adopted.store(400, Ordering::Relaxed);
    for (all, expected) in [(1200, 100), (1260, 40), (1300, 0), (800, 200), (960, 40), (1000, 0)] {
        series.all.store(all, Ordering::Relaxed);
        assert_eq!(usable(), expected, "{all}");
    }
}

#[tokio::test]
async fn series_that_have_moved_here_just_before_a_restart_leave_the_reserve_to_others() {
    let usable_after_restart = |saved_series, loaded_series| {
        let (budget, series) = budget(saved_series);
        let usable = || budget.room(&[]).usable_bytes(Line::Limit) / SERIES_BYTES;
        series.all.store(loaded_series, Ordering::Relaxed);
        series.last_handover.store(1, Ordering::Relaxed);
        let while_loading = usable();
        budget.forget_former_heads();
        assert_eq!(usable(), while_loading);
        series.all.fetch_add(30, Ordering::Relaxed);
        [while_loading, usable()]
    };
    assert_eq!(usable_after_restart(600, 1200), [100, 70]);
    assert_eq!(usable_after_restart(960, 1200), [40, 10], "other senders had used a part of the reserve");
    assert_eq!(usable_after_restart(1000, 1000), [0, 0], "a restart alone makes no room");
    assert_eq!(usable_after_restart(0, 1000), [0, 0], "the heads were under no pressure before");
}

#[tokio::test]
async fn series_that_were_admitted_just_before_a_restart_keep_counting_against_the_reserve() {
    let former = HeadPressure { needed_bytes: 900 * SERIES_BYTES, last_handover: 7, ..HeadPressure::default() };
    let budget = MemoryBudget::new(1000 * SERIES_BYTES, &former, Clock::system());
    let series = Arc::new(SeriesCounts { all: 1000.into(), last_handover: 7.into(), ..SeriesCounts::default() });
    budget.count(ShardId(1), &series);
    assert_eq!(budget.room(&[]).usable_bytes(Line::Limit), 0);
    budget.forget_former_heads();
    assert_eq!((budget.room(&[]).usable_bytes(Line::Limit), budget.copied_bytes()), (0, 0));
}

#[tokio::test]
async fn the_copies_of_split_series_on_a_neighbour_leave_the_reserve_to_others() {
    let (budget, series) = budget(0);
    let [needed_bytes, limit_bytes, copied_bytes] = [1300, 1000, 400].map(|series| series * SERIES_BYTES);
    budget.set_neighbours(vec![HeadPressure {
        node_id: 2,
        needed_bytes,
        limit_bytes,
        copied_bytes,
        ..HeadPressure::default()
    }]);
    assert_eq!(budget.room(&NEIGHBOUR).usable_bytes(Line::Limit), 100 * SERIES_BYTES);
    assert_eq!(fitting(&budget, Line::Reserve, &NEIGHBOUR), 0);
    series.all.store(200, Ordering::Relaxed);
    assert_eq!(
        budget.room(&NEIGHBOUR).usable_bytes(Line::Limit),
        100 * SERIES_BYTES,
        "another split has brought series"
    );
}

#[tokio::test]
async fn series_on_their_way_below_the_reserve_leave_the_reserve_usable() {
    let (budget, series) = budget(0);
    budget.set_shards(3, 1);
    let usable = || budget.room(&[]).usable_bytes(Line::Limit) / SERIES_BYTES;
    let _of_culprit = budget.reserve(budget.room(&[]), 300, 300 * SERIES_BYTES);
    series.all.store(600, Ordering::Relaxed);
    assert_eq!(usable(), 50, "the other leaders have used their parts");
    let of_quiet_sender = budget.reserve(budget.room(&[]), 30, 30 * SERIES_BYTES);
    assert_eq!(usable(), 20);
    drop(of_quiet_sender);
    assert_eq!(usable(), 50);
}

#[tokio::test(start_paused = true)]
async fn a_leader_does_not_take_the_parts_of_others_before_it_could_have_seen_their_series() {
    let (budget, series) = budget(0);
    budget.set_shards(3, 1);
    let reserved = budget.reserve(budget.room(&[]), 300, 300 * SERIES_BYTES);
    series.all.store(300, Ordering::Relaxed);
    reserved.applied(300);
    assert_eq!(fitting(&budget, Line::Reserve, &[]), 0);
    tokio::time::advance(REPLICATION_DELAY).await;
    assert_eq!(fitting(&budget, Line::Reserve, &[]), 200);
}
