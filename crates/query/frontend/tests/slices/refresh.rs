//! Dashboards over recent samples that refresh.

use std::time::Duration;

use engine::{CostLimits, PushDown, QueryRequest};
use stdx::Clock;

use crate::setup::{Setup, Storage, answer};

const MINUTE: i64 = 60_000;

/// Series that begin, pause and end. One has the value `odd` in minute 300.
async fn storage(odd: &str) -> Storage {
    let many: String = (0..150).map(|at| format!("  x{{at=\"{at}\"}} 0+{at}x700\n")).collect();
    let others =
        "  x{at=\"ends\"} 1x3 stale\n  x{at=\"begins\"} _x603 1x90\n  x{at=\"pauses\"} 1x500 _x102 {{count:1}} 2x50";
    Storage::of(&format!("load 1m\n{many}{others}\n  x{{at=\"odd\"}} 1x299 {odd} 1x400")).await
}

fn request(minute: i64) -> QueryRequest {
    QueryRequest {
        push_down: PushDown::Uncounted,
        ..QueryRequest::range("x * 2", minute * MINUTE, (minute + 600) * MINUTE, MINUTE)
    }
}

/// Checks the answer, and returns about how many steps were evaluated for it.
async fn evaluated_steps(setup: &Setup, request: QueryRequest, storage: &Storage) -> i64 {
    Clock::system().sleep(Duration::from_secs(5)).await;
    let whole = setup.engine.run(setup.engine.prepare(request.clone()).unwrap(), storage.series.clone()).await.unwrap();
    let result = setup.run(request, storage).await.unwrap();
    assert_eq!(answer(&result), answer(&whole));
    *storage.selected_ms.lock().unwrap() / MINUTE
}

#[tokio::test(start_paused = true)]
async fn a_refresh_evaluates_the_new_steps_and_those_after_a_late_sample() {
    let setup = Setup::new();
    let before = storage("_").await;
    for minute in 0..10 {
        before.changes.lock().unwrap().push((minute + 600) * MINUTE);
        let steps = evaluated_steps(&setup, request(minute), &before).await;
        assert!(if minute < 2 { steps > 600 } else { steps < 10 }, "{steps} steps in minute {minute}");
    }
    assert!(evaluated_steps(&setup, QueryRequest { uses_cache: false, ..request(9) }, &before).await > 600);
    // The replica that answers the first of these queries has not applied the sample yet.
    before.changes.lock().unwrap().push(300 * MINUTE);
    let after = Storage { changes: before.changes.clone(), ..storage("7").await };
    for storage in [&before, &after] {
        assert!((300..330).contains(&evaluated_steps(&setup, request(10), storage).await));
    }
    assert!(evaluated_steps(&setup, request(11), &after).await < 10);
    assert!(evaluated_steps(&setup, request(5), &after).await > 600);
}

#[tokio::test(start_paused = true)]
async fn limits_count_the_steps_of_the_last_result() {
    let setup = Setup::new();
    let storage = storage("1").await;
    let limited = |samples| QueryRequest { cost_limits: Some(CostLimits { series: 0, samples }), ..request(0) };
    for is_continued in [false, false, true] {
        assert_eq!(evaluated_steps(&setup, limited(1_000_000), &storage).await < 10, is_continued);
    }
    assert!(setup.compare(limited(50_000), &storage).await.is_err());
}
