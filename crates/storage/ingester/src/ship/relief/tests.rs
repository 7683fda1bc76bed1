use capacity::SERIES_BYTES;
use stdx::Clock;

use super::*;

const WINDOW: Duration = Duration::from_secs(7200);
const END: Timestamp = Timestamp(1000);

/// The only shard of a node with room for 1,000 series.
fn situation(series: u64, ended: u64, now: Instant) -> Situation {
    let fill = Fill { needed_bytes: series * SERIES_BYTES, limit_bytes: 1000 * SERIES_BYTES };
    Situation {
        fill,
        is_process_full: false,
        size: ShardSize { all_bytes: fill.needed_bytes, ended_bytes: ended * SERIES_BYTES, returning_bytes: 0 },
        surveyed_at: now,
        shards: 1,
        is_exploding: false,
        oldest_window_end: None,
        window: WINDOW,
        now,
    }
}

/// The seconds at which a shard cuts during a time, if its heads are always in the same situation.
fn cuts(relief: &mut Relief, start: Instant, seconds: std::ops::Range<u64>, is_exploding: bool) -> Vec<u64> {
    let is_cut = |second: &u64| {
        let now = start + Duration::from_secs(*second);
        let step = relief.next_step(Situation { is_exploding, ..situation(900, 500, now) });
        match step {
            Some(Step::Cut) => relief.note_cut(END, WINDOW, now),
            Some(Step::Drop(_)) => relief.note_drop(now),
            None => {}
        }
        step == Some(Step::Cut)
    };
    seconds.filter(is_cut).collect()
}

#[tokio::test]
async fn a_shard_frees_memory_only_under_pressure_and_only_if_series_have_ended() {
    let now = Clock::system().now();
    for (series, ended, step) in
        [(790, 700, None), (820, 50, None), (820, 90, Some(Step::Cut)), (950, 5, None), (950, 20, Some(Step::Cut))]
    {
        assert_eq!(Relief::default().next_step(situation(series, ended, now)), step, "{ended} of {series}");
    }
    let short = Situation { is_process_full: true, ..situation(500, 200, now) };
    assert_eq!(Relief::default().next_step(short), Some(Step::Cut));
}

#[tokio::test]
async fn shipped_windows_are_dropped_first_and_only_as_many_as_needed() {
    let (mut relief, now) = (Relief::default(), Clock::system().now());
    let with_window = |series, now| Situation { oldest_window_end: Some(END), ..situation(series, 300, now) };
    assert_eq!(relief.next_step(with_window(850, now)), Some(Step::Drop(END)));
    relief.note_drop(now);
    assert_eq!(relief.next_step(with_window(850, now)), None, "no survey has seen what is left");
    assert_eq!(relief.next_step(with_window(700, now + PAUSE)), None);
}

#[tokio::test]
async fn the_rest_of_a_rollback_is_freed_although_the_pressure_has_ended() {
    let (mut relief, now) = (Relief::default(), Clock::system().now());
    assert_eq!(cuts(&mut relief, now, 0..2, false), [0]);
    assert_eq!(relief.next_step(situation(600, 500, now + PAUSE)), Some(Step::Cut));
    assert_eq!(relief.next_step(situation(600, 500, now + 2 * AFTERMATH)), None);
}

#[tokio::test]
async fn the_first_cut_never_waits_and_further_ones_are_bounded() {
    assert_eq!(
        cuts(&mut Relief::default(), Clock::system().now(), 0..1900, false),
        [0, 30, 60, 90, 120, 600, 1200, 1800]
    );
}

#[tokio::test]
async fn an_explosion_that_goes_on_leaves_a_cut_for_its_rollback() {
    let (mut relief, start) = (Relief::default(), Clock::system().now());
    assert_eq!(cuts(&mut relief, start, 0..900, true), [0, 30, 60, 600]);
    assert_eq!(cuts(&mut relief, start, 900..1000, false), [900, 930]);
}

#[tokio::test]
async fn the_churn_of_others_does_not_spend_the_cut_for_the_rollback() {
    let (mut relief, start) = (Relief::default(), Clock::system().now());
    let exploding = |series, ended, now| Situation { is_exploding: true, ..situation(series, ended, now) };
    assert_eq!(relief.next_step(exploding(920, 20, start)), None, "most of the reserve is left");
    for now in (0..4).map(|cut| start + PAUSE * cut) {
        assert_eq!(relief.next_step(exploding(1000, 100, now + PAUSE)), Some(Step::Cut));
        relief.note_cut(END, WINDOW, now + PAUSE);
        relief.note_drop(now + PAUSE);
    }
    assert_eq!(relief.next_step(exploding(1000, 100, start + PAUSE * 5)), None);
    assert_eq!(relief.next_step(situation(1000, 700, start + PAUSE * 5)), Some(Step::Cut));
}
